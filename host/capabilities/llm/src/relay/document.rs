//! A whole answer in the format of the guest. It is put together from the events of a server that has this format, so it keeps
//! the fields that the host does not know. For any other server, it is written from the reply.
//!
//! The document for Converse is one of Messages, until the guest gets it.

use super::{GuestFormat, at, set, take, with};
use crate::formats::{append, chat_call, count, list, present, text};
use crate::prompt::TurnState;
use crate::types::{Reply, Stop, Usage};
use manes_engine::content::json_text::protected;
use serde_json::{Value as Json, json};

/// The texts of a message in Chat Completions that arrive in pieces.
pub(super) const CHAT_TEXTS: [&str; 4] = ["reasoning_content", "reasoning", "content", "refusal"];
pub(super) const MESSAGE: &str = "/choices/0/message";
/// The parts of an answer of Gemini.
pub(super) const PARTS: &str = "/candidates/0/content/parts";

/// What tells an answer from all others. Libraries replace a message if another one has its id.
#[derive(Debug)]
pub(super) struct Identity {
    pub(super) id: String,
    /// Seconds since 1970.
    pub(super) time: u64,
}

/// The document of a reply.
pub(super) fn of_reply(
    format: GuestFormat,
    Identity { id, time }: &Identity,
    reply: &Reply,
) -> Json {
    let Reply {
        turn,
        stop,
        model,
        usage,
    } = reply;
    let model = model.split_once('/').map_or(&**model, |(_, name)| name);
    let words = Some(&turn.text).filter(|words| !words.is_empty());
    let Usage {
        input,
        cached,
        cache_write,
        output,
        ..
    } = *usage;
    let total = input.saturating_add(output);
    let (finish, incomplete, stop_reason) = match stop {
        Stop::Done => ("stop", None, "end_turn"),
        Stop::Calls => ("tool_calls", None, "tool_use"),
        Stop::Length => ("length", Some("max_output_tokens"), "max_tokens"),
        Stop::Filtered => ("content_filter", Some("content_filter"), "refusal"),
    };
    match format {
        GuestFormat::Chat => {
            let calls: Json = turn
                .calls
                .iter()
                .map(|call| chat_call(call, None))
                .collect();
            let message = with(
                &json!({ "role": "assistant", "content": words }),
                present(json!({ "tool_calls": calls })),
            );
            json!({
                "id": format!("chatcmpl-{id}"), "object": "chat.completion", "created": time, "model": model,
                "choices": [{ "index": 0, "message": message, "finish_reason": finish }],
                "usage": {
                    "prompt_tokens": input, "completion_tokens": output, "total_tokens": total,
                    "prompt_tokens_details": { "cached_tokens": cached },
                },
            })
        }
        GuestFormat::Responses => {
            let status = incomplete.map_or("completed", |_| "incomplete");
            let message = words.map(|words| {
                json!({ "type": "message", "id": format!("msg_{id}"), "role": "assistant", "status": status, "content": [output_text(words)] })
            });
            let calls = turn.calls.iter().enumerate().map(|(place, call)| {
                json!({
                    "type": "function_call", "id": format!("fc_{id}{place}"), "status": status,
                    "call_id": call.id, "name": call.name, "arguments": call.arguments,
                })
            });
            json!({
                "id": format!("resp_{id}"), "object": "response", "created_at": time, "model": model, "status": status,
                "error": null, "incomplete_details": incomplete.map(|reason| json!({ "reason": reason })),
                "output": message.into_iter().chain(calls).collect::<Json>(),
                "parallel_tool_calls": true, "tool_choice": "auto", "tools": [],
                "usage": {
                    "input_tokens": input, "output_tokens": output, "total_tokens": total,
                    "input_tokens_details": { "cached_tokens": cached, "cache_write_tokens": cache_write },
                    "output_tokens_details": { "reasoning_tokens": 0 },
                },
            })
        }
        GuestFormat::Gemini => {
            let calls = turn.calls.iter().map(|call| json!({ "functionCall": { "id": call.id, "name": call.name, "args": input_of(&call.arguments) } }));
            let parts: Json = words
                .map(|words| json!({ "text": words }))
                .into_iter()
                .chain(calls)
                .collect();
            let reason = match stop {
                Stop::Done | Stop::Calls => "STOP",
                Stop::Length => "MAX_TOKENS",
                Stop::Filtered => "SAFETY",
            };
            json!({
                "candidates": [{ "index": 0, "content": { "role": "model", "parts": parts }, "finishReason": reason }],
                "usageMetadata": {
                    "promptTokenCount": input, "candidatesTokenCount": output, "totalTokenCount": total, "cachedContentTokenCount": cached,
                },
                "modelVersion": model, "responseId": id,
            })
        }
        GuestFormat::Messages | GuestFormat::Converse => {
            let calls = turn.calls.iter().map(|call| json!({ "type": "tool_use", "id": call.id, "name": call.name, "input": input_of(&call.arguments) }));
            let words = words.map(|words| json!({ "type": "text", "text": words }));
            json!({
                "id": format!("msg_{id}"), "type": "message", "role": "assistant", "model": model,
                "content": words.into_iter().chain(calls).collect::<Json>(),
                "stop_reason": stop_reason, "stop_sequence": null,
                "usage": {
                    "input_tokens": input.saturating_sub(cached).saturating_sub(cache_write), "output_tokens": output,
                    "cache_read_input_tokens": cached, "cache_creation_input_tokens": cache_write,
                },
            })
        }
    }
}

fn output_text(words: &str) -> Json {
    json!({ "type": "output_text", "text": words, "annotations": [] })
}

fn input_of(arguments: &str) -> Json {
    serde_json::from_str(&protected(arguments)).unwrap_or_else(|_| json!({}))
}

/// Adds an event of the server to a document that began as that of an empty reply.
pub(super) fn add_event(format: GuestFormat, document: &mut Json, event: &Json) {
    match format {
        GuestFormat::Chat => add_chunk(document, event),
        GuestFormat::Responses => add_response_event(document, event),
        GuestFormat::Messages | GuestFormat::Converse => add_message_event(document, event),
        GuestFormat::Gemini => add_gemini_chunk(document, event),
    }
}

/// Completes such a document with what the host's own reader has found. That reader knows how sloppy servers split calls.
pub(super) fn finish(format: GuestFormat, identity: &Identity, document: &mut Json, reply: &Reply) {
    let own = of_reply(format, identity, reply);
    let mut paths = Vec::new();
    for (usage, total) in [
        ("/usage", "/total_tokens"),
        ("/usageMetadata", "/totalTokenCount"),
    ] {
        if count(at(document, usage), total) == 0 && at(&own, usage).pointer(total).is_some() {
            paths.push(usage);
        }
    }
    // Gemini has no candidate for a prompt that it has blocked.
    if !text(document, "/promptFeedback/blockReason").is_empty() {
        take(document, "/candidates");
    }
    if format == GuestFormat::Responses && list(document, "/output").is_empty() {
        paths.push("/output");
    }
    if format == GuestFormat::Chat {
        // A refusal is in the message, and keeps the reason of its provider.
        paths.extend(
            text(at(document, MESSAGE), "/refusal")
                .is_empty()
                .then_some("/choices/0/finish_reason"),
        );
        let state: TurnState = serde_json::from_str(&reply.turn.state).unwrap_or_default();
        let calls: Json = reply
            .turn
            .calls
            .iter()
            .map(|call| chat_call(call, state.signature_of(call)))
            .collect();
        let details: Json = state.blocks(&["reasoning."]).collect();
        update(
            document,
            MESSAGE,
            &json!({ "tool_calls": calls, "reasoning_details": details }),
            &[],
        );
    }
    for path in paths {
        set(document, path, at(&own, path).clone());
    }
}

/// Writes the call in an answer to a request with `functions`, the older form of tools.
pub(super) fn use_function_call(document: &mut Json) {
    if let Some(call) = take(document, "/choices/0/message/tool_calls").pointer("/0/function") {
        set(document, "/choices/0/message/function_call", call.clone());
        set(document, "/choices/0/finish_reason", json!("function_call"));
    }
}

/// Copies the fields that have a value into the object at `path`.
fn update(document: &mut Json, path: &str, from: &Json, except: &[&str]) {
    let has_value = |value: &Json| {
        !value.is_null() && value != "" && value.as_array().is_none_or(|items| !items.is_empty())
    };
    let fields = from.as_object().into_iter().flatten();
    let fields =
        fields.filter(|(name, value)| has_value(value) && !except.contains(&name.as_str()));
    if let Some(Json::Object(known)) = document.pointer_mut(path) {
        for (name, value) in fields {
            if known.get(name) != Some(value) {
                known.insert(name.clone(), value.clone());
            }
        }
    }
}

/// Appends to the list at `path`.
fn push(json: &mut Json, path: &str, item: &Json) {
    match json.pointer_mut(path) {
        Some(Json::Array(items)) => items.push(item.clone()),
        _ => set(json, path, json!([item])),
    }
}

fn add_chunk(document: &mut Json, chunk: &Json) {
    update(document, "", chunk, &["object", "choices", "obfuscation"]);
    let Some(choice) = list(chunk, "/choices")
        .iter()
        .find(|choice| count(choice, "/index") == 0)
    else {
        return;
    };
    update(
        document,
        "/choices/0",
        choice,
        &["delta", "message", "logprobs"],
    );
    for entry in list(choice, "/logprobs/content") {
        push(document, "/choices/0/logprobs/content", entry);
    }
    let Some(message) = document.pointer_mut(MESSAGE) else {
        return;
    };
    // A server that cannot stream sends the whole message.
    let whole = choice
        .get("message")
        .filter(|_| text(message, "/content").is_empty());
    for (name, value) in whole
        .and_then(Json::as_object)
        .or_else(|| at(choice, "/delta").as_object())
        .into_iter()
        .flatten()
    {
        match (name.as_str(), value) {
            ("role" | "tool_calls" | "function_call" | "reasoning_details", _)
            | (_, Json::Null) => {}
            (name, Json::String(more)) if CHAT_TEXTS.contains(&name) => append(message, name, more),
            ("content", Json::Array(parts)) => parts
                .iter()
                .for_each(|part| append(message, name, text(part, "/text"))),
            ("annotations", Json::Array(items)) => items
                .iter()
                .for_each(|item| push(message, "/annotations", item)),
            _ => update(message, "", &json!({ name: value }), &[]),
        }
    }
}

fn add_gemini_chunk(document: &mut Json, chunk: &Json) {
    update(document, "", chunk, &["candidates"]);
    update(
        document,
        "/candidates/0",
        at(chunk, "/candidates/0"),
        &["content"],
    );
    let Some(Json::Array(parts)) = document.pointer_mut(PARTS) else {
        return;
    };
    for part in list(chunk, PARTS) {
        // A signature ends the text that it belongs to.
        let is_continued = |last: &&mut Json| {
            last.get("text").is_some()
                && last.get("thoughtSignature").is_none()
                && last.get("thought") == part.get("thought")
        };
        match (part.get("text"), parts.last_mut().filter(is_continued)) {
            (Some(Json::String(more)), Some(last)) => {
                append(last, "text", more);
                update(last, "", part, &["text"]);
            }
            _ if *part == json!({ "text": "" }) => {}
            _ => parts.push(part.clone()),
        }
    }
}

fn add_response_event(document: &mut Json, event: &Json) {
    // The provider repeats the instructions and the tools, which the record of the request has already.
    update(
        document,
        "",
        at(event, "/response"),
        &["instructions", "tools"],
    );
    let item = event
        .get("output_index")
        .and_then(|index| document.pointer_mut(&format!("/output/{index}")));
    match (text(event, "/type"), item) {
        ("response.output_item.done", Some(item)) => item.clone_from(at(event, "/item")),
        ("response.output_item.added", None) if event.get("output_index").is_some() => {
            push(document, "/output", at(event, "/item"))
        }
        ("response.output_item.done", None) => push(document, "/output", at(event, "/item")),
        ("response.output_text.delta", Some(item)) if count(event, "/content_index") == 0 => {
            match item.pointer_mut("/content/0") {
                Some(part) => append(part, "text", text(event, "/delta")),
                None => push(item, "/content", &output_text(text(event, "/delta"))),
            }
        }
        _ => {}
    }
}

fn add_message_event(document: &mut Json, event: &Json) {
    let delta = at(event, "/delta");
    let block = document.pointer_mut(&format!("/content/{}", count(event, "/index")));
    match (text(event, "/type"), block) {
        ("message_start", _) => update(document, "", at(event, "/message"), &[]),
        ("content_block_start", _) => push(document, "/content", at(event, "/content_block")),
        ("content_block_delta", Some(block)) => {
            for (name, value) in delta.as_object().into_iter().flatten() {
                match (name.as_str(), value.as_str()) {
                    ("citation", _) => push(block, "/citations", value),
                    ("type", _) | (_, None) => {}
                    (name, Some(more)) => append(block, name, more),
                }
            }
        }
        ("message_delta", _) => {
            update(document, "", event, &["type", "delta", "usage"]);
            update(document, "", delta, &[]);
            update(document, "/usage", at(event, "/usage"), &[]);
        }
        _ => {}
    }
    if ["content_block_stop", "message_delta"].contains(&text(event, "/type")) {
        let block = document
            .get_mut("content")
            .and_then(|blocks| blocks.as_array_mut()?.last_mut());
        if let Some(block) = block
            && let Json::String(arguments) = take(block, "/partial_json")
            && !arguments.is_empty()
        {
            set(block, "/input", input_of(&arguments));
        }
    }
}
