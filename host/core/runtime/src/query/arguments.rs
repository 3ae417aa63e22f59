//! The arguments of calls, as JSON.
//!
//! Arguments often repeat those of earlier calls, for example all earlier messages of a conversation. A
//! view of the flow has each item once. A short text takes the place of the repeated ones.

use manes_engine::recorded::bodies::CallBody;
use manes_engine::recorded::model_call::ModelCall;
use manes_format::cbor::{CborError, CborReader, Item};
use manes_format::history::{CallHistory, RepeatedArgs};
use manes_ledger::Entry;
use manes_policy::classifier::Effect;
use serde_json::Value as Json;
use std::ops::Range;

/// Smallest item that is left out. The text in its place is not shorter than smaller items.
const LEFT_OUT_BYTES_MIN: usize = 64;
/// Smallest part of a relayed request that is left out.
const LEFT_OUT_TEXT_BYTES_MIN: usize = 4096;

/// Reads the arguments of the calls of one attempt, in order.
#[derive(Debug, Default)]
pub(super) struct ArgumentReader {
    history: CallHistory,
    /// The id of the last started call. Only the first record of such a call counts with its arguments.
    last_started: u64,
    keeps_repeated: bool,
}

impl ArgumentReader {
    /// A reader that leaves nothing out.
    pub(super) fn whole() -> Self {
        Self {
            keeps_repeated: true,
            ..Self::default()
        }
    }

    /// The arguments in this record. `None` if it has no arguments, or if they cannot be read.
    pub(super) fn read(&mut self, entry: &Entry, body: &CallBody) -> Option<Json> {
        let envelope = &entry.envelope;
        let whole = || Some(Item::decode(body.args.as_ref()?).ok()?.to_json());
        if envelope.parent.is_some() {
            return whole();
        }
        if envelope.effect == Some(Effect::Local.as_u64()) {
            if let Some(id) = envelope.started {
                self.history.take_started(id);
            }
            return whole();
        }
        let is_first = envelope.started.is_none_or(|id| id > self.last_started);
        self.last_started = self.last_started.max(envelope.started.unwrap_or_default());
        let function = envelope.function.as_deref().unwrap_or_default();
        let json = match &body.edits {
            Some(edits) => self
                .history
                .expand(function, edits)
                .ok()
                .and_then(|expanded| {
                    self.history.add_args(function, &expanded.args);
                    if self.keeps_repeated {
                        return Some(Item::decode(&expanded.args).ok()?.to_json());
                    }
                    let mut json = without_repeated(&expanded).ok()?;
                    if ModelCall::new(function, body, None).is_some_and(|call| call.is_relayed())
                        && let Some(Json::String(body)) = json.pointer_mut("/0/body")
                    {
                        shorten(body, &expanded);
                    }
                    Some(json)
                }),
            None => {
                if let Some(args) = body.args.as_ref().filter(|_| is_first) {
                    self.history.add_args(function, args);
                }
                whole()
            }
        };
        if let Some(outcome) = &body.outcome {
            self.history.add_outcome_of(envelope.started, outcome);
        }
        json
    }
}

fn without_repeated(expanded: &RepeatedArgs) -> Result<Json, CborError> {
    let mut r = CborReader::new(&expanded.args);
    json(&mut r, &expanded.repeated)
}

/// Leaves the long repeated parts out of a text that has a whole conversation.
fn shorten(text: &mut String, RepeatedArgs { args, repeated }: &RepeatedArgs) {
    let Some(begin) = args
        .windows(text.len().max(1))
        .position(|part| part == text.as_bytes())
    else {
        return;
    };
    for range in repeated.iter().rev() {
        let [start, end] =
            [range.start, range.end].map(|at| text.floor_char_boundary(at.saturating_sub(begin)));
        if end - start >= LEFT_OUT_TEXT_BYTES_MIN {
            text.replace_range(start..end, &format!("({} bytes as before)", end - start));
        }
    }
}

fn json(r: &mut CborReader<'_>, repeated: &[Range<usize>]) -> Result<Json, CborError> {
    match r.peek()? >> 5 {
        4 => {
            let mut items = Vec::new();
            let mut left_out = 0_usize;
            for _ in 0..r.array()? {
                let mut next = r.clone();
                next.skip()?;
                if is_repeated(r.position()..next.position(), repeated) {
                    left_out += 1;
                    *r = next;
                    continue;
                }
                items.extend(note(&mut left_out));
                items.push(json(r, repeated)?);
            }
            items.extend(note(&mut left_out));
            Ok(Json::Array(items))
        }
        5 => {
            let mut fields = serde_json::Map::new();
            for _ in 0..r.map()? {
                let key = r.item()?.to_json_key();
                fields.insert(key, json(r, repeated)?);
            }
            Ok(Json::Object(fields))
        }
        _ => Ok(r.item()?.to_json()),
    }
}

/// The text in the place of repeated items.
fn note(left_out: &mut usize) -> Option<Json> {
    let text = match std::mem::take(left_out) {
        0 => return None,
        1 => "(1 item as before)".to_owned(),
        count => format!("({count} items as before)"),
    };
    Some(Json::String(text))
}

fn is_repeated(item: Range<usize>, repeated: &[Range<usize>]) -> bool {
    let next = repeated.partition_point(|range| range.end < item.end);
    item.len() >= LEFT_OUT_BYTES_MIN
        && repeated
            .get(next)
            .is_some_and(|range| range.start <= item.start)
}
