//! Rules for single functions, and resources that outlast an approval.

use super::{answer, edit, question, replays, run, scripted};
use crate::cli::desk::{Desk, component};
use crate::models::mock::{Mock, Reply};
use crate::users::manes;
use serde_json::json;

/// Each call of the capability counts as a write, so no new attempt could create its resources again.
const WRITING: &str =
    "capabilities = [{ interface = 'fixture:echo/echo', effects = { '*' = 'write' } }]
restrict = ['fixture:echo/echo#counter.add ask if n > 50']";

fn with_echo(agent: &str, capability: &str) -> Desk {
    scripted(&format!(
        "{agent}\n[capability.echo]\ncomponent = {:?}\n{capability}",
        component("echo")
    ))
}

#[test]
fn a_resource_keeps_its_state_over_approvals_and_no_write_is_repeated() {
    let server = Mock::new(|_| Reply::json(200, "{}"));
    let folder = "directories = [{ host = 'data', guest = '/out', access = 'read-write' }]";
    let desk = with_echo(
        &format!("{WRITING}\n{folder}"),
        &format!("http = ['POST http://{}/']\n{folder}", server.address),
    );
    let post = format!("POST http://{}/", server.address);
    let script = json!([
        ["count"],
        ["fetch", post],
        ["store", "a", "1"],
        ["read", "/out/a"],
        ["counter", 1, [2, 100, 200]],
        ["store", "b", "2"],
        ["read", "/out/b"],
        ["count"],
        ["report", "out"]
    ]);
    run(&desk, script).exits(6);
    assert!(
        question(&desk)["about"]
            .as_str()
            .unwrap()
            .ends_with("#counter.add")
    );
    std::fs::remove_file(desk.data("a")).unwrap();
    answer(&desk, r#"yes --change {"n":60.5}"#).refuses(2, &["\"n\"", "stays open"]);
    answer(&desk, r#"yes --change {"n":60}"#).exits(6);
    let results = answer(&desk, "yes").ok().json();
    assert_eq!(
        json!([results[4], results[6], results[7]]),
        json!([[[3, 63, 263], 263], "2", 2])
    );
    assert_eq!(server.requests().len(), 1);
    assert!(!desk.data("a").exists());
    replays(&desk);
}

#[test]
fn nobody_is_asked_if_the_agent_could_not_continue() {
    let desk = with_echo(&format!("{WRITING}\nlimits = {{ recorded_mib = 1 }}"), "");
    // Under this limit, the ledger does not keep such a large call of a capability.
    let script = json!([
        ["echo-say", 200_000],
        ["counter", 1, [100]],
        ["report", "out"]
    ]);
    assert!(
        run(&desk, script.clone())
            .exits(3)
            .stderr
            .contains("could not continue")
    );
    assert!(question(&desk).is_null());
    replays(&desk);
    edit(&desk, "'write'", "'read'");
    run(&desk, script).exits(6);
    assert_eq!(answer(&desk, "yes").ok().json()[1], json!([[101], 101]));
}

#[test]
fn a_rule_can_name_one_function() {
    let desk = with_echo(
        "capabilities = ['fixture:echo/echo#text']\nrestrict = ['fixture:echo/echo#text once per value']",
        "",
    );
    run(&desk, json!([["echo", "x"], ["echo", "y"]])).ok();
    assert!(
        run(&desk, json!([["echo", "x"]]))
            .exits(3)
            .stderr
            .contains("once per value")
    );
    assert!(
        run(&desk, json!([["peek"]]))
            .exits(3)
            .stderr
            .contains(r#"["fixture:echo/echo#peek"]"#)
    );
    replays(&desk);
    edit(&desk, "#text']", "']");
    edit(&desk, "#text once", "#textt once");
    assert!(
        run(&desk, json!([]))
            .run()
            .stderr
            .contains("did you mean text?")
    );
}

#[test]
fn reads_covers_a_typed_function_that_it_names_and_that_declares_nothing() {
    for (reads, call, has_written) in [
        ("unnamed", json!(["unnamed"]), false),
        ("*", json!(["unnamed"]), true),
        ("store", json!(["store", "a", "1"]), true),
    ] {
        let desk = with_echo(
            "capabilities = ['fixture:echo/echo']",
            &format!("reads = ['{reads}']"),
        );
        run(&desk, json!([call])).ok();
        assert_eq!(
            manes(&desk, "log").ok().stdout.contains("intent"),
            has_written,
            "{reads}"
        );
    }
}

#[test]
fn a_suggestion_names_the_denied_call_of_a_capability() {
    let server = Mock::new(|_| Reply::json(200, "{}"));
    let desk = with_echo("capabilities = ['fixture:echo/echo']", "");
    run(
        &desk,
        json!([["fetch", format!("http://{}/", server.address)]]),
    )
    .ok();
    let suggested = manes(&desk, "grants suggest").ok();
    assert!(
        suggested
            .stdout
            .contains("allow in [capability.echo] with: http")
    );
    assert!(!suggested.stderr.contains("no call of this flow was denied"));
}
