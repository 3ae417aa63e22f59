//! `wasi:clocks`: clock readings are part of the base world. A timer only creates a handle to wait
//! for.
//!
//! Both are local. Their outcomes are recorded, so a replay gets the same time and does not wait.

use super::call::ClassifiedCall;
use super::facts::{CallFacts, Classification, Effect};

/// Classifies a call; `None` if the function has no entry.
pub(super) fn classify(call: &ClassifiedCall<'_>) -> Option<Classification> {
    Some(match (call.interface, call.name) {
        ("monotonic-clock" | "wall-clock", "now" | "resolution")
        | ("timezone", "display" | "utc-offset") => Classification::local(),
        ("monotonic-clock", "subscribe-instant" | "subscribe-duration") => Classification {
            effect: Effect::Local,
            facts: CallFacts::Timer,
        },
        _ => return None,
    })
}
