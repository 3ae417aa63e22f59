//! The start of a host.

use crate::capability::Capability;
use crate::error::Error;
use crate::helpers::Helpers;
use crate::host::{Host, Running};
use anyhow::{Context as _, ensure};
use manes_engine::providers::host_providers;
use manes_engine::sandbox::engine::WasmEngine;
use manes_ledger::{EmbeddedLedger, Ledger, LedgerOptions};
use manes_runtime::host::{self as runtime, PreparedManifest, ProtectedFolders};
use manes_runtime::manifest::Manifest;
use manes_runtime::opening::{paths, with_manifest_line};
use manes_server::{LedgerFolders, authenticated_as, host_api, socket};
use manes_system::System;
use manes_wiring::Services;
use std::path::{PathBuf, absolute};
use std::sync::Arc;
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;

/// The settings of a [`Host`].
#[derive(Debug)]
#[must_use]
pub struct Builder {
    manifest: PathBuf,
    home: Option<PathBuf>,
    ledger: Option<PathBuf>,
    capabilities: Vec<Capability>,
}

impl Host {
    /// Begins the settings of a host for the project with this `manes.toml`.
    pub fn builder(_: Helpers, manifest: impl Into<PathBuf>) -> Builder {
        Builder {
            manifest: manifest.into(),
            home: None,
            ledger: None,
            capabilities: Vec::new(),
        }
    }
}

impl Builder {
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

    /// Builds the components whose sources have changed, and starts the host. It continues the flows that an earlier host has left open.
    ///
    /// # Errors
    /// The manifest, a component or a capability is invalid, or the ledger cannot be opened. Nothing is left running.
    pub async fn start(self) -> Result<Host, Error> {
        Box::pin(self.open()).await.map_err(Error::of)
    }

    fn folders(&self, manifest: &Manifest) -> anyhow::Result<LedgerFolders> {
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
        Ok(LedgerFolders {
            ledger: absolute(ledger)?,
            home,
        })
    }

    async fn open(self) -> anyhow::Result<Host> {
        manes_tls::Company::check().map_err(anyhow::Error::msg)?;
        let files = Arc::new(Manifest::read(&self.manifest)?);
        let folders = self.folders(&files)?;
        let wasm = manes_runtime::opening::engine(&folders.home, WasmEngine::new)?;
        let mut providers = host_providers(&wasm);
        for capability in self.capabilities {
            providers = providers.with_capability(Arc::new(capability.into_provider()?));
        }
        manes_build::builder::refresh(&files, &folders.home, |line| tracing::info!("{line}"))
            .await?;
        let needed = (wasm.clone(), files.clone(), folders.clone());
        let (prepared, ledger) =
            spawn_blocking(move || prepare(&needed.0, &needed.1, &needed.2)).await??;
        let manifest = manes_runtime::opening::deployed(&ledger, &files)?
            .map_or(files, |(_, stored)| Arc::new(stored));
        // Through this socket, commands such as `manes answer` reach the host. It needs the ledger's lock.
        let control = paths::control_socket(&folders.home, &folders.ledger)
            .context("the ledger's folder was removed")?;
        let listener = socket::listen(&control)?;
        let services = Services::new(Some(&folders.home));
        let prepared = prepared
            .with_providers(Arc::new(providers))
            .with_supplied(services.all());
        let started =
            runtime::Host::start_prepared(ledger, wasm, System::real(), manifest.clone(), prepared)
                .await;
        if started.is_err() {
            services.close().await;
        }
        let host = Arc::new(started.map_err(|error| with_manifest_line(&manifest, error))?);
        host.set_last_duty(manes_runtime::witnesses::last_round);
        let mut tasks = manes_wiring::duties(&host, folders.ledger.clone(), None);
        let api = host_api(host.clone(), folders.clone()).layer(authenticated_as("client/cli"));
        tasks.spawn(async {
            let (_running, stop) = oneshot::channel();
            socket::serve(listener, api, stop).await;
        });
        let embedded = Host::new(
            host.clone(),
            folders.home,
            Running {
                tasks,
                control,
                services,
            },
        );
        host.begin().await?;
        Ok(embedded)
    }
}

/// Compiles the components first, so that a mistake in them creates no ledger.
fn prepare(
    wasm: &WasmEngine,
    manifest: &Manifest,
    LedgerFolders { ledger, home }: &LedgerFolders,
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
    Ok((
        prepared.with_own(own),
        Arc::new(EmbeddedLedger::open(ledger, home, System::real(), options)?),
    ))
}
