//! Existing programs as agents.
//!
//! Goal: a request in a provider's format is a model call like any other, and a new version of a program costs little. Method: a
//! guest sends such requests to mocks that pause, break off and never answer the same twice. The real libraries are in
//! `tests/frameworks`.

pub(crate) mod builds;
mod further;
mod requests;
mod starts;
mod streams;

use crate::cli::desk::Desk;
use crate::models::mock::Reply;
use crate::waiting::overlap::{results, run};
use serde_json::{Value, json};

/// A request with one question, and these further fields.
fn question(format: &str, mut fields: Value) -> Value {
    let field = if format == "responses" {
        "input"
    } else {
        "messages"
    };
    fields[field] = json!([{ "role": "user", "content": "Why?" }]);
    fields
}

/// The body of the answer, or the error.
fn relay(desk: &Desk, format: &str, body: &Value) -> String {
    results(
        desk,
        &run(desk, &json!([["relay", format, body], ["all"]])).json(),
    )
    .concat()
}

fn parsed(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|_| panic!("{text}"))
}

/// The data of server-sent events.
fn events(stream: &str) -> Vec<Value> {
    let data = stream
        .lines()
        .filter_map(|line| line.strip_prefix("data: "));
    data.filter(|data| *data != "[DONE]").map(parsed).collect()
}

/// An answer of Anthropic with reasoning, a text and a call.
fn thoughtful() -> Reply {
    let start = |index, block| json!({ "type": "content_block_start", "index": index, "content_block": block });
    let delta = |index, kind, field: &str, more| json!({ "type": "content_block_delta", "index": index, "delta": { "type": kind, field: more } });
    Reply::events(&[
        json!({ "type": "message_start", "message": { "id": "msg_1", "content": [], "usage": { "input_tokens": 9 } } }),
        start(0, json!({ "type": "thinking", "thinking": "" })),
        delta(0, "thinking_delta", "thinking", "Hm."),
        delta(0, "signature_delta", "signature", "sealed"),
        start(1, json!({ "type": "text", "text": "" })),
        delta(1, "text_delta", "text", "One "),
        delta(1, "text_delta", "text", "moment."),
        start(
            2,
            json!({ "type": "tool_use", "id": "t1", "name": "look", "input": {} }),
        ),
        delta(2, "input_json_delta", "partial_json", "{\"n\":1234567890"),
        delta(2, "input_json_delta", "partial_json", "1234567890123}"),
        json!({ "type": "content_block_stop", "index": 2 }),
        json!({ "type": "message_delta", "delta": { "stop_reason": "tool_use" }, "usage": { "output_tokens": 4 } }),
        json!({ "type": "message_stop" }),
    ])
}
