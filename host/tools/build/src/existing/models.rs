//! Recognises the names of models among the texts of a program.

use manes_manifest::text::line;
use serde_json::Value as Json;
use std::sync::LazyLock;

/// What the SDKs know about providers.
static OF_THE_SDKS: LazyLock<Json> = LazyLock::new(|| {
    serde_json::from_str(include_str!("../../../../../sdk-guest/providers.json"))
        .unwrap_or_default()
});

/// A provider of `uses`, the names that frameworks have for it, and the beginnings of the names of its own models.
const PROVIDERS: [(&str, &[&str], &[&str]); 11] = [
    (
        "openai",
        &["openai-chat", "openai-responses"],
        &[
            "gpt-",
            "o1",
            "o3",
            "o4-",
            "text-embedding-3",
            "text-embedding-ada",
        ],
    ),
    ("anthropic", &[], &["claude-"]),
    (
        "gemini",
        &["google", "google_genai", "google-genai", "google-gla"],
        &["gemini-", "text-embedding-00"],
    ),
    (
        "deepseek",
        &[],
        &["deepseek-chat", "deepseek-reasoner", "deepseek-v"],
    ),
    ("mistral", &["mistralai"], &[]),
    ("xai", &[], &["grok-"]),
    ("groq", &[], &[]),
    ("ollama", &["ollama_chat"], &[]),
    ("openrouter", &[], &[]),
    ("together", &["together_ai"], &[]),
    ("fireworks", &["fireworks_ai"], &[]),
];
/// The section for the first model that can chat.
pub(super) const DEFAULT_MODEL: &str = "default";
/// The section for the first model that makes embeddings.
pub(super) const EMBEDDINGS: &str = "embeddings";

/// A section `[model.NAME]`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Model {
    pub(super) name: String,
    pub(super) provider: &'static str,
    pub(super) uses: String,
}

impl Model {
    pub(super) fn section(&self) -> String {
        format!("[model.{}]\n{}", self.name, line("uses", &self.uses))
    }
}

/// The variable with the key of a provider.
pub(super) fn key_of(provider: &str) -> String {
    format!("{}_API_KEY", provider.to_uppercase())
}

/// True if the host holds this key, and gives the program a placeholder.
pub(super) fn is_key(variable: &str) -> bool {
    let keys = OF_THE_SDKS.get("key_variables").and_then(Json::as_array);
    let of_aws = [
        "AWS_ACCESS_KEY_ID",
        "AWS_BEARER_TOKEN_BEDROCK",
        "AWS_SECRET_ACCESS_KEY",
        "AWS_SESSION_TOKEN",
    ];
    of_aws.contains(&variable)
        || variable == key_of("ollama")
        || keys
            .into_iter()
            .flatten()
            .any(|key| key.as_str() == Some(variable))
}

/// The provider and the model that a text such as `gpt-5`, `openai:gpt-5` or `openai/gpt-5` names.
fn parse(text: &str) -> Option<(&'static str, &str)> {
    let is_name = |name: &str| {
        name.ends_with(|c: char| c.is_ascii_alphanumeric())
            && name
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-._:/".contains(c))
    };
    let of_model = |model: &str| {
        PROVIDERS.iter().find(|(_, _, beginnings)| {
            beginnings.iter().any(|beginning| {
                // `o3` and `o3-mini`, but not `o365`.
                model.strip_prefix(beginning).is_some_and(|rest| {
                    beginning.len() > 2 || rest.is_empty() || rest.starts_with('-')
                })
            })
        })
    };
    let (provider, model) = match text.split_once([':', '/']) {
        // Gemini's own prefix is also a usual name of a folder.
        Some(("models", model)) => (of_model(model)?, model),
        Some((prefix, model)) if !model.starts_with('/') => {
            let mut providers = PROVIDERS.iter();
            let named =
                providers.find(|(name, other, _)| *name == prefix || other.contains(&prefix));
            (
                named.or_else(|| of_model(prefix))?,
                named.map_or(text, |_| model),
            )
        }
        _ => (of_model(text)?, text),
    };
    let is_for_media = ["audio", "image", "realtime", "transcribe", "tts"]
        .iter()
        .any(|word| model.contains(word));
    (is_name(model) && !is_for_media).then_some((provider.0, model))
}

/// The models that the texts name. The first one that can chat is the default.
pub(super) fn named_in<'a>(texts: impl Iterator<Item = &'a String>) -> Vec<Model> {
    let mut models: Vec<Model> = Vec::new();
    for (provider, model) in texts.filter_map(|text| parse(text)) {
        let uses = format!("{provider}/{model}");
        let first = if model.contains("embed") {
            EMBEDDINGS
        } else {
            DEFAULT_MODEL
        };
        let own = model.rsplit('/').next().unwrap_or_default().to_lowercase();
        let own = own.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
        let is_free = |name: &String| {
            manes_manifest::check_name(name).is_ok()
                && models.iter().all(|other| other.name != *name)
        };
        let name = [first.to_owned(), own].into_iter().find(is_free);
        if let Some(name) = name.filter(|_| models.iter().all(|other| other.uses != uses)) {
            models.push(Model {
                name,
                provider,
                uses,
            });
        }
    }
    models.sort_by_key(|model| model.name != DEFAULT_MODEL);
    models
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_host_holds_the_key_of_each_provider() {
        assert!(PROVIDERS.iter().all(|(name, ..)| is_key(&key_of(name))));
        assert!(!is_key("TAVILY_API_KEY"));
    }

    #[test]
    fn models_are_found_in_the_spellings_of_the_frameworks() {
        let texts = [
            "text-embedding-3-small",
            "openai:gpt-4.1",
            "gpt-4.1",
            "anthropic/claude-haiku-4.5",
            "models/gemini-2.5-pro",
            "ollama:llama3.2:3b",
            "o3",
            "o365",
            "gpt-image-1",
            "models/user.py",
            "openai:",
            "gpt-",
            "https://example.com",
            "ollama://x",
        ];
        let found = named_in(texts.map(str::to_owned).iter());
        let found: Vec<_> = found.iter().map(|m| [&m.name, &m.uses]).collect();
        assert_eq!(
            found,
            [
                ["default", "openai/gpt-4.1"],
                ["embeddings", "openai/text-embedding-3-small"],
                ["claude-haiku-4-5", "anthropic/claude-haiku-4.5"],
                ["gemini-2-5-pro", "gemini/gemini-2.5-pro"],
                ["llama3-2-3b", "ollama/llama3.2:3b"],
                ["o3", "openai/o3"],
            ]
        );
    }
}
