//! A component keeps its state across approvals, crashes, retries and forks, or the attempt fails.

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, component};
use crate::models::mock::{Mock, Reply, Request, clerk};
use crate::users::{listed, manes};
use crate::waiting::Counter;
use serde_json::{Value, json};
use std::fs;

const FOLDER: &str = "directories = [{ host = 'data', guest = '/out', access = 'read-write' }]";

/// Makes the calls of `steps` one by one, and then answers with all their results.
fn next_step(request: &Request, steps: &[(&str, Value)]) -> Reply {
    let messages = request.body["messages"].as_array().unwrap().iter();
    let results = messages.filter(|message| message["role"] == "tool");
    let results = Vec::from_iter(results.map(|result| result["content"].as_str().unwrap()));
    match steps.get(results.len()) {
        Some((tool, arguments)) => Reply::call(&format!("e__{tool}"), arguments),
        None => Reply::say(&format!("{:.20}", results.last().unwrap())),
    }
}

/// A role whose tools are the functions of `echo`.
fn with_tools(model: &Mock, role: &str, capability: &str) -> Desk {
    clerk(&[
        &format!("tools = ['e/*']\n{role}"),
        &model.section(""),
        &format!(
            "[capability.e]\ncomponent = {:?}\n{FOLDER}\n{capability}",
            component("echo")
        ),
    ])
}

fn approve(desk: &Desk) -> Cmd {
    manes(
        desk,
        &format!("answer {} yes", listed(desk, "answer", "id")[0]),
    )
}

fn scripted(agent: &str, capability: &str) -> Desk {
    Desk::new(&format!(
        "results = ['out']\n[agent.a]\ncomponent = {:?}\nsubscribe = ['a']\npublish = ['out']\n\
         capabilities = ['fixture:echo/echo']\n{agent}\n[capability.e]\ncomponent = {:?}\n{FOLDER}\n{capability}",
        component("script"),
        component("echo")
    ))
}

#[test]
fn tools_keep_their_state_over_approvals_also_after_large_calls_and_requests() {
    let server = Mock::new(|_| Reply::json(200, "{}"));
    let url = format!("POST http://{}/", server.address);
    let steps = [
        ("count", json!({})),
        ("store", json!({ "name": "a", "text": "x".repeat(20_000) })),
        ("fetch", json!({ "url": url })),
        ("count", json!({})),
        ("peek", json!({})),
        ("store", json!({ "name": "b", "text": "y" })),
        ("idle", json!({})),
        ("count", json!({})),
    ];
    let model = Mock::new(move |request| next_step(request, &steps));
    let asks = "restrict = ['e/peek ask', 'e/idle ask']";
    let desk = with_tools(&model, asks, &format!("http = ['{url}']"));
    manes(&desk, "run clerk go").exits(6);
    fs::remove_file(desk.data("a")).unwrap();
    approve(&desk).exits(6);
    assert_eq!(approve(&desk).ok().stdout.trim(), "3");
    assert_eq!(server.requests().len(), 1);
    assert!(!desk.data("a").exists() && desk.data("b").exists());
    let flow = listed(&desk, "flows", "flow").remove(0);
    manes(&desk, &format!("replay {flow} --capability e")).ok();
}

#[test]
fn tools_keep_their_state_over_a_crash() {
    let steps = [
        ("count", json!({})),
        ("store", json!({ "name": "a", "text": "x" })),
        ("count", json!({})),
    ];
    let released = Counter::default();
    let waiting = released.clone();
    let model = Mock::new(move |request| {
        waiting.reach((request.number == 2).into());
        next_step(request, &steps)
    });
    let desk = with_tools(&model, "", "");
    let up = desk.up();
    let flow = manes(&desk, "emit clerk go").json()["flow"].clone();
    until("the third request", || model.requests().get(2).map(drop));
    up.kill();
    released.add();
    let up = desk.up();
    until("the end", || {
        let view = manes(&desk, "flow").arg(flow.as_str().unwrap()).json();
        (view["status"] == "done").then_some(())
    });
    up.terminate();
    assert_eq!(
        model.requests().pop().unwrap().results(),
        ["1", "done", "2"]
    );
}

#[test]
fn retries_and_a_fork_give_a_capability_the_calls_whose_results_they_reuse() {
    let desk = scripted("", "");
    let script = json!([
        ["count"],
        ["store", "a", "1"],
        ["while-attempt", 1, ["retry", "once"]],
        ["count"],
        ["store", "b", "2"],
        ["while-attempt", 2, ["retry", "twice"]],
        ["count"],
        ["report", "out"]
    ]);
    let ran = manes(&desk, "run a").arg(script.to_string()).ok().json();
    assert_eq!(ran[6], 3, "{ran}");

    let script = json!([
        ["count"],
        ["store", "c", "3"],
        ["peek"],
        ["count"],
        ["report", "out"]
    ]);
    let flow = manes(&desk, "run a").arg(script.to_string()).json()["flow"].clone();
    let flow = flow.as_str().unwrap();
    let view = manes(&desk, "flow").arg(flow).json();
    let mut calls = view["activations"][0]["calls"].as_array().unwrap().iter();
    let peek = calls.find(|call| call["function"].as_str().unwrap().ends_with("#peek"));
    fs::remove_file(desk.data("c")).unwrap();
    let forked = manes(
        &desk,
        &format!("fork {flow} --call {}", peek.unwrap()["call"]),
    );
    assert_eq!(forked.ok().json()[3], 2);
    assert!(!desk.data("c").exists());
}

#[test]
fn without_its_records_a_capability_reads_again_but_never_writes_again() {
    let agent = "attempts = 1\nlimits = { recorded_mib = 1 }\nrestrict = ['fixture:echo/echo#peek ask', 'fixture:echo/echo#idle ask']";
    let script = |step: Value| {
        json!([
            ["count"],
            step,
            ["peek"],
            ["store", "b", "1"],
            ["idle"],
            ["count"],
            ["report", "out"]
        ])
        .to_string()
    };
    let desk = scripted(agent, "");
    fs::write(desk.data("large"), [0xff; 200_000]).unwrap();
    // What the capability has read is small by the time of the approval, so its second instance is recorded whole.
    manes(&desk, "run a")
        .arg(script(json!(["load", "/out/large"])))
        .exits(6);
    fs::write(desk.data("large"), [0xff]).unwrap();
    approve(&desk).exits(6);
    assert_eq!(approve(&desk).ok().json()[5], 2);

    let desk = scripted(agent, "");
    manes(&desk, "run a")
        .arg(script(json!(["store", "a", "x".repeat(100_000)])))
        .exits(6);
    fs::remove_file(desk.data("a")).unwrap();
    approve(&desk).refuses(3, &["its state cannot be restored", "recorded_mib"]);
    assert!(!desk.data("a").exists() && !desk.data("b").exists());
}
