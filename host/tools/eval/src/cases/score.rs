//! Scores of evaluated cases.

use super::case::{TestCase, text};
use super::expected::has_data;
use super::transcript::CaseOutcome;
use crate::sign_test::as_float;
use serde::Serialize;

/// Results of a case in one version, as the mean of its runs.
#[derive(Debug, Clone, Default, Serialize)]
pub struct CaseScore {
    /// From 0 to 1.
    pub score: f64,
    /// Money for language models in one run, in millionths of a US dollar.
    pub cost: u64,
    /// Missing events and failures, from the first run that has any.
    pub notes: Vec<String>,
}

impl CaseScore {
    #[must_use]
    pub fn mean(scores: &[Self]) -> Self {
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
