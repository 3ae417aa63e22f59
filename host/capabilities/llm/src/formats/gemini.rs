//! Google's Gemini API.

use super::{WireRequest, count, list, present, text};
use crate::calls::{CallPiece, is_spare_id};
use crate::error::EndpointError;
use crate::legacy;
use crate::prompt::{Entry, Part, Prompt, SentTurn, pictures_of};
use crate::received::{Ending, Received};
use crate::types::Usage;
use serde_json::{Value as Json, json};

/// Stands for the signature of a call that another model has made. Gemini 3 refuses a turn without one.
pub(super) const UNSIGNED: &str = "skip_thought_signature_validator";

pub(super) fn request(prompt: &Prompt) -> WireRequest {
    let is_old = prompt.model.starts_with("gemini-1") || prompt.model.starts_with("gemini-2");
    let user = |parts: &[Part]| json!({ "role": "user", "parts": parts.iter().map(part).collect::<Json>() });
    let mut contents = Vec::new();
    let mut takes_ids = false;
    for entry in &prompt.entries {
        match entry {
            Entry::System(_) => {}
            Entry::User(parts) => contents.push(user(parts)),
            Entry::Assistant(turn) => {
                // Only a turn of this model keeps its state.
                takes_ids = !is_old && turn.state.model.is_some();
                contents.push(model(turn, is_old, takes_ids));
            }
            Entry::Results(results) => {
                let parts = results.iter().map(|result| {
                    let pictures: Vec<Json> = result.pictures.iter().map(|file| part(&Part::File(file.clone()))).collect();
let response = json!({
                        "id": sent_id(&result.id, takes_ids), "name": result.tool, "response": { "output": result.text },
                        "parts": (!is_old && !pictures.is_empty()).then_some(pictures),
                    });
                    json!({ "functionResponse": present(response) })
                });
                contents.push(json!({ "role": "user", "parts": parts.collect::<Json>() }));
                // Older models take no picture inside a response.
                let pictures = pictures_of(results);
                contents.extend((is_old && !pictures.is_empty()).then(|| user(&pictures)));
            }
        }
    }
    let tools = prompt.tools.iter().map(|tool| {
        json!({ "name": tool.name, "description": tool.description, "parametersJsonSchema": tool.parameters })
    });
    let tools: Vec<Json> = tools.collect();
    let settings = json!({
        "maxOutputTokens": prompt.limit.tokens,
        "temperature": prompt.temperature,
        "responseMimeType": prompt.schema.as_ref().map(|_| "application/json"),
        "responseJsonSchema": prompt.schema,
        "thinkingConfig": prompt.effort.as_deref().map(|effort| thinking(effort, is_old, prompt.dialect.always_thinks)),
    });
    let body = json!({
        "systemInstruction": prompt.instructions().map(|text| json!({ "parts": [{ "text": text }] })),
        "contents": contents,
        "tools": (!tools.is_empty()).then(|| json!([{ "functionDeclarations": tools }])),
        "generationConfig": present(settings),
    });
    let path = format!("models/{}:streamGenerateContent", prompt.model);
    WireRequest {
        query: Some(("alt", "sse")),
        credential: ("x-goog-api-key", ""),
        ..WireRequest::new(path, body, read)
    }
}

/// Newer models match a response to its call by the id. A server that has sent no id gets none back.
fn sent_id(id: &str, takes_ids: bool) -> Option<&str> {
    (takes_ids && !is_spare_id(id) && !legacy::is_spare_id(id)).then_some(id)
}

/// Models before Gemini 3 take a number of tokens instead of a level.
pub(super) fn thinking(effort: &str, is_old: bool, always_thinks: bool) -> Json {
    let (tokens, level) = match effort {
        "none" | "minimal" if always_thinks => (512, "LOW"),
        "none" => (0, "MINIMAL"),
        "minimal" => (512, "MINIMAL"),
        "low" => (1024, "LOW"),
        "medium" => (8192, "MEDIUM"),
        _ => (24_576, "HIGH"),
    };
    match is_old {
        true => json!({ "thinkingBudget": tokens }),
        false => json!({ "thinkingLevel": level }),
    }
}

pub(super) fn part(part: &Part) -> Json {
    match part {
        Part::Text(text) => json!({ "text": text }),
        Part::File(file) => {
            json!({ "inlineData": { "mimeType": file.media_type, "data": file.data } })
        }
    }
}

fn model(turn: &SentTurn, is_old: bool, takes_ids: bool) -> Json {
    let text = (!turn.text.is_empty()).then(|| json!({ "text": turn.text }));
    let calls = turn.calls.iter().enumerate().map(|(place, call)| {
        // Of several calls, only the first one has a signature.
        let other = turn
            .state
            .signatures()
            .next()
            .or((!is_old).then_some(UNSIGNED));
        present(json!({
            "functionCall": present(json!({ "id": sent_id(&call.id, takes_ids), "name": call.name, "args": call.object() })),
            "thoughtSignature": turn.state.signature_of(call).or(other.filter(|_| place == 0)),
        }))
    });
    json!({ "role": "model", "parts": text.into_iter().chain(calls).collect::<Json>() })
}

#[expect(clippy::unnecessary_wraps, reason = "all readers have one type")]
fn read(answer: &mut Received, chunk: &Json) -> Result<(), EndpointError> {
    for part in list(chunk, "/candidates/0/content/parts") {
        let signature = text(part, "/thoughtSignature");
        if let Some(call) = part.get("functionCall") {
            let piece = CallPiece {
                id: text(call, "/id"),
                name: text(call, "/name"),
                signature,
                ..CallPiece::default()
            };
            answer.add_call(piece, call.get("args"));
            continue;
        }
        if !signature.is_empty() {
            answer
                .state
                .push(crate::prompt::StatePart::Signature(signature.to_owned()));
        }
        match part.get("thought") == Some(&Json::Bool(true)) {
            true => answer.thought_bytes += text(part, "/text").len(),
            false => answer.text += text(part, "/text"),
        }
    }
    let tokens = |name| count(chunk, &format!("/usageMetadata/{name}TokenCount"));
    let usage = Usage {
        input: tokens("prompt").saturating_add(tokens("toolUsePrompt")),
        cached: tokens("cachedContent"),
        output: tokens("candidates").saturating_add(tokens("thoughts")),
        ..Usage::default()
    };
    answer.count(usage, tokens("total"));
    let blocked = text(chunk, "/promptFeedback/blockReason");
    if !blocked.is_empty() && !blocked.ends_with("UNSPECIFIED") {
        answer.ending = Some(Ending::Filtered);
    }
    match text(chunk, "/candidates/0/finishReason") {
        "FINISH_REASON_UNSPECIFIED" => {}
        reason => answer.end(reason),
    }
    Ok(())
}
