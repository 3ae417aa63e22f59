//! Budgets and loops: refuses calls that the grants allow.

use super::call::CallPath;
use super::snippet::SnippetRole;
use crate::abort::AbortReason;
use crate::interface::InterfaceFunction;
use crate::journal::{CallEnd, CallRecord};
use crate::limits::LimitKey;
use crate::recorded::ends::refusal_notes;
use manes_format::ids::Digest;
use manes_format::value::Value;
use manes_policy::classifier::{CallFacts, Classification, Effect};
use manes_policy::grants::{budget_value, denied_value};
use manes_policy::marks::RETURNED;
use std::collections::HashMap;

/// Counts equal calls of tools and models with equal results. An agent that makes them is in a loop.
#[derive(Debug, Default)]
pub(super) struct EqualCalls {
    counts: HashMap<Digest, (Digest, u64)>,
    /// The highest count so far. Below the limit, the arguments of a call need not be hashed for the check.
    highest: u64,
}

impl EqualCalls {
    /// Counts a call that returned. A call over the limit was refused, and counts too. Returns true if its outcome is new.
    fn count(&mut self, call: Digest, outcome: Digest, max: u64) -> bool {
        let (last, count) = self.counts.entry(call).or_insert((outcome, 0));
        if *last != outcome && *count < max {
            *last = outcome;
            *count = 0;
        }
        *count += 1;
        self.highest = self.highest.max(*count);
        *count == 1
    }
}

/// The way in which a call is refused.
#[derive(Debug)]
pub(super) enum Refusal {
    /// The guest gets an error, if the type of the call has a suitable one.
    Answer(AbortReason),
    /// Like [`Refusal::Answer`], with the error for a denied call.
    Deny(AbortReason),
    /// Like [`Refusal::Deny`], with advice that only the record gets. A model could repeat it to a customer.
    DenyWithAdvice(AbortReason, String),
    /// The attempt ends.
    End(AbortReason),
}

impl CallPath {
    /// Identifies equal calls of tools and models. Ordinary code repeats reads, and a snippet has its own limit.
    pub(super) fn call_digest(
        &self,
        classification: &Classification,
        args: &[u8],
    ) -> Option<Digest> {
        if matches!(self.snippet, SnippetRole::Requesting) && classification.effect != Effect::Write
        {
            return None;
        }
        classification.facts.target().map(|_| Digest::of(args))
    }

    /// Checks whether the agent is in a loop.
    pub(super) fn check_loop(
        &self,
        call: &CallRecord<'_>,
        classification: &Classification,
    ) -> Result<(), Refusal> {
        let max = self.limits().repeats_max;
        // A write has waited for the earlier calls of its server, so their results count before the guest takes them.
        let counts_open = classification.effect == Effect::Write
            && matches!(classification.facts, CallFacts::Tool { .. })
            && !self.open.is_idle();
        if self.equal_calls.highest < max && !counts_open {
            return Ok(());
        }
        let Some(digest) = self.call_digest(classification, &call.args) else {
            return Ok(());
        };
        let counted = match self.is_iterative(classification) {
            true => &self.calls_since_edit,
            false => &self.equal_calls,
        };
        let mut equal = EqualCalls::default();
        equal.counts.extend(counted.counts.get_key_value(&digest));
        for outcome in self.open.results_of(digest).filter(|_| counts_open) {
            equal.count(digest, Digest::of(&outcome.to_bytes()), max);
        }
        let count = equal.counts.get(&digest).map_or(0, |(_, count)| *count);
        if count < max {
            return Ok(());
        }
        let what = format!(
            "the number of equal calls of {} with equal results ({max})",
            classification.facts
        );
        let advice = LimitKey::RepeatsMax.advice(&self.section(), max, count + 1);
        let reason = AbortReason::Limit { what, advice };
        Err(match count >= max.saturating_mul(2) {
            true => Refusal::End(reason),
            false => Refusal::Answer(reason),
        })
    }

    /// Counts a call of a tool or model. Recorded calls count too, so a resumed attempt has the same counts.
    pub(super) fn count_equal_call(
        &mut self,
        classification: &Classification,
        call: Option<Digest>,
        outcome: Option<&Value>,
    ) {
        let Some(call) = call else { return };
        let has_result = matches!(outcome, Some(Value::Result(Ok(_))));
        let outcome = Digest::of(&outcome.map(Value::to_bytes).unwrap_or_default());
        let max = self.limits().repeats_max;
        let is_new = self.equal_calls.count(call, outcome, max) && has_result;
        if is_new {
            self.note_progress();
        }
        if self.is_iterative(classification) {
            if is_new && classification.effect == Effect::Write {
                self.calls_since_edit = EqualCalls::default();
            }
            self.calls_since_edit.count(call, outcome, max);
        }
    }

    fn is_iterative(&self, classification: &Classification) -> bool {
        matches!(&classification.facts, CallFacts::Tool { name, .. } if self.providers.is_iterative(name))
    }

    /// Records a refused call, and returns its error.
    pub(super) fn refuse(
        &self,
        function: &InterfaceFunction,
        mut call: CallRecord<'_>,
        refusal: Refusal,
    ) -> Result<Option<Value>, AbortReason> {
        let (Refusal::Answer(reason)
        | Refusal::Deny(reason)
        | Refusal::DenyWithAdvice(reason, _)
        | Refusal::End(reason)) = &refusal;
        if let AbortReason::Parked | AbortReason::Dropped = reason {
            return Err(reason.clone());
        }
        let text = reason.to_string();
        let attempt = self.journal().subject();
        // The arguments of a call belong in the ledger, where they can be erased.
        let logged = match text.starts_with(RETURNED) {
            true => "a person has changed a call, and its workflow checks the new values first",
            false => &text,
        };
        tracing::warn!(agent = attempt.agent, function = %function.id, "{}", attempt.credentials.shown(logged));
        let value = match &refusal {
            Refusal::Answer(_) => budget_value(function.signature.result.as_ref(), &text),
            Refusal::Deny(_) | Refusal::DenyWithAdvice(..) => {
                denied_value(function.signature.result.as_ref(), &text)
            }
            Refusal::End(_) => None,
        };
        call.notes = Some(match &refusal {
            Refusal::DenyWithAdvice(_, advice) => {
                refusal_notes(&AbortReason::Denied(format!("{text}. {advice}")))
            }
            _ => refusal_notes(reason),
        });
        let end = match &value {
            Some(value) => CallEnd::Returned(Some(value)),
            None => CallEnd::Ended(reason),
        };
        self.journal().outcome(&call, None, &end)?;
        value.map(Some).ok_or_else(|| reason.clone())
    }
}
