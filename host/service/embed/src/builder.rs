//! The start of a host.

use crate::capability::Capability;
use crate::component::Component;
use crate::edition::{self, Additions};
use crate::error::Error;
use crate::helpers::Helpers;
use crate::host::{Host, Running};
use crate::loading::warn_of_waits;
use crate::subjects;
use anyhow::ensure;
use manes_engine::providers::host_providers;
use manes_engine::sandbox::engine::WasmEngine;
use manes_ledger::{EmbeddedLedger, Ledger, LedgerOptions};
use manes_runtime::host::{self as runtime, PreparedManifest, ProtectedFolders};
use manes_runtime::manifest::{GivenComponents, Manifest};
use manes_runtime::opening::{self, paths, with_manifest_line};
use manes_system::System;
use std::path::{Path, PathBuf, absolute};
use std::sync::Arc;
use tokio::task::{JoinSet, spawn_blocking};

/// The settings of a [`Host`].
#[derive(Debug)]
#[must_use]
pub struct Builder {
    manifest: Option<PathBuf>,
    home: Option<PathBuf>,
    ledger: Option<PathBuf>,
    capabilities: Vec<Capability>,
    components: Vec<Component>,
}

#[derive(Clone)]
struct Folders {
    ledger: PathBuf,
    home: PathBuf,
}

impl Host {
    /// Begins the settings of a host for the project with this `manes.toml`.
    pub fn builder(helpers: Helpers, manifest: impl Into<PathBuf>) -> Builder {
        Builder {
            manifest: Some(manifest.into()),
            ..Builder::new(helpers)
        }
    }
}

impl Builder {
    /// Begins the settings of a host without a manifest, which runs only your [components](Self::component). Relative paths, such as that
    /// of the default ledger, start at the current folder.
    pub const fn new(_: Helpers) -> Self {
        Self {
            manifest: None,
            home: None,
            ledger: None,
            capabilities: Vec::new(),
            components: Vec::new(),
        }
    }

    /// Sets the folder for private keys and compiled code. The default is that of the commands: `MANES_HOME`, or the user's data folder.
    pub fn home(mut self, folder: impl Into<PathBuf>) -> Self {
        self.home = Some(folder.into());
        self
    }

    /// Sets the folder of the ledger. The default is that of the commands: `MANES_LEDGER`, the manifest's `ledger`, or `.manes/ledger`.
    pub fn ledger(mut self, folder: impl Into<PathBuf>) -> Self {
        self.ledger = Some(folder.into());
        self
    }

    /// Adds a capability.
    pub fn capability(mut self, capability: Capability) -> Self {
        self.capabilities.push(capability);
        self
    }

    /// Adds an agent or a capability from bytes, beside those of the manifest.
    pub fn component(mut self, component: Component) -> Self {
        self.components.push(component);
        self
    }

    /// Builds the components whose sources have changed, and starts the host. It continues the flows that an earlier host has left open.
    ///
    /// # Errors
    /// The manifest, a component or a capability is invalid, or the ledger cannot be opened. Nothing is left running.
    pub async fn start(self) -> Result<Host, Error> {
        Box::pin(self.open()).await.map_err(Error::of)
    }

    fn folders(&self, manifest: &Manifest) -> anyhow::Result<Folders> {
        let variable = std::env::var_os("MANES_LEDGER").filter(|value| !value.is_empty());
        let of_project = || {
            manifest
                .folder
                .join(manifest.ledger.as_deref().unwrap_or(paths::LEDGER.as_ref()))
        };
        let ledger = self
            .ledger
            .clone()
            .or(variable.map(PathBuf::from))
            .unwrap_or_else(of_project);
        ensure!(
            !ledger.to_string_lossy().contains("://"),
            "an embedded host needs its ledger in a folder; a ledger on NATS needs `manes up`"
        );
        let home = absolute(self.home.clone().map_or_else(paths::home, Ok)?)?;
        paths::check_not_shared(&home, &ledger)?;
        Ok(Folders {
            ledger: absolute(ledger)?,
            home,
        })
    }

    fn read_manifest(&mut self) -> anyhow::Result<Manifest> {
        let mut given = GivenComponents::new();
        for component in self.components.drain(..) {
            let (name, component) = component.into_given()?;
            ensure!(
                !given.contains_key(&name),
                "two components are named {name}"
            );
            given.insert(name, component);
        }
        let manifest = Manifest::read_with_given(self.manifest.as_deref(), Path::new("."), &given)?;
        subjects::check(&manifest)?;
        Ok(manifest)
    }

    async fn open(mut self) -> anyhow::Result<Host> {
        manes_tls::Company::check().map_err(anyhow::Error::msg)?;
        let files = Arc::new(self.read_manifest()?);
        let folders = self.folders(&files)?;
        let wasm = opening::engine(&folders.home, WasmEngine::new)?;
        let mut providers = host_providers(&wasm);
        for capability in self.capabilities {
            providers = providers.with_capability(Arc::new(capability.into_provider()?));
        }
        edition::build_all(&files, &folders.home).await?;
        let needed = (wasm.clone(), files.clone(), folders.clone());
        let (prepared, ledger) =
            spawn_blocking(move || prepare(&needed.0, &needed.1, &needed.2)).await??;
        let manifest = active_manifest(&ledger, files)?;
        let additions = Additions::new(&folders.home, &folders.ledger);
        let prepared = prepared
            .with_providers(Arc::new(providers))
            .with_supplied(additions.supplied());
        let started =
            runtime::Host::start_prepared(ledger, wasm, System::real(), manifest.clone(), prepared)
                .await;
        if started.is_err() {
            additions.close().await;
        }
        let host = Arc::new(started.map_err(|error| with_manifest_line(&manifest, error))?);
        host.set_last_duty(manes_runtime::witnesses::last_round);
        let tasks = JoinSet::new();
        // From here on, dropping it stops the host, also if the caller gives up.
        let host = Host::new(host, folders.home, Running { tasks, additions });
        if let Err(error) = begin(&host).await {
            let _follows_from_it = host.stop().await;
            return Err(error);
        }
        Ok(host)
    }
}

async fn begin(Host { host, running, .. }: &Host) -> anyhow::Result<()> {
    if let Some(Running { tasks, additions }) = &mut *running.lock().await {
        *tasks = additions.serve(host)?;
        host.begin().await?;
        subjects::exchange(host.clone(), tasks).await;
        for name in host.manifest().agent.keys() {
            warn_of_waits(host, name).await;
        }
    }
    Ok(())
}

/// A version that `manes deploy` has made active takes the place of the files.
fn active_manifest(
    ledger: &Arc<dyn Ledger>,
    files: Arc<Manifest>,
) -> anyhow::Result<Arc<Manifest>> {
    let Some((number, stored)) = opening::deployed(ledger, &files)? else {
        return Ok(files);
    };
    ensure!(
        files.given.is_empty(),
        "this ledger runs the deployed version {number}, which would replace your components; remove them, or use another ledger"
    );
    edition::check(&stored)?;
    subjects::check(&stored)?;
    Ok(Arc::new(stored))
}

/// Compiles the components first, so that a mistake in them creates no ledger.
fn prepare(
    wasm: &WasmEngine,
    manifest: &Manifest,
    Folders { ledger, home }: &Folders,
) -> anyhow::Result<(PreparedManifest, Arc<dyn Ledger>)> {
    let own = ProtectedFolders {
        ledger: Some(ledger.clone()),
        home: Some(home.clone()),
    };
    let placed = |error| with_manifest_line(manifest, error);
    PreparedManifest::glance(manifest, &own).map_err(placed)?;
    let prepared = PreparedManifest::compile(wasm, manifest).map_err(placed)?;
    let options = LedgerOptions {
        packs: manifest.packed,
        ..LedgerOptions::default()
    };
    let opened = EmbeddedLedger::open(ledger, home, System::real(), options)?;
    Ok((prepared.with_own(own), Arc::new(opened)))
}
