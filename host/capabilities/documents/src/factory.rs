//! Creates a capability that exports `manes:tools/toolbox` for each `[documents.NAME]`.

use crate::attachment;
use crate::folder::{Folder, Omission};
use crate::index::{Index, SharedIndex};
use crate::tool::{SearchTool, TOOL, warning};
use anyhow::{Context as _, Result, ensure};
use manes_engine::content::attached::Reading;
use manes_engine::content::pictures::Picture;
use manes_engine::provider::embedding::Embedder;
use manes_engine::provider::{BoxFuture, BuiltinCapability, ProviderFactory};
use manes_engine::providers::tool_source::{reading_tools, tool_server};
use manes_engine::shared::spending::CostRange;
use manes_format::value::Value;
use manes_llm::EmbedderFactory;
use manes_manifest::{BuiltinCapabilities, DocumentsSection, EmbeddingModels as _, Manifest};
use manes_policy::wildcard::matches_text;
use manes_search::Meaning;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

/// Indexes the folders of each manifest that a host applies.
#[derive(Debug)]
pub struct DocumentsFactory {
    /// `MANES_HOME`, which has the indexes.
    pub home: Option<PathBuf>,
    /// A program that calls [`serve_reader`](crate::serve_reader) if its first argument is `read-document`, and
    /// [`serve_attachment_reader`](crate::serve_attachment_reader) if it is `read-attachment`.
    pub program: PathBuf,
}

impl DocumentsFactory {
    /// Brings the index of a section up to date, and returns what it lacks.
    ///
    /// # Errors
    /// The folder or the index cannot be used.
    pub async fn omissions(
        &self,
        manifest: &Manifest,
        section: &DocumentsSection,
    ) -> Result<Vec<Omission>> {
        self.index(manifest, section).await?.refresh().await
    }

    async fn index(&self, manifest: &Manifest, section: &DocumentsSection) -> Result<SharedIndex> {
        let store = self
            .home
            .as_ref()
            .context("the index needs a place; set MANES_HOME")?
            .join("documents");
        let (folder, program) = (
            Folder::new(manifest, &section.directory)?,
            self.program.clone(),
        );
        tokio::task::spawn_blocking(move || Index::open(&store, folder, program))
            .await?
            .map(SharedIndex::new)
    }

    async fn capability(
        &self,
        manifest: &Manifest,
        name: &str,
        section: &DocumentsSection,
        model: Option<Arc<dyn Embedder>>,
    ) -> Result<BuiltinCapability> {
        let rules = manifest.agent.values().flat_map(|agent| &agent.tools);
        for (server, tool) in rules.filter_map(|rule| rule.name().split_once('/')) {
            ensure!(
                server != name || matches_text(tool, TOOL),
                "there is no tool {name}/{tool}; write {name}/{TOOL}"
            );
        }
        let index = self.index(manifest, section).await?;
        if let Some(warning) = warning(&index.refresh().await?) {
            tracing::warn!(target: "manes::manifest", "[documents.{name}]: {warning}");
        }
        let meaning = model.map(|model| Arc::new(Meaning::new(model)));
        let priced = meaning.clone();
        let tool = SearchTool {
            name: name.to_owned(),
            index,
            meaning,
        };
        Ok(tool_server(name, tool)?
            .with_version(&serde_json::to_string(section)?)
            .with_effects(reading_tools([TOOL]))
            .with_cost(move |args| {
                let arguments = args.last().and_then(Value::as_str).unwrap_or_default();
                priced
                    .as_ref()
                    .map_or(CostRange::NOTHING, |meaning| meaning.cost(arguments))
            }))
    }
}

impl BuiltinCapabilities for DocumentsFactory {
    fn read_attachment<'a>(
        &'a self,
        file: &'a Picture,
    ) -> Option<BoxFuture<'a, Result<Option<Reading>, String>>> {
        let read = attachment::read(&self.program, file);
        Some(Box::pin(async {
            read.await.map_err(|why| why.to_string())
        }))
    }

    fn create<'a>(
        &'a self,
        manifest: &'a Manifest,
        _imports: &'a BTreeSet<String>,
    ) -> BoxFuture<'a, Result<Vec<Arc<dyn ProviderFactory>>, String>> {
        Box::pin(async move {
            // Sections with the same model share its queue.
            let mut models = BTreeMap::new();
            for name in BTreeSet::from_iter(
                manifest
                    .documents
                    .values()
                    .flat_map(|section| &section.model),
            ) {
                models.insert(name, EmbedderFactory.create(manifest, name).await?);
            }
            let mut servers: Vec<Arc<dyn ProviderFactory>> = Vec::new();
            for (name, section) in &manifest.documents {
                let model = section.model.as_ref().and_then(|model| models.get(model));
                let server = self
                    .capability(manifest, name, section, model.cloned())
                    .await;
                servers.push(Arc::new(
                    server.map_err(|why| format!("[documents.{name}]: {why:#}"))?,
                ));
            }
            Ok(servers)
        })
    }
}
