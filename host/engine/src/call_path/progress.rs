//! Renews the default limits of an agent that makes progress. Only the results that the guest gets decide, so a replay renews them
//! at the same calls.

use super::call::CallPath;
use crate::limits::{RENEWALS_MAX, Renewed};

#[derive(Debug, Default)]
pub(super) struct Progress {
    renewed: Renewed,
    renewals: u64,
    is_fuel_due: bool,
}

impl CallPath {
    /// Lets progress renew these limits.
    #[must_use]
    pub const fn renewing(mut self, renewed: Renewed) -> Self {
        self.progress.renewed = renewed;
        self
    }

    /// Notes a new result of a model or tool.
    pub(super) fn note_progress(&mut self) {
        self.progress.renewals += 1;
        if self.progress.renewals > RENEWALS_MAX {
            return;
        }
        let Renewed {
            fuel,
            deadline,
            local_calls,
        } = self.progress.renewed;
        self.progress.is_fuel_due = fuel;
        if deadline {
            self.journal.renew_deadline();
        }
        if local_calls {
            self.local = 0;
        }
    }

    /// The fuel with which the guest goes on, if its last call has renewed it.
    pub(crate) fn take_renewed_fuel(&mut self) -> Option<u64> {
        std::mem::take(&mut self.progress.is_fuel_due).then_some(self.limits().fuel)
    }
}
