//! OpenAI's Chat Completions, with the additions of DeepSeek, OpenRouter and Google's compatible endpoint.

use super::{WireRequest, append, count, find, list, present, text};
use crate::calls::CallPiece;
use crate::error::EndpointError;
use crate::prompt::{Entry, OfferedTool, Part, Prompt, SentTurn, StatePart, pictures_of};
use crate::received::{Ending, Received, arguments};
use crate::schema::{FIELD, Strict};
use crate::types::{ToolCall, Usage};
use serde_json::{Value as Json, json};

pub(super) fn request(prompt: &Prompt) -> WireRequest {
    let mut messages = Vec::new();
    for entry in &prompt.entries {
        match entry {
            Entry::System(text) => messages.push(json!({ "role": "system", "content": text })),
            Entry::User(parts) => messages.push(user(parts)),
            Entry::Assistant(turn) => messages.push(assistant(turn, prompt)),
            Entry::Results(results) => {
                messages.extend(results.iter().map(|result| {
                    json!({ "role": "tool", "tool_call_id": result.id, "content": result.text })
                }));
                let pictures = pictures_of(results);
                messages.extend((!pictures.is_empty()).then(|| user(&pictures)));
            }
        }
    }
    // Gateways pass this request on to Anthropic, which caches nothing without it.
    if prompt.model.starts_with("anthropic/") && prompt.dialect.takes_hints {
        let places = super::cached_messages(
            prompt,
            messages
                .iter()
                .map(|message| text(message, "/role") == "user"),
        );
        let marked = messages
            .iter_mut()
            .enumerate()
            .filter(|(place, _)| *place == 0 || places.contains(place));
        marked.for_each(|(_, message)| cache_up_to(message));
    }
    let limit = match prompt.dialect.counts_completion {
        true => "max_completion_tokens",
        false => "max_tokens",
    };
    let schema = prompt.schema.as_ref().map(answer_format);
    let body = json!({
        "model": prompt.model,
        "messages": messages,
        "tools": prompt.tools.iter().map(tool).collect::<Json>(),
        "response_format": schema.map(|schema| json!({ "type": "json_schema", "json_schema": schema })),
        limit: prompt.limit.tokens,
        "temperature": prompt.temperature,
        "reasoning_effort": prompt.effort,
        "store": prompt.dialect.stores_chats.then_some(false),
        "stream": true,
        "stream_options": { "include_usage": true },
    });
    WireRequest {
        read_text: super::text_piece::of_chat,
        ..WireRequest::new("chat/completions", body, read)
    }
}

fn cache_up_to(message: &mut Json) {
    let Some(content) = message.get_mut("content") else {
        return;
    };
    if content.is_string() {
        *content = json!([{ "type": "text", "text": content }]);
    }
    // Gateways accept the mark only on a text.
    let mut parts = content.as_array_mut().into_iter().flatten();
    if let Some(Json::Object(part)) = parts.rfind(|part| text(part, "/type") == "text") {
        part.insert("cache_control".to_owned(), json!({ "type": "ephemeral" }));
    }
}

/// The schema of an answer with its name. It is strict if it can be.
pub(super) fn answer_format(schema: &Json) -> Json {
    let strict = Strict::OpenAi.convert(schema);
    json!({ "name": FIELD, "strict": strict.is_some(), "schema": strict.as_ref().unwrap_or(schema) })
}

pub(super) fn tool(tool: &OfferedTool) -> Json {
    let function = json!({ "name": tool.name, "description": tool.description, "parameters": tool.parameters });
    json!({ "type": "function", "function": function })
}

pub(super) fn part(part: &Part) -> Json {
    match part {
        Part::Text(text) => json!({ "type": "text", "text": text }),
        Part::File(file) if file.is_picture() => {
            json!({ "type": "image_url", "image_url": { "url": file.url() } })
        }
        Part::File(file) if file.media_type.starts_with("audio/") => {
            let format = if file.media_type.contains("wav") {
                "wav"
            } else {
                "mp3"
            };
            json!({ "type": "input_audio", "input_audio": { "data": file.data, "format": format } })
        }
        Part::File(file) if file.media_type.starts_with("video/") => {
            json!({ "type": "video_url", "video_url": { "url": file.url() } })
        }
        Part::File(file) => {
            json!({ "type": "file", "file": { "filename": file.name(), "file_data": file.url() } })
        }
    }
}

fn user(parts: &[Part]) -> Json {
    let content = match parts {
        [Part::Text(text)] => json!(text),
        parts => parts.iter().map(part).collect(),
    };
    json!({ "role": "user", "content": content })
}

pub(crate) fn call(call: &ToolCall, signature: Option<&str>) -> Json {
    present(json!({
        "id": call.id,
        "type": "function",
        "function": { "name": call.name, "arguments": call.arguments },
        "extra_content": signature.map(|text| json!({ "google": { "thought_signature": text } })),
    }))
}

fn assistant(turn: &SentTurn, prompt: &Prompt) -> Json {
    let instead = prompt.dialect.needs_reasoning.then_some("(not kept)");
    let call = |each| call(each, turn.state.signature_of(each));
    present(json!({
        "role": "assistant",
        "content": turn.text,
        "tool_calls": turn.calls.iter().map(call).collect::<Json>(),
        "reasoning_content": turn.state.reasoning().next().or(instead),
        "reasoning_details": turn.state.blocks(&["reasoning."]).collect::<Json>(),
    }))
}

#[expect(clippy::unnecessary_wraps, reason = "all readers have one type")]
fn read(answer: &mut Received, chunk: &Json) -> Result<(), EndpointError> {
    // Groq and Moonshot have places of their own.
    for usage in ["/x_groq/usage", "/choices/0/usage", "/usage"]
        .into_iter()
        .filter_map(|path| find(chunk, path))
    {
        read_usage(answer, usage);
    }
    // Further choices are other answers to the same request.
    let Some(choice) = list(chunk, "/choices")
        .iter()
        .find(|choice| count(choice, "/index") == 0)
    else {
        return Ok(());
    };
    if let Some(delta) = choice.get("delta") {
        read_message(answer, delta);
    }
    // A server that cannot stream sends the whole message.
    if let Some(message) = choice.get("message").filter(|_| answer.bytes() == 0) {
        read_message(answer, message);
    }
    answer.end(text(choice, "/finish_reason"));
    Ok(())
}

fn read_usage(answer: &mut Received, usage: &Json) {
    let highest = |paths: &[&str]| {
        paths
            .iter()
            .map(|path| count(usage, path))
            .max()
            .unwrap_or_default()
    };
    let reasoning = count(usage, "/completion_tokens_details/reasoning_tokens");
    let output = count(usage, "/completion_tokens");
    let tokens = Usage {
        input: count(usage, "/prompt_tokens"),
        cached: highest(&[
            "/prompt_tokens_details/cached_tokens",
            "/prompt_cache_hit_tokens",
            "/cached_tokens",
        ]),
        cache_write: highest(&[
            "/prompt_tokens_details/cache_write_tokens",
            "/prompt_tokens_details/cache_creation_tokens",
            "/cache_creation_input_tokens",
        ]),
        // The output usually includes the reasoning. It cannot if it is smaller.
        output: if reasoning > output {
            reasoning.saturating_add(output)
        } else {
            output
        },
        ..Usage::default()
    };
    answer.count(tokens, count(usage, "/total_tokens"));
}

fn read_message(answer: &mut Received, message: &Json) {
    answer.text += text(message, "/content");
    for part in list(message, "/content") {
        answer.text += text(part, "/text");
    }
    let refusal = text(message, "/refusal");
    if !refusal.is_empty() {
        answer.text += refusal;
        answer.ending = Some(Ending::Filtered);
    }
    answer.reasoning += text(message, "/reasoning_content");
    answer.thought_bytes += text(message, "/reasoning").len();
    for detail in list(message, "/reasoning_details") {
        add_detail(answer, detail);
    }
    // Old servers have one call, outside the list.
    let single = message.get("function_call").filter(|call| call.is_object());
    let single = single.map(|function| json!({ "function": function }));
    let mut named = Vec::new();
    for call in list(message, "/tool_calls").iter().chain(&single) {
        let index = call.get("index");
        let piece = CallPiece {
            index: index.and_then(|index| index.as_i64().or_else(|| index.as_str()?.parse().ok())),
            id: text(call, "/id"),
            name: text(call, "/function/name"),
            arguments: &arguments(call.pointer("/function/arguments")),
            signature: text(call, "/extra_content/google/thought_signature"),
        };
        // Two entries of one list that would be taken for the same call are two calls.
        let is_further = !piece.name.is_empty() && named.contains(&index);
        named.extend((!piece.name.is_empty()).then_some(index));
        match is_further {
            true => answer.calls.add_whole(piece),
            false => answer.calls.add(piece),
        }
    }
}

/// OpenRouter streams the blocks of other providers' reasoning in pieces, and needs them back whole.
fn add_detail(answer: &mut Received, detail: &Json) {
    let same = |block: &Json, field| block.get(field) == detail.get(field);
    match answer.state.last_mut() {
        Some(StatePart::Other(block))
            if same(block, "type") && same(block, "index") && detail.get("data").is_none() =>
        {
            for field in ["text", "summary", "signature"] {
                if let Some(more) = detail.get(field).and_then(Json::as_str) {
                    append(block, field, more);
                }
            }
        }
        _ => answer.state.push(StatePart::Other(detail.clone())),
    }
}
