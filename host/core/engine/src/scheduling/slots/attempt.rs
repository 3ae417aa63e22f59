//! The slot of one attempt.

use super::{HeldSlot, Slots, Wait};
use crate::scheduling::capacity::MemoryUse;
use parking_lot::{Mutex, MutexGuard};
use std::collections::btree_map::Entry;
use std::sync::Arc;
use tokio::time::Instant;

/// The slot of an attempt, which it has while any of its guests runs. The default is for attempts that no host counts,
/// such as replays.
#[derive(Debug, Clone, Default)]
pub struct AttemptSlot(Option<Arc<CountedAttempt>>);

/// What ends a wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WaitEnd {
    /// An endpoint with a gate, which bounds the number of such waits.
    Endpoint,
    /// Something else, such as an HTTP request or a timer.
    Other,
}

#[derive(Debug)]
struct CountedAttempt {
    slots: Slots,
    agent: Arc<str>,
    state: Mutex<AttemptState>,
    /// Lets only one guest of the attempt queue for the slot.
    returning: tokio::sync::Mutex<()>,
}

#[derive(Debug)]
struct AttemptState {
    slot: Option<HeldSlot>,
    /// The guests that run or can run: the agent, and each component that serves a started call.
    guests: u32,
    instances: u32,
    /// The reason for which the attempt has given back its slot. Its instances count as kept meanwhile.
    waits_for: Option<WaitEnd>,
    /// True if an instance has state that the records cannot restore.
    is_pinned: bool,
    /// True while it keeps a place at a gate between its calls.
    holds_place: bool,
    /// True if it has started a native program.
    holds_process: bool,
}

impl CountedAttempt {
    fn state(&self) -> MutexGuard<'_, AttemptState> {
        self.state.lock()
    }

    fn end_wait(&self, state: &mut AttemptState) {
        if let Some(end) = state.waits_for.take() {
            self.slots.change(&self.agent, |totals, agent| {
                *totals.kept_instances -= state.instances;
                agent.unlimited_waits -= u32::from(end == WaitEnd::Other);
            });
        }
    }
}

impl Drop for CountedAttempt {
    fn drop(&mut self) {
        self.end_wait(&mut self.state());
        self.slots.change(&self.agent, |_, agent| agent.open -= 1);
    }
}

impl AttemptSlot {
    pub(super) fn new(slot: HeldSlot) -> Self {
        Self(Some(Arc::new(CountedAttempt {
            slots: slot.slots.clone(),
            agent: slot.agent.clone(),
            state: Mutex::new(AttemptState {
                slot: Some(slot),
                guests: 1,
                instances: 0,
                waits_for: None,
                is_pinned: false,
                holds_place: false,
                holds_process: false,
            }),
            returning: tokio::sync::Mutex::default(),
        })))
    }

    fn change(&self, work: impl FnOnce(&mut AttemptState)) {
        if let Some(attempt) = &self.0 {
            work(&mut attempt.state());
        }
    }

    /// Counts new instances of the pool. A guest that runs creates them.
    pub(crate) fn add_instances(&self, count: u32) {
        self.change(|state| state.instances += count);
    }

    /// Counts a further guest. A guest that runs starts it, and [`AttemptSlot::leave`] ends it.
    pub(crate) fn add_guest(&self) {
        self.change(|state| state.guests += 1);
    }

    /// Notes that the agent is a server that streams, whose attempts are idle for most of their time.
    pub fn expect_streams(&self) {
        if let Some(attempt) = &self.0 {
            let slots = &attempt.slots;
            slots.change(&attempt.agent, |_, agent| agent.streams = true);
        }
    }

    /// Prevents that the instances of the attempt are dropped while it waits.
    pub(crate) fn pin(&self) {
        self.change(|state| state.is_pinned = true);
    }

    /// Notes whether the attempt keeps a place at a gate between its calls. It then keeps its instances and runs without waiting for a
    /// slot, because the attempts with the slots may wait for that place. The gate bounds the number of such attempts.
    pub fn hold_place(&self, holds: bool) {
        self.change(|state| state.holds_place = holds);
    }

    /// Notes that the attempt starts a native program. It then keeps its instance, and runs without waiting for a slot, because the
    /// attempts with the slots may wait for the memory of that program.
    pub fn hold_process(&self) {
        self.change(|state| (state.is_pinned, state.holds_process) = (true, true));
    }

    pub(crate) fn holds_place(&self) -> bool {
        self.0
            .as_ref()
            .is_some_and(|attempt| attempt.state().holds_place)
    }

    /// Notes that a guest waits. With the last one, the attempt gives back its slot, if the host has room for another
    /// waiting attempt. Otherwise the attempt could make room for more and more others that grow.
    pub(crate) fn leave(&self, end: WaitEnd) {
        let Some(attempt) = &self.0 else { return };
        let capacity = &attempt.slots.0.capacity;
        let mut state = attempt.state();
        state.guests = state.guests.saturating_sub(1);
        if state.guests > 0 || state.slot.is_none() || capacity.memory_use() == MemoryUse::Full {
            return;
        }
        let has_room = attempt.slots.change(&attempt.agent, |totals, agent| {
            let is_other = end == WaitEnd::Other;
            let has_room = *totals.kept_instances + state.instances <= capacity.instances;
            if has_room {
                *totals.kept_instances += state.instances;
                agent.unlimited_waits += u32::from(is_other);
            }
            has_room
        });
        if has_room {
            state.waits_for = Some(end);
            state.slot = None;
        }
    }

    /// Waits until a guest may run again.
    pub(crate) async fn enter(&self) {
        let Some(attempt) = &self.0 else { return };
        let _alone = attempt.returning.lock().await;
        {
            let mut state = attempt.state();
            state.guests += 1;
            if state.slot.is_some() || state.holds_place || state.holds_process {
                return;
            }
        }
        let mut turn = attempt.slots.state().returning.join(&attempt.agent);
        attempt.slots.pass_on();
        let slot = match turn.try_recv() {
            Ok(slot) => Some(slot),
            Err(_) => {
                let _note = self.note(Wait::Slot);
                turn.await.ok()
            }
        };
        let mut state = attempt.state();
        attempt.end_wait(&mut state);
        state.slot = slot;
    }

    /// True if the attempt should wait without its instances. The last quarter of the room stays for attempts that
    /// cannot.
    pub(crate) fn should_drop_instances(&self) -> bool {
        let Some(attempt) = &self.0 else { return false };
        let capacity = &attempt.slots.0.capacity;
        !self.is_pinned()
            && (attempt.slots.state().kept_instances >= capacity.instances / 4 * 3
                || capacity.memory_use() != MemoryUse::Low)
    }

    /// True if an instance has state that the records cannot restore.
    pub(crate) fn is_pinned(&self) -> bool {
        self.0
            .as_ref()
            .is_some_and(|attempt| attempt.state().is_pinned)
            || self.holds_place()
    }

    /// Waits until the host stops, and returns the time at which it began to.
    pub(crate) async fn closed(&self) -> Instant {
        match &self.0 {
            Some(attempt) => *attempt.slots.0.closed.wait().await,
            None => std::future::pending().await,
        }
    }

    /// Notes that the attempt waits without instances. With a full memory it keeps its slot, because its calls take memory too.
    pub(crate) fn drop_instances(&self) {
        let is_full = |attempt: &Arc<CountedAttempt>| {
            attempt.slots.0.capacity.memory_use() == MemoryUse::Full
        };
        if !self.0.as_ref().is_some_and(is_full) {
            self.release();
        }
    }

    /// Notes that the attempt has no instances any more, so it needs no slot.
    pub fn release(&self) {
        let Some(attempt) = &self.0 else { return };
        let mut state = attempt.state();
        attempt.end_wait(&mut state);
        state.instances = 0;
        state.slot = None;
    }

    /// Shows that a call of the attempt waits, until the result is dropped.
    #[must_use]
    pub fn note(&self, wait: Wait) -> WaitNote {
        WaitNote(self.0.as_ref().map(|attempt| {
            attempt.slots.change(&attempt.agent, |_, agent| {
                *agent.waits.entry(wait.clone()).or_default() += 1;
            });
            (attempt.slots.clone(), attempt.agent.clone(), wait)
        }))
    }
}

/// Counts a call that waits, until it is dropped.
#[derive(Debug)]
pub struct WaitNote(Option<(Slots, Arc<str>, Wait)>);

impl Drop for WaitNote {
    fn drop(&mut self) {
        let Some((slots, agent, wait)) = self.0.take() else {
            return;
        };
        let is_queue = matches!(wait, Wait::Turn(_) | Wait::Budget);
        slots.change(&agent, |_, agent| {
            if let Entry::Occupied(mut count) = agent.waits.entry(wait) {
                *count.get_mut() -= 1;
                if *count.get() == 0 {
                    count.remove();
                }
            }
        });
        if is_queue {
            slots.pass_on();
        }
    }
}
