//! The tools that a program defines itself: with rules in its sandbox, and in a confined process outside.

mod database;

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::Desk;
use crate::front_door::start;
use crate::languages::tools;
use crate::users::{listed, manes};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::net::TcpListener;

const AGENT: &str = r#"[agent.shop]
source = "shop.js"
function = "main"
subscribe = ["shop"]
tools = ["own/refund if amount <= 50 once per amount", "own/refund if amount < 500 ask", "own/book", "own/h*", "own/p*", "own/reach"]
outside.names = ["outside.js"]
outside.reads = ["h*", "p*", "reach"]
"#;

/// A built project whose section continues with `more`. `None` if this machine cannot run it.
pub(crate) fn shop(more: &str) -> Option<Desk> {
    manes_tests::skipped::uses_linux().then_some(())?;
    let desk = Desk::new(&format!("{AGENT}{more}"));
    tools::install(&desk).then_some(())?;
    fs::create_dir(desk.folder().join("granted")).unwrap();
    for (name, text) in [
        ("shop.js", include_str!("shop.js")),
        ("outside.js", include_str!("outside.js")),
        ("granted/a", "public"),
        ("private", "canary"),
    ] {
        fs::write(desk.folder().join(name), text).unwrap();
    }
    if answer(&desk, "pid", 0).contains("this kernel cannot enforce") {
        manes_tests::skip("use Linux 6.2 or later with Landlock");
        return None;
    }
    Some(desk)
}

fn send(desk: &Desk, command: &str, name: &str, argument: impl Into<Value>) -> Cmd {
    manes(desk, command).args([
        "shop",
        &json!({ "name": name, "argument": argument.into() }).to_string(),
    ])
}

#[track_caller]
fn answer(desk: &Desk, name: &str, argument: impl Into<Value>) -> String {
    send(desk, "run", name, argument)
        .ok()
        .stdout
        .trim()
        .to_owned()
}

#[track_caller]
fn replays(desk: &Desk) {
    for flow in listed(desk, "flows", "flow") {
        manes(desk, "replay").arg(flow).ok();
    }
}

#[test]
fn a_function_in_the_sandbox_gets_rules_and_appears_in_streams() {
    let Some(desk) = shop("") else { return };
    let (up, app) = start(&desk);
    let run = json!({ "topic": "shop", "data": { "name": "refund", "argument": 20 } });
    let shown = app
        .post("/v1/runs", &run)
        .filter(|event| event["type"] == "tool");
    let shown: Value = shown
        .map(|event| json!([event["name"], event["status"], event["result"]]))
        .collect();
    assert_eq!(
        shown,
        json!([
            ["own/refund", "running", null],
            ["own/refund", "done", "refunded 20"]
        ])
    );
    assert!(answer(&desk, "refund", 20).contains("once per amount"));
    assert!(answer(&desk, "refund", 900).starts_with("caught"));
    let notes = |amount| send(&desk, "run", "refund", amount).ok().stderr;
    let failed = notes(13);
    assert!(
        failed.contains("the tool own/refund failed") && failed.contains("the till is closed"),
        "{failed}"
    );
    assert!(!notes(14).contains("failed"));
    send(&desk, "emit", "refund", 200).ok();
    let question = until("the question", || listed(&desk, "answer", "id").pop());
    let approved = manes(&desk, r#"answer --change {"amount":150}"#)
        .args([&question, "yes"])
        .ok();
    assert!(approved.stdout.contains("refunded 150"));
    replays(&desk);
    let suggested = manes(&desk, "grants suggest").ok().stdout;
    assert!(
        suggested.contains("own/book") && suggested.contains("outside.js"),
        "{suggested}"
    );

    desk.write_manifest(&AGENT.replace("own/book", "own/main"));
    assert!(
        manes(&desk, "apply")
            .run()
            .stderr
            .contains("built for other `own/` rules")
    );
    desk.write_manifest(&AGENT.replace("amount <=", "amuont? <="));
    assert!(
        manes(&desk, "apply")
            .run()
            .stderr
            .contains("no argument amuont")
    );
    desk.write_manifest(&AGENT.replace("own/refund", "own/refnd"));
    assert!(
        manes(&desk, "deploy")
            .run()
            .stderr
            .contains("defines no tool refnd")
    );
    desk.write_manifest(AGENT);
    fs::write(
        desk.folder().join("outside.js"),
        concat!(include_str!("outside.js"), "readFileSync('private');"),
    )
    .unwrap();
    manes(&desk, "deploy").refuses(1, &["fails at its import", "EACCES"]);
    up.terminate();
}

#[test]
fn a_function_in_the_sandbox_is_an_action_while_a_rule_names_it() {
    let Some(desk) = shop("") else { return };
    let source = desk.folder().join("shop.js");
    let program = fs::read_to_string(&source).unwrap();
    answer(&desk, "refund", 20);
    let flow = listed(&desk, "flows", "flow").pop().unwrap();
    manes(&desk, "test --lasting --from").arg(flow).ok();
    let verdict = |code| {
        let report = manes(&desk, "eval --last 1 --json").exits(code).json();
        let actions = report["turns"][0]["actions"].as_array().unwrap().iter();
        Value::from_iter(actions.map(|action| json!([action["target"], action["change"]])))
    };
    let score = || manes(&desk, "eval").json()["before"]["score"].clone();
    assert_eq!(verdict(0), json!([["own/refund", "same"]]));
    assert_eq!(score(), 1.0);

    // The answer stays the same.
    let skipping = program.replace(
        "  try {",
        "  if (name === 'refund') return 'refunded 20';\n  try {",
    );
    fs::write(&source, skipping).unwrap();
    assert_eq!(verdict(4), json!([["own/refund", "missing"]]));
    assert_eq!(score(), 0.0);

    // With other words, the tool still runs on them.
    let noting = program
        .replace("refund(amount)", "refund(amount, note)")
        .replace("[name](argument)", "[name](argument, 'so sorry')")
        .replace("${amount}`", "${amount}${note === NOTE ? '' : note}`");
    let write = |note: &str| {
        let text = noting
            .replace("NOTE", "'so sorry'")
            .replace("so sorry", note);
        fs::write(&source, text).unwrap();
    };
    write("so sorry");
    fs::remove_dir_all(desk.folder().join("cases")).unwrap();
    answer(&desk, "refund", 30);
    let flow = listed(&desk, "flows", "flow").pop().unwrap();
    manes(&desk, "test --lasting --from").arg(flow).ok();
    write("our apologies");
    assert_eq!(verdict(0), json!([["own/refund", "same"]]));
    assert_eq!(score(), 1.0);

    let rules =
        r#""own/refund if amount <= 50 once per amount", "own/refund if amount < 500 ask", "#;
    desk.write_manifest(&AGENT.replace(rules, ""));
    assert_eq!(verdict(0), json!([]));
}

#[test]
fn outside_code_gets_only_its_grants_and_harms_only_its_call() {
    let servers = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let [granted, other] = servers
        .each_ref()
        .map(|server| server.local_addr().unwrap());
    let keys = format!(
        "outside.connect = [\"{granted}\"]\noutside.directories = [{{ host = \"granted\", access = \"read\" }}]\noutside.timeout_s = 8\noutside.concurrency = 2"
    );
    let Some(desk) = shop(&keys) else { return };
    let _up = desk.up();
    // The process runs the code of the build.
    fs::remove_file(desk.folder().join("outside.js")).unwrap();
    for (name, argument, expected) in [
        ("peek", json!("granted/a"), "public"),
        ("peek", json!("private"), "EACCES"),
        ("reach", json!(granted.port()), "connected"),
        ("reach", json!(other.port()), "EPERM"),
        ("hoard", json!(0), "caught"),
        ("hang", json!(0), "took too long"),
    ] {
        let answer = answer(&desk, name, argument);
        assert!(answer.contains(expected), "{name}: {answer}");
    }
    let running: Vec<_> = (0..8)
        .map(|_| send(&desk, "run --user ada", "pid", 0).start())
        .collect();
    let processes: BTreeSet<u32> = running
        .into_iter()
        .map(|run| run.end("run").stdout.trim().parse().unwrap())
        .collect();
    assert!(processes.len() <= 2, "{processes:?}");
}

#[test]
fn a_process_of_outside_code_serves_one_user() {
    let Some(desk) = shop("outside.concurrency = 2") else {
        return;
    };
    let _up = desk.up();
    let process = |options: &str| send(&desk, &format!("run {options}"), "pid", 0).ok().stdout;
    let first = process("--user ada --thread one");
    let second = process("--user bob --thread one");
    assert_eq!(process("--user ada --thread two"), first);
    let others = [
        "--thread one",
        "--thread two",
        "--timeout 60",
        "--timeout 60",
    ]
    .map(process);
    let all = BTreeSet::from_iter(others.into_iter().chain([first, second]));
    assert_eq!(all.len(), 6, "{all:?}");
}

#[test]
fn a_restriction_holds_for_a_function_and_grants_nothing() {
    let Some(desk) = shop(r#"restrict = ["own/refund only if amount > 0", "own/book ask"]"#) else {
        return;
    };
    assert!(answer(&desk, "refund", -5).contains("amount > 0"));
    assert!(answer(&desk, "refund", 5).contains("refunded 5"));
    send(&desk, "run", "book", 1).exits(6);
    let (section, _) = AGENT.split_once("tools =").unwrap();
    desk.write_manifest(&format!(
        "{section}outside.names = ['outside.js']\nrestrict = ['own/refund ask']"
    ));
    send(&desk, "run", "refund", 6).refuses(2, &["a restriction grants nothing"]);
}

#[test]
fn a_program_that_would_judge_by_itself_has_to_be_built_again() {
    let desk = Desk::new(
        "[agent.shop]\nsource = 'shop.js'\nfunction = 'main'\nsubscribe = ['shop']\ntools = ['own/refund']\n",
    );
    if !tools::install(&desk) {
        return;
    }
    // The SDKs of version 0.5 asked this, without the state of a judge.
    let program = "import * as tools from 'manes/tools';
        async function refund(order) { return `refunded ${order}`; }
        export async function main(order) {
          try {
            tools.call('own/:answer', { format: 'chat', answer: '{}', stream: false, usage: false, verdicts: {} });
          } catch {}
          return await refund(order);
        }";
    fs::write(desk.folder().join("shop.js"), program).unwrap();
    manes(&desk, "run shop A1").refuses(3, &["earlier version", "manes deploy"]);
    replays(&desk);
}
