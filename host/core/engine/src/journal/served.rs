//! What the journal knows about the state of providers. See [`crate::recorded::served`].

use super::Journal;
use crate::recorded::served::ServedCall;

impl Journal {
    /// The agent's recorded call with this number, if it has reached its provider.
    pub(crate) fn take_served(&self, call: u64) -> Option<ServedCall> {
        self.with(|mode| mode.live()?.served.calls.remove(&call))
    }

    /// Notes that the state of a provider no longer follows from the records.
    pub(crate) fn note_gap(&self, provider: &str) {
        self.with(|mode| {
            mode.live()
                .map(|live| live.served.gaps.insert(provider.to_owned()))
        });
    }

    pub(crate) fn has_gap(&self, provider: &str) -> bool {
        self.with(|mode| {
            mode.live()
                .is_some_and(|live| live.served.gaps.contains(provider))
        })
    }
}
