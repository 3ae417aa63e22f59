//! Reads what a new run needs of a recorded turn.

use super::call::{Call, Caller, Kind};
use super::version::Components;
use crate::exchange::{ExchangeTracker, HttpExchange, NotRepresentable};
use manes_api::TurnOutcome;
use manes_engine::abort::AbortReason;
use manes_engine::content::pictures::Picture;
use manes_engine::credentials::Credentials;
use manes_engine::deploy::DeploymentBody;
use manes_engine::interface::find_function;
use manes_engine::provider::past::SETTINGS;
use manes_engine::recorded::bodies::{AnswerBody, CallBody, QuestionBody};
use manes_engine::recorded::ends::was_over_budget;
use manes_engine::shared::spending::CallCost;
use manes_format::cbor::Item;
use manes_format::ids::{EventKey, FlowId};
use manes_format::record::{CallStatus, EndStatus};
use manes_format::value::Value;
use manes_ledger::Entry;
use manes_ledger::records::Records;
use manes_policy::classifier::{MODELS, REQUESTS, TOOLS};
use manes_policy::cursor::{RecordedCall, RecordedOutcome};
use manes_policy::likeness;
use manes_runtime::attempt_record::AttemptRecord;
use manes_runtime::query::{self, FlowRecord};
use manes_runtime::turns::Turn;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::ops::Range;

const ERASED: &str = "a part of its record was erased";

/// A turn that can run again.
#[derive(Debug, Default)]
pub(super) struct RecordedTurn {
    /// Its records, with only the last attempt of each agent for each event. That attempt repeats what led to earlier writes.
    pub(super) flow: FlowRecord,
    /// The credentials in these records and in those of its runs.
    pub(super) credentials: Credentials,
    /// The position and the time at which its first agent began.
    pub(super) began: (u64, u64),
    pub(super) calls: Vec<Taped>,
    pub(super) files: Vec<Picture>,
    pub(super) env: BTreeMap<String, String>,
    /// The settings of the models that it has asked, and the versions of its providers, which are all that older records name.
    pub(super) settings: HashSet<String>,
    /// The names in the rules for the own tools of its programs.
    pub(super) own_rules: BTreeSet<String>,
    /// The settings of its agents.
    pub(super) configs: BTreeMap<String, BTreeMap<String, String>>,
}

/// A recorded call.
#[derive(Debug)]
pub(super) struct Taped {
    pub(super) call: Call,
    /// The place of its attempt in the flow.
    pub(super) attempt: usize,
    pub(super) number: u64,
    pub(super) position: u64,
    /// The positions between which it may have happened. For a call of a task, these are the beginning and the end of the task.
    pub(super) span: Range<u64>,
    pub(super) result: Recorded,
    pub(super) notes: Option<Json>,
    pub(super) cost: CallCost,
    pub(super) took_ms: u64,
}

#[derive(Debug)]
pub(super) enum Recorded {
    Outcome(Result<Option<Value>, AbortReason>),
    /// The record of people's decision, and whether the last attempt has asked them.
    Answer(Entry, bool),
    /// There is no result, for this reason.
    Lacking(&'static str),
}

/// The name of the error in an outcome, such as `invalid`.
pub(super) fn error_in(outcome: Option<&Value>) -> Option<&str> {
    match outcome? {
        Value::Result(Err(Some(error))) if let Value::Variant(name, _) = &**error => Some(name),
        _ => None,
    }
}

impl Taped {
    pub(super) fn value(&self) -> Option<&Value> {
        match &self.result {
            Recorded::Outcome(Ok(value)) => value.as_ref(),
            _ => None,
        }
    }

    /// True if a new run without this call acts differently.
    pub(super) fn is_action(&self) -> bool {
        match &self.result {
            Recorded::Answer(_, is_of_last) => *is_of_last,
            Recorded::Lacking(_) => false,
            Recorded::Outcome(_) => {
                matches!(self.call.kind, Kind::Write | Kind::Own | Kind::Remember)
                    && error_in(self.value()) != Some("invalid")
            }
        }
    }
}

impl RecordedTurn {
    /// The error says why the turn cannot run again.
    pub(super) fn read(
        records: &impl Records,
        components: &Components,
        mut flow: FlowRecord,
    ) -> Result<Self, String> {
        let credentials = Credentials::default();
        flow.open(&credentials);
        let mut calls = flow.attempts.iter().flat_map(|attempt| &attempt.calls);
        if calls.any(Entry::is_locked) || flow.events.iter().any(Entry::is_locked) {
            return Err("this machine lacks the key for its sealed credentials".to_owned());
        }
        let root = flow.events.first().and_then(Turn::of).ok_or(ERASED)?;
        let files = root
            .files(|position| records.window(position, 1))
            .map_err(|error| error.to_string())?;
        if flow.open {
            return Err("it has not ended".to_owned());
        }
        let all = std::mem::take(&mut flow.attempts);
        let began = all
            .first()
            .map_or((root.position, root.event.time_ns), |first| {
                (first.start.index, first.start.envelope.time_ns)
            });
        let mut turn = Self {
            flow,
            credentials,
            began,
            files,
            ..Self::default()
        };
        for (place, attempt) in all.iter().enumerate() {
            let notes = attempt
                .calls
                .iter()
                .filter(|call| call.envelope.target.is_some())
                .filter_map(|call| CallBody::of(call)?.notes);
            turn.settings
                .extend(notes.filter_map(|notes| Some(notes.get(SETTINGS)?.as_text()?.to_owned())));
            let is_same = |other: &&AttemptRecord| {
                (other.agent(), other.start.envelope.event)
                    == (attempt.agent(), attempt.start.envelope.event)
            };
            if all.iter().skip(place + 1).any(|later| is_same(&later)) {
                continue;
            }
            check(attempt)?;
            let deployment = attempt
                .deployment
                .as_ref()
                .and_then(DeploymentBody::of)
                .map(DeploymentBody::undivided)
                .ok_or(ERASED)?;
            turn.settings
                .extend(deployment.providers.values().map(ToString::to_string));
            let component = components.load(records, deployment.component)?;
            let changed = turn.add_questions(all.iter().rev().filter(is_same))?;
            turn.add_calls(
                attempt,
                Caller {
                    component: &component,
                    config: &deployment.config,
                },
                &changed,
            )?;
            turn.flow.attempts.push(attempt.clone());
            let own = component
                .own_tools()
                .map(|tools| tools.wanted.rules.clone());
            turn.own_rules.extend(own.into_iter().flatten());
            turn.configs.insert(deployment.name, deployment.config);
        }
        for call in published(&turn.flow) {
            turn.calls
                .push(turn.taped(call, 0, Recorded::Outcome(Ok(None))));
        }
        turn.calls
            .sort_by_key(|taped| (taped.attempt, taped.number));
        let was_down = |taped: &Taped| {
            taped.call.kind == Kind::Model
                && matches!(error_in(taped.value()), Some("unavailable" | "invalid"))
        };
        match turn.flow.failed && turn.calls.iter().any(was_down) {
            true => Err("it failed because its model did not answer".to_owned()),
            false => Ok(turn),
        }
    }

    /// What the turn has answered and cost.
    #[must_use]
    pub(super) fn outcome(&self) -> TurnOutcome {
        let models = self
            .calls
            .iter()
            .filter(|taped| taped.call.kind == Kind::Model);
        outcome(self.flow.clone(), models.map(|taped| taped.took_ms).sum())
    }

    /// The position of its last denied call.
    pub(super) fn last_denial(&self) -> Option<u64> {
        let calls = self.flow.attempts.iter().flat_map(|attempt| &attempt.calls);
        calls
            .filter(|call| is_denial(call))
            .map(|call| call.index)
            .max()
    }

    /// The place of the attempt in which an agent has handled an event.
    pub(super) fn attempt(&self, agent: &str, event: Option<EventKey>) -> Option<usize> {
        self.flow
            .attempts
            .iter()
            .position(|attempt| attempt.agent() == agent && attempt.start.envelope.event == event)
    }

    fn taped(&self, call: Call, number: u64, result: Recorded) -> Taped {
        Taped {
            call,
            attempt: self.flow.attempts.len(),
            number,
            position: 0,
            span: 0..u64::MAX,
            result,
            notes: None,
            cost: CallCost::NOTHING,
            took_ms: 0,
        }
    }

    /// Takes the attempts of one event, the last one first. Returns the arguments that people have set, by those of the agent.
    fn add_questions<'a>(
        &mut self,
        attempts: impl Iterator<Item = &'a AttemptRecord>,
    ) -> Result<BTreeMap<Vec<u8>, Json>, String> {
        let mut changed = BTreeMap::new();
        for (age, attempt) in attempts.enumerate() {
            // A further group can change a call again.
            let mut last = BTreeMap::<_, Json>::new();
            for (question, answer) in &attempt.decided {
                let asked = QuestionBody::decode(&question.envelope, question.body.as_deref())
                    .ok_or(ERASED)?;
                let decision = AnswerBody::decode(answer.body.as_deref());
                let number = question.envelope.call.unwrap_or_default();
                let arguments = decision.restored.or(decision.arguments);
                if let Some(arguments) = arguments.filter(|_| asked.input.is_none()) {
                    let arguments = serde_json::from_str(&arguments).unwrap_or_default();
                    last.insert((number, asked.args.clone()), arguments);
                }
                self.calls.push(self.taped(
                    Call::question(asked),
                    number,
                    Recorded::Answer(answer.clone(), age == 0),
                ));
            }
            for ((_, args), arguments) in last {
                changed.entry(args).or_insert(arguments);
            }
        }
        Ok(changed)
    }

    fn add_calls(
        &mut self,
        attempt: &AttemptRecord,
        caller: Caller<'_>,
        changed: &BTreeMap<Vec<u8>, Json>,
    ) -> Result<(), String> {
        let position = |record: &Option<Entry>| record.as_ref().map(|record| record.index);
        let whole =
            position(&attempt.event).unwrap_or(0)..position(&attempt.end).unwrap_or(u64::MAX);
        // How far a cancelled task has come was a matter of chance.
        let has_lost = attempt.status() == Some(EndStatus::Cancelled);
        let broken = |NotRepresentable| "one of its HTTP requests broke off";
        let (mut exchanges, mut numbers) = (ExchangeTracker::default(), HashSet::new());
        let entries: BTreeMap<_, _> = attempt
            .calls
            .iter()
            .map(|entry| (entry.index, entry))
            .collect();
        let times: BTreeMap<_, _> = attempt
            .calls
            .iter()
            .map(|entry| (Some(entry.leaf), entry.envelope.time_ns))
            .collect();
        for recorded in attempt.recorded_calls().map_err(|_| ERASED)? {
            let function = find_function(caller.component.callable(), &recorded.function);
            let Some((function, args)) = function
                .as_ref()
                .and_then(|function| Some((function, recorded.arguments(&function.signature)?)))
            else {
                continue;
            };
            let returned = recorded.returned(&function.signature);
            exchanges
                .take(&recorded, &args, returned.as_ref())
                .map_err(broken)?;
            if let ("get-environment", Some(variables)) = (function.id.name.as_str(), &returned) {
                self.env.extend(
                    serde_json::from_value::<Vec<(String, String)>>(variables.to_json())
                        .unwrap_or_default(),
                );
            }
            let mut has_handles = false;
            args.iter().for_each(|arg| {
                arg.handles(&mut |handle| has_handles |= numbers.contains(&handle.origin.call))
            });
            let request = args
                .first()
                .filter(|_| function.id.unversioned() == REQUESTS)
                .and_then(request);
            let mut call = request.unwrap_or_else(|| {
                caller.describe(&function.id, recorded.effect, &args, has_handles)
            });
            let Some(entry) = entries
                .get(&recorded.position)
                .filter(|_| call.kind != Kind::Host && !(has_lost && call.kind == Kind::Own))
            else {
                continue;
            };
            let Some(result) = result(&recorded, returned, entry) else {
                continue;
            };
            call.args = changed.get(&recorded.args).cloned().unwrap_or(call.args);
            numbers.insert(recorded.number);
            let envelope = &entry.envelope;
            self.calls.push(Taped {
                position: entry.index,
                span: match is_task(attempt) {
                    true => whole.clone(),
                    false => entry.index..entry.index + 1,
                },
                notes: CallBody::of(entry).and_then(|body| Some(body.notes?.to_json())),
                cost: CallCost {
                    tokens: envelope.tokens.unwrap_or(0),
                    money: envelope.cost.or(Some(0)),
                },
                took_ms: times.get(&envelope.cause).map_or(0, |since| {
                    envelope.time_ns.saturating_sub(*since) / 1_000_000
                }),
                ..self.taped(call, recorded.number, result)
            });
        }
        for (number, exchange) in exchanges.by_call().map_err(broken)? {
            let call = Call::request(&exchange.method, &exchange.url, &exchange.body);
            let result = Recorded::Outcome(Ok(Some(response(exchange))));
            self.calls.push(Taped {
                span: whole.clone(),
                ..self.taped(call, number, result)
            });
        }
        Ok(())
    }
}

fn is_task(attempt: &AttemptRecord) -> bool {
    let event = attempt.event.as_ref();
    event.is_some_and(|event| event.envelope.task.is_some())
}

/// Refuses an attempt whose end had a cause that a new run does not meet. A workflow cancels its own tasks again.
fn check(attempt: &AttemptRecord) -> Result<(), &'static str> {
    match attempt.status() {
        Some(EndStatus::Cancelled) if !is_task(attempt) => Err("it was cancelled"),
        Some(EndStatus::Interrupted | EndStatus::Deadline) | None => Err("its host interrupted it"),
        Some(EndStatus::Unknown) => Err("the outcome of one of its writes is unknown"),
        Some(_) => Ok(()),
    }
}

/// `None` for a denied call, about which today's rules decide anew.
fn result(call: &RecordedCall, returned: Option<Value>, entry: &Entry) -> Option<Recorded> {
    Some(match &call.outcome {
        _ if was_over_budget(entry) => Recorded::Lacking("a budget refused one of its calls"),
        _ if is_denial(entry) => return None,
        RecordedOutcome::Returned(_) => Recorded::Outcome(Ok(returned)),
        RecordedOutcome::Ended(why) if !AbortReason::from_text(why).is_cancellation() => {
            Recorded::Outcome(Err(AbortReason::from_text(why)))
        }
        // A model can be asked again.
        _ if call.function.unversioned() == MODELS => return None,
        _ => Recorded::Lacking("one of its calls ended without a result"),
    })
}

fn is_denial(call: &Entry) -> bool {
    call.envelope.is_denied()
        || call.envelope.status == Some(CallStatus::Denied.number())
        || call.body.as_deref().is_some_and(CallBody::is_refusal)
}

/// The names of the denied tools and functions.
fn denials(attempt: &AttemptRecord) -> Vec<String> {
    let denied: HashSet<u64> = attempt
        .calls
        .iter()
        .filter(|call| is_denial(call))
        .map(|call| call.index)
        .collect();
    let calls = if denied.is_empty() {
        Vec::new()
    } else {
        attempt.recorded_calls().unwrap_or_default()
    };
    let name = |call: &RecordedCall| match (call.function.unversioned(), Item::decode(&call.args)) {
        (TOOLS, Ok(Item::Array(ref args))) if let Some(Item::Text(tool)) = args.first() => {
            tool.clone()
        }
        (REQUESTS | "wasi:http/outgoing-handler", _) => "an HTTP request".to_owned(),
        _ => call.function.to_string(),
    };
    calls
        .iter()
        .filter(|call| denied.contains(&call.position))
        .map(name)
        .collect()
}

fn request(value: &Value) -> Option<Call> {
    let Value::Bytes(body) = value.field("body")? else {
        return None;
    };
    Some(Call::request(
        value.field("method")?.as_str()?,
        value.field("url")?.as_str()?,
        body,
    ))
}

fn response(exchange: HttpExchange<Vec<u8>>) -> Value {
    let headers = exchange
        .headers
        .into_iter()
        .map(|(name, value)| Value::Tuple(vec![Value::String(name), Value::String(value)]));
    Value::ok(Some(Value::Record(vec![
        (
            "status".to_owned(),
            Value::U16(exchange.status.unwrap_or(200)),
        ),
        ("headers".to_owned(), Value::List(headers.collect())),
        ("body".to_owned(), Value::Bytes(exchange.answer)),
    ])))
}

/// The events that no agent has handled. They count as writes, because other programs may act on them.
///
/// The text of a result is an answer, and so is any text or JSON on a topic that ends in `.done`.
pub(super) fn published(flow: &FlowRecord) -> Vec<Call> {
    let handled: HashSet<_> = flow
        .attempts
        .iter()
        .filter_map(|attempt| attempt.start.envelope.cause)
        .collect();
    let left = flow.events.iter().skip(1);
    let left = left.filter(|event| event.envelope.task.is_none() && !handled.contains(&event.leaf));
    let write = |event: &Entry| {
        let turn = Turn::of(event)?;
        let (topic, bytes) = (&turn.event.topic, turn.event.content.data.as_bytes());
        let is_result = flow.answers.contains(&event.leaf);
        let message = match std::str::from_utf8(bytes).map(|_| turn.text()) {
            Err(_) => likeness::body(bytes),
            Ok(_) if is_result && topic.ends_with(".done") => return None,
            Ok(text) if is_result && likeness::nested(&text).is_none() => Json::Null,
            Ok(text) => text.into(),
        };
        let args = serde_json::json!({ "message": message });
        Some(Call::new(Kind::Write, format!("the topic {topic}"), args))
    };
    left.filter_map(write).collect()
}

/// The end of a recorded flow or a new one.
pub(super) fn outcome(mut flow: FlowRecord, model_ms: u64) -> TurnOutcome {
    let [tokens, cost] = query::used(&flow);
    let mut denials: Vec<String> = flow.attempts.iter().flat_map(denials).collect();
    denials.sort();
    // Agents that work at the same time end in any order.
    if let Some(later) = flow.events.get_mut(1..) {
        later.sort_by(|one, other| {
            (&one.envelope.topic, one.envelope.event)
                .cmp(&(&other.envelope.topic, other.envelope.event))
        });
    }
    let end = query::end(FlowId::default(), flow, [0; 2]);
    let others = || {
        end.results
            .iter()
            .filter_map(|result| result.data.clone())
            .collect()
    };
    TurnOutcome {
        answer: if end.text.is_empty() {
            others()
        } else {
            end.text
        },
        error: end.error,
        denials,
        tokens,
        cost,
        model_ms,
    }
}
