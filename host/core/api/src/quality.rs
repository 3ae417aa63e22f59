//! How good flows and agents are: the scores of people, and the behavior of agents.

use manes_format::ids::FlowId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Scores a flow.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScoreRequest {
    /// From 0 (bad) to 1 (good).
    pub score: f64,
    /// The reason.
    #[serde(default)]
    pub reason: String,
    /// Name of the person. A new score replaces the earlier one of the same person. A chat token needs none,
    /// and always scores as `(customer)`.
    #[serde(default)]
    pub by: String,
}

/// A flow as a lasting test case.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CaseFile {
    /// A name for the file in the folder `cases`.
    pub name: String,
    /// The content of the file, in TOML.
    pub text: String,
}

/// The score of a flow by one person.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ScoreView {
    /// Id of the flow.
    #[schemars(with = "String")]
    pub flow: FlowId,
    /// From 0 (bad) to 1 (good).
    pub score: f64,
    /// The reason.
    pub reason: String,
    /// Name of the person.
    pub by: String,
    /// Time of the score (RFC 3339).
    pub time: String,
}

/// The last attempts of an agent, compared with its baseline.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct BehaviorView {
    /// Name of the agent.
    pub agent: String,
    /// Number of attempts in the baseline.
    pub attempts: u64,
    /// Time at which the baseline was set (RFC 3339).
    pub since: String,
    /// The largest deviation of a trait. More than 1 is unusual.
    pub deviation: f64,
    /// The compared properties.
    pub traits: Vec<TraitView>,
}

/// A property of attempts, and how its frequencies have changed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct TraitView {
    /// `end`, `events`, `calls` or `answers`.
    pub name: String,
    /// The difference of the frequencies, divided by the largest usual difference. More than 1 is unusual.
    pub deviation: f64,
    /// The value whose frequency has changed most.
    pub value: String,
    /// The part of the attempts in the baseline that have this value, from 0 to 1.
    pub before: f64,
    /// The part of the last attempts that have it.
    pub now: f64,
}
