//! Checks the names and numbers that many sections have.

use manes_engine::provider::{BASE, WASI};

/// Longest time limit of a model or server, in seconds.
pub(crate) const SECONDS_MAX: u64 = 86_400;
/// Largest `concurrency` of an agent, a model or a server.
pub(crate) const CONCURRENCY_MAX: u32 = 100_000;
/// Names that no section can have.
pub(crate) const RESERVED_NAMES: [&str; 4] = [BASE, WASI, "none", "host"];

pub(crate) fn check_concurrency(concurrency: Option<u32>) -> Result<(), String> {
    match concurrency {
        None | Some(1..=CONCURRENCY_MAX) => Ok(()),
        _ => Err(format!("concurrency must be from 1 to {CONCURRENCY_MAX}")),
    }
}

pub(crate) fn check_seconds(seconds: u64) -> Result<(), String> {
    match seconds {
        1..=SECONDS_MAX => Ok(()),
        _ => Err(format!("write a number of seconds from 1 to {SECONDS_MAX}")),
    }
}

/// Checks the name of an agent or capability. Names appear in topics, records and messages, so they
/// consist of letters, digits, `-` and `_`.
///
/// # Errors
/// The rule that the name breaks.
pub fn check_name(name: &str) -> Result<(), String> {
    let plain = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    if name.is_empty() || name.len() > 64 || !name.chars().all(plain) {
        return Err(format!(
            "the name {name:?} is invalid; use only letters, digits, - and _, at most 64 characters"
        ));
    }
    if RESERVED_NAMES.contains(&name) {
        Err(format!(
            "the name {name} is reserved by the host; choose another name"
        ))
    } else {
        Ok(())
    }
}
