//! Begins a live call: checks it, reserves its cost, waits for its turn, and records its intent.

use super::approval::CallApproval;
use super::boxed::boxed;
use super::call::{CallPath, blame};
use super::components::Answer;
use super::files::is_file_write;
use super::once::Stepped;
use super::refuse::Refusal;
use super::run::{AnnouncedCall, ReadyCall, Request};
use crate::abort::AbortReason;
use crate::interface::InterfaceFunction;
use crate::journal::scope::CallScope;
use crate::journal::{CallEnd, CallRecord};
use crate::provider::{ProviderSet, WASI, is_capability};
use crate::scheduling::gate::{Gate, GatePass};
use crate::shared::arbiter::{OnceClaim, OnceStep};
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

/// Why a call does not reach its provider.
enum Halt {
    /// It has this outcome, which is recorded.
    Answered(Option<Value>),
    /// The refusal is not recorded yet.
    Refused(Refusal),
    Aborted(AbortReason),
}

impl From<Refusal> for Halt {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<AbortReason> for Halt {
    fn from(reason: AbortReason) -> Self {
        Self::Aborted(reason)
    }
}

/// What is known about a call before its checks.
#[derive(Clone, Copy)]
struct Asked<'f, 'a> {
    function: &'f InterfaceFunction,
    classification: &'a Classification,
    decision: &'f Decision,
    key: Option<Digest>,
}

/// What a call holds when it has passed all checks.
struct Admission {
    approval: Option<CallApproval>,
    reservation: Reservation,
    pass: Option<GatePass>,
    claim: Option<OnceClaim>,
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
        let usable = Self::check_owners(&function.id, &call.provider, &args);
        if let Err(ended) = usable.and_then(|()| self.check_not_lost(&function.id, &args)) {
            self.journal.outcome(&call, None, &CallEnd::Ended(&ended))?;
            return Err(ended);
        }
        let key = call.key.take();
        let key = key.or_else(|| self.is_keyed(&call).then(|| self.key(&call, &args)));
        if let Some(result) = before {
            let outcome = self.answer_as_before(function, &mut call, &result)?;
            let answered = (args.as_slice(), outcome.as_ref());
            self.note_missed(function, (&call, key), answered, Answer::Followed);
            return Ok(Begun::Answered(outcome));
        }
        let asked = Asked {
            function,
            classification,
            decision,
            key,
        };
        match self.check(asked, &mut call, &mut args).await {
            Ok(admission) => self
                .announce(asked, call, admission, args)
                .map(Begun::Ready),
            Err(Halt::Answered(outcome)) => Ok(Begun::Answered(outcome)),
            Err(Halt::Refused(refusal)) => {
                self.refuse(function, call, refusal).map(Begun::Answered)
            }
            Err(Halt::Aborted(reason)) => Err(reason),
        }
    }

    /// The checks of a granted call, in their order. People may change its arguments.
    async fn check(
        &mut self,
        asked: Asked<'_, '_>,
        call: &mut CallRecord<'_>,
        args: &mut Vec<Value>,
    ) -> Result<Admission, Halt> {
        self.follow_earlier_attempts(asked, call, args)?;
        if is_file_write(call, &asked.classification.facts) {
            let inspecting =
                boxed(|| self.inspect_file_write(asked.function, call, asked.classification, args));
            if let Some(outcome) = inspecting.await? {
                return Err(Halt::Answered(Some(outcome)));
            }
        }
        self.await_open_calls(asked).await?;
        if !self.journal.is_replaying() {
            self.check_loop(call, asked.classification)?;
            self.check_own_memory(call, &asked.classification.facts)?;
        }
        self.await_native_program(asked).await?;
        let approval = self.consult_people(asked, call, args).await?;
        if is_capability(&call.provider) {
            let restored = boxed(|| self.restore_component(call, args)).await;
            restored.map_err(Refusal::End)?;
        }
        self.take_shared(asked, call, args, approval).await
    }

    /// Keeps the attempt on the way that has led to an effect, and answers a write that an earlier attempt has made.
    fn follow_earlier_attempts(
        &mut self,
        asked: Asked<'_, '_>,
        call: &mut CallRecord<'_>,
        args: &[Value],
    ) -> Result<(), Halt> {
        self.check_follows(call, asked.classification, asked.key, args)?;
        if is_write(asked.classification) {
            call.key = asked.key;
            // If `call.earlier` is set, the decision to repeat the call was already made.
            if call.earlier.is_none()
                && !is_file_write(call, &asked.classification.facts)
                && let Some(outcome) =
                    self.reuse_earlier_write(asked.function, call, asked.classification, args)?
            {
                let answered = (args, outcome.as_ref());
                self.note_missed(asked.function, (call, asked.key), answered, Answer::Reused);
                return Err(Halt::Answered(outcome));
            }
        }
        Ok(())
    }

    /// Waits for the started calls that must come before this one.
    async fn await_open_calls(&mut self, asked: Asked<'_, '_>) -> Result<(), AbortReason> {
        if !self.open.is_idle() {
            // An attempt that waits for tasks continues from its records, so they must have the results of all calls.
            let parks =
                asked.function.id.name == "wait" && asked.function.id.unversioned() == TASKS;
            boxed(|| {
                self.await_calls(|_, earlier| parks || earlier.comes_before(asked.classification))
            })
            .await?;
        }
        Ok(())
    }

    /// Waits until the process of a native program has caught up with the records.
    async fn await_native_program(&mut self, asked: Asked<'_, '_>) -> Result<(), Refusal> {
        if self.program.is_none() {
            return Ok(());
        }
        let decided = (asked.classification, asked.decision);
        boxed(|| self.await_program(&asked.function.id, decided))
            .await
            .map_err(Refusal::End)
    }

    /// Applies newer rules, gets the approval that a rule demands, and waits for the answers to the tool's own questions.
    async fn consult_people(
        &mut self,
        asked: Asked<'_, '_>,
        call: &CallRecord<'_>,
        args: &mut Vec<Value>,
    ) -> Result<Option<CallApproval>, Refusal> {
        let Asked {
            function,
            classification,
            decision,
            key,
        } = asked;
        let mut approval = None;
        if decision.approvers().is_some() || self.is_restrictable(classification) {
            approval = boxed(|| self.permit(function, call, (classification, decision), key, args))
                .await?;
        }
        if let Some(key) = key.filter(|_| self.journal.subject().kept.has_inquiries()) {
            boxed(|| self.inquire(function, call, key, args)).await?;
        }
        Ok(approval)
    }

    /// Takes what attempts share: the budgets, a turn at the model or server, and last the values that a rule allows only once.
    async fn take_shared(
        &mut self,
        asked: Asked<'_, '_>,
        call: &mut CallRecord<'_>,
        args: &[Value],
        approval: Option<CallApproval>,
    ) -> Result<Admission, Halt> {
        let is_approved = approval.is_some();
        // An own tool takes over the place of a call that the guest has left paused.
        let has_place = self.is_own_tool(args) && self.journal.subject().shared.slot.holds_place();
        let gate = self
            .providers
            .gate(&call.provider, args)
            .filter(|_| !has_place);
        loop {
            let (reservation, pass) = self
                .take_budgets_and_turn(asked, call, args, gate.clone(), is_approved)
                .await?;
            if is_write(asked.classification) && !self.journal.is_replaying() {
                let checked = self.providers.check().await;
                checked.map_err(|failure| blame(failure, &call.provider))?;
            }
            let again = match self.take_once(asked, args, is_approved).await {
                Ok(Stepped::Done(claim)) => {
                    return Ok(Admission {
                        approval,
                        reservation,
                        pass,
                        claim,
                    });
                }
                Ok(Stepped::Away(claim, why)) => {
                    // Calls without such a rule need the budget and the place meanwhile.
                    drop((reservation, pass));
                    boxed(|| self.await_arbiter(claim, why)).await
                }
                Err(refusal) => Err(refusal),
            };
            call.charge = None;
            again?;
        }
    }

    async fn take_budgets_and_turn(
        &mut self,
        asked: Asked<'_, '_>,
        call: &mut CallRecord<'_>,
        args: &[Value],
        gate: Option<Gate>,
        is_approved: bool,
    ) -> Result<(Reservation, Option<GatePass>), Refusal> {
        let facts = &asked.classification.facts;
        let target = facts.target().filter(|_| !self.journal.is_replaying());
        if target.is_none() && gate.is_none() && self.helping_model(call).is_none() {
            return Ok((Reservation::default(), None));
        }
        match boxed(|| self.admit(call, target, gate, args)).await {
            Ok(admitted) => Ok(admitted),
            Err(refusal) => {
                Err(boxed(|| self.keep_approval((call, facts, args), is_approved, refusal)).await)
            }
        }
    }

    async fn take_once(
        &mut self,
        asked: Asked<'_, '_>,
        args: &[Value],
        is_approved: bool,
    ) -> Result<Stepped, Refusal> {
        let has_rules = matches!(
            asked.classification.facts,
            CallFacts::Tool { .. } | CallFacts::Capability { .. } | CallFacts::Http { .. }
        );
        if asked.key.is_none() || !has_rules {
            return Ok(Stepped::Done(None));
        }
        // A person may have changed the arguments, and newer rules may need more of them.
        let approved = (is_approved || self.newer_grants.is_some())
            .then(|| self.classify(asked.function, args));
        let facts = &approved.as_ref().unwrap_or(asked.classification).facts;
        boxed(|| self.once(OnceStep::Take, facts, asked.key)).await
    }

    /// Records the intent of a call that has passed all checks, if it needs one.
    fn announce<'a>(
        &mut self,
        asked: Asked<'_, 'a>,
        call: CallRecord<'a>,
        admission: Admission,
        args: Vec<Value>,
    ) -> Result<Box<ReadyCall<'a>>, AbortReason> {
        let Asked {
            function,
            classification,
            key,
            ..
        } = asked;
        let Admission {
            approval,
            mut reservation,
            pass,
            claim,
        } = admission;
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
            reader: self.reader(&classification.facts),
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
        Ok(Box::new(ReadyCall { announced, request }))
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
        let asked = self.question_key(key, &classification.facts, args);
        if self.journal.answer(&asked).is_none() {
            // People are not asked in vain.
            let facts = self.classify(function, args).facts;
            self.once(OnceStep::Check, &facts, Some(key)).await?;
        }
        self.approval(function, call, (classification, groups), asked, args)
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
        tracing::debug!(agent = self.journal.subject().agent, function = %function.id, "{}", self.journal.subject().credentials.shown(&message));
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
