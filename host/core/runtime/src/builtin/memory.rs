//! Gives the memory its embedding model.

use crate::manifest::{BuiltinCapabilities, EmbeddingModels, Manifest, Partition};
use manes_engine::provider::{BoxFuture, ProviderFactory};
use manes_memory::Memory;
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct MemoryFactory {
    pub(super) memory: Arc<Memory>,
    pub(super) embedders: Option<Arc<dyn EmbeddingModels>>,
}

impl BuiltinCapabilities for MemoryFactory {
    fn create<'a>(
        &'a self,
        manifest: &'a Manifest,
        _imports: &'a BTreeSet<String>,
    ) -> BoxFuture<'a, Result<Vec<Arc<dyn ProviderFactory>>, String>> {
        Box::pin(async move {
            if manifest.agent.values().all(|agent| agent.memory.is_empty()) {
                return Ok(Vec::new());
            }
            let model = match (&self.embedders, &manifest.memory.model) {
                (Some(embedders), Some(name)) => Some(embedders.create(manifest, name).await?),
                _ => None,
            };
            let is_divided = manifest.partition.is_some_and(Partition::is_divided);
            let capability = manes_memory::capability(self.memory.clone(), model, is_divided)
                .map_err(|error| error.to_string())?;
            Ok(vec![Arc::new(capability) as Arc<dyn ProviderFactory>])
        })
    }
}
