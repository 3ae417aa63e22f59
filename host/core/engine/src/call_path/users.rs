//! What the call path does for users: it keeps their memory in the host, and their approvals from being lost to their budgets.

use super::call::CallPath;
use super::refuse::Refusal;
use crate::abort::AbortReason;
use crate::content::memory_keys;
use crate::journal::CallRecord;
use crate::journal::scope::CallScope;
use crate::shared::leader::BudgetChoice;
use crate::shared::spending::{CallCharge, CostRange, HOUR_NS};
use manes_format::value::Value;
use manes_policy::budget::Spending;
use manes_policy::classifier::CallFacts;

impl CallPath {
    /// Refuses the keys of a user or thread if a component provides the memory, because it could not tell whose they are.
    pub(super) fn check_own_memory(
        &self,
        call: &CallRecord<'_>,
        facts: &CallFacts,
    ) -> Result<(), Refusal> {
        let audience = &self.journal.subject().audience;
        if let (CallFacts::Memory { key, .. }, Some(_)) = (facts, call.component)
            && let Some(Ok(_)) =
                memory_keys::of_audience(key, audience.user_name(), audience.thread_name())
        {
            let why = format!(
                "only the host's own memory has user/ and thread/, and the capability {} replaces it",
                call.provider
            );
            return Err(Refusal::Deny(AbortReason::Denied(why)));
        }
        Ok(())
    }

    fn charge(
        &self,
        call: &CallRecord<'_>,
        facts: &CallFacts,
        args: &[Value],
    ) -> Option<CallCharge> {
        let cost = self.providers.cost(&call.provider, &call.function, args);
        let cost = if cost.is_optional {
            CostRange::NOTHING
        } else {
            cost
        };
        let target = facts.target()?;
        let sums = self.sums(call, target, args).ok()?;
        let now = self.journal.system().clock.now_ns();
        self.journal
            .subject()
            .call_charge(target, (cost, sums), call.earlier.is_some(), now)
            .ok()
    }

    /// Refuses a call for which the user has no budget left, so that people are not asked in vain.
    pub(super) async fn check_user_budgets(
        &mut self,
        call: &CallRecord<'_>,
        facts: &CallFacts,
        args: &[Value],
    ) -> Result<(), Refusal> {
        let Some(charge) = self.charge(call, facts, args) else {
            return Ok(());
        };
        let checked = self
            .journal
            .without_deadline(
                self.journal
                    .subject()
                    .check_budgets(BudgetChoice::OfUser, &charge),
            )
            .await;
        checked.map_err(|why| Refusal::Answer(AbortReason::Budget(why)))
    }

    /// Turns the refusal by a user's budget into a wait, for an approved call, and for the models that tell the user about it.
    pub(super) async fn keep_approval(
        &mut self,
        (call, facts, args): (&CallRecord<'_>, &CallFacts, &[Value]),
        is_approved: bool,
        refusal: Refusal,
    ) -> Refusal {
        let follows_approval = matches!(facts, CallFacts::Model { .. })
            && self.scope == CallScope::Agent
            && self.journal.has_approval();
        let (Refusal::Answer(AbortReason::Budget(why)), true) =
            (&refusal, is_approved || follows_approval)
        else {
            return refusal;
        };
        let attempt = self.journal.subject();
        let of_user = BudgetChoice::OfUser.of(&attempt.budgets);
        let fits_unused = |call: &CallCharge| {
            !of_user.is_empty()
                && Spending::default()
                    .check(None, &of_user, &call.charge, call.amounts)
                    .is_ok()
        };
        let Some(needed) = self.charge(call, facts, args).filter(fits_unused) else {
            return refusal;
        };
        if self
            .journal
            .without_deadline(attempt.check_budgets(BudgetChoice::Others, &needed))
            .await
            .is_err()
        {
            return refusal;
        }
        // The attempt continues from its records, so they must have the results of all calls.
        if let Err(failed) = self.await_calls(|_, _| true).await {
            return Refusal::End(failed);
        }
        // Each period begins at a full hour, and the operator may raise the budget before that.
        let until_ns = (needed.charge.time_ns / HOUR_NS + 1) * HOUR_NS;
        let waiting = self
            .journal
            .wait_for_budget(call.number, until_ns, why.clone());
        Refusal::End(waiting.await.err().unwrap_or(AbortReason::Parked))
    }
}
