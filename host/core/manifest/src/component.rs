//! What agents and capabilities have in common: a component, its sources and its settings.

use super::{AgentSection, CapabilitySection, Invalid, Manifest, REGISTRY_SCHEME};
use manes_engine::provider::ComponentConfig;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The folder for components with a `source`. Relative paths start at the manifest's folder.
pub const BUILD_FOLDER: &str = ".manes/build";
/// The component that executes workflows. `manes` writes this file before it reads components.
pub const WORKFLOW_COMPONENT: &str = ".manes/build/host/workflow.wasm";
/// The component of roles.
pub const ROLE_COMPONENT: &str = ".manes/build/host/role.wasm";

/// The component of `uses = "blobstore"`.
pub const BLOBSTORE_COMPONENT: &str = ".manes/build/host/blobstore.wasm";

/// The files of an agent or a capability, as the manifest names them.
#[derive(Debug, Clone, Copy)]
pub struct ComponentFiles<'a> {
    /// Name of the agent or capability.
    pub name: &'a str,
    /// True for an agent, false for a capability.
    pub is_agent: bool,
    /// The component.
    pub component: &'a Path,
    /// The address in a registry, if the component is a downloaded file.
    pub package: Option<&'a Path>,
    /// The main source file, from which `manes build` makes the component.
    pub source: Option<&'a Path>,
    /// The command that builds the component.
    pub build: Option<&'a str>,
    /// The function in the source, if that is an existing program.
    pub function: Option<&'a str>,
}

impl Manifest {
    /// The files of all agents and capabilities.
    pub fn components(&self) -> impl Iterator<Item = ComponentFiles<'_>> {
        let agents = self.agent.iter().map(|(name, section)| {
            let AgentSection {
                component,
                package,
                source,
                build,
                ..
            } = section;
            ComponentFiles {
                name,
                is_agent: true,
                function: section.function.as_deref(),
                component,
                package: package.as_deref(),
                source: source.as_deref(),
                build: build.as_deref(),
            }
        });
        let capabilities = self.capability.iter().map(|(name, section)| {
            let CapabilitySection {
                component,
                package,
                source,
                build,
                ..
            } = section;
            ComponentFiles {
                name,
                is_agent: false,
                function: self
                    .sandboxed_mcp
                    .contains_key(name)
                    .then_some(super::MCP_FUNCTION),
                component,
                package: package.as_deref(),
                source: source.as_deref(),
                build: build.as_deref(),
            }
        });
        agents.chain(capabilities)
    }

    /// Adds the path of each component that has a `source` and no path of its own.
    pub(super) fn add_component_paths(&mut self) {
        let agents = self.agent.iter_mut();
        let agents = agents.map(|(name, section)| (name, &section.source, &mut section.component));
        let capabilities = self.capability.iter_mut();
        let capabilities =
            capabilities.map(|(name, section)| (name, &section.source, &mut section.component));
        for (name, source, component) in agents.chain(capabilities) {
            if source.is_some() && component.as_os_str().is_empty() {
                *component = built_component(name);
            }
        }
    }

    /// Checks that each component has a file, and one way to build it.
    pub(super) fn check_components(&self) -> Result<(), Invalid> {
        for files in self.components() {
            let name = files.name;
            let section = if files.is_agent {
                "agent"
            } else {
                "capability"
            };
            if files.component.as_os_str().is_empty() {
                let message = format!(
                    "{section} {name} has no code; add a source file, as in source = \"main.py\", or a \
                     component, as in component = \"{name}.wasm\""
                );
                return Err(Invalid::at(&[section, name, "component"], message));
            }
            let is_package = files
                .component
                .starts_with(REGISTRY_SCHEME.trim_end_matches('/'));
            if is_package && (files.source.is_some() || files.build.is_some()) {
                let message = format!(
                    "{section} {name} comes from a registry, so it cannot be built; remove `source` and `build`, or \
                     `component`"
                );
                return Err(Invalid::at(&[section, name, "component"], message));
            }
            if files.source.is_some() && files.build.is_some() {
                let message = format!(
                    "{section} {name} has both `source` and `build`; remove `build`, because `source` \
                     already says how to build the component"
                );
                return Err(Invalid::at(&[section, name, "build"], message));
            }
        }
        Ok(())
    }
}

/// The path of a component that has a `source` and no path of its own.
#[must_use]
pub fn built_component(name: &str) -> PathBuf {
    Path::new(BUILD_FOLDER).join(format!("{name}.wasm"))
}

/// Reads settings. Agents get all of them as text, and lists and tables as JSON.
pub(super) fn settings<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<ComponentConfig, D::Error> {
    let mut config = BTreeMap::new();
    for (key, value) in BTreeMap::<String, toml::Value>::deserialize(deserializer)? {
        let text = match value {
            toml::Value::String(text) => text,
            nested @ (toml::Value::Array(_) | toml::Value::Table(_)) => {
                serde_json::to_string(&nested).map_err(D::Error::custom)?
            }
            plain => plain.to_string(),
        };
        config.insert(key, text);
    }
    Ok(Arc::new(config))
}
