//! Lets an attempt wait for the ledger, and measures how long the ledger is stuck.

use super::buffer::{PendingAppend, settled};
use super::stopwatch::{Stopwatch, WaitId};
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
        let (journal, last) = (self.clone(), last.ok_or(LedgerError::Closed)?);
        // A server that does not read stops the polling of this future, and must not keep the wait open.
        let waiting = tokio::spawn(async move {
            let _wait = journal.begin_wait(STUCK);
            settled(last).await
        });
        waiting.await.unwrap_or(Err(LedgerError::Closed))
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

    /// Passes the collected records to the ledger as soon as the earlier ones are durable. The guest goes on meanwhile, so a
    /// slow ledger gets more records at once.
    pub(crate) fn pass_on_in_turn(&self) {
        let earlier = self.with(|mode| {
            let pieces = &mut mode.live()?.pieces;
            (!std::mem::replace(&mut pieces.is_due, true)).then(|| pieces.last())
        });
        let (Some(earlier), journal) = (earlier, self.clone()) else {
            return;
        };
        tokio::spawn(async move {
            // The attempt learns of a failure at its next wait for the ledger.
            let _failed = settled(earlier).await;
            journal.with(|mode| {
                if let Some(live) = mode.live().filter(|live| !live.has_ended) {
                    live.pieces.is_due = false;
                    live.pieces.submit();
                }
            });
        });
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
        let _wait = self.begin_wait(STUCK);
        let result = settled(piece).await;
        result.map_err(|error| AbortReason::Ledger(error.to_string()))
    }

    /// Waits for work that has a deadline of its own. This time does not count for the attempt's deadline.
    pub async fn without_deadline<T>(&self, work: impl Future<Output = T>) -> T {
        let _wait = self.begin_wait(Duration::ZERO);
        work.await
    }

    /// The time that does not count for the attempt's deadline, because the attempt waited for the ledger
    /// or for a provider with its own deadline, or waits now.
    #[must_use]
    pub fn stuck(&self) -> Duration {
        let excused = self.with_stopwatch(|watch, now| watch.excused(now));
        Duration::from_nanos(excused.unwrap_or_default())
    }

    /// Lets neither the time so far nor the next `pause` count for the deadline.
    pub(crate) fn renew_deadline(&self, pause: Duration) {
        let pause = u64::try_from(pause.as_nanos()).unwrap_or(u64::MAX);
        self.with_stopwatch(|watch, now| watch.set_back(0, now.saturating_add(pause)));
    }

    /// Begins a wait that does not count for the deadline if it takes at least `shortest`.
    fn begin_wait(&self, shortest: Duration) -> Option<OpenWait<'_>> {
        self.with_stopwatch(|watch, now| OpenWait {
            journal: self,
            id: watch.begin_wait(now),
            excused_from: Duration::from_nanos(now) + shortest,
        })
    }

    /// Returns `None` in a replay, which has no deadline.
    fn with_stopwatch<T>(&self, work: impl FnOnce(&mut Stopwatch, u64) -> T) -> Option<T> {
        self.with(|mode| {
            let watch = &mut mode.live()?.stopwatch;
            Some(work(watch, self.system.clock.monotonic_ns()))
        })
    }
}

/// Ends a wait when it is dropped, which also happens if the guest cancels its call.
struct OpenWait<'a> {
    journal: &'a Journal,
    id: WaitId,
    /// The wait is excused if it lasts until this time on the monotonic clock.
    excused_from: Duration,
}

impl Drop for OpenWait<'_> {
    fn drop(&mut self) {
        self.journal.with_stopwatch(|watch, now| {
            watch.end_wait(self.id, Duration::from_nanos(now) >= self.excused_from, now);
        });
    }
}
