//! The state of the router. It is derived only from the ledger, without a clock, tasks or I/O.

use super::flows::OpenFlows;
use super::queue::EventQueue;
use super::recent::RecentAttempts;
use super::routes::Routes;
use crate::open_activations::{ActivationPhase, OpenActivation, OpenActivations, QueuedEvent};
use manes_engine::bodies::WaitBody;
use manes_engine::deploy::{DeploymentBody, REMOVED, WAITING};
use manes_engine::flow_events::FlowEvents;
use manes_engine::limits::HOPS_MAX;
use manes_engine::spending::SharedSpending;
use manes_engine::tasks::SharedTasks;
use manes_format::ids::{ActivationId, Digest, EventKey, FlowId, LedgerId};
use manes_format::next_step::NextStep;
use manes_format::record::{AnswerStatus, CallStatus, EndStatus, Envelope, RecordKind};
use manes_ledger::Entry;
use manes_policy::budget::{Amounts, Charge};
use manes_policy::topic::{Pattern, Topic};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, HashSet, VecDeque};

/// Routing state of an agent.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AgentQueue {
    /// Leaf hash of the deployment record.
    pub deployment: Digest,
    /// False while the agent waits for a capability, or after it was removed.
    pub is_active: bool,
    /// True if the agent starts no new activations.
    pub paused: bool,
    /// Maximum number of attempts at the same time.
    pub concurrency: u32,
    /// Maximum number of attempts for one event.
    pub attempts: u64,
    /// Maximum number of events that may wait for the agent.
    pub queue_max: u64,
    /// Events for the agent that have not started.
    pub queue: EventQueue,
    /// Activations that can start now: delayed events whose time has come, and retries.
    ready: VecDeque<ActivationId>,
    /// Number of running attempts.
    pub running: u32,
    /// The last attempts.
    pub recent: RecentAttempts,
    /// True if the agent is in [`RouterState::busy`].
    is_listed: bool,
}

impl AgentQueue {
    /// Number of queued activations.
    #[must_use]
    pub fn queued(&self) -> u64 {
        self.queue.len() + self.ready.len() as u64
    }
}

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

/// The next work of an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NextWork {
    First(QueuedEvent),
    /// An existing activation.
    Known(ActivationId),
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
        Some(agent) => format!("the agent {agent} does not subscribe to it"),
        None => "no agent subscribes to it".to_owned(),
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
    /// Activations that wait for people. Some of them may have continued.
    asking: BTreeSet<ActivationId>,
    /// Dead letters that were requeued. The dead letters themselves are only in the ledger, because
    /// there may be very many.
    requeued: HashSet<ActivationId>,
    flows: OpenFlows,
    /// The amounts that agents have used. The running attempts change them too.
    pub spending: SharedSpending,
    /// The tasks of all agents. The running attempts read them.
    pub tasks: SharedTasks,
    /// Cancelled flows that have not ended yet.
    cancelled: BTreeSet<FlowId>,
    /// True if queues may hold events of cancelled flows.
    sweep: bool,
    /// Position of the next entry.
    pub next: u64,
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
            asking: BTreeSet::new(),
            requeued: HashSet::new(),
            flows: OpenFlows::default(),
            spending: SharedSpending::default(),
            tasks: SharedTasks::default(),
            cancelled: BTreeSet::new(),
            sweep: false,
            next: 0,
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
            RecordKind::Cancel => self.cancelled(entry),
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
            // Handled by [`RouterState::requeue`].
            RecordKind::Requeue => {}
            RecordKind::Genesis
            | RecordKind::Key
            | RecordKind::Conflict
            | RecordKind::Restore
            | RecordKind::Erasure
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
            .or_insert_with(|| AgentQueue {
                deployment: entry.leaf,
                is_active: false,
                paused: false,
                concurrency: 1,
                attempts: 1,
                queue_max: 0,
                queue: EventQueue::default(),
                ready: VecDeque::new(),
                running: 0,
                recent: RecentAttempts::default(),
                is_listed: false,
            });
        agent.is_active = status != Some(WAITING) && status != Some(REMOVED);
        agent.queue.subscribe(entry.index, self.routes.of(name));
        // Queued events of a removed agent stay with its name, for the next agent with this name.
        if status != Some(REMOVED) {
            agent.deployment = entry.leaf;
            agent.concurrency = body.concurrency;
            agent.attempts = body.attempts;
            agent.queue_max = body.limits.queue_max;
        }
        // The new queue limit may be lower.
        self.is_crowded = true;
        self.mark_busy(name);
    }

    fn event(&mut self, entry: &Entry) -> Vec<RouterAction> {
        let envelope = &entry.envelope;
        let (Some(flow), Some(key)) = (envelope.flow, envelope.event) else {
            return Vec::new();
        };
        if envelope.cause.is_none() {
            self.flows.begin(flow, entry.index);
        }
        let topic = envelope.topic.clone().unwrap_or_default();
        let takers = self.routes.takers(envelope);
        let task = envelope.task;
        let owner = envelope.activation.filter(|_| task == Some(key));
        if let (Some(task), Some(owner)) = (task, owner) {
            self.tasks
                .with(|tasks| tasks.start(task, owner, envelope.time_ns));
            self.count_emitted(flow, owner, 1, envelope.time_ns);
        }
        // Attempts of this host count the events that they emit themselves.
        if self.is_reading_history || envelope.cause.is_none() {
            self.flows.count_event(flow);
        }
        if takers.is_empty() && envelope.origin.is_some() {
            // The copy only tells with which event the original flow began.
            self.flows.add(flow, 0);
            return Vec::new();
        }
        if takers.is_empty() {
            let event = UnroutedEvent {
                leaf: entry.leaf,
                flow: Some(flow),
                event: Some(key),
                topic: topic.clone(),
            };
            let is_too_far = envelope.hops.unwrap_or_default() > HOPS_MAX;
            let is_addressed = envelope.agent.is_some();
            match task {
                Some(_) if owner.is_some() => self.close_task(task, entry.index, true),
                Some(task) if is_too_far || is_addressed => {
                    self.tasks.with(|tasks| tasks.fail(&task, entry.index));
                }
                _ => {}
            }
            if is_too_far {
                return self.without_subscribers(
                    flow,
                    key,
                    event,
                    format!("more than {HOPS_MAX} hops"),
                );
            }
            let is_result = topic
                .parse::<Topic>()
                .is_ok_and(|t| self.results.iter().any(|p| p.matches(&t)));
            let is_of_task = task.is_some() && owner.is_none();
            if let Some(task) = task.filter(|_| is_of_task && !is_addressed) {
                self.tasks
                    .with(|tasks| tasks.add_result(&task, entry.index));
            }
            if (is_result || is_of_task) && !is_addressed {
                // A result event needs no handling. A flow without other work has ended.
                self.flows.add(flow, 0);
                return Vec::new();
            }
            return self.without_subscribers(flow, key, event, no_subscriber(envelope));
        }
        let open = takers.len() as u64;
        self.flows.add(flow, open);
        if let Some(task) = task {
            self.tasks.with(|tasks| tasks.open(&task, open));
        }
        self.sweep |= self.is_cancelled(&flow, task);
        let queued = QueuedEvent {
            index: entry.index,
            event: key,
            flow,
            task,
        };
        for name in takers {
            match envelope.not_before_ns {
                Some(until_ns) => {
                    let id = ActivationId::new(&self.ledger, &name, &key, 0);
                    self.wait_until(OpenActivation::new(id, name.clone(), queued), until_ns);
                }
                None => {
                    if let Some(agent) = self.agents.get_mut(&name) {
                        agent.queue.push(queued);
                        self.has_long_queues |= agent.queue.is_long();
                    }
                    self.mark_busy(&name);
                }
            }
            self.is_crowded |= self.is_half_full(&name);
        }
        Vec::new()
    }

    /// Number of events that wait for an agent, including delayed events. Events with a running
    /// attempt do not count.
    fn waiting(&self, name: &str, agent: &AgentQueue) -> u64 {
        (agent.queue.len() + self.works.of(name)).saturating_sub(agent.running.into())
    }

    fn is_half_full(&self, name: &str) -> bool {
        self.agents
            .get(name)
            .is_some_and(|agent| self.waiting(name, agent) * 2 >= agent.queue_max)
    }

    /// Checks again whether any queue is half full.
    pub fn check_queues(&mut self) {
        self.is_crowded = self.agents.keys().any(|name| self.is_half_full(name));
    }

    /// Handles an event without subscribers. The event counts as open work of its flow until its
    /// unrouted record is in the ledger.
    fn without_subscribers(
        &mut self,
        flow: FlowId,
        key: EventKey,
        event: UnroutedEvent,
        rule: String,
    ) -> Vec<RouterAction> {
        // Events of earlier hosts are ignored here. Only the manifest of their start defined
        // whether an event was a result.
        if self.is_reading_history {
            self.flows.add(flow, 0);
            return Vec::new();
        }
        self.flows.add(flow, 1);
        self.unrouted.insert(key);
        vec![RouterAction::Unrouted {
            event: Box::new(event),
            rule,
        }]
    }

    /// Begins or continues an attempt as soon as its agent can.
    fn continue_now(&mut self, work: OpenActivation) {
        self.wait_until(work, 0);
    }

    fn wait_until(&mut self, mut work: OpenActivation, until_ns: u64) {
        work.phase = ActivationPhase::WaitsForTime { until_ns };
        self.due.push(Reverse((until_ns, work.index, work.id)));
        self.works.insert(work);
    }

    /// Moves activations whose time has come to the queues of their agents. Returns those whose time
    /// for answers is over.
    pub fn wake(&mut self, now_ns: u64) -> Vec<ActivationId> {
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
            work.phase = ActivationPhase::Ready;
            let name = work.agent.clone();
            if let Some(agent) = self.agents.get_mut(&name) {
                agent.ready.push_back(id);
            }
            self.mark_busy(&name);
        }
        expired
    }

    /// The earliest time for which an activation waits.
    #[must_use]
    pub fn next_due(&self) -> Option<u64> {
        self.due.peek().map(|Reverse((until, ..))| *until)
    }

    /// Returns the next work of an agent. Waiting activations come before new events.
    pub fn pop(&mut self, name: &str) -> Option<NextWork> {
        let agent = self.agents.get_mut(name)?;
        while let Some(id) = agent.ready.pop_front() {
            // A cancelled activation is closed elsewhere.
            if self
                .works
                .get(&id)
                .is_some_and(|work| work.phase == ActivationPhase::Ready)
            {
                return Some(NextWork::Known(id));
            }
        }
        agent.queue.pop().map(NextWork::First)
    }

    /// Starts a running attempt again whose host has gone without leaving a record.
    pub fn begin_again(&mut self, id: &ActivationId) {
        let Some(work) = self.works.get_mut(id) else {
            return;
        };
        work.phase = ActivationPhase::Ready;
        work.resumed += 1;
        let (flow, task, name) = (work.flow, work.task, work.agent.clone());
        self.sweep |= self.is_cancelled(&flow, task);
        if let Some(agent) = self.agents.get_mut(&name) {
            agent.ready.push_back(*id);
        }
        self.mark_busy(&name);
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

    fn started(&mut self, entry: &Entry) {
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
            work.deployment = envelope.deployment.unwrap_or_default();
        }
    }

    fn waits_for_approval(&mut self, entry: &Entry) {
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
        let (flow, task) = (work.flow, work.task);
        self.sweep |= self.is_cancelled(&flow, task);
    }

    fn waits_for_tasks(&mut self, entry: &Entry) {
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
        let (id, flow, task) = (work.id, work.flow, work.task);
        self.sweep |= self.is_cancelled(&flow, task);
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
    fn tasks_have_ended(&mut self, id: &ActivationId) {
        let is_waiting =
            |work: &&OpenActivation| matches!(work.phase, ActivationPhase::WaitsForTasks { .. });
        if let Some(work) = self.works.get(id).filter(is_waiting).cloned() {
            self.continue_now(work);
        }
    }

    /// Ends an activation of a task, or a task whose first event has no subscribers.
    fn close_task(&mut self, task: Option<EventKey>, position: u64, has_failed: bool) {
        let close = |task| {
            self.tasks
                .with(|tasks| tasks.close(&task, position, has_failed))
        };
        if let Some(owner) = task.and_then(close) {
            self.tasks_have_ended(&owner);
        }
    }

    /// Ends an activation for good. The record at `position` tells how.
    fn finish(&mut self, work: &OpenActivation, position: u64, has_failed: bool) {
        self.spending
            .with(|spending| spending.end_activation(work.flow, work.id));
        self.sweep |= self.tasks.with(|tasks| tasks.end_owner(&work.id));
        self.close_task(work.task, position, has_failed);
        self.settle(Some(work.flow));
    }

    /// Counts the cost of a call that an earlier host recorded. The attempts of this host count theirs
    /// themselves.
    fn count_cost(&self, entry: &Entry) {
        let envelope = &entry.envelope;
        let cause = envelope.cause.unwrap_or_default();
        let is_counted =
            || envelope.target.is_some() || self.spending.with(|spending| spending.is_open(&cause));
        let work = envelope.activation.and_then(|id| self.works.get(&id));
        let Some(work) = work.filter(|_| self.is_reading_history && is_counted()) else {
            return;
        };
        let charge = Charge {
            flow: work.flow,
            activation: work.id,
            agent: work.agent.clone(),
            target: envelope.target.clone().unwrap_or_default(),
            time_ns: envelope.time_ns,
        };
        let amounts = Amounts {
            // A repeated call counts once. It can cost money again.
            calls: (envelope.target.is_some() && envelope.earlier.is_none()).into(),
            events: 0,
            tokens: envelope.tokens.unwrap_or_default(),
            cost: envelope.cost.unwrap_or_default(),
            time_ms: envelope.elapsed_ns.unwrap_or_default() / 1_000_000,
        };
        self.spending.with(|spending| match envelope.kind() {
            RecordKind::Intent => spending.add_intent(entry.leaf, charge, amounts),
            _ => {
                let is_unknown = envelope.status == Some(CallStatus::Unknown.number());
                spending.add_outcome(&cause, charge, (!is_unknown).then_some(amounts));
            }
        });
    }

    /// Counts events that an earlier host recorded.
    fn count_emitted(&self, flow: FlowId, activation: ActivationId, events: u64, time_ns: u64) {
        let work = self.works.get(&activation);
        if let Some(work) = work.filter(|_| self.is_reading_history && events > 0) {
            let charge = Charge {
                flow,
                activation,
                agent: work.agent.clone(),
                target: String::new(),
                time_ns,
            };
            let amounts = Amounts {
                events,
                ..Amounts::default()
            };
            let before = Amounts::default();
            self.spending
                .with(|spending| spending.replace(&charge, before, amounts));
        }
    }

    fn called(&mut self, entry: &Entry) {
        let work = entry
            .envelope
            .activation
            .and_then(|id| self.works.get_mut(&id));
        if let Some(work) = work {
            work.add_call(entry);
        }
    }

    fn ended(&mut self, entry: &Entry) {
        let envelope = &entry.envelope;
        let agent = envelope.agent.as_deref();
        if let Some(agent) = agent.and_then(|name| self.agents.get_mut(name)) {
            agent.recent.add(entry);
        }
        if let (Some(flow), Some(id)) = (envelope.flow, envelope.activation) {
            let events = envelope.drafts.unwrap_or_default();
            self.count_emitted(flow, id, events, envelope.time_ns);
        }
        let work = envelope.activation.and_then(|id| self.works.remove(&id));
        let next_step = envelope
            .next_step
            .and_then(NextStep::from_number)
            .unwrap_or(NextStep::Finished);
        match (work, next_step) {
            (Some(mut work), NextStep::Retry) => {
                // Later attempts read the end together with the calls.
                work.calls.push(entry.index);
                work.next_attempt();
                self.sweep |= self.is_cancelled(&work.flow, work.task);
                self.wait_until(work, envelope.not_before_ns.unwrap_or_default());
            }
            // In a cancelled flow, the operator is not asked about unknown outcomes.
            (Some(mut work), NextStep::AskOperator) if self.is_cancelled(&work.flow, work.task) => {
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

    fn answered(&mut self, entry: &Entry) {
        let envelope = &entry.envelope;
        let status = envelope.status.and_then(AnswerStatus::from_number);
        if let Some(work) = envelope.activation.and_then(|id| self.works.get_mut(&id))
            && let ActivationPhase::WaitsForApproval { question, .. } = work.phase
        {
            let is_final = status != Some(AnswerStatus::Counted);
            let mut work = work.clone();
            if Some(question) == envelope.cause
                && is_final
                && !self.is_cancelled(&work.flow, work.task)
            {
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
        if self.is_cancelled(&work.flow, work.task) {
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

    /// Returns an activation that waits for an answer, with the leaf hash of the record of the write or
    /// of the question.
    #[must_use]
    pub fn asking(&self, id: &ActivationId) -> Option<(&OpenActivation, Digest)> {
        let work = self.works.get(id)?;
        match work.phase {
            ActivationPhase::WaitsForDecision { about: record }
            | ActivationPhase::WaitsForApproval {
                question: record, ..
            } if !self.is_cancelled(&work.flow, work.task) => Some((work, record)),
            _ => None,
        }
    }

    /// Requeues a dead letter. The event is at position `index`.
    pub fn requeue(&mut self, entry: &Entry, index: u64) {
        self.next = entry.index + 1;
        let envelope = &entry.envelope;
        let generation = envelope.generation.unwrap_or_default();
        let (Some(event), Some(flow), Some(agent)) =
            (envelope.event, envelope.flow, &envelope.agent)
        else {
            return;
        };
        if !self.flows.has_work(&flow) {
            // The flow has ended, and begins with new budgets.
            self.spending.with(|spending| spending.end_flow(&flow));
        }
        if !envelope
            .activation
            .is_some_and(|letter| self.requeued.insert(letter))
        {
            return;
        }
        let id = ActivationId::new(&self.ledger, agent, &event, generation);
        let queued = QueuedEvent {
            index,
            event,
            flow,
            // The task has ended.
            task: None,
        };
        let mut work = OpenActivation::new(id, agent.clone(), queued);
        work.generation = generation;
        self.flows.add(work.flow, 1);
        self.sweep |= self.cancelled.contains(&work.flow);
        self.continue_now(work);
    }

    fn cancelled(&mut self, entry: &Entry) {
        if let Some(task) = entry.envelope.task {
            self.tasks.with(|tasks| tasks.cancel(&task));
            self.sweep = true;
            return;
        }
        if let Some(flow) = entry.envelope.flow.filter(|flow| self.flows.has_work(flow)) {
            self.cancelled.insert(flow);
            self.sweep = true;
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
        let cancelled = self
            .works
            .iter()
            .filter(|work| self.is_cancelled(&work.flow, work.task));
        let mut ids: Vec<(u64, ActivationId)> =
            cancelled.map(|work| (work.index, work.id)).collect();
        ids.sort_unstable();
        ids.into_iter().map(|(_, id)| id).collect()
    }

    /// True if the flow or the task was cancelled and has not ended yet. Nothing new may start in it.
    #[must_use]
    pub fn is_cancelled(&self, flow: &FlowId, task: Option<EventKey>) -> bool {
        let is_cancelled = |task| self.tasks.with(|tasks| tasks.is_cancelled(&task));
        self.cancelled.contains(flow) || task.is_some_and(is_cancelled)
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
        self.asking.retain(|id| works.get(id).is_some());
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

    /// True if the flow is open, and all of its work waits for people, or for tasks that do.
    #[must_use]
    pub fn waits_for_people(&mut self, flow: &FlowId) -> bool {
        let works = &self.works;
        self.asking.retain(|id| {
            let work = works.get(id);
            work.is_some_and(|work| work.phase.waits_for_people())
        });
        let asking = self.asking.iter().filter_map(|id| works.get(id));
        let waiting = asking.filter(|work| work.flow == *flow).count();
        let joining = self.tasks.with(|tasks| {
            let owners = tasks.waiting().filter_map(|id| works.get(id));
            owners.filter(|work| work.flow == *flow).count()
        });
        waiting > 0 && self.flows.work(flow) == (waiting + joining) as u64
    }

    /// The event counter of a flow.
    #[must_use]
    pub fn events_of(&self, flow: &FlowId) -> FlowEvents {
        self.flows.events(flow)
    }

    /// Returns an agent with a full queue if the queues of all subscribers of this topic are full. `section` finds the
    /// section of a deployment.
    #[must_use]
    pub fn full_queue(
        &self,
        topic: &Topic,
        section: impl Fn(&Digest) -> Option<String>,
    ) -> Option<FullQueue> {
        let takers = self.routes.subscribers(topic);
        let full_queue = |name: &String| {
            let agent = self.agents.get(name)?;
            let waiting = self.waiting(name, agent);
            let full = FullQueue {
                agent: name.clone(),
                section: section(&agent.deployment).unwrap_or_else(|| format!("[agent.{name}]")),
                waiting,
                queue_max: agent.queue_max,
            };
            (waiting >= agent.queue_max).then_some(full)
        };
        let full: Option<Vec<FullQueue>> = takers.iter().map(full_queue).collect();
        full?.into_iter().next()
    }

    /// Checks whether an agent's dead letter in a flow can be requeued.
    ///
    /// # Errors
    /// The reason why not.
    pub fn may_requeue(&self, agent: &str, flow: &FlowId) -> Result<(), &'static str> {
        if self.cancelled.contains(flow) {
            return Err("its flow is being cancelled");
        }
        match self.routes.of(agent).is_empty() {
            true => Err("its agent is no longer in the manifest"),
            false => Ok(()),
        }
    }
}
