//! The settings of a relayed request. Each known one is taken out of the body, and whatever remains prevents a translation.

use super::{GuestFormat, Losses, at, is_empty, set, take};
use crate::dialect::Format;
use crate::formats::text;
use crate::prompt::Prompt;
use crate::types::Request;
use manes_policy::classifier::TOKEN_LIMITS;
use serde_json::{Value as Json, json};

/// The places of one setting in Chat Completions, Responses, Messages, Gemini, Ollama and Converse. Empty if a format lacks it.
type Places = [&'static str; 6];

/// The settings whose values mean the same in all formats.
#[rustfmt::skip]
const COMMON: [Places; 9] = [
    ["/top_p", "/top_p", "/top_p", "/generationConfig/topP", "/options/top_p", "/inferenceConfig/topP"],
    ["/top_k", "", "/top_k", "/generationConfig/topK", "/options/top_k", ""],
    ["/stop", "", "/stop_sequences", "/generationConfig/stopSequences", "/options/stop", "/inferenceConfig/stopSequences"],
    ["/seed", "", "", "/generationConfig/seed", "/options/seed", ""],
    ["/presence_penalty", "", "", "/generationConfig/presencePenalty", "/options/presence_penalty", ""],
    ["/frequency_penalty", "", "", "/generationConfig/frequencyPenalty", "/options/frequency_penalty", ""],
    ["/verbosity", "/text/verbosity", "", "", "", ""],
    ["/service_tier", "/service_tier", "", "", "", ""],
    ["/store", "/store", "", "", "", ""],
];
/// Settings with the values that a request has anyway, as JSON.
const DEFAULTS: [(&str, &str); 12] = [
    ("/background", "false"),
    ("/frequency_penalty", "0"),
    ("/include", r#"["reasoning.encrypted_content"]"#),
    ("/logprobs", "false"),
    ("/modalities", r#"["text"]"#),
    ("/n", "1"),
    ("/presence_penalty", "0"),
    ("/response_format/type", r#""text""#),
    ("/service_tier", r#""auto""#),
    ("/store", "false"),
    ("/text/format/type", r#""text""#),
    ("/truncation", r#""disabled""#),
];
/// Labels and hints, which do not change the answer.
const HINTS: [&str; 8] = [
    "cache_control",
    "metadata",
    "prompt_cache_key",
    "prompt_cache_options",
    "prompt_cache_retention",
    "reasoning/summary",
    "safety_identifier",
    "user",
];

#[derive(Debug, PartialEq)]
enum ToolChoice {
    Auto,
    None,
    Any,
    Named(String),
}

/// The settings that an ordinary request does not have.
#[derive(Debug, PartialEq)]
pub(super) struct Settings {
    common: Vec<(Places, Json)>,
    choice: ToolChoice,
    /// True if a turn may have only one call.
    is_serial: bool,
}

const fn place(
    [chat, responses, anthropic, gemini, ollama, converse]: Places,
    format: Format,
) -> &'static str {
    match format {
        Format::Chat => chat,
        Format::Responses => responses,
        Format::Anthropic => anthropic,
        Format::Gemini => gemini,
        Format::Ollama => ollama,
        Format::Converse => converse,
        Format::Interactions | Format::Cohere => "",
    }
}

impl Settings {
    /// Reads a body that has lost its conversation, and sets what `request` can hold.
    ///
    /// # Errors
    /// A number has another type.
    pub(super) fn take(
        format: GuestFormat,
        mut body: Json,
        request: &mut Request,
        losses: &mut Losses,
    ) -> Result<Self, String> {
        let body = &mut body;
        for (path, default) in DEFAULTS {
            if at(body, path).to_string().trim_end_matches(".0") == default {
                take(body, path);
            }
        }
        for path in ["/model", "/stream", "/stream_options"] {
            take(body, path);
        }
        losses.left_out.extend(
            HINTS
                .into_iter()
                .filter(|name| !take(body, &format!("/{name}")).is_null()),
        );
        // Most other models either cannot reason or cannot stop it, and refuse to be told.
        if text(body, "/thinking/type") == "disabled" {
            take(body, "/thinking");
            losses.left_out.insert("thinking");
        }
        for name in TOKEN_LIMITS {
            let limit: Option<u32> = take_number(body, name)?;
            request.max_tokens = request.max_tokens.into_iter().chain(limit).min();
        }
        request.temperature = take_number(body, "temperature")?;
        request.schema = take_schema(body).map(|schema| schema.to_string());
        if let Some(stop @ Json::String(_)) = body.get_mut("stop") {
            *stop = json!([stop]);
        }
        let common = COMMON.map(|places| (places, take(body, place(places, format.into()))));
        let settings = Self {
            common: common
                .into_iter()
                .filter(|(_, value)| !is_empty(value))
                .collect(),
            is_serial: take(body, "/parallel_tool_calls") == false
                || take(body, "/tool_choice/disable_parallel_tool_use") == true,
            choice: take_choice(body).unwrap_or(ToolChoice::Auto),
        };
        losses.refuse_fields(body);
        Ok(settings)
    }

    /// True if the answer has to call a tool.
    pub(super) const fn forces_call(&self) -> bool {
        matches!(self.choice, ToolChoice::Any | ToolChoice::Named(_))
    }

    /// Adds the settings to the body of `prompt`. Returns the names of those that its format lacks.
    pub(super) fn write(&self, prompt: &Prompt, body: &mut Json) -> Vec<&'static str> {
        let format = prompt.dialect.format;
        let mut missing = Vec::new();
        for (places, value) in &self.common {
            match place(*places, format) {
                _ if !prompt.dialect.takes_sampling
                    && ["/top_p", "/top_k"].contains(&place(*places, Format::Chat)) => {}
                "" => missing.push(place(*places, Format::Chat).trim_start_matches('/')),
                path => set(body, path, value.clone()),
            }
        }
        if prompt.tools.is_empty() {
            return missing;
        }
        if self.forces_call() && !prompt.dialect.takes_forced_tools {
            self.choice.request_in_words(prompt, body);
        } else if self.choice != ToolChoice::Auto || self.is_serial {
            match self.choice.written(prompt) {
                Some((path, value)) => set(body, path, value),
                None => missing.extend((self.choice != ToolChoice::Auto).then_some("tool_choice")),
            }
        }
        match format {
            _ if !self.is_serial || self.choice == ToolChoice::None => {}
            Format::Chat | Format::Responses => set(body, "/parallel_tool_calls", json!(false)),
            Format::Anthropic => set(body, "/tool_choice/disable_parallel_tool_use", json!(true)),
            _ => missing.push("parallel_tool_calls"),
        }
        missing
    }
}

impl ToolChoice {
    /// Asks a model of Anthropic or Bedrock that cannot be forced for a call. It is offered only the named tool, if there is one.
    fn request_in_words(&self, prompt: &Prompt, body: &mut Json) {
        let is_converse = prompt.dialect.format == Format::Converse;
        let (tools, name_at) = if is_converse {
            ("/toolConfig/tools", "/toolSpec/name")
        } else {
            ("/tools", "/name")
        };
        if let (Self::Named(name), Some(Json::Array(tools))) = (self, body.pointer_mut(tools)) {
            tools.retain(|tool| text(tool, name_at) == prompt.names.sent(name));
        }
        let block = |text: &str| {
            crate::formats::present(
                json!({ "type": (!is_converse).then_some("text"), "text": text }),
            )
        };
        let mut system = match take(body, "/system") {
            Json::Array(blocks) => blocks,
            other => other.as_str().map(block).into_iter().collect(),
        };
        system.push(block("Answer only by calling one of the tools."));
        set(body, "/system", system.into());
        if !is_converse {
            set(body, "/tool_choice", json!({ "type": "auto" }));
        }
    }

    /// Its place and its value in the format of `prompt`.
    fn written(&self, prompt: &Prompt) -> Option<(&'static str, Json)> {
        let (mode, name) = match self {
            Self::Auto => ("auto", None),
            Self::None => ("none", None),
            Self::Any => ("any", None),
            Self::Named(name) => ("any", Some(prompt.names.sent(name))),
        };
        let value = match (prompt.dialect.format, name) {
            (Format::Chat, Some(name)) => {
                json!({ "type": "function", "function": { "name": name } })
            }
            (Format::Responses, Some(name)) => json!({ "type": "function", "name": name }),
            (Format::Chat | Format::Responses, None) => {
                json!(if mode == "any" { "required" } else { mode })
            }
            (Format::Anthropic, Some(name)) => json!({ "type": "tool", "name": name }),
            (Format::Anthropic, None) => json!({ "type": mode }),
            (Format::Gemini, name) => {
                let config = json!({ "mode": mode.to_uppercase(), "allowedFunctionNames": Vec::from_iter(name) });
                return Some((
                    "/toolConfig/functionCallingConfig",
                    crate::formats::present(config),
                ));
            }
            (Format::Converse, Some(name)) => {
                return Some((
                    "/toolConfig/toolChoice",
                    json!({ "tool": { "name": name } }),
                ));
            }
            (Format::Converse, None) => {
                return (mode != "none").then(|| ("/toolConfig/toolChoice", json!({ mode: {} })));
            }
            (Format::Ollama | Format::Interactions | Format::Cohere, _) => return None,
        };
        Some(("/tool_choice", value))
    }
}

fn take_number<T: serde::de::DeserializeOwned>(
    body: &mut Json,
    name: &str,
) -> Result<Option<T>, String> {
    serde_json::from_value(take(body, &format!("/{name}")))
        .map_err(|error| format!("`{name}`: {error}"))
}

fn take_choice(body: &mut Json) -> Option<ToolChoice> {
    let given = body.get("tool_choice")?;
    let choice = match given.get("type").unwrap_or(given).as_str()? {
        "auto" => ToolChoice::Auto,
        "none" => ToolChoice::None,
        "any" | "required" => ToolChoice::Any,
        "function" | "tool" => {
            ToolChoice::Named(text(given.get("function").unwrap_or(given), "/name").to_owned())
        }
        _ => return None,
    };
    take(body, "/tool_choice");
    Some(choice)
}

fn take_schema(body: &mut Json) -> Option<Json> {
    let places = [
        "/response_format",
        "/text/format",
        "/output_config/format",
        "/output_format",
    ];
    let path = places
        .into_iter()
        .find(|path| ["json_schema", "json_object"].contains(&text(at(body, path), "/type")))?;
    let format = take(body, path);
    let format = format.get("json_schema").unwrap_or(&format);
    let mut schema = format
        .get("schema")
        .cloned()
        .unwrap_or_else(|| json!({ "type": "object" }));
    if let Some(purpose @ Json::String(_)) = format.get("description") {
        set(&mut schema, "/description", purpose.clone());
    }
    Some(schema)
}
