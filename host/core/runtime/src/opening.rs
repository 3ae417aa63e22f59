//! What a process needs to start a host on this machine: its folders, an engine with helper processes, and background duties.

pub mod helpers;
pub mod paths;

use crate::host::{self, Host, HostError, retention, schedules};
use crate::manifest::Manifest;
use crate::versions::{self, Versions};
use crate::witnesses;
use anyhow::Context as _;
use manes_engine::sandbox::engine::{Compiler, EngineError, WasmEngine};
use manes_ledger::Ledger;
use manes_system::os;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::task::JoinSet;

/// A mistake that the user can correct.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Misconfigured(pub String);

/// An engine that keeps compiled code in the folder `home`. [Helper processes](helpers) compile its components.
///
/// # Errors
/// The folder cannot be used, or `MANES_MEMORY_MIB` is invalid.
pub fn engine(
    home: &Path,
    create: impl Fn(Option<&Path>) -> Result<WasmEngine, EngineError>,
) -> anyhow::Result<WasmEngine> {
    let cache = home.join("cache");
    manes_system::private::create_for_code(&cache)?;
    let program = os::own_executable().context("cannot find the file of this program")?;
    let wasm = create(Some(&cache))?.with_compiler(Compiler::child(program, cache));
    let Some(text) = std::env::var_os("MANES_MEMORY_MIB").filter(|text| !text.is_empty()) else {
        return Ok(wasm);
    };
    let mib = text
        .to_str()
        .and_then(|text| text.parse::<NonZeroU32>().ok());
    let mib = mib.ok_or_else(|| {
        Misconfigured(format!(
            "MANES_MEMORY_MIB is {text:?}; write a number of MiB, such as 4096"
        ))
    })?;
    Ok(wasm.with_capacity(|capacity| capacity.with_memory(u64::from(mib.get()) << 20)))
}

/// The number and the manifest of the version that `manes deploy` has made active. It takes the place of the project's files.
///
/// # Errors
/// The ledger cannot be read, or this machine cannot run the version.
pub fn deployed(
    ledger: &Arc<dyn Ledger>,
    files: &Manifest,
) -> anyhow::Result<Option<(u64, Manifest)>> {
    let Some(version) = Versions::read(ledger)?.active else {
        return Ok(None);
    };
    let stored =
        versions::project(ledger, &version.project).and_then(|stored| files.with_project(stored));
    let stored = stored
        .map_err(|why| Misconfigured(format!("cannot run version {}: {why}", version.number)))?;
    Ok(Some((version.number, stored)))
}

/// Starts what a lasting host does by itself: it submits scheduled events, erases old content, and collects the cosignatures of
/// witnesses.
#[must_use]
pub fn duties(host: &Arc<Host>, ledger: PathBuf) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    let submitting = host.clone();
    tasks.spawn(async move { schedules::run(&submitting).await });
    tasks.spawn(retention::run(host.clone(), ledger));
    tasks.spawn(witnesses::run(host.clone()));
    tasks.spawn(host.clone().adopt_edition());
    tasks
}

/// Adds the line of the manifest that an error is about.
#[must_use]
pub fn with_manifest_line(manifest: &Manifest, error: HostError) -> anyhow::Error {
    match host::with_manifest_line(manifest, &error) {
        Some(text) => anyhow::Error::msg(text),
        None => error.into(),
    }
}
