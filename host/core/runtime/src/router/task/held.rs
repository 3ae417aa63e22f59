//! Holds back the attempts of a silent leader whose writes are still open.
//!
//! If that host was only paused, it reports their outcomes within seconds. The attempts then continue as if nothing had happened,
//! and no client sees their flows fail.

use super::Router;
use crate::router::command::RouterError;
use crate::workers::AttemptId;
use manes_engine::journal::may_be_late;
use manes_format::ids::Digest;
use manes_format::record::{Envelope, Record, RecordKind};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

const HELD_MAX: Duration = Duration::from_secs(20);

#[derive(Debug, Default)]
pub(super) struct HeldAttempts {
    pub(super) is_wanted: bool,
    until: Option<Instant>,
    attempts: BTreeMap<AttemptId, HeldAttempt>,
}

#[derive(Debug)]
struct HeldAttempt {
    /// The intents without an outcome, each with the number of its call.
    open: BTreeMap<Digest, Option<u64>>,
    /// The number of its intents and outcomes, with those that are on their way into the ledger.
    calls: usize,
}

impl HeldAttempts {
    pub(super) fn is_empty(&self) -> bool {
        self.attempts.is_empty()
    }
}

impl Router {
    /// Chooses the held attempts among those that the last leader has left.
    pub(super) fn hold_open_writes(&mut self) -> Result<(), RouterError> {
        self.held.until = Some(Instant::now() + HELD_MAX);
        for (id, _) in self.left_open.iter().filter(|_| self.held.is_wanted) {
            let Some(work) = self
                .state
                .works
                .get(&id.activation)
                .filter(|work| work.has_written)
            else {
                continue;
            };
            let mut open = BTreeMap::new();
            for record in self.context.ledger.read_each(&work.writes)? {
                match record.envelope.kind() {
                    RecordKind::Intent if may_be_late(&record.envelope) => {
                        open.insert(record.leaf, record.envelope.call)
                    }
                    _ => open.remove(&record.envelope.cause.unwrap_or_default()),
                };
            }
            if !open.is_empty() {
                let calls = work.calls.len();
                self.held.attempts.insert(*id, HeldAttempt { open, calls });
            }
        }
        Ok(())
    }

    /// Lets go of the attempts that have nothing more to wait for.
    pub(super) fn release_held(&mut self) {
        let is_over = self.held.until.is_some_and(|until| until <= Instant::now());
        self.held.attempts.retain(|id, held| {
            let is_left = self.left_open.iter().any(|(left, _)| left == id);
            self.state
                .works
                .get(&id.activation)
                .filter(|_| is_left)
                .is_some_and(|work| {
                    let waits = !held.open.is_empty() && !is_over && !self.state.must_end(work);
                    // An attempt that began without its last record would record that call a second time.
                    waits || work.calls.len() < held.calls
                })
        });
    }

    pub(super) fn is_held(&self, id: &AttemptId) -> bool {
        self.held.attempts.contains_key(id)
    }

    /// Records the outcome of a held attempt's open write. False if it is none.
    pub(super) fn take_outcome(&mut self, record: Record) -> bool {
        let Ok(outcome) = Envelope::decode(&record.envelope) else {
            return false;
        };
        let id = AttemptId {
            activation: outcome.activation.unwrap_or_default(),
            number: outcome.attempt.unwrap_or_default(),
        };
        let (intent, is_outcome) = (
            outcome.cause.unwrap_or_default(),
            outcome.kind() == RecordKind::Outcome,
        );
        let held = self.held.attempts.get_mut(&id);
        let Some(held) =
            held.filter(|held| is_outcome && held.open.get(&intent) == Some(&outcome.call))
        else {
            return false;
        };
        held.open.remove(&intent);
        held.calls += 1;
        self.record(vec![record]);
        true
    }
}
