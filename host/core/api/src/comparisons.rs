//! What `manes eval` finds when it runs recorded turns again.

use manes_format::ids::FlowId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// One run of `manes eval` on recorded turns.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ComparisonView {
    /// Its id, in hex.
    pub id: String,
    /// Start time, RFC 3339.
    pub time: String,
    /// What was compared, in words.
    pub about: String,
    /// Money that the run has spent on models, in millionths of a US dollar.
    pub spent: u64,
    /// The changed capabilities, servers and outside code whose calls got their recorded results.
    pub untried: Vec<String>,
    /// The turns, oldest first.
    pub turns: Vec<ComparedTurn>,
}

/// A run of `manes eval` in a list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ComparisonSummary {
    /// Its id, in hex.
    pub id: String,
    /// Start time, RFC 3339.
    pub time: String,
    /// What was compared, in words.
    pub about: String,
    /// Money that the run has spent on models, in millionths of a US dollar.
    pub spent: u64,
    /// Number of turns that did the same.
    pub same: usize,
    /// Number of turns that only answered differently.
    pub answered: usize,
    /// Number of turns that acted differently.
    pub acted: usize,
    /// Number of turns that could not be judged.
    pub unjudged: usize,
}

/// A recorded turn beside its new run.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ComparedTurn {
    /// Id of the recorded flow.
    #[schemars(with = "String")]
    pub flow: FlowId,
    /// The message with which the turn began.
    pub message: String,
    /// The most important difference.
    pub verdict: TurnVerdict,
    /// Why the new run did not reach its end.
    pub stopped: Option<String>,
    /// The writes and approvals of both runs.
    pub actions: Vec<ComparedAction>,
    /// What was recorded.
    pub before: TurnOutcome,
    /// What the new run did.
    pub after: TurnOutcome,
    /// What the judge thinks of the new answer: `better`, `worse` or `equal`.
    pub judged: Option<String>,
    /// The judge's reason, or why it gave no verdict.
    pub reason: Option<String>,
    /// How a second run of the old version differs from the record.
    pub again: Option<TurnVerdict>,
}

/// How a new run differs from its record.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum TurnVerdict {
    /// It has the same actions and the same answer.
    Same,
    /// It has the same actions and another answer.
    Answered,
    /// An action is new, is missing, or has other values.
    Acted,
    /// The run could not reach its end, and had shown no other action until then.
    #[default]
    Unjudged,
}

/// The end of one run of a turn.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct TurnOutcome {
    /// The results as text.
    pub answer: String,
    /// Why the flow failed.
    pub error: Option<String>,
    /// The tools, models and functions that were denied.
    pub denials: Vec<String>,
    /// Tokens of models. A recorded answer counts as it did then.
    pub tokens: u64,
    /// Money for these tokens, in millionths of a US dollar.
    pub cost: u64,
    /// The time that the models needed for them, in milliseconds.
    pub model_ms: u64,
}

/// A write or an approval, in the record and in the new run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ComparedAction {
    /// The tool, the request or the function.
    pub target: String,
    /// True for the question that asks people to approve the call.
    pub approval: bool,
    /// How it differs.
    pub change: ActionChange,
    /// The recorded arguments.
    pub before: Option<Value>,
    /// The arguments in the new run.
    pub after: Option<Value>,
    /// The paths of the arguments with other values, such as `body.amount`.
    pub fields: Vec<String>,
    /// The paths of the free texts with other words.
    pub reworded: Vec<String>,
}

/// How an action differs from its record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ActionChange {
    /// At most its free texts differ.
    Same,
    /// It has other values.
    Changed,
    /// Only the new run contains it.
    New,
    /// Only the record contains it.
    Missing,
    /// Only the record contains it, and the new run was stopped early.
    Unreached,
}
