//! `wasi:random`: part of the base world. The outcomes are recorded, so a replay gets the same
//! numbers.

use super::call::ClassifiedCall;
use super::facts::Classification;

/// Classifies a call; `None` if the function has no entry.
pub(super) fn classify(call: &ClassifiedCall<'_>) -> Option<Classification> {
    match (call.interface, call.name) {
        ("random", "get-random-bytes" | "get-random-u64")
        | ("insecure", "get-insecure-random-bytes" | "get-insecure-random-u64")
        | ("insecure-seed", "insecure-seed") => Some(Classification::local()),
        _ => None,
    }
}
