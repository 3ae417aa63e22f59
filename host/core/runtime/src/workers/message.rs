//! The messages between the leader and a worker.

use super::task::{RecordMessage, TaskMessage};
use crate::activation::undoing::AfterEnd;
use crate::proof::{ProofError, ProvenTasks, SignedProof};
use manes_engine::journal::MemoryChange;
use manes_engine::shared::arbiter::{OnceClaim, OnceError, OnceStep};
use manes_engine::shared::leader::{BudgetChoice, BudgetRequest};
use manes_engine::shared::spending::{Allowance, BudgetGrant, CallCharge, CostRange};
use manes_format::ids::{ActivationId, Digest};
use manes_policy::classifier::Effect;
use manes_policy::grants::EffectClaims;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What an adopted attempt must know before it goes on.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Adoption {
    /// True if the ledger contains its open append.
    pub(super) has_arrived: bool,
    /// A later message would let it begin the write whose intent has arrived.
    pub(super) cancelled: Option<AfterEnd>,
}

/// One attempt of an activation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AttemptId {
    pub activation: ActivationId,
    /// Number of the attempt.
    pub number: u64,
}

/// A random name for one stay of an attempt on a worker. After a wait, the attempt gets another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Ticket(pub [u8; 16]);

/// A message from a worker.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum FromWorker {
    /// The first message. It is the same in every version.
    Hello(WorkerInfo),
    /// The second message: the attempts that it has from earlier connections.
    Offers(Vec<Offer>),
    /// The answer to [`ToWorker::Prepare`].
    Prepared {
        deployment: Digest,
        is_ready: bool,
    },
    /// An attempt has got a slot.
    Began(Ticket),
    Attempt(Ticket, AttemptMessage),
    /// The answer to [`ToWorker::Prove`].
    Proved {
        number: u64,
        result: Result<SignedProof, ProofError>,
    },
    /// The worker stops as soon as its attempts have ended. It wants no new ones.
    Leaving,
}

/// A worker, as it describes itself.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct WorkerInfo {
    /// Name for messages to the operator.
    pub(super) name: String,
    pub(super) cores: u32,
    pub(super) protocol: u32,
    /// Fingerprint of its engine.
    pub(super) engine: Digest,
    /// The same random number in all of its connections.
    pub(super) id: u128,
}

/// A message to a worker.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum ToWorker {
    /// The leader has another protocol or engine. This is the first variant in every version.
    Refused,
    /// The adopted attempts. The worker gives up all others.
    Welcome(BTreeMap<Ticket, Adoption>),
    /// The ids of the other workers. If this worker takes over, it waits for their offers.
    Peers(Vec<u128>),
    Prepare(PrepareMessage),
    Run(Ticket, Box<TaskMessage>),
    Cancel(Ticket, AfterEnd),
    /// Asks the worker to prove tasks from its copy of the ledger.
    Prove {
        number: u64,
        tasks: ProvenTasks,
    },
    /// The answer to the request with this number.
    Reply(Ticket, u64, Reply),
}

/// A running attempt.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Offer {
    pub(super) ticket: Ticket,
    pub(super) attempt: AttemptId,
    /// Its state after the confirmed appends.
    pub(super) confirmed: Progress,
    /// Its state if the ledger also has the append without a reply.
    pub(super) sent: Progress,
}

/// What a leader has to know of an attempt, besides its records.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Progress {
    /// The leaf hash of its [last record](crate::activation::open_activations::OpenActivation::last_record).
    pub(super) last: Option<Digest>,
    /// By the number of the request.
    pub(super) holds: BTreeMap<u64, Hold>,
}

/// Something that the leader holds for a call.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Hold {
    /// The outcome of the call ends it. `is_recorded` is true after its intent.
    Budget {
        call: u64,
        grant: Box<BudgetGrant>,
        is_recorded: bool,
    },
    /// A place at the gate with this name.
    Place(String),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum AttemptMessage {
    Request(u64, Request),
    /// Gives up a request, or what it holds.
    Release(u64),
    /// New changes of the memory, for later requests.
    Changes(BTreeMap<String, MemoryChange>),
    /// More text of a model. With `restarts`, it replaces the text so far.
    Text {
        call: u64,
        restarts: bool,
        text: String,
    },
    /// The attempt has given up its instance, and can continue from its records.
    Dropped,
    /// The attempt cannot be executed, for this reason.
    Failed(String),
    /// Comes from the router. It takes this way so that it cannot overtake its attempt.
    Cancel(AfterEnd),
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Request {
    /// An attempt has one append at a time.
    Append(Vec<RecordMessage>),
    /// For the call with this number.
    Reserve(u64, Box<BudgetRequest>),
    CheckBudgets(BudgetChoice, Box<CallCharge>),
    Place(String),
    Cost(CallTarget),
    NewerGrants,
    Once(OnceStep, OnceClaim),
    /// Performs a call, or else runs [`manes_engine::provider::Provider::check`].
    Provide(Caller, Option<Box<CallMessage>>),
}

/// The instance of a provider.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Caller {
    pub(super) provider: String,
    /// The name of the guest that it serves.
    pub(super) guest: String,
    /// The leaf hash of the attempt's start, which the leader may not have yet.
    pub(super) start: Digest,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct CallTarget {
    pub(super) provider: String,
    pub(super) function: String,
    /// Encoded as in records.
    pub(super) args: Vec<u8>,
}

/// A [`manes_engine::provider::ProviderCall`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct CallMessage {
    pub(super) target: CallTarget,
    pub(super) number: u64,
    pub(super) agent_call: u64,
    pub(super) key: Option<Digest>,
    pub(super) is_repeated: bool,
    pub(super) effect: Effect,
    pub(super) allowance: Allowance,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Reply {
    Done,
    Refused(String),
    Held(Hold),
    Cost(CostRange),
    /// As JSON.
    Grants(String),
    Once(Result<(), OnceError>),
    Answer(Box<AnswerMessage>),
}

/// A [`manes_engine::provider::ProviderAnswer`].
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct AnswerMessage {
    pub(super) outcome: OutcomeMessage,
    /// As JSON.
    pub(super) notes: Option<String>,
    pub(super) cost: Option<manes_engine::shared::spending::CallCost>,
    /// The credentials that the outcome may contain, with their names.
    pub(super) credentials: Vec<(String, String)>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum OutcomeMessage {
    /// The encoded value, and the records that go into the append of the outcome.
    Returned(Option<Vec<u8>>, Vec<RecordMessage>),
    /// The attempt waits, with this record.
    Waits(RecordMessage),
    Ended(String),
    Trap(String),
    Unknown(String),
    /// Another attempt has changed the memory first.
    Outdated(String),
}

/// A deployment for a worker. Its record has only the versions of built-in providers.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct PrepareMessage {
    /// Leaf hash of its record.
    pub(super) deployment: Digest,
    /// The built-in providers of the agent and its capabilities, by version.
    pub(super) builtins: BTreeMap<Digest, BuiltinProvider>,
    /// The servers of the tools that the agent may call.
    pub(super) servers: Vec<ToolServer>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct BuiltinProvider {
    pub(super) name: String,
    /// True if the leader answers its calls. The other fields matter only then.
    pub(super) is_on_leader: bool,
    pub(super) effects: EffectClaims,
    /// The models that help its functions, by the name of the function.
    pub(super) models: BTreeMap<String, String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ToolServer {
    pub(super) name: String,
    pub(super) version: Digest,
    pub(super) is_component: bool,
}
