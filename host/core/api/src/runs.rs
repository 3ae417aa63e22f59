//! Runs: one request submits an event, and streams its flow to the end.

use manes_format::ids::{Digest, FlowId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An event to submit and follow.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RunRequest {
    /// Topic of the event.
    pub topic: String,
    /// Data of the event, as any JSON value.
    pub data: serde_json::Value,
    /// The user for whom the flow runs.
    #[serde(default)]
    pub user: Option<String>,
    /// The thread of the event, with 1 to 256 bytes.
    #[serde(default)]
    pub thread: Option<String>,
    /// The only agent that handles the event. Without it, all subscribers do.
    #[serde(default)]
    pub to: Option<String>,
}

/// An event in the stream of a run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum RunEvent {
    /// The event is durable.
    Start {
        /// Id of the flow.
        #[schemars(with = "String")]
        flow: FlowId,
    },
    /// A model has written more text.
    Text {
        /// Id of the message to which the text belongs. Each call of a model is a message.
        message: u64,
        /// Name of the agent.
        agent: String,
        /// True if the message is addressed to the user, as far as the host can tell.
        reply: bool,
        /// The new text.
        text: String,
    },
    /// A message is complete.
    Message {
        /// Id of the message.
        message: u64,
    },
    /// The text of these messages no longer counts. A message that was not complete can get new text.
    Withdraw {
        /// Ids of the messages.
        messages: Vec<u64>,
    },
    /// A call of a tool has begun or ended.
    Tool {
        /// Id of the call. Both events of a call have the same one.
        call: u64,
        /// Name of the agent.
        agent: String,
        /// The tool, as `SERVER/TOOL`.
        name: String,
        /// The arguments, as JSON text.
        arguments: String,
        /// `running`, `done` or `failed`. Only tools that write are reported as running.
        status: String,
        /// The text of the answer, or the error.
        result: Option<String>,
    },
    /// A call waits until people approve it.
    Approval {
        /// Id of the question.
        #[schemars(with = "String")]
        question: Digest,
        /// Name of the agent.
        agent: String,
        /// The call in words, such as the name of a tool.
        about: String,
        /// The arguments of the call.
        arguments: serde_json::Value,
        /// End of the time for answers, RFC 3339.
        until: String,
        /// What the tool itself asks. It is null for an approval.
        #[serde(default)]
        input: Option<Box<crate::InputView>>,
    },
    /// A question was decided.
    Answer {
        /// Id of the question.
        #[schemars(with = "String")]
        question: Digest,
        /// Whether the call is allowed.
        approved: bool,
        /// The people who have answered. Empty if nobody answered in time.
        by: String,
    },
    /// An attempt has failed, and another one follows.
    Retry {
        /// Name of the agent.
        agent: String,
        /// Why the attempt failed.
        reason: String,
    },
    /// The flow has ended. This is the last event.
    End(RunEnd),
}

/// The end of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunEnd {
    /// Why the flow failed. `None` if it is done.
    pub error: Option<String>,
    /// For a flow that has failed: `over-budget` if a budget was the reason, and otherwise `refused`.
    pub code: Option<crate::ErrorCode>,
    /// The results as one text. A result that is a JSON string is in it without quotes.
    pub text: String,
    /// The events that are results.
    pub results: Vec<RunResult>,
    /// Tokens of the requests to models.
    pub input_tokens: u64,
    /// Tokens of their answers.
    pub output_tokens: u64,
    /// Money for models, in millionths of a US dollar.
    pub cost: u64,
}

/// A result of a flow.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunResult {
    /// Topic of the event.
    pub topic: String,
    /// The data, if it is text.
    pub data: Option<String>,
}

/// A topic on which a client can submit events.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ModelView {
    /// The topic.
    pub id: String,
    /// Always `model`.
    pub object: String,
    /// Always 0.
    pub created: u64,
    /// Always `manes`.
    pub owned_by: String,
    /// True for the topic that a chat should offer first: one on which no agent publishes, and a workflow if there is one.
    #[serde(default)]
    pub preferred: bool,
}

/// The topics of a client, in the form of OpenAI's list of models.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ModelList {
    /// Always `list`.
    pub object: String,
    /// The topics.
    pub data: Vec<ModelView>,
}
