//! A ledger with cut points before and after intents, ends of attempts and submitted events.

use super::machine::{CutPoint, Machine};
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

/// The ledger of a simulated host.
#[derive(Debug)]
pub struct CuttableLedger {
    inner: Arc<dyn Ledger>,
    machine: Machine,
}

impl CuttableLedger {
    /// Puts the cut points of `machine` around the appends of `inner`.
    #[must_use]
    pub fn new(inner: Arc<dyn Ledger>, machine: Machine) -> Self {
        Self { inner, machine }
    }
}

/// Returns the cut points before and after an append, which depend on its records.
fn sites(batch: &[Record]) -> (Option<CutPoint>, Option<CutPoint>) {
    let kinds: Vec<RecordKind> = batch
        .iter()
        .filter_map(|record| Envelope::decode(&record.envelope).ok())
        .map(|e| e.kind())
        .collect();
    if kinds.contains(&RecordKind::End) {
        (Some(CutPoint::EndBefore), Some(CutPoint::EndAfter))
    } else if kinds.contains(&RecordKind::Intent) {
        (Some(CutPoint::IntentBefore), Some(CutPoint::IntentAfter))
    } else if kinds.contains(&RecordKind::Outcome) {
        (Some(CutPoint::OutcomeBefore), Some(CutPoint::OutcomeAfter))
    } else if kinds == [RecordKind::Event] {
        (None, Some(CutPoint::AckBefore))
    } else {
        (None, None)
    }
}

impl CuttableLedger {
    fn pass<'a>(
        &'a self,
        batch: Vec<Record>,
        append: impl FnOnce(Vec<Record>) -> BoxFuture<'a, Result<Appended, LedgerError>>,
    ) -> BoxFuture<'a, Result<Appended, LedgerError>> {
        let (before, after) = sites(&batch);
        if before.is_some_and(|site| self.machine.visit(site)) {
            return Box::pin(std::future::pending());
        }
        let appended = append(batch);
        Box::pin(async move {
            let appended = appended.await;
            if let Some(site) = after {
                self.machine.visit_or_hang(site).await;
            }
            appended
        })
    }
}

impl RecordSink for CuttableLedger {
    fn append_when_room(&self, batch: Vec<Record>) -> BoxFuture<'_, Result<Appended, LedgerError>> {
        self.pass(batch, |batch| self.inner.append_when_room(batch))
    }

    fn append_in_background(&self, batch: Vec<Record>) -> Result<(), Vec<Record>> {
        let (before, after) = sites(&batch);
        if before.is_some_and(|site| self.machine.visit(site)) {
            return Ok(());
        }
        self.inner.append_in_background(batch)?;
        // The result is ignored, because the next operation fails if the machine is off.
        let _off = after.is_some_and(|site| self.machine.visit(site));
        Ok(())
    }
}

impl Ledger for CuttableLedger {
    fn append(&self, batch: Vec<Record>) -> BoxFuture<'_, Result<Appended, LedgerError>> {
        self.pass(batch, |batch| self.inner.append(batch))
    }
    fn ordered(&self) -> watch::Receiver<u64> {
        self.inner.ordered()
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
