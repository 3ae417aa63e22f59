//! The worker's end: prepares deployments and executes attempts, for one leader after the other.

mod connection;
mod deployments;
mod link;
mod recorded;
mod remote;

use super::message::{AttemptMessage, FromWorker, Ticket, ToWorker, WorkerInfo};
use super::wire::open;
use crate::Supplied;
use crate::activation::undoing::AfterEnd;
use crate::people::PeopleFactory;
use crate::proof::TaskProver;
use connection::Connection;
use deployments::{DeploymentFactory, Refusal};
use link::AttemptLink;
use manes_engine::provider::BoxFuture;
use manes_engine::provider::HostProviders;
use manes_engine::sandbox::engine::WasmEngine;
use manes_engine::scheduling::slots::Slots;
use manes_engine::scheduling::threads::AgentThreads;
use manes_ledger::LedgerError;
use manes_ledger::PROTOCOL;
use manes_ledger::records::Records;
use manes_system::System;
use parking_lot::{Mutex, MutexGuard};
use recorded::RecordedDeployments;
use std::collections::BTreeMap;
use std::io;
use std::num::NonZero;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::available_parallelism;
use std::time::Duration;
use tokio::io::DuplexStream;
use tokio::sync::{Notify, oneshot, watch};
use tokio::task::AbortHandle;

/// The time for which a worker that is leaving waits for a leader, before it gives up its attempts.
const LEADERLESS_MAX: Duration = Duration::from_secs(5);
/// Time that streams have to end when their host stops.
pub(crate) const STREAMS_GRACE: Duration = Duration::from_secs(10);
const SIMULATED_CORES: u32 = 2;

/// The number of cores by which a host gets attempts. A simulation has the same on every machine.
pub(crate) fn cores(system: &System) -> u32 {
    if system.clock.is_simulated() {
        return SIMULATED_CORES;
    }
    u32::try_from(available_parallelism().map_or(1, NonZero::get)).unwrap_or(u32::MAX)
}

/// Executes attempts for the host that leads a shared ledger.
#[derive(Debug)]
pub struct Worker {
    info: WorkerInfo,
    deployments: DeploymentFactory,
    threads: AgentThreads,
    slots: Slots,
    state: Mutex<WorkerState>,
    /// Tells the connection that an attempt has ended.
    ended: Notify,
    /// True when this worker wants no new attempts.
    leaving: watch::Receiver<bool>,
    /// Runs tasks again from this host's copy of the ledger.
    prover: Option<Arc<dyn TaskProver>>,
}

#[derive(Debug, Default)]
struct WorkerState {
    attempts: BTreeMap<Ticket, RunningAttempt>,
    /// Number of attempts that were started.
    started: u64,
    /// The ids of the last leader's other workers.
    peers: Vec<u128>,
    refusals: BTreeMap<String, Refusal>,
    /// Gives up the attempts if the worker leaves while it has no leader.
    patience: Option<AbortHandle>,
}

/// It is stopped when this is dropped, but may finish an open write first.
#[derive(Debug)]
struct RunningAttempt {
    link: AttemptLink,
    cancel: Option<oneshot::Sender<AfterEnd>>,
    task: AbortHandle,
}

impl RunningAttempt {
    fn cancel(&mut self, after: AfterEnd) {
        let _may_have_ended = self.cancel.take().map(|cancel| cancel.send(after));
    }
}

impl Drop for RunningAttempt {
    fn drop(&mut self) {
        self.link.close(self.task.clone());
    }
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
    /// A worker with this name, for messages to the operator. When `leaving` is true, it wants no new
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
        let system = System::real();
        Ok(Self {
            info: WorkerInfo {
                name,
                cores: cores(&system),
                protocol: PROTOCOL,
                engine: wasm.fingerprint(),
                id: u128::from_le_bytes(system.salt()),
            },
            slots: Slots::new(providers.quotas.capacity.clone()),
            deployments: DeploymentFactory {
                wasm,
                system,
                providers,
                recorded: RecordedDeployments::default(),
                manifest_file: None,
                last_manifest: Default::default(),
                services: vec![Arc::new(PeopleFactory)],
                processes: None,
            },
            threads: AgentThreads::new()?,
            state: Mutex::default(),
            ended: Notify::new(),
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

    /// Lets the worker use the models, servers and credentials in a manifest. It reads the file for each deployment.
    #[must_use]
    pub fn with_services(mut self, manifest_file: PathBuf, mut supplied: Supplied) -> Self {
        self.deployments.manifest_file = Some(manifest_file);
        self.deployments
            .services
            .extend(supplied.services().map(|service| service.clone()));
        self.deployments.processes = supplied.processes;
        self
    }

    /// Replaces its clock, randomness and network, for a simulation.
    #[must_use]
    pub fn with_system(mut self, system: System) -> Self {
        self.info.id = u128::from_le_bytes(system.salt());
        self.info.cores = cores(&system);
        self.deployments.system = system;
        self
    }

    fn state(&self) -> MutexGuard<'_, WorkerState> {
        self.state.lock()
    }

    /// Reads the deployments that were added to this host's copy of the ledger since the last call. The
    /// worker runs only agents that it has found there.
    ///
    /// # Errors
    /// The copy is damaged, or the disk cannot be read.
    pub fn read_deployments(&self, copy: &impl Records) -> Result<(), LedgerError> {
        self.deployments.recorded.read(copy)
    }

    /// Number of attempts that this worker has started.
    #[must_use]
    pub fn started(&self) -> u64 {
        self.state().started
    }

    /// True if it runs no attempt.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.state().attempts.is_empty()
    }

    /// The agents that it cannot run for its leader, each with the reason.
    #[must_use]
    pub fn refusals(&self) -> BTreeMap<String, String> {
        self.current_refusals()
            .into_iter()
            .map(|(agent, why)| (agent, why.to_string()))
            .collect()
    }

    /// True if this machine lacks a credential, a file or a server for one of the agents.
    #[must_use]
    pub fn lacks_something(&self) -> bool {
        self.current_refusals()
            .values()
            .any(|why| matches!(why, Refusal::Lacking(_)))
    }

    /// The lines of the deployed version for which this host would hold agents after a takeover.
    #[must_use]
    pub fn void_lines(&self) -> Option<String> {
        self.deployments.void_lines()
    }

    fn current_refusals(&self) -> BTreeMap<String, Refusal> {
        let mut refusals = self.state().refusals.clone();
        refusals.retain(|agent, _| self.deployments.recorded.leaf(agent).is_some());
        refusals
    }

    /// The ids of its last leader's workers, with its own.
    pub(crate) fn peers(&self) -> Vec<u128> {
        [&self.state().peers[..], &[self.info.id]].concat()
    }

    /// Stops all attempts. A leader continues them from their records.
    pub fn give_up(&self) {
        self.state().attempts.clear();
    }

    /// Gives up its attempts if all of them are streams, which may never end.
    fn give_up_streams(&self) {
        let mut state = self.state();
        if state
            .attempts
            .values()
            .all(|running| running.link.only_streams())
        {
            state.attempts.clear();
        }
    }

    /// Works for the leader at the other end of `stream`, until the connection ends or this future is dropped. Running attempts
    /// then wait for the next call.
    pub fn work(self: &Arc<Self>, stream: DuplexStream) -> BoxFuture<'_, WorkerEnd> {
        Box::pin(self.work_for_leader(stream))
    }

    async fn work_for_leader(self: &Arc<Self>, stream: DuplexStream) -> WorkerEnd {
        let (mut incoming, outgoing) = open(stream);
        outgoing.send(FromWorker::Hello(self.info.clone()));
        outgoing.send(FromWorker::Offers(
            self.state()
                .attempts
                .values()
                .filter_map(|running| running.link.offer())
                .collect(),
        ));
        let adopted = match incoming.recv().await {
            Some(ToWorker::Welcome(adopted)) => adopted,
            Some(ToWorker::Refused) => {
                self.give_up();
                return WorkerEnd::Refused;
            }
            _ => return WorkerEnd::Disconnected,
        };
        {
            let mut state = self.state();
            state.patience.take().inspect(AbortHandle::abort);
            state.refusals.clear();
            state
                .attempts
                .retain(|ticket, _| adopted.contains_key(ticket));
            for (ticket, adoption) in adopted {
                match state.attempts.get_mut(&ticket) {
                    Some(running) => {
                        if let Some(after) = adoption.cancelled {
                            running.cancel(after);
                        }
                        running.link.attach(outgoing.clone(), adoption.has_arrived);
                    }
                    None => outgoing.send(FromWorker::Attempt(ticket, AttemptMessage::Dropped)),
                }
            }
        }
        Connection::new(self.clone(), outgoing).run(incoming).await
    }

    /// Notes the end of a connection. Without a next one, the attempts must not keep the process from stopping.
    fn lose_leader(self: &Arc<Self>) {
        let (worker, mut leaving) = (Arc::downgrade(self), self.leaving.clone());
        let waiting = self.threads.spawn(
            manes_engine::scheduling::threads::AgentLoad::Light,
            async move {
                if leaving.wait_for(|is_leaving| *is_leaving).await.is_ok() {
                    tokio::time::sleep(LEADERLESS_MAX).await;
                    worker.upgrade().inspect(|worker| worker.give_up());
                }
            },
        );
        self.state()
            .patience
            .replace(waiting.abort_handle())
            .inspect(AbortHandle::abort);
    }
}
