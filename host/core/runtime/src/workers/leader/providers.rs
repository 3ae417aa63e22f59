//! The capabilities that only the leader has, such as the memory and tasks, as they serve an attempt on a worker.
//!
//! They get a journal that writes nothing. What they add to it goes to the worker, which appends it in the order of the attempt.

use crate::workers::message::{
    AnswerMessage, BuiltinProvider, CallMessage, CallTarget, Caller, OutcomeMessage,
    PrepareMessage, ToolServer,
};
use crate::workers::task::RecordMessage;
use manes_engine::abort::AbortReason;
use manes_engine::deploy::Deployment;
use manes_engine::interface::find_function;
use manes_engine::journal::{AttemptContext, Journal, RecordedPrefix};
use manes_engine::provider::{
    GuestContext, GuestEnvironment, Provider, ProviderAnswer, ProviderCall, ProviderFactory,
    ProviderFailure,
};
use manes_engine::providers::{ComponentCapability, FunctionToolbox, ToolCapability};
use manes_engine::recorded::prior_writes::PriorWrites;
use manes_engine::shared::spending::CostRange;
use manes_format::cbor::CborReader;
use manes_format::record::Record;
use manes_format::value::Value;
use manes_ledger::{Appended, BoxFuture, LedgerError, RecordSink};
use manes_policy::function::FunctionId;
use manes_system::System;
use parking_lot::Mutex;
use std::any::Any;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

type Instance = (Box<dyn Provider>, Journal);

/// The servers of the tools that an agent may call.
fn servers(deployment: &Deployment) -> impl Iterator<Item = &Arc<dyn ProviderFactory>> {
    let tools = deployment
        .capabilities
        .values()
        .filter_map(|provider| (&**provider as &dyn Any).downcast_ref::<ToolCapability>());
    tools.flat_map(|tools| tools.servers_for(&deployment.grants.tools))
}

fn as_component(provider: &dyn Any) -> Option<&ComponentCapability> {
    let component = provider.downcast_ref();
    component.or_else(|| provider.downcast_ref().map(FunctionToolbox::capability))
}

/// The providers that an agent uses, also through components.
fn providers(deployment: &Deployment) -> Vec<&Arc<dyn ProviderFactory>> {
    let mut pending: Vec<_> = deployment
        .capabilities
        .values()
        .chain(servers(deployment))
        .collect();
    let mut found = Vec::new();
    while let Some(provider) = pending.pop() {
        let component = as_component(&**provider);
        pending.extend(component.iter().flat_map(|used| used.capabilities.values()));
        found.push(provider);
    }
    found
}

fn builtins(deployment: &Deployment) -> Vec<&Arc<dyn ProviderFactory>> {
    let mut found = providers(deployment);
    found.retain(|provider| as_component(&***provider).is_none());
    found
}

/// Tells a worker which providers a deployment needs.
pub(super) fn describe(deployment: &Deployment) -> PrepareMessage {
    let builtin = |provider: &Arc<dyn ProviderFactory>| {
        let functions = provider
            .interfaces()
            .values()
            .flat_map(|interface| interface.functions.values());
        let models = functions
            .filter_map(|function| {
                Some((
                    function.id.name.clone(),
                    provider.model(&function.id)?.to_owned(),
                ))
            })
            .collect();
        let described = BuiltinProvider {
            name: provider.name().to_owned(),
            is_on_leader: provider.is_only_on_leader(),
            effects: provider.effects().clone(),
            models,
        };
        (provider.identity().version, described)
    };
    let server = |server: &Arc<dyn ProviderFactory>| ToolServer {
        name: server.name().to_owned(),
        version: server.identity().version,
        is_component: server.identity().component.is_some(),
    };
    PrepareMessage {
        deployment: deployment.leaf,
        builtins: builtins(deployment).into_iter().map(builtin).collect(),
        servers: servers(deployment).map(server).collect(),
    }
}

/// Keeps the record with which a provider lets the attempt wait.
#[derive(Debug, Default)]
struct WaitRecord(Mutex<Option<Record>>);

impl RecordSink for WaitRecord {
    fn append_when_room(
        &self,
        _batch: Vec<Record>,
    ) -> BoxFuture<'_, Result<Appended, LedgerError>> {
        Box::pin(std::future::ready(Err(LedgerError::Closed)))
    }

    fn append_in_background(&self, mut batch: Vec<Record>) -> Result<(), Vec<Record>> {
        *self.0.lock() = batch.pop();
        Ok(())
    }
}

/// The providers of one attempt.
pub(super) struct LentProviders {
    system: System,
    deployment: Arc<Deployment>,
    subject: Arc<AttemptContext>,
    wait: Arc<WaitRecord>,
    instances: tokio::sync::Mutex<HashMap<Caller, Instance>>,
}

impl LentProviders {
    pub(super) fn new(
        system: System,
        deployment: Arc<Deployment>,
        subject: Arc<AttemptContext>,
    ) -> Self {
        Self {
            system,
            deployment,
            subject,
            wait: Arc::default(),
            instances: tokio::sync::Mutex::default(),
        }
    }

    fn factory(&self, name: &str) -> Option<&Arc<dyn ProviderFactory>> {
        builtins(&self.deployment)
            .into_iter()
            .find(|provider| provider.is_only_on_leader() && provider.name() == name)
    }

    fn decode(&self, target: &CallTarget) -> Option<(FunctionId, Vec<Value>)> {
        let function = find_function(
            self.factory(&target.provider)?.interfaces(),
            &FunctionId::parse(&target.function)?,
        )?;
        let mut reader = CborReader::new(&target.args);
        reader.array().ok()?;
        let args = function
            .signature
            .params
            .iter()
            .map(|(_, shape)| Value::decode(shape, &mut reader).ok())
            .collect::<Option<_>>()?;
        Some((function.id, args))
    }

    pub(super) fn cost(&self, target: &CallTarget) -> CostRange {
        let known = self.factory(&target.provider).zip(self.decode(target));
        known.map_or(CostRange::NOTHING, |(factory, (function, args))| {
            factory.cost(&function, &args)
        })
    }

    pub(super) async fn answer(
        &self,
        caller: Caller,
        call: Option<Box<CallMessage>>,
    ) -> AnswerMessage {
        let (answer, records) = self
            .perform(caller, call)
            .await
            .unwrap_or_else(|failure| (Err(failure).into(), Vec::new()));
        let wait = self.wait.0.lock().take();
        let outcome = match answer.outcome {
            Ok(value) => OutcomeMessage::Returned(
                value.as_ref().map(Value::to_bytes),
                records.into_iter().map(RecordMessage::new).collect(),
            ),
            Err(ProviderFailure::Ended(AbortReason::Parked)) if let Some(wait) = wait => {
                OutcomeMessage::Waits(RecordMessage::new(wait))
            }
            Err(ProviderFailure::Ended(AbortReason::Outdated(why))) => {
                OutcomeMessage::Outdated(why)
            }
            Err(ProviderFailure::Ended(reason)) => OutcomeMessage::Ended(reason.text()),
            Err(ProviderFailure::Trap(why)) => OutcomeMessage::Trap(why),
            Err(ProviderFailure::Unknown(why)) => OutcomeMessage::Unknown(why),
        };
        AnswerMessage {
            outcome,
            notes: answer.notes.map(|notes| notes.to_string()),
            cost: answer.cost,
            credentials: self.subject.credentials.values(),
        }
    }

    async fn perform(
        &self,
        caller: Caller,
        call: Option<Box<CallMessage>>,
    ) -> Result<(ProviderAnswer, Vec<Record>), ProviderFailure> {
        let unknown = || ProviderFailure::Trap("the leader does not have this function".to_owned());
        let mut instances = self.instances.lock().await;
        let (instance, journal) = match instances.entry(caller) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let guest = self.guest(new.key());
                let instance = self
                    .factory(&new.key().provider)
                    .ok_or_else(unknown)?
                    .instantiate(&guest, 0)
                    .await?;
                new.insert((instance, guest.journal))
            }
        };
        let Some(call) = call else {
            return Ok((instance.check().await.map(|()| None).into(), Vec::new()));
        };
        let CallMessage {
            target,
            number,
            agent_call,
            key,
            is_repeated,
            effect,
            allowance,
        } = *call;
        let (function, args) = self.decode(&target).ok_or_else(unknown)?;
        let answer = instance
            .call(ProviderCall {
                function: &function,
                number,
                agent_call,
                key,
                is_repeated,
                effect,
                allowance,
                pass: None,
                pieces: None,
                args,
            })
            .await;
        Ok((answer, journal.take_for_outcome()))
    }

    fn guest(&self, caller: &Caller) -> GuestContext {
        let deployment = &self.deployment;
        let prefix = RecordedPrefix {
            start: caller.start,
            was_dropped: true,
            ..RecordedPrefix::default()
        };
        let journal = Journal::resuming(
            (*self.subject).clone(),
            self.system.clone(),
            self.wait.clone(),
            deployment.limits.recorded_mib,
            PriorWrites::default(),
            prefix,
        );
        let components = providers(deployment).into_iter();
        let of_capability = components
            .filter_map(|provider| Some(as_component(&**provider)?.environment(&deployment.name)))
            .find(|environment| environment.name == caller.guest);
        let environment = of_capability.unwrap_or_else(|| GuestEnvironment {
            name: caller.guest.clone(),
            ..deployment.environment(u32::try_from(self.subject.attempt).unwrap_or(u32::MAX))
        });
        GuestContext::new(
            environment,
            deployment.grants.clone(),
            journal,
            deployment.providers.clone(),
        )
    }
}
