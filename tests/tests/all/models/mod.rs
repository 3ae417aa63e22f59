//! Models and tools, as an operator uses them.
//!
//! Goal: an agent gets answers even if a server fails, never sees a credential, and pays only accounts that the
//! request names. Method: the agent of `examples/desk` runs in real processes, against a model server that
//! fails on purpose, an MCP server, and the scripted model of the example.

mod answers;
mod approvals;
mod bedrock;
mod behaviors;
mod budgets;
mod clouds;
mod company;
mod concessions;
mod desk;
mod failures;
mod forks;
mod mcp;
mod mcp_errors;
mod mcp_questions;
mod mcp_server;
pub(crate) mod mock;
mod outside;
mod places;
mod prices;
mod requests;
pub(crate) mod results;
pub(crate) mod retries;
mod rotation;
mod secrets;
mod server;
pub(crate) mod wires;

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, component};
use serde_json::Value;
use server::ModelServer;
use std::path::Path;

/// The credential in these tests. It must not be in any file.
const CANARY: &str = "canary-4711";

/// A manifest with the agent of the example. `sections` has its models and tools.
fn manifest(grants: &str, sections: &str) -> String {
    let component = component("desk");
    format!(
        "results = [\"desk.answered\"]\n[agent.desk]\ncomponent = {component:?}\nsubscribe = [\"desk.asked\"]\n\
         publish = [\"desk.answered\"]\nmodels = [\"default\"]\nattempts = 1\n{grants}\n{sections}\n"
    )
}

/// `[model.NAME]` on a test server.
fn model(server: &ModelServer, name: &str, uses: &str, more: &str) -> String {
    let url = server.url();
    format!("[model.{name}]\nuses = \"{uses}\"\nurl = \"{url}\"\nkey = \"secret:key\"\n{more}\n")
}

fn ask(desk: &Desk, text: &str) -> Cmd {
    Cmd::manes(desk)
        .env("KEY", CANARY)
        .args(["run", "desk.asked", text])
}

/// Waits for the end of a flow that `manes emit` has started.
fn ended(desk: &Desk, emitted: &Value) -> Value {
    let flow = emitted["flow"].as_str().expect("a flow");
    until("the end of the flow", || {
        let view = Cmd::reading(desk).args(["flow", flow]).json();
        (view["status"] != "open").then_some(view)
    })
}

/// The notes of the first call of a model in a flow.
fn notes(desk: &Desk, ran: &Value) -> Value {
    let flow = ran["flow"].as_str().expect("a flow");
    let view = Cmd::reading(desk).args(["flow", flow]).json();
    let calls = view["activations"][0]["calls"].as_array().expect("calls");
    let call = calls.iter().find(|call| call["provider"] == "llm");
    call.expect("a call of a model")["notes"].clone()
}

/// All files below a folder that contain a text.
pub(crate) fn files_with(folder: &Path, text: &[u8], found: &mut Vec<String>) {
    for entry in std::fs::read_dir(folder).expect("a folder").flatten() {
        let path = entry.path();
        if path.is_dir() && !path.is_symlink() {
            files_with(&path, text, found);
        } else if path.is_file() {
            let content = std::fs::read(&path).expect("a file");
            if content.windows(text.len()).any(|window| window == text) {
                found.push(path.display().to_string());
            }
        }
    }
}

const SECRET: &str = "[secret.key]\nenv = \"KEY\"\n";

#[test]
fn models_answer_through_one_interface_and_no_file_has_the_credential() {
    let server = ModelServer::start();
    for uses in [
        "openai/hello",
        "anthropic/hello",
        "gemini/hello",
        "ollama/hello",
    ] {
        let price = "price = { input = 1, output = 10 }";
        let sections = model(&server, "default", uses, price) + SECRET;
        let desk = Desk::new(&manifest("", &sections));
        let ran = ask(&desk, "Good morning").env("MANES_LOG", "trace");
        let ran = ran.arg("--json").ok();
        assert!(ran.stderr.contains("TRACE") && !ran.stderr.contains(CANARY));
        let ran = ran.json();
        assert_eq!(ran["results"][0]["data"], "\"Good day\"", "{ran}");
        let notes = notes(&desk, &ran);
        assert_eq!(notes["model"], uses);
        assert_eq!(notes["usage"]["cost"], 12 + 30, "{notes}");
        let flow = ran["flow"].as_str().expect("a flow");
        // The replay has no credential. So an identical replay also proves that the component's memory never
        // had it.
        Cmd::reading(&desk).args(["replay", flow]).ok();
        let mut found = Vec::new();
        files_with(desk.folder(), CANARY.as_bytes(), &mut found);
        assert!(found.is_empty(), "the credential is in {found:?}");
    }
    let request = &server.requests("hello")[0];
    assert_eq!(request["messages"][1]["content"], "Good morning");
}

#[test]
fn a_request_is_repeated_after_errors_that_pass() {
    let server = ModelServer::start();
    for (name, reason) in [
        ("busy", "status 429: slow down"),
        ("cut", "the answer ended early"),
        ("silent", ""),
    ] {
        let uses = format!("openai/{name}");
        let limit = if name == "silent" { "stall_s = 1" } else { "" };
        let sections = model(&server, "default", &uses, limit) + SECRET;
        let desk = Desk::new(&manifest("", &sections));
        let ran = ask(&desk, "Good morning").json();
        assert_eq!(ran["results"][0]["data"], "\"Good day\"", "{name}: {ran}");
        let notes = notes(&desk, &ran);
        let failed = notes["failed"].as_array().expect("failed requests");
        assert_eq!(failed.len(), server.requests(name).len() - 1);
        let first = failed[0]["reason"].as_str().expect("a reason");
        assert!(first.contains(reason), "{name}: {notes}");
        if name == "busy" {
            assert_eq!(failed[0]["wait_ms"], 1000, "the server asked for this wait");
        }
    }
}

#[test]
fn errors_that_stay_end_the_attempt_or_reach_a_fallback() {
    let server = ModelServer::start();
    let sections = model(&server, "default", "openai/long", "") + SECRET;
    let desk = Desk::new(&manifest("", &sections));
    let ran = ask(&desk, "x").exits(3).stderr;
    assert!(ran.contains("the prompt is too long"), "{ran}");
    assert_eq!(server.requests("long").len(), 1);

    let first = model(
        &server,
        "default",
        "openai/locked",
        "fallback = [\"other\"]",
    );
    let second = model(&server, "other", "openai/hello", "");
    let desk = Desk::new(&manifest("", &(first + &second + SECRET)));
    let ran = ask(&desk, "x").arg("--json").ok();
    assert!(!ran.stderr.contains(CANARY), "{}", ran.stderr);
    let notes = notes(&desk, &ran.json());
    assert_eq!(notes["model"], "openai/hello");
    let reason = notes["failed"][0]["reason"].as_str().expect("a reason");
    assert_eq!(reason, "status 401: wrong key: [secret]");
}

#[test]
fn mistakes_in_the_manifest_have_errors_with_advice() {
    for (sections, words) in [
        ("[model.default]\nuses = \"openai/x\"", "OPENAI_API_KEY"),
        ("[model.default]\nuses = \"gpt\"", "PROVIDER/MODEL"),
        ("[model.default]\nuses = \"unknown/x\"", "is not known"),
        ("[model.default]\nuses = \"script:none.toml\"", "none.toml"),
        (
            "[model.default]\nuses = \"openai/x\"\nkey = \"secret:key\"",
            "[secret.key]",
        ),
        (
            "[model.default]\nuses = \"openai/x\"\nkey = \"secret:key\"\n[secret.key]\nenv = \"NONE\"",
            "the variable NONE is not set",
        ),
    ] {
        let desk = Desk::new(&manifest("", sections));
        let run = Cmd::manes(&desk).args(["run", "desk.asked", "x"]).run();
        assert!(run.stderr.contains(words), "{sections}: {}", run.stderr);
        assert_ne!(run.code, Some(0));
    }
}

#[test]
fn without_a_grant_a_model_is_denied() {
    let text = manifest("", "[model.default]\nuses = \"script\"").replace("models =", "# models =");
    let desk = Desk::new(&text);
    let ran = ask(&desk, "x").exits(3).stderr;
    assert!(ran.contains("models = ["), "{ran}");
}

#[test]
fn the_host_stops_reading_a_huge_answer() {
    let server = ModelServer::start();
    let sections = model(&server, "default", "openai/huge", "") + SECRET;
    ask(&Desk::new(&manifest("", &sections)), "x").refuses(3, &["larger than 16 MiB"]);
}
