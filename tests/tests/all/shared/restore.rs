//! An operator restores a shared ledger whose server has lost all data.

use super::server::NatsServer;
use super::{manes, manifest, run, two_machines};
use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, copy};
use serde_json::json;

/// Runs one more flow, verifies the ledger, and returns the number of its flows.
fn continue_ledger(desk: &Desk, ledger: &str) -> usize {
    run(desk, ledger, &json!([])).ok();
    manes(desk, ledger).arg("verify").ok();
    let flows = manes(desk, ledger).arg("flows").json();
    flows.as_array().expect("flows").len()
}

#[test]
fn the_copies_of_the_machines_restore_an_empty_server() {
    let (lost, empty) = (NatsServer::start(""), NatsServer::start(""));
    let (old, new) = (lost.ledger("", "orders"), empty.ledger("", "orders"));
    let (first, leader, second) = two_machines(&old, "");
    // This updates the copy of the second machine, which then lacks only the next flow.
    manes(&second, &old).arg("flows").ok();
    run(&first, &old, &json!([])).ok();
    leader.terminate();
    manes(&first, &old)
        .args(["copy", &new])
        .refuses(2, &["on a server already"]);
    drop(lost);

    manes(&first, &new)
        .arg("up")
        .refuses(1, &["has no records", "manes copy"]);
    for machine in [&second, &first, &second] {
        manes(machine, &new).args(["copy", &new]).ok();
    }
    assert_eq!(continue_ledger(&second, &new), 2);
    assert_eq!(continue_ledger(&first, &new), 3);
}

#[test]
fn a_backup_and_its_keys_restore_the_ledger_on_a_new_machine() {
    let (lost, empty) = (NatsServer::start(""), NatsServer::start(""));
    let (old, new) = (lost.ledger("", "orders"), empty.ledger("", "orders"));
    let (first, second) = (Desk::new(&manifest("")), Desk::new(&manifest("")));
    run(&first, &old, &json!([])).ok();
    manes(&first, &old).arg("backup").arg(second.ledger()).ok();
    copy(&first.home().join("keys"), &second.home().join("keys"));
    drop((first, lost));

    Cmd::manes(&second).args(["copy", &new]).ok();
    assert_eq!(continue_ledger(&second, &new), 2);
}

#[test]
fn a_token_that_has_survived_a_restore_survives_the_move_to_a_server() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let desk = Desk::new(&manifest(""));
    let backup = desk.folder().join("backup");
    let here = |words: &str| Cmd::manes(&desk).args(words.split(' '));
    here("token create kept --read").ok();
    here("backup").arg(&backup).ok();
    std::fs::remove_dir_all(desk.ledger()).unwrap();
    copy(&backup, &desk.ledger());
    here("restore --accept-head").ok();
    here("token create later --read").ok();
    here("copy").arg(&ledger).ok();
    run(&desk, &ledger, &json!([])).ok();
    let tokens = manes(&desk, &ledger).args(["token", "list"]).ok().stdout;
    assert!(tokens.contains("kept"), "{tokens}");
}
