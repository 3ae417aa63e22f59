//! Where a host continues to read the log after a restart.

use manes_ledger::DerivedFiles;
use serde::{Deserialize, Serialize};

/// File name of the position among the derived files.
const NAME: &str = "log";

/// The sequence number of a message before the last block of this host's copy. An older number only
/// costs time, because known blocks are skipped.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogPosition(pub(crate) u64);

impl LogPosition {
    /// The stored position, or the beginning of the log.
    pub(crate) fn load(derived: Option<&DerivedFiles>) -> Self {
        derived
            .and_then(|derived| derived.load(NAME))
            .unwrap_or_default()
    }

    pub(crate) fn store(self, derived: &DerivedFiles) {
        derived.save(NAME, &self);
    }
}
