//! Finds the first difference between two values and names its place by their type.

use manes_format::cbor::Item;
use manes_format::value::Value;
use std::fmt::Write as _;

/// Longest text of a value in a message, in characters.
const SHOWN_MAX: usize = 120;

/// The first place at which two values differ.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Difference {
    /// The place, for example `headers[2].1` or `options.timeout`.
    pub path: String,
    /// The recorded value at this place.
    pub expected: String,
    /// The value of the replay at this place.
    pub actual: String,
}

/// The first difference between two values of one type; `None` if they are equal.
#[must_use]
pub fn first_difference(path: &str, expected: &Value, actual: &Value) -> Option<Difference> {
    if expected == actual {
        return None;
    }
    let inner = match (expected, actual) {
        (Value::List(a), Value::List(b)) | (Value::Tuple(a), Value::Tuple(b)) => {
            let place = a.iter().zip(b).position(|(a, b)| a != b);
            place.and_then(|i| first_difference(&format!("{path}[{i}]"), a.get(i)?, b.get(i)?))
        }
        (Value::Record(a), Value::Record(b)) => a
            .iter()
            .zip(b)
            .find(|(a, b)| a != b)
            .and_then(|((name, a), (_, b))| first_difference(&format!("{path}.{name}"), a, b)),
        (Value::Variant(a, Some(x)), Value::Variant(b, Some(y))) if a == b => {
            first_difference(&format!("{path}.{a}"), x, y)
        }
        (Value::Option(Some(x)), Value::Option(Some(y))) => {
            first_difference(&format!("{path}.some"), x, y)
        }
        (Value::Result(Ok(Some(x))), Value::Result(Ok(Some(y)))) => {
            first_difference(&format!("{path}.ok"), x, y)
        }
        (Value::Result(Err(Some(x))), Value::Result(Err(Some(y)))) => {
            first_difference(&format!("{path}.err"), x, y)
        }
        (Value::Bytes(a), Value::Bytes(b)) => bytes(path, a, b),
        (Value::String(a), Value::String(b)) if a.len().max(b.len()) > SHOWN_MAX => {
            long_text(path, a, b)
        }
        _ => None,
    };
    // Lists of different lengths and different cases have no inner difference. The values
    // themselves differ.
    Some(inner.unwrap_or_else(|| Difference {
        path: path.to_owned(),
        expected: show(expected),
        actual: show(actual),
    }))
}

/// The first difference between two items; `None` if they are equal. The fields of maps are named
/// by their keys.
#[must_use]
pub fn first_item_difference(path: &str, expected: &Item, actual: &Item) -> Option<Difference> {
    match (expected, actual) {
        _ if expected == actual => None,
        (Item::Map(a), Item::Map(b)) => {
            let value = |pairs: &[(Item, Item)], key: &Item| {
                pairs
                    .iter()
                    .find(|(known, _)| known == key)
                    .map(|(_, value)| value.clone())
            };
            let differs = |key: &&Item| value(a, key) != value(b, key);
            let key = a.iter().chain(b).map(|(key, _)| key).find(differs)?;
            let name = key.to_json_key();
            let path = if path.is_empty() {
                name
            } else {
                format!("{path}.{name}")
            };
            match (value(a, key), value(b, key)) {
                (Some(expected), Some(actual)) => first_item_difference(&path, &expected, &actual),
                (expected, actual) => {
                    let shown = |item: Option<Item>| {
                        item.map_or_else(|| NOTHING.to_owned(), |item| show_item(&item))
                    };
                    Some(Difference {
                        path,
                        expected: shown(expected),
                        actual: shown(actual),
                    })
                }
            }
        }
        (Item::Text(a), Item::Text(b)) => {
            first_difference(path, &Value::String(a.clone()), &Value::String(b.clone()))
        }
        (Item::Bytes(a), Item::Bytes(b)) => bytes(path, a, b),
        _ => Some(Difference {
            path: path.to_owned(),
            expected: show_item(expected),
            actual: show_item(actual),
        }),
    }
}

/// Text for a missing field.
const NOTHING: &str = "(nothing)";

fn show_item(item: &Item) -> String {
    cut(item.to_json().to_string())
}

fn bytes(path: &str, a: &[u8], b: &[u8]) -> Option<Difference> {
    let at = a
        .iter()
        .zip(b)
        .position(|(a, b)| a != b)
        .unwrap_or_else(|| a.len().min(b.len()));
    let around = |bytes: &[u8]| {
        let shown = bytes.get(at..bytes.len().min(at + 16)).unwrap_or_default();
        format!("{} of {} bytes", manes_format::ids::hex(shown), bytes.len())
    };
    Some(Difference {
        path: format!("{path}[{at}..]"),
        expected: around(a),
        actual: around(b),
    })
}

fn long_text(path: &str, a: &str, b: &str) -> Option<Difference> {
    let at = a.chars().zip(b.chars()).take_while(|(a, b)| a == b).count();
    let around = |text: &str| {
        format!(
            "{:?}",
            text.chars()
                .skip(at.saturating_sub(8))
                .take(48)
                .collect::<String>()
        )
    };
    Some(Difference {
        path: format!("{path}[char {at}]"),
        expected: around(a),
        actual: around(b),
    })
}

/// A value as text for people, cut after 120 characters.
#[must_use]
pub fn show(value: &Value) -> String {
    let mut text = String::new();
    // Writing into a String cannot fail.
    let _ = write!(text, "{value}");
    cut(text)
}

fn cut(text: String) -> String {
    match text.char_indices().nth(SHOWN_MAX) {
        Some((cut, _)) => format!("{}…", text.get(..cut).unwrap_or_default()),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_difference_is_named_by_its_path() {
        let request = |path: &str, n: u32| {
            Value::Record(vec![
                ("path".into(), Value::String(path.into())),
                (
                    "sizes".into(),
                    Value::List(vec![Value::U32(1), Value::U32(n)]),
                ),
            ])
        };
        assert_eq!(
            first_difference("request", &request("/", 2), &request("/", 2)),
            None
        );
        let difference =
            first_difference("request", &request("/", 2), &request("/", 3)).expect("they differ");
        assert_eq!(difference.path, "request.sizes[1]");
        assert_eq!(
            (difference.expected.as_str(), difference.actual.as_str()),
            ("2", "3")
        );
    }

    #[test]
    fn a_field_that_is_only_on_one_side_is_named() {
        let item = |json: serde_json::Value| Item::from_json(&json);
        let run = item(serde_json::json!({ "data": "x", "extensions": { "mood": "good" } }));
        let more = item(
            serde_json::json!({ "data": "x", "extensions": { "mood": "good", "approved": true } }),
        );
        assert_eq!(first_item_difference("", &run, &run), None);
        let difference = first_item_difference("", &more, &run).expect("they differ");
        assert_eq!(difference.path, "extensions.approved");
        assert_eq!(
            (difference.expected.as_str(), difference.actual.as_str()),
            ("true", "(nothing)")
        );
        let difference = first_item_difference("", &run, &more).expect("they differ");
        assert_eq!(
            (difference.expected.as_str(), difference.actual.as_str()),
            ("(nothing)", "true")
        );
    }

    #[test]
    fn nan_payloads_and_signed_zeros_differ() {
        assert!(first_difference("x", &Value::F64(0), &Value::F64(1 << 63)).is_some());
        assert!(
            first_difference("x", &Value::F32(0x7fc0_0000), &Value::F32(0x7fc0_0001)).is_some()
        );
        assert!(
            first_difference("x", &Value::F32(0x7fc0_0000), &Value::F32(0x7fc0_0000)).is_none()
        );
    }
}
