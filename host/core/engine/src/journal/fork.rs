//! Forks: the journal records the calls of another attempt again, and the answer that a person has chosen.

use super::body::{encoded, text};
use super::{CallRecord, ForkedCalls, Journal, JournalMode, LiveJournal};
use crate::abort::AbortReason;
use crate::recorded::bodies::{StoredArgs, call_body};
use manes_format::cbor::Item;
use manes_format::ids::FlowId;
use manes_format::record::{CallStatus, Envelope, RecordKind};
use manes_format::value::Value;
use manes_policy::classifier::Effect;
use manes_policy::cursor::{RecordedOutcome, ReplayCursor, Strictness};

impl Journal {
    /// Begins with the calls of an attempt in another flow.
    #[must_use]
    pub fn forking(self, fork: ForkedCalls) -> Self {
        self.with(|mode| {
            if let JournalMode::Live(mut live) =
                std::mem::replace(mode, JournalMode::Replaying(ReplayCursor::default()))
            {
                live.copies_from = 1;
                live.answer = fork.answer;
                live.origin = Some(fork.origin);
                let cursor = ReplayCursor::new(fork.calls, Strictness::Exact);
                *mode = JournalMode::Recovering(cursor, live);
            }
        });
        self
    }

    /// The flow of the original attempt, if this attempt is a fork and has not recorded the call yet.
    fn origin_of(&self, call: &CallRecord<'_>) -> Option<FlowId> {
        let origin =
            |live: &mut LiveJournal| live.origin.filter(|_| call.number >= live.copies_from);
        self.with(|mode| mode.live().and_then(origin))
    }

    /// The outcome that a started call has in this attempt. If the original attempt does not know it, the fork makes the call
    /// again, unless it can have had an effect.
    pub(crate) fn adopted(
        &self,
        call: &CallRecord<'_>,
        made: RecordedOutcome,
        has_effect: bool,
    ) -> RecordedOutcome {
        if made != RecordedOutcome::Unknown || self.origin_of(call).is_none() {
            return made;
        }
        let number = call.number;
        let why = format!(
            "the original attempt does not know whether its call {number} took effect; fork at that call"
        );
        let reason = if has_effect {
            AbortReason::Interrupted(why)
        } else {
            AbortReason::cancellation()
        };
        RecordedOutcome::Ended(reason.text())
    }

    /// Records a call that another attempt has made, if this attempt is a fork and has not recorded it yet.
    ///
    /// # Errors
    /// Fails if the attempt exceeds its recording limit.
    pub fn copy(&self, call: &CallRecord<'_>, made: &RecordedOutcome) -> Result<(), AbortReason> {
        let Some(origin) = self.origin_of(call) else {
            return Ok(());
        };
        let (status, mut parts) = match made {
            RecordedOutcome::Returned(outcome) => {
                (CallStatus::Reused, vec![("outcome", outcome.clone())])
            }
            RecordedOutcome::Denied(outcome) => {
                let denied = text("as in the original flow");
                let parts = vec![("denied", denied), ("outcome", outcome.clone())];
                (CallStatus::Denied, parts)
            }
            // Only after a started call do further calls follow.
            RecordedOutcome::Ended(why) if call.started.is_some() => {
                (CallStatus::Ended, vec![("ended", text(why))])
            }
            RecordedOutcome::Ended(_) | RecordedOutcome::Unknown => return Ok(()),
        };
        if let Some(notes) = &call.notes {
            parts.insert(0, ("notes", Item::from_json(notes).to_bytes()));
        }
        let envelope = Envelope {
            origin: Some(origin),
            status: Some(status.number()),
            decision: Some(u64::from(status == CallStatus::Denied)),
            ..self.envelope(RecordKind::Outcome, call, self.start())
        };
        // The journal may have read the call, so edits could refer to the call itself.
        let body = call_body(None, Some(StoredArgs::Whole(&call.args)), &parts);
        let body = self.sealed(call, body, None);
        self.with(|mode| mode.live().map(|live| live.calls += 1));
        self.push(envelope, body, true).1
    }

    /// Records a call that was not made, because a person has chosen its answer.
    ///
    /// # Errors
    /// Fails if the attempt exceeds its recording limit.
    pub fn chosen(&self, call: &CallRecord<'_>, answer: Option<&Value>) -> Result<(), AbortReason> {
        let outcome = encoded(answer);
        if call.effect != Effect::Local {
            self.with(|mode| {
                mode.history().map(|history| {
                    history.add_args(&call.function, &call.args);
                    history.add_outcome_of(call.started.map(|mark| mark.id), &outcome);
                })
            });
        }
        self.copy(call, &RecordedOutcome::Returned(outcome))
    }
}
