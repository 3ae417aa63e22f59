//! Renews the default limits of an agent that makes progress. Only the results that the guest gets decide, so a replay renews them
//! at the same calls.

use super::call::CallPath;
use crate::content::http::QUIET_MAX;
use crate::interface::InterfaceFunction;
use crate::limits::{RENEWALS_MAX, Renewed};
use manes_format::value::Value;
use std::time::Duration;

#[derive(Debug, Default)]
pub(super) struct Progress {
    renewed: Renewed,
    renewals: u64,
    is_fuel_due: bool,
    /// The reads of `wasi:io` since the last piece of a response. With the next one, they no longer count for `calls_max`.
    pub(super) stream_reads: u64,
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
        if self.progress.renewals <= RENEWALS_MAX {
            self.renew(Duration::ZERO);
        }
    }

    /// Records a piece of a response, and passes it to the ledger. Each one is progress, because `recorded_mib` bounds their number.
    pub(crate) async fn pass_piece(
        &mut self,
        function: &InterfaceFunction,
        piece: Value,
    ) -> wasmtime::Result<()> {
        self.call(function, vec![piece]).await?;
        self.renew(QUIET_MAX);
        self.outward -= std::mem::take(&mut self.progress.stream_reads);
        self.journal.pass_on_in_turn();
        Ok(())
    }

    /// The default deadline begins anew after `pause`.
    fn renew(&mut self, pause: Duration) {
        let Renewed {
            fuel,
            deadline,
            local_calls,
        } = self.progress.renewed;
        self.progress.is_fuel_due = fuel;
        if deadline {
            self.journal.renew_deadline(pause);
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
