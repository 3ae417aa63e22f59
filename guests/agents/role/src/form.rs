//! Deliveries of webhooks that are forms.

use serde::de::IgnoredAny;
use serde_json::{Map, Value, json};

const FORM: &str = "application/x-www-form-urlencoded";

/// The JSON in a form's only field `payload`, where GitHub has it, or else an object of the fields. `None` if the body is no form in UTF-8.
pub(super) fn as_json(content_type: &str, body: &[u8]) -> Option<String> {
    let is_json = |bytes: &[u8]| serde_json::from_slice::<IgnoredAny>(bytes).is_ok();
    let media = content_type.split(';').next().unwrap_or_default().trim();
    // `curl --data` calls every body a form.
    let is_form = body.contains(&b'=') && !body.contains(&b' ') && !is_json(body);
    if !media.eq_ignore_ascii_case(FORM) || !is_form {
        return None;
    }
    let fields: Vec<(String, String)> = form_urlencoded::parse(body).into_owned().collect();
    let text = match fields.as_slice() {
        [(name, value)] if name == "payload" && is_json(value.as_bytes()) => value.clone(),
        _ => object(fields).to_string(),
    };
    // The decoder writes U+FFFD for invalid bytes.
    let sent = body
        .windows(9)
        .filter(|part| part.eq_ignore_ascii_case(b"%EF%BF%BD"));
    (text.matches('\u{fffd}').count() <= sent.count()).then_some(text)
}

/// A repeated field becomes a list.
fn object(fields: Vec<(String, String)>) -> Value {
    let mut object = Map::new();
    for (name, value) in fields {
        match object.entry(name).or_insert(Value::Null) {
            first @ Value::Null => *first = value.into(),
            Value::Array(all) => all.push(value.into()),
            first => *first = json!([first.take(), value]),
        }
    }
    object.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_form_is_decoded() {
        for (body, json) in [
            ("payload=%7B%22a%22%3A+1.10%7D", Some(r#"{"a": 1.10}"#)),
            (
                "a=K%C3%B6ln&b=1&b=2&b=",
                Some(r#"{"a":"Köln","b":["1","2",""]}"#),
            ),
            (r#"{"url":"?a=1+2%20"}"#, None),
            ("a=K%F6ln", None),
            ("Is 1 + 1 = 2?", None),
        ] {
            let read = as_json(&format!("{FORM}; charset=utf-8"), body.as_bytes());
            assert_eq!(read.as_deref(), json);
            assert_eq!(as_json("text/plain", body.as_bytes()), None);
        }
    }
}
