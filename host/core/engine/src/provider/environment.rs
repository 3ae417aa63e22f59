//! The guest that a provider serves: its settings, grants and journal.

use super::{CommandRun, GrantedFolders, HostProviders};
use crate::content::snippet::CurrentSnippet;
use crate::interface::Interface;
use crate::journal::Journal;
use crate::limits::STDERR_TAIL_BYTES;
use manes_policy::grants::Grants;
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The settings of a component, by name. All deployments of one manifest section share them, because
/// there may be very many agents.
pub type ComponentConfig = Arc<BTreeMap<String, String>>;

/// The environment of a guest.
#[derive(Debug, Clone, Default)]
pub struct GuestEnvironment {
    /// The name in its log lines: the agent, or `agent/capability`.
    pub name: String,
    /// The section of the manifest for this guest.
    pub section: String,
    /// The granted environment variables with their values.
    pub env: Vec<(String, String)>,
    /// The config from the manifest.
    pub config: ComponentConfig,
    /// The imports of its component, which say which types it expects.
    pub imports: Arc<BTreeMap<String, Interface>>,
    /// The number of the attempt, from 1.
    pub attempt: u32,
    /// The maximum number of bytes that the guest may log.
    pub log_bytes_max: usize,
    /// The maximum number of bytes in one call of the guest.
    pub call_bytes_max: usize,
}

/// A guest during one attempt, as its providers see it.
#[derive(Debug, Clone)]
pub struct GuestContext {
    /// Its environment.
    pub environment: Arc<GuestEnvironment>,
    /// Its grants.
    pub grants: Arc<Grants>,
    /// The granted folders, which are open.
    pub folders: Arc<GrantedFolders>,
    /// The journal of the attempt.
    pub journal: Journal,
    /// Its standard error.
    pub output: GuestOutput,
    /// The providers of the host, for capabilities that are components themselves.
    pub host: Arc<HostProviders>,
    /// Present if the guest is a program that runs as a tool.
    pub command: Option<CommandRun>,
    /// The code of a model that it waits for.
    pub snippet: CurrentSnippet,
}

impl GuestContext {
    /// A guest without granted folders.
    #[must_use]
    pub fn new(
        environment: GuestEnvironment,
        grants: Arc<Grants>,
        journal: Journal,
        host: Arc<HostProviders>,
    ) -> Self {
        Self {
            environment: Arc::new(environment),
            grants,
            folders: Arc::default(),
            journal,
            output: GuestOutput::default(),
            host,
            command: None,
            snippet: CurrentSnippet::default(),
        }
    }

    /// Adds the granted folders.
    #[must_use]
    pub fn with_folders(mut self, folders: Arc<GrantedFolders>) -> Self {
        self.folders = folders;
        self
    }
}

/// The end of a guest's standard error. The base world writes it, and the host shows it when the
/// guest fails.
#[derive(Debug, Clone, Default)]
pub struct GuestOutput(Arc<Mutex<VecDeque<u8>>>);

impl GuestOutput {
    /// Appends bytes, and discards the oldest ones above the limit.
    pub fn write(&self, bytes: &[u8]) {
        let mut tail = self.0.lock();
        tail.extend(bytes);
        let over = tail.len().saturating_sub(STDERR_TAIL_BYTES);
        tail.drain(..over);
    }

    /// Returns the text.
    #[must_use]
    pub fn tail(&self) -> String {
        let tail = self.0.lock();
        let bytes: Vec<u8> = tail.iter().copied().collect();
        String::from_utf8_lossy(&bytes).into_owned()
    }
}
