//! Answers the calls of a new run. This is the only place from which they can reach a real provider.

use super::call::{Call, Caller, Kind};
use super::purse::{EMPTY, Purse};
use super::races::Races;
use super::recorded::{Recorded, RecordedTurn, Taped, error_in};
use super::tape::{Attempt, Tape};
use super::tools::{Check, is_listed, set_arguments};
use super::version::Version;
use super::workspaces::{self, Workspaces};
use manes_api::ComparedAction;
use manes_engine::abort::AbortReason;
use manes_engine::content::{own, tool_result};
use manes_engine::journal::{AttemptContext, Journal};
use manes_engine::provider::past::{Inputs, Past, RealProvider};
use manes_engine::provider::{BoxFuture, ProviderAnswer, ProviderCall, ProviderFailure};
use manes_engine::shared::spending::CostRange;
use manes_format::ids::{ActivationId, Digest};
use manes_format::record::EndStatus;
use manes_format::value::{Handle, Origin, Value};
use manes_ledger::Entry;
use manes_policy::classifier::{DEFAULT_MODEL, Effect, TOOLS, effect_at_provider};
use manes_policy::likeness::Likeness;
use manes_runtime::activation::unfinished;
use parking_lot::{Mutex, MutexGuard};
use serde_json::Value as Json;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::SetOnce;
use tokio::time::Instant;

/// What the user has chosen for all runs.
#[derive(Debug, Default)]
pub(super) struct Options {
    /// True if a read without a record is made.
    pub(super) reads: bool,
    pub(super) likeness: Likeness,
    pub(super) purse: Purse,
    /// The time limit of one run.
    pub(super) time_max: Duration,
}

/// The world as one turn has met it.
#[derive(Debug)]
pub(super) struct World {
    pub(super) turn: Arc<RecordedTurn>,
    pub(super) version: Arc<Version>,
    pub(super) options: Arc<Options>,
    /// The entries of the memory whose values of that time are erased.
    pub(super) lost: Vec<String>,
    /// The leaf hash of each deployment record that was in force.
    pub(super) deployments: BTreeMap<String, Digest>,
    /// Why the run cannot go on.
    pub(super) stopped: SetOnce<String>,
    pub(super) races: Races,
    pub(super) workspaces: Workspaces,
    pub(super) state: Mutex<State>,
}

#[derive(Debug, Default)]
pub(super) struct State {
    tape: Tape,
    /// The number of the recorded call for each new call that it has answered. Handles are named by these numbers.
    numbers: HashMap<(ActivationId, u64), u64>,
    /// The last time that each agent has read from the record.
    times: HashMap<ActivationId, (Duration, Instant)>,
    pub(super) model_ms: u64,
    /// True if the record has answered a call although a server of tools has changed.
    pub(super) has_other_servers: bool,
}

/// Where the answer to a call comes from.
enum Source<'a> {
    Record(&'a Taped),
    Real,
    Nowhere(String),
}

impl World {
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub(super) fn stop(&self, why: impl Into<String>) -> AbortReason {
        let _had_stopped = self.stopped.set(why.into());
        AbortReason::cancellation()
    }

    fn stopping(&self, why: impl Into<String>) -> ProviderAnswer {
        Err(ProviderFailure::Ended(self.stop(why))).into()
    }

    /// Compares the actions at the end of a run that has `published` these events.
    pub(super) fn actions(&self, published: &[Call]) -> Vec<ComparedAction> {
        for event in published.iter().filter(|_| !self.stopped.initialized()) {
            self.state()
                .tape
                .act(&self.turn.calls, None, event, &self.options.likeness);
        }
        self.state().tape.actions(
            &self.turn.calls,
            &self.options.likeness,
            self.stopped.initialized(),
            |call| call.kind != Kind::Own || self.has_rule_in_both(&call.target),
        )
    }

    /// The record of what people have decided about such a question.
    pub(super) fn decision(&self, asked: &Entry, question: &Call) -> Option<Entry> {
        let attempt = self.turn.attempt(
            asked.envelope.agent.as_deref().unwrap_or_default(),
            asked.envelope.event,
        );
        match self
            .state()
            .tape
            .act(&self.turn.calls, attempt, question, &self.options.likeness)?
        {
            (
                Taped {
                    result: Recorded::Answer(answer, _),
                    ..
                },
                is_same,
            ) if is_same || answer.envelope.arguments.is_none() => Some(answer.clone()),
            _ => None,
        }
    }

    pub(super) fn attempt(&self, subject: &AttemptContext) -> Attempt {
        self.turn.attempt(&subject.agent, Some(subject.event))
    }

    /// A write has no way to `Real` here. Only [`workspaces`] makes new ones, which stay in their sandbox.
    fn source<'a>(&'a self, subject: &AttemptContext, call: &'a Call) -> Source<'a> {
        let (calls, attempt, target) = (&self.turn.calls[..], self.attempt(subject), &call.target);
        let tape = &mut self.state().tape;
        let is_lost = || {
            subject
                .full_memory_key(call.key())
                .is_ok_and(|key| self.lost.iter().any(|lost| lost.starts_with(&key)))
        };
        let (found, otherwise) = match call.kind {
            _ if self.stopped.initialized() => (None, Source::Nowhere(String::new())),
            Kind::Host | Kind::Wait => (None, Source::Real),
            Kind::Own => {
                let refused = calls
                    .iter()
                    .find(|taped| taped.call == *call && !taped.is_action());
                if refused.is_none() {
                    tape.add_action(call);
                }
                (
                    refused.filter(|taped| matches!(taped.result, Recorded::Lacking(_))),
                    Source::Real,
                )
            }
            Kind::Clock | Kind::Random => (tape.reading(calls, attempt, call), Source::Real),
            Kind::Tools => (
                tape.read(calls, attempt, call)
                    .filter(|_| self.version.is_old),
                Source::Real,
            ),
            Kind::Inner | Kind::Folders => (tape.read(calls, attempt, call), Source::Real),
            Kind::Model => (tape.equal(calls, attempt, call, |_| true), Source::Real),
            Kind::Recall if is_lost() => (
                tape.recall(calls, attempt, call),
                Source::Nowhere("it reads memory whose earlier value was erased".to_owned()),
            ),
            Kind::Recall => (tape.recall(calls, attempt, call), Source::Real),
            Kind::Note | Kind::Remember => (tape.change(calls, attempt, call), Source::Real),
            // Like its prompt, the skills of a role are a part of the version.
            Kind::Read if self.reads_skill(call) => (
                tape.read(calls, attempt, call)
                    .filter(|_| self.version.is_old),
                Source::Real,
            ),
            Kind::Read => (tape.read(calls, attempt, call), self.new_read(target)),
            Kind::Sealed => (
                tape.read(calls, attempt, call),
                Source::Nowhere(format!("the record lacks its call of {target}")),
            ),
            Kind::Write | Kind::Question => {
                let similar = tape.act(calls, attempt, call, &self.options.likeness);
                (similar.map(|(taped, _)| taped), new_write(target))
            }
        };
        match found {
            Some(Taped {
                result: Recorded::Lacking(why),
                ..
            }) => Source::Nowhere((*why).to_owned()),
            found => found.map_or(otherwise, Source::Record),
        }
    }

    fn reads_skill(&self, call: &Call) -> bool {
        workspaces::server(call)
            .is_some_and(|server| self.version.manifest.role_of_skills(server).is_some())
    }

    /// Describes a call with the handles of the record.
    fn describe(&self, call: &ProviderCall<'_>, real: &RealProvider) -> Option<(Call, bool)> {
        let (subject, state) = (real.guest.journal.subject(), self.state());
        let number = |handle: &Handle| {
            state
                .numbers
                .get(&(subject.activation, handle.origin.call))
                .copied()
        };
        let mut has_handles = false;
        call.args
            .iter()
            .for_each(|arg| arg.handles(&mut |handle| has_handles |= number(handle).is_some()));
        let args = call.args.iter().map(|arg| {
            arg.with_handles(&|handle| Some(of_call(handle, number(handle).unwrap_or(0))))
        });
        let caller = Caller {
            component: self.version.components.get(&subject.agent)?,
            config: &real.guest.environment.config,
        };
        Some((
            caller.describe(
                call.function,
                call.effect,
                &args.collect::<Option<Vec<_>>>()?,
                has_handles,
            ),
            has_handles,
        ))
    }

    async fn serve(&self, call: ProviderCall<'_>, real: &mut RealProvider) -> ProviderAnswer {
        let journal = real.guest.journal.clone();
        let subject = journal.subject();
        self.note_steps(subject, real);
        let described = match self.describe(&call, real) {
            // It drops a handle that only the record knows.
            Some((
                Call {
                    kind: Kind::Host, ..
                },
                true,
            )) => return Ok(None).into(),
            Some((described, _)) => described,
            None => {
                return self.stopping(format!("its call of {} cannot be compared", call.function));
            }
        };
        if described.kind == Kind::Wait {
            let (calls, attempt) = (&self.turn.calls, self.attempt(subject));
            let recorded = self.state().tape.peek(calls, attempt, &described);
            let answer = self
                .races
                .wait(call, recorded.and_then(Taped::value), real)
                .await;
            // An attempt that has to wait makes this call again later.
            self.state()
                .tape
                .equal(calls, attempt, &described, |_| answer.outcome.is_ok());
            return answer;
        }
        self.hold_loser(&journal, &described).await;
        let check = match is_listed(&call, &described, real) {
            true => self.check_now(&call, &described, real).await,
            false => Check::Unknown,
        };
        if let Check::Fails(case, why) = &check
            && !self.has_failed_with(&described, case)
        {
            return Ok(Some(tool_result::error(case, why.clone()))).into();
        }
        let mut source = self.source(subject, &described);
        if let Some(name) = workspaces::server(&described)
            && self.version.manifest.workspace.contains_key(name)
            && !self.stopped.initialized()
        {
            let recorded = self
                .workspaces
                .recorded(&self.turn, (&self.version.manifest, name), &described)
                .await;
            source = recorded.map_or_else(Source::Nowhere, |taped| {
                taped.map_or(Source::Real, Source::Record)
            });
        }
        let source = match (described.kind, source) {
            (_, nowhere @ Source::Nowhere(_)) => nowhere,
            (Kind::Model, source) => self.source_of_answer(source, &call, real),
            (_, Source::Record(taped)) if check == Check::Passes => {
                self.source_of_result(taped, &described, real)
            }
            (Kind::Folders, Source::Record(taped)) if !matches!(taped.value(), Some(Value::List(all)) if all.len() == real.guest.grants.directories.len()) => {
                Source::Real
            }
            (_, source) => source,
        };
        match source {
            Source::Record(taped) => {
                let mut answer = self.play(taped, subject, call.number);
                if let Ok(Some(result)) = &mut answer.outcome
                    && described.kind == Kind::Write
                    && described.args != taped.call.args
                    && own::tool(&described.target, &real.guest.environment.config).is_some()
                {
                    set_arguments(result, &described.args);
                }
                answer
            }
            Source::Real
                if described.kind == Kind::Clock
                    && let Some(time) = self.later_time(subject) =>
            {
                Ok(Some(time)).into()
            }
            Source::Real => self.pay(call, real, described.kind == Kind::Model).await,
            Source::Nowhere(why) => self.stopping(why),
        }
    }

    /// A workflow with other steps may run its agents in another order.
    fn note_steps(&self, subject: &AttemptContext, real: &RealProvider) {
        if self.version.manifest.workflow.contains_key(&subject.agent)
            && self.turn.configs.get(&subject.agent) != Some(&*real.guest.environment.config)
        {
            self.state().tape.has_other_steps = true;
        }
    }

    /// A task that was cancelled then goes no further than its record, unless the new run needs it.
    async fn hold_loser(&self, journal: &Journal, call: &Call) {
        let attempt = self.attempt(journal.subject());
        let cancelled = attempt
            .and_then(|place| self.turn.flow.attempts.get(place))
            .filter(|attempt| attempt.status() == Some(EndStatus::Cancelled));
        if let Some(task) = cancelled.and_then(|attempt| attempt.event.as_ref()?.envelope.task)
            && matches!(
                call.kind,
                Kind::Model | Kind::Read | Kind::Sealed | Kind::Write | Kind::Own
            )
            && self
                .state()
                .tape
                .peek(&self.turn.calls, attempt, call)
                .is_none_or(|taped| taped.value().is_none() || Some(taped.attempt) != attempt)
        {
            journal.without_deadline(self.races.needed(task)).await;
        }
    }

    /// A recorded answer counts only if it came from the model that the manifest names now.
    fn source_of_answer<'a>(
        &self,
        source: Source<'a>,
        call: &ProviderCall<'_>,
        real: &RealProvider,
    ) -> Source<'a> {
        let marks = real.factory.iter().flat_map(|models| {
            [
                models.settings(&call.args),
                Some(models.identity().version.to_string()),
            ]
        });
        let is_same = marks
            .flatten()
            .any(|mark| self.turn.settings.contains(&mark));
        match source {
            Source::Record(_) if is_same && !self.version.is_old => source,
            _ if self.version.is_old && !is_same => {
                Source::Nowhere("the manifest no longer has the model that answered".to_owned())
            }
            _ => match self.effect_at_provider(&call.args) {
                Effect::Write => Source::Nowhere(
                    "its request lets the model's provider change something".to_owned(),
                ),
                Effect::Read if !self.options.reads => Source::Nowhere(
                    "its request may let the model's provider read, which --reads allows"
                        .to_owned(),
                ),
                _ => Source::Real,
            },
        }
    }

    /// What a request lets the provider do, together with the fields that the sections of its model and of the fallbacks add.
    fn effect_at_provider(&self, args: &[Value]) -> Effect {
        let (models, request) = (&self.version.manifest.model, args.first());
        let name = request.and_then(|request| request.field("model").unwrap_or(request).as_str());
        let first = models.get(
            name.filter(|name| !name.is_empty())
                .unwrap_or(DEFAULT_MODEL),
        );
        let fallbacks = first.iter().flat_map(|first| &first.fallback);
        let added = first
            .into_iter()
            .chain(fallbacks.filter_map(|name| models.get(name)))
            .map(|model| effect_at_provider(&Json::from(model.extra_body.clone()).to_string()));
        let own = request.and_then(|request| request.field("body")?.as_str());
        added
            .chain(own.map(effect_at_provider))
            .max()
            .unwrap_or(Effect::Local)
    }

    /// A recorded error does not count if the tools of that time have refused a call that today's tools accept.
    fn source_of_result<'a>(
        &self,
        taped: &'a Taped,
        tool: &Call,
        real: &RealProvider,
    ) -> Source<'a> {
        let has_changed = !self.version.is_old && self.has_other_servers(real);
        self.state().has_other_servers |= has_changed;
        if !matches!(error_in(taped.value()), Some("invalid" | "unavailable")) {
            return Source::Record(taped);
        }
        let target = &tool.target;
        match self.check_then(Some(taped.attempt), &taped.call) {
            Check::Passes => Source::Record(taped),
            Check::Unknown if !has_changed => Source::Record(taped),
            _ if tool.kind == Kind::Read => self.new_read(target),
            Check::Fails(..) if !taped.is_action() => {
                self.state().tape.add_action(tool);
                new_write(target)
            }
            _ => Source::Nowhere(format!(
                "its call of {target} has failed, and the tools have changed since"
            )),
        }
    }

    fn new_read(&self, target: &str) -> Source<'static> {
        match self.options.reads {
            true => Source::Real,
            false => Source::Nowhere(format!(
                "it needs a new read of {target}, which --reads allows"
            )),
        }
    }

    fn play(&self, taped: &Taped, subject: &AttemptContext, number: u64) -> ProviderAnswer {
        let mut state = self.state();
        state
            .numbers
            .insert((subject.activation, number), taped.number);
        match (taped.call.kind, taped.value().and_then(time_in)) {
            (Kind::Model, _) => state.model_ms += taped.took_ms,
            (Kind::Clock, Some(time)) => drop(
                state
                    .times
                    .insert(subject.activation, (time, Instant::now())),
            ),
            _ => {}
        }
        let outcome = match &taped.result {
            Recorded::Outcome(Err(reason)) => Err(ProviderFailure::Ended(reason.clone())),
            _ => Ok(taped
                .value()
                .and_then(|value| value.with_handles(&|handle| Some(of_call(handle, number))))),
        };
        ProviderAnswer {
            outcome,
            notes: taped.notes.clone(),
            cost: Some(taped.cost),
        }
    }

    /// The clock goes on from its last recorded reading.
    fn later_time(&self, subject: &AttemptContext) -> Option<Value> {
        let now = self
            .state()
            .times
            .get(&subject.activation)
            .map(|(time, since)| *time + since.elapsed())?;
        Some(Value::Record(vec![
            ("seconds".to_owned(), Value::U64(now.as_secs())),
            ("nanoseconds".to_owned(), Value::U32(now.subsec_nanos())),
        ]))
    }

    /// Makes a call within the budget. What fails only because of today's servers says nothing about the change.
    async fn pay(
        &self,
        mut call: ProviderCall<'_>,
        real: &mut RealProvider,
        is_model: bool,
    ) -> ProviderAnswer {
        let cost = real.factory.as_ref().map_or(CostRange::NOTHING, |factory| {
            factory.cost_for(&real.guest, call.function, &call.args)
        });
        let mut hold = None;
        if is_model || cost != CostRange::NOTHING {
            match self.options.purse.hold(cost).await {
                Ok(held) => hold = Some(held),
                Err(why) => return self.stopping(why),
            }
        }
        let short = hold
            .as_ref()
            .map(|hold| hold.amount)
            .filter(|amount| Some(*amount) < cost.most.money);
        call.allowance.money = call.allowance.money.into_iter().chain(short).min();
        let (since, is_tool) = (Instant::now(), call.function.unversioned() == TOOLS);
        let answer = real.call(call).await;
        if let Some(hold) = &mut hold {
            hold.cost = answer.cost.and_then(|cost| cost.money);
        }
        if is_model {
            self.state().model_ms += u64::try_from(since.elapsed().as_millis()).unwrap_or(0);
        }
        let outcome = answer.outcome.as_ref().ok().and_then(Option::as_ref);
        let is_cut = answer
            .notes
            .as_ref()
            .and_then(|notes| notes.get("stop"))
            .is_some_and(|stop| stop == "length");
        match error_in(outcome) {
            error if short.is_some() && (is_cut || error == Some("budget")) => self.stopping(EMPTY),
            Some(case @ ("unavailable" | "invalid"))
                if is_model || (is_tool && case == "unavailable") =>
            {
                let error = outcome.map(Value::to_json).unwrap_or_default();
                self.stopping(
                    error
                        .pointer(&format!("/err/{case}"))
                        .and_then(Json::as_str)
                        .unwrap_or(case),
                )
            }
            _ => answer,
        }
    }
}

fn new_write(target: &str) -> Source<'static> {
    Source::Nowhere(format!(
        "the result of its new call of {target} is not known"
    ))
}

fn of_call(handle: &Handle, call: u64) -> Handle {
    Handle {
        origin: Origin {
            call,
            ..handle.origin
        },
        ..handle.clone()
    }
}

fn time_in(value: &Value) -> Option<Duration> {
    match (value.field("seconds")?, value.field("nanoseconds")?) {
        (Value::U64(seconds), Value::U32(nanoseconds)) => {
            Some(Duration::new(*seconds, *nanoseconds))
        }
        _ => None,
    }
}

impl Past for World {
    fn inputs(&self, agent: &str, event: &Entry) -> Inputs {
        let (flow, mut event) = (&self.turn.flow, event.clone());
        if let Some(recorded) = flow
            .events
            .iter()
            .find(|recorded| recorded.envelope.event == event.envelope.event)
        {
            Arc::make_mut(&mut event.envelope).time_ns = recorded.envelope.time_ns;
        }
        let attempt = self
            .turn
            .attempt(agent, event.envelope.event)
            .and_then(|place| flow.attempts.get(place));
        Inputs {
            event,
            unfinished: attempt.and_then(|attempt| unfinished::in_start(&attempt.start)),
            files: self.turn.files.clone(),
        }
    }

    fn answer<'a>(
        &'a self,
        call: ProviderCall<'a>,
        real: &'a mut RealProvider,
    ) -> BoxFuture<'a, ProviderAnswer> {
        Box::pin(self.serve(call, real))
    }

    fn respond(
        &self,
        attempt: &AttemptContext,
        method: &str,
        url: &str,
        body: &[u8],
    ) -> Option<Result<Option<Value>, AbortReason>> {
        match self.source(attempt, &Call::request(method, url, body)) {
            Source::Record(Taped {
                result: Recorded::Outcome(Err(reason)),
                ..
            }) => Some(Err(reason.clone())),
            Source::Record(taped) => Some(Ok(taped.value().cloned())),
            Source::Real => None,
            Source::Nowhere(why) => Some(Err(self.stop(why))),
        }
    }

    fn give_up(&self, why: String) -> AbortReason {
        self.stop(why)
    }

    fn has_real_reads(&self) -> bool {
        self.options.reads
    }
}
