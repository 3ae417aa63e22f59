//! An HTTP request as a person sees it who has to approve it.

use super::json_text::inexact_number;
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

/// `request` is the first argument of the call, which contains the headers and the body unless the guest streams them.
pub(crate) fn shown_request(facts: &CallFacts, request: Option<&Value>) -> Json {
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
    let field = |name| request?.field(name);
    let (Some(Value::List(headers)), Some(Value::Bytes(bytes))) = (field("headers"), field("body"))
    else {
        let warning = "NOT SHOWN: this component streams its request, so a yes allows any headers and any body";
        return json!({ "url": url, "body": warning });
    };
    let header = |pair: &Value| {
        let [name, value]: [String; 2] = serde_json::from_value(pair.to_json()).ok()?;
        Some(masked(&name, ": ", &value))
    };
    let text = String::from_utf8_lossy(bytes);
    // The fields of a form would not show which of them belong together.
    let is_exact_json = text.trim_start().starts_with('{') && inexact_number(&text).is_none();
    let body = request
        .filter(|_| is_exact_json)
        .and_then(body_fields)
        .unwrap_or_else(|| text.into());
    json!({ "url": url, "headers": Vec::from_iter(headers.iter().filter_map(header)), "body": body })
}
