//! Performs a live call in three steps: the host begins it, the provider runs, and the host finishes it.

use super::approval::CallApproval;
use super::call::{CallPath, blame};
use crate::abort::AbortReason;
use crate::interface::InterfaceFunction;
use crate::journal::{CallEnd, CallRecord};
use crate::prior_calls::HAS_WRITTEN;
use crate::provider::{ProviderAnswer, ProviderCall, ProviderFailure, ProviderSet, WASI};
use crate::scope::CallScope;
use crate::spending::ExtraReservation;
use manes_format::ids::Digest;
use manes_format::value::{Handle, Value};
use manes_policy::classifier::{CallFacts, Classification, Effect};
use manes_policy::function::FunctionId;
use manes_policy::grants::{Decision, denial_message, denied_value};
use serde_json::json;
use std::ops::ControlFlow::{self, Break, Continue};

/// Marks the numbers of calls that are not in the record. They occur only in a what-if replay.
const UNRECORDED: u64 = 1 << 63;

/// A call between its intent and its outcome. It borrows only from the guest's own call, and nothing from the call path.
struct StartedCall<'a> {
    record: CallRecord<'a>,
    facts: &'a CallFacts,
    /// The leaf hash of the record that announced the call.
    intent: Option<Digest>,
    approval: Option<CallApproval>,
    /// What the budgets grant beyond the needs of the call, until it is settled.
    extra: ExtraReservation,
    /// The start on the monotonic clock, in nanoseconds.
    since: u64,
    /// The number of the attempt's effects at the start.
    effects: u64,
}

/// The outcome of a call that needs no provider, or a started call with the request to its provider.
type Begun<'a> = ControlFlow<Option<Value>, (StartedCall<'a>, ProviderCall<'a>)>;

impl CallPath {
    /// Makes a call, unless it is denied or an earlier attempt has a result for it, such as `before`.
    pub(super) async fn perform(
        &mut self,
        function: &InterfaceFunction,
        call: CallRecord<'_>,
        decided: (&Classification, &Decision),
        before: Option<Vec<u8>>,
        args: Vec<Value>,
    ) -> Result<Option<Value>, AbortReason> {
        let (started, request) = match self.begin(function, call, decided, before, args).await? {
            Break(outcome) => return Ok(outcome),
            Continue(begun) => begun,
        };
        let provider = &started.record.provider;
        let has_own_deadline = self.providers.has_own_deadline(provider, &request.args);
        let performing = self.providers.call(provider, request);
        let answer = if has_own_deadline {
            self.journal.without_deadline(performing).await
        } else {
            performing.await
        };
        self.finish(started, answer).await
    }

    /// Checks a call, reserves its cost, and makes its intent durable.
    async fn begin<'a>(
        &mut self,
        function: &'a InterfaceFunction,
        mut call: CallRecord<'a>,
        (classification, decision): (&'a Classification, &Decision),
        before: Option<Vec<u8>>,
        mut args: Vec<Value>,
    ) -> Result<Begun<'a>, AbortReason> {
        if let Decision::Deny { .. } = decision {
            return self.deny(function, &call, decision).map(Break);
        }
        if let Err(ended) = Self::check_owners(&function.id, &call.provider, &args) {
            self.journal.outcome(&call, None, &CallEnd::Ended(&ended))?;
            return Err(ended);
        }
        let key = self.is_keyed(&call).then(|| self.key(&call, &args));
        if let Some(result) = before {
            return self.answer_as_before(function, call, &result).map(Break);
        }
        self.check_follows(&call, classification, key, &args)?;
        if needs_intent(classification) {
            call.key = key;
            // If `call.earlier` is set, the decision to repeat the call was already made.
            if call.earlier.is_none()
                && let Some(outcome) =
                    self.reuse_earlier_write(function, &mut call, classification, &args)?
            {
                return Ok(Break(outcome));
            }
        }
        if !self.journal.is_replaying()
            && let Err(refusal) = self.check_loop(&call, classification)
        {
            return self.refuse(function, call, refusal).map(Break);
        }
        let mut approval = None;
        if let (Some(groups), Some(key)) = (decision.approvers(), key) {
            let about = (classification, groups);
            match self.approval(function, &call, about, key, &mut args).await {
                Ok(approved) => approval = Some(approved),
                Err(refusal) => return self.refuse(function, call, refusal).map(Break),
            }
        }
        let extra = match self.check_budgets(&mut call, classification, &args).await {
            Ok(extra) => extra,
            Err(refusal) => return self.refuse(function, call, refusal).map(Break),
        };
        if needs_intent(classification) && !self.journal.is_replaying() {
            let checked = self.providers.check().await;
            checked.map_err(|failure| blame(failure, &call.provider))?;
        }
        // Intent before effect: the call is not performed before its intent is durable.
        let intent = match needs_intent(classification) {
            true => Some(self.journal.intent(&call).await?),
            // The network gets the data only when this record is durable.
            false if writes_request_body(&call) => Some(self.journal.sending(&call)?),
            false => None,
        };
        // Calls outside the record get a separate range of numbers. Their handles cannot be
        // confused with recorded ones.
        let number = if self.journal.is_replaying() {
            self.number | UNRECORDED
        } else {
            self.number
        };
        let request = ProviderCall {
            function: &function.id,
            number,
            agent_call: call.parent.unwrap_or(self.number),
            key,
            effect: classification.effect,
            allowance: extra.allowance,
            args,
        };
        let started = StartedCall {
            record: call,
            facts: &classification.facts,
            intent,
            approval,
            extra,
            since: self.journal.system().clock.monotonic_ns(),
            effects: self.journal.subject().effects.get(),
        };
        Ok(Continue((started, request)))
    }

    /// Settles the cost of a call, and records its outcome.
    async fn finish(
        &mut self,
        started: StartedCall<'_>,
        answer: ProviderAnswer,
    ) -> Result<Option<Value>, AbortReason> {
        let StartedCall {
            record: mut call,
            facts,
            intent,
            approval,
            extra,
            since,
            effects,
        } = started;
        let ProviderAnswer {
            outcome: result,
            notes,
            cost,
        } = answer;
        if let Err(ProviderFailure::Ended(AbortReason::Parked)) = &result {
            // The attempt makes this call again when it continues.
            return Err(AbortReason::Parked);
        }
        call.notes = notes;
        if let Some(notes) = &call.notes {
            self.journal.subject().pictures.add(notes);
        }
        let has_failed = matches!(result, Ok(Some(Value::Result(Err(_)))));
        if has_failed && self.journal.subject().effects.get() > effects {
            call.notes = Some(json!({ HAS_WRITTEN: true }));
        }
        if let Some(approval) = &approval {
            call.notes = Some(approval.add_to(call.notes.take()));
        }
        self.settle(&mut call, cost, since);
        drop(extra);
        if let (Some(intent), Err(ProviderFailure::Unknown(why))) = (intent, &result) {
            let why = format!("{facts}: {why}");
            self.journal.record_unknown_outcome(intent, &why).await?;
            return Err(AbortReason::Interrupted(why));
        }
        let result = result
            .map_err(|failure| blame(failure, &call.provider))
            .and_then(|mut outcome| {
                if let Some(approval) = &approval {
                    approval.explain(&mut outcome);
                }
                let bytes = outcome.as_ref().map_or(0, |value| value.to_bytes().len());
                self.check_size("outcome", bytes).map(|()| outcome)
            });
        let end = match &result {
            Ok(outcome) => CallEnd::Returned(outcome.as_ref()),
            Err(ended) => CallEnd::Ended(ended),
        };
        self.journal.outcome(&call, intent, &end)?;
        result
    }

    fn deny(
        &self,
        function: &InterfaceFunction,
        call: &CallRecord<'_>,
        decision: &Decision,
    ) -> Result<Option<Value>, AbortReason> {
        let mut message = denial_message(&function.id, decision);
        // The denial is logged under the agent's name. For a capability, the message must name the
        // capability's own section.
        if let (
            CallScope::Capability { .. },
            Decision::Deny {
                allow_with: Some(_),
                ..
            },
        ) = (&self.scope, decision)
            && let Some((reason, line)) = message.rsplit_once("; allow with: ")
        {
            message = format!("{reason}; allow in {} with: {line}", self.section());
        }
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

/// True if the call needs an intent, which is true for writes. The reads that belong to an HTTP
/// request are covered by its `handle` call, which is a write.
const fn needs_intent(classification: &Classification) -> bool {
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
