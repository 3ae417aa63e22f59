//! Writes a growing document as the server-sent events of its format. All text that is new becomes one event.
//!
//! Calls of tools wait until the answer is whole. Otherwise a program could act on an answer that then breaks off.

use super::document::{CHAT_TEXTS, MESSAGE, PARTS};
use super::{GuestFormat, at, set, take, with};
use crate::formats::{list, present, text};
use manes_engine::content::json_text::restored;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

/// The events of one answer.
#[derive(Debug, Default, Clone, Serialize, Deserialize)]
pub(super) struct Events {
    /// All events so far.
    #[serde(skip)]
    pub(super) written: String,
    /// True if they have some text of the answer.
    pub(super) have_text: bool,
    /// True if a text of the document no longer begins with what the events have said.
    pub(super) are_outdated: bool,
    count: usize,
    /// The numbers of the blocks or items whose events have begun, and have ended.
    begun: usize,
    ended: usize,
    /// The written part of each text, by its block and its field.
    texts: BTreeMap<String, String>,
}

impl Events {
    /// Writes what is new in the document. `wants_usage` matters only in Chat Completions.
    pub(super) fn add(
        &mut self,
        format: GuestFormat,
        document: &Json,
        is_whole: bool,
        wants_usage: bool,
    ) {
        match format {
            GuestFormat::Chat => self.chat(document, is_whole, wants_usage),
            GuestFormat::Responses => self.response(document, is_whole),
            GuestFormat::Messages => self.message(document, is_whole),
            GuestFormat::Gemini => self.gemini(document, is_whole),
            GuestFormat::Converse => self.converse(document, is_whole),
        }
    }

    fn data(&mut self, data: &Json) {
        self.count += 1;
        self.written
            .extend(["data: ", &restored(&data.to_string()), "\n\n"]);
    }

    fn event(&mut self, kind: &str, fields: Json) {
        self.written.extend(["event: ", kind, "\n"]);
        self.data(&with(&json!({ "type": kind }), fields));
    }

    /// The part of a text in the open block that no event has yet.
    fn new_text<'a>(&mut self, object: &'a Json, field: &str) -> Option<&'a str> {
        let known = self
            .texts
            .entry(format!("{}/{field}", self.ended))
            .or_default();
        let whole = object.get(field).and_then(Json::as_str).unwrap_or_default();
        let new = whole.strip_prefix(known.as_str());
        self.are_outdated |= new.is_none();
        let new = new.filter(|new| !new.is_empty())?;
        known.push_str(new);
        self.have_text = true;
        Some(new)
    }

    /// Notes that the events of the open block begin. False if they have begun before.
    const fn begin(&mut self) -> bool {
        std::mem::replace(&mut self.begun, self.ended + 1) == self.ended
    }

    fn chat(&mut self, document: &Json, is_whole: bool, wants_usage: bool) {
        let mut head = with(
            document,
            json!({ "object": "chat.completion.chunk", "choices": [] }),
        );
        let usage = take(&mut head, "/usage");
        let chunk = |choice: Json| {
            with(
                &head,
                json!({ "choices": [with(&json!({ "index": 0, "finish_reason": null }), choice)] }),
            )
        };
        for field in CHAT_TEXTS {
            if let Some(new) = self.new_text(at(document, MESSAGE), field) {
                let delta = json!({ "role": self.begin().then_some("assistant"), field: new });
                self.data(&chunk(json!({ "delta": present(delta) })));
            }
        }
        if !is_whole {
            return;
        }
        let mut choice = at(document, "/choices/0").clone();
        let message = take(&mut choice, "/message");
        let texts = CHAT_TEXTS
            .map(|field| (field, Json::Null))
            .into_iter()
            .collect();
        let rest = json!({ "role": self.begin().then_some("assistant"), "tool_calls": null });
        let rest = present(with(&with(&message, texts), rest));
        let calls = list(&message, "/tool_calls").iter().enumerate();
        let calls = calls
            .map(|(index, call)| json!({ "tool_calls": [with(call, json!({ "index": index }))] }));
        for delta in (rest != json!({})).then_some(rest).into_iter().chain(calls) {
            self.data(&chunk(json!({ "delta": delta })));
        }
        self.data(&chunk(with(&choice, json!({ "delta": {} }))));
        if wants_usage {
            self.data(&with(&head, json!({ "usage": usage })));
        }
        self.written += "data: [DONE]\n\n";
    }

    fn message(&mut self, document: &Json, is_whole: bool) {
        if self.count == 0 {
            let usage = with(at(document, "/usage"), json!({ "output_tokens": 0 }));
            let empty = json!({ "content": [], "stop_reason": null, "stop_sequence": null, "usage": usage });
            self.event("message_start", json!({ "message": with(document, empty) }));
        }
        let blocks = list(document, "/content");
        while let Some(block) = blocks.get(self.ended) {
            let (index, kind) = (self.ended, text(block, "/type"));
            let grows = !is_whole && index + 1 == blocks.len();
            let field = ["text", "thinking"]
                .into_iter()
                .find(|field| *field == kind);
            if (!is_whole && kind == "tool_use") || (grows && field.is_none()) {
                return;
            }
            let input = block
                .get("input")
                .map(|input| restored(&input.to_string()).into_owned());
            if self.begin() {
                let empty = match kind {
                    "text" => json!({ "type": kind, "text": "" }),
                    "thinking" => json!({ "type": kind, "thinking": "", "signature": "" }),
                    _ if input.is_some() => with(block, json!({ "input": {} })),
                    _ => block.clone(),
                };
                self.event(
                    "content_block_start",
                    json!({ "index": index, "content_block": empty }),
                );
            }
            let mut deltas = Vec::from_iter(
                field.and_then(|field| Some((field, field, json!(self.new_text(block, field)?)))),
            );
            if !grows {
                deltas.extend(
                    list(block, "/citations")
                        .iter()
                        .map(|citation| ("citations", "citation", citation.clone())),
                );
                deltas.extend(
                    block
                        .get("signature")
                        .map(|signature| ("signature", "signature", signature.clone())),
                );
                deltas.extend(input.map(|input| ("input_json", "partial_json", json!(input))));
            }
            for (kind, field, value) in deltas {
                self.event("content_block_delta", json!({ "index": index, "delta": { "type": format!("{kind}_delta"), field: value } }));
            }
            if grows {
                return;
            }
            self.event("content_block_stop", json!({ "index": index }));
            self.ended += 1;
        }
        if is_whole {
            let fields = |names: &[&str]| -> Json {
                names
                    .iter()
                    .filter_map(|name| Some((*name, document.get(name)?.clone())))
                    .collect()
            };
            let delta = fields(&["stop_reason", "stop_sequence", "stop_details", "container"]);
            self.event(
                "message_delta",
                with(
                    &fields(&["usage", "context_management"]),
                    json!({ "delta": delta }),
                ),
            );
            self.event("message_stop", json!({}));
        }
    }

    fn gemini(&mut self, document: &Json, is_whole: bool) {
        let parts = list(document, PARTS);
        let mut new = Vec::new();
        while let Some(part) = parts.get(self.ended) {
            let grows = !is_whole && self.ended + 1 == parts.len();
            let Some(mut words) = part.get("text").and_then(Json::as_str).map(str::chars) else {
                if !is_whole {
                    break;
                }
                new.push(part.clone());
                self.ended += 1;
                continue;
            };
            if grows {
                // The last chunk must not be empty, or Google's SDKs leave the whole turn out of a chat's history.
                words.next_back();
                let known = json!({ "text": words.as_str() });
                let more = self.new_text(&known, "text");
                new.extend(
                    more.map(|more| {
                        present(json!({ "text": more, "thought": part.get("thought") }))
                    }),
                );
                break;
            }
            let more = self.new_text(part, "text").unwrap_or_default();
            new.push(with(part, json!({ "text": more })));
            self.ended += 1;
        }
        let mut chunk = document.clone();
        if !is_whole {
            if new.is_empty() {
                return;
            }
            chunk = with(
                document,
                json!({ "candidates": [{ "index": 0, "content": { "role": "model" } }] }),
            );
            take(&mut chunk, "/usageMetadata");
        }
        if !new.is_empty() {
            set(&mut chunk, PARTS, new.into());
        }
        self.data(&chunk);
    }

    /// Bedrock's events are binary. The SDK of the guest puts each of these into such a frame.
    fn converse_event(&mut self, kind: &str, data: &Json) {
        self.written.extend(["event: ", kind, "\n"]);
        self.data(data);
    }

    fn converse(&mut self, document: &Json, is_whole: bool) {
        if self.count == 0 {
            self.converse_event("messageStart", &json!({ "role": "assistant" }));
        }
        let blocks = list(document, "/output/message/content");
        while let Some(block) = blocks.get(self.ended) {
            let (index, grows) = (self.ended, !is_whole && self.ended + 1 == blocks.len());
            let reasoning = at(block, "/reasoningContent");
            let mut deltas = Vec::new();
            if let Some(call) = block.get("toolUse") {
                if !is_whole {
                    return;
                }
                let mut call = call.clone();
                let input = restored(&take(&mut call, "/input").to_string()).into_owned();
                self.converse_event(
                    "contentBlockStart",
                    &json!({ "contentBlockIndex": index, "start": { "toolUse": call } }),
                );
                deltas.push(json!({ "toolUse": { "input": input } }));
            } else if let Some(thought) = reasoning.get("reasoningText") {
                deltas.extend(
                    self.new_text(thought, "text")
                        .map(|new| json!({ "reasoningContent": { "text": new } })),
                );
                deltas.extend((!grows).then(
                    || json!({ "reasoningContent": { "signature": at(thought, "/signature") } }),
                ));
            } else if reasoning.is_null() {
                deltas.extend(
                    self.new_text(block, "text")
                        .map(|new| json!({ "text": new })),
                );
            } else {
                deltas.extend((!grows).then(|| block.clone()));
            }
            for delta in deltas {
                self.converse_event(
                    "contentBlockDelta",
                    &json!({ "contentBlockIndex": index, "delta": delta }),
                );
            }
            if grows {
                return;
            }
            self.converse_event("contentBlockStop", &json!({ "contentBlockIndex": index }));
            self.ended += 1;
        }
        if is_whole {
            self.converse_event(
                "messageStop",
                &json!({ "stopReason": at(document, "/stopReason") }),
            );
            self.converse_event(
                "metadata",
                &json!({ "usage": at(document, "/usage"), "metrics": at(document, "/metrics") }),
            );
        }
    }

    fn response_event(&mut self, kind: &str, place: &Json, fields: Json) {
        let place = with(place, json!({ "sequence_number": self.count }));
        self.event(&format!("response.{kind}"), with(&place, fields));
    }

    fn response(&mut self, document: &Json, is_whole: bool) {
        if self.count == 0 {
            let empty = with(
                document,
                json!({ "status": "in_progress", "output": [], "usage": null, "incomplete_details": null }),
            );
            self.response_event("created", &Json::Null, json!({ "response": empty }));
        }
        let items = list(document, "/output");
        while let Some(item) = items.get(self.ended) {
            let grows = !is_whole && self.ended + 1 == items.len();
            let has_text = text(item, "/content/0/type") == "output_text";
            if (!is_whole && item.get("call_id").is_some()) || (grows && !has_text) {
                return;
            }
            self.item(item, grows);
            if grows {
                return;
            }
            self.ended += 1;
        }
        if is_whole {
            let end = if text(document, "/status") == "incomplete" {
                "incomplete"
            } else {
                "completed"
            };
            self.response_event(end, &Json::Null, json!({ "response": document }));
        }
    }

    /// Writes an item of a response. While it grows, that is only the text of its first part.
    fn item(&mut self, item: &Json, grows: bool) {
        let index = json!({ "output_index": self.ended });
        let place = with(&index, json!({ "item_id": item.get("id") }));
        let (kind, is_new) = (text(item, "/type"), self.begin());
        if is_new {
            let empty = match kind {
                "message" => json!({ "status": "in_progress", "content": [] }),
                "function_call" => json!({ "status": "in_progress", "arguments": "" }),
                "reasoning" => json!({ "summary": [] }),
                _ => json!({}),
            };
            self.response_event(
                "output_item.added",
                &index,
                json!({ "item": with(item, empty) }),
            );
        }
        for (number, part) in list(item, "/content")
            .iter()
            .enumerate()
            .filter(|_| kind == "message")
        {
            let place = with(&place, json!({ "content_index": number }));
            let (kind, field) = if text(part, "/type") == "refusal" {
                ("refusal", "refusal")
            } else {
                ("output_text", "text")
            };
            if is_new || number > 0 {
                self.texts.clear();
                self.response_event(
                    "content_part.added",
                    &place,
                    json!({ "part": { "type": kind, field: "", "annotations": [] } }),
                );
            }
            if let Some(new) = self.new_text(part, field) {
                self.response_event(
                    &format!("{kind}.delta"),
                    &place,
                    json!({ "delta": new, "logprobs": [] }),
                );
            }
            if grows {
                return;
            }
            for (number, annotation) in list(part, "/annotations").iter().enumerate() {
                self.response_event(
                    "output_text.annotation.added",
                    &place,
                    json!({ "annotation_index": number, "annotation": annotation }),
                );
            }
            self.response_event(
                &format!("{kind}.done"),
                &place,
                json!({ field: part.get(field), "logprobs": list(part, "/logprobs") }),
            );
            self.response_event("content_part.done", &place, json!({ "part": part }));
        }
        for (number, part) in list(item, "/summary").iter().enumerate() {
            let place = with(&place, json!({ "summary_index": number }));
            self.response_event(
                "reasoning_summary_part.added",
                &place,
                json!({ "part": with(part, json!({ "text": "" })) }),
            );
            self.response_event(
                "reasoning_summary_text.delta",
                &place,
                json!({ "delta": part.get("text") }),
            );
            self.response_event(
                "reasoning_summary_text.done",
                &place,
                json!({ "text": part.get("text") }),
            );
            self.response_event(
                "reasoning_summary_part.done",
                &place,
                json!({ "part": part }),
            );
        }
        if kind == "function_call" {
            let arguments = item.get("arguments");
            self.response_event(
                "function_call_arguments.delta",
                &place,
                json!({ "delta": arguments }),
            );
            self.response_event(
                "function_call_arguments.done",
                &place,
                json!({ "name": item.get("name"), "arguments": arguments }),
            );
        }
        self.response_event("output_item.done", &index, json!({ "item": item }));
    }
}
