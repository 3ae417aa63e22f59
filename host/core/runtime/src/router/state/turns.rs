//! Remembers the turns of each thread that have failed since its last successful one.

use super::RouterState;
use crate::activation::open_activations::OpenActivation;
use crate::activation::unfinished::{FAILED_MAX, FailedTurn};
use manes_format::absent::Erasure;
use manes_ledger::{Entry, RecordRanges};

impl RouterState {
    /// Notes how an activation has ended with the record at `position`.
    pub(super) fn end_turn(&mut self, work: &OpenActivation, position: u64, has_failed: bool) {
        let (Some(thread), Some(agent)) = (work.thread, self.agents.get_mut(&work.agent)) else {
            return;
        };
        if !has_failed || !agent.remembers_threads {
            // A later message may have been cancelled while it waited for this one.
            let mut later = agent.failed_turns.remove(&thread).unwrap_or_default();
            later.retain(|turn| turn.event > work.index);
            agent
                .failed_turns
                .extend((!later.is_empty()).then_some((thread, later)));
            return;
        }
        let turns = agent.failed_turns.entry(thread).or_default();
        turns.retain(|turn| turn.activation != work.id);
        if turns.len() >= FAILED_MAX
            && let Some(oldest) = turns.iter().position(|turn| !turn.has_written)
        {
            turns.remove(oldest);
        }
        turns.push(FailedTurn {
            activation: work.id,
            event: work.index,
            end: position,
            has_written: work.has_written,
        });
        turns.sort_by_key(|turn| turn.event);
    }

    /// Forgets the failed turns whose events this record erases. Their threads may never have a successful one.
    pub(super) fn forget_erased_turns(&mut self, erasure: &Entry) {
        let Some(Ok(erasure)) = erasure.body.as_deref().map(Erasure::decode) else {
            return;
        };
        let erased: RecordRanges = erasure.records.into_iter().collect();
        for agent in self.agents.values_mut() {
            agent.failed_turns.retain(|_, turns| {
                turns.retain(|turn| !erased.overlaps(turn.event..turn.event + 1));
                !turns.is_empty()
            });
        }
    }

    /// The failed turns before the event of `work`.
    #[must_use]
    pub fn failed_turns(&self, work: &OpenActivation) -> Vec<FailedTurn> {
        let turns = work
            .thread
            .and_then(|thread| self.agents.get(&work.agent)?.failed_turns.get(&thread));
        turns
            .into_iter()
            .flatten()
            .filter(|turn| turn.event < work.index)
            .copied()
            .collect()
    }
}
