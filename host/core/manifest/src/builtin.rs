//! The interface between a host and the built-in capabilities that depend on its manifest.

use crate::Manifest;
use manes_engine::content::attached::Reading;
use manes_engine::content::pictures::Picture;
use manes_engine::provider::embedding::Embedder;
use manes_engine::provider::{BoxFuture, ProviderFactory};
use manes_engine::shared::live_text::LiveText;
use manes_format::ids::UserId;
use manes_policy::grants::Grants;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;

/// `None` if the file is no document. After an error, another try may succeed.
type ReadAttachment = Result<Option<Reading>, String>;

/// Creates built-in capabilities for a manifest. A host asks for them each time it applies a manifest, so a
/// change takes effect without a restart.
pub trait BuiltinCapabilities: Send + Sync + Debug {
    /// Creates the capabilities that the manifest describes. A capability that has not changed has the same
    /// version as before. `imports` has the interfaces that the agents import, without their versions.
    ///
    /// # Errors
    /// The reason why the manifest cannot be applied.
    fn create<'a>(
        &'a self,
        manifest: &'a Manifest,
        imports: &'a BTreeSet<String>,
    ) -> BoxFuture<'a, Result<Vec<Arc<dyn ProviderFactory>>, String>>;

    /// Creates the capability `name` for one agent with these grants, on a worker. It reads no credential that the agent does not need.
    /// `None` if another factory has it.
    ///
    /// # Errors
    /// The reason why this host cannot have it.
    fn create_one<'a>(
        &'a self,
        manifest: &'a Manifest,
        name: &'a str,
        _grants: &'a Grants,
    ) -> BoxFuture<'a, Result<Option<Arc<dyn ProviderFactory>>, String>> {
        Box::pin(async move {
            let mut own = manifest.clone();
            own.openapi.retain(|other, _| other == name);
            own.documents.retain(|other, _| other == name);
            Ok(self
                .create(&own, &BTreeSet::new())
                .await?
                .into_iter()
                .find(|created| created.name() == name))
        })
    }

    /// Reads an attached file. `None` for capabilities without a reader.
    fn read_attachment<'a>(&'a self, _file: &'a Picture) -> Option<BoxFuture<'a, ReadAttachment>> {
        None
    }

    /// Ends what it runs for a user whose attempts have ended. No record about that user follows.
    fn forget(&self, _user: UserId) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    /// The text of models, while it arrives. `None` for capabilities without models.
    fn text(&self) -> Option<&LiveText> {
        None
    }
}

/// Creates the embedding models of a manifest.
pub trait EmbeddingModels: Send + Sync + Debug {
    /// Creates the model with this name.
    ///
    /// # Errors
    /// Its section is invalid, or cannot make embeddings.
    fn create<'a>(
        &'a self,
        manifest: &'a Manifest,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Arc<dyn Embedder>, String>>;
}
