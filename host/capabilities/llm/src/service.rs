//! What `uses` names: a provider, its format and address, and a model.

pub(crate) mod clouds;
mod providers;

use crate::dialect::Format;
use crate::formats::{WireRequest, converse, vertex};
use crate::prompt::Prompt;
use manes_manifest::ModelSection;
use providers::{PLANS, PROVIDERS};
use serde_json::{Map, Value as Json, json};

/// The endings of a model's name that can set the effort of reasoning.
const EFFORTS: [&str; 8] = [
    "zero", "none", "minimal", "low", "medium", "high", "xhigh", "max",
];
/// Models whose own names end in such a word.
const WHOLE_NAMES: [&str; 3] = ["deepseek-r1-zero", "qwen3.8-max", "qwen3p8-max"];

/// A model at a provider.
#[derive(Debug, Clone)]
pub(crate) struct Service {
    pub(crate) provider: String,
    pub(crate) format: Format,
    /// The name that the server gets.
    pub(crate) model: String,
    /// The effort at the end of the name in `uses`.
    pub(crate) effort: Option<String>,
    /// The variables that may contain the key, the best known one first.
    pub(crate) variables: &'static [&'static str],
    address: &'static str,
}

impl Service {
    /// Reads `PROVIDER/MODEL`.
    pub(crate) fn parse(section: &ModelSection) -> Result<Self, String> {
        let uses = &section.uses;
        let (provider, name) = uses.split_once('/').ok_or_else(|| {
            format!(
                "{uses:?} is not a model; write PROVIDER/MODEL, as in \"anthropic/claude-sonnet-5-5\", or script:FILE"
            )
        })?;
        let known = PROVIDERS
            .iter()
            .copied()
            .find(|(name, ..)| *name == provider);
        let numbered = is_numbered(provider).then_some(("", Format::Chat, "", &[][..]));
        let (_, format, address, variables) = known.or(numbered).ok_or_else(|| {
            format!(
                "the provider {provider:?} is not known; known providers are openai, openai_resp, anthropic, gemini, \
                 ollama, openrouter, deepseek, mistral, groq, xai, together, fireworks, vertex, bedrock and others. \
                 For Azure or another server with the protocol of OpenAI, write openai/MODEL and set `url`"
            )
        })?;
        // ARNs and the names of OpenAI's tuned models contain `::` too.
        let (plan, model) = name
            .split_once("::")
            .filter(|(plan, _)| !plan.contains(':'))
            .unwrap_or(("", name));
        let (format, address) = match PLANS
            .into_iter()
            .find(|row| (row.0, row.1) == (provider, plan))
        {
            Some((.., format, address)) => (format, address),
            None if provider == "vertex" && model.starts_with("claude") => {
                (Format::Anthropic, address)
            }
            None if provider == "opencode_go" && model.to_lowercase().starts_with("minimax-") => {
                (Format::Anthropic, address)
            }
            None => (format, address),
        };
        let may_end_in_effort = match (provider, format) {
            (_, Format::Interactions) => true,
            _ if section.reasoning_effort.is_some() => false,
            (_, Format::Converse | Format::Cohere | Format::Ollama) => false,
            ("baidu" | "github_copilot" | "omlx" | "opencode_go" | "vertex", _) => true,
            _ => !plan.is_empty() || is_numbered(provider),
        };
        let (model, effort) = split_effort(model)
            .filter(|_| may_end_in_effort)
            .map_or((model, None), |(model, effort)| {
                (model, Some(effort.replace("zero", "none")))
            });
        let model = match provider == "fireworks" && !model.contains('/') {
            true => format!("accounts/fireworks/models/{model}"),
            false => model.to_owned(),
        };
        Ok(Self {
            provider: provider.to_owned(),
            format,
            model,
            effort,
            variables,
            address,
        })
    }

    pub(crate) fn is_vertex(&self) -> bool {
        self.provider == "vertex"
    }

    /// The provider's own address, unless the provider is a cloud.
    pub(crate) fn address(&self) -> String {
        let is_variable = self.provider == "omlx" || is_numbered(&self.provider);
        let given = std::env::var(format!("{}_ENDPOINT", self.provider.to_uppercase()));
        given
            .ok()
            .filter(|_| is_variable)
            .unwrap_or_else(|| self.address.to_owned())
    }

    /// Adds what the provider needs beyond its format.
    pub(crate) fn adapt(&self, wire: &mut WireRequest, prompt: &Prompt) {
        match (
            self.provider.as_str(),
            &prompt.effort,
            wire.body.as_object_mut(),
        ) {
            ("vertex", ..) => vertex::adapt(wire, prompt),
            ("github_copilot", ..) => wire.header = Some(("accept", "application/vnd.github+json")),
            ("omlx", Some(effort), Some(body)) => {
                let template = json!({ "enable_thinking": effort != "none", "reasoning_effort": effort, "preserve_thinking": false });
                body.entry("chat_template_kwargs").or_insert(template);
            }
            _ => {}
        }
    }

    /// The `extra_body` to send. Warns if the section's `reasoning_effort` has no effect at this provider.
    pub(crate) fn extra_body(&self, section: &ModelSection) -> Map<String, Json> {
        let mut fields = section.extra_body.clone();
        if self.format == Format::Converse {
            converse::remove_own_fields(&mut fields);
        }
        let warning = match (self.format, section.reasoning_effort.as_deref()) {
            (Format::Cohere, Some(_)) => {
                Some("Cohere's API takes no `reasoning_effort`; remove it")
            }
            (Format::Converse, Some("none")) if !converse::can_stop_reasoning(&self.model) => Some(
                "the host cannot switch the reasoning of this model off; use the maker's field in extra_body.additionalModelRequestFields",
            ),
            _ => None,
        };
        if let Some(warning) = warning {
            tracing::warn!(target: "manes::manifest", "{}: {warning}", section.uses);
        }
        fields
    }
}

/// True for `genai_1` and so on, whose address is in a variable.
fn is_numbered(provider: &str) -> bool {
    provider
        .strip_prefix("genai_")
        .is_some_and(|number| number.parse::<u8>().is_ok())
}

fn split_effort(model: &str) -> Option<(&str, &str)> {
    let is_whole = WHOLE_NAMES.iter().any(|name| model.ends_with(name));
    model
        .rsplit_once('-')
        .filter(|(_, end)| !is_whole && EFFORTS.contains(end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_selects_the_format_the_model_and_the_effort() {
        let arn = "arn:aws:bedrock:us-east-1::foundation-model/amazon.nova-pro-v1:0";
        for (uses, format, model, effort) in [
            (
                "openai/gpt-5.1-codex-max",
                Format::Chat,
                "gpt-5.1-codex-max",
                None,
            ),
            (
                "openai/ft:gpt-4o:shop::a1",
                Format::Chat,
                "ft:gpt-4o:shop::a1",
                None,
            ),
            (&format!("bedrock_api/{arn}"), Format::Converse, arn, None),
            (
                "vertex/gemini-3-pro-high",
                Format::Gemini,
                "gemini-3-pro",
                Some("high"),
            ),
            (
                "vertex/claude-haiku-4-5@20251001",
                Format::Anthropic,
                "claude-haiku-4-5@20251001",
                None,
            ),
            (
                "zai/zai_coding::glm-5-zero",
                Format::Chat,
                "glm-5",
                Some("none"),
            ),
            (
                "baidu/baidu-coding-anthropic::m",
                Format::Anthropic,
                "m",
                None,
            ),
            (
                "opencode_go/MiniMax-M2",
                Format::Anthropic,
                "MiniMax-M2",
                None,
            ),
            ("genai_7/qwen3.8-max", Format::Chat, "qwen3.8-max", None),
        ] {
            let service = Service::parse(&ModelSection::new(uses.to_owned())).unwrap();
            assert_eq!(
                (service.format, &*service.model, service.effort.as_deref()),
                (format, model, effort)
            );
        }
    }

    #[test]
    fn the_manual_names_every_provider() {
        let manual = include_str!("../../../../docs/reference/providers.md");
        for (name, ..) in PROVIDERS {
            assert!(
                manual.contains(&format!("`{name}`")) || manual.contains(&format!("`{name}/")),
                "{name}"
            );
        }
    }
}
