//! CloudEvents 1.0 in messages of NATS.
//!
//! In the structured mode, the body of a message is the whole event as JSON. In the binary mode, the body is the data,
//! and headers that begin with `ce-` have the attributes.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use manes_engine::content::event::{Event, EventContent, EventData, USER};
use manes_engine::content::json_text::{protected, restored};
use manes_engine::content::time::rfc3339;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// The attributes that an event of the ledger has itself. Those of the sender get `ce` before their names.
const OWN: [&str; 5] = ["id", "source", "type", "time", "flow"];

/// The event of another program.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ForeignEvent {
    /// Equal in all copies of the event.
    pub(crate) id: String,
    pub(crate) content: EventContent,
}

impl ForeignEvent {
    /// Reads a message in either mode. The names of `headers` are in lower case, and `body` has the content as it is.
    /// `None` if the message is no valid CloudEvent.
    pub(crate) fn read(headers: &BTreeMap<String, String>, body: &EventContent) -> Option<Self> {
        let is_structured = headers.get("content-type").map(|kind| {
            kind.to_ascii_lowercase()
                .starts_with("application/cloudevents")
        });
        let (mut attributes, mut content) =
            match (is_structured, headers.contains_key("ce-specversion")) {
                // Senders without headers use the structured mode.
                (Some(true), _) | (None, false) => structured(body)?,
                (_, true) => (attributes(headers).collect(), body.clone()),
                (Some(false), false) => return None,
            };
        attributes.remove("specversion")?;
        attributes.get("type")?;
        let id = json!([attributes.get("source")?, attributes.get("id")?]).to_string();
        if let Some(kind) = attributes.remove("datacontenttype") {
            content.content_type = kind;
        }
        // The subject of the message alone decides who gets the event.
        attributes.remove(manes_engine::content::event::RECIPIENT);
        let renamed = |(name, value): (String, String)| match OWN.contains(&name.as_str()) {
            true => (format!("ce{name}"), value),
            false => (name, value),
        };
        content.extensions = attributes
            .into_iter()
            .map(renamed)
            .chain(body.extensions.clone())
            .collect();
        Some(Self {
            id: format!(
                "cloudevent-{}",
                manes_format::ids::Digest::of(id.as_bytes())
            ),
            content,
        })
    }
}

/// The user that a message names, even if it is an incomplete CloudEvent. Without its user, it would use the memory of all events that have none.
pub(crate) fn user(headers: &BTreeMap<String, String>, body: &EventContent) -> Option<String> {
    let in_headers = attributes(headers).find_map(|(name, user)| (name == USER).then_some(user));
    // In the binary mode, or with another content type, the body is data, which may come from a stranger.
    let is_data = |kind: &String| {
        !kind
            .to_ascii_lowercase()
            .starts_with("application/cloudevents")
    };
    if in_headers.is_some()
        || headers
            .get("content-type")
            .map_or(headers.contains_key("ce-specversion"), is_data)
    {
        return in_headers;
    }
    let (mut in_body, _) = structured(body)?;
    in_body.get("specversion")?;
    in_body.remove(USER)
}

/// The attributes in the headers of a message, without those that [`fault`] names.
fn attributes(headers: &BTreeMap<String, String>) -> impl Iterator<Item = (String, String)> {
    headers
        .iter()
        .filter_map(|(name, value)| Some((name.strip_prefix("ce-")?.to_owned(), decoded(value)?)))
}

/// Says why the binding rejects a message. Replacing the invalid bytes would give different users the same name.
pub(crate) fn fault(headers: &BTreeMap<String, String>) -> Option<String> {
    let (name, _) = headers
        .iter()
        .find(|(name, value)| name.starts_with("ce-") && decoded(value).is_none())?;
    Some(format!("the escapes in its header {name} are not UTF-8"))
}

/// The value of a header without the quotes around it, and without its escapes.
fn decoded(value: &str) -> Option<String> {
    let quoted = value
        .strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'));
    let mut unquoted = String::new();
    let mut chars = quoted.unwrap_or(value).chars();
    while let Some(c) = chars.next() {
        unquoted.push(match c {
            '\\' if quoted.is_some() => chars.next().unwrap_or(c),
            _ => c,
        });
    }
    let text = percent_encoding::percent_decode_str(&unquoted).decode_utf8();
    text.ok().map(String::from)
}

/// True for `*/json` and `*/*+json`, whose data is a JSON value in the structured mode.
fn is_json(content_type: &str) -> bool {
    let kind = content_type.split(';').next().unwrap_or_default();
    let kind = kind.trim().to_ascii_lowercase();
    kind.ends_with("/json") || kind.ends_with("+json")
}

fn structured(body: &EventContent) -> Option<(BTreeMap<String, String>, EventContent)> {
    let EventData::Text(text) = &body.data else {
        return None;
    };
    let mut fields: Map<String, Value> = serde_json::from_str(&protected(text)).ok()?;
    let has_json = fields
        .get("datacontenttype")
        .and_then(Value::as_str)
        .is_none_or(is_json);
    let content = match (fields.remove("data_base64"), fields.remove("data")) {
        (Some(Value::String(encoded)), _) => EventContent {
            content_type: "application/octet-stream".to_owned(),
            data: match String::from_utf8(BASE64_STANDARD.decode(encoded).ok()?) {
                Ok(text) => EventData::Text(text),
                Err(bytes) => EventData::Bytes(bytes.into_bytes()),
            },
            extensions: BTreeMap::new(),
        },
        (_, Some(Value::String(text))) if !has_json => EventContent::json(text),
        (_, None | Some(Value::Null)) if !has_json => EventContent::json(""),
        (_, data) => EventContent::json(
            restored(&data.unwrap_or_else(|| json!({})).to_string()).into_owned(),
        ),
    };
    let attribute = |(name, value): (String, Value)| match value {
        Value::Null => None,
        Value::String(text) => Some((name, text)),
        other => Some((name, other.to_string())),
    };
    Some((fields.into_iter().filter_map(attribute).collect(), content))
}

/// An event of the ledger in the structured mode.
pub(crate) fn write(event: &Event) -> String {
    let content = &event.content;
    let mut attributes: Map<String, Value> = content
        .public_extensions()
        .map(|(name, value)| (name.clone(), json!(value)))
        .collect();
    let known = json!({
        "specversion": "1.0",
        "id": event.key,
        "source": event.source,
        "type": event.topic,
        "time": rfc3339(event.time_ns),
        "datacontenttype": content.content_type,
        "flow": event.flow,
    });
    attributes.extend(known.as_object().cloned().unwrap_or_default());
    let (name, data) = match &content.data {
        EventData::Text(text) if is_json(&content.content_type) => (
            "data",
            serde_json::from_str(&protected(text)).unwrap_or_else(|_| json!(text)),
        ),
        EventData::Text(text) => ("data", json!(text)),
        EventData::Bytes(bytes) => ("data_base64", json!(BASE64_STANDARD.encode(bytes))),
    };
    attributes.insert(name.to_owned(), data);
    restored(&Value::Object(attributes).to_string()).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(headers: &[(&str, &str)], body: &str) -> Option<ForeignEvent> {
        let headers = headers
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        ForeignEvent::read(&headers.collect(), &EventContent::json(body))
    }

    #[test]
    fn an_incomplete_event_keeps_its_user_and_data_names_none() {
        let named = |header: &str, body: &str| {
            user(
                &[(header.to_owned(), "a%40b".to_owned())].into(),
                &EventContent::json(body),
            )
        };
        let event = r#"{"specversion":"1.0","manesuser":"ada"}"#;
        assert_eq!(named("ce-manesuser", event).as_deref(), Some("a@b"));
        assert_eq!(named("other", event).as_deref(), Some("ada"));
        assert_eq!(named("ce-specversion", event), None);
        assert_eq!(named("other", r#"{"manesuser":"ada"}"#), None);
    }

    #[test]
    fn both_modes_give_the_same_event() {
        let data = r#"{"n":25000000000000000001}"#;
        let whole = format!(
            r#"{{"specversion":"1.0","id":"7","source":"/my shop","type":"order","toagent":"a","data":{data}}}"#
        );
        let structured = read(
            &[(
                "content-type",
                "application/cloudevents+json; charset=utf-8",
            )],
            &whole,
        )
        .unwrap();
        assert_eq!(structured.content.data, EventData::Text(data.to_owned()));
        assert_eq!(
            structured.content.extensions.keys().collect::<Vec<_>>(),
            ["ceid", "cesource", "cetype"]
        );
        let headers = [
            ("ce-specversion", "1.0"),
            ("ce-id", "7"),
            ("ce-source", "/my%20shop"),
            ("ce-type", "order"),
        ];
        assert_eq!(read(&headers, data).as_ref(), Some(&structured));
        assert_eq!(read(&[], &whole).as_ref(), Some(&structured));
        assert_ne!(
            read(&[], &whole.replace("shop", "bank")).unwrap().id,
            structured.id
        );
    }

    #[test]
    fn headers_are_decoded_as_the_binding_says() {
        assert_eq!(decoded(r#""a \"b\" %C3%BC""#).unwrap(), r#"a "b" ü"#);
        assert_eq!(decoded(r#"a\b""#).unwrap(), r#"a\b""#);
        for (value, is_valid) in [
            ("M%C3%BCller", true),
            ("M%FCller", false),
            ("%C0%A0", false),
        ] {
            let headers = BTreeMap::from([("ce-manesuser".to_owned(), value.to_owned())]);
            assert_eq!(fault(&headers).is_none(), is_valid);
            assert_eq!(user(&headers, &EventContent::json("")).is_some(), is_valid);
        }
    }

    #[test]
    fn only_json_types_have_json_data() {
        for (kind, data, expected) in [
            ("application/x-ndjson", r#","data":"1\n2""#, "1\n2"),
            ("text/plain; name=json", r#","data":"a""#, "a"),
            (
                "application/LD+JSON; charset=utf-8",
                r#","data":"a""#,
                r#""a""#,
            ),
            ("text/plain", "", ""),
        ] {
            let whole = format!(
                r#"{{"specversion":"1.0","id":"7","source":"s","type":"t","datacontenttype":"{kind}"{data}}}"#
            );
            let event = read(&[], &whole).unwrap();
            assert_eq!(event.content.data.to_text(), expected);
        }
    }

    #[test]
    fn other_messages_are_plain_data() {
        let whole = r#"{"specversion":"1.0","id":"7","source":"s","type":"t"}"#;
        assert_eq!(read(&[("content-type", "application/json")], whole), None);
        assert_eq!(read(&[], r#"{"id":"7","source":"s","type":"t"}"#), None);
        assert_eq!(
            read(&[], &whole.replace('}', r#","data_base64":"?"}"#)),
            None
        );
    }
}
