//! The tasks that a fork inherits: its original attempt has started them before the call at which the fork begins.
//!
//! The guest knows them by their ids in the original flow. A task that runs in the new flow has another key there, because the
//! original may still be open.

use manes_format::ids::{ActivationId, Digest, EventKey, hash};
use manes_format::value::Value;
use std::collections::HashMap;

/// What a fork gets if it waits for a task of its original attempt.
#[derive(Debug, Clone)]
pub enum InheritedTask {
    /// The outcome that the original attempt got.
    Ended(Value),
    /// The original attempt never got an outcome, so the task starts again when the fork needs it.
    Unfinished {
        /// The event with which it began.
        draft: Value,
        /// The leaf hash of the start of the original attempt.
        cause: Digest,
    },
    /// An attempt in this task was forked as well. The outcome is what follows from it.
    Forked,
}

/// The inherited tasks of an attempt, by their ids in the original flow.
pub type InheritedTasks = HashMap<EventKey, InheritedTask>;

/// The key that the task with this id has in the flow of a fork.
#[must_use]
pub fn key_in_fork(fork: &ActivationId, id: &EventKey) -> EventKey {
    EventKey(hash("inherited", &[&fork.0, &id.0]))
}
