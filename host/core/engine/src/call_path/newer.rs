//! Lets a new denial or `ask` hold at once, for the writes and tools of attempts that began before its deployment.

use super::call::CallPath;
use super::refuse::Refusal;
use crate::abort::AbortReason;
use crate::interface::InterfaceFunction;
use crate::journal::scope::CallScope;
use manes_format::value::Value;
use manes_policy::classifier::{CallFacts, Classification, Effect};
use manes_policy::grants::{Decision, Grants, denial_message};

impl CallPath {
    /// The grants of the last deployment that the attempt knows.
    pub(super) fn newest_grants(&self) -> &Grants {
        self.newer_grants.as_ref().unwrap_or(&self.grants)
    }

    /// True if a later deployment can restrict this call.
    pub(super) fn is_restrictable(&self, call: &Classification) -> bool {
        self.scope == CallScope::Agent
            && (call.effect == Effect::Write || matches!(call.facts, CallFacts::Tool { .. }))
    }

    /// The decision of the active deployment, if it has other grants than the attempt and allows the call.
    pub(super) async fn decide_newer(
        &mut self,
        function: &InterfaceFunction,
        args: &[Value],
    ) -> Result<Option<Decision>, Refusal> {
        if let Some(arbiter) = &self.journal.subject().shared.arbiter {
            self.newer_grants = self.journal.without_deadline(arbiter.newer_grants()).await;
        }
        let Some(newer) = &self.newer_grants else {
            return Ok(None);
        };
        // The newer rules may need arguments that the older ones did not.
        let decision = newer.decide(&self.classify(function, args), &self.evidence());
        let is_denied = matches!(decision, Decision::Deny { .. });
        let lacks_evidence = newer.need_evidence() && self.evidence.is_none();
        if lacks_evidence && (is_denied || !newer.flows.is_empty()) {
            // The next attempt collects the evidence from its start.
            let why = "the rules of its agent changed while it ran";
            return Err(Refusal::End(AbortReason::Interrupted(why.to_owned())));
        }
        match is_denied {
            true => Err(Refusal::Deny(AbortReason::Denied(denial_message(
                &function.id,
                &decision,
            )))),
            false => Ok(Some(decision)),
        }
    }
}
