//! Stands for a capability of the leader, and passes its calls on.

use super::link::AttemptLink;
use crate::workers::message::{
    BuiltinProvider, CallMessage, CallTarget, Caller, OutcomeMessage, Reply, Request,
};
use crate::workers::task::RecordMessage;
use manes_engine::abort::AbortReason;
use manes_engine::interface::{Interface, find_function};
use manes_engine::journal::Journal;
use manes_engine::provider::{
    BoxFuture, GuestContext, Provider, ProviderAnswer, ProviderCall, ProviderFactory,
    ProviderFailure, ProviderIdentity,
};
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::cbor::CborReader;
use manes_format::ids::Digest;
use manes_format::value::{Shape, Value};
use manes_policy::cursor::encode_args;
use manes_policy::function::FunctionId;
use manes_policy::grants::EffectClaims;
use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct RemoteCapability {
    pub(super) described: BuiltinProvider,
    pub(super) version: Digest,
    /// The component that calls it. The leader has checked that its imports have the right types.
    pub(super) caller: Arc<CompiledComponent>,
}

impl ProviderFactory for RemoteCapability {
    fn name(&self) -> &str {
        &self.described.name
    }

    fn interfaces(&self) -> &BTreeMap<String, Interface> {
        &self.caller.imports
    }

    fn effects(&self) -> &EffectClaims {
        &self.described.effects
    }

    fn identity(&self) -> ProviderIdentity {
        ProviderIdentity {
            version: self.version,
            component: None,
        }
    }

    /// The time without a leader is not the agent's fault.
    fn has_own_deadline(&self, _args: &[Value]) -> bool {
        true
    }

    fn model(&self, function: &FunctionId) -> Option<&str> {
        self.described
            .models
            .get(&function.name)
            .map(String::as_str)
    }

    fn instantiate<'a>(
        &'a self,
        guest: &'a GuestContext,
        _agent_call: u64,
    ) -> BoxFuture<'a, Result<Box<dyn Provider>, ProviderFailure>> {
        Box::pin(async {
            let journal = guest.journal.clone();
            let link = journal
                .subject()
                .shared
                .leader
                .as_deref()
                .and_then(|leader| (leader as &dyn Any).downcast_ref::<AttemptLink>());
            let link = link
                .cloned()
                .ok_or_else(|| ProviderFailure::Trap("the attempt has no leader".to_owned()))?;
            let caller = Caller {
                provider: self.name().to_owned(),
                guest: guest.environment.name.clone(),
                start: journal.start(),
            };
            Ok(Box::new(RemoteInstance {
                link,
                journal,
                caller,
                component: self.caller.clone(),
            }) as Box<dyn Provider>)
        })
    }
}

#[derive(Debug)]
struct RemoteInstance {
    link: AttemptLink,
    journal: Journal,
    caller: Caller,
    component: Arc<CompiledComponent>,
}

impl RemoteInstance {
    async fn ask(&self, call: Option<Box<CallMessage>>, result: Option<Shape>) -> ProviderAnswer {
        match self
            .link
            .request(Request::Provide(self.caller.clone(), call))
            .await
            .0
        {
            Reply::Answer(answer) => {
                self.journal
                    .subject()
                    .credentials
                    .learn_values(&answer.credentials);
                let outcome = self.take(answer.outcome, result).await;
                let (outcome, notes) = match answer
                    .notes
                    .as_deref()
                    .map(serde_json::from_str)
                    .transpose()
                {
                    Ok(notes) => (outcome, notes),
                    // They may say that a failed call has written.
                    Err(error) => {
                        let why = format!("the leader's notes on the call cannot be read: {error}");
                        (Err(ProviderFailure::Unknown(why)), None)
                    }
                };
                ProviderAnswer {
                    outcome,
                    notes,
                    cost: answer.cost,
                }
            }
            other => Err(ProviderFailure::Trap(other.refusal())).into(),
        }
    }

    async fn take(
        &self,
        outcome: OutcomeMessage,
        result: Option<Shape>,
    ) -> Result<Option<Value>, ProviderFailure> {
        Err(match outcome {
            OutcomeMessage::Returned(value, records) => {
                if !records.is_empty() {
                    self.journal
                        .add_to_outcome(records.into_iter().map(RecordMessage::record).collect())
                        .map_err(ProviderFailure::Ended)?;
                }
                let value = value
                    .zip(result)
                    .map(|(bytes, shape)| Value::decode(&shape, &mut CborReader::new(&bytes)));
                return value
                    .transpose()
                    .map_err(|error| ProviderFailure::Trap(error.to_string()));
            }
            OutcomeMessage::Waits(record) => ProviderFailure::Ended(
                self.journal
                    .wait_with(record.record())
                    .await
                    .err()
                    .unwrap_or(AbortReason::Parked),
            ),
            OutcomeMessage::Ended(text) => ProviderFailure::Ended(AbortReason::from_text(&text)),
            OutcomeMessage::Outdated(why) => ProviderFailure::Ended(AbortReason::Outdated(why)),
            OutcomeMessage::Trap(why) => ProviderFailure::Trap(why),
            OutcomeMessage::Unknown(why) => ProviderFailure::Unknown(why),
        })
    }
}

impl Provider for RemoteInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        Box::pin(async move {
            let ProviderCall {
                function,
                number,
                agent_call,
                key,
                is_repeated,
                effect,
                allowance,
                args,
                ..
            } = call;
            let imports = &self.component.imports;
            if imports
                .get(&function.interface)
                .is_some_and(|interface| !interface.resources.is_empty())
            {
                // Handles end with their leader.
                self.link.bind();
            }
            // A leader may have to know of the tasks in earlier records.
            if let Err(failed) = self.journal.settle().await {
                return Err(ProviderFailure::Ended(failed)).into();
            }
            let target = CallTarget {
                provider: self.caller.provider.clone(),
                function: function.to_string(),
                args: encode_args(&args),
            };
            let result =
                find_function(imports, function).and_then(|function| function.signature.result);
            self.ask(
                Some(Box::new(CallMessage {
                    target,
                    number,
                    agent_call,
                    key,
                    is_repeated,
                    effect,
                    allowance,
                })),
                result,
            )
            .await
        })
    }

    fn check(&mut self) -> BoxFuture<'_, Result<(), ProviderFailure>> {
        Box::pin(async {
            match self
                .journal
                .subject()
                .memory
                .with(|changes| changes.values().any(|change| change.expected.is_some()))
            {
                true => self
                    .journal
                    .without_deadline(self.ask(None, None))
                    .await
                    .outcome
                    .map(drop),
                false => Ok(()),
            }
        })
    }
}
