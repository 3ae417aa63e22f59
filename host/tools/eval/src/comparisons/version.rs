//! The versions of a project that can run a recorded turn: today's files, and what the ledger had deployed.

use super::services::Services;
use bytes::Bytes;
use manes_engine::deploy::{DeploymentBody, REMOVED};
use manes_engine::sandbox::component::CompiledComponent;
use manes_engine::sandbox::engine::WasmEngine;
use manes_format::ids::{Digest, LedgerId};
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery};
use manes_policy::grants::{DirectoryAccess, DirectoryGrant};
use manes_runtime::host::{NamedComponents, PreparedManifest};
use manes_runtime::manifest::Manifest;
use manes_runtime::versions::{self, Versions};
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// A manifest with its components.
#[derive(Debug)]
pub(super) struct Version {
    pub(super) manifest: Arc<Manifest>,
    pub(super) components: NamedComponents,
    pub(super) services: Services,
    /// True for the version that ran. It gets the recorded list of tools, and asks its models again.
    pub(super) is_old: bool,
}

/// What versions are made of: the services, and the components that were compiled so far.
#[derive(Debug)]
pub(super) struct Components {
    pub(super) wasm: WasmEngine,
    pub(super) services: Services,
    pub(super) known: Mutex<HashMap<Digest, Arc<CompiledComponent>>>,
}

impl Components {
    pub(super) fn load(
        &self,
        records: &impl Records,
        digest: Digest,
    ) -> Result<Arc<CompiledComponent>, String> {
        let mut known = self.known.lock();
        if let Some(component) = known.get(&digest) {
            return Ok(component.clone());
        }
        let bytes = records
            .component(&digest)
            .map_err(|error| error.to_string())?
            .ok_or("the ledger no longer contains its component")?;
        let component =
            CompiledComponent::new(&self.wasm, &bytes).map_err(|error| error.to_string())?;
        Ok(known.entry(digest).or_insert(component).clone())
    }
}

impl Version {
    fn new(
        all: &Components,
        mut manifest: Manifest,
        components: NamedComponents,
        is_old: bool,
    ) -> Arc<Self> {
        manifest.schedule.clear();
        // A further attempt would find the record used up.
        manifest
            .agent
            .values_mut()
            .for_each(|agent| agent.attempts = 1);
        // Nothing stands between a capability and its files.
        for capability in manifest.capability.values_mut() {
            let reading = capability.directories.iter().flat_map(|grant| {
                DirectoryGrant::new(grant.host(), grant.guest(), DirectoryAccess::Read)
            });
            capability.directories = reading.collect();
        }
        Arc::new(Self {
            manifest: Arc::new(manifest),
            services: all.services.shared(),
            components,
            is_old,
        })
    }

    pub(super) fn of_files(all: &Components, manifest: &Manifest) -> anyhow::Result<Arc<Self>> {
        let components = PreparedManifest::compile(&all.wasm, manifest)
            .map_err(|error| manes_runtime::opening::with_manifest_line(manifest, error))?
            .components(manifest);
        let mut known = all.known.lock();
        known.extend(
            components
                .values()
                .map(|component| (component.digest, component.clone())),
        );
        Ok(Self::new(all, manifest.clone(), components, false))
    }

    /// The version in force at a position. Models and servers come from `files`, unless `manes deploy` has stored them.
    pub(super) fn recorded(
        all: &Components,
        records: &impl Records,
        position: u64,
        files: &Manifest,
    ) -> Result<Arc<Self>, String> {
        let (earlier, failed) = (Earlier { records, position }, |error: LedgerError| {
            error.to_string()
        });
        let manifest = match Versions::read(&earlier).map_err(failed)?.active {
            Some(version) => files.with_project(versions::project(records, &version.project)?)?,
            None => files
                .with_recorded(&earlier, |digest| digest.to_string().into())
                .map_err(failed)?,
        };
        let deployed = deployed(records, position).map_err(failed)?.into_iter();
        let components = deployed.map(|(name, digest)| Ok((name, all.load(records, digest)?)));
        Ok(Self::new(
            all,
            manifest,
            components.collect::<Result<_, String>>()?,
            true,
        ))
    }

    /// The capabilities and the outside code that differ from those at a position. The record hides what they would do now.
    pub(super) fn untried(
        &self,
        all: &Components,
        records: &impl Records,
        position: u64,
    ) -> Result<Vec<String>, LedgerError> {
        let outside = |component: &CompiledComponent| {
            Some(component.own_tools()?.process.as_ref()?.files.clone())
        };
        let changed = deployed(records, position)?
            .into_iter()
            .filter_map(|(name, digest)| {
                let now = self
                    .components
                    .get(&name)
                    .filter(|now| now.digest != digest)?;
                match self.manifest.capability.contains_key(&name) {
                    true => Some(format!("the capability {name}")),
                    false => (Some(outside(now)?) != outside(&*all.load(records, digest).ok()?))
                        .then(|| format!("the outside code of {name}")),
                }
            });
        Ok(changed.collect())
    }
}

/// The component of each agent and capability at a position.
fn deployed(
    records: &impl Records,
    position: u64,
) -> Result<BTreeMap<String, Digest>, LedgerError> {
    let mut components = BTreeMap::new();
    records.each_at(
        &Earlier { records, position }.positions(&RecordQuery::Deployments)?,
        |record| {
            components.remove(record.envelope.agent.as_deref().unwrap_or_default());
            let body =
                DeploymentBody::of(&record).filter(|_| record.envelope.status != Some(REMOVED));
            components.extend(body.map(|body| (body.name, body.component)));
        },
    )?;
    Ok(components)
}

/// The records before a position.
struct Earlier<'a, R> {
    records: &'a R,
    position: u64,
}

impl<R: Records> Records for Earlier<'_, R> {
    fn id(&self) -> LedgerId {
        self.records.id()
    }

    fn window(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError> {
        self.records.window(
            from,
            max.min(usize::try_from(self.position.saturating_sub(from)).unwrap_or(max)),
        )
    }

    fn artifact(&self, digest: &Digest) -> Result<Option<Bytes>, LedgerError> {
        self.records.artifact(digest)
    }

    fn positions(&self, about: &RecordQuery) -> Result<Vec<u64>, LedgerError> {
        let mut positions = self.records.positions(about)?;
        positions.retain(|position| *position < self.position);
        Ok(positions)
    }
}
