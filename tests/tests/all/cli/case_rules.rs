//! Differences that a case must find, and content that `--update` and `--from` must keep.
//!
//! Method: each test has a small case or flow with a mistake, a change or a secret. Manes once
//! overlooked each of them.

use super::cmd::Cmd;
use super::desk::{Desk, component};
use manes_tests::server::TestServer;
use serde_json::{Value, json};
use std::path::PathBuf;

/// A desk with the `script` fixture as agent `s`, and the `echo` capability. `more` is added to the
/// agent's section.
fn desk(more: &str) -> Desk {
    let script = component("script");
    let echo = component("echo");
    let agent = format!(
        "[agent.s]\ncomponent = {script:?}\nsubscribe = [\"do\"]\npublish = [\"did\", \"do\"]\n{more}\n"
    );
    Desk::new(&format!(
        "results = [\"did\"]\n{agent}capabilities = [\"fixture:echo/echo\"]\n[capability.echo]\ncomponent = {echo:?}\n"
    ))
}

fn event(script: &Value) -> String {
    format!("[[event]]\ntopic = \"do\"\ndata = '{script}'\n")
}

fn call(function: &str, args: &str, result: &str) -> String {
    let result = if result.is_empty() {
        String::new()
    } else {
        format!("result = '{result}'\n")
    };
    format!(
        "[[call]]\nagent = \"s\"\nfunction = \"fixture:echo/echo#{function}\"\nargs = '{args}'\n{result}"
    )
}

#[test]
fn a_role_answers_in_a_case_although_a_granted_server_does_not_run() {
    let desk = Desk::new(
        "[role.clerk]\nprompt = 'Help.'\ntools = ['handbook/search']\n[documents.handbook]\ndirectory = 'data'\n\
         [model.default]\nuses = 'script:model.toml'",
    );
    std::fs::write(
        desk.folder().join("model.toml"),
        "[[reply]]\ntext = 'Hello.'",
    )
    .unwrap();
    let case = "[[event]]\ntopic = 'clerk'\ndata = 'Hi'\n[[expect]]\ntopic = 'clerk.done'\ndata = 'Hello.'";
    Cmd::manes(&desk)
        .arg("test")
        .arg(write_case(&desk, case))
        .ok();
}

const DONE: &str = "[[expect]]\ntopic = \"did\"\n";

/// Writes a case, runs it and returns its result.
#[track_caller]
fn run_case(desk: &Desk, text: &str) -> Value {
    let path = write_case(desk, text);
    let ran = Cmd::manes(desk).arg("test").arg(path).arg("--json").run();
    ran.json()["cases"][0].clone()
}

fn write_case(desk: &Desk, text: &str) -> PathBuf {
    let path = desk.folder().join("cases/case.toml");
    std::fs::create_dir_all(desk.folder().join("cases")).expect("a folder");
    std::fs::write(&path, text).expect("a case");
    path
}

/// Runs a case, which must end with `status`, and returns the differences.
#[track_caller]
fn assert_status(desk: &Desk, text: &str, status: &str) -> String {
    let verdict = run_case(desk, text);
    assert_eq!(
        verdict["status"],
        status,
        "{text}\n{}",
        verdict["diff"].as_str().unwrap_or_default()
    );
    verdict["diff"].as_str().unwrap_or_default().to_owned()
}

/// Runs a script with the environment `env` and records its flow as a case, which must pass.
/// Returns the text of the case.
#[track_caller]
fn record_case(desk: &Desk, script: &Value, env: &[(&str, &str)]) -> String {
    let mut run = Cmd::manes(desk).args(["run", "do", &script.to_string(), "--json"]);
    for (name, value) in env {
        run = run.env(name, value);
    }
    let result = run.run().json();
    let flow = result["flow"].as_str().expect("a flow");
    let path = desk.folder().join(format!("{flow}.toml"));
    let ran = Cmd::manes(desk)
        .args(["test", "--from", flow, "--to"])
        .arg(&path)
        .run();
    let case = std::fs::read_to_string(&path).unwrap_or_default();
    assert_eq!(ran.code, Some(0), "{}{}\n{case}", ran.stdout, ran.stderr);
    case
}

#[test]
fn every_attempt_repeats_its_stubbed_reads() {
    let desk = desk("");
    let script = event(&json!([
        ["echo", "hi"],
        ["while-attempt", 1, ["retry", "not yet"]],
        ["report", "did"]
    ]));
    let line = call("text", "\"hi\"", "\"ho\"");
    assert_status(&desk, &format!("{script}{line}{DONE}"), "failed");
    assert_status(&desk, &format!("{script}{line}{line}{DONE}"), "passed");
    // A read that failed is retried without a decision of the operator.
    let fails = "[[call]]\nagent = \"s\"\nfunction = \"fixture:echo/echo#text\"\nargs = '\"hi\"'\nfails = \"busy\"\n";
    assert_status(&desk, &format!("{script}{fails}{line}{DONE}"), "passed");
    // The result of an earlier write is reused.
    let writes = event(&json!([
        ["store", "a", "b"],
        ["while-attempt", 1, ["retry", "not yet"]],
        ["report", "did"]
    ]));
    assert_status(
        &desk,
        &format!("{writes}{}{DONE}", call("store", "\"a\", \"b\"", "ok")),
        "passed",
    );
}

#[test]
fn live_and_scripted_functions_of_one_capability_stand_side_by_side() {
    let desk = desk("");
    let script = event(&json!([["echo", "hi"], ["idle"], ["report", "did"]]));
    let out = "[[expect]]\ntopic = \"did\"\ndata = [\"hi\", 7]\n";
    assert_status(
        &desk,
        &format!("live = [\"echo\"]\n{script}{}{out}", call("idle", "", "7")),
        "passed",
    );
    let diff = assert_status(
        &desk,
        &format!("{script}{}{out}", call("idle", "", "7")),
        "failed",
    );
    assert!(
        diff.contains("+ s calls fixture:echo/echo@0.1#text(\"hi\")"),
        "{diff}"
    );
    let config =
        "[[call]]\nagent = \"s\"\nfunction = \"manes:agent/context#config\"\nresult = 'none'\n";
    let diff = assert_status(&desk, &format!("{script}{config}"), "unplayed");
    assert!(
        diff.contains("line 6") && diff.contains("the host always answers it"),
        "{diff}"
    );
    // A `[[call]]` with matching `args` is used before one without `args`.
    let any =
        "[[call]]\nagent = \"s\"\nfunction = \"fixture:echo/echo#text\"\nresult = '\"any\"'\n";
    let two_calls = event(&json!([["echo", "a"], ["echo", "b"], ["report", "did"]]));
    let both = "[[expect]]\ntopic = \"did\"\ndata = [\"x\", \"any\"]\n";
    assert_status(
        &desk,
        &format!("{two_calls}{any}{}{both}", call("text", "\"a\"", "\"x\"")),
        "passed",
    );
}

#[test]
fn calls_of_the_base_world_can_be_stubbed_with_or_without_arguments() {
    let desk = desk("");
    let script = event(&json!([["random", 4], ["report", "did"]]));
    let line = |args: &str| {
        let function = "wasi:random/random#get-random-bytes";
        format!(
            "[[call]]\nagent = \"s\"\nfunction = \"{function}\"\n{args}result = 'text(\"1234\")'\n"
        )
    };
    let out = "[[expect]]\ntopic = \"did\"\ndata = [4]\n";
    for args in ["", "args = '4'\n", "args = '99'\n"] {
        assert_status(&desk, &format!("{script}{}{out}", line(args)), "passed");
    }
    let odd = line("args = '99'\n").replace("1234", "1");
    assert_status(&desk, &format!("{script}{odd}{out}"), "passed");
}

#[test]
fn an_expected_event_is_compared_by_the_fields_that_it_has() {
    let desk = desk("");
    let script = json!([["emit", "did", "x", { "delay": 500, "type": "text/x", "extensions": { "mood": "good" } }]]);
    for (more, status) in [
        ("", "passed"),
        (
            "content-type = \"text/x\"\ndelay-ms = 500\nextensions = { mood = \"good\" }\n",
            "passed",
        ),
        ("content-type = \"text/plain\"\n", "failed"),
        ("delay-ms = 5\n", "failed"),
        ("extensions = { mood = \"bad\" }\n", "failed"),
    ] {
        assert_status(
            &desk,
            &format!("{}{DONE}data = \"x\"\n{more}", event(&script)),
            status,
        );
    }
    let late = json!([["emit", "did", "x", { "delay": 3_888_000_000_u64 }]]);
    let after_45_days = format!("{}{DONE}delay-ms = 3888000000\n", event(&late));
    assert_status(&desk, &after_45_days, "passed");
    desk.write_manifest(
        &std::fs::read_to_string(desk.manifest())
            .expect("it")
            .replace("results = [\"did\"]\n", ""),
    );
    assert_status(&desk, &format!("{}{DONE}", event(&script)), "failed");
    assert_status(
        &desk,
        &format!("{}{DONE}unrouted = true\n", event(&script)),
        "passed",
    );
}

#[test]
fn stubs_do_not_answer_the_calls_of_a_live_capability() {
    let desk = desk("");
    // `look` makes the capability read the clock, which begins at zero in a case, and tells whether
    // it is later. The stub answers only the agent's own call.
    let script = event(&json!([["look"], ["now"], ["report", "did"]]));
    let clock =
        "[[call]]\nagent = \"s\"\nfunction = \"wasi:clocks/monotonic-clock#now\"\nresult = '7'\n";
    let out = "[[expect]]\ntopic = \"did\"\ndata = [false, 7]\n";
    assert_status(
        &desk,
        &format!("live = [\"echo\"]\n{script}{clock}{out}"),
        "passed",
    );
}

#[test]
fn an_update_keeps_comments_and_passes_afterwards() {
    let desk = desk("");
    let script = event(&json!([["counter", 5, [1, 2]], ["report", "did"]]));
    let first = call("[constructor]counter", "5", "\"@2\"");
    let handles = format!("{first}{}", call("[method]counter.add", "\"@2\", 1", "6"));
    let scripted = run_case(
        &desk,
        &format!("{script}{}{handles}", call("idle", "", "1")),
    );
    // The fixture decides which calls it makes on a counter, so the real capability answers them.
    let live = run_case(&desk, &format!("live = [\"echo\"]\n{script}"));
    assert_eq!(
        (scripted["status"].as_str(), live["status"].as_str()),
        (Some("failed"), Some("failed"))
    );
    let unused = "[[http]]\nrequest = \"GET https://example.com/\"\n";
    let text =
        format!("# Why.\nlive = [\"echo\"]\n{script}{unused}\n# What must come.\n{DONE}data = 7\n");
    let path = write_case(&desk, &text);
    Cmd::manes(&desk)
        .arg("test")
        .arg(&path)
        .arg("--update")
        .ok();
    let text = std::fs::read_to_string(&path).expect("the case");
    assert!(
        text.starts_with("# Why.\n") && text.contains("# What must come.\n[[expect]]"),
        "{text}"
    );
    assert!(!text.contains("example.com"), "{text}");
    Cmd::manes(&desk).arg("test").arg(&path).ok();
}

#[test]
fn an_update_renumbers_handles_after_removed_calls() {
    let desk = desk("");
    let text = record_case(
        &desk,
        &json!([["counter", 5, [1, 2]], ["report", "did"]]),
        &[],
    );
    let (before, after) = text.split_once("[[call]]").expect("calls");
    let unused = call("idle", "", "1");
    let later = after.replace("\"@1\"", "\"@2\"");
    let path = write_case(&desk, &format!("{before}{unused}\n[[call]]{later}"));
    let updated = Cmd::manes(&desk)
        .arg("test")
        .arg(&path)
        .arg("--update")
        .run();
    assert_eq!(
        updated.code,
        Some(0),
        "{}\n{}",
        updated.stdout,
        std::fs::read_to_string(&path).expect("it")
    );
    assert!(
        std::fs::read_to_string(&path)
            .expect("it")
            .contains("\"@1\"")
    );
    Cmd::manes(&desk).arg("test").arg(&path).ok();
}

#[test]
fn a_secret_of_the_environment_gets_into_no_case() {
    for secret in [
        "-----BEGIN KEY-----\nMIIsecretsecret\n",
        "p\"w\\d-secret",
        "plain-secret",
        "2026-abcdefgh",
    ] {
        let desk =
            desk("env = [\"A_KEY\", \"B_KEY\", \"FLAG\"]\nnot_secret = [\"A_KEY\", \"B_KEY\"]");
        let env = [("A_KEY", &secret[..9]), ("B_KEY", secret), ("FLAG", "true")];
        let script = json!([
            ["env"],
            ["wall"],
            ["random", 8],
            ["config", "none"],
            ["report", "did"]
        ]);
        let text = record_case(&desk, &script, &env);
        let escaped = json!(secret).to_string();
        for part in [secret, escaped.trim_matches('"'), &secret[3..], "MIIsecret"] {
            assert!(!text.contains(part), "{part:?} is in:\n{text}");
        }
        assert!(
            text.contains("test-B_KEY") && text.contains("FLAG = \"true\""),
            "{text}"
        );
    }
}

#[test]
fn a_recorded_flow_is_played_as_it_ran() {
    let desk = desk("");
    // First: several activations of one agent, each with different random numbers. Second: a retry
    // that reuses an earlier write.
    for script in [
        json!([[
            "emit-scripts",
            "do",
            [
                [
                    ["emit-scripts", "do", [[["random-u64"], ["report", "did"]]]],
                    ["random-u64"],
                    ["report", "did"]
                ],
                [["random-u64"], ["report", "did"]]
            ]
        ]]),
        json!([
            ["store", "a", "b"],
            ["random-u64"],
            ["while-attempt", 1, ["retry", "x"]],
            ["store", "a", "b"],
            ["report", "did"]
        ]),
    ] {
        record_case(&desk, &script, &[]);
    }
    let panicked = record_case(&desk, &json!([["echo-panic", "gone"]]), &[]);
    assert!(
        panicked.contains("standard error: ") && panicked.contains("panicked at"),
        "{panicked}"
    );
    // The second of two activations ends before the first. The case still runs it after the first.
    let then_report = |step: Value| json!([step, ["random-u64"], ["report", "did"]]);
    record_case(
        &desk,
        &json!([[
            "emit-scripts",
            "do",
            [
                then_report(json!(["burn", 100_000_000])),
                then_report(json!(["now"]))
            ]
        ]]),
        &[],
    );
    // The case contains exactly the bytes that were submitted.
    let run = Cmd::manes(&desk)
        .args(["run", "do", "[ [\"nam\"  ] ]", "--json"])
        .exits(3)
        .json();
    Cmd::manes(&desk)
        .args(["test", "--from", run["flow"].as_str().expect("a flow")])
        .ok();
    // A case cannot repeat a requeued activation, and the error says so.
    let letters = Cmd::manes(&desk).args(["dead", "--json"]).ok().json();
    let dead = letters
        .as_array()
        .and_then(|all| all.last())
        .expect("a letter")["activation"]
        .clone();
    let requeued = Cmd::manes(&desk)
        .args(["requeue", dead.as_str().expect("an id"), "--json"])
        .exits(3)
        .json();
    let flow = requeued["flow"].as_str().expect("a flow").to_owned();
    Cmd::manes(&desk)
        .args(["test", "--to", "x.toml", "--from", &flow])
        .refuses(2, &["was requeued by hand"]);
}

#[test]
fn a_recorded_request_becomes_an_http_stub_if_possible() {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let server = runtime.block_on(TestServer::start()).expect("a server");
    let http = format!(
        "http = [\"* http://{}/\"]\nenv = [\"KEY\"]",
        server.authority()
    );
    let desk = desk(&http);
    let origin = server.url("");
    // Each script emits a fixed text, so that its output does not depend on the response.
    let then_emit = |step: Value| json!([step, ["emit", "did", "[7]"]]);
    let body = "{ \"apples\": 3 }";
    let case = record_case(
        &desk,
        &then_emit(json!(["http", "POST", server.url("/echo?to=shop"), body])),
        &[],
    );
    let words = format!(
        "[[http]]\nrequest = \"POST {origin}/echo?to=shop\"\nbody = {{ apples = 3 }}\nstatus = 200\nanswer = "
    );
    assert!(
        case.contains(&words) && !case.contains("wasi:http"),
        "{words} is not in:\n{case}"
    );
    // The case names the expected request, so a different body is a difference.
    let slip = case.replace("apples = 3", "apples = 4");
    let diff = assert_status(&desk, &slip, "failed");
    assert!(
        diff.contains("-   \"apples\": 4\n+   \"apples\": 3"),
        "{diff}"
    );
    // A response in several chunks is one `[[http]]`. Two requests are two.
    let chunked = record_case(
        &desk,
        &then_emit(json!(["http", "POST", server.url("/large/1")])),
        &[],
    );
    assert!(
        chunked.contains("/large/1\"\nbody = \"\"\nstatus = 200\n"),
        "{chunked}"
    );
    let redirected = record_case(
        &desk,
        &then_emit(json!(["http", "GET", server.url("/redirect")])),
        &[],
    );
    assert!(
        redirected.contains("status = 302\nheaders = { location = \"/echo\" }\n"),
        "{redirected}"
    );
    let two = json!([
        ["http", "GET", server.url("/chunked/2")],
        ["http", "GET", server.url("/large/3")],
        ["emit", "did", "[7]"]
    ]);
    let two_requests = record_case(&desk, &two, &[]);
    assert_eq!(
        two_requests.matches("[[http]]\n").count(),
        2,
        "{two_requests}"
    );
    assert!(
        two_requests.contains(&format!("answer = \"{:0100}{:0100}\"", 0, 1))
            && !two_requests.contains("wasi:http"),
        "{two_requests}"
    );
    // A denied request was never sent, so it needs no `[[http]]`. The case denies it too.
    let denied = record_case(
        &desk,
        &then_emit(json!(["http", "GET", "http://127.0.0.1:1/"])),
        &[],
    );
    assert!(
        !denied.contains("[[http]]") && !denied.contains("wasi:http"),
        "{denied}"
    );
    // An `[[http]]` cannot express the size of the received headers or a network error. The case
    // then contains the calls.
    for script in [
        json!([["http", "GET", server.url("/echo")], ["report", "did"]]),
        then_emit(json!(["http", "GET", server.url("/drop")])),
        then_emit(json!(["http", "GET", server.url("/half")])),
    ] {
        let case = record_case(&desk, &script, &[]);
        assert!(
            case.contains("wasi:http/outgoing-handler@0.2#handle") && !case.contains("[[http]]"),
            "{case}"
        );
    }
    // The case contains no secret.
    let script = json!([
        ["env"],
        [
            "http",
            "POST",
            server.url("/echo?key=a-long-secret"),
            "a-long-secret"
        ],
        ["emit", "did", "[7]"]
    ]);
    let with_secret = record_case(&desk, &script, &[("KEY", "a-long-secret")]);
    assert!(
        with_secret.contains("key=test-KEY\"\nbody = \"test-KEY\"")
            && !with_secret.contains("a-long-secret"),
        "{with_secret}"
    );
    // An encoded secret cannot be replaced. Then no case is written, not even a part of one.
    let url = server.url("/echo?key=abc%2Fdef%2B9");
    let script_of_url = json!([["env"], ["http", "GET", url], ["emit", "did", "[7]"]]).to_string();
    let ran = Cmd::manes(&desk)
        .env("KEY", "abc/def+9")
        .args(["run", "do", &script_of_url, "--json"])
        .run()
        .json();
    let files = || std::fs::read_dir(desk.folder()).expect("a folder").count();
    let before = files();
    let to = desk.folder().join("secret.toml");
    let flow = ran["flow"].as_str().expect("a flow");
    Cmd::manes(&desk)
        .args(["test", "--from", flow, "--to"])
        .arg(&to)
        .refuses(2, &["the value of KEY", "by hand"]);
    assert_eq!(files(), before);
}

#[test]
fn a_folder_granted_twice_has_one_copy_and_mistakes_are_found() {
    let script = component("script");
    let agent = |name: &str, topic: &str, guest: &str| {
        let grant = format!(
            "directories = [{{ host = \"data\", guest = \"{guest}\", access = \"read-write\" }}]"
        );
        format!(
            "[agent.{name}]\ncomponent = {script:?}\nsubscribe = [\"{topic}\"]\npublish = [\"did\", \"then\"]\n{grant}\n"
        )
    };
    let desk = Desk::new(&format!(
        "results = [\"did\"]\n{}{}",
        agent("w", "do", "/d"),
        agent("r", "then", "/e")
    ));
    let then = json!([["read", "/e/x.txt"], ["report", "did"]]);
    let text = event(&json!([
        ["write", "/d/x.txt", "hello"],
        ["emit-scripts", "then", [then]]
    ]));
    let result = run_case(&desk, &text);
    assert!(
        result["diff"]
            .as_str()
            .expect("a diff")
            .contains("\"hello\""),
        "{result}"
    );
    for (line, words) in [
        (
            "directories = { \"/dd\" = \".\" }\n",
            "which is not granted; granted are: /d, /e",
        ),
        ("env = { NOT_GRANTED = \"x\" }\n", "which is not granted"),
    ] {
        let diff = assert_status(&desk, &format!("{line}{text}"), "unplayed");
        assert!(diff.contains(words), "{diff}");
    }
    let ran = Cmd::bare(&desk)
        .inside(desk.folder().join("cases"))
        .args(["--manifest", "../manes.toml", "test"])
        .run();
    assert!(
        ran.stdout.contains("case.toml"),
        "{}{}",
        ran.stdout,
        ran.stderr
    );
}

#[test]
fn a_request_without_tls_is_another_request() {
    let prober = component("prober");
    let grant = "http = [\"* api.example.com:8443/\"]";
    let section =
        format!("subscribe = [\"probe.requested\"]\npublish = [\"probe.done\"]\n{grant}\n");
    let desk = Desk::new(&format!(
        "results = [\"probe.done\"]\n[agent.prober]\ncomponent = {prober:?}\n{section}"
    ));
    for (scheme, status) in [("https", "passed"), ("http", "failed")] {
        let url = format!("{scheme}://api.example.com:8443/x");
        let event =
            format!("[[event]]\ntopic = \"probe.requested\"\ndata = {{ url = \"{url}\" }}\n");
        let http = "[[http]]\nrequest = \"GET https://api.example.com:8443/x\"\n";
        assert_status(
            &desk,
            &format!("{event}{http}[[expect]]\ntopic = \"probe.done\"\n"),
            status,
        );
    }
}

#[test]
fn imports_that_were_edited_by_hand_are_left_alone() {
    let desk = desk("");
    let add = |name: &str| Cmd::bare(&desk).args(["wit", "add"]).arg(component(name));
    add("table").ok();
    add("echo").ok();
    let file = desk.folder().join("wit/imports.wit");
    let text = std::fs::read_to_string(&file).expect("the imports");
    assert!(
        text.contains("manes:table/table") && text.contains("fixture:echo/echo"),
        "{text}"
    );
    let edited = text.replace(
        "import manes:table/table@0.1.0;",
        "import manes:table/table@0.1.0; // the table",
    );
    std::fs::write(&file, &edited).expect("written");
    add("echo").refuses(
        2,
        &["was edited by hand", "import fixture:echo/echo@0.1.0;"],
    );
    assert_eq!(std::fs::read_to_string(&file).expect("the imports"), edited);
}

#[test]
fn the_wit_of_the_host_is_written_without_losing_edits() {
    let desk = desk("");
    let wit = |arguments: &[&str]| Cmd::bare(&desk).arg("wit").args(arguments);
    let file = |name: &str| desk.folder().join("wit").join(name);
    let read = |name: &str| std::fs::read_to_string(file(name)).expect("a file");
    wit(&["add"]).arg(component("table")).ok();
    wit(&["write"]).ok();
    wit(&["add"]).arg(component("echo")).ok();
    // The command checks the whole folder, so the suggested imports must exist.
    let world = read("world.wit").replace("// import", "import");
    std::fs::write(file("world.wit"), &world).expect("written");
    assert_eq!(wit(&["write"]).json(), json!({ "files": [] }));

    let agent = "deps/manes-agent-0.1.0/package.wit";
    let original = read(agent);
    std::fs::write(file(agent), "// mine").expect("written");
    wit(&["write"]).refuses(2, &[agent, "--force"]);
    assert_eq!(read(agent), "// mine");
    wit(&["write", "--force"]).ok();
    assert_eq!((read(agent), read("world.wit")), (original, world));

    let with_sdk = "[capability.words]\nsource = \"main.py\"\n";
    std::fs::write(desk.folder().join("manes.toml"), with_sdk).expect("written");
    wit(&["write"]).refuses(2, &["name another folder"]);
    wit(&["write", "plain/wit"]).ok();
}

#[test]
fn a_panic_is_shown_with_its_attempt_and_an_unknown_status_is_refused() {
    let desk = desk("");
    let script = event(&json!([["echo", "hi"], ["panic", "index out of range"]]));
    let diff = assert_status(
        &desk,
        &format!("{script}{}{DONE}", call("text", "\"hi\"", "\"ho\"")),
        "failed",
    );
    assert!(
        diff.contains("s, attempt 1: trapped") && diff.contains("index out of range"),
        "{diff}"
    );
    let diff = assert_status(
        &desk,
        &format!("{script}[[fail]]\nagent = \"s\"\nstatus = \"falt\"\n"),
        "unplayed",
    );
    assert!(
        diff.contains("line 6") && diff.contains("fault") && diff.contains("rejected"),
        "{diff}"
    );
}
