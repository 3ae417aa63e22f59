//! What the host gives up if a server refuses a request.
//!
//! If the server refuses something that the host itself has chosen, the endpoint asks again without it. Settings of the
//! manifest are never given up, except that a model which always thinks takes its lowest effort for none, and that a model at
//! Bedrock or Vertex which refuses the effort is asked without one, with a warning.
//! A translated request was written for another model, so it can also lose its temperature and the force of its `tool_choice`.

use crate::dialect::{Dialect, Format, SchemaSupport};
use crate::error::EndpointError;
use crate::prompt::{Entry, Prompt};

impl Dialect {
    /// What to remember of a variant that was answered, if `known` was refused. The server may have refused only one
    /// schema or one picture, or a limit that did not fit beside a long prompt. Later requests begin with them again.
    /// A request with an effort of its own says nothing about others, because many models refuse settings only while they think.
    pub(crate) const fn lasting(self, known: Self, has_own_effort: bool) -> Self {
        let usual = if has_own_effort { known } else { self };
        Self {
            takes_sampling: usual.takes_sampling,
            takes_forced_tools: usual.takes_forced_tools,
            schemas: known.schemas,
            sees_pictures: known.sees_pictures,
            takes_thinking: known.takes_thinking,
            takes_betas: known.takes_betas,
            takes_effort: usual.takes_effort || self.thinks_by_budget,
            max_tokens: if self.limit_is_of_model {
                self.max_tokens
            } else {
                known.max_tokens
            },
            ..self
        }
    }

    /// True if the variant differs from `known` in more than the way in which the host writes a conversation. Only then does it
    /// change a body that a guest has written.
    pub(crate) fn changes_any_body(self, known: Self) -> bool {
        let Self {
            schemas,
            sees_pictures,
            takes_hints,
            takes_thinking,
            needs_reasoning,
            takes_parallel_calls,
            always_thinks,
            takes_sampling,
            takes_forced_tools,
            ..
        } = known;
        known
            != Self {
                schemas,
                sees_pictures,
                takes_hints,
                takes_thinking,
                needs_reasoning,
                takes_parallel_calls,
                always_thinks,
                takes_sampling,
                takes_forced_tools,
                ..self
            }
    }

    /// The end of the message for an error that no variant avoids.
    pub(crate) fn advice(self, error: &EndpointError) -> &'static str {
        match self.format == Format::Ollama && error.is_context_full() {
            true => {
                "; give Ollama a larger context, as in extra_body = { options = { num_ctx = 32768 } }"
            }
            false => "",
        }
    }

    /// The variant that retells parallel calls one by one, if they may be the cause of an error. The chat templates of open models
    /// refuse them in words of their own.
    pub(crate) fn with_single_calls(self, error: &EndpointError, prompt: &Prompt) -> Option<Self> {
        let reason = error.reason.to_lowercase();
        let names_them = reason.contains("tool")
            && ["single", "parallel", "multiple", "only one"]
                .iter()
                .any(|word| reason.contains(word));
        let has_template = matches!(
            self.format,
            Format::Chat | Format::Ollama | Format::Converse
        );
        let may_be_cause = match error.status? {
            400 | 422 => {
                names_them || (has_template && error.may_be_about_file() && !error.is_final())
            }
            500 => names_them,
            _ => false,
        };
        let is_parallel =
            |entry: &Entry| matches!(entry, Entry::Assistant(turn) if turn.calls.len() > 1);
        (self.takes_parallel_calls && may_be_cause && prompt.entries.iter().any(is_parallel))
            .then_some(Self {
                takes_parallel_calls: false,
                ..self
            })
    }

    /// The variant to try after the server has refused `prompt`. `None` if the error has another cause.
    #[expect(clippy::too_many_lines, reason = "split it before it grows")]
    pub(crate) fn after(self, error: &EndpointError, prompt: &Prompt) -> Option<Self> {
        // An account with little money may still pay for a shorter answer.
        let status = error
            .status
            .filter(|status| !error.is_final() || *status == 402)?;
        let reason = error.reason.to_lowercase();
        let words: Vec<&str> = reason.split(|c: char| !c.is_ascii_alphanumeric()).collect();
        let says = |any: &[&str]| any.iter().any(|word| words.contains(word));
        let is_refusal = matches!(status, 400 | 404 | 413 | 415 | 422);
        // llama.cpp and Ollama refuse what a model cannot do with status 500.
        let is_unsupported = is_refusal
            || (matches!(status, 500 | 501)
                && says(&["support", "supported", "unsupported", "cannot", "missing"]));
        let is_too_long = match status {
            // An account or a rate limit may have room for a shorter answer.
            402 => says(&["afford", "fewer"]),
            429 => reason.contains("too large") || says(&["tpm"]),
            _ => {
                is_refusal
                    && (says(&[
                        "tokens",
                        "token",
                        "maxtokens",
                        "maxoutputtokens",
                        "context",
                        "length",
                    ]) || (status != 404 && reason.ends_with(": ")))
            }
        };
        let is_chat = is_refusal && self.format == Format::Chat;
        let is_converse = self.format == Format::Converse;
        let is_like_anthropic = is_converse || self.format == Format::Anthropic;
        let is_about_thinking = is_refusal && is_like_anthropic && says(&["thinking"]);
        let mut next = self;
        if is_about_thinking && says(&["signature", "modified"]) {
            next.takes_thinking = false;
        } else if is_about_thinking && self.thinks_by_budget && prompt.effort.is_some() {
            // A budget for thinking rules out a temperature, a forced call and a short answer.
            next.takes_effort = false;
        } else if is_refusal && is_converse && says(&["streaming"]) && says(&["tool", "tools"]) {
            next.streams_tools = false;
        } else if is_refusal && self.is_in_cloud && reason.contains("unknown name \"id\"") {
            next.takes_call_ids = false;
        } else if (is_about_thinking
            && says(&["disabled"])
            && prompt.effort.as_deref() == Some("none"))
            || (is_refusal
                && matches!(self.format, Format::Gemini | Format::Interactions)
                && says(&["minimal"]))
        {
            next.always_thinks = true;
        } else if is_refusal
            && prompt.is_relayed
            && !says(&["range"])
            && ["temperature", "top_p", "top_k"]
                .iter()
                .any(|name| reason.contains(name))
            && says(&[
                "deprecated",
                "support",
                "supported",
                "unsupported",
                "thinking",
            ])
        {
            next.takes_sampling = false;
        } else if is_refusal
            && prompt.is_relayed
            && is_like_anthropic
            && (reason.contains("tool_choice") || says(&["forced", "toolchoice"]))
        {
            next.takes_forced_tools = false;
        } else if is_refusal && self.is_in_cloud && reason.contains("anthropic-beta") {
            next.takes_betas = false;
        } else if is_refusal
            && is_converse
            && self.takes_effort
            && prompt.effort.is_some()
            && !prompt.model.contains("claude")
            && says(&["effort", "reasoningconfig", "outputconfig"])
        {
            next.takes_effort = false;
        } else if is_converse
            && self.takes_hints
            && (is_refusal || status == 403)
            && says(&["caching", "cachepoint"])
        {
            next.takes_hints = false;
        } else if is_chat && reason.contains("reasoning_content") && says(&["missing", "passed"]) {
            next.needs_reasoning = true;
        } else if is_chat && reason.contains("/responses") {
            next.format = Format::Responses;
        } else if is_chat
            && !self.counts_completion
            && reason.contains("max_completion_tokens")
            && says(&["use", "instead"])
        {
            next.counts_completion = true;
        } else if is_unsupported
            && prompt.has_tool_pictures()
            && says(&[
                "image",
                "images",
                "vision",
                "multimodal",
                "modal",
                "content",
            ])
        {
            next.sees_pictures = false;
        } else if is_refusal && self.takes_hints && says(&["cache", "encrypted"]) {
            next.takes_hints = false;
        } else if is_unsupported
            && prompt.schema.is_some()
            && says(&[
                "schema",
                "format",
                "mime",
                "json",
                "grammar",
                "structured",
                "outputconfig",
                "textformat",
            ])
        {
            next.schemas = match prompt.tools.is_empty() {
                true => SchemaSupport::Never,
                false => SchemaSupport::WithoutTools,
            };
        } else if is_too_long && prompt.limit.tokens > prompt.limit.least {
            // The message usually has the limit of the model. If it was the size of the context, the next one is lower.
            let lower = prompt.limit.least..prompt.limit.tokens;
            let named = words.iter().filter_map(|word| word.parse().ok());
            let named = named
                .filter(|number| lower.contains(number) && status != 429)
                .min();
            next.max_tokens = named.unwrap_or(prompt.limit.least);
            next.limit_is_of_model &= status != 402
                && !says(&["context", "prompt", "input", "inputs"])
                && (status != 429 || says(&["large"]));
        } else if self.format == Format::Anthropic && status == 404 && !says(&["model"]) {
            next.lacks_version = true;
        }
        (next != self).then_some(next)
    }
}
