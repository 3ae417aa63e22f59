//! [`TestHost`]: builds the manifest that an operator would write, and starts a host on it.
//!
//! Every setting goes through the text of `manes.toml`. So each test also tests the manifest, and a
//! line that a denial prints can be used unchanged ([`TestHost::line`]).

use crate::components;
use crate::running::RunningHost;
use anyhow::{Context as _, Result, anyhow};
use manes_engine::provider::{HostProviders, ProviderFactory};
use manes_engine::providers::host_providers;
use manes_engine::sandbox::engine::WasmEngine;
use manes_ledger::{EmbeddedLedger, Ledger, LedgerOptions};
use manes_runtime::host::{Host, HostError, PreparedManifest};
use manes_runtime::manifest::Manifest;
use manes_system::System;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

/// One section of the manifest: `[agent.NAME]` or `[capability.NAME]`.
#[derive(Debug, Clone)]
struct ManifestSection {
    kind: &'static str,
    name: String,
    component: PathBuf,
    lists: BTreeMap<&'static str, Vec<String>>,
    lines: Vec<String>,
}

/// A builder of a host. Methods such as [`subscribe`](Self::subscribe) change the agent or
/// capability that was added last.
#[derive(Debug, Clone, Default)]
pub struct TestHost {
    sections: Vec<ManifestSection>,
    results: Vec<String>,
    system: Option<System>,
    builtin: Vec<Arc<dyn ProviderFactory>>,
}

/// Creates a new engine. Its cache of compiled code is kept between test runs.
///
/// # Panics
/// Panics if this machine cannot run WebAssembly.
#[must_use]
pub fn fresh_engine() -> WasmEngine {
    WasmEngine::new(Some(&components::cache())).expect("failed to set up WebAssembly")
}

/// Returns the engine that all test hosts share.
pub fn engine() -> &'static WasmEngine {
    static ENGINE: OnceLock<WasmEngine> = OnceLock::new();
    ENGINE.get_or_init(fresh_engine)
}

impl TestHost {
    /// Creates a builder without agents.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a builder with one `script` agent `a`, which subscribes to `a.do` and may publish on
    /// topics below `a.`. Each event gets one attempt.
    #[must_use]
    pub fn script() -> Self {
        Self::new()
            .agent("a", "script")
            .subscribe("a.do")
            .publish("a.>")
            .results("a.>")
            .attempts(1)
    }

    /// Sets the maximum number of attempts per event. The manifest's default is five.
    #[must_use]
    pub fn attempts(mut self, attempts: u64) -> Self {
        self.last()
            .lines
            .retain(|line| !line.starts_with("attempts = "));
        self.line(&format!("attempts = {attempts}"))
    }

    /// Adds an agent, with a component of `guests/`.
    #[must_use]
    pub fn agent(self, name: &str, component: &str) -> Self {
        self.agent_at(name, &components::path(component))
    }

    /// Adds an agent, with the component in a file.
    #[must_use]
    pub fn agent_at(self, name: &str, component: &Path) -> Self {
        self.section("agent", name, component)
    }

    /// Replaces the component of the last section with another file.
    #[must_use]
    pub fn component(mut self, component: &Path) -> Self {
        self.last().component = component.to_owned();
        self
    }

    /// Adds a capability, with a component of `guests/`.
    #[must_use]
    pub fn capability(self, name: &str, component: &str) -> Self {
        self.capability_at(name, &components::path(component))
    }

    /// Adds a capability, with the component in a file.
    #[must_use]
    pub fn capability_at(self, name: &str, component: &Path) -> Self {
        self.section("capability", name, component)
    }

    /// Adds a built-in capability.
    #[must_use]
    pub fn builtin(mut self, capability: Arc<dyn ProviderFactory>) -> Self {
        self.builtin.push(capability);
        self
    }

    fn section(mut self, kind: &'static str, name: &str, component: &Path) -> Self {
        self.sections.push(ManifestSection {
            kind,
            name: name.to_owned(),
            component: component.to_owned(),
            lists: BTreeMap::new(),
            lines: Vec::new(),
        });
        self
    }

    fn last(&mut self) -> &mut ManifestSection {
        self.sections
            .last_mut()
            .expect("add an agent or a capability first")
    }

    fn item(mut self, list: &'static str, item: String) -> Self {
        self.last().lists.entry(list).or_default().push(item);
        self
    }

    /// Subscribes the agent to a topic.
    #[must_use]
    pub fn subscribe(self, pattern: &str) -> Self {
        self.item("subscribe", quoted(pattern))
    }

    /// Allows the agent to publish on a topic.
    #[must_use]
    pub fn publish(self, pattern: &str) -> Self {
        self.item("publish", quoted(pattern))
    }

    /// Grants HTTP requests, such as `GET example.com/`.
    #[must_use]
    pub fn http(self, grant: &str) -> Self {
        self.item("http", quoted(grant))
    }

    /// Grants a directory. `access` is `read` or `read-write`.
    #[must_use]
    pub fn directory(self, host: &Path, guest: &str, access: &str) -> Self {
        let host = quoted(&host.to_string_lossy());
        self.item(
            "directories",
            format!(
                "{{ host = {host}, guest = {}, access = {} }}",
                quoted(guest),
                quoted(access)
            ),
        )
    }

    /// Grants a variable of the environment.
    #[must_use]
    pub fn env(self, name: &str) -> Self {
        self.item("env", quoted(name))
    }

    /// Grants an interface of a capability.
    #[must_use]
    pub fn grant_capability(self, interface: &str) -> Self {
        self.item("capabilities", quoted(interface))
    }

    /// Sets limits, in the notation of the manifest: `memory_mib = 8, fuel = 1000`.
    #[must_use]
    pub fn limits(self, limits: &str) -> Self {
        self.line(&format!("limits = {{ {limits} }}"))
    }

    /// Adds a line to the section, unchanged.
    #[must_use]
    pub fn line(mut self, line: &str) -> Self {
        self.last().lines.push(line.to_owned());
        self
    }

    /// Keeps the host from loading the capability at the start.
    #[must_use]
    pub fn not_loaded_at_start(self) -> Self {
        self.line("load = false")
    }

    /// Declares a topic of results. Events on it need no subscriber.
    #[must_use]
    pub fn results(mut self, pattern: &str) -> Self {
        self.results.push(quoted(pattern));
        self
    }

    /// Replaces the host's clock, randomness and network.
    #[must_use]
    pub fn system(mut self, system: System) -> Self {
        self.system = Some(system);
        self
    }

    /// Returns the text of `manes.toml`.
    #[must_use]
    pub fn manifest(&self) -> String {
        // The tests count the attempts of agents that never stop asking for a retry.
        let mut text = format!(
            "retry_for = \"off\"\nresults = [{}]\n",
            self.results.join(", ")
        );
        for section in &self.sections {
            let component = quoted(&section.component.to_string_lossy());
            // Writing to a String cannot fail.
            let _ = writeln!(
                text,
                "\n[{}.{}]\ncomponent = {component}",
                section.kind, section.name
            );
            for (list, items) in &section.lists {
                let _ = writeln!(text, "{list} = [{}]", items.join(", "));
            }
            for line in &section.lines {
                let _ = writeln!(text, "{line}");
            }
        }
        text
    }

    /// Starts the host on a ledger in memory.
    ///
    /// # Errors
    /// Fails if the host does not start; the error has the manifest.
    pub async fn start_memory(self) -> Result<RunningHost> {
        let system = self.system.clone().unwrap_or_else(System::real);
        let ledger = Arc::new(EmbeddedLedger::in_memory(system)?);
        self.start(ledger).await
    }

    /// Starts the host on a ledger in `folder/ledger`, with its keys in `folder/home`.
    ///
    /// # Errors
    /// Fails if the ledger cannot be opened or the host does not start; the error has the manifest.
    pub async fn start_embedded(self, folder: &Path) -> Result<RunningHost> {
        let system = self.system.clone().unwrap_or_else(System::real);
        let ledger = EmbeddedLedger::open(
            &folder.join("ledger"),
            &folder.join("home"),
            system,
            LedgerOptions::default(),
        )
        .with_context(|| format!("failed to open the ledger in {}", folder.display()))?;
        self.start(Arc::new(ledger)).await
    }

    /// Starts the host on `ledger`.
    ///
    /// # Errors
    /// Fails if the host does not start. The error has the manifest, and the host's own error is in
    /// its chain, for tests that expect a refusal.
    pub async fn start(self, ledger: Arc<dyn Ledger>) -> Result<RunningHost> {
        let system = self.system.clone().unwrap_or_else(System::real);
        let text = self.manifest();
        let manifest = Manifest::parse(&text, Path::new("/"))
            .map_err(|error| anyhow!("{error}\n---\n{text}"))?;
        let providers = self
            .builtin
            .into_iter()
            .fold(host_providers(engine()), HostProviders::with_capability);
        let prepared = PreparedManifest::default().with_providers(Arc::new(providers));
        let started =
            Host::start_prepared(ledger.clone(), engine().clone(), system, manifest, prepared)
                .await;
        let host = started
            .with_context(|| format!("the host does not start on this manifest:\n{text}"))?;
        host.begin().await?;
        Ok(RunningHost::new(host, ledger))
    }

    /// Tries to start the host on a ledger in memory, and returns the host's error.
    ///
    /// # Errors
    /// Fails if the host starts.
    pub async fn start_error(self) -> Result<HostError> {
        match self.start_memory().await {
            Ok(_) => Err(anyhow!("the host started, but the test expects a refusal")),
            Err(error) => error.downcast::<HostError>(),
        }
    }
}

/// Encodes `text` as a TOML string.
fn quoted(text: &str) -> String {
    serde_json::Value::String(text.to_owned()).to_string()
}
