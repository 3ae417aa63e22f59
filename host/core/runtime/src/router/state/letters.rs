//! Opens dead letters again: from the start, or from their records.

use super::RouterState;
use crate::activation::open_activations::{OpenActivation, QueuedEvent};
use manes_format::ids::ActivationId;
use manes_format::record::{AnswerStatus, RecordKind};
use manes_ledger::Entry;

/// The number of requeued letters that the router remembers. A host refuses a second requeue once the first is durable, so a
/// repetition follows it closely.
const REQUEUED_MAX: usize = 1024;

impl RouterState {
    /// Requeues the dead letter of `event`.
    pub fn requeue(&mut self, entry: &Entry, event: &Entry) {
        let letter = entry.envelope.activation;
        if let Some(work) = self.activation_after(entry, event)
            && let Some(letter) = letter.filter(|letter| !self.requeued.contains(letter))
        {
            self.requeued.truncate(REQUEUED_MAX - 1);
            self.requeued.push_front(letter);
            self.reopen(work, entry, event);
        }
    }

    /// Gives the dead letter of `event` a further attempt, as if its last one had asked for that. `records` are those of its
    /// activation.
    pub fn retry(&mut self, entry: &Entry, event: &Entry, records: &[Entry]) {
        let work = self.activation_after(entry, event);
        let Some(mut work) = work.filter(|work| self.works.get(&work.id).is_none()) else {
            return;
        };
        for record in records.iter().chain([entry]) {
            let envelope = &record.envelope;
            match envelope.kind() {
                RecordKind::Intent | RecordKind::Outcome => work.add_call(record),
                RecordKind::Start => work.first_start = work.first_start.or(Some(record.index)),
                RecordKind::End => {
                    work.calls.push(record.index);
                    work.next_attempt();
                }
                // Giving up decides nothing about the write, so the question comes again.
                RecordKind::Answer
                    if matches!(
                        envelope.status.and_then(AnswerStatus::from_number),
                        Some(AnswerStatus::GiveUp | AnswerStatus::Counted)
                    ) => {}
                RecordKind::Question | RecordKind::Answer | RecordKind::Retry => {
                    work.earlier.push(record.index)
                }
                _ => {}
            }
        }
        self.reopen(work, entry, event);
    }

    /// The activation of `event` in the generation that `entry` names.
    fn activation_after(&mut self, entry: &Entry, event: &Entry) -> Option<OpenActivation> {
        self.next = entry.index + 1;
        let envelope = &entry.envelope;
        let (agent, generation) = (
            envelope.agent.clone()?,
            envelope.generation.unwrap_or_default(),
        );
        let queued = QueuedEvent {
            index: event.index,
            event: envelope.event?,
            flow: envelope.flow?,
            // The task has ended.
            task: None,
        };
        let id = ActivationId::new(&self.ledger, &agent, &queued.event, generation);
        Some(OpenActivation {
            generation,
            thread: event.envelope.thread,
            ..OpenActivation::new(id, agent, queued)
        })
    }

    fn reopen(&mut self, work: OpenActivation, entry: &Entry, event: &Entry) {
        if !self.flows.has_work(&work.flow) {
            // The flow has ended, and begins with new budgets.
            self.spending.with(|spending| spending.end_flow(&work.flow));
        }
        self.flows
            .begin(work.flow, None, event.envelope.user.is_some());
        self.flows.add(work.flow, 1);
        self.sweep |= self.cancelled.contains_key(&work.flow);
        match work.thread {
            Some(_) => self.join_line(work, entry.envelope.time_ns),
            None => self.continue_now(work),
        }
    }
}
