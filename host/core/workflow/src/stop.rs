//! Stops a run at the point where the host has ended an earlier attempt, so that its steps can be undone.
//!
//! The run makes the same calls as that attempt, and the host answers them from the records. So the run learns what it has to
//! undo, and nothing is done twice.

use crate::performer::{Performer, TaskEvent};
use crate::recipient::Peer;
use crate::step::Workflow;
use crate::take::Outcome;
use serde_json::Value as Json;

/// A performer that counts its calls, and refuses everything after the stop, except for undoing.
pub(crate) struct Stopping<'p, P> {
    performer: &'p mut P,
    workflow: &'p Workflow,
    calls: usize,
    pub(crate) is_undoing: bool,
    /// What became of the undone steps, including those of plans.
    pub(crate) undone: String,
}

impl<'p, P> Stopping<'p, P> {
    pub(crate) const fn new(performer: &'p mut P, workflow: &'p Workflow) -> Self {
        Self {
            performer,
            workflow,
            calls: 0,
            is_undoing: false,
            undone: String::new(),
        }
    }

    /// False while a fork repeats the calls of its original flow.
    pub(crate) fn made_last_call(&self) -> bool {
        Some(self.calls) > self.workflow.inherited
    }

    /// The performer, for so many calls that count for the stop.
    fn spend(&mut self, calls: usize) -> Result<&mut P, String> {
        let stop = self.workflow.stop.as_ref();
        if stop.is_some_and(|stop| self.calls >= stop.after) && !self.is_undoing {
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

    fn changes(&mut self, task: &str) -> Option<Json> {
        self.performer.changes(task)
    }

    fn changed_input(&mut self) -> Option<Json> {
        self.performer.changed_input()
    }

    fn lost_answer(&mut self) -> Option<String> {
        self.performer.lost_answer()
    }

    fn pass_on(&mut self, changes: Json) {
        self.performer.pass_on(changes);
    }

    fn warn(&mut self, text: &str) {
        self.performer.warn(text);
    }

    fn now_ms(&mut self) -> u64 {
        self.performer.now_ms()
    }
}
