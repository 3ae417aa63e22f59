//! Artifacts: components and WIT, each in a file that is named by its hash.
//!
//! Invariant: a file name is durable only with its complete content. A crash may leave an artifact
//! that no record names. Such a file has no effect. Opening a ledger syncs the names of all artifacts, so an
//! existing artifact is durable.

use crate::error::LedgerError;
use crate::files::LedgerFiles;
use crate::health::Health;
use manes_format::ids::Digest;
use manes_system::disk::{ReplaceError, replace};
use std::path::Path;

/// Stores an artifact durably and returns its digest.
pub(super) fn put_artifact(
    files: &LedgerFiles,
    health: &Health,
    bytes: &[u8],
) -> Result<Digest, LedgerError> {
    let digest = Digest::of(bytes);
    let path = files.artifact(&digest);
    put(files, &path, bytes, &digest).map_err(|failure| health.write_failed(&path, &failure))?;
    Ok(digest)
}

fn put(
    files: &LedgerFiles,
    path: &Path,
    bytes: &[u8],
    digest: &Digest,
) -> Result<(), ReplaceError> {
    let disk = files.disk.as_ref();
    // The same content may already be stored, but the file name does not prove that.
    if disk
        .read(path)
        .is_ok_and(|stored| Digest::of(&stored) == *digest)
    {
        return Ok(());
    }
    replace(disk, path, bytes)
}
