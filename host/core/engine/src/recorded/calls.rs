//! Pairs the intents and outcomes of one attempt into its calls. Replays, resumed attempts, retries and forks all read them here.

use super::bodies::CallBody;
use manes_format::history::CallHistory;
use manes_format::record::{CallStatus, RecordKind};
use manes_ledger::Entry;
use manes_policy::classifier::Effect;
use manes_policy::cursor::{RecordedCall, RecordedOutcome};
use manes_policy::function::FunctionId;
use std::collections::BTreeMap;
use thiserror::Error;

/// Reason why an attempt cannot be replayed from this ledger.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum MissingRecord {
    /// A body was erased or never stored.
    #[error("expired: the {what} of record {index} was erased or never stored")]
    Expired {
        /// The missing part.
        what: &'static str,
        /// Index of the record.
        index: u64,
    },
    /// A body cannot be decoded.
    #[error("record {index} cannot be read: {why}")]
    Malformed {
        /// Index of the record.
        index: u64,
        /// The reason.
        why: String,
    },
}

/// The agent's own calls with their whole arguments.
///
/// # Errors
/// A body is missing or cannot be decoded.
pub fn whole(records: &[Entry]) -> Result<Vec<RecordedCall>, MissingRecord> {
    let mut calls = stored(records)?;
    let mut history = CallHistory::default();
    for call in &mut calls {
        call.expand(&history)
            .map_err(|why| MissingRecord::Malformed {
                index: call.position,
                why: format!("call {}: {why}", call.number),
            })?;
        call.add_to(&mut history);
    }
    Ok(calls)
}

/// The agent's own calls, in the form that a replay needs. Arguments that repeat earlier data stay short.
///
/// # Errors
/// A body is missing or cannot be decoded.
pub fn stored(records: &[Entry]) -> Result<Vec<RecordedCall>, MissingRecord> {
    paired(
        records
            .iter()
            .filter(|entry| entry.envelope.parent.is_none()),
    )
}

/// The calls in the records of one guest.
pub(crate) fn paired<'a>(
    own: impl IntoIterator<Item = &'a Entry>,
) -> Result<Vec<RecordedCall>, MissingRecord> {
    let mut calls: BTreeMap<u64, RecordedCall> = BTreeMap::new();
    for entry in own {
        let number = entry.envelope.call.unwrap_or_default();
        let index = entry.index;
        let bytes = entry.body.as_deref().ok_or(MissingRecord::Expired {
            what: "arguments or outcome",
            index,
        })?;
        let body = CallBody::decode(bytes).map_err(|why| MissingRecord::Malformed {
            index,
            why: why.to_string(),
        })?;
        let body = body.with_key_of(entry);
        let malformed = |why: &str| MissingRecord::Malformed {
            index,
            why: why.to_owned(),
        };
        let intent = calls.remove(&number);
        let key = body
            .key
            .or_else(|| intent.as_ref().and_then(|intent| intent.key));
        let (args, edits) = match (intent, body.args, body.edits) {
            // If a call was repeated after an unknown outcome, it has two intents. The edits of the
            // second one refer to the first one.
            (Some(intent), ..) => (intent.args, intent.edits),
            (None, Some(args), _) => (args, None),
            (None, None, Some(edits)) => (Vec::new(), Some(edits)),
            (None, None, None) => {
                return Err(malformed("an outcome without arguments or intent"));
            }
        };
        let outcome = match entry.envelope.kind() {
            RecordKind::Intent => RecordedOutcome::Unknown,
            _ => outcome(entry, body.outcome, body.ended).ok_or_else(|| malformed("no outcome"))?,
        };
        let function = entry
            .envelope
            .function
            .as_deref()
            .and_then(FunctionId::parse);
        let function = function.ok_or_else(|| malformed("no function"))?;
        let effect = entry
            .envelope
            .effect
            .and_then(Effect::from_u64)
            .unwrap_or(Effect::Write);
        calls.insert(
            number,
            RecordedCall {
                number,
                function,
                effect,
                args,
                edits,
                outcome,
                has_asked: super::ends::has_asked(entry),
                key,
                started: entry.envelope.started,
                position: index,
            },
        );
    }
    Ok(calls.into_values().collect())
}

fn outcome(
    entry: &Entry,
    outcome: Option<Vec<u8>>,
    ended: Option<String>,
) -> Option<RecordedOutcome> {
    match CallStatus::from_number(entry.envelope.status?)? {
        CallStatus::Returned | CallStatus::Reused => outcome.map(RecordedOutcome::Returned),
        CallStatus::Denied => outcome.map(RecordedOutcome::Denied),
        CallStatus::Ended => ended.map(RecordedOutcome::Ended),
        CallStatus::Unknown => Some(RecordedOutcome::Unknown),
    }
}
