//! The changes in workspaces.

use manes_format::ids::FlowId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Selects the changes in a workspace of a flow.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PatchQuery {
    /// The name of the workspace. It is needed if the flow has several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Only the changes of the call with this `record`. If absent, all changes from the template to the end of the flow.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub record: Option<u64>,
    /// Returns the patch for `git apply`, with binary files, instead of that for reading. One of more than 64 MiB is refused.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub whole: bool,
}

/// The changes in a workspace.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PatchView {
    /// Id of the flow.
    #[schemars(with = "String")]
    pub flow: FlowId,
    /// The name of the workspace.
    pub name: String,
    /// The patch in the format of git. Without `whole`, the route returns it for reading: it only names binary files, and ends after 1 MiB.
    pub patch: String,
    /// The files and links in the patch.
    pub files: Vec<ChangedFile>,
    /// Sentences that say which changes the patch leaves out.
    pub left_out: Vec<String>,
}

/// A file or a link in a patch.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ChangedFile {
    /// Its path in the workspace. Bytes that are not UTF-8 appear as U+FFFD.
    pub path: String,
    /// `added`, `changed` or `removed`.
    pub change: String,
}
