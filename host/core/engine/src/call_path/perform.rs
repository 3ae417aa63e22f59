//! Begins a live call: checks it, reserves its cost, waits for its turn, and records its intent.

use super::approval::CallApproval;
use super::boxed::boxed;
use super::call::{CallPath, blame};
use super::once::Stepped;
use super::refuse::Refusal;
use super::run::{AnnouncedCall, ReadyCall, Request};
use crate::abort::AbortReason;
use crate::interface::InterfaceFunction;
use crate::journal::scope::CallScope;
use crate::journal::{CallEnd, CallRecord};
use crate::provider::{ProviderSet, WASI};
use crate::shared::arbiter::OnceStep;
use crate::shared::spending::Reservation;
use manes_format::ids::Digest;
use manes_format::value::{Handle, Value};
use manes_policy::classifier::{CallFacts, Classification, Effect, TASKS};
use manes_policy::function::FunctionId;
use manes_policy::grants::{Decision, denial_message_in, denied_value};
use std::borrow::Cow;

/// Marks the numbers of calls that are not in the record. They occur only in a what-if replay.
pub(super) const UNRECORDED: u64 = 1 << 63;

/// A call after its checks.
pub(super) enum Begun<'a> {
    /// It has this outcome, without a provider.
    Answered(Option<Value>),
    Ready(Box<ReadyCall<'a>>),
}

impl CallPath {
    /// Takes the steps of a call up to its intent. The call keeps its key, if it has one already.
    pub(super) async fn begin<'a>(
        &mut self,
        function: &InterfaceFunction,
        mut call: CallRecord<'a>,
        (classification, decision): (&'a Classification, &Decision),
        before: Option<Vec<u8>>,
        mut args: Vec<Value>,
    ) -> Result<Begun<'a>, AbortReason> {
        if let Decision::Deny { .. } = decision {
            return self.deny(function, &call, decision).map(Begun::Answered);
        }
        if let Err(ended) = Self::check_owners(&function.id, &call.provider, &args) {
            self.journal.outcome(&call, None, &CallEnd::Ended(&ended))?;
            return Err(ended);
        }
        let key = call.key.take();
        let key = key.or_else(|| self.is_keyed(&call).then(|| self.key(&call, &args)));
        if let Some(result) = before {
            return self
                .answer_as_before(function, call, &result)
                .map(Begun::Answered);
        }
        self.check_follows(&call, classification, key, &args)?;
        if is_write(classification) {
            call.key = key;
            // If `call.earlier` is set, the decision to repeat the call was already made.
            if call.earlier.is_none()
                && let Some(outcome) =
                    self.reuse_earlier_write(function, &mut call, classification, &args)?
            {
                return Ok(Begun::Answered(outcome));
            }
        }
        if !self.open.is_idle() {
            // An attempt that waits for tasks continues from its records, so they must have the results of all calls.
            let parks = function.id.name == "wait" && function.id.unversioned() == TASKS;
            boxed(|| self.await_calls(|_, earlier| parks || earlier.comes_before(classification)))
                .await?;
        }
        if !self.journal.is_replaying()
            && let Err(refusal) = self
                .check_loop(&call, classification)
                .and_then(|()| self.check_own_memory(&call, &classification.facts))
        {
            return self.refuse(function, call, refusal).map(Begun::Answered);
        }
        if self.program.is_some()
            && let Err(behind) =
                boxed(|| self.await_program(&function.id, (classification, decision))).await
        {
            return self
                .refuse(function, call, Refusal::End(behind))
                .map(Begun::Answered);
        }
        let mut approval = None;
        if decision.approvers().is_some() || self.is_restrictable(classification) {
            let decided = (classification, decision);
            match boxed(|| self.permit(function, &call, decided, key, &mut args)).await {
                Ok(given) => approval = given,
                Err(refusal) => return self.refuse(function, call, refusal).map(Begun::Answered),
            }
        }
        if let Some(key) = key.filter(|_| self.journal.subject().kept.has_inquiries())
            && let Err(refusal) = boxed(|| self.inquire(function, &call, key, &args)).await
        {
            return self.refuse(function, call, refusal).map(Begun::Answered);
        }
        let target = classification
            .facts
            .target()
            .filter(|_| !self.journal.is_replaying());
        // An own tool takes over the place of a call that the guest has left paused.
        let has_place = self.is_own_tool(&args) && self.journal.subject().shared.slot.holds_place();
        let gate = self
            .providers
            .gate(&call.provider, &args)
            .filter(|_| !has_place);
        let (mut reservation, pass, claim) = loop {
            let admitted = match (target, gate.clone()) {
                (None, None) if self.helping_model(&call).is_none() => {
                    Ok((Reservation::default(), None))
                }
                (target, gate) => boxed(|| self.admit(&mut call, target, gate, &args)).await,
            };
            let (reservation, pass) = match admitted {
                Ok(admitted) => admitted,
                Err(refusal) => {
                    let refused = (&call, &classification.facts, &args[..]);
                    let refusal =
                        boxed(|| self.keep_approval(refused, approval.is_some(), refusal)).await;
                    return self.refuse(function, call, refusal).map(Begun::Answered);
                }
            };
            if is_write(classification) && !self.journal.is_replaying() {
                let checked = self.providers.check().await;
                checked.map_err(|failure| blame(failure, &call.provider))?;
            }
            if key.is_none()
                || !matches!(
                    classification.facts,
                    CallFacts::Tool { .. } | CallFacts::Capability { .. } | CallFacts::Http { .. }
                )
            {
                break (reservation, pass, None);
            }
            // A person may have changed the arguments, and newer rules may need more of them.
            let approved = (approval.is_some() || self.newer_grants.is_some())
                .then(|| self.classify(function, &args));
            let facts = &approved.as_ref().unwrap_or(classification).facts;
            let again = match boxed(|| self.once(OnceStep::Take, facts, key)).await {
                Ok(Stepped::Done(claim)) => break (reservation, pass, claim),
                Ok(Stepped::Away(claim, why)) => {
                    // Calls without such a rule need the budget and the place meanwhile.
                    drop((reservation, pass));
                    boxed(|| self.await_arbiter(claim, why)).await
                }
                Err(refusal) => Err(refusal),
            };
            call.charge = None;
            if let Err(refusal) = again {
                return self.refuse(function, call, refusal).map(Begun::Answered);
            }
        };
        // A started call always has an intent, which keeps its place among the calls.
        let intent = match is_write(classification) || call.started.is_some() {
            true => Some(self.journal.intent(&call)?),
            // The network gets the data only when this record is durable.
            false if writes_request_body(&call) => Some(self.journal.sending(&call)?),
            false => None,
        };
        reservation.keep();
        // Calls outside the record get a separate range of numbers. Their handles cannot be
        // confused with recorded ones.
        let number = match self.journal.is_replaying() {
            true => call.number | UNRECORDED,
            false => call.number,
        };
        let announced = AnnouncedCall {
            is_withheld: call.earlier.is_none()
                && self.may_be_in_lost_records(&function.id, classification),
            effects: self.journal.subject().effects.of(call.agent_call()),
            record: call,
            facts: Cow::Borrowed(&classification.facts),
            intent,
            approval,
            claim,
            reservation,
            since: self.journal.system().clock.monotonic_ns(),
        };
        let request = Request {
            number,
            key,
            pass,
            pieces: None,
            args,
        };
        Ok(Begun::Ready(Box::new(ReadyCall { announced, request })))
    }

    /// Checks a call against the rules that are active now, and returns its approval if it needs one.
    async fn permit(
        &mut self,
        function: &InterfaceFunction,
        call: &CallRecord<'_>,
        (classification, decision): (&Classification, &Decision),
        key: Option<Digest>,
        args: &mut Vec<Value>,
    ) -> Result<Option<CallApproval>, Refusal> {
        let newer = match self.is_restrictable(classification) {
            true => self.decide_newer(function, args).await?,
            false => None,
        };
        let both = newer.map(|newer| decision.clone().and(newer));
        let (Some(groups), Some(key)) = (both.as_ref().unwrap_or(decision).approvers(), key) else {
            return Ok(None);
        };
        if self.journal.answer(&key).is_none() {
            // People are not asked in vain.
            let facts = self.classify(function, args).facts;
            self.once(OnceStep::Check, &facts, Some(key)).await?;
        }
        self.approval(function, call, (classification, groups), key, args)
            .await
            .map(Some)
    }

    fn deny(
        &self,
        function: &InterfaceFunction,
        call: &CallRecord<'_>,
        decision: &Decision,
    ) -> Result<Option<Value>, AbortReason> {
        // The denial is logged under the agent's name. For a capability, the message must name the
        // capability's own section.
        let section = (self.scope != CallScope::Agent).then(|| self.section());
        let message = denial_message_in(section.as_deref(), &function.id, decision);
        tracing::debug!(agent = self.journal.subject().agent, function = %function.id, "{message}");
        match denied_value(function.signature.result.as_ref(), &message) {
            Some(value) => {
                self.journal
                    .outcome(call, None, &CallEnd::Denied(&value, &message))?;
                Ok(Some(value))
            }
            None => {
                let ended = AbortReason::Denied(message);
                self.journal.outcome(call, None, &CallEnd::Ended(&ended))?;
                Err(ended)
            }
        }
    }

    /// Checks that `provider` owns every handle in `args`. wasmtime does not check which store a
    /// host resource belongs to.
    fn check_owners(
        function: &FunctionId,
        provider: &str,
        args: &[Value],
    ) -> Result<(), AbortReason> {
        let mut foreign: Option<&Handle> = None;
        for arg in args {
            arg.handles(&mut |handle| {
                if !ProviderSet::may_pass(function, provider, &handle.provider) {
                    foreign = Some(handle);
                }
            });
        }
        match foreign {
            None => Ok(()),
            Some(handle) => Err(AbortReason::Guest(format!(
                "handle {handle} of provider {} was passed to provider {provider}, which does not own \
                 it",
                handle.provider
            ))),
        }
    }
}

/// True for a write, which needs a durable intent. The reads that belong to an HTTP
/// request are covered by its `handle` call, which is a write.
const fn is_write(classification: &Classification) -> bool {
    matches!(classification.effect, Effect::Write)
}

/// True if the call writes data into the body of an HTTP request. The record of the request itself
/// does not hold this data.
fn writes_request_body(call: &CallRecord<'_>) -> bool {
    let name = call.function.name.as_str();
    call.provider == WASI
        && call.effect == Effect::Local
        && name.starts_with("[method]output-stream.")
        && {
            let operation = name
                .trim_start_matches("[method]output-stream.")
                .trim_start_matches("blocking-");
            operation.starts_with("write")
        }
}
