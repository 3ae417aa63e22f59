//! Tells other values from other words in the arguments of two calls.
//!
//! A model never words a note twice in the same way, so equal arguments are too much to ask for. When in doubt, a text counts as a
//! value: a needless report costs a look, and a missed one can cost money.

use serde_json::{Map, Value as Json};
use std::collections::BTreeSet;

/// A field whose name ends in one of these words is free text.
const NOTES: [&str; 6] = [
    "note",
    "comment",
    "memo",
    "remark",
    "explanation",
    "justification",
];
/// Such a field is free text if it has several words. A single word is often a code, such as `fraudulent`.
const REASONS: [&str; 2] = ["reason", "why"];
/// Such a field may be the point of its call. It is free text too, unless it is gone or a number in it was replaced.
const TEXTS: [&str; 12] = [
    "answer",
    "reply",
    "message",
    "text",
    "body",
    "content",
    "description",
    "summary",
    "subject",
    "title",
    "detail",
    "question",
];
/// Such a field is a value, however long it is.
const VALUES: [&str; 16] = [
    "sql",
    "query",
    "statement",
    "filter",
    "code",
    "script",
    "command",
    "cmd",
    "patch",
    "data",
    "contents",
    "buffer",
    "address",
    "name",
    "path",
    "to",
];
/// Any other field is free text from this number of words, unless its numbers differ.
const SENTENCE_WORDS: usize = 6;

/// The fields about which the user knows better. A name stands for each path that contains it.
#[derive(Debug, Clone, Default)]
pub struct Likeness {
    /// These may differ in any way.
    pub free: Vec<String>,
    /// These must be equal.
    pub exact: Vec<String>,
}

/// The paths at which two values differ, such as `body.items.price`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Differences {
    /// These make the calls different.
    pub values: BTreeSet<String>,
    /// These are free text.
    pub words: BTreeSet<String>,
}

impl Differences {
    /// True if not even a word differs.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.values.is_empty() && self.words.is_empty()
    }
}

impl Likeness {
    /// Compares two values. A text that holds a JSON object or list is compared as that.
    #[must_use]
    pub fn compare(&self, before: &Json, after: &Json) -> Differences {
        let mut found = Differences::default();
        self.walk("", Some(before), Some(after), &mut found);
        found
    }

    fn walk(
        &self,
        path: &str,
        before: Option<&Json>,
        after: Option<&Json>,
        found: &mut Differences,
    ) {
        match (before, after) {
            _ if before == after => {}
            _ if names(&self.free, path) => found.words.extend([path.to_owned()]),
            (Some(Json::Number(one)), Some(Json::Number(other))) if is_same_number(one, other) => {}
            (Some(Json::Object(one)), Some(Json::Object(other))) => {
                for name in one.keys().chain(other.keys()).collect::<BTreeSet<_>>() {
                    let path = format!("{path}.{name}");
                    self.walk(
                        path.trim_start_matches('.'),
                        one.get(name),
                        other.get(name),
                        found,
                    );
                }
            }
            (Some(Json::Array(one)), Some(Json::Array(other))) if one.len() == other.len() => {
                for (one, other) in one.iter().zip(other) {
                    self.walk(path, Some(one), Some(other), found);
                }
            }
            (Some(Json::String(one)), Some(Json::String(other)))
                if let Some((one, other)) = nested(one).zip(nested(other)) =>
            {
                self.walk(path, Some(&one), Some(&other), found);
            }
            _ if !names(&self.exact, path) && is_reworded(path, before, after) => {
                found.words.extend([path.to_owned()])
            }
            _ => found.values.extend([path.to_owned()]),
        }
    }
}

fn names(fields: &[String], path: &str) -> bool {
    let path = format!(".{path}.");
    fields
        .iter()
        .any(|field| path.contains(&format!(".{field}.")))
}

/// `40` is `40.0`, but two long ids that round to one float differ.
fn is_same_number(one: &serde_json::Number, other: &serde_json::Number) -> bool {
    one.to_string().trim_end_matches(".0") == other.to_string().trim_end_matches(".0")
}

/// The JSON object or list that a text holds.
#[must_use]
pub fn nested(text: &str) -> Option<Json> {
    serde_json::from_str(text)
        .ok()
        .filter(|json: &Json| json.is_object() || json.is_array())
}

fn is_reworded(path: &str, before: Option<&Json>, after: Option<&Json>) -> bool {
    let [Some(before), Some(after)] = [before, after].map(|value| {
        value
            .filter(|value| !value.is_null())
            .map_or(Some(""), Json::as_str)
    }) else {
        return false;
    };
    let word = last_word(path);
    let is_in = |words: &[&str]| {
        words
            .iter()
            .any(|known| word == *known || word.strip_suffix('s') == Some(known))
    };
    let [one, other] = [before, after].map(word_count);
    let is_markup = before.trim_start().starts_with('<');
    match () {
        () if is_in(&NOTES) => true,
        () if is_in(&VALUES) || is_markup => false,
        () if is_in(&REASONS) => one.max(other) > 1,
        () if is_in(&TEXTS) => {
            one.max(other) > 1
                && one.min(other) > 0
                && !(lacks_number(before, after) && lacks_number(after, before))
        }
        () => one.min(other) >= SENTENCE_WORDS && numbers(before) == numbers(after),
    }
}

/// `note` for `body.customer_note` and `customerNote`.
fn last_word(path: &str) -> String {
    let last = path
        .rsplit(|c: char| !c.is_alphanumeric())
        .find(|word| !word.is_empty())
        .unwrap_or_default();
    let start = last
        .rfind(char::is_uppercase)
        .filter(|_| last.ends_with(char::is_lowercase));
    last.get(start.unwrap_or(0)..)
        .unwrap_or(last)
        .to_lowercase()
}

/// Chinese and Japanese need no spaces, and about two characters for a word.
#[must_use]
pub fn word_count(text: &str) -> usize {
    let dense = text
        .chars()
        .filter(|c| ('\u{3040}'..='\u{9fff}').contains(c))
        .count();
    text.split_whitespace().count() + dense / 2
}

/// The words with digits, in order.
fn numbers(text: &str) -> Vec<&str> {
    let words = text
        .split(|c: char| !c.is_ascii_alphanumeric() && !".,-".contains(c))
        .map(|word| word.trim_end_matches(['.', ',', '-']));
    words
        .filter(|word| word.contains(|c: char| c.is_ascii_digit()))
        .collect()
}

/// True if `other` names an amount or an id that `text` does not.
fn lacks_number(text: &str, other: &str) -> bool {
    let own = numbers(text);
    numbers(other).iter().any(|number| !own.contains(number))
}

/// The fields of a query or a form.
#[must_use]
pub fn form(text: &str) -> Json {
    let mut fields = Map::new();
    for (name, value) in form_urlencoded::parse(text.as_bytes()) {
        match fields.entry(name).or_insert(Json::Null) {
            first @ Json::Null => *first = value.into(),
            Json::Array(values) => values.push(value.into()),
            first => *first = vec![first.take(), value.into()].into(),
        }
    }
    fields.into()
}

/// The body of a request as data: JSON, the fields of a form, a text, or the hash of other bytes.
#[must_use]
pub fn body(bytes: &[u8]) -> Json {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return manes_format::ids::Digest::of(bytes).to_string().into();
    };
    let is_form = text.contains('=') && !text.contains(char::is_whitespace);
    serde_json::from_str(text).unwrap_or_else(|_| if is_form { form(text) } else { text.into() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn is_value(likeness: &Likeness, field: &str, before: Json, after: Json) -> bool {
        let found = likeness.compare(&json!({ field: before }), &json!({ field: after }));
        assert!(!found.is_empty(), "{field}");
        !found.values.is_empty()
    }

    #[test]
    fn only_free_text_may_differ() {
        for (field, before, after, expected) in [
            ("note", "w1", "w2", false),
            ("customerNotes", "ticket 1", "", false),
            ("reason", "It came broken", "Damaged", false),
            ("reason", "商品已经损坏", "收到时是坏的", false),
            (
                "grund",
                "Das Paket A7 kam leider kaputt an",
                "Die Ware in A7 war bei Ankunft defekt",
                false,
            ),
            (
                "body",
                "We refund $40.",
                "You get 40 dollars in 3 days",
                false,
            ),
            ("body", "We refund 40 EUR", "We refund 400 EUR", true),
            ("body", "We refund 40EUR", "We refund 400EUR", true),
            ("message", "refund A7", "refund B9", true),
            ("body", "We refund it", "", true),
            (
                "plan",
                "move it from shelf 1 to shelf 2",
                "move it from shelf 2 to shelf 1",
                true,
            ),
            ("reason", "duplicate", "fraudulent", true),
            (
                "plan",
                "pay 40 to the customer by Friday",
                "pay 50 to the customer by Friday",
                true,
            ),
            ("amount", "40 EUR", "40 USD", true),
            ("payee", "Ada Lovelace", "Bob Smith", true),
            ("note_id", "n1", "n2", true),
            (
                "sql",
                "DELETE FROM a WHERE b IS NULL",
                "DELETE FROM a WHERE b IS NOT NULL",
                true,
            ),
            (
                "body",
                "<pay to='ada' sum='1'/>",
                "<pay to='bob' sum='1'/>",
                true,
            ),
            ("text", r#"{"amount": 1}"#, r#"{"amount": 2}"#, true),
        ] {
            assert_eq!(
                is_value(&Likeness::default(), field, json!(before), json!(after)),
                expected,
                "{field}: {before}"
            );
        }
    }

    #[test]
    fn numbers_are_compared_exactly() {
        let usual = Likeness::default();
        assert!(usual.compare(&json!([40]), &json!([40.0])).is_empty());
        assert!(is_value(
            &usual,
            "id",
            json!(1_u64 << 60),
            json!((1_u64 << 60) + 1)
        ));
    }

    #[test]
    fn the_user_can_name_fields() {
        let own = Likeness {
            free: vec!["id".into()],
            exact: vec!["note".into()],
        };
        assert!(!is_value(&own, "id", json!(1), json!(2)));
        assert!(is_value(&own, "paid", json!(1), json!(2)));
        assert!(is_value(&own, "note", json!("a b"), json!("b a")));
    }

    #[test]
    fn a_form_keeps_repeated_fields() {
        assert_eq!(
            body(b"a=1&note=so+sorry&a=2&a=3"),
            json!({ "a": ["1", "2", "3"], "note": "so sorry" })
        );
    }
}
