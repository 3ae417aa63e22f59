//! Requests for Bedrock's ConverseStream. [`super::bedrock`] reads the answers.

use super::anthropic::{self, CallIds};
use super::{WireRequest, present, text, unfit};
use crate::error::EndpointError;
use crate::legacy;
use crate::prompt::{Entry, Part, Prompt, SentResult, SentTurn, pictures_of};
use crate::schema::FIELD;
use crate::types::Attachment;
use serde_json::{Map, Value as Json, json};

/// The endings of media types, each with its kind of block and its format there.
const FILES: [(&str, &str, &str); 15] = [
    ("image/jpeg", "image", "jpeg"),
    ("image/jpg", "image", "jpeg"),
    ("image/png", "image", "png"),
    ("image/gif", "image", "gif"),
    ("image/webp", "image", "webp"),
    ("/pdf", "document", "pdf"),
    ("/msword", "document", "doc"),
    ("ml.document", "document", "docx"),
    (".ms-excel", "document", "xls"),
    ("ml.sheet", "document", "xlsx"),
    ("video/mp4", "video", "mp4"),
    ("video/quicktime", "video", "mov"),
    ("video/webm", "video", "webm"),
    ("audio/mpeg", "audio", "mp3"),
    ("wav", "audio", "wav"),
];

pub(super) fn request(prompt: &Prompt) -> Result<WireRequest, EndpointError> {
    let mut messages = Conversation::of(prompt)?;
    let mut system = Vec::from_iter(prompt.instructions().map(|text| json!({ "text": text })));
    if prompt.dialect.takes_hints {
        let is_question = |(role, blocks): &(&str, Vec<Json>)| {
            *role == "user" && blocks.iter().all(|block| block.get("toolResult").is_none())
        };
        let places = super::cached_messages(prompt, messages.iter().map(is_question));
        let marked = messages
            .iter_mut()
            .enumerate()
            .filter(|(place, _)| places.contains(place));
        marked
            .map(|(_, (_, blocks))| blocks)
            .chain([&mut system])
            .for_each(cache);
    }
    let tools = prompt.tools.iter().map(|tool| {
        let description = Some(&tool.description).filter(|text| !text.trim().is_empty());
        json!({ "toolSpec": present(json!({ "name": tool.name, "description": description, "inputSchema": { "json": tool.parameters } })) })
    });
    let format = prompt.schema.as_ref().map(|schema| {
        json!({ "type": "json_schema", "structure": { "jsonSchema": { "name": FIELD, "schema": schema.to_string() } } })
    });
    let (effort, further) = reasoning(prompt);
    let output = present(json!({ "textFormat": format, "effort": effort }));
    // At its highest effort, Nova refuses a limit and a temperature.
    let takes_settings = text(&further, "/reasoningConfig/maxReasoningEffort") != "high";
    let body = json!({
        "system": system,
        "messages": messages.iter().map(|(role, blocks)| json!({ "role": role, "content": blocks })).collect::<Json>(),
        "toolConfig": (!prompt.tools.is_empty()).then(|| json!({ "tools": tools.collect::<Json>() })),
        "inferenceConfig": takes_settings.then(|| present(json!({ "maxTokens": prompt.limit.tokens, "temperature": prompt.temperature }))),
        "outputConfig": (output != json!({})).then_some(output),
        "additionalModelRequestFields": (further != json!({})).then_some(further),
    });
    // The name may be an ARN.
    let is_streamed = prompt.dialect.streams_tools || prompt.tools.is_empty();
    let path = format!(
        "model/{}/converse{}",
        prompt.model.replace('/', "%2F").replace(':', "%3A"),
        if is_streamed { "-stream" } else { "" }
    );
    Ok(WireRequest {
        is_binary: true,
        ..WireRequest::new(path, body, anthropic::read)
    })
}

/// Removes the fields from an `extra_body` on which records and budgets rely. Only a stored version can have them.
pub(crate) fn remove_own_fields(extra: &mut Map<String, Json>) {
    for (table, name) in [("inferenceConfig", "maxTokens"), ("toolConfig", "tools")] {
        if let Some(Json::Object(fields)) = extra.get_mut(table) {
            fields.shift_remove(name);
        }
    }
    extra.retain(|_, value| *value != json!({}));
}

/// Removes the `toolChoice` of an `extra_body` from a request without tools, where Bedrock refuses it.
pub(crate) fn remove_idle_choice(body: &mut Json) {
    if let Json::Object(fields) = body {
        fields.retain(|name, value| name != "toolConfig" || value.get("tools").is_some());
    }
}

/// True if the host knows how to switch the reasoning of this model off.
pub(crate) fn can_stop_reasoning(model: &str) -> bool {
    ["claude", "openai.", "amazon."]
        .iter()
        .any(|name| model.contains(name))
}

/// The effort in Bedrock's own field, or else in the further fields, where each maker expects its own form.
fn reasoning(prompt: &Prompt) -> (Option<&str>, Json) {
    let is = |name| prompt.model.contains(name);
    let Some(effort) = prompt.effort.as_deref() else {
        return (None, json!({}));
    };
    let level = match effort {
        "none" | "minimal" | "low" => "low",
        "medium" => "medium",
        _ => "high",
    };
    let further = match effort {
        _ if is("claude") => match anthropic::reasoning(prompt) {
            (Some(effort), _) => {
                json!({ "thinking": { "type": "adaptive" }, "output_config": { "effort": effort } })
            }
            (None, thinking) => present(json!({ "thinking": thinking })),
        },
        _ if is("gpt-oss") => json!({ "reasoning_effort": level }),
        _ if is("openai.") => json!({ "reasoning": { "effort": effort } }),
        "none" => json!({}),
        _ if is("amazon.") => {
            json!({ "reasoningConfig": { "type": "enabled", "maxReasoningEffort": level } })
        }
        "minimal" => return (Some(level), json!({})),
        _ => return (Some(effort), json!({})),
    };
    (None, further)
}

/// Marks the end of the blocks for the cache. Bedrock refuses a mark after a document that it turns into text.
fn cache(blocks: &mut Vec<Json>) {
    if let Some(last) = blocks
        .iter()
        .rposition(|block| ["", "pdf"].contains(&text(block, "/document/format")))
    {
        blocks.insert(last + 1, json!({ "cachePoint": { "type": "default" } }));
    }
}

/// Writes the messages of a prompt.
struct Conversation<'a> {
    prompt: &'a Prompt,
    ids: CallIds,
    documents: usize,
}

impl<'a> Conversation<'a> {
    /// Bedrock demands that the user begins, that the roles alternate, and that a text accompanies a document.
    fn of(prompt: &'a Prompt) -> Result<Vec<(&'static str, Vec<Json>)>, EndpointError> {
        let mut writer = Self {
            prompt,
            // Kimi reads the name of a tool from the id of its call.
            ids: CallIds::keeping(if prompt.model.contains("kimi") {
                ".:"
            } else {
                ""
            }),
            documents: 0,
        };
        let mut messages = vec![("user", Vec::new())];
        for entry in &prompt.entries {
            let (role, blocks) = match entry {
                Entry::System(_) => continue,
                Entry::User(parts) => ("user", writer.parts(parts)?),
                Entry::Assistant(turn) => ("assistant", writer.turn(turn)),
                Entry::Results(results) => ("user", writer.results(results)?),
            };
            for block in blocks {
                let is_result = |block: &Json| block.get("toolResult").is_some();
                match messages.last_mut() {
                    Some((last, earlier)) if *last == role => {
                        if writer.mixes_results()
                            || is_result(&block)
                            || !earlier.last().is_some_and(is_result)
                        {
                            earlier.push(block);
                        } else {
                            messages.extend([("assistant", Vec::new()), (role, vec![block])]);
                        }
                    }
                    _ => messages.push((role, vec![block])),
                }
            }
        }
        for (_, blocks) in &mut messages {
            let has = |kind| blocks.iter().any(|block| block.get(kind).is_some());
            if blocks.is_empty() || (has("document") && !has("text")) {
                blocks.push(json!({ "text": "(no text)" }));
            }
        }
        Ok(messages)
    }

    /// True if the model accepts pictures inside the results of tools, and other content in the same message.
    fn mixes_results(&self) -> bool {
        ["claude", "nova"]
            .iter()
            .any(|name| self.prompt.model.contains(name))
    }

    fn parts(&mut self, parts: &[Part]) -> Result<Vec<Json>, EndpointError> {
        let block = |part: &Part| match part {
            Part::Text(text) => Ok(json!({ "text": text })),
            Part::File(file) => self.file(file),
        };
        parts.iter().map(block).collect()
    }

    fn file(&mut self, file: &Attachment) -> Result<Json, EndpointError> {
        let (_, kind, format) = FILES
            .into_iter()
            .find(|(end, ..)| file.media_type.ends_with(end))
            .ok_or_else(|| unfit(file))?;
        // No two documents may share a name.
        let name = (kind == "document").then(|| {
            self.documents += 1;
            format!("attachment {}", self.documents)
        });
        Ok(
            json!({ kind: present(json!({ "format": format, "name": name, "source": { "bytes": file.data } })) }),
        )
    }

    /// Bedrock refuses calls and results in a request that offers no tools, so they then become texts.
    fn turn(&mut self, turn: &SentTurn) -> Vec<Json> {
        let hidden = legacy::hidden_thinking(&turn.state);
        let blocks = hidden.chain(anthropic::assistant(turn, self.prompt, &mut self.ids));
        let rewritten = |block: Json| match text(&block, "/type") {
            // Models that do not sign their reasoning refuse to get it back.
            "thinking" if text(&block, "/signature").is_empty() => None,
            "tool_use" if self.prompt.tools.is_empty() => Some(
                json!({ "text": format!("(I called {} with {})", text(&block, "/name"), block.get("input")?) }),
            ),
            _ => of_block(&block),
        };
        blocks.filter_map(rewritten).collect()
    }

    fn results(&mut self, results: &[SentResult]) -> Result<Vec<Json>, EndpointError> {
        let has_tools = !self.prompt.tools.is_empty();
        let nests_pictures = has_tools && self.mixes_results();
        let mut blocks = Vec::new();
        for result in results {
            let mut content = vec![json!({ "text": result.text })];
            for picture in result.pictures.iter().filter(|_| nests_pictures) {
                content.push(self.file(picture)?);
            }
            blocks.push(match has_tools {
                true => json!({ "toolResult": { "toolUseId": self.ids.sent(&result.id), "content": content } }),
                false => json!({ "text": format!("The tool {} returned: {}", result.tool, result.text) }),
            });
        }
        if !nests_pictures {
            blocks.extend(self.parts(&pictures_of(results))?);
        }
        Ok(blocks)
    }
}

/// Rewrites a block of an answer in Anthropic's format. Converse has no place for the work of the provider's own tools.
pub(crate) fn of_block(block: &Json) -> Option<Json> {
    let field = |name| block.get(name);
    Some(match text(block, "/type") {
        "text" => json!({ "text": field("text") }),
        "tool_use" => {
            json!({ "toolUse": { "toolUseId": field("id"), "name": field("name"), "input": field("input") } })
        }
        "thinking" => {
            json!({ "reasoningContent": { "reasoningText": { "text": field("thinking"), "signature": text(block, "/signature") } } })
        }
        "redacted_thinking" => json!({ "reasoningContent": { "redactedContent": field("data") } }),
        _ => return None,
    })
}
