//! What operating a release has stored: versions, packed turns, the values of `once`, a retry and a score.
//!
//! `tests/golden/releases/record_deployed.py` describes the project.

use super::Release;
use crate::cli::cmd::{Cmd, binary};
use std::fs;

#[test]
fn versions_threads_and_used_values_of_0_4_continue() {
    continues("0.4.0-deployed");
}

#[test]
fn versions_threads_and_used_values_of_0_5_continue() {
    continues("0.5.0-deployed");
}

#[test]
fn versions_threads_and_used_values_of_0_6_continue() {
    continues("0.6.0-deployed");
}

fn continues(name: &str) {
    for keeps_derived_files in [true, false] {
        let release = Release::copy(name);
        if !keeps_derived_files {
            fs::remove_dir_all(release.desk.home().join("derived")).expect("removed");
        }
        let checkpoint = release.checkpoint();
        assert!(release.has_packed_blocks("00000000.seg"));
        release.verify(&checkpoint);
        for flow in ["refund", "retried", "thanks"] {
            release.finish(flow);
        }
        let rated = release.manes(&["flows", "--score", "good"]).json();
        assert_eq!(rated[0]["flow"], release.id("refund"), "{rated}");

        // The host runs the stored version, and not these files.
        fs::write(
            release.desk.folder().join("model.toml"),
            "[[reply]]\ntext = \"No.\"",
        )
        .expect("written");
        let turn =
            |text| release.manes(&["run", "clerk", text, "--user", "ada", "--thread", "chat"]);
        let again = turn("Refund A1").json();
        let flow = again["flow"].as_str().expect("a flow");
        let shown = release.manes(&["flow", flow]).json().to_string();
        assert!(shown.contains("once per order"), "{shown}");
        assert_eq!(release.bookings(), ["refund A1"]);
        let log = release.manes(&["log", "--flow", flow, "--bodies"]).ok();
        assert!(log.stdout.contains("You are welcome."), "{}", log.stdout);

        let back = release.manes(&["rollback"]).ok().stdout;
        assert!(back.contains("version 1 is active"), "{back}");
        turn("Thank you").refuses(3, &[]);
        release.verify(&checkpoint);
    }
}

#[test]
fn a_retried_flow_that_a_release_has_exported_verifies_and_replays() {
    for release in ["0.4.0-deployed", "0.5.0-deployed", "0.6.0-deployed"].map(Release::copy) {
        let file = release.desk.folder().join("flow.manes");
        Cmd::program(binary("manes-verify")).arg(&file).ok();
        Cmd::bare(&release.desk).arg("replay").arg(&file).ok();
    }
}
