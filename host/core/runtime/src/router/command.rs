//! Commands to the router, and its errors.

use super::routes::Routes;
use super::state::{FlowStanding, FullQueue};
use super::view::Peer;
use crate::activation::open_activations::OpenActivation;
use crate::proof::{ProofError, ProvenTasks, SignedProof};
use manes_api::AgentView;
use manes_engine::deploy::Deployment;
use manes_engine::shared::spending::SharedSpending;
use manes_format::ids::{ActivationId, Digest, EventKey, FlowId};
use manes_format::record::Record;
use manes_ledger::LedgerError;
use manes_policy::topic::{Pattern, Topic};
use std::collections::BTreeSet;
use std::sync::Arc;
use thiserror::Error;
use tokio::sync::oneshot;

/// A request that has come through the front door to a server.
#[derive(Debug, Clone)]
pub struct ServedRequest {
    /// The name of the server.
    pub agent: String,
    pub flow: FlowId,
    pub event: EventKey,
    pub client: String,
    /// True if the client takes the response in pieces.
    pub streams: bool,
}

/// Commands that other parts of the host send to the router. The set is closed.
#[derive(Debug)]
pub enum RouterCommand {
    /// Registers a deployment, with its code, before its record is appended.
    Prepare(Arc<Deployment>),
    /// Gives new attempts only to workers. Drops the sender when this host has none of its own, or no workers.
    HandOver(oneshot::Sender<()>),
    /// Lets the attempts that the last leader has left wait for the outcomes of their writes. It must precede `Begin`.
    AwaitOutcomes,
    /// The position of the last record of a restore, or 0.
    RestoredAt(oneshot::Sender<u64>),
    /// Records such an outcome. The reply is false if no attempt waits for it.
    TakeOutcome {
        record: Record,
        reply: oneshot::Sender<bool>,
    },
    /// Sets the topics whose events are results.
    Results(Vec<Pattern>),
    /// Answers when the flow has no open work, but not before the entry at `after` was routed. The
    /// answer is the number of records that prove this. These records may not be durable yet.
    AwaitFlow {
        flow: FlowId,
        /// Position of the flow's root event.
        after: u64,
        /// Channel for the answer.
        reply: oneshot::Sender<u64>,
    },
    /// Returns the deployments under which open attempts started.
    OpenDeployments(oneshot::Sender<BTreeSet<Digest>>),
    /// Lists the agents that subscribe to a topic, or all of them.
    Peers {
        topic: Option<Topic>,
        /// Channel for the answer.
        reply: oneshot::Sender<Vec<Peer>>,
    },
    /// Lets another host prove tasks. Without an answer, no other host is connected.
    Prove {
        tasks: ProvenTasks,
        /// Channel for the answer.
        reply: oneshot::Sender<Result<SignedProof, ProofError>>,
    },
    /// Lists the agents.
    Agents(oneshot::Sender<Vec<AgentView>>),
    /// Returns the subscriptions of the agents.
    Routes(oneshot::Sender<Routes>),
    /// Returns what the agents have spent.
    Spending(oneshot::Sender<SharedSpending>),
    /// True if the flow has open work.
    IsOpen {
        flow: FlowId,
        /// Channel for the answer.
        reply: oneshot::Sender<bool>,
    },
    /// Describes a flow for its cancellation. `None` if it has no open work.
    Standing {
        flow: FlowId,
        /// Channel for the answer.
        reply: oneshot::Sender<Option<FlowStanding>>,
    },
    /// Returns those of the flows that have open work, and whether an attempt runs in one of them.
    OpenAmong {
        flows: BTreeSet<FlowId>,
        /// Channel for the answer.
        reply: oneshot::Sender<(BTreeSet<FlowId>, bool)>,
    },
    /// True if the flow is open, and all of its work waits for people.
    WaitsForPeople {
        flow: FlowId,
        /// Channel for the answer.
        reply: oneshot::Sender<bool>,
    },
    /// Checks whether an agent's dead letter in a flow can be requeued. The error is the reason why
    /// not.
    MayRequeue {
        agent: String,
        flow: FlowId,
        /// Channel for the answer.
        reply: oneshot::Sender<Result<(), &'static str>>,
    },
    /// Returns an activation that waits for an answer, with the leaf hash of the record of the write or
    /// of the question. Returns `None` if the activation does not wait for an answer.
    Asking {
        activation: ActivationId,
        /// Channel for the answer.
        reply: oneshot::Sender<Option<(OpenActivation, Digest)>>,
    },
    /// Checks whether there is room for an event on this topic. If not, returns an agent with a
    /// full queue.
    FullQueue {
        topic: Topic,
        /// Channel for the answer.
        reply: oneshot::Sender<Option<FullQueue>>,
    },
    /// Nobody can read the response to this request any more.
    ClientLeft(ServedRequest),
    /// True if a server should get no further request.
    IsOverloaded {
        agent: String,
        /// Channel for the answer.
        reply: oneshot::Sender<bool>,
    },
    /// Drops a request that has waited too long in the queue. The reply is false if it goes on.
    Refuse {
        request: ServedRequest,
        /// Channel for the answer.
        reply: oneshot::Sender<bool>,
    },
    /// Everything is deployed, so attempts may start.
    Begin,
    /// Stops the router after the running attempts have ended.
    Stop,
}

/// Reason why the router ended.
#[derive(Debug, Clone, Error)]
pub enum RouterError {
    /// The ledger accepts no more records or cannot be read.
    #[error("the ledger failed: {0}")]
    Ledger(#[from] LedgerError),
    /// Events of an agent's queue were not found in the ledger.
    #[error("events in the queue of agent {0} are missing from the ledger")]
    Backlog(String),
    /// The router itself panicked.
    #[error("the router failed: {0}; this is a defect of Manes, please report it")]
    Panicked(String),
}
