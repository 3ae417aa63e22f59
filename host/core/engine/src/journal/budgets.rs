//! Counts the calls and events of an attempt for its budgets and gates, on its own host or at its leader.

use super::AttemptContext;
use crate::abort::AbortReason;
use crate::limits::LimitKey;
use crate::scheduling::gate::{Gate, GatePass};
use crate::scheduling::quota::Quota;
use crate::scheduling::slots::Wait;
use crate::shared::leader::{BudgetChoice, BudgetRequest, Leader};
use crate::shared::spending::{CallCharge, CostRange, Reservation};
use manes_policy::budget::{Amounts, Charge, Exceeded, Sums};

impl AttemptContext {
    /// The amounts that a call of `target` needs. A repeated call counts once, and can cost money again.
    ///
    /// # Errors
    /// Returns the reason if a budget does not allow the call.
    pub(crate) fn call_charge(
        &self,
        target: &str,
        (cost, sums): (CostRange, Sums),
        is_repeated: bool,
        now_ns: u64,
    ) -> Result<CallCharge, String> {
        if cost.needed.money.is_none() && self.budgets.need_price(target) {
            return Err(format!(
                "a budget limits the money for {target}, but its price is not known; add price = {{ input = 3, output = 15 }}, \
                 or zeros if it is free, to the section of the model and to those of its fallbacks"
            ));
        }
        Ok(CallCharge {
            amounts: Amounts {
                calls: (!is_repeated).into(),
                summed: (!is_repeated && !sums.is_empty()).into(),
                ..cost.needed.into()
            },
            charge: Charge {
                sums,
                ..self.charge(target, now_ns)
            },
        })
    }

    /// The leader, if the attempt runs on a worker and has budgets.
    pub(crate) fn budget_leader(&self) -> Option<&dyn Leader> {
        self.shared
            .leader
            .as_deref()
            .filter(|_| !self.budgets.is_empty())
    }

    /// Reserves amounts for the call with this number, or returns why the budgets refuse it.
    pub(crate) async fn reserve(
        &self,
        call: u64,
        request: BudgetRequest,
    ) -> Result<Reservation, String> {
        let Some(leader) = self.budget_leader() else {
            let BudgetRequest {
                needed,
                most,
                reserves_time,
            } = &request;
            return self
                .shared
                .spending
                .reserve(
                    &self.budgets,
                    needed,
                    *most,
                    *reserves_time,
                    &self.shared.slot,
                )
                .await
                .map_err(|why| self.refusal(&why));
        };
        let _note = self.shared.slot.note(Wait::Budget);
        leader.reserve(call, request).await
    }

    /// The text of a budget's refusal. It explains the amount, if that differs from the manifest.
    #[must_use]
    pub fn refusal(&self, exceeded: &Exceeded) -> String {
        match self
            .undivided
            .as_ref()
            .and_then(|whole| whole.origin(exceeded))
        {
            Some(origin) => format!("{exceeded}; {origin}"),
            None => exceeded.to_string(),
        }
    }

    /// Checks whether budgets have room for a call, if the open calls cost nothing.
    ///
    /// # Errors
    /// Returns the reason if they have not.
    pub async fn check_budgets(
        &self,
        choice: BudgetChoice,
        call: &CallCharge,
    ) -> Result<(), String> {
        match self.budget_leader() {
            Some(leader) => leader.check(choice, call.clone()).await,
            None => self
                .shared
                .spending
                .check(&choice.of(&self.budgets), call)
                .map_err(|why| self.refusal(&why)),
        }
    }

    pub(crate) fn turn(&self) -> crate::scheduling::gate::Turn {
        (
            self.flow,
            self.audience.thread.as_ref().map(|thread| thread.id),
        )
    }

    /// Waits for a turn at an endpoint. Its fixed limit holds for all hosts together, while each host finds rate limits by itself.
    pub async fn enter(&self, gate: &Gate, descriptors: &Quota) -> GatePass {
        let slot = &self.shared.slot;
        let mut lease = None;
        if let Some(leader) = self
            .shared
            .leader
            .as_ref()
            .filter(|_| gate.has_fixed_limit())
        {
            let _note = slot.note(Wait::Turn(gate.name().into()));
            lease = Some(leader.place(gate.name()).await);
        }
        gate.enter(&self.agent, slot, descriptors)
            .await
            .with_lease(lease)
    }

    /// Checks the size of an outcome while it is put together.
    ///
    /// # Errors
    /// The outcome is larger than the attempt allows.
    pub fn check_outcome_size(&self, bytes: usize) -> Result<(), AbortReason> {
        AbortReason::check_call_size("outcome", bytes, self.call_kib, || self.section.clone())
    }

    /// Counts the events that an attempt is about to emit.
    ///
    /// # Errors
    /// Fails if a budget or the limit of the flow does not allow them.
    pub fn reserve_events(&self, events: u64, now_ns: u64) -> Result<(), AbortReason> {
        let max = self.flow_events_max;
        let reserved = self.shared.flow_events.reserve(events, max);
        reserved.map_err(|total| AbortReason::Limit {
            what: format!("the number of events in one flow ({max})"),
            advice: LimitKey::FlowEventsMax.advice(&self.section, max, total),
        })?;
        let charge = CallCharge {
            charge: self.charge("", now_ns),
            amounts: Amounts {
                events,
                ..Amounts::default()
            },
        };
        let spending = &self.shared.spending;
        let reserved =
            spending.with(|all| all.reserve(&self.budgets, &charge.charge, charge.amounts));
        reserved.map_err(|why| {
            self.shared.flow_events.release(events);
            AbortReason::Budget(self.refusal(&why))
        })
    }

    fn charge(&self, target: &str, time_ns: u64) -> Charge {
        Charge {
            flow: self.flow,
            activation: self.activation,
            user: self.audience.user_id(),
            agent: self.agent.clone(),
            target: target.to_owned(),
            time_ns,
            sums: Sums::new(),
        }
    }
}
