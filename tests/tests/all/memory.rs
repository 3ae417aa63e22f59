//! The memory of agents.
//!
//! Goal: changes count exactly if their attempt is successful, and other agents need a grant to use them. Method: the
//! fixture `remember` reads and changes the memory as its event says, in real hosts that are killed and restarted.

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, component};
use crate::models::mock::Mock;
use serde_json::{Value, json};
use std::sync::{Arc, Barrier};

const ALL: &str = r#"["agent/*", "flow/*", "shared/*"]"#;

/// A manifest with agents that have the same component and different grants.
fn desk(agents: &[(&str, &str)]) -> Desk {
    let component = component("remember");
    let agent = |(name, memory): &(&str, &str)| {
        format!(
            "[agent.{name}]\ncomponent = {component:?}\nsubscribe = [\"{name}.do\"]\n\
             publish = [\"memory.used\"]\nmemory = {memory}\n"
        )
    };
    let agents: String = agents.iter().map(agent).collect();
    Desk::new(&format!("results = [\"memory.used\"]\n{agents}"))
}

/// Lets an agent make these steps, and returns their results.
#[track_caller]
fn steps(desk: &Desk, agent: &str, steps: &Value) -> Value {
    let run = Cmd::manes(desk).args(["run", &format!("{agent}.do"), &steps.to_string()]);
    let ran = run.json();
    assert_eq!(ran["status"], "done", "{ran}");
    serde_json::from_str(ran["results"][0]["data"].as_str().expect("data")).expect("JSON")
}

#[test]
pub(crate) fn the_fixture_reads_its_steps() -> anyhow::Result<()> {
    let desk = desk(&[("a", ALL)]);
    assert_eq!(
        steps(&desk, "a", &json!([["get", "agent/x"]])),
        json!([null])
    );
    Ok(())
}

#[test]
fn changes_outlive_the_host_and_an_attempt_that_fails_changes_nothing() {
    let desk = desk(&[("a", ALL)]);
    let first = json!([
        ["put", "agent/x", "one"],
        ["get", "agent/x"],
        ["put", "agent/x", "two", 1],
        ["append", "agent/log/", "first"],
        ["scan", "agent/"],
        ["remove", "agent/none"],
    ]);
    let first = steps(&desk, "a", &first);
    assert_eq!(first[1], json!(["agent/x", "\"one\"", 1]));
    assert_eq!(first[4][1], json!(["agent/x", "\"two\"", 1]));
    let failed = json!([["put", "agent/x", "three"], ["fail"]]).to_string();
    Cmd::manes(&desk).args(["run", "a.do", &failed]).exits(3);
    let second = json!([
        ["get", "agent/x"],
        ["put", "agent/x", "no", 7],
        ["search", "agent/", "FIRST other"],
        ["remove", "agent/x"],
        ["get", "agent/x"],
        ["put", "agent/x", "again", 0],
        ["get", "agent/x"],
    ]);
    let second = steps(&desk, "a", &second);
    assert_eq!(second[0], json!(["agent/x", "\"two\"", 1]));
    assert_eq!(second[1], json!({ "conflict": 1 }));
    assert_eq!(second[2][0][1], "\"first\"");
    assert_eq!((&second[4], &second[6][2]), (&Value::Null, &json!(2)));
    let flows = Cmd::reading(&desk).args(["flows"]).json();
    for flow in flows.as_array().expect("flows") {
        let id = flow["flow"].as_str().expect("an id");
        let replayed = Cmd::reading(&desk).args(["replay", id]).ok().stdout;
        assert!(
            replayed.starts_with("identical: 1 activation"),
            "{replayed}"
        );
    }
    Cmd::reading(&desk).args(["verify"]).ok();
    // The file with the entries is not needed.
    let derived = std::fs::read_dir(desk.home().join("derived")).expect("a folder");
    for folder in derived {
        let file = folder.expect("an entry").path().join("memory.sqlite");
        std::fs::write(file, "damaged").expect("the file is damaged");
    }
    let third = steps(&desk, "a", &json!([["get", "agent/x"]]));
    assert_eq!(third[0], json!(["agent/x", "\"again\"", 2]));
}

#[test]
fn agents_use_only_granted_keys() {
    let desk = desk(&[
        ("a", ALL),
        ("b", r#"["agent/*", "agents/a/open/* if access = read"]"#),
        ("c", r#"["agent/* if value? from event"]"#),
    ]);
    steps(
        &desk,
        "a",
        &json!([
            ["put", "agent/open/x", 1],
            ["put", "agent/x", 2],
            ["put", "shared/x", 3]
        ]),
    );
    let seen = json!([
        ["get", "agent/x"],
        ["get", "agents/a/open/x"],
        ["scan", "agents/a/open/"]
    ]);
    let seen = steps(&desk, "b", &seen);
    assert_eq!(seen[0], Value::Null);
    assert_eq!(seen[1], json!(["agents/a/open/x", "1", 1]));
    assert_eq!(seen[2][0], seen[1]);
    let denied = [
        (json!([["get", "shared/x"]]), r#"memory = ["shared/x"]"#),
        (json!([["get", "agents/a/x"]]), r#"memory = ["agents/a/x"]"#),
        (json!([["scan", "agents/"]]), r#"memory = ["agents/*"]"#),
        (
            json!([["put", "agents/a/open/x", 4]]),
            "access is \"write\"",
        ),
    ];
    for (steps, why) in denied {
        let run = Cmd::manes(&desk).args(["run", "b.do", &steps.to_string()]);
        let ran = run.exits(3);
        assert!(ran.stderr.contains(why), "{why} is not in {}", ran.stderr);
    }
    // The memory of a flow ends with it.
    steps(
        &desk,
        "a",
        &json!([["put", "flow/x", 5], ["get", "flow/x"]]),
    );
    assert_eq!(
        steps(&desk, "a", &json!([["get", "flow/x"]])),
        json!([null])
    );
    desk.write_manifest(&desk_text(&desk).replace("agent/*", "notes/*"));
    Cmd::manes(&desk)
        .args(["run", "a.do", "[]"])
        .refuses(2, &["\"notes/*\" matches no key", "error at line 6"]);
}

fn desk_text(desk: &Desk) -> String {
    std::fs::read_to_string(desk.manifest()).expect("the manifest")
}

/// Many attempts change the same entry at the same time, while the host is killed again and again.
#[test]
fn no_change_is_lost_or_doubled() {
    const EVENTS: u64 = 60;
    let desk = desk(&[("a", ALL)]);
    let count = json!([["count", "shared/n"], ["append", "agent/log/", "x"]]).to_string();
    let mut up = desk.up();
    for number in 0..EVENTS {
        let id = format!("event-{number}");
        Cmd::manes(&desk)
            .args(["emit", "a.do", &count, "--id", &id])
            .ok();
        if number % 20 == 10 {
            up.kill();
            up = desk.up();
        }
    }
    all_flows_succeed(&desk);
    drop(up);
    let found = steps(
        &desk,
        "a",
        &json!([["get", "shared/n"], ["scan", "agent/log/"]]),
    );
    assert_eq!(found[0], json!(["shared/n", EVENTS.to_string(), EVENTS]));
    assert_eq!(found[1].as_array().expect("entries").len() as u64, EVENTS);
    Cmd::reading(&desk).args(["verify"]).ok();
}

#[test]
fn a_backlog_for_one_entry_leaves_no_dead_letter() {
    const EVENTS: u64 = 40;
    let desk = desk(&[("a", ALL)]);
    desk.write_manifest(&format!("{}concurrency = 16\n", desk_text(&desk)));
    let up = desk.up();
    Cmd::manes(&desk).args(["pause", "a"]).ok();
    let count = json!([["count", "shared/n"]]).to_string();
    for _ in 0..EVENTS {
        Cmd::manes(&desk).args(["emit", "a.do", &count]).ok();
    }
    Cmd::manes(&desk).args(["resume", "a"]).ok();
    all_flows_succeed(&desk);
    drop(up);
    let found = steps(&desk, "a", &json!([["get", "shared/n"]]));
    assert_eq!(found[0][1], EVENTS.to_string());
}

fn all_flows_succeed(desk: &Desk) {
    until("all flows have ended", || {
        let flows = Cmd::reading(desk).args(["flows"]).json();
        let mut flows = flows.as_array()?.iter();
        flows.all(|flow| flow["status"] != "open").then_some(())
    });
    assert_eq!(Cmd::reading(desk).args(["dead"]).json(), json!([]));
}

#[test]
fn only_a_retry_right_after_a_conflict_is_free() {
    let desk = desk(&[("a", ALL)]);
    desk.write_manifest(&format!(
        "retry_for = 'off'\n{}attempts = 2\n",
        desk_text(&desk)
    ));
    steps(&desk, "a", &json!([["put", "shared/x", 1]]));
    let (get, put) = (json!(["get", "shared/x"]), json!(["put", "shared/x", 2, 0]));
    let cases = [
        (json!([get, put, ["retry"]]), 52),
        (json!([get, put, get, ["retry"]]), 2),
        // Without a read, each attempt expects the same version.
        (json!([put, ["retry"]]), 2),
    ];
    for (steps, attempts) in cases {
        let run = Cmd::manes(&desk).args(["run", "a.do", &steps.to_string()]);
        run.exits(3);
        let flows = Cmd::reading(&desk).args(["flows", "--last", "1"]).json();
        let id = flows[0]["flow"].as_str().expect("a flow");
        let flow = Cmd::reading(&desk).args(["flow", id]).json();
        let made = flow["activations"].as_array().expect("attempts").len();
        assert_eq!(made, attempts, "{steps}");
    }
}

#[test]
fn a_fork_repeats_no_change_that_its_original_has_made() {
    let desk = desk(&[("a", ALL)]);
    let first = json!([
        ["put", "agent/x", 1, 0],
        ["get", "agent/y"],
        ["put", "agent/z", 1]
    ]);
    steps(&desk, "a", &first);
    steps(&desk, "a", &json!([["put", "agent/x", 2]]));
    let flows = Cmd::reading(&desk).args(["flows"]).json();
    let flow = flows[0]["flow"].as_str().expect("a flow");
    let fork = Cmd::manes(&desk).args(["fork", flow, "--call", "2"]).json();
    assert_eq!(fork["status"], "done", "{fork}");
    let found = steps(&desk, "a", &json!([["get", "agent/x"], ["get", "agent/z"]]));
    assert_eq!(found[0], json!(["agent/x", "2", 2]));
    assert_eq!(found[1], json!(["agent/z", "1", 2]));
}

#[test]
fn a_fork_can_write_although_its_copied_calls_expect_old_versions() {
    let desk = desk(&[("a", ALL)]);
    let manifest = desk_text(&desk).replace("memory = ", "tools = [\"bank/*\"]\nmemory = ");
    let bank = component("bank");
    std::fs::create_dir(desk.folder().join("bank")).expect("a folder");
    desk.write_manifest(&format!(
        "{manifest}[capability.bank]\ncomponent = {bank:?}\n\
         directories = [{{ host = \"bank\", guest = \"/bank\", access = \"read-write\" }}]\n"
    ));
    let payment = json!({ "iban": "NO9386011117947", "amount": 5 });
    let first = json!([
        ["put", "agent/x", 1, 0],
        ["get", "agent/y"],
        ["call", "bank/pay", payment]
    ]);
    steps(&desk, "a", &first);
    steps(&desk, "a", &json!([["put", "agent/x", 2]]));
    let flows = Cmd::reading(&desk).args(["flows"]).json();
    let flow = flows[0]["flow"].as_str().expect("a flow");
    let fork = Cmd::manes(&desk)
        .args(["fork", flow, "--call", "2", "--yes"])
        .json();
    assert_eq!(fork["status"], "done", "{fork}");
    let payments = std::fs::read_to_string(desk.folder().join("bank/payments.csv"));
    assert_eq!(payments.expect("payments").lines().count(), 2);
}

#[test]
fn operators_read_and_change_the_memory_and_erase_old_content() {
    let desk = desk(&[("a", ALL)]);
    let canary = "kiwi-7431";
    steps(
        &desk,
        "a",
        &json!([["put", "agent/tea", "green"], ["put", "flow/x", canary]]),
    );
    steps(&desk, "a", &json!([["put", "agent/old", canary]]));
    steps(&desk, "a", &json!([["put", "agent/old", "new"]]));
    let list = Cmd::reading(&desk).args(["memory"]).ok().stdout;
    assert!(list.contains("agents/a/tea  \"green\""), "{list}");
    let change = |args: &[&str]| Cmd::manes(&desk).arg("memory").args(args);
    change(&["set", "agents/a/tea", "\"black\""]).ok();
    change(&["set", "agent/tea", "1"]).refuses(2, &["write agents/NAME/tea"]);
    change(&["remove", "shared/none"]).refuses(2, &["no entry has the key"]);
    assert_eq!(
        steps(&desk, "a", &json!([["get", "agent/tea"]]))[0][1],
        "\"black\""
    );
    Cmd::manes(&desk)
        .args(["compact", "--older-than", "0s"])
        .ok();
    Cmd::reading(&desk).args(["verify"]).ok();
    let found = steps(
        &desk,
        "a",
        &json!([["get", "agent/tea"], ["get", "agent/old"]]),
    );
    assert_eq!(
        (&found[0][1], &found[1][1]),
        (&json!("\"black\""), &json!("\"new\""))
    );
    let search = Cmd::reading(&desk)
        .args(["memory", "search", "new"])
        .ok()
        .stdout;
    assert!(search.contains("agents/a/old"), "{search}");
    // Erased values are in no file.
    let files = Cmd::program("grep")
        .args(["-rla", canary])
        .arg(desk.folder())
        .exits(1);
    assert_eq!(files.stdout, "");
}

#[test]
fn versions_are_compared_before_a_payment_that_has_waited() {
    let (agent, bank) = (component("remember"), component("bank"));
    let desk = Desk::new(&format!(
        "results = [\"memory.used\"]\n[agent.a]\ncomponent = {agent:?}\nsubscribe = [\"a.do\"]\n\
         publish = [\"memory.used\"]\nmemory = {ALL}\ntools = [\"bank/pay ask\"]\n\
         [capability.bank]\ncomponent = {bank:?}\n\
         directories = [{{ host = \"bank\", guest = \"/bank\", access = \"read-write\" }}]\n"
    ));
    std::fs::create_dir(desk.folder().join("bank")).expect("a folder");
    let up = desk.up();
    let pay = json!([
        ["put", "shared/x", "one", 0],
        ["call", "bank/pay", { "iban": "NO1", "amount": 5 }]
    ]);
    Cmd::manes(&desk)
        .args(["emit", "a.do", &pay.to_string()])
        .ok();
    let question = until("the agent waits", || {
        let open = Cmd::manes(&desk).arg("answer").json();
        Some(open[0]["question"]["leaf"].as_str()?.to_owned())
    });
    Cmd::manes(&desk)
        .args(["memory", "set", "shared/x", "two"])
        .ok();
    Cmd::manes(&desk).args(["answer", &question, "yes"]).ok();
    let flow = until("the flow has ended", || {
        let flow = Cmd::reading(&desk).args(["flows"]).json()[0].clone();
        (flow["status"] == "done").then(|| flow["flow"].as_str().map(str::to_owned))?
    });
    up.terminate();
    let flow = Cmd::reading(&desk).args(["flow", &flow, "--calls"]).json();
    let paid = |attempt: usize| {
        let calls = flow["activations"][attempt]["calls"]
            .as_array()
            .expect("calls");
        let paid = calls
            .iter()
            .filter(|call| call["args"][0] == "bank/pay" && call["status"] == "returned");
        paid.count()
    };
    assert_eq!([paid(0), paid(1)], [0, 1], "{flow:#}");
    let payments = desk.folder().join("bank/payments.csv");
    let payments = std::fs::read_to_string(payments).expect("payments");
    assert_eq!(payments.lines().count(), 1);
}

#[test]
fn a_conflict_does_not_use_up_an_attempt() {
    let (agent, tools) = (component("remember"), component("fragile"));
    // The host finds the conflict before the write `work`, and after the read `rate` when the attempt ends.
    for tool in ["x/work", "x/rate"] {
        // The question holds the first attempt while the entry changes.
        let desk = Desk::new(&format!(
            "retry_for = 'off'\n[agent.a]\ncomponent = {agent:?}\nsubscribe = [\"a.do\"]\npublish = [\"memory.used\"]\n\
             attempts = 2\nmemory = {ALL}\ntools = [\"{tool} ask\"]\n[capability.x]\ncomponent = {tools:?}\n"
        ));
        let _up = desk.up();
        let steps = json!([
            ["retry-if", "shared/x"],
            ["put", "shared/x", "one", 0],
            ["call", tool, {}]
        ]);
        Cmd::manes(&desk)
            .args(["emit", "a.do", &steps.to_string()])
            .ok();
        let question = until("the agent waits", || {
            let open = Cmd::manes(&desk).arg("answer").json();
            Some(open[0]["question"]["leaf"].as_str()?.to_owned())
        });
        Cmd::manes(&desk)
            .args(["memory", "set", "shared/x", "two"])
            .ok();
        Cmd::manes(&desk)
            .args(["answer", &question, "yes"])
            .exits(3);
        let flows = Cmd::reading(&desk).args(["flows"]).json();
        let id = flows[0]["flow"].as_str().expect("a flow");
        let flow = Cmd::reading(&desk).args(["flow", id]).json();
        let attempts = flow["activations"].as_array().expect("attempts");
        let ends = Vec::from_iter(attempts.iter().map(|attempt| &attempt["status"]));
        assert_eq!(ends, ["interrupted", "retry", "retry"], "{flow:#}");
        Cmd::reading(&desk).args(["replay", id]).ok();
    }
}

#[test]
fn a_conflict_before_a_write_ends_a_single_attempt() {
    let meeting = Arc::new(Barrier::new(2));
    let of_server = meeting.clone();
    // The entry changes between the two meetings.
    let shop = Mock::tools(&["look", "pay"], move |_| {
        of_server.wait();
        of_server.wait();
        json!({ "content": [] }).to_string()
    });
    let desk = desk(&[("a", ALL)]);
    desk.write_manifest(&format!(
        "{}attempts = 1\ntools = [\"shop/*\"]\n{}reads = [\"look\"]\n",
        desk_text(&desk),
        shop.server("shop")
    ));
    let _up = desk.up();
    let steps = json!([
        ["put", "shared/x", "one", 0],
        ["call", "shop/look", {}],
        ["call", "shop/pay", {}]
    ]);
    Cmd::manes(&desk)
        .args(["emit", "a.do", &steps.to_string()])
        .ok();
    meeting.wait();
    Cmd::manes(&desk)
        .args(["memory", "set", "shared/x", "two"])
        .ok();
    meeting.wait();
    let dead = until("a dead letter", || {
        assert_eq!(shop.calls(), ["look {}"]);
        let dead = Cmd::reading(&desk).args(["dead"]).json();
        dead.get(0).cloned()
    });
    assert_eq!(dead["attempts"], 1, "{dead}");
}

#[test]
fn a_search_finds_stems_anywhere_in_a_value() {
    let desk = desk(&[("a", ALL)]);
    let large = format!("{}\nRefunds 可以退款", "early ".repeat(10_000));
    steps(&desk, "a", &json!([["put", "agent/x", large]]));
    for words in ["refund", "退款"] {
        let found = steps(&desk, "a", &json!([["search", "agent/", words]]));
        assert!(found[0][0][1].to_string().contains("Refunds"), "{found}");
        let listed = Cmd::reading(&desk).args(["memory", "search", words]).json();
        assert_eq!(listed[0]["excerpt"], found[0][0][1]);
    }
}
