//! The models of a host: retries, fallbacks and time limits.

use crate::answer;
use crate::breaker::Breaker;
use crate::endpoint::{
    AfterError, Endpoint, EndpointAnswer, EndpointError, RequestSettings, TIMEOUT,
};
use crate::script::{self, Script};
use crate::types::{ChatError, Message, Reply, Request, Usage};
use manes_engine::spending::CallCost;
use manes_runtime::manifest::{ModelPrice, ModelSection};
use serde::Serialize;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

/// Number of requests to one model for one answer.
const TRIES_MAX: u32 = 4;
/// Wait before the first retry. Each further wait is twice as long.
const FIRST_WAIT: Duration = Duration::from_millis(500);
/// Bytes that count as one token, if a server does not report the number of tokens.
const TOKEN_BYTES: u64 = 4;
/// Bytes that count as one token before a request is sent. Few texts have shorter tokens.
const TOKEN_BYTES_MIN: u64 = 2;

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
    /// The name in replies and notes: `provider/model`, or `script/FILE`.
    pub(crate) label: String,
    pub(crate) section: ModelSection,
    pub(crate) source: ModelSource,
    pub(crate) breaker: Breaker,
}

/// The models of a manifest, by name.
#[derive(Debug, Default)]
pub(crate) struct ModelSet(pub(crate) BTreeMap<String, Model>);

/// A request to a model, for the record of the call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct FailedTry {
    model: String,
    reason: String,
    /// Time until the next request in milliseconds.
    wait_ms: u64,
}

/// The answer of the host to one call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Completion {
    pub(crate) result: Result<Reply, ChatError>,
    /// The requests that failed before.
    pub(crate) failed: Vec<FailedTry>,
    /// The cost of all requests.
    pub(crate) cost: CallCost,
}

/// The requests for one answer, so far.
#[derive(Debug)]
struct Tries {
    failed: Vec<FailedTry>,
    cost: CallCost,
    /// The cost that the host has reserved for the call.
    reserved: CallCost,
}

impl Tries {
    /// Fails if the requests have used more than the reserved cost. So a call exceeds it by one request at
    /// most.
    fn check(&self) -> Result<(), EndpointError> {
        if self.cost.tokens <= self.reserved.tokens {
            return Ok(());
        }
        let last = self.failed.last().map_or("", |failed| &failed.reason);
        let reason = format!("{last}; requests that broke off have used up the cost of this call");
        Err(EndpointError {
            after: AfterError::Fallback,
            ..EndpointError::refused(reason)
        })
    }

    fn add(&mut self, cost: CallCost) {
        self.cost.tokens = self.cost.tokens.saturating_add(cost.tokens);
        let sum = self.cost.money.zip(cost.money);
        self.cost.money = sum.map(|(sum, money)| sum.saturating_add(money));
    }
}

impl ModelSet {
    /// Answers a request. `on_text` gets the text while it arrives. `jitter` is between 0 and 1, and
    /// spreads the retries of many hosts.
    pub(crate) async fn complete(
        &self,
        request: &Request,
        on_text: &(dyn Fn(&str) + Sync),
        jitter: f64,
    ) -> Completion {
        let mut tries = Tries {
            failed: Vec::new(),
            cost: CallCost::NOTHING,
            reserved: self.cost(request),
        };
        let result = self.run(request, on_text, jitter, &mut tries).await;
        let Tries { failed, cost, .. } = tries;
        Completion {
            result,
            failed,
            cost,
        }
    }

    /// The most that one answer can cost, from the model or from one of its fallbacks.
    pub(crate) fn cost(&self, request: &Request) -> CallCost {
        let mut most = CallCost::NOTHING;
        for cost in self.chain(&request.model).map(|model| model.most(request)) {
            most.tokens = most.tokens.max(cost.tokens);
            let money = most.money.zip(cost.money);
            most.money = money.map(|(most, money)| most.max(money));
        }
        most
    }

    /// A model and its fallbacks.
    fn chain(&self, name: &str) -> impl Iterator<Item = &Model> {
        let first = self.0.get(name);
        let fallbacks = first.map_or(&[][..], |model| &model.section.fallback);
        let fallbacks = fallbacks.iter().filter_map(|name| self.0.get(name));
        first.into_iter().chain(fallbacks)
    }

    async fn run(
        &self,
        request: &Request,
        on_text: &(dyn Fn(&str) + Sync),
        jitter: f64,
        tries: &mut Tries,
    ) -> Result<Reply, ChatError> {
        let unknown = || {
            let known: Vec<&str> = self.0.keys().map(String::as_str).collect();
            let known = known.join(", ");
            let name = &request.model;
            ChatError::Invalid(format!(
                "the manifest has no model {name:?}; it has: {known}"
            ))
        };
        let first = self.0.get(&request.model).ok_or_else(unknown)?;
        let schema = request.schema.as_deref().map(answer::schema).transpose();
        let schema = schema.map_err(|why| ChatError::Invalid(format!("invalid schema: {why}")))?;
        let deadline = Instant::now() + Duration::from_secs(first.section.timeout_s);
        let mut last = "no model is available".to_owned();
        for model in self.chain(&request.model) {
            let mut spent = Usage::default();
            let mut current = request.clone();
            // One more answer, if the first one does not match its schema.
            for is_second in [false, true] {
                let answer = model
                    .answer(&current, deadline, on_text, jitter, tries)
                    .await;
                let mut answer = match answer {
                    Ok(answer) => answer,
                    Err(error) if error.after == AfterError::GiveUp => {
                        return Err(ChatError::Invalid(error.reason));
                    }
                    Err(error) => {
                        last = format!("{}: {}", model.label, error.reason);
                        break;
                    }
                };
                let usage = model.usage(&current, &answer);
                spent.add(&usage);
                tries.add(model.cost(&usage));
                match check(request, schema.as_ref(), &mut answer) {
                    Ok(()) => {
                        spent.cost = model.cost(&spent).money;
                        return Ok(Reply {
                            turn: answer.turn,
                            stop: answer.stop,
                            model: model.label.clone(),
                            usage: spent,
                        });
                    }
                    Err(why) if is_second => {
                        return Err(ChatError::Malformed(format!("{}: {why}", model.label)));
                    }
                    Err(why) => {
                        let advice = format!("{why}. Answer again, and follow the schema exactly.");
                        current
                            .messages
                            .push(Message::Assistant(answer.without_calls()));
                        current.messages.push(Message::User(advice));
                    }
                }
            }
        }
        Err(ChatError::Unavailable(last))
    }
}

/// Checks the text and the tool calls of an answer against their schemas.
fn check(
    request: &Request,
    schema: Option<&Json>,
    answer: &mut EndpointAnswer,
) -> Result<(), String> {
    for call in &mut answer.turn.calls {
        let Some(tool) = request.tools.iter().find(|tool| tool.name == call.name) else {
            return Err(format!("the tool {} does not exist", call.name));
        };
        let schema: Json = serde_json::from_str(&tool.parameters).unwrap_or_default();
        call.arguments = answer::check(&schema, &call.arguments)
            .map_err(|why| format!("the arguments of {} are wrong: {why}", call.name))?;
    }
    if let Some(schema) = schema.filter(|_| answer.turn.calls.is_empty()) {
        answer.turn.text = answer::check(schema, &answer.turn.text)?;
    }
    Ok(())
}

impl Model {
    /// Sends a request, and repeats it after errors that may pass.
    async fn answer(
        &self,
        request: &Request,
        deadline: Instant,
        on_text: &(dyn Fn(&str) + Sync),
        jitter: f64,
        tries: &mut Tries,
    ) -> Result<EndpointAnswer, EndpointError> {
        let mut number = 0;
        loop {
            number += 1;
            tries.check()?;
            if let Err(last) = self.breaker.check() {
                let reason = format!("{last} (it gets no requests for 30 seconds)");
                return Err(EndpointError::paused(reason));
            }
            let error = match timeout_at(deadline, self.send(request, on_text)).await {
                Ok(Ok(answer)) => {
                    self.breaker.succeeded();
                    return Ok(answer);
                }
                Ok(Err(error)) => error,
                Err(_) => {
                    let seconds = self.section.timeout_s;
                    let reason = format!("no answer within {seconds} seconds");
                    EndpointError::from_status(TIMEOUT, None, &reason)
                }
            };
            if error.after == AfterError::Retry {
                self.breaker.failed(&error.reason);
            }
            if error.may_have_cost() {
                tries.add(self.most(request));
            }
            let wait = error.retry_after.unwrap_or_else(|| {
                (FIRST_WAIT * 2_u32.pow(number - 1)).mul_f64(1.0 + jitter.clamp(0.0, 1.0) / 2.0)
            });
            let repeats = error.after == AfterError::Retry
                && number < TRIES_MAX
                && wait < deadline.saturating_duration_since(Instant::now());
            let wait_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX);
            tries.failed.push(FailedTry {
                model: self.label.clone(),
                reason: error.reason.clone(),
                wait_ms: if repeats { wait_ms } else { 0 },
            });
            if !repeats {
                return Err(error);
            }
            sleep(wait).await;
        }
    }

    async fn send(
        &self,
        request: &Request,
        on_text: &(dyn Fn(&str) + Sync),
    ) -> Result<EndpointAnswer, EndpointError> {
        let settings = RequestSettings {
            max_tokens: self.max_tokens(request),
            temperature: request.temperature.or(self.section.temperature),
            stall: Duration::from_secs(self.section.stall_s),
        };
        match &self.source {
            ModelSource::Endpoint(endpoint) => endpoint.complete(request, settings, on_text).await,
            ModelSource::Script(script) => {
                let answer = script.complete(request).await?;
                on_text(&answer.turn.text);
                Ok(answer)
            }
            ModelSource::BuiltInScript => {
                let answer = script::built_in(request);
                on_text(&answer.turn.text);
                Ok(answer)
            }
        }
    }

    fn max_tokens(&self, request: &Request) -> u32 {
        let limit = self.section.max_tokens;
        request.max_tokens.map_or(limit, |tokens| tokens.min(limit))
    }

    /// The tokens of a request and its answer. Estimates them if the server does not report them.
    fn usage(&self, request: &Request, answer: &EndpointAnswer) -> Usage {
        let mut usage = answer.usage;
        if usage.input == 0 {
            usage.input = request.bytes() / TOKEN_BYTES;
        }
        if usage.output == 0 {
            usage.output = (Message::Assistant(answer.turn.clone()).bytes() as u64) / TOKEN_BYTES;
        }
        usage
    }

    /// The price for a million tokens. Scripts and servers without a credential cost nothing.
    fn price(&self) -> Option<ModelPrice> {
        let is_free = match &self.source {
            ModelSource::Endpoint(endpoint) => endpoint.is_free(),
            ModelSource::Script(_) | ModelSource::BuiltInScript => true,
        };
        let free = ModelPrice {
            input: 0.0,
            cached: None,
            output: 0.0,
        };
        self.section.price.or_else(|| is_free.then_some(free))
    }

    fn cost(&self, usage: &Usage) -> CallCost {
        CallCost {
            tokens: usage.input.saturating_add(usage.output),
            money: self.price().map(|price| cost(&price, usage)),
        }
    }

    /// The most that one request can cost.
    fn most(&self, request: &Request) -> CallCost {
        self.cost(&Usage {
            input: request.bytes() / TOKEN_BYTES_MIN,
            output: self.max_tokens(request).into(),
            ..Usage::default()
        })
    }
}

impl EndpointAnswer {
    /// The turn as text. A wrong call must not stay in a conversation without its result.
    fn without_calls(self) -> crate::types::Turn {
        let mut turn = self.turn;
        for call in std::mem::take(&mut turn.calls) {
            turn.text
                .push_str(&format!("\n{} {}", call.name, call.arguments));
        }
        turn.state = String::new();
        turn
    }
}

impl Usage {
    fn add(&mut self, other: &Self) {
        self.input += other.input;
        self.cached += other.cached;
        self.output += other.output;
    }
}

/// The price of a request in millionths of a US dollar. Prices are for a million tokens, so a token costs
/// exactly its price in this unit.
pub(crate) fn cost(price: &ModelPrice, usage: &Usage) -> u64 {
    #[expect(
        clippy::cast_precision_loss,
        reason = "a request has fewer than 2⁵² tokens"
    )]
    let times = |tokens: u64, price: f64| tokens as f64 * price;
    let cached = price.cached.unwrap_or(price.input);
    let total = times(usage.input.saturating_sub(usage.cached), price.input)
        + times(usage.cached, cached)
        + times(usage.output, price.output);
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a negative price counts as none"
    )]
    let total = total.ceil().max(0.0) as u64;
    total
}
