//! Rules with `once`. A call takes its values before its intent, and gives them back only if it has certainly changed nothing.
//!
//! Such a rule holds for each call of its tool, whichever rule allows the call. Like a budget, it depends on other flows, so a
//! replay takes a refusal from the record.

use super::call::CallPath;
use super::refuse::Refusal;
use crate::abort::AbortReason;
use crate::journal::Journal;
use crate::shared::arbiter::{OnceClaim, OnceError, OnceStep};
use manes_format::ids::{Digest, hash};
use manes_policy::classifier::CallFacts;
use serde_json::json;

impl CallPath {
    /// Takes a step for the values of a call. Returns `None` if no rule with `once` covers the call.
    pub(super) async fn once(
        &mut self,
        step: OnceStep,
        facts: &CallFacts,
        key: Option<Digest>,
    ) -> Result<Option<OnceClaim>, Refusal> {
        let (CallFacts::Tool { name, arguments }, Some(call), false) =
            (facts, key, self.journal.is_replaying())
        else {
            return Ok(None);
        };
        let denied = |why: String| {
            Refusal::Deny(AbortReason::Denied(format!("{name} is allowed only {why}")))
        };
        let mut values = Vec::new();
        let rules = self
            .newest_grants()
            .tools
            .iter()
            .filter(|rule| rule.matches(name));
        for once in rules.filter_map(|rule| rule.once()) {
            for value in once
                .values(arguments)
                .map_err(|why| denied(format!("{once}, but {why}")))?
            {
                let text = json!([name, once.to_string(), value]).to_string();
                values.push((Digest(hash("once", &[text.as_bytes()])), once.to_string()));
            }
        }
        if values.is_empty() {
            return Ok(None);
        }
        if step == OnceStep::Take {
            // After a crash, the attempt must arrive at the same call, or its own claim would deny it.
            self.journal.flush().await.map_err(Refusal::End)?;
        }
        let claim = OnceClaim { call, values };
        match take_step(&self.journal, step, claim.clone()).await {
            Ok(()) => Ok(Some(claim)),
            Err(OnceError::Used(why)) => Err(denied(why)),
            Err(OnceError::Failed(why)) => Err(Refusal::End(AbortReason::Interrupted(format!(
                "cannot check the rule `once` of {name}: {why}"
            )))),
        }
    }
}

/// Frees the values of a call that has changed nothing. If that fails, they stay used.
pub(super) async fn give_back(journal: &Journal, claim: OnceClaim) {
    if let Err(OnceError::Failed(why)) = take_step(journal, OnceStep::GiveBack, claim).await {
        tracing::warn!("the values of a failed call stay used: {why}");
    }
}

async fn take_step(journal: &Journal, step: OnceStep, claim: OnceClaim) -> Result<(), OnceError> {
    let arbiter = journal.subject().shared.arbiter.as_ref();
    let arbiter = arbiter
        .ok_or_else(|| OnceError::Failed("the attempt runs outside of a host".to_owned()))?;
    journal.without_deadline(arbiter.once(step, claim)).await
}
