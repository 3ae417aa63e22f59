//! `[documents.NAME]`: a folder that agents can search.

use super::{Manifest, check_name};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// `[documents.NAME]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DocumentsSection {
    /// The folder with the Markdown, text, HTML and PDF files. Its subfolders count too.
    #[schemars(extend("examples" = ["handbook"]))]
    pub directory: PathBuf,
}

impl Manifest {
    pub(super) fn check_documents(&self) -> Result<(), ([&str; 3], String)> {
        for name in self.documents.keys() {
            let at = |key| move |message| (["documents", name.as_str(), key], message);
            check_name(name).map_err(at("directory"))?;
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
