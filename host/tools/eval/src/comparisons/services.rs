//! Lets the many hosts of one version share its models and servers.

use manes_engine::provider::{BoxFuture, HostProviders, ProviderFactory};
use manes_runtime::host::PreparedManifest;
use manes_runtime::manifest::{BuiltinCapabilities, EmbeddingModels, Manifest};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::OnceCell;

type Created = Result<Vec<Arc<dyn ProviderFactory>>, String>;

/// What the binary adds to each host.
#[derive(Debug)]
pub(super) struct Services {
    pub(super) providers: Arc<HostProviders>,
    pub(super) builtin: Vec<Arc<dyn BuiltinCapabilities>>,
    pub(super) embedders: Arc<dyn EmbeddingModels>,
}

impl Services {
    /// The same services for a single manifest.
    pub(super) fn shared(&self) -> Self {
        let once = |builtin: &Arc<dyn BuiltinCapabilities>| {
            Arc::new(Once(builtin.clone(), OnceCell::new())) as _
        };
        Self {
            providers: self.providers.clone(),
            builtin: self.builtin.iter().map(once).collect(),
            embedders: self.embedders.clone(),
        }
    }

    pub(super) fn prepared(&self) -> PreparedManifest {
        let prepared = PreparedManifest::default().with_embedders(self.embedders.clone());
        self.builtin
            .iter()
            .cloned()
            .fold(prepared, PreparedManifest::with_builtin)
    }
}

#[derive(Debug)]
struct Once(Arc<dyn BuiltinCapabilities>, OnceCell<Created>);

impl BuiltinCapabilities for Once {
    fn create<'a>(
        &'a self,
        manifest: &'a Manifest,
        imports: &'a BTreeSet<String>,
    ) -> BoxFuture<'a, Created> {
        Box::pin(async move {
            self.1
                .get_or_init(|| self.0.create(manifest, imports))
                .await
                .clone()
        })
    }
}
