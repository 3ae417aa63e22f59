//! The versions of a project.

use manes_format::ids::Digest;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A piece of a component or of a project.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UploadRequest {
    /// The SHA-256 of the whole artifact.
    #[schemars(with = "String")]
    pub digest: Digest,
    /// The size of the whole artifact, in bytes.
    pub size: usize,
    /// The number of bytes in the earlier pieces.
    pub offset: usize,
    /// The piece, in Base64.
    pub data: String,
}

/// The answer to a piece.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, JsonSchema)]
pub struct UploadReply {
    /// True if the ledger contains the artifact, so that no further piece is needed.
    pub stored: bool,
}

/// Deploys a project.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeployRequest {
    /// The digest of the uploaded project.
    #[schemars(with = "String")]
    pub project: Digest,
}

/// Returns to another version.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RollbackRequest {
    /// Its number. The default is the version before the active one.
    pub version: Option<u64>,
}

/// The result of a deployment or a rollback.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct VersionReply {
    /// The number of the active version.
    pub version: u64,
    /// The version to which a rollback would return.
    pub previous: Option<u64>,
    /// False if this version was already active.
    pub changed: bool,
    /// The sections, files and components that differ from the version before, as texts for people.
    pub changes: Vec<String>,
    /// What this version allows and the one before did not, as texts for people.
    #[serde(default)]
    pub allows: Vec<String>,
    /// The rules that cannot do what they say, each with its correction.
    #[serde(default)]
    pub rule_problems: Vec<String>,
    /// Agents and capabilities that wait for an interface.
    pub waiting: Vec<String>,
    /// Programs that write or ask a model while they are imported. Their import was tried only up to that call.
    pub untried: Vec<String>,
}
