//! The router's task. It reads new records, dispatches attempts, and answers callers that wait for
//! a flow.

use super::closing;
use super::command::{RouterCommand, RouterError, RouterHandle};
use super::placement::{AttemptPlace, Workers};
use super::snapshot::{self, RouterSnapshot};
use super::state::{NextWork, RouterAction, RouterState, UnroutedEvent};
use crate::activation::{self, ActivationError, AttemptTask, HostContext};
use crate::open_activations::{ActivationPhase, OpenActivation};
use crate::workers::{AttemptId, AttemptOrder, WorkerEvent};
use manes_engine::attempt::cancelled;
use manes_engine::deploy::Deployment;
use manes_engine::journal::SharedState;
use manes_engine::threads::AgentLoad;
use manes_format::ids::{ActivationId, Digest, FlowId};
use manes_format::next_step::NextStep;
use manes_format::record::{AnswerStatus, EndStatus, Envelope, Record, RecordKind};
use manes_ledger::{Entry, LedgerError};
use manes_policy::topic::Pattern;
use std::collections::{HashMap, HashSet, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::Duration;
use tokio::sync::{Notify, mpsc, oneshot};

/// Number of entries that are read at a time.
const READ_WINDOW: usize = 1024;
/// Maximum number of attempts on one host that all agents share. Each attempt holds one instance for
/// the agent and one for each provider.
pub(super) const ATTEMPTS_AT_ONCE: u32 = 64;
/// Maximum number of running attempts on this host. An agent without a running attempt may start one
/// even if all shared attempts are in use, so that agents that only wait cannot block the others.
const ATTEMPTS_MAX: u32 = 256;
/// While more attempts than this are running, the router's own task routes the events that they
/// emit. The router's thread has a higher priority than the threads of agents, so no agent can
/// delay it.
const ROUTED_BY_ATTEMPTS_MAX: u32 = 4;
/// Maximum number of times that an attempt is resumed. An attempt that crashes its host each time
/// must not do so forever.
pub(super) const RESUMES_MAX: u64 = 3;
/// Longest time that the router waits without checking for work.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// Interval of checks while the ledger has no space, or while the router is stopping.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Time that running attempts have to end when a host without disk space is stopped.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of commands that may wait.
const COMMANDS: usize = 256;

struct Router {
    context: HostContext,
    state: RouterState,
    prepared: HashMap<Digest, Arc<Deployment>>,
    /// Callers that wait for the end of a flow.
    waiters: HashMap<FlowId, Vec<FlowWaiter>>,
    /// Activations that the last host left open. They are handled when attempts may start.
    open: Vec<ActivationId>,
    /// Attempts of other hosts that this host has to continue. Their agents count them as running.
    left_open: VecDeque<(AttemptId, String)>,
    /// The running attempts of this host. An attempt is cancelled when its sender is used or dropped.
    attempts: HashMap<ActivationId, (u64, oneshot::Sender<()>)>,
    /// The agents for whose queue a task is reading the ledger.
    refilling: HashSet<String>,
    pieces: mpsc::UnboundedSender<QueuePiece>,
    /// Other hosts that run attempts for this host.
    workers: Workers,
    notes: mpsc::UnboundedSender<RouterNote>,
    /// Number of running attempts on this host.
    running: u32,
    /// False until everything is deployed. Nothing is dispatched before.
    begun: bool,
    /// Position of the first record that this host wrote.
    past: u64,
    /// Time at which the router was told to stop.
    stopping: Option<tokio::time::Instant>,
    /// True while a queue is at least half full. Submissions must then check whether there is room.
    crowded: Arc<AtomicBool>,
    /// True if the ledger had no space at the last dispatch.
    is_full: bool,
    /// The shared handle of this router.
    shared: Weak<SharedRouter>,
    /// The runtime on which the router starts its own tasks, independent of the calling thread.
    tasks: tokio::runtime::Handle,
}

/// The router, shared by its own task and the tasks of attempts.
///
/// A task that ends an attempt also routes the events that the attempt emitted, unless the router
/// is already in use at that moment. The next attempt then starts on the same thread, without
/// waking another task.
struct SharedRouter {
    router: Mutex<Router>,
    notes: mpsc::UnboundedSender<RouterNote>,
    /// Wakes the router's own task.
    wake: Notify,
}

impl SharedRouter {
    fn lock(&self) -> Result<MutexGuard<'_, Router>, RouterError> {
        self.router
            .lock()
            .map_err(|_| RouterError::Panicked("it panicked while it routed".to_owned()))
    }

    /// Handles a note and routes new records. If the router is in use, its own task does this
    /// instead.
    fn take(&self, note: RouterNote) {
        let Ok(mut router) = self.router.try_lock() else {
            // The receiver is dropped only when the host has ended.
            let _ = self.notes.send(note);
            return;
        };
        if router.running > ROUTED_BY_ATTEMPTS_MAX {
            drop(router);
            let _ = self.notes.send(note);
            return;
        }
        let due = router.state.next_due();
        let routed = catch_unwind(AssertUnwindSafe(|| {
            router.handle_note(note).and_then(|()| router.advance())
        }));
        // The router's task sleeps until the earliest due time. Wake it if that time changed or if
        // the host is stopping.
        let is_awaited = router.stopping.is_some() || router.state.next_due() != due;
        match routed {
            Ok(Ok(())) if !is_awaited => {}
            Ok(Ok(())) => self.wake.notify_one(),
            Ok(Err(error)) => drop(self.notes.send(RouterNote::Failed(error))),
            Err(_) => drop(self.notes.send(RouterNote::Failed(RouterError::Panicked(
                "it panicked while it routed".to_owned(),
            )))),
        }
    }
}

/// Reports the end of an attempt to the router, even if its task panicked.
struct AttemptGuard {
    /// Cannot be upgraded after the host has ended.
    router: Weak<SharedRouter>,
    id: ActivationId,
    number: u64,
    agent: String,
    result: Result<(), ActivationError>,
}

impl AttemptGuard {
    fn end(mut self, result: Result<(), ActivationError>) {
        self.result = result;
    }
}

impl Drop for AttemptGuard {
    fn drop(&mut self) {
        let result = std::mem::replace(&mut self.result, Ok(()));
        if let Some(router) = self.router.upgrade() {
            router.take(RouterNote::Ended(
                self.id,
                self.number,
                std::mem::take(&mut self.agent),
                result,
            ));
        }
    }
}

/// A caller that waits for the end of a flow. It gets an answer only after the entry at `after` was
/// read.
struct FlowWaiter {
    after: u64,
    reply: oneshot::Sender<u64>,
}

/// A message from the router's tasks to the router. There is at most one for each attempt and each
/// append.
#[derive(Debug)]
enum RouterNote {
    /// An attempt of this agent has ended.
    Ended(ActivationId, u64, String, Result<(), ActivationError>),
    /// The router cannot continue.
    Failed(RouterError),
}

/// Entries that a task has read for the long queue of an agent.
struct QueuePiece {
    agent: String,
    /// Position of the first entry.
    from: u64,
    /// The entries, without their bodies.
    entries: Result<Vec<Entry>, RouterError>,
}

/// Reads the records of earlier hosts and starts the router.
///
/// # Errors
/// The ledger cannot be read or appended to.
pub async fn start(
    context: HostContext,
    results: Vec<Pattern>,
) -> Result<RouterHandle, RouterError> {
    let mut state = RouterSnapshot::read(&context.ledger)?.into_state();
    let open = state.begin().map_err(RouterError::Backlog)?;
    state.results = results;
    let past = state.next;
    let (notes, noted) = mpsc::unbounded_channel();
    let (pieces, read_pieces) = mpsc::unbounded_channel();
    let crowded = Arc::new(AtomicBool::new(true));
    let mut router = Router {
        context,
        state,
        prepared: HashMap::new(),
        waiters: HashMap::new(),
        open,
        left_open: VecDeque::new(),
        attempts: HashMap::new(),
        refilling: HashSet::new(),
        pieces,
        workers: Workers::new(),
        notes: notes.clone(),
        running: 0,
        begun: false,
        past,
        stopping: None,
        crowded: crowded.clone(),
        is_full: false,
        shared: Weak::new(),
        tasks: tokio::runtime::Handle::current(),
    };
    let (commands, inbox) = mpsc::channel(COMMANDS);
    let shared = Arc::new_cyclic(|shared| {
        router.shared = shared.clone();
        SharedRouter {
            router: Mutex::new(router),
            notes,
            wake: Notify::new(),
        }
    });
    let (workers, events) = mpsc::unbounded_channel();
    let task = tokio::spawn(run(shared, inbox, noted, events, read_pieces));
    Ok(RouterHandle {
        commands,
        workers,
        task,
        crowded,
    })
}

/// The router's own task. It follows the ledger, executes commands, and starts activations whose
/// time has come.
async fn run(
    shared: Arc<SharedRouter>,
    mut inbox: mpsc::Receiver<RouterCommand>,
    mut noted: mpsc::UnboundedReceiver<RouterNote>,
    mut workers: mpsc::UnboundedReceiver<WorkerEvent>,
    mut pieces: mpsc::UnboundedReceiver<QueuePiece>,
) -> Result<(), RouterError> {
    let mut ordered = shared.lock()?.context.ledger.ordered();
    loop {
        let (timer, is_stopping) = {
            let mut router = shared.lock()?;
            // Each queue has at most one piece, and only `advance` requests the next one.
            while router.stopping.is_none()
                && let Ok(piece) = pieces.try_recv()
            {
                router.refill(piece)?;
            }
            router.advance()?;
            if router.is_done() {
                return Ok(());
            }
            (router.until_next(), router.stopping.is_some())
        };
        // The branches are checked in this order, so that a simulated run is deterministic. No
        // branch can starve: notes are few, commands are bounded, and new records and pieces are
        // read in every round.
        tokio::select! {
            biased;
            Some(note) = noted.recv() => shared.lock()?.handle_note(note)?,
            Some(event) = workers.recv() => shared.lock()?.handle_worker(event)?,
            command = inbox.recv(), if !is_stopping => {
                let mut router = shared.lock()?;
                match command {
                    // The caller may know all records up to now. The answer must not be based on an
                    // older state.
                    Some(command) => {
                        router.advance()?;
                        router.command(command)?;
                    }
                    None => router.stopping = Some(tokio::time::Instant::now()),
                }
            }
            Some(piece) = pieces.recv(), if !is_stopping => shared.lock()?.refill(piece)?,
            changed = ordered.changed() => {
                if changed.is_err() {
                    return Err(shared.lock()?.context.ledger.stop_reason().into());
                }
            }
            () = shared.wake.notified() => {}
            () = tokio::time::sleep(timer) => {}
        }
    }
}

impl Router {
    /// True if the router was stopped and no attempt is running.
    fn is_done(&self) -> bool {
        // Attempts that wait for disk space are resumed by the next host. Other attempts have time
        // to end.
        let patience = self
            .stopping
            .is_some_and(|since| since.elapsed() > STOP_TIMEOUT);
        self.stopping.is_some()
            && ((self.running == 0 && self.workers.are_idle())
                || (patience && self.context.ledger.is_stuck()))
    }

    /// Resumes an attempt that has a start and no end, or closes it: another host left it open, or it waited
    /// for people.
    fn resume(&mut self, id: ActivationId) -> Result<(), RouterError> {
        let Some(work) = self
            .state
            .works
            .get(&id)
            .filter(|work| work.phase == ActivationPhase::Running)
            .cloned()
        else {
            return Ok(());
        };
        if let Some(deployment) = self.may_resume(&work) {
            tracing::info!(agent = work.agent, "resuming an open attempt");
            self.spawn(work, deployment, AttemptPlace::ThisHost);
            return Ok(());
        }
        let cancelled = self.state.is_cancelled(&work.flow, work.task);
        let status = if cancelled {
            EndStatus::Cancelled
        } else {
            EndStatus::Interrupted
        };
        tracing::warn!(
            agent = work.agent,
            "closing an open attempt that cannot be resumed"
        );
        let agent = self.state.agents.get(&work.agent);
        let attempts = agent.map_or(1, |agent| agent.attempts);
        let records = closing::close(&self.context, &work, status, attempts)?;
        self.record(records);
        Ok(())
    }

    /// Returns the deployment with which an open attempt started, if the attempt can be resumed
    /// under it.
    fn may_resume(&self, work: &OpenActivation) -> Option<Arc<Deployment>> {
        let free = work.resumed < RESUMES_MAX && !self.state.is_cancelled(&work.flow, work.task);
        let agent = self.state.agents.get(&work.agent);
        let agent = agent.filter(|agent| agent.is_active && free)?;
        let pinned = self.prepared.get(&work.deployment)?;
        // An attempt that has waited must not keep grants that were removed in the meantime.
        let is_current = agent.deployment == work.deployment || pinned.active_grants.is_some();
        (is_current || !work.has_waited()).then(|| pinned.clone())
    }

    /// Refuses the calls that were not approved in time.
    fn expire(&self, expired: &[ActivationId]) {
        let now = self.context.system.clock.now_ns();
        let answer = |id: &ActivationId| {
            let (work, question) = self.state.asking(id)?;
            let envelope = Envelope {
                cause: Some(question),
                flow: Some(work.flow),
                event: Some(work.event),
                agent: Some(work.agent.clone()),
                activation: Some(work.id),
                status: Some(AnswerStatus::Expired.number()),
                principal: Some("host".to_owned()),
                critical: Some(true),
                ..Envelope::new(RecordKind::Answer, now)
            };
            Some(Record::new(envelope, None, true))
        };
        self.record(expired.iter().filter_map(answer).collect());
    }

    fn act(&self, actions: Vec<RouterAction>) {
        let unrouted =
            |RouterAction::Unrouted { event, rule }: RouterAction| self.unrouted(&event, &rule);
        self.record(actions.into_iter().map(unrouted).collect());
    }

    /// Cancels an activation. A running attempt closes itself. Any other activation is closed by
    /// the returned records.
    fn cancel(&mut self, id: ActivationId) -> Result<Vec<Record>, RouterError> {
        let Some(work) = self.state.works.get_mut(&id) else {
            return Ok(Vec::new());
        };
        if work.phase == ActivationPhase::Running {
            if let Some((_, attempt)) = self.attempts.remove(&id) {
                // If the attempt has already ended, its end stays as it is. Work that follows from
                // it is closed as soon as the router reads it.
                let _ = attempt.send(());
            }
            let number = work.attempt;
            self.workers.cancel(AttemptId {
                activation: id,
                number,
            });
            return Ok(Vec::new());
        }
        if matches!(work.phase, ActivationPhase::WaitsForDecision { .. }) {
            work.next_attempt();
        }
        work.phase = ActivationPhase::Running;
        let work = work.clone();
        if work.start.is_some() {
            // The attempt waited for people.
            self.resume(id)?;
            return Ok(Vec::new());
        }
        Ok(self.cancelled(&work)?)
    }

    fn cancelled(&self, work: &OpenActivation) -> Result<Vec<Record>, LedgerError> {
        let end = (EndStatus::Cancelled, NextStep::Finished);
        let why = format!("{} before it began", cancelled(work.task.is_some()));
        self.never_ran(work, end, &why)
    }

    fn never_ran(
        &self,
        work: &OpenActivation,
        end: (EndStatus, NextStep),
        why: &str,
    ) -> Result<Vec<Record>, LedgerError> {
        let event = self.context.ledger.read(work.index, 1)?.into_iter().next();
        let Some(event) = event else {
            return Ok(Vec::new());
        };
        let deployment = self
            .state
            .agents
            .get(&work.agent)
            .map(|agent| agent.deployment)
            .unwrap_or_default();
        Ok(closing::never_ran(
            &self.context,
            work,
            (&event, deployment),
            end,
            why,
        ))
    }

    /// Closes an attempt that could not be executed. The host and its other attempts continue.
    fn close_failed(
        &mut self,
        id: &ActivationId,
        attempt: u64,
        why: &str,
    ) -> Result<(), RouterError> {
        // The attempt may have failed after its end was recorded.
        self.advance()?;
        let is_open = |work: &&OpenActivation| {
            work.phase == ActivationPhase::Running && work.attempt == attempt
        };
        let Some(work) = self.state.works.get(id).filter(is_open) else {
            return Ok(());
        };
        tracing::error!(agent = work.agent, "cannot execute an attempt: {why}");
        let records = match work.start {
            Some(_) => closing::close(&self.context, work, EndStatus::Fault, work.attempt)?,
            None => self.never_ran(work, (EndStatus::Fault, NextStep::DeadLetter), why)?,
        };
        self.record(records);
        Ok(())
    }

    /// Closes the remaining work of cancelled flows.
    fn sweep(&mut self) -> Result<(), RouterError> {
        let mut records = Vec::new();
        for id in self.state.sweep() {
            records.extend(self.cancel(id)?);
        }
        self.record(records);
        Ok(())
    }

    fn read(&mut self) -> Result<Vec<RouterAction>, RouterError> {
        let mut actions = Vec::new();
        loop {
            let entries = self.context.ledger.read(self.state.next, READ_WINDOW)?;
            if entries.is_empty() {
                return Ok(actions);
            }
            for entry in &entries {
                actions.extend(snapshot::take(
                    &mut self.state,
                    &self.context.ledger,
                    entry,
                )?);
            }
        }
    }

    fn handle_note(&mut self, note: RouterNote) -> Result<(), RouterError> {
        match note {
            RouterNote::Failed(error) => Err(error),
            RouterNote::Ended(id, number, agent, result) => {
                // The next attempt may have started already, or this one may have continued after a wait.
                if self
                    .attempts
                    .get(&id)
                    .is_some_and(|(attempt, cancel)| *attempt == number && cancel.is_closed())
                {
                    self.attempts.remove(&id);
                }
                self.running -= 1;
                self.attempt_ended(&id, number, &agent, result)
            }
        }
    }

    fn attempt_ended(
        &mut self,
        id: &ActivationId,
        number: u64,
        agent: &str,
        result: Result<(), ActivationError>,
    ) -> Result<(), RouterError> {
        if let Some(agent) = self.state.agents.get_mut(agent) {
            agent.running -= 1;
        }
        self.state.mark_busy(agent);
        match result {
            Ok(()) => Ok(()),
            Err(ActivationError::Ledger(error)) => Err(error.into()),
            Err(ActivationError::Attempt(why)) => self.close_failed(id, number, &why),
        }
    }

    fn handle_worker(&mut self, event: WorkerEvent) -> Result<(), RouterError> {
        match event {
            WorkerEvent::Joined(handle) => {
                tracing::info!(
                    host = handle.name,
                    cores = handle.cores,
                    "another host runs attempts for this host"
                );
                self.workers.add(handle);
            }
            WorkerEvent::Prepared {
                worker,
                deployment,
                is_ready,
            } => self.workers.prepared(worker, deployment, is_ready),
            WorkerEvent::Leaving { worker } => self.workers.leave(worker),
            WorkerEvent::Ended {
                worker,
                attempt,
                result,
            } => {
                if let Some(agent) = self.workers.ended(worker, &attempt) {
                    let AttemptId { activation, number } = attempt;
                    self.attempt_ended(&activation, number, &agent, result)?;
                }
            }
            WorkerEvent::Left { worker } => {
                let Some((host, attempts)) = self.workers.remove(worker) else {
                    return Ok(());
                };
                tracing::info!(host, "another host has stopped running attempts");
                self.left_open.extend(attempts);
            }
        }
        Ok(())
    }

    /// Continues the attempts of other hosts, as far as there is room. All of their records have been
    /// read. When the router is stopping, it leaves them to the next host.
    fn continue_left_open(&mut self) -> Result<(), RouterError> {
        while self.begun && self.stopping.is_none() && self.running < ATTEMPTS_MAX {
            let Some((AttemptId { activation, number }, agent)) = self.left_open.pop_front() else {
                break;
            };
            self.attempt_ended(&activation, number, &agent, Ok(()))?;
            let work = self.state.works.get(&activation).filter(|work| {
                // The attempt may have ended.
                work.phase == ActivationPhase::Running && work.attempt == number
            });
            match work.map(|work| work.start) {
                Some(Some(_)) => self.resume(activation)?,
                Some(None) => self.state.begin_again(&activation),
                None => {}
            }
        }
        Ok(())
    }

    /// Reads and routes new records, dispatches attempts, and answers callers whose flow has ended.
    fn advance(&mut self) -> Result<(), RouterError> {
        let actions = self.read()?;
        self.act(actions);
        self.sweep()?;
        let expired = self.state.wake(self.context.system.clock.now_ns());
        self.expire(&expired);
        self.continue_left_open()?;
        self.dispatch()?;
        self.read_long_queues();
        self.crowded.store(self.state.is_crowded, Ordering::Relaxed);
        for flow in self.state.take_ended() {
            for waiter in self.waiters.remove(&flow).unwrap_or_default() {
                self.wait(flow, waiter);
            }
        }
        Ok(())
    }

    /// Answers the caller if the flow has ended, and otherwise when it ends. The answer is the
    /// number of records that prove the end. These records may not be durable yet.
    fn wait(&mut self, flow: FlowId, waiter: FlowWaiter) {
        if self.state.next > waiter.after && !self.state.is_open(&flow) {
            // The caller may have stopped waiting. That is not an error.
            let _ = waiter.reply.send(self.state.next);
        } else {
            let waiters = self.waiters.entry(flow).or_default();
            waiters.retain(|other| !other.reply.is_closed());
            waiters.push(waiter);
        }
    }

    /// Starts to read further events for agents whose queue window has plenty of room. Old entries
    /// come from the disk, which must not delay the router. The task does not wait for a turn. Otherwise
    /// other agents could append faster than it reads.
    fn read_long_queues(&mut self) {
        if !self.state.has_long_queues {
            return;
        }
        self.state.has_long_queues = false;
        for (name, agent) in &self.state.agents {
            self.state.has_long_queues |= agent.queue.is_long();
            let Some(from) = agent.queue.refill_position() else {
                continue;
            };
            if !self.refilling.insert(name.clone()) {
                continue;
            }
            let (ledger, pieces) = (self.context.ledger.clone(), self.pieces.clone());
            let agent = name.clone();
            self.context.threads.spawn(AgentLoad::Heavy, async move {
                let mut entries =
                    match catch_unwind(AssertUnwindSafe(|| ledger.read(from, READ_WINDOW))) {
                        Ok(read) => read.map_err(RouterError::from),
                        Err(_) => Err(RouterError::Panicked(
                            "it panicked while it read a queue".to_owned(),
                        )),
                    };
                // The queue needs only the envelopes, and many pieces can wait at the same time.
                for entry in entries.iter_mut().flatten() {
                    entry.body = None;
                }
                // The receiver is dropped only when the host has ended.
                let _ = pieces.send(QueuePiece {
                    agent,
                    from,
                    entries,
                });
            });
        }
    }

    /// Adds the events of a piece to the queue window of its agent.
    fn refill(&mut self, piece: QueuePiece) -> Result<(), RouterError> {
        let (name, entries) = (piece.agent, piece.entries?);
        self.refilling.remove(&name);
        // The window may have moved while the entries were read.
        if let Some(agent) = self.state.agents.get_mut(&name)
            && agent.queue.wants_any() == Some(piece.from)
        {
            if !agent.queue.refill(&name, &entries) {
                return Err(RouterError::Backlog(name));
            }
            self.state.mark_busy(&name);
        }
        Ok(())
    }

    fn until_next(&self) -> Duration {
        if self.is_full || self.stopping.is_some() {
            return CHECK_INTERVAL;
        }
        let now = self.context.system.clock.now_ns();
        let until = self
            .state
            .next_due()
            .map(|until| Duration::from_nanos(until.saturating_sub(now)));
        until.unwrap_or(WAIT_MAX).min(WAIT_MAX)
    }

    fn dispatch(&mut self) -> Result<(), RouterError> {
        if self.stopping.is_some() || !self.begun {
            return Ok(());
        }
        self.is_full = self.context.ledger.is_stuck();
        let mut closed = Vec::new();
        // Each agent gets one turn. An agent that cannot start an attempt because all slots are in
        // use is tried in the next round, after the agents behind it.
        for _ in 0..self.state.busy.len() {
            let has_room = self.running < ATTEMPTS_MAX || self.workers.have_room();
            if !has_room || self.is_full {
                break;
            }
            let Some(name) = self.state.next_busy() else {
                break;
            };
            while let Some(deployment) = self.may_begin(&name) {
                let Some(place) = self.place(&name, &deployment) else {
                    self.state.mark_busy(&name);
                    break;
                };
                let Some(next) = self.state.pop(&name) else {
                    break;
                };
                closed.extend(self.begin(&name, next, deployment, place)?);
            }
        }
        self.record(closed);
        Ok(())
    }

    /// Returns the deployment under which the agent may start another attempt. This checks only the
    /// state of the agent, not the shared slots.
    fn may_begin(&self, name: &str) -> Option<Arc<Deployment>> {
        let agent = self.state.agents.get(name)?;
        let free = agent.is_active && !agent.paused && agent.running < agent.concurrency;
        self.prepared
            .get(&agent.deployment)
            .filter(|_| free)
            .cloned()
    }

    /// Chooses the host for another attempt of the agent. `None` if no host has room for it.
    fn place(&mut self, name: &str, deployment: &Arc<Deployment>) -> Option<AttemptPlace> {
        let is_idle = self
            .state
            .agents
            .get(name)
            .is_some_and(|agent| agent.running == 0);
        let max = if is_idle {
            ATTEMPTS_MAX
        } else {
            ATTEMPTS_AT_ONCE
        };
        self.workers.choose((self.running, max), deployment)
    }

    /// Starts an attempt. If the flow was cancelled, returns the records that close the activation
    /// instead.
    fn begin(
        &mut self,
        name: &str,
        next: NextWork,
        deployment: Arc<Deployment>,
        place: AttemptPlace,
    ) -> Result<Vec<Record>, RouterError> {
        let id = match next {
            NextWork::First(queued) => self.state.begin_first(name, queued),
            NextWork::Known(id) => id,
        };
        let Some(work) = self.state.works.get_mut(&id) else {
            return Ok(Vec::new());
        };
        work.phase = ActivationPhase::Running;
        let work = work.clone();
        if work.start.is_some() {
            self.resume(id)?;
            return Ok(Vec::new());
        }
        if self.state.is_cancelled(&work.flow, work.task) {
            return Ok(self.cancelled(&work)?);
        }
        self.spawn(work, deployment, place);
        Ok(Vec::new())
    }

    /// Starts a new attempt or resumes an open one.
    fn spawn(
        &mut self,
        mut work: OpenActivation,
        deployment: Arc<Deployment>,
        place: AttemptPlace,
    ) {
        if let Some(agent) = self.state.agents.get_mut(&work.agent) {
            agent.running += 1;
        }
        work.root = self.state.root_of(&work.flow);
        let shared = SharedState {
            flow_events: self.state.events_of(&work.flow),
            spending: self.state.spending.clone(),
            tasks: self.state.tasks.clone(),
        };
        // An earlier host may have started this event without leaving a record, and may have
        // crashed because of it.
        let may_have_started = work.index < self.past || work.resumed > 0;
        if let AttemptPlace::Worker(worker) = place {
            let order = AttemptOrder {
                deployment,
                work,
                flow: shared.flow_events,
                may_have_started,
            };
            return self.workers.run(worker, order);
        }
        self.running += 1;
        let (cancel, cancelled) = oneshot::channel();
        let id = work.id;
        let number = work.attempt;
        self.attempts.insert(id, (number, cancel));
        let context = self.context.clone();
        let panicked = Err(ActivationError::Attempt("its task panicked".to_owned()));
        let attempt = AttemptGuard {
            router: self.shared.clone(),
            id,
            number,
            agent: work.agent.clone(),
            result: panicked,
        };
        self.context.threads.spawn(deployment.load(), async move {
            let HostContext {
                ledger,
                system,
                memory,
                ..
            } = context;
            let run = async {
                // An old event has to be read from the disk and checked. This counts as computing time
                // of its agent, and must not delay the router.
                let read = async {
                    AttemptTask::read(&*ledger, &work, shared, may_have_started, &deployment)
                };
                let task = deployment.compute_time().run(read).await?;
                let memory = Some(&*memory);
                activation::execute(&system, ledger, &deployment, task, memory, cancelled).await
            };
            attempt.end(run.await);
        });
    }

    fn command(&mut self, command: RouterCommand) -> Result<(), RouterError> {
        match command {
            RouterCommand::Prepare(deployment) => self.prepare(deployment),
            RouterCommand::Results(results) => self.state.results = results,
            RouterCommand::AwaitFlow { flow, after, reply } => {
                self.wait(flow, FlowWaiter { after, reply })
            }
            // The caller may have stopped waiting. That is not an error.
            RouterCommand::Agents(reply) => drop(reply.send(self.state.view())),
            RouterCommand::Prove { tasks, reply } => self.workers.prove(tasks, reply),
            RouterCommand::Peers { topic, reply } => {
                drop(reply.send(self.state.peers(topic.as_ref())));
            }
            RouterCommand::FullQueue { topic, reply } => {
                self.state.check_queues();
                let section = |leaf: &_| {
                    self.prepared
                        .get(leaf)
                        .map(|deployment| deployment.section())
                };
                drop(reply.send(self.state.full_queue(&topic, section)));
            }
            RouterCommand::OpenDeployments(reply) => {
                let open = self.state.works.iter().filter(|work| work.start.is_some());
                drop(reply.send(open.map(|work| work.deployment).collect()));
            }
            RouterCommand::IsOpen { flow, reply } => drop(reply.send(self.state.is_open(&flow))),
            RouterCommand::MayRequeue { agent, flow, reply } => {
                let _is_received = reply.send(self.state.may_requeue(&agent, &flow));
            }
            RouterCommand::WaitsForPeople { flow, reply } => {
                let _is_received = reply.send(self.state.waits_for_people(&flow));
            }
            RouterCommand::Asking { activation, reply } => {
                // An attempt that has just asked may still be ending.
                let asking = self.state.asking(&activation).filter(|(work, _)| {
                    !self.attempts.contains_key(&work.id) && !self.workers.run_attempt_of(&work.id)
                });
                let asking = asking.map(|(work, about)| (work.clone(), about));
                drop(reply.send(asking));
            }
            RouterCommand::Begin => {
                self.begun = true;
                for activation in std::mem::take(&mut self.open) {
                    let Some(work) = self.state.works.get(&activation) else {
                        continue;
                    };
                    let number = work.attempt;
                    let name = work.agent.clone();
                    if let Some(agent) = self.state.agents.get_mut(&name) {
                        agent.running += 1;
                    }
                    let attempt = AttemptId { activation, number };
                    self.left_open.push_back((attempt, name));
                }
            }
            RouterCommand::Stop => {
                self.stopping = Some(tokio::time::Instant::now());
                // Callers that wait for a flow get the error that the host has stopped.
                self.waiters.clear();
            }
        }
        Ok(())
    }

    /// Registers the code of a deployment. Drops older deployments of the same agent, except the
    /// active one, once no attempt can start under them any more.
    fn prepare(&mut self, deployment: Arc<Deployment>) {
        if self.begun {
            let current = self
                .state
                .agents
                .get(&deployment.name)
                .map(|agent| agent.deployment);
            self.prepared.retain(|leaf, other| {
                other.name != deployment.name
                    || current == Some(*leaf)
                    || self.workers.use_deployment(leaf)
            });
        }
        let name = deployment.name.clone();
        self.prepared.insert(deployment.leaf, deployment);
        self.state.mark_busy(&name);
    }

    fn unrouted(&self, event: &UnroutedEvent, rule: &str) -> Record {
        let envelope = Envelope {
            cause: Some(event.leaf),
            flow: event.flow,
            event: event.event,
            topic: Some(event.topic.clone()),
            rule: Some(rule.to_owned()),
            ..Envelope::new(RecordKind::Unrouted, self.context.system.clock.now_ns())
        };
        tracing::warn!(topic = event.topic, "an event is unrouted: {rule}");
        Record::new(envelope, None, true)
    }

    /// Appends records without waiting. The router gets them back through `read`.
    fn record(&self, records: Vec<Record>) {
        if records.is_empty() {
            return;
        }
        let ledger = self.context.ledger.clone();
        let notes = self.notes.clone();
        self.tasks.spawn(async move {
            for piece in closing::pieces(records) {
                if let Err(error) = ledger.append_when_room(piece).await {
                    // The receiver is dropped only when the host has ended.
                    let _ = notes.send(RouterNote::Failed(error.into()));
                    return;
                }
            }
        });
    }
}
