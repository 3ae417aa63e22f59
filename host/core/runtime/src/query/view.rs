//! Creates the views of flows, events and calls from their records.

use super::arguments::ArgumentReader;
use super::gather::{FlowRecord, gather_without_bodies};
use super::open_work::OpenWork;
use super::questions;
use super::scores::{is_score, lowest, scores};
use crate::attempt_record::AttemptRecord;
use crate::versions::AttemptVersions;
use manes_api::{
    ActivationView, CallView, EventView, FlowSummary, FlowView, ForkView, SaidView, StepView,
};
use manes_engine::content::event::{Event, EventData};
use manes_engine::content::pictures::without_content;
use manes_engine::recorded::bodies::{CallBody, EndBody};
use manes_engine::recorded::model_call::{ModelCall, Said};
use manes_format::cbor::Item;
use manes_format::ids::{ActivationId, Digest, FlowId};
use manes_format::next_step::{ActivationState, NextStep};
use manes_format::record::{CallStatus, Envelope, RecordKind};
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError};
use manes_policy::classifier::{Effect, MODELS, PROCESS};
use serde_json::Value as Json;
use std::collections::{HashMap, HashSet};

/// Number of characters of an event's data in a summary.
pub(super) const SUMMARY_CHARS_MAX: usize = 200;

/// The first characters of an event's data, if it is text.
pub(super) fn beginning(event: &Event, chars: usize) -> Option<String> {
    match &event.content.data {
        EventData::Text(text) => Some(text.chars().take(chars).collect()),
        EventData::Bytes(_) => None,
    }
}

/// Lists all flows in ledger order.
///
/// # Errors
/// The ledger cannot be read.
pub fn flows(records: &impl Records) -> Result<Vec<FlowSummary>, LedgerError> {
    let mut order: Vec<FlowCounter> = Vec::new();
    let mut places: HashMap<FlowId, usize> = HashMap::new();
    let mut left = OpenWork::default();
    // The records of calls name only the activation.
    let mut running: HashMap<ActivationId, FlowId> = HashMap::new();
    let (mut versions, mut began_under) = (AttemptVersions::default(), HashMap::new());
    let mut scores: HashMap<FlowId, Vec<Entry>> = HashMap::new();
    records.each(|entry| {
        left.apply(&entry);
        let activation = entry.envelope.activation;
        match (entry.envelope.kind(), entry.envelope.flow) {
            (RecordKind::Deployment, _) => versions.learn(&entry),
            (RecordKind::Start, Some(flow)) => {
                began_under
                    .entry(flow)
                    .or_insert_with(|| versions.of(&entry));
            }
            (_, Some(flow)) if is_score(&entry) => {
                scores.entry(flow).or_default().push(entry);
                return true;
            }
            _ => {}
        }
        let known = activation.and_then(|activation| running.get(&activation).copied());
        let Some(flow) = entry.envelope.flow.or(known) else {
            return true;
        };
        match (entry.envelope.kind(), activation) {
            (RecordKind::Start, Some(activation)) => drop(running.insert(activation, flow)),
            (RecordKind::End, Some(activation)) => drop(running.remove(&activation)),
            _ => {}
        }
        let place = *places.entry(flow).or_insert_with(|| {
            order.push(FlowCounter::new(flow, &entry));
            order.len() - 1
        });
        if let Some(counter) = order.get_mut(place) {
            counter.count(&entry);
        }
        true
    })?;
    let open = left.flows();
    let failed = left.failed();
    let waiting: HashSet<FlowId> = super::waiting_for_answer(records)?
        .iter()
        .map(|letter| letter.flow)
        .collect();
    let summary = |mut counter: FlowCounter| {
        let flow = counter.0.flow;
        counter.0.score = scores.get(&flow).and_then(|records| lowest(records));
        counter.0.version = began_under.get(&flow).copied().flatten();
        counter.0.waiting = waiting.contains(&flow);
        counter.finish(open.contains(&flow), failed.contains(&flow))
    };
    Ok(order.into_iter().map(summary).collect())
}

/// The summary of a flow while its records are read.
struct FlowCounter(FlowSummary, u64);

impl FlowCounter {
    /// `root` is the first record of the flow.
    fn new(flow: FlowId, root: &Entry) -> Self {
        let body = root.body.as_deref();
        let event = body.and_then(|body| Event::from_record(&root.envelope, body));
        let audience = event.as_ref().map(Event::audience).unwrap_or_default();
        let data = event.and_then(|event| beginning(&event, SUMMARY_CHARS_MAX));
        let summary = FlowSummary {
            flow,
            topic: root.envelope.topic.clone().unwrap_or_default(),
            time: manes_engine::content::time::rfc3339(root.envelope.time_ns),
            user: audience.user.map(|user| user.name),
            thread: audience.thread.map(|thread| thread.name),
            status: String::new(),
            source: root.envelope.principal.clone().unwrap_or_default(),
            waiting: false,
            cost: 0,
            forked_from: root.envelope.origin,
            events: 0,
            activations: 0,
            data,
            calls: 0,
            denied: 0,
            writes: 0,
            elapsed_ns: 0,
            record: root.index,
            score: None,
            version: None,
            native: false,
        };
        Self(summary, root.envelope.time_ns)
    }

    fn count(&mut self, entry: &Entry) {
        let Self(summary, begin) = self;
        let envelope = &entry.envelope;
        if envelope.kind() == RecordKind::Dismiss {
            return;
        }
        let elapsed = envelope.time_ns.saturating_sub(*begin);
        summary.elapsed_ns = summary.elapsed_ns.max(elapsed);
        match envelope.kind() {
            RecordKind::Event => summary.events += 1,
            RecordKind::Start => {
                summary.activations += u64::from(envelope.attempt.unwrap_or(1) <= 1)
            }
            RecordKind::Outcome => {
                let is_denied = envelope.is_denied();
                summary.denied += u64::from(is_denied);
                summary.native |= envelope
                    .function
                    .as_ref()
                    .is_some_and(|name| name.starts_with(PROCESS));
                summary.cost += envelope.cost.unwrap_or_default();
                // The calls of a capability are a part of the agent's call.
                if envelope.parent.is_none() {
                    summary.calls += 1;
                    summary.writes += u64::from(!is_denied && changes_something(envelope));
                }
            }
            _ => {}
        }
    }

    fn finish(self, open: bool, failed: bool) -> FlowSummary {
        FlowSummary {
            status: status(open, failed).into(),
            ..self.0
        }
    }
}

/// True for a write, except for a question to a model.
fn changes_something(envelope: &Envelope) -> bool {
    let function = envelope.function.as_deref().unwrap_or_default();
    envelope.effect.and_then(Effect::from_u64) == Some(Effect::Write)
        && !function.starts_with(MODELS)
}

/// The summary of one flow; `None` if the flow has no records.
///
/// # Errors
/// The ledger cannot be read.
pub fn flow_summary(
    records: &impl Records,
    flow: FlowId,
) -> Result<Option<FlowSummary>, LedgerError> {
    let record = gather_without_bodies(records, flow)?;
    let Some(root) = record.events.first() else {
        return Ok(None);
    };
    let mut counter = FlowCounter::new(flow, root);
    let attempts = record.attempts.iter().flat_map(|attempt| {
        let ends = [&attempt.start].into_iter().chain(&attempt.end);
        ends.chain(&attempt.calls)
    });
    let entries = record.events.iter().chain(attempts);
    entries.for_each(|entry| counter.count(entry));
    let last = record
        .attempts
        .iter()
        .map(|attempt| (attempt.start.envelope.activation, attempt));
    let asks = |attempt: &AttemptRecord| {
        let state = attempt
            .end
            .as_ref()
            .and_then(|end| ActivationState::after(&end.envelope));
        attempt.question.is_some() || state.is_some_and(ActivationState::waits_for_people)
    };
    counter.0.score = lowest(&record.scores);
    counter.0.version = record.version;
    counter.0.waiting = record.open && last.collect::<HashMap<_, _>>().into_values().any(asks);
    Ok(Some(counter.finish(record.open, record.failed)))
}

/// Creates the complete view of a flow.
#[must_use]
pub fn view(flow: FlowId, record: &FlowRecord) -> FlowView {
    let begin = record.events.first().map(|root| root.envelope.time_ns);
    let begin = begin.unwrap_or_default();
    let attempts = record.attempts.iter();
    let activations = attempts.map(|attempt| activation(attempt, begin)).collect();
    let about = EventIndex::new(record);
    let status = status(record.open, record.failed);
    let events = record
        .events
        .iter()
        .map(|entry| event(entry, &about, begin))
        .collect();
    let [tokens, cost] = used(record);
    let [input_tokens, cached_tokens] = model_input(record);
    FlowView {
        flow,
        time: manes_engine::content::time::rfc3339(begin),
        status: status.into(),
        tokens,
        input_tokens,
        cached_tokens,
        cost,
        workflow: record.attempts.first().and_then(workflow),
        fork: record.notes.iter().rev().find_map(fork),
        scores: scores(record),
        version: record.version,
        events,
        activations,
    }
}

/// The steps that an attempt executes.
fn workflow(attempt: &AttemptRecord) -> Option<Json> {
    let workflow = attempt.workflow()?;
    Some(serde_json::json!({ "steps": manes_workflow::arrange(&workflow) }))
}

fn fork(note: &Entry) -> Option<ForkView> {
    let envelope = &note.envelope;
    (envelope.kind() == RecordKind::Fork).then(|| ForkView {
        flow: envelope.origin.unwrap_or_default(),
        activation: envelope.activation.unwrap_or_default(),
        call: envelope.call.unwrap_or_default(),
    })
}

/// The tokens and the money that the flow has used. A call with an unknown outcome counts with its reserved
/// amounts.
#[must_use]
pub fn used(record: &FlowRecord) -> [u64; 2] {
    let is_unknown = |call: &&Entry| call.envelope.status == Some(CallStatus::Unknown.number());
    let calls = || {
        let calls = record.attempts.iter().flat_map(|attempt| &attempt.calls);
        calls.filter(move |call| !is_unknown(call))
    };
    let outcomes = calls().filter(|call| call.envelope.kind() == RecordKind::Outcome);
    let answered: HashSet<Digest> = outcomes.filter_map(|call| call.envelope.cause).collect();
    let counted = calls().filter(|call| !answered.contains(&call.leaf));
    counted.fold([0, 0], |[tokens, cost], call| {
        [
            tokens + call.envelope.tokens.unwrap_or_default(),
            cost + call.envelope.cost.unwrap_or_default(),
        ]
    })
}

/// The tokens that models have read in a flow, and the cached ones among them. A reused answer is not charged, and does not count.
#[must_use]
pub fn model_input(record: &FlowRecord) -> [u64; 2] {
    let calls = record.attempts.iter().flat_map(|attempt| &attempt.calls);
    let charged = calls.filter(|call| {
        call.envelope.kind() == RecordKind::Outcome && call.envelope.tokens.is_some()
    });
    let counts = charged.filter_map(|call| {
        let usage = CallBody::of(call)?.notes?.get("usage")?.to_json();
        Some([
            usage.get("input")?.as_u64()?,
            usage.get("cached")?.as_u64()?,
        ])
    });
    counts.fold([0, 0], |[all, known], [input, cached]| {
        [
            all.saturating_add(input),
            known.saturating_add(cached.min(input)),
        ]
    })
}

const fn status(open: bool, failed: bool) -> &'static str {
    match (open, failed) {
        (true, _) => "open",
        (false, true) => "failed",
        (false, false) => "done",
    }
}

/// Index over the records of a flow, to look up the details of an event without a search.
struct EventIndex<'a> {
    /// Attempts by the leaf hash of their start record.
    attempts: HashMap<Digest, &'a AttemptRecord>,
    /// Reasons of unrouted events, by the leaf hash of the event.
    unrouted: HashMap<Digest, &'a str>,
    answers: &'a HashSet<Digest>,
}

impl<'a> EventIndex<'a> {
    fn new(record: &'a FlowRecord) -> Self {
        let attempts = record
            .attempts
            .iter()
            .map(|attempt| (attempt.start.leaf, attempt))
            .collect();
        let unrouted = record
            .notes
            .iter()
            .filter(|note| note.envelope.kind() == RecordKind::Unrouted);
        let why = |note: &'a Entry| {
            Some((
                note.envelope.cause?,
                note.envelope.rule.as_deref().unwrap_or_default(),
            ))
        };
        Self {
            attempts,
            unrouted: unrouted.filter_map(why).collect(),
            answers: &record.answers,
        }
    }
}

fn event(entry: &Entry, about: &EventIndex<'_>, begin: u64) -> EventView {
    let parsed = entry
        .body
        .as_deref()
        .and_then(|body| Event::from_record(&entry.envelope, body));
    let by = entry
        .envelope
        .cause
        .and_then(|start| about.attempts.get(&start));
    let unrouted = about.unrouted.get(&entry.leaf).copied();
    let audience = parsed.as_ref().map(Event::audience).unwrap_or_default();
    EventView {
        id: entry
            .envelope
            .event
            .map(|key| key.to_string())
            .unwrap_or_default(),
        topic: entry.envelope.topic.clone().unwrap_or_default(),
        source: entry.envelope.principal.clone().unwrap_or_default(),
        bytes: parsed
            .as_ref()
            .map_or(0, |event| event.content.data.len() as u64),
        user: audience.user.map(|user| user.name),
        thread: audience.thread.map(|thread| thread.name),
        data: parsed.and_then(|event| match event.content.data {
            EventData::Text(text) => Some(text),
            EventData::Bytes(_) => None,
        }),
        erased: entry.envelope.body.is_some() && entry.body.is_none(),
        emitted_by: by.and_then(|attempt| attempt.start.envelope.activation),
        unrouted: unrouted.map(str::to_owned),
        result: about.answers.contains(&entry.leaf),
        task: entry.envelope.task.map(|task| task.to_string()),
        at_ns: entry.envelope.time_ns.saturating_sub(begin),
        record: entry.index,
        leaf: entry.leaf,
    }
}

fn activation(attempt: &AttemptRecord, begin: u64) -> ActivationView {
    let end = attempt.end.as_ref();
    let body = EndBody::decode(end.and_then(|end| end.body.as_deref()));
    let budget = attempt
        .wait
        .as_ref()
        .map(|wait| &wait.envelope)
        .filter(|wait| wait.rule.is_some());
    let calls = calls(attempt, begin);
    ActivationView {
        activation: attempt.start.envelope.activation.unwrap_or_default(),
        agent: attempt.agent().to_owned(),
        event: attempt.start.envelope.event.map(|key| key.to_string()),
        attempt: attempt.start.envelope.attempt.unwrap_or_default(),
        status: match (attempt.status(), &attempt.question) {
            (Some(status), _) => status.name(),
            (None, Some(_)) => "waiting",
            (None, None) if attempt.wait.is_some() => "waiting",
            (None, None) => "open",
        }
        .to_owned(),
        question: attempt.question.as_ref().map(questions::question),
        approvals: attempt.decided.iter().map(questions::approval).collect(),
        message: budget
            .and_then(|wait| wait.rule.clone())
            .unwrap_or(body.message),
        next_step: end
            .and_then(|end| end.envelope.next_step)
            .and_then(NextStep::from_number)
            .map_or("", NextStep::name)
            .to_owned(),
        again_at: end
            .and_then(|end| end.envelope.not_before_ns)
            .or(budget.and_then(|wait| wait.until_ns))
            .map(manes_engine::content::time::rfc3339),
        generation: attempt.start.envelope.generation.unwrap_or_default(),
        stderr: body.stderr,
        stack: body.stack,
        log_cut: body.log_cut,
        fuel: end.and_then(|end| end.envelope.fuel).unwrap_or_default(),
        elapsed_ns: end
            .and_then(|end| end.envelope.elapsed_ns)
            .unwrap_or_default(),
        emitted: attempt
            .tasks
            .iter()
            .chain(&attempt.emitted)
            .filter_map(|event| event.envelope.topic.clone())
            .collect(),
        native: native(&calls),
        steps: steps(attempt, &calls),
        calls,
        at_ns: attempt.start.envelope.time_ns.saturating_sub(begin),
        record: attempt.start.index,
    }
}

/// The notes that a workflow has made about its steps.
fn steps(attempt: &AttemptRecord, calls: &[CallView]) -> Vec<StepView> {
    let note = |call: &CallView| {
        let args = call
            .args
            .as_ref()
            .filter(|_| call.function.contains("/log@"))?;
        let note = args.pointer("/2/0/1").filter(|_| {
            args.get(1)
                .is_some_and(|text| text == manes_workflow::STEP_NOTE)
        })?;
        Some(StepView {
            record: call.record,
            ..serde_json::from_str(note.as_str()?).ok()?
        })
    };
    let mut notes = Vec::from_iter(calls.iter().filter_map(note));
    // Any other agent could write such a line too.
    if !notes.is_empty() && attempt.workflow().is_none() {
        notes.clear();
    }
    notes
}

/// The same, without the other parts of a view.
pub(super) fn step_notes(attempt: &AttemptRecord) -> Vec<StepView> {
    steps(attempt, &calls(attempt, 0))
}

/// How a native program ran, as its first call has recorded it.
fn native(calls: &[CallView]) -> Option<String> {
    let first = calls
        .iter()
        .find(|call| call.function.starts_with(PROCESS))?;
    let about = first
        .outcome
        .as_ref()
        .and_then(|setup| setup.get("about")?.as_str());
    Some(about.unwrap_or("outside of the sandbox").to_owned())
}

/// Creates the views of all calls. The arguments may be in the intent record instead of the outcome record. A call
/// that has only an intent is still running.
fn calls(attempt: &AttemptRecord, begin: u64) -> Vec<CallView> {
    let mut arguments = ArgumentReader::default();
    let mut intents = HashMap::new();
    let mut calls = Vec::new();
    for entry in &attempt.calls {
        let decoded = entry.body.as_deref().map(CallBody::decode);
        let body = decoded.and_then(Result::ok).unwrap_or_default();
        let args = arguments.read(entry, &body);
        if entry.envelope.kind() == RecordKind::Intent {
            intents.insert(entry.leaf, (entry, args));
        } else {
            let intent = entry.envelope.cause.and_then(|leaf| intents.remove(&leaf));
            let announced = intent.and_then(|(_, args)| args);
            calls.push(call(entry, body, args.or(announced), begin));
        }
    }
    let running = intents.into_values().map(|(entry, args)| CallView {
        status: "open".into(),
        ..call(entry, CallBody::default(), args, begin)
    });
    calls.extend(running);
    calls.sort_by_key(|call| call.record);
    calls
}

fn call(entry: &Entry, body: CallBody, args: Option<Json>, begin: u64) -> CallView {
    let relayed = ModelCall::new(
        entry.envelope.function.as_deref().unwrap_or_default(),
        &body,
        None,
    )
    .filter(ModelCall::is_relayed);
    let said = relayed
        .and_then(|call| call.said())
        .map(|Said { text, tools }| SaidView { text, tools });
    let outcome = body
        .outcome
        .and_then(|bytes| Item::decode(&bytes).ok())
        .map(|item| item.to_json());
    let (envelope, withheld) = (&entry.envelope, super::withheld_request(entry));
    CallView {
        call: envelope.call.unwrap_or_default(),
        parent: envelope.parent,
        function: envelope.function.clone().unwrap_or_default(),
        provider: envelope.provider.clone().unwrap_or_default(),
        effect: envelope
            .effect
            .and_then(Effect::from_u64)
            .map(|e| e.to_string())
            .unwrap_or_default(),
        rule: envelope.rule.clone().unwrap_or_default(),
        denied: envelope.is_denied() || withheld.is_some(),
        status: envelope
            .call_status()
            .map_or("", CallStatus::name)
            .to_owned(),
        denial: body.denied.or(withheld),
        bytes: envelope.body.map(|body| body.length).unwrap_or_default(),
        args,
        said,
        outcome,
        ended: body.ended,
        notes: body.notes.map(|notes| without_content(notes.to_json())),
        at_ns: envelope.time_ns.saturating_sub(begin),
        record: entry.index,
        leaf: entry.leaf,
    }
}
