//! Goal: `examples/hot-load` does what its README says, with a ledger in a folder and with one on NATS.
//!
//! Method: its script checks each claim, and fails otherwise.

use super::tools;
use crate::cli::cmd::{Cmd, binary};
use crate::cli::desk::{Desk, copy, repository};
use crate::shared::server::NatsServer;

#[test]
fn a_capability_is_loaded_and_replaced_under_load() {
    let desk = Desk::new("");
    if !tools::install(&desk) {
        return;
    }
    let example = desk.folder().join("hot-load");
    copy(&repository().join("examples/hot-load"), &example);
    let demo = || {
        Cmd::program("python3")
            .inside(&example)
            .env("MANES_HOME", desk.home())
            .env("MANES", binary("manes"))
            .env("NATS_URL", "")
            .env("TMPDIR", desk.folder())
            .arg("demo.py")
    };
    let shown = demo().ok().stdout;
    assert!(shown.contains("All checks passed"), "{shown}");

    let server = NatsServer::start("");
    let address = server.ledger("", "");
    let shown = demo().env("NATS_URL", address).ok().stdout;
    assert!(shown.contains("All checks passed"), "{shown}");
    assert!(server.store().join("$G/streams").is_dir());
}
