//! Inspects a component without deploying it: its imports and exports, its description of itself,
//! and the grants that it would need.

use super::lacks::{is_built_in, is_service};
use crate::manifest::text;
use manes_engine::content::http::{HANDLER_0_3, INCOMING_HANDLER};
use manes_engine::content::messaging;
use manes_engine::deploy::{self, HANDLER};
use manes_engine::interface::Interface;
use manes_engine::provider::is_draft;
use manes_engine::providers::introspection::{self, Introspection};
use manes_engine::providers::{TOOLBOX, host_providers};
use manes_engine::sandbox::component::CompiledComponent;
use manes_engine::sandbox::engine::LoadError;
use manes_engine::sandbox::engine::WasmEngine;
use manes_format::ids::Digest;
use manes_format::value::Value;
use manes_policy::classifier::{DEFAULT_MODEL, MEMORY, MODELS, TOOLS};
use manes_policy::function::unversioned;
use manes_policy::host_package::{HostAccess, HostPackage};
use manes_system::System;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use thiserror::Error;

/// Errors of inspecting a component.
#[derive(Debug, Error)]
pub enum InspectError {
    /// The component cannot be used.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// The component failed to return its description.
    #[error("it failed to describe itself: {0}")]
    Silent(String),
}

/// Result of inspecting a component.
#[derive(Debug, Clone, Serialize)]
pub struct Inspection {
    /// SHA-256 of the component's bytes.
    pub digest: Digest,
    /// Size in bytes.
    pub bytes: usize,
    /// `agent`, `capability`, or `None` if the component cannot be deployed.
    pub role: Option<&'static str>,
    pub imports: Vec<InterfaceView>,
    pub exports: Vec<InterfaceView>,
    /// The descriptions of the functions that can be tools, by name. A toolbox lists its tools itself, and has none here.
    pub tools: BTreeMap<String, String>,
    /// The reason why each other function cannot be a tool.
    pub not_tools: BTreeMap<String, String>,
    /// The description that an agent gives of itself.
    pub description: Option<AgentDescription>,
    /// A section for the manifest, with the grants that the component needs.
    pub manifest: String,
}

/// An interface with its functions.
#[derive(Debug, Clone, Serialize)]
pub struct InterfaceView {
    /// Name of the interface, with its compatible version.
    pub interface: String,
    /// Source of an imported interface: `host` (available to every component), `grant` (needs a
    /// grant in the manifest) or `capability` (another component). Any other value means that the
    /// interface is not available. `None` for an export.
    pub from: Option<&'static str>,
    /// Types of the functions, by name.
    pub functions: BTreeMap<String, String>,
}

/// The description that an agent gives of itself. It grants no rights.
#[derive(Debug, Clone, Default, Serialize)]
pub struct AgentDescription {
    /// Name of the agent.
    pub name: String,
    /// Version of the agent.
    pub version: String,
    /// Summary of its purpose.
    pub summary: String,
    /// Topics to which it wants to subscribe.
    pub subscribes: Vec<String>,
    /// Topics on which it publishes.
    pub publishes: Vec<String>,
}

/// Inspects a component. `name` and `file` are used in the manifest section.
///
/// # Errors
/// The bytes are not a component, or this host cannot use it.
pub async fn inspect(
    wasm: &WasmEngine,
    bytes: &[u8],
    name: &str,
    file: &str,
) -> Result<Inspection, InspectError> {
    let loaded = CompiledComponent::new(wasm, bytes)?;
    let system = System::real();
    let providers = Arc::new(host_providers(wasm));
    let asker = Introspection {
        name,
        system: &system,
        providers: &providers,
    };
    let value = introspection::description(&loaded, &asker)
        .await
        .map_err(InspectError::Silent)?;
    let description = value.as_ref().map(AgentDescription::from_value);
    let role = match (loaded.export(HANDLER), deploy::check_capability(&loaded)) {
        (Some(_), _) => Some("agent"),
        (None, _) if is_only_handler(&loaded) => Some("agent"),
        (None, Ok(())) => Some("capability"),
        (None, Err(_)) => None,
    };
    let view = |interface: &Interface, from| InterfaceView {
        interface: interface.id(),
        from,
        functions: interface
            .functions
            .iter()
            .map(|(name, f)| (name.clone(), f.signature.to_string()))
            .collect(),
    };
    let (mut tools, mut not_tools) = (BTreeMap::new(), loaded.functions.unfit.clone());
    for (name, tool) in &loaded.functions.tools {
        match loaded.export(TOOLBOX) {
            Some(_) => not_tools.insert(
                name.clone(),
                "the component is a toolbox, which lists its tools itself".to_owned(),
            ),
            None => tools.insert(name.clone(), tool.description(name, &BTreeMap::new())),
        };
    }
    Ok(Inspection {
        tools,
        not_tools,
        digest: match loaded.tasks {
            Some(_) => Digest::of(bytes),
            None => loaded.digest,
        },
        bytes: bytes.len(),
        role,
        imports: loaded
            .imports
            .values()
            .map(|interface| view(interface, Some(provided(interface))))
            .collect(),
        exports: loaded
            .exports
            .values()
            .map(|interface| view(interface, None))
            .collect(),
        manifest: manifest(&loaded, role, name, file, description.as_ref()),
        description,
    })
}

/// True if the component handles requests or messages, and offers nothing else.
fn is_only_handler(loaded: &CompiledComponent) -> bool {
    let handlers = [INCOMING_HANDLER, HANDLER_0_3, messaging::HANDLER];
    // Interpreters also export helpers of their own, outside of any package.
    let is_other = |id: &String| {
        id.contains(':') && deploy::is_offered(id) && !handlers.contains(&id.as_str())
    };
    handlers.iter().any(|id| loaded.export(id).is_some()) && !loaded.exports.keys().any(is_other)
}

/// Returns the source of an imported interface, see [`InterfaceView::from`].
fn provided(interface: &Interface) -> &'static str {
    match HostPackage::of(&interface.name).map(HostPackage::access) {
        None if is_draft(&interface.name) || interface.functions.is_empty() => "host",
        None if crate::builtin::has_keyvalue(&interface.id()) => "grant",
        None if interface.id() == messaging::CONSUMER => "grant",
        None => "capability",
        Some(HostAccess::Always) => "host",
        Some(HostAccess::Granted) => "grant",
        Some(HostAccess::Never) => "disabled",
    }
}

/// Writes a section for the manifest.
fn manifest(
    loaded: &CompiledComponent,
    role: Option<&'static str>,
    name: &str,
    file: &str,
    description: Option<&AgentDescription>,
) -> String {
    let Some(role) = role else {
        return String::new();
    };
    let mut out = format!("[{role}.{name}]\n");
    out += &text::line("component", file);
    if let Some(description) = description {
        let topics = match description.subscribes.as_slice() {
            [] => vec![format!("{name}.asked")],
            topics => topics.to_vec(),
        };
        out += &text::list("subscribe", &topics);
        out += &text::list("publish", &description.publishes);
    } else if role == "agent" {
        out += &text::list("subscribe", &[name]);
        if loaded.export(INCOMING_HANDLER).is_some() || loaded.tasks.is_some() {
            out += "serve = true\nstream = true\n";
        }
        if let Some(tasks) = &loaded.tasks {
            out += "wasi = \"0.3\"\n";
            let packages = tasks.left_out.iter().filter_map(|id| id.split_once('/'));
            let packages = BTreeSet::from_iter(packages.map(|(package, _)| package));
            if !packages.is_empty() {
                let packages = Vec::from_iter(packages).join(", ");
                out += &format!(
                    "# Manes lacks the 0.3 or async functions of these packages, so a call ends the attempt:\n# {packages}\n"
                );
            }
        }
    }
    let sends_messages = role == "agent" && loaded.imports.contains_key(messaging::CONSUMER);
    if sends_messages || (role == "agent" && loaded.export(messaging::HANDLER).is_some()) {
        out += "messaging = true\n";
        if loaded.export(messaging::HANDLER).is_some() {
            out += "# The component handles messages. Write their subjects into `subscribe`.\n";
        }
    }
    if sends_messages && description.is_none_or(|described| described.publishes.is_empty()) {
        out += "# The component can send messages. Each subject except that of a reply needs a grant:\n\
            # publish = [\"tasks.*\"]\n";
    }
    let (built_in, others): (Vec<String>, Vec<String>) = loaded
        .foreign_imports()
        .filter(|interface| !interface.functions.is_empty())
        .map(Interface::id)
        .filter(|id| !is_service(id) && !is_draft(id))
        .filter(|id| !sends_messages || id != messaging::CONSUMER)
        .partition(|id| is_built_in(id));
    let names = |ids: &[String]| {
        let names = BTreeSet::from_iter(ids.iter().map(|id| unversioned(id).to_owned()));
        Vec::from_iter(names)
    };
    out += &text::list("capabilities", &names(&built_in));
    if !others.is_empty() {
        out += "# The component starts without these interfaces, but a call needs a [capability.NAME] that exports it.\n\
            # Delete those that it never calls, and move the others to `capabilities`.\n";
        out += &text::list("optional_capabilities", &names(&others));
    }
    let imports_service = |name: &str| {
        let mut imports = loaded.foreign_imports();
        imports.any(|import| unversioned(&import.name) == name)
    };
    if imports_service(MODELS) {
        out += &text::list("models", &[DEFAULT_MODEL]);
    }
    if imports_service(MEMORY) {
        out += &text::list("memory", &["agent/*", "flow/*"]);
    }
    if imports_service(TOOLS) {
        out +=
            "# The component can call tools. Each one needs a rule:\n# tools = [\"SERVER/TOOL\"]\n";
    }
    let imports = |package: &str| {
        loaded
            .imports
            .values()
            .any(|interface| interface.name.starts_with(package))
    };
    if imports("wasi:http/outgoing-handler") {
        out += "# The component can send HTTP requests. Each one needs a grant:\n\
            # http = [\"GET api.example.com/v1/\"]\n";
    }
    if imports("wasi:filesystem/") {
        out += "# The component can open files, but only in granted folders:\n\
            # directories = [{ host = \"data\", guest = \"/data\", access = \"read\" }]\n";
    }
    if imports("wasi:blobstore/") {
        out += "# Manes includes a provider of wasi:blobstore, which needs a folder:\n\
            # [capability.blobs]\n\
            # uses = \"blobstore\"\n\
            # directories = [{ host = \"blobs\", guest = \"/blobs\", access = \"read-write\" }]\n";
    }
    out.truncate(out.trim_end().len());
    out
}

impl AgentDescription {
    fn from_value(value: &Value) -> Self {
        let Value::Record(fields) = value else {
            return Self::default();
        };
        let field = |name: &str| {
            fields
                .iter()
                .find(|(field, _)| field == name)
                .map(|(_, value)| value)
        };
        let text = |name: &str| match field(name) {
            Some(Value::String(text)) => text.clone(),
            _ => String::new(),
        };
        let list = |name: &str| match field(name) {
            Some(Value::List(values)) => values.iter().filter_map(text_of).collect(),
            _ => Vec::new(),
        };
        Self {
            name: text("name"),
            version: text("version"),
            summary: text("summary"),
            subscribes: list("subscribes"),
            publishes: list("publishes"),
        }
    }
}

fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        _ => None,
    }
}
