//! Quotas: resources of the process that all agents share.
//!
//! An agent may take more as long as it holds no more than the amount that is left for the others.
//! So the first agent gets at most half of a quota, the next one half of the rest, and a later
//! agent still finds something. If an agent is refused, it gets an error, or its request waits. The
//! host's own work does not depend on a quota.

use crate::abort::AbortReason;
use crate::scheduling::capacity::Capacity;
use crate::scheduling::threads::ComputeTurns;
use manes_system::os::raise_descriptor_limit;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;
use tokio::sync::Notify;

/// File descriptors that the host reserves for itself: the ledger's files, the control interface,
/// standard streams.
const DESCRIPTORS_RESERVED: u64 = 256;
/// The number of file descriptors if the operating system does not report a limit.
const DESCRIPTORS_DEFAULT: u64 = 1024;
/// The maximum number of name lookups at the same time. Each one occupies a thread until its name
/// server answers, and the process has about 500 such threads.
const LOOKUPS_MAX: u64 = 256;
/// Memory for values that are copied between guests and the host, in bytes.
const COPIED_BYTES_MAX: u64 = 512 << 20;

/// The number of copies of a value that are in memory at the same time: wasmtime's value, the
/// host's value, the encoded value, and one for the provider or the ledger.
const COPIES: usize = 4;
/// Copies that take less memory than this are not counted.
const SMALL_BYTES: usize = 1 << 20;

/// The holder of the connections to models and MCP servers. No agent has this name.
const ENDPOINTS: &str = "";

/// The quotas of a process.
#[derive(Debug, Clone)]
pub struct Quotas {
    /// Files and sockets that guests have open.
    pub descriptors: Quota,
    /// Name lookups that are in progress.
    pub lookups: Quota,
    /// Bytes of values that are being copied.
    pub copies: Quota,
    /// Turns for attempts that compute for a long time.
    pub turns: ComputeTurns,
    /// The room for attempts that wait.
    pub capacity: Capacity,
}

impl Quotas {
    /// The quotas for this process, whose pool has `instances`. This raises the soft limit of open files as far as possible.
    #[must_use]
    pub fn of_process(instances: u32) -> Self {
        let allowed = raise_descriptor_limit().unwrap_or(DESCRIPTORS_DEFAULT);
        let reserved = DESCRIPTORS_RESERVED.min(allowed / 2);
        Self {
            descriptors: Quota::new("open files and connections", allowed - reserved),
            lookups: Quota::new("name lookups", LOOKUPS_MAX),
            copies: Quota::new("bytes for copied values", COPIED_BYTES_MAX),
            turns: ComputeTurns::new(),
            capacity: Capacity::of_process(instances),
        }
    }
}

impl Quotas {
    /// Takes memory for copying values of `bytes` bytes. Returns `None` if the amount is too small
    /// to count.
    ///
    /// # Errors
    /// As for [`Quota::take`].
    pub fn take_copies(
        &self,
        agent: &str,
        bytes: usize,
    ) -> Result<Option<QuotaShare>, AbortReason> {
        let bytes = bytes.saturating_mul(COPIES);
        (bytes >= SMALL_BYTES)
            .then(|| self.copies.take(agent, bytes as u64))
            .transpose()
    }

    /// Like [`Quotas::take_copies`], for a value that waits for its guest, without further copies.
    pub(crate) fn take_held(
        &self,
        agent: &str,
        bytes: usize,
    ) -> Result<Option<QuotaShare>, AbortReason> {
        self.take_copies(agent, bytes / COPIES)
    }
}

/// One resource that all agents share.
#[derive(Debug, Clone)]
pub struct Quota(Arc<QuotaState>);

#[derive(Debug)]
struct QuotaState {
    /// The name of the resource in messages.
    what: &'static str,
    total: u64,
    /// The amount that each agent holds.
    held: Mutex<HashMap<String, u64>>,
    /// Tell the agents and the endpoints that wait that an amount was released.
    released: Notify,
    released_for_endpoints: Notify,
}

impl Quota {
    /// A quota with the amount `total`.
    #[must_use]
    pub fn new(what: &'static str, total: u64) -> Self {
        Self(Arc::new(QuotaState {
            what,
            total,
            held: Mutex::default(),
            released: Notify::new(),
            released_for_endpoints: Notify::new(),
        }))
    }

    /// The amount that all holders share.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.0.total
    }

    /// Takes `amount` for an agent. The amount is released when the returned value is dropped.
    ///
    /// # Errors
    /// Fails if the agent would hold more than the amount that is left for the others.
    pub fn take(&self, agent: &str, amount: u64) -> Result<QuotaShare, AbortReason> {
        self.take_more(agent, 0, amount)
    }

    /// Like [`Quota::take`], for an attempt that already holds `held_before`.
    ///
    /// # Errors
    /// As for [`Quota::take`]. If the attempt itself holds too much, a retry would fail too, so
    /// the error is a limit.
    pub fn take_more(
        &self,
        agent: &str,
        held_before: u64,
        amount: u64,
    ) -> Result<QuotaShare, AbortReason> {
        let mut held = self.0.held.lock();
        let free = self.0.total.saturating_sub(held.values().sum());
        let own = held.get(agent).copied().unwrap_or_default();
        if own.saturating_add(amount) > free.saturating_sub(amount) {
            return Err(self.exhausted(held_before.saturating_add(amount)));
        }
        *held.entry(agent.to_owned()).or_default() += amount;
        Ok(QuotaShare {
            quota: self.clone(),
            agent: agent.to_owned(),
            amount,
        })
    }

    /// Waits until an agent may take one more.
    pub async fn wait_for_one(&self, agent: &str) -> QuotaShare {
        loop {
            let released = self.0.released.notified();
            if let Ok(share) = self.take(agent, 1) {
                return share;
            }
            released.await;
        }
    }

    /// Waits until there is one more for a request to a model or an MCP server. These leave a third of the quota to
    /// guests, to clients and to idle connections.
    pub async fn take_for_endpoint(&self) -> QuotaShare {
        loop {
            let mut released = pin!(self.0.released_for_endpoints.notified());
            {
                let mut held = self.0.held.lock();
                let free = self.0.total.saturating_sub(held.values().sum());
                // Guests cannot stop all requests by holding files.
                if free > self.0.total / 3 || !held.contains_key(ENDPOINTS) {
                    *held.entry(ENDPOINTS.to_owned()).or_default() += 1;
                    return QuotaShare {
                        quota: self.clone(),
                        agent: ENDPOINTS.to_owned(),
                        amount: 1,
                    };
                }
                released.as_mut().enable();
            }
            released.await;
        }
    }

    /// The error for a refused amount. If one attempt needs more than half of the quota, a retry
    /// cannot get it either.
    fn exhausted(&self, wanted: u64) -> AbortReason {
        let QuotaState { what, total, .. } = &*self.0;
        let half = total / 2;
        if wanted > half {
            let advice = "one agent may use at most half of them: use fewer at a time, or lower \
                          `concurrency`";
            return AbortReason::Limit {
                what: format!("the number of {what} ({half})"),
                advice: advice.to_owned(),
            };
        }
        AbortReason::Exhausted(format!(
            "all agents share {total} {what}, and too many are in use by other agents or by other \
             attempts of this agent"
        ))
    }

    fn give_back(&self, agent: &str, amount: u64) {
        let mut held = self.0.held.lock();
        if let Some(own) = held.get_mut(agent) {
            *own = own.saturating_sub(amount);
            if *own == 0 {
                held.remove(agent);
            }
        }
        drop(held);
        self.0.released.notify_waiters();
        self.0.released_for_endpoints.notify_one();
    }
}

/// An amount that an agent holds. It is released when this value is dropped.
#[derive(Debug)]
pub struct QuotaShare {
    quota: Quota,
    agent: String,
    amount: u64,
}

impl Drop for QuotaShare {
    fn drop(&mut self) {
        self.quota.give_back(&self.agent, self.amount);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn take_all(quota: &Quota, agent: &str) -> Vec<QuotaShare> {
        std::iter::from_fn(|| quota.take(agent, 1).ok()).collect()
    }

    #[test]
    fn an_agent_that_takes_all_it_can_leaves_as_much_for_the_next() {
        let quota = Quota::new("seats", 120);
        let first = take_all(&quota, "first");
        assert_eq!(first.len(), 60);
        let second = take_all(&quota, "second");
        assert_eq!(second.len(), 30);
        assert_eq!(take_all(&quota, "third").len(), 15);
        assert!(matches!(
            quota.take_more("first", 60, 1),
            Err(AbortReason::Limit { .. })
        ));
        assert!(
            matches!(quota.take("first", 1), Err(AbortReason::Exhausted(_))),
            "other attempts of the agent hold too much"
        );
        assert!(matches!(
            quota.take("second", 1),
            Err(AbortReason::Exhausted(_))
        ));
        drop(first);
        assert_eq!(take_all(&quota, "third").len(), 45);
        drop(second);
        assert!(
            quota.0.held.lock().is_empty(),
            "agents that hold nothing have no entry"
        );
    }

    #[test]
    fn more_than_half_is_refused_at_once() {
        let quota = Quota::new("bytes", 100);
        assert!(quota.take("a", 51).is_err());
        assert!(quota.take("a", 50).is_ok());
    }
}
