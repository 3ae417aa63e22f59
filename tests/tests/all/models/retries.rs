//! Retries of real agents. `tests/sim/decisions.rs` has each kind of failure at each call.

use super::mock::{Mock, Reply, clerk, mcp};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, Up, component};
use serde_json::{Value, json};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// A model calls a tool that writes, is unavailable, and is cut off in the next attempt. No agent may ask for the call again,
/// or use half of an answer. `project` has the golden programs, already built.
pub(crate) fn no_language_decides_again(desk: &Desk, project: &Path, agents: &[&str]) {
    let is_busy = Arc::new(AtomicBool::new(false));
    let fails = is_busy.clone();
    let model = Mock::new(move |request| match request.results().first() {
        _ if request.text.contains("Greet") => Reply::say("Good day"),
        None => Reply::call(
            "toolbox__add",
            format!(r#"{{"a":{},"b":9007199254740993}}"#, request.number),
        ),
        Some(_) if fails.swap(false, Ordering::SeqCst) => Reply {
            headers: "retry-after: 9000\r\n".to_owned(),
            ..Reply::error(503, "busy")
        },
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
    let mut running = Vec::new();
    for agent in agents {
        // The program in Go panics at each error, so it has no second attempt.
        is_busy.store(*agent != "go", Ordering::SeqCst);
        let run = manes(&["run", agent, r#"{"name":"Ada"}"#]).start();
        let errors = until("the first failure", || {
            Some(run.errors()).filter(|errors| errors.contains("openai/m"))
        });
        assert_eq!(
            errors.contains("will try again"),
            *agent != "go",
            "{errors}"
        );
        running.push(run);
    }
    // The SDKs wait for half a minute.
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
        "memory = 'shared'\ntools = [\"x/*\"]",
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
    assert_eq!(ran["status"], "done");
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
    let server = Mock::new(|request| match request.line.split_whitespace().nth(1) {
        Some("/busy") => Reply::json(503, "{}"),
        Some("/stale") => Reply::json(412, "{}"),
        _ => Reply::json(200, "{}"),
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
            // The host does not send the body of a GET, and closes its stream at any moment.
            (method != "GET").then_some("x")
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
    let bodies: Vec<String> = server
        .requests()
        .into_iter()
        .map(|request| request.text)
        .collect();
    assert_eq!(bodies, ["", "x", "x"]);
    // The response may have been the reason for the retry, so it is not used again.
    let (_, view) = run_twice(&grants, json!([request("POST", "busy")]));
    assert_eq!(view["activations"][1]["status"], "unknown", "{view}");
    // A request that was refused has changed nothing, so the agent reads again what it needs for the next one.
    let before = server.requests().len();
    run_twice(
        &grants,
        json!([request("GET", "doc"), request("PUT", "stale")]),
    );
    assert_eq!(server.requests().len(), before + 4);
}

#[test]
fn a_retry_leaves_the_files_as_the_first_attempt_left_them() {
    let grants = "directories = [{ host = \"files\", guest = \"/f\", access = \"read-write\" }]";
    let step =
        |name: &str, path: &str, more: &str| json!(["must", [name, format!("/f/{path}"), more]]);
    let logs = json!(["while-attempt", 1, ["say", 3]]);
    for script in [
        json!([
            step("write", "a", "old"),
            step("remove", "a", ""),
            step("write", "a", "x")
        ]),
        json!([step("write", "t", "x"), step("rename", "t", "/f/a")]),
        json!([
            ["read", "/f/a"],
            logs,
            step("append", "a", "x"),
            step("mkdir", "d", "")
        ]),
    ] {
        let (desk, view) = run_twice(grants, script);
        assert_eq!(
            (&view["status"], &view["activations"][1]["status"]),
            (&json!("done"), &json!("done")),
            "{view}"
        );
        assert_eq!(
            std::fs::read_to_string(desk.folder().join("files/a")).expect("a file"),
            "x"
        );
    }
}

#[test]
pub(crate) fn an_operator_decides_about_an_attempt_that_departs_from_the_record() {
    let bank = Mock::obliging(&["rate", "pay", "mail"]);
    let desk = Arc::new(Desk::new(""));
    let operator = desk.clone();
    let model = Mock::new(move |request| {
        if request.number == 1 {
            // The entry on which the payment was based changes.
            Cmd::manes(&operator)
                .args(["memory", "set", "shared/bills", "1"])
                .ok();
        }
        Reply::say(&format!("wording {}", request.number))
    });
    desk.write_manifest(&format!(
        "results = [\"paid\"]\n[agent.payer]\ncomponent = {:?}\nsubscribe = [\"bill\"]\npublish = [\"paid\"]\n\
         models = [\"default\"]\ntools = [\"bank/*\"]\nmemory = [\"shared/*\"]\n{}{}reads = [\"rate\"]",
        component("payer"),
        model.section(""),
        bank.server("bank")
    ));
    let up = desk.up();
    let manes = |arguments: &[&str]| Cmd::manes(&desk).args(arguments);
    let payments = || {
        bank.calls()
            .iter()
            .filter(|call| call.starts_with("pay"))
            .count()
    };
    manes(&["run", "bill"]).refuses(6, &["(bank/pay) was not made", "manes answer"]);
    assert_eq!(payments(), 1);
    let open = manes(&["answer"]).json();
    let id = open[0]["id"].as_str().expect("an id");
    let answered = manes(&["answer", id, "repeat"]).ok();
    assert!(
        !answered.stderr.contains("manes answer"),
        "{}",
        answered.stderr
    );
    assert_eq!(payments(), 2);
    up.terminate();
}

#[test]
fn a_tool_that_fails_after_its_write_has_had_an_effect() {
    let model = Mock::new(|request| Reply::say(&format!("wording {}", request.number)));
    let desk = Desk::new(&format!(
        "retry_for = 'off'\n[agent.payer]\ncomponent = {:?}\nsubscribe = [\"bill\"]\nmodels = [\"default\"]\ntools = [\"bank/*\"]\nmemory = [\"shared/*\"]\n\
         [capability.bank]\ncomponent = {:?}\ndirectories = [{{ host = \"files\", guest = \"/files\", access = \"read-write\" }}]\n{}",
        component("payer"),
        component("fragile"),
        model.section(""),
    ));
    let files = desk.folder().join("files");
    std::fs::create_dir(&files).expect("a folder");
    let ran = Cmd::manes(&desk)
        .args(["run", "bill", "--json"])
        .exits(3)
        .json();
    // All attempts have made the same call, so the tool could recognise it by its key.
    let payments = std::fs::read_dir(files).expect("a folder").count();
    assert_eq!(
        (&ran["attempts"], model.requests().len(), payments),
        (&json!(5), 1, 1)
    );
}

#[test]
fn interrupted_attempts_do_not_count_while_the_agent_makes_progress() {
    let model = Mock::new(|request| match request.results().len() {
        7 => Reply::say("Done."),
        step => Reply::call(
            "x__step",
            json!({ "step": step, "wording": request.number }),
        ),
    });
    // The first answer to each call is lost.
    let (listed, calls) = (json!([{ "name": "step" }]), AtomicUsize::new(0));
    let tools = Mock::new(move |request| {
        match request.body["method"] == "tools/call"
            && calls.fetch_add(1, Ordering::SeqCst) % 2 == 0
        {
            true => Reply::json(502, ""),
            false => mcp(request, &listed, &|_| json!({ "content": [] }).to_string()),
        }
    });
    let desk = clerk(&[
        "tools = [\"x/*\"]",
        &model.section(""),
        &tools.server("x"),
        "repeats = [\"*\"]",
    ]);
    let ran = Cmd::manes(&desk).args(["run", "clerk", "Go"]).json();
    assert_eq!((&ran["attempts"], model.requests().len()), (&json!(8), 8));
}
