//! Adds the capabilities outside of the core to a host. The binary and `manes-embed` both use this, so their hosts are equal.

pub mod files;
pub mod helpers;
mod processes;
mod services;

pub use processes::ConfinedProcesses;
pub use services::{Services, described_tools};

use manes_runtime::host::Host;
use manes_runtime::opening;
use manes_server::notify;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::task::JoinSet;

/// Starts the [duties of the core](opening::duties), and notifies people of questions.
#[must_use]
pub fn duties(host: &Arc<Host>, ledger: PathBuf, public_url: Option<String>) -> JoinSet<()> {
    let mut tasks = opening::duties(host, ledger);
    tasks.spawn(notify::run(host.clone(), public_url));
    tasks
}
