//! [`PausableLedger`]: a ledger that pauses appends with certain intents, so that a test can check the state
//! just before an effect.

use anyhow::Result;
use bytes::Bytes;
use manes_format::block::Block;
use manes_format::ids::{Digest, LedgerId, PublicKey};
use manes_format::record::{Envelope, Record, RecordKind};
use manes_ledger::{
    Appended, BoxFuture, DerivedFiles, Entry, EraseRequest, ErasedBodies, FlowRecords, KeyChange,
    Ledger, LedgerError, RecordQuery, RecordSink,
};
use std::sync::Arc;
use tokio::sync::watch;

/// A ledger that pauses some appends and passes everything else to another ledger.
#[derive(Debug)]
pub struct PausableLedger {
    inner: Arc<dyn Ledger>,
    /// Pauses only the intents of functions whose names contain this text.
    function: &'static str,
    open: watch::Sender<bool>,
    held: watch::Sender<usize>,
}

impl PausableLedger {
    /// Wraps `inner`, and pauses all intents.
    #[must_use]
    pub fn new(inner: Arc<dyn Ledger>) -> Self {
        Self::pausing("", inner)
    }

    /// Wraps `inner`, and pauses the intents of functions whose names contain `function`.
    #[must_use]
    pub fn pausing(function: &'static str, inner: Arc<dyn Ledger>) -> Self {
        Self {
            inner,
            function,
            open: watch::Sender::new(false),
            held: watch::Sender::new(0),
        }
    }

    /// Waits until `count` intents have been paused.
    ///
    /// # Errors
    /// Fails if there are not enough of them in time.
    pub async fn wait_until_paused(&self, count: usize) -> Result<()> {
        let mut held = self.held.subscribe();
        tokio::time::timeout(
            crate::running::WAIT_TIMEOUT,
            held.wait_for(|held| *held >= count),
        )
        .await??;
        Ok(())
    }

    /// Resumes the paused appends. Later ones are not paused.
    pub fn resume(&self) {
        self.open.send_replace(true);
    }
}

fn has_intent(batch: &[Record], function: &str) -> bool {
    let envelopes = batch
        .iter()
        .filter_map(|record| Envelope::decode(&record.envelope).ok());
    let mut intents = envelopes.filter(|envelope| envelope.kind() == RecordKind::Intent);
    intents.any(|intent| intent.function.is_some_and(|name| name.contains(function)))
}

impl RecordSink for PausableLedger {
    fn append_when_room(&self, batch: Vec<Record>) -> BoxFuture<'_, Result<Appended, LedgerError>> {
        self.append(batch)
    }
}

impl Ledger for PausableLedger {
    fn append(&self, batch: Vec<Record>) -> BoxFuture<'_, Result<Appended, LedgerError>> {
        if !has_intent(&batch, self.function) {
            return self.inner.append(batch);
        }
        self.held.send_modify(|held| *held += 1);
        let mut open = self.open.subscribe();
        Box::pin(async move {
            // Waiting cannot fail, because the sender lives as long as this ledger.
            let _ = open.wait_for(|open| *open).await;
            self.inner.append(batch).await
        })
    }

    fn stop_reason(&self) -> LedgerError {
        self.inner.stop_reason()
    }
    fn is_stuck(&self) -> bool {
        self.inner.is_stuck()
    }
    fn is_current(&self) -> BoxFuture<'_, bool> {
        self.inner.is_current()
    }
    fn id(&self) -> LedgerId {
        self.inner.id()
    }
    fn read(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError> {
        self.inner.read(from, max)
    }
    fn durable(&self) -> watch::Receiver<u64> {
        self.inner.durable()
    }
    fn change_keys(&self, change: KeyChange) -> BoxFuture<'_, Result<PublicKey, LedgerError>> {
        self.inner.change_keys(change)
    }
    fn keyring(&self) -> manes_ledger::Keyring {
        self.inner.keyring()
    }
    fn other_hosts(&self) -> BoxFuture<'_, Result<Vec<PublicKey>, LedgerError>> {
        self.inner.other_hosts()
    }
    fn checkpoint(&self) -> BoxFuture<'_, Result<String, LedgerError>> {
        self.inner.checkpoint()
    }
    fn put_artifact(&self, bytes: &[u8]) -> Result<Digest, LedgerError> {
        self.inner.put_artifact(bytes)
    }
    fn artifact(&self, digest: &Digest) -> Result<Option<Bytes>, LedgerError> {
        self.inner.artifact(digest)
    }
    fn block_of(&self, index: u64) -> Result<Option<(u64, Block)>, LedgerError> {
        self.inner.block_of(index)
    }
    fn block_hashes(&self) -> Result<Vec<Digest>, LedgerError> {
        self.inner.block_hashes()
    }
    fn positions(&self, about: &RecordQuery) -> Result<Vec<u64>, LedgerError> {
        self.inner.positions(about)
    }
    fn derived(&self) -> Option<DerivedFiles> {
        self.inner.derived()
    }
    fn first_since(&self, time_ns: u64) -> Result<u64, LedgerError> {
        self.inner.first_since(time_ns)
    }
    fn old_flows(&self, segment: u32, until: u64) -> Result<Option<Vec<FlowRecords>>, LedgerError> {
        self.inner.old_flows(segment, until)
    }
    fn segments(&self) -> Vec<std::ops::Range<u64>> {
        self.inner.segments()
    }
    fn erase(&self, erase: EraseRequest) -> BoxFuture<'_, Result<ErasedBodies, LedgerError>> {
        self.inner.erase(erase)
    }
    fn scrub(&self) -> BoxFuture<'_, Result<(), LedgerError>> {
        self.inner.scrub()
    }
    fn close(&self) -> BoxFuture<'_, Result<(), LedgerError>> {
        self.inner.close()
    }
}
