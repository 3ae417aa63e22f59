//! The replay cursor: it answers the calls of a replayed attempt from the records of the attempt.
//!
//! An exact replay is strict: each call must have the function and the arguments of the recorded
//! call at the same position. A *what-if* replay runs another component against the records. Calls
//! that read or write outside the attempt stay strict. Local calls (clock, random, log) are
//! answered per function, so that one additional `println` does not end the comparison.

mod readings;

pub use readings::Misfits;

use crate::classifier::Effect;
use crate::diff::{self, Difference};
use crate::function::{BASE, FunctionId};
use manes_format::cbor::{CborError, CborReader, CborWriter};
use manes_format::history::CallHistory;
use manes_format::ids::Digest;
use manes_format::value::{FunctionType, Value};
use readings::{Readings, clock_of};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;

/// How a recorded call ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecordedOutcome {
    /// The call returned this encoded value (`null` for a function without a result).
    Returned(Vec<u8>),
    /// The policy denied the call. The guest received this encoded value.
    Denied(Vec<u8>),
    /// The call ended the attempt for this reason.
    Ended(String),
    /// The outcome is unknown: the host stopped after it recorded the intent.
    Unknown,
}

/// One recorded call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordedCall {
    /// Number of the call in the attempt.
    pub number: u64,
    /// The called function.
    pub function: FunctionId,
    /// The effect of the call.
    pub effect: Effect,
    /// The encoded arguments, as a CBOR array. Empty if `edits` describe them.
    pub args: Vec<u8>,
    /// The arguments as edits of earlier data. [`RecordedCall::expand`] reads them.
    pub edits: Option<Vec<u8>>,
    /// How the call ended.
    pub outcome: RecordedOutcome,
    /// True if the call has ended only because its tool has asked people. It is made again after their answer.
    pub has_asked: bool,
    /// The idempotency key of a write. It covers the facts of handles, which the encoded arguments
    /// do not contain.
    pub key: Option<Digest>,
    /// The id of the call, if it ran beside its guest. In a local call, the id whose result it has taken.
    pub started: Option<u64>,
    /// The position of its last record in the ledger. It tells the order in which started calls have ended.
    pub position: u64,
}

/// A call in the form for reports.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallText {
    /// `interface#function`.
    pub function: String,
    /// The arguments as text; empty if they do not match the type of this function.
    pub args: String,
    /// SHA-256 of the function and the encoded arguments.
    pub digest: Digest,
}

/// The call at which a replay has ended, with all its values.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LastCall {
    /// `interface#function`.
    pub function: String,
    /// The tool, model, file or request that the call concerns, if any.
    pub target: Option<String>,
    /// The arguments by their names.
    pub arguments: Json,
    /// True if the record contains this call.
    pub recorded: bool,
    /// The recorded result.
    pub result: Json,
    /// The reason, if the call has ended the recorded attempt instead of returning.
    pub ended: Option<String>,
}

/// The first difference between a replay and the records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Divergence {
    /// The replay makes another call than the recorded one.
    Call {
        /// Number of the call.
        call: u64,
        /// The recorded call.
        expected: CallText,
        /// The call of the replay.
        actual: CallText,
        /// The first different argument, if the function is the same.
        difference: Option<Difference>,
    },
    /// The replay makes more calls than the recorded attempt.
    Extra {
        /// Number of the additional call.
        call: u64,
        /// The call of the replay.
        actual: CallText,
    },
    /// The replay ended before this recorded call.
    Missing {
        /// Number of the first missing call.
        call: u64,
        /// The recorded call.
        expected: CallText,
        /// Number of missing calls, including this one.
        left: u64,
    },
    /// The replay ended differently.
    End {
        /// The recorded end.
        expected: String,
        /// The end of the replay.
        actual: String,
    },
    /// The grants of the deployment lead to another decision about a call than the recorded
    /// decision.
    #[serde(rename = "judged")]
    Decision {
        /// Number of the call.
        call: u64,
        /// `interface#function`.
        function: String,
        /// The decision, rule or effect: the recorded value, and the value that follows from the
        /// grants.
        difference: Difference,
    },
    /// An emitted event differs.
    Draft {
        /// Position of the event.
        index: u64,
        /// The first difference in the event.
        difference: Difference,
    },
    /// A native program that runs again makes another request.
    Program {
        /// The first difference.
        difference: Difference,
    },
    /// Only the fuel differs.
    Fuel {
        /// The recorded fuel.
        expected: u64,
        /// The fuel of the replay.
        actual: u64,
    },
}

/// Which calls must come in the recorded order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Strictness {
    /// All calls.
    Exact,
    /// Calls that read or write outside the attempt.
    WhatIf,
}

/// A local function, and whether its handle belongs to the base world. So a new line in the log takes no answer that was recorded
/// for the stream of a file or a request.
type LocalQueue = (FunctionId, bool);

/// The recorded calls of one attempt, in order.
#[derive(Debug, Clone)]
pub struct ReplayCursor {
    strict: VecDeque<RecordedCall>,
    local: BTreeMap<LocalQueue, VecDeque<RecordedCall>>,
    /// The last answer of each local function. An additional call of the function gets the same
    /// answer.
    last: BTreeMap<LocalQueue, RecordedCall>,
    readings: Box<Readings>,
    /// True after an outward call that differs from the recorded one.
    has_diverged: bool,
    strictness: Strictness,
    matched: u64,
    /// The data that the arguments of the next calls may repeat.
    history: CallHistory,
    /// Fuel that the recorded attempt had left when its host ended it.
    left_at_end: Option<u64>,
}

impl Default for ReplayCursor {
    fn default() -> Self {
        Self::new(Vec::new(), Strictness::Exact)
    }
}

impl ReplayCursor {
    /// A cursor at the start of `calls`.
    #[must_use]
    pub fn new(calls: Vec<RecordedCall>, strictness: Strictness) -> Self {
        let mut cursor = Self {
            strict: VecDeque::new(),
            local: BTreeMap::new(),
            last: BTreeMap::new(),
            readings: match strictness {
                Strictness::Exact => Box::default(),
                Strictness::WhatIf => Box::new(Readings::new(&calls)),
            },
            has_diverged: false,
            strictness,
            matched: 0,
            history: CallHistory::default(),
            left_at_end: None,
        };
        for call in calls {
            let owner = first_handle_provider(&call.args);
            let outward = writes_request_body(&call.function, owner.as_deref());
            if strictness == Strictness::WhatIf && call.effect == Effect::Local && !outward {
                cursor
                    .local
                    .entry((call.function.clone(), owner.as_deref() == Some(BASE)))
                    .or_default()
                    .push_back(call);
            } else {
                cursor.strict.push_back(call);
            }
        }
        cursor
    }

    /// Notes that the recorded attempt did not end by itself: its host ended it with this much fuel
    /// left.
    #[must_use]
    pub const fn ended_by_host(mut self, fuel_left: u64) -> Self {
        self.left_at_end = Some(fuel_left);
        self
    }

    /// The fuel that was left when the host ended the attempt, if the host did. `None` until all
    /// recorded calls are answered.
    #[must_use]
    pub fn left_at_end(&self) -> Option<u64> {
        self.left_at_end.filter(|_| self.strict.is_empty())
    }

    /// True if this is a what-if replay of an attempt that has read a clock.
    #[must_use]
    pub fn can_shift(&self) -> bool {
        !self.readings.is_empty()
    }

    /// Lets each new log line give back this many of the readings that came right before it, of the wall clock and the monotonic one.
    #[must_use]
    pub fn sparing_readings(mut self, spared: [usize; 2]) -> Self {
        self.readings.spared = spared;
        self
    }

    /// How well the readings of the run have fitted the recorded ones so far.
    #[must_use]
    pub fn misfits(&self) -> Misfits {
        self.readings
            .misfits(!self.has_more() && !self.has_diverged)
    }

    /// Which calls must come in the recorded order.
    #[must_use]
    pub const fn strictness(&self) -> Strictness {
        self.strictness
    }

    /// Number of calls that were answered so far.
    #[must_use]
    pub const fn matched(&self) -> u64 {
        self.matched
    }

    /// Answers a call from the records.
    ///
    /// # Errors
    /// The divergence, if the next recorded call is a different one or does not exist.
    pub fn answer(
        &mut self,
        number: u64,
        function: &FunctionId,
        effect: Effect,
        signature: &FunctionType,
        args: &[Value],
    ) -> Result<RecordedCall, Box<Divergence>> {
        let encoded = encode_args(args);
        let owner = args
            .first()
            .and_then(Value::as_handle)
            .map(|handle| handle.provider.as_str());
        let key = (function.clone(), owner == Some(BASE));
        // In a replay no capability states the effects of its functions. The records contain them.
        let recorded_as_local =
            !crate::classifier::has_entry(function) && self.local.contains_key(&key);
        let local =
            (effect == Effect::Local || recorded_as_local) && !writes_request_body(function, owner);
        let per_function = self.strictness == Strictness::WhatIf && local;
        if self.can_shift() {
            if let Some(reading) = clock_of(function).and_then(|clock| self.readings.take(clock)) {
                self.matched += 1;
                return Ok(reading);
            }
            self.watch_readings(function, &encoded, owner, per_function);
        }
        let queue = if per_function {
            self.local.get_mut(&key)
        } else {
            Some(&mut self.strict)
        };
        let actual = || CallText::new(function, &encoded, args.iter());
        let mut recorded = queue.and_then(|queue| next(queue, per_function, function, &encoded));
        if let Some(call) = &mut recorded {
            // Without its arguments, the call differs from every other call.
            let _is_readable = call.expand(&self.history);
        }
        if per_function && !looks_up_setting(function) {
            recorded = recorded.or_else(|| self.last.get(&key).cloned());
            if let Some(call) = &recorded {
                self.last.insert(key, call.clone());
            }
        }
        match recorded {
            // Another component may log different text and request different sizes. Only an exact
            // replay requires equal arguments of local calls.
            Some(call) if call.function == *function && (per_function || call.args == encoded) => {
                self.matched += 1;
                call.add_to(&mut self.history);
                Ok(call)
            }
            Some(call) => {
                self.has_diverged = true;
                Err(Box::new(Divergence::Call {
                    call: call.number,
                    difference: difference(&call, function, signature, args),
                    expected: call.text(signature, function),
                    actual: actual(),
                }))
            }
            None => Err(Box::new(Divergence::Extra {
                call: number,
                actual: actual(),
            })),
        }
    }

    /// Tells the readings about a call that reads no clock.
    fn watch_readings(
        &mut self,
        function: &FunctionId,
        args: &[u8],
        owner: Option<&str>,
        is_local: bool,
    ) {
        let next_call = self.strict.front().map(|call| call.number);
        self.readings
            .write(function, args, next_call.unwrap_or(u64::MAX));
        if !is_local || owner.is_some_and(|owner| owner != BASE) {
            self.readings.interrupt();
        }
        if let Some(number) = next_call.filter(|_| !is_local) {
            self.readings.pass(number);
        }
    }

    /// The divergence for the recorded calls that the replay did not make. Valid only after the
    /// replay has ended.
    #[must_use]
    pub fn missing_calls(&self) -> Option<Divergence> {
        let mut call = self.strict.front()?.clone();
        let _is_readable = call.expand(&self.history);
        let expected = CallText::new(&call.function, &call.args, [].iter());
        Some(Divergence::Missing {
            call: call.number,
            expected,
            left: self.strict.len() as u64,
        })
    }

    /// Whether the recorded call with this number is the next one of `function`.
    #[must_use]
    pub fn is_next(&self, number: u64, function: &FunctionId) -> bool {
        if let Some(clock) = clock_of(function).filter(|_| self.can_shift()) {
            return self.readings.next_number(clock) == Some(number);
        }
        let mut next = self
            .local
            .values()
            .chain([&self.strict])
            .filter_map(VecDeque::front);
        next.any(|call| call.number == number && call.function == *function)
    }

    /// Whether recorded calls are left.
    #[must_use]
    pub fn has_more(&self) -> bool {
        !self.strict.is_empty()
    }

    /// The data that later calls of the attempt may repeat.
    pub const fn history_mut(&mut self) -> &mut CallHistory {
        &mut self.history
    }
}

/// Takes the recorded call that answers the current one.
///
/// A local call is answered by the recorded call with the same arguments, at any position. If no
/// such call is left, the next call of the function answers. The exception is a function that looks
/// up a name: the value of another name would be a wrong answer.
fn next(
    queue: &mut VecDeque<RecordedCall>,
    per_function: bool,
    function: &FunctionId,
    args: &[u8],
) -> Option<RecordedCall> {
    let same_args = if per_function {
        queue.iter().position(|call| call.args == args)
    } else {
        None
    };
    match same_args {
        Some(index) => queue.remove(index),
        None if per_function && looks_up_setting(function) => None,
        None => queue.pop_front(),
    }
}

/// Whether the call writes into the body of a request. Such a write is local, but its data is part
/// of the request that `handle` sends.
fn writes_request_body(function: &FunctionId, owner: Option<&str>) -> bool {
    let method = function
        .name
        .strip_prefix("[method]output-stream.")
        .unwrap_or_default();
    let writes = [
        "write",
        "blocking-write-and-flush",
        "write-zeroes",
        "blocking-write-zeroes-and-flush",
    ];
    writes.contains(&method)
        && function.unversioned() == "wasi:io/streams"
        && owner.is_some_and(|owner| owner != BASE)
}

/// The provider of the first argument in `args`, if this argument is a handle.
fn first_handle_provider(args: &[u8]) -> Option<String> {
    let mut r = CborReader::new(args);
    (r.array().ok()? > 0 && r.map().ok()? == 1).then_some(())?;
    (r.text().ok()? == "@" && r.array().ok()? == 4).then_some(())?;
    r.text().ok().map(str::to_owned)
}

/// Whether the function looks up a setting by its name. The value of another setting must not
/// answer it.
fn looks_up_setting(function: &FunctionId) -> bool {
    function.name == "config" && function.unversioned() == "manes:agent/context"
}

/// The arguments as a CBOR array. Records contain this form, and a replay compares it.
#[must_use]
pub fn encode_args(args: &[Value]) -> Vec<u8> {
    let mut w = CborWriter::new();
    w.array(args.len());
    args.iter().for_each(|arg| arg.encode(&mut w));
    w.finish()
}

fn decode_args(signature: &FunctionType, encoded: &[u8]) -> Option<Vec<Value>> {
    let mut r = CborReader::new(encoded);
    if r.array().ok()? != signature.params.len() {
        return None;
    }
    signature
        .params
        .iter()
        .map(|(_, shape)| Value::decode(shape, &mut r).ok())
        .collect()
}

fn difference(
    call: &RecordedCall,
    function: &FunctionId,
    signature: &FunctionType,
    args: &[Value],
) -> Option<Difference> {
    if call.function != *function {
        return None;
    }
    let recorded = decode_args(signature, &call.args)?;
    let mut pairs = signature.params.iter().zip(recorded.iter().zip(args));
    pairs.find_map(|((name, _), (expected, actual))| diff::first_difference(name, expected, actual))
}

impl RecordedCall {
    /// Reads arguments that are stored as edits. `history` has the earlier calls of the attempt.
    ///
    /// # Errors
    /// The edits are malformed, or `history` lacks a call.
    pub fn expand(&mut self, history: &CallHistory) -> Result<(), CborError> {
        if let Some(edits) = &self.edits {
            self.args = history.expand(&self.function, edits)?.args;
            self.edits = None;
        }
        Ok(())
    }

    /// Adds the data of this call that later calls may repeat.
    pub fn add_to(&self, history: &mut CallHistory) {
        if self.effect == Effect::Local {
            if let Some(id) = self.started {
                history.take_started(id);
            }
            return;
        }
        history.add_args(&self.function, &self.args);
        if let RecordedOutcome::Returned(outcome) | RecordedOutcome::Denied(outcome) = &self.outcome
        {
            history.add_outcome_of(self.started, outcome);
        }
    }

    /// The arguments, if they match this type.
    #[must_use]
    pub fn arguments(&self, signature: &FunctionType) -> Option<Vec<Value>> {
        decode_args(signature, &self.args)
    }

    /// The returned value, if it exists and matches this type.
    #[must_use]
    pub fn returned(&self, signature: &FunctionType) -> Option<Value> {
        let RecordedOutcome::Returned(bytes) = &self.outcome else {
            return None;
        };
        Value::decode(signature.result.as_ref()?, &mut CborReader::new(bytes)).ok()
    }

    fn text(&self, signature: &FunctionType, function: &FunctionId) -> CallText {
        let args = (self.function == *function)
            .then(|| decode_args(signature, &self.args))
            .flatten();
        CallText::new(&self.function, &self.args, args.unwrap_or_default().iter())
    }
}

impl CallText {
    /// A call without the text of its arguments.
    #[must_use]
    pub fn of(function: &FunctionId, encoded: &[u8]) -> Self {
        Self::new(function, encoded, [].iter())
    }

    fn new<'a>(
        function: &FunctionId,
        encoded: &[u8],
        args: impl Iterator<Item = &'a Value>,
    ) -> Self {
        let digest = Digest(manes_format::ids::hash(
            "call",
            &[function.to_string().as_bytes(), encoded],
        ));
        let args = args.map(diff::show).collect::<Vec<_>>().join(", ");
        Self {
            function: function.to_string(),
            args,
            digest,
        }
    }
}

impl fmt::Display for CallText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}({}) [{}]",
            self.function,
            self.args,
            self.digest.short()
        )
    }
}

impl fmt::Display for Divergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Call {
                call,
                expected,
                actual,
                difference,
            } => {
                write!(f, "call {call}: recorded {expected}, run {actual}")?;
                match difference {
                    Some(d) => write!(f, "; {}: recorded {}, run {}", d.path, d.expected, d.actual),
                    None => Ok(()),
                }
            }
            Self::Extra { call, actual } => {
                write!(f, "call {call}: the record has no more calls, run {actual}")
            }
            Self::Missing {
                call,
                expected,
                left,
            } => {
                write!(
                    f,
                    "call {call}: recorded {expected}, the run ended without it ({left} calls left)"
                )
            }
            Self::End { expected, actual } => write!(f, "end: recorded {expected}, run {actual}"),
            Self::Decision {
                call,
                function,
                difference: d,
            } => {
                write!(
                    f,
                    "call {call}, {function}: {}: recorded {}, but the grants lead to {}",
                    d.path, d.expected, d.actual
                )
            }
            Self::Draft {
                index,
                difference: d,
            } => {
                write!(
                    f,
                    "event {index}: {}: recorded {}, run {}",
                    d.path, d.expected, d.actual
                )
            }
            Self::Program { difference: d } => {
                write!(f, "{}: recorded {}, run {}", d.path, d.expected, d.actual)
            }
            Self::Fuel { expected, actual } => write!(f, "fuel: recorded {expected}, run {actual}"),
        }
    }
}
