//! Slots: an attempt needs one while its code runs, and gives it back while it waits.
//!
//! Slots bound the memory that guests can take at once. Attempts that wait cannot grow, so there may be thousands of
//! them. An attempt whose wait has ended gets the next free slot, before any new attempt.

mod attempt;

pub(crate) use attempt::WaitEnd;
pub use attempt::{AttemptSlot, WaitNote};

use crate::scheduling::capacity::{Capacity, MemoryUse};
use crate::scheduling::fair_queue::FairQueue;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use tokio::sync::{Notify, SetOnce};
use tokio::time::Instant;

/// The number of slots that all agents share.
pub const SLOTS_SHARED: u32 = 64;
/// The number of all slots. An agent without a slot may take one even if the shared ones are in use, so that no agent
/// can block the others.
const SLOTS_MAX: u32 = 256;
/// The number of an agent's calls in queues at which it begins no further attempt. Events wait more cheaply in the ledger.
const QUEUED_CALLS_MAX: u64 = 256;
/// The number of an agent's attempts that may wait for HTTP or a timer, beyond the number of its slots. Nothing else bounds
/// the requests that an agent sends to a server. A server that streams may have as many as the host has room for.
const UNLIMITED_WAITS_MAX: u32 = 64;

/// What a call or an attempt waits for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wait {
    /// The answer of the endpoint with this name.
    Answer(Arc<str>),
    /// Its turn at the endpoint with this name.
    Turn(Arc<str>),
    /// The end of other calls, whose reservations fill a budget.
    Budget,
    /// A slot, in order to continue.
    Slot,
}

/// Why a host begins no further attempt of an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shortage {
    /// The agent has as many attempts that do not wait as it may have.
    OwnSlots,
    /// The slots of this host are in use.
    Slots,
    /// Many of its calls wait for their turn or for a budget.
    LongQueue,
    /// Many of its attempts wait for HTTP or a timer.
    Waits,
    /// The process uses this many bytes of memory, which is its limit.
    Memory(u64),
}

/// The slots of a host.
#[derive(Debug, Clone)]
pub struct Slots(Arc<SharedSlots>);

#[derive(Debug)]
struct SharedSlots {
    capacity: Capacity,
    state: Mutex<SlotState>,
    freed: Notify,
    /// The time at which the host began to stop.
    closed: SetOnce<Instant>,
}

#[derive(Debug, Default)]
struct SlotState {
    /// The agents with open attempts.
    agents: HashMap<Arc<str>, AgentSlots>,
    taken: u32,
    /// The instances of attempts without a slot.
    kept_instances: u32,
    returning: FairQueue<HeldSlot>,
    /// True if work was held back since the last call of [`Slots::freed`] returned.
    is_awaited: bool,
}

#[derive(Debug, Default)]
struct AgentSlots {
    /// The most slots that the agent may have.
    limit: u32,
    open: u32,
    taken: u32,
    /// Attempts without a slot that wait for something that has no gate.
    unlimited_waits: u32,
    /// True if it is a server that streams.
    streams: bool,
    waits: BTreeMap<Wait, u64>,
}

impl AgentSlots {
    /// The number of slots in use at which the agent gets no further one.
    const fn share(&self) -> u32 {
        if self.taken == 0 {
            SLOTS_MAX
        } else {
            SLOTS_SHARED
        }
    }

    const fn may_take(&self, taken_by_all: u32) -> bool {
        self.taken < self.limit && taken_by_all < self.share()
    }

    const fn waiting(&self) -> u32 {
        self.open.saturating_sub(self.taken)
    }

    const fn has_many_waits(&self, limit: u32) -> bool {
        self.unlimited_waits + self.taken >= UNLIMITED_WAITS_MAX.saturating_add(limit)
    }

    fn queued_calls(&self) -> u64 {
        let is_queue = |(wait, _): &(&Wait, &u64)| matches!(wait, Wait::Turn(_) | Wait::Budget);
        self.waits
            .iter()
            .filter(is_queue)
            .map(|(_, count)| count)
            .sum()
    }
}

/// One slot. Dropping it passes it on.
#[derive(Debug)]
struct HeldSlot {
    slots: Slots,
    agent: Arc<str>,
}

impl Drop for HeldSlot {
    fn drop(&mut self) {
        self.slots.change(&self.agent, |state, agent| {
            *state.taken -= 1;
            agent.taken = agent.taken.saturating_sub(1);
        });
        self.slots.pass_on();
    }
}

/// The counts of all agents.
struct Totals<'a> {
    taken: &'a mut u32,
    kept_instances: &'a mut u32,
}

impl Slots {
    /// The slots of a host without attempts.
    #[must_use]
    pub fn new(capacity: Capacity) -> Self {
        Self(Arc::new(SharedSlots {
            capacity,
            state: Mutex::default(),
            freed: Notify::new(),
            closed: SetOnce::new(),
        }))
    }

    fn state(&self) -> MutexGuard<'_, SlotState> {
        self.0.state.lock()
    }

    /// Reads or changes the counts of an agent. An agent has an entry only while it is needed.
    fn change<T>(&self, name: &Arc<str>, work: impl FnOnce(Totals<'_>, &mut AgentSlots) -> T) -> T {
        let state = &mut *self.state();
        let agent = state.agents.entry(name.clone()).or_default();
        let totals = Totals {
            taken: &mut state.taken,
            kept_instances: &mut state.kept_instances,
        };
        let result = work(totals, agent);
        if agent.open == 0 && agent.taken == 0 && agent.waits.is_empty() {
            state.agents.remove(name);
        }
        result
    }

    /// Gives free slots to the attempts that wait for one, and reports that new work may fit.
    fn pass_on(&self) {
        loop {
            let mut guard = self.state();
            let state = &mut *guard;
            let (agents, taken) = (&state.agents, state.taken);
            let may_take = |name: &str| agents.get(name).is_none_or(|agent| agent.may_take(taken));
            let Some((agent, attempt)) = state.returning.next(may_take) else {
                if std::mem::take(&mut state.is_awaited) {
                    self.0.freed.notify_one();
                }
                return;
            };
            state.taken += 1;
            state.agents.entry(agent.clone()).or_default().taken += 1;
            drop(guard);
            // If the attempt has just ended, the slot is dropped, which needs the lock.
            let slots = self.clone();
            drop(attempt.send(HeldSlot { slots, agent }));
        }
    }

    /// The reason why an agent may not begin an attempt now, if there is one. It has `open` attempts here, also without instances, and `limit`
    /// of them may have a slot. Without `open`, only those that run count. After such an answer, [`Slots::freed`] returns when it is worth asking again.
    #[must_use]
    pub fn shortage(&self, agent: &str, open: Option<u32>, limit: u32) -> Option<Shortage> {
        let state = &mut *self.state();
        let agent = state.agents.get(agent);
        let waiting = agent.map_or(0, AgentSlots::waiting);
        let open = open.unwrap_or(agent.map_or(0, |agent| agent.open));
        let capacity = &self.0.capacity;
        let shortage = match agent {
            Some(agent) if agent.queued_calls() >= QUEUED_CALLS_MAX => Some(Shortage::LongQueue),
            // One attempt is always possible, so that no agent can stop the others by filling the memory.
            Some(_) if capacity.memory_use() == MemoryUse::Full => {
                Some(Shortage::Memory(capacity.full_bytes))
            }
            _ if open.saturating_sub(waiting) >= limit => Some(Shortage::OwnSlots),
            Some(agent)
                if agent.has_many_waits(limit)
                    && !(agent.streams && capacity.fits_stream(state.kept_instances)) =>
            {
                Some(Shortage::Waits)
            }
            _ if state.taken >= agent.map_or(SLOTS_MAX, AgentSlots::share) => Some(Shortage::Slots),
            _ => None,
        };
        state.is_awaited |= shortage.is_some();
        shortage
    }

    /// Returns when work that was held back may fit. Memory that becomes free is not reported.
    pub async fn freed(&self) {
        self.0.freed.notified().await;
    }

    /// Notes that the host stops. Attempts whose calls wait for their turn are left to the next host.
    pub fn close(&self) {
        let _was_closed = self.0.closed.set(Instant::now());
    }

    /// Takes a slot for a new attempt of an agent, which may have `limit` slots.
    #[must_use]
    pub fn begin(&self, agent: &str, limit: u32) -> AttemptSlot {
        let agent: Arc<str> = agent.into();
        self.change(&agent, |totals, agent| {
            *totals.taken += 1;
            agent.taken += 1;
            agent.open += 1;
            agent.limit = limit;
        });
        let slots = self.clone();
        AttemptSlot::new(HeldSlot { slots, agent })
    }

    /// True if any slot is free. Otherwise [`Slots::freed`] returns when one is.
    #[must_use]
    pub fn has_free(&self) -> bool {
        let mut state = self.state();
        let has_free = state.taken < SLOTS_MAX;
        state.is_awaited |= !has_free;
        has_free
    }

    /// The number of an agent's attempts that have no slot.
    #[must_use]
    pub fn waiting(&self, agent: &str) -> u32 {
        self.state()
            .agents
            .get(agent)
            .map_or(0, AgentSlots::waiting)
    }

    /// What the calls of an agent wait for, with their numbers.
    #[must_use]
    pub fn waits(&self, agent: &str) -> BTreeMap<Wait, u64> {
        let state = self.state();
        let agent = state.agents.get(agent);
        agent.map(|agent| agent.waits.clone()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests;
