//! The leader's end: the sessions of its workers, and their interface to the router.

mod counterpart;
mod providers;
mod session;

use super::message::{AttemptId, FromWorker, Ticket, ToWorker};
use super::wire::open;
use crate::activation::undoing::AfterEnd;
use crate::activation::{ActivationError, AttemptOrder, Executed, HostContext};
use crate::proof::{ProofError, ProvenTasks, SignedProof};
use manes_engine::deploy::Deployment;
use manes_engine::shared::live_text::LiveText;
use manes_format::ids::Digest;
use manes_ledger::PROTOCOL;
use session::{Connection, Session};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc::{self, UnboundedSender};
use tokio::sync::{SetOnce, oneshot, watch};
use tokio::time::timeout;

/// Time limit for each of the first messages of a worker.
const HELLO_MAX: Duration = Duration::from_secs(5);
/// The time in which a worker can come back for its attempts, after its connection has ended or its leader has gone.
const RETURN_MAX: Duration = Duration::from_secs(2);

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
}

/// A worker that has connected, as the router uses it.
#[derive(Debug)]
pub struct WorkerHandle {
    /// Name for messages to the operator.
    pub name: String,
    pub cores: u32,
    /// True for the worker of this process. It only finishes the attempts that it had when this host took over.
    pub is_own: bool,
    pub orders: UnboundedSender<WorkerOrder>,
}

/// An order of the router for a worker.
#[derive(Debug)]
pub enum WorkerOrder {
    /// Prepare a deployment.
    Prepare(Arc<Deployment>),
    /// Execute an attempt under a prepared deployment.
    Run(Ticket, Box<AttemptOrder>),
    /// Cancel an attempt.
    Cancel(Ticket, AfterEnd),
    /// Prove tasks.
    Prove(
        ProvenTasks,
        oneshot::Sender<Result<SignedProof, ProofError>>,
    ),
}

/// A change of a worker, for the router.
#[derive(Debug)]
pub enum WorkerEvent {
    /// The worker has a new connection. All records from its earlier ones are durable.
    Joined {
        handle: WorkerHandle,
        /// Its attempts, each with the leaf hashes that its last record can have.
        offers: Vec<(Ticket, AttemptId, [Option<Digest>; 2])>,
        /// Gets the attempts that it may continue, each with the leaf hash of its last record.
        adopted: oneshot::Sender<HashMap<Ticket, (AttemptOrder, Digest)>>,
    },
    /// A deployment can run on the worker, or cannot.
    Prepared { deployment: Digest, is_ready: bool },
    /// An attempt no longer waits for a slot there.
    Began(Ticket),
    /// An attempt has left the worker. Its records are durable.
    Ended(Ticket, Result<Executed, ActivationError>),
    /// The worker accepts no new attempts.
    Leaving,
    /// The worker has not come back. All records that arrived are durable, and no more will come.
    Left,
}

#[derive(Debug)]
struct SessionEntry {
    /// Takes the later connections of the worker.
    connections: UnboundedSender<Connection>,
    is_own: bool,
    /// True when this host holds the budgets and places of its attempts.
    has_offered: bool,
}

/// The workers of a host, by their ids.
#[derive(Debug)]
pub struct WorkerSessions {
    context: HostContext,
    engine: Digest,
    text: Option<LiveText>,
    events: UnboundedSender<(u128, WorkerEvent)>,
    all: watch::Sender<HashMap<u128, SessionEntry>>,
    begun: SetOnce<()>,
    /// Is set when an append has failed. The router ends a moment later.
    failed: SetOnce<()>,
}

impl WorkerSessions {
    /// `events` is the router's channel, and `engine` the fingerprint of this host's engine.
    pub(crate) fn new(
        context: HostContext,
        engine: Digest,
        text: Option<LiveText>,
        events: UnboundedSender<(u128, WorkerEvent)>,
    ) -> Arc<Self> {
        Arc::new(Self {
            context,
            engine,
            text,
            events,
            all: watch::Sender::default(),
            begun: SetOnce::new(),
            failed: SetOnce::new(),
        })
    }

    /// Waits until these workers have offered their attempts, or have had the time for it.
    pub(crate) async fn await_offers(&self, workers: &[u128]) {
        let mut all = self.all.subscribe();
        let offered = all.wait_for(|all| {
            workers
                .iter()
                .all(|id| all.get(id).is_some_and(|session| session.has_offered))
        });
        let _is_late = timeout(RETURN_MAX, offered).await;
    }

    /// Lets the attempts of workers go on. Before, the budgets may lack the calls of workers that are not back yet.
    pub(crate) fn begin(&self) {
        let _had_begun = self.begun.set(());
    }

    /// True if this host is letting go of its workers and of all that it holds for them. They go on under the next leader, so none
    /// of them may learn that the others are gone, or get their budgets and places.
    fn is_ending(&self) -> bool {
        self.failed.initialized() || self.events.is_closed()
    }

    /// Gives attempts to the worker at the other end of `stream`, until the connection ends or this future is dropped.
    pub(crate) async fn lead(
        self: Arc<Self>,
        stream: impl AsyncRead + AsyncWrite + Send + 'static,
        is_own: bool,
    ) -> Result<(), LeaderError> {
        let (mut incoming, outgoing) = open(stream);
        let Ok(Some(FromWorker::Hello(worker))) = timeout(HELLO_MAX, incoming.recv()).await else {
            return Err(LeaderError::Silent);
        };
        if worker.engine != self.engine || worker.protocol != PROTOCOL {
            outgoing.send(ToWorker::Refused);
            outgoing.close();
            return Err(LeaderError::Engine { name: worker.name });
        }
        let Ok(Some(FromWorker::Offers(offers))) = timeout(HELLO_MAX, incoming.recv()).await else {
            return Err(LeaderError::Silent);
        };
        let (caller, ended) = oneshot::channel();
        self.all.send_modify(|all| {
            let session = all.entry(worker.id).or_insert_with(|| {
                let (connections, inbox) = mpsc::unbounded_channel();
                tokio::spawn(Session::new(self.clone(), worker, is_own, inbox).run());
                SessionEntry {
                    connections,
                    is_own,
                    has_offered: false,
                }
            });
            // If the session has just ended, so does the connection, and the worker makes another one.
            drop(session.connections.send(Connection {
                incoming,
                outgoing,
                offers,
                caller,
            }));
        });
        let _never_sent = ended.await;
        Ok(())
    }
}
