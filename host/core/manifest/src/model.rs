//! `[model.NAME]`: a language model.

use super::{
    CONCURRENCY_MAX, Invalid, Manifest, SECONDS_MAX, SecretReference, VariableValue, order,
};
use manes_format::ids::Digest;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;
use toml::de::DeTable;

/// Default maximum number of tokens in an answer. The reasoning of a model counts too.
const MAX_TOKENS_DEFAULT: u32 = 32_000;
/// A budget or a server can lower the default to this number.
const MAX_TOKENS_LEAST: u32 = 4096;
/// Default time for an answer, with all retries, in seconds. OpenAI's SDK allows as much.
const TIMEOUT_S_DEFAULT: u64 = 600;
/// Default longest pause in a streamed answer, in seconds. Anthropic's SDK allows as much.
const STALL_S_DEFAULT: u64 = 300;
/// The requests at once for a server that runs on one machine. It refuses none, and answers each more slowly.
pub const LOCAL_CONCURRENCY: u32 = 4;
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
/// upgrade would close the attempts that wait. So new keys are left out unless they are set.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ModelSection {
    /// The model as `PROVIDER/MODEL`. Providers are `openai`, `anthropic`, `gemini`, `bedrock`, `vertex`, `ollama`, `openrouter` and
    /// [others](reference/providers.md). `script:FILE` answers from a file, and `script` is the built-in script.
    #[schemars(length(min = 1), extend("examples" = ["anthropic/claude-sonnet-5-5"]))]
    pub uses: String,
    /// Address of the server, if it is not the usual one of the provider. Use `openai/MODEL` for servers that are
    /// compatible with OpenAI.
    #[serde(default)]
    #[schemars(extend("examples" = ["http://localhost:8080/v1"]))]
    pub url: Option<String>,
    /// The credential, as `secret:NAME`. Without it, the usual variable of the provider is read, such as
    /// `ANTHROPIC_API_KEY`. A section with a `url` does not read that variable.
    #[serde(default)]
    #[schemars(extend("examples" = ["secret:anthropic"]))]
    pub key: Option<SecretReference>,
    /// True if credentials may go to `url` over [plain HTTP](secrets.md#wrong-places) to another machine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plain_http: bool,
    /// Uses the [usual credentials of a cloud](reference/clouds.md) instead of an API key. With `"google"`, `key` can name a secret that
    /// contains the key file of a service account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = ["aws"]))]
    pub auth: Option<CloudAuth>,
    /// The AWS profile for `auth = "aws"`. It takes precedence over keys in variables.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("examples" = ["production"]))]
    pub profile: Option<String>,
    /// The region of Bedrock, or the location of Vertex. Without it, the host reads the cloud's usual variables.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("examples" = ["eu-central-1"]))]
    pub region: Option<String>,
    /// The id of the Google Cloud project for Vertex. Without it, the host reads the usual variables, and then the key file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("examples" = ["my-shop"]))]
    pub project: Option<String>,
    /// Price in US dollars for a million tokens: `input`, `output`, `cached` for input that the provider had cached,
    /// and `cache_write` for input that it writes into its cache. By default, `cached` is the price of `input`, and
    /// `cache_write` is a quarter more. If long requests cost more, add their prices, as in `long = { above = 200_000, input = 6, output = 22.5 }`.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "input": 3, "cached": 0.3, "output": 15 }]))]
    pub price: Option<ModelPrice>,
    /// Maximum number of tokens in an answer, including its reasoning. A budget or the server can lower the default, as
    /// far as 4096. They never lower a number that you set.
    #[serde(serialize_with = "crate::legacy::or::<4096, _, _>")]
    #[schemars(range(min = 1, max = u32::MAX), extend("default" = MAX_TOKENS_DEFAULT))]
    pub max_tokens: Option<u32>,
    /// Randomness of the answers. Without it, the provider decides. Most models that reason refuse it.
    #[serde(default)]
    #[schemars(range(min = 0))]
    pub temperature: Option<f32>,
    /// Models that answer if this one is not available, in this order.
    #[serde(default)]
    #[schemars(extend("examples" = [["local"]]))]
    pub fallback: Vec<String>,
    /// Time for an answer with all retries, in seconds. Each fallback has its own time, and none of it counts for the
    /// deadline of the agent. The default is at least twice `stall_s`.
    #[serde(serialize_with = "crate::legacy::or::<120, _, _>")]
    #[schemars(range(min = 1, max = SECONDS_MAX), extend("default" = TIMEOUT_S_DEFAULT))]
    pub timeout_s: Option<u64>,
    /// Longest time in which the server sends nothing, in seconds. After it, the fallback answers, or the request is
    /// repeated.
    #[serde(serialize_with = "crate::legacy::or::<30, _, _>")]
    #[schemars(range(min = 1, max = SECONDS_MAX), extend("default" = STALL_S_DEFAULT))]
    pub stall_s: Option<u64>,
    /// Maximum number of requests at the same time. Further calls wait in a fair queue. Without it, the host finds the
    /// limit from the server's answers; Ollama and a server that the host found on this machine get 4.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = CONCURRENCY_MAX))]
    pub concurrency: Option<u32>,
    /// How much the model reasons before it answers. Without it, the provider decides.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = EFFORTS), extend("examples" = ["low"]))]
    pub reasoning_effort: Option<String>,
    /// Whether the host [shortens a conversation](models.md#a-full-context) that does not fit into the model's context. Without
    /// it, the host does so only for roles, and other agents get the provider's error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = [true]))]
    pub shorten: Option<bool>,
    /// Further headers of each request. A value can be `secret:NAME`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("default" = {}), extend("examples" = [{ "X-Team": "support" }]))]
    pub headers: BTreeMap<String, VariableValue>,
    /// Address of a proxy for the requests, or `secret:NAME` for an address with a password. Variables such as
    /// `HTTPS_PROXY` have no effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = ["http://proxy.example.com:3128"]))]
    pub proxy: Option<VariableValue>,
    /// Further fields in the body of each request, in the provider's own form. They cannot replace the model, the
    /// messages, the tools or the limit of tokens. They keep their order.
    #[serde(
        default,
        skip_serializing_if = "Map::is_empty",
        serialize_with = "by_name"
    )]
    #[schemars(extend("default" = {}), extend("examples" = [{ "top_p": 0.9 }]))]
    pub extra_body: Map<String, Json>,
}

/// A cloud whose credentials the host looks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
pub enum CloudAuth {
    Aws,
    Google,
}

fn by_name<S: Serializer>(fields: &Map<String, Json>, to: S) -> Result<S::Ok, S::Error> {
    sorted(fields).serialize(to)
}

/// The form of `extra_body` in hashes, which ledgers and indexes of embeddings store.
fn sorted(fields: &Map<String, Json>) -> Json {
    let mut all = Json::Object(fields.clone());
    all.sort_all_objects();
    all
}

impl Manifest {
    pub(super) fn order_extra_bodies(&mut self, written: &DeTable<'_>) {
        for (name, section) in &mut self.model {
            order::restore(
                &mut section.extra_body,
                written,
                &["model", name, "extra_body"],
            );
        }
    }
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

    /// Identifies the vectors of a model for embeddings. Vectors with different identities cannot be compared.
    #[must_use]
    pub fn embedding_identity(&self) -> Digest {
        let parts = json!([self.uses, self.url, sorted(&self.extra_body)]);
        Digest::of(parts.to_string().as_bytes())
    }

    /// The most requests at once, unless the host has to find that number itself.
    #[must_use]
    pub fn fixed_concurrency(&self) -> Option<u32> {
        let is_local = self.uses.starts_with("ollama/");
        self.concurrency.or(is_local.then_some(LOCAL_CONCURRENCY))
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

    /// The cloud to which the provider in `uses` belongs.
    #[must_use]
    pub fn cloud(&self) -> Option<CloudAuth> {
        match self.uses.split_once('/')?.0 {
            "bedrock" | "bedrock_api" => Some(CloudAuth::Aws),
            "vertex" => Some(CloudAuth::Google),
            _ => None,
        }
    }

    /// Refuses the keys for clouds where they would have no effect, or would send a credential to another company.
    fn check_cloud(&self) -> Result<(), Invalid> {
        let (cloud, signs) = (self.cloud(), self.auth == Some(CloudAuth::Aws));
        let keys = [
            (
                "profile",
                &self.profile,
                signs,
                "`profile` needs auth = \"aws\"",
            ),
            (
                "region",
                &self.region,
                signs || cloud.is_some(),
                "`region` applies only to Bedrock and Vertex",
            ),
            (
                "project",
                &self.project,
                cloud == Some(CloudAuth::Google),
                "`project` applies only to Vertex",
            ),
        ];
        for (key, value, applies, why) in keys {
            match value.as_deref() {
                Some("") => {
                    return Err(Invalid::key(
                        key,
                        "the value is empty; set one, or remove the line",
                    ));
                }
                Some(_) if !applies => return Err(Invalid::key(key, why)),
                _ => {}
            }
        }
        if self.auth.is_some() && self.auth != cloud && self.url.is_none() {
            return Err(Invalid::key(
                "auth",
                "\"aws\" belongs to bedrock/MODEL, and \"google\" to vertex/MODEL; any other provider needs a `url` in that cloud",
            ));
        }
        if signs && self.key.is_some() {
            return Err(Invalid::key(
                "key",
                "auth = \"aws\" signs requests instead of sending a key; remove one of the two",
            ));
        }
        Ok(())
    }

    /// Checks the settings of requests.
    pub(super) fn check(&self) -> Result<(), Invalid> {
        // A script may stand in for the model of a section.
        if !self.uses.starts_with("script") {
            self.check_cloud()?;
        }
        if let Some(effort) = self
            .reasoning_effort
            .as_deref()
            .filter(|effort| !EFFORTS.contains(effort))
        {
            let known = EFFORTS.join(", ");
            return Err(Invalid::key(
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
            return Err(Invalid::key("extra_body", message));
        }
        Ok(())
    }
}

/// Prices in US dollars for a million tokens.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ModelPrice {
    /// Tokens of a request.
    #[schemars(range(min = 0))]
    pub input: f64,
    /// Tokens of a request that the provider had cached. Without it, they cost as much as others.
    #[serde(default)]
    #[schemars(range(min = 0))]
    pub cached: Option<f64>,
    /// Tokens of a request that the provider writes into its cache. Without it, they cost a quarter more than others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub cache_write: Option<f64>,
    /// Tokens of an answer.
    #[schemars(range(min = 0))]
    pub output: f64,
    /// The prices of a long request. They replace the others for all of its tokens.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub long: Option<LongPrice>,
}

/// The higher prices of a long request. The prices of the cache rise in the same proportion as `input`.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LongPrice {
    /// A request is long if its input exceeds this number of tokens, including those in the cache.
    pub above: u64,
    /// Tokens of a request.
    #[schemars(range(min = 0))]
    pub input: f64,
    /// Tokens of an answer.
    #[schemars(range(min = 0))]
    pub output: f64,
}

impl ModelPrice {
    /// The prices for a request whose input consists of this many tokens.
    #[must_use]
    pub fn for_input(self, tokens: u64) -> Self {
        let Some(long) = self.long.filter(|long| tokens > long.above) else {
            return self;
        };
        let raised = |price: Option<f64>| {
            price
                .filter(|_| self.input > 0.0)
                .map(|price| price * long.input / self.input)
        };
        Self {
            input: long.input,
            cached: raised(self.cached),
            cache_write: raised(self.cache_write),
            output: long.output,
            long: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extra_body_keeps_its_order_which_no_stored_hash_depends_on() {
        let text = "[model.m]\nuses = 'openai/m'\nextra_body = { z = [{ y = 1, b = 2 }], a = 3 }";
        let section = &Manifest::parse(text, ".".as_ref()).unwrap().model["m"];
        assert_eq!(
            json!(section.extra_body).to_string(),
            r#"{"z":[{"y":1,"b":2}],"a":3}"#
        );
        let stored = r#"{"a":3,"z":[{"b":2,"y":1}]}"#;
        assert!(json!(section).to_string().contains(stored));
        assert_eq!(
            section.embedding_identity(),
            Digest::of(format!(r#"["openai/m",null,{stored}]"#).as_bytes())
        );
    }
}
