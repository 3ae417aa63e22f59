//! Reservations for calls on a worker.
//!
//! The leader counts such a call from its records, as the next leader would. Its reservation only holds what the records do
//! not show yet, and the worker can ask the next leader to hold the same.

use super::{Allowance, CallCharge, HeldAmounts, Reservation, SharedSpending};
use crate::scheduling::lease::Lease;
use manes_policy::budget::{Amounts, Spending};
use serde::{Deserialize, Serialize};

/// A reservation as data.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct BudgetGrant {
    allowance: Allowance,
    call: CallCharge,
    all: Amounts,
}

impl Reservation {
    /// Describes the reservation for a worker.
    #[must_use]
    pub fn grant(&self) -> Option<BudgetGrant> {
        let held = self.held.as_ref()?;
        Some(BudgetGrant {
            allowance: self.allowance,
            call: held.call.clone(),
            all: held.all,
        })
    }

    /// The worker's side of a reservation. The lease ends if the call is not made.
    #[must_use]
    pub fn granted(
        BudgetGrant {
            allowance,
            call,
            all,
        }: BudgetGrant,
        lease: Lease,
    ) -> Self {
        let held = HeldAmounts {
            shared: SharedSpending::default(),
            call,
            all,
            returnable: None,
            used: Amounts::default(),
            lease,
        };
        Self {
            allowance,
            held: Some(Box::new(held)),
        }
    }
}

impl SharedSpending {
    /// Holds again what a leader has granted, whatever the budgets say, because the call may be under way.
    #[must_use]
    pub fn restore(
        &self,
        BudgetGrant {
            allowance,
            call,
            all,
        }: BudgetGrant,
        is_recorded: bool,
    ) -> Reservation {
        let state = &mut *self.state();
        state
            .spending
            .replace(&call.charge, Amounts::default(), all);
        let mut reservation = self.hold(state, call, allowance, all, true);
        if let Some(held) = reservation.held.as_mut().filter(|_| is_recorded) {
            held.give_way(&mut state.spending);
        }
        reservation
    }

    /// Counts a record. In the same step, it takes the place of the needed amounts in the reservation of its call.
    pub fn count_record(
        &self,
        reservation: Option<&mut Reservation>,
        count: impl FnOnce(&mut Spending),
    ) {
        let spending = &mut self.state().spending;
        count(spending);
        if let Some(held) = reservation.and_then(|reservation| reservation.held.as_mut()) {
            held.give_way(spending);
        }
    }
}

impl HeldAmounts {
    /// Holds only the amounts above the needed ones from now on.
    fn give_way(&mut self, spending: &mut Spending) {
        let needed = std::mem::take(&mut self.call.amounts);
        let rest = Amounts {
            calls: 0,
            summed: 0,
            tokens: self.all.tokens.saturating_sub(needed.tokens),
            cost: self.all.cost.saturating_sub(needed.cost),
            ..self.all
        };
        spending.replace(&self.call.charge, self.all, rest);
        self.all = rest;
    }
}
