//! Lets a call wait until its budgets and its endpoint have room for it.

use super::call::CallPath;
use super::refuse::Refusal;
use crate::abort::AbortReason;
use crate::journal::CallRecord;
use crate::scheduling::gate::{Gate, GatePass};
use crate::scheduling::slots::WaitEnd;
use crate::shared::leader::{BudgetChoice, BudgetRequest};
use crate::shared::spending::{Allowance, CallCharge, CostRange, Reservation};
use manes_format::value::Value;
use manes_policy::budget::{Amounts, Sums};
use manes_policy::classifier::CallClassifier;

/// After a wait of this length, a worker asks whether other calls have used up a budget in minutes.
const LONG_WAIT_NS: u64 = 100_000_000;

impl CallPath {
    /// The model behind a live call that names neither a tool nor a model.
    pub(super) fn helping_model(&self, call: &CallRecord<'_>) -> Option<&str> {
        let model = self.providers.model(&call.provider, &call.function);
        model.filter(|_| !self.journal.is_replaying())
    }

    /// What a call of `target` adds to the budgets over arguments. A person may have changed `args` since the decision.
    pub(super) fn sums(
        &self,
        call: &CallRecord<'_>,
        target: &str,
        args: &[Value],
    ) -> Result<Sums, String> {
        let budgets = &self.journal.subject().budgets;
        if budgets.sums_of(target).next().is_none() {
            return Ok(Sums::new());
        }
        let facts = CallClassifier::new().classify(&call.function, args).facts;
        let grants = self.grants().find(|grants| grants.budgets == *budgets);
        grants.unwrap_or(&self.grants).sums(budgets, &facts)
    }

    /// Reserves the cost of a call if it has a tool or a model as its `target`, and waits for a turn at its `gate`.
    pub(super) async fn admit(
        &mut self,
        call: &mut CallRecord<'_>,
        target: Option<&str>,
        gate: Option<Gate>,
        args: &[Value],
    ) -> Result<(Reservation, Option<GatePass>), Refusal> {
        let sums = target.map_or_else(|| Ok(Sums::new()), |target| self.sums(call, target, args));
        let sums = sums.map_err(|why| Refusal::Answer(AbortReason::Budget(why)))?;
        let model = self.helping_model(call).map(str::to_owned);
        let cost = match &self.journal.subject().shared.leader {
            // Only capabilities of the leader have such a model.
            Some(leader) if model.is_some() => {
                self.journal
                    .without_deadline(leader.cost(&call.provider, &call.function, &call.args))
                    .await
            }
            _ => self.providers.cost(&call.provider, &call.function, args),
        };
        match self
            .admit_at(
                (cost, &sums),
                call,
                target.or(model.as_deref()),
                gate.as_ref(),
            )
            .await
        {
            Err(Refusal::Answer(_)) if cost.is_optional => {}
            admitted => return admitted,
        }
        // Without its model, a tool still counts as a call.
        let (mut reservation, pass) = self
            .admit_at((CostRange::NOTHING, &sums), call, target, gate.as_ref())
            .await?;
        reservation.allowance = Allowance::NOTHING;
        Ok((reservation, pass))
    }

    async fn admit_at(
        &mut self,
        (cost, sums): (CostRange, &Sums),
        call: &mut CallRecord<'_>,
        target: Option<&str>,
        gate: Option<&Gate>,
    ) -> Result<(Reservation, Option<GatePass>), Refusal> {
        let may_leave = self.may_drop_instance(0);
        let descriptors = &self.providers.guest().host.quotas.descriptors;
        let (attempt, clock) = (self.journal.subject(), &self.journal.system().clock);
        let slot = &attempt.shared.slot;
        let admitting = async {
            let seat = match gate {
                Some(gate) => gate.seat(attempt.turn(), slot).await,
                None => None,
            };
            loop {
                let mut reservation = Reservation::default();
                let mut charge = None;
                if let Some(target) = target {
                    let needed = charge.insert(attempt.call_charge(
                        target,
                        (cost, sums.clone()),
                        call.earlier.is_some(),
                        clock.now_ns(),
                    )?);
                    // A component may make calls itself, which must not wait for the time that it has reserved.
                    let reserves_time = gate.is_some();
                    reservation = attempt
                        .reserve(
                            call.number,
                            BudgetRequest {
                                needed: needed.clone(),
                                most: cost.most,
                                reserves_time,
                            },
                        )
                        .await?;
                }
                let pass = match gate {
                    Some(gate) => Some(attempt.enter(gate, descriptors).await),
                    None => None,
                };
                if let (Some(leader), Some(CallCharge { charge, .. })) =
                    (attempt.budget_leader(), &charge)
                    && clock.now_ns().saturating_sub(charge.time_ns) > LONG_WAIT_NS
                {
                    leader
                        .check(
                            BudgetChoice::All,
                            CallCharge {
                                charge: charge.clone(),
                                amounts: Amounts::default(),
                            },
                        )
                        .await?;
                }
                if reservation.holds(&attempt.budgets, clock.now_ns()) {
                    call.charge = charge;
                    return Ok((reservation, pass.map(|pass| pass.with_lease(seat))));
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
