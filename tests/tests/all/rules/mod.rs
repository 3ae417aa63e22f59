//! Goal: a rule does what it appears to say, or Manes reports it. Method: real processes call mocks, which count what arrives.

mod capabilities;
mod changes;
mod held;
mod limits;
mod mistakes;
mod requests;
mod tools;
mod ways;

use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, component};
use crate::users::{listed, manes};
use serde_json::Value;

/// A project whose agent performs the operations in its event. `lines` continue its section.
fn scripted(lines: &str) -> Desk {
    let script = component("script");
    Desk::new(&format!(
        "results = ['out']\n[agent.a]\ncomponent = {script:?}\nsubscribe = ['a']\npublish = ['out']\n{lines}"
    ))
}

fn run(desk: &Desk, data: Value) -> Cmd {
    manes(desk, "run a").arg(data.to_string())
}

fn question(desk: &Desk) -> Value {
    manes(desk, "answer").json()[0]["question"].clone()
}

fn answer(desk: &Desk, words: &str) -> Cmd {
    manes(
        desk,
        &format!("answer {} {words}", listed(desk, "answer", "id")[0]),
    )
}

/// Checks that each flow has needed one attempt, and replays it.
#[track_caller]
fn replays(desk: &Desk) {
    for flow in listed(desk, "flows", "flow") {
        let replayed = manes(desk, "replay").arg(flow).ok().stdout;
        assert!(
            replayed.starts_with("identical: 1 activation,"),
            "{replayed}"
        );
    }
    manes(desk, "verify").ok();
}

fn edit(desk: &Desk, old: &str, new: &str) {
    let text = std::fs::read_to_string(desk.manifest()).unwrap();
    assert!(text.contains(old), "{text}");
    desk.write_manifest(&text.replace(old, new));
}
