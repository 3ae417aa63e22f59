//! Keeps the file of the memory up to date on a standby, so that a takeover has only the latest changes to apply.
//!
//! The file is closed between two steps, because the copy deletes it after an erasure that it cannot follow.

use crate::entries::{Entries, MemoryError};
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::record::RecordKind;
use manes_ledger::records::Records as _;
use manes_ledger::{LedgerCopy, RecordQuery, RecordRanges};
use rusqlite::params;
use std::path::{Path, PathBuf};

/// The least number of records between two updates of the file.
const STEP_MIN: u64 = 2_000;
/// Each update lists the positions of all changes, so a long ledger has to grow by one part in this many.
const STEP_PARTS: u64 = 2_000;

/// The memory of a host that stands by.
#[derive(Debug, Default)]
pub struct StandbyMemory {
    /// The number of records at which the next update is due.
    due: u64,
    has_failed: bool,
}

impl StandbyMemory {
    /// Applies the new changes in the copy, if there are enough or the file is missing.
    pub fn follow(&mut self, copy: &LedgerCopy) {
        // `erase` has to see first whether changes have arrived without their bodies.
        let Some(file) = file_of(copy).filter(|_| !copy.has_unapplied_erasures()) else {
            return;
        };
        let records = copy.records();
        if records < self.due && (self.has_failed || file.exists()) {
            return;
        }
        self.due = records + STEP_MIN.max(records / STEP_PARTS);
        let updated = update(&file, copy);
        if let (Err(error), false) = (&updated, self.has_failed) {
            tracing::warn!("{error}; a takeover by this host will take longer");
        }
        self.has_failed = updated.is_err();
    }

    /// A [`manes_ledger::DatabaseEraser`] for the file.
    #[must_use]
    pub fn erase(copy: &LedgerCopy, erased: &RecordRanges) -> bool {
        file_of(copy).is_some_and(|file| {
            file.exists()
                && remove_erased(&file, copy, erased)
                    .inspect_err(|error| tracing::info!(%error, "the file with the memory of agents is rebuilt"))
                    .unwrap_or(false)
        })
    }
}

fn file_of(copy: &LedgerCopy) -> Option<PathBuf> {
    copy.derived()?.foreign_file(crate::FILE)
}

fn update(file: &Path, copy: &LedgerCopy) -> Result<(), MemoryError> {
    if file.exists() || !copy.positions(&RecordQuery::Memory)?.is_empty() {
        Entries::open(Some(file), copy)?;
    }
    Ok(())
}

/// Removes the entries whose last change is erased. Returns false if the file lacks a change that has no body any more, because
/// nothing says which entry that change has replaced.
fn remove_erased(
    file: &Path,
    copy: &LedgerCopy,
    erased: &RecordRanges,
) -> Result<bool, MemoryError> {
    let mut positions = copy.positions(&RecordQuery::Memory)?;
    let applied = Entries::connect(Some(file))?.applied(copy, &positions)?;
    let first_missing = positions.get(applied).copied().unwrap_or(u64::MAX);
    positions.retain(|position| erased.contains(*position));
    if positions.is_empty() {
        return Ok(true);
    }
    let (mut changes, mut is_complete) = (Vec::new(), true);
    copy.each_at(&positions, |entry| {
        if entry.envelope.kind() == RecordKind::Memory {
            match entry.body.as_deref().and_then(MemoryBody::decode) {
                Some(body) => changes.push((body.key, body.version, entry.envelope.time_ns)),
                None => is_complete &= entry.index < first_missing,
            }
        }
    })?;
    if !is_complete {
        return Ok(false);
    }
    let mut entries = Entries::open(Some(file), copy)?;
    let transaction = entries.database.transaction()?;
    for (key, version, time_ns) in changes {
        // The versions of an erased thread begin again.
        transaction
            .prepare_cached("DELETE FROM entries WHERE key = ? AND version = ? AND changed_ns = ?")?
            .execute(params![key, version, time_ns])?;
    }
    transaction.commit()?;
    entries.scrub()?;
    Ok(true)
}
