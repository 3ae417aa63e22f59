//! The worker's end of a connection: prepares deployments and executes attempts for the leader.

use super::deployments::DeploymentFactory;
use super::leader::VERSION;
use super::message::{
    AttemptId, FromWorker, Outgoing, PrepareMessage, RecordMessage, TaskMessage, ToWorker,
    WorkerInfo, appended, open,
};
use crate::activation::{self, ActivationError};
use crate::proof::{ProofError, ProvenTasks, TaskProver};
use manes_engine::deploy::Deployment;
use manes_engine::engine::WasmEngine;
use manes_engine::provider::HostProviders;
use manes_engine::threads::AgentThreads;
use manes_format::ids::Digest;
use manes_format::record::Record;
use manes_ledger::records::Records;
use manes_ledger::{Appended, BoxFuture, LedgerError, RecordSink};
use manes_system::System;
use std::collections::HashMap;
use std::io;
use std::num::NonZero;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, available_parallelism};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc::{self, UnboundedReceiver, UnboundedSender};
use tokio::sync::{Notify, oneshot, watch};
use tokio::task::AbortHandle;

/// Executes attempts for the host that leads a shared ledger.
#[derive(Debug)]
pub struct Worker {
    name: String,
    deployments: DeploymentFactory,
    threads: AgentThreads,
    /// Number of running attempts.
    running: Arc<AtomicU64>,
    /// Number of attempts that were started.
    started: AtomicU64,
    /// True when this worker accepts no new attempts.
    leaving: watch::Receiver<bool>,
    /// Runs tasks again from this host's copy of the ledger.
    prover: Option<Arc<dyn TaskProver>>,
}

/// Why a worker stopped working for a leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorkerEnd {
    /// The leader runs another version of Manes, or has another kind of processor.
    Refused,
    /// The connection ended.
    Disconnected,
    /// The worker has left, and its attempts have ended.
    Left,
}

impl Worker {
    /// A worker with this name, for messages to the operator. When `leaving` is true, it accepts no new
    /// attempts, and [`Worker::work`] returns when the running ones have ended.
    ///
    /// # Errors
    /// The operating system does not provide threads for agents.
    pub fn new(
        name: String,
        wasm: WasmEngine,
        providers: Arc<HostProviders>,
        leaving: watch::Receiver<bool>,
    ) -> io::Result<Self> {
        Ok(Self {
            name,
            deployments: DeploymentFactory::new(wasm, providers),
            threads: AgentThreads::new()?,
            running: Arc::default(),
            started: AtomicU64::new(0),
            leaving,
            prover: None,
        })
    }

    /// Lets the worker prove tasks.
    #[must_use]
    pub fn with_prover(self, prover: Arc<dyn TaskProver>) -> Self {
        Self {
            prover: Some(prover),
            ..self
        }
    }

    /// Reads the deployments that were added to this host's copy of the ledger since the last call. The
    /// worker runs only agents that it has found there.
    ///
    /// # Errors
    /// The copy is damaged, or the disk cannot be read.
    pub fn read_deployments(&self, copy: &impl Records) -> Result<(), LedgerError> {
        self.deployments.read(copy)
    }

    /// Number of attempts that this worker has started.
    #[must_use]
    pub fn started(&self) -> u64 {
        self.started.load(Ordering::Relaxed)
    }

    /// Executes the attempts that the leader at the other end of `stream` sends, until the connection
    /// ends. Running attempts are then stopped, because the leader continues them elsewhere.
    pub async fn work(
        self: &Arc<Self>,
        stream: impl AsyncRead + AsyncWrite + Send + 'static,
    ) -> WorkerEnd {
        let (mut incoming, outgoing) = open(stream);
        outgoing.send(FromWorker::Hello(self.info()));
        match incoming.recv().await {
            Some(ToWorker::Welcome) => {}
            Some(ToWorker::Refused) => return WorkerEnd::Refused,
            _ => return WorkerEnd::Disconnected,
        }
        let (prepare, preparing) = mpsc::unbounded_channel();
        let deployments = Arc::new(Mutex::default());
        tokio::spawn(prepare_all(
            self.clone(),
            preparing,
            deployments.clone(),
            outgoing.clone(),
        ));
        let mut connection = Connection {
            worker: self,
            outgoing,
            confirmations: Arc::default(),
            prepare,
            deployments,
            attempts: HashMap::new(),
            change: Arc::default(),
        };
        let mut leaving = self.leaving.clone();
        let mut has_said = false;
        loop {
            if *leaving.borrow_and_update() {
                if !std::mem::replace(&mut has_said, true) {
                    connection.outgoing.send(FromWorker::Leaving);
                }
                if connection.is_idle() {
                    return WorkerEnd::Left;
                }
            }
            if connection.has_failed() {
                return WorkerEnd::Disconnected;
            }
            tokio::select! {
                message = incoming.recv() => match message {
                    Some(message) => connection.handle(message),
                    None => return WorkerEnd::Disconnected,
                },
                Ok(()) = leaving.changed() => {}
                () = connection.change.notified() => {}
            }
        }
    }

    fn info(&self) -> WorkerInfo {
        let cores = available_parallelism().map_or(1, NonZero::get);
        WorkerInfo {
            name: self.name.clone(),
            cores: u32::try_from(cores).unwrap_or(u32::MAX),
            version: VERSION.to_owned(),
            engine: self.deployments.engine(),
            components: self.deployments.components(),
        }
    }
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Prepares deployments, one after the other, because later ones may need the same components.
async fn prepare_all(
    worker: Arc<Worker>,
    mut preparing: UnboundedReceiver<PrepareMessage>,
    deployments: Arc<Mutex<Deployments>>,
    outgoing: Outgoing<FromWorker>,
) {
    while let Some(message) = preparing.recv().await {
        let deployment = message.deployment;
        let prepared = worker.deployments.create(message).await;
        let result = prepared.map(|prepared| {
            lock(&deployments).insert(deployment, Arc::new(prepared));
        });
        outgoing.send(FromWorker::Prepared { deployment, result });
    }
}

/// Prepared deployments, by the leaf hashes of their records.
type Deployments = HashMap<Digest, Arc<Deployment>>;

/// The appends that the leader has not confirmed, by number.
#[derive(Debug, Default)]
struct Confirmations {
    /// True when the connection has ended.
    is_closed: bool,
    last: u64,
    waiting: HashMap<u64, oneshot::Sender<Result<Appended, LedgerError>>>,
}

/// Passes the records of one attempt to the leader.
#[derive(Debug)]
struct LeaderSink {
    attempt: AttemptId,
    outgoing: Outgoing<FromWorker>,
    confirmations: Arc<Mutex<Confirmations>>,
}

impl RecordSink for LeaderSink {
    fn append_when_room(&self, batch: Vec<Record>) -> BoxFuture<'_, Result<Appended, LedgerError>> {
        let (confirm, confirmed) = oneshot::channel();
        let number = {
            let mut confirmations = lock(&self.confirmations);
            if confirmations.is_closed {
                return Box::pin(std::future::ready(Err(LedgerError::Closed)));
            }
            confirmations.last += 1;
            let number = confirmations.last;
            confirmations.waiting.insert(number, confirm);
            number
        };
        self.outgoing.send(FromWorker::Append {
            number,
            attempt: self.attempt,
            records: batch.into_iter().map(RecordMessage::new).collect(),
        });
        // The sender is dropped when the connection has ended.
        Box::pin(async move { confirmed.await.unwrap_or(Err(LedgerError::Closed)) })
    }
}

/// A running attempt. It is stopped when this is dropped.
#[derive(Debug)]
struct RunningAttempt {
    cancel: Option<oneshot::Sender<()>>,
    task: AbortHandle,
}

impl Drop for RunningAttempt {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Reports the end of an attempt, even if its task panicked.
struct EndReport {
    attempt: AttemptId,
    outgoing: Outgoing<FromWorker>,
    running: Arc<AtomicU64>,
    change: Arc<Change>,
    /// `None` while the attempt runs.
    result: Option<Result<(), ActivationError>>,
}

impl EndReport {
    fn end(mut self, result: Result<(), ActivationError>) {
        self.result = Some(result);
    }
}

impl Drop for EndReport {
    fn drop(&mut self) {
        self.running.fetch_sub(1, Ordering::Relaxed);
        let result = match self.result.take() {
            Some(Ok(())) => Ok(()),
            Some(Err(ActivationError::Attempt(why))) => Err(why),
            None if thread::panicking() => Err("its task panicked".to_owned()),
            // The leader did not accept the records. Another host continues the attempt when this
            // connection has ended.
            Some(Err(ActivationError::Ledger(error))) => {
                tracing::debug!(%error, "cannot record an attempt for the leader");
                return self.change.fail();
            }
            // The attempt was stopped, because the connection has ended.
            None => return,
        };
        self.outgoing.send(FromWorker::Ended {
            attempt: self.attempt,
            result,
        });
        self.change.notify.notify_one();
    }
}

/// Wakes the connection when an attempt has ended.
#[derive(Debug, Default)]
struct Change {
    notify: Notify,
    has_failed: AtomicBool,
}

impl Change {
    fn fail(&self) {
        self.has_failed.store(true, Ordering::Relaxed);
        self.notify.notify_one();
    }

    async fn notified(&self) {
        self.notify.notified().await;
    }
}

struct Connection<'a> {
    worker: &'a Worker,
    outgoing: Outgoing<FromWorker>,
    confirmations: Arc<Mutex<Confirmations>>,
    prepare: UnboundedSender<PrepareMessage>,
    deployments: Arc<Mutex<Deployments>>,
    attempts: HashMap<AttemptId, RunningAttempt>,
    change: Arc<Change>,
}

impl Drop for Connection<'_> {
    fn drop(&mut self) {
        self.attempts.clear();
        // Appends that were not confirmed fail, and so do later ones.
        let mut confirmations = lock(&self.confirmations);
        confirmations.is_closed = true;
        confirmations.waiting.clear();
        self.outgoing.close();
    }
}

impl Connection<'_> {
    /// True if no attempt is running.
    fn is_idle(&self) -> bool {
        self.worker.running.load(Ordering::Relaxed) == 0
    }

    /// True if the leader did not accept the records of an attempt.
    fn has_failed(&self) -> bool {
        self.change.has_failed.load(Ordering::Relaxed)
    }

    fn handle(&mut self, message: ToWorker) {
        match message {
            ToWorker::Welcome | ToWorker::Refused => {}
            ToWorker::Prepare(message) => {
                // The receiver lives as long as this connection.
                let _ = self.prepare.send(message);
            }
            ToWorker::Run(task) => self.run(*task),
            ToWorker::Prove { number, tasks } => self.prove(number, tasks),
            ToWorker::Cancel(attempt) => {
                let running = self.attempts.get_mut(&attempt);
                if let Some(cancel) = running.and_then(|running| running.cancel.take()) {
                    // The attempt may have ended.
                    let _ = cancel.send(());
                }
            }
            ToWorker::Appended { number, result } => {
                let waiting = lock(&self.confirmations).waiting.remove(&number);
                if let Some(waiting) = waiting {
                    let refused = |reason: String| LedgerError::Poisoned { why: reason.into() };
                    // The attempt may have been stopped.
                    let _ = waiting.send(result.map(appended).map_err(refused));
                }
            }
        }
    }

    fn prove(&self, number: u64, tasks: ProvenTasks) {
        let (outgoing, prover) = (self.outgoing.clone(), self.worker.prover.clone());
        tokio::task::spawn_blocking(move || {
            let missing =
                || ProofError::Impossible("the host has no copy of the ledger".to_owned());
            let prover = prover.ok_or_else(missing);
            let result = prover.and_then(|prover| prover.prove(&tasks));
            outgoing.send(FromWorker::Proved { number, result });
        });
    }

    fn run(&mut self, task: TaskMessage) {
        self.attempts
            .retain(|_, running| !running.task.is_finished());
        let attempt = task.attempt;
        self.worker.running.fetch_add(1, Ordering::Relaxed);
        self.worker.started.fetch_add(1, Ordering::Relaxed);
        let report = EndReport {
            attempt,
            outgoing: self.outgoing.clone(),
            running: self.worker.running.clone(),
            change: self.change.clone(),
            result: None,
        };
        let deployment = lock(&self.deployments).get(&task.deployment).cloned();
        let Some((deployment, task)) = deployment.zip(task.task()) else {
            let missing = "its deployment or its records are missing on the worker";
            return report.end(Err(ActivationError::Attempt(missing.to_owned())));
        };
        let records = Arc::new(LeaderSink {
            attempt,
            outgoing: self.outgoing.clone(),
            confirmations: self.confirmations.clone(),
        });
        let (cancel, cancelled) = oneshot::channel();
        let running = self.worker.threads.spawn(deployment.load(), async move {
            let system = System::real();
            let ended =
                activation::execute(&system, records, &deployment, task, None, cancelled).await;
            report.end(ended.map(drop));
        });
        let running = RunningAttempt {
            cancel: Some(cancel),
            task: running.abort_handle(),
        };
        self.attempts.insert(attempt, running);
    }
}
