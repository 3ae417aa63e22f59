//! The places at which commands and hosts find each other's data.

use super::Misconfigured;
use anyhow::Context as _;
use manes_ledger::keystore::Keystore;
use manes_system::disk::RealDisk;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The ledger of a project that names no other one.
pub const LEDGER: &str = ".manes/ledger";
/// The folder in the home with this machine's copies of shared ledgers.
pub const COPIES: &str = "copies";

/// The folder for private keys, stored heads, sockets and compiled code: `MANES_HOME`, else the
/// user's data folder.
pub fn home() -> anyhow::Result<PathBuf> {
    let set = |name: &str| {
        std::env::var_os(name)
            .filter(|value| !value.is_empty())
            .map(PathBuf::from)
    };
    set("MANES_HOME")
        .or_else(|| set("XDG_DATA_HOME").map(|data| data.join("manes")))
        .or_else(|| set("HOME").map(|home| home.join(".local").join("share").join("manes")))
        .context("neither MANES_HOME nor HOME is set; set MANES_HOME to a folder for keys")
}

/// The control socket of the host that runs on a ledger; `None` if the ledger does not exist.
///
/// The socket is named after the folder's device and inode, not after its path: two containers can
/// have different ledgers at the same path and share a home.
#[must_use]
pub fn control_socket(home: &Path, ledger: &Path) -> Option<PathBuf> {
    let found = ledger.metadata().ok()?;
    Some(
        home.join("control")
            .join(format!("{:x}-{:x}.sock", found.dev(), found.ino())),
    )
}

/// Refuses to write a folder whose ledger is on a server, because the two would diverge.
pub fn check_not_shared(home: &Path, folder: &Path) -> Result<(), Misconfigured> {
    if let Some(label) = manes_ledger::genesis_in(folder).and_then(|genesis| genesis.provider) {
        return Err(Misconfigured(format!(
            "the ledger in {} is {label} of a service, and can be written only on its server; use --ledger \
             nats://HOST:PORT/NAME, or restore a backup there with `manes copy`",
            folder.display()
        )));
    }
    let (Ok(copies), Ok(folder)) = (home.join(COPIES).canonicalize(), folder.canonicalize()) else {
        return Ok(());
    };
    let name = |copy: &Path| copy.file_name().unwrap_or_default().display().to_string();
    if folder.starts_with(&copies) {
        return Err(Misconfigured(format!(
            "{} is this machine's copy of a shared ledger; to write to the ledger, use --ledger \
             nats://HOST:PORT/{}",
            folder.display(),
            name(&folder)
        )));
    }
    let keystore = Keystore::new(home, Arc::new(RealDisk));
    let Some(id) = manes_ledger::ledger_in_checkpoint(&folder) else {
        return Ok(());
    };
    let written = keystore
        .folder(&id)
        .map_err(|error| Misconfigured(error.to_string()))?;
    match written.filter(|written| written.starts_with(copies)) {
        Some(written) => Err(Misconfigured(format!(
            "the ledger in {} was copied to a server; use it with --ledger nats://HOST:PORT/{}",
            folder.display(),
            name(&written)
        ))),
        None => Ok(()),
    }
}
