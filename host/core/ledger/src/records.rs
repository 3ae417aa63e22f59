//! One interface to read an open ledger, or a folder that another process may be writing.

use crate::api::named_by;
use crate::{
    DerivedFiles, Entry, Excerpts, Ledger, LedgerError, LedgerReader, RecordQuery, RecordRanges,
    Tag, read_each,
};
use bytes::Bytes;
use manes_format::ids::{Digest, LedgerId};
use manes_format::program;
use manes_format::record::RecordKind;
use std::collections::HashSet;
use std::sync::Arc;

/// Number of entries that are read at a time.
const WINDOW: usize = 1024;

/// Read access to a ledger, for commands that read and for replay.
pub trait Records {
    /// The ledger's id.
    fn id(&self) -> LedgerId;
    /// At most `max` entries, from index `from`.
    ///
    /// # Errors
    /// The ledger is damaged, or the disk cannot be read.
    fn window(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError>;
    /// The artifact with this digest, if it is stored.
    ///
    /// # Errors
    /// The ledger is damaged, or the disk cannot be read.
    fn artifact(&self, digest: &Digest) -> Result<Option<Bytes>, LedgerError>;

    /// The component with this digest, if all its artifacts are stored.
    ///
    /// # Errors
    /// The ledger is damaged, or the disk cannot be read.
    fn component(&self, digest: &Digest) -> Result<Option<Bytes>, LedgerError> {
        match self.artifact(digest)? {
            Some(stub) if let Some(interpreter) = program::interpreter_of(&stub) => {
                let interpreter = self.artifact(&interpreter)?;
                Ok(interpreter.map(|interpreter| program::join(&interpreter, &stub).into()))
            }
            whole => Ok(whole),
        }
    }

    /// The stored artifacts of these components. An interpreter comes once, and before its programs.
    ///
    /// # Errors
    /// The ledger is damaged, or the disk cannot be read.
    fn artifacts_of_components(&self, digests: &[Digest]) -> Result<Vec<Bytes>, LedgerError> {
        let (mut artifacts, mut interpreters) = (Vec::new(), HashSet::new());
        for digest in digests {
            let named = self.artifact(digest)?;
            let interpreter = named.as_deref().and_then(program::interpreter_of);
            if let Some(interpreter) = interpreter.filter(|digest| interpreters.insert(*digest)) {
                artifacts.extend(self.artifact(&interpreter)?);
            }
            artifacts.extend(named);
        }
        Ok(artifacts)
    }

    /// Positions that include every record that matches the query, in ascending order. Without an
    /// index these are all positions.
    ///
    /// # Errors
    /// The disk cannot be read.
    fn positions(&self, _about: &RecordQuery) -> Result<Vec<u64>, LedgerError>
    where
        Self: Sized,
    {
        let mut all = Vec::new();
        self.each(|entry| {
            all.push(entry.index);
            true
        })?;
        Ok(all)
    }

    /// The folder for files that are derived from the records, if this ledger has one.
    fn derived(&self) -> Option<DerivedFiles> {
        None
    }

    /// The folder for files with content of the records, if this ledger has one.
    fn excerpts(&self) -> Option<Excerpts> {
        self.derived()?.excerpts()
    }

    /// True if the record at this position can be read.
    fn has(&self, position: u64) -> bool {
        self.window(position, 1)
            .is_ok_and(|found| !found.is_empty())
    }

    /// The records that the erasures at position `from` or later name. Their bodies may still be readable.
    ///
    /// # Errors
    /// The ledger is damaged, or the disk cannot be read.
    fn erased_since(&self, from: u64) -> Result<RecordRanges, LedgerError>
    where
        Self: Sized,
    {
        let mut erasures = self.positions(&RecordQuery::Tagged(Tag::Erasures))?;
        erasures.retain(|position| *position >= from);
        let mut ranges = Vec::new();
        self.each_at(&erasures, |entry| {
            if entry.envelope.kind() == RecordKind::Erasure {
                ranges.extend(named_by(entry));
            }
        })?;
        Ok(ranges.into_iter().collect())
    }

    /// Calls `visit` on the entries at `positions`, which must be in ascending order.
    ///
    /// # Errors
    /// The ledger is damaged, or the disk cannot be read.
    fn each_at(&self, positions: &[u64], visit: impl FnMut(Entry)) -> Result<(), LedgerError>
    where
        Self: Sized,
    {
        read_each(|from, max| self.window(from, max), positions, visit)
    }

    /// Calls `visit` on every entry in order, until `visit` returns false.
    ///
    /// # Errors
    /// The ledger is damaged, or the disk cannot be read.
    fn each(&self, visit: impl FnMut(Entry) -> bool) -> Result<(), LedgerError>
    where
        Self: Sized,
    {
        self.each_from(0, visit)
    }

    /// Calls `visit` on every entry from index `from`, until `visit` returns false.
    ///
    /// # Errors
    /// The ledger is damaged, or the disk cannot be read.
    fn each_from(&self, from: u64, mut visit: impl FnMut(Entry) -> bool) -> Result<(), LedgerError>
    where
        Self: Sized,
    {
        let mut next = from;
        loop {
            let entries = self.window(next, WINDOW)?;
            let Some(last) = entries.last() else {
                return Ok(());
            };
            next = last.index + 1;
            for entry in entries {
                if !visit(entry) {
                    return Ok(());
                }
            }
        }
    }
}

/// Records for a reader who gets only the stand-ins of credentials.
#[derive(Debug)]
pub struct WithStandIns<'a, R>(pub &'a R);

impl<R: Records> Records for WithStandIns<'_, R> {
    fn id(&self) -> LedgerId {
        self.0.id()
    }
    fn window(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError> {
        let mut entries = self.0.window(from, max)?;
        entries.iter_mut().for_each(Entry::keep_stand_ins);
        Ok(entries)
    }
    fn artifact(&self, digest: &Digest) -> Result<Option<Bytes>, LedgerError> {
        self.0.artifact(digest)
    }
    fn positions(&self, about: &RecordQuery) -> Result<Vec<u64>, LedgerError> {
        self.0.positions(about)
    }
    fn derived(&self) -> Option<DerivedFiles> {
        self.0.derived()
    }
}

impl Records for LedgerReader {
    fn id(&self) -> LedgerId {
        Self::id(self)
    }
    fn window(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError> {
        self.read(from, max)
    }
    fn artifact(&self, digest: &Digest) -> Result<Option<Bytes>, LedgerError> {
        Self::artifact(self, digest)
    }
    fn positions(&self, about: &RecordQuery) -> Result<Vec<u64>, LedgerError> {
        Self::positions(self, about)
    }
    fn derived(&self) -> Option<DerivedFiles> {
        Self::derived(self)
    }
}

impl Records for Arc<dyn Ledger> {
    fn id(&self) -> LedgerId {
        (**self).id()
    }
    fn window(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError> {
        self.read_durable(from, max)
    }
    fn artifact(&self, digest: &Digest) -> Result<Option<Bytes>, LedgerError> {
        (**self).artifact(digest)
    }
    fn positions(&self, about: &RecordQuery) -> Result<Vec<u64>, LedgerError> {
        (**self).positions(about)
    }
    fn derived(&self) -> Option<DerivedFiles> {
        (**self).derived()
    }
    fn excerpts(&self) -> Option<Excerpts> {
        (**self).excerpts()
    }
}
