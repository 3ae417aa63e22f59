//! Lists what an activation has changed outside, for people and for models. It needs no component, so it reads values without their types.

use super::bodies::{AnswerBody, CallBody, QuestionBody};
use super::calls::{self, MissingRecord};
use super::ends::{doubts_error, is_refusal, status_in, was_not_made};
use super::prior_calls::starts_tasks;
use crate::content::own::{self, Step};
use manes_format::cbor::Item;
use manes_format::ids::Digest;
use manes_format::record::{AnswerStatus, RecordKind};
use manes_ledger::Entry;
use manes_policy::classifier::{Effect, MODELS, REQUESTS, TOOLS, writing_method};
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

/// The arguments that people have set, by the key of the call.
fn changes(records: &[Entry]) -> HashMap<Digest, String> {
    let (mut calls, mut asked, mut changed) = (HashMap::new(), HashMap::new(), HashMap::new());
    for entry in records {
        let envelope = &entry.envelope;
        if envelope.kind() == RecordKind::Question
            && let Some(question) = QuestionBody::decode(envelope, entry.body.as_deref())
            && question.input.is_none()
            && let Some(key) = CallBody::of(entry).and_then(|body| body.key)
        {
            // Only the first question about a call has the key of the call.
            let key = calls.entry((envelope.call, question.args)).or_insert(key);
            asked.insert(Some(entry.leaf), *key);
        } else if envelope.kind() == RecordKind::Answer
            && envelope.status == Some(AnswerStatus::Approved.number())
        {
            let answer = AnswerBody::decode(entry.body.as_deref());
            let arguments = answer.restored.or(answer.arguments);
            changed.extend(asked.get(&envelope.cause).copied().zip(arguments));
        }
    }
    changed
}

fn keyed(records: &[Entry]) -> Result<Vec<(Digest, Write)>, MissingRecord> {
    let mut attempts: BTreeMap<Option<u64>, Vec<Entry>> = BTreeMap::new();
    let mut confirmed = HashSet::new();
    let changed = changes(records);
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
            _ => {}
        }
    }
    let mut writes: Vec<(Digest, Write)> = Vec::new();
    for records in attempts.values() {
        let mut request = WasiRequests::default();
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

/// What a guest has set in the requests and fields of `wasi:http`, by their handles.
#[derive(Default)]
struct WasiRequests(HashMap<String, RequestParts>);

#[derive(Default, Clone)]
struct RequestParts {
    /// By the name of the setter.
    set: HashMap<String, String>,
    headers: Vec<(String, String)>,
}

/// The name and the value of a header. Several values become one.
fn header(pair: &[Item]) -> (String, String) {
    let value = match pair.last() {
        Some(Item::Array(all)) => Vec::from_iter(all.iter().map(|one| text(Some(one)))).join(","),
        single => text(single),
    };
    (text(pair.first()), value)
}

fn headers(list: Option<&Item>) -> Vec<(String, String)> {
    let pair = |pair: &Item| match pair {
        Item::Array(pair) => Some(header(pair)),
        _ => None,
    };
    match list {
        Some(Item::Array(pairs)) => pairs.iter().filter_map(pair).collect(),
        _ => Vec::new(),
    }
}

/// The request in words, if it may change something.
fn writing(
    method: &str,
    headers: &[(String, String)],
    address: &str,
    body: &str,
) -> Option<String> {
    let headers = Vec::from_iter(headers.iter().map(|(name, value)| (&**name, &**value)));
    let method = writing_method(method, &headers, address, body.as_bytes())?;
    Some(format!("{method} {address}"))
}

impl WasiRequests {
    fn learn(&mut self, call: &RecordedCall) -> Option<()> {
        (call.function.unversioned() == "wasi:http/types").then_some(())?;
        let args = arguments(call);
        let subject = text(args.first());
        let parts = match call.function.name.as_str() {
            "[static]fields.from-list" => RequestParts {
                headers: headers(args.first()),
                ..RequestParts::default()
            },
            "[method]fields.clone" | "[constructor]outgoing-request" => {
                self.0.get(&subject)?.clone()
            }
            "[method]fields.set" | "[method]fields.append" => {
                let added = header(args.get(1..)?);
                self.0.entry(subject).or_default().headers.push(added);
                return Some(());
            }
            name => {
                let part = name.strip_prefix("[method]outgoing-request.set-")?;
                let value = match args.last()? {
                    Item::Array(some) => text(some.first()),
                    Item::Map(case) => text(case.first().map(|(name, _)| name)).to_uppercase(),
                    _ => return None,
                };
                let parts = self.0.entry(subject).or_default();
                return parts.set.insert(part.to_owned(), value).map(drop);
            }
        };
        let RecordedOutcome::Returned(bytes) = &call.outcome else {
            return None;
        };
        let returned = Item::decode(bytes).ok()?;
        let handle = text(returned.get("ok").or(Some(&returned)));
        self.0.insert(handle, parts).map(drop)
    }

    fn target(&self, request: Option<&Item>) -> Option<String> {
        let parts = self.0.get(&text(request))?;
        let part = |name| parts.set.get(name).map(String::as_str);
        let address = ["authority", "path-with-query"].map(|name| part(name).unwrap_or_default());
        let method = part("method").unwrap_or("GET");
        writing(method, &parts.headers, &address.concat(), "")
    }
}

fn describe(
    call: &RecordedCall,
    request: &WasiRequests,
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
            let sent = headers(args.first().and_then(|request| request.get("headers")));
            write.arguments = field("body");
            write.target = writing(&field("method"), &sent, &field("url"), &write.arguments)?;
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
            (write.target, write.result, write.is_certain) =
                (request.target(args.first())?, None, false)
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
