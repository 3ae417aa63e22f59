//! The active agents and capabilities, according to this host's copy of the ledger.

use crate::manifest::Project;
use crate::versions::{self, Versions};
use bytes::Bytes;
use manes_engine::deploy::{DeploymentBody, REMOVED};
use manes_engine::sandbox::component::CompiledComponent;
use manes_engine::sandbox::engine::WasmEngine;
use manes_format::ids::Digest;
use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// Time limit for a record that the leader names to arrive in this host's copy.
const ARRIVAL_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct RecordedDeployments(watch::Sender<Known>);

#[derive(Debug, Clone, Default)]
struct Known {
    /// Index of the next record to read.
    next: u64,
    /// The latest record of each agent and capability.
    by_name: HashMap<String, Digest>,
    by_leaf: HashMap<Digest, Arc<DeploymentBody>>,
    /// The records that later ones have replaced.
    replaced: HashSet<Digest>,
    components: HashMap<Digest, Code>,
    versions: Versions,
    /// The project of the active version.
    project: Option<Result<Arc<Project>, String>>,
}

#[derive(Debug, Clone)]
enum Code {
    Stored(Bytes),
    Compiled(Arc<CompiledComponent>),
}

impl Known {
    fn add(&mut self, record: &Entry) {
        self.next = record.index + 1;
        self.versions.learn(record);
        let (RecordKind::Deployment, Some(name)) = (record.envelope.kind(), &record.envelope.agent)
        else {
            return;
        };
        if let Some(old) = self.by_name.remove(name) {
            self.by_leaf.remove(&old);
            self.replaced.insert(old);
        }
        if let Some(body) =
            DeploymentBody::of(record).filter(|_| record.envelope.status != Some(REMOVED))
        {
            self.by_name.insert(name.clone(), record.leaf);
            self.by_leaf.insert(record.leaf, Arc::new(body));
        }
    }
}

impl RecordedDeployments {
    /// Reads the deployments that were added to the copy since the last call, with their components.
    pub(super) fn read(&self, copy: &impl Records) -> Result<(), LedgerError> {
        let next = self.0.borrow().next;
        let mut positions = copy.positions(&RecordQuery::Deployments)?;
        positions.retain(|position| *position >= next);
        if positions.is_empty() {
            return Ok(());
        }
        let mut known = self.0.borrow().clone();
        copy.each_at(&positions, |record| known.add(&record))?;
        let mut before = std::mem::take(&mut known.components);
        for digest in known
            .by_leaf
            .values()
            .map(|body| body.component)
            .collect::<HashSet<_>>()
        {
            let code = match before.remove(&digest) {
                None => copy.component(&digest)?.map(Code::Stored),
                code => code,
            };
            known.components.extend(code.map(|code| (digest, code)));
        }
        known.project = known
            .versions
            .active
            .map(|version| versions::project(copy, &version.project));
        self.0.send_replace(known);
        Ok(())
    }

    /// The project of the active version, if there is one.
    pub(super) fn project(&self) -> Result<Option<Arc<Project>>, String> {
        self.0.borrow().project.clone().transpose()
    }

    /// The leaf hash of the active deployment with this name.
    pub(super) fn leaf(&self, name: &str) -> Option<Digest> {
        self.0.borrow().by_name.get(name).copied()
    }

    /// The body of an active deployment.
    pub(super) async fn body(&self, leaf: Digest) -> Result<Arc<DeploymentBody>, String> {
        let mut known = self.0.subscribe();
        let arrived = known
            .wait_for(|known| known.by_leaf.contains_key(&leaf) || known.replaced.contains(&leaf));
        let body = timeout(ARRIVAL_MAX, arrived)
            .await
            .ok()
            .and_then(|known| known.ok()?.by_leaf.get(&leaf).cloned());
        body.ok_or_else(|| format!("the deployment {leaf} is not in its copy of the ledger"))
    }

    /// The component of a deployment. The first call compiles it.
    pub(super) async fn component(
        &self,
        body: &DeploymentBody,
        wasm: &WasmEngine,
    ) -> Result<Arc<CompiledComponent>, String> {
        let code = self.0.borrow().components.get(&body.component).cloned();
        let bytes =
            match code.ok_or_else(|| format!("the component of {} is missing", body.name))? {
                Code::Compiled(component) => return Ok(component),
                Code::Stored(bytes) => bytes,
            };
        let wasm = wasm.clone();
        let compiled =
            tokio::task::spawn_blocking(move || CompiledComponent::new(&wasm, &bytes)).await;
        let component = compiled
            .map_err(|error| error.to_string())?
            .map_err(|error| error.to_string())?;
        self.0.send_modify(|known| {
            drop(
                known
                    .components
                    .insert(body.component, Code::Compiled(component.clone())),
            )
        });
        Ok(component)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ledger_builder::LedgerBuilder;

    #[tokio::test(start_paused = true)]
    async fn a_worker_knows_only_the_active_deployments_of_its_copy() {
        let (recorded, mut ledger) = (RecordedDeployments::default(), LedgerBuilder::default());
        ledger.agent("a", "a.do");
        let leaf = ledger.entries.last().expect("a record").leaf;
        assert!(recorded.body(leaf).await.is_err());
        recorded.read(&ledger).expect("the deployments");
        assert_eq!(recorded.body(leaf).await.expect("the agent").name, "a");
        ledger.deploy("agent", "a", REMOVED, &["a.do"], &[]);
        recorded.read(&ledger).expect("the deployments");
        assert!(recorded.body(leaf).await.is_err());
    }
}
