//! Models and the sources of tools.

use crate::ConfinedProcesses;
use manes_documents::DocumentsFactory;
use manes_llm::{EmbedderFactory, ModelFactory};
use manes_mcp::{AcceptedTools, McpFactory};
use manes_openapi::{OpenApiFactory, Operation, Spec};
use manes_policy::grants::Catalog;
use manes_runtime::Supplied;
use manes_runtime::manifest::Manifest;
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

    /// All that a host gets from outside of the core.
    #[must_use]
    pub fn all(&self) -> Supplied {
        Supplied {
            models: Some(self.models.clone()),
            mcp: Some(self.mcp.clone()),
            web_apis: Some(self.apis.clone()),
            documents: Some(self.documents.clone()),
            skills: Some(Arc::new(SkillsFactory)),
            embedders: Some(Arc::new(EmbedderFactory)),
            processes: Some(Arc::new(ConfinedProcesses)),
            workflows: Some(manes_build::builder::WORKFLOW),
        }
    }

    /// Ends the programs that the services have started.
    pub async fn close(&self) {
        self.mcp.close().await;
    }
}

/// The schemas of the tools that the files of a project describe. It starts no server, and leaves out a file that cannot be read.
pub async fn described_tools(manifest: &Manifest) -> Catalog {
    let mut catalog = Catalog::new();
    let accepted = AcceptedTools::read(&manifest.folder).unwrap_or_default();
    for (server, tools) in accepted.0 {
        let schemas = tools
            .into_iter()
            .map(|(name, tool)| (name, tool.parameters));
        catalog.insert(server, Arc::new(schemas.collect()));
    }
    let apis = manifest.openapi.iter();
    for (server, section) in apis.filter(|(server, _)| manifest.names_tools_of(server)) {
        if let Ok(spec) = Spec::read(manifest, server, section).await {
            let operations = Operation::all(&spec, |_| true).into_iter();
            let schemas =
                operations.filter_map(|(name, found)| Some((name, found.ok()?.schema_for_rules())));
            catalog.insert(server.clone(), Arc::new(schemas.collect()));
        }
    }
    for server in manifest.documents.keys() {
        let search = (
            manes_documents::TOOL.to_owned(),
            manes_documents::parameters(),
        );
        catalog.insert(server.clone(), Arc::new([search].into()));
    }
    catalog
}
