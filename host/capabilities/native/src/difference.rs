//! Says where a request differs from the recorded one.

use crate::transcript::{END, Message};
use manes_policy::diff::Difference;
use serde_json::Value as Json;

/// The bytes that are shown before and after the first different one.
const CONTEXT_BYTES: usize = 60;

/// Compares a recorded request with the most similar one that the program has `made` instead.
pub(crate) fn between<'a>(
    recorded: Option<&Message>,
    made: impl Iterator<Item = &'a Message>,
) -> Difference {
    let likeness = |made: &&Message| {
        recorded
            .filter(|old| old.kind == made.kind)
            .map(|old| equal_bytes(&old.json, &made.json))
    };
    match (recorded, made.max_by_key(likeness)) {
        (Some(old), Some(new)) if old.kind == new.kind => {
            let mut found = first(
                String::new(),
                &Json::from(&*old.json),
                &Json::from(&*new.json),
            );
            found.path = format!(
                "{} at {}",
                name(old),
                found
                    .path
                    .trim_start_matches("[0].")
                    .trim_start_matches('.')
            );
            found
        }
        (old, new) => Difference {
            path: "its next request".to_owned(),
            expected: show(old),
            actual: show(new),
        },
    }
}

pub(crate) fn show(message: Option<&Message>) -> String {
    let Some(message) = message else {
        return "nothing".to_owned();
    };
    format!(
        "{} {}",
        name(message),
        excerpt(&message.json, CONTEXT_BYTES)
    )
}

fn name(message: &Message) -> &str {
    match message.kind.as_str() {
        "chat.ask" | "chat.complete" | "relay.send" => "a request to a model",
        "http.send" => "an HTTP request",
        "tools.call" => "a call of a tool",
        END => "its result",
        other => other,
    }
}

/// Descends into both values, and into the JSON that their texts contain.
fn first(path: String, old: &Json, new: &Json) -> Difference {
    let inner = match (old, new) {
        (Json::Array(old), Json::Array(new)) => {
            let found = old
                .iter()
                .zip(new)
                .enumerate()
                .find(|(_, (old, new))| old != new);
            found.map(|(place, (old, new))| first(format!("{path}[{place}]"), old, new))
        }
        (Json::Object(old), Json::Object(new)) => old.iter().find_map(|(key, old)| {
            let new = new.get(key).filter(|new| *new != old)?;
            Some(first(format!("{path}.{key}"), old, new))
        }),
        (Json::String(old), Json::String(new)) => {
            let parsed = old.parse::<Json>().ok().zip(new.parse::<Json>().ok());
            parsed
                .filter(|(old, new)| old != new)
                .map(|(old, new)| first(path.clone(), &old, &new))
        }
        _ => None,
    };
    inner.unwrap_or_else(|| {
        let (old, new) = (old.to_string(), new.to_string());
        let at = equal_bytes(&old, &new);
        Difference {
            path,
            expected: excerpt(&old, at),
            actual: excerpt(&new, at),
        }
    })
}

fn equal_bytes(old: &str, new: &str) -> usize {
    old.bytes()
        .zip(new.bytes())
        .take_while(|(old, new)| old == new)
        .count()
}

fn excerpt(text: &str, at: usize) -> String {
    let (rest, after) = text.split_at(text.floor_char_boundary(at + CONTEXT_BYTES));
    let (before, shown) = rest.split_at(rest.floor_char_boundary(at.saturating_sub(CONTEXT_BYTES)));
    let dots = |cut: &str| if cut.is_empty() { "" } else { "…" };
    [dots(before), shown, dots(after)].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_place_is_found_inside_a_body() {
        let request = |model: &str, text: &str| {
            let body = json!({ "messages": [{ "content": "hello" }, { "content": text }] });
            Message::new(
                "relay.send",
                &json!([{ "model": model, "body": body.to_string() }]),
            )
        };
        let made = [request("a", "took 7 ms"), request("b", "other")];
        let found = between(Some(&request("a", "took 5 ms")), made.iter());
        assert_eq!(
            found.path,
            "a request to a model at body.messages[1].content"
        );
        assert_eq!(
            [found.expected, found.actual],
            [r#""took 5 ms""#, r#""took 7 ms""#]
        );
    }
}
