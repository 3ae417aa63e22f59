//! Cost, flows, failures and waiting times over time.
//!
//! The host counts only when a client asks, and keeps the sums, so the next request reads only the new records.

use crate::error::RouteError;
use crate::json::{Json, Query};
use crate::state::{CountedUsage, HostState};
use axum::extract::State;
use manes_api::{ErrorCode, UsageQuery, UsageSeries, UsageView};
use manes_ledger::{Ledger, LedgerError};
use manes_runtime::query::{SLOT_MIN, UsageCounter};
use std::time::Duration;
use tokio::time::Instant;

const MINUTE_NS: u64 = 60_000_000_000;
const DAY_NS: u64 = 24 * 60 * MINUTE_NS;
const DAYS_MAX: u64 = 92;
const STEPS_MAX: u64 = 400;
/// The time for which one request reads records.
const READING_MAX: Duration = Duration::from_millis(500);
/// Number of records that are read together.
const WINDOW: usize = 1024;

pub(crate) async fn show(
    State(state): State<HostState>,
    Query(query): Query<UsageQuery>,
) -> Result<Json<UsageView>, RouteError> {
    let now = state.host.now_ns();
    let oldest = now.saturating_sub(DAYS_MAX * DAY_NS);
    let period = query.period(now);
    let until_ns = period.end;
    let since_ns = period.start - period.start % (SLOT_MIN * MINUTE_NS);
    let step_min = query.step_min.unwrap_or(60);
    let step_ns = step_min.min(DAYS_MAX * 24 * 60) * MINUTE_NS;
    if since_ns < oldest || since_ns >= until_ns {
        let message =
            format!("the period has to begin before its end, and at most {DAYS_MAX} days ago");
        return Err(RouteError::new(ErrorCode::Malformed, message));
    }
    if !step_min.is_multiple_of(SLOT_MIN) || until_ns - since_ns > step_ns.saturating_mul(STEPS_MAX)
    {
        let message = format!(
            "step_min needs a multiple of {SLOT_MIN} with which the period has at most {STEPS_MAX} steps"
        );
        return Err(RouteError::new(ErrorCode::Malformed, message));
    }
    let mut counted = state.usage.clone().lock_owned().await;
    let count = move |ledger: &std::sync::Arc<dyn Ledger>| {
        let is_complete = counted.read(&**ledger, since_ns)?;
        counted.counter.drop_before(oldest);
        Ok((
            is_complete,
            counted.counter.sums(since_ns, until_ns, step_ns),
        ))
    };
    let (complete, sums) = state.ledger.run(count).await?;
    let mut users = Vec::new();
    for (user, steps) in sums.users {
        let name = state.host.memory().entries().await?.user_name(user)?;
        users.push(UsageSeries {
            name: name.unwrap_or_default(),
            steps,
        });
    }
    let agents = sums
        .agents
        .into_iter()
        .map(|(name, steps)| UsageSeries { name, steps })
        .collect();
    Ok(Json(UsageView {
        since_ns,
        step_min,
        complete,
        exact: sums.is_exact,
        total: sums.total,
        agents,
        users,
    }))
}

impl CountedUsage {
    /// Counts the records since this time, for a while. Returns true if none is left.
    fn read(&mut self, ledger: &dyn Ledger, since_ns: u64) -> Result<bool, LedgerError> {
        if self.since_ns.is_none_or(|known| since_ns < known) {
            *self = Self {
                counter: UsageCounter::default(),
                since_ns: Some(since_ns),
                next: ledger.first_since(since_ns)?,
            };
        }
        let (began, end) = (Instant::now(), *ledger.durable().borrow());
        while self.next < end && began.elapsed() < READING_MAX {
            for entry in ledger.read_durable(self.next, WINDOW)? {
                self.counter.add(&entry);
                self.next = entry.index + 1;
            }
        }
        Ok(self.next >= end)
    }
}
