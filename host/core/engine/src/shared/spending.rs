//! The amounts that the agents of a host have used. All attempts share them.
//!
//! The router derives them from the records of earlier hosts: an intent has the reserved amount, its outcome has
//! the real one. A longer answer of a model has an extra reservation, which is not recorded. Reservations only
//! delay other calls. A refused call is recorded as a returned error with a note, not as a denial, because the
//! grants allow it.

mod remote;
mod users;

pub use remote::BudgetGrant;
pub use users::ActiveUser;

use crate::scheduling::lease::Lease;
use crate::scheduling::slots::{AttemptSlot, Wait};
use manes_format::ids::FlowId;
use manes_policy::budget::Exceeded;
use manes_policy::budget::{Amounts, Budgets, Charge, Spending, Unit};
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use tokio::sync::Notify;

/// The time in which a fast model writes no more than the tokens that a call needs. If a call is cancelled later, all that the
/// budgets have granted to it counts.
const SHORT_CALL_MS: u64 = 15_000;
/// The time that an open call takes from budgets in minutes, until its real time is known.
const RESERVED_TIME_MS: u64 = 15_000;
/// The shortest period of a budget. The longer ones begin at a full hour too.
pub const HOUR_NS: u64 = 3_600_000_000_000;

/// The amounts that the agents of a host have used.
#[derive(Debug, Clone, Default)]
pub struct SharedSpending {
    state: Arc<Mutex<SpendingState>>,
    /// Tells waiting calls that a reservation has ended.
    released: Arc<Notify>,
}

#[derive(Debug, Default)]
struct SpendingState {
    spending: Spending,
    /// The part of `spending` that open calls with budgets may give back.
    reserved: Spending,
    /// The number of these calls in each flow.
    reserving: HashMap<FlowId, u64>,
    /// The number of running attempts with budgets in each flow.
    running: HashMap<FlowId, u64>,
    /// The lines in which calls wait for the budgets of periods, by agent and model.
    lines: HashMap<(String, String), Arc<tokio::sync::Mutex<()>>>,
    users: users::CountedUsers,
}

impl SpendingState {
    /// The line for a call of a model. A call whose own flow has reservations takes none, because it may wait for a budget
    /// that concerns no other flow.
    fn line(
        &mut self,
        budgets: &Budgets,
        call: &CallCharge,
    ) -> Option<Arc<tokio::sync::Mutex<()>>> {
        let Charge {
            flow,
            user,
            agent,
            target,
            ..
        } = &call.charge;
        let has_line =
            !budgets.is_empty() && call.amounts.tokens > 0 && !self.reserving.contains_key(flow);
        has_line.then(|| {
            // A call that waits for the budget of its user must not hold up other users.
            if budgets.count_users_since(0).is_some()
                && let Some(line) = user.and_then(|user| self.users.line(&user))
            {
                return line;
            }
            self.lines
                .entry((agent.clone(), target.clone()))
                .or_default()
                .clone()
        })
    }

    /// True if the call could use `most`, but for the reservations of other flows. Its answer might be cut off.
    fn is_crowded(&self, budgets: &Budgets, charge: &Charge, most: CallCost) -> bool {
        let fits = |without| {
            self.spending
                .check(without, budgets, charge, most.into())
                .is_ok()
        };
        !self.reserving.contains_key(&charge.flow) && !fits(None) && fits(Some(&self.reserved))
    }
}

/// Counts down the entry of a flow. Returns true if it was the last one.
fn count_down(counts: &mut HashMap<FlowId, u64>, flow: FlowId) -> bool {
    let Entry::Occupied(mut count) = counts.entry(flow) else {
        return false;
    };
    *count.get_mut() -= 1;
    *count.get() == 0 && count.remove() == 0
}

impl SharedSpending {
    fn state(&self) -> MutexGuard<'_, SpendingState> {
        self.state.lock()
    }

    /// Reads or changes the amounts.
    pub fn with<T>(&self, work: impl FnOnce(&mut Spending) -> T) -> T {
        work(&mut self.state().spending)
    }

    /// Checks whether `budgets` have room for a call, if the open calls cost nothing.
    pub(crate) fn check(&self, budgets: &Budgets, call: &CallCharge) -> Result<(), Exceeded> {
        let state = self.state();
        state
            .spending
            .check(Some(&state.reserved), budgets, &call.charge, call.amounts)
    }

    /// Counts an attempt of `flow` as running, until the result is dropped.
    #[must_use]
    pub fn share(&self, flow: FlowId) -> RunningSpender {
        *self.state().running.entry(flow).or_default() += 1;
        RunningSpender(self.clone(), flow)
    }

    /// Reserves the amounts of `call`, and in addition its share of what the budgets have left, up to `most`. A
    /// reservation never refuses another call: that call waits until the real cost is known.
    ///
    /// # Errors
    /// Returns the reason if a budget does not allow the call.
    pub async fn reserve(
        &self,
        budgets: &Budgets,
        call: &CallCharge,
        most: CallCost,
        reserves_time: bool,
        slot: &AttemptSlot,
    ) -> Result<Reservation, Exceeded> {
        let line = self.state().line(budgets, call);
        let mut note = line.as_ref().map(|_| slot.note(Wait::Budget));
        let mut first = match &line {
            Some(line) => Some(line.lock().await),
            None => None,
        };
        loop {
            let released = self.released.notified();
            {
                let state = &mut *self.state();
                let CallCharge { charge, amounts } = call;
                if !state.is_crowded(budgets, charge, most)
                    && state.spending.reserve(budgets, charge, *amounts).is_ok()
                {
                    return Ok(self.reserve_extra(state, budgets, call, most, reserves_time));
                }
                state
                    .spending
                    .check(Some(&state.reserved), budgets, charge, *amounts)?;
                first.take_if(|_| state.reserving.contains_key(&charge.flow));
            }
            note.get_or_insert_with(|| slot.note(Wait::Budget));
            released.await;
        }
    }

    fn reserve_extra(
        &self,
        state: &mut SpendingState,
        budgets: &Budgets,
        call: &CallCharge,
        most: CallCost,
        reserves_time: bool,
    ) -> Reservation {
        // The attempts of a flow are about to ask too, and should not have to wait for each other.
        let running = state
            .running
            .get(&call.charge.flow)
            .copied()
            .unwrap_or_default();
        let sharing = (running * 2).saturating_sub(1).max(1);
        let extra = |unit, needed: u64, most: u64| {
            let left = state.spending.left(budgets, &call.charge, unit)?;
            Some((left / sharing).min(most.saturating_sub(needed)))
        };
        let needed = call.amounts;
        let tokens = extra(Unit::Tokens, needed.tokens, most.tokens);
        let money = extra(Unit::Money, needed.cost, most.money.unwrap_or_default());
        let allowance = Allowance {
            tokens: tokens.map(|extra| needed.tokens + extra),
            money: money.map(|extra| needed.cost + extra),
        };
        let all = Amounts {
            tokens: allowance.tokens.unwrap_or(needed.tokens),
            cost: allowance.money.unwrap_or(needed.cost),
            time_ms: if reserves_time && !budgets.is_empty() {
                RESERVED_TIME_MS
            } else {
                0
            },
            ..needed
        };
        if all != needed {
            state.spending.replace(&call.charge, needed, all);
        }
        self.hold(state, call.clone(), allowance, all, !budgets.is_empty())
    }

    /// The reservation for `all`, which is already counted.
    fn hold(
        &self,
        state: &mut SpendingState,
        call: CallCharge,
        allowance: Allowance,
        all: Amounts,
        has_budgets: bool,
    ) -> Reservation {
        // A call counts as a call whatever it costs, and its arguments are known in advance.
        let returnable = has_budgets.then_some(Amounts {
            calls: 0,
            summed: 0,
            ..all
        });
        if let Some(returnable) = returnable {
            state
                .reserved
                .replace(&call.charge, Amounts::default(), returnable);
            *state.reserving.entry(call.charge.flow).or_default() += 1;
        }
        let held = HeldAmounts {
            shared: self.clone(),
            call,
            lease: Lease::default(),
            all,
            returnable,
            used: Amounts::default(),
        };
        Reservation {
            allowance,
            held: Some(Box::new(held)),
        }
    }
}

/// An attempt that shares the budgets of its flow with others.
#[derive(Debug)]
pub struct RunningSpender(SharedSpending, FlowId);

impl Drop for RunningSpender {
    fn drop(&mut self) {
        count_down(&mut self.0.state().running, self.1);
    }
}

/// The part of the budgets that a call holds, until this value is dropped. Only the amounts that the call needs are in its
/// intent, so a crash does not take the rest from the budgets.
#[derive(Debug, Default)]
pub struct Reservation {
    /// The most that the call may use.
    pub allowance: Allowance,
    held: Option<Box<HeldAmounts>>,
}

#[derive(Debug)]
struct HeldAmounts {
    shared: SharedSpending,
    /// The call, with the amounts that it needs.
    call: CallCharge,
    all: Amounts,
    /// The amounts in [`SpendingState::reserved`].
    returnable: Option<Amounts>,
    /// The amounts that stay in the budgets.
    used: Amounts,
    /// On a worker, the leader's reservation.
    lease: Lease,
}

impl Reservation {
    /// False if the call has to reserve again after a wait: a new period has begun, or other calls have used up a budget in
    /// minutes.
    pub(crate) fn holds(&self, budgets: &Budgets, now_ns: u64) -> bool {
        let Some(held) = self.held.as_ref().filter(|_| !budgets.is_empty()) else {
            return true;
        };
        let (state, charge) = (held.shared.state(), &held.call.charge);
        let has_time =
            state
                .spending
                .check(Some(&state.reserved), budgets, charge, Amounts::default());
        has_time.is_ok() && now_ns / HOUR_NS == charge.time_ns / HOUR_NS
    }

    /// Notes that the call may be made from now on. If its cost stays unknown, the amounts that it needs count.
    pub(crate) fn keep(&mut self) {
        if let Some(held) = &mut self.held {
            held.used = held.call.amounts;
            held.lease.keep();
        }
    }

    /// Lets the arguments of a call that has certainly changed nothing count for no sum.
    pub(crate) fn free_sums(&mut self) {
        if let Some(held) = &mut self.held {
            held.call.amounts.summed = 0;
        }
    }

    /// Replaces the reserved amounts by the real ones, and returns these.
    pub(crate) fn settle(self, cost: Option<CallCost>, time_ms: u64) -> Amounts {
        self.held.map_or_else(Amounts::default, |mut held| {
            let needed = held.call.amounts;
            let unknown = if time_ms < SHORT_CALL_MS {
                needed
            } else {
                held.all
            };
            held.used = Amounts {
                calls: needed.calls,
                summed: needed.summed,
                time_ms,
                ..cost.map_or(unknown, Amounts::from)
            };
            held.used
        })
    }

    /// Frees all amounts, because the call was not made after all. Returns the amounts that it has used.
    pub(crate) fn give_back(self) -> Amounts {
        if let Some(mut held) = self.held {
            held.used = Amounts::default();
        }
        Amounts::default()
    }
}

impl Drop for HeldAmounts {
    fn drop(&mut self) {
        let charge = &self.call.charge;
        let mut state = self.shared.state();
        state.spending.replace(charge, self.all, self.used);
        if let Some(returnable) = self.returnable {
            state
                .reserved
                .replace(charge, returnable, Amounts::default());
            if count_down(&mut state.reserving, charge.flow) {
                state.reserved.end_flow(&charge.flow);
            }
            self.shared.released.notify_waiters();
        }
    }
}

/// The amounts that the budgets grant to one call. `None` if no budget limits the amount.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Allowance {
    pub tokens: Option<u64>,
    /// In millionths of a US dollar.
    pub money: Option<u64>,
}

impl Allowance {
    /// The call must use no model.
    pub const NOTHING: Self = Self {
        tokens: Some(0),
        money: Some(0),
    };
}

/// The cost of a call before it is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CostRange {
    /// The call is refused unless the budgets have this much left.
    pub needed: CallCost,
    /// The call can use this much, if the budgets allow it.
    pub most: CallCost,
    /// True if the call can do without its model. It then gets [`Allowance::NOTHING`] instead of a refusal.
    pub is_optional: bool,
}

impl CostRange {
    /// The cost of a call that uses no model.
    pub const NOTHING: Self = Self {
        needed: CallCost::NOTHING,
        most: CallCost::NOTHING,
        is_optional: false,
    };
}

impl Serialize for SharedSpending {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.with(|spending| spending.serialize(serializer))
    }
}

impl<'de> Deserialize<'de> for SharedSpending {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let spending = Spending::deserialize(deserializer)?;
        let shared = Self::default();
        shared.state().spending = spending;
        Ok(shared)
    }
}

/// The tokens and the money for one call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallCost {
    /// Tokens of a model.
    pub tokens: u64,
    /// Money in millionths of a US dollar. `None` if the price is not known.
    pub money: Option<u64>,
}

impl CallCost {
    /// The cost of a call that uses no model.
    pub const NOTHING: Self = Self {
        tokens: 0,
        money: Some(0),
    };
}

impl From<CallCost> for Amounts {
    fn from(cost: CallCost) -> Self {
        Self {
            calls: 1,
            tokens: cost.tokens,
            cost: cost.money.unwrap_or_default(),
            ..Self::default()
        }
    }
}

/// A call of a tool or model, with the amounts that are reserved for it, and later the real ones.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CallCharge {
    pub charge: Charge,
    pub amounts: Amounts,
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    fn budgets(text: &str) -> Budgets {
        Budgets {
            own: vec![text.parse().unwrap()],
            shared: Vec::new(),
        }
    }

    /// Reserves 4,000 to 32,000 tokens. `None` if the call has to wait.
    fn reserve(
        spending: &SharedSpending,
        budgets: &Budgets,
        flow: u8,
    ) -> Option<Result<Reservation, Exceeded>> {
        let cost = |tokens| CallCost {
            tokens,
            money: None,
        };
        let charge = Charge {
            flow: FlowId([flow; 16]),
            user: None,
            activation: manes_format::ids::ActivationId::default(),
            agent: "a".to_owned(),
            target: "default".to_owned(),
            time_ns: 0,
            sums: Default::default(),
        };
        let call = CallCharge {
            charge,
            amounts: cost(4_000).into(),
        };
        spending
            .reserve(budgets, &call, cost(32_000), true, &AttemptSlot::default())
            .now_or_never()
    }

    #[test]
    fn reservations_of_other_flows_do_not_shorten_an_answer() {
        let (spending, budgets) = (SharedSpending::default(), budgets("40000 tokens per day"));
        let first = reserve(&spending, &budgets, 1).unwrap().unwrap();
        assert!(reserve(&spending, &budgets, 2).is_none());
        first.settle(None, 1);
        let second = reserve(&spending, &budgets, 2).unwrap().unwrap();
        assert_eq!(second.allowance.tokens, Some(32_000));
        assert!(second.holds(&budgets, HOUR_NS - 1) && !second.holds(&budgets, HOUR_NS));
    }

    #[test]
    fn a_budget_in_minutes_bounds_open_calls_and_stops_those_in_a_queue() {
        let (spending, budgets) = (SharedSpending::default(), budgets("1 minutes per day"));
        let open = (0..100).map_while(|flow| reserve(&spending, &budgets, flow));
        let mut open: Vec<_> = open.map(Result::unwrap).collect();
        assert_eq!(open.len(), 4);
        assert!(open.iter().all(|call| call.holds(&budgets, 0)));
        open.remove(0).settle(None, 60_000);
        assert!(!open.iter().any(|call| call.holds(&budgets, 0)));
        assert!(reserve(&spending, &budgets, 1).unwrap().is_err());
    }

    #[test]
    fn the_attempts_of_a_flow_share_what_a_budget_has_left() {
        let budgets = budgets("30000 tokens per flow");
        for (attempts, at_once) in [(1, 1), (4, 4)] {
            let spending = SharedSpending::default();
            let _running: Vec<_> = (0..attempts)
                .map(|_| spending.share(FlowId::default()))
                .collect();
            let reserve = |_| reserve(&spending, &budgets, 0);
            let reserved: Vec<_> = (0..4).map_while(reserve).map(Result::unwrap).collect();
            assert_eq!(reserved.len(), at_once);
            assert!(
                reserved
                    .iter()
                    .all(|extra| extra.allowance.tokens > Some(4_000))
            );
            assert!(
                reserved
                    .iter()
                    .filter_map(|extra| extra.allowance.tokens)
                    .sum::<u64>()
                    <= 30_000
            );
        }
    }
}
