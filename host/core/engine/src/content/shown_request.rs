//! An HTTP request as a person sees it who has to approve it.

use super::json_text::inexact_number;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use manes_format::value::Value;
use manes_policy::classifier::{CallFacts, body_fields};
use manes_policy::grants::request_url;
use serde_json::{Value as Json, json};

/// The endings of the names of credentials. A question may go to a chat service, so it does not show their values.
const CREDENTIALS: [&str; 10] = [
    "authorization",
    "auth",
    "cookie",
    "key",
    "token",
    "secret",
    "password",
    "signature",
    "session",
    "credential",
];

fn masked(name: &str, separator: &str, value: &str) -> String {
    let is_credential = CREDENTIALS
        .iter()
        .any(|ending| name.to_ascii_lowercase().ends_with(ending));
    [name, separator, if is_credential { "***" } else { value }].concat()
}

/// `None` unless `request` contains the headers and the body.
pub(crate) fn shown_request(facts: &CallFacts, request: &Value) -> Option<Json> {
    let mut url = request_url(facts).unwrap_or_default();
    if let Some((address, query)) = url.split_once('?') {
        let pair = |pair: &str| {
            pair.split_once('=')
                .map_or_else(|| pair.to_owned(), |(name, value)| masked(name, "=", value))
        };
        url = format!(
            "{address}?{}",
            Vec::from_iter(query.split('&').map(pair)).join("&")
        );
    }
    let (Value::List(headers), Value::Bytes(bytes)) =
        (request.field("headers")?, request.field("body")?)
    else {
        return None;
    };
    let header = |pair: &Value| {
        let [name, value]: [String; 2] = serde_json::from_value(pair.to_json()).ok()?;
        Some(masked(&name, ": ", &value))
    };
    let headers = Vec::from_iter(headers.iter().filter_map(header));
    let Ok(text) = str::from_utf8(bytes) else {
        return Some(
            json!({ "url": url, "headers": headers, "body_base64": STANDARD.encode(bytes) }),
        );
    };
    // The fields of a form would not show which of them belong together.
    let is_exact_json = text.trim_start().starts_with('{') && inexact_number(text).is_none();
    let fields = is_exact_json.then(|| body_fields(request)).flatten();
    Some(json!({ "url": url, "headers": headers, "body": fields.unwrap_or_else(|| text.into()) }))
}
