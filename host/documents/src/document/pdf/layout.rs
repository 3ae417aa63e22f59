//! Infers the structure of a PDF: large type makes a heading, and lines with several cells make a table.

use super::line::{Extent, GAP, Line};
use crate::outline::Outline;
use crate::table::{is_figure, pack};
use manes_search::PASSAGE_BYTES_MAX;
use std::collections::BTreeMap;

const TABLE_ROWS_MIN: usize = 3;
const HEADER_ROWS_MAX: usize = 5;
const HEADING_BYTES_MAX: usize = 200;
const ROW_BYTES_MAX: usize = PASSAGE_BYTES_MAX / 2;

fn is_row(line: &Line) -> bool {
    line.cells.len() > 1 && line.text().len() < ROW_BYTES_MAX
}

fn has_figure(line: &Line) -> bool {
    line.cells.iter().skip(1).any(|(_, text)| is_figure(text))
}

/// Whether a table can go on after these lines, as it does after wrapped cells or the footer of a page.
fn is_interlude(lines: &[Line]) -> bool {
    let bytes_max = if lines.len() <= 2 { 100 } else { 30 };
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
                open.add(block, outline);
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
    fn add(&mut self, block: &[Line], outline: &mut Outline) {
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
        let fits = |names: &[Line]| {
            rows_in(names) <= HEADER_ROWS_MAX && joined(names).len() <= ROW_BYTES_MAX
        };
        let names = block
            .iter()
            .position(has_figure)
            .filter(|names| fits(block.split_at(*names).0));
        let (names, rows) = block.split_at(names.unwrap_or(1));
        if !continues {
            *self = Self {
                header: names
                    .iter()
                    .map(|line| aligned(line, &columns) + "\n")
                    .collect(),
                width: columns.len(),
            };
        }
        let rows = Vec::from_iter(rows.iter().map(|line| aligned(line, &columns)));
        outline.unbroken(pack(&self.header, rows.iter().map(String::as_str)));
    }
}

/// A line with its empty cells, so that no value moves into another column.
fn aligned(line: &Line, columns: &[Extent]) -> String {
    if line.cells.len() == columns.len() {
        return line.text();
    }
    let mut cells = vec![String::new(); columns.len()];
    for ((start, end), text) in &line.cells {
        let distance = |(left, right): &Extent| (start.max(*left) - end.min(*right)).max(0.0);
        if let Some((cell, _)) = cells
            .iter_mut()
            .zip(columns)
            .min_by(|(_, a), (_, b)| distance(a).total_cmp(&distance(b)))
        {
            cell.extend([if cell.is_empty() { "" } else { " " }, text]);
        }
    }
    while cells.pop_if(|cell| cell.is_empty()).is_some() {}
    cells.join(GAP)
}
