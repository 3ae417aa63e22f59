//! A command knows nothing of Manes, so only the host can apply rules and budgets to it.

use super::{Project, assert_has};
use crate::models::mock::{Mock, Reply, call};
use serde_json::json;

/// Asks a model until it answers with a text, and pays what it says. Its arguments are the address of the shop and of the model.
const LOOP: &str = r#"
import json, os, sys, urllib.error, urllib.request

def post(url, body):
    try:
        return urllib.request.urlopen(urllib.request.Request(url, json.dumps(body).encode())).read().decode()
    except urllib.error.HTTPError as error:
        sys.exit(f"{error.code} {error.read().decode()}")

messages = [{"role": "user", "content": input()}]
tools = [{"type": "function", "function": {"name": "pay_out", "parameters": {"type": "object"}}}]
while True:
    lines = post(sys.argv[2], {"model": "m", "stream": True, "user": os.urandom(8).hex(), "messages": messages, "tools": tools}).splitlines()
    deltas = [each["delta"] for line in lines if line.startswith("data: {") for each in json.loads(line[6:])["choices"]]
    if not (calls := [call for delta in deltas for call in delta.get("tool_calls", [])]):
        break
    messages.append({"role": "assistant", "tool_calls": calls})
    for call in calls:
        result = post(sys.argv[1], json.loads(call["function"]["arguments"]))
        messages.append({"role": "tool", "tool_call_id": call["id"], "content": "paid " + result})
print("".join(delta.get("content") or "" for delta in deltas))
"#;
const OPENAI: &str = "https://api.openai.com/v1/chat/completions";

impl Project {
    fn command(&self, command: &[&str], agent: &str) {
        self.desk.write_manifest(&format!(
            "{}[agent.a]\nsubscribe = [\"a\"]\nmodels = [\"default\"]\nhttp = [\"* http://{}/\"]\n{agent}\n\
             [agent.a.native]\ncommand = {}",
            self.model.section(""),
            self.server.address,
            json!(command)
        ));
    }

    fn paying(&self, model: &str, agent: &str) {
        self.write("loop.py", LOOP);
        self.command(&["python3", "loop.py", &self.url("pay"), model], agent);
    }
}

#[test]
fn a_command_gets_the_text_as_an_argument_or_as_its_input() {
    let Some(project) = Project::new("steps.py") else {
        return;
    };
    let text = "it's $(a) `b` {text}";
    for command in [&["cat"][..], &["printf", "%s", "{text}"]] {
        project.command(command, "");
        let ran = project.manes("run a").arg(text).ok();
        assert_eq!(ran.stdout.trim(), text, "{command:?}");
    }
    project.command(&["echo", "deaf"], "");
    let told = project.manes("run a x").ok().stderr;
    assert_has(told, "add `{text}` to `command`");
    project.replays("--program");
    for (command, problem) in [
        (&["sh", "-c", "echo half; exit 3"][..], "3"),
        (&["no-such-command"], "cannot start no-such-command"),
    ] {
        project.command(command, "attempts = 1");
        assert_has(project.manes("run a x").exits(3).stderr, problem);
    }
    project.command(&["cat"], "source = \"steps.py\"");
    assert_has(project.manes("run a x").run().stderr, "has no `source`");
}

#[test]
fn rules_and_budgets_hold_for_the_model_of_a_command() {
    let Some(mut project) = Project::new("steps.py") else {
        return;
    };
    project.model = Mock::new(|request| {
        let pay = |index, amount: i32| call(index, "pay_out", json!({ "amount": amount }));
        match request.number {
            0 => Reply::chat(&[pay(0, 5000), pay(1, 90)], "tool_calls"),
            1 => Reply::say("Done."),
            _ => Reply::chat(&[pay(0, 1)], "tool_calls"),
        }
    });
    project.paying(
        OPENAI,
        "tools = [\"own/pay_out\"]\nbudget = [\"2 calls of default per flow\"]\nattempts = 1\n\
         restrict = [\"own/pay_out only if amount < 100\", \"own/pay_out ask if amount > 50\"]",
    );
    project.manes("run a Pay.").exits(6);
    assert!(project.server.requests().is_empty());
    assert_eq!(project.answer("yes").ok().stdout.trim(), "Done.");
    let last = project.model.requests().pop().unwrap();
    let [denied, paid] = last.results()[..] else {
        panic!("{}", last.text)
    };
    assert_has(denied, "amount < 100");
    assert_has(paid, "paid 0");
    project.replays("--program");

    assert_has(project.manes("run a Pay.").run().stderr, "402");
    let sent = project.server.requests();
    let amounts = Vec::from_iter(sent.iter().map(|request| &request.body["amount"]));
    assert_eq!(amounts, [90, 1, 1]);
    assert_eq!(project.model.requests().len(), 4);
}

#[test]
fn a_request_that_cannot_be_judged_is_not_sent() {
    let Some(project) = Project::new("steps.py") else {
        return;
    };
    let rule = "tools = [\"own/pay_out ask\"]\nattempts = 1";
    project.paying(&project.url("api/chat"), rule);
    let ran = project.manes("run a Pay.").exits(3);
    assert_has(ran.stderr, "cannot apply the rule for own/pay_out");
    assert!(project.server.requests().is_empty());
}

#[test]
fn a_model_under_an_http_grant_is_reached_and_a_budget_warns() {
    let Some(mut project) = Project::new("steps.py") else {
        return;
    };
    project.server = Mock::new(|_| Reply::say("From the server."));
    let budget = "budget = [\"1 tokens per flow\"]";
    project.paying(&project.url("v1/chat/completions"), budget);
    let ran = project.manes("run a Pay.").ok();
    assert_eq!(ran.stdout.trim(), "From the server.");
    assert_has(ran.stderr, "no budget counts the requests");
    assert!(project.model.requests().is_empty());
}
