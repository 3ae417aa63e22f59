//! The memory of agents.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Selects entries of the memory.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MemoryQuery {
    /// The beginning of the keys.
    #[serde(default)]
    pub prefix: String,
    /// Only keys after this one.
    #[serde(default)]
    pub after: String,
    /// The most entries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
}

impl MemoryQuery {
    /// An answer ends with the entry at which its keys and values reach this size.
    pub const BYTES_MAX: usize = 4 << 20;

    /// The most entries that the answer contains.
    #[must_use]
    pub fn most(&self) -> usize {
        self.limit.unwrap_or(100).min(1000)
    }
}

/// An entry of the memory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MemoryEntryView {
    /// The key.
    pub key: String,
    /// The value.
    pub value: String,
    /// Each change of the key increases the version.
    pub version: u64,
    /// Time of the last change (RFC 3339).
    pub changed: String,
    /// The part of the value in which a search has found its words.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub excerpt: Option<String>,
}

/// Changes an entry of the memory.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChangeMemoryRequest {
    /// The key.
    pub key: String,
    /// The new value; without it, the entry is removed.
    #[serde(default)]
    pub value: Option<String>,
}
