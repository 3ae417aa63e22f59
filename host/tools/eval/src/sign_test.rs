//! Decides whether chance explains the difference between two versions.

use serde::Serialize;

/// A difference with a smaller probability is not explained by chance.
const SIGNIFICANT: f64 = 0.05;

/// The number of cases is far below the largest exact integer of a float.
#[expect(clippy::cast_precision_loss, reason = "counts of cases are small")]
pub(crate) fn as_float(count: usize) -> f64 {
    count as f64
}

/// How the second version differs from the first.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct SignTest {
    /// Number of cases with a higher score.
    pub better: usize,
    /// Number of cases with a lower score.
    pub worse: usize,
    /// Number of cases with the same score.
    pub equal: usize,
    /// Probability of such a difference between two versions that are equally good.
    pub p: f64,
}

impl SignTest {
    /// Compares the scores before and after a change.
    #[must_use]
    pub fn new(pairs: &[(f64, f64)]) -> Self {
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

    #[must_use]
    pub fn is_significant(&self) -> bool {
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
