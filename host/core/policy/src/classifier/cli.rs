//! `wasi:cli`: environment, exit, standard streams and terminals. All of them are part of the base
//! world.
//!
//! Grants limit the visible environment variables, terminals do not exist, and all output goes into
//! the record.

use super::call::{ClassifiedCall, HandleUpdate, same_facts_for_handles};
use super::facts::{CallFacts, Classification};
use super::handle::HandleFacts;
use manes_format::value::Value;

/// Classifies a call; `None` if the function has no entry.
pub(super) fn classify(call: &ClassifiedCall<'_>) -> Option<Classification> {
    match (call.interface, call.name) {
        ("environment", "get-environment" | "get-arguments" | "initial-cwd")
        | ("exit", "exit" | "exit-with-code")
        | ("stdin", "get-stdin")
        | ("stdout", "get-stdout")
        | ("stderr", "get-stderr")
        | ("terminal-stdin", "get-terminal-stdin")
        | ("terminal-stdout", "get-terminal-stdout")
        | ("terminal-stderr", "get-terminal-stderr") => Some(Classification::local()),
        // Commands export this function and never import it.
        ("run", "run") => Some(Classification::refused(
            "a command's entry point cannot be imported",
        )),
        _ => None,
    }
}

/// Marks the standard streams as part of the base world. Their data goes only into the record.
pub(super) fn handle_updates(call: &ClassifiedCall<'_>, outcome: &Value) -> Vec<HandleUpdate> {
    match (call.interface, call.name) {
        ("stdin", "get-stdin") => same_facts_for_handles(
            outcome,
            &HandleFacts::Input {
                from: CallFacts::Base,
            },
        ),
        ("stdout", "get-stdout") | ("stderr", "get-stderr") => same_facts_for_handles(
            outcome,
            &HandleFacts::Output {
                to: CallFacts::Base,
            },
        ),
        _ => Vec::new(),
    }
}
