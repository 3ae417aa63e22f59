//! The judge and a function of the tool's name share the work, natively and in the sandbox.

use super::{Project, assert_has, results};
use crate::cli::cmd::Cmd;
use crate::models::mock::{Mock, Reply, call};
use serde_json::{Value, json};
use std::fs;

const OPENAI: &str = "https://api.openai.com/v1/chat/completions";

impl Project {
    /// Runs a turn whose model pays this amount.
    fn pay(&self, how: &str, amount: u32) -> Cmd {
        self.send("run", json!([how, self.url("pay"), OPENAI, amount]))
    }

    fn paid(&self) -> Vec<Value> {
        let sent = self.server.requests().into_iter();
        sent.map(|request| request.body["amount"].clone()).collect()
    }
}

#[test]
fn in_the_sandbox() {
    each_call_is_judged_once(false);
}

#[test]
fn in_a_native_program() {
    each_call_is_judged_once(true);
}

fn each_call_is_judged_once(is_native: bool) {
    let Some(mut project) = Project::new("steps.js") else {
        return;
    };
    project.write("steps.js", include_str!("judged.js"));
    project.model = Mock::new(|request| match request.results().last() {
        Some(result) => Reply::say(result),
        None => {
            let asked = request.body["messages"][0]["content"].as_str().unwrap();
            let amount: u32 = asked.parse().unwrap();
            let arguments = json!({ "amount": amount, "to": "Ada" });
            Reply::chat(&[call(0, "pay", arguments)], "tool_calls")
        }
    });
    let configure = |project: &Project, lines: &str| {
        project.configure(lines, "");
        if !is_native {
            let text = fs::read_to_string(project.desk.folder().join("manes.toml")).unwrap();
            project
                .desk
                .write_manifest(&text.replace("[agent.a.native]", ""));
        }
    };

    configure(
        &project,
        "tools = [\"own/pay if amount <= 50 and currency? = EUR\"]",
    );
    assert_has(results(&project.pay("direct", 5000).ok()), "amount <= 50");
    assert!(project.paid().is_empty());
    let unasked = "no rule was applied to a call of own/pay";
    assert_has(project.pay("direct", 1).ok().stderr, unasked);
    assert!(!project.pay("tidy", 2).ok().stderr.contains(unasked));

    configure(&project, "tools = [\"own/pay ask\"]");
    project.pay("tidy", 3).exits(6);
    assert_has(results(&project.answer("yes").ok()), "paid");

    configure(
        &project,
        "tools = [\"own/pay if amount <= 50 once per to\"]\nbudget = [\"60 amount of own/pay per flow\"]",
    );
    assert_has(results(&project.pay("tidy", 40).ok()), "paid");

    configure(&project, "tools = [\"own/pay if amount <= 50\"]");
    assert_has(results(&project.pay("fee", 40).ok()), "paid");
    assert_has(results(&project.pay("fee", 50).ok()), "amount <= 50");
    assert_eq!(Value::from(project.paid()), json!([1, 2, 3, 40, 41]));
    project.replays("");
}
