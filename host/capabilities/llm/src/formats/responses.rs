//! OpenAI's Responses API. The provider stores nothing: reasoning comes back encrypted, and is sent again.

use super::chat::answer_format;
use super::{WireRequest, count, list, present, text};
use crate::calls::CallPiece;
use crate::error::EndpointError;
use crate::prompt::{Entry, OfferedTool, Part, Prompt, SentTurn, StatePart, pictures_of};
use crate::received::{Ending, Received};
use crate::types::Usage;
use serde_json::{Value as Json, json};

/// The field that says whether a message is commentary or the final answer, and the type of the block that keeps it.
const PHASE: &str = "phase";
const FINAL: &str = "final_answer";

pub(super) fn request(prompt: &Prompt) -> WireRequest {
    let mut input = Vec::new();
    for entry in &prompt.entries {
        match entry {
            Entry::System(text) => input.push(json!({ "role": "system", "content": text })),
            Entry::User(parts) => input.push(user(parts)),
            Entry::Assistant(turn) => {
                let reasoning = turn.state.blocks(&["reasoning"]);
                input.extend(reasoning.filter(|item| item.get("encrypted_content").is_some()));
                input.extend(messages(turn));
                input.extend(turn.calls.iter().map(|call| {
                    json!({ "type": "function_call", "call_id": call.id, "name": call.name, "arguments": call.arguments })
                }));
            }
            Entry::Results(results) => {
                input.extend(results.iter().map(|result| {
                    json!({ "type": "function_call_output", "call_id": result.id, "output": result.text })
                }));
                let pictures = pictures_of(results);
                input.extend((!pictures.is_empty()).then(|| user(&pictures)));
            }
        }
    }
    let format = prompt.schema.as_ref().map(|schema| {
        let mut format = answer_format(schema);
        super::append(&mut format, "type", "json_schema");
        json!({ "format": format })
    });
    let needs_reasoning = prompt.dialect.takes_hints && !prompt.tools.is_empty();
    let body = json!({
        "model": prompt.model,
        "input": input,
        "tools": prompt.tools.iter().map(tool).collect::<Json>(),
        "text": format,
        "max_output_tokens": prompt.limit.tokens,
        "temperature": prompt.temperature,
        "reasoning": prompt.effort.as_ref().map(|effort| json!({ "effort": effort })),
        "include": needs_reasoning.then_some(["reasoning.encrypted_content"]),
        "store": false,
        "stream": true,
    });
    WireRequest {
        read_text: super::text_piece::of_responses,
        ..WireRequest::new("responses", body, read)
    }
}

/// The text of a turn with its phase, after the commentary that came before a final answer.
fn messages(turn: &SentTurn) -> Vec<Json> {
    let message = |content: &str, phase: Option<&Json>| {
        present(json!({ "role": "assistant", "content": content, "phase": phase }))
    };
    let phases: Vec<Json> = turn.state.blocks(&[PHASE]).collect();
    let last = phases.last().and_then(|block| block.get(PHASE));
    let earlier = phases.iter().take_while(|block| block.get(PHASE) != last);
    let earlier = earlier.map(|block| (text(block, "/text"), block.get(PHASE)));
    earlier
        .chain([(turn.text.as_str(), last)])
        .filter(|(content, _)| !content.is_empty())
        .map(|(content, phase)| message(content, phase))
        .collect()
}

fn tool(tool: &OfferedTool) -> Json {
    // A strict tool would get a value for each optional argument.
    json!({
        "type": "function",
        "name": tool.name,
        "description": tool.description,
        "parameters": tool.parameters,
        "strict": false,
    })
}

pub(super) fn part(part: &Part) -> Json {
    match part {
        Part::Text(text) => json!({ "type": "input_text", "text": text }),
        Part::File(file) if file.is_picture() => {
            json!({ "type": "input_image", "detail": "auto", "image_url": file.url() })
        }
        Part::File(file) => {
            json!({ "type": "input_file", "filename": file.name(), "file_data": file.url() })
        }
    }
}

fn user(parts: &[Part]) -> Json {
    json!({ "role": "user", "content": parts.iter().map(part).collect::<Json>() })
}

fn read(answer: &mut Received, event: &Json) -> Result<(), EndpointError> {
    let response = event.get("response").unwrap_or(&Json::Null);
    match text(event, "/type") {
        "response.output_text.delta" if answer.is_commenting => {
            answer.commentary += text(event, "/delta")
        }
        "response.output_text.delta" => answer.text += text(event, "/delta"),
        "response.output_item.added" => {
            answer.is_commenting = text(event, "/item/phase") == "commentary"
        }
        "response.output_item.done" => read_item(answer, event.get("item").unwrap_or(event)),
        "response.completed" | "response.incomplete" => read_end(answer, response),
        // Azure names the reason in the next event.
        "response.failed" if response.get("error").is_none_or(Json::is_null) => {
            answer.has_failed = true
        }
        "response.failed" => return Err(EndpointError::from_event(response)),
        "error" => return Err(EndpointError::from_event(event)),
        // Reasoning, or arguments that come again with their item.
        _ => answer.thought_bytes += text(event, "/delta").len(),
    }
    Ok(())
}

/// The last event repeats the whole output. Some gateways have it only there, and others only before.
fn read_end(answer: &mut Received, response: &Json) {
    let output = list(response, "/output");
    if !output.is_empty() {
        answer.calls = crate::calls::CallAssembly::default();
        answer.state.clear();
        output.iter().for_each(|item| read_item(answer, item));
    }
    let is_final = |item: &Json| text(item, "/phase") == FINAL;
    let has_final = output.iter().any(is_final);
    let messages = output
        .iter()
        .filter(|item| text(item, "/type") == "message" && is_final(item) == has_final);
    let parts: Vec<&Json> = messages.flat_map(|item| list(item, "/content")).collect();
    if answer.text.is_empty() {
        let texts = parts
            .iter()
            .flat_map(|part| [text(part, "/text"), text(part, "/refusal")]);
        answer.text = texts.collect();
    }
    let commentary = std::mem::take(&mut answer.commentary);
    match answer.text.is_empty() {
        true => answer.text = commentary,
        false => answer.thought_bytes += commentary.len(),
    }
    let tokens = Usage {
        input: count(response, "/usage/input_tokens"),
        cached: count(response, "/usage/input_tokens_details/cached_tokens"),
        cache_write: count(response, "/usage/input_tokens_details/cache_write_tokens"),
        output: count(response, "/usage/output_tokens"),
        ..Usage::default()
    };
    answer.count(tokens, count(response, "/usage/total_tokens"));
    answer.end(text(response, "/incomplete_details/reason"));
    answer.end(text(response, "/status"));
    answer.is_over = true;
}

fn read_item(answer: &mut Received, item: &Json) {
    match text(item, "/type") {
        "function_call" => {
            let piece = CallPiece {
                id: text(item, "/call_id"),
                name: text(item, "/name"),
                ..CallPiece::default()
            };
            answer.add_call(piece, item.get("arguments"));
        }
        "reasoning" if !text(item, "/encrypted_content").is_empty() => {
            let mut item = present(json!({
                "type": "reasoning",
                "id": item.get("id"),
                "encrypted_content": item.get("encrypted_content"),
            }));
            if let Some(fields) = item.as_object_mut() {
                fields.insert("summary".to_owned(), json!([]));
            }
            answer.state.push(StatePart::Other(item));
        }
        "message"
            if list(item, "/content")
                .iter()
                .any(|part| text(part, "/type") == "refusal") =>
        {
            answer.ending = Some(Ending::Filtered);
        }
        "message" if !text(item, "/phase").is_empty() => {
            let phase = text(item, "/phase");
            let parts = list(item, "/content").iter().filter(|_| phase != FINAL);
            let content: String = parts.map(|part| text(part, "/text")).collect();
            let block = json!({ "type": PHASE, PHASE: phase, "text": content });
            answer.state.push(StatePart::Other(block));
        }
        _ => {}
    }
}
