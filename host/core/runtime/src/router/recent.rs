//! The last attempts of an agent. Other agents see from them how well it works.

use manes_format::record::EndStatus;
use manes_ledger::Entry;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// Number of attempts that are known.
const ATTEMPTS_MAX: usize = 200;
/// Number of failures in a row after which an agent counts as failing.
const FAILURES_MAX: u32 = 3;
/// The time after its last failure at which a failing agent gets work again.
const PAUSE_NS: u64 = 30_000_000_000;

/// The last attempts of an agent, in the order of their ends.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct RecentAttempts {
    /// The positions of their end records.
    ends: VecDeque<u64>,
    /// Number of failures since the last success.
    failures: u32,
    /// Time of the last failure.
    failed_ns: u64,
}

impl RecentAttempts {
    /// Adds the end of an attempt. Ends that say nothing about the agent do not count.
    pub fn add(&mut self, end: &Entry) {
        let status = end.envelope.end_status();
        match status {
            None | Some(EndStatus::Cancelled | EndStatus::Interrupted) => return,
            Some(EndStatus::Done) => self.failures = 0,
            Some(_) => {
                self.failures = self.failures.saturating_add(1);
                self.failed_ns = end.envelope.time_ns;
            }
        }
        if self.ends.len() == ATTEMPTS_MAX {
            self.ends.pop_front();
        }
        self.ends.push_back(end.index);
    }

    /// The positions of the end records, the oldest first.
    #[must_use]
    pub fn ends(&self) -> Vec<u64> {
        self.ends.iter().copied().collect()
    }

    /// True if the last attempts have failed, and the last one not long ago.
    #[must_use]
    pub const fn is_failing(&self, now_ns: u64) -> bool {
        self.failures >= FAILURES_MAX && now_ns < self.failed_ns.saturating_add(PAUSE_NS)
    }
}
