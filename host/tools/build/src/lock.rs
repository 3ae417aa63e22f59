//! Locks a file, so that only one process at a time changes a folder.

use anyhow::{Context as _, Result};
use std::fs::{File, TryLockError};
use std::path::Path;
use std::time::Duration;

/// Time between two attempts.
const INTERVAL: Duration = Duration::from_millis(100);

/// Waits until no other process has locked `folder`. Dropping the file ends the lock. `report` gets a line if this
/// process has to wait.
///
/// # Errors
/// The lock file cannot be opened.
pub(crate) async fn lock(folder: &Path, report: impl Fn(&str)) -> Result<File> {
    let path = folder.join("LOCK");
    let failed = || format!("failed to open {}", path.display());
    std::fs::create_dir_all(folder).with_context(failed)?;
    let file = File::create(&path).with_context(failed)?;
    let mut is_reported = false;
    while let Err(error) = file.try_lock() {
        if let TryLockError::Error(error) = error {
            return Err(error).with_context(failed);
        }
        if !is_reported {
            report("waiting for another process that builds in this folder");
            is_reported = true;
        }
        tokio::time::sleep(INTERVAL).await;
    }
    Ok(file)
}
