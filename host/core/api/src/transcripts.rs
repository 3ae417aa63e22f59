//! A thread as people read it, and the reasons for which a flow waits.

use crate::{RunEvent, ScoreView};
use manes_format::ids::FlowId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Selects consecutive turns of a thread.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TranscriptQuery {
    /// The name of the thread.
    pub thread: String,
    /// The name of its user, if it has one.
    pub user: Option<String>,
    /// Only turns that began before the record with this number.
    pub before: Option<u64>,
    /// The number of turns, from 1 to 100; 30 if absent. The newest ones are returned.
    pub last: Option<usize>,
}

/// Consecutive turns of a thread.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct TranscriptView {
    /// The turns, oldest first.
    pub turns: Vec<TurnView>,
    /// The value of `before` for the turns before these, if there are any.
    pub earlier: Option<u64>,
    /// The value of `before` for the turns after these, if there are any.
    pub later: Option<u64>,
}

/// A message, and what has followed from it so far.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct TurnView {
    /// Id of the flow.
    #[schemars(with = "String")]
    pub flow: FlowId,
    /// Start time, RFC 3339.
    pub time: String,
    /// The message. `None` if it was erased.
    pub message: Option<String>,
    /// True if a later edit has taken this turn out of the conversation.
    pub replaced: bool,
    /// The ways in which its agents may have seen another conversation than the chat page showed. A chat token gets none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The events of its run. A client that reads all flows also gets HTTP requests, calls of capabilities and denied calls as `tool`.
    pub events: Vec<RunEvent>,
    /// The arguments that people have set in an approval, as JSON text by the id of the question. They need `--read`.
    pub changed: BTreeMap<String, String>,
    /// What it waits for.
    pub waits: Vec<FlowWait>,
    /// Money for models, in millionths of a US dollar. A running call counts with the most that it can cost.
    pub cost: u64,
    /// The version with which it began, if the project was deployed with `manes deploy`.
    pub version: Option<u64>,
    /// The scores that people gave.
    pub scores: Vec<ScoreView>,
}

/// Something that keeps a flow from going on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FlowWait {
    /// `approval`, `decision`, `turn`, `budget`, `retry`, `paused`, `unloaded`, `delay` or `queue`.
    pub reason: String,
    /// The agent that waits. Empty for a chat token.
    pub agent: String,
    /// The call, the budget or the error, in words. It can be empty.
    pub detail: String,
    /// The time at which the agent goes on, RFC 3339, if it is known.
    pub until: Option<String>,
}
