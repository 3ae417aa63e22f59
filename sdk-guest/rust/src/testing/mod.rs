//! Runs handlers in native tests, without a host and without Wasm.
//!
//! | to test | use |
//! |---|---|
//! | one handler | [`event`], [`run`], [`json`] |
//! | its use of settings and the attempt number | [`set_config`], [`set_attempt`] |
//! | its log lines | [`take_logs`] |
//! | its changes of the [memory](crate::memory) | [`memory::get`](crate::memory::get) after the handler |
//! | its calls of capabilities | mocks from [`imports!`](crate::imports), [`take_calls`] |
//! | several agents and the events between them | [`Bus`] |
//!
//! ```
//! use manes_sdk::{prelude::*, testing};
//!
//! struct Double;
//! impl Agent for Double {
//!     type Input = i64;
//!     const INFO: Info = Info::new("double", "0.1.0", "Doubles numbers")
//!         .subscribes(&["number.given"])
//!         .publishes(&["number.doubled"]);
//!     fn handle(number: i64, _event: &Event) -> Handled {
//!         emit("number.doubled", &(number * 2))
//!     }
//! }
//!
//! let drafts = testing::run::<Double>(&testing::event("number.given", &21)).unwrap();
//! assert_eq!(testing::json(&drafts[0]), 42);
//! ```
//!
//! Invariant: all state belongs to one thread. `cargo test` runs each test on its own thread, so
//! tests do not affect each other. A test with several parts can call [`reset`] between them. This
//! module does not exist in Wasm builds.

mod bus;
mod delivery;
mod flow;
pub(crate) mod memory;
#[doc(hidden)]
pub mod mock;
pub(crate) mod tasks;
mod time;
mod topic;

#[cfg(test)]
mod tests;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use serde::Serialize;

use crate::log::Level;
use crate::{Agent, Draft, Event, Handled, Payload};

pub use bus::Bus;
pub use flow::{FailedEvent, FailureKind, Flow};
pub use mock::{Call, calls, take_calls};

/// One line of the log.
#[derive(Debug, Clone)]
pub struct Line {
    /// The level.
    pub level: Level,
    /// The formatted message.
    pub message: String,
    /// The fields as pairs of name and value, in the order of the call.
    pub fields: Vec<(String, String)>,
}

/// The settings of an agent.
type Config = BTreeMap<String, String>;

thread_local! {
    static CONFIG: RefCell<Config> = const { RefCell::new(BTreeMap::new()) };
    static ATTEMPT: Cell<u32> = const { Cell::new(1) };
    static LOGS: RefCell<Vec<Line>> = const { RefCell::new(Vec::new()) };
}

/// Sets the config of this thread, which [`context::config`](crate::context::config) reads. It
/// replaces all earlier entries.
pub fn set_config(entries: &[(&str, &str)]) {
    CONFIG.set(config_of(entries));
}

/// Sets the number that [`context::attempt`](crate::context::attempt) returns on this thread. It is
/// 1 by default.
pub fn set_attempt(attempt: u32) {
    ATTEMPT.set(attempt);
}

/// Returns the lines logged on this thread since the last `take_logs`, and removes them.
pub fn take_logs() -> Vec<Line> {
    LOGS.take()
}

/// Resets the state of this thread: removes mocks, calls, the memory, log lines and config, and sets the
/// attempt number to 1.
pub fn reset() {
    mock::reset();
    memory::reset();
    take_logs();
    set_config(&[]);
    set_attempt(1);
}

/// Creates an event with a JSON payload and typical attributes.
///
/// # Panics
///
/// If the payload has no JSON form.
#[must_use]
#[expect(
    clippy::expect_used,
    reason = "a test helper: the mistake is the test's"
)]
pub fn event<T: Serialize + ?Sized>(topic: &str, payload: &T) -> Event {
    Event {
        id: "event-1".to_owned(),
        topic: topic.to_owned(),
        source: "client/test".to_owned(),
        flow: "4bf92f3577b34da6a3ce929d0e0e4736".to_owned(),
        cause: None,
        time: time::rfc3339(0),
        content_type: "application/json".to_owned(),
        data: Payload::Text(serde_json::to_string(payload).expect("payload serialises")),
        extensions: Vec::new(),
    }
}

/// Creates the event that a host would deliver for a draft, to pass it on to another handler.
#[must_use]
pub fn delivered(draft: &Draft) -> Event {
    Event {
        topic: draft.topic.clone(),
        content_type: draft.content_type.clone(),
        data: draft.data.clone(),
        extensions: draft.extensions.clone(),
        ..event("", &())
    }
}

/// Handles one event in the same way as the component: decodes the payload and calls the handler.
///
/// # Errors
///
/// The failure of the handler, or [`Failure::Reject`](crate::Failure::Reject) if the payload cannot
/// be decoded.
pub fn run<A: Agent>(event: &Event) -> Handled {
    memory::attempt(A::INFO.name(), event, || crate::dispatch::<A>(event))
}

/// Returns the payload of a draft as JSON, or `null` if it is not JSON.
#[must_use]
pub fn json(draft: &Draft) -> serde_json::Value {
    match &draft.data {
        Payload::Text(text) => serde_json::from_str(text).unwrap_or_default(),
        Payload::Binary(bytes) => serde_json::from_slice(bytes).unwrap_or_default(),
    }
}

/// Replaces the config and the attempt number of this thread during one delivery. Dropping the
/// guard restores them, also after a panic.
struct ContextGuard {
    config: Config,
    attempt: u32,
}

impl ContextGuard {
    fn enter(config: &Config, attempt: u32) -> Self {
        Self {
            config: CONFIG.replace(config.clone()),
            attempt: ATTEMPT.replace(attempt),
        }
    }
}

impl Drop for ContextGuard {
    fn drop(&mut self) {
        CONFIG.set(std::mem::take(&mut self.config));
        ATTEMPT.set(self.attempt);
    }
}

fn config_of(entries: &[(&str, &str)]) -> Config {
    entries
        .iter()
        .map(|&(key, value)| (key.to_owned(), value.to_owned()))
        .collect()
}

pub(crate) fn config(key: &str) -> Option<String> {
    CONFIG.with_borrow(|config| config.get(key).cloned())
}

pub(crate) fn attempt() -> u32 {
    ATTEMPT.get()
}

pub(crate) fn log(level: Level, message: &str, fields: &[(String, String)]) {
    LOGS.with_borrow_mut(|logs| {
        logs.push(Line {
            level,
            message: message.to_owned(),
            fields: fields.to_vec(),
        })
    });
}
