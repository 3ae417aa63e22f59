//! Verifies the folder of a ledger that a host may be writing.

use manes_ledger::ledger_in_checkpoint;
use manes_verify::{AuditFinding, AuditOptions, AuditProgress, AuditReport, audit_with_progress};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;
use thiserror::Error;

/// Number of repeated audits after a problem, because another thread or process may be writing.
const RETRIES: u32 = 2;
const RETRY_AFTER: Duration = Duration::from_millis(150);

/// The last checkpoint of a ledger cannot be read.
#[derive(Debug, Error)]
#[error(
    "failed to read {}, the last checkpoint seen by this machine: {source}; run `manes-verify` to \
     verify the ledger without it",
    path.display()
)]
pub struct StoredHeadError {
    path: PathBuf,
    source: io::Error,
}

/// Audits the ledger, and repeats the audit after a problem that may disappear.
///
/// # Errors
/// The first problem that was found.
pub fn audit_with_retries(
    options: &AuditOptions,
    watch: &mut dyn FnMut(AuditProgress),
) -> Result<AuditReport, AuditFinding> {
    let mut result = audit_with_progress(options, watch);
    // A running host may be in the middle of a write, which is complete a moment later. It may also
    // have erased bodies, and recorded that in a segment that this audit did not read yet.
    for _ in 0..RETRIES {
        if result.as_ref().is_ok_and(AuditReport::is_verified) {
            break;
        }
        std::thread::sleep(RETRY_AFTER);
        result = audit_with_progress(options, watch);
    }
    result
}

/// The last checkpoint of the ledger in `folder` that this machine keeps in `home`; `None` if it
/// never wrote the ledger.
///
/// # Errors
/// Fails if the stored checkpoint exists but cannot be read. A skipped check must not look like a
/// missing checkpoint.
pub fn stored_head(folder: &Path, home: &Path) -> Result<Option<Vec<u8>>, StoredHeadError> {
    let Some(ledger) = ledger_in_checkpoint(folder) else {
        return Ok(None);
    };
    let path = home.join("heads").join(ledger.to_string());
    match manes_system::named_file::read(&path) {
        Ok(note) => Ok(Some(note)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(source) => Err(StoredHeadError { path, source }),
    }
}
