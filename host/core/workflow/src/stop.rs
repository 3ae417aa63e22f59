//! Stops a run at the point where the host has ended an earlier attempt, so that its steps can be undone.
//!
//! The run makes the same calls as that attempt, and the host answers them from the records. So the run learns what it has to
//! undo, and nothing is done twice.

use crate::note::StepNote;
use crate::performer::{Change, Performer, TaskEvent};
use crate::recipient::Peer;
use crate::step::Workflow;
use crate::take::Outcome;
use serde_json::Value as Json;

/// A performer that counts its calls, and refuses everything after the stop, except for undoing.
pub(crate) struct Stopping<'p, P> {
    performer: &'p mut P,
    workflow: &'p Workflow,
    calls: usize,
    /// True once the run has looked at its tasks after the stop.
    has_looked: bool,
    pub(crate) is_undoing: bool,
    /// What became of the undone steps, including those of plans.
    pub(crate) undone: String,
    /// True once something could not be undone.
    pub(crate) has_left_effects: bool,
}

impl<'p, P> Stopping<'p, P> {
    pub(crate) const fn new(performer: &'p mut P, workflow: &'p Workflow) -> Self {
        Self {
            performer,
            workflow,
            calls: 0,
            has_looked: false,
            is_undoing: false,
            undone: String::new(),
            has_left_effects: false,
        }
    }

    /// False while a fork repeats the calls of its original flow.
    pub(crate) fn made_last_call(&self) -> bool {
        Some(self.calls) > self.workflow.inherited
    }

    /// True if a stopped run has not reached the last effect of the earlier attempt.
    pub(crate) fn is_behind(&self) -> bool {
        self.workflow
            .stop
            .as_ref()
            .is_some_and(|stop| self.calls < stop.after)
    }

    fn is_stopped(&self) -> bool {
        let stop = self.workflow.stop.as_ref();
        stop.is_some_and(|stop| self.calls >= stop.after) && !self.is_undoing
    }

    /// The performer, for so many calls that count for the stop.
    fn spend(&mut self, calls: usize) -> Result<&mut P, String> {
        if self.is_stopped() {
            return Err("the workflow was stopped".to_owned());
        }
        self.calls += calls;
        Ok(self.performer)
    }
}

impl<P: Performer> Performer for Stopping<'_, P> {
    fn start(&mut self, events: &[TaskEvent<'_>]) -> Result<Vec<String>, String> {
        self.spend(1)?.start(events)
    }

    fn call(&mut self, tool: &str, input: &Json) -> Result<Json, String> {
        self.spend(1)?.call(tool, input)
    }

    fn wait(
        &mut self,
        tasks: &[String],
        need: usize,
        within_ms: Option<u64>,
    ) -> Result<Vec<Outcome>, String> {
        // The tasks may have ended since the last effect. A `need` of 0 returns their outcomes at once.
        if self.is_stopped() && !std::mem::replace(&mut self.has_looked, true) {
            return self.performer.wait(tasks, 0, None);
        }
        self.spend(0)?.wait(tasks, need, within_ms)
    }

    fn prove(&mut self, tasks: &[String]) -> Result<(), String> {
        self.spend(0)?.prove(tasks)
    }

    fn peers(&mut self, topic: &str) -> Result<Vec<Peer>, String> {
        self.spend(0)?.peers(topic)
    }

    fn flow_number(&mut self) -> u64 {
        self.performer.flow_number()
    }

    fn cancel(&mut self, tasks: &[String]) {
        self.performer.cancel(tasks);
    }

    fn ask(&mut self, people: &str, input: &Json) -> Result<String, String> {
        self.spend(1)?.ask(people, input)
    }

    fn changes(&mut self, task: &str) -> Option<Change> {
        self.performer.changes(task)
    }

    fn changed_input(&mut self) -> Option<Change> {
        self.performer.changed_input()
    }

    fn lost_answer(&mut self) -> Option<String> {
        self.performer.lost_answer()
    }

    fn pass_on(&mut self, change: Change) {
        self.performer.pass_on(change);
    }

    fn is_checked(&self) -> bool {
        self.performer.is_checked()
    }

    fn takes_single_value(&mut self, tool: &str) -> bool {
        self.performer.takes_single_value(tool)
    }

    fn note(&mut self, note: &StepNote<'_>) {
        self.performer.note(note);
    }

    fn warn(&mut self, text: &str) {
        self.performer.warn(text);
    }

    fn now_ms(&mut self) -> u64 {
        self.performer.now_ms()
    }
}
