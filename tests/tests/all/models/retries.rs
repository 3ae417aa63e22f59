//! Retries of real agents. `tests/sim/decisions.rs` has each kind of failure at each call.

use super::mock::{Mock, Reply, clerk};
use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, Up, component};
use serde_json::{Value, json};
use std::collections::HashSet;
use std::path::Path;

/// A model calls a tool that writes, is unavailable, and is cut off in the next attempt. No agent may ask for the call again,
/// or use half of an answer. `project` has the golden programs, already built.
pub(crate) fn no_language_decides_again(desk: &Desk, project: &Path, agents: &[&str]) {
    let failed = std::sync::Mutex::new(HashSet::new());
    let model = Mock::new(move |request| match request.results().first() {
        _ if request.text.contains("Greet") => Reply::say("Good day"),
        None => Reply::call(
            "toolbox__add",
            format!(r#"{{"a":{},"b":9007199254740993}}"#, request.number),
        ),
        Some(result)
            if failed
                .lock()
                .expect("no panic")
                .insert((*result).to_owned()) =>
        {
            Reply {
                headers: "retry-after: 9000\r\n".to_owned(),
                ..Reply::error(503, "busy")
            }
        }
        Some(_) => Reply::chat(&[json!({ "content": "The sum" })], "length"),
    });
    let tools = Mock::tools(&["add"], |call| {
        json!({ "content": [{ "type": "text", "text": call["arguments"].to_string() }] })
            .to_string()
    });
    let text = std::fs::read_to_string(project.join("manes.toml")).expect("a manifest");
    let (text, _) = text.split_once("[capability.toolbox]").expect("a toolbox");
    std::fs::write(
        project.join("manes.toml"),
        [text, &model.section(""), &tools.server("toolbox")].concat(),
    )
    .expect("written");
    let manes = |arguments: &[&str]| Cmd::bare(desk).inside(project).args(arguments);
    let up = Up::ready(manes(&["up"]));
    // A model gets no requests after five failures in a row, and the SDKs wait for half a minute.
    let mut running = Vec::new();
    for agent in agents {
        let run = manes(&["run", agent, r#"{"name":"Ada"}"#]).start();
        crate::cli::cmd::until("the first failure", || {
            run.errors().contains("will try again").then_some(())
        });
        running.push(run);
    }
    for (agent, run) in agents.iter().zip(running) {
        let ran = run.end(agent);
        assert!(
            ran.code == Some(3) && ran.stderr.contains("max_tokens"),
            "{agent}: {}",
            ran.stderr
        );
    }
    let calls = tools.calls();
    assert_eq!(calls.len(), agents.len(), "{calls:?}");
    assert!(
        calls.iter().all(|call| call.contains("9007199254740993")),
        "{calls:?}"
    );
    up.terminate();
}

#[test]
fn a_role_with_a_memory_sends_each_mail_once_although_no_summary_succeeds_at_first() {
    let model = Mock::new(|request| match request.body.get("tools") {
        _ if request.text.len() > 32_000 => Reply::error(413, "too large"),
        None if request.number < 110 => Reply::error(401, "no summary"),
        None => Reply::say("A summary."),
        Some(_) if request.results().is_empty() => {
            Reply::call("x__send", json!({ "wording": request.number }))
        }
        Some(_) => Reply::say(&"word ".repeat(2_000)),
    });
    let tools = Mock::obliging(&["send"]);
    let workflow = "[workflow.greet]\nsteps = [{ do = \"clerk\", each = \"event.people\" }]";
    let desk = clerk(&[
        "memory = true\ntools = [\"x/*\"]",
        workflow,
        &model.section(""),
        &tools.server("x"),
    ]);
    let people =
        json!({ "people": (0..64).map(|number| format!("person {number}")).collect::<Value>() });
    let ran = Cmd::manes(&desk)
        .args(["run", "greet", &people.to_string()])
        .json();
    assert_eq!((tools.calls().len(), &ran["activations"]), (64, &json!(65)));
    assert!(
        model
            .requests()
            .iter()
            .all(|request| request.text.len() < 32_000)
    );
    Cmd::manes(&desk)
        .args(["memory", "get", "agents/clerk/summary"])
        .ok();
}

/// Runs a script that fails in its first attempt.
fn run_twice(grants: &str, mut script: Value) -> (Desk, Value) {
    let component = component("script");
    let desk = Desk::new(&format!(
        "[agent.a]\ncomponent = {component:?}\nsubscribe = [\"a\"]\n{grants}"
    ));
    std::fs::create_dir(desk.folder().join("files")).expect("a folder");
    script
        .as_array_mut()
        .expect("steps")
        .push(json!(["while-attempt", 1, ["retry", "once"]]));
    let ran = Cmd::manes(&desk)
        .args(["run", "a", &script.to_string(), "--json"])
        .run()
        .json();
    let flow = ran["flow"].as_str().expect("a flow");
    Cmd::reading(&desk).args(["replay", flow]).ok();
    let view = Cmd::reading(&desk).args(["flow", flow]).json();
    (desk, view)
}

#[test]
fn a_request_or_a_file_that_was_finished_is_not_written_again() {
    let server = Mock::new(|request| {
        Reply::json(
            if request.line.contains("busy") {
                503
            } else {
                200
            },
            "{}",
        )
    });
    let grants = format!(
        "http = [\"* http://{}/\"]\ndirectories = [{{ host = \"files\", guest = \"/files\", access = \"read-write\" }}]",
        server.address
    );
    let request = |method, path| {
        json!([
            "http",
            method,
            format!("http://{}/{path}", server.address),
            "x"
        ])
    };
    let append = json!(["append", "/files/log", "paid\n"]);
    for script in [
        json!([request("GET", "rate"), append, request("POST", "pay")]),
        json!([request("POST", "pay"), append]),
    ] {
        let (desk, view) = run_twice(&grants, script);
        assert_eq!(view["status"], "done", "{view}");
        assert_eq!(
            std::fs::read_to_string(desk.folder().join("files/log")).expect("a file"),
            "paid\n"
        );
    }
    assert_eq!(server.requests().len(), 3);
    // The response may have been the reason for the retry, so it is not used again.
    let (_, view) = run_twice(&grants, json!([request("POST", "busy")]));
    assert_eq!(view["activations"][1]["status"], "unknown", "{view}");
}
