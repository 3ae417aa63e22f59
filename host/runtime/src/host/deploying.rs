//! Deploys agents and capabilities. The host first plans the complete new state from all loaded
//! components. An invalid plan changes nothing. A valid plan is recorded in a single append.

use super::dependencies::{DependencyGraph, GrantedComponent, resolve};
use super::folder_grants;
use super::registry::{DeploymentSettings, RecordedDeployment, Registry, body, fingerprint};
use super::results::ResultTopics;
use super::{ApplyOutcome, Host, HostError};
use crate::assembly::{self, Parts};
use crate::manifest::{Manifest, RuleProblem};
use crate::router::RouterCommand;
use crate::versions::Version;
use manes_api::CapabilityView;
use manes_engine::deploy::{self, ACTIVE, AGENT, Deployment, DeploymentBody, REMOVED, WAITING};
use manes_engine::interface::Interface;
use manes_engine::provider::{Capabilities, GrantedFolders, ProviderFactory};
use manes_engine::providers::introspection::{self, Introspection};
use manes_engine::providers::script::OUTSIDE;
use manes_engine::providers::{ComponentCapability, ToolCapability, check_toolbox, with_stubs};
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::ids::Digest;
use manes_format::record::Record;
use manes_ledger::Entry;
use manes_native::Purpose;
use manes_own::{Agent, Machine};
use manes_policy::classifier::TOOLS;
use manes_policy::function::unversioned;
use manes_policy::grants::{Catalog, EffectClaims, Functions, Grants};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// Size of deployment records, in bytes, after which another append begins. Only thousands of
/// agents need this much.
const TOGETHER_BYTES: usize = 32 << 20;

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
    /// The native capabilities for this manifest.
    pub(super) native: Vec<Arc<dyn ProviderFactory>>,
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

/// A deployment that is not in the ledger yet.
struct DeploymentChange {
    name: String,
    recorded: RecordedDeployment,
    record: Record,
    ends_append: bool,
}

impl Host {
    /// Deploys everything that the manifest declares.
    pub(super) async fn deploy_all(&self) -> Result<(), HostError> {
        let manifest = self.manifest();
        let components = self.first_components(&manifest).await?;
        let mut registry = self.registry.lock().await;
        let plan = self.plan(&registry, manifest, components).await?;
        self.prepare_pinned(&plan.agents).await?;
        self.commit(&mut registry, plan).await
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
    fn values(&self, names: &[String]) -> Vec<(String, String)> {
        self.script
            .as_ref()
            .map_or_else(|| assembly::values(names), |script| script.values(names))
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
        let mut native = self.context.providers.capabilities.clone();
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
        for source in &self.native {
            let created = source.create(&manifest, &imports).await;
            native.extend(created.map_err(HostError::Native)?);
        }
        let uses_tools = imports.contains(TOOLS);
        if uses_tools {
            // Its servers are added when all capabilities are planned.
            native.push(Arc::new(ToolCapability::new(Vec::new())?));
        }
        let mut dependencies = resolve(
            &native,
            &parts(&components.capabilities, &capability_grants),
            &parts(&components.agents, &agent_grants),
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
            native,
            claims: registry.claims.clone(),
            tools: registry.tools.clone(),
            catalog: Catalog::new(),
            problems: Vec::new(),
            agents: Vec::new(),
            versions: Vec::new(),
            changes: Vec::new(),
        };
        for name in names {
            if let Some(grants) = capability_grants.get(&name) {
                Box::pin(self.plan_capability(registry, &mut plan, &name, grants)).await?;
            }
        }
        if uses_tools {
            plan.native.pop();
            let components = plan.capabilities.values().cloned();
            let tools = assembly::tools(components, &plan.native, |name| {
                plan.manifest.names_server(name)
            })?;
            plan.native.push(tools);
        }
        for (name, grants) in agent_grants {
            Box::pin(self.check_tools(&mut plan, &name, &grants)).await?;
            self.plan_agent(registry, &mut plan, &name, &grants)?;
        }
        Box::pin(self.review_rules(&mut plan)).await?;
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
        let body = body(
            "capability",
            name,
            &loaded,
            grants,
            &capabilities,
            &self.wasm,
            settings,
        );
        let status = plan.status(name);
        let body = registry.keep_engine(body, status);
        let leaf = self.change(registry, plan, &body, status);
        if status == ACTIVE {
            let parts = Parts {
                component: loaded,
                capabilities,
                env: self.values(&grants.env),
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
        let native =
            assembly::add_own_tools(&mut capabilities, agent, runs_outside.then_some(machine))
                .and_then(|()| assembly::native_host(agent, Some(machine), purpose))
                .map_err(|why| HostError::Native(format!("[agent.{name}]: {why}")))?;
        let limits = section.limits_for(loaded.bytes);
        let results = plan.results.published_with(grants);
        let settings = DeploymentSettings::of_agent(section, limits, results, &manifest);
        let body = body(
            AGENT,
            name,
            &loaded,
            grants,
            &capabilities,
            &self.wasm,
            settings,
        );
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
            env: self.values(&grants.env),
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
            let native = &plan.native;
            let found: Option<Arc<dyn ProviderFactory>> = match plan.capabilities.get(provider) {
                Some(component) => Some(component.clone()),
                None => native
                    .iter()
                    .find(|native| native.name() == provider)
                    .cloned(),
            };
            capabilities.extend(found.map(|found| (interface.clone(), found)));
        }
        capabilities
    }

    /// Plans the removal of names that are no longer deployed, or that now have the other role.
    fn plan_removals(
        &self,
        registry: &Registry,
        plan: &mut DeploymentPlan,
    ) -> Result<(), HostError> {
        let is_kept = |name: &String, recorded: &RecordedDeployment| match recorded.is_agent {
            true => plan.components.agents.contains_key(name),
            false => plan.components.capabilities.contains_key(name),
        };
        let deployed = registry
            .recorded
            .iter()
            .filter(|(_, recorded)| recorded.status != REMOVED);
        let removed = deployed.filter(|(name, recorded)| !is_kept(name, recorded));
        let mut positions: Vec<u64> = removed.map(|(_, recorded)| recorded.index).collect();
        positions.sort_unstable();
        let others = std::mem::take(&mut plan.changes);
        for record in self.context.ledger.read_each(&positions)?.iter().rev() {
            if let Some(body) = plan.body_of(record) {
                self.change(registry, plan, &body, REMOVED);
            }
        }
        // Removals come first: the same name may be deployed again in the other role.
        plan.changes.extend(others);
        Ok(())
    }

    /// Divides the changes into appends, and gives the last record of each all [results topics](super::results).
    fn plan_appends(
        &self,
        registry: &Registry,
        plan: &mut DeploymentPlan,
    ) -> Result<(), HostError> {
        // A topic that no agent can publish needs a record too.
        if plan.changes.is_empty()
            && registry.results != plan.manifest.results
            && let Some(last) = plan
                .agents
                .last()
                .and_then(|agent| registry.recorded.get(&agent.name))
            && let Some(record) = self.context.ledger.read_each(&[last.index])?.pop()
            && let Some(body) = plan.body_of(&record)
        {
            let leaf = self.add_change(plan, body, last.status, last.body);
            if let Some(agent) = plan.agents.last_mut() {
                agent.leaf = leaf;
            }
        }
        let (count, mut bytes) = (plan.changes.len(), 0);
        for (number, change) in (1..).zip(&mut plan.changes) {
            let body = change
                .record
                .body
                .as_ref()
                .map(|(_, body)| &body[..])
                .unwrap_or_default();
            bytes += change.record.envelope.len() + body.len();
            if bytes < TOGETHER_BYTES && number < count {
                continue;
            }
            (change.ends_append, bytes) = (true, 0);
            if let Some(mut body) = DeploymentBody::decode(body)
                && body.results != plan.manifest.results
            {
                body.results.clone_from(&plan.manifest.results);
                change.record = self.record_of(&body, change.recorded.status);
                let planned = std::mem::replace(&mut change.recorded.leaf, change.record.leaf());
                for agent in plan.agents.iter_mut().filter(|agent| agent.leaf == planned) {
                    agent.leaf = change.recorded.leaf;
                }
            }
        }
        Ok(())
    }

    fn record_of(&self, body: &DeploymentBody, status: u64) -> Record {
        let system = &self.context.system;
        body.record(status, system.clock.now_ns(), system.salt())
    }

    /// Returns the leaf hash of a deployment. If the ledger does not have this deployment as the
    /// last one of its name, its record is added to the plan.
    fn change(
        &self,
        registry: &Registry,
        plan: &mut DeploymentPlan,
        body: &DeploymentBody,
        status: u64,
    ) -> Digest {
        let digest = fingerprint(body);
        registry
            .known(&body.name, status, &digest)
            .unwrap_or_else(|| self.add_change(plan, body.clone(), status, digest))
    }

    fn add_change(
        &self,
        plan: &mut DeploymentPlan,
        mut body: DeploymentBody,
        status: u64,
        digest: Digest,
    ) -> Digest {
        let is_agent = body.role == AGENT;
        if !is_agent {
            // Others pin this record, so it cannot get the topics later.
            body.results.clone_from(&plan.manifest.results);
        }
        let record = self.record_of(&body, status);
        let leaf = record.leaf();
        let recorded = RecordedDeployment {
            status,
            is_agent,
            body: digest,
            capability_engine: (!is_agent).then_some(body.engine),
            leaf,
            index: 0,
        };
        plan.changes.push(DeploymentChange {
            name: body.name,
            recorded,
            record,
            ends_append: false,
        });
        leaf
    }

    /// Records a plan and activates it. A very large plan takes several appends. If the host dies
    /// between them, its next start records the rest.
    pub(super) async fn commit(
        &self,
        registry: &mut Registry,
        plan: DeploymentPlan,
    ) -> Result<(), HostError> {
        let reads = self
            .context
            .providers
            .past
            .as_ref()
            .is_some_and(|past| past.has_real_reads());
        let secrets = plan
            .manifest
            .sendable_secrets(self.script.is_some() && !reads);
        let secrets = secrets.map_err(HostError::Native)?;
        self.keep(
            plan.components
                .capabilities
                .values()
                .chain(plan.components.agents.values()),
        )?;
        let grants = plan
            .agents
            .iter()
            .map(|agent| (agent.name.clone(), agent.grants.clone()))
            .collect();
        for deployment in plan.agents {
            // The router needs the code before it reads the record that refers to it.
            self.send(RouterCommand::Prepare(Arc::new(deployment)))
                .await?;
        }
        self.send(RouterCommand::Results(plan.manifest.results.clone()))
            .await?;
        let own_secrets = &self.context.providers.secrets;
        let mut earlier = Some(own_secrets.replace(secrets));
        let mut changes = plan.changes.into_iter().peekable();
        let mut is_first = true;
        let mut versions = plan.versions.iter().peekable();
        while changes.peek().is_some() || versions.peek().is_some() {
            let mut records = Vec::new();
            let mut recorded = Vec::new();
            for change in changes.by_ref() {
                records.push(change.record);
                recorded.push((change.name, change.recorded));
                if change.ends_append {
                    break;
                }
            }
            if changes.peek().is_none() {
                records.extend(
                    versions.by_ref().map(|(version, is_active)| {
                        version.record(*is_active, &self.context.system)
                    }),
                );
            }
            // If the disk is full, the first append fails and nothing is changed. Later appends
            // wait for space instead.
            let ledger = &self.context.ledger;
            let appended = if is_first {
                ledger.append(records)
            } else {
                ledger.append_when_room(records)
            };
            let first = match appended.await {
                Ok(appended) => appended.first,
                Err(error) => {
                    if let Some(earlier) = earlier.take().filter(|_| is_first) {
                        own_secrets.replace(earlier);
                    }
                    return Err(error.into());
                }
            };
            is_first = false;
            if !recorded.is_empty() {
                registry.results.clone_from(&plan.manifest.results);
            }
            let placed = (first..)
                .zip(recorded)
                .map(|(index, (name, recorded))| (name, RecordedDeployment { index, ..recorded }));
            registry.recorded.extend(placed);
        }
        self.context.active_grants.set(grants);
        for (version, is_active) in plan.versions {
            registry.versions.add(version, is_active);
        }
        let is_unversioned = registry.versions.active.is_none();
        registry.project = is_unversioned
            .then(|| plan.manifest.project(BTreeMap::new()).ok())
            .flatten();
        registry.components = plan.components;
        registry.capabilities = plan.capabilities;
        registry.claims = plan.claims;
        registry.tools = plan.tools;
        registry.catalog = plan.catalog;
        self.report(&plan.problems);
        registry.waits = plan.dependencies.waits;
        self.set_manifest(plan.manifest);
        Ok(())
    }
}

impl DeploymentPlan {
    /// The body of an earlier record, with the results topics of this plan.
    fn body_of(&self, record: &Entry) -> Option<DeploymentBody> {
        let mut body = DeploymentBody::of(record)?;
        body.results = self.results.published_with(&body.grants);
        Some(body)
    }

    /// Names, other than `name`, whose status changes from `from` to `to`.
    pub(super) fn changed(
        &self,
        registry: &Registry,
        name: &str,
        from: u64,
        to: u64,
    ) -> Vec<String> {
        let was = |name: &str| registry.recorded.get(name).map(|recorded| recorded.status);
        let changed = self
            .changes
            .iter()
            .filter(|change| change.recorded.status == to)
            .map(|change| &change.name);
        let mut names: Vec<String> = changed
            .filter(|other| *other != name && was(other) == Some(from))
            .cloned()
            .collect();
        names.sort();
        names
    }

    /// True if the plan changes the deployment of `name`.
    pub(super) fn touches(&self, name: &str) -> bool {
        self.changes.iter().any(|change| change.name == name)
    }

    /// Summarises all changes of the plan.
    pub(super) fn applied(&self) -> ApplyOutcome {
        let of = |wanted: fn(u64) -> bool| {
            let changes = self
                .changes
                .iter()
                .filter(|change| wanted(change.recorded.status));
            changes
                .map(|change| change.name.clone())
                .collect::<Vec<_>>()
        };
        let kept = of(|status| status != REMOVED);
        // A name that is deployed again in the other role does not count as removed.
        let again: BTreeSet<&String> = kept.iter().collect();
        let removed = of(|status| status == REMOVED)
            .into_iter()
            .filter(|name| !again.contains(name))
            .collect();
        ApplyOutcome {
            removed,
            changed: kept,
            waiting: self.dependencies.waits.keys().cloned().collect(),
        }
    }

    /// Interfaces that `name` will wait for.
    pub(super) fn waits_for(&self, name: &str) -> Vec<String> {
        self.dependencies
            .waits
            .get(name)
            .cloned()
            .unwrap_or_default()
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
    components: &'a BTreeMap<String, Arc<CompiledComponent>>,
    grants: &'a BTreeMap<String, Grants>,
) -> Vec<GrantedComponent<'a>> {
    let part = |(name, loaded): (&'a String, &'a Arc<CompiledComponent>)| {
        Some(GrantedComponent {
            name,
            loaded,
            grants: grants.get(name)?,
        })
    };
    components.iter().filter_map(part).collect()
}
