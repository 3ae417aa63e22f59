//! Cuts a grid of cells into texts in which each value stays below the name of its column.
//!
//! A grid can hold several tables. `regions` separates those that stand side by side, `sections` those below each other,
//! `header` judges which rows name the columns, `groups` which labels hold for a row, and `texts` writes the passages.
//!
//! Invariant: a header is repeated only with evidence. Other rows keep their numbers, and the rows that may explain them.

mod cell;
mod groups;
mod header;
mod line;
mod names;
mod newcomer;
mod regions;
mod sections;
#[cfg(test)]
mod tests;
mod texts;

use cell::Cell;
pub(crate) use cell::{Kind, kind};
use line::Line;
use std::collections::BTreeSet;
use std::ops::Range;

/// A longer cell is a text, and not the name of a column or a row.
pub(crate) const NAME_BYTES_MAX: usize = 160;
/// The text of a formula without a result.
pub(crate) const NOT_CALCULATED: &str = "(not calculated)";

/// The cells of a row. A merged cell stands in each of its places.
pub(crate) type Row = Vec<String>;

#[derive(Debug, Default)]
pub(crate) struct Table {
    /// An empty row is a gap.
    pub(crate) rows: Vec<Row>,
    /// The number of first rows that the file marks as the header. With 0, the header is inferred.
    pub(crate) header_rows: usize,
    /// The row and the column of each further cell that the file marks as part of a header.
    pub(crate) declared: BTreeSet<(usize, usize)>,
    /// Likewise, the cells that are bold or filled.
    pub(crate) emphasized: BTreeSet<(usize, usize)>,
    /// The tables that the file marks within the grid. Without `declared` cells, such a table has no header.
    pub(crate) areas: Vec<Area>,
    /// The numbers that a reader sees beside the rows, unless they simply count from 1.
    pub(crate) numbers: Vec<usize>,
}

#[derive(Debug, Clone)]
pub(crate) struct Area {
    pub(crate) rows: Range<usize>,
    pub(crate) columns: Range<usize>,
}

impl Table {
    pub(crate) fn pieces(self) -> Vec<String> {
        let regions = regions::split(self.lines());
        let sections = Vec::from_iter(regions.iter().flat_map(|lines| sections::split(lines)));
        texts::write(&sections)
    }

    /// The header of each table in the grid, which is empty where none is certain.
    pub(crate) fn headers(self) -> Vec<Vec<Row>> {
        let regions = regions::split(self.lines());
        let sections = regions.iter().flat_map(|lines| sections::split(lines));
        sections
            .map(|section| names::names(section.header))
            .collect()
    }

    fn lines(mut self) -> Vec<Line> {
        let rows = std::mem::take(&mut self.rows).into_iter().enumerate();
        let lines = rows.map(|(row, texts)| {
            let cells = texts.into_iter().enumerate().map(|(column, text)| {
                let contains =
                    |area: &Area| area.rows.contains(&row) && area.columns.contains(&column);
                let cell = Cell::new(&text);
                Cell {
                    is_declared: row < self.header_rows || self.declared.contains(&(row, column)),
                    is_emphasized: cell.is_emphasized || self.emphasized.contains(&(row, column)),
                    area: self.areas.iter().position(contains).map(|area| area as u16),
                    ..cell
                }
            });
            Line {
                number: self.numbers.get(row).copied().unwrap_or(row + 1),
                gap: 0,
                cells: cells.collect(),
            }
        });
        lines.collect()
    }
}
