//! The leader's end of a connection to a worker.

use super::deployments::portable_components;
use super::message::{
    AttemptId, FromWorker, Incoming, Outgoing, PrepareMessage, RecordMessage, TaskMessage,
    ToWorker, WorkerInfo, open,
};
use crate::activation::{ActivationError, AttemptTask};
use crate::open_activations::OpenActivation;
use crate::proof::{ProofError, ProvenTasks, SignedProof};
use manes_engine::deploy::Deployment;
use manes_engine::flow_events::FlowEvents;
use manes_engine::journal::SharedState;
use manes_format::ids::Digest;
use manes_format::record::{Envelope, Record, RecordKind};
use manes_ledger::records::Records as _;
use manes_ledger::{Appended, Ledger, LedgerError};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc::{self, UnboundedReceiver, UnboundedSender};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Version of Manes. The messages may change with each version.
pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Time limit for the first message of a worker.
const HELLO_MAX: Duration = Duration::from_secs(5);

/// Why a connection cannot be used for attempts.
#[derive(Debug, Error)]
pub enum LeaderError {
    #[error("the other host did not introduce itself")]
    Silent,
    #[error(
        "{name} runs another version of Manes or has another kind of processor, so it gets no \
         attempts"
    )]
    Engine { name: String },
    #[error("this host has stopped")]
    Stopped,
}

/// A worker that has connected, as the router uses it.
#[derive(Debug)]
pub struct WorkerHandle {
    /// Number of the connection.
    pub id: u64,
    /// Name for messages to the operator.
    pub name: String,
    pub cores: u32,
    pub orders: UnboundedSender<WorkerOrder>,
}

/// An order of the router for a worker.
#[derive(Debug)]
pub enum WorkerOrder {
    /// Prepare a deployment.
    Prepare(Arc<Deployment>),
    /// Execute an attempt under a prepared deployment.
    Run(Box<AttemptOrder>),
    /// Cancel an attempt.
    Cancel(AttemptId),
    /// Prove tasks.
    Prove(
        ProvenTasks,
        oneshot::Sender<Result<SignedProof, ProofError>>,
    ),
}

/// An attempt for a worker. Its records are read from the ledger when it is sent.
#[derive(Debug)]
pub struct AttemptOrder {
    pub deployment: Arc<Deployment>,
    pub work: OpenActivation,
    pub flow: FlowEvents,
    /// See [`AttemptTask::may_have_started`].
    pub may_have_started: bool,
}

/// A change of a worker, for the router.
#[derive(Debug)]
pub enum WorkerEvent {
    Joined(WorkerHandle),
    /// A deployment can run on the worker, or cannot.
    Prepared {
        worker: u64,
        deployment: Digest,
        is_ready: bool,
    },
    /// An attempt has ended. Its records are durable.
    Ended {
        worker: u64,
        attempt: AttemptId,
        result: Result<(), ActivationError>,
    },
    /// The worker accepts no new attempts.
    Leaving {
        worker: u64,
    },
    /// The connection has ended. All records that arrived are durable, and no more will come.
    Left {
        worker: u64,
    },
}

/// The events of an attempt's flow, and their maximum number.
struct FlowLimit {
    events: FlowEvents,
    max: u64,
}

/// The attempts of a worker, and the appends that are not durable yet.
struct Connection {
    id: u64,
    worker: WorkerInfo,
    ledger: Arc<dyn Ledger>,
    outgoing: Outgoing<ToWorker>,
    events: UnboundedSender<WorkerEvent>,
    /// The attempts that this worker may write.
    attempts: HashMap<AttemptId, FlowLimit>,
    /// The components that the worker has.
    components: HashSet<Digest>,
    appends: JoinSet<()>,
    /// The receivers of proofs, by the numbers of the orders.
    proofs: HashMap<u64, oneshot::Sender<Result<SignedProof, ProofError>>>,
    /// Number of ordered proofs.
    ordered_proofs: u64,
}

/// Gives attempts to the worker at the other end of `stream`, until the connection ends. `events` is
/// the router's channel, and `engine` the fingerprint of this host's engine.
///
/// # Errors
/// See [`LeaderError`].
pub async fn lead_worker(
    stream: impl AsyncRead + AsyncWrite + Send + 'static,
    ledger: Arc<dyn Ledger>,
    engine: Digest,
    events: UnboundedSender<WorkerEvent>,
) -> Result<(), LeaderError> {
    static NEXT_ID: AtomicU64 = AtomicU64::new(1);
    let (mut incoming, outgoing) = open(stream);
    let Ok(Some(FromWorker::Hello(worker))) = timeout(HELLO_MAX, incoming.recv()).await else {
        return Err(LeaderError::Silent);
    };
    if worker.engine != engine || worker.version != VERSION {
        outgoing.send(ToWorker::Refused);
        outgoing.close();
        return Err(LeaderError::Engine { name: worker.name });
    }
    let id = NEXT_ID.fetch_add(1, Ordering::Relaxed);
    let (orders, inbox) = mpsc::unbounded_channel();
    let joined = WorkerHandle {
        id,
        name: worker.name.clone(),
        cores: worker.cores,
        orders,
    };
    events
        .send(WorkerEvent::Joined(joined))
        .map_err(|_| LeaderError::Stopped)?;
    outgoing.send(ToWorker::Welcome);
    let connection = Connection {
        id,
        components: worker.components.iter().copied().collect(),
        worker,
        ledger,
        outgoing,
        events,
        attempts: HashMap::new(),
        appends: JoinSet::new(),
        proofs: HashMap::new(),
        ordered_proofs: 0,
    };
    connection.run(incoming, inbox).await;
    Ok(())
}

impl Connection {
    async fn run(
        mut self,
        mut incoming: Incoming<FromWorker>,
        mut orders: UnboundedReceiver<WorkerOrder>,
    ) {
        loop {
            tokio::select! {
                message = incoming.recv() => match message {
                    Some(message) => self.handle(message),
                    None => break,
                },
                order = orders.recv() => match order {
                    Some(order) => self.pass_on(order),
                    // The router has ended.
                    None => break,
                },
                Some(_) = self.appends.join_next() => {}
            }
        }
        drop(incoming);
        self.outgoing.close();
        // The records that have arrived must be in the ledger before another host continues these attempts.
        while self.appends.join_next().await.is_some() {}
        self.tell(WorkerEvent::Left { worker: self.id });
    }

    fn tell(&self, event: WorkerEvent) {
        // The router may have ended.
        let _ = self.events.send(event);
    }

    fn pass_on(&mut self, order: WorkerOrder) {
        match order {
            WorkerOrder::Prepare(deployment) => {
                if let Err(reason) = self.prepare(&deployment) {
                    tracing::debug!(agent = deployment.name, "runs only on this host: {reason}");
                    self.prepared(deployment.leaf, false);
                }
            }
            WorkerOrder::Prove(tasks, reply) => {
                self.ordered_proofs += 1;
                let number = self.ordered_proofs;
                self.proofs.insert(number, reply);
                self.outgoing.send(ToWorker::Prove { number, tasks });
            }
            WorkerOrder::Cancel(attempt) => self.outgoing.send(ToWorker::Cancel(attempt)),
            WorkerOrder::Run(order) => {
                let attempt = AttemptId {
                    activation: order.work.id,
                    number: order.work.attempt,
                };
                let AttemptOrder {
                    deployment,
                    work,
                    flow,
                    may_have_started,
                } = *order;
                let ledger = &*self.ledger;
                let task = AttemptTask::read(
                    ledger,
                    &work,
                    // Agents with budgets run on the leader.
                    SharedState {
                        flow_events: flow.clone(),
                        ..SharedState::default()
                    },
                    may_have_started,
                    &deployment,
                );
                match task {
                    Ok(task) => {
                        let max = deployment.limits.flow_events_max;
                        self.attempts
                            .insert(attempt, FlowLimit { events: flow, max });
                        let task = TaskMessage::new(deployment.leaf, &task);
                        self.outgoing.send(ToWorker::Run(Box::new(task)));
                    }
                    Err(error) => self.tell(WorkerEvent::Ended {
                        worker: self.id,
                        attempt,
                        result: Err(error.into()),
                    }),
                }
            }
        }
    }

    /// Sends a deployment, with the components that the worker does not have.
    fn prepare(&mut self, deployment: &Deployment) -> Result<(), String> {
        let mut components = Vec::new();
        for digest in portable_components(deployment)? {
            if !self.components.insert(digest) {
                continue;
            }
            let component = self.ledger.component(&digest);
            let component = component.map_err(|error| error.to_string())?;
            let component = component.ok_or("its component is missing in the ledger")?;
            components.push(component.to_vec());
        }
        self.outgoing.send(ToWorker::Prepare(PrepareMessage {
            deployment: deployment.leaf,
            components,
        }));
        Ok(())
    }

    fn prepared(&self, deployment: Digest, is_ready: bool) {
        self.tell(WorkerEvent::Prepared {
            worker: self.id,
            deployment,
            is_ready,
        });
    }

    fn handle(&mut self, message: FromWorker) {
        match message {
            FromWorker::Hello(_) => {}
            FromWorker::Proved { number, result } => {
                if let Some(reply) = self.proofs.remove(&number) {
                    // The attempt that asked may have ended.
                    let _ = reply.send(result);
                }
            }
            FromWorker::Leaving => self.tell(WorkerEvent::Leaving { worker: self.id }),
            FromWorker::Prepared { deployment, result } => {
                if let Err(reason) = &result {
                    // It may lack components that came with this deployment.
                    self.components.clear();
                    let name = &self.worker.name;
                    tracing::warn!("{name} cannot run an agent of this host: {reason}");
                }
                self.prepared(deployment, result.is_ok());
            }
            FromWorker::Append {
                number,
                attempt,
                records,
            } => match self.accept(attempt, records) {
                Ok(records) => self.append(number, records),
                Err(reason) => self.outgoing.send(ToWorker::Appended {
                    number,
                    result: Err(reason.to_owned()),
                }),
            },
            FromWorker::Ended { attempt, result } => {
                if self.attempts.remove(&attempt).is_some() {
                    self.tell(WorkerEvent::Ended {
                        worker: self.id,
                        attempt,
                        result: result.map_err(ActivationError::Attempt),
                    });
                }
            }
        }
    }

    /// Checks that a worker writes only records of its own attempts, and counts their events.
    ///
    /// Several hosts may run attempts of one flow, and each knows only the events that the flow had when
    /// its attempt started. So the leader also checks their total. If there are too many, the worker gives
    /// up its attempts. They continue on a host that knows the total, and end with the usual error.
    fn accept(
        &self,
        attempt: AttemptId,
        records: Vec<RecordMessage>,
    ) -> Result<Vec<Record>, &'static str> {
        const FOREIGN: &str = "the records do not belong to an attempt of this host";
        let flow = self.attempts.get(&attempt).ok_or(FOREIGN)?;
        let mut events = 0;
        let accept = |record: RecordMessage| {
            let record = record.record();
            let envelope = Envelope::decode(&record.envelope).ok()?;
            let is_own = match envelope.kind() {
                RecordKind::Event => {
                    events += 1;
                    envelope.cause.is_some()
                }
                RecordKind::Start
                | RecordKind::Resumed
                | RecordKind::Intent
                | RecordKind::Outcome
                | RecordKind::End => {
                    envelope.activation == Some(attempt.activation)
                        && envelope.attempt == Some(attempt.number)
                }
                _ => false,
            };
            is_own.then_some(record)
        };
        let records = records.into_iter().map(accept).collect::<Option<_>>();
        let records = records.ok_or(FOREIGN)?;
        flow.events
            .reserve(events, flow.max)
            .map_err(|_| "the flow has too many events")?;
        Ok(records)
    }

    fn append(&mut self, number: u64, records: Vec<Record>) {
        let ledger = self.ledger.clone();
        let outgoing = self.outgoing.clone();
        self.appends.spawn(async move {
            let appended: Result<Appended, LedgerError> = ledger.append_when_room(records).await;
            outgoing.send(ToWorker::Appended {
                number,
                result: appended
                    .map(|appended| (appended.first, appended.block))
                    .map_err(|error| error.to_string()),
            });
        });
    }
}
