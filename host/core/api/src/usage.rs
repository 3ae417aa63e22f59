//! Sums over many flows: cost, failures and waiting times, and threads.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;

/// A period, and its steps.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct UsageQuery {
    /// The beginning, in nanoseconds since 1970; a day before the end if absent. It is rounded down to five minutes, and
    /// lies at most 92 days back.
    pub since_ns: Option<u64>,
    /// The end, in nanoseconds since 1970; now if absent.
    pub until_ns: Option<u64>,
    /// The length of one step in minutes, a multiple of 5; 60 if absent. A period has at most 400 steps.
    pub step_min: Option<u64>,
}

impl UsageQuery {
    /// The period at this time, before its beginning is rounded.
    #[must_use]
    pub fn period(&self, now_ns: u64) -> std::ops::Range<u64> {
        const DAY_NS: u64 = 24 * 3_600_000_000_000;
        let until_ns = self.until_ns.unwrap_or(now_ns).min(now_ns + DAY_NS);
        self.since_ns.unwrap_or(until_ns.saturating_sub(DAY_NS))..until_ns
    }
}

/// What happened in one step.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Usage {
    /// Flows that began. For an agent, the events that it began to handle.
    pub flows: u64,
    /// Events that became dead letters.
    pub failures: u64,
    /// Money for models, in millionths of a US dollar.
    pub cost: u64,
    /// Tokens of models.
    pub tokens: u64,
    /// Events that an agent began to handle.
    pub starts: u64,
    /// The time that these events had waited, together, in milliseconds.
    pub queued_ms: u64,
    /// Questions to people that were decided.
    pub answers: u64,
    /// The time that these questions had waited, together, in milliseconds.
    pub asked_ms: u64,
}

impl Usage {
    /// The key by which agents and users are sorted, so that the largest comes first.
    #[must_use]
    pub const fn rank(&self) -> Reverse<(u64, u64, u64)> {
        Reverse((self.cost, self.flows, self.failures))
    }
}

impl std::ops::AddAssign for Usage {
    fn add_assign(&mut self, other: Self) {
        self.flows += other.flows;
        self.failures += other.failures;
        self.cost += other.cost;
        self.tokens += other.tokens;
        self.starts += other.starts;
        self.queued_ms += other.queued_ms;
        self.answers += other.answers;
        self.asked_ms += other.asked_ms;
    }
}

/// The usage of one agent or user.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct UsageSeries {
    /// The name of the agent or user. Empty for a user who was forgotten.
    pub name: String,
    /// The usage in each step.
    pub steps: Vec<Usage>,
}

/// The usage in a period.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct UsageView {
    /// The beginning of the first step, in nanoseconds since 1970.
    pub since_ns: u64,
    /// The length of one step in minutes.
    pub step_min: u64,
    /// False if the host has not read all records of the period yet. The same request continues this work.
    pub complete: bool,
    /// False if the figures of some agents or users are too low, because more than 100 were active in the same five
    /// minutes, or because an agent is not among the first ten of each partition. `total` is always exact.
    pub exact: bool,
    /// The usage of all agents in each step.
    pub total: Vec<Usage>,
    /// The ten agents with the highest cost, and then the most events.
    pub agents: Vec<UsageSeries>,
    /// The ten users with the highest cost, and then the most flows.
    pub users: Vec<UsageSeries>,
}

impl UsageView {
    /// The most entries in `agents` and in `users`.
    pub const SERIES_MAX: usize = 10;
}

/// Selects threads.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ThreadsQuery {
    /// Only the threads of this user.
    pub user: Option<String>,
    /// Only flows that began at this time or later count, in nanoseconds since 1970.
    pub since_ns: Option<u64>,
    /// Only flows that began earlier count, in nanoseconds since 1970.
    pub until_ns: Option<u64>,
}

impl ThreadsQuery {
    /// The most threads that the answer contains.
    pub const MOST: usize = 1000;
}

/// A thread.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ThreadView {
    /// The name of the thread.
    pub thread: String,
    /// The name of its user.
    pub user: Option<String>,
    /// The number of its flows that were found.
    pub flows: u64,
    /// The topic of its newest flow.
    pub topic: String,
    /// The start of this flow, RFC 3339.
    pub time: String,
    /// The beginning of this flow's data, if it is text.
    pub data: Option<String>,
}
