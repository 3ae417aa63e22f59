//! Requests that the grants allow, but that the host has not sent, because they must not have a secret.

use manes_engine::recorded::bodies::CallBody;
use manes_format::cbor::Item;
use manes_ledger::Entry;
use manes_policy::classifier::REQUESTS;
use serde_json::Value as Json;

/// Why the request of this call was withheld. The record has that only as the error which the agent got.
#[must_use]
pub fn withheld_request(call: &Entry) -> Option<String> {
    let function = call.envelope.function.as_deref()?;
    let is_started = function.starts_with(REQUESTS);
    let is_response =
        function.starts_with("wasi:http/") && function.ends_with("future-incoming-response.get");
    if call.envelope.is_denied() || !(is_started || is_response) {
        return None;
    }
    let outcome = Item::decode(&CallBody::of(call)?.outcome?).ok()?.to_json();
    let why = match is_started {
        true => outcome.pointer("/err/denied")?.as_str()?,
        false => internal_error(&outcome)?.strip_prefix("denied: ")?,
    };
    Some(why.to_owned())
}

/// The text inside the options and results of a response.
fn internal_error(outcome: &Json) -> Option<&str> {
    match outcome {
        Json::String(text) => Some(text),
        Json::Array(option) => internal_error(option.first()?),
        _ => ["ok", "err", "internal-error"]
            .iter()
            .find_map(|case| internal_error(outcome.get(case)?)),
    }
}
