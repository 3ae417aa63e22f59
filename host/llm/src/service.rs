//! The providers that `uses` can name. `genai` knows their addresses and the variables with their credentials.

use crate::dialect::Format;
use genai::adapter::AdapterKind;
use genai::{Client, ModelIden};

/// A model at a provider.
#[derive(Debug, Clone)]
pub(crate) struct Service {
    pub(crate) kind: AdapterKind,
    /// The name that the server gets.
    pub(crate) model: String,
}

impl Service {
    /// Reads `PROVIDER/MODEL`.
    pub(crate) fn parse(uses: &str) -> Result<Self, String> {
        let (provider, model) = uses.split_once('/').ok_or_else(|| {
            format!(
                "{uses:?} is not a model; write PROVIDER/MODEL, as in \"anthropic/claude-sonnet-5-5\", or script:FILE"
            )
        })?;
        let name = if provider == "openrouter" {
            "open_router"
        } else {
            provider
        };
        let kind = AdapterKind::from_lower_str(name).ok_or_else(|| {
            format!(
                "the provider {provider:?} is not known; known providers are openai, openai_resp, anthropic, gemini, \
                 ollama, openrouter, deepseek, mistral, groq, xai, together, fireworks, vertex, bedrock_api and others. \
                 For Azure or another server with the protocol of OpenAI, write openai/MODEL and set `url`"
            )
        })?;
        let model = match kind == AdapterKind::Fireworks && !model.contains('/') {
            true => format!("accounts/fireworks/models/{model}"),
            false => model.to_owned(),
        };
        Ok(Self { kind, model })
    }

    pub(crate) fn format(&self) -> Format {
        use AdapterKind as K;
        match self.kind {
            // `genai` reads a region or a plan from such a name.
            _ if self.model.contains("::") => Format::Other,
            K::OpenAIResp => Format::Responses,
            K::Anthropic | K::MiniMax => Format::Anthropic,
            K::Gemini => Format::Gemini,
            K::Ollama | K::OllamaCloud => Format::Ollama,
            K::OpenAI
            | K::OpenRouter
            | K::DeepSeek
            | K::Mistral
            | K::Groq
            | K::Xai
            | K::Together
            | K::Fireworks
            | K::Kimi
            | K::Moonshot
            | K::Mimo
            | K::Nebius
            | K::Zai
            | K::BigModel
            | K::Aliyun
            | K::QwenCloud
            | K::Aihubmix
            | K::AtlasCloud
            | K::Requesty
            | K::ApiRoute
            | K::Heabsy
            | K::Runcrate
            | K::CloudGpu => Format::Chat,
            _ => Format::Other,
        }
    }

    /// True if the server takes Bedrock's Converse at its plain address.
    pub(crate) fn is_bedrock(&self) -> bool {
        self.kind == AdapterKind::BedrockApi && !self.model.contains("::")
    }

    /// True if `genai` may leave a file of this type out of a request, without an error.
    pub(crate) fn drops(&self, media_type: &str) -> bool {
        let taken = [
            "/jpeg",
            "/png",
            "/gif",
            "/webp",
            "/pdf",
            "/msword",
            ".ms-excel",
            "ml.document",
            "ml.sheet",
        ];
        self.kind == AdapterKind::Cohere
            || (self.kind == AdapterKind::BedrockApi
                && !taken.iter().any(|end| media_type.ends_with(end)))
    }

    /// The variables that usually have the credential, the best known one first.
    pub(crate) fn variables(&self) -> Vec<&'static str> {
        let own = (self.kind == AdapterKind::OpenRouter).then_some("OPENROUTER_API_KEY");
        // Google's own clients read this one too.
        let other = (self.kind == AdapterKind::Gemini).then_some("GOOGLE_API_KEY");
        own.into_iter()
            .chain(self.kind.default_key_env_name())
            .chain(other)
            .collect()
    }

    /// The provider's own address.
    pub(crate) async fn address(&self, http: reqwest::Client) -> Result<String, String> {
        let client = Client::builder()
            .with_reqwest(http)
            .build()
            .map_err(|error| error.to_string())?;
        let model = ModelIden::new(self.kind, self.model.clone());
        let target = client.resolve_service_target(model).await;
        let target = target.map_err(|error| error.to_string())?;
        Ok(target.endpoint.base_url().to_owned())
    }
}
