//! Opens a ledger's folder for writing, or creates a ledger there.
//!
//! Invariant: an untrusted ledger is not opened. Everything is verified from the genesis record on
//! and compared with the signed checkpoints. Nothing in the ledger changes before all of these
//! checks have passed. Only then does a new start of the host begin, and the torn end of a crash is
//! cut off. The last block is made durable before any record can depend on it ([`OpenSegment::resume`]).

use crate::chain::{BlockSealer, Genesis, enrolment, new_key};
use crate::checkpoints::CheckpointSigner;
use crate::derived::DerivedFiles;
use crate::error::{LedgerError, OpenError};
use crate::files::LedgerFiles;
use crate::index::LedgerIndex;
use crate::keystore::Keystore;
use crate::open_segment::{OpenSegment, SegmentError, Spare};
use crate::options::{LedgerOptions, RollbackPolicy};
use crate::pace::BlockPace;
use crate::ranges::RecordRanges;
use crate::scan::{LedgerEnd, LedgerScan};
use crate::shared_log::{CommittedLog, SharedLog};
use crate::snapshot;
use crate::store::BlockStore;
use crate::writer::LedgerWriter;
use ed25519_dalek::SigningKey;
use manes_format::absent::{Erasure, may_be_erased};
use manes_format::block::Block;
use manes_format::cbor::Item;
use manes_format::checkpoint;
use manes_format::ids::{LedgerId, PublicKey};
use manes_format::keys;
use manes_format::record::{Envelope, Record, RecordKind};
use manes_format::verify::ChainVerifier;
use manes_system::System;
use manes_system::disk::{DiskLock, OpenMode};
use manes_system::disk::{ensure_dir, ensure_dirs, read_if_exists};
use std::collections::VecDeque;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::watch;

/// The principal in a record that accepts a ledger which does not extend the latest checkpoint.
const OPERATOR: &str = "client/cli";

/// Maximum size of a segment in the format, so that a verifier can read a segment as a whole.
const SEGMENT_BYTES_MAX: u64 = 1 << 30;

/// Opens or creates the ledger in `folder`. Its keys and its latest checkpoint are in `home`.
pub(super) fn open(
    folder: &Path,
    home: &Path,
    system: System,
    options: &LedgerOptions,
) -> Result<LedgerWriter, OpenError> {
    let files = LedgerFiles::new(options.disk.clone(), folder);
    let is_backup = files.is_backup().map_err(OpenError::io(folder))?;
    let opened =
        LedgerOpener::read(folder, home, system, options, false).and_then(|(opener, found)| {
            match found.scan.verifier.ledger() {
                Some(id) => opener.resume(id, found, is_backup),
                None => opener.create(&found, None),
            }
        });
    if is_backup && !matches!(opened, Ok(_) | Err(OpenError::Locked { .. })) {
        // The next try, for example with the keys, must still find a backup.
        let _may_be_missing = files.disk.remove(&files.lock());
    }
    opened
}

/// Creates a ledger in an empty folder and in an empty log that other hosts share.
pub(super) fn create_in_log(
    folder: &Path,
    home: &Path,
    system: System,
    options: &LedgerOptions,
    log: Arc<dyn SharedLog>,
) -> Result<LedgerWriter, OpenError> {
    let (opener, found) = LedgerOpener::read(folder, home, system, options, true)?;
    opener.create(&found, Some(log))
}

/// Opens the copy of a shared ledger in `folder`, or begins one with the first block of the log.
pub(super) fn open_copy(
    folder: &Path,
    home: &Path,
    system: System,
    options: &LedgerOptions,
    first_block: Option<&[u8]>,
) -> Result<LedgerWriter, OpenError> {
    let (opener, found) = LedgerOpener::read(folder, home, system, options, true)?;
    match (found.scan.verifier.ledger(), first_block) {
        (Some(id), _) => opener.resume_copy(id, found),
        (None, Some(first)) => opener.begin_copy(first, &found),
        (None, None) => Err(OpenError::NoLedger {
            folder: folder.to_owned(),
        }),
    }
}

/// The record which says that a ledger continues from an earlier state. `lost` is the checkpoint that it does not extend, or empty if
/// none is known.
#[must_use]
pub fn restore_record(system: &System, lost: &str, by: &str) -> Record {
    let envelope = Envelope {
        principal: Some(by.to_owned()),
        critical: Some(true),
        ..Envelope::new(RecordKind::Restore, system.clock.now_ns())
    };
    let body = Item::Map(vec![(
        Item::Text("head".into()),
        Item::Text(lost.to_owned()),
    )]);
    Record::new(envelope, Some((system.salt(), body.to_bytes())), true)
}

/// The blocks that were found in a folder.
struct FoundBlocks {
    scan: LedgerScan,
    index: LedgerIndex,
    end: LedgerEnd,
}

/// The number of blocks that a checkpoint covers.
fn size(note: &str) -> Option<u64> {
    checkpoint::parse(note).ok().map(|(_, head)| head.size)
}

/// Creates the ledger's directories and locks its folder.
fn lay_out(files: &LedgerFiles) -> Result<Box<dyn DiskLock>, OpenError> {
    let folder = files.folder();
    let names = match files.disk.list(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        names => names.map_err(OpenError::io(folder))?,
    };
    // A crash during the creation of a ledger can leave any of these entries.
    let parts = ["LOCK", "segments", "blobs", "artifacts"];
    let begun = names.iter().all(|name| parts.contains(&name.as_str()));
    if !begun
        && !names
            .iter()
            .any(|name| name == "segments" || name == "LOCK")
    {
        return Err(OpenError::NotALedger {
            folder: folder.to_owned(),
        });
    }
    ensure_dir(files.disk.as_ref(), folder).map_err(OpenError::io(folder))?;
    let lock = files
        .disk
        .lock(&files.lock())
        .map_err(OpenError::io(&files.lock()))?;
    let lock = lock.ok_or_else(|| OpenError::Locked {
        folder: folder.to_owned(),
    })?;
    let directories = [files.segments(), files.artifacts()];
    let directory_names: Vec<&str> = directories
        .iter()
        .filter_map(|path| path.file_name()?.to_str())
        .collect();
    ensure_dirs(files.disk.as_ref(), folder, &directory_names).map_err(OpenError::io(folder))?;
    Ok(lock)
}

/// Syncs data that an earlier process may have left in the page cache, so that everything that is
/// read now survives a power cut. If the folder was restored from a copy, this is the whole folder.
/// If a folder was moved here without `manes restore`, only its segments are synced.
fn sync_before_trust(files: &LedgerFiles, put_back: bool) -> Result<(), OpenError> {
    if put_back {
        // Possibly no file of a copy is durable.
        return files
            .disk
            .sync_all(files.folder())
            .map_err(OpenError::io(files.folder()));
    }
    // An artifact gets its name after its content is durable, so only the names need a sync.
    for directory in [files.segments(), files.artifacts()] {
        let synced = files.disk.sync_dir(&directory);
        synced.map_err(OpenError::io(&directory))?;
    }
    let directory = files.segments();
    for number in files.list_segments().map_err(OpenError::io(&directory))? {
        let path = files.segment(number);
        let file = files
            .disk
            .open(&path, OpenMode::Write)
            .map_err(OpenError::io(&path))?;
        file.sync_data().map_err(OpenError::io(&path))?;
    }
    Ok(())
}

/// The parts of a ledger that is being opened.
struct LedgerOpener {
    files: LedgerFiles,
    keystore: Keystore,
    heads: CheckpointSigner,
    system: System,
    segment_bytes: u64,
    packs: bool,
    label: Option<String>,
    accept: RollbackPolicy,
    derives: bool,
    /// True if the blocks are also in a log that other hosts share.
    is_copy: bool,
    lock: Box<dyn DiskLock>,
}

impl LedgerOpener {
    /// Locks the folder, and reads and verifies its blocks.
    fn read(
        folder: &Path,
        home: &Path,
        system: System,
        options: &LedgerOptions,
        is_copy: bool,
    ) -> Result<(Self, FoundBlocks), OpenError> {
        let files = LedgerFiles::new(options.disk.clone(), folder);
        let keystore = Keystore::new(home, options.disk.clone());
        let lock = lay_out(&files)?;
        sync_before_trust(&files, options.accept != RollbackPolicy::Refuse)?;
        let noted = files.checkpoint_head();
        // Derived files belong to the folder that this machine writes. A copy, or a ledger that was
        // restored from one, is read from its first block.
        let here = files.disk.canonicalize(files.folder());
        let id = match noted {
            // A copy gets no checkpoint until its host's key is enrolled.
            None if is_copy => match keystore.ledgers_in(&here)?[..] {
                [only] => Some(only),
                _ => None,
            },
            noted => noted.map(|(id, _)| id),
        };
        let written = id.map(|id| keystore.folder(&id)).transpose()?.flatten();
        let is_ours = options.accept == RollbackPolicy::Refuse && written == Some(here);
        let known = id.filter(|_| options.stores_derived_files && is_ours);
        let derived = known.map(|id| DerivedFiles::new(files.disk.clone(), home, &id));
        let seen = known
            .and_then(|id| keystore.head(&id).ok()?)
            .and_then(|note| size(&note));
        let heads = noted.map(|(_, size)| size).into_iter().chain(seen);
        let (scan, index, end) = snapshot::read(&files, derived, heads, is_copy)?;
        let heads = CheckpointSigner::new(
            keystore.clone(),
            system.clock.clone(),
            options.checkpoint_every,
        );
        let opener = Self {
            files,
            keystore,
            heads,
            system,
            segment_bytes: options.segment_bytes.min(SEGMENT_BYTES_MAX),
            packs: options.packs.unwrap_or(true),
            label: options.label.clone(),
            accept: options.accept,
            derives: options.stores_derived_files,
            is_copy,
            lock,
        };
        Ok((opener, FoundBlocks { scan, index, end }))
    }

    /// Creates a new ledger in a folder without blocks, and in `log` if other hosts will share it.
    fn create(
        self,
        found: &FoundBlocks,
        log: Option<Arc<dyn SharedLog>>,
    ) -> Result<LedgerWriter, OpenError> {
        self.check_never_written(found)?;
        let genesis = Genesis::new(&self.system, log.is_some(), self.label.clone());
        let id = genesis.id;
        let keystore = self.keystore.clone();
        // Store the keys first: a ledger without keys cannot be continued, keys without a ledger do
        // no harm.
        self.keystore
            .create(&genesis.id, &genesis.root, &genesis.host)?;
        let only = self.lock(&genesis.id)?;
        let (others, records) = self.others(&genesis.id, "host")?;
        let incarnation = self.keystore.next_incarnation(&genesis.id, 0)?;
        let mut writer = self.new_writer(genesis.id, genesis.host, incarnation, only)?;
        writer.log = log.map(|log| CommittedLog::new(log, writer.chain.verifier()));
        if let Err(error) = writer.write_with_keys([genesis.records, records].concat()) {
            // Another host may have created the shared ledger at the same time. This folder will then
            // hold a copy of that ledger.
            if writer.log.is_some() {
                keystore.forget_folder(&id)?;
            }
            return Err(error.into());
        }
        writer.sign_checkpoint()?;
        forget(&keystore, &others)?;
        Ok(writer)
    }

    /// Begins the copy of a shared ledger in a folder without blocks.
    fn begin_copy(
        self,
        first_block: &[u8],
        found: &FoundBlocks,
    ) -> Result<LedgerWriter, OpenError> {
        self.check_never_written(found)?;
        let mut verifier = ChainVerifier::new();
        let block = Block::decode(first_block).ok();
        let id = block
            .and_then(|block| verifier.push(&block, |_| None).ok())
            .and_then(|_| verifier.ledger())
            .ok_or(OpenError::NoGenesis)?;
        let key = self.own_key(&id, &verifier)?;
        let only = self.lock(&id)?;
        let mut writer = self.new_writer(id, key, 0, only)?;
        writer.add_foreign_block(first_block, Spare::Kept)?;
        Ok(writer)
    }

    /// Refuses a folder whose blocks have disappeared. A crash during the creation of a ledger leaves
    /// at most a torn first block and no checkpoint.
    fn check_never_written(&self, found: &FoundBlocks) -> Result<(), OpenError> {
        let path = self.files.checkpoint();
        let signed =
            read_if_exists(self.files.disk.as_ref(), &path).map_err(OpenError::io(&path))?;
        if found.scan.segment > 0 || signed.is_some() {
            let what = "the folder once contained blocks, but all of them are missing".to_owned();
            return Err(OpenError::Damaged {
                path: self.files.segments(),
                offset: 0,
                what,
            });
        }
        self.warn_of_torn(found.end);
        Ok(())
    }

    /// The writer of a ledger without blocks.
    fn new_writer(
        self,
        id: LedgerId,
        key: SigningKey,
        incarnation: u64,
        only: Box<dyn DiskLock>,
    ) -> Result<LedgerWriter, OpenError> {
        let tail = OpenSegment::create(self.files.clone(), 0, self.segment_bytes, self.is_copy)
            .map_err(tail_error)?;
        let verifier = ChainVerifier::new();
        let chain = BlockSealer::new(id, verifier, key, incarnation, self.system.clone());
        let derived = self
            .derives
            .then(|| DerivedFiles::new(self.files.disk.clone(), self.keystore.home(), &id));
        Ok(self.writer(id, LedgerIndex::new(derived), chain, tail, only))
    }

    /// Continues the ledger that was found in the folder.
    fn resume(
        self,
        id: LedgerId,
        found: FoundBlocks,
        is_backup: bool,
    ) -> Result<LedgerWriter, OpenError> {
        let keystore = self.keystore.clone();
        let mut lost = self.check(&id, &found)?;
        let erasure = self.accept_missing_bodies(&found.scan.verifier)?;
        if (is_backup || erasure.is_some()) && lost.is_empty() {
            // The ledger may have gone on after the backup, with heads that this machine has never seen.
            lost.push(String::new());
        }
        let verifier = &found.scan.verifier;
        let root = self.root_for_restore(&id, verifier)?;
        let (key, enrolling) = match (self.enrolled_key(&id, verifier), root) {
            // The keys can come from another backup than the ledger.
            (Err(OpenError::NoKey { .. } | OpenError::NotEnrolled { .. }), Some(root)) => {
                self.replace_keys(&id, verifier, &root)?
            }
            (key, _) => (key?, Vec::new()),
        };
        let only = self.lock(&id)?;
        if !enrolling.is_empty() {
            self.keystore.create_host(&id, &key)?;
        }
        let mut restored: Vec<Record> = lost
            .iter()
            .map(|lost| restore_record(&self.system, lost, OPERATOR))
            .collect();
        restored.extend(enrolling);
        let (others, records) = self.others(&id, OPERATOR)?;
        restored.extend(records);
        let seen = verifier
            .host_chain(&keys::public(&key))
            .map_or(0, |(incarnation, _, _)| incarnation);
        let incarnation = self.keystore.next_incarnation(&id, seen)?;
        let mut writer = self.continue_writer(id, found, key, incarnation, only)?;
        restored.extend(erasure.map(|erasure| writer.chain.erasure(&erasure, OPERATOR)));
        let is_restored = !restored.is_empty();
        if is_restored && let Some(excerpts) = writer.derived_files().excerpts() {
            excerpts.clear()?;
        }
        let written = writer.write_with_keys(restored)?;
        writer.restored = written.filter(|_| is_restored).map(|block| block.first);
        // Covers the verified blocks after the last checkpoint. On a full disk, this may wait.
        if let Err(error) = writer.sign_and_snapshot() {
            writer.store.health.check()?;
            tracing::warn!(%error, "cannot store the ledger's checkpoint; the host retries");
        }
        forget(&keystore, &others)?;
        Ok(writer)
    }

    /// The erasure with which the operator accepts that bodies are missing. Without it, such a ledger is refused, so
    /// that a host can take every absent body for an erased one.
    fn accept_missing_bodies(
        &self,
        verifier: &ChainVerifier,
    ) -> Result<Option<Erasure>, OpenError> {
        let absent = verifier.absent_bodies();
        let missing = absent.all_missing().iter();
        let can_be_accepted = missing.clone().all(|body| may_be_erased(body.kind));
        let Some(refusal) = OpenError::missing_bodies(absent, can_be_accepted) else {
            return Ok(None);
        };
        if !can_be_accepted || self.accept != RollbackPolicy::AllowRewritten {
            return Err(refusal);
        }
        let records: RecordRanges = missing.map(|body| body.record..body.record + 1).collect();
        Ok(Some(Erasure {
            records: records.as_slice().to_vec(),
        }))
    }

    /// Continues the copy of a shared ledger that was found in the folder. It writes no record.
    fn resume_copy(self, id: LedgerId, found: FoundBlocks) -> Result<LedgerWriter, OpenError> {
        self.check(&id, &found)?;
        let key = self.own_key(&id, &found.scan.verifier)?;
        let only = self.lock(&id)?;
        self.continue_writer(id, found, key, 0, only)
    }

    /// Compares the ledger that was found with the ledger that this machine wrote in this folder.
    /// Returns the checkpoints that it does not extend, if these are accepted.
    fn check(&self, id: &LedgerId, found: &FoundBlocks) -> Result<Vec<String>, OpenError> {
        let folder = self.files.folder();
        let replaced = self.keystore.replaced_ledger(folder, id)?;
        if self.accept == RollbackPolicy::Refuse
            && let Some(written) = replaced
        {
            return Err(OpenError::Replaced {
                folder: folder.to_owned(),
                found: *id,
                written,
            });
        }
        self.heads
            .check(id, &self.files, &found.scan.verifier, self.accept)
    }

    /// The writer of the ledger that was found. All checks have passed, so the folder may be changed
    /// from here on.
    fn continue_writer(
        self,
        id: LedgerId,
        found: FoundBlocks,
        key: SigningKey,
        incarnation: u64,
        only: Box<dyn DiskLock>,
    ) -> Result<LedgerWriter, OpenError> {
        let FoundBlocks { scan, index, end } = found;
        self.files
            .remove_unfinished()
            .map_err(OpenError::io(&self.files.artifacts()))?;
        self.warn_of_torn(end);
        let tail = OpenSegment::resume(
            self.files.clone(),
            scan.segment,
            scan.at,
            index.last().map(|last| last.place),
            self.segment_bytes,
            self.is_copy,
        )
        .map_err(tail_error)?;
        let chain = BlockSealer::new(id, scan.verifier, key, incarnation, self.system.clone());
        let mut writer = self.writer(id, index, chain, tail, only);
        // Otherwise a host that is always killed early would never store a snapshot.
        writer.bytes_since_snapshot = scan.bytes;
        Ok(writer)
    }

    /// Other ledgers that this machine wrote in this folder, and records that name their latest
    /// checkpoints. So this ledger permanently records which ledgers were here before, even if
    /// their files were removed.
    fn others(&self, id: &LedgerId, by: &str) -> Result<(Vec<LedgerId>, Vec<Record>), OpenError> {
        let others = self
            .keystore
            .other_ledgers_in(&self.files.disk.canonicalize(self.files.folder()), id)?;
        let mut records = Vec::new();
        for other in &others {
            let folder = self.files.folder().display();
            tracing::warn!(
                %folder,
                ledger = %other,
                "another ledger was written in this folder before; its latest checkpoint is recorded"
            );
            records.extend(
                self.keystore
                    .head(other)?
                    .map(|head| restore_record(&self.system, &head, by)),
            );
        }
        Ok((others, records))
    }

    /// Locks this ledger for writing. On one machine, only one folder may hold a ledger that is
    /// written: neither two at the same time, nor two in turns.
    fn lock(&self, id: &LedgerId) -> Result<Box<dyn DiskLock>, OpenError> {
        let here = self.files.disk.canonicalize(self.files.folder());
        let noted = self.keystore.folder(id)?;
        let known = noted.as_ref() == Some(&here);
        let other = noted.filter(|_| !known);
        let folder = || self.files.folder().to_owned();
        let Some(lock) = self.keystore.lock(id)? else {
            return Err(OpenError::LockedElsewhere {
                folder: folder(),
                other,
            });
        };
        if let Some(other) = other {
            let there = LedgerFiles::new(self.files.disk.clone(), &other);
            // The keys of a backup can name a folder that this user cannot enter, so the operator can overrule a doubt.
            let is_there = there
                .holds(id)
                .unwrap_or(self.accept == RollbackPolicy::Refuse);
            if is_there {
                return Err(OpenError::Copy {
                    folder: folder(),
                    other,
                });
            }
        }
        if !known {
            self.keystore.store_folder(id, &here)?;
        }
        Ok(lock)
    }

    /// This host's key, if the ledger has enrolled it. If a crash interrupted a key rotation after the
    /// ledger enrolled the new key, this finishes the rotation.
    fn enrolled_key(
        &self,
        id: &LedgerId,
        verifier: &ChainVerifier,
    ) -> Result<SigningKey, OpenError> {
        let staged = self
            .keystore
            .staged(id)?
            .filter(|key| is_enrolled(verifier, &keys::public(key)));
        if let Some(key) = staged {
            self.keystore.promote(id)?;
            return Ok(key);
        }
        let key = self.keystore.host(id)?.ok_or_else(|| OpenError::NoKey {
            ledger: *id,
            path: self.keystore.host_path(id),
        })?;
        let public = keys::public(&key);
        if !is_enrolled(verifier, &public) {
            return Err(OpenError::NotEnrolled {
                ledger: *id,
                key: public,
            });
        }
        Ok(key)
    }

    /// This host's key for a shared ledger. Creates a key if this machine has none, or if its key was
    /// revoked.
    fn own_key(&self, id: &LedgerId, verifier: &ChainVerifier) -> Result<SigningKey, OpenError> {
        let is_revoked =
            |key: &PublicKey| verifier.host_chain(key).is_some() && !is_enrolled(verifier, key);
        if let Some(key) = self.keystore.host(id)?
            && !is_revoked(&keys::public(&key))
        {
            return Ok(key);
        }
        let key = new_key(&self.system);
        self.keystore.create_host(id, &key)?;
        Ok(key)
    }

    /// The root key, if the operator restores the ledger and this machine has the key.
    fn root_for_restore(
        &self,
        id: &LedgerId,
        verifier: &ChainVerifier,
    ) -> Result<Option<SigningKey>, OpenError> {
        if self.accept == RollbackPolicy::Refuse {
            return Ok(None);
        }
        let root = self.keystore.root(id)?;
        Ok(root.filter(|root| Some(keys::public(root)) == verifier.root_key()))
    }

    /// A new host key for a restored ledger, and the records that enrol it and revoke all other host keys.
    ///
    /// The stored host key signs no more, because the lost records may have revoked it. The ledger still names
    /// it, so that its checkpoints prove the rollback.
    fn replace_keys(
        &self,
        id: &LedgerId,
        verifier: &ChainVerifier,
        root: &SigningKey,
    ) -> Result<(SigningKey, Vec<Record>), OpenError> {
        let now = self.system.clock.now_ns();
        let mut old: Vec<PublicKey> = verifier.hosts().copied().collect();
        let mut records = Vec::new();
        if let Some(stored) = self.keystore.host(id)?.as_ref().map(keys::public)
            && verifier.host_chain(&stored).is_none()
        {
            records = enrolment(id, root, stored, &[], now);
            old.push(stored);
        }
        let key = new_key(&self.system);
        records.extend(enrolment(id, root, keys::public(&key), &old, now));
        Ok((key, records))
    }

    fn warn_of_torn(&self, end: LedgerEnd) {
        match end {
            LedgerEnd::Whole | LedgerEnd::Torn { bytes: 0, .. } => {}
            LedgerEnd::Torn {
                segment,
                offset,
                bytes,
            } => {
                let path = self.files.segment(segment);
                let path = path.display();
                tracing::warn!(%path, offset, bytes, "removing a block whose write did not finish");
            }
        }
    }

    fn writer(
        self,
        id: LedgerId,
        index: LedgerIndex,
        chain: BlockSealer,
        tail: OpenSegment,
        only: Box<dyn DiskLock>,
    ) -> LedgerWriter {
        let durable = Some(watch::Sender::new(index.records()));
        let store = Arc::new(BlockStore::new(id, self.files, index, Some(self.keystore)));
        LedgerWriter {
            clock: self.system.clock,
            waiting: VecDeque::new(),
            refusals: None,
            room_checked_ns: 0,
            log_checked_ns: 0,
            unconfirmed: Vec::new(),
            appended_ns: 0,
            frees_when_quiet: false,
            pace: BlockPace::default(),
            packs: self.packs,
            bytes_since_snapshot: 0,
            store,
            chain,
            tail,
            heads: self.heads,
            durable,
            log: None,
            restored: None,
            _locks: [self.lock, only],
        }
    }
}

/// Deletes the notes that other ledgers were written in this folder, because the folder now belongs
/// to the current ledger.
fn forget(keystore: &Keystore, others: &[LedgerId]) -> Result<(), OpenError> {
    Ok(others
        .iter()
        .try_for_each(|other| keystore.forget_folder(other))?)
}

fn is_enrolled(verifier: &ChainVerifier, key: &PublicKey) -> bool {
    verifier.hosts().any(|enrolled| enrolled == key)
}

fn tail_error(error: SegmentError) -> OpenError {
    match error {
        SegmentError::Full(path) => LedgerError::NoSpace { path }.into(),
        SegmentError::Failed(path, source) => OpenError::Io { path, source },
    }
}
