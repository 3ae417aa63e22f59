//! Restores the state of the components that serve a guest.
//!
//! After an approval or a crash, in a retry and in a fork, the guest gets results from records, so its components miss these calls.
//! Before the next live call of such a component, it gets them all again, while the records answer its own calls. So it arrives at
//! the same state and repeats no write. If the records do not suffice, it may make its reads again. If that fails too, the attempt ends.

use super::approval::change_arguments;
use super::boxed::boxed;
use super::call::CallPath;
use crate::abort::AbortReason;
use crate::content::partial::NOT_WHOLE;
use crate::content::tool_result::{self, crash_in};
use crate::interface::InterfaceFunction;
use crate::journal::{CallRecord, Journal};
use crate::provider::restore::PastCall;
use crate::provider::{ProviderCall, ProviderFailure, is_capability};
use crate::recorded::served::{InnerCalls, Source};
use manes_format::ids::Digest;
use manes_format::value::Value;
use manes_policy::classifier::{Effect, TOOLS};
use manes_policy::cursor::{RecordedCall, ReplayCursor, Strictness};
use manes_policy::function::FunctionId;
use manes_policy::marks::{ANSWER_LOST, CONFIRMED};

/// What the components of a guest have missed. A component has one instance for its tools, and one for its interfaces.
#[derive(Debug, Default)]
pub(super) struct Histories(Vec<History>);

#[derive(Debug, Default)]
struct History {
    provider: String,
    component: String,
    missed: Vec<Missed>,
    /// True if its instance has served calls that are not in `missed`, and so cannot be replaced.
    is_live: bool,
}

#[derive(Debug)]
struct Missed {
    /// `None` for the list of its tools, which it gets before its first call anyway.
    call: Option<MissedCall>,
    inner: InnerCalls,
}

#[derive(Debug)]
struct MissedCall {
    past: PastCall,
    key: Option<Digest>,
    /// True if it only reads, so that newer data may change its result.
    may_vary: bool,
    /// True if its recorded result also says that a person has changed the arguments.
    is_changed: bool,
}

/// Where a guest has got the result of a call.
#[derive(Debug, Clone, Copy)]
pub(super) enum Answer {
    /// From the outcome at this position.
    Recorded(u64),
    /// From the attempt that it follows.
    Followed,
    /// From the earlier write that the call names.
    Reused,
}

fn is_listing(function: &FunctionId, args: &[Value]) -> bool {
    args.is_empty() && function.unversioned() == TOOLS
}

impl Histories {
    fn of(&mut self, provider: &str, component: &str) -> Option<&mut History> {
        let is_it = |known: &History| known.provider == provider && known.component == component;
        if !self.0.iter().any(is_it) {
            self.0.push(History {
                provider: provider.to_owned(),
                component: component.to_owned(),
                ..History::default()
            });
        }
        self.0.iter_mut().find(|known| is_it(known))
    }
}

impl History {
    fn has_calls(&self) -> bool {
        self.missed.iter().any(|missed| missed.call.is_some())
    }

    /// The index of the call with which its last instance has begun to make calls, and all that it has made since.
    fn recorded(&self) -> Option<(usize, Vec<RecordedCall>)> {
        let mut all = self.missed.iter();
        let start = all.rposition(|missed| missed.inner.are_first).unwrap_or(0);
        let mut calls = Vec::new();
        for missed in self.missed.iter().skip(start) {
            calls.extend_from_slice(missed.inner.calls.as_ref()?);
        }
        Some((start, calls))
    }
}

impl MissedCall {
    fn check(
        &self,
        outcome: Result<Option<Value>, ProviderFailure>,
        is_live: bool,
    ) -> Result<(), String> {
        let has_failed = |outcome: &Option<Value>| matches!(outcome, Some(Value::Result(Err(_))));
        let error = self.past.outcome.as_ref().and_then(tool_result::as_error);
        let is_replacement =
            |(_, why): (&str, &str)| why.starts_with(NOT_WHOLE) || why.starts_with(ANSWER_LOST);
        let why = match outcome {
            Ok(outcome) if outcome == self.past.outcome => return Ok(()),
            Ok(ref outcome) if let Some(why) = crash_in(outcome.as_ref()) => why.to_owned(),
            // The guest has got an error instead of a shortened answer.
            Ok(_) if error.is_some_and(is_replacement) => return Ok(()),
            Ok(outcome)
                if (self.is_changed || (self.may_vary && is_live))
                    && has_failed(&outcome) == has_failed(&self.past.outcome) =>
            {
                return Ok(());
            }
            Ok(_) => "it now has another result".to_owned(),
            Err(ProviderFailure::Ended(AbortReason::Provider { message, .. })) => message,
            Err(ProviderFailure::Ended(reason)) => reason.to_string(),
            Err(ProviderFailure::Trap(why) | ProviderFailure::Unknown(why)) => why,
        };
        Err(format!("call {}: {why}", self.past.number))
    }
}

impl CallPath {
    /// Notes a call whose result the guest has got without its provider.
    pub(super) fn note_missed(
        &mut self,
        function: &InterfaceFunction,
        (call, key): (&CallRecord<'_>, Option<Digest>),
        (args, outcome): (&[Value], Option<&Value>),
        answer: Answer,
    ) {
        if !is_capability(&call.provider) {
            return;
        }
        let component = self.providers.component_of(&call.provider, args);
        if component.is_none() && !is_listing(&function.id, args) {
            return;
        }
        let component = component.map(str::to_owned);
        let served = match self.source(call, key, answer) {
            Some(Source::Made(served))
                if !self.providers.has_stubbed(&function.id, call.number) =>
            {
                Some(served)
            }
            // The stubs of a test do not remember other attempts.
            _ if self.providers.has_stubs(&call.provider) => return,
            Some(Source::Taken(served)) => Some(served),
            Some(Source::Unknown)
                if outcome != Some(&tool_result::output(CONFIRMED.to_owned(), None)) =>
            {
                None
            }
            _ => return,
        };
        let Some(component) = component else {
            for (component, inner) in served.iter().flat_map(|served| &served.inner) {
                if let Some(history) = self.histories.of(&call.provider, component) {
                    let (call, inner) = (None, inner.clone());
                    history.missed.push(Missed { call, inner });
                }
            }
            return;
        };
        let is_tool = function.id.unversioned() == TOOLS;
        let recorded = served.as_ref().and_then(|call| call.inner.get(&component));
        let inner = recorded.cloned().unwrap_or_else(|| InnerCalls {
            calls: served.as_ref().map(|_| Vec::new()),
            are_first: false,
        });
        let mut args = args.to_vec();
        let changed = served.as_ref().and_then(|served| served.changed.as_ref());
        let is_changed = changed
            .is_some_and(|changed| change_arguments(function, is_tool, changed, &mut args).is_ok());
        let mut has_handles = false;
        for value in args.iter().chain(outcome) {
            value.handles(&mut |_| has_handles = true);
        }
        let missed = MissedCall {
            past: PastCall {
                function: function.id.clone(),
                number: call.number,
                args,
                outcome: outcome.cloned(),
            },
            key: served.and_then(|served| served.key).or(key),
            may_vary: call.effect == Effect::Read && !has_handles,
            is_changed: is_changed && is_tool,
        };
        match self.histories.of(&call.provider, &component) {
            // Its instance has ended there, and the guest knows that.
            Some(history) if is_tool && crash_in(outcome).is_some() => history.missed.clear(),
            Some(history) => history.missed.push(Missed {
                call: Some(missed),
                inner,
            }),
            None => {}
        }
    }

    fn source(&self, call: &CallRecord<'_>, key: Option<Digest>, answer: Answer) -> Option<Source> {
        // A capability that is being restored has a journal of its own.
        let journal = &self.providers.guest().journal;
        journal.served(|served| {
            let source = match answer {
                Answer::Recorded(position) => served.at(position)?,
                Answer::Followed => Source::Followed,
                Answer::Reused => served.made(&call.earlier?)?,
            };
            match source {
                Source::Followed => served.followed(self.prior.positions(&key?)),
                source => Some(source),
            }
        })?
    }

    /// Gives the component of a live call all calls that it has missed.
    ///
    /// # Errors
    /// It does not arrive at its earlier state.
    pub(super) async fn restore_component(
        &mut self,
        call: &CallRecord<'_>,
        args: &[Value],
    ) -> Result<(), AbortReason> {
        if is_listing(&call.function, args) {
            self.restore_before_listing(call).await;
            return Ok(());
        }
        let component = self.providers.component_of(&call.provider, args);
        let Some(known) = component.and_then(|name| self.histories.of(&call.provider, name)) else {
            return Ok(());
        };
        let is_live = std::mem::replace(&mut known.is_live, true);
        let missed = std::mem::take(&mut known.missed);
        if missed.iter().all(|missed| missed.call.is_none()) {
            return Ok(());
        }
        let history = History {
            provider: known.provider.clone(),
            component: known.component.clone(),
            missed,
            is_live,
        };
        let agent_call = call.agent_call();
        let restored = match boxed(|| self.follow_records(&history, agent_call)).await {
            Some(Ok(())) => Ok(()),
            Some(failed) if is_live => failed,
            _ => boxed(|| self.give(&history, 0, None, agent_call)).await,
        };
        restored.map_err(|why| {
            let advice = match history.recorded() {
                Some(_) => "it must close its files before it answers, and act as it did before",
                None => "the ledger lacks some of its own calls, and keeps more of them with a higher `recorded_mib` in the agent's limits",
            };
            AbortReason::Provider {
                provider: history.component.clone(),
                message: format!(
                    "its state cannot be restored, so this call was not made ({why}); {advice}. `manes requeue` handles the event from its start"
                ),
            }
        })
    }

    /// A toolbox that makes calls to list its tools would begin a new instance for that.
    async fn restore_before_listing(&mut self, call: &CallRecord<'_>) {
        let mut histories = std::mem::take(&mut self.histories);
        for history in &mut histories.0 {
            let makes_calls = history.missed.iter().any(|missed| missed.inner.are_first);
            if history.provider != call.provider || history.is_live || !makes_calls {
                continue;
            }
            if !history.has_calls() {
                history.missed.clear();
                continue;
            }
            // A failure counts only if the guest calls one of its tools again.
            let restoring = boxed(|| self.follow_records(history, call.agent_call()));
            if restoring.await == Some(Ok(())) {
                (history.missed, history.is_live) = (Vec::new(), true);
            }
        }
        self.histories = histories;
    }

    /// Restores a component from its own records. `None` if the ledger lacks some of them.
    async fn follow_records(
        &mut self,
        history: &History,
        agent_call: u64,
    ) -> Option<Result<(), String>> {
        let (start, inner) = history.recorded()?;
        let (earlier, later) = history.missed.split_at(start);
        // The records may come from an instance that began here, without the earlier calls.
        let has_begun_anew = !history.is_live
            && earlier.iter().any(|missed| missed.inner.are_first)
            && later.first().is_some_and(|missed| missed.call.is_some());
        let copy = has_begun_anew.then(|| inner.clone());
        let restored = self.give(history, 0, Some(inner), agent_call).await;
        Some(match (restored, copy) {
            (Err(_), Some(inner)) => self.give(history, start, Some(inner), agent_call).await,
            (restored, _) => restored,
        })
    }

    /// Makes the missed calls from the index `start` on. `inner` answers the component's own calls. Without it, they are made, as
    /// far as they change nothing.
    async fn give(
        &mut self,
        history: &History,
        start: usize,
        inner: Option<Vec<RecordedCall>>,
        agent_call: u64,
    ) -> Result<(), String> {
        let (provider, component) = (&history.provider, &history.component);
        if !history.is_live && history.missed.iter().any(|missed| missed.inner.are_first) {
            self.providers.discard(provider, component);
        }
        self.absence.end(&self.journal).await;
        let journal = self.journal.clone();
        let replay = inner.map(|inner| {
            let cursor = ReplayCursor::new(inner, Strictness::Exact);
            Journal::replaying(journal.subject().clone(), journal.system().clone(), cursor)
        });
        journal.begin_restoring(agent_call, component, replay.clone());
        let mut restored = Ok(());
        for missed in history.missed.iter().skip(start) {
            let Some(missed) = &missed.call else {
                continue;
            };
            let past = &missed.past;
            let call = ProviderCall {
                agent_call,
                key: missed.key,
                ..ProviderCall::local(&past.function, past.number, past.args.clone())
            };
            let answer = boxed(|| self.providers.call(provider, call)).await;
            restored = missed.check(answer.outcome, replay.is_none());
            if restored.is_err() {
                break;
            }
        }
        if journal.end_restoring(agent_call, component) {
            restored = restored.and(Err("it keeps a resource open".to_owned()));
        }
        if let Some(left) = replay.and_then(|replay| replay.next_unmatched_call()) {
            restored = restored.and(Err(left.to_string()));
        }
        if restored.is_err() {
            self.providers.discard(provider, component);
        }
        restored
    }
}
