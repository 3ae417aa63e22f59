//! Computes the values of a group with other methods than the table capability. Sums use
//! double-double arithmetic instead of one compensated float, distinct texts are in a tree instead
//! of a hash set, and medians come from a full sort.

use std::collections::BTreeSet;

use csv_lang::ast::AggregateFunction;
use table_client::Error;

use crate::cells::{decimal, lowercase};

/// The largest number of values (numbers and distinct texts) that are kept over all groups. The
/// table capability has similar limits and reaches them first.
const KEPT_MAX: usize = 2_000_000;

/// A value, with the magnitude that shows how exact the value can be.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct MeasuredValue {
    /// The value; `None` if there was no number.
    pub value: Option<f64>,
    /// The sum of the magnitudes of all terms, divided like the value. The rounding error is
    /// relative to it.
    pub magnitude: f64,
}

#[derive(Debug, Clone)]
pub(crate) enum Tally {
    Count(u64),
    Distinct(BTreeSet<Box<str>>),
    Sum(DoubleDoubleSum),
    Mean(DoubleDoubleSum),
    Min(Option<f64>),
    Max(Option<f64>),
    Median(Vec<f64>),
}

/// A sum in double-double arithmetic: an unevaluated pair of floats, with about 106 bits.
#[derive(Debug, Clone, Default)]
pub(crate) struct DoubleDoubleSum {
    high: f64,
    low: f64,
    magnitude: f64,
    count: u64,
}

impl Tally {
    pub(crate) fn new(function: AggregateFunction) -> Self {
        match function {
            AggregateFunction::Count => Self::Count(0),
            AggregateFunction::Distinct => Self::Distinct(BTreeSet::new()),
            AggregateFunction::Sum => Self::Sum(DoubleDoubleSum::default()),
            AggregateFunction::Mean => Self::Mean(DoubleDoubleSum::default()),
            AggregateFunction::Min => Self::Min(None),
            AggregateFunction::Max => Self::Max(None),
            AggregateFunction::Median => Self::Median(Vec::new()),
        }
    }

    /// Adds a present cell, or any text that stands for a record. Returns whether it is part of the
    /// value.
    pub(crate) fn take(&mut self, cell: &str, kept: &mut usize) -> Result<bool, Error> {
        match self {
            Self::Count(count) => *count += 1,
            Self::Distinct(seen) => {
                if !seen.contains(cell) {
                    keep(kept)?;
                    seen.insert(cell.into());
                }
            }
            Self::Sum(_) | Self::Mean(_) | Self::Min(_) | Self::Max(_) | Self::Median(_) => {
                let Some(number) = decimal(cell) else {
                    return Ok(false);
                };
                self.number(number, kept)?;
            }
        }
        Ok(true)
    }

    fn number(&mut self, number: f64, kept: &mut usize) -> Result<(), Error> {
        match self {
            Self::Sum(total) | Self::Mean(total) => total.add(number),
            Self::Min(least) if least.is_none_or(|known| number < known) => *least = Some(number),
            Self::Max(most) if most.is_none_or(|known| number > known) => *most = Some(number),
            Self::Median(numbers) => {
                keep(kept)?;
                numbers.push(number);
            }
            Self::Count(_) | Self::Distinct(_) | Self::Min(_) | Self::Max(_) => {}
        }
        Ok(())
    }

    pub(crate) fn measured(self) -> MeasuredValue {
        #[expect(clippy::cast_precision_loss, reason = "below 2^53")]
        let exactly = |count: u64| MeasuredValue {
            value: Some(count as f64),
            magnitude: 0.0,
        };
        let plain = |value: Option<f64>| MeasuredValue {
            value,
            magnitude: 0.0,
        };
        match self {
            Self::Count(count) => exactly(count),
            Self::Distinct(seen) => {
                let names: BTreeSet<String> =
                    seen.into_iter().map(|name| lowercase(&name)).collect();
                exactly(names.len() as u64)
            }
            Self::Sum(total) => total.measured(1.0),
            #[expect(clippy::cast_precision_loss, reason = "below 2^53")]
            Self::Mean(total) => total.measured(total.count.max(1) as f64),
            Self::Min(value) | Self::Max(value) => plain(value),
            Self::Median(numbers) => plain(median(numbers)),
        }
    }
}

impl DoubleDoubleSum {
    /// Adds a number with Knuth's two-sum of the high parts. The lost bits go into the low part.
    fn add(&mut self, number: f64) {
        let sum = self.high + number;
        let part = sum - self.high;
        let lost = (self.high - (sum - part)) + (number - part);
        let low = self.low + lost;
        self.high = sum + low;
        self.low = low - (self.high - sum);
        self.magnitude += number.abs();
        self.count += 1;
    }

    fn measured(&self, divisor: f64) -> MeasuredValue {
        let value = (self.count > 0).then_some((self.high + self.low) / divisor);
        MeasuredValue {
            value,
            magnitude: self.magnitude / divisor,
        }
    }
}

fn median(mut numbers: Vec<f64>) -> Option<f64> {
    numbers.sort_unstable_by(f64::total_cmp);
    let upper = *numbers.get(numbers.len() / 2)?;
    if numbers.len() % 2 == 1 {
        return Some(upper);
    }
    let lower = *numbers.get(numbers.len() / 2 - 1)?;
    Some(0.5 * lower + 0.5 * upper)
}

fn keep(kept: &mut usize) -> Result<(), Error> {
    *kept += 1;
    if *kept > KEPT_MAX {
        return Err(Error::Limit(format!(
            "more than {KEPT_MAX} values to keep; narrow the question with “where”"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(function: AggregateFunction, cells: &[&str]) -> Option<f64> {
        let mut tally = Tally::new(function);
        for cell in cells {
            tally.take(cell, &mut 0).unwrap();
        }
        tally.measured().value
    }

    #[test]
    fn functions() {
        let cells = ["3", "1", "x", "2", "2"];
        let expected = [
            Some(5.0),
            Some(4.0),
            Some(8.0),
            Some(2.0),
            Some(1.0),
            Some(3.0),
            Some(2.0),
        ];
        for (function, expected) in AggregateFunction::ALL.into_iter().zip(expected) {
            assert_eq!(value(function, &cells), expected, "{function}");
        }
        assert_eq!(
            value(AggregateFunction::Median, &["4", "1", "2", "9"]),
            Some(3.0)
        );
        assert_eq!(value(AggregateFunction::Mean, &["x"]), None);
    }

    #[test]
    fn sums_survive_cancellation() {
        assert_eq!(
            value(AggregateFunction::Sum, &["1e100", "1", "-1e100"]),
            Some(1.0)
        );
        assert_eq!(value(AggregateFunction::Sum, &["0.1"; 10]), Some(1.0));
    }
}
