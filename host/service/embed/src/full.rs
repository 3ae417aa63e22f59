//! What the feature `full` adds to a host. `small.rs` defines the same names for a build without it.

use anyhow::Context as _;
use manes_build::{builder, sources};
use manes_runtime::Supplied;
use manes_runtime::host::Host;
use manes_runtime::manifest::Manifest;
use manes_runtime::opening::paths;
use manes_server::{LedgerFolders, authenticated_as, host_api, socket};
use manes_wiring::Services;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use tokio::sync::oneshot;
use tokio::task::JoinSet;

pub(crate) use manes_native::close as end_processes;

/// Does the work of a helper process.
pub(crate) fn help() -> Option<ExitCode> {
    manes_wiring::helpers::run()
}

/// This build runs every manifest.
pub(crate) fn check(_: &Manifest) -> anyhow::Result<()> {
    Ok(())
}

/// Builds the components whose sources have changed.
pub(crate) async fn build_all(manifest: &Manifest, home: &Path) -> anyhow::Result<()> {
    builder::refresh(manifest, home, |line| tracing::info!("{line}")).await
}

/// Writes the components that are a part of Manes, and builds the component `name` if its sources have changed.
pub(crate) async fn build(
    manifest: &Manifest,
    home: &Path,
    name: Option<&str>,
) -> anyhow::Result<()> {
    builder::write_own_components(manifest)?;
    let mut targets = sources::outdated(manifest, home);
    targets.retain(|target| name.is_some_and(|name| target.name == name));
    if !targets.is_empty() {
        builder::build(manifest, home, targets, |line| tracing::info!("{line}")).await?;
    }
    Ok(())
}

/// What a host gets from outside of the core.
pub(crate) struct Additions {
    services: Services,
    folders: LedgerFolders,
}

impl Additions {
    pub(crate) fn new(home: &Path, ledger: &Path) -> Self {
        Self {
            services: Services::new(Some(home)),
            folders: LedgerFolders {
                ledger: ledger.to_owned(),
                home: home.to_owned(),
            },
        }
    }

    pub(crate) fn supplied(&self) -> Supplied {
        self.services.all()
    }

    /// Starts the duties of a host, and the socket through which commands reach it. That needs the ledger's lock.
    pub(crate) fn serve(&self, host: &Arc<Host>) -> anyhow::Result<JoinSet<()>> {
        let LedgerFolders { ledger, home } = &self.folders;
        let control =
            paths::control_socket(home, ledger).context("the ledger's folder was removed")?;
        let listener = socket::listen(&control)?;
        let mut tasks = manes_wiring::duties(host, ledger.clone(), None);
        let api =
            host_api(host.clone(), self.folders.clone()).layer(authenticated_as("client/cli"));
        tasks.spawn(async {
            let (_running, stop) = oneshot::channel();
            socket::serve(listener, api, stop).await;
        });
        Ok(tasks)
    }

    /// Removes the socket. This must happen while the ledger is locked, because later the socket may belong to another host.
    pub(crate) fn stop_serving(&self) {
        let control = paths::control_socket(&self.folders.home, &self.folders.ledger);
        let _missing = control.map(std::fs::remove_file);
    }

    /// Ends the programs that the services have started.
    pub(crate) async fn close(&self) {
        self.services.close().await;
    }
}
