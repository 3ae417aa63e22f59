//! The amounts that the agents of a host have used. All attempts share them.

use manes_format::ids::FlowId;
use manes_policy::budget::{Amounts, Budgets, Charge, Spending, Unit};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;

/// The amounts that the agents of a host have used.
#[derive(Debug, Clone, Default)]
pub struct SharedSpending {
    state: Arc<Mutex<SpendingState>>,
    /// Tells waiting calls that an extra reservation has ended.
    released: Arc<Notify>,
}

#[derive(Debug, Default)]
struct SpendingState {
    spending: Spending,
    /// The extra reservations, which `spending` includes.
    extras: HashMap<u64, CallCharge>,
    last_extra: u64,
    /// The number of running attempts with budgets in each flow.
    running: HashMap<FlowId, u64>,
}

impl SpendingState {
    /// True if only extra reservations stand between a call and its budgets.
    fn fits_without_extras(&mut self, budgets: &Budgets, call: &CallCharge) -> bool {
        let (spending, none) = (&mut self.spending, Amounts::default());
        for extra in self.extras.values() {
            spending.replace(&extra.charge, extra.amounts, none);
        }
        let fits = spending
            .reserve(budgets, &call.charge, call.amounts)
            .is_ok();
        if fits {
            spending.replace(&call.charge, call.amounts, none);
        }
        for extra in self.extras.values() {
            spending.replace(&extra.charge, none, extra.amounts);
        }
        fits
    }
}

impl SharedSpending {
    fn state(&self) -> MutexGuard<'_, SpendingState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads or changes the amounts.
    pub fn with<T>(&self, work: impl FnOnce(&mut Spending) -> T) -> T {
        work(&mut self.state().spending)
    }

    /// Counts an attempt of `flow` as running, until the result is dropped.
    #[must_use]
    pub fn share(&self, flow: FlowId) -> RunningSpender {
        *self.state().running.entry(flow).or_default() += 1;
        RunningSpender(self.clone(), flow)
    }

    /// Reserves the amounts of `call`, and in addition its share of what the budgets have left, up to `most`. Extra reservations
    /// never refuse another call: it waits until they end.
    ///
    /// # Errors
    /// Returns the reason if a budget does not allow the call.
    pub(crate) async fn reserve(
        &self,
        budgets: &Budgets,
        call: &CallCharge,
        most: CallCost,
    ) -> Result<ExtraReservation, String> {
        loop {
            let released = self.released.notified();
            {
                let mut state = self.state();
                match state.spending.reserve(budgets, &call.charge, call.amounts) {
                    Ok(()) => return Ok(self.reserve_extra(&mut state, budgets, call, most)),
                    Err(why) if !state.fits_without_extras(budgets, call) => return Err(why),
                    Err(_) => {}
                }
            }
            released.await;
        }
    }

    fn reserve_extra(
        &self,
        state: &mut SpendingState,
        budgets: &Budgets,
        call: &CallCharge,
        most: CallCost,
    ) -> ExtraReservation {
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
        let amounts = Amounts {
            tokens: tokens.unwrap_or_default(),
            cost: money.unwrap_or_default(),
            ..Amounts::default()
        };
        let held = (amounts != Amounts::default()).then(|| {
            let charge = call.charge.clone();
            state.spending.replace(&charge, Amounts::default(), amounts);
            state.last_extra += 1;
            let id = state.last_extra;
            state.extras.insert(id, CallCharge { charge, amounts });
            (self.clone(), id)
        });
        ExtraReservation { allowance, held }
    }
}

/// An attempt that shares the budgets of its flow with others.
#[derive(Debug)]
pub struct RunningSpender(SharedSpending, FlowId);

impl Drop for RunningSpender {
    fn drop(&mut self) {
        if let Entry::Occupied(mut running) = self.0.state().running.entry(self.1) {
            *running.get_mut() -= 1;
            if *running.get() == 0 {
                running.remove();
            }
        }
    }
}

/// The part of a budget that a call may use beyond its recorded reservation, until this value is dropped. It is not in
/// the ledger, so a crash does not take it from the budget.
#[derive(Debug, Default)]
pub struct ExtraReservation {
    /// Both reservations together.
    pub allowance: Allowance,
    held: Option<(SharedSpending, u64)>,
}

impl Drop for ExtraReservation {
    fn drop(&mut self) {
        let Some((shared, id)) = &self.held else {
            return;
        };
        let mut state = shared.state();
        if let Some(CallCharge { charge, amounts }) = state.extras.remove(id) {
            state.spending.replace(&charge, amounts, Amounts::default());
        }
        shared.released.notify_waiters();
    }
}

/// The amounts that the budgets grant to one call. `None` if no budget limits the amount.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Allowance {
    pub tokens: Option<u64>,
    /// In millionths of a US dollar.
    pub money: Option<u64>,
}

/// The cost of a call before it is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CostRange {
    /// The call is refused unless the budgets have this much left.
    pub needed: CallCost,
    /// The call can use this much, if the budgets allow it.
    pub most: CallCost,
}

impl CostRange {
    /// The cost of a call that uses no model.
    pub const NOTHING: Self = Self {
        needed: CallCost::NOTHING,
        most: CallCost::NOTHING,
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
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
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
#[derive(Debug, Clone)]
pub struct CallCharge {
    pub charge: Charge,
    pub amounts: Amounts,
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    #[test]
    fn the_attempts_of_a_flow_share_what_a_budget_has_left() {
        let budgets = Budgets {
            own: vec!["30000 tokens per flow".parse().unwrap()],
            shared: Vec::new(),
        };
        let cost = |tokens| CallCost {
            tokens,
            money: None,
        };
        let charge = Charge {
            flow: FlowId::default(),
            activation: manes_format::ids::ActivationId::default(),
            agent: "a".to_owned(),
            target: "default".to_owned(),
            time_ns: 0,
        };
        let call = CallCharge {
            charge,
            amounts: cost(4_000).into(),
        };
        for (attempts, at_once) in [(1, 1), (4, 4)] {
            let spending = SharedSpending::default();
            let _running: Vec<_> = (0..attempts)
                .map(|_| spending.share(FlowId::default()))
                .collect();
            let reserve = |_| {
                spending
                    .reserve(&budgets, &call, cost(32_000))
                    .now_or_never()
            };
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
