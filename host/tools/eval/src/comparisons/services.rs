//! Lets the many hosts of one version share its models and servers.

use manes_engine::provider::{BoxFuture, HostProviders, ProviderFactory};
use manes_runtime::Supplied;
use manes_runtime::host::PreparedManifest;
use manes_runtime::manifest::{BuiltinCapabilities, Manifest};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::OnceCell;

type Created = Result<Vec<Arc<dyn ProviderFactory>>, String>;

/// What the binary adds to each host.
#[derive(Debug)]
pub(super) struct Services {
    pub(super) providers: Arc<HostProviders>,
    pub(super) supplied: Supplied,
}

impl Services {
    /// The same services for a single manifest.
    pub(super) fn shared(&self) -> Self {
        let mut supplied = self.supplied.clone();
        for service in supplied.services() {
            *service = Arc::new(Once(service.clone(), OnceCell::new()));
        }
        Self {
            providers: self.providers.clone(),
            supplied,
        }
    }

    pub(super) fn prepared(&self) -> PreparedManifest {
        PreparedManifest::default().with_supplied(self.supplied.clone())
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
