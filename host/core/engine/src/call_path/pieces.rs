//! `read`: the beginning of a result, while its started call still runs.
//!
//! The outcome of the call has the whole result, so later attempts can reuse it. Each piece that the guest reads is a record
//! too, and `finish` returns the rest. After a crash or a retry, a model gives another answer than the one that the guest has
//! begun to read. The attempt then ends as interrupted, and the next one reuses the new answer.

use super::call::{CallPath, IncomingCall, decode};
use super::open::{CallState, OpenCall};
use super::started::id_in;
use crate::abort::AbortReason;
use crate::journal::JournalAnswer;
use manes_format::value::{Shape, Value};
use manes_policy::cursor::RecordedOutcome;

/// The pieces of one call.
#[derive(Debug, Default)]
pub(super) struct Pieces {
    read: String,
    unread: String,
    /// True if the guest has got a piece from the records. A request that runs now does not continue it.
    are_recorded: bool,
}

fn text_of(outcome: &Value) -> Option<&str> {
    match outcome {
        Value::Result(Ok(Some(text))) | Value::Option(Some(text)) => text.as_str(),
        _ => None,
    }
}

impl Pieces {
    /// Adds a piece that has arrived. Returns true if the guest had nothing to read before.
    pub(super) fn add(&mut self, piece: &str) -> bool {
        let had_none = self.unread.is_empty();
        if !self.are_recorded {
            self.unread += piece;
        }
        had_none && !self.unread.is_empty()
    }

    /// The outcome without the pieces that the guest has read.
    pub(super) fn rest(&self, outcome: Value) -> Result<Value, AbortReason> {
        let Some(whole) = text_of(&outcome).filter(|_| !self.read.is_empty()) else {
            return Ok(outcome);
        };
        let rest = whole.strip_prefix(&self.read).ok_or_else(|| {
            AbortReason::Interrupted(
                "an answer broke off after the agent had read its beginning".to_owned(),
            )
        })?;
        Ok(Value::Result(Ok(Some(Box::new(Value::String(
            rest.to_owned(),
        ))))))
    }
}

impl OpenCall {
    /// True if the call has ended, and its result goes on with this piece, or is an error that any piece may have preceded.
    fn continues_with(&self, piece: &str) -> bool {
        let CallState::Ended(Some(outcome), _) = &self.state else {
            return false;
        };
        if matches!(outcome, Value::Result(Err(_))) {
            return true;
        }
        let rest = text_of(outcome).and_then(|whole| whole.strip_prefix(&self.pieces.read));
        rest.is_some_and(|rest| rest.starts_with(piece))
    }
}

impl CallPath {
    /// `read`: returns the next piece, or none if the call has ended.
    pub(super) async fn read(
        &mut self,
        incoming: IncomingCall<'_>,
    ) -> Result<Option<Value>, AbortReason> {
        let id = id_in(&incoming.args);
        let piece_in = |bytes: &[u8]| {
            let piece = decode(&Shape::Option(Box::new(Shape::String)), bytes)?;
            Ok::<_, AbortReason>(text_of(&piece).map(str::to_owned))
        };
        let recorded = match (&incoming.answer, &incoming.before) {
            (JournalAnswer::Recorded(recorded), _)
                if let RecordedOutcome::Returned(bytes) = &recorded.outcome =>
            {
                piece_in(bytes)?
            }
            // An earlier attempt has acted on these pieces.
            (_, Some(bytes)) => piece_in(bytes)?.filter(|piece| {
                self.open
                    .get(id)
                    .is_some_and(|call| call.continues_with(piece))
            }),
            _ => None,
        };
        let has_nothing = |call: &OpenCall| call.is_running() && call.pieces.unread.is_empty();
        while self.open.get(id).is_some_and(has_nothing) {
            if self.should_drop_instance(1) {
                return Err(AbortReason::Dropped);
            }
            self.await_end(|other, _| other == id).await;
            self.open.failure()?;
        }
        let piece = self.open.get_mut(id).and_then(|call| {
            let unread = std::mem::take(&mut call.pieces.unread);
            call.pieces.are_recorded |= recorded.is_some();
            let piece = recorded.or_else(|| call.is_running().then_some(unread))?;
            call.pieces.read += &piece;
            Some(piece)
        });
        self.open.has_read(id, piece.is_some());
        let outcome = Value::Option(piece.map(|piece| Box::new(Value::String(piece))));
        self.record_step(&incoming, Some(&outcome))?;
        Ok(Some(outcome))
    }
}
