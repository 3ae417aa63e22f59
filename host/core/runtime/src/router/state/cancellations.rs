//! Decides which work a cancellation ends, and which workflows then undo their steps.
//!
//! A cancelled flow stays open while it is undone. Only the undoing attempts and their tasks go on.

use super::RouterState;
use crate::activation::open_activations::{ActivationPhase, OpenActivation};
use manes_engine::journal::{LEFT, UNDO};
use manes_format::ids::{ActivationId, EventKey, FlowId};
use manes_ledger::Entry;
use serde::{Deserialize, Serialize};

/// What becomes of the steps of a cancelled flow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Cancellation {
    Undoes,
    /// Its record has no `rule`, like all those of version 0.6 and earlier.
    Keeps,
}

/// What a host has to know about an open flow before it records a cancellation.
#[derive(Debug, Clone, Copy)]
pub struct FlowStanding {
    pub is_cancelled: bool,
    /// True if one of its open workflows can have something to undo.
    pub can_undo: bool,
    /// True if a closed connection must not cancel it.
    pub outlives_client: bool,
}

impl RouterState {
    pub(super) fn cancelled(&mut self, entry: &Entry) {
        let envelope = &entry.envelope;
        if let Some(task) = envelope.task {
            self.tasks.with(|tasks| tasks.cancel(&task));
            self.sweep = true;
            return;
        }
        let Some(flow) = envelope.flow.filter(|flow| self.flows.has_work(flow)) else {
            return;
        };
        match envelope.rule.as_deref() {
            // The place of the record decides, so no write or question can come between a check and the cancellation.
            Some(LEFT) if self.cancelled.contains_key(&flow) || self.outlives_client(&flow) => {
                return;
            }
            Some(LEFT | UNDO) => {
                self.cancelled.entry(flow).or_insert(Cancellation::Undoes);
            }
            _ => {
                self.cancelled.insert(flow, Cancellation::Keeps);
            }
        }
        // All questions of the flow close. An undoing that has asked one begins again.
        for id in &self.asking {
            if let Some(work) = self.works.get_mut(id)
                && work.flow == flow
                && work.phase.waits_for_people()
            {
                work.is_undoing = false;
            }
        }
        self.sweep = true;
    }

    /// True if a workflow has written in the flow, or if the flow has an open question. Every host gets the same answer from the same records.
    #[must_use]
    pub fn outlives_client(&self, flow: &FlowId) -> bool {
        let mut asking = self.asking.iter().filter_map(|id| self.asking(id));
        self.flows.has_writing_workflow(flow) || asking.any(|(work, _)| work.flow == *flow)
    }

    /// True if the end of a streaming server's activation abandons nothing halfway: its response has begun, or it has neither
    /// written nor asked.
    #[must_use]
    pub fn only_streams(&self, work: &OpenActivation) -> bool {
        self.flows.has_streamed(&work.flow)
            || (!self.flows.has_written(&work.flow) && work.earlier.is_empty())
    }

    /// `None` if the flow is not open.
    pub fn standing(&mut self, flow: &FlowId) -> Option<FlowStanding> {
        if !self.is_open(flow) {
            return None;
        }
        // A turn also waits for people behind the question of an earlier one.
        let outlives_client = self.outlives_client(flow) || self.waits_for_people(flow);
        let mut works = self.works.iter();
        Some(FlowStanding {
            is_cancelled: self.cancelled.contains_key(flow),
            can_undo: works.any(|work| work.flow == *flow && self.can_undo(work)),
            outlives_client,
        })
    }

    fn can_undo(&self, work: &OpenActivation) -> bool {
        let agent = self.agents.get(&work.agent);
        work.can_undo || agent.is_some_and(|agent| agent.can_undo)
    }

    fn is_being_undone(&self, flow: &FlowId) -> bool {
        self.cancelled.get(flow) == Some(&Cancellation::Undoes)
    }

    fn is_undoing_task(&self, task: Option<EventKey>) -> bool {
        task.is_some_and(|task| self.tasks.with(|tasks| tasks.is_undoing(&task)))
    }

    /// True if the flow or the task was cancelled and has not ended yet. Nothing new may start in it.
    pub(super) fn is_cancelled(&self, flow: &FlowId, task: Option<EventKey>) -> bool {
        let is_flow_cancelled = match self.cancelled.get(flow) {
            None => false,
            Some(Cancellation::Keeps) => true,
            Some(Cancellation::Undoes) => !self.is_undoing_task(task),
        };
        let is_cancelled = |task| self.tasks.with(|tasks| tasks.is_cancelled(&task));
        is_flow_cancelled || task.is_some_and(is_cancelled)
    }

    /// True if a cancellation ends the activation's attempt, and keeps it from making another ordinary one.
    #[must_use]
    pub fn must_end(&self, work: &OpenActivation) -> bool {
        self.is_cancelled(&work.flow, work.task)
            && !(work.is_undoing && self.is_being_undone(&work.flow))
    }

    /// True if an activation that [must end](Self::must_end) is a workflow that has to undo what it has done.
    #[must_use]
    pub fn must_undo(&self, work: &OpenActivation) -> bool {
        self.is_being_undone(&work.flow) && self.can_undo(work) && !self.is_undoing_task(work.task)
    }

    /// Lets a new task go on in a cancelled flow if it undoes a step, or belongs to a task that does.
    pub(super) fn spare_if_undoing(&self, flow: &FlowId, task: &EventKey, owner: &ActivationId) {
        let undoes = |owner: &OpenActivation| owner.is_undoing || self.is_undoing_task(owner.task);
        if self.is_being_undone(flow) && self.works.get(owner).is_some_and(undoes) {
            self.tasks.with(|tasks| tasks.mark_undoing(task));
        }
    }

    /// Queues the next attempt of an activation. In a cancelled flow, an undoing first waits for its tasks, so inner workflows come first.
    pub(super) fn retry_at(&mut self, mut work: OpenActivation, until_ns: u64) {
        self.sweep |= self.must_end(&work);
        let waits = work.is_undoing
            && self.is_being_undone(&work.flow)
            && !self.tasks.with(|tasks| tasks.wait_for_all(work.id));
        if waits {
            work.phase = ActivationPhase::WaitsForTasks { until_ns: u64::MAX };
            self.works.insert(work);
        } else {
            self.wait_until(work, until_ns);
        }
    }
}
