//! How the other partitions notice that partition 0 has returned to an earlier state.

use manes_format::ids::Digest;
use manes_ledger::LedgerError;
use manes_runtime::host::Host;
use serde::{Deserialize, Serialize};

/// The last record of partition 0 at the time at which another partition has followed its rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Seen {
    record: u64,
    leaf: Digest,
    pub(crate) time_ns: u64,
}

impl Seen {
    pub(crate) fn now(host: &Host) -> Option<Self> {
        let record = host.ledger().durable().borrow().checked_sub(1)?;
        let last = host.ledger().read(record, 1).ok()?.pop()?;
        Some(Self {
            record,
            leaf: last.leaf,
            time_ns: last.envelope.time_ns,
        })
    }

    /// True if partition 0 no longer has this record.
    pub(crate) fn is_lost(&self, host: &Host) -> Result<bool, LedgerError> {
        let own = host.ledger().read(self.record, 1)?.pop();
        Ok(own.is_none_or(|own| own.leaf != self.leaf))
    }
}
