//! Goal: a component that was written for another host runs with the section that `manes inspect` prints.
//!
//! Method: the fixture `migrant` imports what wasmCloud's and Spin's components import, and executes the command in each message.

use crate::cli::cmd::Cmd;
use crate::cli::desk::Desk;
use crate::front_door::start;
use crate::models::mock::{Mock, Reply};
use crate::users::manes;
use manes_tests::components;
use serde_json::{Value, json};

const BLOBS: &str = "[capability.blobs]\nuses = 'blobstore'\ndirectories = [{ host = 'data', guest = '/blobs', access = 'read-write' }]\n";

fn proposed(desk: &Desk, fixture: &str) -> Value {
    manes(desk, "inspect").arg(components::path(fixture)).json()
}

/// The proposed section of `migrant` under another name, with more lines.
fn section(name: &str, more: &str) -> String {
    let proposed = proposed(&Desk::new(""), "migrant");
    let text = proposed["manifest"].as_str().unwrap();
    let named = text.replace("agent.migrant", &format!("agent.{name}"));
    format!(
        "{}\n{more}\n",
        named.replace("[\"migrant\"]", &format!("['{name}']"))
    )
}

fn send(desk: &Desk, agent: &str, command: &str) -> Cmd {
    manes(desk, &format!("run {agent} --content-type text/plain")).arg(command)
}

/// The reply to a command, whose flow must replay.
#[track_caller]
fn reply(desk: &Desk, agent: &str, command: &str) -> String {
    let ran = send(desk, agent, command).json();
    manes(desk, &format!("replay {}", ran["flow"].as_str().unwrap())).ok();
    let mut results = ran["results"].as_array().unwrap().iter();
    let own = results.find(|result| result["topic"] == format!("{agent}.done"));
    own.unwrap()["data"].as_str().unwrap().to_owned()
}

#[test]
fn the_proposed_section_of_each_fixture_starts() {
    let desk = Desk::new("");
    let mut sections = String::from("[model.default]\nuses = 'script'\n");
    for fixture in components::fixtures().unwrap() {
        let section = proposed(&desk, &fixture.replace('-', "_"))["manifest"].take();
        sections += &format!("{}\n", section.as_str().unwrap());
        // Two of the capabilities export one interface, so each starts alone.
        desk.write_manifest(&std::mem::replace(
            &mut sections,
            "[model.default]\nuses = 'script'\n".into(),
        ));
        let up = desk.up();
        let parts = manes(&desk, "agents").json();
        let all = ["agents", "capabilities"].map(|kind| parts[kind].as_array().unwrap().clone());
        let states = Vec::from_iter(all.concat().into_iter().map(|part| part["state"].clone()));
        assert_eq!(states, ["ready"], "{section}");
        up.terminate();
    }
}

#[test]
fn only_a_call_of_a_missing_optional_interface_fails() {
    let desk = Desk::new(&section("m", ""));
    assert_eq!(reply(&desk, "m", "tea"), "TEA");
    send(&desk, "m", "visit").refuses(3, &["no capability provides fixture:migrant/elsewhere"]);
    let found = manes(&desk, "doctor").ok().stdout;
    assert!(
        found.contains("m fails if it calls fixture:migrant/elsewhere"),
        "{found}"
    );

    // Version 0.5.0 has proposed a grant for an interface that contains only types.
    let types = section("m", "").replace(
        "\ncapabilities = [",
        "\ncapabilities = ['fixture:migrant/types', ",
    );
    desk.write_manifest(&types);
    assert_eq!(reply(&desk, "m", "tea"), "TEA");
}

#[test]
fn a_lacking_capability_is_named_in_the_run_the_flow_and_the_doctor() {
    let absent = "fixture:echo/absent";
    let (script, echo) = (components::path("script"), components::path("echo"));
    let desk = Desk::new(&format!(
        "[model.default]\nuses = 'script'\n[role.clerk]\nprompt = 'p'\ntools = ['echo/text']\n\
         [capability.echo]\ncomponent = {echo:?}\nload = false\n\
         [agent.a]\ncomponent = {script:?}\nsubscribe = ['a']\ncapabilities = ['{absent}']"
    ));
    let found = manes(&desk, "doctor").ok().stdout;
    let waits = format!("a waits for {absent}");
    assert!(
        found.contains("clerk waits for the tools of echo") && found.contains(&waits),
        "{found}"
    );

    let _up = desk.up();
    let sent = manes(&desk, "emit a []").json();
    let shown = manes(&desk, &format!("flow {}", sent["flow"].as_str().unwrap())).ok();
    assert!(shown.stdout.contains(&waits), "{}", shown.stdout);
    let hanging = manes(&desk, "run a [] --timeout 3").exits(6);
    assert!(hanging.stderr.contains(&waits), "{}", hanging.stderr);

    let asked = manes(&desk, "emit clerk hi").json();
    let flow = || manes(&desk, &format!("flow {}", asked["flow"].as_str().unwrap()));
    let lack = "lacks the tools of echo, because echo starts only with `manes load echo`";
    manes(&desk, "run clerk hi --timeout 1").refuses(6, &[lack]);
    assert!(manes(&desk, "agents").ok().stdout.contains(lack));
    assert_eq!(flow().json()["activations"], json!([]));
    manes(&desk, "load echo").ok();
    crate::cli::cmd::until("the answer", || {
        (flow().json()["status"] == "done").then_some(())
    });
    assert!(manes(&desk, "unload echo").run().stderr.contains("clerk"));
}

#[test]
fn a_server_that_waits_for_a_capability_answers_at_once() {
    let server = components::bytes("site").unwrap();
    let waiting = components::with_replaced_text(
        &server,
        "wasi:cli/terminal-stdin@",
        "acme:cli/terminal-stdin@",
    );
    let desk = Desk::new(
        "[agent.site]\ncomponent = 'site.wasm'\nsubscribe = ['site']\nserve = true\ncapabilities = ['acme:cli/terminal-stdin']",
    );
    std::fs::write(desk.folder().join("site.wasm"), waiting.unwrap()).unwrap();
    let (_up, app) = start(&desk);
    let error = app.get("/v1/http/site/").json(503).to_string();
    assert!(
        error.contains("site waits for acme:cli/terminal-stdin"),
        "{error}"
    );
    assert_eq!(manes(&desk, "flows").json().as_array().unwrap().len(), 0);
}

#[test]
pub(crate) fn messages_are_events_and_requests_are_tasks() {
    let script = components::path("script");
    let desk = Desk::new(&format!(
        "{}{}[agent.mute]\ncomponent = {script:?}\nsubscribe = ['mute']\npublish = ['noted']\n",
        section("front", "publish = ['back', 'mute', 'nobody', 'news']"),
        section("back", "")
    ));
    assert_eq!(
        reply(&desk, "front", "ask back 60000 tea"),
        "back.done: TEA"
    );
    for (command, why) in [
        ("ask secret 60000 tea", "publish = [\"secret\"]"),
        ("ask nobody 60000 tea", "no agent subscribes to nobody"),
        ("ask back 60000 visit", "no capability provides"),
        (
            r#"ask mute 60000 [["emit","noted","x"]]"#,
            "without an event on a topic that ends in .done",
        ),
        (
            r#"ask mute 50 [["sleep",20000]]"#,
            "has not answered within 50 ms",
        ),
        ("tell secret 1", "publish = [\"secret\"]"),
        ("tell news 100000", "drafts_max"),
    ] {
        send(&desk, "front", command).refuses(3, &[why]);
    }
    let told = send(&desk, "front", "tell back 2").json();
    let results = told["results"].as_array().unwrap().iter();
    assert_eq!(results.filter(|result| result["data"] == "TOLD").count(), 2);

    desk.write_manifest(&section("m", "").replace("messaging = true", ""));
    send(&desk, "m", "tea").refuses(1, &["add `messaging = true`"]);
    desk.write_manifest(&section("m", "").replace("['m']", "['m.>']"));
    send(&desk, "m.a", "tea").refuses(2, &["its own answers"]);
}

#[test]
fn the_conditions_of_each_pattern_that_covers_a_reply_apply_to_it() {
    for pattern in ["m.done", "m.*", ">"] {
        let desk = Desk::new(&section(
            "m",
            &format!("publish = ['{pattern} if N <= 100']"),
        ));
        assert_eq!(reply(&desk, "m", r#"{"n":5}"#), r#"{"N":5}"#);
        send(&desk, "m", r#"{"n":500}"#).refuses(3, &["N <= 100"]);
        let suggested = manes(&desk, "grants suggest").ok().stdout;
        assert!(suggested.contains("messaging = true"), "{suggested}");
        desk.write_manifest(&suggested);
        send(&desk, "m", r#"{"n":500}"#).refuses(3, &["N <= 100"]);
    }
}

#[test]
fn a_bucket_is_shared_only_by_those_that_list_it() {
    let shares = "buckets = ['team']";
    let desk = Desk::new(&[section("a", shares), section("b", shares), section("c", "")].concat());
    for bucket in ["team", "own"] {
        reply(&desk, "a", &format!("set {bucket} k"));
    }
    let (found, missing) = (
        r#"[("k", Some([49])), ("x", None)]"#,
        r#"[("k", None), ("x", None)]"#,
    );
    assert_eq!(reply(&desk, "b", "many team k x"), found);
    assert_eq!(reply(&desk, "a", "many own k x"), found);
    assert_eq!(reply(&desk, "b", "many own k x"), missing);
    assert_eq!(reply(&desk, "c", "many team k x"), missing);
}

#[test]
fn blobs_pass_through_the_streams_of_a_capability() {
    let desk = Desk::new(&(section("m", "") + BLOBS));
    reply(&desk, "m", "put a/b.txt 0123456789 30000");
    let whole = "0123456789".repeat(30_000);
    assert_eq!(
        std::fs::read_to_string(desk.data("box/a/b.txt")).unwrap(),
        whole
    );
    assert!(reply(&desk, "m", "get a/b.txt 0 999999") == whole);
    assert_eq!(reply(&desk, "m", "get a/b.txt 2 4"), "234");

    reply(&desk, "m", "abandon a/b.txt x 5");
    reply(&desk, "m", "put ../../manes.toml x 1");
    assert_eq!(reply(&desk, "m", "get a/b.txt 0 1"), "01");
    assert_eq!(reply(&desk, "m", "list"), "../../manes.toml a/b.txt");
    assert_eq!(std::fs::read_dir(desk.data(".drafts")).unwrap().count(), 0);
    send(&desk, "m", "get absent 0 1").refuses(3, &["does not exist"]);

    let small = send(&desk, "m", "put c x 9").json();
    manes(
        &desk,
        &format!(
            "replay {} --capability blobs",
            small["flow"].as_str().unwrap()
        ),
    )
    .ok();
    desk.write_manifest(&(section("m", "limits = { recorded_mib = 1 }") + BLOBS));
    let large = send(&desk, "m", "get a/b.txt 0 999999").json();
    manes(
        &desk,
        &format!(
            "replay {} --capability blobs",
            large["flow"].as_str().unwrap()
        ),
    )
    .refuses(1, &["the record lacks the", "blocking-read"]);

    desk.write_manifest(&(section("m", "") + &BLOBS.replace("read-write", "read")));
    assert_eq!(reply(&desk, "m", "get c 0 9"), "xxxxxxxxx");
    send(&desk, "m", "put c y 1").exits(3);
    assert_eq!(
        std::fs::read_to_string(desk.data("box/c")).unwrap(),
        "xxxxxxxxx"
    );
}

#[test]
fn only_an_empty_write_succeeds_after_a_request_has_left() {
    let server = Mock::new(|_| Reply::json(200, "{}"));
    let (url, script) = (
        format!("http://{}/", server.address),
        components::path("script"),
    );
    let desk = Desk::new(&format!(
        "results = ['done']\n[agent.a]\ncomponent = {script:?}\nsubscribe = ['a']\npublish = ['done']\nhttp = ['GET {url}']"
    ));
    let steps = json!([
        ["http", "GET", url, "late:"],
        ["http", "GET", url, "late:x"],
        ["report", "done"]
    ]);
    let seen: Value =
        serde_json::from_str(&manes(&desk, "run a").arg(steps.to_string()).ok().stdout).unwrap();
    assert_eq!(
        (&seen[0]["status"], &seen[1]["error"]),
        (&json!(200), &json!("StreamError::Closed"))
    );
}
