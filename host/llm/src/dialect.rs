//! The variant of a format that one server takes.
//!
//! Servers that share a format differ in details, and the name of a model does not tell them. So an endpoint begins with
//! the likeliest variant. If the server refuses something that the host itself has chosen, the endpoint asks again
//! without it, and remembers the variant that was answered. Settings of the manifest are never given up.

use crate::error::EndpointError;
use crate::formats::Format;
use crate::prompt::Prompt;

/// Where the schema of an answer goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SchemaSupport {
    /// The server enforces it in each request.
    Always,
    /// The server cannot enforce it in a request with tools.
    WithoutTools,
    /// It is only a part of the instructions.
    Never,
}

/// What one server takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the details are independent")]
pub(crate) struct Dialect {
    pub(crate) format: Format,
    pub(crate) schemas: SchemaSupport,
    /// True if the model does not see the schema that its server enforces.
    pub(crate) hides_schemas: bool,
    /// True if the limit of an answer is named `max_completion_tokens`.
    pub(crate) counts_completion: bool,
    /// The highest limit of an answer.
    pub(crate) max_tokens: u32,
    /// True if `max_tokens` does not depend on the length of the prompt.
    limit_is_of_model: bool,
    /// True if the model takes the pictures that tools return.
    pub(crate) sees_pictures: bool,
    /// True if the server takes requests to cache a prompt or to return encrypted reasoning.
    pub(crate) takes_hints: bool,
    /// True if the address lacks the `/v1` at its end.
    pub(crate) lacks_version: bool,
}

impl Dialect {
    /// The likeliest variant. `is_openai` is true for OpenAI's own address.
    pub(crate) fn guess(format: Format, model: &str, is_openai: bool) -> Self {
        let version = model.strip_prefix("gpt-").and_then(version);
        let is_o_series = ["o1", "o3", "o4"]
            .iter()
            .any(|name| model.starts_with(name));
        // From 5.6 on, Chat Completions refuses tools unless the model does not reason.
        let needs_responses =
            version >= Some((5, 6)) || model.contains("-pro") || model.contains("codex");
        let format = match format {
            Format::Chat if is_openai && needs_responses => Format::Responses,
            format => format,
        };
        let is_old_gemini = model.starts_with("gemini-1") || model.starts_with("gemini-2");
        Self {
            format,
            schemas: match format == Format::Ollama || is_old_gemini {
                true => SchemaSupport::WithoutTools,
                false => SchemaSupport::Always,
            },
            hides_schemas: matches!(format, Format::Chat | Format::Ollama)
                && version.is_none()
                && !is_o_series,
            counts_completion: is_openai || is_o_series || version >= Some((5, 0)),
            max_tokens: u32::MAX,
            limit_is_of_model: true,
            sees_pictures: true,
            takes_hints: true,
            lacks_version: false,
        }
    }

    /// What to remember of a variant that was answered, if `known` was refused. The server may have refused only one
    /// schema or one picture, or a limit that did not fit beside a long prompt. Later requests begin with them again.
    pub(crate) const fn lasting(self, known: Self) -> Self {
        Self {
            schemas: known.schemas,
            sees_pictures: known.sees_pictures,
            max_tokens: if self.limit_is_of_model {
                self.max_tokens
            } else {
                known.max_tokens
            },
            ..self
        }
    }

    /// The variant to try after the server has refused `prompt`. `None` if the error has another cause.
    pub(crate) fn after(self, error: &EndpointError, prompt: &Prompt) -> Option<Self> {
        let status = error.status?;
        let reason = error.reason.to_lowercase();
        let says = |words: &[&str]| words.iter().any(|word| reason.contains(word));
        // llama.cpp and Ollama refuse some requests with status 500.
        let is_refusal = matches!(status, 400 | 402 | 404 | 413 | 415 | 422 | 500 | 501);
        let mut next = self;
        if !is_refusal {
            return None;
        } else if self.format == Format::Chat && says(&["/responses"]) {
            next.format = Format::Responses;
        } else if self.format == Format::Chat
            && !self.counts_completion
            && says(&[
                "'max_completion_tokens' instead",
                "use max_completion_tokens",
                "use `max_completion_tokens`",
            ])
        {
            next.counts_completion = true;
        } else if prompt.has_tool_pictures()
            && says(&["image", "vision", "multimodal", "multi-modal", "content"])
        {
            next.sees_pictures = false;
        } else if self.takes_hints && says(&["cache_control", "encrypted"]) {
            next.takes_hints = false;
        } else if prompt.schema.is_some()
            && says(&[
                "schema",
                "format",
                "mime",
                "json",
                "grammar",
                "output_config",
            ])
        {
            next.schemas = match prompt.tools.is_empty() {
                true => SchemaSupport::Never,
                false => SchemaSupport::WithoutTools,
            };
        } else if prompt.limit.tokens > prompt.limit.least && says(&["token", "context", "length"])
        {
            // The message usually has the limit of the model. If it was the size of the context, the next one is lower.
            let numbers = reason.split(|c: char| !c.is_ascii_digit());
            let lower = prompt.limit.least..prompt.limit.tokens;
            let named = numbers.filter_map(|number| number.parse().ok());
            let named = named.filter(|number| lower.contains(number)).min();
            next.max_tokens = named.unwrap_or(prompt.limit.least);
            next.limit_is_of_model &= !says(&["context", "prompt", "input", "credit", "minute"]);
        } else if self.format == Format::Anthropic && status == 404 && !says(&["model"]) {
            next.lacks_version = true;
        }
        (next != self).then_some(next)
    }
}

/// The version at the beginning of a name such as `5.6-sol` or `4o`.
fn version(name: &str) -> Option<(u32, u32)> {
    let end = name.find(|c: char| !c.is_ascii_digit() && c != '.');
    let numbers = name.get(..end.unwrap_or(name.len()))?;
    let (major, minor) = numbers.split_once('.').unwrap_or((numbers, "0"));
    // Azure writes 3.5 as 35.
    let major = major
        .parse()
        .ok()
        .map(|major| if major == 35 { 3 } else { major })?;
    Some((major, minor.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn current_models_of_openai_use_the_responses_api() {
        let format = |model, is_openai| Dialect::guess(Format::Chat, model, is_openai).format;
        for model in [
            "gpt-5.6-sol",
            "gpt-5.10",
            "gpt-6-astra",
            "gpt-5.1-codex-max",
            "o3-pro",
        ] {
            assert_eq!(format(model, true), Format::Responses, "{model}");
            // A gateway may have only Chat Completions.
            assert_eq!(format(model, false), Format::Chat, "{model}");
        }
        for model in ["gpt-5.5", "gpt-4o", "gpt-35-turbo", "o3"] {
            assert_eq!(format(model, true), Format::Chat, "{model}");
        }
    }
}
