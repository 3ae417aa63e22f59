//! What the outcome of a call says about its end.

use super::bodies::{CallBody, REFUSED};
use crate::abort::AbortReason;
use crate::content::inquiry::ASKS;
use crate::legacy;
use manes_format::record::{CallStatus, EndStatus};
use manes_format::value::Value;
use manes_ledger::Entry;
use manes_policy::classifier::CallFacts;
pub use manes_policy::classifier::is_safe;
use serde_json::{Value as Json, json};

/// The note of a call that returned an error although its capability had caused an effect.
pub const HAS_WRITTEN: &str = "has_written";
/// The note of a write that a server has received and has answered with an error. The tool may have failed after its commit.
pub const MAY_HAVE_WRITTEN: &str = "may_have_written";
/// The note in the intent of a write to a file. It describes the files before the write.
pub(crate) const FILES: &str = "files";
/// The note of a call that its provider has not made, and that counts for no budget.
pub(crate) const NOT_MADE: &str = "not_made";
/// The note of a request to a model that may have failed because of its messages.
pub const CONTENT_REFUSED: &str = "content_refused";
/// The note of a call that a budget has refused.
const OVER_BUDGET: &str = "over_budget";

/// The status with which a call has ended its attempt, if it has.
#[must_use]
pub fn ending(outcome: &Entry) -> Option<EndStatus> {
    outcome
        .envelope
        .status
        .filter(|status| *status == CallStatus::Ended.number())?;
    Some(status_in(&CallBody::of(outcome)?.ended?))
}

/// True for the outcome of a round in which a tool has asked people.
#[must_use]
pub fn has_asked(outcome: &Entry) -> bool {
    outcome.envelope.call_status() == Some(CallStatus::Ended)
        && outcome
            .body
            .as_deref()
            .is_some_and(|body| CallBody::has_note(body, ASKS))
}

/// The status in the `ended` of a call's body.
#[must_use]
pub fn status_in(ended: &str) -> EndStatus {
    AbortReason::from_text(ended).status()
}

/// True if a call that ended with this status was stopped before it was made.
#[must_use]
pub const fn was_not_made(status: EndStatus) -> bool {
    matches!(
        status,
        EndStatus::Denied | EndStatus::Interrupted | EndStatus::Retry
    )
}

/// True if the notes of a call say that its error does not prove that nothing was written.
#[must_use]
pub fn doubts_error(outcome: &Entry) -> bool {
    let notes = CallBody::of(outcome).and_then(|body| body.notes);
    notes.is_some_and(|notes| {
        notes
            .get(HAS_WRITTEN)
            .or(notes.get(MAY_HAVE_WRITTEN))
            .is_some()
    })
}

/// True if a later attempt may make a call again that has returned this: an error, the response to a request that only reads, or a
/// server's refusal.
pub(crate) fn has_changed_nothing(facts: &CallFacts, returned: Option<&Value>) -> bool {
    match (facts, returned) {
        (_, Some(Value::Result(Err(_)))) => true,
        (CallFacts::Http { .. }, Some(Value::Result(Ok(Some(response))))) => {
            match response.field("status") {
                Some(Value::U16(status)) => facts.is_safe_request() || is_refusal((*status).into()),
                _ => false,
            }
        }
        _ => false,
    }
}

/// True if a server answers with this HTTP status instead of performing a request.
pub(crate) fn is_refusal(status: u64) -> bool {
    (400..500).contains(&status)
}

/// The notes of a call that the host refuses for this reason, although the grants allow it.
pub(crate) fn refusal_notes(reason: &AbortReason) -> Json {
    match reason {
        AbortReason::Budget(why) => json!({ REFUSED: why, OVER_BUDGET: true }),
        _ => json!({ REFUSED: reason.to_string() }),
    }
}

/// True if a budget has refused the call.
#[must_use]
pub fn was_over_budget(outcome: &Entry) -> bool {
    let Some(notes) = CallBody::of(outcome).and_then(|body| body.notes) else {
        return false;
    };
    let why = notes.get(REFUSED).and_then(|why| why.as_text());
    notes.get(OVER_BUDGET).is_some() || why.is_some_and(legacy::is_budget_refusal)
}

/// True if a model may have refused the messages of the call.
#[must_use]
pub fn was_content_refused(outcome: &Entry) -> bool {
    CallBody::of(outcome)
        .and_then(|body| body.notes)
        .is_some_and(|notes| notes.get(CONTENT_REFUSED).is_some())
}
