//! A ledger that is only read. Its folder may be a copy, or another process may be writing it.
//!
//! Invariant: a reader takes no lock, needs no key and changes nothing. Everything that it returns
//! was verified from the genesis record on. While another process writes, a reader may see a block
//! shortly before the writer's sync has returned.

use crate::api::{Entry, RecordQuery};
use crate::checkpoints::extends;
use crate::derived::DerivedFiles;
use crate::error::{LedgerError, OpenError};
use crate::files::LedgerFiles;
use crate::keystore::Keystore;
use crate::scan::{LedgerEnd, LedgerScan};
use crate::snapshot;
use crate::store::BlockStore;
use bytes::Bytes;
use manes_format::block::Block;
use manes_format::ids::{Digest, LedgerId};
use manes_format::verify::ChainVerifier;
use manes_system::disk::read_if_exists;
use manes_system::disk::{Disk, RealDisk};
use parking_lot::{Mutex, MutexGuard};
use std::io::ErrorKind::NotFound;
use std::path::Path;
use std::sync::Arc;

/// Read-only access to a ledger's folder.
#[derive(Debug)]
pub struct LedgerReader {
    store: BlockStore,
    state: Mutex<ReaderState>,
}

#[derive(Debug)]
struct ReaderState {
    scan: LedgerScan,
    end: LedgerEnd,
}

impl LedgerReader {
    /// Opens the ledger in `folder` and verifies all of it. Ignores a last block that is torn or
    /// still being written.
    ///
    /// # Errors
    /// The folder has no ledger, the ledger is damaged, or it does not extend the folder's own
    /// checkpoint.
    pub fn open(folder: &Path) -> Result<Self, OpenError> {
        Self::open_on(folder, Arc::new(RealDisk), None)
    }

    /// Like [`LedgerReader::open`], but skips the blocks that a host with its keys in `home` has already
    /// verified, and opens sealed credentials with these keys.
    ///
    /// # Errors
    /// Like [`LedgerReader::open`].
    pub fn open_after(folder: &Path, home: &Path) -> Result<Self, OpenError> {
        Self::open_on(folder, Arc::new(RealDisk), Some(home))
    }

    /// Like [`LedgerReader::open`] or [`LedgerReader::open_after`], on another disk.
    ///
    /// # Errors
    /// Like [`LedgerReader::open`].
    pub fn open_on(
        folder: &Path,
        disk: Arc<dyn Disk>,
        home: Option<&Path>,
    ) -> Result<Self, OpenError> {
        let files = LedgerFiles::new(disk, folder);
        // Read the checkpoint before the blocks. All blocks that it covers were durable then, so
        // they must be found.
        let checkpoint = files.checkpoint();
        let note =
            read_if_exists(files.disk.as_ref(), &checkpoint).map_err(OpenError::io(&checkpoint))?;
        let noted = files.checkpoint_head();
        let derived = noted
            .zip(home)
            .map(|((id, _), home)| DerivedFiles::new(files.disk.clone(), home, &id).read_only());
        let read = snapshot::read(&files, derived, noted.map(|(_, size)| size), false);
        let (scan, index, end) = match read {
            Err(OpenError::Io { path, source })
                if source.kind() == NotFound && path == files.segments() =>
            {
                return Err(OpenError::NoLedger {
                    folder: folder.to_owned(),
                });
            }
            read => read?,
        };
        let Some(id) = scan.verifier.ledger() else {
            return Err(OpenError::NoLedger {
                folder: folder.to_owned(),
            });
        };
        if let Some(note) = note {
            let note = String::from_utf8_lossy(&note);
            extends(&scan.verifier, &note)
                .map_err(|error| OpenError::extends(checkpoint, error))?;
        }
        let keystore = home.map(|home| Keystore::new(home, files.disk.clone()));
        let store = BlockStore::new(id, files, index, keystore);
        Ok(Self {
            store,
            state: Mutex::new(ReaderState { scan, end }),
        })
    }

    fn state(&self) -> MutexGuard<'_, ReaderState> {
        self.state.lock()
    }

    /// Reads and verifies new blocks. Returns the number of records.
    ///
    /// # Errors
    /// Damage or a violation. Records that were verified before stay readable.
    pub fn refresh(&self) -> Result<u64, OpenError> {
        let mut state = self.state();
        let end = state
            .scan
            .advance_with_retry(&self.store.files, &mut |found| self.store.found(&found));
        state.end = end?;
        Ok(self.store.records())
    }

    /// The ledger's id.
    #[must_use]
    pub fn id(&self) -> LedgerId {
        self.store.id
    }

    /// Number of verified records.
    #[must_use]
    pub fn records(&self) -> u64 {
        self.store.records()
    }

    /// The end of the verified blocks: a segment and an offset in it.
    pub(super) fn verified_end(&self) -> (u32, u64) {
        let state = self.state();
        (state.scan.segment, state.scan.at)
    }

    /// How the last segment ends. An incomplete block is ignored, but reported here.
    #[must_use]
    pub fn end(&self) -> LedgerEnd {
        self.state().end
    }

    /// Gives access to the verifier: tree head, keys, roots, and whether the ledger extends a
    /// checkpoint.
    pub fn verified<T>(&self, look: impl FnOnce(&ChainVerifier) -> T) -> T {
        look(&self.state().scan.verifier)
    }

    /// The checkpoint in the folder, if it exists.
    ///
    /// # Errors
    /// The disk cannot be read.
    pub fn checkpoint(&self) -> Result<Option<String>, LedgerError> {
        let path = self.store.files.checkpoint();
        let bytes = read_if_exists(self.store.files.disk.as_ref(), &path)
            .map_err(LedgerError::read(&path))?;
        Ok(bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
    }

    /// Like [`crate::Ledger::read`].
    ///
    /// # Errors
    /// Like [`crate::Ledger::read`].
    pub fn read(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError> {
        self.store.read(from, max)
    }

    /// Like [`crate::Ledger::artifact`].
    ///
    /// # Errors
    /// Like [`crate::Ledger::artifact`].
    pub fn artifact(&self, digest: &Digest) -> Result<Option<Bytes>, LedgerError> {
        self.store.artifact(digest)
    }

    /// Like [`crate::Ledger::block_of`].
    ///
    /// # Errors
    /// Like [`crate::Ledger::block_of`].
    pub fn block_of(&self, index: u64) -> Result<Option<(u64, Block)>, LedgerError> {
        self.store.block_of(index)
    }

    /// Like [`crate::Ledger::block_hashes`].
    ///
    /// # Errors
    /// Like [`crate::Ledger::block_hashes`].
    pub fn block_hashes(&self) -> Result<Vec<Digest>, LedgerError> {
        self.store.block_hashes_from(0)
    }

    /// Like [`crate::Ledger::positions`].
    ///
    /// # Errors
    /// Like [`crate::Ledger::positions`].
    pub fn positions(&self, about: &RecordQuery) -> Result<Vec<u64>, LedgerError> {
        self.store.positions(about)
    }

    /// Like [`crate::Ledger::derived`].
    #[must_use]
    pub fn derived(&self) -> Option<DerivedFiles> {
        self.store.derived()
    }
}
