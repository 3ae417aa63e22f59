//! Standard streams. Input is closed. Output goes into the log line by line, and the host keeps the
//! end of standard error. Only a program that runs as a tool has input, and its output is its result.

use super::{BaseInstance, BaseResource, CallResult, unknown};
use crate::abort::AbortReason;
use crate::credentials::Credentials;
use crate::journal::Journal;
use crate::limits::{LimitKey, STDERR_TAIL_BYTES};
use crate::provider::{GuestEnvironment, GuestOutput};
use manes_format::value::Value;
use manes_policy::function::FunctionId;
use std::fmt;

/// The number of bytes that `check-write` allows. WASI's own streams use the same size.
const WRITE_BYTES_MAX: u64 = 64 * 1024;

/// The part of the log budget that each line uses, in addition to its text.
const LINE_OVERHEAD_BYTES: usize = 32;

/// The output of one guest.
#[derive(Debug)]
pub(super) struct OutputStreams {
    name: String,
    stderr: GuestOutput,
    /// The number of log bytes that the guest may still write.
    budget: usize,
    kib: u64,
    section: String,
    partial: Vec<u8>,
    /// The number of bytes that were cut since this number was last taken.
    cut: u64,
    /// True in a replay, whose log is read by a person and not by a parser.
    keeps_quotes: bool,
    credentials: Credentials,
}

impl OutputStreams {
    pub(super) fn new(
        environment: &GuestEnvironment,
        stderr: GuestOutput,
        journal: &Journal,
    ) -> Self {
        let budget = environment.log_bytes_max;
        Self {
            name: environment.name.clone(),
            stderr,
            budget,
            kib: (budget as u64) >> 10,
            section: environment.section.clone(),
            partial: Vec::new(),
            cut: 0,
            keeps_quotes: journal.is_replaying(),
            credentials: journal.subject().credentials.clone(),
        }
    }

    /// Text of the guest without its credentials, and in a form that cannot control a terminal.
    pub(super) fn escaped(&self, text: &str) -> impl fmt::Display {
        fmt::from_fn(
            move |f| match (self.keeps_quotes, self.credentials.shown(text)) {
                (true, text) => text.chars().try_for_each(|c| match c {
                    '"' | '\'' | '\\' => write!(f, "{c}"),
                    _ => write!(f, "{}", c.escape_debug()),
                }),
                (false, text) => write!(f, "{}", text.escape_debug()),
            },
        )
    }

    pub(super) fn take_cut(&mut self) -> u64 {
        std::mem::take(&mut self.cut)
    }

    /// Returns as much of `text` as the budget allows, or `None` if the budget is already used up.
    /// Logs a single warning when the budget runs out.
    pub(super) fn budget<'a>(&mut self, text: &'a str) -> Option<&'a str> {
        if self.budget == 0 {
            self.cut += text.len() as u64;
            return None;
        }
        // An empty line uses a part of the budget too.
        self.budget = self.budget.saturating_sub(LINE_OVERHEAD_BYTES);
        if let Some(left) = self.budget.checked_sub(text.len()) {
            self.budget = left;
            return Some(text);
        }
        let cut = (0..=self.budget)
            .rev()
            .find(|at| text.is_char_boundary(*at))
            .unwrap_or_default();
        self.budget = 0;
        self.cut += (text.len() - cut) as u64;
        let advice = LimitKey::LogKib.advice(&self.section, self.kib, self.kib + 1);
        tracing::warn!(target: "guest", agent = %self.name, "the log limit is reached, and further text is cut; {advice}");
        text.get(..cut)
    }

    fn write(&mut self, kind: BaseResource, bytes: &[u8]) {
        if kind == BaseResource::Stderr {
            self.stderr.write(bytes);
        }
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.partial.extend_from_slice(piece);
            if piece.ends_with(b"\n") || self.partial.len() > STDERR_TAIL_BYTES {
                let line = std::mem::take(&mut self.partial);
                self.line(&line);
            }
        }
    }

    fn line(&mut self, line: &[u8]) {
        let text = String::from_utf8_lossy(line.trim_ascii_end()).into_owned();
        if let Some(text) = self.budget(&text) {
            tracing::info!(target: "guest", agent = %self.name, "{}", self.escaped(text));
        }
    }
}

/// A guest may end in the middle of a line.
impl Drop for OutputStreams {
    fn drop(&mut self) {
        let line = std::mem::take(&mut self.partial);
        if !line.is_empty() {
            self.line(&line);
        }
    }
}

impl BaseInstance {
    fn input(&self, bytes: u64) -> Option<Vec<u8>> {
        self.command
            .as_ref()?
            .lock()
            .read(bytes.min(WRITE_BYTES_MAX))
    }

    fn output(&mut self, kind: BaseResource, bytes: &[u8]) {
        match (&self.command, kind) {
            (Some(command), BaseResource::Stdout) => command.lock().write(bytes),
            _ => self.streams.write(kind, bytes),
        }
    }

    pub(super) fn stream(
        &mut self,
        function: &FunctionId,
        call: u64,
        args: &[Value],
    ) -> CallResult {
        let kind = self.kind(args.first());
        let name = function.name.rsplit_once('.').map_or("", |(_, name)| name);
        let closed = || Value::err(Some(Value::Variant("closed".into(), None)));
        Ok(Some(match (kind, name, args) {
            (_, "subscribe", _) => {
                self.open(call, "wasi:io/poll@0.2/pollable", BaseResource::Pollable)
            }
            (
                Some(BaseResource::Stdin),
                "read" | "blocking-read" | "skip" | "blocking-skip",
                [_, Value::U64(count)],
            ) => match self.input(*count) {
                Some(bytes) if name.ends_with("read") => Value::ok(Some(Value::Bytes(bytes))),
                Some(bytes) => Value::ok(Some(Value::U64(bytes.len() as u64))),
                None => closed(),
            },
            (Some(BaseResource::Stdout | BaseResource::Stderr), "check-write", _) => {
                Value::ok(Some(Value::U64(WRITE_BYTES_MAX)))
            }
            (
                Some(kind @ (BaseResource::Stdout | BaseResource::Stderr)),
                "write" | "blocking-write-and-flush",
                [_, Value::Bytes(bytes)],
            ) => {
                // WASI has the same rule: a guest may not write more bytes than `check-write`
                // allowed.
                if bytes.len() as u64 > WRITE_BYTES_MAX {
                    return Err(AbortReason::Guest(format!(
                        "the guest wrote more than {WRITE_BYTES_MAX} bytes at once"
                    )));
                }
                self.output(kind, bytes);
                Value::ok(None)
            }
            (Some(BaseResource::Stdout | BaseResource::Stderr), "flush" | "blocking-flush", _) => {
                Value::ok(None)
            }
            (
                Some(BaseResource::Stdout | BaseResource::Stderr),
                "write-zeroes" | "blocking-write-zeroes-and-flush",
                _,
            ) => Value::ok(None),
            // The only input stream of the base world is stdin.
            (
                Some(kind @ (BaseResource::Stdout | BaseResource::Stderr)),
                "splice" | "blocking-splice",
                [_, _, Value::U64(count)],
            ) => self.input(*count).map_or_else(closed, |bytes| {
                self.output(kind, &bytes);
                Value::ok(Some(Value::U64(bytes.len() as u64)))
            }),
            _ => return Err(unknown(function)),
        }))
    }
}
