//! Chooses the host that runs an attempt.
//!
//! An attempt runs on this host while it has idle cores, because that needs no network. After that, it
//! runs on the host with the fewest attempts per core. Each worker has its own slots, and only a few attempts wait for them there.

use crate::activation::AttemptOrder;
use crate::activation::undoing::AfterEnd;
use crate::proof::{ProofError, ProvenTasks, SignedProof};
use crate::workers::{AttemptId, Ticket, WorkerHandle, WorkerOrder, cores};
use manes_engine::deploy::Deployment;
use manes_format::ids::{ActivationId, Digest};
use manes_system::System;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use tokio::sync::oneshot;

/// The attempts of one agent that may be on their way to a worker or wait there, for each of its cores.
const UNBEGUN_PER_CORE: u32 = 4;
/// The number of deployments that a worker prepares before it is needed for them.
const PREPARED_EARLY_MAX: usize = 256;

/// The host that runs an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AttemptPlace {
    ThisHost,
    /// The worker with this id.
    Worker(u128),
}

/// The workers of this host.
#[derive(Debug)]
pub(super) struct Workers {
    by_id: BTreeMap<u128, WorkerState>,
    /// Number of cores of this host.
    pub(super) own_cores: u32,
}

#[derive(Debug)]
struct WorkerState {
    handle: WorkerHandle,
    /// True for each deployment that can run on the worker. False if it cannot, or not yet.
    deployments: HashMap<Digest, bool>,
    attempts: BTreeMap<Ticket, RemoteAttempt>,
    /// The number of each agent's attempts, and of those that have not begun.
    counts: HashMap<String, (u32, u32)>,
    is_leaving: bool,
}

/// An attempt that a worker runs.
#[derive(Debug)]
pub(super) struct RemoteAttempt {
    pub(super) id: AttemptId,
    pub(super) deployment: Arc<Deployment>,
    has_begun: bool,
}

/// Number of attempts for each core.
#[derive(Debug, Clone, Copy)]
struct Load {
    attempts: u64,
    cores: u32,
}

impl Load {
    fn is_less_than(self, other: Self) -> bool {
        self.attempts * u64::from(other.cores) < other.attempts * u64::from(self.cores)
    }
}

impl Workers {
    pub(super) fn new(system: &System) -> Self {
        Self {
            by_id: BTreeMap::new(),
            own_cores: cores(system),
        }
    }

    /// Adds a worker, which prepares the `active` deployments.
    pub(super) fn add<'a>(
        &mut self,
        id: u128,
        handle: WorkerHandle,
        active: impl Iterator<Item = &'a Arc<Deployment>>,
    ) {
        let mut state = WorkerState {
            deployments: HashMap::new(),
            attempts: BTreeMap::new(),
            counts: HashMap::new(),
            is_leaving: handle.is_own,
            handle,
        };
        active
            .take(PREPARED_EARLY_MAX)
            .for_each(|deployment| state.prepare(deployment));
        self.by_id.insert(id, state);
    }

    /// Removes a worker. Returns the attempts that it was running, with their agents.
    pub(super) fn remove(
        &mut self,
        worker: u128,
    ) -> impl Iterator<Item = (AttemptId, String)> + use<> {
        let state = self.by_id.remove(&worker);
        if let Some(WorkerState { handle, .. }) = &state {
            tracing::info!(
                host = handle.name,
                "another host has stopped running attempts"
            );
        }
        state
            .into_iter()
            .flat_map(|state| state.attempts.into_values())
            .map(|attempt| (attempt.id, attempt.deployment.name.clone()))
    }

    /// Lets the workers prepare a deployment, also one that they know: their credentials may have changed.
    pub(super) fn prepare(&mut self, deployment: &Arc<Deployment>) {
        for worker in self.by_id.values_mut() {
            if worker.deployments.len() < PREPARED_EARLY_MAX
                || worker.deployments.contains_key(&deployment.leaf)
            {
                worker.prepare(deployment);
            }
        }
    }

    fn attempts(&self) -> impl Iterator<Item = &RemoteAttempt> {
        self.by_id
            .values()
            .flat_map(|state| state.attempts.values())
    }

    /// True if a worker runs an attempt under this deployment.
    pub(super) fn use_deployment(&self, deployment: &Digest) -> bool {
        self.attempts()
            .any(|attempt| attempt.deployment.leaf == *deployment)
    }

    /// Gives the worker no new attempts.
    pub(super) fn leave(&mut self, worker: u128) {
        if let Some(state) = self.by_id.get_mut(&worker) {
            state.is_leaving = true;
        }
    }

    pub(super) fn prepared(&mut self, worker: u128, deployment: Digest, is_ready: bool) {
        if let Some(state) = self.by_id.get_mut(&worker) {
            state.deployments.insert(deployment, is_ready);
        }
    }

    /// True if no worker is running an attempt, apart from those for which `may_stay` is true.
    pub(super) fn are_idle(&self, may_stay: impl Fn(&ActivationId) -> bool) -> bool {
        self.attempts()
            .all(|attempt| may_stay(&attempt.id.activation))
    }

    /// Like [`Self::are_idle`], for the worker of this process.
    pub(super) fn is_own_idle(&self, may_stay: impl Fn(&ActivationId) -> bool) -> bool {
        let own = self.by_id.values().filter(|state| state.handle.is_own);
        own.flat_map(|state| state.attempts.values())
            .all(|attempt| may_stay(&attempt.id.activation))
    }

    /// True if a worker takes new attempts. Its host can also take over.
    pub(super) fn are_available(&self) -> bool {
        self.by_id.values().any(|state| !state.is_leaving)
    }

    /// The number of an agent's attempts on all workers.
    pub(super) fn attempts_of(&self, agent: &str) -> u32 {
        self.by_id
            .values()
            .filter_map(|state| state.counts.get(agent))
            .map(|(all, _)| all)
            .sum()
    }

    pub(super) fn cores(&self, place: AttemptPlace) -> u32 {
        match place {
            AttemptPlace::Worker(id) if let Some(worker) = self.by_id.get(&id) => {
                worker.handle.cores
            }
            _ => self.own_cores,
        }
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
        // Only this host has the grants of two deployments for one attempt.
        if (has_room_here && here < self.own_cores) || deployment.active_grants.is_some() {
            return has_room_here.then_some(AttemptPlace::ThisHost);
        }
        let mut best = has_room_here.then_some((
            AttemptPlace::ThisHost,
            Load {
                attempts: here.into(),
                cores: self.own_cores,
            },
        ));
        for (id, worker) in &mut self.by_id {
            let load = Load {
                attempts: worker.attempts.len() as u64,
                cores: worker.handle.cores.max(1),
            };
            let (_, unbegun) = worker
                .counts
                .get(&deployment.name)
                .copied()
                .unwrap_or_default();
            if worker.is_leaving
                || unbegun / UNBEGUN_PER_CORE >= load.cores
                || best.is_some_and(|(_, best)| !load.is_less_than(best))
            {
                continue;
            }
            match worker.deployments.get(&deployment.leaf) {
                Some(true) => best = Some((AttemptPlace::Worker(*id), load)),
                Some(false) => {}
                None => worker.prepare(deployment),
            }
        }
        best.map(|(place, _)| place)
    }

    /// Gives an attempt to a worker.
    pub(super) fn run(&mut self, worker: u128, ticket: Ticket, order: AttemptOrder) {
        if let Some(state) = self.by_id.get_mut(&worker) {
            state.count(ticket, &order, false);
            state.order(WorkerOrder::Run(ticket, Box::new(order)));
        }
    }

    /// Counts an attempt that a worker already runs.
    pub(super) fn adopt(&mut self, worker: u128, ticket: Ticket, order: &AttemptOrder) {
        if let Some(state) = self.by_id.get_mut(&worker) {
            state.count(ticket, order, true);
        }
    }

    /// Notes that an attempt has got a slot.
    pub(super) fn began(&mut self, worker: u128, ticket: &Ticket) {
        if let Some(state) = self.by_id.get_mut(&worker)
            && let Some(attempt) = state
                .attempts
                .get_mut(ticket)
                .filter(|attempt| !attempt.has_begun)
            && let Some((_, unbegun)) = state.counts.get_mut(&attempt.deployment.name)
        {
            attempt.has_begun = true;
            *unbegun -= 1;
        }
    }

    /// Removes an attempt that has left its worker.
    pub(super) fn ended(&mut self, worker: u128, ticket: &Ticket) -> Option<RemoteAttempt> {
        self.began(worker, ticket);
        let state = self.by_id.get_mut(&worker)?;
        let attempt = state.attempts.remove(ticket)?;
        state.counts.get_mut(&attempt.deployment.name)?.0 -= 1;
        Some(attempt)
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

    /// The activations whose attempts a worker runs.
    pub(super) fn activations_of(&self, worker: u128) -> Vec<ActivationId> {
        let state = self.by_id.get(&worker).into_iter();
        let attempts = state.flat_map(|state| state.attempts.values());
        attempts.map(|attempt| attempt.id.activation).collect()
    }

    /// True if a worker runs an attempt of this activation.
    pub(super) fn run_attempt_of(&self, id: &ActivationId) -> bool {
        self.attempts().any(|attempt| attempt.id.activation == *id)
    }

    /// Cancels an attempt, if a worker is running it.
    pub(super) fn cancel(&self, id: AttemptId, after: AfterEnd) {
        for worker in self.by_id.values() {
            let own = worker
                .attempts
                .iter()
                .filter(|(_, attempt)| attempt.id == id);
            own.for_each(|(ticket, _)| worker.order(WorkerOrder::Cancel(*ticket, after)));
        }
    }
}

impl WorkerState {
    fn prepare(&mut self, deployment: &Arc<Deployment>) {
        if !self.is_leaving && deployment.active_grants.is_none() {
            self.deployments.entry(deployment.leaf).or_default();
            self.order(WorkerOrder::Prepare(deployment.clone()));
        }
    }

    fn count(
        &mut self,
        ticket: Ticket,
        AttemptOrder {
            deployment, work, ..
        }: &AttemptOrder,
        has_begun: bool,
    ) {
        let (all, unbegun) = self.counts.entry(deployment.name.clone()).or_default();
        (*all, *unbegun) = (*all + 1, *unbegun + u32::from(!has_begun));
        let id = AttemptId {
            activation: work.id,
            number: work.attempt,
        };
        self.attempts.insert(
            ticket,
            RemoteAttempt {
                id,
                deployment: deployment.clone(),
                has_begun,
            },
        );
    }

    /// If the connection has ended, the order is lost. The router learns about that end, and then
    /// continues the attempts of this worker.
    fn order(&self, order: WorkerOrder) {
        let _ = self.handle.orders.send(order);
    }
}
