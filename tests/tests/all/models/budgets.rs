//! Budgets hold across runs, crashes and concurrent calls. Each `manes run` is a new host on the same ledger.

use super::server::ModelServer;
use super::{SECRET, ask, ended, manifest, model};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, repository};

/// A desk whose model costs 10 dollars for a million tokens of an answer.
fn desk(server: &ModelServer, uses: &str, budget: &str, settings: &str) -> Desk {
    let sections = model(server, "default", uses, settings) + SECRET;
    Desk::new(&manifest(&format!("budget = [{budget:?}]"), &sections))
}

const PRICE: &str = "price = { input = 0, output = 10 }\nmax_tokens = 4000";

#[test]
fn the_real_cost_replaces_the_reserved_one() {
    let server = ModelServer::start();
    // One request may cost 4 cents, and costs much less.
    let desk = desk(&server, "openai/hello", "$0.05 per day", PRICE);
    for _ in 0..3 {
        ask(&desk, "x").ok();
    }
    let refused = desk_refused(&server, "openai/hello", "$0.03 per day", PRICE);
    assert!(refused.contains("this needs $0.04"), "{refused}");
}

/// The error of a flow that a budget refuses.
fn desk_refused(server: &ModelServer, uses: &str, budget: &str, settings: &str) -> String {
    ask(&desk(server, uses, budget, settings), "x")
        .exits(3)
        .stderr
}

#[test]
fn calls_and_events_count_over_all_hosts_of_a_ledger() {
    let server = ModelServer::start();
    let desk = desk(&server, "openai/hello", "2 calls of default per day", "");
    ask(&desk, "x").ok();
    ask(&desk, "x").ok();
    let flow = ask(&desk, "x").exits(3).stderr;
    assert!(flow.contains("\"2 calls of default per day\""), "{flow}");
    assert_eq!(server.requests("hello").len(), 2);
    let flows = Cmd::reading(&desk).arg("flows").json();
    for flow in flows.as_array().expect("flows") {
        let flow = flow["flow"].as_str().expect("an id");
        Cmd::reading(&desk).args(["replay", flow]).ok();
    }

    let text = std::fs::read_to_string(desk.manifest()).expect("the manifest");
    desk.write_manifest(&text.replace("2 calls of default", "2 events"));
    let flow = ask(&desk, "x").exits(3).stderr;
    assert!(
        flow.contains("2 events used, and this needs 1 event"),
        "{flow}"
    );
}

#[test]
fn attempts_at_the_same_time_share_a_budget() {
    const EVENTS: usize = 20;
    let server = ModelServer::start();
    let desk = desk(&server, "openai/hello", "5 calls of default per day", "");
    let text = std::fs::read_to_string(desk.manifest()).expect("the manifest");
    let text = text.replace("attempts = 1", "attempts = 1\nconcurrency = 20");
    desk.write_manifest(&text.replace("\"KEY\"", "\"PATH\""));
    // The events wait in the ledger, so that the host begins all of them together.
    let emitted: Vec<_> = (0..EVENTS)
        .map(|_| Cmd::manes(&desk).args(["emit", "desk.asked", "x"]).json())
        .collect();
    let _up = desk.up();
    let ends = emitted.iter().map(|emitted| ended(&desk, emitted));
    let done = ends.filter(|view| view["status"] == "done").count();
    assert_eq!((done, server.requests("hello").len()), (5, 5));
    let agents = Cmd::reading(&desk).arg("agents").json();
    let budget = &agents["agents"][0]["budgets"][0];
    assert_eq!(budget["used"], "5", "{agents}");
}

#[test]
fn a_call_that_a_crash_interrupts_keeps_its_reservation() {
    let server = ModelServer::start();
    // Each request reserves 4 cents.
    let desk = desk(&server, "openai/silent", "$0.05 per flow", PRICE);
    let text = std::fs::read_to_string(desk.manifest()).expect("the manifest");
    desk.write_manifest(&text.replace("\"KEY\"", "\"PATH\""));
    let up = desk.up();
    let emitted = Cmd::manes(&desk)
        .env("KEY", super::CANARY)
        .args(["emit", "desk.asked", "x"])
        .json();
    until("the request", || {
        (!server.requests("silent").is_empty()).then_some(())
    });
    drop(up);
    let _up = desk.up();
    let view = ended(&desk, &emitted);
    assert_eq!(view["status"], "failed", "{view}");
    assert_eq!(server.requests("silent").len(), 1);
}

#[test]
fn an_agent_that_repeats_a_call_is_stopped() {
    let server = repository().join("tests/mcp/server.py");
    let sections = format!(
        "[model.default]\nuses = \"script:model.toml\"\n[mcp.notes]\ncommand = [\"python3\", {server:?}]\n"
    );
    let desk = Desk::new(&manifest("tools = [\"notes/*\"]", &sections));
    let call = "calls = [{ name = \"notes/read_note\", arguments = { name = \"a\" } }]";
    let script = format!("[[reply]]\n{call}\n[[reply]]\nafter = \"notes/*\"\n{call}\n");
    std::fs::write(desk.folder().join("model.toml"), script).expect("a script");
    let ran = ask(&desk, "x").exits(3).stderr;
    assert!(ran.contains("with equal results (5)"), "{ran}");
    assert!(ran.contains("limits = { repeats_max = "), "{ran}");
    let flow = Cmd::reading(&desk).arg("flows").json()[0]["flow"].clone();
    let flow = flow.as_str().expect("an id");
    let view = Cmd::reading(&desk).args(["flow", flow]).json();
    let calls = view["activations"][0]["calls"].as_array().expect("calls");
    let tools = calls
        .iter()
        .filter(|call| call["function"] == "manes:tools/tools@0.1#call");
    let made = tools.clone().filter(|call| call["notes"].is_null()).count();
    assert_eq!((made, tools.count()), (5, 11));
    Cmd::reading(&desk).args(["replay", flow]).ok();
}
