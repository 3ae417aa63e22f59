//! The interface of every ledger, independent of its storage.

use crate::derived::DerivedFiles;
use crate::error::LedgerError;
use crate::excerpts::Excerpts;
use crate::sealing::{Hidden, Keyring};
use crate::tag::Tag;
use bytes::Bytes;
use manes_format::absent::Erasure;
use manes_format::block::Block;
use manes_format::ids::{Digest, FlowId, LedgerId, PublicKey, unhex};
use manes_format::record::{Envelope, Record, RecordKind};
use std::borrow::Cow;
use std::fmt::Debug;
use std::ops::Range;
use std::sync::Arc;

pub use futures_util::future::BoxFuture;

/// Maximum size of a batch: envelopes, bodies, and the overhead that a block adds to each record.
/// It is twice the 64 MiB that one activation may record. A batch becomes one block, so that either
/// all of it is visible or nothing.
pub const BATCH_BYTES_MAX: u64 = 128 << 20;

/// [`Ledger::read`] stops early after this many bytes of bodies, so that a window of large bodies
/// does not fill the memory.
pub const READ_BYTES_MAX: usize = 16 << 20;

/// [`Ledger::read_each`] fetches at most this many positions with one read.
const READ_POSITIONS_MAX: usize = 256;
/// It begins another read instead of skipping more records than this. On a busy host, the records of other flows lie in between.
const READ_GAP_MAX: u64 = 4;

/// A record as read from the ledger.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// Its position in the ledger, from 0.
    pub index: u64,
    /// The envelope: the hashed part of the record.
    pub envelope: Arc<Envelope>,
    /// Leaf hash of the envelope. It identifies the record.
    pub leaf: Digest,
    /// The body, with stand-ins for its credentials; `None` if the record has no body or the body is not stored.
    pub body: Option<Bytes>,
    /// These credentials, if it has some.
    pub hidden: Option<Arc<Hidden>>,
}

impl Entry {
    /// The body with its credentials, for an agent or for the recipient of a result. Whatever only shows a record uses [`Entry::body`].
    /// `None` if the body is missing, or if this machine lacks the key.
    #[must_use]
    pub fn clear_body(&self) -> Option<Bytes> {
        let body = self.body.as_ref()?;
        match self.hidden.as_deref() {
            None => Some(body.clone()),
            Some(hidden) if hidden.is_locked() => None,
            Some(hidden) => Some(hidden.restored(body, |_, _| true).into()),
        }
    }

    /// Puts the credentials back into [`Entry::body`]. If the entry [is locked](Entry::is_locked), the stand-ins stay.
    pub fn open(&mut self) {
        if let (Some(body), Some(hidden)) = (&mut self.body, &self.hidden) {
            *body = hidden.restored(body, |_, _| true).into();
        }
    }

    /// Drops its credentials, for a reader who is not their recipient. A question keeps them, because its approver needs some.
    pub fn keep_stand_ins(&mut self) {
        if self.envelope.kind() != RecordKind::Question {
            self.hidden = None;
        }
    }

    /// Checks that an agent or a recipient can get it. Neither may take a stand-in for the real value.
    ///
    /// # Errors
    /// It [is locked](Entry::is_locked).
    pub fn check_unlocked(&self) -> Result<(), LedgerError> {
        match self.is_locked() {
            true => Err(LedgerError::Locked { record: self.index }),
            false => Ok(()),
        }
    }

    /// True if it has credentials whose key this machine lacks.
    #[must_use]
    pub fn is_locked(&self) -> bool {
        self.hidden.as_deref().is_some_and(Hidden::is_locked)
    }
}

/// A query that finds records without reading all earlier records.
#[derive(Debug, Clone, Copy)]
pub enum RecordQuery {
    /// All deployments.
    Deployments,
    /// Records about dead letters and unknown outcomes: the ends of these attempts, and the
    /// operator's decisions about them.
    DeadLetters,
    /// Changes of the memory, and the records with which users begin and end.
    Memory,
    /// Records about a user or a thread.
    Tagged(Tag),
    /// All records of a flow, calls included.
    Flow(FlowId),
    /// The latest root events.
    Roots {
        /// Maximum number of events.
        last: usize,
        /// Only events before this position.
        before: u64,
    },
    /// The first records of flows and the starts of activations whose id may have this prefix. The
    /// result may include records with other ids.
    Id(IdPrefix),
}

/// The beginning of an id.
#[derive(Debug, Clone, Copy)]
pub struct IdPrefix {
    bytes: [u8; 16],
    /// Number of hex digits that must match.
    digits: usize,
}

impl IdPrefix {
    /// Parses hex digits; only the first 32 count. `None` if a character is not a hex digit.
    #[must_use]
    pub fn new(digits: &str) -> Option<Self> {
        let digits = digits.get(..digits.len().min(32))?;
        let bytes = unhex(&format!("{digits:0<32}"))?;
        Some(Self {
            bytes: bytes.try_into().ok()?,
            digits: digits.len(),
        })
    }

    /// The smallest id with this prefix.
    pub(super) const fn smallest_id(&self) -> [u8; 16] {
        self.bytes
    }

    /// True if an id that starts with the bytes `id` may have this prefix.
    pub(super) fn matches(&self, id: &[u8]) -> bool {
        let whole = self.digits / 2;
        let rest = self.digits % 2;
        let same = self
            .bytes
            .iter()
            .zip(id)
            .take(whole)
            .all(|(one, other)| one == other);
        let half = self
            .bytes
            .iter()
            .zip(id)
            .nth(whole)
            .is_none_or(|(one, other)| one >> 4 == other >> 4);
        same && (rest == 0 || half)
    }
}

/// A change of the keys that sign blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyChange {
    /// This host signs with a new key from now on. Its old key is revoked, unless `keep_old` is
    /// set.
    Rotate {
        /// Keeps the old key enrolled, because a copy of it is still in use.
        keep_old: bool,
    },
    /// Another host's key can sign blocks from now on.
    Enrol {
        /// The key.
        key: PublicKey,
        /// Signature of the ledger's root key, see [`crate::keystore::Keystore::sign_key`].
        signature: [u8; 64],
    },
    /// Another host's key can no longer sign blocks.
    Revoke {
        /// The key.
        key: PublicKey,
        /// Signature of the ledger's root key, see [`crate::keystore::Keystore::sign_key`].
        signature: [u8; 64],
    },
}

/// Position of an appended batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Appended {
    /// Ledger-wide index of the batch's first record.
    pub first: u64,
    /// Hash of the block that holds the batch.
    pub block: Digest,
}

/// Takes the records of running attempts. This is the ledger itself, or on another host the connection
/// to the host that writes the ledger.
pub trait RecordSink: Send + Sync + Debug + 'static {
    /// Like [`Ledger::append`], for work that has already started. On a full disk it waits for room
    /// instead of failing with `NoSpace`. Later batches that are appended in this way wait behind
    /// it. Closing the ledger ends the wait.
    ///
    /// # Errors
    /// Like [`Ledger::append`]; `NoSpace` if the ledger was closed while the batch waited.
    fn append_when_room(&self, batch: Vec<Record>) -> BoxFuture<'_, Result<Appended, LedgerError>>;

    /// Appends `batch` like [`RecordSink::append_when_room`], if its records can get their positions
    /// immediately. The caller is not notified when the records are durable. If they cannot become
    /// durable, the ledger accepts no more appends.
    ///
    /// # Errors
    /// Returns the batch if it would have to wait.
    fn append_in_background(&self, batch: Vec<Record>) -> Result<(), Vec<Record>> {
        Err(batch)
    }
}

/// The append-only sequence of blocks: the only source of truth.
///
/// A record gets its position before it is durable. Inside the host, the record counts from that
/// moment: a crash that loses the record also loses everything that the host did because of it.
/// Effects outside the host wait until the record is durable.
///
/// Reads may access the disk briefly on the calling thread.
pub trait Ledger: RecordSink {
    /// The ledger's id: the hash of its genesis record.
    fn id(&self) -> LedgerId;

    /// Appends `batch` in order, as one block. Resolves when the block is durable.
    ///
    /// The call itself submits a small batch, as long as the queue has room. So consecutive calls
    /// keep their order without waiting. If the queue is full or the batch is large, the first poll
    /// of the future submits the batch. Dropping the future after that does not cancel the append.
    ///
    /// # Errors
    /// See [`LedgerError`]. After `Empty`, `TooLarge` and `NoSpace`, no record of the batch is in
    /// the ledger. After `Poisoned`, the batch may be in the ledger.
    fn append(&self, batch: Vec<Record>) -> BoxFuture<'_, Result<Appended, LedgerError>>;

    /// Like [`Ledger::append`], for a caller that expects further records at once, and waits for them too. The batch may wait a
    /// millisecond or two, so that all of them share one signature and one sync.
    ///
    /// # Errors
    /// Like [`Ledger::append`].
    fn append_patiently(&self, batch: Vec<Record>) -> BoxFuture<'_, Result<Appended, LedgerError>> {
        self.append(batch)
    }

    /// True if this record and all later ones are in memory, so that reading them is quick.
    fn is_recent(&self, _index: u64) -> bool {
        false
    }

    /// True while records cannot become durable: the disk has no room for a batch, or the log that
    /// several hosts share is not available.
    fn is_stuck(&self) -> bool;

    /// True if no other host had added a record when this was called. A host that shares its ledger asks the log, because it can
    /// have a successor without knowing. False if the log does not confirm it soon.
    fn is_current(&self) -> BoxFuture<'_, bool>;

    /// The reason why the ledger accepts no more appends: the first failure, or that it was closed.
    fn stop_reason(&self) -> LedgerError;

    /// Entries from index `from`, durable or not. Returns at most `max` entries, and fewer at the
    /// end of the ledger or after [`READ_BYTES_MAX`] of bodies. The result is empty only if no
    /// entry exists at `from` or later, or if `max` is 0.
    ///
    /// # Errors
    /// The ledger is damaged, or the disk cannot be read.
    fn read(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError>;

    /// Like [`Ledger::read`], but returns only durable entries. Only these may be shown to a user.
    ///
    /// # Errors
    /// Like [`Ledger::read`].
    fn read_durable(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError> {
        let available = self.durable().borrow().saturating_sub(from);
        self.read(
            from,
            max.min(usize::try_from(available).unwrap_or(usize::MAX)),
        )
    }

    /// The entries at `positions`, which must be in ascending order.
    ///
    /// # Errors
    /// Like [`Ledger::read`].
    fn read_each(&self, positions: &[u64]) -> Result<Vec<Entry>, LedgerError> {
        let mut found = Vec::with_capacity(positions.len());
        read_each(
            |from, max| self.read(from, max),
            positions,
            |entry| found.push(entry),
        )?;
        Ok(found)
    }

    /// Positions of the durable records that match the query, in ascending order.
    ///
    /// # Errors
    /// The disk cannot be read.
    fn positions(&self, about: &RecordQuery) -> Result<Vec<u64>, LedgerError>;

    /// The folder for files that are derived from the records, if this ledger has one.
    fn derived(&self) -> Option<DerivedFiles>;

    /// The folder for files with content of the records, if this ledger has one.
    fn excerpts(&self) -> Option<Excerpts> {
        self.derived()?.excerpts()
    }

    /// Number of durable records. The receiver is notified when the number grows. It closes when
    /// the ledger accepts no more appends.
    fn durable(&self) -> tokio::sync::watch::Receiver<u64>;

    /// Number of records that have their position, durable or not. [`RecordSink::append_in_background`] does
    /// not wake the receiver; its caller must notify the readers. Starts, intents and outcomes give the router no work, so they
    /// may not wake it either. The receiver closes when the ledger accepts no more appends.
    fn ordered(&self) -> tokio::sync::watch::Receiver<u64> {
        self.durable()
    }

    /// Signs a checkpoint of all blocks now and returns it. The checkpoint is stored in the
    /// ledger's folder and in the key store outside of it. If no block was added since the last
    /// checkpoint, the last checkpoint is returned.
    ///
    /// # Errors
    /// The disk cannot store the checkpoint.
    fn checkpoint(&self) -> BoxFuture<'_, Result<String, LedgerError>>;

    /// Changes the keys that may sign blocks of this ledger. Returns the key that changed: this
    /// host's new key, or the other host's key. From the block that revokes it, a key can no longer sign
    /// blocks. Blocks that it signed earlier stay valid.
    ///
    /// # Errors
    /// `Keys` and `NoSpace`: nothing changed. `Poisoned`: the change may be in the ledger; opening
    /// the ledger again shows which key is valid.
    fn change_keys(&self, change: KeyChange) -> BoxFuture<'_, Result<PublicKey, LedgerError>>;

    /// The keys that seal and open credentials in bodies.
    fn keyring(&self) -> Keyring;

    /// The keys of the other hosts that may sign blocks of this ledger.
    ///
    /// # Errors
    /// The ledger is closed.
    fn other_hosts(&self) -> BoxFuture<'_, Result<Vec<PublicKey>, LedgerError>>;

    /// Stores content that travels with the ledger (components, WIT) under its SHA-256. The content
    /// is durable when this function returns.
    ///
    /// # Errors
    /// `NoSpace`: nothing changed. `Poisoned`: the content may be stored.
    fn put_artifact(&self, bytes: &[u8]) -> Result<Digest, LedgerError>;

    /// The artifact with this digest, if it is stored.
    ///
    /// # Errors
    /// The content does not match the digest, or the disk cannot be read.
    fn artifact(&self, digest: &Digest) -> Result<Option<Bytes>, LedgerError>;

    /// The position and the content of the block that contains the record. Receipts need both.
    ///
    /// # Errors
    /// The ledger is damaged, or the disk cannot be read.
    fn block_of(&self, index: u64) -> Result<Option<(u64, Block)>, LedgerError>;

    /// Hashes of all durable blocks in ledger order.
    ///
    /// # Errors
    /// The disk cannot be read.
    fn block_hashes(&self) -> Result<Vec<Digest>, LedgerError>;

    /// Like [`Ledger::block_hashes`], without the blocks before the place `first`.
    ///
    /// # Errors
    /// The disk cannot be read.
    fn block_hashes_from(&self, first: u64) -> Result<Vec<Digest>, LedgerError> {
        let all = (0..).zip(self.block_hashes()?);
        Ok(all
            .filter(|(place, _)| *place >= first)
            .map(|(_, hash)| hash)
            .collect())
    }

    /// Index of the first record with this time or a later one, in nanoseconds since 1970. Times
    /// are claims of the host: a clock that was wrong for a while can only make the result an
    /// earlier record.
    ///
    /// # Errors
    /// The ledger is damaged, or the disk cannot be read.
    fn first_since(&self, time_ns: u64) -> Result<u64, LedgerError>;

    /// Flows that have records in `segment` and no record at index `until` or later. `None` if the
    /// segment does not exist.
    ///
    /// # Errors
    /// The disk cannot be read.
    fn old_flows(&self, segment: u32, until: u64) -> Result<Option<Vec<FlowRecords>>, LedgerError>;

    /// The indexes of the durable records in each segment.
    fn segments(&self) -> Vec<Range<u64>>;

    /// Erases bodies permanently, after writing a record that names them. Reads and rewrites the
    /// whole segment on the calling thread.
    ///
    /// # Errors
    /// `NoSpace`: nothing was erased. `Poisoned`: the bodies may be erased.
    fn erase(&self, erase: EraseRequest) -> BoxFuture<'_, Result<ErasedBodies, LedgerError>>;

    /// Removes all erased bodies from the server of a shared ledger, on the calling thread. Call it after the last
    /// [`Ledger::erase`] of a series, when the derived databases have lost these bodies too.
    ///
    /// # Errors
    /// The server may still have the bodies. The next call on any leader removes them.
    fn scrub(&self) -> BoxFuture<'_, Result<(), LedgerError>>;

    /// True from an erasure on a shared ledger, or from a failure of [`Ledger::scrub`], until that function has succeeded.
    fn needs_scrub(&self) -> bool {
        false
    }

    /// The first record whose event a shared ledger has not published on its server. `None` if the ledger publishes nothing.
    /// It blocks, and gives a running publisher a moment to reach the record `until`.
    ///
    /// # Errors
    /// The server does not answer, or the ledger is closed.
    fn first_unpublished(&self, _until: u64) -> Result<Option<u64>, LedgerError> {
        Ok(None)
    }

    /// Closes the ledger: writes all batches that were submitted before, signs a checkpoint and
    /// frees unused disk space. Later appends and artifacts fail with [`LedgerError::Closed`]. Reads still work.
    ///
    /// # Errors
    /// The last error of a failed disk. The ledger is closed in any case.
    fn close(&self) -> BoxFuture<'_, Result<(), LedgerError>>;
}

/// A flow and the ranges of its records, in ascending order.
pub type FlowRecords = (FlowId, Vec<Range<u64>>);

/// Bodies to erase, all in one segment.
#[derive(Debug, Clone)]
pub struct EraseRequest {
    /// Number of the segment.
    pub segment: u32,
    /// Indexes of the records, in ascending order and without overlap.
    pub records: Vec<Range<u64>>,
    /// The principal that erases them.
    pub principal: String,
    /// Only counts the bodies.
    pub dry_run: bool,
}

/// The number and size of erased bodies.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ErasedBodies {
    /// Number of bodies.
    pub bodies: u64,
    /// Number of bytes that the segment becomes shorter.
    pub bytes: u64,
}

/// The records that an erasure names. As for a verifier, a malformed one names nothing, and none names a later record.
pub(super) fn named_by(erasure: Entry) -> impl Iterator<Item = Range<u64>> {
    let named = Erasure::decode(&erasure.body.unwrap_or_default()).unwrap_or_default();
    named
        .records
        .into_iter()
        .filter(move |range| range.end <= erasure.index)
}

/// Visits the entries at `positions`, in the order of the ledger. Entries that are close to
/// each other are read together.
///
/// # Errors
/// The first error of a read.
pub fn read_each(
    read: impl Fn(u64, usize) -> Result<Vec<Entry>, LedgerError>,
    positions: &[u64],
    mut visit: impl FnMut(Entry),
) -> Result<(), LedgerError> {
    let mut sorted = Cow::Borrowed(positions);
    if !sorted.is_sorted() {
        sorted.to_mut().sort_unstable();
    }
    let mut rest = &*sorted;
    while let Some(&first) = rest.first() {
        let next = rest.get(..READ_POSITIONS_MAX).unwrap_or(rest);
        let near = next.chunk_by(|one, next| next - one <= READ_GAP_MAX).next();
        let last = near.and_then(<[u64]>::last).copied().unwrap_or(first);
        let entries = read(
            first,
            usize::try_from(last - first)
                .unwrap_or(usize::MAX)
                .saturating_add(1),
        )?;
        // The read may return fewer entries than requested.
        let read_until = entries.last().map_or(first, |entry| entry.index);
        entries
            .into_iter()
            .filter(|entry| rest.binary_search(&entry.index).is_ok())
            .for_each(&mut visit);
        rest = rest
            .get(rest.partition_point(|position| *position <= read_until)..)
            .unwrap_or_default();
    }
    Ok(())
}
