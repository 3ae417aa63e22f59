//! Lets an attempt wait for the ledger, and measures how long the ledger is stuck.

use super::buffer::{PendingAppend, settled};
use super::{Journal, LiveJournal};
use crate::abort::AbortReason;
use manes_ledger::LedgerError;
use std::time::Duration;

/// If an append takes longer than this, the ledger counts as stuck. That time does not count for
/// the attempt's deadline. Shorter waits do.
const STUCK: Duration = Duration::from_secs(1);

impl Journal {
    /// Passes the collected records to the ledger without waiting. Returns the last piece that was
    /// passed on.
    pub(super) fn submit(&self) -> Option<PendingAppend> {
        self.with(|mode| {
            let live = mode.live()?;
            live.pieces.submit();
            live.pieces.last()
        })
    }

    /// Waits until all records so far are durable.
    pub(crate) async fn flush(&self) -> Result<(), AbortReason> {
        let last = self.submit();
        self.wait(last).await
    }

    /// Waits until all records so far are durable. This is for tasks outside the attempt, because
    /// the attempt's deadline does not take this wait into account.
    ///
    /// # Errors
    /// Fails if the ledger fails.
    pub async fn durable(&self) -> Result<(), LedgerError> {
        let last = self.submit();
        settled(last).await
    }

    /// Waits until all records so far are durable. This is for data that leaves the host in the
    /// background, beside the attempt's own calls. After the end of the attempt, no more data may
    /// leave.
    ///
    /// # Errors
    /// Fails if the ledger fails, or if the attempt has ended.
    pub async fn durable_before_sending(&self) -> Result<(), LedgerError> {
        let last = self.with(|mode| {
            let live = mode.live().filter(|live| !live.has_ended)?;
            live.pieces.submit();
            Some(live.pieces.last())
        });
        settled(last.ok_or(LedgerError::Closed)?).await
    }

    /// Passes the collected records to the ledger if they are a complete piece. Before that, it
    /// waits until the previous piece is durable. So a guest cannot record faster than the ledger
    /// writes, and the amount of waiting records stays small.
    ///
    /// # Errors
    /// Fails if the ledger fails.
    pub async fn keep_pace(&self) -> Result<(), AbortReason> {
        let complete =
            |live: &mut LiveJournal| live.pieces.is_complete().then(|| live.pieces.last());
        let Some(last) = self.with(|mode| mode.live().and_then(complete)) else {
            return Ok(());
        };
        self.wait(last).await?;
        self.submit();
        Ok(())
    }

    /// Passes the collected records to the ledger, unless it is still writing earlier ones.
    pub(crate) fn pass_on(&self) {
        if self
            .with(|mode| mode.live()?.pieces.last())
            .is_none_or(|last| last.borrow().is_some())
        {
            self.submit();
        }
    }

    /// Waits until the records that were passed to the ledger are durable.
    ///
    /// # Errors
    /// Fails if the ledger fails.
    pub async fn settle(&self) -> Result<(), AbortReason> {
        self.wait(self.with(|mode| mode.live()?.pieces.last()))
            .await
    }

    async fn wait(&self, piece: Option<PendingAppend>) -> Result<(), AbortReason> {
        let now = || self.system.clock.monotonic_ns();
        let since = now();
        self.with(|mode| mode.live().map(|live| live.waits_since = Some(since)));
        let result = settled(piece).await;
        let waited = now().saturating_sub(since);
        self.with(|mode| {
            if let Some(live) = mode.live() {
                live.waits_since = None;
                live.stuck_ns += if Duration::from_nanos(waited) < STUCK || live.excused.is_some() {
                    0
                } else {
                    waited
                };
            }
        });
        result.map_err(|error| AbortReason::Ledger(error.to_string()))
    }

    /// Waits for work that has a deadline of its own. This time does not count for the attempt's deadline.
    pub async fn without_deadline<T>(&self, work: impl Future<Output = T>) -> T {
        let now = self.system.clock.monotonic_ns();
        self.with(|mode| {
            mode.live()
                .map(|live| live.excused.get_or_insert((0, now)).0 += 1)
        });
        let _excused = ExcusedWait(self);
        work.await
    }

    /// The time that does not count for the attempt's deadline, because the attempt waited for the ledger
    /// or for a provider with its own deadline, or waits now.
    #[must_use]
    pub fn stuck(&self) -> Duration {
        let now = self.system.clock.monotonic_ns();
        let stuck = |live: &mut LiveJournal| {
            let since = live.excused.map(|(_, since)| since).or(live.waits_since);
            live.stuck_ns + since.map_or(0, |since| now.saturating_sub(since))
        };
        Duration::from_nanos(self.with(|mode| mode.live().map_or(0, stuck)))
    }

    /// Lets none of the time so far count for the deadline.
    pub(crate) fn renew_deadline(&self) {
        let now = self.system.clock.monotonic_ns();
        self.with(|mode| {
            if let Some(live) = mode.live() {
                // An open wait adds its own time when it ends.
                let until = live
                    .excused
                    .map(|(_, since)| since)
                    .or(live.waits_since)
                    .unwrap_or(now);
                live.stuck_ns = live.stuck_ns.max(until.saturating_sub(live.began_ns));
            }
        });
    }
}

/// Ends a wait of [`Journal::without_deadline`] when it is dropped.
struct ExcusedWait<'a>(&'a Journal);

impl Drop for ExcusedWait<'_> {
    fn drop(&mut self) {
        let now = self.0.system.clock.monotonic_ns();
        self.0.with(|mode| {
            let Some(live) = mode.live() else { return };
            live.excused = match live.excused {
                Some((waits @ 2.., since)) => Some((waits - 1, since)),
                last => {
                    live.stuck_ns += last.map_or(0, |(_, since)| now.saturating_sub(since));
                    None
                }
            };
        });
    }
}
