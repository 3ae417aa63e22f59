//! Goal: a workflow goes on after a fork of one of its agents, and is undone if the host ends it. Nothing happens twice by accident.
//!
//! Method: roles with a scripted model in real hosts. The tools are on an MCP server that lists its calls.

mod cancelling;
mod doubts;
mod forks;
mod owner;
mod undoing;

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::Desk;
use crate::models::mock::Mock;
use serde_json::Value;

const ROLES: &str = r#"
[role.ada]
prompt = "Agree."
answer = { ok = "bool" }
[role.ben]
prompt = "Agree."
answer = { ok = "bool" }
[role.eve]
prompt = "Object."
answer = { ok = "bool" }
[model.default]
uses = "script:model.toml"
"#;

const MODEL: &str = r#"
[[reply]]
instructions = "Agree*"
json = { ok = true }
[[reply]]
instructions = "Object*"
json = { ok = false }
"#;

/// The tools of the server `shop`.
const TOOLS: [&str; 5] = ["pay", "unpay", "book", "unbook", "close"];

struct Team {
    desk: Desk,
    shop: Mock,
}

impl Team {
    fn new(workflows: &str) -> Self {
        Self::with_shop(workflows, Mock::obliging(&TOOLS))
    }

    fn with_shop(workflows: &str, shop: Mock) -> Self {
        let desk = Desk::new(&format!("{workflows}{ROLES}{}", shop.server("shop")));
        std::fs::write(desk.folder().join("model.toml"), MODEL).expect("a script");
        Self { desk, shop }
    }

    fn manes(&self, arguments: &[&str]) -> Cmd {
        Cmd::manes(&self.desk).args(arguments)
    }

    /// The records of the flow that a command has run, whatever became of it.
    #[track_caller]
    fn flow_of(&self, command: Cmd) -> Value {
        let ran = command.arg("--json").run().json();
        self.manes(&["flow", ran["flow"].as_str().expect("a flow")])
            .json()
    }

    #[track_caller]
    fn run(&self) -> Value {
        self.flow_of(self.manes(&["run", "work", r#"{"order":"A7"}"#]))
    }

    /// Waits until a flow has ended, and returns its records.
    fn await_end(&self, begun: &Value) -> Value {
        let id = begun["flow"].as_str().expect("an id");
        until("the end", || {
            Some(self.manes(&["flow", id]).json()).filter(|flow| flow["status"] != "open")
        })
    }

    fn edit(&self, old: &str, new: &str) {
        let manifest = std::fs::read_to_string(self.desk.manifest()).expect("a manifest");
        assert!(manifest.contains(old), "{manifest}");
        self.desk.write_manifest(&manifest.replace(old, new));
    }

    /// Approves the only question, and waits for the end of its flow.
    fn approve(&self) {
        let questions = self.manes(&["answer"]).json();
        self.manes(&["answer", questions[0]["id"].as_str().expect("an id"), "yes"])
            .run();
    }

    /// The names of the tools that the shop has run.
    fn bookings(&self) -> Vec<String> {
        let name = |call: &String| call.split(' ').next().unwrap_or_default().to_owned();
        self.shop.calls().iter().map(name).collect()
    }

    /// Checks that a flow replays, also from its exported file, and that the ledger verifies.
    #[track_caller]
    fn check(&self, flow: &Value) {
        let id = flow["flow"].as_str().expect("an id");
        self.manes(&["replay", id]).ok();
        let file = self.desk.folder().join("flow.manes");
        self.manes(&["export", id])
            .after_script(&format!("exec > {file:?}"))
            .ok();
        self.manes(&["replay"]).arg(&file).ok();
        self.manes(&["verify"]).ok();
    }
}

/// The attempts of an agent in a flow.
fn attempts<'a>(flow: &'a Value, agent: &str) -> Vec<&'a Value> {
    let all = flow["activations"].as_array().expect("attempts").iter();
    all.filter(|attempt| attempt["agent"] == agent).collect()
}
