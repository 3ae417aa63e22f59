//! Deploys a whole project as a version, and returns to earlier ones. The version and its agents become active in one append.

use super::deploying::{DeploymentPlan, LoadedComponents};
use super::registry::Registry;
use super::{ApplyOutcome, Host, HostError};
use crate::host::trial::{self, Trial};
use crate::manifest::{Manifest, Project};
use crate::versions::{self, Version};
use manes_api::VersionReply;
use manes_format::ids::Digest;
use std::sync::Arc;
use tokio::sync::oneshot;

impl Host {
    /// The number of the version that the host runs. `None` if it runs its own files.
    pub async fn version(&self) -> Option<u64> {
        Some(self.active_version().await?.number)
    }

    /// The version that the host runs.
    pub async fn active_version(&self) -> Option<Version> {
        self.registry.lock().await.versions.active
    }

    /// Compiles an uploaded project, and checks that this machine could run it.
    ///
    /// # Errors
    /// Why it could not.
    pub async fn try_project(&self, project: &Digest) -> Result<(), HostError> {
        self.hold_back("a changed project").await?;
        let (manifest, components) = self.load_project(project).await?;
        manifest.sendable_secrets(false).map_err(HostError::Other)?;
        self.plan(&*self.registry.lock().await, manifest, components)
            .await?
            .refuse_void_lines()
    }

    /// Activates an uploaded project as a new version.
    ///
    /// # Errors
    /// The project cannot run on this host, or one of its programs fails at its import. Nothing has changed.
    pub async fn deploy(&self, project: Digest) -> Result<VersionReply, HostError> {
        let _one = self.upload.lock().await;
        // Compiling and importing take seconds, in which the registry stays free.
        let (manifest, components) = self.load_project(&project).await?;
        let tried = self
            .plan(
                &*self.registry.lock().await,
                manifest.clone(),
                components.clone(),
            )
            .await?;
        tried.refuse_void_lines()?;
        let untried = self.try_programs(&tried).await?;
        let mut registry = self.registry.lock().await;
        let mut plan = self.plan(&registry, manifest, components).await?;
        let mut versions = registry.versions.clone();
        let running = self
            .running_project(&registry)
            .map(|running| running.encode());
        if let Some(running) = running.filter(|running| Digest::of(running) != project) {
            // What ran so far becomes a version too, so that the first deployment can be rolled back.
            self.context.ledger.put_artifact(&running)?;
            let version = versions.next(Digest::of(&running));
            versions.add(version, true);
            plan.versions.push((version, true));
        }
        let same = versions.last.filter(|last| last.project == project);
        let version = same.unwrap_or_else(|| versions.next(project));
        let reply = self
            .activate(&mut registry, plan, version, versions.last)
            .await?;
        Ok(VersionReply { untried, ..reply })
    }

    /// Returns to the version `to`, or to the one before the active version.
    ///
    /// # Errors
    /// There is no such version, or it cannot run any more. Nothing has changed.
    pub async fn roll_back(&self, to: Option<u64>) -> Result<VersionReply, HostError> {
        let _one = self.upload.lock().await;
        let version = self.earlier_version(to).await?;
        Box::pin(self.try_project(&version.project)).await?;
        self.run_version(version).await
    }

    /// The version to which [`Host::roll_back`] would return.
    ///
    /// # Errors
    /// There is no such version.
    pub async fn earlier_version(&self, to: Option<u64>) -> Result<Version, HostError> {
        let versions = self.registry.lock().await.versions.clone();
        let before = versions
            .active
            .map_or_else(|| Some(versions.last?.number), |active| active.previous);
        let Some(&version) = to.or(before).and_then(|number| versions.all.get(&number)) else {
            return Err(HostError::Other(match (versions.all.len(), to) {
                (0, _) => {
                    "there is no version to return to; `manes deploy` creates versions".to_owned()
                }
                (_, None) => "no version ran before the active one".to_owned(),
                (highest, Some(to)) => {
                    format!("version {to} does not exist; the highest is {highest}")
                }
            }));
        };
        Ok(version)
    }

    /// Activates a version under its number, which another ledger may have given it. Its project must be stored.
    /// If it has a line that cannot do what it says, its agents are held.
    ///
    /// # Errors
    /// It cannot run. Nothing has changed.
    pub async fn run_version(&self, version: Version) -> Result<VersionReply, HostError> {
        let (manifest, components) = self.load_project(&version.project).await?;
        let mut registry = self.registry.lock().await;
        let plan = self.plan(&registry, manifest, components).await?;
        let before = registry.versions.last;
        self.activate(&mut registry, plan, version, before).await
    }

    fn project(&self, digest: &Digest) -> Result<Arc<Project>, HostError> {
        versions::project(&self.context.ledger, digest).map_err(HostError::Other)
    }

    async fn load_project(
        &self,
        digest: &Digest,
    ) -> Result<(Arc<Manifest>, LoadedComponents), HostError> {
        let manifest = self
            .manifest()
            .with_project(self.project(digest)?)
            .map_err(HostError::Other)?;
        let components = self.first_components(&manifest).await?;
        Ok((Arc::new(manifest), components))
    }

    /// The project that a host without a version runs. `None` if no text describes it, as after loading a single section.
    fn running_project(&self, registry: &Registry) -> Option<Arc<Project>> {
        let read = registry
            .project
            .clone()
            .filter(|_| registry.versions.active.is_none())?;
        let project = Arc::new(Project {
            components: registry.components.digests(),
            ..read
        });
        let active = self.manifest();
        let written = active.with_project(project.clone()).ok()?;
        let agents = |manifest: &Manifest| -> Vec<_> {
            manifest
                .agent
                .iter()
                .map(|(name, agent)| {
                    (
                        name.clone(),
                        agent.config.clone(),
                        manifest.agent_grants(agent),
                    )
                })
                .collect()
        };
        (agents(&written) == agents(&active)).then_some(project)
    }

    /// Returns the programs whose import could not be tried to its end.
    async fn try_programs(&self, plan: &DeploymentPlan) -> Result<Vec<String>, HostError> {
        let mut untried = Vec::new();
        for agent in plan
            .agents
            .iter()
            .filter(|agent| plan.waits_for(&agent.name).is_empty())
        {
            let (sender, tried) = oneshot::channel();
            let importing = trial::import(agent.clone(), self.context.system.clone());
            self.context
                .threads
                .spawn(agent.load(), async { drop(sender.send(importing.await)) });
            match tried.await.map_err(|_| HostError::Stopped)? {
                Trial::Passed => {}
                Trial::Stopped => untried.push(agent.name.clone()),
                Trial::Failed(why) => {
                    return Err(HostError::Other(format!(
                        "nothing was deployed, because {} fails at its import: {why}",
                        agent.name
                    )));
                }
            }
        }
        Ok(untried)
    }

    async fn activate(
        &self,
        registry: &mut Registry,
        mut plan: DeploymentPlan,
        version: Version,
        before: Option<Version>,
    ) -> Result<VersionReply, HostError> {
        let (mut changes, mut allows) = (Vec::new(), Vec::new());
        if let Some(before) = before {
            let old = self.project(&before.project)?;
            // A version can name a server for WASI 0.3 by its file, or as it runs with the adapter.
            let (next, running) = (plan.components.digests(), registry.components.digests());
            let is_running = registry.versions.active == Some(before);
            let runs_alike = |name: &str| {
                let next = next.get(name);
                next == old.components.get(name)
                    || (is_running && next.is_some() && next == running.get(name))
            };
            changes = self.project(&version.project)?.changes(&old, runs_alike);
            allows = match plan.manifest.with_project(old) {
                Ok(old) => plan.manifest.undivided().widenings(
                    &plan.catalog,
                    old.undivided(),
                    &registry.catalog,
                ),
                Err(why) => vec![format!(
                    "unknown, because version {} cannot be read: {why}",
                    before.number
                )],
            };
        }
        let changed = registry.versions.active != Some(version);
        plan.versions.extend(changed.then_some((version, true)));
        let ApplyOutcome {
            waiting, removed, ..
        } = plan.applied();
        self.commit(registry, plan).await?;
        // The attempts of a removed agent may do nothing more.
        self.context.active_grants.set(
            removed
                .into_iter()
                .map(|name| (name, Arc::default()))
                .collect(),
        );
        registry.loaded_from_other_file.clear();
        Ok(VersionReply {
            version: version.number,
            previous: version.previous,
            changed,
            changes,
            allows,
            rule_problems: self.rule_problems(),
            waiting,
            untried: Vec::new(),
        })
    }
}
