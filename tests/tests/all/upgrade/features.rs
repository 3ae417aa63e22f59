//! What single features have stored: edited chats, a prepared top level, a native program, a workspace, partitions, cosignatures, and conflicts.
//!
//! `tests/golden/releases/record_features.py` describes the projects.

use super::{Release, create_environment};
use crate::cli::cmd::{Cmd, binary};
use crate::cli::desk::Up;
use crate::cli::system::with_bubblewrap;
use std::fs;

impl Release {
    /// The bodies of the records of a flow.
    fn bodies(&self, flow: &str) -> String {
        self.manes(&["log", "--flow", flow, "--bodies", "--json"])
            .ok()
            .stdout
    }

    /// Runs a turn in a thread, and returns the bodies of its records.
    fn turn(&self, role: &str, text: &str, user: &str, thread: &str) -> String {
        let ran = self
            .manes(&["run", role, text, "--user", user, "--thread", thread])
            .json();
        self.bodies(ran["flow"].as_str().expect("a flow"))
    }

    fn approve(&self) -> Cmd {
        let questions = self.manes(&["answer"]).json();
        self.manes(&["answer", questions[0]["id"].as_str().expect("an id"), "yes"])
    }
}

#[track_caller]
fn assert_has(text: impl ToString, part: &str) {
    let text = text.to_string();
    assert!(text.contains(part), "{part} is missing in {text}");
}

#[test]
fn edited_chats_a_form_and_served_requests_of_0_5_continue() {
    chats_continue("0.5.0-chats");
}

#[test]
fn edited_chats_a_form_and_served_requests_of_0_6_continue() {
    chats_continue("0.6.0-chats");
}

fn chats_continue(name: &str) {
    let release = Release::copy(name);
    let checkpoint = release.checkpoint();
    let up = release.desk.up();
    release.manes(&["resume", "clerk"]).ok();
    for flow in ["served", "skill", "attached", "removed", "removing"] {
        release.finish(flow);
    }
    release.manes(&["replay", release.id("trapped")]).ok();
    assert_has(&release.flow("trapped")["activations"][0]["stack"], "route");
    for thread in ["removed", "removing", "undone"] {
        let seen = release.turn("clerk", "Next", "ada", thread);
        assert!(
            seen.contains("Bergen") && !seen.contains("Oslo"),
            "{thread}: {seen}"
        );
    }
    assert_has(release.bodies(release.id("attached")), "teapot");
    assert_has(release.turn("clerk", "Next", "ada", "attached"), "a.csv");

    release.approve().args(["--values", r#"{"seats":2}"#]).ok();
    release.finish("form");
    assert_has(
        release.turn("clerk", "Book again", "bob", "inn"),
        "only once per note",
    );
    let booked = fs::read_to_string(release.desk.folder().join("log"));
    assert_eq!(booked.expect("the inn's log"), "begin accept ");
    assert_eq!(up.terminate().code, Some(0));
    release.verify(&checkpoint);
}

#[test]
fn a_prepared_program_of_0_5_continues_with_its_recorded_variables() {
    prepared_program_continues("0.5.0-prepared");
}

#[test]
fn a_prepared_program_of_0_6_continues_with_its_recorded_variables() {
    prepared_program_continues("0.6.0-prepared");
}

fn prepared_program_continues(name: &str) {
    let release = Release::copy(name);
    let checkpoint = release.checkpoint();
    let deployments = release.manes(&["log", "--kind", "deployment", "--bodies", "--json"]);
    assert_has(deployments.ok().stdout, r#""prepares":true"#);
    release.finish("paid");
    release.approve().env("CURRENCY", "euros").ok();
    assert_has(release.finish("approval"), "A2 is paid in crowns");
    release.verify(&checkpoint);
}

#[test]
fn a_native_program_and_a_workspace_of_0_5_continue() {
    // Its binding would apply the rules by itself, so only the waiting turn continues.
    cells_continue("0.5.0-cells", |turn| {
        turn.refuses(3, &["earlier version", "manes deploy"]);
    });
}

#[test]
fn a_native_program_and_a_workspace_of_0_6_continue() {
    cells_continue("0.6.0-cells", |turn| {
        turn.exits(6);
    });
}

fn cells_continue(name: &str, check_new_turn: impl FnOnce(Cmd)) {
    let release = Release::copy(name);
    let checkpoint = release.checkpoint();
    for flow in ["paid", "ada"] {
        release.finish(flow);
    }
    let patch = release
        .manes(&["workspace", "diff", release.id("ada")])
        .ok()
        .stdout;
    for line in ["+changed", "-obsolete", "+../notes"] {
        assert_has(&patch, line);
    }
    if with_bubblewrap().is_some() {
        create_environment(release.desk.folder());
        release.approve().ok();
        assert_has(release.finish("approval"), "A2 is paid in crowns");
        assert_has(
            release.turn("coder", "Look", "ada", "bug"),
            "docs large notes first changed 140000",
        );
        assert_has(release.turn("coder", "Look", "bob", "bug"), "notes old");
        check_new_turn(release.manes(&["run", "teller", "A3"]));
    }
    release.verify(&checkpoint);
}

#[test]
fn partitions_of_0_5_continue_from_the_server_alone() {
    partitions_continue("0.5.0-partitions");
}

#[test]
fn partitions_of_0_6_continue_from_the_server_alone() {
    partitions_continue("0.6.0-partitions");
}

fn partitions_continue(name: &str) {
    let mut release = Release::copy(name);
    let hosts = ["0", "1"].map(|number| Up::ready(release.manes(&["up", "--partition", number])));
    // Eve belongs to partition 0. The records of Ada are in the compressed archive of partition 1.
    for user in ["eve", "ada"] {
        release.finish(user);
        assert_has(
            release.turn("clerk", "Next", user, "chat"),
            &format!("I am {user}."),
        );
    }
    assert!(!release.flow("bob").to_string().contains("I am bob."));
    assert_has(release.manes(&["token", "list"]).json(), "shop");
    release.manes(&["verify"]).ok();
    for (host, copy) in hosts.into_iter().zip(["orders", "orders~1"]) {
        assert_eq!(host.terminate().code, Some(0));
        release.ledger.set_file_name(copy);
        release.verify(&release.checkpoint());
    }
}

#[test]
fn cosignatures_sums_and_kept_messages_of_0_6_continue() {
    let release = Release::copy("0.6.0-audited");
    let checkpoint = release.checkpoint();
    let folder = release.desk.folder();
    let read = |name| fs::read_to_string(folder.join(name)).expect("a file");
    let receipt: serde_json::Value = serde_json::from_str(&read("receipt.json")).expect("JSON");
    assert_eq!(receipt["format"], "manes-receipt/2");
    assert_has(read("flow.manes"), "manes-flow/3");
    for file in [
        &["ledger"][..],
        &["flow.manes"],
        &["receipt", "receipt.json"],
    ] {
        let verifier = Cmd::program(binary("manes-verify"))
            .inside(folder)
            .args(["--ledger-id", receipt["ledger"].as_str().expect("an id")])
            .args(["--witness", &read("witness.key")]);
        assert_has(verifier.args(file).ok().stdout, "cosigned");
    }
    release.manes(&["replay", "flow.manes"]).inside(folder).ok();

    let up = release.desk.up();
    release.finish("streamed");
    assert_has(release.manes(&["dead"]).json(), "X-User");
    // The first refund has used 12 of 20, so the budget refuses the second one.
    release.approve().refuses(6, &["12 used, and this needs 9"]);
    assert_eq!(release.bookings(), ["refund A1", "close A1"]);
    assert_eq!(up.terminate().code, Some(0));
    release.verify(&checkpoint);
}

#[test]
fn a_conflict_of_0_6_still_uses_up_no_attempt() {
    let release = Release::copy("0.6.0-conflicts");
    let checkpoint = release.checkpoint();
    let manifest = fs::read_to_string(release.desk.manifest()).expect("the manifest");
    release
        .desk
        .write_manifest(&format!("retry_for = 'off'\n{manifest}"));
    // The agent fails after the approval, and gets two attempts besides the one that lost the conflict.
    release.approve().exits(3);
    let flow = release.flow("contested");
    let attempts = flow["activations"].as_array().expect("attempts");
    let ends = Vec::from_iter(attempts.iter().map(|attempt| &attempt["status"]));
    assert_eq!(ends, ["interrupted", "retry", "retry"], "{flow:#}");
    assert_eq!(release.bookings(), ["close A1", "close A2"]);
    release.manes(&["replay", release.id("contested")]).ok();
    release.verify(&checkpoint);
}
