//! Flows, with their events, activations and calls.

use crate::AnswerView;
use crate::QuestionView;
use crate::ScoreView;
use manes_format::ids::{ActivationId, Digest, FlowId};
use manes_policy::stack::Frame;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Summary of a flow.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct FlowSummary {
    /// Id of the flow.
    #[schemars(with = "String")]
    pub flow: FlowId,
    /// Topic of the root event.
    pub topic: String,
    /// The name of its user. `None` if it has none, or if its data was erased.
    #[serde(default)]
    pub user: Option<String>,
    /// The name of its thread, likewise.
    #[serde(default)]
    pub thread: Option<String>,
    /// The sender of the root event, such as `client/cli`, `token/NAME` or `webhook/NAME`.
    #[serde(default)]
    pub source: String,
    /// True if a call of the flow waits for people.
    #[serde(default)]
    pub waiting: bool,
    /// Money for the calls of models that have ended, in millionths of a US dollar.
    #[serde(default)]
    pub cost: u64,
    /// Start time, RFC 3339.
    pub time: String,
    /// `done`, `failed` (the last attempt of an agent failed) or `open`.
    pub status: String,
    /// Number of events.
    pub events: u64,
    /// Number of activations.
    pub activations: u64,
    /// Beginning of the root event's data, if it is text.
    #[serde(default)]
    pub data: Option<String>,
    /// Number of the agents' calls.
    #[serde(default)]
    pub calls: u64,
    /// Number of denied calls, including the calls of capabilities.
    #[serde(default)]
    pub denied: u64,
    /// Number of the agents' calls that changed something outside, without questions to models.
    #[serde(default)]
    pub writes: u64,
    /// Time from the first to the last record, in nanoseconds.
    #[serde(default)]
    pub elapsed_ns: u64,
    /// The flow of which this one is a fork.
    #[serde(default)]
    #[schemars(with = "Option<String>")]
    pub forked_from: Option<FlowId>,
    /// Index of the root event's record.
    #[serde(default)]
    pub record: u64,
    /// The lowest of its scores. `None` if it has none, and for a chat token.
    #[serde(default)]
    pub score: Option<f64>,
    /// The version of the project under which its first attempt began. `None` without `manes deploy`.
    #[serde(default)]
    pub version: Option<u64>,
    /// True if one of its programs ran natively, outside of the sandbox.
    #[serde(default)]
    pub native: bool,
}

/// An event.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct EventView {
    /// CloudEvents id.
    pub id: String,
    /// Topic of the event.
    pub topic: String,
    /// The sender: an agent or a client.
    pub source: String,
    /// Size of the data in bytes.
    pub bytes: u64,
    /// The data, if it is text.
    pub data: Option<String>,
    /// True if the data was erased.
    #[serde(default)]
    pub erased: bool,
    /// Id of the activation that emitted the event. `None` for the root event.
    #[schemars(with = "Option<String>")]
    pub emitted_by: Option<ActivationId>,
    /// Reason why the event is unrouted, if it is.
    pub unrouted: Option<String>,
    /// True for a result: the topic is a results topic, and the event has no subscribers.
    pub result: bool,
    /// Id of the event with which its task began. `None` outside of tasks.
    #[serde(default)]
    pub task: Option<String>,
    /// The name of its user. `None` if it has none, or if its data was erased.
    #[serde(default)]
    pub user: Option<String>,
    /// The name of its thread. `None` if it has none, or if its data was erased.
    #[serde(default)]
    pub thread: Option<String>,
    /// Time since the flow began, in nanoseconds.
    #[serde(default)]
    pub at_ns: u64,
    /// Index of the event's record.
    pub record: u64,
    /// Leaf hash of this record.
    #[serde(default)]
    #[schemars(with = "String")]
    pub leaf: Digest,
}

/// A call.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct CallView {
    /// Number of the call in its scope.
    pub call: u64,
    /// For a call of a capability: number of the agent's call that it served.
    pub parent: Option<u64>,
    /// `interface#function`.
    pub function: String,
    /// Name of the provider.
    pub provider: String,
    /// Effect of the call: `local`, `read` or `write`.
    pub effect: String,
    /// The policy rule that allowed or denied the call.
    pub rule: String,
    /// True if the call was denied.
    pub denied: bool,
    /// `returned`, `denied`, `ended`, `reused` (the outcome of an earlier attempt), `unknown`, or `open` while the
    /// call is running.
    #[serde(default)]
    pub status: String,
    /// For a denied call: the missing grant, and the manifest line that would allow the call.
    pub denial: Option<String>,
    /// Size of the call's body in bytes.
    pub bytes: u64,
    /// The arguments, if they are stored.
    pub args: Option<serde_json::Value>,
    /// The outcome, if it is stored.
    pub outcome: Option<serde_json::Value>,
    /// Reason why the call ended the attempt, if it did.
    pub ended: Option<String>,
    /// Notes of the provider about the call, such as the model that answered. The agent does not get them.
    pub notes: Option<serde_json::Value>,
    /// Time of the outcome since the flow began, in nanoseconds. The beginning of a running call.
    #[serde(default)]
    pub at_ns: u64,
    /// Index of the outcome record, or of the intent record while the call is running.
    pub record: u64,
    /// Leaf hash of this record.
    #[serde(default)]
    #[schemars(with = "String")]
    pub leaf: Digest,
    /// What the model has said, if the outcome is an answer in the format of a provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub said: Option<SaidView>,
}

/// A call that people have approved or refused, or for which the time has run out.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ApprovalView {
    /// Leaf hash of the question.
    #[schemars(with = "String")]
    pub question: Digest,
    /// The call in words, such as the name of a tool.
    pub about: String,
    /// The arguments that the people saw.
    pub arguments: serde_json::Value,
    /// The deciding answer. Its `by` names all who approved, and is empty if nobody answered in time.
    pub answer: AnswerView,
    /// Index of the answer's record.
    pub record: u64,
}

/// Why a workflow has not done a step, or what became of the step's effect.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct StepView {
    /// Name of the step.
    pub step: String,
    /// `skipped`, `left-out`, `undone`, `not-undone`, or `kept` for a rejected round of a loop.
    pub outcome: String,
    /// The condition that has skipped it.
    pub condition: Option<String>,
    /// What that condition saw, by its paths. A long value is shortened.
    pub values: serde_json::Map<String, serde_json::Value>,
    /// The tool or the topic that has undone it.
    pub target: Option<String>,
    /// Why it was left out, or not undone.
    pub why: Option<String>,
    /// Index of the record that says so.
    pub record: u64,
}

/// An answer of a model.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct SaidView {
    /// Its text.
    pub text: String,
    /// The names of the tools that it calls.
    pub tools: Vec<String>,
}

/// An activation.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ActivationView {
    /// Id of the activation.
    #[schemars(with = "String")]
    pub activation: ActivationId,
    /// Name of the agent.
    pub agent: String,
    /// Id of the handled event.
    pub event: Option<String>,
    /// Number of the attempt.
    pub attempt: u64,
    /// Status of the attempt, `open` while it is running, or `waiting` while it waits for people or tasks.
    pub status: String,
    /// The question for which it waits.
    #[serde(default)]
    pub question: Option<QuestionView>,
    /// The approvals that were decided, the oldest first. A token needs `--read` for them.
    #[serde(default)]
    pub approvals: Vec<ApprovalView>,
    /// For a workflow, the steps that it has skipped, undone or kept. A token needs `--read` for them.
    #[serde(default)]
    pub steps: Vec<StepView>,
    /// Message of the attempt's end.
    pub message: String,
    /// Next step after the attempt: `retry`, `dead-letter`, `question`, or empty.
    #[serde(default)]
    pub next_step: String,
    /// Time of the next attempt, RFC 3339, if there is one.
    #[serde(default)]
    pub again_at: Option<String>,
    /// Number of earlier requeues.
    #[serde(default)]
    pub generation: u64,
    /// The last part of the standard error output.
    pub stderr: String,
    /// The stack of the component at its failure, the innermost frame first.
    #[serde(default)]
    pub stack: Vec<Frame>,
    /// Size in bytes of the log text that exceeded the limit. The host dropped this text.
    #[serde(default)]
    pub log_cut: u64,
    /// Fuel that the attempt used.
    pub fuel: u64,
    /// Duration of the attempt in nanoseconds.
    pub elapsed_ns: u64,
    /// Topics of the emitted events.
    pub emitted: Vec<String>,
    /// Calls of the attempt.
    pub calls: Vec<CallView>,
    /// Time of the start since the flow began, in nanoseconds.
    #[serde(default)]
    pub at_ns: u64,
    /// Index of the start record.
    pub record: u64,
    /// The interpreter and the confinement, if its program ran natively.
    #[serde(default)]
    pub native: Option<String>,
}

/// A flow.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct FlowView {
    /// Id of the flow.
    #[schemars(with = "String")]
    pub flow: FlowId,
    /// Start time, RFC 3339.
    #[serde(default)]
    pub time: String,
    /// `done`, `failed` or `open`.
    pub status: String,
    /// Tokens of language models, of requests and answers.
    #[serde(default)]
    pub tokens: u64,
    /// Tokens of the requests that models have answered, including cached ones. Erased calls do not count.
    #[serde(default)]
    pub input_tokens: u64,
    /// The part of `input_tokens` that providers have read from their caches.
    #[serde(default)]
    pub cached_tokens: u64,
    /// Money for language models, in millionths of a US dollar.
    #[serde(default)]
    pub cost: u64,
    /// The steps, if the flow began with a workflow: the name, row, targets and rules of each.
    #[serde(default)]
    pub workflow: Option<serde_json::Value>,
    /// The attempt with which this flow began, if it is a fork.
    #[serde(default)]
    pub fork: Option<ForkView>,
    /// The version with which the flow began, if the project was deployed with `manes deploy`.
    #[serde(default)]
    pub version: Option<u64>,
    /// The scores that people gave.
    #[serde(default)]
    pub scores: Vec<ScoreView>,
    /// Events of the flow.
    pub events: Vec<EventView>,
    /// Attempts of the flow.
    pub activations: Vec<ActivationView>,
}

/// The beginning of a fork.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ForkView {
    /// The original flow.
    #[schemars(with = "String")]
    pub flow: FlowId,
    /// The activation that runs again.
    #[schemars(with = "String")]
    pub activation: ActivationId,
    /// Number of the call from which it continues.
    pub call: u64,
}

/// Selects flows. Each field removes the flows that do not fit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FlowsQuery {
    /// Maximum number of flows, up to 1000; 100 if absent. The newest ones are returned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last: Option<usize>,
    /// Only flows with this status: `done`, `failed` or `open`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<String>,
    /// Only the flows of this user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// Only the flows in this thread of `user`, or in this thread of events without a user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub thread: Option<String>,
    /// Only flows that began at this time or later, in nanoseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since_ns: Option<u64>,
    /// Only flows that began earlier, in nanoseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until_ns: Option<u64>,
    /// True for only flows that wait for people, false for only other flows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waiting: Option<bool>,
    /// Only flows whose root event has a topic that matches this pattern.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// Only flows that began before the record with this number. `record` of the oldest flow continues a list.
    /// A list of several partitions needs the value of its header `Manes-Before` instead.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<u64>,
    /// True for only flows with denied calls, false for only flows without them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub denied: Option<bool>,
    /// Only flows whose id, topic, messages, answers or results of tools contain this text. Case and accents make no difference.
    /// A token without `--read` searches no results of tools.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// Only flows whose lowest score is `bad` (below 0.5) or `good`, or that have `any` score or `none`. A chat token cannot use it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub score: Option<String>,
    /// Only flows that began under this version of the project.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
}

impl FlowsQuery {
    /// The most flows that the answer contains.
    #[must_use]
    pub fn most(&self) -> usize {
        self.last.unwrap_or(100).min(1000)
    }
}

/// Where a stream of flows begins.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FlowStreamQuery {
    /// Begin with the flows that changed in the record of this number. The next new record if absent.
    /// A stream of several partitions accepts only 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<u64>,
}

/// Selects the parts of a flow.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FlowQuery {
    /// False to leave out the calls.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub calls: Option<bool>,
}

/// How to cancel a flow.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct CancelQuery {
    /// False to leave the steps of its workflows in place, which needs `--operate`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undo: Option<bool>,
}

/// A part of a model's answer that has just arrived. People see it before the agent gets the whole answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TextChunk {
    /// The flow to which the request belongs.
    #[schemars(with = "String")]
    pub flow: FlowId,
    /// Name of the agent.
    pub agent: String,
    /// Number of the agent's call.
    pub call: u64,
    /// The new text.
    pub text: String,
    /// True if this text replaces the earlier parts of the call, because its request was sent again. The text can then be empty.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restarts: bool,
}
