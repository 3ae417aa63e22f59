//! `[capability.NAME]`: a component that implements interfaces for others.

use crate::component::settings;
use crate::{SecretReference, schema};
use manes_engine::deploy::SECTION_SETTING;
use manes_engine::limits::{LimitKey, Limits};
use manes_engine::provider::ComponentConfig;
use manes_policy::grants::{
    CapabilityGrant, DirectoryGrant, HttpGrant, Restriction, distinct_directories, variable_names,
};
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

/// `[capability.NAME]`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("anyOf" = [{ "required": ["source"] }, { "required": ["component"] }, { "required": ["uses"] }]))]
pub struct CapabilitySection {
    /// Path of the component file. It is never empty in a valid manifest.
    #[serde(default)]
    pub component: PathBuf,
    /// The address in a registry, if `component` is a downloaded file.
    #[serde(skip)]
    pub package: Option<PathBuf>,
    /// A capability that is a part of Manes, in the place of `component`. [`blobstore`](other-hosts.md#blobs) provides `wasi:blobstore`
    /// on the one folder in `directories`.
    #[serde(default)]
    #[schemars(with = "String", extend("enum" = ["blobstore"]))]
    pub uses: Option<String>,
    /// The main source file. Its extension names the language.
    #[serde(default)]
    pub source: Option<PathBuf>,
    /// Command that builds the component. It runs in the manifest's folder when sources changed.
    #[serde(default)]
    pub build: Option<String>,
    /// If false, the capability is not loaded at the start. `manes load NAME` loads it into the running host.
    #[serde(default = "yes")]
    pub load: bool,
    /// Requests that the capability may send.
    #[serde(default)]
    pub http: Vec<HttpGrant>,
    /// Directories that the capability can access.
    #[serde(default, deserialize_with = "distinct_directories")]
    pub directories: Vec<DirectoryGrant>,
    /// Environment variables of the host that the capability can read.
    #[serde(default, deserialize_with = "variable_names")]
    pub env: Vec<String>,
    /// Interfaces of other capabilities that the capability may call.
    #[serde(default)]
    pub capabilities: Vec<CapabilityGrant>,
    /// Further grants as in `capabilities`, for interfaces without whose provider the component starts too. A call of such an
    /// interface then ends the attempt.
    #[serde(default)]
    #[schemars(with = "Vec<String>", extend("examples" = [["spin:postgres/postgres"]]))]
    pub optional_capabilities: Vec<CapabilityGrant>,
    /// The [buckets of `wasi:keyvalue`](other-hosts.md#key-value-storage) that the component shares with all others that list them.
    #[serde(default)]
    #[schemars(extend("examples" = [["default"]]))]
    pub buckets: Vec<String>,
    /// [Restrictions](rules.md#restrictions) on the capability's own calls, without `ask`.
    #[serde(default)]
    #[schemars(extend("examples" = [["DELETE api.example.com/ never"]]))]
    pub restrict: Vec<Restriction>,
    /// Credentials that the capability may send in requests, without reading them.
    #[serde(default)]
    pub secrets: Vec<String>,
    /// Variables and settings in which the sandbox gets the [real value](secrets.md#code-that-needs-the-real-value) of a secret.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "SIGNING_KEY": "secret:github" }]))]
    pub reveal: BTreeMap<String, SecretReference>,
    /// Names in `env` and `config` that look like credentials, but whose values are public or made up, and may be recorded.
    #[serde(default)]
    #[schemars(extend("examples" = [["MAPS_API_KEY"]]))]
    pub not_secret: Vec<String>,
    /// Settings that `context.config` returns.
    #[serde(default, deserialize_with = "settings")]
    pub config: ComponentConfig,
    /// Limits of the capability while it serves one attempt. The deadline, the size of the records and the number of
    /// emitted events are limits of the agent.
    #[serde(default, deserialize_with = "capability_limits")]
    #[schemars(transform = schema::limits(LimitKey::applies_to_capability))]
    #[schemars(extend("examples" = [{ "memory_mib": 256 }]))]
    pub limits: Limits,
    /// Tools that perform a call with the same key only once, as a list of names with `*`. The host repeats their calls
    /// after a crash.
    #[serde(default)]
    #[schemars(extend("examples" = [["pay"]]))]
    pub repeats: Vec<String>,
    /// Tools that change nothing, as a list of names with `*`. Other tools count as writes, unless the component declares them.
    /// A name without `*` also covers typed calls of that function.
    #[serde(default)]
    #[schemars(extend("examples" = [["get-*"]]))]
    pub reads: Vec<String>,
    /// What a model reads about [functions that are tools](tools.md#any-component), by the name of the tool.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "get-time": "The current time in UTC" }]))]
    pub descriptions: BTreeMap<String, String>,
    /// The WIT file or folder of the component. Its comments describe the other functions.
    #[serde(default)]
    pub wit: Option<PathBuf>,
}

const fn yes() -> bool {
    true
}

/// Reads the limits of a capability. Limits that count for a whole attempt can only be set for an
/// agent.
pub(super) fn capability_limits<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Limits, D::Error> {
    let table = toml::Table::deserialize(deserializer)?;
    if let Some(limit) = LimitKey::ALL
        .into_iter()
        .find(|l| !l.applies_to_capability() && table.contains_key(l.key()))
    {
        let key = limit.key();
        let limits = LimitKey::ALL
            .into_iter()
            .filter(|l| l.applies_to_capability())
            .map(LimitKey::key);
        let known = limits.collect::<Vec<_>>().join(", ");
        return Err(D::Error::custom(format!(
            "{key} cannot be set for a capability, because it limits an agent's whole attempt; set \
             it in the [agent.NAME] that uses this capability (limits of a capability: {known})"
        )));
    }
    Limits::deserialize(table).map_err(|error| D::Error::custom(error.message()))
}

impl CapabilitySection {
    /// An empty capability that stands for a section of another kind.
    pub(super) fn of_kind(kind: &str) -> Self {
        let mut section = Self {
            load: true,
            ..Self::default()
        };
        section.set(SECTION_SETTING, kind);
        section
    }

    /// The kind of section from which it comes.
    #[must_use]
    pub fn kind(&self) -> &str {
        self.config
            .get(SECTION_SETTING)
            .map_or("capability", String::as_str)
    }

    pub(super) fn set(&mut self, key: &str, value: &(impl ToString + ?Sized)) {
        Arc::make_mut(&mut self.config).insert(key.to_owned(), value.to_string());
    }
}
