//! What a lasting case takes from the record: the memory and the turns before it, its actions, and its ratings.

use super::fit::{Request, is_inner_step, runs_inside};
use manes_engine::content::event::{Event, HISTORY, UNFINISHED};
use manes_engine::content::own;
use manes_engine::content::turn::FILES;
use manes_engine::journal::AttemptContext;
use manes_engine::recorded::ends::is_safe;
use manes_format::ids::FlowId;
use manes_format::value::Value;
use manes_ledger::LedgerError;
use manes_ledger::records::Records;
use manes_policy::classifier::{Effect, MEMORY, MODELS, PROOFS, REQUESTS, SCHEDULES, TASKS, TOOLS};
use manes_policy::cursor::RecordedCall;
use manes_runtime::activation::unfinished;
use manes_runtime::attempt_record::AttemptRecord;
use manes_runtime::query::{self, FlowRecord};
use manes_runtime::turns::Turn;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

/// What came before a turn, and what people said about it.
#[derive(Default)]
pub(super) struct Surroundings {
    /// The role and the text of each earlier message.
    pub(super) history: Vec<(String, String)>,
    /// The attributes with which the host has added attachments and failed turns.
    pub(super) extensions: BTreeMap<String, String>,
    /// The answer and the reason of each bad rating.
    pub(super) avoid: Vec<(String, String)>,
}

impl Surroundings {
    pub(super) fn read(records: &impl Records, flow: &FlowRecord) -> Result<Self, LedgerError> {
        let mut found = Self::default();
        let Some(root) = flow.events.first().and_then(Turn::of) else {
            return Ok(found);
        };
        if !root.event.content.extensions.contains_key(HISTORY) {
            let messages = query::conversation(records, root.event.flow)?;
            let earlier = messages.into_iter().filter(|message| !message.later);
            found.history = earlier
                .map(|message| (message.role, message.text))
                .collect();
            // The last message is that of the turn itself.
            found.history.pop();
        }
        let files = root.files(|position| records.window(position, 1))?;
        if !files.is_empty() {
            found
                .extensions
                .insert(FILES.to_owned(), json!(files).to_string());
        }
        let failed = flow
            .attempts
            .first()
            .and_then(|first| unfinished::in_start(&first.start));
        found
            .extensions
            .extend(failed.map(|turns| (UNFINISHED.to_owned(), turns)));
        let bad = query::scores(flow)
            .into_iter()
            .filter(|rating| rating.score < query::GOOD_SCORE);
        found.avoid = bad.map(|rating| (answer(flow), rating.reason)).collect();
        Ok(found)
    }
}

/// The answer as its user has read it.
pub(super) fn answer(flow: &FlowRecord) -> String {
    query::end(FlowId::default(), flow.clone(), [0; 2]).text
}

/// False for the calls that the case's own host answers: tasks, and all of the memory except changes that outlast the conversation.
pub(super) fn needs_stub(call: &RecordedCall, args: &[Value]) -> bool {
    let key = args.first().and_then(Value::as_str).unwrap_or_default();
    match call.function.unversioned() {
        TASKS | PROOFS => false,
        MEMORY => !is_recall(call) && !key.starts_with("thread/") && !key.starts_with("flow/"),
        _ => true,
    }
}

fn is_recall(call: &RecordedCall) -> bool {
    ["get", "scan", "search"].contains(&call.function.name.as_str())
}

/// True for a write outside or a tool under an `own/` rule that has succeeded, so that a real model has to make it too.
pub(super) fn is_action(call: &RecordedCall, args: &[Value], result: Option<&Value>) -> bool {
    match (call.function.unversioned(), args.first(), result) {
        (TOOLS, Some(Value::String(tool)), Some(result)) if runs_inside(tool, result) => true,
        _ if call.effect != Effect::Write => false,
        (_, _, Some(Value::Result(Err(_)))) | (MODELS | MEMORY | SCHEDULES, ..) => false,
        (TOOLS, Some(Value::String(tool)), Some(_)) => !own::is_step(tool) && !is_inner_step(tool),
        (REQUESTS, Some(request), Some(result)) => {
            let status = result
                .to_json()
                .pointer("/ok/status")
                .and_then(Json::as_u64);
            Request::of(request).is_some_and(|request| has_written(request.method, status))
        }
        _ => true,
    }
}

pub(super) fn has_written(method: &str, status: Option<u64>) -> bool {
    !is_safe(method) && status.is_none_or(|status| status < 400)
}

/// The entries that a flow has read before it changed them.
#[derive(Default)]
pub(super) struct RecalledMemory {
    /// The position of the first call with each full key, and the value if that call was a read.
    first: BTreeMap<String, (u64, Option<String>)>,
}

impl RecalledMemory {
    pub(super) fn observe(
        &mut self,
        attempt: &AttemptRecord,
        call: &RecordedCall,
        args: &[Value],
        result: Option<&Value>,
    ) {
        let (MEMORY, Some(Value::Result(Ok(result)))) = (call.function.unversioned(), result)
        else {
            return;
        };
        let event = attempt
            .event
            .as_ref()
            .and_then(|event| Event::from_record(&event.envelope, event.body.as_deref()?));
        let context = AttemptContext {
            agent: attempt.agent().to_owned(),
            audience: event.map(|event| event.audience()).unwrap_or_default(),
            ..AttemptContext::default()
        };
        let mut add = |key: Option<&Value>, value: Option<&Value>| {
            let key = key
                .and_then(Value::as_str)
                .filter(|key| !key.starts_with("flow/"));
            if let Some(Ok(key)) = key.map(|key| context.full_memory_key(key))
                && self
                    .first
                    .get(&key)
                    .is_none_or(|(position, _)| *position > call.position)
            {
                self.first.insert(
                    key,
                    (
                        call.position,
                        value.and_then(Value::as_str).map(str::to_owned),
                    ),
                );
            }
        };
        match result.as_deref() {
            Some(Value::Option(Some(entry))) => add(entry.field("key"), entry.field("value")),
            Some(Value::List(found)) => {
                for entry in found.iter().map(|hit| hit.field("entry").unwrap_or(hit)) {
                    add(entry.field("key"), entry.field("value"));
                }
            }
            Some(appended @ Value::String(_)) => add(Some(appended), None),
            _ => add(args.first(), None),
        }
    }

    pub(super) fn entries(self) -> impl Iterator<Item = (String, String)> {
        self.first
            .into_iter()
            .filter_map(|(key, (_, value))| Some((key, value?)))
    }
}
