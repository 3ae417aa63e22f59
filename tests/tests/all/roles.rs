//! Roles: agents that are prompts for a model.
//!
//! Goal: a role remembers its conversations, and the model sees them. Method: a scripted model whose answers depend on its
//! instructions, in a real host.

use crate::cli::cmd::Cmd;
use crate::cli::desk::Desk;
use serde_json::Value;

const MANIFEST: &str = r#"
results = ["clerk.done"]
[role.clerk]
prompt = "You are a clerk."
memory = "shared"
examples = [{ event = "Hello", answer = "Good day" }]
[model.default]
uses = "script:model.toml"
"#;

const MODEL: &str = r#"
[[reply]]
instructions = "Write a summary*"
text = "Ada came often."

[[reply]]
instructions = "*Ada came often.*Question: visit 40*"
text = "I know everything."

[[reply]]
instructions = "*You remember*"
text = "I know you."

[[reply]]
instructions = "You are a clerk."
text = "Who are you?"
"#;

#[test]
fn a_role_remembers_and_writes_a_summary() {
    let desk = Desk::new(MANIFEST);
    std::fs::write(desk.folder().join("model.toml"), MODEL).expect("a script");
    let up = desk.up();
    let ask = |visit: usize| {
        let text = format!("visit {visit}");
        let ran = Cmd::manes(&desk).args(["run", "clerk", &text]).ok();
        ran.stdout.trim().to_owned()
    };
    let answers: Vec<String> = (0..51).map(ask).collect();
    assert_eq!(
        (&*answers[0], &*answers[1], &*answers[49]),
        ("Who are you?", "I know you.", "I know you.")
    );
    // The summary replaces the oldest 30 of 50 conversations. The model sees the last ten.
    assert_eq!(answers[50], "I know everything.");
    let memory = Cmd::manes(&desk)
        .args(["memory", "list", "agents/clerk/"])
        .json();
    let keys: Vec<&str> = memory
        .as_array()
        .expect("entries")
        .iter()
        .filter_map(|entry: &Value| entry["key"].as_str())
        .collect();
    let episodes = keys.iter().filter(|key| key.contains("/episodes/"));
    assert_eq!((keys.len(), episodes.count()), (22, 21), "{keys:?}");
    up.terminate();
}
