//! Finds the provider of each call.
//!
//! A call with a handle goes to the provider that owns the handle, for every interface. A call
//! without a handle goes to the provider of its interface.

use super::file_write::{FileWrite, Inspection};
use super::past::Past;
use super::restore::{PastCall, redo};
use super::{
    BASE, Capabilities, GuestContext, Provider, ProviderAnswer, ProviderCall, ProviderFactory,
    ProviderFailure, SendableSecrets, WASI, is_capability, is_draft,
};
use crate::abort::AbortReason;
use crate::journal::CallRecord;
use crate::scheduling::gate::Gate;
use crate::scheduling::quota::Quotas;
use crate::shared::spending::CostRange;
use manes_format::ids::Digest;
use manes_format::value::Value;
use manes_policy::classifier::{MEMORY, REQUESTS};
use manes_policy::function::{FunctionId, unversioned};
use manes_policy::grants::EffectClaims;
use manes_policy::host_package::HostPackage;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The provider in the records of calls whose interface nothing implements.
const NONE: &str = "none";

/// The providers that a host has from its start.
#[derive(Debug, Clone)]
pub struct HostProviders {
    /// The base world, which every guest may call.
    pub base: Arc<dyn ProviderFactory>,
    /// WASI: files, timers and outgoing HTTP.
    pub wasi: Arc<dyn ProviderFactory>,
    /// The HTTP requests that guests start.
    pub requests: Arc<dyn ProviderFactory>,
    /// Built-in capabilities. Agents need a grant for them, as for capability components.
    pub capabilities: Vec<Arc<dyn ProviderFactory>>,
    /// The quotas that all guests of this host share.
    pub quotas: Quotas,
    /// The credentials that guests can send in requests.
    pub secrets: SendableSecrets,
    /// Set in a host that runs a recorded turn again.
    pub past: Option<Arc<dyn Past>>,
    /// Set in a process that another host may replace as the leader.
    pub late: Option<crate::journal::LateOutcomes>,
}

impl HostProviders {
    /// Adds a built-in capability.
    #[must_use]
    pub fn with_capability(mut self, capability: Arc<dyn ProviderFactory>) -> Self {
        self.capabilities.push(capability);
        self
    }
}

fn is_request(function: &FunctionId) -> bool {
    function.name == "send" && function.unversioned() == REQUESTS
}

/// True for the call that asks when a capability's stream is ready. Such a stream [waits in its other
/// calls](crate::providers::ComponentCapability), so the base world answers with a pollable that is always ready.
fn watches_capability(function: &FunctionId, owner: &str) -> bool {
    is_capability(owner)
        && function.name.ends_with(".subscribe")
        && function.unversioned() == "wasi:io/streams"
}

/// The name of the instance that answers a call. Started requests need no instance of the WASI bridge.
fn instance_name<'a>(provider: &'a str, function: &FunctionId) -> &'a str {
    if is_request(function) {
        REQUESTS
    } else {
        provider
    }
}

/// The providers that one guest can call.
#[derive(Debug)]
pub struct ProviderSet {
    guest: GuestContext,
    capabilities: Capabilities,
    /// The instances that earlier calls created, by the name of their provider.
    instances: BTreeMap<String, Box<dyn Provider>>,
}

impl ProviderSet {
    /// The providers of a guest that was granted these capabilities.
    #[must_use]
    pub const fn new(guest: GuestContext, capabilities: Capabilities) -> Self {
        Self {
            guest,
            capabilities,
            instances: BTreeMap::new(),
        }
    }

    /// The guest.
    #[must_use]
    pub const fn guest(&self) -> &GuestContext {
        &self.guest
    }

    /// The effects that the provider of an interface claims. `None` for the host's own interfaces.
    #[must_use]
    pub fn claims(&self, interface: &str) -> Option<&EffectClaims> {
        self.capabilities
            .get(interface)
            .map(|capability| capability.effects())
    }

    /// True if a call of a provider has a deadline of its own.
    #[must_use]
    pub fn has_own_deadline(&self, provider: &str, args: &[Value]) -> bool {
        self.capability(provider)
            .is_some_and(|capability| capability.has_own_deadline(args))
    }

    /// The gate of the endpoint that answers a call.
    #[must_use]
    pub fn gate(&self, provider: &str, args: &[Value]) -> Option<Gate> {
        self.capability(provider)?.gate(args)
    }

    /// See [`ProviderFactory::can_repeat`].
    pub(crate) fn can_repeat(&self, tool: &str, call: &CallRecord<'_>) -> bool {
        let flow = self.guest.journal.subject().flow;
        let known = self.capability(&call.provider).zip(call.earlier);
        known.is_some_and(|(provider, intent)| provider.can_repeat(tool, flow, intent))
    }

    /// See [`ProviderFactory::is_iterative`].
    pub(crate) fn is_iterative(&self, tool: &str) -> bool {
        self.capabilities
            .values()
            .any(|provider| provider.is_iterative(tool))
    }

    /// See [`ProviderFactory::model`].
    #[must_use]
    pub fn model(&self, provider: &str, function: &FunctionId) -> Option<&str> {
        self.capability(provider)?.model(function)
    }

    /// What a call can cost.
    #[must_use]
    pub fn cost(&self, provider: &str, function: &FunctionId, args: &[Value]) -> CostRange {
        let capability = self.capability(provider);
        capability.map_or(CostRange::NOTHING, |capability| {
            capability.cost_for(&self.guest, function, args)
        })
    }

    /// The digest of the component behind a provider. `None` if the provider is native code.
    #[must_use]
    pub fn component(&self, provider: &str) -> Option<Digest> {
        self.capability(provider)?.identity().component
    }

    /// See [`ProviderFactory::component_of`].
    pub(crate) fn component_of(&self, provider: &str, args: &[Value]) -> Option<&str> {
        self.capability(provider)?.component_of(args)
    }

    pub(crate) fn has_stubs(&self, provider: &str) -> bool {
        self.capability(provider)
            .is_some_and(|capability| capability.has_stubs())
    }

    /// The name of the provider that answers this call.
    #[must_use]
    pub fn route(&self, function: &FunctionId, args: &[Value]) -> String {
        let mut owner: Option<&str> = None;
        for arg in args {
            // All pollables of the base world are ready. So it can answer a poll alone, even if
            // other providers own some of the pollables.
            arg.handles(&mut |handle| match (&owner, handle.provider.as_str()) {
                (None, provider) if watches_capability(function, provider) => owner = Some(BASE),
                (None, provider) => owner = Some(provider),
                (Some(_), BASE) if function.name == "poll" => owner = Some(BASE),
                (Some(_), _) => {}
            });
        }
        let provider = owner.unwrap_or_else(|| self.route_by_interface(function));
        provider.to_owned()
    }

    fn route_by_interface(&self, function: &FunctionId) -> &str {
        let has_folders = !self.guest.grants.directories.is_empty();
        let is_timer = function.name.starts_with("subscribe-");
        match HostPackage::of(&function.interface) {
            Some(HostPackage::Http) => WASI,
            Some(HostPackage::Calls) if is_request(function) => WASI,
            Some(HostPackage::Filesystem) if has_folders => WASI,
            Some(HostPackage::Clocks) if is_timer => WASI,
            Some(
                HostPackage::Agent
                | HostPackage::Calls
                | HostPackage::Cli
                | HostPackage::Clocks
                | HostPackage::Filesystem
                | HostPackage::Io
                | HostPackage::Native
                | HostPackage::Random
                | HostPackage::Sockets,
            ) => BASE,
            None if self.is_base_draft(function) => BASE,
            None => self
                .capabilities
                .get(&function.interface)
                .map_or(NONE, |capability| capability.name()),
        }
    }

    /// True if the base world answers a function of a [draft](is_draft). With a grant for its interface, a capability does.
    pub(crate) fn is_base_draft(&self, function: &FunctionId) -> bool {
        is_draft(&function.interface) && !self.guest.grants.grants_interface(&function.interface)
    }

    /// True if a call of `function` may pass a handle of `owner` to `provider`.
    #[must_use]
    pub fn may_pass(function: &FunctionId, provider: &str, owner: &str) -> bool {
        // The base world answers a mixed poll from its own pollables and does not use the others.
        owner == provider
            || watches_capability(function, owner)
            || (provider == BASE
                && function.name == "poll"
                && function.unversioned() == "wasi:io/poll")
    }

    /// Registers the handles of the base world in an outcome that came from the record.
    ///
    /// # Errors
    /// Fails if the instance of the base world cannot be created.
    pub async fn register_handles(
        &mut self,
        function: &FunctionId,
        outcome: &Value,
    ) -> Result<(), ProviderFailure> {
        let mut has_handles = false;
        outcome.handles(&mut |handle| has_handles |= handle.provider == BASE);
        if has_handles {
            self.instance(BASE, 0)
                .await?
                .register_handles(function, outcome);
        }
        Ok(())
    }

    /// Performs a call.
    pub async fn call(&mut self, provider: &str, call: ProviderCall<'_>) -> ProviderAnswer {
        if provider == NONE && self.capability(NONE).is_none() {
            let interface = &call.function.interface;
            let message = format!(
                "no capability provides {interface}; add a section [capability.NAME] whose component exports it, or load that capability"
            );
            return Err(ProviderFailure::Ended(AbortReason::Guest(message))).into();
        }
        match self
            .instance(instance_name(provider, call.function), call.agent_call)
            .await
        {
            Ok(instance) => instance.call(call).await,
            Err(failure) => Err(failure).into(),
        }
    }

    /// The provider of a call that runs beside others. `None` if the guest has to wait for the call.
    pub async fn share(&mut self, call: &CallRecord<'_>) -> Option<Box<dyn Provider>> {
        // The instance of a component is created in the call, where its failure counts.
        if call.component.is_some() {
            return None;
        }
        let name = instance_name(&call.provider, &call.function);
        self.instance(name, call.agent_call()).await.ok()?.share()
    }

    pub(crate) fn has_stubbed(&self, function: &FunctionId, call: u64) -> bool {
        let capability = self.capabilities.get(&function.interface);
        capability.is_some_and(|capability| capability.has_stubbed(&self.guest, call))
    }

    /// Checks right before a write whether the attempt can still succeed.
    ///
    /// # Errors
    /// A provider knows that it cannot.
    pub async fn check(&mut self) -> Result<(), ProviderFailure> {
        let has_changes = |changes: &mut BTreeMap<_, _>| !changes.is_empty();
        if self.guest.journal.subject().memory.with(has_changes) {
            // If the attempt has continued from its records, it may not have used the memory itself yet.
            let mut capabilities = self.capabilities.iter();
            let memory = capabilities.find(|(interface, _)| unversioned(interface) == MEMORY);
            let memory = memory.map(|(_, capability)| capability.name().to_owned());
            if let Some(name) = memory {
                self.instance(&name, 0).await?;
            }
        }
        for instance in self.instances.values_mut() {
            instance.check().await?;
        }
        Ok(())
    }

    async fn instance(
        &mut self,
        provider: &str,
        agent_call: u64,
    ) -> Result<&mut Box<dyn Provider>, ProviderFailure> {
        let missing = || {
            let message = format!("no capability provides the interface of this call ({provider})");
            ProviderFailure::Ended(AbortReason::Guest(message))
        };
        if !self.instances.contains_key(provider) {
            let factory = self.factory(provider).ok_or_else(missing)?;
            let instance = factory.instantiate(&self.guest, agent_call).await?;
            self.instances.insert(provider.to_owned(), instance);
        }
        self.instances.get_mut(provider).ok_or_else(missing)
    }

    /// Gives a provider the instance that it had after these calls. Returns false if that is impossible.
    pub(crate) async fn restore(&mut self, provider: &str, calls: Vec<PastCall>) -> bool {
        if let Some(instance) = self.instances.get_mut(provider) {
            return redo(&mut **instance, calls).await;
        }
        let Some(factory) = self.factory(provider) else {
            return false;
        };
        let instance = factory.restore(&self.guest, calls).await;
        instance
            .map(|instance| self.instances.insert(provider.to_owned(), instance))
            .is_some()
    }

    /// Ends the instance of a component, which is the provider itself or one of its servers.
    pub(crate) fn discard(&mut self, provider: &str, component: &str) {
        if provider == component {
            self.instances.remove(provider);
        } else if let Some(instance) = self.instances.get_mut(provider) {
            instance.discard(component);
        }
    }

    /// See [`Provider::inspect`].
    pub(crate) async fn inspect(
        &mut self,
        write: FileWrite<'_>,
    ) -> Result<Inspection, ProviderFailure> {
        self.instance(WASI, 0).await?.inspect(write).await
    }

    pub(crate) fn is_restorable(&mut self, provider: &str) -> bool {
        self.instances
            .get_mut(provider)
            .is_none_or(|instance| instance.is_restorable())
    }

    fn factory(&self, provider: &str) -> Option<Arc<dyn ProviderFactory>> {
        match provider {
            BASE => Some(&self.guest.host.base),
            WASI => Some(&self.guest.host.wasi),
            REQUESTS => Some(&self.guest.host.requests),
            name => self.capability(name),
        }
        .cloned()
    }

    fn capability(&self, name: &str) -> Option<&Arc<dyn ProviderFactory>> {
        self.capabilities
            .values()
            .find(|capability| capability.name() == name)
    }
}
