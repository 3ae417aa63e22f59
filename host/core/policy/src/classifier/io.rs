//! `wasi:io`: errors, polling and streams.
//!
//! A call on a stream touches the resource behind the stream. Reading standard input and writing to
//! the log are local. The stream of a file reads or writes that file. The stream of a response
//! reads from the remote host. Checking, subscribing, flushing and polling move no new data:
//! flushed data was checked when it was written.

use super::call::ClassifiedCall;
use super::facts::Classification;
use crate::function::BASE;

/// Why a splice into the body of a request is refused.
const SPLICED: &str = "a request's body must pass through the guest, so that it is recorded: read the data, then write it";

/// Classifies a call; `None` if the function has no entry.
pub(super) fn classify(call: &ClassifiedCall<'_>) -> Option<Classification> {
    Some(match (call.interface, call.name) {
        ("error", "[method]error.to-debug-string")
        | ("poll", "[method]pollable.ready" | "[method]pollable.block" | "poll")
        | (
            "streams",
            "[method]input-stream.subscribe"
            | "[method]output-stream.subscribe"
            | "[method]output-stream.check-write"
            | "[method]output-stream.flush"
            | "[method]output-stream.blocking-flush",
        ) => Classification::local(),
        (
            "streams",
            "[method]input-stream.read"
            | "[method]input-stream.blocking-read"
            | "[method]input-stream.skip"
            | "[method]input-stream.blocking-skip",
        ) => call.classify_read(0),
        (
            "streams",
            "[method]output-stream.write"
            | "[method]output-stream.blocking-write-and-flush"
            | "[method]output-stream.write-zeroes"
            | "[method]output-stream.blocking-write-zeroes-and-flush",
        ) => call.classify_write(0),
        ("streams", "[method]output-stream.splice" | "[method]output-stream.blocking-splice") => {
            // Spliced data does not pass through the guest, so it is not recorded. That is
            // acceptable for a file, but not for the body of a request.
            let is_outside_base = call.handle(0).is_some_and(|target| target.provider != BASE);
            if is_outside_base && call.classify_write(0) == Classification::local() {
                Classification::refused(SPLICED)
            } else {
                call.classify_read(1).and(call.classify_write(0))
            }
        }
        _ => return None,
    })
}
