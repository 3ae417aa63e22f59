//! Gates: each model and each MCP server has a queue, which limits the requests that it gets at once.
//!
//! A call passes the gate before its intent is recorded, so a call in the queue has no unknown outcome after a crash.
//! If the server refuses a request because of its rate limit, the limit of the gate falls to the number of requests
//! that the server still works on, and the call waits again. Later answers raise the limit.
//!
//! A server may refuse one request for ever, for example because of its size. So a call that is refused again and again
//! steps aside: it lets the other calls go first, and it makes its pauses alone unless the server asks for one.

use crate::scheduling::fair_queue::FairQueue;
use crate::scheduling::lease::Lease;
use crate::scheduling::quota::{Quota, QuotaShare};
use crate::scheduling::slots::{AttemptSlot, Wait, WaitNote};
use manes_format::ids::{FlowId, ThreadId};
use parking_lot::{Mutex, MutexGuard};
use std::collections::VecDeque;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, sleep_until};

/// The first pause of a server that refuses even a single request, and does not say for how long. Each further pause is
/// twice as long.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// After a refusal, the limit stays for this many pauses. So finding out whether it can rise costs a tenth of the time
/// at most.
const STEADY_PAUSES: u32 = 10;
const STEADY_MIN: Duration = Duration::from_secs(2);
const STEADY_MAX: Duration = Duration::from_secs(60);
/// The number of refusals after which a call steps aside.
const REFUSALS_IN_FRONT: u32 = 2;
/// With this many refusals, a call fails after the patience of its gate, even if the server answers other calls.
const REFUSALS_MAX: u32 = 20;
/// The time for which a host that stops lets refused calls wait. They have an intent, so the next host could not tell
/// that they were not made.
const STOP_PATIENCE: Duration = Duration::from_secs(5);

/// The queue of one endpoint.
#[derive(Debug, Clone)]
pub struct Gate(Arc<SharedGate>);

/// The work of a flow in one thread.
pub type Turn = (FlowId, Option<ThreadId>);

/// Stands before the gate of an endpoint that keeps something for a turn between its calls, and has room for only some turns.
pub trait Usher: Debug + Send + Sync {
    /// The lease arrives when the turn has a seat, and lasts for one call.
    fn seat(&self, turn: Turn) -> oneshot::Receiver<Lease>;
}

#[derive(Debug)]
struct SharedGate {
    /// The section of the endpoint, as in `model.default`.
    name: Arc<str>,
    /// The limit never rises above this number.
    most: u32,
    /// The time without any answer after which a refusal is a failure.
    patience: Duration,
    usher: Option<Box<dyn Usher>>,
    state: Mutex<GateState>,
}

#[derive(Debug, Default)]
struct GateState {
    limit: u32,
    in_flight: u32,
    /// No request is sent while this is set. A task clears it at this time.
    paused_until: Option<Instant>,
    /// The limit does not rise above `steady_limit` before this time.
    steady_until: Option<Instant>,
    steady_limit: u32,
    /// The most requests that were in flight at an answer, since the answers began again.
    served: u32,
    /// The refusals since the last answer.
    refusals: Option<Refusals>,
    answers: u64,
    /// Calls that were refused. They come first.
    refused: VecDeque<oneshot::Sender<Place>>,
    queue: FairQueue<Place>,
}

#[derive(Debug, Clone, Copy)]
struct Refusals {
    since: Instant,
    /// The end of the last pause.
    until: Instant,
    /// The next pause, if the server names none.
    pause: Duration,
}

/// One request in flight.
#[derive(Debug)]
struct Place(Gate);

impl Drop for Place {
    fn drop(&mut self) {
        self.0.state().in_flight -= 1;
        self.0.admit();
    }
}

/// A request of another host.
#[derive(Debug)]
pub struct LentPlace(Option<Place>);

impl Drop for LentPlace {
    /// This host may make no calls itself, and the limit has to recover all the same.
    fn drop(&mut self) {
        if let Some(Place(gate)) = &self.0 {
            gate.state().raise_limit(gate.0.most);
        }
    }
}

impl GateState {
    fn raise_limit(&mut self, most: u32) {
        if self.limit < self.steady_limit
            || self
                .steady_until
                .is_none_or(|until| until <= Instant::now())
        {
            self.limit = self.limit.saturating_add(1).min(most);
        }
    }
}

/// Waits for a place, and then for a descriptor. No call holds a descriptor while it waits for a place, so neither queue can
/// block the other.
async fn admitted(
    turn: oneshot::Receiver<Place>,
    descriptors: &Quota,
) -> Option<(Place, QuotaShare)> {
    Some((turn.await.ok()?, descriptors.take_for_endpoint().await))
}

impl Gate {
    /// A gate for at most `most` requests at once. `name` is the section of its endpoint.
    #[must_use]
    pub fn new(name: &str, most: u32, patience: Duration) -> Self {
        Self::with_usher(name, most, patience, None)
    }

    /// Likewise, but only the calls of turns that the usher has seated join the queue.
    #[must_use]
    pub fn with_usher(
        name: &str,
        most: u32,
        patience: Duration,
        usher: Option<Box<dyn Usher>>,
    ) -> Self {
        Self(Arc::new(SharedGate {
            usher,
            name: name.into(),
            most,
            patience,
            state: Mutex::new(GateState {
                limit: most,
                ..GateState::default()
            }),
        }))
    }

    /// The section of its endpoint.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.0.name
    }

    pub(crate) fn has_fixed_limit(&self) -> bool {
        self.0.most < u32::MAX
    }

    /// Waits for a place for a call of `agent` on another host.
    pub async fn lend(&self, agent: &str) -> LentPlace {
        let turn = self.state().queue.join(&agent.into());
        self.admit();
        LentPlace(turn.await.ok())
    }

    /// Counts a call that another host has already sent, also above the limit.
    #[must_use]
    pub fn lend_now(&self) -> LentPlace {
        self.state().in_flight += 1;
        LentPlace(Some(Place(self.clone())))
    }

    fn state(&self) -> MutexGuard<'_, GateState> {
        self.0.state.lock()
    }

    /// Lets as many calls pass as the limit allows.
    fn admit(&self) {
        loop {
            let mut state = self.state();
            if state.paused_until.is_some() || state.in_flight >= state.limit {
                return;
            }
            let refused =
                std::iter::from_fn(|| state.refused.pop_front()).find(|call| !call.is_closed());
            let Some(call) = refused.or_else(|| Some(state.queue.next(|_| true)?.1)) else {
                return;
            };
            state.in_flight += 1;
            drop(state);
            // If the call has just been cancelled, the place is dropped, which needs the lock.
            drop(call.send(Place(self.clone())));
        }
    }

    /// Waits for the usher, if there is one. The call must hold nothing meanwhile that a seated turn could need.
    pub(crate) async fn seat(&self, turn: Turn, slot: &AttemptSlot) -> Option<Lease> {
        let seated = self.0.usher.as_ref()?.seat(turn);
        let _queued = slot.note(Wait::Turn(self.0.name.clone()));
        seated.await.ok()
    }

    /// Waits until a call of `agent` may send a request, and the process has a descriptor for its connection.
    pub async fn enter(&self, agent: &str, slot: &AttemptSlot, descriptors: &Quota) -> GatePass {
        let agent = agent.into();
        let turn = self.state().queue.join(&agent);
        self.admit();
        let queued = slot.note(Wait::Turn(self.0.name.clone()));
        let place = admitted(turn, descriptors).await;
        drop(queued);
        GatePass {
            agent,
            _lease: None,
            refusals: 0,
            first_refusal: None,
            place,
            answers: self.state().answers,
            note: slot.note(Wait::Answer(self.0.name.clone())),
            gate: self.clone(),
            slot: slot.clone(),
            descriptors: descriptors.clone(),
        }
    }

    /// Lowers the limit to `accepted` after a refusal, and pauses. Returns false if the call should fail instead.
    fn slow_down(&self, state: &mut GateState, accepted: u32, wait: Option<Duration>) -> bool {
        let now = Instant::now();
        // Refusals before a long silence say nothing about today.
        let known = state.refusals.filter(|known| now < known.until + PAUSE_MAX);
        let mut refusals = known.unwrap_or(Refusals {
            since: now,
            until: now,
            pause: FIRST_PAUSE,
        });
        let pause = wait.unwrap_or(match accepted {
            // The lower limit is enough: the next request follows the next answer.
            1.. => Duration::ZERO,
            0 => refusals.pause,
        });
        if (now - refusals.since).saturating_add(pause) > self.0.patience {
            return false;
        }
        if accepted == 0 && !pause.is_zero() {
            refusals.pause = (refusals.pause * 2).min(PAUSE_MAX);
        }
        refusals.until = refusals.until.max(now + pause);
        state.refusals = Some(refusals);
        state.limit = accepted.clamp(1, self.0.most);
        // A server that refuses a single request counts requests over time, and may take many at once later.
        let steady = (pause * STEADY_PAUSES).clamp(STEADY_MIN, STEADY_MAX);
        state.steady_until = (accepted > 0).then(|| refusals.until + steady);
        // The same holds for a server that has just worked on many more requests than now.
        state.steady_limit = state.served / 2;
        if !pause.is_zero() && state.paused_until.replace(refusals.until).is_none() {
            let name = &self.0.name;
            tracing::warn!("[{name}] has reached a rate limit; its calls wait for {pause:.1?}");
            tokio::spawn(self.clone().end_pause());
        }
        true
    }

    async fn end_pause(self) {
        loop {
            let until = {
                let mut state = self.state();
                state.paused_until.take_if(|until| *until <= Instant::now());
                state.paused_until
            };
            match until {
                Some(until) => sleep_until(until).await,
                None => return self.admit(),
            }
        }
    }
}

/// The permission to send one request at a time to an endpoint.
#[derive(Debug)]
pub struct GatePass {
    gate: Gate,
    agent: Arc<str>,
    /// The number of this call's refusals.
    refusals: u32,
    /// The time of its first refusal, and the number of the endpoint's answers before it.
    first_refusal: Option<(Instant, u64)>,
    place: Option<(Place, QuotaShare)>,
    /// The number of the endpoint's answers when the call got its place.
    answers: u64,
    slot: AttemptSlot,
    note: WaitNote,
    descriptors: Quota,
    /// On a worker, the place at the leader's gate. Otherwise, the seat of its turn.
    _lease: Option<Lease>,
}

impl GatePass {
    pub(crate) fn with_lease(self, lease: Option<Lease>) -> Self {
        Self {
            _lease: lease.or(self._lease),
            ..self
        }
    }

    /// Reports that the server has answered.
    pub fn answered(&self) {
        let mut state = self.gate.state();
        if state.refusals.take().is_some() {
            state.served = 0;
        }
        state.served = state.served.max(state.in_flight);
        state.answers += 1;
        state.raise_limit(self.gate.0.most);
    }

    /// True if the server has other requests of this host.
    #[must_use]
    pub fn has_company(&self) -> bool {
        self.gate.state().in_flight > 1
    }

    /// Reports that the server has refused the request because of its load, and waits for the next turn. `wait` is the
    /// time that the server has asked for. Returns false at once if the refusals would then have lasted too long.
    pub async fn refused(&mut self, wait: Option<Duration>) -> bool {
        let wait = wait.filter(|wait| !wait.is_zero());
        let answers = self.gate.state().answers;
        let (since, answers_before) = *self.first_refusal.get_or_insert((Instant::now(), answers));
        self.refusals += 1;
        let own_pause = match wait {
            None if self.refusals > REFUSALS_IN_FRONT => {
                Some((FIRST_PAUSE * 2_u32.saturating_pow(self.refusals - 1)).min(PAUSE_MAX))
            }
            _ => None,
        };
        let is_late = since.elapsed() + own_pause.unwrap_or_default() > self.gate.0.patience;
        if is_late && (answers == answers_before || self.refusals >= REFUSALS_MAX) {
            return false;
        }
        {
            let wait = own_pause.map_or(wait, |_| Some(Duration::ZERO));
            let mut state = self.gate.state();
            let accepted = state.in_flight.saturating_sub(1);
            if !self.gate.slow_down(&mut state, accepted, wait) {
                return false;
            }
        }
        self.wait_again(own_pause).await
    }

    /// Reports that the server has left the request in a queue of its own for too long, and waits for the next turn. Returns
    /// false at once unless the server has answered others meanwhile, and the number of requests can be the reason.
    pub async fn starved(&mut self) -> bool {
        {
            let mut state = self.gate.state();
            let answered = u32::try_from(state.answers - self.answers).unwrap_or(u32::MAX);
            let accepted = answered.div_ceil(2).min(state.in_flight.saturating_sub(1));
            if accepted == 0 || !self.gate.slow_down(&mut state, accepted, None) {
                return false;
            }
        }
        self.wait_again(None).await
    }

    /// Returns false if the host stops before the call has its next place.
    async fn wait_again(&mut self, own_pause: Option<Duration>) -> bool {
        let slot = self.slot.clone();
        tokio::select! {
            biased;
            () = async { sleep_until(slot.closed().await + STOP_PATIENCE).await } => false,
            () = self.queue_again(own_pause) => true,
        }
    }

    /// Gives up the place, and waits for the next one after a pause that only this call makes.
    async fn queue_again(&mut self, own_pause: Option<Duration>) {
        let name = &self.gate.0.name;
        self.note = self.slot.note(Wait::Turn(name.clone()));
        if let Some(pause) = own_pause {
            self.place = None;
            sleep(pause).await;
        }
        let turn = if self.refusals > REFUSALS_IN_FRONT {
            self.gate.state().queue.join(&self.agent)
        } else {
            let (sender, turn) = oneshot::channel();
            self.gate.state().refused.push_back(sender);
            turn
        };
        self.place = None;
        self.gate.admit();
        self.place = admitted(turn, &self.descriptors).await;
        self.note = self.slot.note(Wait::Answer(name.clone()));
        self.answers = self.gate.state().answers;
    }
}

#[cfg(test)]
mod tests;
