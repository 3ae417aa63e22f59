//! Finds the attempts that a fork continues: the chosen one, and the workflows that have waited for it.
//!
//! Such a workflow is forked too, at the call in which it has waited for the task of the chosen attempt.

use crate::attempt_record::{AttemptRecord, attempts_of};
use crate::query::FlowRecord;
use crate::task_calls::known;
use crate::undoing;
use manes_engine::inherited_tasks::key_in_fork;
use manes_format::ids::{ActivationId, EventKey};

/// An attempt, and the call from which it continues.
#[derive(Debug, Clone, Copy)]
pub struct ForkPoint<'a> {
    pub attempt: &'a AttemptRecord,
    pub call: u64,
    /// The id of the task in which the next point lies. `None` for the chosen attempt.
    pub task: Option<EventKey>,
}

/// What a fork continues.
#[derive(Debug)]
pub struct ForkPlan<'a> {
    flow: &'a FlowRecord,
    pub chosen: ForkPoint<'a>,
    /// The workflows around the chosen attempt, the outermost first.
    pub workflows: Vec<ForkPoint<'a>>,
}

/// The keys that the task with this id can have in the flow of an attempt, which may be a fork itself.
fn keys(attempt: &AttemptRecord, id: EventKey) -> [EventKey; 2] {
    [
        id,
        key_in_fork(&attempt.start.envelope.activation.unwrap_or_default(), &id),
    ]
}

impl<'a> ForkPlan<'a> {
    /// Plans the fork of the last attempt of `activation` that has made the call. An attempt that waits in a call, or was cancelled
    /// there, has not made it, but can get an answer for it.
    #[must_use]
    pub fn new(
        flow: &'a FlowRecord,
        activation: ActivationId,
        call: u64,
        has_answer: bool,
    ) -> Option<Self> {
        let has_call = |attempt: &&AttemptRecord| {
            let mut own = attempt
                .calls
                .iter()
                .filter(|entry| entry.envelope.parent.is_none());
            attempt.start.envelope.activation == Some(activation)
                && (own.any(|entry| entry.envelope.call >= Some(call))
                    || (has_answer && attempt.parked.is_some_and(|parked| parked.call == call)))
        };
        let attempt = flow.attempts.iter().rfind(has_call).filter(|_| call > 0)?;
        Some(Self {
            flow,
            chosen: ForkPoint {
                attempt,
                call,
                task: None,
            },
            workflows: Vec::new(),
        })
    }

    /// Lets the workflows around the chosen attempt continue too.
    #[must_use]
    pub fn with_workflows(mut self) -> Self {
        while let Some(outer) =
            self.waiting_for(self.workflows.first().unwrap_or(&self.chosen).attempt)
        {
            self.workflows.insert(0, outer);
        }
        self
    }

    /// The workflow that has waited for the task of an attempt.
    fn waiting_for(&self, inner: &AttemptRecord) -> Option<ForkPoint<'a>> {
        let key = inner.event.as_ref()?.envelope.task?;
        let first = self
            .flow
            .events
            .iter()
            .find(|event| event.envelope.event == Some(key))?;
        let owner = first.envelope.activation?;
        let is_of_owner = |attempt: &&AttemptRecord| {
            attempt.start.envelope.activation == Some(owner)
                && attempt.workflow().is_some()
                && !undoing::is_marked(&attempt.start)
        };
        self.flow
            .attempts
            .iter()
            .rev()
            .filter(is_of_owner)
            .find_map(|attempt| {
                let mut tasks = known(attempt).into_iter();
                let (id, task) = tasks.find(|(id, _)| keys(attempt, *id).contains(&key))?;
                let parked = attempt
                    .parked
                    .filter(|parked| !parked.is_question && parked.call > task.started);
                let call = task.ended.map(|(call, _)| call).or(task.awaited);
                Some(ForkPoint {
                    attempt,
                    call: call.or(parked.map(|parked| parked.call))?,
                    task: Some(id),
                })
            })
    }

    /// The attempts of the original flow whose work the workflows may do again, each with its first such call.
    #[must_use]
    pub fn repeated(&self) -> Vec<(&'a AttemptRecord, u64)> {
        let mut repeated = Vec::new();
        let inner = self.workflows.iter().skip(1).chain([&self.chosen]);
        for (point, inner) in self.workflows.iter().zip(inner) {
            let mut again = Vec::new();
            for (id, task) in known(point.attempt) {
                if task.started >= point.call
                    || (task.is_unfinished(point.call) && Some(id) != point.task)
                {
                    again.extend(keys(point.attempt, id));
                }
            }
            let task = |attempt: &AttemptRecord| {
                attempt.event.as_ref().and_then(|event| event.envelope.task)
            };
            // The events of the inner attempt are handled again, and they belong to its task.
            let follows = |attempt: &&AttemptRecord| {
                task(attempt) == task(inner.attempt)
                    && inner
                        .attempt
                        .emitted
                        .first()
                        .is_some_and(|event| event.index < attempt.start.index)
            };
            let following: Vec<_> = self.flow.attempts.iter().filter(follows).collect();
            again.extend(
                following
                    .iter()
                    .flat_map(|attempt| &attempt.tasks)
                    .filter_map(|first| first.envelope.event),
            );
            repeated.push((point.attempt, point.call));
            let whole = following
                .into_iter()
                .chain(attempts_of(&self.flow.attempts, &again));
            repeated.extend(whole.map(|attempt| (attempt, 1)));
        }
        repeated
    }
}
