//! The call path: performs or replays one call of a guest, step by step.

use super::HandleTable;
use super::approval::named;
use super::boxed::boxed;
use super::components::{Answer, Histories};
use super::debug::Debugging;
use super::held::HeldRequests;
use super::open::OpenCalls;
use super::perform::{Begun, UNRECORDED};
use super::progress::Progress;
use super::refuse::EqualCalls;
use super::resources::Resources;
use super::snippet::{SnippetRole, ask_agent};
use super::started::id_in;
use super::wait::Absence;
use super::whole::ModelWishes;
use crate::abort::AbortReason;
use crate::content::own;
use crate::content::snippet::is_snippet;
use crate::interface::{CallForm, InterfaceFunction};
use crate::journal::scope::CallScope;
use crate::journal::{CallRecord, Journal, JournalAnswer, RootEvent, StartedMark};
use crate::limits::{LimitKey, Limits};
use crate::provider::process::ProgramTurn;
use crate::provider::{BASE, ProviderFailure, ProviderSet, WASI, is_capability};
use crate::recorded::prior_calls::PriorCalls;
use crate::scheduling::quota::QuotaShare;
use manes_format::cbor::CborReader;
use manes_format::ids::Digest;
use manes_format::value::{Shape, Value};
use manes_policy::classifier::{
    CallClassifier, CallFacts, Classification, Drafts, Effect, TOOLS, body_fields,
};
use manes_policy::cursor::{
    CallText, Divergence, RecordedCall, RecordedOutcome, ReplayCursor, encode_args,
};
use manes_policy::diff::Difference;
use manes_policy::function::FunctionId;
use manes_policy::grants::{Decision, EffectClaims, Evidence, Grants};
use manes_policy::idempotency::WriteCounter;
use serde_json::{Value as Json, json};
use std::borrow::Cow;
use std::sync::Arc;

/// Describes a call that was announced and has no recorded outcome.
pub(super) const UNKNOWN: &str = "its outcome is unknown";

/// The call path of one guest. Every imported function of the guest ends in [`CallPath::call`].
#[derive(Debug)]
pub struct CallPath {
    /// The handles that the guest holds.
    pub handles: HandleTable,
    /// The component that makes the calls.
    pub scope: CallScope,
    pub(super) journal: Journal,
    pub(super) providers: ProviderSet,
    pub(super) grants: Arc<Grants>,
    /// The grants of the active deployment, if the attempt runs under an older one. A call then
    /// needs both.
    active_grants: Option<Arc<Grants>>,
    /// The grants of a deployment that has become active since, as of the last write or call of a tool.
    pub(super) newer_grants: Option<Arc<Grants>>,
    limits: Limits,
    pub(super) classifier: CallClassifier,
    pub(super) held: HeldRequests,
    /// The texts from which arguments may come, if a grant has a condition about that.
    pub(super) evidence: Option<Evidence>,
    /// Counts equal writes. The count is part of the idempotency key.
    occurrences: WriteCounter,
    /// The number of the last call.
    pub(super) number: u64,
    /// The number of read and write calls so far.
    pub(super) outward: u64,
    /// The number of local calls so far.
    pub(super) local: u64,
    pub(super) progress: Progress,
    /// The equal calls of tools and models.
    pub(super) equal_calls: EqualCalls,
    /// The same for iterative tools. It takes no part in progress, because a replay does not know these tools.
    pub(super) calls_since_edit: EqualCalls,
    /// The calls that led to the effects of an earlier attempt.
    pub(super) prior: PriorCalls,
    /// The calls that the guest has started.
    pub(super) open: OpenCalls,
    pub(super) absence: Absence,
    pub(super) resources: Resources,
    pub(super) histories: Histories,
    pub(super) snippet: SnippetRole,
    pub(super) wishes: ModelWishes,
    pub(super) debugging: Debugging,
    /// A call that the host has made for the guest, with its result.
    ahead: Option<Box<(FunctionId, Option<Value>)>>,
    /// The native program that the guest drives.
    pub(crate) program: Option<Box<dyn ProgramTurn>>,
}

/// A call that the policy has decided about.
pub(super) struct IncomingCall<'a> {
    pub(super) call: CallRecord<'a>,
    pub(super) classification: &'a Classification,
    pub(super) decision: &'a Decision,
    pub(super) args: Vec<Value>,
    /// The result that an earlier attempt has acted on.
    pub(super) before: Option<Vec<u8>>,
    /// What the attempt's own records say.
    pub(super) answer: JournalAnswer,
}

impl CallPath {
    /// The call path of a new guest.
    #[must_use]
    pub fn new(scope: CallScope, providers: ProviderSet, limits: Limits) -> Self {
        let journal = providers.guest().journal.clone();
        let grants = providers.guest().grants.clone();
        let handles = HandleTable::new(limits.handles_max, scope.section(journal.subject()));
        let body_bytes_max = usize::try_from(limits.call_kib << 10).unwrap_or(usize::MAX);
        let drafts = Drafts::limited(body_bytes_max, journal.is_observed());
        let path = Self {
            handles,
            scope,
            journal,
            providers,
            grants,
            active_grants: None,
            newer_grants: None,
            limits,
            classifier: CallClassifier::with_drafts(drafts),
            held: HeldRequests::default(),
            evidence: None,
            occurrences: WriteCounter::default(),
            number: 0,
            outward: 0,
            local: 0,
            progress: Progress::default(),
            equal_calls: EqualCalls::default(),
            calls_since_edit: EqualCalls::default(),
            prior: PriorCalls::default(),
            open: OpenCalls::default(),
            absence: Absence::default(),
            resources: Resources::default(),
            histories: Histories::default(),
            snippet: SnippetRole::None,
            wishes: ModelWishes::default(),
            debugging: Debugging::default(),
            ahead: None,
            program: None,
        };
        path.with_active_grants(None)
    }

    /// Denies also the calls that the grants of the active deployment, `active`, do not allow.
    #[must_use]
    pub fn with_active_grants(mut self, active: Option<Arc<Grants>>) -> Self {
        self.active_grants = active;
        if self.grants().any(|grants| grants.need_evidence()) {
            let root = self.journal.subject().root.as_deref();
            self.evidence = Some(root.map_or_else(Evidence::default, RootEvent::evidence));
        }
        self
    }

    /// The journal of the attempt.
    #[must_use]
    pub const fn journal(&self) -> &Journal {
        &self.journal
    }

    /// The limits of this guest.
    pub(crate) const fn limits(&self) -> &Limits {
        &self.limits
    }

    /// The section of the manifest that has the grants and limits of this guest.
    #[must_use]
    pub fn section(&self) -> String {
        self.scope.section(self.journal.subject())
    }

    /// The end of the guest's standard error.
    #[must_use]
    pub fn stderr_tail(&self) -> String {
        self.providers.guest().output.tail()
    }

    /// Performs or replays one call. Returns `None` for a function without a result.
    ///
    /// # Errors
    /// Returns [`AbortReason`] inside a wasmtime error. The attempt is over.
    pub async fn call(
        &mut self,
        function: &InterfaceFunction,
        args: Vec<Value>,
    ) -> wasmtime::Result<Option<Value>> {
        match self.held.may_concern(function) {
            true => boxed(|| self.call_beside_held(function, args)).await,
            false => self.call_directly(function, args).await,
        }
    }

    /// Like [`CallPath::call`], but holds no request back.
    pub(super) async fn call_directly(
        &mut self,
        function: &InterfaceFunction,
        args: Vec<Value>,
    ) -> wasmtime::Result<Option<Value>> {
        if let Some(made) = self.ahead.take_if(|made| made.0 == function.id) {
            return Ok(made.1);
        }
        if self.take_printed(function, &args) {
            // Fuel does not count this work, so the limit of time needs a chance to end it.
            tokio::task::coop::consume_budget().await;
            return Ok(None);
        }
        let outcome = match &self.snippet {
            SnippetRole::Interpreter(agent, _) if function.id.unversioned() == TOOLS => {
                ask_agent(agent.clone(), args).await
            }
            _ => match self.started_snippet(function, &args) {
                Some(started) => boxed(|| self.start_snippet(started, args)).await,
                None => self.handle_call(function, args).await,
            },
        };
        if outcome.is_ok() {
            self.absence.end(&self.journal).await;
        }
        let outcome = match (outcome, &self.snippet) {
            (Ok(first), SnippetRole::Returned) => boxed(|| self.finish_snippet(first)).await,
            (outcome, _) => outcome,
        };
        if let Err(AbortReason::Dropped) = outcome {
            // A tool can ask at any time, but only calls of endpoints can outlive the instance.
            let _is_recorded = boxed(|| self.await_calls(|_, call| !call.is_at_endpoint())).await;
        }
        outcome.map_err(wasmtime::Error::new)
    }

    /// Calls a function without arguments before the guest exists. If the guest calls it too, both share one record.
    pub(crate) async fn call_ahead(
        &mut self,
        function: &InterfaceFunction,
    ) -> wasmtime::Result<Option<Value>> {
        let result = self.call(function, Vec::new()).await?;
        self.ahead = Some(Box::new((function.id.clone(), result.clone())));
        Ok(result)
    }

    pub(super) async fn handle_call(
        &mut self,
        function: &InterfaceFunction,
        args: Vec<Value>,
    ) -> Result<Option<Value>, AbortReason> {
        self.number += 1;
        if let Some(asked_at) = self.debugging.asked_at {
            return boxed(|| self.await_stack(asked_at, &function.id, args)).await;
        }
        let (imported, form) = (function, CallForm::of(&function.id));
        let function = match form {
            CallForm::Start(started) => started,
            _ => function,
        };
        if let Some(stop) = self.journal.stop_before(self.number, &function.id) {
            return self.stop(stop, (imported, function), &args);
        }
        // Checked before anything is copied: typed adapters accept arguments far above the limit.
        self.check_size(&function.id, args.iter().map(Value::payload_bytes).sum())?;
        let mut copies = self.take_memory(&args)?;
        // Step 1: encode the arguments by type.
        let encoded = encode_args(&args);
        // Step 2: find out which effect the call has and what it touches.
        let classification = self.classify(function, &args);
        // Step 3: the policy decides on these facts.
        let decision = self.decide(&classification);
        self.journal
            .observe(Some(self.number), &function.id, &classification, &decision);
        self.note_request(&function.id, (&classification, &decision));
        let mut call = self.call_record(function, &classification, &decision, &args, &encoded);
        call.started = match form {
            CallForm::Start(_) => Some(self.new_started()?),
            CallForm::Finish(_) => Some(StartedMark::first(id_in(&args))),
            _ => None,
        };
        self.check_started_id(&form, &args)?;
        // Thousands of calls may wait for endpoints. The host bounds their memory by beginning no further attempts.
        copies.take_if(|_| self.providers.gate(&call.provider, &args).is_some());
        // Step 4: limits.
        self.check_size(&function.id, encoded.len())?;
        if !self.journal.is_replaying() {
            self.count(classification.effect)?;
            if classification.effect == Effect::Read
                && function.id.interface.starts_with("wasi:io/")
            {
                self.progress.stream_reads += 1;
            }
        }
        // Taken even if the attempt's own records answer, so that a resumed attempt is at the same place.
        let facts = (&self.classifier, &classification.facts);
        let before = self.prior.take(&function.id, &args, facts);
        // Steps 5 to 7: a replay takes the outcome from the record. A live call is performed
        // between its intent and its outcome.
        let answer = match self.journal.recorded(&call, &function.signature, &args) {
            Err(AbortReason::Diverged(divergence))
                if self.may_answer_live(&divergence, &call, &args) =>
            {
                JournalAnswer::Make
            }
            Err(AbortReason::Diverged(divergence)) if self.journal.is_recovering() => {
                let why = format!("cannot continue the attempt from its records: {divergence}");
                return Err(AbortReason::Interrupted(why));
            }
            Ok(JournalAnswer::Recorded(RecordedCall {
                has_asked: true, ..
            })) if call.started.is_none() && self.journal.is_recovering() => {
                JournalAnswer::MakeAfterRecovery
            }
            answer => answer.inspect_err(|_| self.note_last_call(function, &args, None))?,
        };
        let is_live = match answer {
            JournalAnswer::Recorded(_) => false,
            // The records may go on after a started call without an outcome.
            JournalAnswer::Unknown { .. } if call.started.is_some() => false,
            JournalAnswer::Make => true,
            _ => boxed(|| self.restore_resources(&args))
                .await
                .map(|()| true)?,
        };
        if is_live && !self.open.is_idle() && !self.journal.is_replaying() {
            boxed(|| self.catch_up()).await?;
        }
        let incoming = IncomingCall {
            call,
            classification: &classification,
            decision: &decision,
            args,
            before,
            answer,
        };
        let outcome = match form {
            CallForm::Blocking => self.block(function, incoming).await?,
            CallForm::Start(function) => boxed(|| self.start(function, incoming)).await?,
            CallForm::Finish(_) => boxed(|| self.finish(incoming)).await?,
            CallForm::Read(_) => boxed(|| self.read(incoming)).await?,
            CallForm::Next => boxed(|| self.next(incoming)).await?,
            CallForm::Cancel => self.cancel(&incoming)?,
        };
        self.journal.keep_pace().await?;
        Ok(outcome)
    }

    /// Answers a call for which the guest waits.
    async fn block(
        &mut self,
        function: &InterfaceFunction,
        incoming: IncomingCall<'_>,
    ) -> Result<Option<Value>, AbortReason> {
        let IncomingCall {
            mut call,
            classification,
            decision,
            args,
            before,
            answer,
        } = incoming;
        let may_change_memory = self.scope == CallScope::Agent && is_capability(&call.provider);
        let digest = self.call_digest(classification, &call.args);
        let decided = (classification, decision);
        let mut is_made = false;
        let outcome = match answer {
            JournalAnswer::Recorded(recorded) => {
                let key = self.take_recorded(&call, classification, &args, &recorded)?;
                boxed(|| self.repeat_output(&call, &args)).await;
                let outcome = self.replayed(function, &recorded)?;
                self.recall(&function.id, &args, outcome.as_ref());
                if let Some(outcome) = &outcome {
                    self.providers
                        .register_handles(&function.id, outcome)
                        .await
                        .map_err(|failure| blame(failure, BASE))?;
                }
                let source = Answer::Recorded(recorded.position);
                self.note_missed(function, (&call, key), (&args, outcome.as_ref()), source);
                is_made = self.keep_for_restoring(
                    function,
                    (&call, recorded.position),
                    classification,
                    &args,
                    outcome.as_ref(),
                );
                outcome
            }
            JournalAnswer::Chosen(answer) => self.answer(function, call, &answer, &args)?,
            live => {
                if let JournalAnswer::Unknown { intent } = live {
                    let why = "the host stopped before this call returned";
                    self.journal.record_unknown_outcome(intent, why).await?;
                    call.earlier = Some(intent);
                    self.may_repeat(&function.id, &call, classification, UNKNOWN)?;
                }
                match self
                    .begin(function, call, decided, before, args.clone())
                    .await?
                {
                    Begun::Answered(outcome) => outcome,
                    Begun::Ready(call) => {
                        is_made = true;
                        boxed(|| self.run(*call)).await?
                    }
                }
            }
        };
        if is_made {
            self.track_resources(&function.id, classification, &args, outcome.as_ref());
        }
        self.classifier
            .observe_outcome(&function.id, &args, outcome.as_ref());
        self.learn(classification, digest, outcome.as_ref());
        if let (Some(outcome), true) = (&outcome, may_change_memory) {
            let attempt = self.journal.subject();
            let is_stubbed = self.providers.has_stubbed(&function.id, self.number);
            attempt.observe_memory(self.number, &function.id, &args, outcome, is_stubbed);
        }
        Ok(outcome)
    }

    /// Notes the result of a tool or model when the guest gets it, so that later decisions are the same in a replay.
    pub(super) fn learn(
        &mut self,
        classification: &Classification,
        digest: Option<Digest>,
        outcome: Option<&Value>,
    ) {
        if let Some(outcome) = outcome {
            self.note_wishes(&classification.facts, outcome);
        }
        if let (CallFacts::Tool { name, arguments }, Some(outcome)) =
            (&classification.facts, outcome)
        {
            // Code can print any text, so its output is no evidence.
            if is_snippet(name, &self.providers.guest().environment.config) {
                self.snippet = SnippetRole::Returned;
            } else if let Some(evidence) = &mut self.evidence {
                let outcome = outcome.to_json();
                if own::is_evidence(name, &outcome) {
                    evidence.add_call(self.number, name, arguments, &outcome);
                }
            }
        }
        if classification.effect != Effect::Local {
            self.journal.subject().memory.set_conflict(false);
        }
        self.count_equal_call(classification, digest, outcome);
    }

    /// Accepts the record of a call as its answer. Returns the key of the call, if the attempt will continue live.
    pub(super) fn take_recorded(
        &mut self,
        call: &CallRecord<'_>,
        classification: &Classification,
        args: &[Value],
        recorded: &RecordedCall,
    ) -> Result<Option<Digest>, AbortReason> {
        self.check_same_target(call, classification, args, recorded)?;
        let was_denied = matches!(recorded.outcome, RecordedOutcome::Denied(_));
        // The write is counted, as in the live run. Otherwise later live writes would get other keys than without the
        // interruption.
        let is_counted = self.journal.is_recovering() && self.is_keyed(call) && !was_denied;
        let key = is_counted.then(|| self.key(call, args));
        self.journal.copy(call, &recorded.outcome)?;
        Ok(key)
    }

    /// Answers a call as a person has chosen, without making it.
    pub(super) fn answer(
        &mut self,
        function: &InterfaceFunction,
        mut call: CallRecord<'_>,
        answer: &Json,
        args: &[Value],
    ) -> Result<Option<Value>, AbortReason> {
        if self.is_keyed(&call) {
            // Equal writes after this one get the same keys in each attempt.
            self.key(&call, args);
        }
        let value = function.chosen(answer).map_err(AbortReason::Guest)?;
        call.notes = Some(json!({ "chosen": "a person has chosen this answer" }));
        self.journal.chosen(&call, value.as_ref())?;
        Ok(value)
    }

    /// Takes memory for large arguments from the quota that all agents share, for as long as the
    /// call lasts.
    fn take_memory(&self, args: &[Value]) -> Result<Option<QuotaShare>, AbortReason> {
        if self.journal.is_replaying() {
            return Ok(None);
        }
        let bytes = args.iter().map(Value::memory_bytes).sum();
        self.providers
            .guest()
            .host
            .quotas
            .take_copies(&self.journal.subject().agent, bytes)
    }

    /// In a what-if replay, checks that a write has the same target as the recorded one. Requests
    /// and files are passed as handles, and handles look alike for every target. The idempotency
    /// key tells the targets apart.
    fn check_same_target(
        &mut self,
        call: &CallRecord<'_>,
        classification: &Classification,
        args: &[Value],
        recorded: &RecordedCall,
    ) -> Result<(), AbortReason> {
        let denied = matches!(recorded.outcome, RecordedOutcome::Denied(_));
        if denied || !self.journal.is_what_if() || !self.is_keyed(call) {
            return Ok(());
        }
        // Counted as in the live run. A reused write is counted too, although its record has no
        // key.
        let key = self.key(call, args);
        if recorded.key.is_none_or(|expected| expected == key) {
            return Ok(());
        }
        let text = |args: &[u8]| CallText::of(&call.function, args);
        let difference = Difference {
            path: "target".to_owned(),
            expected: "another target, because the idempotency keys differ".to_owned(),
            actual: classification.facts.to_string(),
        };
        Err(AbortReason::Diverged(Box::new(Divergence::Call {
            call: recorded.number,
            expected: text(&recorded.args),
            actual: text(&call.args),
            difference: Some(difference),
        })))
    }

    /// True if a provider may answer a call that the record lacks. That happens only in a what-if replay, and only for calls without
    /// an effect outside: clocks, random numbers and log lines. After the last recorded call, an agent may also build a new request, so
    /// that the report can name its address.
    fn may_answer_live(
        &self,
        divergence: &Divergence,
        call: &CallRecord<'_>,
        args: &[Value],
    ) -> bool {
        let builds_request = || {
            let mut is_new = true;
            args.iter().for_each(|arg| {
                arg.handles(&mut |handle| is_new &= handle.origin.call >= UNRECORDED)
            });
            is_new
                && self.scope == CallScope::Agent
                && (&*call.provider, call.function.unversioned()) == (WASI, "wasi:http/types")
                && self.journal.with_cursor(ReplayCursor::has_more) == Some(false)
        };
        let beyond = matches!(divergence, Divergence::Extra { .. });
        beyond
            && call.effect == Effect::Local
            && self.journal.is_what_if()
            && (call.provider == BASE || builds_request())
    }

    /// The texts from which the arguments of a call may come.
    #[must_use]
    pub fn evidence(&self) -> Cow<'_, Evidence> {
        self.evidence
            .as_ref()
            .map_or_else(Cow::default, Cow::Borrowed)
    }

    /// The grants that decide: those of the attempt's deployment and, if they differ, of the active
    /// deployment.
    pub(super) fn grants(&self) -> impl Iterator<Item = &Arc<Grants>> {
        [Some(&self.grants), self.active_grants.as_ref()]
            .into_iter()
            .flatten()
    }

    pub(super) fn decide(&self, classification: &Classification) -> Decision {
        let evidence = self.evidence();
        let decision = self.deny_unfinished(&classification.facts);
        let decision = decision.unwrap_or_else(|| self.grants.decide(classification, &evidence));
        match &self.active_grants {
            Some(active) => decision.and(active.decide(classification, &evidence)),
            None => decision,
        }
    }

    pub(super) fn classify(&self, function: &InterfaceFunction, args: &[Value]) -> Classification {
        let ungated = |effect| Classification {
            effect,
            facts: CallFacts::Base,
        };
        if let SnippetRole::Continuing = self.snippet {
            return ungated(Effect::Read);
        }
        if self.providers.is_base_draft(&function.id) {
            return ungated(Effect::Local);
        }
        let mut classification = self.classifier.classify(&function.id, args);
        let is_needed = self.journal.is_observed()
            || self
                .grants()
                .chain(&self.newer_grants)
                .any(|grants| grants.need_arguments(&classification.facts));
        match &mut classification.facts {
            CallFacts::Capability { arguments, .. } if is_needed => {
                *arguments = named(function, args)
            }
            CallFacts::Http { body, sending, .. } if is_needed => {
                let request = self.whole_request(*sending, args);
                *body = request.as_deref().and_then(body_fields).map(Box::new)
            }
            _ => {}
        }
        let function = &function.id;
        // Dropping a handle only frees memory, for every provider.
        if !function.name.starts_with("[resource-drop]") {
            let claims = self.claims(function);
            let effects = self
                .grants()
                .map(|grants| grants.effect(function, &classification, &claims));
            classification.effect = effects.fold(Effect::Local, Effect::max);
        }
        match &classification.facts {
            CallFacts::Tool { name, .. } if own::is_step(name) && self.is_own_tool(args) => {
                ungated(classification.effect)
            }
            _ => classification,
        }
    }

    /// True if the arguments of a call name a tool of the agent's own program.
    pub(super) fn is_own_tool(&self, args: &[Value]) -> bool {
        let name = args.first().and_then(Value::as_str);
        name.is_some_and(|name| {
            own::tool(name, &self.providers.guest().environment.config).is_some()
        })
    }

    /// The claims of the provider about its functions.
    pub(super) fn claims(&self, function: &FunctionId) -> Cow<'_, EffectClaims> {
        let claims = self.providers.claims(&function.interface);
        claims.map_or_else(Cow::default, Cow::Borrowed)
    }

    fn call_record<'a>(
        &self,
        function: &'a InterfaceFunction,
        classification: &Classification,
        decision: &Decision,
        args: &[Value],
        encoded: &'a [u8],
    ) -> CallRecord<'a> {
        let provider = self.providers.route(&function.id, args);
        let (principal, parent) = match &self.scope {
            CallScope::Agent => (None, None),
            CallScope::Capability { name, parent, .. } => {
                (Some(format!("capability/{name}")), Some(*parent))
            }
        };
        CallRecord {
            number: self.number,
            parent,
            principal,
            function: Cow::Borrowed(&function.id),
            effect: classification.effect,
            rule: decision.rule().to_owned(),
            component: self.providers.component(&provider),
            provider,
            args: Cow::Borrowed(encoded),
            key: None,
            earlier: None,
            notes: None,
            charge: None,
            started: None,
        }
    }

    fn check_size(&self, function: &FunctionId, bytes: usize) -> Result<(), AbortReason> {
        let bytes = super::process::counted_bytes(function, bytes);
        AbortReason::check_call_size("arguments", bytes, self.limits.call_kib, || self.section())
    }

    fn count(&mut self, effect: Effect) -> Result<(), AbortReason> {
        let (what, limit, count) = match effect {
            Effect::Local => ("local calls", LimitKey::LocalCallsMax, &mut self.local),
            Effect::Read | Effect::Write => ("calls", LimitKey::CallsMax, &mut self.outward),
        };
        *count += 1;
        let max = limit.of(&self.limits);
        if *count > max {
            let what = format!("the number of {what} ({max})");
            let advice = limit.advice(&self.section(), max, max + 1);
            return Err(AbortReason::Limit { what, advice });
        }
        Ok(())
    }

    pub(super) fn key(&mut self, call: &CallRecord<'_>, args: &[Value]) -> Digest {
        let activation = self.journal.subject().activation;
        // A capability's writes belong to the agent's call that it serves. The same write for
        // another call gets another key.
        let principal = match &self.scope {
            CallScope::Agent => String::new(),
            CallScope::Capability { name, served, .. } => format!("capability/{name}/{served}"),
        };
        let key = self.occurrences.key(
            &activation,
            &principal,
            &call.function,
            args,
            &self.classifier,
        );
        self.prior.reach(&key);
        key
    }

    /// True if the call gets an idempotency key. Writes have keys. Calls of a capability have keys
    /// too, because the capability may write.
    pub(super) fn is_keyed(&self, call: &CallRecord<'_>) -> bool {
        call.effect == Effect::Write || is_capability(&call.provider)
    }

    /// Prepares the call path of a capability for the agent's call `parent` with the key `serving`.
    pub fn serve(&mut self, call: u64, serving: Digest) {
        if let CallScope::Capability { parent, served, .. } = &mut self.scope {
            *parent = call;
            *served = serving;
            self.occurrences = WriteCounter::default();
        }
    }

    pub(super) fn replayed(
        &self,
        function: &InterfaceFunction,
        recorded: &RecordedCall,
    ) -> Result<Option<Value>, AbortReason> {
        let bytes = match &recorded.outcome {
            RecordedOutcome::Returned(bytes) | RecordedOutcome::Denied(bytes) => bytes,
            RecordedOutcome::Ended(text) => return Err(AbortReason::from_text(text)),
            RecordedOutcome::Unknown => {
                let text =
                    "interrupted: the host stopped before the outcome of this call was recorded";
                return Err(AbortReason::from_text(text));
            }
        };
        let Some(shape) = &function.signature.result else {
            return Ok(None);
        };
        decode(shape, bytes).map(Some)
    }
}

pub(super) fn decode(shape: &Shape, bytes: &[u8]) -> Result<Value, AbortReason> {
    let mut r = CborReader::new(bytes);
    Value::decode(shape, &mut r).map_err(|error| {
        AbortReason::Guest(format!(
            "cannot decode the recorded outcome as the imported type: {error}"
        ))
    })
}

pub(super) fn blame(failure: ProviderFailure, provider: &str) -> AbortReason {
    match failure {
        ProviderFailure::Ended(ended) => ended,
        ProviderFailure::Trap(message) | ProviderFailure::Unknown(message) => {
            AbortReason::Provider {
                provider: provider.to_owned(),
                message,
            }
        }
    }
}
