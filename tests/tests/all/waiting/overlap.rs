//! Calls of one attempt run at the same time.

use super::{Counter, juggler, prompt, replays};
use crate::cli::cmd::Cmd;
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, Reply, ask, call, clerk};
use serde_json::{Value, json};
use std::sync::{Arc, Mutex};

fn text(text: &str) -> String {
    json!({ "content": [{ "type": "text", "text": text }] }).to_string()
}

fn echo() -> Mock {
    Mock::new(|request| Reply::say(prompt(request)))
}

pub(crate) fn run(desk: &Desk, steps: &Value) -> Cmd {
    Cmd::manes(desk).args(["run", "go", &steps.to_string()])
}

/// Checks the replay of a flow that has ended. Returns the results of the agent.
pub(crate) fn results(desk: &Desk, ran: &Value) -> Vec<String> {
    replays(desk, ran["flow"].as_str().unwrap());
    Cmd::reading(desk).args(["verify"]).ok();
    serde_json::from_str(
        ran["results"][0]["data"]
            .as_str()
            .unwrap_or_else(|| panic!("{ran}")),
    )
    .unwrap()
}

#[test]
fn a_role_starts_the_tools_of_a_turn_together_and_stores_each_result_once() {
    let arrived = Counter::default();
    let server = Mock::tools(&["look"], move |params| {
        arrived.add().reach(5);
        text(&format!(
            "found {} {}",
            params["arguments"]["n"],
            "x".repeat(2000)
        ))
    });
    let model = Mock::new(|request| match request.results().as_slice() {
        [] => Reply::chat(
            &Vec::from_iter((0..5).map(|n| call(n, "shop__look", json!({ "n": n })))),
            "tool_calls",
        ),
        results => Reply::say(
            &results
                .iter()
                .map(|result| &result[6..7])
                .collect::<String>(),
        ),
    });
    let desk = clerk(&[
        "tools = [\"shop/*\"]",
        &model.section(""),
        &server.server("shop"),
        "reads = [\"look\"]",
    ]);
    let ran = ask(&desk, &"Look. ".repeat(300)).json();
    assert_eq!(ran["results"][0]["data"], "01234", "{ran}");
    replays(&desk, ran["flow"].as_str().unwrap());
    let stored = std::fs::read(desk.ledger().join("segments/00000000.seg")).unwrap();
    assert_eq!(
        String::from_utf8_lossy(&stored)
            .matches(&"x".repeat(1000))
            .count(),
        5 * 2
    );
}

#[test]
fn models_tools_and_requests_overlap_and_the_order_of_their_ends_is_recorded() {
    let (arrived, released) = (Counter::default(), Counter::default());
    let meet = move |place: usize| {
        arrived.add().reach(3);
        released.reach(place);
        released.clone()
    };
    let (for_model, for_tool, for_web) = (meet.clone(), meet.clone(), meet);
    let model = Mock::new(move |_| {
        for_model(2);
        Reply::say("model")
    });
    let server = Mock::tools(&["pay"], move |_| {
        for_tool(1);
        text("tool")
    });
    let released = Mutex::new(None::<Counter>);
    let web = Mock::new(move |request| {
        match request.line.contains("/next") {
            true => drop(released.lock().unwrap().as_ref().map(Counter::add)),
            false => *released.lock().unwrap() = Some(for_web(0)),
        }
        Reply::json(200, "web")
    });
    let grant = format!("http = [\"* http://{}/\"]", web.address);
    let desk = juggler(&[&grant, &model.section(""), &server.server("bank")]);
    let url = |path: &str| format!("http://{}/{path}", web.address);
    let steps = json!([
        ["ask", "a"],
        ["tool", "bank/pay"],
        ["http", "POST", url("first")],
        ["first"],
        ["first", 20],
        ["http", "POST", url("next")],
        ["cancel", 3],
        ["first"],
        ["http", "POST", url("next")],
        ["cancel", 4],
        ["first"],
    ]);
    assert_eq!(
        results(&desk, &run(&desk, &steps).json()),
        ["200 web", "late", "tool", "model"]
    );
    assert!(
        web.requests()
            .iter()
            .all(|request| request.headers.contains_key("idempotency-key"))
    );
}

#[test]
fn a_write_overlaps_with_no_other_call_of_its_server() {
    let log = Arc::new(Mutex::new(Vec::new()));
    let seen = log.clone();
    let server = Mock::tools(&["look", "pay"], move |params| {
        let note = params["arguments"]["note"].as_str().unwrap();
        seen.lock().unwrap().push(note.to_owned());
        std::thread::sleep(std::time::Duration::from_millis(50));
        seen.lock().unwrap().push(note.to_owned());
        text(note)
    });
    let desk = juggler(&[
        &echo().section(""),
        &server.server("bank"),
        "reads = [\"look\"]",
    ]);
    // The agent fails while its last write is open.
    let steps = json!([
        ["tool", "bank/look", "1"],
        ["tool", "bank/pay", "2"],
        ["tool", "bank/pay", "3"],
        ["blocking-tool", "bank/look", "4"],
        ["tool", "bank/pay", "5"],
        ["reject"],
    ]);
    let ran = run(&desk, &steps).arg("--json").run().json();
    assert_eq!(log.lock().unwrap().concat(), "1122334455");
    let view = replays(&desk, ran["flow"].as_str().unwrap());
    assert!(!view.to_string().contains("\"unknown\""), "{view}");
}

#[test]
fn a_call_that_is_cancelled_or_left_open_does_not_hold_the_attempt() {
    let model = Mock::new(|request| Reply {
        hangs: prompt(request) == "never",
        ..Reply::events::<&str>(&[])
    });
    let desk = juggler(&[&model.section("")]);
    let steps = json!([
        ["ask", "never"],
        ["ask", "never"],
        ["first", 50],
        ["cancel", 0]
    ]);
    assert_eq!(results(&desk, &run(&desk, &steps).json()), ["late"]);
}

#[test]
pub(crate) fn grants_budgets_and_approvals_hold_for_started_calls() {
    let (model, server, web) = (
        echo(),
        Mock::obliging(&["pay", "wipe"]),
        Mock::new(|_| Reply::json(200, "")),
    );
    let grant = format!(
        "http = [\"GET http://{}/open\"]\nbudget = [\"1 call of default per flow\"]",
        web.address
    );
    let desk = juggler(&[&grant, &model.section(""), &server.server("bank")]);
    let manifest = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&manifest.replace("tools = [\"*\"]", "tools = [\"bank/pay ask\"]"));
    let url = |path: &str| format!("http://{}/{path}", web.address);
    let mut steps = json!([
        ["ask", "a"],
        ["ask", "b"],
        ["tool", "bank/wipe"],
        ["http", "GET", url("open/../closed")],
        ["http", "GET", url("open"), "Host", "another"],
        ["http", "GET", url("open"), "x-key", "secret:key"],
        ["tool", "bank/pay"],
        ["ask", "c"],
    ]);
    steps
        .as_array_mut()
        .unwrap()
        .extend((0..7).map(|place| json!(["finish", place])));
    run(&desk, &steps).exits(6);
    let open = Cmd::manes(&desk).args(["answer"]).json();
    assert!(server.calls().is_empty());
    let ran = Cmd::manes(&desk)
        .args([
            "answer",
            open[0]["question"]["leaf"].as_str().unwrap(),
            "yes",
        ])
        .json();
    let results = results(&desk, &ran);
    let kinds: Vec<&str> = results
        .iter()
        .map(|result| {
            result
                .split(['(', ':'])
                .find(|part| !["Error", ""].contains(part))
                .unwrap()
        })
        .collect();
    assert_eq!(
        kinds,
        ["a", "Budget", "Denied", "Denied", "Invalid", "Denied", "ok"],
        "{results:?}"
    );
    assert_eq!(
        (
            model.requests().len(),
            server.calls().len(),
            web.requests().len()
        ),
        (1, 1, 0)
    );
}

#[test]
fn a_retry_sends_again_only_the_requests_that_have_changed_nothing() {
    let web = Mock::new(|request| {
        Reply::json(
            if request.line.contains("busy") {
                429
            } else {
                200
            },
            "",
        )
    });
    let desk = juggler(&[
        &format!("http = [\"* http://{}/\"]", web.address),
        &echo().section(""),
    ]);
    let request = |method: &str, path: &str| {
        json!(["http", method, format!("http://{}/{path}", web.address)])
    };
    let steps = json!([
        request("POST", "pay"),
        request("GET", "state"),
        request("POST", "busy"),
        ["all"],
        ["retry-once"]
    ]);
    assert_eq!(results(&desk, &run(&desk, &steps).json()).len(), 3);
    let count = |path| {
        web.requests()
            .iter()
            .filter(|request| request.line.contains(path))
            .count()
    };
    assert_eq!(["pay", "state", "busy"].map(count), [1, 2, 2]);
}

#[test]
fn a_fork_takes_the_results_of_open_calls_and_can_change_one() {
    let (model, server) = (echo(), Mock::obliging(&["pay"]));
    let desk = juggler(&[&model.section(""), &server.server("bank")]);
    let long = "long ".repeat(300);
    let steps = json!([
        ["tool", "bank/pay"],
        ["ask", long],
        ["ask", "dropped"],
        ["cancel", 2],
        ["ask", "second"],
        ["finish", 3],
        ["finish", 1],
        ["finish", 0],
        ["ask", "$"],
        ["all"],
    ]);
    let ran = run(&desk, &steps).json();
    let flow = ran["flow"].as_str().unwrap();
    let view = replays(&desk, flow);
    let mut calls = view["activations"][0]["calls"].as_array().unwrap().iter();
    let second = calls
        .find(|call| call["args"].to_string().contains("\"second\""))
        .unwrap()["call"]
        .to_string();
    let turn = json!({ "text": "changed", "calls": [], "state": "" });
    let usage = json!({ "input": 0, "cached": 0, "output": 0, "cost": null });
    let answer = json!({ "ok": { "turn": turn, "stop": "done", "model": "", "usage": usage } });
    let forked = Cmd::manes(&desk)
        .args([
            "fork",
            flow,
            "--call",
            &second,
            "--answer",
            &answer.to_string(),
        ])
        .json();
    let results = results(&desk, &forked);
    assert!(
        results[0] == "changed" && results[2] == "ok" && results[3].starts_with("changed, long"),
        "{results:?}"
    );
    assert_eq!(server.calls().len(), 1);
}
