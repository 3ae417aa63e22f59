//! The interface between the call path and the code that implements an imported interface.
//!
//! Every provider implements [`ProviderFactory`]: the base world, WASI, capability components, the
//! stubs of a test, and built-in capabilities. A host knows its providers only through this trait. To
//! add a built-in capability, implement the trait and pass it to [`HostProviders::with_capability`].
//!
//! A provider does not record, check or limit anything. The call path has done that before it calls
//! the provider.

mod builtin;
mod command;
pub mod embedding;
mod environment;
pub mod file_write;
mod folders;
pub mod past;
pub mod per_user;
pub mod process;
pub mod renewable;
pub mod restore;
pub(crate) mod secrets;
mod set;
pub mod user_secret;

pub use builtin::{BuiltinCapability, BuiltinInterfaces};
pub use command::CommandRun;
pub use environment::{ComponentConfig, GuestContext, GuestEnvironment, GuestOutput};
pub use folders::{FolderError, FolderLocation, GrantedFolder, GrantedFolders};
pub use secrets::{SendableSecret, SendableSecrets, SendableValue};
pub use set::{HostProviders, ProviderSet};

use crate::abort::{AbortReason, copy_limit_exceeded, trap_text};
use crate::interface::Interface;
use crate::scheduling::gate::{Gate, GatePass};
use crate::shared::spending::{Allowance, CallCost, CostRange};
use file_write::{FileWrite, Inspection};
use futures_util::FutureExt as _;
pub use futures_util::future::BoxFuture;
use manes_format::ids::{Digest, FlowId};
use manes_format::value::Value;
use manes_policy::classifier::Effect;
use manes_policy::function::FunctionId;
pub use manes_policy::function::{BASE, WASI, is_capability};
use manes_policy::grants::{EffectClaims, Functions};
use restore::{PastCall, redo};
use std::any::Any;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::future::ready;
use std::sync::Arc;

/// Stands for the provider in the handles of a server's request and response. No section can have this name.
pub(crate) const EXCHANGE: &str = ":exchange";
/// Likewise, in the handles for the response to a request that the host holds back.
pub(crate) const HELD: &str = ":held";

/// The providers of the granted interfaces, by the compatible name of each interface.
pub type Capabilities = BTreeMap<String, Arc<dyn ProviderFactory>>;

/// Implements interfaces for guests. A host has one factory for each provider.
pub trait ProviderFactory: Any + Send + Sync + Debug {
    /// The name of the provider in records, handles and messages.
    fn name(&self) -> &str;

    /// The interfaces that it implements, with the types of all functions, by compatible name.
    fn interfaces(&self) -> &BTreeMap<String, Interface>;

    /// The effects of its functions. A function without a claim counts as a write.
    fn effects(&self) -> &EffectClaims;

    /// The tools that rules may name. Empty unless it is a server that knows them without an instance.
    fn tools(&self) -> Arc<Functions> {
        Arc::default()
    }

    /// The version that deployments pin.
    fn identity(&self) -> ProviderIdentity;

    /// Creates the instance that serves one guest during one attempt. The first call that needs the
    /// instance creates it. `agent_call` is the number of the agent's call that it serves.
    fn instantiate<'a>(
        &'a self,
        guest: &'a GuestContext,
        agent_call: u64,
    ) -> BoxFuture<'a, Result<Box<dyn Provider>, ProviderFailure>>;

    /// Creates an instance in the state that it had after these calls, which have no effects. `None` if that is impossible.
    fn restore<'a>(
        &'a self,
        guest: &'a GuestContext,
        calls: Vec<PastCall>,
    ) -> BoxFuture<'a, Option<Box<dyn Provider>>> {
        Box::pin(async move {
            let mut instance = self.instantiate(guest, 0).await.ok()?;
            redo(&mut *instance, calls).await.then_some(instance)
        })
    }

    /// The name of the component whose instance serves a call with these arguments, and keeps its state for the next one.
    fn component_of(&self, _args: &[Value]) -> Option<&str> {
        self.identity().component.map(|_| self.name())
    }

    /// True if the stubs of a test lie in front of it.
    fn has_stubs(&self) -> bool {
        false
    }

    /// True if a call with these arguments has a deadline of its own. It does not count for the deadline of an attempt.
    fn has_own_deadline(&self, _args: &[Value]) -> bool {
        false
    }

    /// The gate of the endpoint that answers a call with these arguments. Such a call has a deadline of its own, runs no
    /// component, and gets its pass in [`ProviderCall::pass`].
    fn gate(&self, _args: &[Value]) -> Option<Gate> {
        None
    }

    /// True if it knows that the interrupted call of a tool, which `intent` has announced in `flow`, can safely be made again.
    fn can_repeat(&self, _tool: &str, _flow: FlowId, _intent: Digest) -> bool {
        false
    }

    /// True if agents edit the state on which this tool works. An equal call after a new edit is then no sign of a loop.
    fn is_iterative(&self, _tool: &str) -> bool {
        false
    }

    /// True if a stub of a test has answered the guest's call with this number.
    fn has_stubbed(&self, _guest: &GuestContext, _call: u64) -> bool {
        false
    }

    /// Whether a grant of the capability refers to the event that started the flow.
    fn needs_evidence(&self) -> bool {
        false
    }

    /// What a call can cost. The host asks for it before it makes the call.
    fn cost(&self, _function: &FunctionId, _args: &[Value]) -> CostRange {
        CostRange::NOTHING
    }

    /// The same for a guest, whose arguments may refer to data that the host keeps for it.
    fn cost_for(&self, _guest: &GuestContext, function: &FunctionId, args: &[Value]) -> CostRange {
        self.cost(function, args)
    }

    /// A short hash of the settings on which the answer to these arguments depends, if they are fewer than those of the version.
    fn settings(&self, _args: &[Value]) -> Option<String> {
        None
    }

    /// The model that helps a function which is no tool. Its calls count for budgets under this name.
    fn model(&self, _function: &FunctionId) -> Option<&str> {
        None
    }

    /// True if only the host that leads a shared ledger has this capability, for example because it uses the memory.
    /// Workers pass their calls to it, and repeat them at the next leader. So a call must change nothing, unless its interface has resources.
    fn is_only_on_leader(&self) -> bool {
        false
    }

    /// Does slow work in advance, for example compiling. The host calls it in the background when it
    /// starts. It does so for WASI only if a grant needs it.
    fn prepare(&self) {}
}

/// Serves one guest during one attempt.
pub trait Provider: Send + Debug {
    /// Performs a call.
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer>;

    /// Another way into this instance, for a call that runs beside others or outlives its guest. Without one, the guest
    /// waits for each call.
    fn share(&self) -> Option<Box<dyn Provider>> {
        None
    }

    /// Checks right before a write of the guest whether the attempt can still succeed.
    fn check(&mut self) -> BoxFuture<'_, Result<(), ProviderFailure>> {
        Box::pin(ready(Ok(())))
    }

    /// Looks at the files that a write would change.
    fn inspect<'a>(
        &'a mut self,
        _write: FileWrite<'a>,
    ) -> BoxFuture<'a, Result<Inspection, ProviderFailure>> {
        Box::pin(ready(Ok(Inspection::Make(None))))
    }

    /// Ends the instance of a component behind this provider. Its next call creates a new one.
    fn discard(&mut self, _component: &str) {}

    /// False while the instance holds something that its records could not bring back.
    fn is_restorable(&mut self) -> bool {
        true
    }

    /// Registers the handles in an outcome that came from the record. Only the base world needs
    /// this, because only its handles outlive the host that created them.
    fn register_handles(&mut self, _function: &FunctionId, _outcome: &Value) {}
}

/// A call that a provider has to perform.
#[derive(Debug)]
pub struct ProviderCall<'a> {
    /// The function.
    pub function: &'a FunctionId,
    /// The number of the call in its own scope. Returned handles carry this number.
    pub number: u64,
    /// The number of the agent's call that it serves. An agent's own call serves itself.
    pub agent_call: u64,
    /// The idempotency key of a write: equal in all attempts of an event.
    pub key: Option<Digest>,
    /// True if the call was made before, and may have taken effect then.
    pub is_repeated: bool,
    /// The effect of the call.
    pub effect: Effect,
    /// What the budgets grant to the call.
    pub allowance: Allowance,
    /// The turn of the call at its endpoint, if that has a gate.
    pub pass: Option<GatePass>,
    /// Present if the call runs beside its guest.
    pub pieces: Option<PieceSender>,
    /// The arguments.
    pub args: Vec<Value>,
}

/// Gives a guest the beginning of a text that its started call will return.
pub struct PieceSender(Box<dyn Fn(String) + Send + Sync>);

impl PieceSender {
    pub(crate) fn new(send: impl Fn(String) + Send + Sync + 'static) -> Self {
        Self(Box::new(send))
    }

    /// Sends the next piece. Each one can cost the guest two records.
    pub fn send(&self, piece: String) {
        (self.0)(piece);
    }
}

impl std::fmt::Debug for PieceSender {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PieceSender").finish_non_exhaustive()
    }
}

/// Everything that a provider has to say about one call.
#[derive(Debug)]
pub struct ProviderAnswer {
    /// The outcome for the guest. It is `None` for a function without a result.
    pub outcome: Result<Option<Value>, ProviderFailure>,
    /// Notes for the record of the call. The guest does not get them.
    pub notes: Option<serde_json::Value>,
    /// The real cost. If it is not known, the reserved cost counts.
    pub cost: Option<CallCost>,
}

impl ProviderAnswer {
    /// The answer of a call that costs nothing and has no notes.
    pub fn free<'a>(
        outcome: impl Future<Output = Result<Option<Value>, ProviderFailure>> + Send + 'a,
    ) -> BoxFuture<'a, Self> {
        Box::pin(outcome.map(Self::from))
    }
}

/// An outcome that has cost nothing, or a failure whose cost is not known.
impl From<Result<Option<Value>, ProviderFailure>> for ProviderAnswer {
    fn from(outcome: Result<Option<Value>, ProviderFailure>) -> Self {
        Self {
            cost: outcome.is_ok().then_some(CallCost::NOTHING),
            outcome,
            notes: None,
        }
    }
}

/// The version of a provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProviderIdentity {
    /// Changes with everything that can change an answer: code, settings, grants.
    pub version: Digest,
    /// The digest of the component, if the provider is a component. Records of calls contain it.
    pub component: Option<Digest>,
}

impl ProviderIdentity {
    /// The identity of the host's own code. `version` must change with the meaning of its answers.
    #[must_use]
    pub fn builtin(name: &str, version: &str) -> Self {
        Self {
            version: Digest(manes_format::ids::hash(
                "provider",
                &[name.as_bytes(), version.as_bytes()],
            )),
            component: None,
        }
    }
}

/// Why a provider did not answer.
#[derive(Debug, Clone)]
pub enum ProviderFailure {
    /// The attempt is over, for a known reason.
    Ended(AbortReason),
    /// The provider itself failed, with this message.
    Trap(String),
    /// The call was sent and has no answer, for this reason. A write may have taken effect, so the attempt
    /// ends. The next attempt repeats the call only if that is safe.
    Unknown(String),
}

impl From<wasmtime::Error> for ProviderFailure {
    fn from(error: wasmtime::Error) -> Self {
        match error
            .downcast_ref::<AbortReason>()
            .cloned()
            .or_else(|| copy_limit_exceeded(&error))
        {
            Some(reason) => Self::Ended(reason),
            None => Self::Trap(trap_text(&error)),
        }
    }
}

/// True for the drafts of WASI that need no grant: `wasi:logging` and `wasi:config`.
#[must_use]
pub fn is_draft(interface: &str) -> bool {
    interface.starts_with("wasi:logging/") || interface.starts_with("wasi:config/")
}
