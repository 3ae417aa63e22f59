//! Passes the records of an attempt to the ledger, in pieces of limited size.
//!
//! An attempt may record as much as its limits allow. With pieces, the blocks of the ledger stay
//! small, records of other attempts get in between, and no append is too large. Pieces keep their
//! order: a piece is appended after the previous one, and it is not appended if the previous one
//! failed.

use super::unconfirmed::{LateOutcome, LateOutcomes, Unconfirmed};
use manes_format::ids::{Digest, FlowId};
use manes_format::record::Record;
use manes_ledger::{LedgerError, RecordSink};
use std::sync::Arc;
use tokio::sync::watch;

/// The size in bytes at which a piece is complete. It is large enough to keep the cost of the
/// signature and the sync small.
const PIECE_BYTES: u64 = 512 << 10;
/// The number of records at which a piece is complete.
const PIECE_RECORDS: usize = 1_024;
/// The space that a record takes in addition to its envelope and body, in bytes.
const RECORD_OVERHEAD_BYTES: u64 = 64;

/// The result of an append. `None` until the append has finished.
pub(super) type PendingAppend = watch::Receiver<Option<Result<(), LedgerError>>>;

/// The space that a record takes in the ledger, in bytes.
pub(super) fn stored_bytes(record: &Record) -> u64 {
    let body = record.body.as_ref().map_or(0, |(_, body)| body.len());
    (record.envelope.len() + body) as u64 + RECORD_OVERHEAD_BYTES
}

/// The records of one attempt that were not yet passed to the ledger, and the last piece that was.
#[derive(Debug)]
pub(super) struct RecordBuffer {
    sink: Arc<dyn RecordSink>,
    gathered: Vec<Record>,
    bytes: u64,
    /// The outcomes among them that must not be lost with the ledger.
    watched: Vec<Unconfirmed>,
    /// Kept until the next piece is passed on. A task that waits for this piece may be dropped, but
    /// the next piece must still come after it.
    last: Option<PendingAppend>,
    /// True while a task waits to pass the collected records on.
    pub(super) is_due: bool,
}

impl RecordBuffer {
    pub(super) fn new(sink: Arc<dyn RecordSink>, first: Option<Record>) -> Self {
        let bytes = first.as_ref().map_or(0, stored_bytes);
        Self {
            sink,
            gathered: first.into_iter().collect(),
            bytes,
            watched: Vec::new(),
            last: None,
            is_due: false,
        }
    }

    pub(super) fn push(&mut self, record: Record) {
        self.bytes += stored_bytes(&record);
        self.gathered.push(record);
    }

    /// Adds the collected record with this leaf hash to `late`, unless the ledger takes it.
    pub(super) fn watch(&mut self, leaf: Digest, flow: FlowId, late: &LateOutcomes) {
        if let Some(record) = self
            .gathered
            .iter()
            .rfind(|record| record.leaf() == leaf)
            .cloned()
        {
            self.watched.push(Unconfirmed(
                Some(LateOutcome { flow, record }),
                late.clone(),
            ));
        }
    }

    pub(super) const fn is_complete(&self) -> bool {
        self.bytes >= PIECE_BYTES || self.gathered.len() >= PIECE_RECORDS
    }

    /// The last piece that was passed to the ledger.
    pub(super) fn last(&self) -> Option<PendingAppend> {
        self.last.clone()
    }

    /// Gives the collected records their places in the ledger at once. Returns false if they have
    /// to wait for an earlier piece or for room.
    pub(super) fn append_in_background(&mut self) -> bool {
        let is_first = self
            .last
            .as_ref()
            .is_none_or(|last| matches!(&*last.borrow(), Some(Ok(()))));
        if !is_first || !self.watched.is_empty() {
            return false;
        }
        match self
            .sink
            .append_in_background(std::mem::take(&mut self.gathered))
        {
            Ok(()) => true,
            Err(batch) => {
                self.gathered = batch;
                false
            }
        }
    }

    /// Passes the collected records to the ledger without waiting.
    pub(super) fn submit(&mut self) {
        if self.gathered.is_empty() {
            return;
        }
        self.bytes = 0;
        let sink = self.sink.clone();
        let piece = std::mem::take(&mut self.gathered);
        let (before, watched) = (self.last.take(), std::mem::take(&mut self.watched));
        let (done, last) = watch::channel(None);
        self.last = Some(last);
        tokio::spawn(async move {
            let result = match settled(before).await {
                Ok(()) => sink.append_when_room(piece).await.map(|_| ()),
                Err(error) => Err(error),
            };
            if result.is_ok() {
                watched.into_iter().for_each(Unconfirmed::confirm);
            }
            done.send_replace(Some(result));
        });
    }
}

/// Waits until a piece is durable.
pub(super) async fn settled(piece: Option<PendingAppend>) -> Result<(), LedgerError> {
    let Some(mut piece) = piece else {
        return Ok(());
    };
    match piece.wait_for(Option::is_some).await {
        Ok(result) => result.clone().unwrap_or(Err(LedgerError::Closed)),
        Err(_) => Err(LedgerError::Closed),
    }
}
