//! The work of one agent, and the order in which it begins.
//!
//! The activations of a thread stand in a line. The first one keeps its place through retries and waits, until it has ended
//! for good. The lines follow from the records, so a new host has the same ones.

use super::queue::EventQueue;
use super::recent::RecentAttempts;
use crate::activation::open_activations::{
    ActivationPhase, OpenActivation, OpenActivations, QueuedEvent,
};
use crate::activation::unfinished::FailedTurn;
use manes_engine::deploy::{DeploymentBody, SECTION_SETTING};
use manes_format::ids::{ActivationId, Digest, ThreadId};
use serde::{Deserialize, Serialize};
use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};

/// The attempts that an agent may have at the same time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Concurrency {
    /// At most this many.
    Fixed(u32),
    /// At most this many that do not wait.
    Free(u32),
    /// Like `Free` for events with a thread, and like `Fixed` for the others. These could overwrite each other's entries of
    /// the memory.
    FreeInThreads(u32),
    /// Like `Free` until this many attempts have no user. These share one summary of a role's memory, and each of them would pay
    /// for writing it.
    FreeForUsers(u32),
}

impl Concurrency {
    pub(super) fn of(body: &DeploymentBody) -> Self {
        let is_role = body
            .config
            .get(SECTION_SETTING)
            .is_some_and(|kind| kind == "role");
        match (body.waiting_is_free, body.grants.may_change_shared_memory()) {
            (true, false) => Self::Free(body.concurrency),
            (true, true) if !is_role => Self::FreeInThreads(body.concurrency),
            (true, true) => Self::FreeForUsers(body.concurrency),
            (false, _) => Self::Fixed(body.concurrency),
        }
    }

    /// The number of attempts that may have a slot, on a machine with this many cores.
    pub(super) fn slots(self, cores: u32) -> u32 {
        match self {
            Self::Fixed(attempts) => attempts,
            Self::Free(slots) | Self::FreeInThreads(slots) | Self::FreeForUsers(slots) => {
                slots.max(cores)
            }
        }
    }
}

/// The next work of an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NextWork {
    First(QueuedEvent),
    /// An existing activation.
    Known(ActivationId),
}

/// Routing state of an agent.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AgentQueue {
    /// Leaf hash of the deployment record.
    pub deployment: Digest,
    /// False while the agent waits for a capability, or after it was removed.
    pub is_active: bool,
    /// True if the agent starts no new activations.
    pub paused: bool,
    pub concurrency: Concurrency,
    /// Maximum number of attempts for one event.
    pub attempts: u64,
    /// Maximum number of events that may wait for the agent.
    pub queue_max: u64,
    /// Events without a thread that have not started.
    pub queue: EventQueue,
    /// Activations without a thread that can start now: delayed events whose time has come, and retries.
    ready: VecDeque<ActivationId>,
    /// Most agents never get an event with a thread.
    threads: Option<Box<Threads>>,
    /// True if the agent may use the memory of threads. Only then does it learn about failed turns.
    pub(super) remembers_threads: bool,
    pub(super) is_workflow: bool,
    /// True if it is a workflow that can have something to undo after a cancellation.
    pub(super) can_undo: bool,
    pub(super) failed_turns: HashMap<ThreadId, Vec<FailedTurn>>,
    /// Number of running attempts, including those that wait with or without an instance.
    pub running: u32,
    /// The running attempts that count for [`Concurrency::FreeInThreads`] or [`Concurrency::FreeForUsers`].
    counted: Vec<ActivationId>,
    /// The last attempts.
    pub recent: RecentAttempts,
    /// True if the agent is in the router's list of busy agents.
    pub(super) is_listed: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Threads {
    lines: HashMap<ThreadId, VecDeque<ActivationId>>,
    /// The first activations of lines that can begin. A thread gets to the end after each event, so threads take turns.
    turns: VecDeque<ActivationId>,
    /// The first activations of lines that can continue, or begin another attempt.
    continuing: VecDeque<ActivationId>,
    /// True if the next new event comes from a thread. Threads and the other events alternate.
    is_next: bool,
}

/// Takes the first activation that is still ready. A cancelled one is closed elsewhere.
fn pop_ready(ids: &mut VecDeque<ActivationId>, works: &OpenActivations) -> Option<NextWork> {
    let ready = std::iter::from_fn(|| ids.pop_front()).find(|id| is_ready(id, works));
    ready.map(NextWork::Known)
}

fn is_ready(id: &ActivationId, works: &OpenActivations) -> bool {
    works
        .get(id)
        .is_some_and(|work| work.phase == ActivationPhase::Ready)
}

impl AgentQueue {
    pub(super) fn new(deployment: Digest) -> Self {
        Self {
            deployment,
            is_active: false,
            paused: false,
            concurrency: Concurrency::Fixed(1),
            attempts: 1,
            queue_max: 0,
            queue: EventQueue::default(),
            ready: VecDeque::new(),
            threads: None,
            remembers_threads: false,
            is_workflow: false,
            can_undo: false,
            failed_turns: HashMap::new(),
            running: 0,
            counted: Vec::new(),
            recent: RecentAttempts::default(),
            is_listed: false,
        }
    }

    /// Number of activations that could begin now, as far as their threads are concerned.
    #[must_use]
    pub fn queued(&self) -> u64 {
        self.queue.len() + (self.ready.len() + self.ready_in_threads()) as u64
    }

    fn ready_in_threads(&self) -> usize {
        self.threads
            .as_ref()
            .map_or(0, |threads| threads.turns.len() + threads.continuing.len())
    }

    /// True if no further attempt without a thread may begin, although one with a thread could.
    pub(super) const fn needs_threads(&self) -> bool {
        matches!(self.concurrency, Concurrency::FreeInThreads(max) if self.counted.len() >= max as usize)
    }

    /// True if the agent has as many attempts as its manifest allows.
    pub(super) const fn is_full(&self) -> bool {
        match self.concurrency {
            Concurrency::Fixed(max) => self.running >= max,
            Concurrency::FreeForUsers(max) => self.counted.len() >= max as usize,
            Concurrency::Free(_) | Concurrency::FreeInThreads(_) => false,
        }
    }

    /// True if [`AgentQueue::pop`] may have work, and the agent may begin it.
    pub(super) fn has_work(&self) -> bool {
        let has_unthreaded = !self.ready.is_empty() || self.queue.nearest().next().is_some();
        let has_any = self.ready_in_threads() > 0 || (has_unthreaded && !self.needs_threads());
        has_any && self.is_active && !self.paused && !self.is_full()
    }

    /// Returns the next work. Activations that have begun come before new events.
    pub(super) fn pop(&mut self, works: &OpenActivations) -> Option<NextWork> {
        let takes_unthreaded = !self.needs_threads();
        let Self {
            ready,
            queue,
            threads,
            ..
        } = self;
        let mut unthreaded = |is_new: bool| match is_new {
            _ if !takes_unthreaded => None,
            true => queue.pop().map(NextWork::First),
            false => pop_ready(ready, works),
        };
        let Some(threads) = threads else {
            return unthreaded(false).or_else(|| unthreaded(true));
        };
        if let Some(next) = pop_ready(&mut threads.continuing, works).or_else(|| unthreaded(false))
        {
            return Some(next);
        }
        threads.is_next = !threads.is_next;
        match threads.is_next {
            true => pop_ready(&mut threads.turns, works).or_else(|| unthreaded(true)),
            false => unthreaded(true).or_else(|| pop_ready(&mut threads.turns, works)),
        }
    }

    /// Returns the next activation that has had an attempt, and leaves all new events in their places.
    pub(super) fn pop_begun(&mut self, works: &OpenActivations) -> Option<NextWork> {
        let has_begun = |id: &ActivationId| {
            is_ready(id, works) && works.get(id).is_some_and(|work| work.first_start.is_some())
        };
        let unthreaded = (!self.needs_threads()).then_some(&mut self.ready);
        let of_threads = self.threads.as_deref_mut().into_iter();
        let of_threads =
            of_threads.flat_map(|threads| [&mut threads.continuing, &mut threads.turns]);
        let mut queues = of_threads.chain(unthreaded);
        queues
            .find_map(|ids| ids.remove(ids.iter().position(has_begun)?))
            .map(NextWork::Known)
    }

    /// Counts an attempt that a host executes from now on.
    pub(super) fn run(&mut self, work: &OpenActivation) {
        self.running += 1;
        let counts = match self.concurrency {
            Concurrency::FreeInThreads(_) => work.thread.is_none(),
            Concurrency::FreeForUsers(_) => !work.has_user,
            Concurrency::Fixed(_) | Concurrency::Free(_) => false,
        };
        if counts {
            self.counted.push(work.id);
        }
    }

    /// Counts an attempt that no host executes any more.
    pub(super) fn stop(&mut self, id: &ActivationId) {
        self.running -= 1;
        if let Some(place) = self.counted.iter().position(|known| known == id) {
            self.counted.swap_remove(place);
        }
    }

    /// Queues an activation. If it has a thread and does not stand in its line yet, it joins the end of the line.
    pub(super) fn make_ready(&mut self, work: &mut OpenActivation) {
        work.phase = ActivationPhase::Ready;
        let Some(thread) = work.thread else {
            return self.ready.push_back(work.id);
        };
        let threads = self.threads.get_or_insert_default();
        if std::mem::replace(&mut work.is_in_line, true) {
            return threads.continuing.push_back(work.id);
        }
        let line = threads.lines.entry(thread).or_default();
        line.push_back(work.id);
        match line.len() {
            1 => threads.turns.push_back(work.id),
            _ => work.phase = ActivationPhase::WaitsForThread,
        }
    }

    /// Notes the start of an attempt. No record tells when a delayed event has joined its line, but it was the first there
    /// when it started.
    pub(super) fn has_started(&mut self, id: &ActivationId, works: &mut OpenActivations) {
        let Some(work) = works.get_mut(id) else {
            return;
        };
        let Some(thread) = work.thread else {
            return;
        };
        work.is_in_line = true;
        let line = self
            .threads
            .get_or_insert_default()
            .lines
            .entry(thread)
            .or_default();
        match line.iter().position(|known| known == id) {
            Some(0) => return,
            Some(place) => drop(line.remove(place)),
            None => {}
        }
        let second = line.front().and_then(|first| works.get_mut(first));
        if let Some(second) = second.filter(|second| second.phase == ActivationPhase::Ready) {
            second.phase = ActivationPhase::WaitsForThread;
        }
        line.push_front(*id);
    }

    /// Removes an activation that has ended for good from its line. Returns true if the next one can begin.
    pub(super) fn leave_line(
        &mut self,
        work: &OpenActivation,
        works: &mut OpenActivations,
    ) -> bool {
        let (Some(threads), Some(thread)) = (&mut self.threads, work.thread) else {
            return false;
        };
        let Entry::Occupied(mut line) = threads.lines.entry(thread) else {
            return false;
        };
        if let Some(place) = line.get().iter().position(|id| *id == work.id) {
            line.get_mut().remove(place);
        }
        let Some(first) = line.get().front() else {
            line.remove();
            return false;
        };
        let first = works
            .get_mut(first)
            .filter(|first| first.phase == ActivationPhase::WaitsForThread);
        first.is_some_and(|first| {
            first.phase = ActivationPhase::Ready;
            threads.turns.push_back(first.id);
            true
        })
    }

    /// The activations that wait in the line of `first`.
    pub(super) fn behind(&self, first: &OpenActivation) -> impl Iterator<Item = &ActivationId> {
        let line = first
            .thread
            .and_then(|thread| self.threads.as_ref()?.lines.get(&thread));
        line.into_iter().flatten().skip(1)
    }

    /// Removes the turns that earlier hosts have used.
    pub(super) fn prune(&mut self, works: &OpenActivations) {
        if let Some(threads) = &mut self.threads {
            let mut seen = std::collections::HashSet::new();
            threads
                .turns
                .retain(|id| is_ready(id, works) && seen.insert(*id));
            threads.turns.shrink_to_fit();
        }
    }
}
