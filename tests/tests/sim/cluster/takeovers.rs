//! The changes of the leader, during which no outcome of a call can reach the ledger.

use anyhow::{Result, ensure};

/// The time in which a message gets its answer, even if connections break.
pub(super) const RECORDED_MS: u64 = 500;
/// A leader waits this long for a worker that has gone without a word, and so does its successor.
const RETURN_MS: u64 = 2_000;

#[derive(Debug)]
struct Takeover {
    /// The last leader has recorded nothing since then.
    began_ms: u64,
    elected_ms: u64,
    /// The first answer of the new leader to a worker, or the next election.
    ended_ms: u64,
    /// True if the new leader may expect a worker that has stopped.
    may_wait: bool,
}

#[derive(Debug, Default)]
pub(super) struct Takeovers {
    all: Vec<Takeover>,
    pub(super) leader_paused_ms: Option<u64>,
    /// The last messages of a worker that stops can be lost, and its leader then still counts on it.
    pub(super) worker_stopped_ms: Option<u64>,
}

impl Takeovers {
    pub(super) fn elect(&mut self, now_ms: u64) {
        self.end(now_ms);
        let began_ms = self.leader_paused_ms.take().unwrap_or(now_ms);
        let is_recent = |ms: u64| ms + RETURN_MS + RECORDED_MS >= began_ms;
        // The workers may not have learnt of each other from a leader that has waited until its end.
        let was_waiting =
            |last: &Takeover| last.may_wait && last.ended_ms + RECORDED_MS >= began_ms;
        self.all.push(Takeover {
            began_ms,
            elected_ms: now_ms,
            ended_ms: u64::MAX,
            may_wait: self.worker_stopped_ms.is_some_and(is_recent)
                || self.all.last().is_some_and(was_waiting),
        });
    }

    pub(super) fn end(&mut self, now_ms: u64) {
        if let Some(last) = self.all.last_mut() {
            last.ended_ms = last.ended_ms.min(now_ms);
        }
    }

    pub(super) fn elections(&self) -> impl Iterator<Item = u64> {
        self.all.iter().map(|takeover| takeover.elected_ms)
    }

    /// The time by which the ledger contains the outcome of a call that has ended at `ended_ms`.
    pub(super) fn recorded_ms(&self, ended_ms: u64) -> u64 {
        let postpone = |due: u64, takeover: &Takeover| match takeover.began_ms <= due {
            true => due.max(takeover.ended_ms.saturating_add(RECORDED_MS)),
            false => due,
        };
        let waiting = self.all.iter().filter(|takeover| takeover.may_wait);
        waiting.fold(ended_ms + RECORDED_MS, postpone)
    }

    /// A new leader must answer at once, unless it waits for a worker.
    pub(super) fn check(&self) -> Result<()> {
        for takeover in &self.all {
            let wait_ms = if takeover.may_wait { RETURN_MS } else { 0 };
            ensure!(
                takeover.ended_ms - takeover.elected_ms <= wait_ms + RECORDED_MS,
                "{takeover:?} lasts too long"
            );
        }
        Ok(())
    }
}
