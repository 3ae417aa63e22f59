//! Joins the rows of a header into one name for each column.

use super::Row;
use super::cell::Kind;
use super::line::Line;
use std::collections::BTreeSet;

/// The column of a single large amount among names. It is a total that happens to stand there, and names nothing.
fn stray_amount(line: &Line) -> Option<usize> {
    let (column, cell) = line.filled().find(|(_, cell)| cell.kind == Kind::Amount)?;
    let is_large = cell.text.matches(char::is_numeric).count() > 3
        && (cell.text.contains(['$', '€', '£']) || cell.notation().1);
    (is_large && line.count(Kind::Amount) == 1 && !cell.is_declared).then_some(column)
}

/// The names of the columns in one row. The rows stay apart if the file does not show how far an upper name reaches.
pub(super) fn names(header: &[Line]) -> Vec<Row> {
    let width = header
        .iter()
        .map(|line| line.cells.len())
        .max()
        .unwrap_or_default();
    let mut rows = Vec::from_iter(header.iter().map(|line| {
        let stray = stray_amount(line);
        Row::from_iter((0..width).map(|column| {
            if stray == Some(column) {
                ""
            } else {
                line.text(column)
            }
            .to_owned()
        }))
    }));
    let Some((last, upper)) = rows.split_last_mut() else {
        return rows;
    };
    upper.iter_mut().for_each(|row| spread(row, last));
    let is_unclear = |row: &Row| {
        row.array_windows()
            .zip(last.iter().skip(2))
            .any(|([before, name, after], below)| {
                !name.is_empty() && name != before && after.is_empty() && !below.is_empty()
            })
            || row.iter().skip(1).filter(|name| !name.is_empty()).count() == 1 && width > 2
    };
    let is_partial = |line: &Line| line.is_label() && line.filled().count() + 1 < width;
    if upper.iter().any(is_unclear) || header.first().is_some_and(is_partial) {
        return rows;
    }
    let name = |column| {
        let mut names = Vec::from_iter(
            rows.iter()
                .filter_map(|row| row.get(column).map(String::as_str)),
        );
        names.retain(|name| !name.is_empty());
        names.dedup();
        names.join(" / ")
    };
    vec![(0..width).map(name).collect()]
}

/// Extends names to the right, if each stands at the start of the same series of names below.
fn spread(row: &mut Row, below: &Row) {
    let mut seen = BTreeSet::new();
    let repeated = BTreeSet::from_iter(
        below
            .iter()
            .filter(|name| !name.is_empty() && !seen.insert(*name)),
    );
    let repeats = |name: &String| repeated.contains(name);
    let Some(start) = below.iter().find(|name| repeats(name)) else {
        return;
    };
    if row
        .iter()
        .zip(below)
        .any(|(name, below)| repeats(below) && name.is_empty() == (below == start))
    {
        return;
    }
    let mut last = String::new();
    for (name, below) in row.iter_mut().zip(below) {
        if name.is_empty() && repeats(below) {
            name.clone_from(&last);
        }
        last.clone_from(name);
    }
}
