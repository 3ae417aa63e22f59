//! Handles writes that an earlier attempt already made or announced. Each one is reused, repeated,
//! or left to the operator.

use super::call::{CallPath, UNKNOWN, decode};
use crate::abort::AbortReason;
use crate::content::snippet::is_snippet;
use crate::content::tool_result;
use crate::interface::InterfaceFunction;
use crate::journal::scope::CallScope;
use crate::journal::{CallEnd, CallRecord};
use crate::recorded::ends::has_changed_nothing;
use crate::recorded::prior_calls::is_effect;
use crate::recorded::prior_writes::PriorWrite;
use manes_format::value::Value;
use manes_policy::classifier::{CallFacts, Classification, TOOLS};
use manes_policy::function::FunctionId;
use manes_policy::grants::{OnUnknown, PEOPLE};
use manes_policy::marks::CONFIRMED;

impl CallPath {
    /// Looks up whether an earlier attempt announced this write. Returns the earlier outcome if it
    /// can be reused. Returns `None` if `call` has to be made now; `call.earlier` then names the
    /// earlier record.
    pub(super) fn reuse_earlier_write(
        &self,
        function: &InterfaceFunction,
        call: &mut CallRecord<'_>,
        classification: &Classification,
        args: &[Value],
    ) -> Result<Option<Option<Value>>, AbortReason> {
        let Some(write) = self.journal().earlier(call) else {
            return Ok(None);
        };
        let (leaf, reason) = match write {
            PriorWrite::Returned {
                leaf,
                outcome: Some(bytes),
                has_failed,
                may_have_written,
            } => {
                // The attempt may have failed because of this answer.
                if has_failed && matches!(classification.facts, CallFacts::Model { .. }) {
                    return Ok(None);
                }
                let outcome = function
                    .signature
                    .result
                    .as_ref()
                    .map(|shape| decode(shape, &bytes))
                    .transpose()?;
                if may_have_written && self.is_idempotent(&function.id, classification) {
                    call.earlier = Some(leaf);
                    return Ok(None);
                }
                if !may_have_written && has_changed_nothing(&classification.facts, outcome.as_ref())
                {
                    return Ok(None);
                }
                if call.key.is_some_and(|key| self.prior.was_refused(&key)) {
                    return Ok(None);
                }
                // The earlier call changed a resource of that attempt, not the same resource of
                // this one.
                let mut has_handles = false;
                args.iter()
                    .for_each(|arg| arg.handles(&mut |_| has_handles = true));
                outcome
                    .iter()
                    .for_each(|value| value.handles(&mut |_| has_handles = true));
                if !has_handles {
                    call.earlier = Some(leaf);
                    self.journal()
                        .outcome(call, None, &CallEnd::Reused(outcome.as_ref()))?;
                    return Ok(Some(outcome));
                }
                // The handles of this call ended with the earlier attempt. The guest needs new
                // ones, so the call has to be repeated.
                (leaf, "its result was lost with that attempt")
            }
            PriorWrite::Confirmed { leaf } => {
                let outcome = tool_result::output(CONFIRMED.to_owned(), None);
                call.earlier = Some(leaf);
                self.journal()
                    .outcome(call, None, &CallEnd::Reused(Some(&outcome)))?;
                return Ok(Some(Some(outcome)));
            }
            PriorWrite::Answered { leaf } => {
                call.earlier = Some(leaf);
                return Ok(None);
            }
            PriorWrite::Returned {
                leaf,
                outcome: None,
                ..
            } => (leaf, "its result was not recorded"),
            PriorWrite::Unknown { leaf } => (leaf, UNKNOWN),
        };
        call.earlier = Some(leaf);
        if !self.journal().is_released(call) {
            self.may_repeat(&function.id, call, classification, reason)?;
        }
        Ok(None)
    }

    /// True for a write outside of the ledger in a flow that comes from a backup.
    pub(super) fn may_be_in_lost_records(
        &self,
        function: &FunctionId,
        Classification { effect, facts }: &Classification,
    ) -> bool {
        let is_outside = || match facts {
            CallFacts::Tool { name, .. } => {
                !name.starts_with(PEOPLE)
                    && !is_snippet(name, &self.providers.guest().environment.config)
            }
            CallFacts::Http { .. } | CallFacts::Capability { .. } => true,
            _ => false,
        };
        self.journal.subject().is_restored
            && self.scope == CallScope::Agent
            && is_effect(function, *effect, facts)
            && is_outside()
    }

    /// True for a tool that performs a call with the same key only once.
    fn is_idempotent(&self, function: &FunctionId, classification: &Classification) -> bool {
        matches!(&classification.facts, CallFacts::Tool { name, .. } if self.claims(function).is_idempotent(name))
    }

    /// Checks whether a write with an unknown outcome may be repeated. `reason` says why the
    /// earlier outcome cannot be used.
    pub(super) fn may_repeat(
        &self,
        function: &FunctionId,
        call: &CallRecord<'_>,
        classification: &Classification,
        reason: &'static str,
    ) -> Result<(), AbortReason> {
        // The lost call may have had another key.
        let may_be_lost = self.may_be_in_lost_records(function, classification);
        let is_safe = || matches!(&classification.facts, CallFacts::Tool { name, .. } if self.providers.can_repeat(name, call));
        if !may_be_lost && (self.is_idempotent(function, classification) || is_safe()) {
            return Ok(());
        }
        let choice = self
            .grants()
            .map(|grants| grants.on_unknown(&classification.facts))
            .max_by_key(|choice| choice.caution());
        // No grant covers the later steps of a program's own tool.
        let choice = if function.unversioned() == TOOLS {
            Some(OnUnknown::Fail)
        } else {
            choice
        };
        let choice = match may_be_lost {
            true => OnUnknown::Ask,
            false => choice.unwrap_or_default(),
        };
        self.obey(choice, function, call, classification, reason)
    }

    /// Ends the attempt, unless `choice` says to repeat the write.
    pub(super) fn obey(
        &self,
        choice: OnUnknown,
        function: &FunctionId,
        call: &CallRecord<'_>,
        classification: &Classification,
        reason: &'static str,
    ) -> Result<(), AbortReason> {
        let choice = match choice {
            OnUnknown::Fail if self.journal().is_retried() => OnUnknown::Ask,
            choice => choice,
        };
        let (advice, asks) = match choice {
            OnUnknown::Repeat => return Ok(()),
            OnUnknown::Ask => (
                "check whether it took effect, then answer with `manes answer`".to_owned(),
                call.earlier,
            ),
            OnUnknown::Fail => match classification.facts {
                CallFacts::Capability { .. } | CallFacts::Http { .. } => {
                    let section = self.section();
                    let advice = format!(
                        "if repeating it is safe, allow that in its grant in {section} with: \
                         on-unknown = \"repeat\"; `manes retry` asks you about this call"
                    );
                    (advice, None)
                }
                CallFacts::Tool { .. } => {
                    let activation = self.journal().subject().activation;
                    let advice = format!(
                        "if the tool performs a call with the same key only once, add it to `repeats` in the section \
                         of its server. Otherwise `manes retry {0}` asks you whether the call took effect. To give the agent \
                         its result instead, in a new flow: manes fork {0} --call {1} --answer '{{\"ok\":{{\"text\":\"done\",\"data\":null}}}}'",
                        activation.short(),
                        call.number
                    );
                    let later =
                        ". A fork makes all later calls again, also those that ran beside this one";
                    (advice + call.started.map_or("", |_| later), None)
                }
                _ => {
                    let advice = "check whether it took effect, then continue with `manes retry`";
                    (advice.to_owned(), None)
                }
            },
        };
        let what = format!(
            "({}) of an earlier attempt: {reason}; {advice}",
            classification.facts
        );
        let ended = AbortReason::Unknown {
            function: function.to_string(),
            what,
            asks,
        };
        self.journal()
            .outcome(call, None, &CallEnd::Ended(&ended))?;
        Err(ended)
    }
}
