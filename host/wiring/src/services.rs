//! Models and the sources of tools.

use manes_documents::DocumentsFactory;
use manes_llm::{EmbedderFactory, ModelFactory};
use manes_mcp::McpFactory;
use manes_openapi::OpenApiFactory;
use manes_runtime::host::PreparedManifest;
use manes_runtime::manifest::NativeCapabilities;
use manes_skills::SkillsFactory;
use manes_system::os;
use std::path::Path;
use std::sync::Arc;

/// The services outside that manifests can name.
#[derive(Debug)]
pub struct Services {
    pub models: Arc<ModelFactory>,
    pub mcp: Arc<McpFactory>,
    pub apis: Arc<OpenApiFactory>,
    pub documents: Arc<DocumentsFactory>,
}

impl Services {
    /// Services that keep logins and indexes in the folder `home`.
    #[must_use]
    pub fn new(home: Option<&Path>) -> Self {
        Self {
            models: Arc::new(home.map(ModelFactory::with_home).unwrap_or_default()),
            mcp: Arc::new(
                home.map(Path::to_owned)
                    .map(McpFactory::with_home)
                    .unwrap_or_default(),
            ),
            apis: Arc::default(),
            documents: Arc::new(DocumentsFactory {
                home: home.map(Path::to_owned),
                program: os::own_executable().unwrap_or_default(),
            }),
        }
    }

    #[must_use]
    pub fn all(&self) -> Vec<Arc<dyn NativeCapabilities>> {
        vec![
            self.models.clone(),
            self.mcp.clone(),
            self.apis.clone(),
            self.documents.clone(),
            Arc::new(SkillsFactory),
        ]
    }

    /// Gives all services to a host that is about to start.
    #[must_use]
    pub fn add_to(&self, prepared: PreparedManifest) -> PreparedManifest {
        self.all().into_iter().fold(
            prepared.with_embedders(Arc::new(EmbedderFactory)),
            PreparedManifest::with_native,
        )
    }

    /// Ends the programs that the services have started.
    pub async fn close(&self) {
        self.mcp.close().await;
    }
}
