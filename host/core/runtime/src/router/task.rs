//! The router's task. It reads new records, dispatches attempts, and answers callers that wait for
//! a flow.

mod backlog;
mod dispatch;
mod held;
mod overload;
mod records;
mod report;
mod unread;
mod workers;

use super::command::{RouterCommand, RouterError};
use super::placement::Workers;
use super::snapshot::{self, RouterSnapshot};
use super::state::{RouterAction, RouterState};
use crate::activation::open_activations::ActivationPhase;
use crate::activation::undoing::AfterEnd;
use crate::activation::{ActivationError, HostContext};
use crate::workers::{AttemptId, STREAMS_GRACE, WorkerEvent};
use manes_engine::deploy::Deployment;
use manes_engine::scheduling::slots::Slots;
use manes_engine::shared::activation_ends::ActivationEnds;
use manes_format::ids::{ActivationId, Digest, FlowId};
use manes_ledger::Entry;
use manes_policy::topic::Pattern;
use std::collections::{HashMap, HashSet, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::Duration;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::JoinHandle;

/// Number of entries that are read at a time.
const READ_WINDOW: usize = 1024;
/// While more attempts than this are running, the router's own task routes the events that they
/// emit. The router's thread has a higher priority than the threads of agents, so no agent can
/// delay it.
const ROUTED_BY_ATTEMPTS_MAX: u32 = 4;
/// Longest time that the router waits without checking for work.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// Interval of checks while the ledger has no space, the memory is full, or while the router is stopping.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Time that running attempts have to end when a host without disk space is stopped.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// Time in which a host that takes over usually begins. That can also take for ever, or wait for a cancelled attempt itself.
const OFFERS_MAX: Duration = Duration::from_secs(5);
/// Maximum number of commands that may wait.
const COMMANDS: usize = 256;

struct Router {
    context: HostContext,
    state: RouterState,
    prepared: HashMap<Digest, Arc<Deployment>>,
    /// The keys of `prepared`, by agent.
    prepared_of: HashMap<String, Vec<Digest>>,
    /// Callers that wait for the end of a flow.
    waiters: HashMap<FlowId, Vec<FlowWaiter>>,
    ends: ActivationEnds,
    /// Activations that the last host left open. They are handled when attempts may start.
    open: Vec<ActivationId>,
    /// Attempts of other hosts that this host has to continue. Their agents count them as running.
    left_open: VecDeque<(AttemptId, String)>,
    /// Those of them that wait for the outcomes of their writes.
    held: held::HeldAttempts,
    unread: unread::UnreadRequests,
    /// The running attempts of this host. An attempt is cancelled when its sender is used or dropped.
    attempts: HashMap<ActivationId, (u64, oneshot::Sender<AfterEnd>)>,
    /// The agents for whose queue a task is reading the ledger.
    refilling: HashSet<String>,
    pieces: mpsc::UnboundedSender<QueuePiece>,
    /// Other hosts that run attempts for this host.
    workers: Workers,
    notes: mpsc::UnboundedSender<RouterNote>,
    /// Number of running attempts on this host, including those that wait.
    running: u32,
    slots: Slots,
    /// The attempts that have given up their instances and can continue, by agent. They still count as running.
    dropped: HashMap<String, VecDeque<(ActivationId, Arc<Deployment>)>>,
    /// True if the memory has held back work since it was last reported to be free.
    lacks_memory: bool,
    /// False until everything is deployed. Nothing is dispatched before.
    begun: bool,
    /// Until this time, the workers of the last leader may offer the open attempts, so a cancellation closes none of them.
    offers_until: Option<tokio::time::Instant>,
    /// Position of the first record that this host wrote.
    past: u64,
    /// True if this host is about to stop, and gives new attempts only to workers.
    hands_over: bool,
    /// Is dropped when this host can stop.
    handed_over: Option<oneshot::Sender<()>>,
    /// Time at which the router was told to stop.
    stopping: Option<tokio::time::Instant>,
    /// The time from which streams no longer keep this host from stopping.
    streams_end: Option<tokio::time::Instant>,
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
    /// The mutex of the standard library remembers a panic, after which the state cannot be trusted.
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
        self.work(&mut router, |router| {
            router.handle_note(note).and_then(|()| router.advance())
        });
    }

    /// Does work of the router's task on the calling thread.
    fn work(&self, router: &mut Router, work: impl FnOnce(&mut Router) -> Result<(), RouterError>) {
        let due = router.state.next_due();
        let routed = catch_unwind(AssertUnwindSafe(|| work(router)));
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

/// Access to a running router.
#[derive(Debug)]
pub struct RouterHandle {
    /// Channel for commands.
    pub commands: mpsc::Sender<RouterCommand>,
    pub shortcut: RouterShortcut,
    /// Channel for the connections to other hosts that run attempts.
    pub workers: mpsc::UnboundedSender<(u128, WorkerEvent)>,
    /// The router's task. It returns the router's error, if there is one.
    pub task: JoinHandle<Result<(), RouterError>>,
    /// False while every queue has plenty of room. Then [`RouterCommand::FullQueue`] is not needed.
    pub crowded: Arc<AtomicBool>,
}

/// Executes commands without waking the router's task.
#[derive(Debug)]
pub struct RouterShortcut(Weak<SharedRouter>);

impl RouterShortcut {
    /// Returns the command if the router is in use or stopping. It may overtake commands that were sent, so it must change nothing.
    pub(crate) fn execute(&self, command: RouterCommand) -> Option<RouterCommand> {
        let shared = self.0.upgrade();
        let free = shared
            .as_ref()
            .and_then(|shared| Some((shared, shared.router.try_lock().ok()?)));
        let Some((shared, mut router)) = free.filter(|(_, router)| router.stopping.is_none())
        else {
            return Some(command);
        };
        shared.work(&mut router, |router| {
            router.advance().and_then(|()| router.command(command))
        });
        None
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
    Ended(ActivationId, u64, String, AttemptEnd),
    /// The router cannot continue.
    Failed(RouterError),
}

/// How the task of an attempt has ended. If the attempt has only given up its instance, the value is its deployment.
type AttemptEnd = Result<Option<Arc<Deployment>>, ActivationError>;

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
pub fn start(
    context: HostContext,
    results: Vec<Pattern>,
    takes_over: bool,
) -> Result<RouterHandle, RouterError> {
    let mut state = RouterSnapshot::read_at_start(&context.ledger)?.into_state();
    let open = state.begin().map_err(RouterError::Backlog)?;
    state.results = results;
    let past = state.next;
    let (notes, noted) = mpsc::unbounded_channel();
    let (pieces, read_pieces) = mpsc::unbounded_channel();
    let crowded = Arc::new(AtomicBool::new(true));
    let mut router = Router {
        slots: Slots::new(context.providers.quotas.capacity.clone()),
        workers: Workers::new(&context.system),
        dropped: HashMap::new(),
        lacks_memory: false,
        context,
        state,
        prepared: HashMap::new(),
        prepared_of: HashMap::new(),
        waiters: HashMap::new(),
        ends: ActivationEnds::default(),
        open,
        left_open: VecDeque::new(),
        held: held::HeldAttempts::default(),
        unread: unread::UnreadRequests::default(),
        attempts: HashMap::new(),
        refilling: HashSet::new(),
        pieces,
        notes: notes.clone(),
        running: 0,
        begun: false,
        offers_until: takes_over.then(|| tokio::time::Instant::now() + OFFERS_MAX),
        past,
        hands_over: false,
        handed_over: None,
        stopping: None,
        streams_end: None,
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
    let shortcut = RouterShortcut(Arc::downgrade(&shared));
    let task = tokio::spawn(run(shared, inbox, noted, events, read_pieces));
    Ok(RouterHandle {
        commands,
        shortcut,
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
    mut workers: mpsc::UnboundedReceiver<(u128, WorkerEvent)>,
    mut pieces: mpsc::UnboundedReceiver<QueuePiece>,
) -> Result<(), RouterError> {
    let mut ordered = shared.lock()?.context.ledger.ordered();
    let slots = shared.lock()?.slots.clone();
    loop {
        let (timer, is_stopping) = {
            let mut router = shared.lock()?;
            // One round serves all attempts that have ended meanwhile.
            while let Ok(note) = noted.try_recv() {
                router.handle_note(note)?;
            }
            while let Ok(event) = workers.try_recv() {
                router.handle_worker(event)?;
            }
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
                    None => router.command(RouterCommand::Stop)?,
                }
            }
            Some(piece) = pieces.recv(), if !is_stopping => shared.lock()?.refill(piece)?,
            changed = ordered.changed() => {
                if changed.is_err() {
                    return Err(shared.lock()?.context.ledger.stop_reason().into());
                }
            }
            () = shared.wake.notified() => {}
            () = slots.freed() => {}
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
            && ((self.has_finished_attempts() && self.may_leave_workers())
                || (patience && self.context.ledger.is_stuck()))
    }

    /// True if no attempt runs on this host, apart from streams whose time is over.
    fn has_finished_attempts(&self) -> bool {
        let streams = self.attempts.keys().filter(|id| self.is_late_stream(id));
        streams.count() >= self.running as usize
    }

    /// True for a stream whose time is over, because this host stops. A stream may never end, so it is left to the next host, which
    /// cancels it unless its client can join it again.
    fn is_late_stream(&self, id: &ActivationId) -> bool {
        let is_over = |end| end <= tokio::time::Instant::now();
        self.streams_end.is_some_and(is_over)
            && self.state.works.get(id).is_some_and(|work| {
                let deployment = self.prepared.get(&work.deployment);
                deployment.is_some_and(|deployment| deployment.streams())
                    && self.state.only_streams(work)
            })
    }

    fn begin_to_stop(&mut self) {
        self.slots.close();
        self.streams_end
            .get_or_insert(tokio::time::Instant::now() + STREAMS_GRACE);
    }

    fn read(&mut self) -> Result<Vec<RouterAction>, RouterError> {
        let mut actions = Vec::new();
        loop {
            let entries = self.context.ledger.read(self.state.next, READ_WINDOW)?;
            if entries.is_empty() {
                return Ok(actions);
            }
            for entry in &entries {
                self.ends.learn(&entry.envelope);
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
                if let Ok(Some(deployment)) = result {
                    self.keep_dropped(id, deployment);
                    return Ok(());
                }
                self.attempt_ended(&id, number, &agent, result.map(drop))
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
            agent.stop(id);
        }
        self.state.mark_busy(agent);
        match result {
            Ok(()) => Ok(()),
            Err(ActivationError::Ledger(error)) => Err(error.into()),
            Err(ActivationError::Attempt(why)) => self.close_failed(id, number, &why),
        }
    }

    /// Reads and routes new records, dispatches attempts, and answers callers whose flow has ended.
    fn advance(&mut self) -> Result<(), RouterError> {
        let actions = self.read()?;
        self.act(actions);
        self.offers_until
            .take_if(|until| self.begun || *until <= tokio::time::Instant::now());
        self.sweep()?;
        self.check_unread()?;
        let expired = self.state.wake(self.context.system.clock.now_ns());
        self.expire(&expired);
        self.continue_left_open()?;
        self.dispatch()?;
        self.check_handover();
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

    fn until_next(&self) -> Duration {
        let waits = self.offers_until.is_some() || !self.held.is_empty();
        if self.is_full || self.lacks_memory || self.streams_end.is_some() || waits {
            return CHECK_INTERVAL;
        }
        let now = self.context.system.clock.now_ns();
        let until = self
            .state
            .next_due()
            .map(|until| Duration::from_nanos(until.saturating_sub(now)));
        let longest = match self.unread.is_empty() {
            true => WAIT_MAX,
            false => CHECK_INTERVAL,
        };
        until.unwrap_or(longest).min(longest)
    }

    fn command(&mut self, command: RouterCommand) -> Result<(), RouterError> {
        match command {
            RouterCommand::Prepare(deployment) => self.prepare(deployment),
            RouterCommand::Results(results) => self.state.results = results,
            RouterCommand::AwaitFlow { flow, after, reply } => {
                self.wait(flow, FlowWaiter { after, reply })
            }
            // The caller may have stopped waiting. That is not an error.
            RouterCommand::Agents(reply) => drop(reply.send(self.view())),
            RouterCommand::Routes(reply) => drop(reply.send(self.state.routes.clone())),
            RouterCommand::Spending(reply) => drop(reply.send(self.state.spending.clone())),
            RouterCommand::Prove { tasks, reply } => self.workers.prove(tasks, reply),
            RouterCommand::Peers { topic, reply } => {
                drop(reply.send(self.state.peers(topic.as_ref(), &self.slots)));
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
            RouterCommand::Standing { flow, reply } => {
                let _is_received = reply.send(self.state.standing(&flow));
            }
            RouterCommand::OpenAmong { mut flows, reply } => {
                flows.retain(|flow| self.state.is_open(flow));
                let is_running = self.state.works.iter().any(|work| {
                    work.phase == ActivationPhase::Running && flows.contains(&work.flow)
                });
                drop(reply.send((flows, is_running)));
            }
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
            RouterCommand::ClientLeft(request) => self.client_left(request)?,
            RouterCommand::IsOverloaded { agent, reply } => {
                let _is_received = reply.send(self.is_overloaded(&agent)?);
            }
            RouterCommand::Refuse { request, reply } => {
                let _is_received = reply.send(self.refuse(&request)?);
            }
            RouterCommand::Begin => self.let_attempts_start()?,
            RouterCommand::RestoredAt(reply) => {
                let _is_received = reply.send(self.state.restored_at);
            }
            RouterCommand::AwaitOutcomes => self.held.is_wanted = true,
            RouterCommand::TakeOutcome { record, reply } => {
                let _is_received = reply.send(self.take_outcome(record));
            }
            RouterCommand::HandOver(waiting) => {
                (self.hands_over, self.handed_over) = (true, Some(waiting));
                self.begin_to_stop();
            }
            RouterCommand::Stop => {
                self.stopping = Some(tokio::time::Instant::now());
                self.begin_to_stop();
                // Callers that wait for a flow get the error that the host has stopped.
                self.waiters.clear();
            }
        }
        Ok(())
    }

    fn let_attempts_start(&mut self) -> Result<(), RouterError> {
        self.begun = true;
        for activation in std::mem::take(&mut self.open) {
            let Some(work) = self.state.works.get(&activation) else {
                continue;
            };
            let number = work.attempt;
            let name = work.agent.clone();
            if let Some(agent) = self.state.agents.get_mut(&name) {
                agent.run(work);
            }
            let attempt = AttemptId { activation, number };
            self.left_open.push_back((attempt, name));
        }
        self.hold_open_writes()?;
        self.end_inherited_requests()
    }

    /// Registers the code of a deployment. Drops older deployments of the same agent, except the
    /// active one, once no attempt can start or continue under them.
    fn prepare(&mut self, deployment: Arc<Deployment>) {
        let leaves = self.prepared_of.entry(deployment.name.clone()).or_default();
        if self.begun {
            let current = self
                .state
                .agents
                .get(&deployment.name)
                .map(|agent| agent.deployment);
            leaves.retain(|leaf| {
                let is_needed = current == Some(*leaf)
                    || self.workers.use_deployment(leaf)
                    || self.state.works.iter().any(|work| work.deployment == *leaf);
                if !is_needed {
                    self.prepared.remove(leaf);
                }
                is_needed
            });
        }
        if !leaves.contains(&deployment.leaf) {
            leaves.push(deployment.leaf);
        }
        self.workers.prepare(&deployment);
        let name = deployment.name.clone();
        self.prepared.insert(deployment.leaf, deployment);
        self.state.mark_busy(&name);
    }
}
