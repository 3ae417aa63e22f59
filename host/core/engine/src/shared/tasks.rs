//! The open tasks of agents. A task is an event that an agent has submitted, with everything that follows from it.
//!
//! The router derives this state from the ledger alone, and attempts read it. So every host finds the same outcomes.
//!
//! The router counts the open activations of each task as it counts those of a flow. At zero the task has ended.
//! Its results are the events that no agent subscribes to, so they need no line in the manifest. The outcomes are
//! a function of the ledger up to the record that ended the last needed task. Only a deadline depends on the
//! clock.

use manes_format::ids::{ActivationId, EventKey};
use parking_lot::Mutex;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::HashMap;
use std::sync::Arc;

/// One task.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Task {
    /// The activation that has started it.
    owner: ActivationId,
    started_ns: u64,
    /// True if its first event is in the ledger.
    is_recorded: bool,
    /// Number of activations that are queued, waiting or running in this task.
    open: u64,
    /// Positions of the results.
    results: Vec<u64>,
    /// Position of the first record that says why the task has failed.
    failure: Option<u64>,
    /// Position of the record that ended the task.
    end: Option<u64>,
    is_cancelled: bool,
    /// True if it undoes a step after the cancellation of its flow.
    is_undoing: bool,
    /// True while the attempt of the owner waits for it without an instance.
    is_awaited: bool,
}

/// The condition under which a waiting attempt continues.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskWait {
    /// The tasks, by their first events.
    pub tasks: Vec<EventKey>,
    /// The number of them that have to end.
    pub need: usize,
    /// The time since the start of the last of these tasks after which the attempt continues anyway, in nanoseconds.
    pub within_ns: Option<u64>,
}

/// The outcome of a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TaskOutcome {
    /// It has ended, with the results at these positions.
    Done(Vec<u64>),
    /// The record at this position says why it has failed.
    Failed(u64),
    /// It has not ended.
    Open,
}

/// An attempt that waits without an instance.
#[derive(Debug, Serialize, Deserialize)]
struct Waiting {
    tasks: Vec<EventKey>,
    /// The number of tasks that still have to end.
    missing: usize,
}

/// The tasks of all activations that have not ended.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Tasks {
    by_event: HashMap<EventKey, Task>,
    by_owner: HashMap<ActivationId, Vec<EventKey>>,
    /// The activations whose attempt waits without an instance.
    waits: HashMap<ActivationId, Waiting>,
}

impl Tasks {
    /// Adds a task that an attempt is about to record. The attempt can wait for it before the router reads its event.
    pub fn announce(&mut self, event: EventKey, owner: ActivationId, started_ns: u64) {
        if self.by_event.contains_key(&event) {
            return;
        }
        let task = Task {
            owner,
            started_ns,
            is_recorded: false,
            open: 0,
            results: Vec::new(),
            failure: None,
            end: None,
            is_cancelled: false,
            is_undoing: false,
            is_awaited: false,
        };
        self.by_event.insert(event, task);
        self.by_owner.entry(owner).or_default().push(event);
    }

    /// Adds a task whose first event is in the ledger.
    pub fn start(&mut self, event: EventKey, owner: ActivationId, started_ns: u64) {
        self.announce(event, owner, started_ns);
        if let Some(task) = self.by_event.get_mut(&event) {
            task.is_recorded = true;
        }
    }

    /// Adds activations that have to handle an event of a task.
    pub fn open(&mut self, task: &EventKey, activations: u64) {
        if let Some(task) = self.by_event.get_mut(task) {
            task.open += activations;
        }
    }

    /// Adds the result at a position of the ledger.
    pub fn add_result(&mut self, task: &EventKey, position: u64) {
        if let Some(task) = self
            .by_event
            .get_mut(task)
            .filter(|task| task.end.is_none())
        {
            task.results.push(position);
        }
    }

    /// Notes that the task has failed, although other activations continue. The record at `position` tells why.
    pub fn fail(&mut self, task: &EventKey, position: u64) {
        if let Some(task) = self.by_event.get_mut(task) {
            task.failure.get_or_insert(position);
        }
    }

    /// Ends an activation in a task, or a task whose first event has no subscribers. The record at `position` tells why.
    /// Returns the owner of the task if its attempt has to continue now.
    pub fn close(
        &mut self,
        event: &EventKey,
        position: u64,
        has_failed: bool,
    ) -> Option<ActivationId> {
        let task = self.by_event.get_mut(event)?;
        task.open = task.open.saturating_sub(1);
        if has_failed {
            task.failure.get_or_insert(position);
        }
        if task.open > 0 || task.end.is_some() {
            return None;
        }
        task.end = Some(position);
        let owner = task.owner;
        if task.is_cancelled && !self.by_owner.contains_key(&owner) {
            self.by_event.remove(event);
            return None;
        }
        let is_awaited = task.is_awaited;
        let waiting = self.waits.get_mut(&owner).filter(|_| is_awaited)?;
        waiting.missing = waiting.missing.saturating_sub(1);
        (waiting.missing == 0).then_some(owner)
    }

    /// Notes that an attempt waits without an instance. Returns true if it has to continue at once.
    pub fn wait(&mut self, owner: ActivationId, tasks: Vec<EventKey>, need: usize) -> bool {
        let mut missing = need.min(tasks.len());
        for event in &tasks {
            if let Some(task) = self.by_event.get_mut(event) {
                task.is_awaited = true;
                missing = missing.saturating_sub(usize::from(task.end.is_some()));
            }
        }
        self.waits.insert(owner, Waiting { tasks, missing });
        missing == 0
    }

    /// Notes that the attempt of an activation continues.
    pub fn resume(&mut self, owner: &ActivationId) {
        let Some(waiting) = self.waits.remove(owner) else {
            return;
        };
        for event in &waiting.tasks {
            if let Some(task) = self.by_event.get_mut(event) {
                task.is_awaited = false;
            }
        }
    }

    /// The activations whose attempt waits without an instance.
    pub fn waiting(&self) -> impl Iterator<Item = &ActivationId> {
        self.waits.keys()
    }

    /// Cancels one task.
    pub fn cancel(&mut self, event: &EventKey) {
        if let Some(task) = self
            .by_event
            .get_mut(event)
            .filter(|task| task.end.is_none())
        {
            task.is_cancelled = true;
        }
    }

    /// Ends an activation that may have tasks. Its open tasks are cancelled. Returns true if there are any.
    pub fn end_owner(&mut self, owner: &ActivationId) -> bool {
        self.resume(owner);
        let mut are_open = false;
        for event in self.by_owner.remove(owner).unwrap_or_default() {
            match self.by_event.get_mut(&event) {
                Some(task) if task.end.is_none() => {
                    task.is_cancelled = true;
                    are_open = true;
                }
                _ => drop(self.by_event.remove(&event)),
            }
        }
        are_open
    }

    /// True if the task is cancelled and has open activations.
    #[must_use]
    pub fn is_cancelled(&self, event: &EventKey) -> bool {
        self.by_event
            .get(event)
            .is_some_and(|task| task.is_cancelled)
    }

    /// Notes that a task undoes a step after the cancellation of its flow.
    pub fn mark_undoing(&mut self, event: &EventKey) {
        if let Some(task) = self.by_event.get_mut(event) {
            task.is_undoing = true;
        }
    }

    /// See [`Tasks::mark_undoing`].
    #[must_use]
    pub fn is_undoing(&self, event: &EventKey) -> bool {
        self.by_event.get(event).is_some_and(|task| task.is_undoing)
    }

    /// Like [`Tasks::wait`], for all recorded tasks of an activation.
    pub fn wait_for_all(&mut self, owner: ActivationId) -> bool {
        let mut tasks = self.by_owner.get(&owner).cloned().unwrap_or_default();
        tasks.retain(|event| self.are_recorded(&[*event]));
        self.wait(owner, tasks, usize::MAX)
    }

    /// True if an activation has started all of these tasks.
    #[must_use]
    pub fn are_of(&self, owner: &ActivationId, tasks: &[EventKey]) -> bool {
        let is_own = |event| {
            let task: Option<&Task> = self.by_event.get(event);
            task.is_some_and(|task| task.owner == *owner)
        };
        tasks.iter().all(is_own)
    }

    /// True if the first events of all these tasks are in the ledger.
    #[must_use]
    pub fn are_recorded(&self, tasks: &[EventKey]) -> bool {
        let is_recorded = |event| {
            let task: Option<&Task> = self.by_event.get(event);
            task.is_some_and(|task| task.is_recorded)
        };
        tasks.iter().all(is_recorded)
    }

    /// The time at which an attempt continues although not enough tasks have ended.
    #[must_use]
    pub fn deadline(&self, wait: &TaskWait) -> Option<u64> {
        let tasks = wait
            .tasks
            .iter()
            .filter_map(|event| self.by_event.get(event));
        let started = tasks.map(|task| task.started_ns).max().unwrap_or_default();
        Some(started.saturating_add(wait.within_ns?))
    }

    /// The outcomes of the tasks, in the same order. `None` if the attempt still has to wait at this time.
    #[must_use]
    pub fn outcomes(&self, wait: &TaskWait, now_ns: u64) -> Option<Vec<TaskOutcome>> {
        let is_late = self
            .deadline(wait)
            .is_some_and(|deadline| deadline <= now_ns);
        let last = match self.last_needed(wait) {
            Some(last) => last,
            None if is_late => u64::MAX,
            None => return None,
        };
        let outcome = |event| {
            let task: Option<&Task> = self.by_event.get(event);
            match task {
                Some(Task { end: Some(end), .. }) if *end > last => TaskOutcome::Open,
                Some(Task {
                    end: Some(_),
                    failure: Some(failure),
                    ..
                }) => TaskOutcome::Failed(*failure),
                Some(Task {
                    end: Some(_),
                    results,
                    ..
                }) => TaskOutcome::Done(results.clone()),
                _ => TaskOutcome::Open,
            }
        };
        Some(wait.tasks.iter().map(outcome).collect())
    }

    /// The position at which enough tasks have ended. Tasks that end later count as open. So the outcomes do not depend
    /// on the moment at which a host looks.
    fn last_needed(&self, wait: &TaskWait) -> Option<u64> {
        let need = wait.need.min(wait.tasks.len());
        let Some(place) = need.checked_sub(1) else {
            return Some(u64::MAX);
        };
        let tasks = wait
            .tasks
            .iter()
            .filter_map(|event| self.by_event.get(event));
        let mut ends: Vec<u64> = tasks.filter_map(|task| task.end).collect();
        ends.sort_unstable();
        ends.get(place).copied()
    }
}

/// The tasks of a host. The router changes them, and all attempts read them.
#[derive(Debug, Clone, Default)]
pub struct SharedTasks(Arc<Mutex<Tasks>>);

impl SharedTasks {
    /// Reads or changes the tasks.
    pub fn with<T>(&self, work: impl FnOnce(&mut Tasks) -> T) -> T {
        work(&mut self.0.lock())
    }
}

impl Serialize for SharedTasks {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.with(|tasks| tasks.serialize(serializer))
    }
}

impl<'de> Deserialize<'de> for SharedTasks {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let tasks = Tasks::deserialize(deserializer)?;
        Ok(Self(Arc::new(Mutex::new(tasks))))
    }
}
