//! The functions that a workflow needs from its host.

use crate::note::StepNote;
use crate::recipient::Peer;
use crate::take::Outcome;
use serde_json::Value as Json;

/// The first event of a task.
#[derive(Debug, Clone, PartialEq)]
pub struct TaskEvent<'a> {
    /// Its topic.
    pub topic: &'a str,
    /// The only agent that handles it. Without it, all subscribers do.
    pub to: Option<&'a str>,
    /// Its data.
    pub data: Json,
    /// True if an earlier step has checked or approved this data, so that a workflow must not act on a change of it.
    pub is_checked: bool,
}

/// How people have changed the input of a part, inside another workflow or at the question of a rule.
#[derive(Debug, Clone, PartialEq)]
pub struct Change {
    /// The new values.
    pub values: Json,
    /// True if nothing was done yet, because the workflow has to check the new values first.
    pub is_returned: bool,
}

/// Performs the parts of steps.
pub trait Performer {
    /// Emits events as tasks, and returns their ids.
    ///
    /// # Errors
    /// The events cannot be emitted.
    fn start(&mut self, events: &[TaskEvent<'_>]) -> Result<Vec<String>, String>;

    /// The agents that subscribe to a topic, in the order of their names.
    ///
    /// # Errors
    /// The workflow may not emit events on this topic.
    fn peers(&mut self, topic: &str) -> Result<Vec<Peer>, String>;

    /// A number that is equal for all flows of a thread, and different for most others.
    fn flow_number(&mut self) -> u64;

    /// Waits until `need` tasks have ended, at most until `within_ms` after the start of the last one.
    ///
    /// # Errors
    /// The tasks are unknown.
    fn wait(
        &mut self,
        tasks: &[String],
        need: usize,
        within_ms: Option<u64>,
    ) -> Result<Vec<Outcome>, String>;

    /// Cancels tasks.
    fn cancel(&mut self, tasks: &[String]);

    /// Calls a tool, and waits for its answer.
    ///
    /// # Errors
    /// The tool fails, or the call is refused.
    fn call(&mut self, tool: &str, input: &Json) -> Result<Json, String>;

    /// Runs ended tasks again from their records.
    ///
    /// # Errors
    /// An attempt does something else than before, or the tasks cannot run again.
    fn prove(&mut self, tasks: &[String]) -> Result<(), String>;

    /// Starts a task that asks people, and whose outcome is that of [`Performer::call`].
    ///
    /// # Errors
    /// The task cannot start.
    fn ask(&mut self, people: &str, input: &Json) -> Result<String, String>;

    /// The changes that people have made to the input of an ended task, inside another workflow.
    fn changes(&mut self, task: &str) -> Option<Change>;

    /// The input of the last call, if a person has changed it at the question of a rule.
    fn changed_input(&mut self) -> Option<Change>;

    /// Why the answer of the last call is not whole, if that call has taken effect nevertheless.
    fn lost_answer(&mut self) -> Option<String> {
        None
    }

    /// Tells the workflow that has started this one how people have changed the event.
    fn pass_on(&mut self, change: Change);

    /// True if that workflow has checked the event, see [`TaskEvent::is_checked`].
    fn is_checked(&self) -> bool;

    /// False if a tool has arguments, and none of them is `input`, under which it would get a single value.
    fn takes_single_value(&mut self, tool: &str) -> bool;

    /// Records what became of a step.
    fn note(&mut self, note: &StepNote<'_>);

    /// Adds a warning to the flow.
    fn warn(&mut self, text: &str);

    /// The time in milliseconds.
    fn now_ms(&mut self) -> u64;
}
