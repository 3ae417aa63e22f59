//! Finds cells that would make an answer wrong without anybody noticing.
//!
//! If the answer cannot be right, the query is refused. If it depends on what the author of the
//! file meant, it gets a note. Only the first example of each doubt is kept, so memory is bounded.

use std::collections::BTreeMap;

use crate::cell;
use crate::inspect::TableHeader;
use crate::notation::{is_iso_date, is_other_date, may_be_thousands};
use crate::reader::{ByteSource, CsvReader};
use crate::wit::{Comparison, Error, Function, Literal, Plan, Shape, Test};

/// What a plan does with a column.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Usage {
    Number,
    ComparedWithNumber,
    ComparedWithDate,
    Name,
    Ordered,
}

#[derive(Default)]
enum Finding {
    #[default]
    Open,
    Doubt(String),
    /// A cell such as `2.5` has shown that the points of the column are decimal points.
    Cleared,
}

pub(super) struct Doubts<'a> {
    header: &'a TableHeader,
    findings: BTreeMap<(u32, Usage), Finding>,
    total: Option<String>,
}

impl<'a> Doubts<'a> {
    pub(super) fn new(header: &'a TableHeader, plan: &Plan) -> Result<Self, Error> {
        let mut doubts = Self {
            header,
            findings: BTreeMap::new(),
            total: None,
        };
        let shown = match &plan.shape {
            Shape::Rows(shown) => shown,
            Shape::Summary(summary) => {
                for &column in &summary.groups {
                    doubts.watch(column, Usage::Name);
                }
                for aggregate in &summary.aggregates {
                    match (aggregate.column, aggregate.function) {
                        (None, _) | (_, Function::Count) => {}
                        (Some(column), Function::Distinct) => doubts.watch(column, Usage::Name),
                        (Some(column), _) => doubts.watch(column, Usage::Number),
                    }
                }
                &summary.groups
            }
        };
        for &column in plan
            .order
            .iter()
            .filter_map(|key| shown.get(key.output as usize))
        {
            doubts.watch(column, Usage::Ordered);
            doubts.watch(column, Usage::Number);
        }
        for condition in plan.filter.iter().flatten() {
            doubts.watch_test(condition.column, &condition.test)?;
        }
        Ok(doubts)
    }

    fn watch(&mut self, column: u32, usage: Usage) {
        self.findings.entry((column, usage)).or_default();
    }

    fn watch_test(&mut self, column: u32, test: &Test) -> Result<(), Error> {
        use Comparison::{AtLeast, AtMost, Greater, Less};
        let (literals, ordered) = match test {
            Test::Missing | Test::Present => return Ok(()),
            Test::Compare(compare) => (
                vec![&compare.to],
                matches!(compare.comparison, Less | AtMost | Greater | AtLeast),
            ),
            Test::Between((from, to)) => (vec![from, to], true),
            Test::OneOf(literals) => (literals.iter().collect(), false),
        };
        for literal in literals {
            let Literal::Text(text) = literal else {
                self.watch(column, Usage::Number);
                self.watch(column, Usage::ComparedWithNumber);
                continue;
            };
            self.watch(column, Usage::Name);
            if is_iso_date(text) {
                self.watch(column, Usage::ComparedWithDate);
            } else if ordered && is_other_date(text) {
                return Err(Error::InvalidPlan(format!(
                    "write the date “{text}” as YYYY-MM-DD"
                )));
            } else if ordered {
                self.watch(column, Usage::Ordered);
            }
        }
        Ok(())
    }

    /// Looks at a record. `matched` says whether it passed the filter.
    pub(super) fn take<S: ByteSource>(
        &mut self,
        reader: &CsvReader<S>,
        record: u64,
        matched: bool,
    ) -> Result<(), Error> {
        if matched && self.total.is_none() && is_total(reader) {
            self.total = Some(format!(
                "record {record} looks like a total of other rows but is counted like any row; if it is a total, remove it or exclude it with “where”"
            ));
        }
        for (&(column, usage), finding) in &mut self.findings {
            if matches!(finding, Finding::Cleared) {
                continue;
            }
            let raw = reader.cell(column as usize);
            let (Some(cell), Some(named)) = (
                cell::present(&raw),
                self.header.columns.get(column as usize),
            ) else {
                continue;
            };
            if usage == Usage::Number
                && cell.contains(&b'.')
                && (self.header.decimal_commas.contains(&(column as usize))
                    || !may_be_thousands(cell, '.') && cell::number(cell).is_some())
            {
                *finding = Finding::Cleared;
                continue;
            }
            let about = |what: &str| {
                let start: String = cell::text(cell).chars().take(40).collect();
                format!(
                    "“{start}” in record {record} of column {} {what}",
                    named.name
                )
            };
            if let Some(what) = fault(usage, cell) {
                return Err(Error::Malformed(about(what)));
            }
            if matches!(finding, Finding::Open)
                && let Some(what) = doubt(usage, cell)
            {
                *finding = Finding::Doubt(about(what));
            }
        }
        Ok(())
    }

    pub(super) fn finish(self, notes: &mut Vec<String>) {
        let commas = self
            .header
            .decimal_commas
            .iter()
            .filter_map(|&index| self.header.columns.get(index));
        let names: Vec<&str> = commas.map(|column| column.name.as_str()).collect();
        if !names.is_empty() {
            notes.push(format!(
                "decimal commas and thousands points are assumed in {}",
                names.join(", ")
            ));
        }
        notes.extend(self.total);
        for finding in self.findings.into_values() {
            if let Finding::Doubt(note) = finding {
                notes.push(note);
            }
        }
    }
}

fn fault(usage: Usage, cell: &[u8]) -> Option<&'static str> {
    match usage {
        Usage::Name => str::from_utf8(cell)
            .is_err()
            .then_some("is not UTF-8; save the file as UTF-8"),
        Usage::ComparedWithDate => is_other_date(&cell::text(cell))
            .then_some("cannot be compared with a date; save the dates as YYYY-MM-DD"),
        Usage::Number | Usage::ComparedWithNumber | Usage::Ordered => None,
    }
}

fn doubt(usage: Usage, cell: &[u8]) -> Option<&'static str> {
    match usage {
        Usage::Number => (cell.contains(&b'.') && may_be_thousands(cell, '.')).then_some("is ambiguous: a point is read as a decimal point; if it separates thousands, save the file without it"),
        Usage::ComparedWithNumber => cell::number(cell).is_none().then_some("is not a number; such cells pass no comparison with a number except “!=”"),
        Usage::ComparedWithDate => (!is_iso_date(&cell::text(cell))).then_some("is not written as YYYY-MM-DD and is compared as text"),
        Usage::Ordered => is_other_date(&cell::text(cell)).then_some("looks like a date but is ordered as text; save the dates as YYYY-MM-DD"),
        Usage::Name => None,
    }
}

/// Whether the first cell that is not empty contains a word for a total.
fn is_total<S: ByteSource>(reader: &CsvReader<S>) -> bool {
    const WORDS: [&str; 9] = [
        "total",
        "totals",
        "subtotal",
        "sum",
        "summe",
        "gesamt",
        "gesamtergebnis",
        "totale",
        "totaal",
    ];
    let label = (0..reader.len())
        .map(|index| reader.cell(index))
        .find(|cell| !cell.trim_ascii().is_empty());
    label.is_some_and(|label| {
        label.split(|byte| matches!(byte, b' ' | b':')).any(|word| {
            WORDS
                .iter()
                .any(|total| word.eq_ignore_ascii_case(total.as_bytes()))
        })
    })
}
