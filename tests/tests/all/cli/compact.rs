//! `compact` erases the content of old flows, keeps the content that is still needed, and leaves a
//! valid ledger.

use super::cmd::{Cmd, binary};
use super::desk::{Desk, question_data};
use super::proofs::python;
use serde_json::{Value, json};

fn run_compact(desk: &Desk, args: &[&str]) -> Value {
    Cmd::reading(desk)
        .args(["compact", "--json"])
        .args(args)
        .ok()
        .json()
}

/// The ids of all flows, in order.
fn flows(desk: &Desk) -> Vec<String> {
    let flows = Cmd::reading(desk).args(["flows", "--json"]).ok().json();
    let id = |flow: &Value| flow["flow"].as_str().expect("an id").to_owned();
    flows.as_array().expect("flows").iter().map(id).collect()
}

#[test]
fn old_flows_lose_their_content_and_keep_their_proofs() {
    for running in [false, true] {
        let desk = Desk::csv();
        let question = question_data("mean body_mass_g by species?", "penguins.csv");
        let ask = |id: &str| {
            Cmd::manes(&desk)
                .args(["run", "csv.question", &question, "--id", id])
                .ok()
        };
        ask("1");
        // A dead letter can be requeued, so it keeps its event.
        Cmd::manes(&desk)
            .args(["run", "csv.question", "no json"])
            .exits(3);
        let up = running.then(|| desk.up());
        assert_eq!(
            run_compact(&desk, &["--older-than", "1h"]),
            json!({ "bodies": 0, "bytes": 0, "dry_run": false })
        );
        let trial = run_compact(&desk, &["--older-than", "0s", "--dry-run"]);
        let [old, dead] = &flows(&desk)[..] else {
            panic!("two flows")
        };
        Cmd::reading(&desk).args(["replay", old]).ok();
        let real = run_compact(&desk, &["--older-than", "0s"]);
        assert_eq!(
            (&real["bodies"], &real["bytes"]),
            (&trial["bodies"], &trial["bytes"])
        );
        assert!(real["bodies"].as_u64() > Some(10), "{real}");
        assert!(
            !ledger_contains(&desk, "body_mass_g"),
            "the question is still on the disk"
        );
        assert!(
            ledger_contains(&desk, "no json"),
            "the dead letter lost its event"
        );

        let theirs = Cmd::program(binary("manes-verify"))
            .arg(desk.ledger())
            .arg("--json");
        let python = python().map(|python| python.arg("--json").arg(desk.ledger()));
        let ours = Cmd::reading(&desk).args(["verify", "--json"]);
        for verifier in [Some(ours), Some(theirs), python].into_iter().flatten() {
            let report = verifier.ok().json();
            assert_eq!(
                (&report["bodies_erased"], &report["bodies_missing"]),
                (&real["bodies"], &json!(0)),
                "{report}"
            );
        }
        Cmd::reading(&desk)
            .args(["replay", old])
            .refuses(1, &["expired"]);
        Cmd::reading(&desk).args(["replay", dead]).ok();
        assert!(
            Cmd::reading(&desk)
                .args(["flow", old])
                .ok()
                .stdout
                .contains("data erased")
        );
        // An event with the same id is not handled again, although its content was erased.
        let repeated = ask("1");
        assert!(repeated.stderr.contains(&old[..8]), "{}", repeated.stderr);
        assert_eq!(flows(&desk).len(), 2);
        ask("2");
        drop(up.map(super::desk::Up::terminate));
        ask("3");
        Cmd::reading(&desk).arg("verify").ok();
    }
}

/// True if any segment contains this text.
fn ledger_contains(desk: &Desk, text: &str) -> bool {
    let segments = std::fs::read_dir(desk.ledger().join("segments")).expect("segments");
    let mut files =
        segments.map(|entry| std::fs::read(entry.expect("an entry").path()).expect("a segment"));
    files.any(|bytes| {
        bytes
            .windows(text.len())
            .any(|window| window == text.as_bytes())
    })
}

#[test]
fn a_waiting_event_keeps_its_content() {
    let desk = Desk::csv();
    desk.flow("how many rows?");
    Cmd::manes(&desk).args(["pause", "critic"]).ok();
    let question = question_data("how many rows?", "penguins.csv");
    let ask = || Cmd::manes(&desk).args(["run", "csv.question", &question, "--id", "waits"]);
    super::cmd::unfinished(ask, |ran| ran.stderr.contains("critic is paused"));
    assert!(run_compact(&desk, &["--older-than", "0s"])["bodies"].as_u64() > Some(10));
    Cmd::manes(&desk).args(["resume", "critic"]).ok();
    let answered = Cmd::manes(&desk)
        .args(["run", "csv.question", &question])
        .ok();
    assert_eq!(answered.json()["answer"], 344);
    ask().ok();
    let [first, waited, _] = &flows(&desk)[..] else {
        panic!("three flows")
    };
    Cmd::reading(&desk)
        .args(["replay", first])
        .refuses(1, &["expired"]);
    Cmd::reading(&desk).args(["replay", waited]).ok();
}

#[test]
fn compact_creates_no_ledger_and_needs_an_age() {
    let desk = Desk::csv();
    Cmd::reading(&desk)
        .args(["compact", "--older-than", "1d"])
        .refuses(2, &["no ledger in"]);
    assert!(!desk.ledger().exists());
    Cmd::reading(&desk)
        .arg("compact")
        .refuses(2, &["--older-than"]);
    Cmd::reading(&desk)
        .args(["compact", "--older-than", "soon"])
        .refuses(2, &["--older-than"]);
}
