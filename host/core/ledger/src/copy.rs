//! The copy of a shared ledger, on a host that does not lead.
//!
//! Another host seals the blocks and appends them to a log. This host reads the log, verifies each
//! block and stores it in an ordinary ledger folder. So all commands that read a ledger work on the
//! copy, and this host can take the lead without reading the past again.
//!
//! Invariant: a copy contains exactly the first blocks of the log. Only [`LedgerCopy::lead`] adds a
//! block that is not in the log yet.

use crate::api::{Entry, RecordQuery};
use crate::artifacts;
use crate::derived::DerivedFiles;
use crate::embedded::{self, EmbeddedLedger};
use crate::error::{LedgerError, OpenError};
use crate::keystore::KeystoreError;
use crate::open_segment::Spare;
use crate::opening;
use crate::options::LedgerOptions;
use crate::ranges::RecordRanges;
use crate::records::Records;
use crate::shared_log::{CommittedLog, NextBlock, SharedLog};
use crate::stored_blocks::StoredBlocks;
use crate::writer::LedgerWriter;
use bytes::Bytes;
use manes_format::block::Block;
use manes_format::ids::{Digest, LedgerId, PublicKey};
use manes_format::keys;
use manes_format::packed;
use manes_format::record::{Envelope, RecordKind};
use manes_format::segment::FRAME_HEAD_BYTES;
use manes_system::System;
use manes_system::disk::OpenMode;
use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;

/// The copy of a shared ledger in a folder. Only this process writes the folder.
#[derive(Debug)]
pub struct LedgerCopy {
    writer: LedgerWriter,
    writes_in_task: bool,
    /// The position from which on the copy may have erasures that it has not applied.
    unapplied: Option<u64>,
    eraser: Option<DatabaseEraser>,
    /// A copy cannot erase before it has caught up, so until then all blocks may use the spare room.
    spare: Spare,
}

/// Removes the content of records from the derived databases, while the copy still has their bodies. If it returns false, the
/// databases are deleted instead.
pub type DatabaseEraser = fn(&LedgerCopy, &RecordRanges) -> bool;

impl LedgerCopy {
    /// Opens the copy in `folder`, or begins one with `first_block`, the first block of the log. If
    /// this host has no key for the ledger yet, it gets a new one in `home`.
    ///
    /// # Errors
    /// See [`OpenError`]. `Locked`: another process has the copy open. `NoLedger`: the folder has no
    /// copy, and there is no first block.
    pub fn open(
        folder: &Path,
        home: &Path,
        system: System,
        options: &LedgerOptions,
        first_block: Option<&[u8]>,
    ) -> Result<Self, OpenError> {
        let mut writer = opening::open_copy(folder, home, system, options, first_block)?;
        writer.chain.forget_past();
        Ok(Self {
            unapplied: Some(writer.store.applied_erasures()),
            eraser: None,
            spare: Spare::Usable,
            writer,
            writes_in_task: options.writes_in_task,
        })
    }

    /// Creates a ledger in an empty log and in an empty folder. This host leads it.
    ///
    /// # Errors
    /// See [`OpenError`]. If another host has created a ledger in the log in the meantime, remove the
    /// folder and open a copy of that ledger.
    pub fn create(
        folder: &Path,
        home: &Path,
        system: System,
        options: &LedgerOptions,
        log: Arc<dyn SharedLog>,
    ) -> Result<EmbeddedLedger, OpenError> {
        let writer = opening::create_in_log(folder, home, system, options, log)?;
        embedded::start(writer, options.writes_in_task)
    }

    /// Number of records.
    #[must_use]
    pub fn records(&self) -> u64 {
        self.writer.chain.verifier().records()
    }

    /// This host's key, which signs its blocks.
    #[must_use]
    pub const fn key(&self) -> PublicKey {
        self.writer.chain.host()
    }

    /// True if this host may seal blocks: its key is enrolled in the ledger, or this machine has the
    /// root key and can enrol it.
    ///
    /// # Errors
    /// The key store cannot be read.
    pub fn may_lead(&mut self) -> Result<bool, LedgerError> {
        self.writer.finish_rotation()?;
        let chain = &self.writer.chain;
        let is_new = chain.verifier().host_chain(&chain.host()).is_none();
        Ok(chain.is_enrolled() || (is_new && self.writer.stored_root()?.is_some()))
    }

    /// Tells whether a message in the log is the next block of this ledger.
    #[must_use]
    pub const fn next_block(&self) -> NextBlock<'_> {
        NextBlock(self.writer.chain.verifier())
    }

    /// The artifacts that `block` names and that this copy does not have. Store them with
    /// [`LedgerCopy::put_artifact`] before the block is added.
    #[must_use]
    pub fn missing_artifacts(&self, block: &[u8]) -> Vec<Digest> {
        let named = Block::decode(block).map(|block| artifacts_in(&block));
        named
            .unwrap_or_default()
            .into_iter()
            .filter(|digest| self.lacks_artifact(digest))
            .collect()
    }

    /// True if this copy does not have the artifact.
    #[must_use]
    pub fn lacks_artifact(&self, digest: &Digest) -> bool {
        let files = &self.writer.store.files;
        files
            .disk
            .open(&files.artifact(digest), OpenMode::Read)
            .is_err()
    }

    /// The content of the artifacts that `block` names, as far as this copy has them.
    ///
    /// # Errors
    /// An artifact is damaged, or the disk cannot be read.
    pub fn artifacts_of(&self, block: &Block) -> Result<Vec<Bytes>, LedgerError> {
        self.artifacts_of_components(&artifacts_in(block))
    }

    /// Stores an artifact durably.
    ///
    /// # Errors
    /// The disk failed.
    pub fn put_artifact(&self, content: &[u8]) -> Result<Digest, LedgerError> {
        let store = &self.writer.store;
        artifacts::put_artifact(&store.files, &store.health, content)
    }

    /// Verifies the next block of the log and adds it. Returns its hash. The block may become durable
    /// later, because the log still has it.
    ///
    /// # Errors
    /// The block breaks a rule of the ledger, or the disk failed. The copy must then be opened again.
    pub fn add(&mut self, block: &[u8]) -> Result<Digest, LedgerError> {
        let first = self.records();
        let (hash, erases) = match self.writer.add_foreign_block(block, Spare::Kept) {
            Err(LedgerError::NoSpace { .. }) => {
                self.apply_erasures()?;
                let spare = match has_erasure(block) {
                    true => Spare::Usable,
                    false => self.spare,
                };
                self.writer.add_foreign_block(block, spare)?
            }
            added => added?,
        };
        self.unapplied = self.unapplied.or_else(|| erases.then_some(first));
        Ok(hash)
    }

    /// Says that the copy has caught up. From now on, it leaves the room on the disk that a compaction needs.
    pub const fn keep_spare_room(&mut self) {
        self.spare = Spare::Kept;
    }

    /// Removes the bodies that the leaders have erased, from this copy and from its derived files.
    ///
    /// # Errors
    /// The copy is damaged, or the disk has failed or is full. The next call finishes the work, also after a restart.
    pub fn apply_erasures(&mut self) -> Result<(), LedgerError> {
        if let Some(from) = self.unapplied {
            let erased = self.blocks().erased_since(from)?;
            if !erased.is_empty() {
                let keeps_databases = self.eraser.is_some_and(|erase| erase(self, &erased));
                self.writer.apply_erasures(&erased, keeps_databases)?;
            }
            self.unapplied = None;
        }
        Ok(())
    }

    /// True until [`LedgerCopy::apply_erasures`] has dealt with all erasures in the copy.
    #[must_use]
    pub const fn has_unapplied_erasures(&self) -> bool {
        self.unapplied.is_some()
    }

    /// Lets the derived databases outlast later erasures. The earlier ones must have been applied, because they may be half done.
    pub fn set_eraser(&mut self, eraser: Option<DatabaseEraser>) {
        self.eraser = eraser.filter(|_| !self.has_unapplied_erasures());
    }

    /// The blocks of this copy, for a log that has lost them.
    #[must_use]
    pub fn blocks(&self) -> StoredBlocks<'_> {
        StoredBlocks(&self.writer.store)
    }

    /// The block that contains the record at `index`, as it is in the log.
    ///
    /// # Errors
    /// The copy is damaged, or the disk cannot be read.
    pub fn block_of(&self, index: u64) -> Result<Option<Block>, LedgerError> {
        Ok(self.writer.store.block_of(index)?.map(|(_, block)| block))
    }

    /// Periodic work. Makes the blocks durable and signs a checkpoint of them, if one is due.
    pub fn save_if_due(&mut self) {
        // A checkpoint of a key that the ledger does not know proves nothing.
        if self.writer.chain.is_enrolled() {
            self.writer.sign_if_due();
        }
        self.writer.store.free_memory();
    }

    /// Closes the copy: makes all blocks durable and frees unused disk space.
    ///
    /// # Errors
    /// The disk failed. The log still has the blocks.
    pub fn close(mut self) -> Result<(), LedgerError> {
        if self.writer.chain.is_enrolled() {
            return self.writer.finish();
        }
        let tail = &mut self.writer.tail;
        let finished = tail.sync().and_then(|()| tail.finish());
        finished.map_err(|error| self.writer.failed(error))
    }

    /// Begins to lead: appends a block to `log` that says so. From then on this host seals the
    /// blocks. The copy must contain all blocks of the log.
    ///
    /// # Errors
    /// This host may not seal blocks, or another host has appended a block in the meantime. Open the
    /// copy again to follow that host.
    pub fn lead(mut self, log: Arc<dyn SharedLog>) -> Result<EmbeddedLedger, OpenError> {
        self.writer.lead(log)?;
        embedded::start(self.writer, self.writes_in_task)
    }
}

/// The components that the deployments in a block name.
fn artifacts_in(block: &Block) -> Vec<Digest> {
    let envelopes = block.envelopes.iter();
    envelopes
        .filter_map(|bytes| Envelope::decode(bytes).ok())
        .filter(|envelope| envelope.kind() == RecordKind::Deployment)
        .filter_map(|envelope| envelope.component)
        .collect()
}

fn has_erasure(block: &[u8]) -> bool {
    Block::decode(block).is_ok_and(|block| {
        let envelopes = block.envelopes.iter();
        envelopes
            .filter_map(|bytes| Envelope::decode(bytes).ok())
            .any(|envelope| envelope.kind() == RecordKind::Erasure)
    })
}

impl LedgerWriter {
    /// Verifies a block that another host has sealed, and writes it. Returns its hash, and whether it has an erasure.
    pub(super) fn add_foreign_block(
        &mut self,
        bytes: &[u8],
        spare: Spare,
    ) -> Result<(Digest, bool), LedgerError> {
        self.store.health.check()?;
        let refused = |reason: &dyn Display| {
            let health = &self.store.health;
            health.poison(&format!("the shared ledger has an invalid block: {reason}"))
        };
        let block = Block::decode(bytes).map_err(|error| refused(&error))?;
        let frame_bytes = (FRAME_HEAD_BYTES + packed::OVERHEAD_BYTES + bytes.len()) as u64;
        self.tail
            .reserve_with(frame_bytes, spare)
            .map_err(|error| self.failed(error))?;
        let verified = self
            .chain
            .add(block)
            .map_err(|violation| refused(&violation))?;
        let erases = verified
            .checked
            .envelopes
            .iter()
            .any(|envelope| envelope.kind() == RecordKind::Erasure);
        self.write_sealed(verified)
            .map(|added| (added.block, erases))
    }

    /// Continues with the new key, if a crash interrupted a key rotation after the ledger enrolled that
    /// key.
    fn finish_rotation(&mut self) -> Result<(), KeystoreError> {
        if self.chain.is_enrolled() {
            return Ok(());
        }
        let keystore = self.heads.keystore();
        let Some(staged) = keystore.staged(&self.store.id)? else {
            return Ok(());
        };
        let public = keys::public(&staged);
        if self.chain.verifier().hosts().any(|host| *host == public) {
            keystore.promote(&self.store.id)?;
            self.chain.rekey(staged);
        }
        Ok(())
    }

    /// Begins to append blocks to `log`. The first one says that this host leads. It also enrols this
    /// host's key, if the ledger does not know the key yet and this machine has the root key.
    fn lead(&mut self, log: Arc<dyn SharedLog>) -> Result<(), OpenError> {
        // A copy that still follows may not have seen an erasure yet. This one has all blocks.
        let absent = self.chain.verifier().absent_bodies();
        OpenError::missing_bodies(absent, false).map_or(Ok(()), Err)?;
        // The last leader may have died before it synced an intent, whose write a worker makes as soon as this host confirms it.
        self.tail.sync().map_err(|error| self.failed(error))?;
        self.finish_rotation()?;
        let key = self.chain.host();
        let mut records = Vec::new();
        if !self.chain.is_enrolled() {
            let root = self.stored_root()?.ok_or(OpenError::NotEnrolled {
                ledger: self.store.id,
                key,
            })?;
            records = self.chain.enrolment(&root, key, &[]);
        }
        records.push(self.chain.lead());
        let last = self.chain.verifier().host_chain(&key);
        let last = last.map_or(0, |(incarnation, _, _)| incarnation);
        let keystore = self.heads.keystore();
        self.chain
            .begin(keystore.next_incarnation(&self.store.id, last)?);
        self.log = Some(CommittedLog::new(log, self.chain.verifier()));
        self.write_with_keys(records)?;
        Ok(())
    }
}

impl Records for LedgerCopy {
    fn id(&self) -> LedgerId {
        self.writer.store.id
    }
    fn window(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError> {
        self.writer.store.read(from, max)
    }
    fn artifact(&self, digest: &Digest) -> Result<Option<Bytes>, LedgerError> {
        self.writer.store.artifact(digest)
    }
    fn positions(&self, about: &RecordQuery) -> Result<Vec<u64>, LedgerError> {
        self.writer.store.positions(about)
    }
    fn derived(&self) -> Option<DerivedFiles> {
        self.writer.store.derived()
    }
}
