//! Infers the structure of a PDF: large type makes a heading, and lines with several cells make a table.

use super::line::{Extent, GAP, Line};
use crate::outline::Outline;
use crate::table::{is_figure, pack};
use manes_search::PASSAGE_BYTES_MAX;
use std::collections::BTreeMap;

const TABLE_ROWS_MIN: usize = 3;
const HEADER_ROWS_MAX: usize = 5;
/// The most that one line of a wrapped cell usually holds.
const NAME_BYTES_MAX: usize = 32;
const HEADING_BYTES_MAX: usize = 200;
const ROW_BYTES_MAX: usize = PASSAGE_BYTES_MAX / 2;

fn is_row(line: &Line) -> bool {
    line.cells.len() > 1 && line.text().len() < ROW_BYTES_MAX
}

fn is_partial(line: &Line, columns: &[Extent]) -> bool {
    line.cells.len() * 2 < columns.len()
}

fn has_figure(line: &Line) -> bool {
    line.cells.iter().skip(1).any(|(_, text)| is_figure(text))
}

/// Whether a table can go on after these lines, as it does after wrapped cells or the footer of a page.
fn is_interlude(lines: &[Line]) -> bool {
    let bytes_max = if lines.len() <= 2 {
        100
    } else {
        NAME_BYTES_MAX
    };
    lines.iter().all(|line| line.text().len() <= bytes_max)
}

fn joined(lines: &[Line]) -> String {
    lines.iter().map(|line| line.text() + "\n").collect()
}

fn widest(lines: &[Line]) -> Vec<Extent> {
    let line = lines.iter().max_by_key(|line| line.cells.len());
    line.iter()
        .flat_map(|line| &line.cells)
        .map(|(extent, _)| *extent)
        .collect()
}

/// The size in which most of the text is set.
fn usual_size(pages: &[Vec<Line>]) -> u8 {
    let mut bytes = BTreeMap::<u8, usize>::new();
    for line in pages.iter().flatten() {
        if let Some(size) = line.size {
            *bytes.entry(size).or_default() += line.text().len();
        }
    }
    bytes
        .into_iter()
        .max_by_key(|(_, bytes)| *bytes)
        .map_or(0, |(size, _)| size)
}

pub(super) fn arrange(pages: &[Vec<Line>], outline: &mut Outline) {
    let usual = usual_size(pages);
    let large = |line: &Line| {
        line.size
            .filter(|size| f32::from(*size) > f32::from(usual) * 1.15 && line.cells.len() < 3)
    };
    let mut open = OpenTable::default();
    for (number, lines) in (1..).zip(pages) {
        outline.page(number);
        for run in lines.chunk_by(|a, b| large(a) == large(b)) {
            let text = joined(run).replace(GAP, " ");
            let is_title =
                text.len() <= HEADING_BYTES_MAX && text.matches(char::is_alphabetic).count() > 1;
            if let Some(size) = run.first().and_then(large).filter(|_| is_title) {
                outline.heading(u8::MAX - size, &text, &text);
                open = OpenTable::default();
                continue;
            }
            let mut rest = run;
            while !rest.is_empty() {
                let (block, after) = rest.split_at(block_length(rest));
                open.add(run.split_at(run.len() - after.len()).0, block, outline);
                rest = after;
            }
        }
    }
}

/// The number of lines up to the next table, or up to the end of the table with which they begin.
fn block_length(lines: &[Line]) -> usize {
    let mut runs = lines.chunk_by(|a, b| is_row(a) == is_row(b));
    let first = runs.next().unwrap_or_default();
    let (mut length, mut has_data) = (first.len(), first.iter().any(has_figure));
    while first.first().is_some_and(is_row)
        && let (Some(between), Some(rows @ [next, ..])) = (runs.next(), runs.next())
        && is_interlude(between)
        // Names after figures are the header of another table.
        && (!has_data || has_figure(next))
    {
        length += between.len() + rows.len();
        has_data |= rows.iter().any(has_figure);
    }
    length
}

/// The last table, which the next page may continue.
#[derive(Default)]
struct OpenTable {
    header: String,
    width: usize,
}

impl OpenTable {
    /// `until` holds all lines since the last heading, and ends with the block.
    fn add(&mut self, until: &[Line], block: &[Line], outline: &mut Outline) {
        let rows_in = |lines: &[Line]| lines.iter().filter(|line| is_row(line)).count();
        let columns = widest(block);
        let continues = columns.len() == self.width
            && block
                .first()
                .is_some_and(|line| is_row(line) && has_figure(line));
        if rows_in(block) < TABLE_ROWS_MIN && !continues {
            outline.text(&joined(block));
            if block.len() > 2 || columns.len() == self.width {
                *self = Self::default();
            }
            return;
        }
        let is_wide = |line: &&Line| !is_partial(line, &columns);
        let fits = |names: &[Line]| {
            names.iter().filter(is_wide).count() <= HEADER_ROWS_MAX
                && joined(names).len() <= ROW_BYTES_MAX
        };
        let count = block
            .iter()
            .position(|line| is_wide(&line) && has_figure(line))
            .filter(|count| fits(block.split_at(*count).0));
        let (mut names, rows) = block.split_at(count.unwrap_or(1));
        if !continues {
            // A header whose names wrap comes as many short lines.
            let above = until.split_at(until.len() - rows.len()).0;
            while names.iter().all(|line| line.cells.len() < columns.len())
                && let Some(more @ [first, ..]) = above
                    .len()
                    .checked_sub(names.len() + 1)
                    .and_then(|start| above.get(start..))
                && first
                    .cells
                    .iter()
                    .all(|(_, text)| text.len() <= NAME_BYTES_MAX)
                && !(is_wide(&first) && has_figure(first))
                && fits(more)
            {
                names = more;
            }
            *self = Self {
                header: header(names, &columns),
                width: columns.len(),
            };
        }
        let rows = Vec::from_iter(rows.chunks(1).map(|line| aligned(line, &columns)));
        outline.unbroken(pack(&self.header, rows.iter().map(String::as_str)));
    }
}

/// The lines of wrapped names become one. Complete lines stay apart, because they may be data.
fn header(names: &[Line], columns: &[Extent]) -> String {
    let rows = names.chunk_by(|a, b| {
        [a, b]
            .iter()
            .all(|line| is_partial(line, columns) && !has_figure(line))
    });
    rows.map(|lines| aligned(lines, columns) + "\n").collect()
}

/// A row with its empty cells, so that no value moves into another column.
fn aligned(lines: &[Line], columns: &[Extent]) -> String {
    if let [line] = lines
        && line.cells.len() == columns.len()
    {
        return line.text();
    }
    let mut cells = vec![String::new(); columns.len()];
    for ((start, end), text) in lines.iter().flat_map(|line| &line.cells) {
        let distance = |(left, right): &Extent| (start.max(*left) - end.min(*right)).max(0.0);
        let mut places = Vec::from_iter(cells.iter_mut().zip(columns));
        places.sort_by(|(_, a), (_, b)| distance(a).total_cmp(&distance(b)));
        // Long figures can stand as close as words.
        let covered = places
            .iter()
            .filter(|(_, column)| distance(column) == 0.0)
            .count();
        let is_crowded = text.split(' ').all(is_figure) && text.split(' ').count() == covered;
        for ((cell, _), part) in places
            .into_iter()
            .zip(text.splitn(if is_crowded { covered } else { 1 }, ' '))
        {
            cell.extend([if cell.is_empty() { "" } else { " " }, part]);
        }
    }
    while cells.pop_if(|cell| cell.is_empty()).is_some() {}
    cells.join(GAP)
}
