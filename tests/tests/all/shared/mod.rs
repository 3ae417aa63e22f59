//! A ledger that several hosts share on a NATS server.
//!
//! Goal: hosts take over from each other without losing or repeating anything, and every wrong setting
//! has an error that says what to do. Method: each desk is a machine with its own home. The hosts are
//! real processes, and the servers are real ones.

mod access;
mod accounts;
mod capacity;
mod conformance;
mod credentials;
pub(crate) mod erasing;
mod events;
mod faults;
mod hosts;
mod late_outcomes;
mod missing;
mod odd_messages;
pub(crate) mod older_hosts;
mod peers;
mod requests;
mod restore;
mod results;
pub(crate) mod server;
pub(crate) mod settings;
mod sinks;
mod sources;
mod streams;
mod subjects;
mod sums;
mod versions;

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, Up};
use ed25519_dalek::SigningKey;
use manes_format::ids::unhex;
use manes_format::keys;
use manes_tests::components;
use serde_json::Value;

/// A manifest with one agent that executes scripts.
pub(crate) fn manifest(grants: &str) -> String {
    format!(
        "results = [\"a.out\"]\n[agent.a]\ncomponent = {:?}\nsubscribe = [\"a.do\"]\npublish = [\"a.out\"]\n{grants}",
        components::path("script").display().to_string()
    )
}

/// `manes` on the machine of a desk, with a shared ledger.
pub(crate) fn manes(desk: &Desk, ledger: &str) -> Cmd {
    let manifest = desk.manifest();
    Cmd::bare(desk)
        .args(["--ledger", ledger])
        .args(["--manifest".as_ref(), manifest.as_os_str()])
}

/// Two machines whose keys are enrolled. The host on the first one leads.
pub(crate) fn two_machines(ledger: &str, grants: &str) -> (Desk, Up, Desk) {
    let (first, second) = (Desk::new(&manifest(grants)), Desk::new(&manifest(grants)));
    let up = Up::ready(manes(&first, ledger).arg("up"));
    let standby = manes(&second, ledger).args(["up", "--json"]).start();
    let seed = until("the key of the standby", || {
        let keys = std::fs::read_dir(second.home().join("keys")).ok()?;
        let mut paths = keys.filter_map(|entry| Some(entry.ok()?.path()));
        let path = paths.find(|path| path.extension().is_some_and(|end| end == "host"))?;
        let seed = unhex(std::fs::read_to_string(path).ok()?.trim())?;
        <[u8; 32]>::try_from(seed).ok()
    });
    drop(standby);
    let public = keys::public(&SigningKey::from_bytes(&seed)).to_string();
    manes(&first, ledger).args(["key", "add", &public]).ok();
    (first, up, second)
}

fn run(desk: &Desk, ledger: &str, steps: &Value) -> Cmd {
    manes(desk, ledger).args(["run", "a.do", &steps.to_string()])
}
