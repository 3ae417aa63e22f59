//! Scores of evaluated cases, and the comparison of two versions.

use super::case::{ExpectedEvent, TestCase, json, text};
use super::transcript::CaseOutcome;
use manes_policy::wildcard::matches_text;
use serde::Serialize;
use serde_json::Value as Json;

/// A difference with a smaller probability is not explained by chance.
pub(super) const SIGNIFICANT: f64 = 0.05;

/// Results of a case in one version, as the mean of its runs.
#[derive(Debug, Clone, Default, Serialize)]
pub(super) struct CaseScore {
    /// From 0 to 1.
    pub(super) score: f64,
    /// Money for language models in one run, in millionths of a US dollar.
    pub(super) cost: u64,
    /// Missing events and failures, from the first run that has any.
    pub(super) notes: Vec<String>,
}

impl CaseScore {
    pub(super) fn mean(scores: &[Self]) -> Self {
        let count = scores.len().max(1);
        Self {
            score: scores.iter().map(|run| run.score).sum::<f64>() / as_float(count),
            cost: scores.iter().map(|run| run.cost).sum::<u64>() / count as u64,
            notes: scores
                .iter()
                .find(|run| !run.notes.is_empty())
                .map(|run| run.notes.clone())
                .unwrap_or_default(),
        }
    }
}

/// The number of cases is far below the largest exact integer of a float.
#[expect(clippy::cast_precision_loss, reason = "counts of cases are small")]
fn as_float(count: usize) -> f64 {
    count as f64
}

/// The share of the expected events and failures that came, and the missing ones.
pub(super) fn by_expectation(case: &TestCase, outcome: &CaseOutcome) -> (f64, Vec<String>) {
    let mut events: Vec<_> = outcome.events.iter().collect();
    let mut missing = Vec::new();
    for expected in &case.expect {
        let is_expected = |event: &&super::transcript::ActualEvent| {
            event.topic == expected.topic
                && expected
                    .agent
                    .as_ref()
                    .is_none_or(|agent| *agent == event.agent)
                && has_data(expected, &event.data)
        };
        match events.iter().position(is_expected) {
            Some(place) => {
                events.remove(place);
            }
            None => missing.push(match expected.example() {
                Some(data) => format!("no event {} with {}", expected.topic, text(data)),
                None => format!("no event {}", expected.topic),
            }),
        }
    }
    // A failure that was rated as bad is no goal.
    let failures: &[_] = if case.avoid.is_empty() {
        &case.fail
    } else {
        &[]
    };
    for expected in failures {
        let is_expected = |failure: &super::transcript::ActualFailure| {
            failure.agent == expected.agent && failure.status == *expected.status.get_ref()
        };
        if !outcome.failures.iter().any(is_expected) {
            let status = expected.status.get_ref();
            missing.push(format!("{} did not fail with {status}", expected.agent));
        }
    }
    let all = case.expect.len() + failures.len();
    if all == 0 {
        return (
            f64::from(outcome.failures.is_empty() && !outcome.events.is_empty()),
            missing,
        );
    }
    let found = all - missing.len();
    (as_float(found) / as_float(all), missing)
}

fn has_data(expected: &ExpectedEvent, actual: &str) -> bool {
    let parsed = |data: &str| serde_json::from_str(data).unwrap_or_else(|_| Json::from(data));
    match (&expected.data, &expected.like) {
        (Some(data), _) => includes(&json(data), &parsed(actual)),
        (None, Some(like)) => resembles(&parsed(&text(like)), &parsed(actual)),
        (None, None) => true,
    }
}

/// True if an answer has the numbers, flags and labels of the example. Its sentences and its lists of objects can be any.
fn resembles(example: &Json, actual: &Json) -> bool {
    let is_label = |text: &str| {
        text.chars()
            .all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
    };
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

/// How the second version differs from the first.
#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct Comparison {
    /// Number of cases with a higher score.
    pub(crate) better: usize,
    /// Number of cases with a lower score.
    pub(crate) worse: usize,
    /// Number of cases with the same score.
    pub(super) equal: usize,
    /// Probability of such a difference between two versions that are equally good.
    pub(crate) p: f64,
}

impl Comparison {
    /// Compares the scores before and after a change.
    pub(crate) fn new(pairs: &[(f64, f64)]) -> Self {
        let better = pairs
            .iter()
            .filter(|(before, after)| after > before)
            .count();
        let worse = pairs
            .iter()
            .filter(|(before, after)| after < before)
            .count();
        Self {
            better,
            worse,
            equal: pairs.len() - better - worse,
            p: sign_test(better, worse),
        }
    }

    pub(crate) fn is_significant(&self) -> bool {
        self.p < SIGNIFICANT
    }
}

/// The two-sided sign test: the probability that a fair coin falls at least as unevenly.
fn sign_test(better: usize, worse: usize) -> f64 {
    let all = better + worse;
    // Logarithms, because the probability of one outcome can be too small for a float.
    let mut outcome = -as_float(all) * std::f64::consts::LN_2;
    let mut tail = outcome.exp();
    for heads in 1..=better.min(worse) {
        outcome += (as_float(all - heads + 1) / as_float(heads)).ln();
        tail += outcome.exp();
    }
    (2.0 * tail).min(1.0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_sign_test_has_the_known_values() {
        let rounded = |better, worse| (sign_test(better, worse) * 10_000.0).round() / 10_000.0;
        assert_eq!(
            [(0, 0), (5, 0), (7, 0), (14, 3), (5, 5)].map(|(better, worse)| rounded(better, worse)),
            [1.0, 0.0625, 0.0156, 0.0127, 1.0]
        );
        assert!(sign_test(3000, 0) < 1e-100 && sign_test(1500, 1500) > 0.99);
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
