//! Changes to a running host: loading, replacing and unloading a component, and applying a new
//! manifest.
//!
//! Running attempts end with the components they started with. A rejected change changes nothing.

use super::deploying::{DeploymentPlan, LoadedComponents};
use super::drift::changed_settings;
use super::folder_grants;
use super::prepared::{ComponentSource, Role};
use super::registry::Registry;
use super::{Host, HostError};
use crate::did_you_mean;
use crate::manifest::Manifest;
use manes_engine::deploy::{self, ACTIVE, WAITING};
use manes_engine::provider::GrantedFolders;
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::ids::Digest;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// Result of loading a component.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoadOutcome {
    /// Agents and capabilities that waited for this component and are active now.
    pub started: Vec<String>,
    /// Interfaces that the component itself waits for. It cannot be used before they are available.
    pub waits_for: Vec<String>,
    /// Digest of the component that was replaced, if it was a different one.
    pub replaced: Option<Digest>,
    /// False if everything is already up to date.
    pub changed: bool,
}

/// Result of applying a manifest.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ApplyOutcome {
    /// Agents and capabilities with a new or changed deployment.
    pub changed: Vec<String>,
    /// Agents and capabilities that were removed.
    pub removed: Vec<String>,
    /// Agents and capabilities that wait for an interface.
    pub waiting: Vec<String>,
    /// The keys for all agents that have changed, such as `schedule`.
    pub settings: Vec<String>,
}

impl Host {
    /// Loads the agent or capability `name` of `manifest` into the running host and replaces the
    /// current one. The component comes from `path`, or else from the file that the manifest names.
    /// Agents that waited for it start. The rest of `manifest` is not applied.
    ///
    /// # Errors
    /// The manifest does not declare the name, the component cannot be used, it does not fit its
    /// users, or other agents or capabilities would have to stop. On an error, nothing has changed.
    pub async fn load(
        &self,
        manifest: &Manifest,
        name: &str,
        path: Option<&Path>,
    ) -> Result<LoadOutcome, HostError> {
        let Some((role, component)) = section(manifest, name) else {
            return Err(unknown(manifest, name));
        };
        let own = manifest.resolve(component);
        let elsewhere = path.is_some_and(|path| path != own);
        let path = path.map_or(own, Path::to_path_buf);
        let folders = folder_grants::open(manifest, name)?;
        let mut source = ComponentSource::of(manifest, role, name, &path);
        source.given = source.given.filter(|_| !elsewhere);
        let loaded = self.component(source, None).await?;
        if let Some(agent) = manifest.agent.get(name) {
            // The plan checks this too, but knows only the manifest's file.
            deploy::check_handler(&loaded, &agent.config).map_err(|source| HostError::Load {
                role,
                name: name.to_owned(),
                path,
                source,
            })?;
        }
        let mut registry = self.registry.lock().await;
        let mut next = Manifest::clone(&self.manifest());
        next.adopt(manifest, name);
        next.lacked_folders.remove(name);
        let mut components = registry.components.clone();
        let has_folders = components.folders_of(name).has_same_folders(&folders);
        let before = components
            .take(name)
            .filter(|before| before.digest != loaded.digest);
        components.put(role, name, loaded.clone(), folders);
        let plan = self.plan(&registry, Arc::new(next), components).await?;
        self.refuse_new_void_lines(&plan)?;
        let stopped = plan.changed(&registry, name, ACTIVE, WAITING);
        if !stopped.is_empty() {
            let diff = before
                .map(|before| deploy::difference(&before, &loaded))
                .unwrap_or_default();
            return Err(HostError::WouldStop {
                name: name.to_owned(),
                stopped: stopped.join(", "),
                diff,
            });
        }
        let brought = LoadOutcome {
            started: plan.changed(&registry, name, WAITING, ACTIVE),
            waits_for: plan.waits_for(name),
            replaced: before.map(|before| before.digest),
            changed: plan.touches(name) || !has_folders,
        };
        self.commit_unversioned(&mut registry, plan).await?;
        if elsewhere {
            registry.loaded_from_other_file.insert(name.to_owned());
        } else {
            registry.loaded_from_other_file.remove(name);
        }
        Ok(brought)
    }

    /// True if an agent or a capability of this name is loaded, active or waiting.
    pub async fn is_loaded(&self, name: &str) -> bool {
        self.registry
            .lock()
            .await
            .components
            .names()
            .any(|loaded| loaded == name)
    }

    /// Unloads an agent or a capability. Its section stays in the active manifest, so it can be
    /// loaded again. Returns the names that now wait for it.
    ///
    /// # Errors
    /// The name is not loaded, or others use it and `force` is false. On an error, nothing has
    /// changed.
    pub async fn unload(&self, name: &str, force: bool) -> Result<Vec<String>, HostError> {
        let mut registry = self.registry.lock().await;
        let mut components = registry.components.clone();
        if components.take(name).is_none() {
            let known: Vec<&str> = components.names().collect();
            let hint = did_you_mean::suggest(name, known.iter().copied());
            return Err(HostError::NotLoaded {
                name: name.to_owned(),
                hint,
                known: known.join(", "),
            });
        }
        let manifest = self.manifest();
        let is_loaded = |other: &str| components.agents.contains_key(other);
        if !force && let Some(section) = manifest.input_only_for(name, is_loaded) {
            return Err(HostError::Other(format!(
                "cannot unload {name}, because the messages of [nats.in.{section}] would be lost; replace or pause the agent, or remove that section first"
            )));
        }
        let plan = self.plan(&registry, manifest, components).await?;
        let mut by = plan.changed(&registry, name, ACTIVE, WAITING);
        by.extend(plan.waiting_for_tools_of(name));
        by.sort();
        by.dedup();
        if !by.is_empty() && !force {
            return Err(HostError::InUse {
                name: name.to_owned(),
                by: by.join(", "),
            });
        }
        self.commit_unversioned(&mut registry, plan).await?;
        Ok(by)
    }

    /// Replaces the active manifest. A capability that was loaded by a command stays loaded if the
    /// new manifest still declares it.
    ///
    /// # Errors
    /// The manifest cannot be applied. Nothing has changed.
    pub async fn apply(&self, manifest: Manifest) -> Result<ApplyOutcome, HostError> {
        let loaded = self.registry.lock().await.components.clone();
        let wanted = |name: &str| {
            loaded.capabilities.contains_key(name)
                || manifest
                    .capability
                    .get(name)
                    .is_some_and(|section| section.load)
        };
        let components = self.components(&manifest, wanted).await?;
        let mut registry = self.registry.lock().await;
        let plan = self.plan(&registry, Arc::new(manifest), components).await?;
        let settings = changed_settings(self.manifest().undivided(), plan.manifest.undivided());
        let applied = ApplyOutcome {
            settings: settings.into_iter().map(str::to_owned).collect(),
            ..plan.applied()
        };
        self.commit_unversioned(&mut registry, plan).await?;
        registry.loaded_from_other_file.clear();
        Ok(applied)
    }

    /// Commits a change after which no version describes the host. Later hosts then read their own files again.
    async fn commit_unversioned(
        &self,
        registry: &mut Registry,
        mut plan: DeploymentPlan,
    ) -> Result<(), HostError> {
        plan.versions
            .extend(registry.versions.active.map(|version| (version, false)));
        self.commit(registry, plan).await
    }
}

impl LoadedComponents {
    pub(super) fn digests(&self) -> BTreeMap<String, Digest> {
        self.agents
            .iter()
            .chain(&self.capabilities)
            .map(|(name, loaded)| (name.clone(), loaded.digest))
            .collect()
    }

    /// The folders that are granted to `name`.
    pub(super) fn folders_of(&self, name: &str) -> Arc<GrantedFolders> {
        self.folders.get(name).cloned().unwrap_or_default()
    }

    fn take(&mut self, name: &str) -> Option<Arc<CompiledComponent>> {
        self.folders.remove(name);
        self.capabilities
            .remove(name)
            .or_else(|| self.agents.remove(name))
    }

    pub(super) fn put(
        &mut self,
        role: Role,
        name: &str,
        loaded: Arc<CompiledComponent>,
        folders: Arc<GrantedFolders>,
    ) {
        self.folders.insert(name.to_owned(), folders);
        match role {
            Role::Agent => self.agents.insert(name.to_owned(), loaded),
            Role::Capability => self.capabilities.insert(name.to_owned(), loaded),
        };
    }

    fn names(&self) -> impl Iterator<Item = &str> {
        self.agents
            .keys()
            .chain(self.capabilities.keys())
            .map(String::as_str)
    }
}

/// Returns the role and the component's path that the manifest declares for a name.
pub(super) fn section<'a>(manifest: &'a Manifest, name: &str) -> Option<(Role, &'a Path)> {
    let agent = manifest
        .agent
        .get(name)
        .map(|section| (Role::Agent, section.component.as_path()));
    let capability = || {
        manifest
            .capability
            .get(name)
            .map(|section| (Role::Capability, section.component.as_path()))
    };
    agent.or_else(capability)
}

fn unknown(manifest: &Manifest, name: &str) -> HostError {
    let names: Vec<&str> = manifest
        .agent
        .keys()
        .chain(manifest.capability.keys())
        .map(String::as_str)
        .collect();
    let known = if names.is_empty() {
        "it has none".to_owned()
    } else {
        format!("it has: {}", names.join(", "))
    };
    HostError::Unknown {
        name: name.to_owned(),
        known,
        hint: did_you_mean::suggest(name, names),
    }
}
