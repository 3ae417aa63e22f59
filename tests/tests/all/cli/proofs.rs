//! `manes verify` and `manes receipt` must give the same result as `manes-verify` and the second
//! verifier.

use super::cmd::{Cmd, binary};
use super::desk::{Desk, repository};
use serde_json::{Value, json};
use std::path::Path;

/// `manes-verify`, the binary for auditors.
fn auditor() -> Cmd {
    Cmd::program(binary("manes-verify"))
}

/// The second verifier, which is written in Python. `None` if Python is missing.
pub(crate) fn python() -> Option<Cmd> {
    let script = repository().join("tests/verifier/manes_verify.py");
    if std::process::Command::new("python3")
        .arg("--version")
        .output()
        .is_err()
        || !script.is_file()
    {
        manes_tests::skip("install Python 3 for the second verifier");
        return None;
    }
    Some(Cmd::program("python3").args(["-B".as_ref(), script.as_os_str()]))
}

fn busy() -> Desk {
    let desk = Desk::csv();
    desk.flow("mean body_mass_g by species?");
    desk
}

#[test]
fn a_whole_ledger_verifies_and_the_auditor_and_the_command_say_the_same() {
    let desk = busy();
    let text = Cmd::reading(&desk).arg("verify").ok().stdout;
    assert!(
        text.contains("consistent; extends the last checkpoint seen by this machine"),
        "{text}"
    );
    let mut ours = Cmd::reading(&desk).arg("verify").json();
    assert_eq!(
        (&ours["verified"], &ours["tier"], &ours["tail"]),
        (&json!(true), &json!("extends"), &json!(0))
    );
    let mut theirs = auditor().arg(desk.ledger()).arg("--json").ok().json();
    assert_eq!(
        theirs["tier"], "consistent",
        "the auditor has no earlier checkpoint"
    );
    for report in [&mut ours, &mut theirs] {
        let fields = report.as_object_mut().expect("an object");
        fields.remove("tier");
        fields.remove("held");
        fields.remove("open_events");
    }
    assert_eq!(ours, theirs);
}

#[test]
fn a_copy_elsewhere_verifies_and_says_that_no_head_was_held() {
    let desk = busy();
    let copy = desk.copy_of_ledger("copy");
    let stranger = Desk::new("");
    let text = Cmd::bare(&stranger)
        .args(["verify", "--ledger"])
        .arg(&copy)
        .ok()
        .stdout;
    assert!(
        text.contains("consistent; no checkpoint to compare with"),
        "{text}"
    );
}

#[test]
fn the_ledger_must_be_the_one_expected() {
    let desk = busy();
    let id = Cmd::reading(&desk).arg("verify").json()["ledger"]
        .as_str()
        .expect("an id")
        .to_owned();
    Cmd::reading(&desk)
        .args(["verify", "--ledger-id", &id])
        .ok();
    let other = "0".repeat(64);
    Cmd::reading(&desk)
        .args(["verify", "--ledger-id", &other])
        .refuses(5, &[&id, &other]);
    Cmd::reading(&desk)
        .args(["verify", "--ledger-id", "abc"])
        .refuses(2, &["--ledger-id", "64 hex"]);
}

#[test]
fn a_ledger_extends_every_checkpoint_of_its_past_and_none_of_another_ledger() {
    let desk = busy();
    let held = desk.folder().join("yesterday.checkpoint");
    std::fs::copy(desk.ledger().join("checkpoint"), &held).expect("a copy");
    desk.flow("how many rows?");
    for command in [
        Cmd::reading(&desk).arg("verify"),
        auditor().arg(desk.ledger()),
    ] {
        let report = command
            .arg("--checkpoint")
            .arg(&held)
            .arg("--json")
            .ok()
            .json();
        assert_eq!(report["tier"], "extends");
        let sizes = [&report["held"][0]["size"], &report["head"]["size"]]
            .map(|n| n.as_u64().expect("a size"));
        assert!(
            sizes[0] < sizes[1],
            "the checkpoint is of its past: {report}"
        );
    }
    let other = busy();
    let foreign = other.ledger().join("checkpoint");
    Cmd::reading(&desk)
        .arg("verify")
        .arg("--checkpoint")
        .arg(foreign)
        .refuses(5, &["not verified", "checkpoint"]);
    Cmd::reading(&desk)
        .args(["verify", "--checkpoint", "absent"])
        .refuses(2, &["absent", "No such file"]);
    std::fs::write(desk.folder().join("noise"), "noise\n").expect("a file");
    Cmd::reading(&desk)
        .args(["verify", "--checkpoint", "noise"])
        .refuses(5, &["not a checkpoint"]);
}

#[test]
fn every_record_has_a_receipt_that_three_programs_accept() {
    let desk = busy();
    let log = Cmd::reading(&desk)
        .args(["log", "--json"])
        .ok()
        .json_lines();
    let file = desk.folder().join("receipt.json");
    for record in [0, 1, 2, log.len() / 2, log.len() - 1] {
        let receipt = Cmd::reading(&desk)
            .args(["receipt", &record.to_string()])
            .ok()
            .stdout;
        std::fs::write(&file, &receipt).expect("a file");
        let proven = auditor().args(["receipt", "--json"]).arg(&file).ok().json();
        assert_eq!(
            (&proven["verified"], &proven["index"]),
            (&json!(true), &json!(record))
        );
        for field in ["leaf", "kind", "time_ns"] {
            assert_eq!(
                proven[field], log[record][field],
                "{field} of record {record}"
            );
        }
        if let Some(python) = python() {
            let theirs = python.args(["--json", "receipt"]).arg(&file).ok().json();
            for field in [
                "ledger",
                "index",
                "leaf",
                "kind",
                "time_ns",
                "block",
                "host",
                "checkpoint",
                "body",
                "content",
            ] {
                assert_eq!(theirs[field], proven[field], "{field} of record {record}");
            }
        }
    }
}

#[test]
fn an_exported_flow_is_verified_and_replayed_without_its_ledger() {
    let desk = busy();
    let other = Desk::new("");
    let flows = Cmd::reading(&desk).arg("flows").json();
    let flow = flows[0]["flow"].as_str().expect("an id");
    let exported = Cmd::reading(&desk).args(["export", flow]).ok().stdout;
    let file = other.folder().join("flow.manes");
    std::fs::write(&file, &exported).expect("a file");
    let verified = Cmd::bare(&other).arg("verify").arg(&file).json();
    assert_eq!(verified["flow"], flow);
    assert_eq!(auditor().arg(&file).arg("--json").ok().json(), verified);
    if let Some(python) = python() {
        assert_eq!(python.arg("--json").arg(&file).ok().json(), verified);
    }
    let replayed = Cmd::bare(&other).arg("replay").arg(&file).ok();
    let original = Cmd::reading(&desk).args(["replay", flow]).ok();
    assert_eq!(replayed.stdout, original.stdout);

    // A file with another flow or with a changed character is refused.
    let mut changed: Value = serde_json::from_str(&exported).expect("JSON");
    changed["flow"] = json!("00".repeat(16));
    let topic = exported.find("637376").expect("csv, in hex");
    let mut flipped = exported.clone();
    flipped.replace_range(topic..=topic, "7");
    for text in [changed.to_string(), flipped] {
        std::fs::write(&file, text).expect("a file");
        Cmd::bare(&other)
            .arg("verify")
            .arg(&file)
            .refuses(5, &["not verified"]);
        auditor().arg(&file).exits(5);
        if let Some(python) = python() {
            python.arg(&file).exits(5);
        }
    }
}

#[test]
fn events_that_nobody_has_handled_are_reported() {
    let desk = busy();
    let report = || Cmd::reading(&desk).arg("verify").json()["open_events"].clone();
    assert_eq!(report(), json!({ "count": 0, "oldest": null }));
    let question = super::desk::question_data("mean body_mass_g by species?", "penguins.csv");
    let emitted = Cmd::manes(&desk).args(["emit", "csv.question", &question]);
    let record = emitted.json()["record"].clone();
    assert_eq!(report(), json!({ "count": 1, "oldest": record }));
}

#[test]
fn a_receipt_can_be_had_without_showing_the_body() {
    let desk = busy();
    let log = Cmd::reading(&desk)
        .args(["log", "--topic", "csv.question", "--json"])
        .ok()
        .json_lines();
    let record = log[0]["record"].to_string();
    let receipt = |more: &[&str]| {
        Cmd::reading(&desk)
            .args(["receipt", &record])
            .args(more)
            .ok()
            .stdout
    };
    let file = desk.folder().join("receipt.json");
    let verified = |text: &str| {
        std::fs::write(&file, text).expect("a file");
        auditor().args(["receipt", "--json"]).arg(&file).ok().json()
    };
    let with_body = verified(&receipt(&[]));
    assert_eq!(with_body["body"], "verified");
    assert!(
        with_body["content"]
            .to_string()
            .contains("mean body_mass_g"),
        "{with_body}"
    );
    let text = receipt(&["--without-body"]);
    let withheld = verified(&text);
    assert_eq!(
        (&withheld["body"], &withheld["content"]),
        (&json!("withheld"), &Value::Null)
    );
    assert_eq!(withheld["leaf"], with_body["leaf"]);
    let json: Value = serde_json::from_str(&text).expect("JSON");
    assert!(
        json.get("body").is_none_or(Value::is_null),
        "neither bytes nor salt: {text}"
    );
}

#[test]
fn a_receipt_altered_anywhere_is_refused_by_both_verifiers() {
    let desk = busy();
    let log = Cmd::reading(&desk)
        .args(["log", "--topic", "csv.answered", "--json"])
        .ok()
        .json_lines();
    let text = Cmd::reading(&desk)
        .args(["receipt", &log[0]["record"].to_string()])
        .ok()
        .stdout;
    let receipt: Value = serde_json::from_str(&text).expect("JSON");
    let mut leaves = Vec::new();
    pointers(&receipt, String::new(), &mut leaves);
    assert!(leaves.len() >= 10, "too few places to alter: {leaves:?}");
    for pointer in leaves {
        let mut altered = receipt.clone();
        alter(altered.pointer_mut(&pointer).expect("it is there"));
        refused(
            &desk.folder().join("altered.json"),
            &altered.to_string(),
            &pointer,
        );
    }
    let half = &text[..text.len() / 2];
    for broken in ["", "{}", "[]", "null", half] {
        refused(
            &desk.folder().join("altered.json"),
            broken,
            "an invalid receipt",
        );
    }
}

/// Collects JSON pointers to all values except lists and objects.
fn pointers(value: &Value, at: String, found: &mut Vec<String>) {
    match value {
        Value::Object(fields) => fields
            .iter()
            .for_each(|(name, value)| pointers(value, format!("{at}/{name}"), found)),
        Value::Array(items) => {
            items
                .iter()
                .enumerate()
                .for_each(|(place, value)| pointers(value, format!("{at}/{place}"), found));
        }
        _ => found.push(at),
    }
}

/// Makes the smallest possible change to a value.
fn alter(value: &mut Value) {
    *value = match &*value {
        Value::String(text) => {
            let first = if text.starts_with('0') { '1' } else { '0' };
            let rest = text.get(1..).unwrap_or_default();
            Value::String(format!("{first}{rest}"))
        }
        Value::Number(number) => json!(number.as_u64().expect("unsigned") + 1),
        other => panic!("a receipt has no {other}"),
    };
}

/// Checks that both verifiers refuse the receipt `text`. `what` describes it in the error.
#[track_caller]
fn refused(file: &Path, text: &str, what: &str) {
    std::fs::write(file, text).expect("a file");
    let verdict = auditor().args(["receipt", "--json"]).arg(file).run();
    assert_eq!(
        verdict.code,
        Some(5),
        "manes-verify accepts {what}: {}",
        verdict.stdout
    );
    assert_eq!(verdict.json()["verified"], false);
    if let Some(python) = python() {
        let verdict = python.args(["--json", "receipt"]).arg(file).run();
        assert_eq!(
            verdict.code,
            Some(5),
            "the second verifier accepts {what}: {} {}",
            verdict.stdout,
            verdict.stderr
        );
    }
}

#[test]
fn a_receipt_of_a_missing_record_is_a_usage_error() {
    let desk = busy();
    let records = Cmd::reading(&desk).arg("verify").json()["records"]
        .as_u64()
        .expect("a number");
    Cmd::reading(&desk)
        .args(["receipt", &records.to_string()])
        .refuses(2, &[&records.to_string(), "the last record is"]);
    Cmd::reading(&desk)
        .args(["receipt", &u64::MAX.to_string()])
        .refuses(2, &["does not exist"]);
}
