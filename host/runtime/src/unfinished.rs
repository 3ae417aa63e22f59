//! Tells an agent about the turns of its thread that have failed or were cancelled.
//!
//! An agent's memory changes only when an attempt succeeds, but its writes stay. So the host describes such turns from their
//! records, as messages for a model. The description is an input of the next attempt, and the body of its start record.

use manes_engine::content::event::{Event, UNFINISHED};
use manes_engine::recorded::ends::was_content_refused;
use manes_engine::recorded::writes::{self, Write};
use manes_format::cbor::Item;
use manes_format::ids::ActivationId;
use manes_format::record::{EndStatus, RecordKind};
use manes_ledger::{Entry, Ledger, LedgerError, RecordQuery};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::fmt::Write as _;

/// The most bytes of a message, and of the arguments and results of one turn together.
const TEXT_BYTES: usize = 4 << 10;
/// A write keeps this much of its arguments, however many writes there are.
const PART_BYTES_MIN: usize = 200;

/// An activation in a thread that has ended without success.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct FailedTurn {
    pub(crate) activation: ActivationId,
    /// The positions of its event and of its last record.
    pub(crate) event: u64,
    pub(crate) end: u64,
    pub(crate) has_written: bool,
}

/// The messages about these turns, as JSON. A turn whose content was erased is left out.
pub(crate) fn describe(
    ledger: &dyn Ledger,
    failed: &[FailedTurn],
) -> Result<Option<String>, LedgerError> {
    let mut pairs = Vec::new();
    let mut was_refused = false;
    for turn in failed.iter().rev() {
        if let Some(turn) = Turn::read(ledger, turn)? {
            // A text that a model refuses, for its content or its size, would make every later turn fail too.
            was_refused |= turn.was_refused;
            pairs.push(turn.messages(!was_refused));
        }
    }
    pairs.reverse();
    Ok((!pairs.is_empty()).then(|| Json::from(pairs.concat()).to_string()))
}

/// The messages with which an attempt has started.
pub(crate) fn in_start(start: &Entry) -> Option<String> {
    let body = Item::decode(start.body.as_deref()?).ok()?;
    Some(body.get(UNFINISHED)?.as_text()?.to_owned())
}

/// The event as its agent gets it. No sender can set the messages.
pub(crate) fn added_to(mut event: Event, messages: Option<String>) -> Event {
    let extensions = &mut event.content.extensions;
    extensions.remove(UNFINISHED);
    extensions.extend(messages.map(|messages| (UNFINISHED.to_owned(), messages)));
    event
}

struct Turn {
    message: String,
    /// `None` if the records are unreadable.
    writes: Option<Vec<Write>>,
    was_cancelled: bool,
    /// True if a model has refused its content before it wrote anything.
    was_refused: bool,
}

impl Turn {
    fn read(ledger: &dyn Ledger, turn: &FailedTurn) -> Result<Option<Self>, LedgerError> {
        let event = ledger.read(turn.event, 1)?.pop();
        let Some(event) =
            event.and_then(|entry| Event::from_record(&entry.envelope, entry.body.as_deref()?))
        else {
            return Ok(None);
        };
        // The index contains only durable records.
        let durable = *ledger.durable().borrow();
        let mut positions = ledger.positions(&RecordQuery::Flow(event.flow))?;
        positions.retain(|position| *position < durable);
        positions.extend(durable..=turn.end);
        let mut records = ledger.read_each(&positions)?;
        records.retain(|record| record.envelope.activation == Some(turn.activation));
        let end = records
            .iter()
            .rfind(|record| record.envelope.kind() == RecordKind::End);
        let status = end.and_then(|end| EndStatus::from_number(end.envelope.status?));
        Ok(Some(Self {
            message: event.content.data.to_text(),
            writes: writes::of(&records).ok(),
            was_cancelled: status == Some(EndStatus::Cancelled),
            was_refused: !turn.has_written && records.iter().any(was_content_refused),
        }))
    }

    /// Without `has_texts`, the messages quote neither the user nor any result.
    fn messages(self, has_texts: bool) -> [Json; 2] {
        let message = match has_texts {
            true => clipped(&serde_json::from_str(&self.message).unwrap_or(self.message), TEXT_BYTES),
            false => "[This message is left out, because a model has refused a request that contained it. The user may have to repeat it.]".to_owned(),
        };
        let end = if self.was_cancelled {
            "was cancelled"
        } else {
            "failed"
        };
        let done = match self.writes.as_deref() {
            Some([]) => "It changed nothing.".to_owned(),
            Some(writes) => listed(writes, has_texts),
            None => "It may have changed something.".to_owned(),
        };
        [
            json!({ "role": "user", "content": message }),
            json!({ "role": "assistant", "content": format!("[This turn {end} before I answered. {done}]") }),
        ]
    }
}

fn listed(writes: &[Write], has_results: bool) -> String {
    let bytes = (TEXT_BYTES / 2 / writes.len()).max(PART_BYTES_MIN);
    let mut text = "I had already made these calls, and must not repeat them:".to_owned();
    for write in writes {
        let state = match write.is_certain {
            true => "took effect",
            false => "may have taken effect, its outcome is unknown",
        };
        let _ = write!(
            text,
            "\n- {} {}: {state}.",
            clipped(&write.target, bytes),
            clipped(&write.arguments, bytes)
        );
        if let Some(result) = write.result.as_ref().filter(|_| has_results) {
            // On one line, so that a result cannot pose as another call.
            let _ = write!(
                text,
                " The tool returned: {}",
                clipped(result, bytes).replace(char::is_control, " ")
            );
        }
    }
    text
}

fn clipped(text: &str, bytes: usize) -> String {
    match text.split_at(text.floor_char_boundary(bytes)) {
        (whole, "") => whole.to_owned(),
        (start, _) => format!("{start}… (shortened)"),
    }
}
