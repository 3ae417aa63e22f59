//! The parsers of the front door: the shape of a body, the id of an event, signatures, and the messages of a chat.

use http::{HeaderMap, HeaderName, HeaderValue};
use manes_runtime::manifest::SignatureScheme;
use manes_runtime::query::Cursor;
use manes_server::{Chat, check_shape, signature};
use serde_json::{Value, json};

const KEY: &[u8] = b"key";
const NOW_S: u64 = 1_000;
const BODY: &str = r#"{"id":"evt_1"}"#;

/// The depth of a value, as a parser finds it.
fn depth(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
        Value::Object(fields) => 1 + fields.values().map(depth).max().unwrap_or(0),
        _ => 0,
    }
}

/// The check agrees with a parser about the depth of each valid text.
pub(super) fn check_body(data: &[u8]) {
    let is_accepted = check_shape(data).is_ok();
    if let Ok(value) = serde_json::from_slice::<Value>(data) {
        assert!(!is_accepted || depth(&value) <= 64);
        // A repeated key can hide a deeper value in the input, so the comparison needs the text of the parsed value.
        let text = value.to_string();
        assert!(
            text.len() > 100_000 || check_shape(text.as_bytes()).is_ok() == (depth(&value) <= 64)
        );
    }
}

pub(super) fn bodies() -> Vec<Vec<u8>> {
    let nested = |depth| {
        [
            "[".repeat(depth),
            json!("\"[{\\").to_string(),
            "]".repeat(depth),
        ]
        .concat()
        .into_bytes()
    };
    vec![
        nested(64),
        nested(65),
        br#"{"a":[1,{"b":"]\"}"}],"c":null}"#.to_vec(),
    ]
}

/// An id that can be read is the same after it was written and read again.
pub(super) fn check_cursor(data: &[u8]) {
    if let Ok(cursor) = String::from_utf8_lossy(data).parse::<Cursor>() {
        assert_eq!(cursor.to_string().parse(), Ok(cursor));
    }
}

pub(super) fn cursors() -> Vec<Vec<u8>> {
    vec![b"17".to_vec(), b"17.12-5-9f3a.14-0-0".to_vec()]
}

/// The input is lines of headers, an empty line, and the body. No change leads to another accepted delivery.
pub(super) fn check_delivery(data: &[u8]) {
    for (body, id) in accepted(data) {
        assert!(
            body == BODY && (id == "evt_1" || id.len() == 64),
            "{id}: {body}"
        );
    }
}

fn accepted(data: &[u8]) -> Vec<(String, String)> {
    let text = String::from_utf8_lossy(data);
    let (head, body) = text.split_once("\n\n").unwrap_or_default();
    let header = |line: &str| {
        let (name, value) = line.split_once(": ")?;
        Some((
            HeaderName::try_from(name).ok()?,
            HeaderValue::try_from(value).ok()?,
        ))
    };
    let headers: HeaderMap = head.lines().filter_map(header).collect();
    let schemes = [
        SignatureScheme::Standard,
        SignatureScheme::Github,
        SignatureScheme::Stripe,
    ];
    let verify = |scheme| {
        let _any = signature::key(scheme, body);
        Some((
            body.to_owned(),
            signature::verify(scheme, KEY, &headers, body.as_bytes(), NOW_S).ok()?,
        ))
    };
    schemes.into_iter().filter_map(verify).collect()
}

pub(super) fn deliveries() -> Vec<Vec<u8>> {
    let standard = signature::sign(KEY, "evt_1", "1000", BODY.as_bytes());
    let heads = [
        format!("webhook-id: evt_1\nwebhook-timestamp: 1000\nwebhook-signature: v1,AAAA {standard}"),
        "x-hub-signature-256: sha256=6640d8dfe1219986fd807426997fb4d6b7a71e70d4b4a4bf37a145b32f4f1a87".to_owned(),
        "stripe-signature: t=1000,v0=00,v1=e256a3078f7fc38dbaaf1785e06cfe045a37f2ea7582fb51a8f08464c46aec14".to_owned(),
    ];
    let seeds = heads.map(|head| format!("{head}\n\n{BODY}").into_bytes());
    assert!(seeds.iter().all(|seed| accepted(seed).len() == 1));
    seeds.into()
}

/// The history is valid JSON, and the text comes from a message of the user.
pub(super) fn check_chat(data: &[u8]) {
    let messages: Vec<Value> = serde_json::from_slice(data).unwrap_or_default();
    if let Ok(chat) = Chat::read(&messages) {
        let last = messages.last().expect("a message");
        assert!(
            last["role"] != "assistant"
                && (!last["content"].is_string() || last["content"] == chat.text)
        );
        let history: Vec<Value> =
            serde_json::from_str(chat.history(true).as_deref().unwrap_or("[]")).expect("a list");
        assert!(
            history.len() < messages.len()
                && history.iter().all(|message| message["content"].is_string())
        );
    }
}

pub(super) fn chats() -> Vec<Vec<u8>> {
    let messages = json!([
        { "role": "system", "content": "a" },
        { "role": "assistant", "content": null, "tool_calls": [] },
        { "role": "user", "content": [{ "type": "text", "text": "b\"" }] },
        { "role": "user", "content": "c" },
    ]);
    vec![messages.to_string().into_bytes()]
}
