//! The state of the router. It is derived only from the ledger, without a clock, tasks or I/O.

mod attempts;
mod cancellations;
mod costs;
mod events;
mod letters;
mod turns;

pub use cancellations::FlowStanding;
pub use events::is_repetition;

use super::agent::{AgentQueue, Concurrency, NextWork};
use super::flows::OpenFlows;
use super::queue::EventQueue;
use super::routes::Routes;
use crate::activation::open_activations::{
    ActivationPhase, OpenActivation, OpenActivations, QueuedEvent,
};
use crate::activation::undoing;
use cancellations::Cancellation;
use manes_engine::content::event::KEPT;
use manes_engine::deploy::{DeploymentBody, REMOVED, WAITING};
use manes_engine::shared::flow_events::FlowEvents;
use manes_engine::shared::spending::SharedSpending;
use manes_engine::shared::tasks::SharedTasks;
use manes_format::ids::{ActivationId, Digest, EventKey, FlowId, LedgerId};
use manes_format::record::{Envelope, RecordKind};
use manes_ledger::Entry;
use manes_policy::marks::NO_SUBSCRIBER;
use manes_policy::topic::Pattern;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, HashSet, VecDeque};

/// An action that the router takes because of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RouterAction {
    /// Record that the event has no subscribers, with the reason.
    Unrouted {
        /// The event, for its unrouted record.
        event: Box<UnroutedEvent>,
        /// The reason.
        rule: String,
    },
}

/// Events that agents still have to handle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OpenEvents {
    /// Number of events. An event counts once for each agent that has to handle it.
    pub count: u64,
    /// Position of the oldest one.
    pub oldest: Option<u64>,
}

/// An agent whose queue is full.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FullQueue {
    /// Name of the agent.
    pub agent: String,
    /// The section of the manifest that defines the agent.
    pub section: String,
    /// Number of events that wait for the agent: queued, delayed, to be retried, or waiting for an
    /// answer.
    pub waiting: u64,
    /// Maximum number of events that may wait for the agent.
    pub queue_max: u64,
}

/// An event without subscribers, as its unrouted record describes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnroutedEvent {
    /// Leaf hash of the event.
    pub leaf: Digest,
    /// Flow of the event.
    pub flow: Option<FlowId>,
    pub event: Option<EventKey>,
    /// Topic of the event.
    pub topic: String,
}

/// Why no agent handles an event.
pub(crate) fn no_subscriber(event: &Envelope) -> String {
    match &event.agent {
        Some(agent) if agent == KEPT => "it is kept as a dead letter".to_owned(),
        Some(agent) => format!("the agent {agent} does not subscribe to it"),
        None => NO_SUBSCRIBER.to_owned(),
    }
}

/// The routing table, the queues and the flows.
#[derive(Debug, Serialize, Deserialize)]
pub struct RouterState {
    ledger: LedgerId,
    /// Topics whose events are results. They need no subscribers.
    pub results: Vec<Pattern>,
    pub(super) routes: Routes,
    /// Agents by name.
    pub agents: BTreeMap<String, AgentQueue>,
    /// Open activations that have started or that wait for their time.
    pub works: OpenActivations,
    /// Waiting activations, ordered by their time.
    due: BinaryHeap<Reverse<(u64, u64, ActivationId)>>,
    /// The same for delayed events with a thread.
    joining: BinaryHeap<Reverse<(u64, u64, ActivationId)>>,
    /// Activations that wait for people. Some of them may have continued.
    asking: BTreeSet<ActivationId>,
    /// The last dead letters that were requeued. The dead letters themselves are only in the ledger, because
    /// there may be very many.
    requeued: VecDeque<ActivationId>,
    flows: OpenFlows,
    /// The amounts that agents have used. The running attempts change them too.
    pub spending: SharedSpending,
    /// The tasks of all agents. The running attempts read them.
    pub tasks: SharedTasks,
    /// Cancelled flows that have not ended yet.
    cancelled: BTreeMap<FlowId, Cancellation>,
    /// True if queues may hold events of cancelled flows.
    sweep: bool,
    /// Position of the next entry.
    pub next: u64,
    /// The position of the last record that says that the ledger comes from a backup, or 0.
    pub(super) restored_at: u64,
    /// The time of that record, or 0.
    pub restored_ns: u64,
    /// Events without subscribers whose unrouted record has not been read from the ledger yet.
    unrouted: HashSet<EventKey>,
    /// Agents that may have an attempt to start. An agent that cannot start one for its own
    /// reasons, for example because it is paused, is removed until that changes.
    pub busy: VecDeque<String>,
    /// True if an agent's queue was at least half full at the last check.
    pub is_crowded: bool,
    /// True if an agent's queue is longer than its window.
    pub has_long_queues: bool,
    /// True while the records of earlier hosts are read.
    is_reading_history: bool,
    /// Name of an agent if the event of one of its attempts was not found in its queue. The records
    /// were then not written by a router.
    inconsistent_agent: Option<String>,
}

impl RouterState {
    /// Creates an empty state.
    #[must_use]
    pub fn new(ledger: LedgerId, results: Vec<Pattern>) -> Self {
        Self {
            ledger,
            results,
            routes: Routes::default(),
            agents: BTreeMap::new(),
            works: OpenActivations::default(),
            due: BinaryHeap::new(),
            joining: BinaryHeap::new(),
            asking: BTreeSet::new(),
            requeued: VecDeque::new(),
            flows: OpenFlows::default(),
            spending: SharedSpending::default(),
            tasks: SharedTasks::default(),
            cancelled: BTreeMap::new(),
            sweep: false,
            next: 0,
            restored_at: 0,
            restored_ns: 0,
            unrouted: HashSet::new(),
            busy: VecDeque::new(),
            is_crowded: false,
            has_long_queues: false,
            is_reading_history: true,
            inconsistent_agent: None,
        }
    }

    /// Used while the records of earlier hosts are read. If `entry` starts an attempt whose event
    /// may be behind the window of the agent's queue, returns the agent's name and the position
    /// from which to read further events.
    #[must_use]
    pub fn find_queue_gap(&self, entry: &Entry) -> Option<(&str, u64)> {
        let envelope = &entry.envelope;
        let known = envelope
            .activation
            .is_none_or(|id| self.works.get(&id).is_some());
        if !self.is_reading_history || envelope.kind() != RecordKind::Start || known {
            return None;
        }
        let (name, agent) = self.agents.get_key_value(envelope.agent.as_deref()?)?;
        Some((name, agent.queue.behind(&envelope.event?)?))
    }

    /// Used while the records of earlier hosts are read. Adds events behind the window to an
    /// agent's queue, to find the event of an attempt. Returns false if the ledger has no further
    /// events although some were queued.
    pub fn extend_queue(&mut self, name: &str, entries: &[Entry]) -> bool {
        let is_there = self
            .agents
            .get_mut(name)
            .is_some_and(|agent| agent.queue.extend(name, entries));
        self.found(name, is_there)
    }

    /// Used while the records of earlier hosts are read. Fills the window of an agent's queue.
    /// Returns false in the same case as [`RouterState::extend_queue`].
    pub fn refill(&mut self, name: &str, entries: &[Entry]) -> bool {
        let is_there = self
            .agents
            .get_mut(name)
            .is_some_and(|agent| agent.queue.refill(name, entries));
        self.found(name, is_there)
    }

    fn found(&mut self, name: &str, is_there: bool) -> bool {
        if !is_there {
            self.inconsistent_agent
                .get_or_insert_with(|| name.to_owned());
        }
        is_there
    }

    /// The events that agents still have to handle: queued, waiting for their time, or running.
    #[must_use]
    pub fn open_events(&self) -> OpenEvents {
        let queues = self.agents.values().map(|agent| &agent.queue);
        let queued = queues.clone().flat_map(EventQueue::nearest);
        let begun: Vec<u64> = self.works.iter().map(|work| work.index).collect();
        OpenEvents {
            count: queues.map(EventQueue::len).sum::<u64>() + begun.len() as u64,
            oldest: queued.map(|queued| queued.index).chain(begun).min(),
        }
    }

    /// True if the records are consistent.
    #[must_use]
    pub const fn is_sound(&self) -> bool {
        self.inconsistent_agent.is_none()
    }

    /// Marks an agent that may have an attempt to start.
    pub fn mark_busy(&mut self, name: &str) {
        if let Some(agent) = self.agents.get_mut(name)
            && !std::mem::replace(&mut agent.is_listed, true)
        {
            self.busy.push_back(name.to_owned());
        }
    }

    /// Returns the next agent that may have an attempt to start.
    pub fn next_busy(&mut self) -> Option<String> {
        let name = self.busy.pop_front()?;
        if let Some(agent) = self.agents.get_mut(&name) {
            agent.is_listed = false;
        }
        Some(name)
    }

    /// Applies the next entry.
    pub fn apply(&mut self, entry: &Entry) -> Vec<RouterAction> {
        self.next = entry.index + 1;
        match entry.envelope.kind() {
            RecordKind::Deployment => self.deployment(entry),
            RecordKind::Event => return self.event(entry),
            RecordKind::Start => self.started(entry),
            RecordKind::Intent | RecordKind::Outcome => {
                self.count_cost(entry);
                self.called(entry);
            }
            RecordKind::End => self.ended(entry),
            RecordKind::Unrouted => {
                // Events that were unrouted before this start were not counted.
                if entry
                    .envelope
                    .event
                    .is_some_and(|key| self.unrouted.remove(&key))
                {
                    self.settle(entry.envelope.flow);
                }
            }
            RecordKind::Resumed => {
                if let Some(work) = entry
                    .envelope
                    .activation
                    .and_then(|id| self.works.get_mut(&id))
                {
                    work.resumed += 1;
                    self.tasks.with(|tasks| tasks.resume(&work.id));
                }
            }
            RecordKind::Question => self.waits_for_approval(entry),
            RecordKind::Wait => self.waits_for_tasks(entry),
            RecordKind::Answer => self.answered(entry),
            RecordKind::Restore => {
                self.restored_at = entry.index;
                self.restored_ns = entry.envelope.time_ns;
            }
            RecordKind::Cancel => self.cancelled(entry),
            RecordKind::Erasure => self.forget_erased_turns(entry),
            RecordKind::Pause | RecordKind::Unpause => {
                let agent = entry
                    .envelope
                    .agent
                    .as_deref()
                    .and_then(|name| self.agents.get_mut(name));
                if let Some(agent) = agent {
                    agent.paused = entry.envelope.kind() == RecordKind::Pause;
                }
                self.mark_busy(entry.envelope.agent.as_deref().unwrap_or_default());
            }
            // Handled by [`RouterState::requeue`] and [`RouterState::retry`].
            RecordKind::Requeue | RecordKind::Retry => {}
            RecordKind::Genesis
            | RecordKind::Key
            | RecordKind::Conflict
            | RecordKind::User
            | RecordKind::Forget
            | RecordKind::Forgotten
            | RecordKind::Workspace
            | RecordKind::Witness
            | RecordKind::Keyring
            | RecordKind::Dismiss
            | RecordKind::Lead
            | RecordKind::Fork
            | RecordKind::Memory
            | RecordKind::Unknown(_) => {}
        }
        Vec::new()
    }

    fn deployment(&mut self, entry: &Entry) {
        let Some(body) = DeploymentBody::of(entry) else {
            return;
        };
        let Some(name) = self.routes.learn(&entry.envelope, &body) else {
            return;
        };
        let status = entry.envelope.status;
        let agent = self
            .agents
            .entry(name.to_owned())
            .or_insert_with(|| AgentQueue::new(entry.leaf));
        agent.is_active = status != Some(WAITING) && status != Some(REMOVED);
        agent.queue.subscribe(entry.index, self.routes.of(name));
        // Queued events of a removed agent stay with its name, for the next agent with this name.
        if status != Some(REMOVED) {
            agent.deployment = entry.leaf;
            agent.concurrency = Concurrency::of(&body);
            agent.attempts = body.attempts;
            agent.remembers_threads = body
                .grants
                .memory
                .iter()
                .any(|rule| rule.name().starts_with("thread/") || rule.name() == "*");
            agent.is_workflow = undoing::is_workflow(&body);
            agent.can_undo = undoing::follows_cancellation(&body);
            agent.queue_max = body.limits.queue_max;
        }
        // The new queue limit may be lower.
        self.is_crowded = true;
        self.mark_busy(name);
    }

    /// Begins or continues an attempt as soon as its agent can.
    fn continue_now(&mut self, work: OpenActivation) {
        self.wait_until(work, 0);
    }

    fn wait_until(&mut self, mut work: OpenActivation, until_ns: u64) {
        work.phase = ActivationPhase::WaitsForTime { until_ns };
        let due = match work.thread.is_some() && !work.is_in_line {
            true => &mut self.joining,
            false => &mut self.due,
        };
        due.push(Reverse((until_ns, work.index, work.id)));
        self.works.insert(work);
    }

    /// Moves activations whose time has come to the queues of their agents. Returns those whose time
    /// for answers is over.
    pub fn wake(&mut self, now_ns: u64) -> Vec<ActivationId> {
        self.join_due(now_ns);
        let mut expired = Vec::new();
        while self.next_due().is_some_and(|until| until <= now_ns) {
            let Some(Reverse((until_ns, _, id))) = self.due.pop() else {
                break;
            };
            let Some(work) = self.works.get_mut(&id) else {
                continue;
            };
            if matches!(work.phase, ActivationPhase::WaitsForApproval { until_ns: until, .. } if until == until_ns)
            {
                expired.push(id);
                continue;
            }
            let is_over = [
                ActivationPhase::WaitsForTime { until_ns },
                ActivationPhase::WaitsForTasks { until_ns },
            ];
            if !is_over.contains(&work.phase) {
                continue;
            }
            self.make_ready(&id);
        }
        expired
    }

    /// The earliest time for which an activation waits.
    #[must_use]
    pub fn next_due(&self) -> Option<u64> {
        let first = self.due.peek().into_iter().chain(self.joining.peek());
        first.map(|Reverse((until, ..))| *until).min()
    }

    /// Returns the next work of an agent. Waiting activations come before new events.
    pub fn pop(&mut self, name: &str) -> Option<NextWork> {
        self.agents.get_mut(name)?.pop(&self.works)
    }

    /// Returns the next work of an agent that takes no new events.
    pub fn pop_begun(&mut self, name: &str) -> Option<NextWork> {
        self.agents.get_mut(name)?.pop_begun(&self.works)
    }

    /// Lets an activation begin or continue as soon as its agent can, and its thread allows it.
    fn make_ready(&mut self, id: &ActivationId) {
        let Some(work) = self.works.get_mut(id) else {
            return;
        };
        let name = work.agent.clone();
        if let Some(agent) = self.agents.get_mut(&name) {
            agent.make_ready(work);
        }
        self.mark_busy(&name);
    }

    /// Queues a running attempt that no host executes any more.
    pub fn continue_later(&mut self, id: &ActivationId) {
        self.check_cancelled(id);
        self.make_ready(id);
    }

    /// Lets the next sweep find an activation, if its flow or task was cancelled.
    pub fn check_cancelled(&mut self, id: &ActivationId) {
        self.sweep |= self.works.get(id).is_some_and(|work| self.must_end(work));
    }

    /// Adds an activation to the line of its thread, behind the delayed events that were due at `time_ns`. So the order is
    /// the same for a host that reads these records later.
    fn join_line(&mut self, work: OpenActivation, time_ns: u64) {
        self.join_due(time_ns);
        let id = work.id;
        self.works.insert(work);
        self.make_ready(&id);
    }

    /// Lets the delayed events that are due join the lines of their threads.
    fn join_due(&mut self, now_ns: u64) {
        while let Some(&Reverse((until_ns, _, id))) = self.joining.peek()
            && until_ns <= now_ns
        {
            self.joining.pop();
            let waits = |work: &OpenActivation| {
                !work.is_in_line && work.phase == ActivationPhase::WaitsForTime { until_ns }
            };
            if self.works.get(&id).is_some_and(waits) {
                self.make_ready(&id);
            }
        }
    }

    /// Starts a running attempt again whose host has gone without leaving a record.
    pub fn begin_again(&mut self, id: &ActivationId) {
        if let Some(work) = self.works.get_mut(id) {
            work.resumed += 1;
        }
        self.continue_later(id);
    }

    /// Creates the activation of an event that was taken from the queue of an agent, right before
    /// it starts.
    pub fn begin_first(&mut self, name: &str, queued: QueuedEvent) -> ActivationId {
        let id = ActivationId::new(&self.ledger, name, &queued.event, 0);
        let mut work = OpenActivation::new(id, name.to_owned(), queued);
        work.phase = ActivationPhase::Running;
        self.works.insert(work);
        id
    }

    /// Returns an activation that waits for an answer, with the leaf hash of the record of the write or
    /// of the question.
    #[must_use]
    pub fn asking(&self, id: &ActivationId) -> Option<(&OpenActivation, Digest)> {
        let work = self.works.get(id)?;
        match work.phase {
            ActivationPhase::WaitsForDecision { about: record }
            | ActivationPhase::WaitsForApproval {
                question: record, ..
            } if !self.must_end(work) => Some((work, record)),
            _ => None,
        }
    }

    /// Returns the activations of cancelled flows and tasks that must be closed, in the order of their
    /// events. The result is empty unless a flow was cancelled, or a cancelled flow got new work,
    /// since the last call. The activations may be waiting, running or queued, and their agent may
    /// be unable to start anything now. Events behind the window of a queue are closed when their
    /// turn comes.
    pub fn sweep(&mut self) -> Vec<ActivationId> {
        if !std::mem::take(&mut self.sweep) {
            return Vec::new();
        }
        let mut queued = Vec::new();
        for (name, agent) in &self.agents {
            let cancelled = agent
                .queue
                .nearest()
                .filter(|queued| self.is_cancelled(&queued.flow, queued.task));
            queued.extend(cancelled.map(|queued| (name.clone(), *queued)));
        }
        for (name, queued) in queued {
            self.agents
                .get_mut(&name)
                .and_then(|agent| agent.queue.take(&queued.event));
            let id = self.begin_first(&name, queued);
            // No attempt is started for this activation.
            if let Some(work) = self.works.get_mut(&id) {
                work.phase = ActivationPhase::Ready;
            }
        }
        let cancelled = self.works.iter().filter(|work| self.must_end(work));
        let mut ids: Vec<(u64, ActivationId)> =
            cancelled.map(|work| (work.index, work.id)).collect();
        ids.sort_unstable();
        ids.into_iter().map(|(_, id)| id).collect()
    }

    fn settle(&mut self, flow: Option<FlowId>) {
        if let Some(flow) = flow
            && self.flows.settle(flow)
        {
            // The cancellation does not apply to events that are requeued later.
            self.cancelled.remove(&flow);
        }
    }

    /// Ends the reading of the records of earlier hosts. Returns the activations that an earlier
    /// host left open, in the order of their events.
    ///
    /// # Errors
    /// The name of an agent whose records are inconsistent.
    pub fn begin(&mut self) -> Result<Vec<ActivationId>, String> {
        self.is_reading_history = false;
        if let Some(agent) = self.inconsistent_agent.take() {
            return Err(agent);
        }
        let is_running = |work: &&OpenActivation| work.phase == ActivationPhase::Running;
        let mut open: Vec<(u64, ActivationId)> = self
            .works
            .iter()
            .filter(is_running)
            .map(|work| (work.index, work.id))
            .collect();
        open.sort_unstable();
        for agent in self.agents.values_mut() {
            agent.queue.forget();
        }
        Ok(open.into_iter().map(|(_, id)| id).collect())
    }

    /// Removes entries that have no effect any more, before the state is stored.
    pub fn prune(&mut self) {
        let works = &self.works;
        let waits = |id: &ActivationId, until: u64| match works.get(id).map(|work| work.phase) {
            Some(
                ActivationPhase::WaitsForTime { until_ns }
                | ActivationPhase::WaitsForApproval { until_ns, .. }
                | ActivationPhase::WaitsForTasks { until_ns },
            ) => until_ns == until,
            _ => false,
        };
        self.due.retain(|Reverse((until, _, id))| waits(id, *until));
        self.joining
            .retain(|Reverse((until, _, id))| waits(id, *until));
        self.asking.retain(|id| works.get(id).is_some());
        self.agents
            .values_mut()
            .for_each(|agent| agent.prune(works));
        // Without a snapshot, these have held all flows of the ledger.
        self.due.shrink_to_fit();
        self.joining.shrink_to_fit();
        self.flows.shrink();
        self.spending.with(|spending| spending.shrink());
    }

    /// Removes the flows that have ended since the last call, and returns them.
    pub fn take_ended(&mut self) -> Vec<FlowId> {
        let ended = self.flows.take_ended();
        for flow in &ended {
            self.cancelled.remove(flow);
            self.spending.with(|spending| spending.end_flow(flow));
        }
        ended
    }

    /// Lists the flows with open work.
    pub fn open_flows(&self) -> impl Iterator<Item = &FlowId> {
        self.flows.with_work()
    }

    /// True if a flow has open work or has just ended.
    #[must_use]
    pub fn is_open(&self, flow: &FlowId) -> bool {
        self.flows.is_open(flow)
    }

    /// Position of the event that started the flow of an open activation. `None` if the flow had ended and
    /// continues; its records are durable then.
    #[must_use]
    pub fn root_of(&self, flow: &FlowId) -> Option<u64> {
        self.flows.root(flow)
    }

    /// True if the flow of `work` comes from a backup. It may have gone on in the records that were lost.
    #[must_use]
    pub fn is_restored(&self, work: &OpenActivation) -> bool {
        self.root_of(&work.flow).unwrap_or(work.index) < self.restored_at
            || self.flows.is_repeated(&work.flow)
    }

    /// True if the event that started an open flow has a user.
    #[must_use]
    pub fn has_user(&self, flow: &FlowId) -> bool {
        self.flows.has_user(flow)
    }

    /// True if the flow is open, and all of its work waits for people or for the next period of a budget, or for tasks or earlier events of its thread that do.
    #[must_use]
    pub fn waits_for_people(&mut self, flow: &FlowId) -> bool {
        let works = &self.works;
        self.asking.retain(|id| {
            let work = works.get(id);
            work.is_some_and(|work| {
                work.phase.waits_for_people()
                    || (work.lacks_budget && work.phase != ActivationPhase::Running)
            })
        });
        let mut waiting: Vec<&OpenActivation> =
            self.asking.iter().filter_map(|id| works.get(id)).collect();
        self.tasks.with(|tasks| {
            let mut owners = tasks.waiting().filter_map(|id| works.get(id)).peekable();
            if !waiting.is_empty() && owners.peek().is_some() {
                let asking: HashSet<FlowId> = waiting.iter().map(|work| work.flow).collect();
                waiting.extend(owners.filter(|owner| asking.contains(&owner.flow)));
            }
        });
        let behind = waiting
            .iter()
            .filter_map(|first| Some(self.agents.get(&first.agent)?.behind(first)));
        let behind = behind.flatten().filter_map(|id| works.get(id));
        let held = behind
            .chain(waiting.iter().copied())
            .filter(|work| work.flow == *flow)
            .count();
        held > 0 && self.flows.work(flow) == held as u64
    }

    /// The event counter of a flow.
    #[must_use]
    pub fn events_of(&self, flow: &FlowId) -> FlowEvents {
        self.flows.events(flow)
    }

    /// Checks whether an agent's dead letter in a flow can be requeued.
    ///
    /// # Errors
    /// The reason why not.
    pub fn may_requeue(&self, agent: &str, flow: &FlowId) -> Result<(), &'static str> {
        if self.cancelled.contains_key(flow) {
            return Err("its flow is being cancelled");
        }
        match self.routes.of(agent).is_empty() {
            true => Err("its agent is no longer in the manifest"),
            false => Ok(()),
        }
    }
}
