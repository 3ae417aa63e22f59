//! Reads new records of a ledger.

use manes_ledger::{Entry, Ledger, LedgerError};
use std::sync::Arc;
use tokio::sync::watch;

/// Number of records that are read together.
const WINDOW: usize = 1024;

/// Reads durable records in their order, and waits for new ones.
#[derive(Debug)]
pub(crate) struct RecordFollower {
    ledger: Arc<dyn Ledger>,
    durable: watch::Receiver<u64>,
    next: u64,
}

impl RecordFollower {
    /// Begins with the next new record.
    pub(crate) fn new(ledger: Arc<dyn Ledger>) -> Self {
        let durable = ledger.durable();
        let next = *durable.borrow();
        Self {
            ledger,
            durable,
            next,
        }
    }

    /// The next records. `None` if the ledger accepts no more records and all of them were read.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<Entry>>, LedgerError> {
        while *self.durable.borrow_and_update() <= self.next {
            if self.durable.changed().await.is_err() {
                return Ok(None);
            }
        }
        let (ledger, next) = (self.ledger.clone(), self.next);
        let read = tokio::task::spawn_blocking(move || ledger.read_durable(next, WINDOW));
        let Ok(entries) = read.await else {
            return Ok(None);
        };
        let entries = entries?;
        self.next += entries.len() as u64;
        Ok(Some(entries))
    }
}
