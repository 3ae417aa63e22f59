//! Takes the place of `full.rs` in a build without that feature, and refuses a manifest that needs it.

use anyhow::bail;
use manes_runtime::Supplied;
use manes_runtime::host::Host;
use manes_runtime::manifest::{BUILD_FOLDER, ComponentFiles, Manifest};
use manes_runtime::opening::{self, helpers};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use tokio::task::JoinSet;

pub(crate) const fn end_processes() {}

pub(crate) fn help() -> Option<ExitCode> {
    // A helper must not run the application a second time.
    let lacking = || {
        helpers::exit(Err(
            "this needs the feature `full` of manes-embed".to_owned()
        ))
    };
    Some(helpers::run().unwrap_or_else(lacking))
}

pub(crate) async fn build_all(manifest: &Manifest, home: &Path) -> anyhow::Result<()> {
    build(manifest, home, None).await
}

pub(crate) async fn build(manifest: &Manifest, _: &Path, _: Option<&str>) -> anyhow::Result<()> {
    check(manifest)
}

/// Refuses a manifest with a part that would never run.
pub(crate) fn check(manifest: &Manifest) -> anyhow::Result<()> {
    // Signed answers come only through the socket.
    let signing = manifest
        .people
        .iter()
        .find(|(_, group)| !group.keys.is_empty());
    let sections = [
        ("model", manifest.model.keys().next()),
        ("mcp", manifest.mcp.keys().next()),
        ("mcp", manifest.sandboxed_mcp.keys().next()),
        ("openapi", manifest.openapi.keys().next()),
        ("documents", manifest.documents.keys().next()),
        ("workspace", manifest.workspace.keys().next()),
        ("role", manifest.role.keys().next()),
        ("workflow", manifest.workflow.keys().next()),
        ("notify", manifest.notify.keys().next()),
        ("people", signing.map(|(name, _)| name)),
    ];
    let sections = sections
        .into_iter()
        .filter_map(|(kind, name)| Some(format!("[{kind}.{}]", name?)));
    let with_models = manifest
        .agent
        .iter()
        .filter(|(_, agent)| !agent.models.is_empty())
        .map(|(name, _)| format!("`models` of {name}"));
    let built = manifest
        .components()
        .filter(is_built)
        .map(|files| format!("building {}", files.name));
    if let Some(part) = sections.chain(with_models).chain(built).next() {
        bail!("{part} needs the feature `full` of manes-embed; turn it on in Cargo.toml");
    }
    Ok(())
}

/// True if the component comes from sources, or is a part of the full build.
fn is_built(files: &ComponentFiles<'_>) -> bool {
    let is_own = files
        .component
        .starts_with(Path::new(BUILD_FOLDER).join("host"));
    is_own || files.source.is_some() || files.build.is_some() || files.function.is_some()
}

pub(crate) struct Additions {
    ledger: PathBuf,
}

impl Additions {
    pub(crate) fn new(_: &Path, ledger: &Path) -> Self {
        Self {
            ledger: ledger.to_owned(),
        }
    }

    pub(crate) fn supplied(&self) -> Supplied {
        Supplied::default()
    }

    pub(crate) fn serve(&self, host: &Arc<Host>) -> anyhow::Result<JoinSet<()>> {
        Ok(opening::duties(host, self.ledger.clone()))
    }

    pub(crate) const fn stop_serving(&self) {}

    pub(crate) async fn close(&self) {}
}
