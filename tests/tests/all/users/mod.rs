//! Users: their memory, rules, budgets and cases, and erasing them.
//!
//! Goal: nothing of one user reaches another, and nothing stays of a forgotten one. Method: real hosts run the fixture `remember`,
//! and a role whose model repeats all that it sees.

mod budgets;
mod cases;
mod forget;
mod meaning;
mod memory;

use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, component};
use serde_json::Value;

/// A desk with the fixture `remember` on the topic `do`. `more` continues its section.
fn desk(more: &[&str]) -> Desk {
    Desk::new(&format!(
        "results = [\"memory.*\"]\n[agent.a]\ncomponent = {:?}\nsubscribe = [\"do\"]\npublish = [\"memory.*\"]\nmemory = [\"*\"]\n\
         capabilities = [\"manes:schedule/schedules\"]\n{}",
        component("remember"),
        more.join("\n")
    ))
}

/// A command whose arguments have no spaces.
pub(crate) fn manes(desk: &Desk, words: &str) -> Cmd {
    Cmd::manes(desk).args(words.split_whitespace())
}

fn run(desk: &Desk, options: &str, steps: &Value) -> Cmd {
    manes(desk, &format!("run {options} do")).arg(steps.to_string())
}

/// The results of the steps in a flow.
#[track_caller]
fn results(command: Cmd) -> Value {
    serde_json::from_str(command.json()["results"][0]["data"].as_str().unwrap()).unwrap()
}

/// One field of each item that a command lists.
#[track_caller]
pub(crate) fn listed(desk: &Desk, words: &str, field: &str) -> Vec<String> {
    let list = manes(desk, words).json();
    list.as_array()
        .unwrap()
        .iter()
        .map(|item| item[field].as_str().unwrap_or_default().to_owned())
        .collect()
}
