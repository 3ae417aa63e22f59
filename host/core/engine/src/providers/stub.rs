//! Stubs of a test as a provider. They answer the calls that they have an answer for, and pass the
//! other calls on to the real provider, if the test allows that.

use crate::interface::Interface;
use crate::provider::file_write::{FileWrite, Inspection};
use crate::provider::past::RealProvider;
use crate::provider::restore::{FOLDERS, PastCall};
use crate::provider::{
    BASE, Capabilities, GuestContext, HostProviders, Provider, ProviderAnswer, ProviderCall,
    ProviderFactory, ProviderFailure, ProviderIdentity, WASI,
};
use crate::providers::script::StubScript;
use crate::scheduling::gate::Gate;
use crate::shared::spending::CostRange;
use futures_util::future::BoxFuture;
use manes_format::value::Value;
use manes_policy::function::FunctionId;
use manes_policy::grants::EffectClaims;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The name of the stubs for interfaces that no capability provides.
const NONE: &str = "none";

/// Stubs in front of another provider.
#[derive(Debug)]
pub struct StubbedProvider {
    script: Arc<StubScript>,
    /// The real provider. `None` for an interface that no capability provides.
    real: Option<Arc<dyn ProviderFactory>>,
    /// The providers without stubs. Capabilities use them for their own calls.
    host: Arc<HostProviders>,
    interfaces: BTreeMap<String, Interface>,
    effects: EffectClaims,
}

/// Puts the stubs of `script` in front of all providers of an agent. The calls that its capabilities
/// make are not stubbed. `missing` are the granted interfaces that no capability provides.
#[must_use]
pub fn with_stubs(
    script: &Arc<StubScript>,
    host: &Arc<HostProviders>,
    capabilities: Capabilities,
    missing: &[String],
) -> (Arc<HostProviders>, Capabilities) {
    let stubbed = |real: Option<Arc<dyn ProviderFactory>>| -> Arc<dyn ProviderFactory> {
        Arc::new(StubbedProvider {
            script: script.clone(),
            real,
            host: host.clone(),
            interfaces: BTreeMap::new(),
            effects: EffectClaims::default(),
        })
    };
    let stubbed_host = HostProviders {
        base: stubbed(Some(host.base.clone())),
        wasi: stubbed(Some(host.wasi.clone())),
        requests: stubbed(Some(host.requests.clone())),
        ..HostProviders::clone(host)
    };
    let mut all: Capabilities = capabilities
        .into_iter()
        .map(|(interface, real)| (interface, stubbed(Some(real))))
        .collect();
    for interface in missing {
        all.entry(interface.clone())
            .or_insert_with(|| stubbed(None));
    }
    (Arc::new(stubbed_host), all)
}

impl StubbedProvider {
    fn instance(&self, guest: &GuestContext) -> Box<StubbedInstance> {
        Box::new(StubbedInstance {
            script: self.script.clone(),
            real: RealProvider {
                name: self.name().to_owned(),
                guest: GuestContext {
                    host: self.host.clone(),
                    ..guest.clone()
                },
                factory: self.real.clone(),
                instance: None,
            },
        })
    }
}

impl ProviderFactory for StubbedProvider {
    fn name(&self) -> &str {
        self.real.as_ref().map_or(NONE, |real| real.name())
    }

    fn interfaces(&self) -> &BTreeMap<String, Interface> {
        self.real
            .as_ref()
            .map_or(&self.interfaces, |real| real.interfaces())
    }

    fn effects(&self) -> &EffectClaims {
        self.real
            .as_ref()
            .map_or(&self.effects, |real| real.effects())
    }

    fn cost(&self, function: &FunctionId, args: &[Value]) -> CostRange {
        let real = self.real.as_ref();
        real.map_or(CostRange::NOTHING, |real| real.cost(function, args))
    }

    fn cost_for(&self, guest: &GuestContext, function: &FunctionId, args: &[Value]) -> CostRange {
        let real = self.real.as_ref();
        real.map_or(CostRange::NOTHING, |real| {
            real.cost_for(guest, function, args)
        })
    }

    fn model(&self, function: &FunctionId) -> Option<&str> {
        self.real.as_ref()?.model(function)
    }

    fn has_own_deadline(&self, args: &[Value]) -> bool {
        let real = self.real.as_ref();
        real.is_some_and(|real| real.has_own_deadline(args))
    }

    fn gate(&self, args: &[Value]) -> Option<Gate> {
        self.real.as_ref()?.gate(args)
    }

    fn is_iterative(&self, tool: &str) -> bool {
        self.real
            .as_ref()
            .is_some_and(|real| real.is_iterative(tool))
    }

    fn component_of(&self, args: &[Value]) -> Option<&str> {
        self.real.as_ref()?.component_of(args)
    }

    fn has_stubs(&self) -> bool {
        true
    }

    fn has_stubbed(&self, guest: &GuestContext, call: u64) -> bool {
        self.host.past.is_some() || self.script.has_answered(guest.journal.subject(), call)
    }

    fn identity(&self) -> ProviderIdentity {
        self.real.as_ref().map_or_else(
            || ProviderIdentity::builtin(NONE, ""),
            |real| real.identity(),
        )
    }

    fn restore<'a>(
        &'a self,
        guest: &'a GuestContext,
        mut calls: Vec<PastCall>,
    ) -> BoxFuture<'a, Option<Box<dyn Provider>>> {
        let mut instance = self.instance(guest);
        calls.retain(|call| match self.host.past {
            // A recorded turn answers everything but the parts of a new request.
            Some(_) => self.name() == WASI && call.function.name != FOLDERS,
            None => !self.has_stubbed(guest, call.number),
        });
        Box::pin(async move {
            if !calls.is_empty() {
                instance.real.instance = Some(
                    self.real
                        .as_ref()?
                        .restore(&instance.real.guest, calls)
                        .await?,
                );
            }
            Some(instance as Box<dyn Provider>)
        })
    }

    fn instantiate<'a>(
        &'a self,
        guest: &'a GuestContext,
        agent_call: u64,
    ) -> BoxFuture<'a, Result<Box<dyn Provider>, ProviderFailure>> {
        let mut instance = self.instance(guest);
        Box::pin(async move {
            // An attempt that continues from its records gives its handles to the base world before any call.
            if instance.real.name == BASE {
                instance.real.instance(agent_call).await?;
            }
            Ok(instance as Box<dyn Provider>)
        })
    }
}

#[derive(Debug)]
struct StubbedInstance {
    script: Arc<StubScript>,
    real: RealProvider,
}

impl StubbedInstance {
    async fn answer(&mut self, call: ProviderCall<'_>) -> ProviderAnswer {
        if let Some(past) = self.real.guest.host.past.clone() {
            return past.answer(call, &mut self.real).await;
        }
        let attempt = self.real.guest.journal.subject();
        if let Some(outcome) = self.script.answer(attempt, &self.real.name, &call) {
            return outcome.map_err(ProviderFailure::Ended).into();
        }
        self.real.call(call).await
    }
}

impl Provider for StubbedInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        Box::pin(self.answer(call))
    }

    fn check(&mut self) -> BoxFuture<'_, Result<(), ProviderFailure>> {
        match &mut self.real.instance {
            Some(real) => real.check(),
            None => Box::pin(std::future::ready(Ok(()))),
        }
    }

    fn inspect<'a>(
        &'a mut self,
        write: FileWrite<'a>,
    ) -> BoxFuture<'a, Result<Inspection, ProviderFailure>> {
        match &mut self.real.instance {
            Some(real) => real.inspect(write),
            None => Box::pin(std::future::ready(Ok(Inspection::Make(None)))),
        }
    }

    fn discard(&mut self, component: &str) {
        if let Some(real) = &mut self.real.instance {
            real.discard(component);
        }
    }

    fn is_restorable(&mut self) -> bool {
        self.real
            .instance
            .as_mut()
            .is_none_or(|real| real.is_restorable())
    }

    fn register_handles(&mut self, function: &FunctionId, outcome: &Value) {
        if let Some(real) = &mut self.real.instance {
            real.register_handles(function, outcome);
        }
    }
}
