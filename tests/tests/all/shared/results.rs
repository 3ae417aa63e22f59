//! A change records only the agents that it affects, and every reader of the ledger still knows the results topics.

use super::server::NatsServer;
use super::{manes, manifest, run, two_machines};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, component};
use serde_json::{Value, json};

const MODEL: &str = "[model.default]\nuses = \"script:model.toml\"\n";

fn roles(names: &str) -> String {
    let role = |name| format!("[role.{name}]\nprompt = \"Help.\"\n");
    names.split(' ').map(role).collect::<String>() + MODEL
}

#[test]
fn one_more_role_is_one_more_record_and_a_new_leader_knows_all_results() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, "");
    for desk in [&first, &second] {
        std::fs::write(
            desk.folder().join("model.toml"),
            "[[reply]]\ntext = \"fine\"",
        )
        .unwrap();
    }
    second.write_manifest(&manifest(MODEL));
    let mut standby = manes(&second, &ledger).args(["up", "--json"]).start();
    let command = |words: &str| manes(&first, &ledger).args(words.split(' '));
    let records = || {
        command("log --kind deployment --bodies --json")
            .ok()
            .json_lines()
    };
    let apply = |text: &str| {
        let before = records().len();
        first.write_manifest(text);
        command("apply").ok();
        records().split_off(before)
    };
    let results = |records: Vec<Value>| {
        json!(Vec::from_iter(
            records.iter().map(|record| &record["body"]["results"])
        ))
    };
    // A host that takes over takes the results from the last record.
    for (names, expected) in [
        ("x y", json!([["x.done"], ["a.out", "x.done", "y.done"]])),
        ("w x y", json!([["a.out", "w.done", "x.done", "y.done"]])),
        ("w x y", json!([])),
        ("w x", json!([["a.out", "w.done", "x.done"]])),
    ] {
        assert_eq!(
            results(apply(&manifest(&roles(names)))),
            expected,
            "{names}"
        );
    }
    let unpublished = manifest(&roles("w x")).replacen("results = [", "results = [\"note\", ", 1);
    assert_eq!(
        results(apply(&unpublished)),
        json!([["note", "a.out", "w.done", "x.done"]])
    );
    let all_answer = || {
        for role in ["w", "x"] {
            assert_eq!(command(&format!("run {role} hi")).ok().stdout, "fine\n");
        }
        assert_eq!(
            run(&first, &ledger, &json!([["emit", "a.out", "out"]]))
                .ok()
                .stdout,
            "out\n"
        );
    };
    all_answer();

    let before = records().len();
    until("the standby", || {
        standby.errors().contains("standing by").then_some(())
    });
    leader.kill();
    standby.line();
    all_answer();
    assert_eq!(records().len(), before);
}

#[test]
fn an_exported_flow_has_the_results_of_its_agent() {
    for (results, publish) in [
        ("a.out", "a.*"),
        ("a.>", "a.out"),
        ("*.out", "a.>"),
        ("a.out", ">"),
    ] {
        let other = format!(
            "[agent.z]\ncomponent = {:?}\nsubscribe = [\"z\"]",
            component("script")
        );
        let desk = Desk::new(
            &manifest(&other)
                .replace("results = [\"a.out", &format!("results = [\"{results}"))
                .replace("publish = [\"a.out", &format!("publish = [\"{publish}")),
        );
        let steps = json!([["emit", "a.out", "out"]]).to_string();
        let ran = Cmd::manes(&desk).args(["run", "a.do", &steps]).json();
        let exported = Cmd::manes(&desk)
            .args(["export", ran["flow"].as_str().unwrap()])
            .ok();
        let file = desk.folder().join("flow.json");
        std::fs::write(&file, exported.stdout).unwrap();
        let flow = Cmd::manes(&desk).arg("flow").arg(file).json();
        assert_eq!(
            flow["events"][1]["result"], true,
            "{results} and {publish}: {flow}"
        );
    }
}
