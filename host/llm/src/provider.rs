//! Answers the calls of `manes:llm/chat`.

use crate::model::{ModelCall, ModelSet};
use crate::types::{Attachment, Message, Request};
use manes_engine::gate::Gate;
use manes_engine::interface::Interface;
use manes_engine::live_text::{DraftSource, LiveText};
use manes_engine::pictures::Picture;
use manes_engine::provider::{
    BoxFuture, GuestContext, Provider, ProviderAnswer, ProviderCall, ProviderFactory,
    ProviderFailure, ProviderIdentity,
};
use manes_engine::spending::{CallCost, CostRange};
use manes_format::ids::Digest;
use manes_format::value::Value;
use manes_policy::classifier::DEFAULT_MODEL;
use manes_policy::function::FunctionId;
use manes_policy::grants::EffectClaims;
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;

/// The name of the provider in records.
pub(crate) const NAME: &str = "llm";

/// The models of one manifest, as a capability of agents.
#[derive(Debug)]
pub(crate) struct ModelCapability {
    pub(crate) interfaces: Arc<BTreeMap<String, Interface>>,
    /// Functions without a claim are writes: each request costs money.
    pub(crate) effects: EffectClaims,
    pub(crate) models: Arc<ModelSet>,
    pub(crate) version: Digest,
    pub(crate) text: LiveText,
}

impl ProviderFactory for ModelCapability {
    fn name(&self) -> &str {
        NAME
    }

    fn interfaces(&self) -> &BTreeMap<String, Interface> {
        &self.interfaces
    }

    fn effects(&self) -> &EffectClaims {
        &self.effects
    }

    /// The models come from the manifest of the leader.
    fn is_only_on_leader(&self) -> bool {
        true
    }

    fn identity(&self) -> ProviderIdentity {
        ProviderIdentity {
            version: self.version,
            component: None,
        }
    }

    fn instantiate<'a>(
        &'a self,
        guest: &'a GuestContext,
        _agent_call: u64,
    ) -> BoxFuture<'a, Result<Box<dyn Provider>, ProviderFailure>> {
        let instance: Box<dyn Provider> = Box::new(ModelInstance {
            interfaces: self.interfaces.clone(),
            models: self.models.clone(),
            text: self.text.clone(),
            guest: guest.clone(),
        });
        Box::pin(ready(Ok(instance)))
    }

    fn has_own_deadline(&self, _args: &[Value]) -> bool {
        true
    }

    fn gate(&self, args: &[Value]) -> Option<Gate> {
        let first = args.first()?;
        let name = first.field("model").unwrap_or(first).as_str()?;
        let model = self
            .models
            .0
            .get(if name.is_empty() { DEFAULT_MODEL } else { name })?;
        Some(model.gate.clone())
    }

    fn cost(&self, _function: &FunctionId, args: &[Value]) -> CostRange {
        let request = request(args);
        request.map_or(CostRange::NOTHING, |request| self.models.cost(&request))
    }
}

#[derive(Debug, Clone)]
struct ModelInstance {
    interfaces: Arc<BTreeMap<String, Interface>>,
    models: Arc<ModelSet>,
    text: LiveText,
    guest: GuestContext,
}

/// The request in the arguments of `ask` or `complete`.
fn request(args: &[Value]) -> Result<Request, String> {
    let mut request: Request = match args {
        [Value::String(model), Value::String(prompt)] => {
            Request::from_prompt(model.clone(), prompt.clone())
        }
        [request] => serde_json::from_value(request.to_json())
            .map_err(|error| format!("the request cannot be read: {error}"))?,
        _ => return Err("the arguments have other types".to_owned()),
    };
    if request.model.is_empty() {
        DEFAULT_MODEL.clone_into(&mut request.model);
    }
    Ok(request)
}

impl ModelInstance {
    async fn answer(&self, call: ProviderCall<'_>) -> Result<ProviderAnswer, ProviderFailure> {
        let trap = |why: &str| ProviderFailure::Trap(why.to_owned());
        let function = self
            .interfaces
            .get(&call.function.interface)
            .and_then(|interface| interface.functions.get(&call.function.name));
        let result = function.and_then(|function| function.signature.result.as_ref());
        let result = result.ok_or_else(|| trap("the function does not exist"))?;
        let asks = call.function.name == "ask";
        let mut request = request(&call.args).map_err(|why| trap(&why))?;
        drop(call.args);
        let journal = &self.guest.journal;
        let subject = journal.subject();
        for message in &mut request.messages {
            if let Message::Tool(result) = message {
                let pictures = subject.pictures.in_text(&result.text).into_iter();
                let attachment = |Picture { media_type, data }| Attachment { media_type, data };
                result.pictures = pictures.map(attachment).collect();
            }
        }
        let source = DraftSource {
            agent: subject.agent.clone(),
            activation: subject.activation,
            attempt: subject.attempt,
            call: call.agent_call,
        };
        let draft = self.text.writer(subject.flow, source);
        let [random, ..] = journal.system().salt();
        let descriptors = &self.guest.host.quotas.descriptors;
        let enter = |gate: Gate| -> BoxFuture<'_, _> {
            Box::pin(async move {
                gate.enter(&subject.agent, &subject.shared.slot, descriptors)
                    .await
            })
        };
        let mut tries = ModelCall {
            pass: call.pass,
            enter: &enter,
            draft: &draft,
            is_in_chat: subject.audience.thread.is_some() || subject.has_history,
            jitter: f64::from(random) / 255.0,
            allowance: call.allowance,
            takes_parts: !asks,
            failed: Vec::new(),
            cost: CallCost::NOTHING,
        };
        let reply = self.models.complete(&request, &mut tries).await;
        let mut notes = Map::new();
        let mut note = |name: &str, value: Json| notes.insert(name.to_owned(), value);
        if let Some(model) = self.models.0.get(&request.model) {
            note("asked", json!(model.label));
        }
        if let Ok(reply) = &reply {
            note("model", json!(reply.model));
            note("usage", json!(reply.usage));
            note("stop", json!(reply.stop));
            if reply.usage.cache_write > 0 {
                note("cache_write", json!(reply.usage.cache_write));
            }
        }
        if !tries.failed.is_empty() {
            note("failed", json!(tries.failed));
        }
        let json = match reply {
            Ok(reply) if asks => json!({ "ok": reply.turn.text }),
            Ok(reply) => json!({ "ok": reply }),
            Err(error) => json!({ "err": error }),
        };
        let value = Value::from_json(result, &json);
        Ok(ProviderAnswer {
            outcome: value.map(Some).map_err(|error| trap(&error.to_string())),
            notes: Some(notes.into()),
            cost: Some(tries.cost),
        })
    }
}

impl Provider for ModelInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        Box::pin(async move {
            let answer = self.answer(call).await;
            answer.unwrap_or_else(|failure| Err(failure).into())
        })
    }

    fn share(&self) -> Option<Box<dyn Provider>> {
        Some(Box::new(self.clone()))
    }
}
