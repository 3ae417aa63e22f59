//! The cells of a table on one page, and the header that they may take over from the page before.

use super::drawing::{Colour, Drawing, WHITE};
use super::phrase::{Extent, Phrase, bounds, overlap};
use crate::table::{Kind, Row, Table, kind};
use pdfrum_common::kurbo::Rect;
use std::collections::BTreeMap;

#[derive(Debug, Default, Clone)]
pub(super) struct Cell {
    pub(super) text: String,
    pub(super) is_declared: bool,
    pub(super) is_emphasized: bool,
    background: Option<Colour>,
}

impl Cell {
    pub(super) fn new(phrases: &[&Phrase], drawing: &Drawing) -> Self {
        let Some(first) = phrases.first() else {
            return Self::default();
        };
        Self {
            text: Vec::from_iter(phrases.iter().map(|phrase| phrase.text.as_str())).join(" "),
            is_declared: first.style.is_declared,
            is_emphasized: first.style.is_bold,
            background: Some(drawing.background(first.area.center()))
                .filter(|colour| *colour != WHITE),
        }
    }
}

#[derive(Debug, Clone)]
pub(super) struct Grid {
    pub(super) titles: Vec<String>,
    rows: Vec<Vec<Cell>>,
    columns: Vec<Extent>,
    pub(super) area: Rect,
    /// The ids of the phrases in its cells.
    pub(super) phrases: Vec<usize>,
}

impl Grid {
    pub(super) fn new(mut rows: Vec<Vec<Cell>>, columns: Vec<Extent>, phrases: &[&Phrase]) -> Self {
        // A frequent colour is the table's background, or that of its stripes.
        let (mut counts, height) = (BTreeMap::<_, usize>::new(), rows.len());
        for cell in rows
            .iter()
            .filter_map(|row| row.iter().rfind(|cell| !cell.text.is_empty()))
        {
            *counts.entry(cell.background).or_default() += 1;
        }
        for cell in rows
            .iter_mut()
            .flatten()
            .filter(|cell| cell.background.is_some())
        {
            cell.is_emphasized |= counts
                .get(&cell.background)
                .is_some_and(|count| *count <= (height / 4).max(1));
        }
        Self {
            titles: Vec::new(),
            rows,
            columns,
            area: bounds(phrases),
            phrases: phrases.iter().map(|phrase| phrase.id).collect(),
        }
    }

    pub(super) fn table(&self) -> Table {
        let mut table = Table::default();
        table
            .rows
            .extend(self.titles.iter().map(|title| vec![title.clone()]));
        for cells in &self.rows {
            for (column, cell) in cells.iter().enumerate() {
                let place = (table.rows.len(), column);
                table.declared.extend(cell.is_declared.then_some(place));
                table.emphasized.extend(cell.is_emphasized.then_some(place));
            }
            table
                .rows
                .push(cells.iter().map(|cell| cell.text.clone()).collect());
        }
        table
    }

    /// The usual kind of a column's values, and whether they are percentages.
    fn content(&self, column: usize) -> Option<(Kind, bool)> {
        let cells = self
            .rows
            .iter()
            .filter_map(|row| row.get(column))
            .filter(|cell| !cell.is_declared);
        let kinds = cells
            .map(|cell| (kind(&cell.text), cell.text.ends_with('%')))
            .filter(|(kind, _)| *kind != Kind::Blank);
        let mut kinds =
            Vec::from_iter(kinds.map(|(kind, is_share)| (kind.max(Kind::Code), is_share)));
        kinds.sort_unstable();
        kinds.get(kinds.len() / 2).copied()
    }

    /// This grid below the header of `last`, if it has none of its own, and the same kinds of values in the same places.
    pub(super) fn continuing(&self, last: &Self) -> Option<Self> {
        let header = last
            .table()
            .headers()
            .pop()
            .filter(|header| !header.is_empty())?;
        let place = |(column, own): (usize, &Extent)| {
            let mut places = last
                .columns
                .iter()
                .enumerate()
                .filter(|(_, old)| overlap(*own, **old) > 0.0);
            let (place, old) = places.next().filter(|_| places.next().is_none())?;
            let is_aligned = [own.0 - old.0, own.1 - old.1, own.0 + own.1 - old.0 - old.1]
                .iter()
                .any(|shift| shift.abs() < 6.0);
            (is_aligned
                && self
                    .content(column)
                    .zip(last.content(place))
                    .is_none_or(|(new, old)| new == old))
            .then_some(place)
        };
        let places: Vec<usize> = Option::from_iter(self.columns.iter().enumerate().map(place))?;
        let has_ended = last
            .rows
            .last()?
            .first()?
            .text
            .eq_ignore_ascii_case("total");
        let fits = places.is_sorted_by(|a, b| a < b)
            && places.len() * 4 >= last.columns.len() * 3
            && header.iter().all(|names| names.len() == last.columns.len());
        let names = |row: Row| {
            Vec::from_iter(row.into_iter().map(|text| Cell {
                text,
                is_declared: true,
                ..Cell::default()
            }))
        };
        let moved = |row: &Vec<Cell>| {
            let cell = |column| row.get(places.binary_search(&column).ok()?).cloned();
            Vec::from_iter((0..last.columns.len()).map(|column| cell(column).unwrap_or_default()))
        };
        (fits && !self.has_header() && !has_ended).then(|| Self {
            rows: header
                .into_iter()
                .map(names)
                .chain(self.rows.iter().map(moved))
                .collect(),
            columns: last.columns.clone(),
            ..self.clone()
        })
    }

    pub(super) fn has_header(&self) -> bool {
        self.table()
            .headers()
            .first()
            .is_some_and(|own| !own.is_empty())
    }

    pub(super) fn height(&self) -> usize {
        self.rows.len()
    }
}
