//! Chooses the host that runs an attempt.
//!
//! An attempt runs on this host while it has idle cores, because that needs no network. After that, it
//! runs on the host with the fewest attempts per core.

use crate::proof::{ProofError, ProvenTasks, SignedProof};
use crate::workers::{AttemptId, AttemptOrder, WorkerHandle, WorkerOrder};
use manes_engine::deploy::Deployment;
use manes_engine::slots::SLOTS_SHARED;
use manes_format::ids::{ActivationId, Digest};
use std::collections::{BTreeMap, HashMap};
use std::num::NonZero;
use std::sync::Arc;
use std::thread::available_parallelism;
use tokio::sync::oneshot;

/// The host that runs an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AttemptPlace {
    ThisHost,
    /// The worker with this number.
    Worker(u64),
}

/// The workers of this host.
#[derive(Debug)]
pub(super) struct Workers {
    by_id: BTreeMap<u64, WorkerState>,
    /// Number of cores of this host.
    pub(super) own_cores: u32,
}

#[derive(Debug)]
struct WorkerState {
    handle: WorkerHandle,
    /// True for each deployment that can run on the worker. False if it cannot, or not yet.
    deployments: HashMap<Digest, bool>,
    /// The running attempts.
    attempts: HashMap<AttemptId, RemoteAttempt>,
    is_leaving: bool,
}

/// An attempt that a worker runs.
#[derive(Debug)]
struct RemoteAttempt {
    agent: String,
    /// Leaf hash of its deployment.
    deployment: Digest,
}

impl WorkerState {
    fn running(&self) -> u32 {
        u32::try_from(self.attempts.len()).unwrap_or(u32::MAX)
    }

    fn has_room(&self) -> bool {
        !self.is_leaving && self.running() < SLOTS_SHARED
    }
}

/// Number of attempts for each core.
#[derive(Debug, Clone, Copy)]
struct Load {
    attempts: u32,
    cores: u32,
}

impl Load {
    fn is_less_than(self, other: Self) -> bool {
        u64::from(self.attempts) * u64::from(other.cores)
            < u64::from(other.attempts) * u64::from(self.cores)
    }
}

impl Workers {
    pub(super) fn new() -> Self {
        let cores = available_parallelism().map_or(1, NonZero::get);
        Self {
            by_id: BTreeMap::new(),
            own_cores: u32::try_from(cores).unwrap_or(u32::MAX),
        }
    }

    pub(super) fn add(&mut self, handle: WorkerHandle) {
        let state = WorkerState {
            deployments: HashMap::new(),
            attempts: HashMap::new(),
            is_leaving: false,
            handle,
        };
        self.by_id.insert(state.handle.id, state);
    }

    /// Removes a worker. Returns its name, and the attempts that it was running with their agents.
    pub(super) fn remove(&mut self, worker: u64) -> Option<(String, Vec<(AttemptId, String)>)> {
        let state = self.by_id.remove(&worker)?;
        let attempts = state.attempts.into_iter();
        let attempts = attempts.map(|(id, attempt)| (id, attempt.agent));
        Some((state.handle.name, attempts.collect()))
    }

    /// True if a worker runs an attempt under this deployment.
    pub(super) fn use_deployment(&self, deployment: &Digest) -> bool {
        let mut attempts = self
            .by_id
            .values()
            .flat_map(|state| state.attempts.values());
        attempts.any(|attempt| attempt.deployment == *deployment)
    }

    /// Gives the worker no new attempts.
    pub(super) fn leave(&mut self, worker: u64) {
        if let Some(state) = self.by_id.get_mut(&worker) {
            state.is_leaving = true;
        }
    }

    pub(super) fn prepared(&mut self, worker: u64, deployment: Digest, is_ready: bool) {
        if let Some(state) = self.by_id.get_mut(&worker) {
            state.deployments.insert(deployment, is_ready);
        }
    }

    /// True if no worker is running an attempt.
    pub(super) fn are_idle(&self) -> bool {
        self.by_id.values().all(|state| state.attempts.is_empty())
    }

    /// True if a worker could run another attempt.
    pub(super) fn have_room(&self) -> bool {
        self.by_id.values().any(WorkerState::has_room)
    }

    /// Chooses the host for the next attempt of a deployment. `here` attempts are open on this host.
    /// `None` if no host has room.
    ///
    /// Asks workers with little work to prepare the deployment, if they do not know it yet.
    pub(super) fn choose(
        &mut self,
        (here, has_room_here): (u32, bool),
        deployment: &Arc<Deployment>,
    ) -> Option<AttemptPlace> {
        if has_room_here && (here < self.own_cores || self.by_id.is_empty()) {
            return Some(AttemptPlace::ThisHost);
        }
        let mut best = has_room_here.then_some((
            AttemptPlace::ThisHost,
            Load {
                attempts: here,
                cores: self.own_cores,
            },
        ));
        for (id, worker) in &mut self.by_id {
            let load = Load {
                attempts: worker.running(),
                cores: worker.handle.cores.max(1),
            };
            let is_better = best.is_none_or(|(_, best)| load.is_less_than(best));
            if !is_better || !worker.has_room() {
                continue;
            }
            match worker.deployments.get(&deployment.leaf) {
                Some(true) => best = Some((AttemptPlace::Worker(*id), load)),
                Some(false) => {}
                None => {
                    worker.deployments.insert(deployment.leaf, false);
                    worker.order(WorkerOrder::Prepare(deployment.clone()));
                }
            }
        }
        best.map(|(place, _)| place)
    }

    /// Gives an attempt to a worker.
    pub(super) fn run(&mut self, worker: u64, order: AttemptOrder) {
        if let Some(state) = self.by_id.get_mut(&worker) {
            let attempt = AttemptId {
                activation: order.work.id,
                number: order.work.attempt,
            };
            let running = RemoteAttempt {
                agent: order.work.agent.clone(),
                deployment: order.deployment.leaf,
            };
            state.attempts.insert(attempt, running);
            state.order(WorkerOrder::Run(Box::new(order)));
        }
    }

    /// Lets the worker with the fewest attempts prove tasks. Without a worker, `reply` gets no answer.
    pub(super) fn prove(
        &self,
        tasks: ProvenTasks,
        reply: oneshot::Sender<Result<SignedProof, ProofError>>,
    ) {
        let workers = self.by_id.values().filter(|worker| !worker.is_leaving);
        if let Some(worker) = workers.min_by_key(|worker| worker.attempts.len()) {
            worker.order(WorkerOrder::Prove(tasks, reply));
        }
    }

    /// Removes an attempt that has ended. Returns the name of its agent.
    pub(super) fn ended(&mut self, worker: u64, attempt: &AttemptId) -> Option<String> {
        let ended = self.by_id.get_mut(&worker)?.attempts.remove(attempt);
        ended.map(|attempt| attempt.agent)
    }

    /// True if a worker runs an attempt of this activation.
    pub(super) fn run_attempt_of(&self, id: &ActivationId) -> bool {
        let mut attempts = self.by_id.values().flat_map(|state| state.attempts.keys());
        attempts.any(|attempt| attempt.activation == *id)
    }

    /// Cancels an attempt, if a worker is running it.
    pub(super) fn cancel(&self, attempt: AttemptId) {
        let worker = self
            .by_id
            .values()
            .find(|state| state.attempts.contains_key(&attempt));
        if let Some(worker) = worker {
            worker.order(WorkerOrder::Cancel(attempt));
        }
    }
}

impl WorkerState {
    /// If the connection has ended, the order is lost. The router learns about that end, and then
    /// continues the attempts of this worker.
    fn order(&self, order: WorkerOrder) {
        let _ = self.handle.orders.send(order);
    }
}
