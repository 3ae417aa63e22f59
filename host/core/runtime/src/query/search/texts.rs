//! The texts of a flow: its events, what models say beside their calls, and the results of tools. Prompts and the memory are left out,
//! because they repeat earlier turns.

use super::requests::new_results;
use crate::query::arguments::ArgumentReader;
use crate::turns::Turn;
use manes_engine::content::event::Event;
use manes_engine::recorded::bodies::CallBody;
use manes_engine::recorded::model_call::ModelCall;
use manes_format::cbor::Item;
use manes_format::ids::{ActivationId, FlowId};
use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery, RecordRanges};
use manes_policy::classifier::{REQUESTS, TOOLS};
use manes_policy::function::unversioned;
use serde_json::Value as Json;
use std::collections::HashMap;

/// Visits each text with the position of its record, as if the bodies of `erased` were gone. Returns the position of the root event.
pub(super) fn of_flow(
    records: &impl Records,
    flow: FlowId,
    erased: &RecordRanges,
    mut visit: impl FnMut(u64, &str),
) -> Result<Option<u64>, LedgerError> {
    let (mut root, mut calls) = (None, Calls::default());
    records.each_at(
        &records.positions(&RecordQuery::Flow(flow))?,
        |mut entry| {
            entry.body.take_if(|_| erased.contains(entry.index));
            let texts = match (entry.envelope.kind(), entry.envelope.activation) {
                (RecordKind::Intent | RecordKind::Outcome, _) => {
                    calls.read(&entry).unwrap_or_default()
                }
                _ if entry.envelope.flow != Some(flow) => return,
                (RecordKind::Start, Some(id)) => {
                    return drop(calls.attempts.insert(id, ArgumentReader::whole()));
                }
                (RecordKind::End, Some(id)) => return drop(calls.attempts.remove(&id)),
                (RecordKind::Event, _) if root.is_none() => {
                    root = Some(entry.index);
                    of_root(&entry)
                }
                (RecordKind::Event, _) => Vec::from_iter(of_event(&entry)),
                _ => return,
            };
            texts.iter().for_each(|text| visit(entry.index, text));
        },
    )?;
    Ok(root)
}

/// The id, the topic and the messages with which a flow begins.
pub(super) fn of_root(root: &Entry) -> Vec<String> {
    let mark = Turn::of(root).and_then(|turn| turn.mark);
    let mut texts = mark.unwrap_or_default().unanswered;
    texts.push(format!(
        "{} {} {}",
        root.envelope.flow.unwrap_or_default(),
        root.envelope.topic.as_deref().unwrap_or_default(),
        data(root).unwrap_or_default()
    ));
    texts
}

/// The text of a later event.
pub(super) fn of_event(entry: &Entry) -> Option<String> {
    let text = data(entry)?;
    Some(
        entry
            .envelope
            .thread
            .and_then(|_| without_history(&text))
            .unwrap_or(text),
    )
}

/// The state of a graph contains the messages of its whole thread. `None` for other texts.
pub(super) fn without_history(text: &str) -> Option<String> {
    let mut state: Json = serde_json::from_str(text).ok()?;
    let messages = state.get_mut("messages")?.as_array_mut()?;
    let is_of_user = |message: &Json| {
        ["/role", "/type", "/id/2"].iter().any(|path| {
            matches!(
                message.pointer(path).and_then(Json::as_str),
                Some("user" | "human" | "HumanMessage")
            )
        })
    };
    messages.drain(..messages.iter().rposition(is_of_user)?);
    Some(state.to_string())
}

fn data(entry: &Entry) -> Option<String> {
    let event = Event::from_record(&entry.envelope, entry.body.as_deref()?)?;
    String::from_utf8(event.content.data.as_bytes().to_vec()).ok()
}

#[derive(Default)]
struct Calls {
    attempts: HashMap<ActivationId, ArgumentReader>,
    /// True once a model has asked for a tool.
    has_called: bool,
}

impl Calls {
    fn read(&mut self, entry: &Entry) -> Option<Vec<String>> {
        let body = CallBody::of(entry)?;
        let args = self
            .attempts
            .get_mut(&entry.envelope.activation?)?
            .read(entry, &body);
        let function = entry.envelope.function.as_deref()?;
        let (interface, name) = function.split_once('#')?;
        let outcome = || Item::decode(body.outcome.as_ref()?).ok();
        let mut texts = Vec::new();
        match unversioned(interface) {
            _ if let Some(call) = ModelCall::new(function, &body, args.as_ref()) => {
                texts.extend(
                    call.request()
                        .iter()
                        .flat_map(|request| new_results(request, self.has_called)),
                );
                // The other texts of a model are either an event too, or internal, like a summary of earlier turns.
                let beside_calls = call.said().filter(|said| !said.tools.is_empty());
                self.has_called |= beside_calls.is_some();
                texts.extend(beside_calls.map(|said| said.text));
            }
            TOOLS if name == "call" => add(&outcome()?, &mut texts),
            REQUESTS => {
                let outcome = outcome()?;
                add(
                    outcome
                        .get("ok")
                        .and_then(|response| response.get("body"))
                        .unwrap_or(&outcome),
                    &mut texts,
                );
            }
            _ if interface.starts_with("wasi:") || interface.starts_with("manes:") => {}
            _ => add(&outcome()?, &mut texts),
        }
        Some(texts)
    }
}

fn add(item: &Item, texts: &mut Vec<String>) {
    match item {
        Item::Text(text) => texts.push(text.clone()),
        Item::Bytes(bytes) => texts.extend(String::from_utf8(bytes.clone())),
        Item::Uint(number) => texts.push(number.to_string()),
        Item::Array(items) => items.iter().for_each(|item| add(item, texts)),
        Item::Map(fields) => fields.iter().for_each(|(_, item)| add(item, texts)),
        _ => {}
    }
}
