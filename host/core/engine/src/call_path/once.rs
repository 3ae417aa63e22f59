//! Rules with `once`. A call takes its values before its intent, and gives them back only if it has certainly changed nothing.
//!
//! Such a rule holds for each call of its tool, whichever rule allows the call. Like a budget, it depends on other flows, so a
//! replay takes a refusal from the record.

use super::call::CallPath;
use super::refuse::Refusal;
use crate::abort::AbortReason;
use crate::journal::Journal;
use crate::scheduling::slots::{Wait, WaitEnd};
use crate::shared::arbiter::{OnceClaim, OnceError, OnceStep};
use manes_format::ids::Digest;
use manes_policy::classifier::CallFacts;
use std::time::Duration;

/// Time between two questions to a ledger that is away.
const ASK_EVERY: Duration = Duration::from_millis(500);

/// The result of a step that has not refused its call.
pub(super) enum Stepped {
    /// It contains `None` if no rule with `once` covers the call.
    Done(Option<OnceClaim>),
    /// The ledger that decides is away, for this reason.
    Away(OnceClaim, String),
}

impl CallPath {
    /// Takes a step for the values of a call.
    pub(super) async fn once(
        &mut self,
        step: OnceStep,
        facts: &CallFacts,
        key: Option<Digest>,
    ) -> Result<Stepped, Refusal> {
        let (Some(call), false) = (key, self.journal.is_replaying()) else {
            return Ok(Stepped::Done(None));
        };
        let denied = |why: String| AbortReason::Denied(format!("{facts} is allowed only {why}"));
        let values = self
            .newest_grants()
            .used_once(facts, &self.evidence())
            .map_err(|why| Refusal::Deny(denied(why)))?;
        if values.is_empty() {
            return Ok(Stepped::Done(None));
        }
        if step == OnceStep::Take {
            // After a crash, the attempt must arrive at the same call, or its own claim would deny it.
            self.journal.flush().await.map_err(Refusal::End)?;
        }
        let claim = OnceClaim { call, values };
        match take_step(&self.journal, step, claim.clone()).await {
            Ok(()) => Ok(Stepped::Done(Some(claim))),
            Err(OnceError::Away(why)) => Ok(Stepped::Away(claim, why)),
            Err(OnceError::Used { why, key }) => Err(Refusal::DenyWithAdvice(
                denied(why),
                format!("An operator can allow one more call with `manes memory remove {key}`"),
            )),
            Err(OnceError::Failed(why)) => Err(Refusal::End(AbortReason::Interrupted(format!(
                "cannot check the rule `once` of {facts}: {why}"
            )))),
        }
    }

    /// Waits without a slot until the ledger that decides is back.
    pub(super) async fn await_arbiter(
        &mut self,
        claim: OnceClaim,
        why: String,
    ) -> Result<(), Refusal> {
        let (journal, may_leave) = (&self.journal, self.may_drop_instance(0));
        let attempt = journal.subject();
        let slot = &attempt.shared.slot;
        tracing::warn!(
            "a rule with `once` holds up flow {}: {why}",
            attempt.flow.short()
        );
        let _shown = slot.note(Wait::Answer("once".into()));
        let waiting = async {
            loop {
                tokio::select! {
                    () = tokio::time::sleep(ASK_EVERY) => {}
                    _ = slot.closed(), if may_leave && !slot.is_pinned() => return Err(Refusal::End(AbortReason::Dropped)),
                }
                let checked = take_step(journal, OnceStep::Check, claim.clone()).await;
                if !matches!(checked, Err(OnceError::Away(_))) {
                    return Ok(());
                }
            }
        };
        self.absence.wait(journal, WaitEnd::Endpoint, waiting).await
    }
}

/// Frees the values of a call that has changed nothing. If that fails, they stay used.
pub(super) async fn give_back(journal: &Journal, claim: OnceClaim) {
    if let Err(OnceError::Failed(why) | OnceError::Away(why)) =
        take_step(journal, OnceStep::GiveBack, claim).await
    {
        tracing::warn!("the values of a failed call stay used: {why}");
    }
}

async fn take_step(journal: &Journal, step: OnceStep, claim: OnceClaim) -> Result<(), OnceError> {
    let arbiter = journal.subject().shared.arbiter.as_ref();
    let arbiter = arbiter
        .ok_or_else(|| OnceError::Failed("the attempt runs outside of a host".to_owned()))?;
    journal.without_deadline(arbiter.once(step, claim)).await
}
