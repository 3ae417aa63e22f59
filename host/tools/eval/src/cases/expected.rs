//! Whether the data of an event fits an `[[expect]]` that need not match word for word.

use super::case::{ExpectedEvent, TestCase, json, text};
use manes_policy::likeness::word_count;
use manes_policy::wildcard::matches_text;
use serde_json::Value as Json;

/// True if `actual` fits the `data` of a lasting case, which is a pattern in a test as well as in an evaluation.
pub(super) fn fits_pattern(case: &TestCase, expected: &ExpectedEvent, actual: &str) -> bool {
    case.lasting && expected.data.is_some() && has_data(expected, actual)
}

pub(super) fn has_data(expected: &ExpectedEvent, actual: &str) -> bool {
    let parsed = |data: &str| serde_json::from_str(data).unwrap_or_else(|_| Json::from(data));
    match (&expected.data, &expected.like) {
        (Some(data), _) => includes(&json(data), &parsed(actual)),
        (None, Some(like)) => resembles(&parsed(&text(like)), &parsed(actual)),
        (None, None) => true,
    }
}

/// True if an answer has the numbers, flags and labels of the example. Its sentences and its lists of objects can be any.
fn resembles(example: &Json, actual: &Json) -> bool {
    let is_label = |text: &str| word_count(text) <= 1;
    let is_free =
        |item: &Json| item.is_object() || item.as_str().is_some_and(|text| !is_label(text));
    match (example, actual) {
        (Json::Object(example), Json::Object(actual)) => example.iter().all(|(name, value)| {
            actual
                .get(name)
                .is_some_and(|actual| resembles(value, actual))
        }),
        (Json::Array(example), Json::Array(_)) if example.iter().any(is_free) => true,
        (Json::String(_), Json::String(actual)) if is_free(example) => !actual.trim().is_empty(),
        _ => includes(example, actual),
    }
}

/// True if `actual` has all expected fields. An expected text can have the wildcard `*`.
fn includes(expected: &Json, actual: &Json) -> bool {
    match (expected, actual) {
        (Json::Object(expected), Json::Object(actual)) => expected.iter().all(|(name, value)| {
            let actual = actual.get(name);
            actual.is_some_and(|actual| includes(value, actual))
        }),
        (Json::Array(expected), Json::Array(actual)) => {
            let pairs = || expected.iter().zip(actual);
            expected.len() == actual.len() && pairs().all(|(one, other)| includes(one, other))
        }
        (Json::String(expected), Json::String(actual)) => matches_text(expected, actual),
        (Json::Number(expected), Json::Number(actual)) => expected.as_f64() == actual.as_f64(),
        _ => expected == actual,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn single_words_are_compared_and_sentences_are_not() {
        for (example, actual) in [
            ("12.50", "999.00"),
            ("ada@example.com", "bob@example.com"),
            ("zulässig", "abgelehnt"),
            ("Yes.", "No."),
        ] {
            assert!(
                !resembles(&json!({ "a": example }), &json!({ "a": actual })),
                "{example}"
            );
        }
        assert!(resembles(&json!("It is paid."), &json!("We have paid.")));
    }

    #[test]
    fn an_answer_resembles_another_in_all_but_its_sentences() {
        let answer = |ok, team, why| json!({ "ok": ok, "team": team, "why": why });
        let example = answer(true, "billing", "It came back.");
        assert!(resembles(&example, &answer(true, "billing", "Returned")));
        assert!(!resembles(&example, &answer(false, "billing", "Returned")));
        assert!(!resembles(&example, &answer(true, "sales", "Returned")));
        assert!(!resembles(&example, &answer(true, "billing", "")));
    }

    #[test]
    fn expected_data_is_a_part_of_the_actual_data() {
        let actual = json!({ "ok": true, "why": "The parcel came back.", "days": 5.0 });
        assert!(includes(&json!({ "ok": true, "days": 5 }), &actual));
        assert!(includes(&json!({ "why": "*parcel*" }), &actual));
        assert!(!includes(&json!({ "why": "*letter*" }), &actual));
        assert!(!includes(&json!({ "order": "A7" }), &actual));
        assert!(!includes(&json!([1]), &json!([1, 2])));
    }
}
