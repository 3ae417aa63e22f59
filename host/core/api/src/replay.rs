//! Replays of recorded attempts.

use crate::runs::RunResult;
use manes_format::ids::{ActivationId, Digest};
use manes_policy::cursor::{Divergence, LastCall};
use manes_policy::stack::Frame;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// What a replay has checked of a native program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum NativeReplay {
    /// Its recorded calls and their grants. The program has not run.
    Calls,
    /// Also that the program makes the same requests again.
    Program,
}

/// Result of comparing the fuel.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FuelComparison {
    /// The fuel is equal.
    Equal,
    /// The fuel cannot be compared, for example because the attempt was recorded by another engine
    /// or the replay uses another component.
    #[default]
    NotComparable,
}

/// Result of replaying one attempt.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct ReplayReport {
    /// Id of the activation.
    #[schemars(with = "String")]
    pub activation: ActivationId,
    /// Name of the agent.
    pub agent: String,
    /// Number of the attempt.
    pub attempt: u64,
    /// Digest of the component that was executed.
    #[schemars(with = "String")]
    pub component: Digest,
    /// Number of compared calls.
    pub calls: u64,
    /// True if the replay found nothing different.
    pub identical: bool,
    /// Status and message of this run, if it did not end with `done`.
    pub ended: Option<String>,
    /// True if that end comes from the record, because the host or a capability caused it.
    #[serde(default)]
    pub ended_from_record: bool,
    /// Result of comparing the fuel.
    pub fuel: FuelComparison,
    /// The first difference.
    #[schemars(with = "Option<serde_json::Value>")]
    pub divergence: Option<Divergence>,
    /// The first difference in words.
    #[serde(default)]
    pub difference: Option<String>,
    /// Fuel that this run used.
    #[serde(default)]
    pub used_fuel: u64,
    /// Number of the call before which this run was stopped, if a request asked for that.
    #[serde(default)]
    pub stopped_before: Option<u64>,
    /// The functions that were running in the component when this run was stopped or failed, the innermost
    /// first.
    #[serde(default)]
    pub backtrace: Vec<String>,
    /// The same stack with files and lines, as far as the component tells them. For Python and JavaScript, it is the stack of the script.
    #[serde(default)]
    pub stack: Vec<Frame>,
    /// The last part of this run's standard error output.
    #[serde(default)]
    pub stderr: String,
    /// The call before which this run was stopped, or with which it has left the record.
    #[serde(default)]
    pub last_call: Option<LastCall>,
    /// The failure of the recorded attempt, if another component has made all recorded calls without failing.
    #[serde(default)]
    pub past_failure: Option<String>,
    /// The events that such a component would emit, if it has run to its end.
    #[serde(default)]
    pub would_emit: Vec<RunResult>,
    /// What was checked, if the agent is a native program.
    #[serde(default)]
    pub native: Option<NativeReplay>,
    /// The capability that has run instead of the agent, if any. After a `past_failure`, `difference` says what it does now.
    #[serde(default)]
    pub capability: Option<String>,
    /// The clocks, `wall-clock` or `monotonic-clock`, that another component has read more or less often. Its times may then differ from
    /// the recorded ones.
    #[serde(default)]
    pub shifted_clocks: Vec<String>,
    /// The kinds of the credentials for which this run had stand-ins, such as `cookie`, because this machine lacks their key.
    #[serde(default)]
    pub stand_ins: Vec<String>,
}

/// Which attempts of a flow to replay.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ReplayRequest {
    /// Only attempts of this agent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
    /// Stop before the call with this number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<u64>,
    /// Absolute path of a component to run instead of the recorded one. This needs `agent`, unless the flow has
    /// only one agent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub component: Option<PathBuf>,
}

/// Result of replaying the attempts of a flow.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct ReplayReply {
    /// One report for each replayed attempt.
    pub reports: Vec<ReplayReport>,
    /// Attempts that cannot be replayed, for example because they are open or their content was
    /// erased.
    pub skipped: Vec<SkippedAttempt>,
}

/// An attempt that cannot be replayed.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SkippedAttempt {
    /// Id of the activation.
    #[schemars(with = "String")]
    pub activation: ActivationId,
    /// Name of the agent.
    pub agent: String,
    /// Number of the attempt.
    pub attempt: u64,
    /// The reason.
    pub why: String,
}

/// Grants to compare with the recorded calls of a flow.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PolicyRequest {
    /// The text of a manifest.
    pub manifest: String,
    /// Only calls of this agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
}

/// Result of comparing recorded calls with other grants.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PolicyReply {
    /// Number of compared calls and events.
    pub judged: u64,
    /// Calls, events and attempts that the other grants would deny.
    pub denied: Vec<PolicyDifference>,
    /// Denied calls and events that the other grants would allow.
    pub allowed: Vec<PolicyDifference>,
    /// Allowed calls for which the other grants would add, remove or change an approval.
    #[serde(default)]
    pub approvals: Vec<PolicyDifference>,
    /// Reasons why some calls could not be compared, such as other steps of their workflow.
    pub missing: Vec<String>,
    /// Other changes that were not judged, such as prompts, models and budgets.
    #[serde(default)]
    pub unchecked: Vec<String>,
}

/// A call, an event or an attempt about which other grants decide differently.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PolicyDifference {
    /// Name of the agent.
    pub agent: String,
    /// Id of the activation.
    #[schemars(with = "String")]
    pub activation: ActivationId,
    /// Number of the attempt.
    pub attempt: u64,
    /// Number of the call. `None` for an event and for an attempt.
    pub call: Option<u64>,
    /// `interface#function`, for a call.
    pub function: Option<String>,
    /// The action, for people.
    pub what: String,
    /// True if the other grants would allow the action.
    pub allowed: bool,
    /// True if people would first have to approve the action.
    #[serde(default)]
    pub needs_approval: bool,
    /// The rule that would decide.
    pub rule: String,
    /// The line of the manifest that would allow it.
    pub allow_with: Option<String>,
}

/// The minimal manifest under which a flow would have run as it did.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SuggestedGrants {
    /// The manifest as text.
    pub manifest: String,
    /// The lines that grant something, by name of the agent.
    pub agents: BTreeMap<String, Vec<String>>,
    /// False if a part of the flow could not be replayed, so that grants may be missing.
    pub complete: bool,
    /// The lines that would allow the denied calls, by name of the agent. The manifest has them as comments.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub denied: BTreeMap<String, Vec<String>>,
}
