//! One connection of a worker: it takes the leader's orders, and begins attempts as far as this host has room.

use super::deployments::Refusal;
use super::link::AttemptLink;
use super::{RunningAttempt, STREAMS_GRACE, Worker, WorkerEnd};
use crate::activation::undoing::AfterEnd;
use crate::activation::{self, ActivationError, Executed};
use crate::proof::{ProofError, ProvenTasks};
use crate::workers::message::{AttemptMessage, FromWorker, PrepareMessage, Ticket, ToWorker};
use crate::workers::task::TaskMessage;
use crate::workers::wire::{Incoming, Outgoing};
use futures_util::FutureExt as _;
use manes_engine::deploy::Deployment;
use manes_engine::scheduling::threads::beside_guests;
use manes_format::ids::Digest;
use std::collections::{HashMap, VecDeque};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval_at};

/// The time after which a worker tries an agent again, because its files or credentials may have arrived.
const RETRY: Duration = Duration::from_secs(30);
/// The interval of checks while attempts wait for room, or the worker leaves. Memory that becomes free is not reported.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// A request to prepare a deployment, with the name of its agent and the result. These are missing if it is not active.
type Prepared = (
    PrepareMessage,
    Option<(String, Result<Deployment, Refusal>)>,
);

pub(super) struct Connection {
    worker: Arc<Worker>,
    outgoing: Outgoing<FromWorker>,
    /// Deployments are prepared one after the other, because later ones may need the same components.
    unprepared: VecDeque<PrepareMessage>,
    preparing: JoinSet<Prepared>,
    /// By the leaf hashes of their records.
    deployments: HashMap<Digest, Arc<Deployment>>,
    refused: HashMap<Digest, PrepareMessage>,
    /// The attempts that wait for a slot.
    queue: Vec<(Ticket, Box<TaskMessage>)>,
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.outgoing.close();
        self.worker.lose_leader();
    }
}

impl Connection {
    pub(super) fn new(worker: Arc<Worker>, outgoing: Outgoing<FromWorker>) -> Self {
        Self {
            worker,
            outgoing,
            unprepared: VecDeque::new(),
            preparing: JoinSet::new(),
            deployments: HashMap::new(),
            refused: HashMap::new(),
            queue: Vec::new(),
        }
    }

    pub(super) async fn run(mut self, mut incoming: Incoming<ToWorker>) -> WorkerEnd {
        let mut leaving = self.worker.leaving.clone();
        let mut retries = interval_at(Instant::now() + RETRY, RETRY);
        let mut streams_end: Option<Instant> = None;
        loop {
            self.prepare_next();
            self.begin_queued();
            if *leaving.borrow_and_update() {
                if streams_end.is_none() {
                    streams_end = Some(Instant::now() + STREAMS_GRACE);
                    self.outgoing.send(FromWorker::Leaving);
                }
                if streams_end.is_some_and(|end| end <= Instant::now()) {
                    self.worker.give_up_streams();
                }
                if self.worker.is_idle() {
                    return WorkerEnd::Left;
                }
            }
            tokio::select! {
                biased;
                Some(Ok(prepared)) = self.preparing.join_next() => self.prepared(prepared),
                message = incoming.recv() => match message {
                    Some(message) => self.handle(message),
                    None => return WorkerEnd::Disconnected,
                },
                _ = retries.tick() => self.unprepared.extend(self.refused.drain().map(|(_, message)| message)),
                Ok(()) = leaving.changed() => {}
                () = self.worker.ended.notified(), if streams_end.is_some() => {}
                () = self.worker.slots.freed() => {}
                () = tokio::time::sleep(CHECK_INTERVAL), if !self.queue.is_empty() || streams_end.is_some() => {}
            }
        }
    }

    fn handle(&mut self, message: ToWorker) {
        match message {
            ToWorker::Welcome(_) | ToWorker::Refused => {}
            ToWorker::Peers(peers) => self.worker.state().peers = peers,
            ToWorker::Prepare(message) => self.unprepared.push_back(message),
            ToWorker::Run(ticket, task) => self.queue.push((ticket, task)),
            ToWorker::Prove { number, tasks } => self.prove(number, tasks),
            ToWorker::Reply(ticket, number, reply) => {
                if let Some(running) = self.worker.state().attempts.get(&ticket) {
                    running.link.take_reply(number, reply);
                }
            }
            ToWorker::Cancel(ticket, after) => {
                match self.queue.iter().position(|(queued, _)| *queued == ticket) {
                    Some(place) => {
                        let (_, task) = self.queue.remove(place);
                        self.begin(ticket, *task, Some(after));
                    }
                    None => {
                        if let Some(running) = self.worker.state().attempts.get_mut(&ticket) {
                            running.cancel(after);
                        }
                    }
                }
            }
        }
    }

    fn prepare_next(&mut self) {
        if self.preparing.is_empty()
            && let Some(message) = self.unprepared.pop_front()
        {
            let worker = self.worker.clone();
            self.preparing.spawn(async move {
                let Ok(body) = worker.deployments.recorded.body(message.deployment).await else {
                    return (message, None);
                };
                let result = worker.deployments.create(&body, &message).await;
                (message, Some((body.name.clone(), result)))
            });
        }
    }

    fn prepared(&mut self, (message, result): Prepared) {
        let (leaf, refusals) = (message.deployment, &mut self.worker.state().refusals);
        self.outgoing.send(FromWorker::Prepared {
            deployment: leaf,
            is_ready: matches!(result, Some((_, Ok(_)))),
        });
        match result {
            Some((agent, Ok(deployment))) => {
                refusals.remove(&agent);
                self.deployments.insert(leaf, Arc::new(deployment));
                return;
            }
            Some((agent, Err(why))) if refusals.get(&agent) != Some(&why) => {
                tracing::warn!("this host does not run {agent} for the leader: {why}");
                refusals.insert(agent, why);
            }
            _ => {}
        }
        self.refused.insert(leaf, message);
    }

    fn prove(&self, number: u64, tasks: ProvenTasks) {
        let (outgoing, prover) = (self.outgoing.clone(), self.worker.prover.clone());
        tokio::task::spawn_blocking(move || {
            let missing =
                || ProofError::Impossible("the host has no copy of the ledger".to_owned());
            let result = prover
                .ok_or_else(missing)
                .and_then(|prover| prover.prove(&tasks));
            outgoing.send(FromWorker::Proved { number, result });
        });
    }

    fn begin_queued(&mut self) {
        for (ticket, task) in std::mem::take(&mut self.queue) {
            match self
                .deployments
                .get(&task.deployment)
                .and_then(|agent| self.worker.slots.shortage(&agent.name, None, task.slots))
            {
                Some(_) => self.queue.push((ticket, task)),
                None => self.begin(ticket, *task, None),
            }
        }
    }

    fn begin(&self, ticket: Ticket, message: TaskMessage, after_cancel: Option<AfterEnd>) {
        self.outgoing.send(FromWorker::Began(ticket));
        let (attempt, last, slots) = (message.attempt, message.last, message.slots);
        let deployment = self.deployments.get(&message.deployment).cloned();
        let Some((deployment, mut task)) = deployment.zip(message.task()) else {
            let missing = "its deployment or its records are missing on the worker";
            return self.outgoing.send(FromWorker::Attempt(
                ticket,
                AttemptMessage::Failed(missing.to_owned()),
            ));
        };
        let link = AttemptLink::new(
            ticket,
            attempt,
            last,
            task.changes.clone(),
            self.outgoing.clone(),
        );
        let slot = self.worker.slots.begin(&deployment.name, slots);
        if deployment.streams() {
            slot.expect_streams();
            link.expect_stream(&task);
        }
        task.shared.slot = slot.clone();
        task.shared
            .late
            .clone_from(&self.worker.deployments.providers.late);
        task.shared.leader = Some(Arc::new(link.clone()));
        task.shared.arbiter = Some(Arc::new(link.clone()));
        let text = self
            .worker
            .deployments
            .services
            .iter()
            .find_map(|service| service.text());
        let text = text
            .zip(task.event.envelope.flow)
            .map(|(text, flow)| text.reader(flow));
        let (cancel, cancelled) = oneshot::channel();
        let mut cancel = Some(cancel);
        if let Some(after) = after_cancel {
            let _is_received = cancel.take().map(|cancel| cancel.send(after));
        }
        let (worker, system, own) = (
            Arc::downgrade(&self.worker),
            self.worker.deployments.system.clone(),
            link.clone(),
        );
        // The task must not end before it has its entry.
        let mut state = self.worker.state();
        let running = self.worker.threads.spawn(deployment.load(), async move {
            let executed = tokio::select! {
                biased;
                executed = AssertUnwindSafe(activation::execute(&system, Arc::new(own.clone()), &deployment, task, None, cancelled)).catch_unwind() => executed,
                never = beside_guests(own.clone().forward_text(text)) => match never {},
            };
            slot.release();
            let Some(worker) = worker.upgrade() else { return };
            // A new leader either finds the attempt and gets this message, or does not find it.
            let mut state = worker.state();
            match executed {
                // The leader has seen the last record.
                Ok(Ok(Executed::Recorded)) => {}
                Ok(Ok(Executed::Dropped)) => own.tell(AttemptMessage::Dropped),
                Ok(Err(ActivationError::Attempt(why))) => own.tell(AttemptMessage::Failed(why)),
                Ok(Err(ActivationError::Ledger(error))) => own.tell(AttemptMessage::Failed(error.to_string())),
                Err(_) => own.tell(AttemptMessage::Failed("its task panicked".to_owned())),
            }
            state.attempts.remove(&ticket);
            worker.ended.notify_one();
        });
        state.started += 1;
        state.attempts.insert(
            ticket,
            RunningAttempt {
                link,
                cancel,
                task: running.abort_handle(),
            },
        );
    }
}
