//! `[openapi.NAME]`: a web API whose operations are tools.

mod files;
mod yaml;

pub use files::ApiFiles;

use super::services::timeout_s_default;
use super::{
    CONCURRENCY_MAX, Invalid, MCP_CONCURRENCY_DEFAULT, Manifest, SECONDS_MAX, SecretReference,
    VariableValue, check_concurrency, check_name, check_seconds,
};
use manes_policy::classifier::{STAND_IN, overriding_methods};
use manes_policy::grants::WebApi;
use manes_policy::web_api::encoded;
use reqwest::Url;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// `[openapi.NAME]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OpenApiSection {
    /// The file that describes the API: OpenAPI 3.0, 3.1 or Swagger 2, in JSON or YAML. It can refer to other files of the project.
    #[schemars(extend("examples" = ["shop.yaml"]))]
    pub spec: PathBuf,
    /// The address before the paths of the file. The `servers` of the file do not count, so it cannot redirect the credential.
    #[schemars(extend("examples" = ["https://shop.example.com/v1"]))]
    pub url: String,
    /// The credential, as `secret:NAME`. It goes where the security schemes of the file say, or else into a bearer token.
    #[serde(default)]
    pub key: Option<SecretReference>,
    /// True if credentials may go to `url` over [plain HTTP](secrets.md#wrong-places) to another machine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plain_http: bool,
    /// The name of a parameter, or of a field of bodies, that is the credential. The model can neither see nor set it. It gets `key` if it is
    /// in the path, or if the file has no security scheme.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = ["token"]))]
    pub key_parameter: Option<String>,
    /// Further headers of each request. A value can be `secret:NAME`. The model cannot set these headers.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "X-Tenant": "north" }]))]
    pub headers: BTreeMap<String, VariableValue>,
    /// The headers that belong to the answers, as a list of names with `*`. Each result is then an object with `headers` and `body`.
    /// By default only the model of a role reads headers, such as `Link`, and with an empty list nobody does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = [["Link", "X-Total-*"]]))]
    pub answer_headers: Option<Vec<String>>,
    /// With `false`, the host also sends arguments that contradict the schemas of the file, and the server has to check them. Rules still hold.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = true))]
    pub check_arguments: Option<bool>,
    /// Operations that change nothing although their method is not GET, as a list of names with `*`.
    #[serde(default)]
    #[schemars(extend("examples" = [["search*"]]))]
    pub reads: Vec<String>,
    /// Operations that the server performs only once for the same `Idempotency-Key`, as a list of names with `*`. The host
    /// repeats their calls after a crash.
    #[serde(default)]
    #[schemars(extend("examples" = [["createRefund"]]))]
    pub repeats: Vec<String>,
    /// Time limit of a request in seconds. It does not count for the deadline of the agent.
    #[serde(default = "timeout_s_default")]
    #[schemars(range(min = 1, max = SECONDS_MAX))]
    pub timeout_s: u64,
    /// Maximum number of calls at the same time. Further calls wait in a fair queue.
    #[serde(default)]
    #[schemars(range(min = 1, max = CONCURRENCY_MAX), extend("default" = MCP_CONCURRENCY_DEFAULT))]
    pub concurrency: Option<u32>,
}

/// The scheme, the authority and the path of an address, as rules spell them.
pub(crate) fn plain_address(url: &Url) -> Option<String> {
    let host = match url.host_str()?.trim_end_matches('.') {
        "0.0.0.0" | "[::]" => "localhost",
        host => host,
    };
    let port = url
        .port()
        .map(|port| format!(":{port}"))
        .unwrap_or_default();
    Some(format!("{}://{host}{port}{}", url.scheme(), url.path()))
}

impl OpenApiSection {
    /// The methods that `headers` and the query of `url` name in every request.
    #[must_use]
    pub fn overrides(&self) -> BTreeSet<String> {
        let texts = self.headers.iter().filter_map(|(name, value)| match value {
            VariableValue::Text(text) => Some((name.as_str(), text.as_str())),
            VariableValue::Secret(_) => None,
        });
        overriding_methods(&Vec::from_iter(texts), &self.url, &[])
    }

    /// The API for restrictions. `None` if `url` is no address, which a host refuses.
    pub(crate) fn for_rules(&self) -> Option<WebApi> {
        let url = Url::parse(&self.url).ok()?;
        // A deployment records it, and the query may contain a credential.
        let fixed = url.query_pairs();
        let fixed = fixed.map(|(name, _)| format!("{}={STAND_IN}0", encoded(&name)));
        let query = Vec::from_iter(fixed).join("&");
        let address = format!("{}?{query}", plain_address(&url)?);
        Some(WebApi::new(address, self.overrides()))
    }
}

impl Manifest {
    pub(super) fn check_apis(&self) -> Result<(), Invalid> {
        for (name, api) in &self.openapi {
            let at = |key| move |message: String| Invalid::at(&["openapi", name, key], message);
            check_name(name).map_err(at("spec"))?;
            check_seconds(api.timeout_s).map_err(at("timeout_s"))?;
            check_concurrency(api.concurrency).map_err(at("concurrency"))?;
            if api.key_parameter.is_some() && api.key.is_none() {
                return Err(at("key_parameter")(
                    "`key_parameter` needs a credential; add key = \"secret:NAME\"".to_owned(),
                ));
            }
            if self.capability.contains_key(name)
                || self.agent.contains_key(name)
                || self.mcp.contains_key(name)
            {
                return Err(at("spec")(format!(
                    "another section is also named {name}; rename one of them"
                )));
            }
        }
        Ok(())
    }
}
