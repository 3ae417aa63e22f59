//! Native capabilities that depend on the manifest, such as its models and the memory.

pub(crate) mod peers;
mod people;
pub(crate) mod proofs;
pub(crate) mod schedules;
pub(crate) mod tasks;

use crate::manifest::{Manifest, NativeCapabilities};
use manes_engine::provider::{BoxFuture, ProviderFactory};
use manes_memory::{self as memory, Memory};
pub(crate) use people::PeopleService;
use std::future::ready;
use std::sync::Arc;

/// The memory, for manifests that grant it.
#[derive(Debug)]
pub(crate) struct MemoryService(pub(crate) Arc<Memory>);

impl NativeCapabilities for MemoryService {
    fn create<'a>(
        &'a self,
        manifest: &'a Manifest,
    ) -> BoxFuture<'a, Result<Vec<Arc<dyn ProviderFactory>>, String>> {
        let is_used = manifest
            .agent
            .values()
            .any(|agent| !agent.memory.is_empty());
        let memory = is_used.then(|| memory::capability(self.0.clone()));
        let memory = memory.transpose().map_err(|error| error.to_string());
        let capability = |memory| Arc::new(memory) as Arc<dyn ProviderFactory>;
        Box::pin(ready(
            memory.map(|memory| memory.map(capability).into_iter().collect()),
        ))
    }
}
