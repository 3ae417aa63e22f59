//! Computes the whole answer a second time, from raw cells.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use csv_lang::payload::Counts;
use csv_lang::plan::{Plan, Shape};
use table_client::{Error, Scan};

use crate::cells::{decimal, lowercase, present};
use crate::conditions::passes;
use crate::records::{CsvRecord, for_each};
pub use crate::tally::MeasuredValue;
use crate::tally::Tally;

/// The cells of a group or of a listed row; `None` for a missing cell.
pub type Cells = Vec<Option<String>>;

/// The result that the critic computed.
#[derive(Debug)]
pub struct RecomputedResult {
    /// The groups or rows.
    pub rows: RecomputedRows,
    /// How many rows were read, matched and used.
    pub counts: Counts,
}

/// The groups or the rows of the result, depending on the plan.
#[derive(Debug)]
pub enum RecomputedRows {
    /// All groups with their values, before sorting and before the limit.
    Groups(BTreeMap<Cells, Vec<MeasuredValue>>),
    /// The listed rows, in order.
    Rows(Vec<Cells>),
}

/// The cells of a group as bytes: `0xFE` ends a cell and `0xFF` marks a missing cell. Neither byte
/// occurs in UTF-8.
type PackedKey = Vec<u8>;

struct Recomputation<'a> {
    plan: &'a Plan,
    /// Column of the file → its position in the scan.
    position: BTreeMap<u32, usize>,
    counts: Counts,
    groups: BTreeMap<PackedKey, Vec<Tally>>,
    /// The cells of a group in lower case → its key, which has the first spelling.
    spellings: BTreeMap<Cells, PackedKey>,
    rows: Vec<Candidate>,
    kept: usize,
    key: PackedKey,
}

/// A matching row that may be in the list.
struct Candidate {
    cells: Cells,
    number: u64,
}

/// Computes the plan's answer from a scan of the columns `scanned`.
///
/// # Errors
///
/// The error of the scan, or [`Error::Limit`] if the computation would have to keep too many
/// values.
pub fn recompute(plan: &Plan, scanned: &[u32], scan: impl Scan) -> Result<RecomputedResult, Error> {
    let mut recomputation = Recomputation {
        plan,
        position: scanned.iter().copied().zip(0..).collect(),
        counts: Counts {
            read: 0,
            matched: 0,
            used: 0,
        },
        groups: BTreeMap::new(),
        spellings: BTreeMap::new(),
        rows: Vec::new(),
        kept: 0,
        key: Vec::new(),
    };
    for_each(scan, |record| recomputation.take(record))?;
    recomputation.finish()
}

impl Recomputation<'_> {
    fn take(&mut self, record: &CsvRecord) -> Result<(), Error> {
        self.counts.read += 1;
        let cell = |column: u32| self.position.get(&column).map_or("", |&at| record.cell(at));
        if !passes(&self.plan.filter, cell) {
            return Ok(());
        }
        self.counts.matched += 1;
        let plan = self.plan;
        match &plan.shape {
            Shape::Summary { groups, measures } => {
                self.key.clear();
                for &column in groups {
                    match present(cell(column)) {
                        Some(text) => self.key.extend_from_slice(text.as_bytes()),
                        None => self.key.push(0xff),
                    }
                    self.key.push(0xfe);
                }
                let fresh = || {
                    measures
                        .iter()
                        .map(|measure| Tally::new(measure.function))
                        .collect()
                };
                if !self.groups.contains_key(&self.key) {
                    let lower = groups
                        .iter()
                        .map(|&column| present(cell(column)).map(lowercase))
                        .collect();
                    let first = self
                        .spellings
                        .entry(lower)
                        .or_insert_with(|| self.key.clone());
                    self.key.clone_from(first);
                    self.groups.entry(self.key.clone()).or_insert_with(fresh);
                }
                let Some(tallies) = self.groups.get_mut(&self.key) else {
                    return Ok(());
                };
                let mut used = false;
                for (measure, tally) in measures.iter().zip(tallies) {
                    let text = measure
                        .column
                        .map_or(Some("row"), |column| present(cell(column)));
                    if let Some(text) = text {
                        used |= tally.take(text, &mut self.kept)?;
                    }
                }
                self.counts.used += u64::from(used);
            }
            Shape::Rows { columns } => {
                self.counts.used += 1;
                let limit = plan.limit.map_or(usize::MAX, |limit| limit as usize);
                if plan.order.is_empty() && self.rows.len() >= limit {
                    return Ok(());
                }
                let cells = columns
                    .iter()
                    .map(|&column| present(cell(column)).map(str::to_owned))
                    .collect();
                self.rows.push(Candidate {
                    cells,
                    number: self.counts.matched,
                });
                if self.rows.len() > limit.saturating_mul(4).max(4_096) {
                    self.best_rows(limit);
                }
            }
        }
        Ok(())
    }

    /// Sorts the candidates and keeps only the first `limit` rows.
    fn best_rows(&mut self, limit: usize) {
        let plan = self.plan;
        self.rows.sort_by(|left, right| {
            for key in &plan.order {
                let of = |row: &Candidate| row.cells.get(key.output as usize).cloned().flatten();
                let ordering = by_cell(of(left).as_deref(), of(right).as_deref(), key.descending);
                if ordering.is_ne() {
                    return ordering;
                }
            }
            left.number.cmp(&right.number)
        });
        self.rows.truncate(limit);
    }

    fn finish(mut self) -> Result<RecomputedResult, Error> {
        let rows = match &self.plan.shape {
            Shape::Rows { .. } => {
                self.best_rows(self.plan.limit.map_or(usize::MAX, |limit| limit as usize));
                RecomputedRows::Rows(self.rows.into_iter().map(|row| row.cells).collect())
            }
            Shape::Summary { groups, measures } => {
                if groups.is_empty() && self.groups.is_empty() {
                    let empty = measures
                        .iter()
                        .map(|measure| Tally::new(measure.function))
                        .collect();
                    self.groups.insert(Vec::new(), empty);
                }
                let measured =
                    |tallies: Vec<Tally>| tallies.into_iter().map(Tally::measured).collect();
                let groups = self.groups.into_iter();
                RecomputedRows::Groups(
                    groups
                        .map(|(key, tallies)| (unpack(&key), measured(tallies)))
                        .collect(),
                )
            }
        };
        Ok(RecomputedResult {
            rows,
            counts: self.counts,
        })
    }
}

fn unpack(key: &[u8]) -> Cells {
    let cells = key
        .split_inclusive(|&byte| byte == 0xfe)
        .map(|cell| cell.strip_suffix(&[0xfe]).unwrap_or(cell));
    cells
        .map(|cell| {
            if cell == [0xff] {
                None
            } else {
                Some(String::from_utf8_lossy(cell).into_owned())
            }
        })
        .collect()
}

/// Orders numbers by size, then texts by code point. Missing cells come last in either direction.
pub(crate) fn by_cell(left: Option<&str>, right: Option<&str>, descending: bool) -> Ordering {
    let (Some(left), Some(right)) = (left, right) else {
        return left.is_none().cmp(&right.is_none());
    };
    let ascending = match (decimal(left), decimal(right)) {
        (Some(left), Some(right)) => left.partial_cmp(&right).unwrap_or(Ordering::Equal),
        (left_number, right_number) if left_number.is_some() != right_number.is_some() => {
            right_number.is_some().cmp(&left_number.is_some())
        }
        _ => left.cmp(right),
    };
    if descending {
        ascending.reverse()
    } else {
        ascending
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_have_an_order() {
        assert_eq!(by_cell(Some("9"), Some("10"), false), Ordering::Less);
        assert_eq!(by_cell(Some("9"), Some("a"), false), Ordering::Less);
        assert_eq!(by_cell(Some("a"), Some("b"), true), Ordering::Greater);
        assert_eq!(by_cell(None, Some("b"), true), Ordering::Greater);
        assert_eq!(by_cell(None, None, true), Ordering::Equal);
    }

    #[test]
    fn keys_unpack() {
        assert_eq!(
            unpack(b"a\xfe\xff\xfe\xfe"),
            [Some("a".to_owned()), None, Some(String::new())]
        );
        assert!(unpack(b"").is_empty());
    }
}
