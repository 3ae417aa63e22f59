//! The variant of a format that one server takes.
//!
//! Servers that share a format differ in details, and the name of a model does not tell them. So an endpoint begins with
//! the likeliest variant, and [`crate::concession`] changes it.

/// A format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    /// OpenAI's Chat Completions, which most servers speak.
    Chat,
    /// OpenAI's Responses API.
    Responses,
    Anthropic,
    Gemini,
    Ollama,
    /// Bedrock's ConverseStream.
    Converse,
    /// Google's Interactions API.
    Interactions,
    /// Version 1 of Cohere's API.
    Cohere,
}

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
    /// True if the server may store a chat completion unless the request forbids that. Other servers can refuse the field.
    pub(crate) stores_chats: bool,
    /// True if the model is known to return encrypted reasoning on request.
    pub(crate) seals_reasoning: bool,
    /// The highest limit of an answer.
    pub(crate) max_tokens: u32,
    /// True if `max_tokens` does not depend on the length of the prompt.
    pub(crate) limit_is_of_model: bool,
    /// True if the model takes the pictures that tools return.
    pub(crate) sees_pictures: bool,
    /// True if the server takes requests to cache a prompt or to return encrypted reasoning.
    pub(crate) takes_hints: bool,
    /// True if the address lacks the `/v1` at its end.
    pub(crate) lacks_version: bool,
    /// True if the server takes the thinking of earlier turns back. It refuses that after a change of the messages before it.
    pub(crate) takes_thinking: bool,
    /// True if the server refuses an earlier call without its reasoning, which a thread does not keep.
    pub(crate) needs_reasoning: bool,
    /// False if a message can have only one call of a tool.
    pub(crate) takes_parallel_calls: bool,
    /// True if the model cannot switch its thinking off.
    pub(crate) always_thinks: bool,
    /// True if the model takes a temperature, `top_p` and `top_k`.
    pub(crate) takes_sampling: bool,
    /// True if a request can force the model to call a tool.
    pub(crate) takes_forced_tools: bool,
    /// True if Claude takes a number of tokens for its thinking, instead of an effort.
    pub(crate) thinks_by_budget: bool,
    /// False if a cloud refuses the effort of reasoning.
    pub(crate) takes_effort: bool,
    /// False if the server refuses a guest's header `anthropic-beta`.
    pub(crate) takes_betas: bool,
    /// False if Vertex refuses the ids of Gemini's calls.
    pub(crate) takes_call_ids: bool,
    /// False if a model at Bedrock takes tools only in a request for a whole answer.
    pub(crate) streams_tools: bool,
    /// True at Bedrock and Vertex, which offer less than a model's maker.
    pub(crate) is_in_cloud: bool,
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
        // A server for open models enforces a schema with a grammar, which leaves no way to write a call. llama.cpp
        // reports no error then, and the model invents the result of the tool.
        let has_grammar =
            matches!(format, Format::Chat | Format::Ollama) && version.is_none() && !is_o_series;
        Self {
            format,
            schemas: match has_grammar || is_old_gemini || format == Format::Cohere {
                true => SchemaSupport::WithoutTools,
                false => SchemaSupport::Always,
            },
            hides_schemas: has_grammar,
            counts_completion: is_openai || is_o_series || version >= Some((5, 0)),
            stores_chats: is_openai,
            seals_reasoning: (is_o_series || version >= Some((5, 0))) && !model.contains("-chat"),
            max_tokens: u32::MAX,
            limit_is_of_model: true,
            sees_pictures: format != Format::Cohere,
            takes_hints: true,
            lacks_version: false,
            takes_thinking: true,
            needs_reasoning: false,
            takes_parallel_calls: true,
            always_thinks: matches!(format, Format::Gemini | Format::Interactions)
                && model.contains("-pro"),
            takes_sampling: true,
            takes_forced_tools: true,
            thinks_by_budget: false,
            takes_effort: true,
            takes_betas: true,
            takes_call_ids: true,
            streams_tools: true,
            is_in_cloud: false,
        }
    }

    /// The likeliest variant at Bedrock or Vertex.
    pub(crate) fn in_cloud(mut self, model: &str) -> Self {
        self.is_in_cloud = true;
        let claude = claude_version(model);
        if self.format != Format::Gemini && claude < Some((4, 5)) {
            self.schemas = SchemaSupport::Never;
        }
        let first_with_effort = if self.format == Format::Converse {
            (4, 7)
        } else {
            (4, 6)
        };
        self.thinks_by_budget = claude.is_some_and(|version| version < first_with_effort);
        // The ARN of a company's inference profile does not name its model.
        self.takes_hints = self.format != Format::Converse
            || claude.is_some()
            || model.contains("application-inference-profile");
        self
    }
}

/// The version in a name such as `eu.anthropic.claude-sonnet-4-5-20250929-v1:0`. A Claude without one counts as the newest.
fn claude_version(model: &str) -> Option<(u32, u32)> {
    let (_, name) = model.split_once("claude")?;
    let mut numbers = name
        .split(['-', '@'])
        .filter(|part| part.len() <= 2)
        .filter_map(|part| part.parse().ok());
    Some((
        numbers.next().unwrap_or(u32::MAX),
        numbers.next().unwrap_or_default(),
    ))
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
    fn a_schema_does_not_keep_an_open_model_from_its_tools() {
        let schemas = |model| Dialect::guess(Format::Chat, model, false).schemas;
        assert_eq!(schemas("gpt-4o"), SchemaSupport::Always);
        for model in ["qwen3", "gpt-oss-20b"] {
            assert_eq!(schemas(model), SchemaSupport::WithoutTools, "{model}");
        }
    }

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
