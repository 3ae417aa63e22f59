//! Lists what an activation has changed outside, for people and for models. It needs no component, so it reads values without their types.

use super::bodies::{AnswerBody, CallBody, QuestionBody};
use super::calls::{self, MissingRecord};
use super::ends::{doubts_error, is_refusal, is_safe, status_in, was_not_made};
use super::prior_calls::starts_tasks;
use crate::content::own::{self, Step};
use manes_format::cbor::Item;
use manes_format::ids::Digest;
use manes_format::record::{AnswerStatus, RecordKind};
use manes_ledger::Entry;
use manes_policy::classifier::{Effect, MODELS, REQUESTS, TOOLS};
use manes_policy::cursor::{RecordedCall, RecordedOutcome};
use manes_policy::grants::PEOPLE;
use manes_policy::marks::CONFIRMED;
use std::collections::{BTreeMap, HashMap, HashSet};

/// The target of a write that stands for a task.
pub const TASK: &str = "a task of another agent";

/// A write that has taken effect, or may have. A task counts, because its agent may have written. Writes to files are not listed, because they can be repeated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Write {
    /// The tool, the request or the function.
    pub target: String,
    pub arguments: String,
    /// The result or the error, if one was recorded.
    pub result: Option<String>,
    /// False if the write may also have changed nothing.
    pub is_certain: bool,
}

/// The writes in the records of one activation, in order. A write that several attempts have made is listed once.
///
/// # Errors
/// A body is missing or cannot be decoded.
pub fn of(records: &[Entry]) -> Result<Vec<Write>, MissingRecord> {
    Ok(keyed(records)?
        .into_iter()
        .map(|(_, write)| write)
        .collect())
}

/// Like [`of`]. If a body cannot be read, the envelopes still tell which calls may have written.
#[must_use]
pub fn of_or_possible(records: &[Entry]) -> Vec<Write> {
    of(records).unwrap_or_else(|_| {
        let calls = records.iter().map(|entry| &entry.envelope);
        calls
            .filter(|call| {
                call.kind() == RecordKind::Intent && call.parent.is_none() && call.is_write()
            })
            .map(|intent| Write {
                target: intent.function.clone().unwrap_or_default(),
                arguments: String::new(),
                result: None,
                is_certain: false,
            })
            .collect()
    })
}

/// The write whose intent has this leaf hash.
#[must_use]
pub fn of_intent(records: &[Entry], leaf: Digest) -> Option<Write> {
    let intent = records.iter().find(|entry| entry.leaf == leaf)?;
    let wanted = CallBody::of(intent)?.key?;
    let mut all = keyed(records).ok()?.into_iter();
    all.find_map(|(key, write)| (key == wanted).then_some(write))
}

fn keyed(records: &[Entry]) -> Result<Vec<(Digest, Write)>, MissingRecord> {
    let mut attempts: BTreeMap<Option<u64>, Vec<Entry>> = BTreeMap::new();
    let mut confirmed = HashSet::new();
    let (mut asked, mut changed) = (HashMap::new(), HashMap::new());
    for entry in records {
        let envelope = &entry.envelope;
        match envelope.kind() {
            RecordKind::Intent | RecordKind::Outcome => attempts
                .entry(envelope.attempt)
                .or_default()
                .push(entry.clone()),
            RecordKind::Answer if envelope.status == Some(AnswerStatus::Confirmed.number()) => {
                let intent = records
                    .iter()
                    .find(|intent| Some(intent.leaf) == envelope.cause);
                confirmed.extend(intent.and_then(|intent| CallBody::of(intent)?.key));
            }
            RecordKind::Question => asked.extend(
                QuestionBody::decode(envelope, entry.body.as_deref())
                    .map(|question| (Some(entry.leaf), question.key)),
            ),
            RecordKind::Answer => changed.extend(
                asked
                    .get(&envelope.cause)
                    .copied()
                    .zip(AnswerBody::decode(entry.body.as_deref()).arguments),
            ),
            _ => {}
        }
    }
    let mut writes: Vec<(Digest, Write)> = Vec::new();
    for records in attempts.values() {
        let mut request = WasiRequest::default();
        for call in calls::whole(records)? {
            request.learn(&call);
            if let Some((step, outcome)) = own_step(&call) {
                for (_, write) in writes.iter_mut().filter(|(key, _)| *key == step.call) {
                    let is_confirmed =
                        write.is_certain || call.key.is_some_and(|key| confirmed.contains(&key));
                    let last = outcome
                        .as_ref()
                        .and_then(|outcome| Step::in_outcome(&write.target, outcome));
                    write.is_certain = is_confirmed
                        || last.is_some_and(|last| !last.is_open() && !last.has_failed());
                    write.result = outcome.as_ref().and_then(|outcome| {
                        Some(outcome.pointer("/ok/text")?.as_str()?.to_owned())
                    });
                }
                continue;
            }
            if starts_tasks(&call.function) && matches!(call.outcome, RecordedOutcome::Returned(_))
            {
                let key = Digest::of(&call.args);
                writes.retain(|(known, _)| *known != key);
                writes.push((
                    key,
                    Write {
                        target: TASK.to_owned(),
                        arguments: text(arguments(&call).first()),
                        result: None,
                        is_certain: false,
                    },
                ));
            }
            let is_doubted = || {
                records
                    .iter()
                    .any(|entry| entry.index == call.position && doubts_error(entry))
            };
            // Only a call that was really made has recorded its key.
            if let (Some(key), Effect::Write) = (call.key, call.effect)
                && let Some(mut write) = describe(&call, &request, is_doubted)
            {
                if let Some(arguments) = changed.get(&key) {
                    write.arguments.clone_from(arguments);
                }
                if confirmed.contains(&key) {
                    (write.result, write.is_certain) = (Some(CONFIRMED.to_owned()), true);
                }
                writes.retain(|(known, _)| *known != key);
                writes.push((key, write));
            }
        }
    }
    Ok(writes)
}

/// What a guest has set in its latest request of `wasi:http`, by the name of the setter.
#[derive(Default)]
struct WasiRequest(HashMap<String, String>);

impl WasiRequest {
    fn learn(&mut self, call: &RecordedCall) {
        if call.function.name == "[constructor]outgoing-request" {
            self.0.clear();
        } else if let Some(part) = call
            .function
            .name
            .strip_prefix("[method]outgoing-request.set-")
        {
            let value = match arguments(call).last() {
                Some(Item::Array(some)) => text(some.first()),
                Some(Item::Map(case)) => text(case.first().map(|(name, _)| name)).to_uppercase(),
                _ => return,
            };
            self.0.insert(part.to_owned(), value);
        }
    }

    fn target(&self) -> Option<String> {
        let method = self.0.get("method").filter(|method| !is_safe(method))?;
        let part = |name| self.0.get(name).map_or("", String::as_str);
        Some(format!(
            "{method} {}{}",
            part("authority"),
            part("path-with-query")
        ))
    }
}

fn describe(
    call: &RecordedCall,
    request: &WasiRequest,
    is_doubted: impl Fn() -> bool,
) -> Option<Write> {
    let returned = match &call.outcome {
        RecordedOutcome::Returned(bytes) => Item::decode(bytes).ok(),
        RecordedOutcome::Denied(_) => return None,
        RecordedOutcome::Ended(why) if was_not_made(status_in(why)) => return None,
        RecordedOutcome::Ended(_) | RecordedOutcome::Unknown => None,
    };
    let part = |name| returned.as_ref()?.get(name);
    if part("err").is_some() && !is_doubted() {
        return None;
    }
    let args = arguments(call);
    let mut write = Write {
        target: call.function.to_string(),
        arguments: String::new(),
        result: returned.as_ref().map(|value| text(Some(value))),
        is_certain: returned.is_some() && part("err").is_none(),
    };
    match call.function.unversioned() {
        MODELS => return None,
        TOOLS => {
            write.target = Some(text(args.first())).filter(|tool| !tool.starts_with(PEOPLE))?;
            write.arguments = text(args.last());
            let step = returned
                .as_ref()
                .and_then(|outcome| Step::in_outcome(&write.target, &outcome.to_json()));
            write.is_certain &= step.is_none_or(|step| !step.is_open() && !step.has_failed());
            write.result = part("ok")
                .map(|output| text(output.get("text")))
                .or(write.result);
        }
        REQUESTS => {
            let field = |name| text(args.first().and_then(|request| request.get(name)));
            let method = Some(field("method")).filter(|method| !is_safe(method))?;
            (write.target, write.arguments) = (format!("{method} {}", field("url")), field("body"));
            if let Some(response) = part("ok")
                && let Some(&Item::Uint(status)) = response.get("status")
            {
                if is_refusal(status) {
                    return None;
                }
                write.result = Some(format!("HTTP {status} {}", text(response.get("body"))));
                write.is_certain = status < 500;
            }
        }
        // The response is spread over many later calls.
        "wasi:http/outgoing-handler" => {
            (write.target, write.result, write.is_certain) = (request.target()?, None, false)
        }
        files if files.starts_with("wasi:filesystem/") || files.starts_with("wasi:io/") => {
            return None;
        }
        _ => write.arguments = text(Some(&Item::Array(args))),
    }
    Some(write)
}

/// The arguments and the outcome of a later step of a program's own tool.
fn own_step(call: &RecordedCall) -> Option<(Step, Option<serde_json::Value>)> {
    let args = (call.function.unversioned() == TOOLS).then(|| arguments(call))?;
    let tool = args.first()?.as_text().filter(|tool| own::is_step(tool))?;
    let outcome = match &call.outcome {
        RecordedOutcome::Returned(bytes) => Item::decode(bytes).ok().map(|item| item.to_json()),
        _ => None,
    };
    Some((Step::of(tool, args.last()?.as_text()?)?, outcome))
}

fn arguments(call: &RecordedCall) -> Vec<Item> {
    match Item::decode(&call.args) {
        Ok(Item::Array(args)) => args,
        _ => Vec::new(),
    }
}

fn text(item: Option<&Item>) -> String {
    match item {
        None => String::new(),
        Some(Item::Text(text)) => text.clone(),
        Some(Item::Bytes(bytes)) => String::from_utf8_lossy(bytes).into_owned(),
        Some(other) => other.to_json().to_string(),
    }
}
