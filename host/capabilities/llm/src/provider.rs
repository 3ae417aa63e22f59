//! Answers the calls of `manes:llm/chat`.

use crate::files;
use crate::listener::Listener;
use crate::model::Model;
use crate::model::{Embedded, Fittings, ModelCall, ModelSet};
use crate::relay::{EmbeddingRequest, RelayArguments, RelayedAnswer, Work};
use crate::types::{ChatError, Message, Request, Turn};
use manes_engine::deploy::SECTION_SETTING;
use manes_engine::interface::Interface;
use manes_engine::provider::past::SETTINGS;
use manes_engine::provider::{
    BoxFuture, GuestContext, Provider, ProviderAnswer, ProviderCall, ProviderFactory,
    ProviderFailure, ProviderIdentity,
};
use manes_engine::recorded::ends::CONTENT_REFUSED;
use manes_engine::recorded::kept::TURN_STATES;
use manes_engine::scheduling::gate::{Gate, GatePass};
use manes_engine::scheduling::threads::beside_guests;
use manes_engine::shared::live_text::{DraftSource, LiveText};
use manes_engine::shared::spending::{CallCost, CostRange};
use manes_format::ids::Digest;
use manes_format::value::Value;
use manes_policy::classifier::{DEFAULT_MODEL, RELAY};
use manes_policy::function::FunctionId;
use manes_policy::grants::EffectClaims;
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;
use tracing::Instrument as _;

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

impl ModelCapability {
    fn asked(&self, args: &[Value]) -> Option<&Model> {
        let first = args.first()?;
        let name = first.field("model").unwrap_or(first).as_str()?;
        self.models
            .0
            .get(if name.is_empty() { DEFAULT_MODEL } else { name })
    }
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
            fittings: Arc::default(),
            guest: guest.clone(),
        });
        Box::pin(ready(Ok(instance)))
    }

    fn has_own_deadline(&self, _args: &[Value]) -> bool {
        true
    }

    fn gate(&self, args: &[Value]) -> Option<Gate> {
        Some(self.asked(args)?.gate.clone())
    }

    fn settings(&self, args: &[Value]) -> Option<String> {
        Some(self.models.settings(&self.asked(args)?.name))
    }

    fn cost_for(&self, guest: &GuestContext, _function: &FunctionId, args: &[Value]) -> CostRange {
        match work(args) {
            Ok(Work::Answer(mut request, _)) => {
                files::add(&mut request, &guest.journal.subject().kept.pictures);
                self.models.cost(request)
            }
            Ok(Work::Embeddings(request)) => {
                let model = self.models.0.get(&request.model);
                model.map_or(CostRange::NOTHING, |model| {
                    model.cost_of_embeddings(&request)
                })
            }
            Err(_) => CostRange::NOTHING,
        }
    }
}

#[derive(Debug, Clone)]
struct ModelInstance {
    interfaces: Arc<BTreeMap<String, Interface>>,
    models: Arc<ModelSet>,
    text: LiveText,
    guest: GuestContext,
    fittings: Arc<Fittings>,
}

/// The request in the arguments of `ask`, `complete` or `relay`.
fn work(args: &[Value]) -> Result<Work, String> {
    let unread = |error| format!("the request cannot be read: {error}");
    let mut request = match args {
        [Value::String(model), Value::String(prompt)] => {
            Request::from_prompt(model.clone(), prompt.clone())
        }
        [request] if request.field("body").is_some() => {
            let arguments: RelayArguments =
                serde_json::from_value(request.to_json()).map_err(unread)?;
            return arguments.into_work();
        }
        [request] => serde_json::from_value(request.to_json()).map_err(unread)?,
        _ => return Err("the arguments have other types".to_owned()),
    };
    if request.model.is_empty() {
        DEFAULT_MODEL.clone_into(&mut request.model);
    }
    Ok(Work::Answer(request, None))
}

/// Names a translated turn, because the guest's format has no place for its state. Some servers repeat the ids of calls, and
/// libraries write the arguments anew.
fn name_of(turn: &Turn) -> Option<String> {
    let call = turn.calls.first()?;
    let mut content = json!([call.id, call.name, call.object()]);
    content.sort_all_objects();
    Some(Digest::of(content.to_string().as_bytes()).to_string())
}

impl ModelInstance {
    /// Adds the parts of a conversation that the host has kept for the guest.
    fn add_kept(&self, request: &mut Request) {
        let kept = &self.guest.journal.subject().kept;
        files::add(request, &kept.pictures);
        if request.relayed.is_none() || !kept.has_turn_states() {
            return;
        }
        for message in &mut request.messages {
            if let Message::Assistant(turn) = message {
                turn.state = name_of(turn)
                    .map(|name| kept.turn_state(&name))
                    .unwrap_or_default();
            }
        }
    }

    async fn embed(&self, request: &EmbeddingRequest, pass: Option<GatePass>) -> Embedded {
        let Some(model) = self.models.0.get(&request.model) else {
            let body = Err(self.models.unknown(&request.model));
            return Embedded {
                body,
                notes: json!({}),
                cost: CallCost::NOTHING,
            };
        };
        let pass = match pass {
            Some(pass) => pass,
            None => {
                self.guest
                    .journal
                    .subject()
                    .enter(&model.gate, &self.guest.host.quotas.descriptors)
                    .await
            }
        };
        let mut embedded = model.embed(request, pass).await;
        if let Some(notes) = embedded.notes.as_object_mut() {
            notes.insert(
                SETTINGS.to_owned(),
                json!(self.models.settings(&model.name)),
            );
        }
        embedded
    }

    #[expect(clippy::too_many_lines, reason = "split it before it grows")]
    async fn answer(&self, call: ProviderCall<'_>) -> Result<ProviderAnswer, ProviderFailure> {
        let trap = |why: &str| ProviderFailure::Trap(why.to_owned());
        let function = self
            .interfaces
            .get(&call.function.interface)
            .and_then(|interface| interface.functions.get(&call.function.name));
        let result = function.and_then(|function| function.signature.result.as_ref());
        let result = result.ok_or_else(|| trap("the function does not exist"))?;
        let asks = call.function.name == "ask";
        let typed = |json| {
            Value::from_json(result, &json)
                .map(Some)
                .map_err(|error| trap(&error.to_string()))
        };
        let (mut request, relayed) = match work(&call.args) {
            Ok(Work::Answer(request, relayed)) => (request, relayed),
            Ok(Work::Embeddings(request)) => {
                let Embedded { body, notes, cost } = self.embed(&request, call.pass).await;
                let json = body.map_or_else(
                    |error| json!({ "err": error }),
                    |body| json!({ "ok": body }),
                );
                return Ok(ProviderAnswer {
                    outcome: typed(json),
                    notes: Some(notes),
                    cost: Some(cost),
                });
            }
            Err(why) if call.function.name == RELAY => {
                let outcome = typed(json!({ "err": ChatError::Invalid(why) }));
                return Ok(ProviderAnswer {
                    outcome,
                    notes: None,
                    cost: Some(CallCost::NOTHING),
                });
            }
            Err(why) => return Err(trap(&why)),
        };
        drop(call.args);
        self.add_kept(&mut request);
        self.models.afford(&mut request, call.allowance);
        let journal = &self.guest.journal;
        let subject = journal.subject();
        let relayed = relayed.as_deref().map(|relayed| {
            let id = format!("{:.32}", call.key.unwrap_or_default().to_string());
            let time = journal.system().clock.now_ns() / 1_000_000_000;
            Box::new(RelayedAnswer::new(
                relayed,
                request.schema.is_some(),
                (id, time),
                call.pieces,
            ))
        });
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
            Box::pin(async move { subject.enter(&gate, descriptors).await })
        };
        let mut tries = ModelCall {
            pass: call.pass,
            enter: &enter,
            listener: Listener {
                draft: &draft,
                relayed: relayed.as_deref(),
                takes_events: false,
            },
            is_in_chat: subject.audience.thread.is_some() || subject.has_history,
            jitter: f64::from(random) / 255.0,
            allowance: call.allowance,
            takes_parts: !asks,
            is_of_role: self
                .guest
                .environment
                .config
                .get(SECTION_SETTING)
                .is_some_and(|kind| kind == "role"),
            fittings: &self.fittings,
            losses: None,
            failed: Vec::new(),
            is_content_refused: false,
            cost: CallCost::NOTHING,
        };
        let reply = self.models.complete(&request, &mut tries).await;
        let mut notes = Map::new();
        let mut note = |name: &str, value: Json| notes.insert(name.to_owned(), value);
        if let Some(model) = self.models.0.get(&request.model) {
            note("asked", json!(model.label));
            note(SETTINGS, json!(self.models.settings(&model.name)));
        }
        if let Ok(reply) = &reply {
            note("model", json!(reply.model));
            note("usage", json!(reply.usage));
            note("stop", json!(reply.stop));
            if reply.usage.cache_write > 0 {
                note("cache_write", json!(reply.usage.cache_write));
            }
            if let Some(answer) = &relayed
                && !answer.is_passed_on()
            {
                note(
                    "translated",
                    json!({ "left_out": answer.request.losses.left_out }),
                );
                if let Some(name) = name_of(&reply.turn).filter(|_| !reply.turn.state.is_empty()) {
                    note(TURN_STATES, json!({ name: reply.turn.state }));
                }
            }
        }
        if tries.is_content_refused && reply.is_err() {
            note(CONTENT_REFUSED, true.into());
        }
        if let Some(warning) = files::warning(&request) {
            note("warning", warning.into());
        }
        if let Some(losses) = tries.losses {
            note("shortened", losses);
        }
        if !tries.failed.is_empty() {
            note("failed", json!(tries.failed));
        }
        let json = match reply {
            Ok(reply) if let Some(answer) = &relayed => json!({ "ok": answer.body(&reply) }),
            Ok(reply) if asks => json!({ "ok": reply.turn.text }),
            Ok(reply) => json!({ "ok": reply }),
            Err(error) => json!({ "err": error }),
        };
        Ok(ProviderAnswer {
            outcome: typed(json),
            notes: Some(notes.into()),
            cost: Some(tries.cost),
        })
    }
}

impl Provider for ModelInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        let (this, function) = (self.clone(), call.function.clone());
        let answer = async move {
            let call = ProviderCall {
                function: &function,
                number: call.number,
                agent_call: call.agent_call,
                key: call.key,
                is_repeated: call.is_repeated,
                effect: call.effect,
                allowance: call.allowance,
                pass: call.pass,
                pieces: call.pieces,
                args: call.args,
            };
            this.answer(call)
                .await
                .unwrap_or_else(|failure| Err(failure).into())
        };
        Box::pin(beside_guests(Box::pin(answer).in_current_span()))
    }

    fn share(&self) -> Option<Box<dyn Provider>> {
        Some(Box::new(self.clone()))
    }
}
