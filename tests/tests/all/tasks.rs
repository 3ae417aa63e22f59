//! Tasks: an agent submits events, and gets their results.
//!
//! Goal: the outcomes depend only on the ledger, nothing is left behind, and an agent that waits blocks no other. Method: the
//! fixture `ask` starts tasks as its event says, in real hosts that are killed and restarted.

use crate::cli::cmd::{Cmd, growing_limits, until};
use crate::cli::desk::{Desk, component};
use manes_tests::seed::Seed;
use serde_json::{Value, json};

/// A manifest with agents for these topics. The first one may emit events for all others.
fn desk(topics: &[&str]) -> Desk {
    let component = component("ask");
    let all = topics.join("\", \"");
    let agent = |topic: &&str| {
        format!(
            "[agent.{topic}]\ncomponent = {component:?}\nsubscribe = [\"{topic}\"]\n\
             publish = [\"{topic}.done\", \"nothing\", \"{all}\"]\n"
        )
    };
    let agents: String = topics.iter().map(agent).collect();
    Desk::new(&format!("results = [\"ask.done\"]\n{agents}"))
}

/// Runs the agent `ask`, and returns its result.
#[track_caller]
fn ask(desk: &Desk, work: &Value) -> Value {
    let ran = Cmd::manes(desk)
        .args(["run", "ask", &work.to_string()])
        .json();
    assert_eq!(ran["status"], "done", "{ran}");
    assert_eq!(ran["results"].as_array().map(Vec::len), Some(1), "{ran}");
    serde_json::from_str(ran["results"][0]["data"].as_str().expect("data")).expect("JSON")
}

/// Replays all flows.
fn replay(desk: &Desk) {
    Cmd::reading(desk).args(["verify"]).ok();
    let flows = Cmd::reading(desk).args(["flows"]).json();
    for flow in flows.as_array().expect("flows") {
        let id = flow["flow"].as_str().expect("an id");
        let replayed = Cmd::reading(desk).args(["replay", id]).ok().stdout;
        assert!(replayed.starts_with("identical"), "{replayed}");
    }
}

#[test]
pub(crate) fn the_outcomes_are_in_the_order_of_the_tasks() -> anyhow::Result<()> {
    let desk = desk(&["ask", "one", "two"]);
    let work = json!({ "ask": [
        ["two", { "answer": "b" }],
        ["nothing", {}],
        ["one", { "answer": [1] }],
        ["two", { "fail": "no" }],
        // The answer of an inner task belongs to the agent that has started it.
        ["one", { "ask": [["two", { "answer": 5 }]] }],
    ] });
    let expected = json!([
        { "done": ["b"] },
        { "failed": "no agent subscribes to nothing" },
        { "done": [[1]] },
        { "failed": "two: no" },
        { "done": [[{ "done": [5] }]] },
    ]);
    assert_eq!(ask(&desk, &work), expected);
    replay(&desk);
    Ok(())
}

#[test]
fn results_that_are_too_large_end_the_attempt() {
    let desk = desk(&["ask", "one"]);
    let text = std::fs::read_to_string(desk.manifest()).expect("the manifest");
    let component = component("ask");
    // Each of these agents repeats the data of the task.
    let more = (0..6).map(|number| {
        format!(
            "[agent.more{number}]\ncomponent = {component:?}\nsubscribe = [\"one\"]\npublish = [\"one.done\"]\n"
        )
    });
    desk.write_manifest(&(text + &more.collect::<String>()));
    let large = "x".repeat(90_000);
    let tasks: Value = (0..10)
        .map(|_| json!(["one", { "answer": large }]))
        .collect();
    let file = desk.folder().join("work.json");
    std::fs::write(&file, json!({ "ask": tasks }).to_string()).expect("a file");
    let data = format!("@{}", file.display());
    let ran = Cmd::manes(&desk).args(["run", "ask", &data]).exits(3);
    let expected = "the outcome of one call (4096 KiB)";
    assert!(ran.stderr.contains(expected), "{}", ran.stderr);
}

#[test]
fn an_agent_with_one_attempt_at_a_time_can_ask_itself() {
    let desk = desk(&["ask"]);
    let deep = |inner: Value, _| json!({ "ask": [["ask", inner]] });
    let work = (0..16).fold(json!({ "answer": "deep" }), deep);
    let answer = ask(&desk, &work).to_string();
    assert!(answer.matches("done").count() == 16 && answer.contains("deep"));
    replay(&desk);
}

#[test]
fn the_time_at_which_tasks_end_does_not_change_the_result() {
    tasks_end_at_random_times(3);
}

#[test]
fn fifty_orders_in_which_tasks_end_give_one_result() {
    tasks_end_at_random_times(50);
}

fn tasks_end_at_random_times(rounds: usize) {
    let desk = desk(&["ask", "one"]);
    let mut seed = Seed::new(20);
    let tasks: Value = (0..100)
        .map(|number| json!(["one", { "answer": number }]))
        .collect();
    let host = desk.up();
    let mut results = Vec::new();
    for _ in 0..rounds {
        let delays: Value = (0..100).map(|_| json!(seed.below(30))).collect();
        results.push(ask(&desk, &json!({ "ask": tasks, "delays": delays })));
    }
    host.terminate();
    let expected: Value = (0..100).map(|number| json!({ "done": [number] })).collect();
    assert!(results.iter().all(|result| *result == expected));
}

#[test]
fn nothing_is_left_of_tasks_that_the_agent_does_not_need() {
    let desk = desk(&["ask", "one"]);
    let tasks =
        json!([["one", { "answer": 1 }], ["one", { "answer": 2 }], ["one", { "answer": 3 }]]);
    let hour = 3_600_000;
    let first = json!({ "ask": tasks, "delays": [hour, 0, hour], "need": 1 });
    assert_eq!(ask(&desk, &first), json!(["open", { "done": [2] }, "open"]));
    let late = |ms| json!({ "ask": tasks, "delays": [0, hour], "within_ms": ms });
    let outcomes = growing_limits(300)
        .map(|ms| ask(&desk, &late(ms)))
        .find(|outcomes| outcomes[0] != "open" && outcomes[2] != "open");
    assert_eq!(
        outcomes,
        Some(json!([{ "done": [1] }, "open", { "done": [3] }]))
    );
    let cancelled = json!({ "ask": tasks, "delays": [hour, 0, hour], "need": 1, "cancel": [0, 2] });
    let [_, after]: [Value; 2] = serde_json::from_value(ask(&desk, &cancelled)).expect("two lists");
    let why = "one: its task was cancelled before it began";
    assert_eq!(after, json!([{ "failed": why }, { "failed": why }]));
    replay(&desk);
}

#[test]
fn an_agent_that_waits_continues_after_the_host_was_killed() {
    let desk = desk(&["ask", "one", "two"]);
    let host = desk.up();
    Cmd::manes(&desk).args(["pause", "two"]).ok();
    let work = json!({ "ask": [["one", { "answer": 1 }], ["two", { "answer": 2 }]] });
    let send = ["emit", "ask", &work.to_string()];
    Cmd::manes(&desk).args(send).ok();
    let flow = || Cmd::reading(&desk).args(["flows"]).json()[0].clone();
    until("a task has ended", || {
        let events = Cmd::reading(&desk).args(["log", "--kind", "event"]);
        events.ok().stdout.contains("one.done").then_some(())
    });
    until("the agent waits", || {
        (Cmd::manes(&desk).arg("agents").json()["agents"][0]["parked"] == 1).then_some(())
    });
    host.kill();
    let host = desk.up();
    Cmd::manes(&desk).args(["resume", "two"]).ok();
    until("the flow has ended", || {
        (flow()["status"] == "done").then_some(())
    });
    host.terminate();
    replay(&desk);
}

/// An agent begins to wait at the moment at which its own task is cancelled.
#[test]
fn a_cancelled_agent_ends_once() {
    const FLOWS: usize = 60;
    let desk = desk(&["ask", "one"]);
    let host = desk.up();
    let one = json!(["one", { "answer": 1 }]);
    let asks = json!(["ask", { "ask": [one, one] }]);
    let work = json!({ "ask": [asks, one, asks, one], "need": 1 }).to_string();
    let started = (0..FLOWS).map(|_| Cmd::manes(&desk).args(["emit", "ask", &work]).start());
    let started: Vec<_> = started.collect();
    started.into_iter().for_each(|emit| drop(emit.end("")));
    until("all flows have ended", || {
        let flows = Cmd::reading(&desk).args(["flows", "--last", "100"]).json();
        let done = flows
            .as_array()?
            .iter()
            .filter(|flow| flow["status"] == "done");
        (done.count() == FLOWS).then_some(())
    });
    host.terminate();
    Cmd::reading(&desk).args(["verify"]).ok();
}
