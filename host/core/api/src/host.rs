//! The host itself.

use manes_format::ids::LedgerId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// A running host.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct HostView {
    /// Version of the host.
    pub version: String,
    /// Id of its ledger.
    #[schemars(with = "String")]
    pub ledger: LedgerId,
    /// Number of durable records in the ledger.
    pub records: u64,
    /// File of its manifest.
    pub manifest: Option<PathBuf>,
    /// The partition that it leads, from 0.
    #[serde(default)]
    pub partition: u32,
    /// The number of partitions in its service.
    #[serde(default = "undivided")]
    pub partitions: u32,
    /// True while it cannot write its ledger, for example because the disk is full.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stuck: bool,
    /// The sections of `[nats]` that it runs, and its other duties that have a problem.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sections: Vec<SectionView>,
}

/// A section of `[nats]` or another duty of a running host.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct SectionView {
    /// Its name, such as `nats.out.reviews`, `schedule.report` or `retain`.
    pub name: String,
    /// The reason why it has stopped.
    pub problem: Option<String>,
    /// Number of messages that wait in its stream, or of events that it has not published. `None` if that is unknown.
    pub backlog: Option<u64>,
}

impl SectionView {
    /// The first part of its name.
    #[must_use]
    pub fn kind(&self) -> &str {
        self.name.split('.').next().unwrap_or_default()
    }
}

const fn undivided() -> u32 {
    1
}

/// The active manifest of a host.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ManifestView {
    /// File of the manifest.
    pub file: Option<PathBuf>,
    /// Text of the manifest. Empty if the host took its agents from a shared ledger.
    pub text: String,
}

/// A link to the dashboard.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DashboardLink {
    /// The address. It works once, for five minutes.
    pub link: String,
}
