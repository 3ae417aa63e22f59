//! Deploys agents and capabilities. The host first plans the complete new state from all loaded
//! components. An invalid plan changes nothing. A valid plan is recorded in a single append.

mod records;

use self::records::DeploymentChange;
use super::dependencies::{DependencyGraph, GrantedComponent, resolve};
use super::folder_grants;
use super::registry::{DeploymentSettings, Registry, body};
use super::results::ResultTopics;
use super::{Host, HostError};
use crate::assembly::{self, Parts};
use crate::manifest::processes::{Agent, Machine, Purpose};
use crate::manifest::{Manifest, RuleProblem};
use crate::versions::Version;
use manes_api::CapabilityView;
use manes_engine::deploy::{self, ACTIVE, AGENT, Deployment, WAITING};
use manes_engine::interface::Interface;
use manes_engine::provider::BoxFuture;
use manes_engine::provider::{Capabilities, GrantedFolders, ProviderFactory};
use manes_engine::providers::introspection::{self, Introspection};
use manes_engine::providers::script::OUTSIDE;
use manes_engine::providers::{ComponentCapability, ToolCapability, check_toolbox, with_stubs};
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::ids::Digest;
use manes_policy::classifier::TOOLS;
use manes_policy::function::unversioned;
use manes_policy::grants::{Catalog, EffectClaims, Functions, Grants};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// Loaded components, by the names under which they are deployed.
#[derive(Debug, Clone, Default)]
pub(super) struct LoadedComponents {
    pub(super) capabilities: BTreeMap<String, Arc<CompiledComponent>>,
    pub(super) agents: BTreeMap<String, Arc<CompiledComponent>>,
    /// Folders that are granted to each name. They are opened when the component is loaded, and
    /// stay open as long as it is loaded.
    pub(super) folders: BTreeMap<String, Arc<GrantedFolders>>,
}

/// A planned deployment state, with the records that describe it.
pub(super) struct DeploymentPlan {
    pub(super) manifest: Arc<Manifest>,
    pub(super) components: LoadedComponents,
    dependencies: DependencyGraph,
    capabilities: BTreeMap<String, Arc<ComponentCapability>>,
    /// The built-in capabilities for this manifest.
    pub(super) builtin: Vec<Arc<dyn ProviderFactory>>,
    claims: HashMap<Digest, EffectClaims>,
    pub(super) tools: HashMap<Digest, Arc<Functions>>,
    pub(super) catalog: Catalog,
    pub(super) problems: Vec<RuleProblem>,
    pub(super) agents: Vec<Deployment>,
    /// The versions that begin or end to be active.
    pub(super) versions: Vec<(Version, bool)>,
    results: ResultTopics,
    changes: Vec<DeploymentChange>,
}

impl Host {
    /// Deploys everything that the manifest declares.
    pub(super) fn deploy_all(&self) -> BoxFuture<'_, Result<(), HostError>> {
        Box::pin(async move {
            let manifest = self.manifest();
            let components = self.first_components(&manifest).await?;
            let mut registry = self.registry.lock().await;
            let plan = self.plan(&registry, manifest, components).await?;
            self.prepare_pinned(&plan.agents).await?;
            self.commit(&mut registry, plan).await
        })
    }

    /// Lists the capabilities of the manifest.
    pub async fn capabilities(&self) -> Vec<CapabilityView> {
        let registry = self.registry.lock().await;
        let view = |name: &String| {
            let loaded = registry.components.capabilities.get(name);
            let state = match (registry.capabilities.contains_key(name), loaded) {
                (true, _) => "ready",
                (false, Some(_)) => "waiting",
                (false, None) => "unloaded",
            };
            let exports = loaded
                .into_iter()
                .flat_map(|loaded| loaded.exports.values());
            let offered = exports
                .filter(|interface| deploy::is_offered(&interface.name))
                .map(Interface::id)
                .collect();
            let waits_for = registry.waits.get(name).cloned().unwrap_or_default();
            CapabilityView {
                name: name.clone(),
                state: state.to_owned(),
                exports: offered,
                waits_for,
            }
        };
        self.manifest().capability.keys().map(view).collect()
    }

    /// Lists the interfaces that an agent or a capability waits for.
    pub async fn waits_for(&self, name: &str) -> Vec<String> {
        self.registry
            .lock()
            .await
            .waits
            .get(name)
            .cloned()
            .unwrap_or_default()
    }

    /// Returns the granted variables that are set, with their values.
    fn values(
        &self,
        manifest: &Manifest,
        config: &BTreeMap<String, String>,
        names: &[String],
    ) -> Result<Vec<(String, String)>, HostError> {
        match &self.script {
            Some(script) => Ok(script.values(names)),
            None => manifest
                .granted_variables(config, names)
                .map_err(HostError::Other),
        }
    }

    /// Plans the deployment of these components and checks the complete result.
    pub(super) async fn plan(
        &self,
        registry: &Registry,
        manifest: Arc<Manifest>,
        components: LoadedComponents,
    ) -> Result<DeploymentPlan, HostError> {
        folder_grants::check(&manifest, &components.folders, &self.own)?;
        let capability_grants: BTreeMap<String, Grants> = manifest
            .capability
            .iter()
            .map(|(name, section)| (name.clone(), manifest.capability_grants(section)))
            .collect();
        let agent_grants: BTreeMap<String, Grants> = manifest
            .agent
            .iter()
            .map(|(name, section)| (name.clone(), manifest.agent_grants(section)))
            .collect();
        let mut builtin = self.context.providers.capabilities.clone();
        let mut agents = Vec::from_iter(components.agents.values());
        agents.dedup_by_key(|component| component.digest);
        let imports = agents
            .into_iter()
            .flat_map(|component| component.foreign_imports());
        let of_capabilities = components
            .capabilities
            .values()
            .flat_map(|component| component.foreign_imports());
        let imports: BTreeSet<String> = imports
            .chain(of_capabilities.filter(|import| import.name.starts_with("wasi:")))
            .map(|import| unversioned(&import.id()).to_owned())
            .collect();
        for source in &self.builtin {
            let created = source.create(&manifest, &imports).await;
            builtin.extend(created.map_err(HostError::Other)?);
        }
        let uses_tools = imports.contains(TOOLS);
        if uses_tools {
            // Its servers are added when all capabilities are planned.
            builtin.push(Arc::new(ToolCapability::new(Vec::new())?));
        }
        let mut dependencies = resolve(
            &builtin,
            &parts(&manifest, &components.capabilities, &capability_grants),
            &parts(&manifest, &components.agents, &agent_grants),
        )?;
        if self.script.is_some() {
            // In a test, an agent does not wait for a missing capability. A stub answers its calls,
            // or the test fails.
            dependencies
                .waits
                .retain(|name, _| !agent_grants.contains_key(name));
        }
        let mut names = dependencies.ready.clone();
        names.extend(
            components
                .capabilities
                .keys()
                .filter(|name| !dependencies.ready.contains(name))
                .cloned(),
        );
        let mut plan = DeploymentPlan {
            results: ResultTopics::new(&manifest.results),
            manifest,
            components,
            dependencies,
            capabilities: BTreeMap::new(),
            builtin,
            claims: registry.claims.clone(),
            tools: registry.tools.clone(),
            catalog: self.stubbed_tools.clone(),
            problems: Vec::new(),
            agents: Vec::new(),
            versions: Vec::new(),
            changes: Vec::new(),
        };
        plan.list_known();
        for name in names {
            if let Some(grants) = capability_grants.get(&name) {
                let grants = plan.manifest.with_declared(grants.clone(), &plan.catalog);
                Box::pin(self.plan_capability(registry, &mut plan, &name, &grants)).await?;
            }
        }
        if uses_tools {
            plan.builtin.pop();
            let components = plan.capabilities.values().cloned();
            let tools = assembly::tools(components, &plan.builtin, |name| {
                plan.manifest.names_server(name)
            })?;
            plan.builtin
                .push(Arc::new(tools.with_stubs(self.script.is_some())));
        }
        Box::pin(self.list_component_tools(&mut plan)).await;
        for (name, grants) in agent_grants {
            let grants = plan.manifest.with_declared(grants, &plan.catalog);
            self.plan_agent(registry, &mut plan, &name, &grants)?;
        }
        self.review_rules(&mut plan)?;
        // In a test, stubs take the place of what is missing.
        if self.script.is_none() {
            plan.hold_agents();
        }
        self.plan_removals(registry, &mut plan)?;
        self.plan_appends(registry, &mut plan)?;
        Ok(plan)
    }

    async fn plan_capability(
        &self,
        registry: &Registry,
        plan: &mut DeploymentPlan,
        name: &str,
        grants: &Grants,
    ) -> Result<(), HostError> {
        let manifest = plan.manifest.clone();
        let parts = manifest
            .capability
            .get(name)
            .zip(plan.components.capabilities.get(name).cloned());
        let Some((section, loaded)) = parts else {
            return Ok(());
        };
        check_toolbox(&loaded.exports).map_err(|what| HostError::Mismatch {
            agent: name.to_owned(),
            what,
        })?;
        let claims = match plan.claims.get(&loaded.digest) {
            Some(claims) => claims.clone(),
            None => {
                let asker = Introspection {
                    name,
                    system: &self.context.system,
                    providers: &self.context.providers,
                };
                let claims = introspection::claims(&loaded, &asker).await;
                claims.map_err(|message| HostError::Claims {
                    name: name.to_owned(),
                    message,
                })?
            }
        };
        plan.claims.insert(loaded.digest, claims.clone());
        let capabilities = Self::providers(plan, name);
        let settings = DeploymentSettings::of_capability(section, &manifest);
        let body = body("capability", name, &loaded, grants, &capabilities, settings);
        let status = plan.status(name);
        let body = registry.keep_engine(body, status);
        let leaf = self.change(registry, plan, &body, status);
        if status == ACTIVE {
            let parts = Parts {
                component: loaded,
                capabilities,
                env: self.values(&manifest, &section.config, &grants.env)?,
                folders: plan.components.folders_of(name),
            };
            plan.capabilities
                .insert(name.to_owned(), parts.capability(body, leaf, claims));
        }
        Ok(())
    }

    fn plan_agent(
        &self,
        registry: &Registry,
        plan: &mut DeploymentPlan,
        name: &str,
        grants: &Grants,
    ) -> Result<(), HostError> {
        let manifest = plan.manifest.clone();
        let parts = manifest
            .agent
            .get(name)
            .zip(plan.components.agents.get(name).cloned());
        let Some((section, loaded)) = parts else {
            return Ok(());
        };
        manes_engine::deploy::check_handler(&loaded, &section.config).map_err(|source| {
            HostError::Load {
                role: super::prepared::Role::Agent,
                name: name.to_owned(),
                path: section.component.clone(),
                source,
            }
        })?;
        let mut capabilities = Self::providers(plan, name);
        let agent = Agent {
            name,
            component: &loaded,
            grants,
            config: &section.config,
        };
        let runs_outside = self
            .script
            .as_ref()
            .is_none_or(|script| script.is_real(OUTSIDE));
        let machine = Machine {
            manifest: &manifest,
            home: self.own.home.as_deref(),
        };
        let purpose = match (&self.script, &self.context.providers.past) {
            (None, _) => Purpose::Live,
            (Some(_), None) => Purpose::Test {
                is_live: runs_outside,
            },
            (Some(_), Some(_)) => Purpose::Past,
        };
        let processes = self.processes.as_deref();
        let native = assembly::add_own_tools(
            processes,
            &mut capabilities,
            agent,
            runs_outside.then_some(machine),
        )
        .and_then(|()| assembly::native_host(processes, agent, Some(machine), purpose))
        .map_err(|why| HostError::Other(format!("[agent.{name}]: {why}")))?;
        let limits = section.limits_for(loaded.bytes);
        let results = plan.results.published_with(grants);
        let settings = DeploymentSettings::of_agent(section, limits, results, &manifest);
        let body = body(AGENT, name, &loaded, grants, &capabilities, settings);
        let status = plan.status(name);
        let leaf = self.change(registry, plan, &body, status);
        let (providers, capabilities) = match &self.script {
            Some(script) => {
                let missing: Vec<String> = loaded.foreign_imports().map(Interface::id).collect();
                with_stubs(script, &self.context.providers, capabilities, &missing)
            }
            None => (self.context.providers.clone(), capabilities),
        };
        let parts = Parts {
            component: loaded,
            capabilities,
            env: self.values(&manifest, &section.config, &grants.env)?,
            folders: plan.components.folders_of(name),
        };
        plan.agents.push(Deployment {
            // The manifest stays in memory, so the agent needs no copy of its settings.
            config: section.config.clone(),
            // A stub that fails does not recover.
            retry_for_s: body.retry_for_s.filter(|_| self.script.is_none()),
            native,
            ..parts.agent(body, leaf, providers)
        });
        Ok(())
    }

    /// The capabilities that provide interfaces for `name`.
    fn providers(plan: &DeploymentPlan, name: &str) -> Capabilities {
        let mut capabilities = Capabilities::new();
        for (interface, provider) in plan.dependencies.providers.get(name).into_iter().flatten() {
            let builtin = &plan.builtin;
            let found: Option<Arc<dyn ProviderFactory>> = match plan.capabilities.get(provider) {
                Some(component) => Some(component.clone()),
                None => builtin
                    .iter()
                    .find(|builtin| builtin.name() == provider)
                    .cloned(),
            };
            capabilities.extend(found.map(|found| (interface.clone(), found)));
        }
        capabilities
    }
}

impl DeploymentPlan {
    /// Interfaces that `name` will wait for.
    pub(super) fn waits_for(&self, name: &str) -> Vec<String> {
        self.dependencies
            .waits
            .get(name)
            .cloned()
            .unwrap_or_default()
    }

    /// The capabilities that provide interfaces for `name`.
    pub(super) fn providers_of(&self, name: &str) -> impl Iterator<Item = &str> {
        let all = self.dependencies.providers.get(name).into_iter();
        all.flat_map(BTreeMap::values).map(String::as_str)
    }

    fn status(&self, name: &str) -> u64 {
        if self.dependencies.waits.contains_key(name) {
            WAITING
        } else {
            ACTIVE
        }
    }
}

fn parts<'a>(
    manifest: &'a Manifest,
    components: &'a BTreeMap<String, Arc<CompiledComponent>>,
    grants: &'a BTreeMap<String, Grants>,
) -> Vec<GrantedComponent<'a>> {
    let part = |(name, loaded): (&'a String, &'a Arc<CompiledComponent>)| {
        Some(GrantedComponent {
            name,
            loaded,
            grants: grants.get(name)?,
            config: manifest.settings_of(name)?,
        })
    };
    components.iter().filter_map(part).collect()
}
