//! Lets a guest write nothing into the body of a request that has already left.
//!
//! The connection closes the body of a GET as soon as it has sent the head. Libraries still make an empty write then, and would report a
//! reset connection whenever the connection was faster. Nothing is lost by that write, so it succeeds.

use manes_format::value::{Origin, Value};
use manes_policy::function::FunctionId;
use std::collections::HashSet;

/// What `check-write` allows on a closed body. A write of any byte still fails.
const ROOM_BYTES: u64 = 64 << 10;

/// The streams of bodies into which no byte was written.
#[derive(Debug, Default)]
pub(super) struct EmptyBodies(HashSet<Origin>);

impl EmptyBodies {
    /// Notes a call, and returns the outcome that it gets if its stream turns out to be closed.
    pub(super) fn before(&mut self, function: &FunctionId, args: &[Value]) -> Option<Value> {
        let (stream, rest) = args.split_first()?;
        let stream = stream.as_handle()?.origin;
        self.0.get(&stream)?;
        match (function.name.strip_prefix("[method]output-stream."), rest) {
            (Some("check-write"), []) => Some(Value::ok(Some(Value::U64(ROOM_BYTES)))),
            (Some("subscribe"), []) => None,
            (Some(_), [] | [Value::U64(0)]) => Some(Value::ok(None)),
            (Some(_), [Value::Bytes(bytes)]) if bytes.is_empty() => Some(Value::ok(None)),
            _ => {
                self.0.remove(&stream);
                None
            }
        }
    }

    /// Returns the outcome for the guest.
    pub(super) fn after(
        &mut self,
        function: &FunctionId,
        outcome: Option<Value>,
        instead_of_closed: Option<Value>,
    ) -> Option<Value> {
        match outcome.as_ref()? {
            opened if function.name == "[method]outgoing-body.write" => {
                opened.handles(&mut |stream| self.0.extend([stream.origin]));
                outcome
            }
            Value::Result(Err(Some(error))) if matches!(**error, Value::Variant(_, None)) => {
                instead_of_closed.or(outcome)
            }
            _ => outcome,
        }
    }
}
