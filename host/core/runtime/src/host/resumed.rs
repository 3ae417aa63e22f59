//! Resumes attempts that an earlier host left open under a deployment that is no longer active.
//! Such an attempt continues under the deployment it started with, if that deployment is still
//! available.

use super::{Host, HostError};
use crate::activation::replaced;
use crate::router::RouterCommand;
use manes_engine::deploy::{self, AGENT, Deployment, DeploymentBody};
use manes_engine::provider::Capabilities;
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::ids::Digest;
use manes_ledger::RecordQuery;
use manes_ledger::records::Records as _;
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
            let body = pinned
                .contains(&leaf)
                .then(|| DeploymentBody::read(&record));
            let body = body
                .transpose()?
                .flatten()
                .filter(|body| body.role == AGENT);
            let Some(body) = body else { continue };
            let is_newer = |agent: &&Deployment| agent.name == body.name && agent.leaf != leaf;
            let Some(active) = agents.iter().find(is_newer) else {
                continue;
            };
            let Some(capabilities) = same_components(&body, active) else {
                continue;
            };
            // The engine may be another one: the attempt runs from its start, and must follow its records.
            let Some(loaded) = self.stored_component(body.component).await? else {
                continue;
            };
            let old = Deployment {
                capabilities,
                ..Deployment::recorded(body, leaf, loaded, active.providers.clone())
            };
            if let Some(continued) = replaced::continued(&old, active) {
                self.send(RouterCommand::Prepare(Arc::new(continued)))
                    .await?;
            }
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

/// The active providers for the interfaces of `body`, unless one that was a component has changed its code or its grants.
fn same_components(body: &DeploymentBody, now: &Deployment) -> Option<Capabilities> {
    let provider = |(interface, version): (&String, &Digest)| {
        let active = now.capabilities.get(interface)?;
        let is_builtin = !body.provider_components.contains_key(interface)
            && active.identity().component.is_none();
        (is_builtin || active.identity().version == *version)
            .then(|| (interface.clone(), active.clone()))
    };
    body.providers.iter().map(provider).collect()
}
