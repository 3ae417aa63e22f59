//! The component cache of a host. Each component is read, compiled and checked once for each
//! content.

use super::prepared::{ComponentSource, ComponentWithBytes, PreparedManifest};
use super::{Host, HostError};
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::ids::Digest;
use manes_format::program::{self, component_digest};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

/// Compiled components, by the digest of their bytes.
#[derive(Debug)]
pub(super) struct ComponentCache(Mutex<CachedComponents>);

#[derive(Debug, Default)]
struct CachedComponents {
    /// Components whose bytes are stored with the ledger.
    kept: HashMap<Digest, Arc<CompiledComponent>>,
    /// Components that no active deployment needs yet. Their bytes are not stored with the ledger.
    fresh: HashMap<Digest, ComponentWithBytes>,
}

impl ComponentCache {
    pub(super) fn new(prepared: PreparedManifest) -> Self {
        Self(Mutex::new(CachedComponents {
            kept: HashMap::new(),
            fresh: prepared.compiled,
        }))
    }

    fn with<T>(&self, work: impl FnOnce(&mut CachedComponents) -> T) -> T {
        work(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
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
    /// Reads and compiles a component, or takes it from the cache.
    pub(super) async fn component(
        &self,
        source: ComponentSource<'_>,
    ) -> Result<Arc<CompiledComponent>, HostError> {
        let bytes = source.read()?;
        if let Some(loaded) = self.cache.get(&component_digest(&bytes)) {
            source.fits(&loaded)?;
            return Ok(loaded);
        }
        let wasm = self.wasm.clone();
        let owned = source.to_owned();
        // Compiling uses a core for seconds. Agents on this host must not wait for it.
        let compiling = tokio::task::spawn_blocking(move || {
            let source = owned.source();
            let loaded = source.compile(&wasm, &bytes)?;
            source.fits(&loaded)?;
            Ok::<_, HostError>(ComponentWithBytes { loaded, bytes })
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
