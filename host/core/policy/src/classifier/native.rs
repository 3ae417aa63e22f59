//! `manes:native`: the pipe between a native program and its driver. What the program asks for becomes a call of its own.

use super::call::ClassifiedCall;
use super::facts::{CallFacts, Classification, Effect};

/// The interface of that pipe.
pub const PROCESS: &str = "manes:native/process";

/// Classifies a call; `None` if the function has no entry.
pub(super) fn classify(call: &ClassifiedCall<'_>) -> Option<Classification> {
    match (call.interface, call.name) {
        ("process", "begin" | "exchange") => Some(Classification::local()),
        ("process", "act") => Some(Classification {
            effect: Effect::Write,
            facts: CallFacts::Base,
        }),
        _ => None,
    }
}
