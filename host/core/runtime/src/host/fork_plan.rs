//! Finds the attempts that a fork continues: the chosen one, and the workflows that have waited for it.
//!
//! Such a workflow is forked too, at the call in which it has waited for the task of the chosen attempt.

use crate::activation::task_calls::known;
use crate::activation::undoing;
use crate::attempt_record::{AttemptRecord, attempts_of};
use crate::query::{self, CallView, FlowRecord};
use manes_engine::shared::inherited_tasks::key_in_fork;
use manes_files::WorkspaceError;
use manes_files::history::{CallId, FlowHistory};
use manes_format::ids::{ActivationId, EventKey};
use manes_format::record::EndStatus;
use manes_ledger::records::Records;
use manes_policy::classifier::MODELS;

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
    /// True if the chosen call gets an answer, and is not made again.
    has_answer: bool,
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
    /// there, has not made it, but can get an answer for it. An attempt that has undone a workflow counts only if it has not
    /// reached its end, because its fork would undo the steps again.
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
            let is_unfinished = matches!(
                attempt.status(),
                None | Some(EndStatus::Unknown | EndStatus::Cancelled)
            );
            attempt.start.envelope.activation == Some(activation)
                && (is_unfinished || !undoing::is_marked(&attempt.start))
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
            has_answer,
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
                let mut tasks = known(&attempt.calls).into_iter();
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

    /// The points of the fork, the outermost first.
    pub fn points(&self) -> impl Iterator<Item = &ForkPoint<'a>> {
        self.workflows.iter().chain([&self.chosen])
    }

    /// The attempts of the original flow whose work the fork may do again, each with its first such call.
    #[must_use]
    pub fn repeated(&self) -> Vec<(&'a AttemptRecord, u64)> {
        let (mut repeated, mut again) = (Vec::new(), Vec::new());
        for (depth, point) in self.points().enumerate() {
            let ForkPoint { attempt, call, .. } = *point;
            let from = call + u64::from(self.has_answer && point.task.is_none());
            repeated.push((attempt, from));
            for (id, task) in known(&attempt.calls) {
                if task.started >= from || (task.is_unfinished(call) && Some(id) != point.task) {
                    again.extend(keys(attempt, id));
                }
            }
            // Within the task of a workflow, agents handle the events of the attempt again.
            let task = |attempt: &AttemptRecord| {
                attempt.event.as_ref().and_then(|event| event.envelope.task)
            };
            let emitted = attempt.emitted.first().filter(|_| depth > 0);
            for later in &self.flow.attempts {
                if task(later) == task(attempt)
                    && emitted.is_some_and(|event| event.index < later.start.index)
                {
                    repeated.push((later, 1));
                    again.extend(later.tasks.iter().filter_map(|first| first.envelope.event));
                }
            }
        }
        let whole = attempts_of(&self.flow.attempts, &again);
        repeated.extend(whole.into_iter().map(|attempt| (attempt, 1)));
        repeated
    }

    /// The workspaces whose files do not fit what the fork does again, because steps of a workflow have changed them at the same time.
    ///
    /// # Errors
    /// The files were erased, or the ledger cannot be read.
    pub fn mixed_workspaces(&self, records: &impl Records) -> Result<Vec<String>, WorkspaceError> {
        let (start, mut mixed) = (&self.chosen.attempt.start.envelope, Vec::new());
        let (Some(flow), Some(activation), Some(attempt), false) = (
            start.flow,
            start.activation,
            start.attempt,
            self.workflows.is_empty(),
        ) else {
            return Ok(mixed);
        };
        let (history, repeated) = (FlowHistory::read(records, flow)?, self.repeated());
        let is_repeated = |call: CallId| {
            repeated.iter().any(|(attempt, from)| {
                attempt.start.envelope.activation == Some(call.activation) && call.number >= *from
            })
        };
        for name in history.names()? {
            let last = history.before(
                &name,
                CallId {
                    activation,
                    attempt,
                    number: self.chosen.call,
                },
            )?;
            if history.writes(&name).any(|(step, call)| {
                call.activation != activation && (Some(step) <= last) == is_repeated(call)
            }) {
                mixed.push(name);
            }
        }
        Ok(mixed)
    }

    /// The writes of the original flow that the fork may make again.
    #[must_use]
    pub fn repeated_writes(&self) -> Vec<CallView> {
        let flow = self.chosen.attempt.start.envelope.flow.unwrap_or_default();
        let views = query::view(flow, self.flow).activations;
        let mut writes = Vec::new();
        for (attempt, from) in self.repeated() {
            let is_write = |call: &&CallView| {
                call.parent.is_none()
                    && call.call >= from
                    && call.effect == "write"
                    && !call.denied
                    && !call.function.starts_with(MODELS)
            };
            let view = views
                .iter()
                .filter(|view| view.record == attempt.start.index);
            writes.extend(view.flat_map(|view| &view.calls).filter(is_write).cloned());
        }
        writes
    }

    /// The effects of the fork that the writes of [`Self::repeated`] do not show.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for &ForkPoint { attempt, task, .. } in self.points() {
            let name = attempt.agent();
            let can_undo = attempt
                .workflow()
                .is_some_and(|workflow| workflow.can_undo());
            let has_undone = |later: &AttemptRecord| {
                later.start.envelope.activation == attempt.start.envelope.activation
                    && later.start.index > attempt.start.index
                    && undoing::is_marked(&later.start)
            };
            let has_failed =
                task.is_some() && can_undo && attempt.status() == Some(EndStatus::Rejected);
            if has_failed || self.flow.attempts.iter().any(has_undone) {
                warnings.push(format!(
                    "the workflow {name} may have undone its steps, and the fork does not restore them"
                ));
            }
            if task.is_some() && attempt.end.is_none() {
                warnings.push(format!(
                    "the workflow {name} has not ended, so both flows may do its later steps"
                ));
            }
        }
        warnings
    }
}
