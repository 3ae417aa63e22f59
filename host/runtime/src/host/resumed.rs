//! Resumes attempts that an earlier host left open under a deployment that is no longer active.
//! Such an attempt continues under the deployment it started with, if that deployment is still
//! available.

use super::registry::values;
use super::{Host, HostError};
use crate::router::RouterCommand;
use manes_engine::deploy::{self, AGENT, Deployment, DeploymentBody};
use manes_engine::provider::Capabilities;
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::ids::Digest;
use manes_ledger::RecordQuery;
use manes_ledger::records::Records as _;
use manes_policy::grants::{DirectoryGrant, FlowRules, Grants};
use manes_policy::topic::Pattern;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::oneshot;

impl Host {
    /// Prepares the deployments under which open attempts started. If such a deployment is not
    /// available, the attempt is closed as interrupted, and the next attempt runs under the active
    /// deployment.
    pub(super) async fn prepare_pinned(&self, agents: &[Deployment]) -> Result<(), HostError> {
        let (reply, pinned) = oneshot::channel();
        self.send(RouterCommand::OpenDeployments(reply)).await?;
        let pinned: BTreeSet<Digest> = pinned.await.map_err(|_| HostError::Stopped)?;
        if pinned.is_empty() {
            return Ok(());
        }
        let ledger = &self.context.ledger;
        for record in ledger.read_each(&ledger.positions(&RecordQuery::Deployments)?)? {
            let leaf = record.leaf;
            let body = DeploymentBody::of(&record)
                .filter(|body| body.role == AGENT && pinned.contains(&leaf));
            let Some(body) = body else { continue };
            let is_newer = |agent: &&Deployment| agent.name == body.name && agent.leaf != leaf;
            let Some(active) = agents.iter().find(is_newer) else {
                continue;
            };
            let Some(capabilities) = same_providers(&body, active) else {
                continue;
            };
            // The engine may be another one: the attempt runs from its start, and must follow its records.
            if !can_resume(&body.grants, &active.grants) {
                continue;
            }
            let Some(loaded) = self.stored_component(body.component).await? else {
                continue;
            };
            let env: Vec<String> = body
                .grants
                .env
                .iter()
                .filter(|name| active.grants.env.contains(name))
                .cloned()
                .collect();
            let providers = active.providers.clone();
            let deployment = Deployment {
                env: values(&env),
                active_grants: Some(active.grants.clone()),
                folders: active.folders.clone(),
                capabilities,
                ..Deployment::recorded(body, leaf, loaded, providers)
            };
            self.send(RouterCommand::Prepare(Arc::new(deployment)))
                .await?;
        }
        Ok(())
    }

    /// Loads a component that is stored with the ledger. Returns `None` if it is missing or cannot
    /// be used.
    async fn stored_component(
        &self,
        digest: Digest,
    ) -> Result<Option<Arc<CompiledComponent>>, HostError> {
        let bytes = self
            .context
            .ledger
            .component(&digest)
            .unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot read the component of an open attempt");
                None
            });
        let Some(bytes) = bytes else { return Ok(None) };
        let wasm = self.wasm.clone();
        let loaded = tokio::task::spawn_blocking(move || deploy::load_agent(&wasm, &bytes)).await;
        Ok(loaded.map_err(|_| HostError::Stopped)?.ok())
    }
}

/// True if the call path can enforce every grant that was revoked since the attempt started. It
/// cannot enforce three kinds: the permissions to emit events, which a replay checks only against the
/// deployment of the attempt, the host folder that a guest folder stands for, and secrets in requests.
fn can_resume(old: &Grants, now: &Grants) -> bool {
    let elsewhere = |directory: &DirectoryGrant| {
        let same = |other: &&DirectoryGrant| other.guest() == directory.guest();
        now.directories
            .iter()
            .find(same)
            .is_some_and(|other| other.host() != directory.host())
    };
    let is_unlimited = |(topic, rules): (&Pattern, &FlowRules)| {
        let before = old
            .flows
            .get(topic)
            .and_then(|rules| rules.publish.as_ref());
        rules.publish.is_none() || rules.publish.as_ref() == before
    };
    old.publish.iter().all(|grant| now.publish.contains(grant))
        && now.flows.iter().all(is_unlimited)
        && !old.directories.iter().any(elsewhere)
        && old.secrets.iter().all(|name| now.secrets.contains(name))
}

/// Returns the capabilities of the active deployment if they are identical to the capabilities of
/// `body`: same code and same grants, including the capabilities that they use themselves.
fn same_providers(body: &DeploymentBody, now: &Deployment) -> Option<Capabilities> {
    let provider = |(interface, deployment): (&String, &Digest)| {
        let capability = now
            .capabilities
            .get(interface)
            .filter(|capability| capability.identity().version == *deployment)?;
        Some((interface.clone(), capability.clone()))
    };
    body.providers.iter().map(provider).collect()
}
