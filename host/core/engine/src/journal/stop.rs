//! The call before which a replay stops.

use super::{Journal, JournalMode};
use manes_policy::cursor::{Misfits, ReplayCursor};
use manes_policy::function::FunctionId;

/// Where and how a replay stops.
#[derive(Debug, Clone, Copy)]
pub struct Stop {
    /// The number of the call.
    pub call: u64,
    /// True if that is its number in the record. Another component may count differently, for example after a new line in its log.
    pub counts_as_recorded: bool,
    /// True if the guest is asked for the stack of its script there.
    pub asks_script: bool,
}

impl Journal {
    /// Stops the run before a call.
    #[must_use]
    pub const fn until(mut self, stop: Option<Stop>) -> Self {
        self.until = stop;
        self
    }

    /// The stop before this call, if there is one.
    pub(crate) fn stop_before(&self, call: u64, function: &FunctionId) -> Option<Stop> {
        self.until.filter(|stop| match stop.counts_as_recorded {
            true => self.with_cursor(|cursor| cursor.is_next(stop.call, function)) == Some(true),
            false => stop.call == call,
        })
    }

    /// How well the clock readings of a what-if replay have fitted the recorded ones so far.
    #[must_use]
    pub fn misfits(&self) -> Misfits {
        self.with_cursor(ReplayCursor::misfits).unwrap_or_default()
    }

    /// Looks at the calls that a replay has not made yet.
    pub(crate) fn with_cursor<T>(&self, read: impl FnOnce(&ReplayCursor) -> T) -> Option<T> {
        self.with(|mode| match mode {
            JournalMode::Replaying(cursor) => Some(read(cursor)),
            JournalMode::Live(_) | JournalMode::Recovering(..) => None,
        })
    }
}
