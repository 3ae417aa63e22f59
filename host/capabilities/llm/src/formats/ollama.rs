//! Ollama's own API. Unlike its copy of OpenAI's, it takes options such as the size of the context.

use super::{WireRequest, chat, count, list, present, text};
use crate::calls::CallPiece;
use crate::error::EndpointError;
use crate::prompt::{Entry, Part, Prompt, pictures_of};
use crate::received::Received;
use crate::types::Usage;
use serde_json::{Value as Json, json};

pub(super) fn request(prompt: &Prompt) -> WireRequest {
    let mut messages = Vec::new();
    for entry in &prompt.entries {
        match entry {
            Entry::System(text) => messages.push(json!({ "role": "system", "content": text })),
            Entry::User(parts) => messages.push(user(parts)),
            Entry::Assistant(turn) => {
                let calls = turn.calls.iter();
                let calls = calls.map(
                    |call| json!({ "function": { "name": call.name, "arguments": call.object() } }),
                );
                messages.push(present(json!({
                    "role": "assistant",
                    "content": turn.text,
                    "thinking": turn.state.reasoning().next(),
                    "tool_calls": calls.collect::<Json>(),
                })));
            }
            Entry::Results(results) => {
                messages.extend(results.iter().map(|result| {
                    json!({ "role": "tool", "tool_name": result.tool, "content": result.text })
                }));
                let pictures = pictures_of(results);
                messages.extend((!pictures.is_empty()).then(|| user(&pictures)));
            }
        }
    }
    let think = prompt.effort.as_deref().map(|effort| match effort {
        "none" => json!(false),
        "minimal" | "low" => json!("low"),
        "medium" => json!("medium"),
        _ => json!("high"),
    });
    let body = json!({
        "model": prompt.model,
        "messages": messages,
        "tools": prompt.tools.iter().map(chat::tool).collect::<Json>(),
        "format": prompt.schema,
        "think": think,
        "options": present(json!({ "num_predict": prompt.limit.tokens, "temperature": prompt.temperature })),
        "stream": true,
        // Otherwise the server drops the oldest messages, or the beginning of the context while it answers, and reports nothing.
        "truncate": false,
        "shift": false,
    });
    WireRequest::new("api/chat", body, read)
}

fn user(parts: &[Part]) -> Json {
    let (mut texts, mut images) = (Vec::new(), Vec::new());
    for part in parts {
        match part {
            Part::Text(text) => texts.push(text.as_str()),
            // The server refuses other files than pictures, so the model does not answer without them.
            Part::File(file) => images.push(file.data.as_str()),
        }
    }
    present(json!({ "role": "user", "content": texts.join("\n\n"), "images": images }))
}

#[expect(clippy::unnecessary_wraps, reason = "all readers have one type")]
fn read(answer: &mut Received, line: &Json) -> Result<(), EndpointError> {
    answer.text += text(line, "/message/content");
    answer.reasoning += text(line, "/message/thinking");
    for call in list(line, "/message/tool_calls") {
        let piece = CallPiece {
            id: text(call, "/id"),
            name: text(call, "/function/name"),
            ..CallPiece::default()
        };
        answer.add_call(piece, call.pointer("/function/arguments"));
    }
    if line.get("done") == Some(&Json::Bool(true)) {
        answer.usage = Usage {
            input: count(line, "/prompt_eval_count"),
            output: count(line, "/eval_count"),
            ..Usage::default()
        };
        // Old versions name no reason.
        answer.end(
            line.get("done_reason")
                .and_then(Json::as_str)
                .unwrap_or("stop"),
        );
        answer.is_over = true;
    }
    Ok(())
}
