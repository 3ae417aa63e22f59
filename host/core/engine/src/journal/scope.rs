//! The scope of a call: the agent's own calls, or the calls of a capability that serves the agent.

use manes_format::ids::Digest;

/// The component that makes the calls.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CallScope {
    /// The agent itself.
    Agent,
    /// A capability, while it serves the agent's call `parent`.
    Capability {
        /// The name of the capability.
        name: String,
        /// Its section of the manifest, for advice.
        section: String,
        /// The number of the agent's call.
        parent: u64,
        /// The idempotency key of the agent's call. A call that only reads has one too.
        served: Digest,
    },
}
