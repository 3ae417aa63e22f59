//! What a replay shows of its guest: the log, the call at which it ends, and the stack of a script.
//!
//! The WebAssembly stack of Python or JavaScript shows only the interpreter. So a second run answers the call at the stop with a sign,
//! upon which the SDK prints the stack of the script. Nothing else of that run is used.

use super::approval::named;
use super::call::{CallPath, blame};
use super::perform::UNRECORDED;
use crate::abort::AbortReason;
use crate::interface::{CallForm, InterfaceFunction};
use crate::journal::{CallRecord, Stop};
use crate::provider::{BASE, ProviderCall};
use manes_format::value::Value;
use manes_policy::classifier::CallFacts;
use manes_policy::cursor::{LastCall, RecordedCall, ReplayCursor};
use manes_policy::function::FunctionId;
use manes_policy::grants::denied_value;
use manes_policy::stack::Frame;

/// The text of the error that asks an SDK for the stack. A call that is only started returns the largest id instead.
const SHOW_STACK: &str = "manes:show-stack";
/// The beginning of the line on standard error with which the SDK answers.
const STACK: &str = "manes:stack ";
/// The number of calls that a guest may make for this answer.
const ANSWER_CALLS: u64 = 200;

#[derive(Debug, Default)]
pub(super) struct Debugging {
    last_call: Option<Box<LastCall>>,
    /// The number of the call at which the guest was asked for its stack.
    pub(super) asked_at: Option<u64>,
}

fn is_output(function: &FunctionId) -> bool {
    matches!(
        function.unversioned(),
        "manes:agent/log" | "wasi:logging/logging"
    ) || matches!(
        function.name.as_str(),
        "[method]output-stream.write" | "[method]output-stream.blocking-write-and-flush"
    )
}

/// A value whose bytes are shown as text where they are text.
fn readable(value: &Value) -> Value {
    let text = |leaf: &Value| match leaf {
        Value::Bytes(bytes) if let Ok(text) = str::from_utf8(bytes) => {
            Some(Value::String(text.to_owned()))
        }
        other => Some(other.clone()),
    };
    value.with_leaves(&text).unwrap_or_else(|| value.clone())
}

impl CallPath {
    /// Passes a replayed line on to the log and to the end of standard error. The guest still gets the recorded result.
    pub(super) async fn repeat_output(&mut self, call: &CallRecord<'_>, args: &[Value]) {
        // The output of a program that runs as a tool, and its exit, are its result.
        let is_exit = call.function.unversioned() == "wasi:cli/exit";
        if call.provider == BASE
            && (is_output(&call.function) || is_exit)
            // A capability that is restored for a live attempt has a journal of its own.
            && self.providers.guest().journal.is_replaying()
        {
            self.providers
                .call(
                    BASE,
                    ProviderCall::local(&call.function, call.number, args.to_vec()),
                )
                .await;
        }
    }

    /// Ends a replay before a call, or asks the guest for its stack. `function` is the import, and `made` the call that it stands for.
    pub(super) fn stop(
        &mut self,
        stop: Stop,
        (function, made): (&InterfaceFunction, &InterfaceFunction),
        args: &[Value],
    ) -> Result<Option<Value>, AbortReason> {
        if stop.asks_script {
            self.debugging.asked_at = Some(self.number);
            let sign = match (
                CallForm::of(&function.id),
                function.signature.result.as_ref(),
            ) {
                (CallForm::Start(_), _) => Some(Value::U64(u64::MAX)),
                (_, result) => denied_value(result, SHOW_STACK),
            };
            return sign.map(Some).ok_or(AbortReason::Stopped);
        }
        let effect = self.classify(made, args).effect;
        let rest = self.journal.with_cursor(ReplayCursor::clone);
        let recorded = rest.and_then(|mut rest| {
            rest.answer(self.number, &made.id, effect, &made.signature, args)
                .ok()
        });
        self.note_last_call(made, args, recorded.as_ref());
        Err(AbortReason::Stopped)
    }

    /// Lets the base world answer a guest that was asked for its stack, until it has printed that.
    pub(super) async fn await_stack(
        &mut self,
        asked_at: u64,
        function: &FunctionId,
        args: Vec<Value>,
    ) -> Result<Option<Value>, AbortReason> {
        if self.number > asked_at + ANSWER_CALLS
            || self.providers.route(function, &args) != BASE
            || self.script_stack().is_some()
        {
            return Err(AbortReason::Stopped);
        }
        let call = ProviderCall::local(function, self.number | UNRECORDED, args);
        self.providers
            .call(BASE, call)
            .await
            .outcome
            .map_err(|failure| blame(failure, BASE))
    }

    /// The stack that the guest has printed when it was asked.
    pub(crate) fn script_stack(&self) -> Option<Vec<Frame>> {
        self.debugging.asked_at?;
        let stderr = self.stderr_tail();
        let (_, frames) = stderr.rsplit_once(STACK)?;
        serde_json::from_str(frames.lines().next()?).ok()
    }

    pub(super) fn note_last_call(
        &mut self,
        function: &InterfaceFunction,
        args: &[Value],
        recorded: Option<&RecordedCall>,
    ) {
        let (result, ended) = match recorded.map(|recorded| self.replayed(function, recorded)) {
            Some(Ok(result)) => (result, None),
            Some(Err(ended)) => (None, Some(ended.text())),
            None => (None, None),
        };
        self.debugging.last_call = Some(Box::new(LastCall {
            function: function.id.to_string(),
            target: match self.classify(function, args).facts {
                CallFacts::Base | CallFacts::Capability { .. } => None,
                facts => Some(facts.to_string()),
            },
            arguments: named(function, &Vec::from_iter(args.iter().map(readable))),
            recorded: recorded.is_some(),
            result: result
                .map(|result| readable(&result).to_json())
                .unwrap_or_default(),
            ended,
        }));
    }

    /// The call at which a replay was stopped, or has left its record.
    pub(crate) const fn take_last_call(&mut self) -> Option<Box<LastCall>> {
        self.debugging.last_call.take()
    }
}
