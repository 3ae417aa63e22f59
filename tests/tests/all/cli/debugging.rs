//! A developer who has only an exported flow finds a failure, and proves its fix.

use super::cmd::{Cmd, Ran};
use super::desk::Desk;
use crate::dashboard::{check_accessibility, check_console};
use crate::users::manes;
use manes_tests::{Browser, components};
use serde_json::{Value, json};

const AGENT: &str = "[agent.clerk]\ncomponent = 'clerk.wasm'\nsubscribe = ['go']\npublish = ['done']\ncapabilities = ['fixture:echo/echo']\n";

fn build(desk: &Desk, steps: &Value) {
    std::fs::write(
        desk.folder().join("clerk.wasm"),
        components::with_burnt_script(steps).unwrap(),
    )
    .unwrap();
}

/// A project without the capability and without a ledger, with a failed flow in `flow.manes`.
fn received() -> Desk {
    let origin = Desk::new(&format!(
        "{AGENT}attempts = 1\n[capability.echo]\ncomponent = {:?}\n",
        components::path("echo")
    ));
    build(
        &origin,
        &json!([
            ["log", "debug", "old line"],
            ["echo", "A7"],
            ["panic", "no order"]
        ]),
    );
    let flow = manes(&origin, "run go {} --json").exits(3).json()["flow"]
        .as_str()
        .unwrap()
        .to_owned();
    let desk = Desk::new(AGENT);
    std::fs::write(
        desk.folder().join("flow.manes"),
        manes(&origin, &format!("export {flow}")).ok().stdout,
    )
    .unwrap();
    desk
}

#[track_caller]
fn assert_prints(ran: &Ran, texts: &[&str]) {
    for text in texts {
        assert!(
            ran.stdout.contains(text),
            "{text}: {}{}",
            ran.stdout,
            ran.stderr
        );
    }
}

#[test]
fn an_exported_failure_is_read_stepped_through_and_fixed() {
    let desk = received();
    let replay = |options: &str| manes(&desk, &format!("replay flow.manes {options}"));
    assert_prints(
        &manes(&desk, "flow flow.manes --calls").ok(),
        &["failed", "no order", "#text"],
    );
    manes(&desk, "flow other.manes").refuses(2, &["neither an id nor a file"]);
    let audit = replay("").ok();
    assert_prints(
        &audit,
        &["identical", "fails again", "panicked at", "no order"],
    );
    assert!(audit.stderr.is_empty() && replay("-v").ok().stderr.contains("old line"));
    let calls = manes(&desk, "flow flow.manes").json()["activations"][0]["calls"].take();
    let echo = calls
        .as_array()
        .unwrap()
        .iter()
        .find(|call| call["provider"] == "echo")
        .unwrap();
    let until = format!("--until {}", echo["call"]);
    assert_prints(
        &replay(&until).ok(),
        &["#text", "= \"A7\"", "result  \"A7\""],
    );

    build(
        &desk,
        &json!([
            ["log", "info", "new line"],
            ["log", "debug", "old line"],
            ["echo", "A7"],
            ["panic", "no order"]
        ]),
    );
    assert!(replay("--current -v").exits(1).stderr.contains("new line"));
    assert_prints(
        &replay(&format!("--current {until}")).ok(),
        &["result  \"A7\""],
    );
    assert!(!replay("-v").ok().stderr.contains("new line"));

    build(
        &desk,
        &json!([
            ["echo", "A7"],
            ["http", "GET", "https://shop.example/orders"]
        ]),
    );
    assert_prints(
        &replay("--current").ok(),
        &[
            "got past the failure",
            "would make this call next",
            "shop.example",
        ],
    );
    assert_prints(
        &replay("--component clerk.wasm").exits(4),
        &["got past the failure"],
    );
    build(&desk, &json!([["echo", "A7"], ["emit", "done", "paid"]]));
    assert_prints(
        &replay("--current").ok(),
        &["no order", "now finishes", "done  paid"],
    );

    // A build that avoids the recorded answer proves nothing.
    build(&desk, &json!([["emit", "done", "paid"]]));
    assert_eq!(
        replay("--current --json").exits(4).json()[0]["past_failure"],
        Value::Null
    );
    desk.write_manifest(&AGENT.replace("agent.clerk", "agent.other"));
    replay("--current").refuses(1, &["no agent clerk"]);
    assert!(!desk.ledger().exists());
}

#[test]
fn a_replay_tells_which_ends_of_the_host_it_can_check() {
    for (limit, step, again, is_checked) in [
        ("fuel = 5000000", json!(["spin"]), "fails again", true),
        (
            "deadline_ms = 500",
            json!(["sleep", 100_000]),
            "ends as recorded",
            false,
        ),
    ] {
        let desk = Desk::new(&format!(
            "[agent.clerk]\ncomponent = 'clerk.wasm'\nsubscribe = ['go']\nlimits = {{ {limit} }}\n"
        ));
        build(&desk, &json!([step]));
        let replay = format!(
            "replay {} --current",
            manes(&desk, "run go {} --json").exits(3).json()["flow"]
                .as_str()
                .unwrap()
        );
        assert_prints(&manes(&desk, &replay).exits(1), &[again]);
        build(&desk, &json!([["panic", "a new fault"]]));
        assert_prints(&manes(&desk, &replay).exits(4), &["a new fault"]);
        if is_checked {
            build(&desk, &json!([]));
            assert_prints(&manes(&desk, &replay).ok(), &["got past the failure"]);
        }
    }
}

#[test]
fn the_current_files_include_the_prompt_of_a_role() {
    let manifest = "[role.a]\nprompt = 'Be brief.'\n[model.default]\nuses = 'script'\n";
    let desk = Desk::new(manifest);
    let replay = format!(
        "replay {} --current",
        manes(&desk, "run a hi").json()["flow"].as_str().unwrap()
    );
    assert_prints(&manes(&desk, &replay).ok(), &["identical"]);
    desk.write_manifest(&manifest.replace("brief", "kind"));
    assert_prints(&manes(&desk, &replay).exits(4), &["Be kind"]);
}

#[test]
fn the_dashboard_shows_an_exported_flow_without_a_project() {
    let Some(mut browser) = Browser::start() else {
        return;
    };
    let desk = received();
    std::fs::remove_file(desk.manifest()).unwrap();
    let mut dashboard = Cmd::bare(&desk).args(["dashboard", "flow.manes"]).start();
    browser.open(dashboard.line().trim());
    browser.until("document.querySelector('.where')?.textContent.includes('no order')");
    assert_eq!(browser.text(".io").matches("A7").count(), 2);
    browser.click("Replay up to this call");
    browser.until("document.querySelector('.state .trace li')");
    check_accessibility(&mut browser, "exported");
    check_console(&mut browser);
    dashboard.signal("INT");
    assert_eq!(dashboard.end("the dashboard").code, Some(0));
}

#[test]
fn damaged_debug_information_leaves_the_names_of_a_trap() {
    let server = r#"(component
      (import "wasi:http/types@0.2.0" (instance $types (export "incoming-request" (type (sub resource))) (export "response-outparam" (type (sub resource)))))
      (alias export $types "incoming-request" (type $request)) (alias export $types "response-outparam" (type $out))
      (core module $m (func $parse_header unreachable) (func $route (export "f") (param i32 i32) call $parse_header) (@custom ".debug_info" "nonsense"))
      (core instance $i (instantiate $m))
      (func $handle (param "request" (own $request)) (param "response-out" (own $out)) (canon lift (core func $i "f")))
      (instance $handler (export "handle" (func $handle))) (export "wasi:http/incoming-handler@0.2.0" (instance $handler)))"#;
    let desk = Desk::new("[agent.a]\ncomponent = 'a.wasm'\nsubscribe = ['a']\nserve = true\n");
    std::fs::write(
        desk.folder().join("a.wasm"),
        components::wat(server).unwrap(),
    )
    .unwrap();
    manes(&desk, "run a {} -v").refuses(
        3,
        &[
            "(in parse_header)",
            "in      route",
            "debug information is damaged",
        ],
    );
    let letter = manes(&desk, "dead").json()[0].take();
    assert_eq!(
        letter["stack"][1],
        json!({ "function": "route", "file": null, "line": null })
    );
    for command in ["flow", "replay"] {
        assert_prints(
            &manes(&desk, command)
                .arg(letter["flow"].as_str().unwrap())
                .ok(),
            &["in      parse_header"],
        );
    }
}

#[test]
fn the_refusal_of_a_newer_wasi_names_both_versions() {
    let desk = Desk::new("");
    for function in [
        "(func async)",
        "(func (result (stream u8)))",
        "(func (result (future)))",
    ] {
        let text = format!(
            r#"(component (import "wasi:cli/stdin@0.3.0" (instance (export "read" {function}))))"#
        );
        std::fs::write(
            desk.folder().join("new.wasm"),
            components::wat(&text).unwrap(),
        )
        .unwrap();
        manes(&desk, "inspect new.wasm").refuses(2, &["WASI 0.3", "WASI 0.2", "wasm32-wasip2"]);
    }
}
