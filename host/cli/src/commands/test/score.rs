//! Scores of evaluated cases, and the comparison of two versions.

use super::case::{TestCase, text};
use super::expected::has_data;
use super::transcript::CaseOutcome;

use serde::Serialize;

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

    #[test]
    fn the_sign_test_has_the_known_values() {
        let rounded = |better, worse| (sign_test(better, worse) * 10_000.0).round() / 10_000.0;
        assert_eq!(
            [(0, 0), (5, 0), (7, 0), (14, 3), (5, 5)].map(|(better, worse)| rounded(better, worse)),
            [1.0, 0.0625, 0.0156, 0.0127, 1.0]
        );
        assert!(sign_test(3000, 0) < 1e-100 && sign_test(1500, 1500) > 0.99);
    }
}
