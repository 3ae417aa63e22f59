//! Started calls: `start`, `next`, `finish` and `cancel` of `manes:calls`.
//!
//! `start` takes the same steps as a blocking call, up to the intent. So the first records of all calls have the order in
//! which the guest made them, and only outcomes come later. The guest learns the order of the ends from `next`, and a
//! result from `finish`. Both are recorded, so a replay needs no concurrency.

use super::boxed::boxed;
use super::call::{CallPath, IncomingCall, UNKNOWN, decode};
use super::components::Answer;
use super::open::{CallState, LostCall, OpenCall};
use super::perform::Begun;
use super::pieces::Pieces;
use crate::abort::AbortReason;
use crate::interface::{CallForm, InterfaceFunction, has_no_answer};
use crate::journal::{CallEnd, CallRecord, JournalAnswer, StartedMark};
use crate::limits::LimitKey;
use crate::recorded::prior_calls::is_effect;
use manes_format::value::{Shape, Value};
use manes_policy::classifier::{Classification, Effect};
use manes_policy::cursor::RecordedOutcome;
use manes_policy::grants::Decision;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// The number of calls that one guest has running at a time.
const RUNNING_MAX: usize = 64;
/// The number of copies that a running call has of its arguments. Together, these calls take no more than their guest may.
const ARGUMENT_COPIES: u64 = 8;

/// The id in the arguments of `finish` or `cancel`.
pub(super) fn id_in(args: &[Value]) -> u64 {
    match args {
        [Value::U64(id)] => *id,
        _ => 0,
    }
}

/// The number in a value of the type `option<u64>`.
fn number_in(value: &Value) -> Option<u64> {
    match value {
        Value::Option(Some(number)) => Some(id_in(std::slice::from_ref(number))),
        _ => None,
    }
}

impl CallPath {
    /// Checks the id of `finish` or `cancel`. An invalid one leaves no record, so a replay must find it before it reads any.
    pub(super) fn check_started_id(
        &self,
        form: &CallForm,
        args: &[Value],
    ) -> Result<(), AbortReason> {
        let id = id_in(args);
        let is_valid = match form {
            CallForm::Finish(function) | CallForm::Read(function) => self
                .open
                .get(id)
                .is_some_and(|call| call.function.id == function.id),
            CallForm::Cancel => self.open.get(id).is_some(),
            _ => true,
        };
        if is_valid {
            return Ok(());
        }
        self.open.failure()?;
        Err(AbortReason::Guest(format!(
            "the guest has no started call {id} of this kind; an id is invalid after `finish` or `cancel`"
        )))
    }

    /// The id of a call that the guest starts.
    pub(super) fn new_started(&mut self) -> Result<StartedMark, AbortReason> {
        let max = self.limits().handles_max;
        // The count must be the same in a replay, in which cancelled calls end at once.
        if self.open.len() as u64 >= max
            && !self.journal.is_replaying()
            && !self.journal.is_recovering()
        {
            let what = format!("the number of started calls whose results were not taken ({max})");
            let advice = LimitKey::HandlesMax.advice(&self.section(), max, max + 1);
            return Err(AbortReason::Limit { what, advice });
        }
        Ok(StartedMark::first(self.open.new_id()))
    }

    /// `start`: begins a call of `function`, or takes its result from the records.
    pub(super) async fn start(
        &mut self,
        function: &'static InterfaceFunction,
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
        let id = call.started.map_or(0, |mark| mark.id);
        let digest = self.call_digest(classification, &call.args);
        let lost = |mut record: CallRecord<'_>, args, intent| {
            record.started = Some(StartedMark::again(id));
            let (record, decision) = (record.into_owned(), decision.clone());
            CallState::Lost(Box::new(LostCall {
                record,
                decision,
                args,
                intent,
            }))
        };
        let mut ended_at = None;
        let state = match answer {
            JournalAnswer::Recorded(mut recorded) => {
                ended_at = Some(recorded.position);
                let has_effect =
                    is_effect(&function.id, classification.effect, &classification.facts);
                recorded.outcome = self.journal.adopted(&call, recorded.outcome, has_effect);
                let key = self.take_recorded(&call, classification, &args, &recorded)?;
                match self.replayed(function, &recorded) {
                    Ok(outcome) => {
                        let source = Answer::Recorded(recorded.position);
                        self.note_missed(function, (&call, key), (&args, outcome.as_ref()), source);
                        CallState::Ended(outcome, None)
                    }
                    // The call has ended the attempt before it could begin.
                    Err(reason) if recorded.started.is_none() => return Err(reason),
                    Err(reason)
                        if reason.is_cancellation()
                            || recorded.outcome == RecordedOutcome::Unknown =>
                    {
                        call.key = key;
                        lost(call, args, None)
                    }
                    Err(reason) => {
                        self.open.fail(id, reason);
                        // The records may go on with a `cancel`.
                        CallState::Ended(None, None)
                    }
                }
            }
            JournalAnswer::Unknown { intent } => {
                call.key = self.is_keyed(&call).then(|| self.key(&call, &args));
                lost(call, args, Some(intent))
            }
            JournalAnswer::Chosen(answer) => {
                CallState::Ended(self.answer(function, call, &answer, &args)?, None)
            }
            JournalAnswer::Make | JournalAnswer::MakeAfterRecovery => {
                self.launch(function, call, (classification, decision), before, args)
                    .await?
            }
        };
        let classification = classification.clone();
        self.open.insert(
            id,
            OpenCall {
                function,
                classification,
                digest,
                state,
                is_cancelled: false,
                pieces: Pieces::default(),
            },
            ended_at,
        );
        Ok(Some(Value::U64(id)))
    }

    /// Begins a call, and lets it run beside the guest.
    async fn launch(
        &mut self,
        function: &InterfaceFunction,
        call: CallRecord<'_>,
        decided: (&Classification, &Decision),
        before: Option<Vec<u8>>,
        args: Vec<Value>,
    ) -> Result<CallState, AbortReason> {
        let bytes_max = (self.limits().memory_mib << 20) / ARGUMENT_COPIES;
        while let (running @ 1.., bytes) = self.open.load()
            && (running >= RUNNING_MAX || (bytes + call.args.len()) as u64 > bytes_max)
        {
            self.await_end(|_, _| true).await;
        }
        match self.begin(function, call, decided, before, args).await? {
            Begun::Answered(outcome) => Ok(CallState::Ended(outcome, None)),
            Begun::Ready(call) => boxed(|| self.run_beside(*call)).await,
        }
    }

    /// Makes the calls again that the last host had started and not finished, as far as that is safe. Then checks whether a
    /// started call has ended the attempt.
    pub(super) async fn catch_up(&mut self) -> Result<(), AbortReason> {
        while let Some((id, mut open)) = self.open.take_lost() {
            let CallState::Lost(lost) = open.state else {
                continue;
            };
            let LostCall {
                record: mut call,
                decision,
                args,
                intent,
            } = *lost;
            let (function, classification) = (open.function, &open.classification);
            if let Some(intent) = intent {
                let why = "the host stopped before this call returned";
                self.journal.record_unknown_outcome(intent, why).await?;
            }
            if open.is_cancelled
                && !is_effect(&function.id, classification.effect, &classification.facts)
            {
                continue;
            }
            // Without its instance, the attempt would not learn that the call is lost again, and would repeat it for ever.
            self.journal.subject().shared.slot.pin();
            call.earlier = intent;
            let may_repeat = match intent.is_some() && classification.effect == Effect::Write {
                true => self.may_repeat(&function.id, &call, classification, UNKNOWN),
                false => Ok(()),
            };
            let launched = match may_repeat {
                Ok(()) => {
                    self.launch(function, call, (classification, &decision), None, args)
                        .await
                }
                Err(reason) => Err(reason),
            };
            open.state = launched?;
            self.open.insert(id, open, None);
        }
        self.open.collect();
        self.open.failure()
    }

    /// `next`: returns the id of a call that has ended.
    pub(super) async fn next(
        &mut self,
        incoming: IncomingCall<'_>,
    ) -> Result<Option<Value>, AbortReason> {
        let within = incoming
            .args
            .first()
            .and_then(number_in)
            .map(Duration::from_millis);
        let read = |bytes: &[u8]| {
            decode(&Shape::Option(Box::new(Shape::U64)), bytes).map(|id| number_in(&id))
        };
        let earlier = match &incoming.answer {
            JournalAnswer::Recorded(recorded) => match &recorded.outcome {
                RecordedOutcome::Returned(bytes) => Some(read(bytes)?),
                _ => None,
            },
            _ => incoming.before.as_deref().map(read).transpose()?,
        };
        let is_live = self.is_live(&incoming.answer);
        if let (Some(Some(awaited)), true) = (earlier, is_live) {
            // An earlier attempt has acted on this order of the ends.
            self.await_calls(|id, _| id == awaited).await?;
        }
        let id = match earlier {
            Some(Some(id))
                if self.open.report(id)
                    || self.open.get(id).is_some_and(OpenCall::may_have_pieces) =>
            {
                Some(id)
            }
            Some(None) if within.is_some() => None,
            _ => {
                if is_live {
                    self.await_first(within).await?;
                }
                self.open
                    .first_unreported()
                    .filter(|id| self.open.report(*id))
            }
        };
        let outcome = Value::Option(id.map(|id| Box::new(Value::U64(id))));
        self.record_step(&incoming, Some(&outcome))?;
        Ok(Some(outcome))
    }

    /// Waits until a call has ended that `next` has not returned, or until the time is over.
    async fn await_first(&mut self, within: Option<Duration>) -> Result<(), AbortReason> {
        let until = within.and_then(|within| Instant::now().checked_add(within));
        let is_wanted = |_, call: &OpenCall| !call.is_cancelled;
        while self.open.first_unreported().is_none() {
            match until {
                Some(until) if timeout_at(until, self.await_end(is_wanted)).await.is_err() => break,
                Some(_) => {}
                None if !self.open.running().any(|(id, call)| is_wanted(id, call)) => break,
                None if self.should_drop_instance(1) => return Err(AbortReason::Dropped),
                None => self.await_end(is_wanted).await,
            }
            self.open.failure()?;
        }
        Ok(())
    }

    /// `finish`: returns the result of a call.
    pub(super) async fn finish(
        &mut self,
        incoming: IncomingCall<'_>,
    ) -> Result<Option<Value>, AbortReason> {
        let awaited = id_in(&incoming.args);
        if self.open.get(awaited).is_some_and(OpenCall::is_running) {
            if self.should_drop_instance(1) {
                return Err(AbortReason::Dropped);
            }
            self.await_calls(|id, _| id == awaited).await?;
        }
        let Some(OpenCall {
            classification,
            digest,
            state: CallState::Ended(Some(outcome), _),
            pieces,
            ..
        }) = self.open.remove(awaited)
        else {
            self.open.failure()?;
            let why = format!("the records have no result of the started call {awaited}");
            return Err(AbortReason::Interrupted(why));
        };
        self.record_step(&incoming, None)?;
        self.learn(&classification, digest, Some(&outcome));
        pieces.rest(outcome).map(Some)
    }

    /// `cancel`: gives up a call.
    pub(super) fn cancel(
        &mut self,
        incoming: &IncomingCall<'_>,
    ) -> Result<Option<Value>, AbortReason> {
        self.give_up(id_in(&incoming.args));
        self.record_step(incoming, None)?;
        Ok(None)
    }

    fn give_up(&mut self, id: u64) {
        self.open.report(id);
        let Some(call) = self.open.get_mut(id) else {
            return;
        };
        call.is_cancelled = true;
        match &mut call.state {
            CallState::Running { stop, .. } => drop(stop.take().map(|stop| stop.send(()))),
            CallState::Lost(_) => {}
            CallState::Ended(..) => drop(self.open.remove(id)),
        }
    }

    fn is_live(&self, answer: &JournalAnswer) -> bool {
        !matches!(answer, JournalAnswer::Recorded(_)) && !self.journal.is_replaying()
    }

    /// Records a call of `next`, `read`, `finish` or `cancel`.
    pub(super) fn record_step(
        &self,
        incoming: &IncomingCall<'_>,
        outcome: Option<&Value>,
    ) -> Result<(), AbortReason> {
        match &incoming.answer {
            JournalAnswer::Recorded(recorded) => {
                self.journal.copy(&incoming.call, &recorded.outcome)
            }
            JournalAnswer::Chosen(_) => {
                Err(AbortReason::Guest(has_no_answer(&incoming.call.function)))
            }
            _ => self
                .journal
                .outcome(&incoming.call, None, &CallEnd::Returned(outcome)),
        }
    }

    /// Cancels the calls that are left when the guest has returned or failed, and waits for those that have to run to
    /// their end.
    ///
    /// # Errors
    /// A started call has ended the attempt. This reason counts, and not the end of the guest.
    pub async fn close(&mut self, has_returned: bool) -> Result<(), AbortReason> {
        self.open.ids().into_iter().for_each(|id| self.give_up(id));
        let is_live = !self.open.is_idle()
            && !self.journal.is_replaying()
            && self.journal.next_unmatched_call().is_none();
        let caught_up = match is_live && has_returned {
            true => boxed(|| self.catch_up()).await,
            false => Ok(()),
        };
        let ended = self.await_calls(|_, _| true).await;
        self.absence.end(&self.journal).await;
        caught_up.and(ended)
    }
}
