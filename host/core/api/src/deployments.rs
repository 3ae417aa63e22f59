//! Deployed agents and capabilities, and changes to them.

use manes_format::ids::Digest;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The deployed agents and capabilities.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DeploymentsView {
    /// Agents.
    pub agents: Vec<AgentWithComponent>,
    /// Capabilities.
    pub capabilities: Vec<CapabilityWithComponent>,
    /// The rules that cannot do what they say, each with its correction. Only a running host reports them.
    #[serde(default)]
    pub rule_problems: Vec<String>,
}

/// An agent and its component.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct AgentWithComponent {
    /// State and load of the agent.
    #[serde(flatten)]
    pub agent: AgentView,
    /// Digest of the agent's component.
    #[schemars(with = "Option<String>")]
    pub component: Option<Digest>,
    /// Granted interfaces, with the capability that provides each.
    pub uses: BTreeMap<String, String>,
    /// The interfaces that it waits for, because no loaded capability provides them.
    #[serde(default)]
    pub waits_for: Vec<String>,
    /// The lines of the manifest that grant something.
    #[serde(default)]
    pub grants: Vec<String>,
    /// The agent's budgets per hour, day and month.
    #[serde(default)]
    pub budgets: Vec<BudgetView>,
}

/// A budget, and the amount that counts for it now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BudgetView {
    /// The budget, as the manifest writes it.
    pub budget: String,
    /// True if all agents share it.
    pub shared: bool,
    /// The used amount, such as `$0.50`. It contains the amounts that are reserved for running calls.
    pub used: String,
    /// The used part in percent. With partitions, it describes the one that has used the most of its share.
    pub percent: u64,
}

/// A capability and its component.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct CapabilityWithComponent {
    /// Name of the capability.
    pub name: String,
    /// `ready`, or `waiting` for another capability.
    pub state: String,
    /// Digest of the capability's component.
    #[schemars(with = "String")]
    pub component: Digest,
    /// Interfaces that the capability provides.
    pub exports: Vec<String>,
    /// The interfaces that it waits for, because no loaded capability provides them.
    #[serde(default)]
    pub waits_for: Vec<String>,
    /// The lines of the manifest that grant something.
    #[serde(default)]
    pub grants: Vec<String>,
}

/// State of an agent, as commands show it.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct AgentView {
    /// Name of the agent.
    pub name: String,
    /// `ready`, `waiting` or `paused`.
    pub state: String,
    /// Topics that the agent subscribes to.
    pub subscribe: Vec<String>,
    /// Number of queued events.
    pub queued: u64,
    /// Number of running attempts, including attempts that were interrupted when a host stopped.
    pub running: u64,
    /// Number of activations that wait for their time or for an answer.
    pub parked: u64,
    /// Number of activations that wait for an answer.
    pub asking: u64,
    /// How much its last attempts differ from its baseline, on a running host. More than 1 is unusual.
    #[serde(default)]
    pub deviation: Option<f64>,
    /// What its calls and events wait for.
    #[serde(default)]
    pub waits: Vec<WaitView>,
    /// The reason why its queued events do not begin, on a running host.
    #[serde(default)]
    pub held_back: Option<String>,
}

/// Calls or events of an agent that wait for the same thing.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct WaitView {
    /// What they wait for.
    pub reason: WaitReason,
    /// The section of the model or MCP server, as in `model.default`.
    pub endpoint: Option<String>,
    /// Their number.
    pub count: u64,
}

/// What a call or an event waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum WaitReason {
    /// The answer of an endpoint.
    Answer,
    /// Its turn in the queue of an endpoint.
    Turn,
    /// The end of calls whose reservations fill a budget.
    Budget,
    /// A slot, after another wait.
    Slot,
    /// The end of earlier events in its thread.
    Thread,
}

impl WaitReason {
    /// The name in JSON and in metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Answer => "answer",
            Self::Turn => "turn",
            Self::Budget => "budget",
            Self::Slot => "slot",
            Self::Thread => "thread",
        }
    }
}

impl std::fmt::Display for WaitView {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (count, endpoint) = (self.count, self.endpoint.as_deref().unwrap_or_default());
        match self.reason {
            WaitReason::Answer => write!(f, "{count} for an answer of [{endpoint}]"),
            WaitReason::Turn => write!(f, "{count} in the queue of [{endpoint}]"),
            WaitReason::Budget => write!(f, "{count} for a budget that other calls have reserved"),
            WaitReason::Slot => write!(f, "{count} for a slot"),
            WaitReason::Thread => write!(f, "{count} behind earlier events of their threads"),
        }
    }
}

/// State of a capability, as commands show it.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct CapabilityView {
    /// Name of the capability.
    pub name: String,
    /// `ready`, `waiting` (for another capability) or `unloaded`.
    pub state: String,
    /// Interfaces that it provides; empty if it is not loaded.
    pub exports: Vec<String>,
    /// Interfaces that it waits for.
    pub waits_for: Vec<String>,
}

/// How to load an agent or a capability.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct LoadRequest {
    /// Absolute path of the component, if it is not the file in the manifest.
    pub component: Option<PathBuf>,
    /// True if the agent or capability must already be loaded.
    pub swap: bool,
}

/// Result of a load.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct LoadReply {
    /// Agents and capabilities that waited for the loaded component and now run.
    pub started: Vec<String>,
    /// Interfaces that the loaded component waits for.
    pub waits_for: Vec<String>,
    /// The previous component, if it was a different one.
    #[schemars(with = "Option<String>")]
    pub replaced: Option<Digest>,
    /// False if the component was already loaded with the same settings.
    pub changed: bool,
}

/// How to unload an agent or a capability.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct UnloadQuery {
    /// Unload it even if others need it. They wait until it is loaded again.
    pub force: bool,
}

/// Result of an unload.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct UnloadReply {
    /// Agents and capabilities that now wait for the unloaded component.
    pub waiting: Vec<String>,
}

/// Differences between the running host and its files: the manifest, the components and their
/// sources.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct DriftReply {
    /// The rules of the running host that cannot do what they say.
    #[serde(default)]
    pub rule_problems: Vec<String>,
    /// File of the manifest. `None` if the host has no such file.
    pub file: Option<PathBuf>,
    /// Names that are in the manifest, but not in the host, except those that a command has unloaded.
    pub added: Vec<String>,
    /// Names whose section or component changed.
    pub changed: Vec<String>,
    /// Names that are in the host, but no longer in the manifest.
    pub removed: Vec<String>,
    /// Names of the keys for all agents, such as `results`, that have changed in the manifest.
    pub settings: Vec<String>,
    /// Names whose sources are newer than their components.
    pub stale: Vec<String>,
    /// Error in the manifest, if it is invalid.
    pub invalid: Option<String>,
    /// The deployed version that the host runs instead of its files.
    #[serde(default)]
    pub version: Option<u64>,
}

/// Result of applying the manifest.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ApplyReply {
    /// Agents and capabilities with a new or changed deployment.
    pub changed: Vec<String>,
    /// Agents and capabilities that were removed.
    pub removed: Vec<String>,
    /// Agents and capabilities that wait for an interface.
    pub waiting: Vec<String>,
    /// The keys for all agents that have changed, such as `schedule`.
    #[serde(default)]
    pub settings: Vec<String>,
}
