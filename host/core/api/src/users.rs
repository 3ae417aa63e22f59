//! Users.

use crate::WriteView;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Erases everything about a user.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ForgetRequest {
    /// The name of the user.
    pub user: String,
    /// If true, only counts.
    #[serde(default)]
    pub dry_run: bool,
}

/// What the ledger had about a user when the request arrived.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct ForgetReply {
    /// False if the ledger has no user with this name.
    pub known: bool,
    /// Number of flows.
    pub flows: u64,
    /// Number of these flows that had not ended.
    pub open_flows: u64,
    /// The writes of the open flows. Nothing undoes them.
    #[serde(default)]
    pub effects: Vec<WriteView>,
    /// Number of dead letters.
    pub dead_letters: u64,
    /// Number of activations that waited for people.
    pub questions: u64,
    /// Number of events that a section `[nats.out.NAME]` or a shared ledger had not published. They are erased too.
    #[serde(default)]
    pub unpublished: u64,
    /// Number of entries of the memory, including schedules, scores and tokens.
    pub entries: u64,
    /// Number of records with content to erase.
    pub bodies: u64,
    /// The keys of the entries that belong to no user, and that a flow of this user has changed last. They stay.
    pub shared_keys: Vec<String>,
    /// Number of the record which says that the user was erased. `None` if nothing was erased.
    pub record: Option<u64>,
}
