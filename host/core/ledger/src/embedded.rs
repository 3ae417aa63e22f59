//! A ledger in a folder on this machine, written only by this process.
//!
//! [`EmbeddedLedger`] is only a handle. It sends messages to the thread of the [`LedgerWriter`], and reads from
//! the [`BlockStore`] that it shares with the writer. [`crate::opening`] verifies a folder when it is
//! opened.

use crate::api::{
    Appended, BoxFuture, Entry, EraseRequest, ErasedBodies, FlowRecords, KeyChange, Ledger,
    RecordQuery, RecordSink,
};
use crate::artifacts;
use crate::derived::DerivedFiles;
use crate::error::{LedgerError, OpenError};
use crate::excerpts::Excerpts;
use crate::opening;
use crate::options::LedgerOptions;
use crate::reader::LedgerReader;
use crate::sealing::Keyring;
use crate::shared_log::SharedLog;
use crate::store::BlockStore;
use crate::stored_blocks::StoredBlocks;
use crate::writer::{LedgerWriter, PendingBatch, ReplySender, WriterMessage, batch_bytes};
use bytes::Bytes;
use manes_format::block::Block;
use manes_format::ids::{Digest, LedgerId, PublicKey};
use manes_format::record::Record;
use manes_system::System;
use manes_system::disk::MemoryDisk;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};

/// Batches of this size or more wait for each other before they enter the queue. So a block
/// contains at most one of them, and small batches never wait long.
const LARGE_BATCH_BYTES: u64 = 64 << 10;
/// The time for which the writer sleeps on after [`Ledger::append_patiently`].
const PATIENCE: Duration = Duration::from_millis(1);
/// The time for which [`Ledger::is_current`] waits for the shared log.
const CONFIRMATION_MAX: Duration = Duration::from_secs(5);

/// A ledger in a folder.
#[derive(Debug)]
pub struct EmbeddedLedger {
    derived: DerivedFiles,
    id: LedgerId,
    store: Arc<BlockStore>,
    /// The log that this host shares with others, if there is one. The writer owns it.
    log: Option<Weak<dyn SharedLog>>,
    restored: Option<u64>,
    durable: watch::Receiver<u64>,
    // Fields are dropped in this order: dropping the sender ends the thread, dropping `thread`
    // waits for it.
    sender: mpsc::UnboundedSender<WriterMessage>,
    thread: WriterThread,
    /// Held by the large batch that is in the queue.
    large: Semaphore,
    /// Held while a segment is rewritten.
    erasing: tokio::sync::Mutex<()>,
    /// True while the shared log may have bodies that this host has erased.
    needs_scrub: AtomicBool,
}

/// The writer's thread, if it has its own. Dropping this value waits for the thread.
#[derive(Debug)]
struct WriterThread(Option<JoinHandle<()>>);

impl WriterThread {
    /// Wakes the thread, so that it reads its messages.
    fn wake(&self) {
        if let Some(thread) = &self.0 {
            thread.thread().unpark();
        }
    }
}

impl Drop for WriterThread {
    fn drop(&mut self) {
        self.wake();
        if let Some(thread) = self.0.take()
            && thread.join().is_err()
        {
            tracing::error!("the ledger's writer panicked");
        }
    }
}

impl EmbeddedLedger {
    /// Opens the ledger in `folder` for writing, or creates one there with new keys in `home`.
    ///
    /// Each call is a new start of this host with a higher incarnation, even if it appends nothing.
    /// The ledger is read and verified on the calling thread.
    ///
    /// # Errors
    /// See [`OpenError`]: another writer, damage, a folder that is older than the checkpoint in
    /// `home`, or a missing key.
    pub fn open(
        folder: &Path,
        home: &Path,
        system: System,
        options: LedgerOptions,
    ) -> Result<Self, OpenError> {
        start(
            opening::open(folder, home, system, &options)?,
            options.writes_in_task,
        )
    }

    /// A new ledger in memory. The ledger and its keys exist as long as this value.
    ///
    /// # Errors
    /// The operating system cannot start a thread.
    pub fn in_memory(system: System) -> Result<Self, OpenError> {
        // In a simulation, all steps happen in one order.
        let writes_in_task = system.clock.is_simulated();
        let disk = Arc::new(MemoryDisk::default());
        let options = LedgerOptions {
            disk,
            writes_in_task,
            stores_derived_files: false,
            ..LedgerOptions::default()
        };
        Self::open(Path::new("/ledger"), Path::new("/home"), system, options)
    }

    /// A ledger in memory that gives another one's id as its own. An event of that ledger then leads to the same activations, tasks and
    /// idempotency keys here. Its records do not verify.
    ///
    /// # Errors
    /// Like [`EmbeddedLedger::in_memory`].
    pub fn scratch(id: LedgerId, system: System) -> Result<Self, OpenError> {
        let mut ledger = Self::in_memory(system)?;
        ledger.id = id;
        Ok(ledger)
    }

    /// Opens the ledger in `folder` for reading. The folder may be a copy, or another process may
    /// be writing it.
    ///
    /// # Errors
    /// See [`LedgerReader::open`].
    pub fn open_read_only(folder: &Path) -> Result<LedgerReader, OpenError> {
        LedgerReader::open(folder)
    }

    /// Index of the record that accepts this ledger although it does not extend the latest
    /// checkpoint. It exists only with [`LedgerOptions::accept`], and only if there was something to
    /// accept.
    #[must_use]
    pub const fn restored(&self) -> Option<u64> {
        self.restored
    }

    fn shared_log(&self) -> Result<Option<Arc<dyn SharedLog>>, LedgerError> {
        let log = self.log.as_ref().map(Weak::upgrade);
        log.map(|log| log.ok_or_else(|| self.store.ended()))
            .transpose()
    }

    async fn cut_log(&self) -> Result<(), LedgerError> {
        let log = self.shared_log()?;
        let cut = log.map(|log| log.prepare_cut(StoredBlocks(&self.store)));
        if let Some(cut) = cut.transpose()?.flatten() {
            let cut = self.ask(|reply| WriterMessage::Cut(cut, reply)).await?;
            cut.finish();
            self.store.note_applied_erasures();
        }
        Ok(())
    }

    fn allow_erasure(&self, erase: &EraseRequest) -> Result<(), LedgerError> {
        match self.shared_log()? {
            Some(log) if !erase.dry_run => log.allow_erasure(),
            _ => Ok(()),
        }
    }

    fn submit(
        &self,
        records: Vec<Record>,
        waits: bool,
    ) -> BoxFuture<'_, Result<Appended, LedgerError>> {
        match batch_bytes(&records) {
            // Only batches that may wait for room wait here. On a full disk, all others are refused
            // immediately.
            Ok(bytes) if bytes >= LARGE_BATCH_BYTES && waits => Box::pin(async move {
                // The semaphore is never closed.
                let _turn = self.large.acquire().await;
                self.append_batch(records, bytes, waits).await
            }),
            Ok(bytes) => self.append_batch(records, bytes, waits),
            Err(error) => Box::pin(std::future::ready(Err(error))),
        }
    }

    fn append_batch(
        &self,
        records: Vec<Record>,
        bytes: u64,
        waits: bool,
    ) -> BoxFuture<'_, Result<Appended, LedgerError>> {
        let (reply, answer) = oneshot::channel();
        // Sends here, not in the future, so that consecutive calls keep their order.
        let sent = self.send(records, bytes, waits, reply);
        self.thread.wake();
        self.answer(sent, answer)
    }

    /// Sends records to the writer, without waking it. They get their positions now, if there is room.
    fn send(
        &self,
        records: Vec<Record>,
        bytes: u64,
        waits: bool,
        reply: ReplySender<Appended>,
    ) -> Result<(), LedgerError> {
        let mut next = self.store.places.next();
        if next.is_closed() {
            return Err(self.store.ended());
        }
        let placed = self
            .store
            .places
            .assign(&mut next, &records, *self.durable.borrow(), false);
        if placed.is_none() {
            next.count_without_positions();
        }
        let is_placed = placed.is_some();
        let batch = PendingBatch {
            records,
            bytes,
            waits,
            reply: Some(reply),
            placed,
        };
        self.sender
            .send(WriterMessage::Append(batch))
            .map_err(|_| self.store.ended())?;
        if !is_placed {
            // No reader sees these records before the writer has made room for them.
            self.thread.wake();
        }
        Ok(())
    }

    fn ask<T: Send + 'static>(
        &self,
        message: impl FnOnce(ReplySender<T>) -> WriterMessage,
    ) -> BoxFuture<'_, Result<T, LedgerError>> {
        let (reply, answer) = oneshot::channel();
        let sent = self
            .sender
            .send(message(reply))
            .map_err(|_| self.store.ended());
        self.thread.wake();
        self.answer(sent, answer)
    }

    /// Sends a request after which the writer itself assigns the positions of the next records.
    fn ask_and_delay_positions<T: Send + 'static>(
        &self,
        message: impl FnOnce(ReplySender<T>) -> WriterMessage,
    ) -> BoxFuture<'_, Result<T, LedgerError>> {
        let mut next = self.store.places.next();
        next.count_without_positions();
        self.ask(message)
    }

    fn answer<T: Send + 'static>(
        &self,
        sent: Result<(), LedgerError>,
        answer: oneshot::Receiver<Result<T, LedgerError>>,
    ) -> BoxFuture<'_, Result<T, LedgerError>> {
        Box::pin(async move {
            sent?;
            answer.await.map_err(|_| self.store.ended())?
        })
    }
}

impl EmbeddedLedger {
    /// The file of a stored artifact. It exists if the ledger has the artifact.
    #[must_use]
    pub fn artifact_file(&self, digest: &Digest) -> PathBuf {
        self.store.files.artifact(digest)
    }
}

impl RecordSink for EmbeddedLedger {
    fn append_when_room(&self, batch: Vec<Record>) -> BoxFuture<'_, Result<Appended, LedgerError>> {
        self.submit(batch, true)
    }

    fn append_in_background(&self, batch: Vec<Record>) -> Result<(), Vec<Record>> {
        let Ok(bytes) = batch_bytes(&batch) else {
            return Err(batch);
        };
        let mut next = self.store.places.next();
        if next.is_closed() || next.is_ahead() {
            return Err(batch);
        }
        let Some(placed) =
            self.store
                .places
                .assign(&mut next, &batch, *self.durable.borrow(), true)
        else {
            return Err(batch);
        };
        // This cannot fail: the writer stops assigning positions before it closes its inbox.
        let message = PendingBatch {
            records: batch,
            bytes,
            waits: true,
            reply: None,
            placed: Some(placed),
        };
        let _sent = self.sender.send(WriterMessage::Append(message));
        self.thread.wake();
        Ok(())
    }
}

impl Ledger for EmbeddedLedger {
    fn id(&self) -> LedgerId {
        self.id
    }

    fn append(&self, batch: Vec<Record>) -> BoxFuture<'_, Result<Appended, LedgerError>> {
        self.submit(batch, false)
    }

    fn append_patiently(&self, batch: Vec<Record>) -> BoxFuture<'_, Result<Appended, LedgerError>> {
        /// Also a caller that stops waiting must not leave its batch behind.
        struct WakesAtEnd<'a>(&'a WriterThread);

        impl Drop for WakesAtEnd<'_> {
            fn drop(&mut self) {
                self.0.wake();
            }
        }

        let (reply, answer) = oneshot::channel();
        let sent = batch_bytes(&batch).and_then(|bytes| self.send(batch, bytes, false, reply));
        let (mut answer, waking) = (self.answer(sent, answer), WakesAtEnd(&self.thread));
        Box::pin(async move {
            if let Ok(answer) = tokio::time::timeout(PATIENCE, &mut answer).await {
                std::mem::forget(waking);
                return answer;
            }
            drop(waking);
            answer.await
        })
    }

    fn is_recent(&self, index: u64) -> bool {
        self.store.places.find(index).is_some()
    }

    fn stop_reason(&self) -> LedgerError {
        self.store.ended()
    }

    fn is_stuck(&self) -> bool {
        self.store.is_full.load(Ordering::Relaxed) || self.store.awaits_log.load(Ordering::Relaxed)
    }

    fn is_current(&self) -> BoxFuture<'_, bool> {
        if self.log.is_none() || self.is_stuck() {
            return Box::pin(std::future::ready(self.log.is_none()));
        }
        let confirmed = self.ask(WriterMessage::ConfirmLead);
        Box::pin(async {
            let confirmed = tokio::time::timeout(CONFIRMATION_MAX, confirmed).await;
            matches!(confirmed, Ok(Ok(())))
        })
    }

    fn read(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError> {
        self.store.read(from, max)
    }

    fn durable(&self) -> watch::Receiver<u64> {
        self.durable.clone()
    }

    fn ordered(&self) -> watch::Receiver<u64> {
        self.store.places.ordered()
    }

    fn checkpoint(&self) -> BoxFuture<'_, Result<String, LedgerError>> {
        self.ask(WriterMessage::Checkpoint)
    }

    fn change_keys(&self, change: KeyChange) -> BoxFuture<'_, Result<PublicKey, LedgerError>> {
        self.ask_and_delay_positions(|reply| WriterMessage::Keys(change, reply))
    }

    fn keyring(&self) -> Keyring {
        self.store.keys.ring()
    }

    fn other_hosts(&self) -> BoxFuture<'_, Result<Vec<PublicKey>, LedgerError>> {
        self.ask(WriterMessage::OtherHosts)
    }

    fn put_artifact(&self, bytes: &[u8]) -> Result<Digest, LedgerError> {
        if self.sender.is_closed() {
            // Another process may own the folder by now.
            return Err(self.store.ended());
        }
        self.store.health.check()?;
        let _guard = self.store.artifacts.lock();
        if let Some(log) = self.shared_log()? {
            log.put_artifact(&Digest::of(bytes), bytes)?;
        }
        artifacts::put_artifact(&self.store.files, &self.store.health, bytes)
    }

    fn artifact(&self, digest: &Digest) -> Result<Option<Bytes>, LedgerError> {
        self.store.artifact(digest)
    }

    fn block_of(&self, index: u64) -> Result<Option<(u64, Block)>, LedgerError> {
        self.store.block_of(index)
    }

    fn block_hashes(&self) -> Result<Vec<Digest>, LedgerError> {
        self.store.block_hashes_from(0)
    }

    fn block_hashes_from(&self, first: u64) -> Result<Vec<Digest>, LedgerError> {
        self.store.block_hashes_from(first)
    }

    fn positions(&self, about: &RecordQuery) -> Result<Vec<u64>, LedgerError> {
        self.store.positions(about)
    }

    fn derived(&self) -> Option<DerivedFiles> {
        self.store.derived()
    }

    fn first_since(&self, time_ns: u64) -> Result<u64, LedgerError> {
        self.store.first_since(time_ns)
    }

    fn old_flows(&self, segment: u32, until: u64) -> Result<Option<Vec<FlowRecords>>, LedgerError> {
        self.store.old_flows(segment, until)
    }

    fn excerpts(&self) -> Option<Excerpts> {
        self.derived.excerpts()
    }

    fn segments(&self) -> Vec<std::ops::Range<u64>> {
        self.store.segments()
    }

    fn erase(&self, erase: EraseRequest) -> BoxFuture<'_, Result<ErasedBodies, LedgerError>> {
        Box::pin(async move {
            if erase.records.is_empty() {
                return self.allow_erasure(&erase).map(|()| ErasedBodies::default());
            }
            // Two erasures at the same time would write the same new file.
            let _guard = self.erasing.lock().await;
            let found = self.store.count_erasable(erase.segment, &erase.records)?;
            if erase.dry_run || found.bodies == 0 {
                return Ok(found);
            }
            self.allow_erasure(&erase)?;
            self.needs_scrub
                .store(self.log.is_some(), Ordering::Relaxed);
            self.ask_and_delay_positions(|reply| WriterMessage::EndSegment(erase.segment, reply))
                .await?;
            let prepared = self.store.prepare_erasure(erase.segment, &erase.records)?;
            if let Err(error) = self
                .ask_and_delay_positions(|reply| WriterMessage::Erase(erase.clone(), reply))
                .await
                // The excerpts go first, because an erasure is repeated only while the segment has the bodies.
                .and_then(|()| self.store.erase_excerpts(&self.derived, &erase.records))
            {
                self.store.drop_erasure(&prepared);
                return Err(error);
            }
            self.store.finish_erasure(erase.segment, prepared)
        })
    }

    fn scrub(&self) -> BoxFuture<'_, Result<(), LedgerError>> {
        Box::pin(async move {
            // A cut that covers an erasure record must know it from the beginning.
            let _guard = self.erasing.lock().await;
            let scrubbed = self.cut_log().await;
            self.needs_scrub.store(scrubbed.is_err(), Ordering::Relaxed);
            scrubbed
        })
    }

    fn first_unpublished(&self, until: u64) -> Result<Option<u64>, LedgerError> {
        match self.shared_log()? {
            Some(log) => log.first_unpublished(self, until),
            None => Ok(None),
        }
    }

    fn needs_scrub(&self) -> bool {
        self.needs_scrub.load(Ordering::Relaxed)
    }

    fn close(&self) -> BoxFuture<'_, Result<(), LedgerError>> {
        self.store.closing.store(true, Ordering::Relaxed);
        self.ask(WriterMessage::Close)
    }
}

/// Starts the writer, in a task or in its own thread.
pub(super) fn start(mut writer: LedgerWriter, in_task: bool) -> Result<EmbeddedLedger, OpenError> {
    let (sender, receiver) = mpsc::unbounded_channel();
    let store = writer.store.clone();
    let log = writer
        .log
        .as_ref()
        .map(|shared| Arc::downgrade(&shared.log));
    let restored = writer.restored;
    let derived = writer.derived_files();
    writer.finish_without_positions(0);
    writer.chain.forget_past();
    let durable = writer
        .durable
        .as_ref()
        .map_or_else(|| watch::channel(0).1, watch::Sender::subscribe);
    let thread = if in_task {
        tokio::spawn(writer.run_as_task(receiver));
        None
    } else {
        let spawned = thread::Builder::new()
            .name("manes-ledger".to_owned())
            .spawn(move || writer.run(receiver));
        Some(spawned.map_err(OpenError::io(store.files.folder()))?)
    };
    Ok(EmbeddedLedger {
        derived,
        id: store.id,
        store,
        log,
        restored,
        durable,
        sender,
        thread: WriterThread(thread),
        large: Semaphore::new(1),
        erasing: tokio::sync::Mutex::new(()),
        needs_scrub: AtomicBool::new(false),
    })
}
