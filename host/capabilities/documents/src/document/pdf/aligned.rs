//! Turns a block of rows into the grids of the tables that stand below each other in it.

mod end;
mod header;

use super::blocks::{has_amounts, is_item, is_tabular};
use super::columns::Columns;
use super::drawing::{Drawing, between};
use super::grid::{Cell, Grid};
use super::names::names;
use super::phrase::{Phrase, Row, bounds, gap, overlap};
use crate::table::Kind;

pub(super) fn grids(mut rows: &[Row<'_>], drawing: &Drawing) -> Vec<Grid> {
    let Some(first) = Columns::of(rows).0.first().copied() else {
        return Vec::new();
    };
    let mut gaps = Vec::from_iter(rows.array_windows().map(|[a, b]| gap(a, b)));
    gaps.sort_by(f64::total_cmp);
    let usual = gaps
        .get(gaps.len().saturating_sub(1) / 2)
        .copied()
        .unwrap_or_default();
    let corner = rows
        .iter()
        .find(|row| row.len() > 1)
        .and_then(|row| row.first())
        .map_or("", |name| &name.text);
    let block = Block {
        drawing,
        corner,
        margin: first.1,
        wide_gap: usual.max(0.2) + 0.7,
    };
    let mut grids = Vec::new();
    while !rows.is_empty() {
        let table;
        (table, rows) = rows.split_at(block.table_length(rows));
        grids.extend(block.grid(table));
    }
    grids
}

struct Block<'a> {
    drawing: &'a Drawing,
    /// The first cell, which later headers often repeat.
    corner: &'a str,
    /// The end of the first column.
    margin: f64,
    wide_gap: f64,
}

fn is_marked(row: &[&Phrase]) -> bool {
    row.iter()
        .all(|phrase| phrase.style.is_bold || phrase.style.is_declared)
}

fn is_remark(phrase: &Phrase) -> bool {
    phrase.text.starts_with('(') && phrase.text.ends_with(')')
}

/// Whether a row only counts the columns.
fn is_numbering(row: &[&Phrase]) -> bool {
    row.len() > 2
        && (1..)
            .zip(row)
            .all(|(number, phrase)| phrase.text.trim_matches(['(', ')', '=']).parse() == Ok(number))
}

impl Block<'_> {
    fn has_name(&self, row: &[&Phrase]) -> bool {
        bounds(row).x0 < self.margin
    }

    fn is_label(&self, row: &[&Phrase]) -> bool {
        row.len() == 1 && self.has_name(row)
    }

    fn has_corner(&self, row: &[&Phrase]) -> bool {
        row.first().is_some_and(|name| name.text == self.corner)
    }

    /// Whether the amounts of a row are steps that name the columns, such as `1 kg, 5 kg`.
    fn is_scale(&self, row: &[&Phrase]) -> bool {
        let steps = row.iter().skip(1).map(|step| {
            let number = step
                .text
                .trim_end_matches(|c: char| c.is_alphabetic() || c == ' ');
            number
                .parse::<u32>()
                .ok()
                .filter(|_| number != step.text || is_marked(row))
        });
        row.len() > 2
            && self.has_corner(row)
            && steps.clone().all(|step| step.is_some())
            && steps.is_sorted_by(|a, b| a < b)
    }

    fn is_data(&self, row: &[&Phrase]) -> bool {
        let values = row
            .iter()
            .filter(|phrase| phrase.area.x0 >= self.margin || row.len() > 1);
        let is_value = |phrase: &&&Phrase| phrase.is_amount() || phrase.kind == Kind::Blank;
        let count = values.filter(is_value).count();
        let is_declared = row.iter().all(|phrase| phrase.style.is_declared);
        !is_declared
            && !is_numbering(row)
            && !self.is_scale(row)
            && (count * 2 >= row.len()
                || row.iter().any(|phrase| {
                    phrase.is_amount() && (!is_marked(row) || phrase.text.contains(['.', ',']))
                }))
            && count > 0
    }

    fn is_ruled(&self, [above, below]: &[Row<'_>; 2]) -> bool {
        let (above, below) = (bounds(above), bounds(below));
        let rules = between(&self.drawing.horizontal, above.center().y, below.center().y);
        let both = above.union(below);
        rules
            .map(|rule| overlap((rule.from, rule.to), (both.x0, both.x1)).max(0.0))
            .sum::<f64>()
            > both.width() * 0.9
    }

    fn grid(&self, mut rows: &[Row<'_>]) -> Option<Grid> {
        rows = rows.split_at(self.titles(rows)?).1;
        let end = rows.iter().rposition(|row| row.len() > 1)?;
        let tail = rows
            .array_windows()
            .skip(end)
            .take_while(|[a, b]| !self.has_name(b) && gap(a, b) < self.wide_gap)
            .count();
        rows = rows.split_at(end + 1 + tail).0;
        let (mut length, is_set_off) = self.header(rows);
        // Such lines are a title page.
        if length > 3 && length * 2 > rows.len() && !rows.iter().any(|row| has_amounts(row)) {
            return None;
        }
        length -= usize::from(
            length > 1
                && rows
                    .get(length - 1)
                    .is_some_and(|row| is_numbering(row) && self.has_name(row)),
        );
        let labels = self.section_labels(rows, length);
        length -= usize::from(!labels.is_empty());
        let (header, body) = rows.split_at(length);
        let unit = self.unit(header);
        let header = header.split_at(length - usize::from(unit.is_some())).0;
        let mut columns = Columns::of(body);
        if columns.0.len() < 2
            || !(is_tabular(body, columns.0.len())
                || is_set_off
                    && header
                        .iter()
                        .any(|row| row.len() >= columns.0.len() && !is_item(row)))
        {
            return None;
        }
        columns.fit(header, body);
        // A first row can be aligned otherwise than the rows below it.
        if let ([], Some((top @ [first], rest))) = (header, body.split_at_checked(1))
            && first.len() > 2
            && columns.0.len() + 1 >= first.len() * 2
        {
            columns = Columns::of(rest);
            columns.fit(top, rest);
        }
        let mut cells = Vec::new();
        if let Some(last) = header.last() {
            let mut cell = Cell::new(last, self.drawing);
            cell.is_declared |= is_set_off && !cell.text.contains(':')
                || header.iter().all(|row| !self.has_name(row))
                    && body.iter().any(|row| has_amounts(row))
                    && last.len() > 1;
            let named = |text| {
                let mut cell = cell.clone();
                cell.text = text;
                cell
            };
            cells.push(
                names(header, &columns, self.drawing)
                    .into_iter()
                    .map(named)
                    .collect(),
            );
        }
        let mut above = None::<&Row<'_>>;
        for lines in body.chunk_by(|a, b| self.wraps(a, b)) {
            if above
                .zip(lines.first())
                .is_some_and(|(a, b)| gap(a, b) > self.wide_gap)
            {
                cells.push(Vec::new());
            }
            cells.push(self.cells(lines, &columns, &labels));
            above = lines.last();
        }
        let mut grid = Grid::new(cells, columns.0, &rows.concat());
        grid.titles.extend(unit);
        Some(grid)
    }

    /// Whether a line goes on with the sentences in the cells above it.
    fn wraps(&self, above: &Row<'_>, line: &Row<'_>) -> bool {
        let goes_on = |phrase: &&Phrase| {
            phrase.text.starts_with(char::is_lowercase)
                && above.iter().any(|start| {
                    start.words.len() > 2
                        && !start.text.ends_with(':')
                        && overlap(start.extent(), phrase.extent()) > 0.0
                })
        };
        let is_rest =
            (line.len() < above.len() || !self.has_name(line)) && line.iter().all(goes_on);
        let is_long_name = self.is_label(above)
            && above
                .first()
                .zip(line.first())
                .is_some_and(|(start, rest)| {
                    !start.text.ends_with(':')
                        && start.style.is_bold == rest.style.is_bold
                        && rest.text.starts_with(char::is_lowercase)
                });
        // A cell is drawn with all its lines before the next cell.
        let (short, long) = if line.len() < above.len() {
            (line, above)
        } else {
            (above, line)
        };
        let is_in_cell = |part: &&Phrase| {
            !part.is_amount()
                && long.iter().any(|other| {
                    !other.is_amount()
                        && part.id.abs_diff(other.id) == 1
                        && overlap(part.extent(), other.extent()) > 0.0
                })
        };
        let is_interleaved = above.last().map(|last| last.id) > line.first().map(|first| first.id);
        let is_drawn_as_one = short.iter().all(is_in_cell)
            && (is_interleaved && short.len() < long.len()
                || line.len() == 1 && !self.has_name(line));
        (is_rest || is_long_name || is_drawn_as_one)
            && gap(above, line) < 0.5
            && !self.is_ruled(&[above.clone(), line.clone()])
    }

    fn cells(&self, lines: &[Row<'_>], columns: &Columns, labels: &[usize]) -> Vec<Cell> {
        let parts = Vec::from_iter(
            lines
                .iter()
                .flatten()
                .flat_map(|phrase| columns.parts(phrase, true)),
        );
        let mut cells = vec![Row::new(); columns.0.len()];
        for part in &parts {
            let column = if labels.contains(&part.id)
                || self.has_name(&[part]) && columns.covered(part.extent()).contains(&0)
            {
                0
            } else {
                columns.nearest(part.extent())
            };
            if let Some(cell) = cells.get_mut(column) {
                cell.push(part);
            }
        }
        cells
            .iter()
            .map(|cell| Cell::new(cell, self.drawing))
            .collect()
    }
}
