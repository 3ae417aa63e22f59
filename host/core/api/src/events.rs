//! Submitted events.

use crate::FlowView;
use manes_format::ids::{EventKey, FlowId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A value is not parsed, so its numbers and the order of its keys stay as they are.
fn text_or_json<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    let value = Box::<serde_json::value::RawValue>::deserialize(deserializer)?;
    match value.get() {
        text if text.starts_with('"') => {
            serde_json::from_str(text).map_err(serde::de::Error::custom)
        }
        json => Ok(json.to_owned()),
    }
}

/// An event to submit.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SubmitRequest {
    /// Id of the event. Events with equal ids are handled once. Without an id, the host takes
    /// the header `Idempotency-Key`, or chooses a new one.
    #[serde(default)]
    pub id: Option<String>,
    /// Topic of the event.
    pub topic: String,
    /// The only agent that handles the event. Without it, all subscribers do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The user for whom the flow runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The thread of the event, with 1 to 256 bytes. An agent handles the events of one thread one at a time, in order.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub thread: Option<String>,
    /// MIME type of the data; `application/json` if absent.
    #[serde(default = "json")]
    pub content_type: String,
    /// Data of the event, as text. Any other JSON value stands for its own text.
    #[serde(deserialize_with = "text_or_json")]
    #[schemars(with = "serde_json::Value")]
    pub data: String,
    /// Maximum time to wait for the end of the flow, in milliseconds. Without it, the host answers
    /// as soon as the event is recorded.
    #[serde(default)]
    pub wait_ms: Option<u64>,
}

fn json() -> String {
    "application/json".to_owned()
}

/// A recorded event or decision, and the flow that it continues.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SubmitReply {
    /// Id of the flow.
    #[schemars(with = "String")]
    pub flow: FlowId,
    /// Id of the event.
    #[schemars(with = "String")]
    pub event: EventKey,
    /// Number of the record of this event or decision.
    pub record: u64,
    /// False if the same event was submitted before.
    pub new: bool,
    /// The flow after the wait. `None` if the request did not wait.
    pub outcome: Option<FlowOutcome>,
}

/// A flow that has ended, or whose time limit is over.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct FlowOutcome {
    /// False if the flow did not end in time.
    pub ended: bool,
    /// True if the flow cannot continue without an answer of people.
    #[serde(default)]
    pub needs_answer: bool,
    /// The reasons why the flow has not ended, as text for people.
    pub waiting: Vec<String>,
    /// The flow in its current state. It has only the first denied and refused calls, without their arguments, and only the data of results.
    pub flow: FlowView,
}
