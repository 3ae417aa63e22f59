//! `[documents.NAME]`: a folder that agents can search.

use super::{Invalid, Manifest, check_name};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// `[documents.NAME]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DocumentsSection {
    /// The folder with the [documents](documents.md#files), such as Markdown, PDF, Word and Excel files. Its subfolders count too.
    #[schemars(extend("examples" = ["handbook"]))]
    pub directory: PathBuf,
    /// The name of a `[model.NAME]` that makes embeddings. With it, the search also finds passages by their meaning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = ["embeddings"]))]
    pub model: Option<String>,
}

impl Manifest {
    pub(super) fn check_documents(&self) -> Result<(), Invalid> {
        for (name, section) in &self.documents {
            let at = |key| move |message: String| Invalid::at(&["documents", name, key], message);
            check_name(name).map_err(at("directory"))?;
            if let Some(model) = section
                .model
                .as_ref()
                .filter(|model| !self.model.contains_key(*model))
            {
                return Err(at("model")(format!(
                    "the manifest has no section [model.{model}]"
                )));
            }
            if self.capability.contains_key(name)
                || self.agent.contains_key(name)
                || self.mcp.contains_key(name)
                || self.openapi.contains_key(name)
            {
                return Err(at("directory")(format!(
                    "another section is also named {name}; rename one of them"
                )));
            }
        }
        Ok(())
    }
}
