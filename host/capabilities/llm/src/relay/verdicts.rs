//! Applies the verdicts of rules and people to the calls in an answer, before the program sees them.
//!
//! The [judge](super::judge) decides which calls need a verdict.

use super::document::{MESSAGE, PARTS};
use super::{GuestFormat, at, items, set, take, with};
use crate::formats::text;
use manes_engine::content::json_text::restored;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

const OLDER_CALL: &str = "/choices/0/message/function_call";
/// The type of a call in Responses that has a text in the place of arguments.
const CUSTOM: &str = "custom_tool_call";

#[derive(Debug)]
pub(super) enum Verdict {
    /// The text that the model gets as the result.
    Refusal(String),
    Arguments(Json),
}

/// A call in an answer.
#[derive(Debug)]
pub(super) struct Call {
    pub(super) place: usize,
    pub(super) id: Option<String>,
    pub(super) name: String,
    pub(super) arguments: String,
}

/// Where a format has the items of an answer, and where such an item has the parts of a call.
pub(super) struct Layout {
    pub(super) items: &'static str,
    id: &'static str,
    name: &'static str,
    arguments: &'static str,
}

impl Layout {
    pub(super) fn of(format: GuestFormat, answer: &Json) -> Self {
        let [items, id, name, arguments] = match format {
            GuestFormat::Chat if at(answer, OLDER_CALL).is_object() => {
                [OLDER_CALL, "/id", "/name", "/arguments"]
            }
            GuestFormat::Chat => [
                "/choices/0/message/tool_calls",
                "/id",
                "/function/name",
                "/function/arguments",
            ],
            GuestFormat::Responses => ["/output", "/call_id", "/name", "/arguments"],
            GuestFormat::Messages => ["/content", "/id", "/name", "/input"],
            GuestFormat::Gemini => [
                PARTS,
                "/functionCall/id",
                "/functionCall/name",
                "/functionCall/args",
            ],
            GuestFormat::Converse => [
                "/output/message/content",
                "/toolUse/toolUseId",
                "/toolUse/name",
                "/toolUse/input",
            ],
        };
        Self {
            items,
            id,
            name,
            arguments,
        }
    }

    /// The other items with a name show the work of the provider's own tools.
    pub(super) fn is_call(&self, item: &Json) -> bool {
        let kinds = ["", "function", "function_call", "tool_use", CUSTOM];
        at(item, self.name).is_string() && kinds.contains(&text(item, "/type"))
    }

    pub(super) fn calls(&self, answer: &Json) -> Vec<Call> {
        let all = items(at(answer, self.items)).iter().enumerate();
        let calls = all.filter(|(_, item)| self.is_call(item));
        Vec::from_iter(calls.map(|(place, call)| self.describe(place, call)))
    }

    fn describe(&self, place: usize, call: &Json) -> Call {
        let arguments = match at(call, self.arguments) {
            _ if text(call, "/type") == CUSTOM => exact(&json!({ "input": at(call, "/input") })),
            Json::String(written) if !written.trim().is_empty() => written.clone(),
            Json::String(_) | Json::Null => "{}".to_owned(),
            given => exact(given),
        };
        Call {
            place,
            id: at(call, self.id).as_str().map(str::to_owned),
            name: text(call, self.name).to_owned(),
            arguments,
        }
    }

    /// Changes and removes calls. Returns the messages that tell the model about the refused ones.
    pub(super) fn apply(
        &self,
        format: GuestFormat,
        answer: &mut Json,
        verdicts: &BTreeMap<usize, Verdict>,
    ) -> Vec<Json> {
        let all = match answer.pointer_mut(self.items) {
            Some(Json::Array(all)) => all.as_mut_slice(),
            one => one.map(std::slice::from_mut).unwrap_or_default(),
        };
        let mut reasons = BTreeMap::new();
        for (place, call) in all.iter_mut().enumerate() {
            match verdicts.get(&place).filter(|_| self.is_call(call)) {
                Some(Verdict::Refusal(reason)) => reasons.extend([(place, reason.as_str())]),
                Some(Verdict::Arguments(arguments)) => self.change(call, arguments),
                None => {}
            }
        }
        if reasons.is_empty() {
            return Vec::new();
        }
        let withheld = self.select(answer, |place| reasons.contains_key(&place));
        *answer = self.select(answer, |place| !reasons.contains_key(&place));
        self.messages(format, &withheld, &reasons)
    }

    fn change(&self, call: &mut Json, arguments: &Json) {
        if text(call, "/type") == CUSTOM {
            return set(call, "/input", at(arguments, "/input").clone());
        }
        let arguments = match at(call, self.arguments) {
            Json::String(_) => exact(arguments).into(),
            _ => arguments.clone(),
        };
        set(call, self.arguments, arguments);
    }

    /// A copy of the answer with only some of its calls.
    fn select(&self, answer: &Json, is_kept: impl Fn(usize) -> bool) -> Json {
        let all = items(at(answer, self.items));
        let kept = all
            .iter()
            .enumerate()
            .filter(|(place, item)| !self.is_call(item) || is_kept(*place));
        let mut kept: Vec<Json> = kept.map(|(_, item)| item.clone()).collect();
        // Gemini signs only the first call of an answer, and demands that signature back.
        let first = all.iter().find(|item| self.is_call(item));
        if let Some((first, heir)) = first.zip(kept.iter_mut().find(|item| self.is_call(item))) {
            for path in ["/thoughtSignature", "/extra_content"] {
                if let (Some(signature), None) = (first.pointer(path), heir.pointer(path)) {
                    set(heir, path, signature.clone());
                }
            }
        }
        let mut copy = answer.clone();
        if at(answer, self.items).is_array() {
            set(&mut copy, self.items, kept.into());
        }
        copy
    }

    /// The messages of a conversation for an answer with only refused calls: that answer, and the reasons as its results.
    fn messages(
        &self,
        format: GuestFormat,
        answer: &Json,
        reasons: &BTreeMap<usize, &str>,
    ) -> Vec<Json> {
        let content = at(answer, self.items);
        let calls = items(content).iter().filter(|item| self.is_call(item));
        let results = calls.clone().zip(reasons.values());
        let results = results.map(|(call, reason)| self.result(format, call, reason));
        let turns = |role: &str, field: &str| {
            vec![
                json!({ "role": role, field: content }),
                json!({ "role": "user", field: results.clone().collect::<Json>() }),
            ]
        };
        match format {
            GuestFormat::Chat => {
                // Some servers refuse these fields of their own answers.
                let mut message = at(answer, MESSAGE).clone();
                for path in ["/annotations", "/refusal"] {
                    take(&mut message, path);
                }
                std::iter::once(message).chain(results).collect()
            }
            GuestFormat::Responses => {
                // An item with an id would need the reasoning before it.
                let calls = calls.cloned().map(|mut call| {
                    take(&mut call, "/id");
                    call
                });
                calls.chain(results).collect()
            }
            GuestFormat::Messages | GuestFormat::Converse => turns("assistant", "content"),
            GuestFormat::Gemini => turns("model", "parts"),
        }
    }

    fn result(&self, format: GuestFormat, call: &Json, reason: &str) -> Json {
        let (id, name) = (at(call, self.id), at(call, self.name));
        match format {
            GuestFormat::Chat if self.items == OLDER_CALL => {
                json!({ "role": "function", "name": name, "content": reason })
            }
            GuestFormat::Chat => json!({ "role": "tool", "tool_call_id": id, "content": reason }),
            GuestFormat::Responses => {
                let kind = format!("{}_output", text(call, "/type"));
                json!({ "type": kind, "call_id": id, "output": reason })
            }
            GuestFormat::Messages => {
                json!({ "type": "tool_result", "tool_use_id": id, "content": reason })
            }
            GuestFormat::Converse => {
                json!({ "toolResult": { "toolUseId": id, "content": [{ "text": reason }] } })
            }
            GuestFormat::Gemini => {
                let mut response = with(
                    at(call, "/functionCall"),
                    json!({ "response": { "error": reason } }),
                );
                take(&mut response, "/args");
                json!({ "functionResponse": response })
            }
        }
    }
}

pub(super) fn exact(json: &Json) -> String {
    restored(&json.to_string()).into_owned()
}
