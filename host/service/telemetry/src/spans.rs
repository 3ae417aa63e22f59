//! Creates the spans of an attempt from its records.
//!
//! A span's id is the beginning of a record's hash, so every export of a record gives the same span. The trace
//! id is the id of the flow.
//!
//! No erasure reaches a collector, so a span has no reason of a denial or a failure. Those can quote arguments and results.

use manes_engine::content::event::Event;
use manes_engine::content::own;
use manes_engine::content::trace::TraceParent;
use manes_engine::recorded::bodies::CallBody;
use manes_format::cbor::Item;
use manes_format::ids::{Digest, FlowId};
use manes_format::record::{CallStatus, EndStatus, Envelope, RecordKind};
use manes_ledger::Entry;
use manes_policy::classifier::{MODELS, TOOLS};
use manes_policy::function::FunctionId;
use manes_runtime::attempt_record::AttemptRecord;
use opentelemetry::trace::{
    Link, SpanContext, SpanId, SpanKind, Status, TraceFlags, TraceId, TraceState,
};
use opentelemetry::{InstrumentationScope, KeyValue, StringValue, Value};
use opentelemetry_sdk::trace::{SpanData, SpanEvents, SpanLinks};
use std::collections::HashMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

fn time(ns: u64) -> SystemTime {
    UNIX_EPOCH + Duration::from_nanos(ns)
}

/// The id of the span that belongs to a record.
fn span_id(leaf: &Digest) -> SpanId {
    let Digest([a, b, c, d, e, f, g, h, ..]) = *leaf;
    SpanId::from_bytes([a, b, c, d, e, f, g, h])
}

struct SpanBuilder {
    flow: FlowId,
    scope: InstrumentationScope,
}

/// The parts in which spans differ.
struct Span {
    leaf: Digest,
    parent: SpanId,
    kind: SpanKind,
    name: String,
    begin_ns: u64,
    end_ns: u64,
    attributes: Vec<KeyValue>,
    status: Status,
}

impl SpanBuilder {
    fn new(flow: FlowId) -> Self {
        let scope = InstrumentationScope::builder("manes").with_version(env!("CARGO_PKG_VERSION"));
        Self {
            flow,
            scope: scope.build(),
        }
    }

    fn build(&self, span: Span) -> SpanData {
        SpanData {
            span_context: SpanContext::new(
                TraceId::from_bytes(self.flow.0),
                span_id(&span.leaf),
                TraceFlags::SAMPLED,
                false,
                TraceState::default(),
            ),
            parent_span_id: span.parent,
            parent_span_is_remote: false,
            span_kind: span.kind,
            name: span.name.into(),
            start_time: time(span.begin_ns),
            end_time: time(span.end_ns.max(span.begin_ns)),
            attributes: span.attributes,
            dropped_attributes_count: 0,
            events: SpanEvents::default(),
            links: SpanLinks::default(),
            status: span.status,
            instrumentation_scope: self.scope.clone(),
        }
    }
}

fn text(key: &'static str, value: impl Into<Value>) -> KeyValue {
    KeyValue::new(key, value)
}

fn number(key: &'static str, value: u64) -> KeyValue {
    KeyValue::new(key, i64::try_from(value).unwrap_or(i64::MAX))
}

/// The span of the event that started a flow. `None` for other records.
pub(crate) fn root(entry: &Entry) -> Option<SpanData> {
    let envelope = &entry.envelope;
    if envelope.kind() != RecordKind::Event || envelope.cause.is_some() {
        return None;
    }
    let topic = envelope.topic.clone().unwrap_or_default();
    let mut span = SpanBuilder::new(envelope.flow?).build(Span {
        leaf: entry.leaf,
        parent: SpanId::INVALID,
        kind: SpanKind::Producer,
        name: format!("publish {topic}"),
        begin_ns: envelope.time_ns,
        end_ns: envelope.time_ns,
        attributes: vec![
            text("manes.topic", topic),
            text(
                "manes.source",
                envelope.principal.clone().unwrap_or_default(),
            ),
            number("manes.record", entry.index),
        ],
        status: Status::Unset,
    });
    span.links.links.extend(caller(entry));
    Some(span)
}

/// A link to the span that has sent an event.
fn caller(entry: &Entry) -> Option<Link> {
    let parent = TraceParent::of(&Event::delivered(entry)?.content.extensions)?;
    Some(Link::with_context(SpanContext::new(
        TraceId::from_bytes(parent.trace.to_be_bytes()),
        SpanId::from_bytes(parent.span.to_be_bytes()),
        TraceFlags::new(parent.flags),
        true,
        TraceState::default(),
    )))
}

/// The spans of an ended attempt and of its calls.
pub(crate) fn attempt(attempt: &AttemptRecord) -> Vec<SpanData> {
    let start = &attempt.start.envelope;
    let (Some(flow), Some(end)) = (start.flow, &attempt.end) else {
        return Vec::new();
    };
    let builder = SpanBuilder::new(flow);
    let event = attempt.event.as_ref();
    // An event was emitted by an attempt, or it started the flow.
    let parent = event.map(|event| event.envelope.cause.unwrap_or(event.leaf));
    let agent = attempt.agent().to_owned();
    let status = attempt.status();
    let waited = event.map(|event| start.time_ns.saturating_sub(event.envelope.time_ns));
    let topic = event.and_then(|event| event.envelope.topic.clone());
    let mut attributes = vec![
        text("gen_ai.operation.name", "invoke_agent"),
        text("gen_ai.agent.name", agent.clone()),
        text("manes.topic", topic.unwrap_or_default()),
        text(
            "manes.activation",
            start.activation.unwrap_or_default().to_string(),
        ),
        number("manes.attempt", start.attempt.unwrap_or(1)),
        text("manes.status", status.map_or("", EndStatus::name)),
        number("manes.fuel", end.envelope.fuel.unwrap_or_default()),
        number("manes.queued_ns", waited.unwrap_or_default()),
        number("manes.record", attempt.start.index),
    ];
    let failure = status.filter(|status| !matches!(status, EndStatus::Done | EndStatus::Cancelled));
    attributes.extend(failure.map(|status| text("error.type", status.name())));
    let mut spans = vec![builder.build(Span {
        leaf: attempt.start.leaf,
        parent: parent.as_ref().map_or(SpanId::INVALID, span_id),
        kind: SpanKind::Internal,
        name: format!("invoke_agent {agent}"),
        begin_ns: start.time_ns,
        end_ns: end.envelope.time_ns,
        attributes,
        status: match failure {
            Some(status) => Status::error(status.name()),
            None => Status::Ok,
        },
    })];
    spans.extend(calls(attempt, &builder));
    spans
}

/// The spans of the calls. The calls that a capability made for an agent's call are below that call.
fn calls(attempt: &AttemptRecord, builder: &SpanBuilder) -> Vec<SpanData> {
    let is = |kind| move |call: &&Entry| call.envelope.kind() == kind;
    let intents = attempt.calls.iter().filter(is(RecordKind::Intent));
    let intents: HashMap<Digest, &Entry> = intents.map(|call| (call.leaf, call)).collect();
    let outcomes: Vec<&Entry> = attempt
        .calls
        .iter()
        .filter(is(RecordKind::Outcome))
        .collect();
    let mut own: HashMap<u64, SpanId> = HashMap::new();
    let mut inner_since: HashMap<u64, u64> = HashMap::new();
    for call in &outcomes {
        let envelope = &call.envelope;
        match envelope.parent {
            Some(parent) => {
                inner_since.entry(parent).or_insert(envelope.time_ns);
            }
            None => {
                own.insert(envelope.call.unwrap_or_default(), span_id(&call.leaf));
            }
        }
    }
    let span = |call: &&Entry| {
        let envelope = &call.envelope;
        let intent = envelope.cause.and_then(|leaf| intents.get(&leaf));
        let parent = envelope.parent.and_then(|parent| own.get(&parent));
        let inner = match envelope.parent {
            Some(_) => None,
            None => inner_since.get(&envelope.call.unwrap_or_default()),
        };
        // The beginning of other calls is not recorded. Their spans have only an end.
        let begin = intent.map(|intent| intent.envelope.time_ns);
        let begin = begin.or(inner.copied()).unwrap_or(envelope.time_ns);
        let attempt = span_id(&attempt.start.leaf);
        call_span(
            call,
            intent.copied(),
            parent.copied().unwrap_or(attempt),
            begin,
            builder,
        )
    };
    outcomes.iter().map(span).collect()
}

fn call_span(
    call: &Entry,
    intent: Option<&Entry>,
    parent: SpanId,
    begin_ns: u64,
    builder: &SpanBuilder,
) -> SpanData {
    let envelope = &call.envelope;
    let decode = |entry: &Entry| CallBody::decode(entry.body.as_deref()?).ok();
    let body = decode(call).unwrap_or_default();
    let args = body.args.or_else(|| intent.and_then(decode)?.args);
    let function = envelope.function.clone().unwrap_or_default();
    let status = envelope.call_status();
    let mut attributes = vec![
        text("manes.function", function.clone()),
        text(
            "manes.provider",
            envelope.provider.clone().unwrap_or_default(),
        ),
        text("manes.rule", envelope.rule.clone().unwrap_or_default()),
        text("manes.status", status.map_or("", CallStatus::name)),
        number("manes.call", envelope.call.unwrap_or_default()),
        number("manes.record", call.index),
    ];
    let id = FunctionId::parse(&function);
    let interface = id.as_ref().map(FunctionId::unversioned);
    let rule = envelope.rule.as_deref().unwrap_or_default();
    let denial = body.denied.is_some().then(|| format!("denied: {rule}"));
    let is_stopped = body.denied.is_some() || body.ended.is_some();
    let stopped = is_stopped.then(|| status.map_or("", CallStatus::name).to_owned());
    let outcome = body
        .outcome
        .filter(|_| matches!(interface, Some(MODELS | TOOLS)));
    let failure = stopped.or_else(|| returned_error(&outcome?));
    attributes.extend(
        failure
            .as_ref()
            .map(|kind| text("error.type", kind.clone())),
    );
    let (kind, name) = match interface {
        // A result that comes from the record of an earlier attempt was no request.
        _ if status == Some(CallStatus::Reused) => (SpanKind::Internal, function),
        Some(MODELS) => {
            let notes = body.notes.unwrap_or(Item::Null);
            let (model, more) = model(envelope, &notes);
            attributes.extend(more);
            (SpanKind::Client, format!("chat {model}"))
        }
        // The list of tools has no arguments, and is no call of a tool.
        Some(TOOLS) if id.as_ref().is_some_and(|id| id.name == "call") => {
            let tool = args.and_then(|args| first_text(&args));
            let tool = tool.or_else(|| envelope.target.clone()).unwrap_or_default();
            if own::is_step(&tool) {
                (SpanKind::Internal, tool)
            } else {
                attributes.push(text("gen_ai.operation.name", "execute_tool"));
                attributes.push(text("gen_ai.tool.name", tool.clone()));
                (SpanKind::Internal, format!("execute_tool {tool}"))
            }
        }
        _ => (SpanKind::Internal, function),
    };
    builder.build(Span {
        leaf: call.leaf,
        parent,
        kind,
        name,
        begin_ns,
        end_ns: envelope.time_ns,
        attributes,
        status: match failure {
            Some(kind) => Status::error(denial.unwrap_or(kind)),
            None => Status::Unset,
        },
    })
}

/// The case of the error that a model or tool has returned.
fn returned_error(outcome: &[u8]) -> Option<String> {
    let outcome = Item::decode(outcome).ok()?.to_json();
    outcome.get("err")?.as_object()?.keys().next().cloned()
}

/// The name of the model at its provider, and the attributes of the call for it.
fn model(envelope: &Envelope, notes: &Item) -> (String, Vec<KeyValue>) {
    let label = |note| notes.get(note).and_then(Item::as_text)?.split_once('/');
    let section = envelope.target.as_deref().unwrap_or_default();
    // A call that was refused, or recorded by an older version, has no note about the model that was asked.
    let asked = label("asked").or_else(|| label("model"));
    let (provider, name) = asked.unwrap_or(("manes", section));
    let provider = label("model").map_or(provider, |(answering, _)| answering);
    let mut attributes = vec![
        text("gen_ai.operation.name", "chat"),
        text("gen_ai.provider.name", provider_name(provider).to_owned()),
        text("gen_ai.request.model", name.to_owned()),
        text("manes.model", section.to_owned()),
    ];
    attributes
        .extend(label("model").map(|(_, model)| text("gen_ai.response.model", model.to_owned())));
    if let Some(stop) = notes.get("stop").and_then(Item::as_text) {
        let reason = match stop {
            "done" => "stop",
            "calls" => "tool_calls",
            "filtered" => "content_filter",
            other => other,
        };
        let reasons = Value::Array(vec![StringValue::from(reason.to_owned())].into());
        attributes.push(KeyValue::new("gen_ai.response.finish_reasons", reasons));
    }
    let usage = |part| notes.get("usage")?.get(part);
    for (key, tokens) in [
        ("gen_ai.usage.input_tokens", usage("input")),
        ("gen_ai.usage.output_tokens", usage("output")),
        ("gen_ai.usage.cache_read.input_tokens", usage("cached")),
        (
            "gen_ai.usage.cache_write.input_tokens",
            notes.get("cache_write"),
        ),
    ] {
        if let Some(Item::Uint(tokens)) = tokens {
            attributes.push(number(key, *tokens));
        }
    }
    (name.to_owned(), attributes)
}

/// The name that OpenTelemetry's conventions have for a provider.
fn provider_name(provider: &str) -> &str {
    match provider {
        "openai_resp" => "openai",
        "gemini" | "gemini_ix" => "gcp.gemini",
        "vertex" => "gcp.vertex_ai",
        "bedrock" | "bedrock_api" => "aws.bedrock",
        "xai" => "x_ai",
        other => other,
    }
}

/// The first argument of a call, if it is text.
fn first_text(args: &[u8]) -> Option<String> {
    let Ok(Item::Array(args)) = Item::decode(args) else {
        return None;
    };
    args.first()?.as_text().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;
    use manes_format::value::Value;

    #[test]
    fn an_error_that_a_model_returns_has_a_type() {
        let text = || Some(Box::new(Value::String("status 400".to_owned())));
        let error = Value::err(Some(Value::Variant("invalid".to_owned(), text())));
        let found = returned_error(&error.to_bytes());
        assert_eq!(found, Some("invalid".to_owned()));
        assert_eq!(returned_error(&Value::Result(Ok(text())).to_bytes()), None);
    }
}
