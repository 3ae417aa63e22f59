//! Separates tables that stand side by side. An empty column is not enough for that, because many tables use one as a margin.

use super::cell::{Cell, Kind};
use super::line::{Columns, Line};
use std::collections::BTreeSet;
use std::ops::Range;

/// The parts of a grid in the order of reading, without their empty rows and columns.
pub(super) fn split(lines: Vec<Line>) -> Vec<Vec<Line>> {
    let (mut open, mut regions) = (vec![lines], Vec::new());
    while let Some(mut above) = open.pop() {
        let width = above
            .iter()
            .map(|line| line.cells.len())
            .max()
            .unwrap_or_default();
        let borders = (1..width).filter_map(|column| Some((border(&above, column)?, column)));
        let Some((rows, column)) = borders.min_by_key(|(rows, _)| std::cmp::Reverse(rows.len()))
        else {
            regions.push(trimmed(above, width));
            continue;
        };
        let below = above.split_off(rows.end);
        let right = above.iter_mut().skip(rows.start).map(|line| Line {
            cells: line.cells.split_off(column.min(line.cells.len())),
            ..*line
        });
        let right = right.collect();
        open.extend([below, right, above]);
    }
    regions
}

/// The first rows in which another table begins at `column`.
fn border(lines: &[Line], column: usize) -> Option<Range<usize>> {
    let area = |line: &Line, column: usize| line.cells.get(column)?.area;
    let is_open = |line: &Line| match (area(line, column - 1), area(line, column)) {
        (Some(left), Some(right)) => left != right,
        _ => line.text(column - 1).is_empty() || line.is_label() && line.text(column).is_empty(),
    };
    let is_empty = |line: &Line| line.start().is_none();
    let mut end = 0;
    lines
        .chunk_by(|a, b| is_open(a) == is_open(b))
        .find_map(|run| {
            let start = end;
            end += run.len();
            run.first().filter(|line| is_open(line))?;
            // Rows that touch a table across the border belong to that table.
            let crosses = |row: Option<usize>| {
                row.and_then(|row| lines.get(row))
                    .is_some_and(|line| !line.is_label())
            };
            let from = if crosses(start.checked_sub(1)) {
                run.iter().position(is_empty)?
            } else {
                0
            };
            let to = if crosses(Some(end)) {
                run.iter().rposition(is_empty)?
            } else {
                run.len()
            };
            are_apart(run.get(from..to)?, column).then_some(start + from..start + to)
        })
}

/// Whether each side is a table with names for its rows.
fn are_apart(lines: &[Line], column: usize) -> bool {
    if lines.iter().all(|line| line.text(column).is_empty()) {
        return false;
    }
    let area = |side: Range<usize>| {
        lines
            .iter()
            .flat_map(|line| line.cells.iter().take(side.end).skip(side.start))
            .find_map(|cell| cell.area)
    };
    if area(column..column + 1)
        .is_some_and(|right| area(0..column).is_some_and(|left| left != right))
    {
        return true;
    }
    // For each side of each row: its number of cells, and whether one is an amount.
    let sides = Vec::from_iter(lines.iter().filter(|line| !line.is_label()).map(|line| {
        [true, false].map(|is_left| {
            let mut cells = line
                .filled()
                .filter(|(place, _)| (*place < column) == is_left);
            (
                cells
                    .clone()
                    .filter(|(place, cell)| {
                        cell.kind == Kind::Amount || line.text(place + 1) != &*cell.text
                    })
                    .count(),
                cells.any(|(_, cell)| cell.kind == Kind::Amount),
            )
        })
    }));
    let count =
        |test: fn(&[(usize, bool); 2]) -> bool| sides.iter().filter(|row| test(row)).count();
    let named = lines.iter().filter(|line| !line.text(column).is_empty());
    let figures = Columns::of(named.take(50));
    let amounts = figures.cells(column).iter().filter(|cell| {
        matches!(cell.kind, Kind::Amount | Kind::Blank) || cell.text.chars().count() == 1
    });
    let words = figures
        .cells(column)
        .iter()
        .filter(|cell| cell.kind == Kind::Words);
    let names_rows =
        BTreeSet::from_iter(words.map(|cell| &cell.text)).len() == figures.cells(column).len();
    let is_right_alone = count(|[left, right]| left.0 == 0 && right.1) > 0;
    let have_amounts = count(|[left, _]| left.1) > 0 && count(|[_, right]| right.1) > 0;
    count(|[left, _]| left.0 > 1) > 1
        && count(|[_, right]| right.0 > 1) > 1
        && (amounts.count() * 4 < figures.cells(column).len()
            || count(|[left, right]| left.0 == 0 && right.1) * 4 > sides.len())
        && figures.cells(column).len() * 2 > count(|[_, right]| right.0 > 1)
        && (is_right_alone
            || have_amounts && (names_rows || count(|[left, right]| left.1 != right.1) > 0)
            || count(|[left, right]| left.0.min(right.0) == 0) * 3 > sides.len())
}

fn trimmed(mut lines: Vec<Line>, width: usize) -> Vec<Line> {
    let is_used = Vec::from_iter(
        (0..width).map(|column| lines.iter().any(|line| !line.text(column).is_empty())),
    );
    let is_wide = is_used.iter().filter(|is_used| **is_used).count() > 1;
    let mut gap = 0;
    lines.retain_mut(|line| {
        let mut is_used = is_used.iter();
        line.cells.retain(|_| is_used.next() == Some(&true));
        // A single cell means that the table has a single column.
        line.cells
            .extend((is_wide && line.cells.len() == 1).then(|| Cell::new("")));
        line.gap = gap;
        gap = if line.start().is_some() { 0 } else { gap + 1 };
        gap == 0
    });
    // A title can be merged across rows too.
    lines.dedup_by(|line, above| {
        let is_merged = line.is_label()
            && line.filled().count() > 2
            && line.count(Kind::Blank) == 0
            && line.values().all(|text| text.len() > 10);
        is_merged && line.gap == 0 && line.values().eq(above.values())
    });
    // Some programs write an empty line after each row.
    if lines.iter().skip(1).all(|line| line.gap > 0) {
        lines
            .iter_mut()
            .for_each(|line| line.gap = line.gap.saturating_sub(1));
    }
    lines
}
