//! `manes:agent`: the log, the context and the pieces of a response, which are part of the base world.

use super::call::ClassifiedCall;
use super::facts::Classification;

/// Classifies a call; `None` if the function has no entry.
pub(super) fn classify(call: &ClassifiedCall<'_>) -> Option<Classification> {
    match (call.interface, call.name) {
        ("log", "write") | ("context", "config" | "attempt") | ("response", "head" | "piece") => {
            Some(Classification::local())
        }
        // Agents and capabilities export these functions and never import them.
        ("handler", "describe" | "handle") | ("capability", "effects") => Some(
            Classification::refused("an agent's entry point cannot be imported"),
        ),
        _ => None,
    }
}
