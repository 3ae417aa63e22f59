//! What an attempt on a worker asks of the leader, which keeps the budgets and the limits of endpoints for all hosts.

use crate::scheduling::lease::Lease;
use crate::shared::spending::{CallCharge, CallCost, CostRange, Reservation};
use futures_util::future::BoxFuture;
use manes_policy::budget::Budgets;
use manes_policy::function::FunctionId;
use serde::{Deserialize, Serialize};
use std::any::Any;
use std::fmt::Debug;

/// The leader of a shared ledger, for one attempt. While no host leads, all functions wait.
pub trait Leader: Any + Send + Sync + Debug {
    /// Reserves amounts for the agent's call with this number, or returns why the budgets refuse it.
    fn reserve(
        &self,
        call: u64,
        request: BudgetRequest,
    ) -> BoxFuture<'_, Result<Reservation, String>>;

    /// Checks whether budgets have room for a call.
    fn check(&self, budgets: BudgetChoice, call: CallCharge) -> BoxFuture<'_, Result<(), String>>;

    /// Waits for a place at the leader's gate with this name.
    fn place(&self, gate: &str) -> BoxFuture<'_, Lease>;

    /// What a call of one of the leader's capabilities can cost, with these encoded arguments.
    fn cost(&self, provider: &str, function: &FunctionId, args: &[u8]) -> BoxFuture<'_, CostRange>;
}

/// The arguments of [`crate::shared::spending::SharedSpending::reserve`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct BudgetRequest {
    pub needed: CallCharge,
    pub most: CallCost,
    pub reserves_time: bool,
}

/// Some of the budgets of an agent.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum BudgetChoice {
    All,
    OfUser,
    Others,
}

impl BudgetChoice {
    /// The chosen ones among `all`.
    #[must_use]
    pub fn of(self, all: &Budgets) -> Budgets {
        let [of_user, others] = all.by_user();
        match self {
            Self::All => all.clone(),
            Self::OfUser => of_user,
            Self::Others => others,
        }
    }
}
