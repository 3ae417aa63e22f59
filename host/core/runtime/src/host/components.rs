//! The component cache of a host. Each component is read, compiled and checked once for each
//! content.

use super::deploying::LoadedComponents;
use super::folder_grants;
use super::prepared::{
    ComponentSource, ComponentWithBytes, NamedComponents, PreparedManifest, Role,
};
use super::{Host, HostError};
use crate::manifest::Manifest;
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::ids::Digest;
use manes_format::program::{self, component_digest};
use manes_ledger::records::Records as _;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;

/// Compiled components, by the digest of their bytes.
#[derive(Debug)]
pub(super) struct ComponentCache(Mutex<CachedComponents>);

#[derive(Debug, Default)]
struct CachedComponents {
    /// Components whose bytes are stored with the ledger.
    kept: HashMap<Digest, Arc<CompiledComponent>>,
    /// Components that no active deployment needs yet. Their bytes are not stored with the ledger.
    fresh: HashMap<Digest, ComponentWithBytes>,
    given: NamedComponents,
    workflows: Option<&'static [u8]>,
}

impl ComponentCache {
    pub(super) fn new(prepared: PreparedManifest) -> Self {
        Self(Mutex::new(CachedComponents {
            kept: HashMap::new(),
            fresh: prepared.compiled,
            given: prepared.given,
            workflows: prepared.supplied.workflows,
        }))
    }

    fn with<T>(&self, work: impl FnOnce(&mut CachedComponents) -> T) -> T {
        work(&mut self.0.lock())
    }

    fn get(&self, digest: &Digest) -> Option<Arc<CompiledComponent>> {
        self.with(|contents| {
            let fresh = || {
                contents
                    .fresh
                    .get(digest)
                    .map(|compiled| compiled.loaded.clone())
            };
            contents.kept.get(digest).cloned().or_else(fresh)
        })
    }
}

impl Host {
    /// Loads the components with which a host of this manifest begins.
    pub(super) async fn first_components(
        &self,
        manifest: &Manifest,
    ) -> Result<LoadedComponents, HostError> {
        let is_stored = |name: &str| {
            manifest
                .stored
                .as_ref()
                .map(|project| project.components.contains_key(name))
        };
        let is_wanted = |name: &str| {
            is_stored(name).or_else(|| Some(manifest.capability.get(name)?.load)) == Some(true)
        };
        self.components(manifest, is_wanted).await
    }

    /// Loads the components of a manifest, and opens their folders: those of all agents, and those
    /// of the capabilities that `wanted` selects.
    pub(super) async fn components(
        &self,
        manifest: &Manifest,
        wanted: impl Fn(&str) -> bool,
    ) -> Result<LoadedComponents, HostError> {
        let mut components = LoadedComponents::default();
        let all: Vec<_> = manifest
            .components()
            .filter(|files| files.is_agent || wanted(files.name))
            .collect();
        // Thousands of roles have the same file.
        let mut read: HashMap<_, Arc<CompiledComponent>> = HashMap::new();
        for files in all {
            let (name, path) = (files.name, manifest.resolve(files.component));
            let role = if files.is_agent {
                Role::Agent
            } else {
                Role::Capability
            };
            let folders = folder_grants::open(manifest, name)?;
            let project = manifest.stored.as_ref();
            let is_outdated = project.is_some_and(|project| !project.steps_by_default)
                && manifest.workflow.contains_key(name);
            let own = self
                .cache
                .with(|contents| contents.workflows)
                .filter(|_| is_outdated);
            let stored = project
                .and_then(|project| project.components.get(name))
                .filter(|_| own.is_none());
            let key = (files.component, stored, files.is_agent);
            let given = self
                .cache
                .with(|contents| contents.given.get(name).cloned());
            let loaded = match given.or_else(|| read.get(&key).cloned()) {
                Some(loaded) => loaded,
                None => {
                    let mut source = ComponentSource::of(manifest, role, name, &path);
                    source.given = own.or(source.given);
                    let loaded = self.component(source, stored).await?;
                    read.insert(key, loaded.clone());
                    loaded
                }
            };
            components.put(role, name, loaded, folders);
        }
        Ok(components)
    }

    /// Reads and compiles a component, or takes it from the cache. With `stored`, it comes from the ledger instead of its file.
    pub(super) async fn component(
        &self,
        source: ComponentSource<'_>,
        stored: Option<&Digest>,
    ) -> Result<Arc<CompiledComponent>, HostError> {
        let missing = || {
            HostError::Other(format!(
                "the ledger does not contain the component of {}",
                source.name
            ))
        };
        let bytes = match stored {
            Some(digest) => self
                .context
                .ledger
                .component(digest)?
                .ok_or_else(missing)?
                .into(),
            None => source.read()?,
        };
        if let Some(loaded) = self.cache.get(&component_digest(&bytes)) {
            source.fits(&loaded)?;
            return Ok(loaded);
        }
        let wasm = self.wasm.clone();
        let owned = source.to_owned();
        // Compiling uses a core for seconds. Agents on this host must not wait for it.
        let compiling = tokio::task::spawn_blocking(move || {
            let source = owned.source();
            let bytes = source.adapt(&wasm, bytes)?;
            let loaded = source.compile(&wasm, &bytes)?;
            source.fits(&loaded)?;
            Ok::<_, HostError>(ComponentWithBytes {
                loaded,
                bytes: Arc::new(bytes),
            })
        });
        let compiled = tokio::select! {
            compiled = compiling => compiled.map_err(|_| HostError::Stopped)??,
            // If the host stops, the caller gets an error immediately.
            () = self.stopped() => return Err(HostError::Stopped),
        };
        let loaded = compiled.loaded.clone();
        self.cache
            .with(|contents| drop(contents.fresh.insert(loaded.digest, compiled)));
        Ok(loaded)
    }

    /// Stores the bytes of components with the ledger, before their deployment becomes active.
    pub(super) fn keep<'a>(
        &self,
        loaded: impl Iterator<Item = &'a Arc<CompiledComponent>>,
    ) -> Result<(), HostError> {
        for loaded in loaded {
            let fresh = self.cache.with(|contents| {
                contents
                    .fresh
                    .get(&loaded.digest)
                    .map(|fresh| fresh.bytes.clone())
            });
            let Some(bytes) = fresh else { continue };
            for artifact in program::artifacts(&bytes) {
                self.context.ledger.put_artifact(&artifact)?;
            }
            self.cache.with(|contents| {
                contents.fresh.remove(&loaded.digest);
                contents.kept.insert(loaded.digest, loaded.clone());
            });
        }
        Ok(())
    }
}
