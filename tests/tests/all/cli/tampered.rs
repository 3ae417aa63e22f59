//! `verify` finds ledgers that were changed, rolled back or exchanged. No command accepts such a
//! ledger as intact.

use super::cmd::{Cmd, binary};
use super::desk::{Desk, copy, question_data};
use super::proofs::python;
use crate::verifiers::tamper;
use manes_format::block::{Block, StoredBody};
use serde_json::json;

#[test]
fn a_flipped_bit_in_any_file_is_found() {
    let desk = Desk::csv();
    desk.flow("how many rows?");
    let before = Cmd::reading(&desk).arg("verify").ok();
    let ledger = desk.ledger();
    let files: Vec<_> = tamper::files(&ledger)
        .into_iter()
        .filter(|file| file != "LOCK")
        .collect();
    assert!(
        files.iter().any(|file| file.starts_with("artifacts/")),
        "{files:?}"
    );
    for file in files {
        let path = ledger.join(&file);
        let original = std::fs::read(&path).expect("a file");
        let used = tamper::used(&original);
        for position in [0, used / 2, used - 1] {
            let mut altered = original.clone();
            altered[position] ^= 1;
            std::fs::write(&path, &altered).expect("written");
            let ran = Cmd::reading(&desk)
                .arg("verify")
                .refuses(5, &["not verified"]);
            assert!(
                ran.stderr
                    .contains(file.split('/').next_back().expect("a name")),
                "{file}: {}",
                ran.stderr
            );
            let json = Cmd::reading(&desk)
                .args(["verify", "--json"])
                .exits(5)
                .json();
            assert_eq!(json["verified"], false);
            assert!(
                json["finding"]["code"].is_string() && json["finding"]["message"].is_string(),
                "{json}"
            );
        }
        std::fs::write(&path, &original).expect("written");
    }
    assert_eq!(
        Cmd::reading(&desk).arg("verify").ok().stdout,
        before.stdout,
        "the restored ledger must be valid"
    );
}

#[test]
fn bodies_that_were_removed_are_missed_and_the_chain_still_holds() {
    let desk = Desk::csv();
    desk.flow("mean body_mass_g by species?");
    let before = Cmd::reading(&desk).arg("verify").json();
    assert_eq!(
        (&before["verified"], &before["bodies_missing"]),
        (&json!(true), &json!(0))
    );
    assert!(
        before["bodies_absent"].as_u64() > Some(0),
        "some calls of the table are large: {before}"
    );
    let path = desk.ledger().join(tamper::SEGMENT);
    let payloads = tamper::payloads(&std::fs::read(&path).expect("a segment"));
    let mut removed = 0;
    let mut without_bodies: Vec<Vec<u8>> = Vec::new();
    for payload in &payloads {
        let mut block = Block::decode(payload).expect("a block");
        removed += block
            .bodies
            .iter()
            .filter(|body| **body != StoredBody::Absent)
            .count();
        block.bodies.fill(StoredBody::Absent);
        without_bodies.push(block.encode());
    }
    std::fs::write(&path, tamper::segment(&without_bodies)).expect("written");
    let ran = Cmd::reading(&desk).arg("verify").exits(7);
    assert!(
        ran.stdout
            .contains("the chain is consistent; extends the last checkpoint seen by this machine"),
        "{}",
        ran.stdout
    );
    let message = format!("{removed} bodies are missing, of records 1 (key), 2 (deployment), ");
    assert!(ran.stderr.contains(&message), "{}", ran.stderr);
    let folder = desk.ledger();
    let theirs = Cmd::program(binary("manes-verify"))
        .arg(&folder)
        .arg("--json");
    let python = python().map(|python| python.arg("--json").arg(&folder));
    for verifier in [
        Some(Cmd::reading(&desk).args(["verify", "--json"])),
        Some(theirs),
        python,
    ]
    .into_iter()
    .flatten()
    {
        let report = verifier.exits(7).json();
        assert_eq!(
            (&report["verified"], &report["finding"]["code"]),
            (&json!(false), &json!("missing-bodies"))
        );
        assert_eq!(
            (&report["bodies_missing"], &report["head"]),
            (&json!(removed), &before["head"])
        );
        assert_eq!(report["missing"][0], json!({ "record": 1, "kind": "key" }));
    }
    Cmd::reading(&desk)
        .args(["backup", "copy"])
        .refuses(7, &["not a valid backup", "missing"]);
}

#[test]
fn another_ledger_in_the_place_of_the_one_written_there_is_found() {
    let desk = Desk::csv();
    let stranger = Desk::csv();
    desk.flow("how many rows?");
    stranger.flow("mean year");
    let own_id = Cmd::reading(&desk).arg("verify").json()["ledger"]
        .as_str()
        .expect("an id")
        .to_owned();
    let other_id = Cmd::reading(&stranger).arg("verify").json()["ledger"]
        .as_str()
        .expect("an id")
        .to_owned();
    let kept = desk.copy_of_ledger("kept");
    let replace_ledger = |from: &std::path::Path| {
        std::fs::remove_dir_all(desk.ledger()).expect("removed");
        copy(from, &desk.ledger());
    };
    replace_ledger(&stranger.ledger());
    for command in [
        vec!["verify"],
        vec!["flows"],
        vec!["log"],
        vec!["backup", "copy"],
    ] {
        Cmd::reading(&desk)
            .args(command)
            .refuses(8, &[&own_id, &other_id, "restore the folder from a copy"]);
    }
    let finding = Cmd::reading(&desk)
        .args(["verify", "--json"])
        .exits(8)
        .json();
    assert_eq!(finding["finding"]["code"], "other-ledger");
    Cmd::manes(&desk)
        .args([
            "run",
            "csv.question",
            &question_data("count", "penguins.csv"),
        ])
        .refuses(8, &[&own_id, &other_id]);
    // A caller that passes the id of this ledger expects it here. In its own folder the same ledger
    // is valid.
    Cmd::reading(&desk)
        .args(["verify", "--ledger-id", &other_id])
        .ok();
    Cmd::bare(&desk)
        .args(["verify", "--ledger"])
        .arg(stranger.ledger())
        .ok();
    replace_ledger(&kept);
    Cmd::reading(&desk).arg("verify").ok();
}

#[test]
fn a_new_ledger_records_the_one_that_it_replaces() {
    let desk = Desk::csv();
    desk.flow("how many rows?");
    let first = desk.copy_of_ledger("first");
    let head = std::fs::read_to_string(first.join("checkpoint")).expect("a checkpoint");
    std::fs::remove_dir_all(desk.ledger()).expect("removed");
    desk.flow("mean year");
    Cmd::reading(&desk).arg("verify").ok();
    let restores = || {
        Cmd::reading(&desk)
            .args(["log", "--kind", "restore", "--bodies", "--json"])
            .ok()
            .json_lines()
    };
    assert_eq!(
        (restores().len(), &restores()[0]["body"]["head"]),
        (1, &json!(head))
    );
    desk.flow("how many rows?");
    assert_eq!(restores().len(), 1, "the restore must be recorded once");
    // The first ledger is not accepted in place of the second, although this machine wrote both
    // here.
    std::fs::remove_dir_all(desk.ledger()).expect("removed");
    std::fs::rename(first, desk.ledger()).expect("put back");
    Cmd::reading(&desk)
        .arg("verify")
        .refuses(8, &["restore --accept-head"]);
    Cmd::manes(&desk).args(["restore", "--accept-head"]).ok();
    Cmd::reading(&desk).arg("verify").ok();
    desk.flow("mean year");
}

/// A desk whose ledger was rolled back, with its checkpoint, to the state before its last flow.
fn rolled_back() -> Desk {
    let desk = Desk::csv();
    desk.flow("how many rows?");
    let earlier = desk.copy_of_ledger("earlier");
    desk.flow("mean year");
    std::fs::remove_dir_all(desk.ledger()).expect("removed");
    std::fs::rename(earlier, desk.ledger()).expect("put back");
    desk
}

#[test]
fn a_ledger_that_was_rolled_back_is_found_by_the_head_kept_at_home() {
    let desk = rolled_back();
    // The ledger itself is consistent. Only a newer checkpoint reveals the rollback.
    let stranger = Desk::new("");
    Cmd::bare(&stranger)
        .args(["verify", "--ledger"])
        .arg(desk.ledger())
        .ok();
    let ran = Cmd::reading(&desk)
        .arg("verify")
        .refuses(5, &["not verified", "checkpoint"]);
    assert!(
        ran.stderr.contains("cut") || ran.stderr.contains("rolled back"),
        "{}",
        ran.stderr
    );
    let finding = Cmd::reading(&desk)
        .args(["verify", "--json"])
        .exits(5)
        .json();
    assert_eq!(finding["finding"]["code"], "held-checkpoint");
}

#[test]
fn an_unreadable_checkpoint_is_not_treated_as_missing() {
    let desk = rolled_back();
    let home = desk.folder().join("no-folder");
    std::fs::write(&home, "").expect("a file");
    Cmd::reading(&desk)
        .arg("verify")
        .env("MANES_HOME", &home)
        .refuses(2, &["the last checkpoint seen by this machine"]);
}

#[test]
fn a_host_does_not_continue_a_ledger_that_was_rolled_back() {
    let desk = rolled_back();
    let before = tamper::read(&desk.ledger());
    for command in [
        vec!["up".to_owned()],
        vec![
            "run".to_owned(),
            "csv.question".to_owned(),
            question_data("count", "penguins.csv"),
        ],
    ] {
        let ran = Cmd::manes(&desk).args(command).run();
        assert!(
            matches!(ran.code, Some(1 | 5)) && ran.stdout.is_empty(),
            "{:?} {}",
            ran.code,
            ran.stdout
        );
        assert!(
            ran.stderr.contains("head") || ran.stderr.contains("checkpoint"),
            "{}",
            ran.stderr
        );
    }
    assert!(
        tamper::read(&desk.ledger()) == before,
        "nothing may be written to it"
    );
}

/// A start reads only the blocks since the last start. Each command that reads a damaged block
/// reports the damage.
#[test]
fn a_damaged_block_is_noticed_when_it_is_read_and_never_mended() {
    let desk = Desk::csv();
    desk.flow("how many rows?");
    let path = desk.ledger().join("segments/00000000.seg");
    let mut bytes = std::fs::read(&path).expect("a segment");
    bytes[60] ^= 1;
    std::fs::write(&path, &bytes).expect("written");
    Cmd::reading(&desk)
        .arg("verify")
        .refuses(5, &["00000000.seg", "block 0"]);
    for command in [vec!["flows"], vec!["log"], vec!["receipt", "0"]] {
        Cmd::reading(&desk)
            .args(command)
            .refuses(5, &["00000000.seg", "damaged"]);
    }
    assert_eq!(
        std::fs::read(&path).expect("a segment"),
        bytes,
        "no command may repair the damage"
    );
    // Without the derived files of the last host, a start reads the whole ledger and stops at the
    // damage.
    std::fs::remove_dir_all(desk.home().join("derived")).expect("derived data");
    let ran = Cmd::manes(&desk)
        .args([
            "run",
            "csv.question",
            &question_data("count", "penguins.csv"),
        ])
        .run();
    assert!(
        matches!(ran.code, Some(1 | 5)) && ran.stdout.is_empty(),
        "{:?} {}",
        ran.code,
        ran.stdout
    );
    assert_eq!(
        std::fs::read(&path).expect("a segment"),
        bytes,
        "no command may repair the damage"
    );
}

#[test]
fn a_torn_write_at_the_end_is_refused_by_verify_and_mended_by_the_host() {
    let desk = Desk::csv();
    desk.flow("how many rows?");
    let path = desk.ledger().join("segments/00000000.seg");
    let mut bytes = std::fs::read(&path).expect("a segment");
    let used = tamper::used(&bytes);
    bytes.truncate(used);
    // The beginning of a frame, as a crash during a write leaves it.
    bytes.extend_from_slice(b"MNSB\x00\x10\x00\x00half a frame");
    std::fs::write(&path, &bytes).expect("written");
    Cmd::reading(&desk)
        .arg("verify")
        .refuses(5, &["00000000.seg", "torn"]);
    let ran = Cmd::manes(&desk)
        .args([
            "run",
            "csv.question",
            &question_data("how many rows?", "penguins.csv"),
        ])
        .ok();
    assert_eq!(ran.json()["answer"], 344);
    assert_eq!(
        Cmd::reading(&desk).arg("verify").json()["verified"],
        json!(true)
    );
}
