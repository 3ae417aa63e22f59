//! Bedrock's Converse. It closely follows Anthropic's Messages, so the host handles it as that format, and rewrites only the
//! request and the answer. The settings have their names in Messages already.

use super::{Losses, at, is_empty, set, take, with};
use crate::formats::converse::of_block;
use crate::formats::{count, list, present, text};
use crate::prompt::Prompt;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value as Json, json};
use std::time::Duration;

/// Labels, and settings of Bedrock's billing.
const HINTS: [&str; 5] = [
    "additionalModelResponseFieldPaths",
    "performanceConfig",
    "projectIdentifier",
    "requestMetadata",
    "serviceTier",
];

/// Removes the settings that concern an account at Bedrock instead of the model.
///
/// # Errors
/// The answer would depend on one of them.
pub(super) fn take_settings_of_bedrock(body: &mut Json, losses: &mut Losses) -> Result<(), String> {
    let mut is_given = |name: &&str| !is_empty(&take(body, &format!("/{name}")));
    if let Some(name) = ["guardrailConfig", "promptVariables"]
        .into_iter()
        .find(&mut is_given)
    {
        return Err(unsupported(&format!("`{name}`")));
    }
    losses.left_out.extend(HINTS.into_iter().filter(is_given));
    Ok(())
}

/// Puts the settings back into their places in Converse, with the limit of the host.
pub(super) fn for_bedrock(mut body: Json, prompt: &Prompt) -> Json {
    let rest = &mut body;
    let own = ["messages", "outputConfig", "system", "toolConfig"]
        .map(|name| (name, take(rest, &format!("/{name}"))));
    let [top_p, stop, ..] = [
        "/top_p",
        "/stop_sequences",
        "/max_tokens",
        "/model",
        "/stream",
        "/temperature",
    ]
    .map(|path| take(rest, path));
    let config = json!({ "maxTokens": prompt.limit.tokens, "temperature": prompt.temperature, "topP": top_p, "stopSequences": stop });
    if prompt.model.contains("amazon.nova") && !at(rest, "/top_k").is_null() {
        let top_k = take(rest, "/top_k");
        set(rest, "/inferenceConfig/topK", top_k);
    }
    let more = (!is_empty(rest)).then_some(rest);
    with(
        &own.into_iter().collect(),
        json!({ "inferenceConfig": present(config), "additionalModelRequestFields": more }),
    )
}

/// Writes a request as one of Messages.
///
/// # Errors
/// The request has content from outside its body, or a tool of Bedrock. The rules of models rely on this.
pub(super) fn as_messages(mut body: Json) -> Result<Json, String> {
    let body = &mut body;
    take(body, "/anthropic_beta");
    let message = |message: &Json| {
        Ok(
            json!({ "role": at(message, "/role"), "content": blocks(list(message, "/content"), block)? }),
        )
    };
    let messages: Result<Json, String> = list(&take(body, "/messages"), "")
        .iter()
        .map(message)
        .collect();
    let system = blocks(list(&take(body, "/system"), ""), block)?;
    let config = take(body, "/toolConfig");
    let mut tools = blocks(list(&config, "/tools"), tool)?;
    tools.extend_from_slice(list(&take(body, "/tools"), ""));
    if let Some((kind, choice)) = cases(at(&config, "/toolChoice")).next() {
        set(body, "/tool_choice/type", kind.into());
        if let Some(name) = choice.get("name") {
            set(body, "/tool_choice/name", name.clone());
        }
    }
    let output = take(body, "/outputConfig");
    if let Some(effort) = output.get("effort") {
        set(body, "/output_config/effort", effort.clone());
    }
    if let Some(format) = output.get("textFormat") {
        let schema: Json = serde_json::from_str(text(format, "/structure/jsonSchema/schema"))
            .map_err(|error| format!("the schema in `outputConfig` is not JSON: {error}"))?;
        set(
            body,
            "/output_config/format",
            json!({ "type": "json_schema", "schema": schema }),
        );
    }
    Ok(with(
        body,
        present(json!({ "system": system, "messages": messages?, "tools": tools })),
    ))
}

fn unsupported(what: &str) -> String {
    format!("{what} is not supported in Converse; remove it from the request")
}

/// The cases of a union with their values. A valid one has a single case.
fn cases(union: &Json) -> impl Iterator<Item = (&str, &Json)> {
    let fields = union.as_object().into_iter().flatten();
    fields
        .filter(|(_, value)| !value.is_null())
        .map(|(name, value)| (name.as_str(), value))
}

/// Rewrites a list of unions. A point for the cache becomes a field of the item before it.
fn blocks(
    given: &[Json],
    written: fn(&str, &Json) -> Result<Json, String>,
) -> Result<Vec<Json>, String> {
    let mut all = Vec::new();
    for (kind, value) in given.iter().flat_map(cases) {
        if kind != "cachePoint" {
            all.push(written(kind, value)?);
        } else if let Some(last) = all.last_mut() {
            set(
                last,
                "/cache_control",
                present(json!({ "type": "ephemeral", "ttl": at(value, "/ttl") })),
            );
        }
    }
    Ok(all)
}

fn tool(kind: &str, tool: &Json) -> Result<Json, String> {
    if kind != "toolSpec" {
        return Err(unsupported(&format!("a tool of the type `{kind}`")));
    }
    Ok(present(json!({
        "name": at(tool, "/name"), "description": at(tool, "/description"), "strict": at(tool, "/strict"),
        "input_schema": tool.pointer("/inputSchema/json").unwrap_or(&json!({ "type": "object" })),
    })))
}

fn block(kind: &str, value: &Json) -> Result<Json, String> {
    let field = |path| at(value, path);
    Ok(match kind {
        "text" => json!({ "type": "text", "text": text(value, "") }),
        "json" => json!({ "type": "text", "text": value.to_string() }),
        "image" | "document" => present(
            json!({ "type": kind, "source": source(kind, value)?, "title": value.get("name") }),
        ),
        "toolUse" => {
            json!({ "type": "tool_use", "id": field("/toolUseId"), "name": field("/name"), "input": field("/input") })
        }
        "toolResult" => json!({
            "type": "tool_result", "tool_use_id": field("/toolUseId"), "is_error": *field("/status") == "error",
            "content": blocks(list(value, "/content"), block)?,
        }),
        "reasoningContent" => match value.get("reasoningText") {
            Some(own) => {
                json!({ "type": "thinking", "thinking": text(own, "/text"), "signature": text(own, "/signature") })
            }
            None => json!({ "type": "redacted_thinking", "data": field("/redactedContent") }),
        },
        _ => return Err(unsupported(&format!("content of the type `{kind}`"))),
    })
}

fn source(kind: &str, file: &Json) -> Result<Json, String> {
    let plain = |words: &str| json!({ "type": "text", "media_type": "text/plain", "data": words });
    let encoded = |media_type: &str, data: &str| json!({ "type": "base64", "media_type": media_type, "data": data });
    let sources = || cases(at(file, "/source"));
    let outside = sources().find(|(name, _)| !["bytes", "text"].contains(name));
    match (outside.or_else(|| sources().next()), text(file, "/format")) {
        (Some(("text", Json::String(words))), _) => Ok(plain(words)),
        (Some(("bytes", Json::String(data))), format) if kind == "image" => {
            Ok(encoded(&format!("image/{format}"), data))
        }
        (Some(("bytes", Json::String(data))), "pdf") => Ok(encoded("application/pdf", data)),
        (Some(("bytes", Json::String(data))), "csv" | "html" | "md" | "txt") => {
            let bytes = STANDARD
                .decode(data)
                .map_err(|error| format!("the bytes of a document: {error}"))?;
            Ok(plain(&String::from_utf8_lossy(&bytes)))
        }
        (Some(("bytes", _)), format) => {
            Err(unsupported(&format!("a document in the format `{format}`")))
        }
        (source, _) => Err(unsupported(&format!(
            "a file from `{}`",
            source.map_or("", |(name, _)| name)
        ))),
    }
}

/// Rewrites a document of Messages that has taken `time`.
pub(super) fn of_message(message: &Json, time: Duration) -> Json {
    let content = list(message, "/content").iter().filter_map(of_block);
    let reason = match text(message, "/stop_reason") {
        "refusal" => "content_filtered",
        reason => reason,
    };
    let tokens = [
        "input",
        "output",
        "cache_read_input",
        "cache_creation_input",
    ]
    .map(|name| count(message, &format!("/usage/{name}_tokens")));
    let [input, output, read, written] = tokens;
    json!({
        "output": { "message": { "role": "assistant", "content": content.collect::<Json>() } },
        "stopReason": reason,
        "usage": {
            "inputTokens": input, "outputTokens": output, "totalTokens": tokens.into_iter().fold(0, u64::saturating_add),
            "cacheReadInputTokens": read, "cacheWriteInputTokens": written,
        },
        "metrics": { "latencyMs": u64::try_from(time.as_millis()).unwrap_or(u64::MAX) },
    })
}
