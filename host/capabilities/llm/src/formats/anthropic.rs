//! Anthropic's Messages API.

use super::{WireRequest, append, count, list, present, text};
use crate::calls::CallPiece;
use crate::error::EndpointError;
use crate::legacy;
use crate::prompt::{Entry, Part, Prompt, SentResult, SentTurn, StatePart};
use crate::received::Received;
use crate::types::{Attachment, Usage};
use serde_json::{Value as Json, json};
use std::collections::{HashMap, HashSet};
use std::iter::repeat;

/// The smallest budget for thinking that Claude accepts.
const THINKING_TOKENS_LEAST: u32 = 1024;
/// Bedrock accepts ids of 64 characters. The rest is for a number that makes an id unique.
const ID_CHARS_MAX: usize = 56;

pub(super) fn request(prompt: &Prompt) -> WireRequest {
    let mut ids = CallIds::default();
    let mut messages: Vec<(&str, Vec<Json>)> = Vec::new();
    for entry in &prompt.entries {
        messages.push(match entry {
            Entry::System(_) => continue,
            Entry::User(parts) => ("user", parts.iter().map(part).collect()),
            Entry::Assistant(turn) => ("assistant", assistant(turn, prompt, &mut ids)),
            Entry::Results(results) => (
                "user",
                results.iter().map(|each| result(each, &ids)).collect(),
            ),
        });
    }
    let mut system = prompt
        .instructions()
        .map(|text| json!({ "type": "text", "text": text }));
    if prompt.dialect.takes_hints {
        let is_question = |(role, blocks): &(&str, Vec<Json>)| {
            *role == "user"
                && blocks
                    .iter()
                    .all(|block| text(block, "/type") != "tool_result")
        };
        let places = super::cached_messages(prompt, messages.iter().map(is_question));
        let marked = messages
            .iter_mut()
            .enumerate()
            .filter(|(place, _)| places.contains(place));
        let last = marked.filter_map(|(_, (_, blocks))| blocks.last_mut());
        for block in system
            .iter_mut()
            .chain(last)
            .filter_map(Json::as_object_mut)
        {
            block.insert("cache_control".to_owned(), json!({ "type": "ephemeral" }));
        }
    }
    let messages = messages
        .iter()
        .map(|(role, blocks)| json!({ "role": role, "content": blocks }));
    let tools = prompt.tools.iter().map(|tool| {
        json!({ "name": tool.name, "description": tool.description, "input_schema": tool.parameters })
    });
    let (effort, thinking) = reasoning(prompt);
    let format = prompt
        .schema
        .as_ref()
        .map(|schema| json!({ "type": "json_schema", "schema": schema }));
    let output = present(json!({ "effort": effort, "format": format }));
    let body = json!({
        "model": prompt.model,
        "system": system.map(|block| [block]),
        "messages": messages.collect::<Json>(),
        "tools": tools.collect::<Json>(),
        "output_config": (output != json!({})).then_some(output),
        "thinking": thinking,
        "max_tokens": prompt.limit.tokens,
        "temperature": prompt.temperature,
        "stream": true,
    });
    let path = if prompt.dialect.lacks_version {
        "v1/messages"
    } else {
        "messages"
    };
    WireRequest {
        credential: ("x-api-key", ""),
        header: Some(("anthropic-version", "2023-06-01")),
        read_text: super::text_piece::of_anthropic,
        ..WireRequest::new(path, body, read)
    }
}

/// The effort, and the field `thinking`.
pub(super) fn reasoning(prompt: &Prompt) -> (Option<&str>, Option<Json>) {
    match prompt.effort.as_deref() {
        Some("none") if prompt.dialect.thinks_by_budget => (None, None),
        Some(effort) if prompt.dialect.thinks_by_budget => {
            let wanted = match effort {
                "minimal" | "low" => THINKING_TOKENS_LEAST,
                "medium" => 8000,
                _ => 24_000,
            };
            // The limit of the answer includes the thinking.
            let limit = prompt.limit.tokens;
            let tokens = if wanted < limit {
                wanted
            } else {
                THINKING_TOKENS_LEAST.max(limit / 2)
            };
            (
                None,
                Some(json!({ "type": "enabled", "budget_tokens": tokens })),
            )
        }
        Some("none") if !prompt.dialect.always_thinks => {
            (None, Some(json!({ "type": "disabled" })))
        }
        Some("none" | "minimal") => (Some("low"), None),
        effort => (effort, None),
    }
}

/// Anthropic demands plain ids that are unique in the conversation. Turns of another model may have other ones.
#[derive(Default)]
pub(super) struct CallIds {
    taken: HashSet<String>,
    latest: HashMap<String, String>,
    /// Further characters that the server accepts.
    signs: &'static str,
}

impl CallIds {
    pub(super) fn keeping(signs: &'static str) -> Self {
        Self {
            signs,
            ..Self::default()
        }
    }

    /// The id under which the latest call with this id was sent.
    pub(super) fn sent<'a>(&'a self, id: &'a str) -> &'a str {
        self.latest.get(id).map_or(id, String::as_str)
    }

    fn add(&mut self, id: &str) -> String {
        let mut plain = id.replace(
            |c: char| !c.is_ascii_alphanumeric() && c != '-' && !self.signs.contains(c),
            "_",
        );
        plain.truncate(ID_CHARS_MAX);
        while plain.is_empty() || !self.taken.insert(plain.clone()) {
            plain = format!("{plain}_{}", self.taken.len());
        }
        self.latest.insert(id.to_owned(), plain.clone());
        plain
    }
}

pub(super) fn part(part: &Part) -> Json {
    match part {
        Part::Text(text) => json!({ "type": "text", "text": text }),
        Part::File(attachment) => file(attachment),
    }
}

fn file(file: &Attachment) -> Json {
    let source = json!({ "type": "base64", "media_type": file.media_type, "data": file.data });
    json!({ "type": if file.is_picture() { "image" } else { "document" }, "source": source })
}

/// The blocks of a turn in the order in which the model has written them.
pub(super) fn assistant(turn: &SentTurn, prompt: &Prompt, ids: &mut CallIds) -> Vec<Json> {
    let blocks = turn.state.blocks(&["thinking", "redacted_thinking"]);
    let thinking = legacy::thinking(&turn.state).chain(blocks);
    let places = turn.state.places.iter().copied().chain(repeat((0, 0)));
    let thinking = thinking
        .zip(places)
        .filter(|_| prompt.dialect.takes_thinking);
    let end = (None, (turn.text.len(), turn.calls.len()));
    let (mut blocks, mut bytes_sent, mut calls_sent) = (Vec::new(), 0, 0);
    for (block, (bytes, calls)) in thinking
        .map(|(block, place)| (Some(block), place))
        .chain([end])
    {
        // The guest may have changed the text.
        if let Some(text) = turn
            .text
            .get(bytes_sent..bytes)
            .filter(|text| !text.trim().is_empty())
        {
            blocks.push(json!({ "type": "text", "text": text }));
            bytes_sent = bytes;
        }
        for call in turn.calls.iter().take(calls).skip(calls_sent) {
            blocks.push(json!({ "type": "tool_use", "id": ids.add(&call.id), "name": call.name, "input": call.object() }));
            calls_sent += 1;
        }
        blocks.extend(block);
    }
    // A turn that was cut off has lost its calls, and must not end with their thinking.
    while blocks
        .pop_if(|block| text(block, "/type").ends_with("thinking"))
        .is_some()
    {}
    blocks
}

fn result(result: &SentResult, ids: &CallIds) -> Json {
    let content = match result.pictures.as_slice() {
        [] => json!(result.text),
        pictures => {
            let text = json!({ "type": "text", "text": result.text });
            std::iter::once(text)
                .chain(pictures.iter().map(file))
                .collect()
        }
    };
    let id = ids.sent(&result.id);
    json!({ "type": "tool_result", "tool_use_id": id, "content": content })
}

#[expect(clippy::unnecessary_wraps, reason = "all readers have one type")]
pub(super) fn read(answer: &mut Received, event: &Json) -> Result<(), EndpointError> {
    let index = event.get("index").and_then(Json::as_i64);
    match (
        text(event, "/type"),
        text(event, "/content_block/type"),
        text(event, "/delta/type"),
    ) {
        ("message_start", ..) => read_usage(answer, event.pointer("/message/usage")),
        ("message_delta", ..) => {
            read_usage(answer, event.get("usage"));
            answer.end(text(event, "/delta/stop_reason"));
        }
        ("message_stop", ..) => answer.is_over = true,
        (_, "text", _) => answer.text += text(event, "/content_block/text"),
        (_, "thinking" | "redacted_thinking", _) => {
            answer
                .places
                .push((answer.text.len(), answer.calls.count()));
            answer
                .state
                .extend(event.get("content_block").cloned().map(StatePart::Other));
        }
        (_, "tool_use", _) => {
            let piece = CallPiece {
                index,
                id: text(event, "/content_block/id"),
                name: text(event, "/content_block/name"),
                ..CallPiece::default()
            };
            let input = event.pointer("/content_block/input");
            answer.add_call(piece, input.filter(|input| **input != json!({})));
        }
        (_, _, "text_delta") => answer.text += text(event, "/delta/text"),
        (_, _, "input_json_delta") => answer.calls.add(CallPiece {
            index,
            arguments: text(event, "/delta/partial_json"),
            ..CallPiece::default()
        }),
        (_, _, kind @ ("thinking_delta" | "signature_delta")) => {
            let field = kind.trim_end_matches("_delta");
            let more = text(event, &format!("/delta/{field}"));
            answer.thought_bytes += more.len();
            if let Some(StatePart::Other(block)) = answer.state.last_mut() {
                append(block, field, more);
            }
        }
        _ => {}
    }
    Ok(())
}

/// The numbers are sums so far, and an event may leave some of them out.
fn read_usage(answer: &mut Received, usage: Option<&Json>) {
    let (usage, known) = (usage.unwrap_or(&Json::Null), answer.usage);
    // The sums lack the requests with which the provider has summarised the conversation.
    let count = |usage: &Json, path| {
        let summaries = list(usage, "/iterations")
            .iter()
            .filter(|step| text(step, "/type") == "compaction");
        summaries
            .chain([usage])
            .map(|usage| count(usage, path))
            .fold(0, u64::saturating_add)
    };
    let cached = count(usage, "/cache_read_input_tokens").max(known.cached);
    let cache_write = count(usage, "/cache_creation_input_tokens").max(known.cache_write);
    let input = count(usage, "/input_tokens")
        .saturating_add(cached)
        .saturating_add(cache_write);
    answer.usage = Usage {
        input: input.max(known.input),
        cached,
        cache_write,
        long_cache_write: count(usage, "/cache_creation/ephemeral_1h_input_tokens")
            .max(known.long_cache_write),
        output: count(usage, "/output_tokens").max(known.output),
        cost: None,
    };
}
