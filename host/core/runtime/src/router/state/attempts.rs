//! Follows an activation through its records: starts, calls, waits, answers and ends.

use super::RouterState;
use crate::activation::open_activations::{
    ActivationPhase, OpenActivation, begins_write, is_streamed,
};
use crate::activation::undoing;
use manes_engine::recorded::bodies::WaitBody;
use manes_format::ids::{ActivationId, EventKey};
use manes_format::next_step::NextStep;
use manes_format::record::{AnswerStatus, EndStatus};
use manes_ledger::Entry;
use std::cmp::Reverse;

impl RouterState {
    pub(super) fn started(&mut self, entry: &Entry) {
        let envelope = &entry.envelope;
        let (Some(id), Some(event), Some(name)) =
            (envelope.activation, envelope.event, &envelope.agent)
        else {
            return;
        };
        if self.works.get(&id).is_none() {
            // An earlier host took the event from the queue.
            let queued = self
                .agents
                .get_mut(name)
                .and_then(|agent| agent.queue.take(&event));
            let Some(queued) = queued else {
                self.inconsistent_agent.get_or_insert_with(|| name.clone());
                return;
            };
            self.begin_first(name, queued);
        }
        if let Some(work) = self.works.get_mut(&id) {
            work.phase = ActivationPhase::Running;
            work.attempt = envelope.attempt.unwrap_or(1);
            work.start = Some(entry.index);
            work.first_start = work.first_start.or(work.start);
            work.deployment = envelope.deployment.unwrap_or_default();
            if let Some(agent) = self.agents.get(name).filter(|agent| agent.is_workflow) {
                work.can_undo |= agent.can_undo;
                self.flows.note_workflow(&work.flow);
                if work.is_undoing {
                    self.tasks.with(|tasks| tasks.resume(&id));
                }
            }
        }
        if let Some(agent) = self.agents.get_mut(name) {
            agent.has_started(&id, &mut self.works);
        }
    }

    pub(super) fn called(&mut self, entry: &Entry) {
        let work = entry
            .envelope
            .activation
            .and_then(|id| self.works.get_mut(&id));
        if let Some(work) = work {
            work.lacks_budget = false;
            work.add_call(entry);
            if is_streamed(&entry.envelope) {
                self.flows.note_stream(&work.flow);
            }
            if begins_write(&entry.envelope) {
                self.flows.note_write(&work.flow);
            }
        }
    }

    pub(super) fn waits_for_approval(&mut self, entry: &Entry) {
        let envelope = &entry.envelope;
        let Some(work) = envelope.activation.and_then(|id| self.works.get_mut(&id)) else {
            return;
        };
        let until_ns = envelope.until_ns.unwrap_or(u64::MAX);
        work.phase = ActivationPhase::WaitsForApproval {
            question: entry.leaf,
            until_ns,
        };
        // The attempt has made progress since its host stopped.
        work.resumed = 0;
        work.earlier.push(entry.index);
        self.asking.insert(work.id);
        self.due.push(Reverse((until_ns, work.index, work.id)));
        let id = work.id;
        self.check_cancelled(&id);
    }

    pub(super) fn waits_for_tasks(&mut self, entry: &Entry) {
        let envelope = &entry.envelope;
        let Some(work) = envelope.activation.and_then(|id| self.works.get_mut(&id)) else {
            return;
        };
        let until_ns = envelope.until_ns.unwrap_or(u64::MAX);
        work.phase = ActivationPhase::WaitsForTasks { until_ns };
        // The attempt has made progress since its host stopped.
        work.resumed = 0;
        work.earlier.push(entry.index);
        if envelope.until_ns.is_some() {
            self.due.push(Reverse((until_ns, work.index, work.id)));
        }
        work.lacks_budget = envelope.rule.is_some();
        let id = work.id;
        self.check_cancelled(&id);
        if envelope.rule.is_some() {
            self.asking.insert(id);
            return;
        }
        let body = entry.body.as_deref().and_then(WaitBody::decode);
        let body = body.unwrap_or_default();
        if self
            .tasks
            .with(|tasks| tasks.wait(id, body.tasks, body.need))
        {
            self.tasks_have_ended(&id);
        }
    }

    /// Lets an attempt continue whose tasks have ended.
    pub(super) fn tasks_have_ended(&mut self, id: &ActivationId) {
        let is_waiting =
            |work: &&OpenActivation| matches!(work.phase, ActivationPhase::WaitsForTasks { .. });
        if let Some(work) = self.works.get(id).filter(is_waiting).cloned() {
            self.continue_now(work);
        }
    }

    /// Ends an activation of a task, or a task whose first event has no subscribers.
    pub(super) fn close_task(&mut self, task: Option<EventKey>, position: u64, has_failed: bool) {
        let close = |task| {
            self.tasks
                .with(|tasks| tasks.close(&task, position, has_failed))
        };
        if let Some(owner) = task.and_then(close) {
            self.tasks_have_ended(&owner);
        }
    }

    pub(super) fn answered(&mut self, entry: &Entry) {
        let envelope = &entry.envelope;
        let status = envelope.status.and_then(AnswerStatus::from_number);
        if let Some(work) = envelope.activation.and_then(|id| self.works.get_mut(&id))
            && let ActivationPhase::WaitsForApproval { question, .. } = work.phase
        {
            let is_final = status != Some(AnswerStatus::Counted);
            let mut work = work.clone();
            if Some(question) == envelope.cause && is_final && !self.must_end(&work) {
                work.earlier.push(entry.index);
                self.continue_now(work);
            }
            return;
        }
        let asking = |work: &&mut OpenActivation| matches!(work.phase, ActivationPhase::WaitsForDecision { about } if Some(about) == envelope.cause);
        let Some(work) = envelope
            .activation
            .and_then(|id| self.works.get_mut(&id))
            .filter(asking)
        else {
            return;
        };
        // A cancellation that was recorded first closes the activation. A later answer has no
        // effect.
        let mut work = work.clone();
        if self.must_end(&work) {
            return;
        }
        if status == Some(AnswerStatus::GiveUp) {
            self.works.remove(&work.id);
            self.finish(&work, entry.index, true);
            return;
        }
        work.next_attempt();
        work.earlier.push(entry.index);
        self.continue_now(work);
    }

    pub(super) fn ended(&mut self, entry: &Entry) {
        let envelope = &entry.envelope;
        let agent = envelope.agent.as_deref();
        if let Some(agent) = agent.and_then(|name| self.agents.get_mut(name)) {
            agent.recent.add(entry);
        }
        self.count_cost(entry);
        let work = envelope.activation.and_then(|id| self.works.remove(&id));
        let next_step = envelope
            .next_step
            .and_then(NextStep::from_number)
            .unwrap_or(NextStep::Finished);
        match (work, next_step) {
            (Some(mut work), NextStep::Retry) => {
                // The `rule` of an end marks it for later attempts. They read any other end only together with its calls.
                let is_needed = envelope.rule.is_some();
                work.calls.extend((!is_needed).then_some(entry.index));
                work.next_attempt();
                work.earlier.extend(is_needed.then_some(entry.index));
                work.is_undoing |= undoing::is_marked(entry);
                self.retry_at(work, envelope.not_before_ns.unwrap_or_default());
            }
            // In a cancelled flow, the operator is not asked about unknown outcomes.
            (Some(mut work), NextStep::AskOperator) if self.must_end(&work) => {
                work.next_attempt();
                self.sweep = true;
                self.continue_now(work);
            }
            (Some(mut work), NextStep::AskOperator) => {
                work.phase = ActivationPhase::WaitsForDecision {
                    about: envelope.earlier.unwrap_or_default(),
                };
                self.asking.insert(work.id);
                self.works.insert(work);
            }
            (Some(work), _) => {
                let has_failed = envelope.status != Some(EndStatus::Done.number());
                self.finish(&work, entry.index, has_failed);
            }
            (None, _) => self.settle(envelope.flow),
        }
    }

    /// Ends an activation for good. The record at `position` tells how.
    pub(super) fn finish(&mut self, work: &OpenActivation, position: u64, has_failed: bool) {
        let agent = self.agents.get_mut(&work.agent);
        if agent.is_some_and(|agent| agent.leave_line(work, &mut self.works)) {
            self.mark_busy(&work.agent);
        }
        self.end_turn(work, position, has_failed);
        self.asking.remove(&work.id);
        self.spending
            .with(|spending| spending.end_activation(work.flow, work.id));
        self.sweep |= self.tasks.with(|tasks| tasks.end_owner(&work.id));
        self.close_task(work.task, position, has_failed);
        self.settle(Some(work.flow));
    }
}
