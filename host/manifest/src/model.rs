//! `[model.NAME]`: a language model.

use super::services::{SecretReference, VariableValue};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::{Map, Value as Json};
use std::collections::BTreeMap;

/// Default maximum number of tokens in an answer. The reasoning of a model counts too.
const MAX_TOKENS_DEFAULT: u32 = 32_000;
/// A budget or a server can lower the default to this number.
const MAX_TOKENS_LEAST: u32 = 4096;
/// Default time for an answer, with all retries, in seconds. OpenAI's SDK allows as much.
const TIMEOUT_S_DEFAULT: u64 = 600;
/// Default longest pause in a streamed answer, in seconds. Anthropic's SDK allows as much.
const STALL_S_DEFAULT: u64 = 300;
/// The values of `reasoning_effort`.
const EFFORTS: [&str; 7] = ["none", "minimal", "low", "medium", "high", "xhigh", "max"];
/// The fields of requests on which records and budgets rely, as JSON pointers.
const OWN_FIELDS: [&str; 12] = [
    "/model",
    "/messages",
    "/input",
    "/contents",
    "/tools",
    "/stream",
    "/n",
    "/max_tokens",
    "/max_completion_tokens",
    "/max_output_tokens",
    "/generationConfig/maxOutputTokens",
    "/options/num_predict",
];

/// `[model.NAME]`.
///
/// Its serialised form is a part of the version that deployments pin. If the form of an unchanged section changed, an
/// upgrade would close the attempts that wait. So new keys are left out unless they are set, and missing limits have the
/// numbers that version 0.2.0 wrote for them.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ModelSection {
    /// The model as `PROVIDER/MODEL`, or `script:FILE` for answers from a file.
    pub uses: String,
    /// Address of the endpoint. Without it, the provider has a usual address.
    #[serde(default)]
    pub url: Option<String>,
    /// The credential. Without it, the usual variable of the provider is read.
    #[serde(default)]
    pub key: Option<SecretReference>,
    /// Price of the model.
    #[serde(default)]
    pub price: Option<ModelPrice>,
    /// Maximum number of tokens in an answer.
    #[serde(default, serialize_with = "or::<4096, _, _>")]
    pub max_tokens: Option<u32>,
    /// Randomness of the answers.
    #[serde(default)]
    pub temperature: Option<f32>,
    /// Models that answer if this one is not available, in this order.
    #[serde(default)]
    pub fallback: Vec<String>,
    /// Time for an answer with all retries, in seconds.
    #[serde(default, serialize_with = "or::<120, _, _>")]
    pub timeout_s: Option<u64>,
    /// Longest pause in a streamed answer, in seconds.
    #[serde(default, serialize_with = "or::<30, _, _>")]
    pub stall_s: Option<u64>,
    /// How much the model reasons before it answers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reasoning_effort: Option<String>,
    /// Further headers of each request.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, VariableValue>,
    /// Address of the proxy through which requests go.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy: Option<VariableValue>,
    /// Further fields in the body of each request.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub extra_body: Map<String, Json>,
}

#[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
fn or<const MISSING: u64, T: Into<u64> + Copy, S: Serializer>(
    value: &Option<T>,
    to: S,
) -> Result<S::Ok, S::Error> {
    to.serialize_u64(value.map_or(MISSING, Into::into))
}

impl ModelSection {
    /// A model with default settings.
    #[must_use]
    pub fn new(uses: String) -> Self {
        Self {
            uses,
            ..Self::default()
        }
    }

    /// The lowest and the highest limit of an answer. The host never lowers a limit that the section sets.
    #[must_use]
    pub fn max_tokens(&self) -> (u32, u32) {
        let default = (MAX_TOKENS_LEAST, MAX_TOKENS_DEFAULT);
        self.max_tokens.map_or(default, |tokens| (tokens, tokens))
    }

    /// Time for an answer with all retries, in seconds. It leaves room for the longest pause.
    #[must_use]
    pub fn timeout_s(&self) -> u64 {
        self.timeout_s
            .unwrap_or(TIMEOUT_S_DEFAULT.max(self.stall_s() * 2))
    }

    /// Longest pause in a streamed answer, in seconds.
    #[must_use]
    pub fn stall_s(&self) -> u64 {
        self.stall_s.unwrap_or(STALL_S_DEFAULT)
    }

    /// Checks the settings of requests.
    ///
    /// # Errors
    /// The key, and the reason.
    pub(super) fn check(&self) -> Result<(), (&'static str, String)> {
        if let Some(effort) = self
            .reasoning_effort
            .as_deref()
            .filter(|effort| !EFFORTS.contains(effort))
        {
            let known = EFFORTS.join(", ");
            return Err((
                "reasoning_effort",
                format!("{effort:?} is not an effort; write one of: {known}"),
            ));
        }
        let body = Json::Object(self.extra_body.clone());
        if let Some(field) = OWN_FIELDS
            .iter()
            .find(|field| body.pointer(field).is_some())
        {
            let field = field.trim_start_matches('/').replace('/', ".");
            let message = format!(
                "the host sets the field {field} itself; use `uses` for the model, and `max_tokens` for the length of answers"
            );
            return Err(("extra_body", message));
        }
        Ok(())
    }
}

/// Prices in US dollars for a million tokens.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ModelPrice {
    /// Tokens of a request.
    pub input: f64,
    /// Tokens of a request that the provider had cached. Without it, they cost as much as others.
    #[serde(default)]
    pub cached: Option<f64>,
    /// Tokens of a request that the provider writes into its cache. Without it, they cost a quarter more than others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cache_write: Option<f64>,
    /// Tokens of an answer.
    pub output: f64,
}
