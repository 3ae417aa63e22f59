//! Arguments that repeat earlier data.
//!
//! An agent that talks to a model passes the whole conversation with each call. With this module, the
//! ledger stores each part of it only once. The record of a call has *edits* instead of its arguments:
//! pieces of earlier data, and new bytes.
//!
//! The edits of a call refer to the arguments of the last call of the same function, followed by the
//! outcomes of all calls since then. So a reader needs the records of one attempt in order, and nothing
//! else.

use crate::cbor::{CborError, CborReader, CborWriter};
use crate::ids::Digest;
use crate::sealed::STAND_IN;
use std::collections::BTreeMap;
use std::ops::Range;

/// Smallest arguments that later calls can repeat. Smaller ones are always stored.
const ARGS_BYTES_MIN: usize = 1024;
/// Smallest outcome that later arguments can repeat.
const OUTCOME_BYTES_MIN: usize = 64;
/// Maximum size of a history. A history that would grow larger begins again.
const HISTORY_BYTES_MAX: usize = 16 << 20;
/// Shortest piece that is searched in the history. References to shorter pieces would not be smaller
/// than the pieces.
const PIECE_BYTES_MIN: usize = 32;
/// Number of bytes by which repeated data may move, because the length of a list before it changed.
const SHIFT_MAX: usize = 4;

/// The data of an attempt that later calls can repeat.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CallHistory {
    /// The last call of each function.
    calls: BTreeMap<String, LastCall>,
    /// The outcomes since the oldest of these calls.
    outcomes: Vec<u8>,
    /// The outcomes of started calls that the guest has not taken yet, by id.
    untaken: BTreeMap<u64, Vec<u8>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct LastCall {
    args: Vec<u8>,
    /// Position of the call's own outcome in [`CallHistory::outcomes`].
    outcomes_from: usize,
}

/// Arguments that were read from edits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RepeatedArgs {
    /// The encoded arguments.
    pub args: Vec<u8>,
    /// The parts of `args` that repeat earlier data, in ascending order.
    pub repeated: Vec<Range<usize>>,
}

impl CallHistory {
    /// The edits that describe `args`. `None` if the arguments repeat less than half of their bytes.
    #[must_use]
    pub fn edits(&self, function: &(impl ToString + ?Sized), args: &[u8]) -> Option<Vec<u8>> {
        if args.len() < ARGS_BYTES_MIN {
            return None;
        }
        let known = self.known(&function.to_string())?;
        let edits = compare(&known, args);
        let mut w = CborWriter::new();
        w.array(edits.len() + 1);
        w.bytes(&Digest::of(args).0);
        for edit in &edits {
            match edit {
                Edit::Repeat(range) => {
                    w.array(2);
                    w.uint(range.start as u64);
                    w.uint(range.len() as u64);
                }
                Edit::New(bytes) => w.bytes(bytes),
            }
        }
        let encoded = w.finish();
        (encoded.len() < args.len() / 2).then_some(encoded)
    }

    /// The arguments that `edits` describe.
    ///
    /// # Errors
    /// The edits are malformed, or they refer to another history.
    pub fn expand(
        &self,
        function: &(impl ToString + ?Sized),
        edits: &[u8],
    ) -> Result<RepeatedArgs, CborError> {
        let known = self.known(&function.to_string()).unwrap_or_default();
        let mut r = CborReader::new(edits);
        let items = r.array()?;
        let expected = Digest(r.fixed()?);
        let mut args = Vec::new();
        let mut repeated = Vec::new();
        for _ in 1..items {
            let at = r.position();
            if r.peek()? >> 5 == 2 {
                args.extend_from_slice(r.bytes()?);
            } else {
                let wrong = || CborError::Type {
                    at,
                    expected: "a piece of earlier data",
                };
                if r.array()? != 2 {
                    return Err(wrong());
                }
                let start = usize::try_from(r.uint()?).map_err(|_| wrong())?;
                let length = usize::try_from(r.uint()?).map_err(|_| wrong())?;
                let end = start.checked_add(length).ok_or_else(wrong)?;
                let piece = known.get(start..end).ok_or_else(wrong)?;
                repeated.push(args.len()..args.len() + length);
                args.extend_from_slice(piece);
            }
            if args.len() > HISTORY_BYTES_MAX {
                return Err(CborError::Type {
                    at,
                    expected: "arguments of at most 16 MiB",
                });
            }
        }
        r.expect_end()?;
        // A reader without the key gets stand-ins in the arguments, and one in the place of their hash.
        if expected.0 != [STAND_IN; 32] && Digest::of(&args) != expected {
            return Err(CborError::Type {
                at: 0,
                expected: "edits of this history",
            });
        }
        Ok(RepeatedArgs { args, repeated })
    }

    /// Adds the arguments of a call. Its outcome comes next.
    pub fn add_args(&mut self, function: &(impl ToString + ?Sized), args: &[u8]) {
        if args.len() < ARGS_BYTES_MIN {
            return;
        }
        let function = function.to_string();
        self.calls.remove(&function);
        let first = self.calls.values().map(|call| call.outcomes_from).min();
        let unused = first.unwrap_or(self.outcomes.len());
        self.outcomes.drain(..unused);
        for call in self.calls.values_mut() {
            call.outcomes_from -= unused;
        }
        self.make_room(args.len());
        let call = LastCall {
            args: args.to_vec(),
            outcomes_from: self.outcomes.len(),
        };
        self.calls.insert(function, call);
    }

    /// Adds the outcome of a call.
    pub fn add_outcome(&mut self, outcome: &[u8]) {
        if outcome.len() < OUTCOME_BYTES_MIN || self.calls.is_empty() {
            return;
        }
        self.make_room(outcome.len());
        if !self.calls.is_empty() {
            self.outcomes.extend_from_slice(outcome);
        }
    }

    /// Adds the outcome of a call, which may be the started call with this id. Such an outcome counts from
    /// [`CallHistory::take_started`] on, so the history does not depend on the time at which it arrives.
    pub fn add_outcome_of(&mut self, started: Option<u64>, outcome: &[u8]) {
        match started {
            Some(id) => drop(self.untaken.insert(id, outcome.to_vec())),
            None => self.add_outcome(outcome),
        }
    }

    /// Notes that the guest takes the outcome of a started call.
    pub fn take_started(&mut self, id: u64) {
        if let Some(outcome) = self.untaken.remove(&id) {
            self.add_outcome(&outcome);
        }
    }

    /// Forgets everything if the history would grow too large with `more` bytes.
    fn make_room(&mut self, more: usize) {
        let args: usize = self.calls.values().map(|call| call.args.len()).sum();
        if args + self.outcomes.len() + more > HISTORY_BYTES_MAX {
            self.calls.clear();
            self.outcomes = Vec::new();
        }
    }

    /// The data that the arguments of `function` can repeat.
    fn known(&self, function: &str) -> Option<Vec<u8>> {
        let call = self.calls.get(function)?;
        let outcomes = self.outcomes.get(call.outcomes_from..).unwrap_or_default();
        Some([call.args.as_slice(), outcomes].concat())
    }
}

/// Where `edits` contain the hash of their arguments.
///
/// # Errors
/// The edits are malformed.
pub fn place_of_hash(edits: &[u8]) -> Result<Range<usize>, CborError> {
    let mut r = CborReader::new(edits);
    r.array()?;
    let length = r.bytes()?.len();
    Ok(r.position() - length..r.position())
}

/// The new bytes in `edits`: the range of each piece in the arguments, and its position in the edits.
///
/// # Errors
/// The edits are malformed.
pub fn new_pieces(edits: &[u8]) -> Result<Vec<(Range<usize>, usize)>, CborError> {
    let mut r = CborReader::new(edits);
    let items = r.array()?;
    r.skip()?;
    let (mut pieces, mut start) = (Vec::new(), 0_usize);
    for _ in 1..items {
        let length = if r.peek()? >> 5 == 2 {
            let length = r.bytes()?.len();
            pieces.push((start..start + length, r.position() - length));
            length
        } else {
            r.array()?;
            r.skip()?;
            usize::try_from(r.uint()?).unwrap_or(usize::MAX)
        };
        start = start.saturating_add(length);
    }
    Ok(pieces)
}

/// One part of arguments.
enum Edit<'a> {
    /// The same bytes as in this part of the known data.
    Repeat(Range<usize>),
    New(&'a [u8]),
}

/// Describes `args` by parts of `known`.
fn compare<'a>(known: &[u8], args: &'a [u8]) -> Vec<Edit<'a>> {
    let mut edits = Vec::new();
    let mut blocks = None;
    // The start of the new bytes that are not in `edits` yet, and the end of the last repeated part.
    let (mut new_from, mut known_from) = (0, 0);
    let mut at = 0;
    while let Some(wanted) = args.get(at..at + PIECE_BYTES_MIN) {
        // Conversations only grow, so the next part is nearly always right behind the last one.
        let is_at = |start: &usize| known.get(*start..*start + PIECE_BYTES_MIN) == Some(wanted);
        let found = (known_from..=known_from + SHIFT_MAX)
            .find(is_at)
            .or_else(|| {
                let blocks = blocks.get_or_insert_with(|| BlockIndex::new(known, known_from));
                blocks.find(wanted).filter(is_at)
            });
        let Some(found) = found else {
            at += 1;
            continue;
        };
        let back = common_suffix(
            known.get(..found).unwrap_or_default(),
            args.get(new_from..at).unwrap_or_default(),
        );
        let (start, begin) = (found - back, at - back);
        let length = common_prefix(
            known.get(start..).unwrap_or_default(),
            args.get(begin..).unwrap_or_default(),
        );
        if let Some(new) = args.get(new_from..begin).filter(|new| !new.is_empty()) {
            edits.push(Edit::New(new));
        }
        edits.push(Edit::Repeat(start..start + length));
        at = begin + length;
        new_from = at;
        known_from = start + length;
    }
    if let Some(new) = args.get(new_from..).filter(|new| !new.is_empty()) {
        edits.push(Edit::New(new));
    }
    edits
}

/// Number of equal bytes at the beginning.
#[must_use]
pub fn common_prefix(one: &[u8], other: &[u8]) -> usize {
    const CHUNK: usize = 64;
    let chunks = one.chunks_exact(CHUNK).zip(other.chunks_exact(CHUNK));
    let start = CHUNK * chunks.take_while(|(one, other)| one == other).count();
    let bytes = one.iter().zip(other).skip(start);
    start + bytes.take_while(|(one, other)| one == other).count()
}

/// Number of equal bytes at the end.
#[must_use]
pub fn common_suffix(one: &[u8], other: &[u8]) -> usize {
    let bytes = one.iter().rev().zip(other.iter().rev());
    bytes.take_while(|(one, other)| one == other).count()
}

/// Finds blocks of data by a hash of their content.
struct BlockIndex {
    /// Positions of blocks. The place of a block follows from its hash. Of two blocks with the same place,
    /// the later one stays.
    positions: Vec<Option<usize>>,
}

impl BlockIndex {
    /// Indexes the blocks of `data` from this position on.
    fn new(data: &[u8], from: usize) -> Self {
        let blocks = data.len().saturating_sub(from) / PIECE_BYTES_MIN;
        let mut index = Self {
            positions: vec![None; (2 * blocks).next_power_of_two()],
        };
        for number in 0..blocks {
            let start = from + number * PIECE_BYTES_MIN;
            let block = data.get(start..start + PIECE_BYTES_MIN).unwrap_or_default();
            let place = index.place(block);
            if let Some(position) = index.positions.get_mut(place) {
                *position = Some(start);
            }
        }
        index
    }

    /// Position of a block that may have this content.
    fn find(&self, block: &[u8]) -> Option<usize> {
        self.positions.get(self.place(block)).copied().flatten()
    }

    fn place(&self, block: &[u8]) -> usize {
        let words = block.chunks_exact(8);
        let hash = words.fold(0_u64, |hash, word| {
            let word = u64::from_le_bytes(word.try_into().unwrap_or_default());
            (hash.rotate_left(23) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15)
        });
        usize::try_from(hash >> 20).unwrap_or_default() & (self.positions.len() - 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::Value;
    use proptest::prelude::*;

    const COMPLETE: &str = "manes:llm/chat@0.1#complete";

    fn message(number: usize, bytes: usize) -> Value {
        let words = (0..).map(|word| format!("{number}-{word} "));
        let mut text = String::new();
        words
            .take_while(|word| {
                text.push_str(word);
                text.len() < bytes
            })
            .for_each(drop);
        Value::Variant("user".into(), Some(Box::new(Value::String(text))))
    }

    fn encoded(messages: &[Value]) -> Vec<u8> {
        let request = Value::Record(vec![
            ("messages".into(), Value::List(messages.to_vec())),
            ("model".into(), Value::String("default".into())),
        ]);
        Value::List(vec![request]).to_bytes()
    }

    /// Writes and reads calls. Returns the number of stored bytes.
    fn stored(calls: &[(Vec<u8>, Vec<u8>)]) -> usize {
        let (mut writer, mut reader) = (CallHistory::default(), CallHistory::default());
        let mut bytes = 0;
        for (args, outcome) in calls {
            let edits = writer.edits(COMPLETE, args);
            bytes += edits.as_ref().map_or(args.len(), Vec::len) + outcome.len();
            if let Some(edits) = edits {
                assert_eq!(reader.expand(COMPLETE, &edits).unwrap().args, *args);
            }
            for history in [&mut writer, &mut reader] {
                history.add_args(COMPLETE, args);
                history.add_outcome(outcome);
            }
        }
        bytes
    }

    #[test]
    fn each_message_is_stored_once() {
        for kept in [usize::MAX, 20] {
            let mut messages = vec![message(0, 2_000)];
            let mut calls = Vec::new();
            for number in 0..100 {
                let answer = message(2 * number + 1, 1_000);
                calls.push((encoded(&messages), answer.to_bytes()));
                messages.push(answer);
                messages.push(message(2 * number + 2, 4_000));
                if messages.len() > kept {
                    messages.drain(1..3);
                }
            }
            let bytes = stored(&calls);
            assert!(bytes < 100 * 5_200, "{bytes} bytes with {kept} messages");
        }
    }

    #[test]
    fn edits_of_another_history_are_refused() {
        let mut history = CallHistory::default();
        let args = encoded(&[message(1, 3_000)]);
        assert_eq!(history.edits(COMPLETE, &args), None);
        history.add_args(COMPLETE, &args);
        let edits = history.edits(COMPLETE, &args).unwrap();
        assert!(edits.len() < 64);
        let expanded = history.expand(COMPLETE, &edits).unwrap();
        assert_eq!(expanded.repeated, vec![0..args.len()]);
        assert!(CallHistory::default().expand(COMPLETE, &edits).is_err());
        assert!(history.expand("other", &edits).is_err());
        history.add_args(COMPLETE, &encoded(&[message(2, 3_000)]));
        assert!(history.expand(COMPLETE, &edits).is_err());
        assert!(history.expand(COMPLETE, b"\x80").is_err());
    }

    #[test]
    fn a_history_has_a_limited_size() {
        let mut history = CallHistory::default();
        for number in 0..100 {
            history.add_args(&number.to_string(), &vec![number; 1 << 20]);
            history.add_outcome(&vec![number; 1 << 20]);
            let args: usize = history.calls.values().map(|call| call.args.len()).sum();
            assert!(args + history.outcomes.len() <= HISTORY_BYTES_MAX);
        }
    }

    proptest! {
        #[test]
        fn any_arguments_come_back(
            calls in prop::collection::vec(
                (prop::collection::vec(0_usize..6, 0..40), prop::collection::vec(0_u8..3, 0..200)),
                1..6,
            )
        ) {
            let calls: Vec<(Vec<u8>, Vec<u8>)> = calls
                .into_iter()
                .map(|(pieces, outcome)| {
                    let piece = |piece: usize| message(piece, 90).to_bytes();
                    (pieces.into_iter().flat_map(piece).collect(), outcome)
                })
                .collect();
            stored(&calls);
        }

        #[test]
        fn no_edits_break_the_reader(edits in prop::collection::vec(any::<u8>(), 0..80)) {
            let mut history = CallHistory::default();
            history.add_args(COMPLETE, &[7; 2_000]);
            let _ = history.expand(COMPLETE, &edits);
        }
    }
}
