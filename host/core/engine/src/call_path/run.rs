//! Runs a call that has begun: its provider answers, and the host settles the cost and records the outcome.

use super::approval::{CallApproval, explain_change};
use super::boxed::boxed;
use super::call::{CallPath, blame};
use super::once;
use super::open::{CallNews, CallState};
use super::whole::Reader;
use crate::abort::AbortReason;
use crate::content::inquiry::ASKS;
use crate::journal::scope::CallScope;
use crate::journal::{CallEnd, CallRecord, Journal};
use crate::provider::{PieceSender, Provider, ProviderAnswer, ProviderCall, ProviderFailure, WASI};
use crate::recorded::ends::{HAS_WRITTEN, MAY_HAVE_WRITTEN, NOT_MADE, is_refusal};
use crate::recorded::prior_calls::is_effect;
use crate::scheduling::gate::GatePass;
use crate::scheduling::slots::WaitEnd;
use crate::shared::arbiter::OnceClaim;
use crate::shared::spending::Reservation;
use futures_util::future::BoxFuture;
use manes_format::ids::Digest;
use manes_format::value::Value;
use manes_policy::classifier::{CallFacts, Effect, PROCESS};
use manes_policy::function::FunctionId;
use serde_json::{Value as Json, json};
use std::borrow::Cow;
use std::future::pending;
use tokio::sync::oneshot;

/// A call that has passed all checks, with the request to its provider.
pub(super) struct ReadyCall<'a> {
    pub(super) announced: AnnouncedCall<'a>,
    pub(super) request: Request,
}

/// The parts of a [`ProviderCall`] that its record does not have.
pub(super) struct Request {
    pub(super) number: u64,
    pub(super) key: Option<Digest>,
    pub(super) pass: Option<GatePass>,
    pub(super) pieces: Option<PieceSender>,
    pub(super) args: Vec<Value>,
}

/// A call between its intent and its outcome. It needs nothing from the call path, so it can outlive its instance.
pub(super) struct AnnouncedCall<'a> {
    pub(super) record: CallRecord<'a>,
    pub(super) facts: Cow<'a, CallFacts>,
    /// The leaf hash of the record that announced the call.
    pub(super) intent: Option<Digest>,
    /// True if a person first has to check whether the write was made after a backup.
    pub(super) is_withheld: bool,
    pub(super) approval: Option<CallApproval>,
    /// The values that the call has taken for rules with `once`.
    pub(super) claim: Option<OnceClaim>,
    pub(super) reservation: Reservation,
    /// The start on the monotonic clock, in nanoseconds.
    pub(super) since: u64,
    /// The number of effects that capabilities had caused for the agent's call at the start.
    pub(super) effects: u64,
    pub(super) reader: Reader,
}

/// The limit for the outcomes of a guest.
#[derive(Clone)]
struct OutcomeLimit {
    scope: CallScope,
    kib: u64,
}

impl Request {
    fn of<'a>(self, call: &AnnouncedCall<'_>, function: &'a FunctionId) -> ProviderCall<'a> {
        ProviderCall {
            function,
            number: self.number,
            agent_call: call.record.agent_call(),
            key: self.key,
            is_repeated: call.record.earlier.is_some(),
            effect: call.record.effect,
            allowance: call.reservation.allowance,
            pass: self.pass,
            pieces: self.pieces,
            args: self.args,
        }
    }
}

/// True for the functions of WASI in which a guest waits for a timer or for the network.
fn is_waiting(call: &CallRecord<'_>) -> bool {
    let names = [
        "poll",
        "[method]pollable.block",
        "[method]input-stream.blocking-read",
    ];
    call.provider == WASI && names.contains(&call.function.name.as_str())
}

/// True if a server has answered a request with a status from 400 to 499.
fn is_refused_request(facts: &CallFacts, result: &Result<Option<Value>, ProviderFailure>) -> bool {
    let (CallFacts::Http { .. }, Ok(Some(Value::Result(Ok(Some(response)))))) = (facts, result)
    else {
        return false;
    };
    matches!(response.field("status"), Some(Value::U16(status)) if is_refusal((*status).into()))
}

impl CallPath {
    fn outcome_limit(&self) -> OutcomeLimit {
        OutcomeLimit {
            scope: self.scope.clone(),
            kib: self.limits().call_kib,
        }
    }

    /// Runs a call while the guest waits.
    pub(super) async fn run(&mut self, call: ReadyCall<'_>) -> Result<Option<Value>, AbortReason> {
        let is_at_endpoint = call.request.pass.is_some();
        if is_at_endpoint
            && call.announced.record.started.is_none()
            // The process of an own tool may need this instance for its requests.
&& !self.is_own_tool(&call.request.args)
&& self.should_drop_instance(0)
            && let Some(provider) = self.providers.share(&call.announced.record).await
        {
            let running = call.detach(
                provider,
                self.journal.clone(),
                self.outcome_limit(),
                pending(),
            );
            // The attempt finds the result in its records.
            self.journal
                .subject()
                .background
                .add(async move { drop(running.await) });
            return Err(AbortReason::Dropped);
        }
        let ReadyCall { announced, request } = call;
        if announced.record.function.unversioned() == PROCESS {
            let (journal, function) = (self.journal.clone(), &announced.record.function.name);
            let performing = async {
                self.call_program(function, &request.args)
                    .await
                    .map_err(ProviderFailure::Ended)
                    .into()
            };
            let answer = boxed(|| announced.when_durable(&journal, performing)).await;
            return announced
                .finish(&journal, (&self.scope, self.limits().call_kib), answer)
                .await;
        }
        let (journal, record) = (&self.journal, &announced.record);
        if !is_at_endpoint {
            // The provider may be a component.
            self.absence.end(journal).await;
        }
        let has_own_deadline = self
            .providers
            .has_own_deadline(&record.provider, &request.args);
        let request = request.of(&announced, &record.function);
        let (providers, absence) = (&mut self.providers, &mut self.absence);
        let performing = boxed(|| providers.call(&record.provider, request));
        let answer = if is_at_endpoint {
            let performing = announced.when_durable(journal, performing);
            boxed(|| absence.wait(journal, WaitEnd::Endpoint, performing)).await
        } else if let Err(failed) = announced.durable(journal).await {
            drop(performing);
            Err(ProviderFailure::Ended(failed)).into()
        } else if has_own_deadline {
            boxed(|| {
                absence.wait(
                    journal,
                    WaitEnd::Other,
                    journal.without_deadline(performing),
                )
            })
            .await
        } else if is_waiting(record) {
            boxed(|| absence.wait(journal, WaitEnd::Other, performing)).await
        } else {
            performing.await
        };
        announced
            .finish(&self.journal, (&self.scope, self.limits().call_kib), answer)
            .await
    }

    /// Lets a started call run beside the guest. A provider that cannot do that answers before the guest goes on.
    pub(super) async fn run_beside(
        &mut self,
        mut call: ReadyCall<'_>,
    ) -> Result<CallState, AbortReason> {
        let record = &call.announced.record;
        let id = record.started.map_or(0, |mark| mark.id);
        let is_at_endpoint = call.request.pass.is_some();
        let bytes = record.args.len();
        let is_builtin = is_at_endpoint || record.provider == WASI;
        if !is_builtin {
            self.absence.end(&self.journal).await;
        }
        let Some(provider) = self.providers.share(record).await else {
            return Ok(match self.run(call).await {
                Ok(outcome) => CallState::Ended(outcome, None),
                Err(reason) => {
                    self.open.fail(id, reason);
                    CallState::Ended(None, None)
                }
            });
        };
        // A component cannot be entered again after it was stopped.
        let may_stop =
            is_builtin && !is_effect(&record.function, record.effect, &call.announced.facts);
        let news = self.open.sender();
        call.request.pieces = Some(PieceSender::new(move |piece| {
            drop(news.send((id, CallNews::Piece(piece))))
        }));
        let (stop, stopped) = oneshot::channel();
        let stopped = async {
            if stopped.await.is_err() {
                pending::<()>().await;
            }
        };
        let running = call.detach(
            provider,
            self.journal.clone(),
            self.outcome_limit(),
            stopped,
        );
        let attempt = self.journal.subject();
        let (ends, agent) = (self.open.sender(), attempt.agent.clone());
        let (slot, quotas) = (
            attempt.shared.slot.clone(),
            self.providers.guest().host.quotas.clone(),
        );
        if !is_builtin {
            slot.add_guest();
        }
        attempt.background.add(async move {
            let result = match is_builtin {
                true => running.await,
                false => quotas.turns.attempt(&agent).run(running).await,
            };
            if !is_builtin {
                slot.leave(WaitEnd::Other);
            }
            let result = result.and_then(|outcome| {
                let bytes = outcome.as_ref().map_or(0, Value::memory_bytes);
                Ok((outcome, quotas.take_held(&agent, bytes)?))
            });
            // Without its instance, the attempt finds the result in its records.
            drop(ends.send((id, CallNews::End(result))));
        });
        Ok(CallState::Running {
            stop: may_stop.then_some(stop),
            is_at_endpoint,
            bytes,
        })
    }
}

impl ReadyCall<'_> {
    /// The rest of the call as work of its own, which ends early with `stopped`.
    fn detach(
        self,
        mut provider: Box<dyn Provider>,
        journal: Journal,
        limit: OutcomeLimit,
        stopped: impl Future<Output = ()> + Send + 'static,
    ) -> BoxFuture<'static, Result<Option<Value>, AbortReason>> {
        let (old, request) = (self.announced, self.request);
        let call = AnnouncedCall {
            record: old.record.into_owned(),
            facts: Cow::Owned(old.facts.into_owned()),
            intent: old.intent,
            is_withheld: old.is_withheld,
            approval: old.approval,
            claim: old.claim,
            reservation: old.reservation,
            since: old.since,
            effects: old.effects,
            reader: old.reader,
        };
        boxed(|| async move {
            let request = request.of(&call, &call.record.function);
            let performing = async { provider.call(request).await };
            let answer = tokio::select! {
                biased;
                () = stopped => Err(ProviderFailure::Ended(AbortReason::cancellation())).into(),
                answer = call.when_durable(&journal, performing) => answer,
            };
            call.finish(&journal, (&limit.scope, limit.kib), answer)
                .await
        })
    }
}

impl AnnouncedCall<'_> {
    /// Intent before effect: a write is not performed before its intent is durable.
    async fn durable(&self, journal: &Journal) -> Result<(), AbortReason> {
        let Some(intent) = self.intent.filter(|_| self.record.effect == Effect::Write) else {
            return Ok(());
        };
        journal.make_durable(intent).await?;
        if !self.is_withheld {
            return Ok(());
        }
        Err(AbortReason::Unknown {
            function: self.record.function.to_string(),
            what: format!(
                "({}): this ledger comes from a backup, after which the flow may have made such a call, perhaps in other words; check whether it took effect, then answer with `manes answer`",
                self.facts
            ),
            asks: Some(intent),
        })
    }

    async fn when_durable(
        &self,
        journal: &Journal,
        performing: impl Future<Output = ProviderAnswer>,
    ) -> ProviderAnswer {
        match self.durable(journal).await {
            Ok(()) => performing.await,
            Err(failed) => Err(ProviderFailure::Ended(failed)).into(),
        }
    }

    /// Settles the cost of the call, and records its outcome. The guest has the scope `scope`, and takes outcomes of `kib`.
    async fn finish(
        self,
        journal: &Journal,
        (scope, kib): (&CallScope, u64),
        answer: ProviderAnswer,
    ) -> Result<Option<Value>, AbortReason> {
        let Self {
            record: mut call,
            facts,
            intent,
            approval,
            claim,
            mut reservation,
            since,
            effects,
            reader,
            ..
        } = self;
        let ProviderAnswer {
            outcome: mut result,
            mut notes,
            cost,
        } = answer;
        let attempt = journal.subject();
        if let Err(ProviderFailure::Ended(AbortReason::Parked)) = &result {
            // The attempt makes this call again when it continues.
            return Err(AbortReason::Parked);
        }
        // A capability cannot wait for people, so it gets the error that comes with an inquiry.
        if let Some(Json::Object(notes)) = notes.as_mut().filter(|_| *scope != CallScope::Agent) {
            notes.shift_remove(ASKS);
        }
        let asks = notes
            .as_ref()
            .is_some_and(|notes| notes.get(ASKS).is_some());
        if asks {
            result = Err(ProviderFailure::Ended(AbortReason::inquiry()));
        }
        if let Ok(Some(answer)) = &mut result {
            reader.screen(call.effect, approval.as_ref(), answer, &mut notes);
            if let Some(why) = reader.misread(answer) {
                result = Err(ProviderFailure::Unknown(why));
            }
        }
        call.notes = notes;
        if let Some(notes) = &call.notes {
            attempt.kept.add(notes);
        }
        let has_failed = matches!(result, Ok(Some(Value::Result(Err(_)))));
        let is_lacking = matches!(result, Err(ProviderFailure::Ended(AbortReason::Lacking(_))));
        if has_failed && attempt.effects.of(call.agent_call()) > effects {
            call.notes = Some(json!({ HAS_WRITTEN: true }));
        } else if (has_failed || is_lacking || is_refused_request(&facts, &result))
            && call.earlier.is_none()
            && call
                .notes
                .as_ref()
                .is_none_or(|notes| notes.get(MAY_HAVE_WRITTEN).is_none())
        {
            reservation.free_sums();
            if let Some(claim) = claim {
                boxed(|| once::give_back(journal, claim)).await;
            }
        }
        if let Some(approval) = &approval {
            call.notes = Some(approval.add_to(call.notes.take()));
        }
        // Only the last round of a call counts for budgets.
        let is_made = !asks
            && call
                .notes
                .as_ref()
                .is_none_or(|notes| notes.get(NOT_MADE).is_none());
        if let (Some(charge), false) = (&mut call.charge, is_made) {
            // An outcome without a target takes back the call that its intent has counted.
            charge.charge.target.clear();
            charge.amounts = reservation.give_back();
        } else if let Some(charge) = &mut call.charge {
            let elapsed_ns = journal.system().clock.monotonic_ns().saturating_sub(since);
            charge.amounts = reservation.settle(cost, elapsed_ns / 1_000_000);
        }
        if let (Some(intent), Err(ProviderFailure::Unknown(why))) = (intent, &result) {
            let why = format!("{facts}: {why}");
            journal.record_unknown_outcome(intent, &why).await?;
            return Err(AbortReason::Interrupted(why));
        }
        let result = result
            .map_err(|failure| blame(failure, &call.provider))
            .and_then(|mut outcome| {
                explain_change(approval.as_ref(), &facts, &mut outcome);
                let bytes = outcome.as_ref().map_or(0, |value| value.to_bytes().len());
                let bytes = super::process::counted_bytes(&call.function, bytes);
                AbortReason::check_call_size("outcome", bytes, kib, || scope.section(attempt))
                    .map(|()| outcome)
            });
        let end = match &result {
            Ok(outcome) => CallEnd::Returned(outcome.as_ref()),
            Err(ended) => CallEnd::Ended(ended),
        };
        journal.outcome(&call, intent, &end)?;
        if asks {
            Err(AbortReason::Dropped)
        } else {
            result
        }
    }
}
