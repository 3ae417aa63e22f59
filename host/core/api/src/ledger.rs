//! The ledger itself: keys, checkpoints, verification and compaction.

use manes_format::ids::{LedgerId, PublicKey};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// All keys of a ledger.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct KeysView {
    /// The root key.
    #[schemars(with = "String")]
    pub root: PublicKey,
    /// True if the private root key is on this machine.
    pub root_here: bool,
    /// The keys of hosts, in the order of their enrolment.
    pub keys: Vec<KeyView>,
}

/// A key that may sign blocks, or was revoked.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct KeyView {
    /// The public key.
    #[schemars(with = "String")]
    pub key: PublicKey,
    /// `enrolled` or `revoked`.
    pub state: String,
    /// True if its private key is on this machine.
    pub here: bool,
    /// Number of the record that enrolled it.
    pub enrolled: u64,
    /// Number of the record that revoked it.
    pub revoked: Option<u64>,
}

/// How to replace the key of the host.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RotateRequest {
    /// Keep the old key enrolled, because a copy of it is still in use.
    pub keep_old: bool,
}

/// The signature that enrols or revokes the key of another host.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KeySignature {
    /// Signature of the ledger's root key: 128 hex digits.
    pub signature: String,
}

/// The key that changed.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct KeyReply {
    /// The new key of the host, or the key of the other host.
    #[schemars(with = "String")]
    pub key: PublicKey,
}

/// A signed checkpoint.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct CheckpointReply {
    /// Id of the ledger.
    #[schemars(with = "String")]
    pub ledger: LedgerId,
    /// The checkpoint: a note of several lines.
    pub checkpoint: String,
}

/// The checkpoint to compare the ledger with. The host always uses the last checkpoint that its machine
/// keeps outside of the ledger.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct VerifyRequest {
    /// More checkpoints that the ledger must extend.
    pub checkpoints: Vec<String>,
}

/// Which content to erase. One request erases the content in some segments of the ledger.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CompactRequest {
    /// Erase the content of flows that ended before this time, in nanoseconds since 1970.
    pub before_ns: u64,
    /// Only count, and erase nothing.
    #[serde(default)]
    pub dry_run: bool,
    /// The position at which the last step stopped.
    #[serde(default)]
    pub from: Option<CompactionPosition>,
}

/// Progress of a compaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CompactionPosition {
    /// The next segment.
    pub segment: u32,
    /// Index of the first record that is too recent.
    pub until: u64,
}

/// Result of one step of a compaction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CompactionStep {
    /// Number of erased bodies.
    pub bodies: u64,
    /// Number of bytes that the ledger became smaller.
    pub bytes: u64,
    /// Number of flows in the whole ledger that keep their content because they have events that are not published on NATS.
    #[serde(default)]
    pub unpublished: u64,
    /// Position at which to continue, or `None` if the compaction is complete.
    pub next: Option<CompactionPosition>,
}
