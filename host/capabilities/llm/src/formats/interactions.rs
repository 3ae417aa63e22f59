//! Google's Interactions API. Each request carries the whole conversation.

use super::gemini::{UNSIGNED, thinking};
use super::{WireRequest, count, list, present, text};
use crate::calls::CallPiece;
use crate::error::EndpointError;
use crate::prompt::{Entry, Part, Prompt, SentTurn, StatePart, pictures_of};
use crate::received::Received;
use crate::types::Usage;
use serde_json::{Value as Json, json};

pub(super) fn request(prompt: &Prompt) -> WireRequest {
    let user = |parts: &[Part]| json!({ "type": "user_input", "content": parts.iter().map(part).collect::<Json>() });
    let mut input = Vec::new();
    for entry in &prompt.entries {
        match entry {
            Entry::System(_) => {}
            Entry::User(parts) => input.push(user(parts)),
            Entry::Assistant(turn) => input.extend(steps(turn)),
            Entry::Results(results) => {
                input.extend(results.iter().map(|result| {
                    json!({ "type": "function_result", "call_id": result.id, "name": result.tool, "result": [words(&result.text)] })
                }));
                let pictures = pictures_of(results);
                input.extend((!pictures.is_empty()).then(|| user(&pictures)));
            }
        }
    }
    let tools = prompt.tools.iter().map(|tool| {
        json!({ "type": "function", "name": tool.name, "description": tool.description, "parameters": tool.parameters })
    });
    let level = prompt.effort.as_deref().map(|effort| {
        text(
            &thinking(effort, false, prompt.dialect.always_thinks),
            "/thinkingLevel",
        )
        .to_lowercase()
    });
    let settings = json!({ "max_output_tokens": prompt.limit.tokens, "temperature": prompt.temperature, "thinking_level": level });
    let body = json!({
        "model": prompt.model,
        "system_instruction": prompt.instructions(),
        "input": input,
        "tools": tools.collect::<Json>(),
        "response_format": prompt.schema.as_ref().map(|schema| json!({ "type": "text", "mime_type": "application/json", "schema": schema })),
        "generation_config": present(settings),
        "store": false,
        "stream": true,
    });
    WireRequest {
        credential: ("x-goog-api-key", ""),
        header: Some(("api-revision", "2026-05-20")),
        ..WireRequest::new("interactions", body, read)
    }
}

fn words(text: &str) -> Json {
    json!({ "type": "text", "text": text })
}

fn part(part: &Part) -> Json {
    match part {
        Part::Text(text) => words(text),
        Part::File(file) => {
            let kind = ["image", "audio", "video"]
                .into_iter()
                .find(|kind| file.media_type.starts_with(kind));
            json!({ "type": kind.unwrap_or("document"), "mime_type": file.media_type, "data": file.data })
        }
    }
}

fn steps(turn: &SentTurn) -> impl Iterator<Item = Json> {
    let is_unsigned = !turn.calls.is_empty() && turn.state.signatures().next().is_none();
    let signatures = turn
        .state
        .signatures()
        .chain(is_unsigned.then_some(UNSIGNED));
    let thoughts = signatures.map(|signature| json!({ "type": "thought", "signature": signature }));
    let output = (!turn.text.is_empty())
        .then(|| json!({ "type": "model_output", "content": [words(&turn.text)] }));
    let calls = turn.calls.iter().map(|call| json!({ "type": "function_call", "id": call.id, "name": call.name, "arguments": call.object() }));
    thoughts.chain(output).chain(calls)
}

fn read(answer: &mut Received, event: &Json) -> Result<(), EndpointError> {
    let index = event.get("index").and_then(Json::as_i64);
    let piece = event
        .get("step")
        .or_else(|| event.get("delta"))
        .unwrap_or(&Json::Null);
    match (text(event, "/event_type"), text(piece, "/type")) {
        ("step.start", "function_call") => {
            let call = CallPiece {
                index,
                id: text(piece, "/id"),
                name: text(piece, "/name"),
                ..CallPiece::default()
            };
            answer.add_call(call, piece.get("arguments"));
        }
        ("step.start", "model_output") => answer.text.extend(
            list(piece, "/content")
                .iter()
                .map(|part| text(part, "/text")),
        ),
        ("step.delta", "text") => answer.text += text(piece, "/text"),
        ("step.delta", "arguments_delta") => answer.calls.add(CallPiece {
            index,
            arguments: text(piece, "/arguments"),
            ..CallPiece::default()
        }),
        ("step.start", "thought") | ("step.delta", "thought_signature")
            if !text(piece, "/signature").is_empty() =>
        {
            answer
                .state
                .push(StatePart::Signature(text(piece, "/signature").to_owned()));
        }
        ("interaction.completed", _) => {
            if let Some(error) = list(event, "/interaction/errors")
                .first()
                .filter(|_| text(event, "/interaction/status") == "failed")
            {
                return Err(EndpointError::from_event(error));
            }
            read_end(answer, event);
        }
        _ => {}
    }
    Ok(())
}

fn read_end(answer: &mut Received, event: &Json) {
    let tokens = |name| count(event, &format!("/interaction/usage/total_{name}_tokens"));
    answer.usage = Usage {
        input: tokens("input").saturating_add(tokens("tool_use")),
        cached: tokens("cached"),
        output: tokens("output").saturating_add(tokens("thought")),
        ..Usage::default()
    };
    answer.end(match text(event, "/interaction/status") {
        "requires_action" => "tool_calls",
        "incomplete" | "budget_exceeded" => "length",
        "failed" => "error",
        status => status,
    });
    answer.is_over = true;
}
