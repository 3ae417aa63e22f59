//! Deployments: the active agent or capability under a name, and the record that describes it.
//!
//! An attempt is a pure function of its deployment, its event and the results of its calls. So a
//! deployment record contains everything that defines the deployment: component, providers,
//! contracts, grants, limits, config, names (not values) of environment variables, and the engine.

use crate::content::http::{
    HANDLER_0_3, INCOMING_HANDLER, SERVE_SETTING, STREAM_SETTING, WASI_SETTING,
};
use crate::content::messaging;
use crate::content::shares::{self, Undivided};
use crate::interface::{Interface, InterfaceFunction};
use crate::limits::{Limits, Renewed};
use crate::provider::process::ProgramHost;
use crate::provider::{
    Capabilities, ComponentConfig, GrantedFolders, GuestEnvironment, HostProviders,
};
use crate::sandbox::component::{CompiledComponent, Server};
use crate::sandbox::engine::LoadError;
use crate::sandbox::engine::WasmEngine;
use crate::scheduling::threads::{AgentLoad, AttemptComputeTime};
use manes_format::cbor::Item;
use manes_format::ids::Digest;
use manes_format::record::{Envelope, Record, RecordKind, Salt};
use manes_format::value::Shape;
use manes_ledger::{Entry, LedgerError};
use manes_policy::classifier::MEMORY;
use manes_policy::function::unversioned;
use manes_policy::grants::{Edition, Grants};
use manes_policy::host_package::HostPackage;
use manes_policy::topic::Pattern;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The interface that every agent exports.
pub const HANDLER: &str = "manes:agent/handler@0.1";
/// The interface that a capability exports in addition to its own interfaces.
pub const CAPABILITY: &str = "manes:agent/capability@0.1";

/// The role of an agent in deployment records.
pub const AGENT: &str = "agent";
pub use crate::content::SECTION_SETTING;
/// The beginning of the settings that are also environment variables. They have the references to a program's credentials.
pub const VARIABLE_SETTINGS: &str = "manes.env.";
/// The setting with the granted variables that hold the real value of a secret, as a JSON object with the names of the secrets.
pub const REVEALED_SETTING: &str = "manes.revealed";
/// The setting with the variables and settings that only look like credentials, as a JSON array.
pub const NOT_SECRET_SETTING: &str = "manes.not_secret";
/// The setting of a capability with the tools that change nothing, as a JSON array.
pub const READS_SETTING: &str = "manes.reads";
/// The setting of a capability with the descriptions of its functions, as a JSON object.
pub const DESCRIPTIONS_SETTING: &str = "manes.descriptions";

/// The setting with the granted interfaces for whose providers a component does not wait, as a JSON array.
pub const OPTIONAL_SETTING: &str = "manes.optional";
/// The setting with the buckets of `wasi:keyvalue` that a component shares with others, as a JSON array.
pub const BUCKETS_SETTING: &str = "manes.buckets";

/// The resources of the host that a capability can return to its caller.
const STREAMS: [&str; 2] = [
    "wasi:io/streams@0.2/input-stream",
    "wasi:io/streams@0.2/output-stream",
];

/// Status of a deployment record: active.
pub const ACTIVE: u64 = 0;
/// Status of a deployment record: removed.
pub const REMOVED: u64 = 1;
/// Status of a deployment record: receives events, but waits for a capability before it handles
/// them.
pub const WAITING: u64 = 2;

/// The hosts of a shared ledger that run an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AgentHosts {
    /// Only the host that leads.
    Leader,
    /// All hosts, even if the agent may send requests to programs on their machines.
    All,
}

/// Why the events of a deployed agent wait. Each leader finds this out by itself, so no record contains it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hold {
    /// The cause with its cure.
    pub why: String,
    /// True if the events that the agent has begun to handle go on.
    pub lets_finish: bool,
}

/// A deployed agent.
#[derive(Debug, Clone)]
pub struct Deployment {
    /// Name of the agent.
    pub name: String,
    /// Compiled component of the agent.
    pub component: Arc<CompiledComponent>,
    /// Topics that the agent subscribes to.
    pub subscribe: Vec<Pattern>,
    /// Grants of this deployment.
    pub grants: Arc<Grants>,
    /// Grants of the active deployment, if this is an older deployment under which an attempt was
    /// resumed. A call then needs both grants, so a grant that was revoked in the meantime is
    /// denied.
    pub active_grants: Option<Arc<Grants>>,
    /// The granted folders, opened.
    pub folders: Arc<GrantedFolders>,
    /// Limits of one attempt.
    pub limits: Limits,
    pub renewed: Renewed,
    /// Settings of the agent.
    pub config: ComponentConfig,
    /// Granted environment variables with their values.
    pub env: Vec<(String, String)>,
    pub providers: Arc<HostProviders>,
    /// The capabilities that provide the granted interfaces.
    pub capabilities: Capabilities,
    /// Runs its native program. A plain replay has none.
    pub native: Option<Arc<dyn ProgramHost>>,
    /// Maximum number of attempts for one event.
    pub attempts: u64,
    /// The number of seconds for which the agent's requests for a retry do not count as attempts.
    pub retry_for_s: Option<u64>,
    /// The hosts that run the agent. `None` if its grants decide.
    pub hosts: Option<AgentHosts>,
    /// The fuel for the top level of its program, if the record says that it is [prepared](DeploymentBody::prepares). It stays the
    /// same when a replay lowers `limits`.
    pub preparation_fuel: Option<u64>,
    pub hold: Option<Hold>,
    /// Leaf hash of the deployment record.
    pub leaf: Digest,
}

impl Deployment {
    /// The budgets of its attempts. An approved call may wait for the budget of a user, so a change of that budget counts at once.
    #[must_use]
    pub fn budgets(&self) -> &manes_policy::budget::Budgets {
        let is_per_user = self.grants.budgets.count_users_since(0).is_some();
        &self
            .active_grants
            .as_ref()
            .filter(|_| is_per_user)
            .unwrap_or(&self.grants)
            .budgets
    }

    /// The section of the manifest that defines the agent, for advice.
    #[must_use]
    pub fn section(&self) -> String {
        let kind = self.config.get(SECTION_SETTING);
        format!("[{}.{}]", kind.map_or(AGENT, String::as_str), self.name)
    }

    /// True if the agent is a role, whose settings are its whole behaviour.
    #[must_use]
    pub fn is_role(&self) -> bool {
        self.config
            .get(SECTION_SETTING)
            .is_some_and(|kind| kind == "role")
    }

    /// True if it is a server whose responses may leave in pieces.
    #[must_use]
    pub fn streams(&self) -> bool {
        self.config.contains_key(STREAM_SETTING)
    }

    /// The entry of its component, if it serves HTTP requests.
    pub(crate) fn server(&self) -> Option<&Server> {
        self.component
            .server
            .as_ref()
            .filter(|_| self.config.contains_key(SERVE_SETTING))
    }

    /// The environment of the agent in an attempt.
    #[must_use]
    pub fn environment(&self, attempt: u32) -> GuestEnvironment {
        GuestEnvironment {
            name: self.name.clone(),
            section: self.section(),
            env: self.variables(),
            config: self.config.clone(),
            imports: self.component.imports.clone(),
            attempt,
            log_bytes_max: usize::try_from(self.limits.log_kib << 10).unwrap_or(usize::MAX),
            call_bytes_max: usize::try_from(self.limits.call_kib << 10).unwrap_or(usize::MAX),
        }
    }

    /// The environment of its guests.
    #[must_use]
    pub fn variables(&self) -> Vec<(String, String)> {
        variables(&self.config, &self.env)
    }

    /// How much the agent has computed recently on this host.
    #[must_use]
    pub fn load(&self) -> AgentLoad {
        self.providers.quotas.turns.load(&self.name)
    }

    /// Starts to measure work that this host does for an attempt of the agent.
    #[must_use]
    pub fn compute_time(&self) -> AttemptComputeTime {
        self.providers.quotas.turns.attempt(&self.name)
    }

    /// Whether a grant refers to the event that started the flow, or to the answers of tools. This can also be a
    /// grant of a capability.
    #[must_use]
    pub fn need_evidence(&self) -> bool {
        let active = self.active_grants.as_ref();
        let mut used = self.capabilities.values();
        self.grants.need_evidence()
            || active.is_some_and(|active| active.need_evidence())
            || used.any(|capability| capability.needs_evidence())
    }

    /// The deployment that a record describes, without folders, environment variables and
    /// capabilities. `leaf` is the leaf hash of the record.
    #[must_use]
    pub fn recorded(
        body: DeploymentBody,
        leaf: Digest,
        component: Arc<CompiledComponent>,
        providers: Arc<HostProviders>,
    ) -> Self {
        Self {
            name: body.name,
            component,
            subscribe: body.subscribe,
            grants: Arc::new(body.grants),
            active_grants: None,
            folders: Arc::default(),
            preparation_fuel: body.prepares.then_some(body.limits.fuel),
            limits: body.limits,
            renewed: body.renewed,
            config: body.config.into(),
            env: Vec::new(),
            providers,
            capabilities: Capabilities::new(),
            native: None,
            hold: None,
            attempts: body.attempts,
            retry_for_s: body.retry_for_s,
            hosts: body.hosts,
            leaf,
        }
    }
}

/// The texts in a setting that is a JSON array.
#[must_use]
pub fn listed(config: &BTreeMap<String, String>, key: &str) -> Vec<String> {
    let list = config.get(key).map(|json| serde_json::from_str(json));
    list.and_then(Result::ok).unwrap_or_default()
}

/// The variables in which a component with these settings gets the real value of a secret, each with the name of that secret.
#[must_use]
pub fn revealed(config: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let names = config
        .get(REVEALED_SETTING)
        .map(|json| serde_json::from_str(json));
    names.and_then(Result::ok).unwrap_or_default()
}

/// True if a component with these settings cannot start without a provider of this granted interface.
#[must_use]
pub fn waits_for(config: &BTreeMap<String, String>, interface: &str) -> bool {
    let mut optional = listed(config, OPTIONAL_SETTING).into_iter();
    !optional.any(|name| name == interface || name == unversioned(interface))
}

/// The environment of a guest with these settings and granted variables. A granted variable replaces a setting.
#[must_use]
pub fn variables(config: &ComponentConfig, granted: &[(String, String)]) -> Vec<(String, String)> {
    let set = config.iter().filter_map(|(key, value)| {
        Some((
            key.strip_prefix(VARIABLE_SETTINGS)?.to_owned(),
            value.clone(),
        ))
    });
    set.filter(|(name, _)| granted.iter().all(|(other, _)| other != name))
        .chain(granted.iter().cloned())
        .collect()
}

/// The body of a deployment record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeploymentBody {
    /// `agent` or `capability`.
    pub role: String,
    /// Name of the agent or capability.
    pub name: String,
    pub component: Digest,
    /// Digest of each imported interface, by compatible name.
    pub imports: BTreeMap<String, Digest>,
    /// Digest of each exported interface.
    pub exports: BTreeMap<String, Digest>,
    /// Topics that an agent subscribes to.
    pub subscribe: Vec<Pattern>,
    pub grants: Grants,
    pub limits: Limits,
    #[serde(default, skip_serializing_if = "Renewed::is_none")]
    pub renewed: Renewed,
    pub config: BTreeMap<String, String>,
    /// Maximum number of attempts at the same time.
    pub concurrency: u32,
    /// True if the manifest sets no `concurrency`, so that attempts which wait do not count for it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waiting_is_free: bool,
    /// Maximum number of attempts for one event.
    #[serde(default = "crate::legacy::attempts")]
    pub attempts: u64,
    /// The manifest's `retry_for`, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_for_s: Option<u64>,
    /// The hosts of a shared ledger that run an agent. `None` if its grants decide.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hosts: Option<AgentHosts>,
    /// True if attempts begin with the [prepared start](crate::sandbox::preparation) of a program.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub prepares: bool,
    /// Tools of a capability that perform a call with the same key only once.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub repeats: Vec<String>,
    /// Topics whose events are results: at least those on which this agent can publish. The latest record of a ledger has all.
    #[serde(default)]
    pub results: Vec<Pattern>,
    /// The manifest's `cloudevents`, for a host that takes over.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cloudevents: Vec<Pattern>,
    /// The capability that provides each granted interface: leaf hash of its deployment, by
    /// interface.
    pub providers: BTreeMap<String, Digest>,
    /// Digest of each provider's component, by interface.
    pub provider_components: BTreeMap<String, Digest>,
    /// Fingerprint of the engine: version, flags and target. A capability runs in the engine of its agent, and gets
    /// no new record when the engine changes.
    pub engine: Digest,
}

/// A record has this field of the grants beside them, where a host that does not know it can ignore it.
const DECLARED: &str = "declared";
/// Likewise, for version 0.6.
const APIS: &str = "apis";

/// The field of an agent's record with the number of its [`Edition`]. A capability's rules have the edition of the agent that calls it,
/// because a new record of a capability would keep open attempts from continuing after an upgrade.
const EDITION: &str = "edition";
const CURRENT_EDITION: u64 = 1;

impl DeploymentBody {
    /// The `concurrency` that the manifest has set.
    #[must_use]
    pub fn explicit_concurrency(&self) -> Option<u32> {
        (!self.waiting_is_free).then_some(self.concurrency)
    }

    /// The body with the limits of the manifest in the place of a partition's shares.
    #[must_use]
    pub fn undivided(mut self) -> Self {
        if let Some(whole) = Undivided::in_settings(&self.config) {
            self.config.remove(shares::SETTING);
            self.grants.budgets = whole.budgets;
            self.concurrency = whole.concurrency.unwrap_or(self.concurrency);
        }
        self
    }

    /// Returns the canonical encoding.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut body = serde_json::json!(self);
        if let Some(fields) = body.as_object_mut() {
            for key in [DECLARED, APIS] {
                let grants = fields.get_mut("grants").and_then(|all| all.as_object_mut());
                let beside = grants.and_then(|grants| grants.remove_entry(key));
                fields.extend(beside);
            }
            if self.role == AGENT && self.grants.edition == Edition::Current {
                fields.insert(EDITION.to_owned(), CURRENT_EDITION.into());
            }
        }
        Item::from_json(&body).to_bytes()
    }

    /// Decodes a body.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        Self::parse(bytes).ok()
    }

    fn parse(bytes: &[u8]) -> Result<Self, Box<dyn std::error::Error>> {
        let mut fields = Item::decode(bytes)?.to_json();
        let declared = fields.as_object_mut().and_then(|all| all.remove(DECLARED));
        let apis = fields.as_object_mut().and_then(|all| all.remove(APIS));
        let edition = match fields.get(EDITION) {
            None => Edition::Before0_7,
            Some(number) if *number == CURRENT_EDITION => Edition::Current,
            Some(number) => {
                return Err(format!("its rules have the unknown edition {number}").into());
            }
        };
        let mut body: Self = serde_json::from_value(fields)?;
        if body.role == AGENT {
            body.grants = body.grants.in_edition(edition);
        }
        if let Some(apis) = apis {
            body.grants.apis = serde_json::from_value(apis)?;
        }
        if let Some(declared) = declared {
            body.grants.declared = serde_json::from_value(declared)?;
        }
        Ok(body)
    }

    /// Like [`Self::of`], for a reader whose decisions would be wrong without this record. `None` if it has no body,
    /// or is about neither an agent nor a capability.
    ///
    /// # Errors
    /// This version does not know the form of the body.
    pub fn read(record: &Entry) -> Result<Option<Self>, LedgerError> {
        let is_component = matches!(
            record.envelope.principal.as_deref(),
            Some(AGENT | "capability")
        );
        let body = record.body.as_deref().filter(|_| is_component);
        body.map(Self::parse)
            .transpose()
            .map_err(|error| LedgerError::Unreadable {
                index: record.index,
                why: format!(
                    "the deployment of {}: {error}",
                    record.envelope.agent.as_deref().unwrap_or_default()
                ),
            })
    }

    /// Decodes the body of a deployment record. Returns `None` if the body is missing.
    #[must_use]
    pub fn of(record: &Entry) -> Option<Self> {
        record.body.as_deref().and_then(Self::decode)
    }

    /// Creates the record of this deployment.
    #[must_use]
    pub fn record(&self, status: u64, time_ns: u64, salt: Salt) -> Record {
        let envelope = Envelope {
            agent: Some(self.name.clone()),
            principal: Some(self.role.clone()),
            component: Some(self.component),
            status: Some(status),
            ..Envelope::new(RecordKind::Deployment, time_ns)
        };
        Record::new(envelope, Some((salt, self.encode())), true)
    }
}

/// Returns the interfaces and providers of a component, as a deployment record contains them.
#[must_use]
pub fn contracts(loaded: &CompiledComponent, capabilities: &Capabilities) -> Contracts {
    let digests = || {
        [&loaded.imports, &loaded.exports]
            .map(|all| all.iter().map(|(id, i)| (id.clone(), i.digest())).collect())
    };
    let [imports, exports] = loaded.contracts.get_or_init(digests).clone();
    Contracts {
        imports,
        exports,
        providers: capabilities
            .iter()
            .map(|(id, provider)| (id.clone(), provider.identity().version))
            .collect(),
        provider_components: capabilities
            .iter()
            .filter_map(|(id, provider)| Some((id.clone(), provider.identity().component?)))
            .collect(),
    }
}

/// The digests in the body of a deployment record.
#[derive(Debug, Clone)]
pub struct Contracts {
    /// Imports by compatible name.
    pub imports: BTreeMap<String, Digest>,
    /// Exports by compatible name.
    pub exports: BTreeMap<String, Digest>,
    /// Deployments of providers by interface.
    pub providers: BTreeMap<String, Digest>,
    /// Components of providers by interface.
    pub provider_components: BTreeMap<String, Digest>,
}

/// Compiles a component and checks that it is an agent.
///
/// # Errors
/// The component cannot be used.
pub fn load_agent(wasm: &WasmEngine, bytes: &[u8]) -> Result<Arc<CompiledComponent>, LoadError> {
    let loaded = CompiledComponent::new(wasm, bytes)?;
    check_agent(&loaded)?;
    Ok(loaded)
}

/// Checks that a component is an agent.
pub fn check_agent(loaded: &CompiledComponent) -> Result<(), LoadError> {
    let handlers = [HANDLER, messaging::HANDLER].map(|handler| loaded.export(handler));
    if handlers.iter().all(Option::is_none) && loaded.server.is_none() {
        let help =
            "an agent exports it; with the Rust SDK, end the crate with `manes_sdk::agent!(Type);`";
        return Err(LoadError::Missing {
            missing: format!("{HANDLER}.0"),
            help,
        });
    }
    Ok(())
}

/// Checks that an agent exports the handler that its settings ask for.
pub fn check_handler(
    loaded: &CompiledComponent,
    config: &ComponentConfig,
) -> Result<(), LoadError> {
    let has_messaging = config.contains_key(messaging::SETTING);
    if has_messaging {
        messaging::check(loaded.imports.values().chain(loaded.exports.values()))
            .map_err(|(item, reason)| LoadError::Unsupported { item, reason })?;
    }
    if loaded.tasks.is_some() {
        let is_allowed = config.contains_key(SERVE_SETTING) && config.contains_key(WASI_SETTING);
        return is_allowed.then_some(()).ok_or_else(|| LoadError::Unsupported {
            item: HANDLER_0_3.to_owned(),
            reason: r#"a server for WASI 0.3 runs only if its section has `serve = true` and `wasi = "0.3"`"#.to_owned(),
        });
    }
    let handles_messages = loaded.export(messaging::HANDLER).is_some();
    let (handler, help) = match config.contains_key(SERVE_SETTING) {
        true => (
            INCOMING_HANDLER,
            "`serve = true` is for a component that does",
        ),
        false if handles_messages && has_messaging => return Ok(()),
        false if handles_messages => (
            HANDLER,
            "it handles messages of wasmCloud, so add `messaging = true` to its section",
        ),
        false => (
            HANDLER,
            "it is a wasi:http server, so add `serve = true` to its section",
        ),
    };
    loaded
        .export(handler)
        .map(drop)
        .ok_or_else(|| LoadError::Missing {
            missing: handler.to_owned(),
            help,
        })
}

/// Checks that a component is a capability.
pub fn check_capability(loaded: &CompiledComponent) -> Result<(), LoadError> {
    let offered = loaded
        .exports
        .values()
        .filter(|i| is_offered(&i.name))
        .count();
    if offered == 0 && loaded.functions.tools.is_empty() {
        let help = "a capability exports the interfaces that agents import, e.g. `export my:tools/table`, or functions that can be tools";
        return Err(LoadError::Missing {
            missing: "any interface of its own".into(),
            help,
        });
    }
    for interface in loaded.exports.values().filter(|i| is_offered(&i.name)) {
        let unsupported = |reason| LoadError::Unsupported {
            item: interface.name.clone(),
            reason,
        };
        let resources = interface.resources.iter().map(|(_, name)| name);
        for foreign in resources.filter(|name| !loaded.defines(name)) {
            if !STREAMS.contains(&foreign.as_str()) {
                return Err(unsupported(format!(
                    "it exports the resource {foreign} that it does not define; return bytes, text, a stream or \
                     a resource of its own"
                )));
            }
            let takes_it = |function: &&InterfaceFunction| {
                let mut params = function.signature.params.iter();
                params.any(|(_, shape)| has_resource(shape, foreign))
            };
            if let Some(function) = interface.functions.values().find(takes_it) {
                return Err(unsupported(format!(
                    "its function {} takes a stream of the caller; return a stream instead, which the caller reads or writes",
                    function.id.name
                )));
            }
        }
    }
    Ok(())
}

fn has_resource(shape: &Shape, resource: &str) -> bool {
    shape.contains(
        &|part| matches!(part, Shape::Own(name) | Shape::Borrow(name) if name == resource),
    )
}

/// True for interfaces that a component provides to other components.
#[must_use]
pub fn is_offered(interface: &str) -> bool {
    HostPackage::of(interface).is_none()
}

/// Compares the functions that a component imports with the functions that its provider exports.
/// Returns the differences as text, or `None` if there are none.
#[must_use]
pub fn mismatch(
    user: &CompiledComponent,
    interface: &str,
    (user_name, name): (&str, &str),
    offered: &BTreeMap<String, Interface>,
) -> Option<String> {
    let wanted = user.imports.get(interface)?;
    let Some(offered) = offered.get(interface) else {
        return Some(format!("{name} does not export {interface}"));
    };
    let differences = wanted.functions.iter().flat_map(|(function, wanted)| {
        let import = format!(
            "\n  - {function}: {}  as {user_name} declares it",
            wanted.signature
        );
        match offered.functions.get(function) {
            // Some languages import all functions, and a component that provides the memory may be older than these.
            None if unversioned(interface) == MEMORY
                && ["add", "add-member", "remove-member"].contains(&function.as_str()) =>
            {
                Vec::new()
            }
            None => vec![import],
            Some(other) if other.signature == wanted.signature => Vec::new(),
            _ if offered.variants.get(function) == Some(&wanted.signature) => Vec::new(),
            Some(other) => {
                vec![
                    import,
                    format!(
                        "\n  + {function}: {}  as {name} declares it",
                        other.signature
                    ),
                ]
            }
        }
    });
    let lines: String = differences.collect();
    (!lines.is_empty()).then(|| format!("{interface} differs:{lines}"))
}

/// Compares the interfaces and functions that two components provide. Returns a diff from `before`
/// to `after`, with the types of the functions.
#[must_use]
pub fn difference(before: &CompiledComponent, after: &CompiledComponent) -> String {
    let lines = |loaded: &CompiledComponent| -> BTreeSet<String> {
        let offered = loaded
            .exports
            .iter()
            .filter(|(_, interface)| is_offered(&interface.name));
        let functions = offered.flat_map(|(id, interface)| {
            interface
                .functions
                .iter()
                .map(move |(name, function)| format!("{id}#{name}: {}", function.signature))
        });
        functions.collect()
    };
    let before = lines(before);
    let after = lines(after);
    let removed = before
        .difference(&after)
        .map(|line| format!("\n  - {line}"));
    removed
        .chain(
            after
                .difference(&before)
                .map(|line| format!("\n  + {line}")),
        )
        .collect()
}
