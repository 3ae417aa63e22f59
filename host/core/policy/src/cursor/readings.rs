//! Keeps the recorded readings of the clocks where they were, when another component runs against the record.
//!
//! Many loggers read the time before they write a line. A new line would thus take the reading that the code after it has got. Such a line
//! can give its reading back, but a plain `print` after a reading of the program looks the same. So a replay tries each way, and counts
//! whether the readings between two other calls are exactly the recorded ones.

use super::RecordedCall;
use crate::function::{BASE, FunctionId};
use manes_format::cbor::Item;
use std::collections::VecDeque;

const CLOCKS: [&str; 2] = ["wall-clock", "monotonic-clock"];

/// The clock that a function reads.
pub(super) fn clock_of(function: &FunctionId) -> Option<usize> {
    let name = function.unversioned().strip_prefix("wasi:clocks/")?;
    let clock = CLOCKS.iter().position(|clock| *clock == name);
    clock.filter(|_| function.name == "now")
}

/// How the readings of a run differ from the recorded ones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Misfits {
    /// For each clock, whether the run has passed a call with other readings behind it than the recorded run.
    at_call: [bool; 2],
    /// For each clock, whether it was read more or less often after the last call.
    at_end: [bool; 2],
    /// True if a new line has come right after a reading.
    follows_reading: bool,
    /// True if the record contains a reading of the monotonic clock.
    has_monotonic: bool,
}

impl Misfits {
    fn clocks(self) -> [bool; 2] {
        let ([wall, monotonic], [last_wall, last_monotonic]) = (self.at_call, self.at_end);
        [wall || last_wall, monotonic || last_monotonic]
    }

    /// For each clock, 0 if no new log line can have shifted its readings, and otherwise a number that grows with the misfit.
    #[must_use]
    pub fn by_log(self) -> [u8; 2] {
        let grade = |at_call, at_end| {
            (2 * u8::from(at_call) + u8::from(at_end)) * u8::from(self.follows_reading)
        };
        let ([wall, monotonic], [last_wall, last_monotonic]) = (self.at_call, self.at_end);
        [grade(wall, last_wall), grade(monotonic, last_monotonic)]
    }

    /// The misfits of a run that has diverged. A runtime such as Go's reads the monotonic clock a varying number of times by itself, so
    /// equal numbers prove nothing about that clock after a new line.
    #[must_use]
    pub const fn after_divergence(mut self) -> Self {
        let [_, monotonic] = &mut self.at_call;
        *monotonic |= self.follows_reading && self.has_monotonic;
        self
    }

    /// The names of the clocks whose readings may have shifted. A run that `goes_on` after the record needs further readings anyway.
    #[must_use]
    pub fn shifted(self, goes_on: bool) -> Vec<String> {
        let clocks = match goes_on && !self.follows_reading {
            true => self.at_call,
            false => self.clocks(),
        };
        let names = CLOCKS.into_iter().zip(clocks);
        let shifted = names.filter(|(_, has_shifted)| *has_shifted);
        shifted.map(|(name, _)| name.to_owned()).collect()
    }
}

/// Collects the output of a guest into lines. They have no digits, so that a line stays the same with another time in it.
#[derive(Debug, Clone, Default)]
struct Lines(Vec<u8>);

impl Lines {
    /// Returns a line if this call completes one.
    fn add(&mut self, function: &FunctionId, args: &[u8]) -> Option<Vec<u8>> {
        let is_log = matches!(
            function.unversioned(),
            "manes:agent/log" | "wasi:logging/logging"
        );
        let is_stream = function.name.ends_with("output-stream.write")
            || function
                .name
                .ends_with("output-stream.blocking-write-and-flush");
        let is_output = is_stream && super::first_handle_provider(args).as_deref() == Some(BASE);
        if !is_log && !is_output {
            return None;
        }
        let Ok(Item::Array(args)) = Item::decode(args) else {
            return None;
        };
        for arg in &args {
            let bytes = match arg {
                Item::Text(text) => text.as_bytes(),
                Item::Bytes(bytes) => bytes,
                _ => continue,
            };
            self.0
                .extend(bytes.iter().filter(|byte| !byte.is_ascii_digit()));
        }
        (is_log || self.0.ends_with(b"\n")).then(|| std::mem::take(&mut self.0))
    }
}

#[derive(Debug, Clone, Default)]
struct Clock {
    recorded: Vec<RecordedCall>,
    /// The number of readings of the run. It can exceed that of the recorded ones.
    taken: usize,
    /// The number of those since its last line or outward call.
    fresh: usize,
}

impl Clock {
    fn recorded_before(&self, number: u64) -> usize {
        self.recorded.partition_point(|call| call.number < number)
    }
}

/// The clocks of a what-if replay.
#[derive(Debug, Clone, Default)]
pub(super) struct Readings {
    clocks: [Clock; 2],
    /// The recorded lines that the run has not reached, each with the number of its last call.
    lines: VecDeque<(u64, Vec<u8>)>,
    written: Lines,
    /// For each clock, the most readings that a new line gives back.
    pub(super) spared: [usize; 2],
    misfits: Misfits,
}

impl Readings {
    pub(super) fn new(calls: &[RecordedCall]) -> Self {
        let (mut readings, mut lines) = (Self::default(), Lines::default());
        for call in calls {
            if let Some(clock) = clock_of(&call.function).and_then(|at| readings.clocks.get_mut(at))
            {
                clock.recorded.push(call.clone());
            }
            let line = lines.add(&call.function, &call.args);
            readings.lines.extend(line.map(|line| (call.number, line)));
        }
        let [_, monotonic] = &readings.clocks;
        readings.misfits.has_monotonic = !monotonic.recorded.is_empty();
        readings
    }

    pub(super) fn is_empty(&self) -> bool {
        self.clocks.iter().all(|clock| clock.recorded.is_empty())
    }

    pub(super) fn next_number(&self, clock: usize) -> Option<u64> {
        let clock = self.clocks.get(clock)?;
        Some(clock.recorded.get(clock.taken)?.number)
    }

    /// The next reading. After the last recorded one, the clock stands still.
    pub(super) fn take(&mut self, clock: usize) -> Option<RecordedCall> {
        let clock = self.clocks.get_mut(clock)?;
        let last = clock.recorded.last()?;
        let reading = clock.recorded.get(clock.taken).unwrap_or(last).clone();
        (clock.taken, clock.fresh) = (clock.taken + 1, clock.fresh + 1);
        Some(reading)
    }

    /// Notes a call of the run that may write to its log. `next_call` is the number of the next recorded outward call.
    pub(super) fn write(&mut self, function: &FunctionId, args: &[u8], next_call: u64) {
        let Some(line) = self.written.add(function, args) else {
            return;
        };
        // The recorded run has written an old line before it took the readings that are still left.
        let left = self
            .clocks
            .first()
            .and_then(|wall| wall.recorded.get(wall.taken));
        let end = left.map_or(next_call, |reading| reading.number.min(next_call));
        let mut due = self.lines.iter().take_while(|(number, _)| *number < end);
        let old = due.position(|(_, recorded)| *recorded == line);
        self.lines.drain(..old.map_or(0, |place| place + 1));
        for (clock, spared) in self.clocks.iter_mut().zip(self.spared) {
            if let (fresh @ 1.., None) = (std::mem::take(&mut clock.fresh), old) {
                self.misfits.follows_reading = true;
                clock.taken -= fresh.min(spared);
            }
        }
    }

    /// Notes a call with another provider, which no logger makes between its reading and its line.
    pub(super) fn interrupt(&mut self) {
        self.clocks.iter_mut().for_each(|clock| clock.fresh = 0);
    }

    /// Notes that the run has reached the outward call with this number.
    pub(super) fn pass(&mut self, number: u64) {
        self.lines.retain(|(line, _)| *line > number);
        for (clock, misfit) in self.clocks.iter().zip(&mut self.misfits.at_call) {
            *misfit |= clock.taken != clock.recorded_before(number);
        }
    }

    /// `has_ended` is true if the run has made all outward calls. Otherwise the later readings say nothing.
    pub(super) fn misfits(&self, has_ended: bool) -> Misfits {
        let differs = |clock: &Clock| has_ended && clock.taken != clock.recorded.len();
        Misfits {
            at_end: self.clocks.each_ref().map(differs),
            ..self.misfits
        }
    }
}
