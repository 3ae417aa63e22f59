//! The models of a host: retries, fallbacks and time limits.

mod cost;
mod embeddings;

pub(crate) use embeddings::{Embedded, Retries, UNFIT};

use crate::answer;
use crate::breaker::Breaker;
use crate::endpoint::Endpoint;
use crate::error::EndpointError;
use crate::fitting::Fitting;
use crate::listener::Listener;
use crate::prompt::{RequestSettings, TokenLimit};
use crate::received::{Ending, EndpointAnswer, TOKEN_BYTES};
use crate::relay::RelayedAnswer;
use crate::schema;
use crate::script::{self, Script};
use crate::types::{ChatError, Message, Reply, Request, Stop, Usage};
use cost::{is_within, left, sum};
use manes_engine::provider::BoxFuture;
use manes_engine::scheduling::gate::{Gate, GatePass};
use manes_engine::shared::spending::{Allowance, CallCost};
use manes_format::ids::Digest;
use manes_manifest::{ModelPrice, ModelSection};
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::Value as Json;
use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

/// Number of requests to one model for one answer.
const TRIES_MAX: u32 = 4;
/// Number of them that may break off, because each one can cost money.
const BROKEN_MAX: u32 = 2;
/// Number of times that a model may correct its calls of tools.
const CORRECTIONS_MAX: u32 = 3;
/// Wait before the first retry. Each further wait is twice as long.
const FIRST_WAIT: Duration = Duration::from_millis(500);
/// The longest wait for a model whose fallback could answer instead.
const WAIT_WITH_FALLBACK_MAX: Duration = Duration::from_secs(60);

/// The most failed requests that the record of one call lists.
const NOTED_MAX: usize = 32;

/// The source of the answers of a model.
#[derive(Debug)]
pub(crate) enum ModelSource {
    Endpoint(Box<Endpoint>),
    Script(Script),
    /// The answers of a host without any configured model.
    BuiltInScript,
}

/// One model.
#[derive(Debug)]
pub(crate) struct Model {
    /// The name of its section.
    pub(crate) name: String,
    /// The name in replies and notes: `provider/model`, or `script/FILE`.
    pub(crate) label: String,
    pub(crate) section: ModelSection,
    /// What decides its answers: its name, most of its section, and its script.
    pub(crate) settings: Digest,
    /// The price for a million tokens, if it is known.
    pub(crate) price: Option<ModelPrice>,
    pub(crate) source: ModelSource,
    pub(crate) breaker: Breaker,
    /// Counts rate limits. It stops only the calls that have a fallback, and the others wait.
    pub(crate) overflow: Breaker,
    pub(crate) gate: Gate,
}

/// The models of a manifest, by name.
#[derive(Debug, Default)]
pub(crate) struct ModelSet(pub(crate) BTreeMap<String, Model>);

/// A request to a model, for the record of the call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct FailedTry {
    model: String,
    reason: String,
    /// The pause before the next request in milliseconds. If the server has named it, a wait in the queue may follow.
    wait_ms: u64,
}

/// The losses with which models have answered in one attempt, by their names.
pub(crate) type Fittings = Mutex<BTreeMap<String, Fitting>>;

/// One call of an agent, with the requests that were made for it.
pub(crate) struct ModelCall<'a> {
    pub(crate) listener: Listener<'a>,
    /// True if the request may begin with the earlier turns of a thread, or those that a chat client has sent.
    pub(crate) is_in_chat: bool,
    /// Between 0 and 1. It spreads the retries of many hosts.
    pub(crate) jitter: f64,
    pub(crate) allowance: Allowance,
    /// The turn at the gate of the first model, which the call path has waited for.
    pub(crate) pass: Option<GatePass>,
    /// Waits for a turn at the gate of a fallback.
    pub(crate) enter: &'a (dyn Fn(Gate) -> BoxFuture<'a, GatePass> + Sync),
    /// True if the agent can see in its result that an answer is incomplete.
    pub(crate) takes_parts: bool,
    pub(crate) is_of_role: bool,
    pub(crate) fittings: &'a Fittings,
    /// The parts of the conversation that the model has not got.
    pub(crate) losses: Option<Json>,
    /// The requests that have failed.
    pub(crate) failed: Vec<FailedTry>,
    /// True if the call may have failed because of its messages, and not because of a server or an account.
    pub(crate) is_content_refused: bool,
    /// The cost of all requests.
    pub(crate) cost: CallCost,
}

/// One model's share of a call.
struct Share {
    pass: GatePass,
    /// The time in which the call waits for its turn moves the deadline.
    deadline: Instant,
    /// The cost that stays for the fallbacks. `None` if no fallback is left.
    kept: Option<CallCost>,
    fitting: Fitting,
    /// False while another model should get the conversation before it loses anything.
    may_lose: bool,
}

/// Why a model gives no reply.
enum NoReply {
    /// It has not answered, so its fallback is asked.
    Failed(EndpointError),
    /// It has answered, and the answer cannot be used.
    Unusable(ChatError),
}

impl ModelCall<'_> {
    /// The losses with which a model has answered before.
    fn known_fitting(&self, model: &Model) -> Option<Fitting> {
        self.fittings.lock().get(&model.name).cloned()
    }

    /// Notes the losses with which a model has answered. Later calls of the attempt begin with them.
    fn keep_fitting(&mut self, model: &Model, request: &Request, fitting: &mut Fitting) {
        fitting.answered();
        self.losses = fitting.losses(request);
        if self.losses.is_some() && fitting.follows_refusal() {
            let mut known = self.fittings.lock();
            if known.insert(model.name.clone(), fitting.clone()).is_none() {
                tracing::warn!(
                    target: "manes::manifest",
                    model = model.name,
                    "the model cannot take the whole conversation, so the host has left out {}",
                    fitting.losses_in_words(request)
                );
            }
        }
    }

    /// Notes a request that has failed, and the time until the next one.
    fn note(&mut self, model: &Model, error: &EndpointError, wait: Duration) {
        if self.failed.len() >= NOTED_MAX {
            self.failed.pop();
        }
        self.failed.push(FailedTry {
            model: model.label.clone(),
            reason: error.reason.clone(),
            wait_ms: u64::try_from(wait.as_millis()).unwrap_or(u64::MAX),
        });
    }
}

impl Share {
    /// Waits for the next turn, if the load of the server is the reason of the error. Such a request is no try. `count` is the
    /// number of requests so far. Returns false if the error counts as a failure.
    async fn outwait(&mut self, error: &EndpointError, count: u32) -> bool {
        let is_long = error
            .retry_after
            .is_some_and(|wait| wait > WAIT_WITH_FALLBACK_MAX);
        let prefers_fallback =
            self.kept.is_some() && (count >= TRIES_MAX || is_long || error.may_have_cost);
        if prefers_fallback {
            false
        } else if error.is_rate_limit() || (error.is_overload() && self.pass.has_company()) {
            self.pass.refused(error.retry_after).await
        } else {
            error.is_unanswered && count < TRIES_MAX && self.pass.starved().await
        }
    }
}

impl ModelSet {
    /// A model and its fallbacks.
    pub(crate) fn chain(&self, name: &str) -> Vec<&Model> {
        let first = self.0.get(name);
        let fallbacks = first.map_or(&[][..], |model| &model.section.fallback);
        let fallbacks = fallbacks.iter().filter_map(|name| self.0.get(name));
        first.into_iter().chain(fallbacks).collect()
    }

    /// A short hash of the settings of a model and its fallbacks.
    pub(crate) fn settings(&self, name: &str) -> String {
        let all: Vec<u8> = self
            .chain(name)
            .iter()
            .flat_map(|model| model.settings.0)
            .collect();
        Digest::of(&all).short()
    }

    /// The error for a name that no model has.
    pub(crate) fn unknown(&self, name: &str) -> ChatError {
        let known = Vec::from_iter(self.0.keys().map(String::as_str)).join(", ");
        ChatError::Invalid(format!(
            "the manifest has no model {name:?}; it has: {known}"
        ))
    }

    /// Answers a request.
    pub(crate) async fn complete(
        &self,
        request: &Request,
        call: &mut ModelCall<'_>,
    ) -> Result<Reply, ChatError> {
        let chain = self.chain(&request.model);
        if chain.is_empty() {
            return Err(self.unknown(&request.model));
        }
        let schema = request.schema.as_deref().map(answer::schema);
        // The provider of a relayed request may know a schema that the host cannot check, and the guest's library checks too.
        let schema = schema
            .filter(|read| read.is_ok() || request.relayed.is_none())
            .transpose();
        let schema = schema.map_err(|why| ChatError::Invalid(format!("invalid schema: {why}")))?;
        let (mut reasons, mut may_pass) = (Vec::new(), false);
        let mut queue: VecDeque<_> = chain
            .iter()
            .map(|model| (*model, call.known_fitting(model)))
            .collect();
        while let Some((model, fitting)) = queue.pop_front() {
            let later = queue.iter().map(|(model, _)| model);
            let later = later.map(|model| model.most(request, model.limit(request).least));
            let pass = match call.pass.take() {
                Some(pass) => pass,
                None => (call.enter)(model.gate.clone()).await,
            };
            let mut share = Share {
                pass,
                deadline: Instant::now() + Duration::from_secs(model.section.timeout_s()),
                kept: later.reduce(sum),
                may_lose: fitting.is_some() || queue.is_empty(),
                fitting: fitting.unwrap_or_else(|| {
                    Fitting::new(model.section.shorten.unwrap_or(call.is_of_role))
                }),
            };
            match model
                .reply(request, schema.as_ref(), &mut share, call)
                .await
            {
                Ok(reply) => return Ok(reply),
                Err(NoReply::Unusable(error)) => {
                    call.is_content_refused = !matches!(error, ChatError::Budget(_));
                    return Err(error);
                }
                // A fallback may have a larger context, or take the file.
                Err(NoReply::Failed(error))
                    if !share.may_lose
                        && let Some(next) = model.refitted(request, &share, &error) =>
                {
                    queue.push_back((model, Some(next)))
                }
                Err(NoReply::Failed(error)) => {
                    call.is_content_refused |= error.may_be_about_content();
                    may_pass |= error.may_pass;
                    reasons.push(format!("{}: {}", model.label, error.with_advice()));
                }
            }
        }
        let reasons = reasons.join("; then ");
        Err(if may_pass {
            ChatError::Unavailable(reasons)
        } else {
            ChatError::Invalid(reasons)
        })
    }
}

impl Model {
    /// The losses with which the server may take a request that it has refused.
    fn refitted(&self, request: &Request, share: &Share, error: &EndpointError) -> Option<Fitting> {
        (matches!(self.source, ModelSource::Endpoint(_)) && !error.may_have_cost)
            .then(|| share.fitting.after(error, request))?
    }

    /// Asks for an answer, and again if it is empty, does not match its schema or has a wrong call.
    #[expect(clippy::too_many_lines, reason = "split it before it grows")]
    async fn reply(
        &self,
        request: &Request,
        schema: Option<&Json>,
        share: &mut Share,
        call: &mut ModelCall<'_>,
    ) -> Result<Reply, NoReply> {
        let mut current = Cow::Borrowed(request);
        let mut usage = Usage::default();
        let (mut mistakes, mut is_correction, mut cuts) = (0, false, Vec::new());
        loop {
            let answer = self.answer(&current, is_correction, share, call).await;
            let (mut answer, limit) = answer.map_err(NoReply::Failed)?;
            let is_counted = answer.usage.input > 0;
            if !is_counted {
                answer.usage.input = current.bytes() / TOKEN_BYTES;
            }
            call.cost = sum(call.cost, self.cost(&answer.usage));
            usage.add(&answer.usage);
            usage.cost = self.cost(&usage).money;
            let relayed = call.listener.relayed;
            if answer.ending == Ending::Length
                && is_counted
                && is_within(call.cost, call.allowance)
                && !relayed.is_some_and(RelayedAnswer::has_begun)
                && let Some(next) =
                    share
                        .fitting
                        .after_cut(&current, &answer.usage, limit.tokens, &cuts)
            {
                let full = EndpointError::refused("the context had no room for the answer");
                call.note(self, &full, Duration::ZERO);
                cuts.push(answer.usage.output);
                (share.fitting, share.may_lose) = (next, true);
                continue;
            }
            let is_passed_on = relayed.is_some_and(RelayedAnswer::is_passed_on);
            let is_final = is_passed_on || relayed.is_some_and(RelayedAnswer::has_begun);
            if is_final
                && answer.ending == Ending::Complete
                && relayed.is_some_and(|relayed| !relayed.can_carry(&answer.turn))
            {
                answer.ending = Ending::BrokenCall("invalid JSON".to_owned());
            }
            let stop = match &answer.ending {
                Ending::BrokenCall(reason) => Err(answer::of_broken_call(reason, &mut answer.turn)),
                Ending::Complete if is_final && !answer.turn.calls.is_empty() => Ok(Stop::Calls),
                Ending::Complete if is_final => Ok(Stop::Done),
                // The guest continues such a turn of Anthropic with its next request.
                Ending::Other(reason)
                    if is_passed_on && ["pause_turn", "compaction"].contains(&&**reason) =>
                {
                    Ok(Stop::Done)
                }
                Ending::Complete => answer::check_turn(request, schema, &mut answer),
                _ => {
                    // An existing program knows its own limit, and no budget.
                    let takes_part = match relayed {
                        Some(_) => answer.ending != Ending::Length || limit == self.limit(request),
                        None => call.takes_parts && schema.is_none(),
                    };
                    let stop = self.incomplete(request, &answer, limit, takes_part);
                    // The model had not finished its plan, and a call may lack a part of its arguments.
                    answer.turn.calls.clear();
                    Ok(stop.map_err(NoReply::Unusable)?)
                }
            };
            let has_calls =
                !answer.turn.calls.is_empty() || matches!(answer.ending, Ending::BrokenCall(_));
            let why = match stop {
                Ok(stop) => {
                    let (turn, model) = (answer.turn, self.label.clone());
                    return Ok(Reply {
                        turn,
                        stop,
                        model,
                        usage,
                    });
                }
                Err(why)
                    if mistakes
                        >= if has_calls && !is_passed_on {
                            CORRECTIONS_MAX
                        } else {
                            1
                        } =>
                {
                    return Err(NoReply::Unusable(ChatError::Malformed(format!(
                        "{}: {why}",
                        self.label
                    ))));
                }
                Err(why) => why,
            };
            mistakes += 1;
            is_correction = !has_calls && !answer.turn.is_empty();
            let advice = match schema {
                _ if has_calls => "None of these calls was made.".to_owned(),
                Some(schema) => schema::instruction(&schema::with_object_root(schema)),
                None => String::new(),
            };
            let advice = format!("{why}. Answer again, and follow the schema exactly. {advice}");
            if !answer.turn.is_empty() {
                let current = current.to_mut();
                current.corrections += 2;
                let turn = Message::Assistant(answer.turn.without_calls());
                current
                    .messages
                    .extend([turn, Message::User(advice.trim_end().to_owned())]);
            }
        }
    }

    /// The reason in the reply to an agent that takes a part of an answer. Other agents get an error.
    fn incomplete(
        &self,
        request: &Request,
        answer: &EndpointAnswer,
        limit: TokenLimit,
        takes_part: bool,
    ) -> Result<Stop, ChatError> {
        let Self { label, name, .. } = self;
        let tokens = answer.usage.output;
        let why = match &answer.ending {
            Ending::Length if limit.tokens < self.limit(request).tokens && !takes_part => {
                return Err(ChatError::Budget(format!(
                    "{label}: the answer was cut off, because a budget left room for only max_tokens = {}; raise the budget",
                    limit.tokens
                )));
            }
            Ending::Length if takes_part => return Ok(Stop::Length),
            Ending::Filtered if takes_part => return Ok(Stop::Filtered),
            Ending::Length => format!(
                "the answer was cut off after {tokens} tokens; raise `max_tokens` in [model.{name}], unless a budget or \
                 the context of the model is the limit"
            ),
            Ending::Filtered => {
                let words: String = answer.turn.text.chars().take(200).collect();
                format!(
                    "the model refused to answer, or its provider filtered the answer: {words:?}"
                )
            }
            Ending::Other(reason) if !reason.is_empty() => {
                format!("the answer may be incomplete, because it ended with the reason {reason:?}")
            }
            Ending::Other(_) | Ending::Complete | Ending::BrokenCall(_) => {
                "the answer may be incomplete, because the server ended it without a reason"
                    .to_owned()
            }
        };
        Err(ChatError::Malformed(format!("{label}: {why}")))
    }

    /// Sends a request, and repeats it after errors that may pass. Returns the answer and its limit.
    async fn answer(
        &self,
        request: &Request,
        is_correction: bool,
        share: &mut Share,
        call: &mut ModelCall<'_>,
    ) -> Result<(EndpointAnswer, TokenLimit), EndpointError> {
        let (mut number, mut broken, mut refusals) = (0, 0, 0);
        loop {
            let settings = RequestSettings {
                limit: self.next_limit(request, share, call)?,
                temperature: request.temperature.or(self.section.temperature),
                effort: request
                    .relayed
                    .as_ref()
                    .and_then(|relayed| relayed.effort.clone())
                    .or_else(|| self.section.reasoning_effort.clone()),
                is_correction,
            };
            let overflow = share.kept.map(|_| &self.overflow);
            if let Err(last) = overflow
                .map_or(Ok(()), Breaker::check)
                .and_then(|()| self.breaker.check())
            {
                let reason = format!("{last} (it gets no requests for 30 seconds)");
                return Err(EndpointError::unavailable(reason));
            }
            let since = Instant::now();
            let sending = self.send(request, &settings, &share.fitting, call);
            let error = match timeout_at(share.deadline, sending).await {
                Ok(Ok(answer)) => {
                    self.breaker.succeeded();
                    self.overflow.succeeded();
                    share.pass.answered();
                    call.keep_fitting(self, request, &mut share.fitting);
                    return Ok((answer, settings.limit));
                }
                Ok(Err(error)) => error,
                Err(_) => EndpointError::interrupted(format!(
                    "no answer within {} seconds; if the model needs longer, raise `timeout_s` in [model.{}]",
                    self.section.timeout_s(),
                    self.name
                )),
            };
            if error.may_have_cost {
                call.cost = sum(
                    call.cost,
                    self.most_after(request, settings.limit, since.elapsed()),
                );
            }
            if share.fitting.gives_up_ids(&error, request) {
                call.note(self, &error, Duration::ZERO);
                continue;
            }
            // One user's file must not count as a failure of the server, whatever the status is.
            if let Some(next) = self.refitted(request, share, &error) {
                call.note(self, &error, Duration::ZERO);
                if !share.may_lose {
                    tracing::warn!(target: "manes::manifest", model = self.name, "{}", error.reason.escape_debug());
                    return Err(error);
                }
                share.fitting = next;
                continue;
            }
            let refused_at = Instant::now();
            refusals += 1;
            let overflow = overflow.filter(|_| error.is_rate_limit());
            let overflows = overflow.is_some_and(|overflow| overflow.failed(&error.reason));
            if !overflows && share.outwait(&error, refusals).await {
                share.deadline += since.elapsed();
                let wait = error.retry_after.unwrap_or_else(|| refused_at.elapsed());
                call.note(self, &error, wait);
                continue;
            }
            number += 1;
            broken += u32::from(error.may_have_cost);
            if error.may_pass && overflow.is_none() {
                self.breaker.failed(&error.reason);
            }
            let wait = error.retry_after.unwrap_or_else(|| {
                (FIRST_WAIT * 2_u32.pow(number - 1))
                    .mul_f64(1.0 + call.jitter.clamp(0.0, 1.0) / 2.0)
            });
            let prefers_fallback =
                share.kept.is_some() && (broken > 0 || wait > WAIT_WITH_FALLBACK_MAX);
            let repeats = error.may_pass
                && !prefers_fallback
                // The gate has waited as long as it makes sense.
                && !error.is_rate_limit()
                && number < TRIES_MAX
                && broken < BROKEN_MAX
                && wait < share.deadline.saturating_duration_since(Instant::now());
            call.note(self, &error, if repeats { wait } else { Duration::ZERO });
            let (model, advice) = (&self.name, error.with_advice());
            if error.may_pass || share.kept.is_none() {
                tracing::warn!(model, "{}", advice.escape_debug());
            } else {
                // The fallback would hide a mistake in the section. Each command shows warnings about the manifest.
                tracing::warn!(target: "manes::manifest", model, "{}", advice.escape_debug());
            }
            if !repeats {
                return Err(error);
            }
            sleep(wait).await;
        }
    }

    /// The limit of the next answer. Fails if the requests so far have used more than the call may cost, so a call
    /// exceeds its reservation by one request at most.
    fn next_limit(
        &self,
        request: &Request,
        share: &Share,
        call: &ModelCall<'_>,
    ) -> Result<TokenLimit, EndpointError> {
        let mut allowance = call.allowance;
        if self.most(request, u32::MAX).money == Some(0) {
            allowance.money = None;
        }
        if !is_within(call.cost, allowance) {
            return Err(EndpointError::unavailable(
                "it was not asked, because earlier requests have used up what the budget grants to this call",
            ));
        }
        let kept = share.kept.unwrap_or(CallCost::NOTHING);
        Ok(self.limit_within(request, left(allowance, sum(call.cost, kept))))
    }

    async fn send(
        &self,
        request: &Request,
        settings: &RequestSettings,
        fitting: &Fitting,
        call: &ModelCall<'_>,
    ) -> Result<EndpointAnswer, EndpointError> {
        call.listener.restart(&self.label);
        let answer = match &self.source {
            ModelSource::Endpoint(endpoint) => {
                return endpoint
                    .complete(request, settings, fitting, call.listener)
                    .await;
            }
            ModelSource::Script(script) => script.complete(request, call.is_in_chat).await?,
            ModelSource::BuiltInScript => script::built_in(request),
        };
        call.listener.draft.push(&answer.turn.text);
        Ok(answer)
    }
}
