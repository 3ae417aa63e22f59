//! `[memory]`: settings for the memory of all agents.

use super::{Invalid, Manifest};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `[memory]`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MemorySection {
    /// The name of a `[model.NAME]` that makes embeddings. With it, a search also finds entries by their meaning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = ["embeddings"]))]
    pub model: Option<String>,
}

impl Manifest {
    pub(super) fn check_memory(&self) -> Result<(), Invalid> {
        match &self.memory.model {
            Some(model) if !self.model.contains_key(model) => Err(Invalid::at(
                &["memory", "model"],
                format!("the manifest has no section [model.{model}]"),
            )),
            _ => Ok(()),
        }
    }
}
