//! The only owner of the chain's state and of the open segment. It receives batches, seals them in
//! blocks, writes the blocks and syncs them.
//!
//! Group commit: while one block is synced, the next batches queue up. Then all waiting batches go
//! into one block. So under load, many batches share the cost of one signature and one sync.
//! Without load, a batch does not wait. [`crate::pace`] makes the groups larger if many flows write.
//!
//! Invariant: no record is published, acknowledged or covered by a checkpoint before the sync of
//! its block has returned.

use crate::api::{Appended, BATCH_BYTES_MAX, EraseRequest, KeyChange};
use crate::chain::{BlockSealer, SealedBlock, frame_bytes_max, record_bytes};
use crate::checkpoints::CheckpointSigner;
use crate::decoded::DecodedBlock;
use crate::error::{LedgerError, SharedLogError};
use crate::open_segment::{OpenSegment, SegmentError, Spare};
use crate::pace::BlockPace;
use crate::positions::OrderedBatch;
use crate::shared_log::{CommittedLog, NextBlock, PendingCut};
use crate::snapshot;
use crate::store::BlockStore;
use manes_format::block::{Block, BlockHeader};
use manes_format::ids::{Digest, PublicKey};
use manes_format::record::{Envelope, Record, RecordKind};
use manes_format::segment;
use manes_system::Clock;
use manes_system::disk::DiskLock;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, error::TryRecvError};
use tokio::sync::{oneshot, watch};

/// Maximum number of records in a group. Larger groups save almost nothing, but make the proofs of
/// a block longer and need more memory in its readers.
const GROUP_RECORDS_MAX: usize = 4_096;
/// Maximum size of a group. In larger groups, the disk takes most of the time.
const GROUP_BYTES_MAX: u64 = 8 << 20;
/// Number of block bytes after which the host stores the state for its next start again. After a
/// crash, a start reads about as many bytes, which takes a fraction of a second.
pub(super) const SNAPSHOT_EVERY_BYTES: u64 = 32 << 20;
/// How often a full disk is checked while a batch waits for room.
const ROOM_EVERY: Duration = Duration::from_millis(500);
/// A disk with this much room is not full, whatever it has refused. The largest event fits into it.
const ROOM_BYTES_MAX: u64 = 2 << 20;
/// A disk that takes smaller batches again needs only this much room.
const ROOM_BYTES_MIN: u64 = 64 << 10;
/// The time after a refusal in which smaller batches do not count, so that a mix of sizes does not switch the state back and forth.
const REFUSAL_LASTS: Duration = Duration::from_secs(5);
/// How often a host that has nothing to write checks whether it still leads a shared ledger.
const CHECK_LOG_EVERY: Duration = Duration::from_secs(1);
/// The same while callers wait for that. A check delays the next block, so they must not cause one each.
const CONFIRM_LEAD_EVERY: Duration = Duration::from_millis(100);
/// A ledger without an append for this time frees its caches. The readers of a busier one would decode the same blocks again.
const QUIET: Duration = Duration::from_millis(100);
/// Messages to the writer, in order. The queue is unbounded: a sender either waits for an answer,
/// or is limited by [`crate::positions`].
pub(super) type WriterInbox = UnboundedReceiver<WriterMessage>;

/// Sends the answer to a message.
pub(super) type ReplySender<T> = oneshot::Sender<Result<T, LedgerError>>;

/// A message to the writer. Its sender must also unpark the writer's thread.
#[derive(Debug)]
pub(super) enum WriterMessage {
    Append(PendingBatch),
    /// Sign a checkpoint.
    Checkpoint(ReplySender<String>),
    Keys(KeyChange, ReplySender<PublicKey>),
    /// Return the keys of the other hosts.
    OtherHosts(ReplySender<Vec<PublicKey>>),
    /// Answer when the shared log next shows that this host leads.
    ConfirmLead(ReplySender<()>),
    /// Begin a new segment, if this one is the last.
    EndSegment(u32, ReplySender<()>),
    /// Record that bodies will be erased.
    Erase(EraseRequest, ReplySender<()>),
    /// Cut the shared log between two blocks.
    Cut(Box<dyn PendingCut>, ReplySender<Box<dyn PendingCut>>),
    /// Close the ledger.
    Close(ReplySender<()>),
}

/// A batch that waits to be written in a block.
#[derive(Debug)]
pub(super) struct PendingBatch {
    pub(super) records: Vec<Record>,
    /// Its size, from [`batch_bytes`].
    pub(super) bytes: u64,
    /// True if the batch waits for room on a full disk. Otherwise it is refused.
    pub(super) waits: bool,
    /// `None` if the sender does not wait for an answer.
    pub(super) reply: Option<ReplySender<Appended>>,
    /// The positions of its records, if they are already assigned.
    pub(super) placed: Option<OrderedBatch>,
}

impl PendingBatch {
    fn answer(self, result: Result<Appended, LedgerError>) {
        if let Some(reply) = self.reply {
            answer(reply, result);
        }
    }
}

/// A group for which the disk has no room. Nothing of it was written.
struct DiskFull {
    group: Vec<PendingBatch>,
    error: LedgerError,
}

/// What the disk has refused since it last had room.
#[derive(Debug, Clone, Copy)]
pub(super) struct Refusals {
    /// The size of the largest batch, up to [`ROOM_BYTES_MAX`].
    bytes: u64,
    /// The number of records at the last refusal.
    records: u64,
    /// Its time, on the monotonic clock.
    last_ns: u64,
}

/// The owner of the chain and of the open segment.
#[derive(Debug)]
pub(super) struct LedgerWriter {
    pub(super) store: Arc<BlockStore>,
    pub(super) chain: BlockSealer,
    pub(super) tail: OpenSegment,
    pub(super) heads: CheckpointSigner,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) pace: BlockPace,
    /// True if blocks are packed.
    pub(super) packs: bool,
    /// Batches that wait for room, in order.
    pub(super) waiting: VecDeque<PendingBatch>,
    pub(super) refusals: Option<Refusals>,
    /// When the disk was last checked for room, on the monotonic clock.
    pub(super) room_checked_ns: u64,
    /// When the shared log was last checked, on the monotonic clock.
    pub(super) log_checked_ns: u64,
    /// The callers that wait for the shared log's next answer.
    pub(super) unconfirmed: Vec<ReplySender<()>>,
    pub(super) appended_ns: u64,
    /// True if the caches are freed as soon as the ledger is [`QUIET`].
    pub(super) frees_when_quiet: bool,
    /// Bytes of blocks that were written since the state for the next start was stored.
    pub(super) bytes_since_snapshot: u64,
    /// Dropped when the ledger accepts no more appends. This notifies all readers that wait for
    /// records.
    pub(super) durable: Option<watch::Sender<u64>>,
    /// The log in which this host commits the blocks, if it leads a ledger that several hosts share.
    pub(super) log: Option<CommittedLog>,
    /// The record that accepts a ledger that does not extend the latest checkpoint.
    pub(super) restored: Option<u64>,
    /// Held until the writer is dropped.
    pub(super) _locks: [Box<dyn DiskLock>; 2],
}

impl LedgerWriter {
    /// Handles messages until the ledger is closed or all senders are dropped. It blocks, so it
    /// needs its own thread.
    pub(super) fn run(mut self, mut messages: WriterInbox) {
        let (mut next, mut is_behind) = (None, false);
        while let Some(message) = next.take().or_else(|| self.wait(&mut messages)) {
            // A message that is left over from the last group shows that the writer is behind.
            if !is_behind {
                thread::sleep(self.pace.pause(self.clock.monotonic_ns()));
            }
            match self.handle_message(message, &mut messages, &mut next) {
                Some(writer) => self = writer,
                None => return,
            }
            is_behind = next.is_some();
        }
    }

    /// Like [`LedgerWriter::run`], but as a task, which blocks the runtime during disk operations. For a
    /// simulation, in which all steps happen in one order.
    pub(super) async fn run_as_task(mut self, mut messages: WriterInbox) {
        let mut next = None;
        loop {
            let due = self.due();
            let message = match next.take() {
                Some(message) => Some(message),
                None => tokio::select! {
                    biased;
                    message = messages.recv() => message,
                    () = tokio::time::sleep(due.unwrap_or_default()), if due.is_some() => {
                        self.idle();
                        continue;
                    }
                },
            };
            let Some(message) = message else { return };
            match self.handle_message(message, &mut messages, &mut next) {
                Some(writer) => self = writer,
                None => return,
            }
        }
    }

    /// Handles one message. `None` if the message closed the ledger.
    fn handle_message(
        mut self,
        message: WriterMessage,
        messages: &mut WriterInbox,
        next: &mut Option<WriterMessage>,
    ) -> Option<Self> {
        match message {
            WriterMessage::Append(first) => {
                let is_placed = first.placed.is_some();
                let group = gather(first, messages, next, &mut self.unconfirmed);
                let flows = group.iter().filter_map(|batch| {
                    let last = batch.records.last()?.decoded()?;
                    Some((
                        batch.records.first()?.decoded()?.flow?,
                        last.kind() == RecordKind::End,
                    ))
                });
                self.pace.begin_block(self.clock.monotonic_ns(), flows);
                if is_placed {
                    self.write_placed(group)
                } else {
                    self.commit(group)
                }
                self.sign_if_due();
                self.appended_ns = self.clock.monotonic_ns();
            }
            WriterMessage::Checkpoint(reply) => answer(reply, self.sign_checkpoint()),
            WriterMessage::Keys(change, reply) => {
                let changed = self.change_keys(change);
                self.finish_without_positions(1);
                answer(reply, changed);
            }
            WriterMessage::OtherHosts(reply) => {
                let hosts = self.chain.verifier().hosts().copied();
                let own = self.chain.host();
                answer(reply, Ok(hosts.filter(|host| *host != own).collect()));
            }
            WriterMessage::ConfirmLead(reply) => self.unconfirmed.push(reply),
            WriterMessage::EndSegment(segment, reply) => {
                let ended = self.end_segment(segment);
                self.finish_without_positions(1);
                answer(reply, ended);
            }
            WriterMessage::Erase(erase, reply) => {
                let recorded = self.record_erasure(&erase);
                self.finish_without_positions(1);
                answer(reply, recorded);
            }
            WriterMessage::Cut(mut cut, reply) => {
                answer(reply, self.cut_log(&mut *cut).map(|()| cut))
            }
            WriterMessage::Close(reply) => {
                // Answer last, so that the caller finds the ledger closed and the lock free.
                self.store.places.close(self.chain.verifier().records());
                messages.close();
                // Waiting batches are refused even if there is room now: an intent would allow its
                // call to begin on a closed ledger.
                for batch in self.waiting.drain(..) {
                    batch.answer(Err(LedgerError::NoSpace {
                        path: self.store.files.segments(),
                    }));
                }
                let closed = self.finish();
                drop(self);
                answer(reply, closed);
                return None;
            }
        }
        self.close_if_failed();
        Some(self)
    }

    /// Notifies all readers if the ledger accepts no more appends.
    fn close_if_failed(&mut self) {
        if self.store.health.check().is_err() {
            self.store.places.close(self.store.records());
            self.durable = None;
            self.unconfirmed.clear();
        }
    }

    /// Reports that `batches` batches without assigned positions were written or refused.
    pub(super) fn finish_without_positions(&self, batches: u64) {
        self.store.places.finish_without_positions(
            batches,
            self.chain.verifier().records(),
            self.tail.reserved_left(),
        );
    }

    /// Waits for the next message, and does periodic work meanwhile.
    fn wait(&mut self, messages: &mut WriterInbox) -> Option<WriterMessage> {
        loop {
            match messages.try_recv() {
                Ok(message) => return Some(message),
                Err(TryRecvError::Disconnected) => return None,
                Err(TryRecvError::Empty) => match self.due() {
                    Some(Duration::ZERO) => self.idle(),
                    Some(rest) => thread::park_timeout(rest),
                    None => thread::park(),
                },
            }
        }
    }

    /// How long the writer may wait for a message, if there is periodic work.
    fn due(&self) -> Option<Duration> {
        let head = self
            .store
            .health
            .check()
            .ok()
            .and_then(|()| self.heads.due_in(&self.chain));
        let room = self
            .lacks_room()
            .then(|| self.rest(ROOM_EVERY, self.room_checked_ns));
        let check_every = match self.unconfirmed.is_empty() {
            true => CHECK_LOG_EVERY,
            false => CONFIRM_LEAD_EVERY,
        };
        let log = self
            .log
            .as_ref()
            .map(|_| self.rest(check_every, self.log_checked_ns));
        let quiet = self
            .frees_when_quiet
            .then(|| self.rest(QUIET, self.appended_ns));
        [head, room, log, quiet].into_iter().flatten().min()
    }

    /// What is left of a `time` that began at `since_ns`.
    fn rest(&self, time: Duration, since_ns: u64) -> Duration {
        let waited = self.clock.monotonic_ns().saturating_sub(since_ns);
        time.saturating_sub(Duration::from_nanos(waited))
    }

    /// Periodic work. Signs a checkpoint, so that it covers all blocks of an idle ledger, checks the
    /// shared log, and retries the batches that wait for room.
    fn idle(&mut self) {
        self.check_log();
        self.sign_if_due();
        self.frees_when_quiet = !self.rest(QUIET, self.appended_ns).is_zero();
        if !self.frees_when_quiet {
            self.store.free_memory();
        }
        if self.lacks_room() {
            self.commit(Vec::new());
        }
        self.close_if_failed();
    }

    /// Makes all blocks durable and signs a checkpoint of them.
    pub(super) fn sign_checkpoint(&mut self) -> Result<String, LedgerError> {
        self.tail.sync().map_err(|error| self.failed(error))?;
        self.heads.sign(&self.chain, &self.store)
    }

    /// Signs a checkpoint if one is due.
    pub(super) fn sign_if_due(&mut self) {
        if self.store.health.check().is_err()
            || !self
                .heads
                .due_in(&self.chain)
                .is_some_and(|rest| rest.is_zero())
        {
            return;
        }
        // The blocks are durable in any case.
        if let Err(error) = self.sign_and_snapshot() {
            tracing::warn!(%error, "cannot store the ledger's checkpoint; the host retries");
        }
    }

    /// Signs a checkpoint, and then stores a snapshot if one is due.
    pub(super) fn sign_and_snapshot(&mut self) -> Result<(), LedgerError> {
        self.sign_checkpoint()?;
        if self.bytes_since_snapshot >= SNAPSHOT_EVERY_BYTES {
            self.save_snapshot();
        }
        Ok(())
    }

    /// Stores the state for the next start, which would otherwise read all blocks. A checkpoint
    /// covers these blocks.
    pub(super) fn save_snapshot(&mut self) {
        let end = self.tail.end();
        self.store
            .keep(|derived, last| snapshot::keep(derived, self.chain.verifier(), last, end));
        self.bytes_since_snapshot = 0;
    }

    /// Commits the batches that wait for room, then `group`. If the disk is full, batches that may
    /// wait stay in the queue and the others are refused. So work that has started has priority
    /// over new work.
    fn commit(&mut self, group: Vec<PendingBatch>) {
        let mut queue: VecDeque<PendingBatch> = self.waiting.drain(..).chain(group).collect();
        self.room_checked_ns = self.clock.monotonic_ns();
        let mut full: Option<LedgerError> = None;
        let mut one_by_one = false;
        while let Some(first) = queue.pop_front() {
            if let Some(error) = &full {
                self.queue_or_refuse(first, error);
                continue;
            }
            let group = if one_by_one {
                vec![first]
            } else {
                fitting(first, &mut queue)
            };
            let Err(DiskFull { group, error }) = self.write_group(group) else {
                continue;
            };
            if group.len() == 1 {
                group
                    .into_iter()
                    .for_each(|batch| self.queue_or_refuse(batch, &error));
                // Only a batch that waits keeps smaller ones from being written.
                full = (!self.waiting.is_empty()).then_some(error);
            } else {
                // The group does not fit as a whole. Write as many batches as fit, in order.
                one_by_one = true;
                group
                    .into_iter()
                    .rev()
                    .for_each(|batch| queue.push_front(batch));
            }
        }
        let full = full.or_else(|| self.check_room());
        self.report_full(full.as_ref());
    }

    fn lacks_room(&self) -> bool {
        !self.waiting.is_empty() || self.refusals.is_some()
    }

    /// The error, if the disk is still full after a refusal. A host that is not ready gets no further events that could show this.
    fn check_room(&mut self) -> Option<LedgerError> {
        let refusals = self.refusals.take()?;
        self.store.health.check().ok()?;
        let takes_smaller = self.chain.verifier().records() > refusals.records
            && self.rest(REFUSAL_LASTS, refusals.last_ns).is_zero();
        let bytes = match takes_smaller {
            true => refusals.bytes.min(ROOM_BYTES_MIN),
            false => refusals.bytes,
        };
        let error = self.tail.reserve(bytes).err()?;
        self.refusals = Some(refusals);
        Some(self.failed(error))
    }

    fn queue_or_refuse(&mut self, batch: PendingBatch, error: &LedgerError) {
        if batch.waits {
            self.waiting.push_back(batch);
        } else {
            let earlier = self.refusals.map_or(0, |refusals| refusals.bytes);
            let bytes = frame_bytes_max(&batch.records).min(ROOM_BYTES_MAX);
            self.refusals = Some(Refusals {
                bytes: bytes.max(earlier),
                records: self.chain.verifier().records(),
                last_ns: self.clock.monotonic_ns(),
            });
            self.finish_without_positions(1);
            batch.answer(Err(error.clone()));
        }
    }

    /// Stores whether the disk lacks room, and logs when this changes.
    fn report_full(&self, error: Option<&LedgerError>) {
        match (
            error,
            self.store.is_full.swap(error.is_some(), Ordering::Relaxed),
        ) {
            (Some(error), false) => {
                tracing::error!("{error}; running work waits for room, and new events are refused");
            }
            (None, true) if self.store.health.check().is_ok() => {
                tracing::warn!("the disk has room again; the host continues");
            }
            (Some(_), true) | (None, _) => {}
        }
    }

    /// Writes a group of batches as one block and answers all of them. On a full disk, nothing is
    /// written.
    fn write_group(&mut self, mut group: Vec<PendingBatch>) -> Result<(), DiskFull> {
        if group.is_empty() {
            return Ok(());
        }
        match self.make_room(&group) {
            Ok(()) => {}
            Err(error @ LedgerError::NoSpace { .. }) => return Err(DiskFull { group, error }),
            Err(error) => {
                self.finish_without_positions(group.len() as u64);
                group
                    .into_iter()
                    .for_each(|batch| batch.answer(Err(error.clone())));
                return Ok(());
            }
        }
        let mut records = Vec::with_capacity(group.iter().map(|batch| batch.records.len()).sum());
        let mut offsets = Vec::with_capacity(group.len());
        for batch in &mut group {
            offsets.push(records.len() as u64);
            records.append(&mut batch.records);
        }
        let first = self.chain.verifier().records();
        let written = match DecodedBlock::fresh(first, &records) {
            Some(decoded) => {
                let bytes = frame_bytes_max(&records);
                let placed = self.store.places.assign_after_reserving(
                    group.len() as u64,
                    decoded,
                    bytes,
                    self.tail.reserved_left(),
                );
                let hash = self.write_own_block(&placed.records, records);
                self.store
                    .places
                    .written(std::iter::once(&placed), self.tail.reserved_left());
                hash.map(|block| Appended { first, block })
            }
            None => {
                let appended = self.write_block(records);
                self.finish_without_positions(group.len() as u64);
                appended
            }
        };
        for (batch, offset) in group.into_iter().zip(offsets) {
            let first_of_batch = |group: Appended| Appended {
                first: group.first + offset,
                block: group.block,
            };
            batch.answer(written.clone().map(first_of_batch));
        }
        Ok(())
    }

    /// Writes batches as one block and answers them. Their positions are already assigned, and disk
    /// space is already reserved.
    fn write_placed(&mut self, mut group: Vec<PendingBatch>) {
        let records = group
            .iter_mut()
            .flat_map(|batch| std::mem::take(&mut batch.records))
            .collect();
        let places = group.iter().filter_map(|batch| batch.placed.as_ref());
        let first = places
            .clone()
            .map(|placed| placed.records.first)
            .next()
            .unwrap_or_default();
        let lines = places
            .flat_map(|placed| &placed.records.lines)
            .cloned()
            .collect();
        let written = self.write_own_block(&DecodedBlock { first, lines }, records);
        self.store.places.written(
            group.iter().filter_map(|batch| batch.placed.as_ref()),
            self.tail.reserved_left(),
        );
        for batch in group {
            let first = batch
                .placed
                .as_ref()
                .map_or(0, |placed| placed.records.first);
            batch.answer(written.clone().map(|block| Appended { first, block }));
        }
    }

    /// Writes `records` as one block. Their positions are in `placed`.
    fn write_own_block(
        &mut self,
        placed: &DecodedBlock,
        records: Vec<Record>,
    ) -> Result<Digest, LedgerError> {
        self.store.health.check()?;
        let bytes = frame_bytes_max(&records);
        let poisoned = |error| {
            self.store.health.poison(&format!(
                "the disk has less room than was reserved: {error}"
            ))
        };
        self.tail
            .reserve(bytes)
            .map_err(|error| poisoned(self.failed(error)))?;
        let known: Vec<_> = placed
            .lines
            .iter()
            .map(|line| (line.envelope.clone(), line.leaf))
            .collect();
        let sealed = self.chain.seal_own(records, &known);
        let (block, header, hash) = sealed.map_err(|wrong| self.store.health.refused(&wrong))?;
        if header.first != placed.first {
            return Err(self
                .store
                .health
                .poison("two records have the same position; this is a bug in Manes"));
        }
        self.write(
            &block,
            &header,
            hash,
            placed.lines.iter().map(|line| &*line.envelope),
        )?;
        self.publish();
        Ok(hash)
    }

    /// Writes the next block. When this function returns, the block is durable and readers see it.
    /// In a shared ledger, the log makes the block durable, before it is written into the folder.
    fn write<'a>(
        &mut self,
        block: &Block,
        header: &BlockHeader,
        hash: Digest,
        envelopes: impl IntoIterator<Item = &'a Envelope> + Clone,
    ) -> Result<(), LedgerError> {
        let bytes = block.encode();
        self.append_to_log(&bytes)?;
        let payload = match self.packs {
            true => self.tail.pack(&bytes, envelopes.clone()),
            false => Ok(bytes.as_slice().into()),
        };
        let frame = segment::frame(&payload.map_err(|error| self.failed(error))?);
        let frame = frame.ok_or_else(|| {
            self.store
                .health
                .poison("a block is larger than a frame can be")
        })?;
        let place = self
            .tail
            .write(&frame, header.first)
            .map_err(|error| self.failed(error))?;
        // The server of the log may confirm a block before its own sync. After a power cut, this copy then restores it.
        if self.log.is_some() && envelopes.clone().into_iter().any(announces_outside_write) {
            self.tail.sync().map_err(|error| self.failed(error))?;
        }
        // The block is durable. Readers see it before the sender of the batch gets an answer.
        self.store.push(place, hash, envelopes);
        self.bytes_since_snapshot += bytes.len() as u64;
        Ok(())
    }

    /// Appends a block to the log that several hosts share, if there is one. While the log is not
    /// available, this waits and repeats the same block, because the first attempt may have
    /// succeeded.
    fn append_to_log(&mut self, block: &[u8]) -> Result<(), LedgerError> {
        let Some(shared) = &self.log else {
            return Ok(());
        };
        while !self.is_available(shared.log.append(block, NextBlock(&shared.end)))? {}
        if let Some(shared) = &mut self.log {
            shared.end = self.chain.verifier().end();
        }
        self.answer_unconfirmed(true);
        Ok(())
    }

    /// Learns whether this host still leads, while it has nothing to write.
    fn check_log(&mut self) {
        self.log_checked_ns = self.clock.monotonic_ns();
        let is_closing = self.store.closing.load(Ordering::Relaxed);
        let mut leads = false;
        if let Some(shared) = &self.log
            && !is_closing
            && self.store.health.check().is_ok()
        {
            // A failure makes the ledger unhealthy, and the caller notifies its readers.
            let checked = self.is_available(shared.log.check(NextBlock(&shared.end)));
            leads = matches!(checked, Ok(true));
        }
        self.answer_unconfirmed(leads);
    }

    /// The writer takes no message during a request to the log, so all these callers have asked before it began.
    fn answer_unconfirmed(&mut self, leads: bool) {
        for reply in self.unconfirmed.drain(..).filter(|_| leads) {
            answer(reply, Ok(()));
        }
    }

    /// Evaluates an answer of the shared log. False if the log is not available. The ledger is stuck
    /// until it is available again.
    fn is_available(&self, answer: Result<(), SharedLogError>) -> Result<bool, LedgerError> {
        let stuck = &self.store.awaits_log;
        match answer {
            Ok(()) => {
                if stuck.swap(false, Ordering::Relaxed) {
                    tracing::warn!("the shared ledger is available again; the host continues");
                }
                Ok(true)
            }
            Err(error @ SharedLogError::Unavailable { .. })
                if !self.store.closing.load(Ordering::Relaxed) =>
            {
                if !stuck.swap(true, Ordering::Relaxed) {
                    tracing::error!("{error}; all work waits until it is available again");
                }
                Ok(false)
            }
            Err(error) => Err(self.store.health.stop_sharing(error)),
        }
    }

    fn publish(&self) {
        if let Some(published) = &self.durable {
            published.send_replace(self.chain.verifier().records());
        }
    }

    /// Reserves disk space for the block of a group.
    fn make_room(&mut self, group: &[PendingBatch]) -> Result<(), LedgerError> {
        self.store.health.check()?;
        let bytes = frame_bytes_max(group.iter().flat_map(|batch| &batch.records));
        self.tail.reserve(bytes).map_err(|error| self.failed(error))
    }

    /// Seals `records` as one block and makes it durable.
    pub(super) fn write_block(&mut self, records: Vec<Record>) -> Result<Appended, LedgerError> {
        // Reserve space before sealing, so that a full disk leaves the chain unchanged.
        self.tail
            .reserve_with(frame_bytes_max(&records), Spare::Usable)
            .map_err(|error| self.failed(error))?;
        let sealed = self.chain.seal(records);
        self.write_sealed(sealed.map_err(|wrong| self.store.health.refused(&wrong))?)
    }

    /// Writes a verified block, whose space is reserved.
    pub(super) fn write_sealed(&mut self, sealed: SealedBlock) -> Result<Appended, LedgerError> {
        let SealedBlock { block, checked } = sealed;
        let appended = Appended {
            first: checked.header.first,
            block: checked.hash,
        };
        self.write(&block, &checked.header, checked.hash, &checked.envelopes)?;
        self.store.places.remember(
            Arc::new(DecodedBlock::checked(block, checked)),
            self.chain.verifier().records(),
        );
        self.publish();
        Ok(appended)
    }

    pub(super) fn failed(&self, error: SegmentError) -> LedgerError {
        match error {
            SegmentError::Full(path) => LedgerError::NoSpace { path },
            SegmentError::Failed(path, error) => self
                .store
                .health
                .poison(&format!("writing {} failed: {error}", path.display())),
        }
    }

    pub(super) fn finish(&mut self) -> Result<(), LedgerError> {
        self.sign_checkpoint()?;
        self.tail.finish().map_err(|error| self.failed(error))?;
        if self.bytes_since_snapshot > 0 {
            self.save_snapshot();
        }
        Ok(())
    }
}

fn announces_outside_write(envelope: &Envelope) -> bool {
    envelope.kind() == RecordKind::Intent && envelope.is_write()
}

/// Size of a batch in a frame. Fails if the batch is empty or too large.
pub(super) fn batch_bytes(records: &[Record]) -> Result<u64, LedgerError> {
    match records.iter().map(record_bytes).sum() {
        0 => Err(LedgerError::Empty),
        bytes if bytes > BATCH_BYTES_MAX => Err(LedgerError::TooLarge {
            bytes,
            bytes_max: BATCH_BYTES_MAX,
        }),
        bytes => Ok(bytes),
    }
}

/// Takes the next batches from the queue and adds them to `first`, up to the maximum size of a
/// group.
fn fitting(first: PendingBatch, queue: &mut VecDeque<PendingBatch>) -> Vec<PendingBatch> {
    let mut records = first.records.len();
    let mut bytes = first.bytes;
    let mut group = vec![first];
    while let Some(next) = queue.front() {
        records += next.records.len();
        bytes += next.bytes;
        if records > GROUP_RECORDS_MAX || bytes > GROUP_BYTES_MAX {
            break;
        }
        group.extend(queue.pop_front());
    }
    group
}

/// Receives the waiting batches and adds them to `first`, up to the maximum size of a group. A
/// message that does not fit ends the group and is stored in `next`.
fn gather(
    first: PendingBatch,
    messages: &mut WriterInbox,
    next: &mut Option<WriterMessage>,
    unconfirmed: &mut Vec<ReplySender<()>>,
) -> Vec<PendingBatch> {
    let is_placed = first.placed.is_some();
    let mut records = first.records.len();
    let mut bytes = first.bytes;
    let mut group = vec![first];
    while let Ok(message) = messages.try_recv() {
        match message {
            WriterMessage::Append(batch)
                if batch.placed.is_some() == is_placed
                    && records + batch.records.len() <= GROUP_RECORDS_MAX
                    && bytes + batch.bytes <= GROUP_BYTES_MAX =>
            {
                records += batch.records.len();
                bytes += batch.bytes;
                group.push(batch);
            }
            // Any client can cause these, and must not make the blocks smaller.
            WriterMessage::ConfirmLead(reply) => unconfirmed.push(reply),
            other => {
                *next = Some(other);
                break;
            }
        }
    }
    group
}

/// Sends an answer. Its receiver may have stopped waiting.
fn answer<T>(reply: ReplySender<T>, result: Result<T, LedgerError>) {
    drop(reply.send(result));
}
