//! Version 1 of Cohere's API. It takes no files, and its calls carry no ids.

use super::{WireRequest, count, list, present, text, unfit};
use crate::calls::CallPiece;
use crate::error::EndpointError;
use crate::prompt::{Entry, OfferedTool, Part, Prompt};
use crate::received::Received;
use crate::types::{ToolCall, Usage};
use serde_json::{Value as Json, json};

pub(super) fn request(prompt: &Prompt) -> Result<WireRequest, EndpointError> {
    let (mut history, mut calls) = (Vec::new(), &[][..]);
    for entry in &prompt.entries {
        history.push(match entry {
            Entry::System(_) => continue,
            Entry::User(parts) => {
                let texts = parts.iter().map(|part| match part {
                    Part::Text(text) => Ok(text.as_str()),
                    Part::File(file) => Err(unfit(file)),
                });
                json!({ "role": "USER", "message": texts.collect::<Result<Vec<_>, _>>()?.join("\n\n") })
            }
            Entry::Assistant(turn) => {
                calls = &turn.calls;
                present(json!({ "role": "CHATBOT", "message": turn.text, "tool_calls": calls.iter().map(call).collect::<Json>() }))
            }
            Entry::Results(results) => {
                let results = results.iter().map(|result| {
                    let made = calls.iter().find(|call| call.id == result.id);
                    json!({ "call": made.map(call), "outputs": [{ "output": result.text }] })
                });
                json!({ "role": "TOOL", "tool_results": results.collect::<Json>() })
            }
        });
    }
    let last = history
        .pop_if(|last| text(last, "/role") != "CHATBOT")
        .unwrap_or_default();
    let body = json!({
        "model": prompt.model,
        "preamble": prompt.instructions(),
        "chat_history": history,
        "message": text(&last, "/message"),
        "tool_results": last.get("tool_results"),
        "tools": prompt.tools.iter().map(tool).collect::<Json>(),
        "response_format": prompt.schema.as_ref().map(|schema| json!({ "type": "json_object", "schema": schema })),
        "max_tokens": prompt.limit.tokens,
        "temperature": prompt.temperature,
        "stream": true,
    });
    Ok(WireRequest::new("chat", body, read))
}

fn call(call: &ToolCall) -> Json {
    json!({ "name": call.name, "parameters": call.object() })
}

/// A parameter takes only the name of a Python type, so its schema becomes its description.
fn tool(tool: &OfferedTool) -> Json {
    let properties = tool.parameters.get("properties").and_then(Json::as_object);
    let parameters = properties.into_iter().flatten().map(|(name, schema)| {
        let kind = match text(schema, "/type") {
            "string" => "str",
            "integer" => "int",
            "number" => "float",
            "boolean" => "bool",
            "array" => "List",
            "object" => "Dict",
            _ => "Any",
        };
        let is_required = list(&tool.parameters, "/required").contains(&json!(name));
        (
            name,
            json!({ "type": kind, "description": schema.to_string(), "required": is_required }),
        )
    });
    json!({ "name": tool.name, "description": tool.description, "parameter_definitions": parameters.collect::<Json>() })
}

#[expect(clippy::unnecessary_wraps, reason = "all readers have one type")]
fn read(answer: &mut Received, event: &Json) -> Result<(), EndpointError> {
    match text(event, "/event_type") {
        "text-generation" => answer.text += text(event, "/text"),
        "tool-calls-generation" => {
            for call in list(event, "/tool_calls") {
                let piece = CallPiece {
                    name: text(call, "/name"),
                    ..CallPiece::default()
                };
                answer.add_call(piece, call.get("parameters"));
            }
        }
        "stream-end" => {
            answer.usage = Usage {
                input: count(event, "/response/meta/tokens/input_tokens"),
                cached: count(event, "/response/meta/cached_tokens"),
                output: count(event, "/response/meta/tokens/output_tokens"),
                ..Usage::default()
            };
            answer.end(text(event, "/finish_reason"));
            answer.is_over = true;
        }
        _ => {}
    }
    Ok(())
}
