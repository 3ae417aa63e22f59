//! Says which granted capabilities and tools the agents lack, and why.

use super::HostError;
use super::dependencies::{GrantedComponent, check_imported};
use crate::manifest::Manifest;
use manes_api::CapabilityView;
use manes_engine::deploy;
use manes_engine::providers::names_server;
use manes_engine::sandbox::component::CompiledComponent;
use manes_policy::classifier::SCHEDULES;
use manes_policy::function::unversioned;
use std::collections::BTreeMap;
use std::sync::Arc;

const UNLOADED: &str = "unloaded";

/// The packages of the host's services, which other keys than `capabilities` grant.
const SERVICES: [&str; 5] = [
    "manes:llm/",
    "manes:tools/",
    "manes:memory/",
    "manes:schedule/",
    "manes:flow/",
];

pub(super) fn is_service(interface: &str) -> bool {
    SERVICES.iter().any(|name| interface.starts_with(name))
}

/// True if the host itself provides this interface to a component with a grant in `capabilities`.
pub(super) fn is_built_in(interface: &str) -> bool {
    crate::builtin::has_keyvalue(interface) || unversioned(interface) == SCHEDULES
}

/// Says why nothing provides these interfaces.
#[must_use]
pub fn explain(interfaces: &[String], capabilities: &[CapabilityView]) -> String {
    let (mut explained, mut unknown) = (Vec::new(), Vec::new());
    for interface in interfaces {
        let exports = |one: &&CapabilityView| one.exports.contains(interface);
        match capabilities.iter().find(exports) {
            Some(one) => {
                explained.push(format!("{interface}, whose capability {}", hindrance(one)))
            }
            None => unknown.push(interface.as_str()),
        }
    }
    if !unknown.is_empty() {
        let hint = match unknown.iter().any(|id| id.starts_with("wasi:blobstore/")) {
            true => " (Manes includes one with uses = \"blobstore\")",
            false => "",
        };
        explained.push(format!(
            "{}, which no capability provides{hint}",
            unknown.join(", ")
        ));
    }
    explained.join(", and ")
}

fn hindrance(capability: &CapabilityView) -> String {
    absence(
        &capability.name,
        capability.state != UNLOADED,
        &capability.waits_for,
    )
}

pub(super) fn absence(name: &str, is_loaded: bool, waits_for: &[String]) -> String {
    match is_loaded {
        false => format!("{name} starts only with `manes load {name}`"),
        true => format!("{name} waits for {}", waits_for.join(", ")),
    }
}

/// # Errors
/// The part is granted an interface that its component does not import, so a host would refuse it.
pub fn check_grants(
    manifest: &Manifest,
    name: &str,
    loaded: &CompiledComponent,
) -> Result<(), HostError> {
    check_imported(&GrantedComponent {
        name,
        loaded,
        grants: &manifest.grants(name).unwrap_or_default(),
        config: &BTreeMap::new(),
    })
}

/// What the parts of a manifest would lack when a host starts. `components` must contain all capabilities, and may leave agents out.
#[must_use]
pub fn at_start(
    manifest: &Manifest,
    components: &BTreeMap<String, Arc<CompiledComponent>>,
) -> Vec<String> {
    let missing = |name: &str, capabilities: &[CapabilityView], is_awaited: bool| {
        let part = GrantedComponent {
            name,
            loaded: components.get(name)?,
            grants: &manifest.grants(name)?,
            config: manifest.settings_of(name)?,
        };
        let is_missing = |id: &String| {
            let mut exporters = capabilities.iter().filter(|one| one.exports.contains(id));
            let is_ready = |one: &CapabilityView| one.state != UNLOADED && one.waits_for.is_empty();
            !is_service(id) && !is_built_in(id) && !exporters.any(is_ready)
        };
        let needed = part
            .granted_imports()
            .filter(|id| deploy::waits_for(part.config, id) == is_awaited);
        Some(Vec::from_iter(needed.filter(is_missing)))
    };
    let mut capabilities = Vec::from_iter(manifest.capability.iter().map(|(name, section)| {
        let exports = components.get(name).map(|loaded| loaded.exports.keys());
        CapabilityView {
            name: name.clone(),
            state: if section.load { "ready" } else { UNLOADED }.to_owned(),
            exports: exports.into_iter().flatten().cloned().collect(),
            waits_for: Vec::new(),
        }
    }));
    // Each round passes a wait on to the users of the waiting capability.
    for _ in 0..capabilities.len() {
        let before = capabilities.clone();
        for one in &mut capabilities {
            one.waits_for = missing(&one.name, &before, true).unwrap_or_default();
        }
    }
    let mut lines = Vec::new();
    for name in components.keys() {
        for (is_awaited, verb) in [(true, "waits for"), (false, "fails if it calls")] {
            let lacked = missing(name, &capabilities, is_awaited).filter(|all| !all.is_empty());
            let why = lacked.map(|all| explain(&all, &capabilities));
            lines.extend(why.map(|why| format!("{name} {verb} {why}")));
        }
    }
    let is_absent = |one: &&CapabilityView| one.state == UNLOADED || !one.waits_for.is_empty();
    for one in capabilities.iter().filter(is_absent) {
        let users = manifest.agent.iter();
        let users = users.filter(|(_, agent)| names_server(&agent.tools, &one.name));
        lines.extend(users.map(|(user, _)| {
            let (server, why) = (&one.name, hindrance(one));
            format!("{user} waits for the tools of {server}, because {why}")
        }));
    }
    lines
}
