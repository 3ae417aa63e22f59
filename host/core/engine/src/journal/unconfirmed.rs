//! The outcomes of writes that this process knows, but that its ledger has not taken.
//!
//! A host can lose the lead of a shared ledger while it waits for a payment. Without that outcome, the next leader would have to ask
//! a person.

use manes_format::ids::FlowId;
use manes_format::record::Record;
use parking_lot::Mutex;
use std::sync::Arc;

/// The record of such an outcome.
#[derive(Debug, Clone)]
pub struct LateOutcome {
    pub flow: FlowId,
    pub record: Record,
}

/// Those that wait for a leader, the oldest first.
#[derive(Debug, Clone, Default)]
pub struct LateOutcomes(Arc<Mutex<Vec<LateOutcome>>>);

impl LateOutcomes {
    #[must_use]
    pub fn all(&self) -> Vec<LateOutcome> {
        self.0.lock().clone()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    /// Removes an outcome that a leader has dealt with.
    pub fn remove(&self, done: &LateOutcome) {
        let mut waiting = self.0.lock();
        waiting.retain(|other| other.record.envelope != done.record.envelope);
    }
}

/// An outcome on its way into the ledger. It becomes late if this is dropped before [`Unconfirmed::confirm`].
#[derive(Debug)]
pub(super) struct Unconfirmed(pub(super) Option<LateOutcome>, pub(super) LateOutcomes);

impl Unconfirmed {
    pub(super) fn confirm(mut self) {
        self.0 = None;
    }
}

impl Drop for Unconfirmed {
    fn drop(&mut self) {
        self.1.0.lock().extend(self.0.take());
    }
}
