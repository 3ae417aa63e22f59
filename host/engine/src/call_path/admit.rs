//! Lets a call wait until its budgets and its endpoint have room for it.

use super::call::CallPath;
use super::refuse::Refusal;
use crate::abort::AbortReason;
use crate::gate::{Gate, GatePass};
use crate::journal::{CallRecord, SharedState};
use crate::slots::WaitEnd;
use crate::spending::{Allowance, CostRange, Reservation};
use manes_format::value::Value;

impl CallPath {
    /// The model behind a live call that names neither a tool nor a model.
    pub(super) fn helping_model(&self, call: &CallRecord<'_>) -> Option<&str> {
        let model = self.providers.model(&call.provider, &call.function);
        model.filter(|_| !self.journal.is_replaying())
    }

    /// Reserves the cost of a call if it has a tool or a model as its `target`, and waits for a turn at its `gate`.
    pub(super) async fn admit(
        &mut self,
        call: &mut CallRecord<'_>,
        target: Option<&str>,
        gate: Option<Gate>,
        args: &[Value],
    ) -> Result<(Reservation, Option<GatePass>), Refusal> {
        let cost = self.providers.cost(&call.provider, &call.function, args);
        let model = self.helping_model(call).map(str::to_owned);
        match self
            .admit_at(cost, call, target.or(model.as_deref()), gate.as_ref())
            .await
        {
            Err(Refusal::Answer(_)) if cost.is_optional => {}
            admitted => return admitted,
        }
        // Without its model, a tool still counts as a call.
        let (mut reservation, pass) = self
            .admit_at(CostRange::NOTHING, call, target, gate.as_ref())
            .await?;
        reservation.allowance = Allowance::NOTHING;
        Ok((reservation, pass))
    }

    async fn admit_at(
        &mut self,
        cost: CostRange,
        call: &mut CallRecord<'_>,
        target: Option<&str>,
        gate: Option<&Gate>,
    ) -> Result<(Reservation, Option<GatePass>), Refusal> {
        let may_leave = self.may_drop_instance(0);
        let descriptors = &self.providers.guest().host.quotas.descriptors;
        let (attempt, clock) = (self.journal.subject(), &self.journal.system().clock);
        let SharedState { slot, spending, .. } = &attempt.shared;
        let admitting = async {
            loop {
                let mut reservation = Reservation::default();
                let mut charge = None;
                if let Some(target) = target {
                    let needed = charge.insert(attempt.call_charge(
                        target,
                        cost,
                        call.earlier.is_some(),
                        clock.now_ns(),
                    )?);
                    // A component may make calls itself, which must not wait for the time that it has reserved.
                    let reserves_time = gate.is_some();
                    reservation = spending
                        .reserve(&attempt.budgets, needed, cost.most, reserves_time, slot)
                        .await?;
                }
                let pass = match gate {
                    Some(gate) => Some(gate.enter(&attempt.agent, slot, descriptors).await),
                    None => None,
                };
                if reservation.holds(&attempt.budgets, clock.now_ns()) {
                    call.charge = charge;
                    return Ok((reservation, pass));
                }
            }
        };
        let admitting = async {
            tokio::select! {
                biased;
                admitted = admitting => admitted.map_err(|why| Refusal::Answer(AbortReason::Budget(why))),
                _ = slot.closed(), if may_leave && !slot.is_pinned() => Err(Refusal::End(AbortReason::Dropped)),
            }
        };
        self.absence
            .wait(&self.journal, WaitEnd::Endpoint, admitting)
            .await
    }
}
