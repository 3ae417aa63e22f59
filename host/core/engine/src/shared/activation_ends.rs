//! Tells a provider when an activation has ended, so that it can release what it keeps between attempts.

use manes_format::ids::ActivationId;
use manes_format::next_step::ActivationState;
use manes_format::record::Envelope;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use tokio::sync::oneshot;

#[derive(Debug, Clone, Default)]
pub struct ActivationEnds(Arc<Mutex<HashMap<ActivationId, Vec<oneshot::Sender<()>>>>>);

impl ActivationEnds {
    /// Resolves at the end of an activation that runs now. It fails on a worker, which does not learn of the end.
    #[must_use]
    pub fn of(&self, activation: ActivationId) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        let mut waiting = self.0.lock();
        waiting.entry(activation).or_default().push(sender);
        receiver
    }

    /// Takes the next record of the ledger.
    pub fn learn(&self, record: &Envelope) {
        if let Some(ActivationState::Ended | ActivationState::DeadLetter) =
            ActivationState::after(record)
            && let Some(activation) = record.activation
        {
            let mut waiting = self.0.lock();
            for sender in waiting.remove(&activation).unwrap_or_default() {
                let _is_awaited = sender.send(());
            }
        }
    }
}
