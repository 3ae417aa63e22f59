//! Whether a ledger still accepts appends.
//!
//! Invariant: an unhealthy ledger never recovers. After a failed sync, the kernel may have dropped
//! the pages, and it reports the error only once. So a second sync that succeeds proves nothing.
//! Only opening the ledger again shows which records survived.

use crate::error::{LedgerError, SharedLogError};
use manes_format::verify::Violation;
use manes_system::disk::ReplaceError;
use manes_system::disk::is_out_of_descriptors;
use std::io;
use std::path::Path;
use std::sync::OnceLock;

/// Healthy until the first failure. Stores that failure.
#[derive(Debug, Default)]
pub(super) struct Health(OnceLock<LedgerError>);

impl Health {
    /// Fails if an earlier operation failed.
    pub(super) fn check(&self) -> Result<(), LedgerError> {
        self.0.get().map_or(Ok(()), |failure| Err(failure.clone()))
    }

    /// Refuses all appends from now on. Returns the error for the caller.
    pub(super) fn poison(&self, why: &str) -> LedgerError {
        let failure = self.0.get_or_init(|| {
            tracing::error!(why, "the ledger accepts no more appends");
            LedgerError::Poisoned { why: why.into() }
        });
        failure.clone()
    }

    /// Refuses all appends from now on, because this host does not write the shared ledger any more.
    pub(super) fn stop_sharing(&self, error: SharedLogError) -> LedgerError {
        self.0.get_or_init(|| error.into()).clone()
    }

    /// The error for a block that the host's own verifier refuses. Nothing of the block was
    /// written.
    pub(super) fn refused(&self, wrong: &Violation) -> LedgerError {
        self.poison(&format!(
            "the host tried to write an invalid block: {wrong}"
        ))
    }

    /// The error for a file outside of the chain that could not be written. If the disk is full and
    /// no sync has started, nothing has changed. Every other failure makes the ledger unhealthy.
    pub(super) fn write_failed(&self, path: &Path, failure: &ReplaceError) -> LedgerError {
        if !failure.at_sync && is_full(&failure.source) {
            return LedgerError::NoSpace {
                path: path.to_owned(),
            };
        }
        let step = if failure.at_sync {
            "syncing"
        } else {
            "writing"
        };
        self.poison(&format!(
            "{step} {} failed: {}",
            path.display(),
            failure.source
        ))
    }
}

/// True if the disk, the quota or the number of open files is exhausted. An operation that fails
/// for this reason has changed nothing and can be retried.
pub(super) fn is_full(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    ) || is_out_of_descriptors(error)
}
