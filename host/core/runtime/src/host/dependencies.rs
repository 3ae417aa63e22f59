//! Resolves which capability provides each granted interface. This is a pure function: its result
//! does not depend on the order of the parts.

use super::HostError;
use crate::did_you_mean;
use crate::manifest::check_name;
use manes_engine::deploy;
use manes_engine::interface::Interface;
use manes_engine::provider::ProviderFactory;
use manes_engine::sandbox::component::CompiledComponent;
use manes_policy::grants::Grants;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// An agent or a capability, with its grants.
#[derive(Debug, Clone, Copy)]
pub(super) struct GrantedComponent<'a> {
    pub(super) name: &'a str,
    pub(super) loaded: &'a CompiledComponent,
    pub(super) grants: &'a Grants,
    pub(super) config: &'a BTreeMap<String, String>,
}

impl GrantedComponent<'_> {
    /// The granted imports whose functions a provider has to answer.
    pub(super) fn granted_imports(&self) -> impl Iterator<Item = String> {
        let imports = self.loaded.foreign_imports();
        let ids = imports
            .filter(|interface| !interface.functions.is_empty())
            .map(Interface::id);
        ids.filter(|id| self.grants.grants_interface(id))
    }
}

/// A capability component or a built-in capability, with the interfaces that it provides.
#[derive(Clone, Copy)]
struct Exporter<'a> {
    name: &'a str,
    is_builtin: bool,
    interfaces: &'a BTreeMap<String, Interface>,
}

/// The dependencies between all parts.
#[derive(Debug, Default)]
pub(super) struct DependencyGraph {
    /// Capabilities that can start. Each one comes after the capabilities that it uses.
    pub(super) ready: Vec<String>,
    /// The name of the capability that provides each granted interface, by part and interface.
    /// Contains only capabilities that can start.
    pub(super) providers: BTreeMap<String, BTreeMap<String, String>>,
    /// Interfaces that each part waits for.
    pub(super) waits: BTreeMap<String, Vec<String>>,
}

/// Resolves the dependencies of capabilities and agents.
///
/// # Errors
/// A grant that matches no import, an interface that two capabilities export, a function with a
/// different type, or capabilities that wait for each other. Of two capabilities with the same
/// interface, the host does not choose one, because the choice would depend on their names.
pub(super) fn resolve(
    builtin: &[Arc<dyn ProviderFactory>],
    capabilities: &[GrantedComponent<'_>],
    agents: &[GrantedComponent<'_>],
) -> Result<DependencyGraph, HostError> {
    check_builtin_names(builtin, capabilities, agents)?;
    let components = capabilities.iter().map(|part| Exporter {
        name: part.name,
        is_builtin: false,
        interfaces: &part.loaded.exports,
    });
    let builtins = builtin.iter().map(|provider| Exporter {
        name: provider.name(),
        is_builtin: true,
        interfaces: provider.interfaces(),
    });
    let all: Vec<Exporter<'_>> = components.chain(builtins).collect();
    let mut wanted = BTreeMap::new();
    for part in capabilities.iter().chain(agents) {
        check_imported(part)?;
        wanted.insert(part.name.to_owned(), exporters(part, &all)?);
    }
    let mut dependencies = DependencyGraph::default();
    let can = |name: &str, ready: &BTreeSet<&str>| {
        let exporters: Option<&BTreeMap<String, Option<String>>> = wanted.get(name);
        exporters.is_none_or(|all| {
            all.values()
                .all(|by| by.as_deref().is_some_and(|by| ready.contains(by)))
        })
    };
    // Built-in capabilities need nothing.
    let mut ready: BTreeSet<&str> = builtin.iter().map(|provider| provider.name()).collect();
    loop {
        let left = capabilities
            .iter()
            .map(|part| part.name)
            .filter(|name| !ready.contains(name));
        let next: Vec<&str> = left.filter(|name| can(name, &ready)).collect();
        if next.is_empty() {
            break;
        }
        dependencies
            .ready
            .extend(next.iter().map(|name| (*name).to_owned()));
        ready.extend(next);
    }
    for (name, exporters) in &wanted {
        let mut provided: BTreeMap<String, String> = BTreeMap::new();
        for (id, exporter) in exporters {
            if let Some(exporter) = exporter
                .as_deref()
                .filter(|exporter| ready.contains(exporter))
            {
                provided.insert(id.clone(), exporter.to_owned());
            }
        }
        let absent: Vec<String> = exporters
            .keys()
            .filter(|id| !provided.contains_key(*id))
            .cloned()
            .collect();
        if !absent.is_empty() {
            dependencies.waits.insert(name.clone(), absent);
        }
        dependencies.providers.insert(name.clone(), provided);
    }
    check_cycles(capabilities, &wanted, &ready)?;
    Ok(dependencies)
}

/// Checks the names of built-in capabilities. They follow the rules of the manifest, and no other part
/// may have the same name, because calls are routed by name.
fn check_builtin_names(
    builtin: &[Arc<dyn ProviderFactory>],
    capabilities: &[GrantedComponent<'_>],
    agents: &[GrantedComponent<'_>],
) -> Result<(), HostError> {
    let mut names: BTreeSet<&str> = capabilities
        .iter()
        .chain(agents)
        .map(|part| part.name)
        .collect();
    for name in builtin.iter().map(|provider| provider.name()) {
        let invalid = |reason: String| HostError::BuiltinName {
            name: name.to_owned(),
            reason,
        };
        check_name(name).map_err(invalid)?;
        if !names.insert(name) {
            let reason = "another agent or capability has this name; rename one of them";
            return Err(invalid(reason.to_owned()));
        }
    }
    Ok(())
}

/// Finds the capability that exports each interface that the part imports and was granted. The
/// value is `None` if no capability exports it. An optional interface is left out then.
fn exporters(
    part: &GrantedComponent<'_>,
    all: &[Exporter<'_>],
) -> Result<BTreeMap<String, Option<String>>, HostError> {
    let mut found = BTreeMap::new();
    for id in part.granted_imports() {
        let exports =
            |other: &&Exporter<'_>| other.name != part.name && other.interfaces.contains_key(&id);
        // A component of the manifest takes the place of a built-in capability.
        let has_component = all.iter().filter(exports).any(|other| !other.is_builtin);
        let mut exporters = all
            .iter()
            .filter(exports)
            .filter(|other| !(has_component && other.is_builtin));
        let provider = exporters.next();
        if let (Some(one), Some(other)) = (provider, exporters.next()) {
            return Err(HostError::Ambiguous {
                interface: id,
                one: one.name.to_owned(),
                other: other.name.to_owned(),
            });
        }
        if let Some(provider) = provider {
            if let Some(what) = deploy::mismatch(
                part.loaded,
                &id,
                (part.name, provider.name),
                provider.interfaces,
            ) {
                return Err(HostError::Mismatch {
                    agent: part.name.to_owned(),
                    what,
                });
            }
            check_effects(part, &id, provider.interfaces)?;
        }
        if provider.is_some() || deploy::waits_for(part.config, &id) {
            found.insert(id, provider.map(|provider| provider.name.to_owned()));
        }
    }
    Ok(found)
}

/// Fails if capabilities wait for each other. They would wait forever, although everything they
/// need is loaded.
fn check_cycles(
    capabilities: &[GrantedComponent<'_>],
    wanted: &BTreeMap<String, BTreeMap<String, Option<String>>>,
    ready: &BTreeSet<&str>,
) -> Result<(), HostError> {
    let mut stuck: BTreeSet<&str> = capabilities.iter().map(|part| part.name).collect();
    stuck.retain(|name| !ready.contains(name));
    // A capability that waits for a missing one may still start later, and so may each capability
    // that waits for it.
    loop {
        let may_start = |name: &&str| {
            let mut exporters = wanted.get(*name).into_iter().flat_map(BTreeMap::values);
            exporters.any(|by| {
                by.as_deref()
                    .is_none_or(|by| !ready.contains(by) && !stuck.contains(by))
            })
        };
        let helped: Vec<&str> = stuck.iter().copied().filter(may_start).collect();
        if helped.is_empty() {
            break;
        }
        stuck.retain(|name| !helped.contains(name));
    }
    match stuck.is_empty() {
        true => Ok(()),
        false => Err(HostError::CircularDependency {
            names: stuck.into_iter().collect::<Vec<_>>().join(", "),
        }),
    }
}

/// Fails if the part is granted an interface that its component does not import. Such a grant has
/// no effect and is probably a typing error. Without this check, the call would be denied later.
pub(super) fn check_imported(part: &GrantedComponent<'_>) -> Result<(), HostError> {
    let imports: Vec<String> = part.loaded.foreign_imports().map(Interface::id).collect();
    let unused = part
        .grants
        .capabilities
        .iter()
        .find(|grant| !imports.iter().any(|import| grant.matches(import)));
    let Some(grant) = unused else { return Ok(()) };
    let name = part.name.to_owned();
    let interface = grant.interface().to_owned();
    let hint = did_you_mean::suggest(&interface, imports.iter().map(String::as_str));
    let known = if imports.is_empty() {
        "nothing that a capability provides".to_owned()
    } else {
        imports.join(", ")
    };
    Err(HostError::NotImported {
        name,
        interface,
        hint,
        known,
    })
}

/// Fails if a grant sets an effect for a function that the interface does not have.
fn check_effects(
    part: &GrantedComponent<'_>,
    interface: &str,
    interfaces: &BTreeMap<String, Interface>,
) -> Result<(), HostError> {
    let Some(offered) = interfaces.get(interface) else {
        return Ok(());
    };
    let functions: Vec<&str> = offered.functions.keys().map(String::as_str).collect();
    for grant in part
        .grants
        .capabilities
        .iter()
        .filter(|grant| grant.matches(interface))
    {
        let Some(function) = grant.unknown_effect_names(&functions).first().copied() else {
            continue;
        };
        // Function names as grants write them: `rows.next` for `[method]rows.next`.
        let plain = |function: &&'_ str| {
            function
                .split_once(']')
                .map_or(*function, |(_, plain)| plain)
                .to_owned()
        };
        let known: Vec<String> = functions.iter().map(plain).collect();
        return Err(HostError::UnknownFunction {
            name: part.name.to_owned(),
            interface: interface.to_owned(),
            function: function.to_owned(),
            hint: did_you_mean::suggest(function, known.iter().map(String::as_str)),
            known: known.join(", "),
        });
    }
    Ok(())
}
