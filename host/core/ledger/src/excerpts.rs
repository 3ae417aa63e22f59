//! Files outside the ledger with content of its records, which any process may write. Each file is named after a range of
//! records, and is removed when one of them is erased.
//!
//! Invariant: no writer brings erased content back. An erasure removes the files under a lock, after its record is durable, and
//! notes the position of this record. A writer gets the same lock only if it can read that record, and leaves out what it names.

use crate::error::LedgerError;
use crate::ranges::RecordRanges;
use manes_system::disk::{RealDisk, ensure_dir};
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

/// The file that is locked. It contains the position of the last erasure.
const LOCK: &str = "lock";

/// A folder with one subfolder for each group of excerpts.
#[derive(Debug, Clone)]
pub struct Excerpts(pub PathBuf);

/// No erasure ends while this value exists.
#[derive(Debug)]
pub struct ExcerptsLock(File);

impl ExcerptsLock {
    fn last_erasure(&self) -> io::Result<u64> {
        let mut bytes = [0; 8];
        let _none_or_all = self.0.read_at(&mut bytes, 0)?;
        Ok(u64::from_le_bytes(bytes))
    }
}

impl Excerpts {
    /// The path of a file with content of these records.
    #[must_use]
    pub fn file(&self, group: &str, records: &Range<u64>, extension: &str) -> PathBuf {
        let name = format!("{}-{}.{extension}", records.start, records.end);
        self.0.join(group).join(name)
    }

    /// Waits until the caller may write. `can_read` tells whether it knows the record at a position.
    ///
    /// # Errors
    /// The folder cannot be written, or the caller's view of the ledger lacks the last erasure.
    pub fn lock(&self, can_read: impl FnOnce(u64) -> bool) -> io::Result<ExcerptsLock> {
        let lock = self.wait()?;
        match can_read(lock.last_erasure()?) {
            true => Ok(lock),
            false => Err(io::Error::other(
                "content was erased after this state of the ledger",
            )),
        }
    }

    fn wait(&self) -> io::Result<ExcerptsLock> {
        if !self.0.is_dir() {
            ensure_dir(&RealDisk, &self.0)?;
        }
        // The next in line holds the folder, so that a writer with many steps cannot overtake it.
        let next = File::open(&self.0)?;
        next.lock()?;
        let file = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(self.0.join(LOCK))?;
        file.lock()?;
        Ok(ExcerptsLock(file))
    }

    /// Removes the excerpts of erased records. `position` is that of the last erasure.
    ///
    /// # Errors
    /// The disk has failed. Another call removes the rest.
    pub fn erase(&self, erased: &RecordRanges, position: u64) -> Result<(), LedgerError> {
        let erase = || {
            let lock = self.wait()?;
            lock.0.write_all_at(&position.to_le_bytes(), 0)?;
            for group in paths(&self.0)?.iter().filter(|path| path.is_dir()) {
                let mut files = paths(group)?;
                files.retain(|file| records_in(file).is_some_and(|range| erased.overlaps(range)));
                files.iter().try_for_each(fs::remove_file)?;
                File::open(group)?.sync_all()?;
            }
            lock.0.sync_data()
        };
        erase().map_err(LedgerError::read(&self.0))
    }

    /// Removes all excerpts of a restored ledger, because no erasure could name the records that it has lost.
    pub(super) fn clear(&self) -> Result<(), LedgerError> {
        self.erase(&std::iter::once(0..u64::MAX).collect(), 0)
    }
}

/// In this order, a database goes before its journal.
fn paths(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = fs::read_dir(folder)?.map(|entry| Ok(entry?.path()));
    let mut paths = entries.collect::<io::Result<Vec<_>>>()?;
    paths.sort_unstable();
    Ok(paths)
}

fn records_in(file: &Path) -> Option<Range<u64>> {
    let (start, end) = file.file_prefix()?.to_str()?.split_once('-')?;
    Some(start.parse().ok()?..end.parse().ok()?)
}
