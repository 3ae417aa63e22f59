//! The formats that the released interface has no case for. A body names such a format in its field `$format`.
//!
//! These formats can spell a setting in several ways. The rules and the provider of models both read a body through
//! [`FurtherFormat::take`], so they cannot disagree about it.

use super::{STORED, URLS, is_in};
use serde_json::{Map, Value as Json};
use std::collections::BTreeSet;

const FIELD: &str = "$format";
/// The fields of Gemini whose content is the program's own data.
const GEMINI_DATA: &str = "args labels parameters parametersJsonSchema partMetadata response responseJsonSchema responseSchema";

/// A format beyond Chat Completions, Responses and Messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FurtherFormat {
    /// Gemini's `generateContent`.
    Gemini,
    /// Bedrock's Converse.
    Converse,
    /// OpenAI's embeddings.
    Embeddings,
    /// Gemini's `embedContent` and `batchEmbedContents`.
    GeminiEmbeddings,
}

impl FurtherFormat {
    /// Takes the name of the format out of a body, and leaves one spelling of each setting. Gemini's fields are then in camel
    /// case, and the settings of Converse have the names and places that they have in Messages.
    pub fn take(fields: &mut Map<String, Json>) -> Option<Self> {
        let format = match fields.get(FIELD)?.as_str()? {
            "gemini" => Self::Gemini,
            "converse" => Self::Converse,
            "embeddings" => Self::Embeddings,
            "gemini-embeddings" => Self::GeminiEmbeddings,
            _ => return None,
        };
        fields.shift_remove(FIELD);
        match format {
            Self::Gemini | Self::GeminiEmbeddings => use_camel_case(fields),
            // The fields of the model can have another `inferenceConfig`.
            Self::Converse => {
                lift(fields, "inferenceConfig", snake_case);
                lift(fields, "additionalModelRequestFields", str::to_owned);
                lift(fields, "inferenceConfig", snake_case);
            }
            Self::Embeddings => {}
        }
        Some(format)
    }

    /// Adds the extras of one field. False if the field means what it means in the other formats.
    pub(super) fn add_extras(
        self,
        name: &str,
        value: &Json,
        extras: &mut BTreeSet<String>,
    ) -> bool {
        match (self, name) {
            // The host passes on only the content that is inside the request, and refuses or leaves out these settings.
            (Self::Converse, _) => {
                return is_in(
                    "additionalModelResponseFieldPaths anthropic_beta guardrailConfig messages outputConfig performanceConfig \
                     projectIdentifier promptVariables requestMetadata serviceTier system toolConfig",
                    name,
                );
            }
            (Self::Gemini, "contents" | "systemInstruction")
            | (Self::GeminiEmbeddings, "content" | "requests") => add_files(value, extras),
            (Self::Gemini, "tools") => {
                let tools = value
                    .as_array()
                    .map_or(std::slice::from_ref(value), Vec::as_slice);
                let kinds = tools.iter().filter_map(Json::as_object).flatten();
                let kinds = kinds.filter(|(kind, tool)| {
                    !tool.is_null() && !is_in("computerUse functionDeclarations", kind)
                });
                extras.extend(kinds.map(|(kind, _)| kind.clone()));
            }
            (Self::Gemini, "cachedContent") => extras.extend([STORED.to_owned()]),
            (Self::Gemini, "serviceTier") if value == "flex" || value == "standard" => {}
            (
                Self::Gemini,
                "generationConfig" | "labels" | "safetySettings" | "store" | "stream"
                | "toolConfig",
            )
            | (Self::Embeddings, "dimensions" | "encoding_format" | "input" | "user")
            | (Self::GeminiEmbeddings, "outputDimensionality" | "taskType" | "title")
            | (_, "model") => {}
            _ => extras.extend([name.to_owned()]),
        }
        true
    }

    /// Gives the settings that conditions look for the names that they have in the other formats.
    pub(super) fn add_usual_names(self, fields: &mut Map<String, Json>) {
        if self == Self::Gemini {
            let config = fields.get("generationConfig").cloned().unwrap_or_default();
            for (usual, own) in [
                ("temperature", "temperature"),
                ("max_tokens", "maxOutputTokens"),
            ] {
                fields.extend(
                    config
                        .get(own)
                        .map(|value| (usual.to_owned(), value.clone())),
                );
            }
        }
        fields.retain(|name, _| !is_in("content contents requests systemInstruction", name));
    }

    /// The value of the header `anthropic-beta`, which Converse has in its body.
    #[must_use]
    pub fn betas(self, fields: &Map<String, Json>) -> String {
        let betas = fields
            .get("anthropic_beta")
            .filter(|_| self == Self::Converse);
        let betas = betas.map_or(&[][..], |betas| {
            betas
                .as_array()
                .map_or(std::slice::from_ref(betas), Vec::as_slice)
        });
        Vec::from_iter(betas.iter().filter_map(Json::as_str)).join(",")
    }
}

/// Moves the fields of an inner object to the top.
fn lift(fields: &mut Map<String, Json>, name: &str, renamed: fn(&str) -> String) {
    if let Some(Json::Object(inner)) = fields.shift_remove(name) {
        fields.extend(
            inner
                .into_iter()
                .map(|(name, value)| (renamed(&name), value)),
        );
    }
}

fn snake_case(name: &str) -> String {
    let letters = name.chars().flat_map(|c| {
        let gap = c.is_ascii_uppercase().then_some('_');
        gap.into_iter().chain([c.to_ascii_lowercase()])
    });
    letters.collect()
}

/// A name of Gemini in camel case. Its server takes snake case too, and its SDK for Python sends both.
#[must_use]
pub fn camel_case(name: &str) -> String {
    let mut is_first = false;
    let letters = name.chars().filter_map(|c| {
        let begins_word = std::mem::replace(&mut is_first, c == '_');
        (c != '_').then(|| {
            if begins_word {
                c.to_ascii_uppercase()
            } else {
                c
            }
        })
    });
    letters.collect()
}

fn use_camel_case(fields: &mut Map<String, Json>) {
    fn visit(json: &mut Json) {
        match json {
            Json::Array(items) => items.iter_mut().for_each(visit),
            Json::Object(fields) => use_camel_case(fields),
            _ => {}
        }
    }
    for (name, mut value) in std::mem::take(fields) {
        let name = camel_case(&name);
        if !is_in(GEMINI_DATA, &name) {
            visit(&mut value);
        }
        fields.insert(name, value);
    }
}

/// Finds the files that Gemini would have to load.
fn add_files(content: &Json, extras: &mut BTreeSet<String>) {
    for item in content.as_array().into_iter().flatten() {
        add_files(item, extras);
    }
    let fields = content.as_object().into_iter().flatten();
    for (name, value) in fields.filter(|(name, _)| !is_in(GEMINI_DATA, name)) {
        let name = name.to_ascii_lowercase();
        match value
            .as_str()
            .filter(|_| name.ends_with("uri") || name.ends_with("url"))
        {
            Some(file) if file.starts_with("https://generativelanguage.googleapis.com/") => {
                extras.extend([STORED.to_owned()])
            }
            Some(_) => extras.extend([URLS.to_owned()]),
            None => add_files(value, extras),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{arguments, extras};
    use serde_json::{Value as Json, json};

    fn read(format: &str, mut body: Json) -> Json {
        body["$format"] = format.into();
        arguments("m", "", &body.to_string())
    }

    #[test]
    fn all_that_reaches_beyond_the_request_is_an_extra() {
        let part = |part: Json| json!({ "contents": [{ "parts": [part] }] });
        let file = json!({ "file_data": { "file_uri": "https://a.test/?secret" } });
        let own = json!({ "fileData": { "fileUri": "https://generativelanguage.googleapis.com/v1beta/files/a" } });
        let call = json!({ "toolUse": { "input": { "url": "https://a.test" } } });
        let more = |fields: Json| json!({ "additionalModelRequestFields": fields });
        for (format, body, expected) in [
            (
                "gemini",
                json!({ "tools": [{ "function_declarations": [] }], "generation_config": {}, "stream": true }),
                "",
            ),
            (
                "gemini",
                json!({ "tools": [{ "google_search": {}, "functionDeclarations": [] }] }),
                "m/googleSearch",
            ),
            (
                "gemini",
                json!({ "tools": { "urlContext": {} } }),
                "m/urlContext",
            ),
            (
                "gemini",
                json!({ "cached_content": "c", "temperature": 0 }),
                "m/stored m/temperature",
            ),
            ("gemini", part(file.clone()), "m/urls"),
            (
                "gemini",
                part(json!({ "functionResponse": { "parts": [own] } })),
                "m/stored",
            ),
            (
                "gemini",
                part(json!({ "functionCall": { "args": { "url": "https://a.test" } } })),
                "",
            ),
            (
                "gemini-embeddings",
                json!({ "requests": [{ "content": { "parts": [file] } }] }),
                "m/urls",
            ),
            (
                "converse",
                json!({ "messages": [{ "content": [call] }], "inferenceConfig": { "topP": 1 } }),
                "",
            ),
            (
                "converse",
                more(json!({ "tools": [{ "type": "web_search_20250305" }], "mcp_servers": [] })),
                "m/mcp_servers m/web_search",
            ),
            (
                "embeddings",
                json!({ "input": ["a"], "dimensions": 2, "api_base": "http://a.test" }),
                "m/api_base",
            ),
            ("other", json!({}), "m/$format"),
        ] {
            let arguments = read(format, body.clone());
            assert_eq!(
                Vec::from_iter(extras("m", &arguments)).join(" "),
                expected,
                "{body}"
            );
        }
    }

    #[test]
    fn conditions_see_the_settings_that_count_under_their_usual_names() {
        let gemini = json!({ "generationConfig": { "temperature": 0 }, "generation_config": { "temperature": 1, "max_output_tokens": 9 } });
        let converse = json!({
            "inferenceConfig": { "temperature": 0, "maxTokens": 9 },
            "additionalModelRequestFields": { "temperature": 1, "anthropic_beta": ["a", "b"] },
        });
        for (format, body, betas) in [("gemini", gemini, ""), ("converse", converse, "a,b")] {
            let seen = read(format, body);
            assert_eq!(
                json!([seen["temperature"], seen["max-tokens"], seen["betas"]]),
                json!([1, 9, betas])
            );
        }
    }
}
