//! Built-in capabilities whose instances only need the guest that they serve.

use super::{
    BoxFuture, GuestContext, Provider, ProviderFactory, ProviderFailure, ProviderIdentity,
};
use crate::interface::Interface;
use crate::scheduling::gate::Gate;
use crate::shared::spending::CostRange;
use manes_format::ids::{Digest, FlowId};
use manes_format::value::Value;
use manes_policy::function::FunctionId;
use manes_policy::grants::{EffectClaims, Functions};
use manes_policy::web_api::Route;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::fmt;
use std::future::ready;
use std::sync::Arc;

/// The interfaces of a built-in capability, by compatible name. Its instances share them.
#[derive(Debug, Clone)]
pub struct BuiltinInterfaces(Arc<BTreeMap<String, Interface>>);

impl From<BTreeMap<String, Interface>> for BuiltinInterfaces {
    fn from(interfaces: BTreeMap<String, Interface>) -> Self {
        Self(Arc::new(interfaces))
    }
}

impl BuiltinInterfaces {
    /// Converts an answer into the type that the function returns.
    ///
    /// # Errors
    /// The function does not exist, or returns another type.
    pub fn answer(
        &self,
        function: &FunctionId,
        answer: &Json,
    ) -> Result<Option<Value>, ProviderFailure> {
        let trap = |why: String| ProviderFailure::Trap(why);
        let interface = self.0.get(&function.interface);
        let known = interface.and_then(|interface| interface.functions.get(&function.name));
        let shape = known.and_then(|known| known.signature.result.as_ref());
        let shape = shape.ok_or_else(|| trap("the function does not exist".to_owned()))?;
        let value = Value::from_json(shape, answer);
        value.map(Some).map_err(|error| trap(error.to_string()))
    }
}

type GateOf = dyn Fn(&[Value]) -> Option<Gate> + Send + Sync;
type Cost = dyn Fn(&[Value]) -> CostRange + Send + Sync;
type CanRepeat = dyn Fn(FlowId, Digest) -> bool + Send + Sync;
type Create = dyn Fn(&GuestContext) -> Box<dyn Provider> + Send + Sync;

/// A built-in capability. `create` makes the instance for one guest.
pub struct BuiltinCapability {
    name: String,
    identity: ProviderIdentity,
    interfaces: BuiltinInterfaces,
    effects: EffectClaims,
    has_own_deadline: bool,
    gate: Box<GateOf>,
    cost: Box<Cost>,
    can_repeat: Box<CanRepeat>,
    /// The names of a function and of the model that helps it.
    model: Option<(&'static str, String)>,
    is_only_on_leader: bool,
    is_iterative: bool,
    pub(crate) is_only_by_name: bool,
    tools: Arc<Functions>,
    create: Box<Create>,
}

impl BuiltinCapability {
    /// Creates a capability. `name` stands in records. `create` also gets the interfaces.
    pub fn new<P: Provider + 'static>(
        name: &str,
        interfaces: BuiltinInterfaces,
        create: impl Fn(&GuestContext, BuiltinInterfaces) -> P + Send + Sync + 'static,
    ) -> Self {
        let known = interfaces.clone();
        Self {
            name: name.to_owned(),
            identity: ProviderIdentity::builtin(name, "1"),
            interfaces,
            effects: EffectClaims::default(),
            has_own_deadline: false,
            gate: Box::new(|_| None),
            cost: Box::new(|_| CostRange::NOTHING),
            can_repeat: Box::new(|_, _| false),
            model: None,
            is_only_on_leader: false,
            is_iterative: false,
            is_only_by_name: false,
            tools: Arc::default(),
            create: Box::new(move |guest| Box::new(create(guest, known.clone()))),
        }
    }

    /// Sets the version. It must change with the meaning of the answers.
    #[must_use]
    pub fn with_version(mut self, version: &str) -> Self {
        self.identity = ProviderIdentity::builtin(&self.name, version);
        self
    }

    /// Sets the version as a digest.
    #[must_use]
    pub const fn with_digest(mut self, version: Digest) -> Self {
        self.identity.version = version;
        self
    }

    /// Adds tools that rules may name, each with the schema of its arguments. A tool that is known already keeps its schema.
    #[must_use]
    pub fn with_tools(mut self, tools: impl IntoIterator<Item = (String, Json)>) -> Self {
        let known = Arc::make_mut(&mut self.tools);
        for (name, schema) in tools {
            known.entry(name).or_insert(schema);
        }
        self
    }

    /// Tells rules which requests its tools send.
    #[must_use]
    pub fn with_routes(mut self, routes: impl IntoIterator<Item = (String, Route)>) -> Self {
        let known = Arc::make_mut(&mut self.tools);
        for (name, route) in routes {
            route.add_to(known.entry(name).or_default());
        }
        self
    }

    /// Sets the effects of its functions.
    #[must_use]
    pub fn with_effects(mut self, effects: EffectClaims) -> Self {
        self.effects = effects;
        self
    }

    /// Only the host that leads a shared ledger has this capability.
    #[must_use]
    pub const fn only_on_leader(mut self) -> Self {
        self.is_only_on_leader = true;
        self
    }

    /// An agent gets its tools only by a rule with its name, and not by a wildcard.
    #[must_use]
    pub const fn only_by_name(mut self) -> Self {
        self.is_only_by_name = true;
        self
    }

    /// The time of its calls does not count for the deadline of an attempt.
    #[must_use]
    pub const fn with_own_deadline(mut self) -> Self {
        self.has_own_deadline = true;
        self
    }

    /// Its calls use a model. `cost` gets the arguments of the agent's call.
    #[must_use]
    pub fn with_cost(
        mut self,
        cost: impl Fn(&[Value]) -> CostRange + Send + Sync + 'static,
    ) -> Self {
        self.cost = Box::new(cost);
        self
    }

    /// See [`ProviderFactory::is_iterative`].
    #[must_use]
    pub const fn iterative(mut self) -> Self {
        self.is_iterative = true;
        self
    }

    /// See [`ProviderFactory::can_repeat`].
    #[must_use]
    pub fn repeating_if(
        mut self,
        is_safe: impl Fn(FlowId, Digest) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.can_repeat = Box::new(is_safe);
        self
    }

    /// The calls of `function` count for budgets as calls of `model`.
    #[must_use]
    pub fn with_model(mut self, function: &'static str, model: &str) -> Self {
        self.model = Some((function, model.to_owned()));
        self
    }

    /// Its calls go to an endpoint with this gate.
    #[must_use]
    pub fn with_gate(self, gate: Gate) -> Self {
        self.with_gate_of(move |_| Some(gate.clone()))
    }

    /// Chooses the gate of each call by its arguments.
    #[must_use]
    pub fn with_gate_of(
        mut self,
        gate: impl Fn(&[Value]) -> Option<Gate> + Send + Sync + 'static,
    ) -> Self {
        self.gate = Box::new(gate);
        self
    }
}

impl fmt::Debug for BuiltinCapability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BuiltinCapability")
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}

impl ProviderFactory for BuiltinCapability {
    fn name(&self) -> &str {
        &self.name
    }

    fn interfaces(&self) -> &BTreeMap<String, Interface> {
        &self.interfaces.0
    }

    fn effects(&self) -> &EffectClaims {
        &self.effects
    }

    fn identity(&self) -> ProviderIdentity {
        self.identity
    }

    fn instantiate<'a>(
        &'a self,
        guest: &'a GuestContext,
        _agent_call: u64,
    ) -> BoxFuture<'a, Result<Box<dyn Provider>, ProviderFailure>> {
        Box::pin(ready(Ok((self.create)(guest))))
    }

    fn tools(&self) -> Arc<Functions> {
        self.tools.clone()
    }

    fn has_own_deadline(&self, _args: &[Value]) -> bool {
        self.has_own_deadline
    }

    fn cost(&self, _function: &FunctionId, args: &[Value]) -> CostRange {
        (self.cost)(args)
    }

    fn model(&self, function: &FunctionId) -> Option<&str> {
        let (helped, model) = self.model.as_ref()?;
        (function.name == *helped).then_some(model)
    }

    fn gate(&self, args: &[Value]) -> Option<Gate> {
        (self.gate)(args)
    }

    fn can_repeat(&self, _tool: &str, flow: FlowId, intent: Digest) -> bool {
        (self.can_repeat)(flow, intent)
    }

    fn is_iterative(&self, _tool: &str) -> bool {
        self.is_iterative
    }

    fn is_only_on_leader(&self) -> bool {
        self.is_only_on_leader
    }
}
