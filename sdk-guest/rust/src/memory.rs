//! The memory of the agent. It outlives attempts, flows and the host.
//!
//! The line `memory = ["agent/*"]` in the agent's section grants its own keys, `flow/*` the keys of the current flow,
//! `user/*` and `thread/*` those of the event's user and thread,
//! and `shared/NAME/*` keys of all agents. Changes become visible together with the emitted events. If the attempt
//! fails, it has changed nothing.
//!
//! ```
//! use manes_sdk::{memory, prelude::*, testing};
//!
//! struct Counter;
//! impl Agent for Counter {
//!     type Input = String;
//!     const INFO: Info = Info::new("counter", "0.1.0", "Counts visits");
//!     fn handle(name: String, _event: &Event) -> Handled {
//!         let key = format!("agent/visits/{name}");
//!         let visits = memory::get(&key)?.map_or(Ok(0), |entry| entry.json::<u32>())? + 1;
//!         memory::put(&key, &visits, None)?;
//!         emit("visit.counted", &visits)
//!     }
//! }
//!
//! let event = testing::event("visit.begun", "Ada");
//! testing::run::<Counter>(&event).unwrap();
//! let drafts = testing::run::<Counter>(&event).unwrap();
//! assert_eq!(testing::json(&drafts[0]), 2);
//! ```
//!
//! In native tests, the memory is a map of the thread. [`testing::reset`](crate::testing::reset) empties it.

use crate::{Failure, reject, retry};
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use crate::bindings::memory::manes::memory::memory::{Entry, Error, Hit};

#[cfg(target_arch = "wasm32")]
use crate::bindings::memory::manes::memory::memory as host;
#[cfg(not(target_arch = "wasm32"))]
use crate::testing::memory as host;

/// Number of entries that [`scan`] reads at once.
const PAGE: u32 = 100;

/// Returns the entry with this key.
///
/// # Errors
/// See [`Error`]. It converts into a [`Failure`], so `?` ends the handler.
pub fn get(key: &str) -> Result<Option<Entry>, Error> {
    host::get(key)
}

/// Adds an entry or replaces its value, as JSON. With `expected`, only if the entry has this version; 0 stands
/// for a missing entry.
///
/// # Errors
/// [`Error::Conflict`] if the entry has another version. If another attempt changes the entry later, before this one ends,
/// the event is handled again.
pub fn put(key: &str, value: &impl Serialize, expected: Option<u64>) -> Result<(), Error> {
    host::put(key, &json(value)?, expected)
}

/// Adds an entry with a new key that begins with `prefix`, and returns the key. The key has the time of the call.
///
/// # Errors
/// See [`Error`].
pub fn append(prefix: &str, value: &impl Serialize) -> Result<String, Error> {
    host::append(prefix, &json(value)?)
}

/// Removes an entry. `expected` means the same as in [`put`].
///
/// # Errors
/// Like [`put`].
pub fn remove(key: &str, expected: Option<u64>) -> Result<(), Error> {
    host::remove(key, expected)
}

/// Returns all entries whose keys begin with `prefix`, in the order of their keys.
///
/// # Errors
/// See [`Error`].
pub fn scan(prefix: &str) -> Result<Vec<Entry>, Error> {
    let mut all: Vec<Entry> = Vec::new();
    loop {
        let after = all.last().map_or("", |entry| &entry.key);
        let page = host::scan(prefix, after, PAGE)?;
        if page.is_empty() {
            return Ok(all);
        }
        all.extend(page);
    }
}

/// Returns the entries whose keys begin with `prefix` and whose values have at least one of these words, best first.
/// Changes of this attempt are not found.
///
/// # Errors
/// See [`Error`].
pub fn search(prefix: &str, words: &str, limit: u32) -> Result<Vec<Hit>, Error> {
    host::search(prefix, words, limit)
}

/// Adds to a counter. A missing entry counts as 0. Attempts that add at the same time all count, and none of them is repeated.
///
/// # Errors
/// [`Error::Invalid`] if the value of the entry is not a whole number.
pub fn add(key: &str, amount: i64) -> Result<(), Error> {
    host::add(key, amount)
}

/// Adds a text to the set `prefix`, which ends with a slash.
///
/// # Errors
/// See [`Error`].
pub fn add_member(prefix: &str, member: &str) -> Result<(), Error> {
    host::add_member(prefix, member)
}

/// Removes a text from a set. If another attempt adds it before this one ends, it stays.
///
/// # Errors
/// See [`Error`].
pub fn remove_member(prefix: &str, member: &str) -> Result<(), Error> {
    host::remove_member(prefix, member).map(drop)
}

/// Returns the members of a set.
///
/// # Errors
/// See [`Error`].
pub fn members(prefix: &str) -> Result<Vec<String>, Error> {
    scan(prefix)?.iter().map(Entry::json).collect()
}

fn json(value: &impl Serialize) -> Result<String, Error> {
    serde_json::to_string(value)
        .map_err(|error| Error::Invalid(format!("the value cannot be written as JSON: {error}")))
}

impl Entry {
    /// Reads the value as JSON.
    ///
    /// # Errors
    /// The value has another form. The error converts into a [`Failure`].
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, Error> {
        let parsed = serde_json::from_str(&self.value);
        parsed.map_err(|error| Error::Invalid(format!("the value of {}: {error}", self.key)))
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        match error {
            Error::Denied(why) | Error::Invalid(why) => reject(why),
            Error::Conflict(version) => retry(
                format!("another attempt has changed the memory first, to version {version}"),
                0,
            ),
        }
    }
}
