//! A row with what the file says about it, and what several rows show about their columns.

use super::cell::{Cell, Kind, years};
use std::collections::BTreeMap;

#[derive(Debug, Clone)]
pub(super) struct Line {
    pub(super) number: usize,
    /// The number of empty rows directly above.
    pub(super) gap: usize,
    pub(super) cells: Vec<Cell>,
}

impl Line {
    pub(super) fn text(&self, column: usize) -> &str {
        self.cells.get(column).map_or("", |cell| &cell.text)
    }

    pub(super) fn kind(&self, column: usize) -> Kind {
        self.cells.get(column).map_or(Kind::Blank, |cell| cell.kind)
    }

    pub(super) fn filled(&self) -> impl Iterator<Item = (usize, &Cell)> + Clone {
        self.cells
            .iter()
            .enumerate()
            .filter(|(_, cell)| !cell.text.is_empty())
    }

    /// The first filled column.
    pub(super) fn start(&self) -> Option<usize> {
        self.filled().next().map(|(column, _)| column)
    }

    /// The filled cells, in which a merged one counts once.
    pub(super) fn values(&self) -> impl Iterator<Item = &str> {
        self.filled().filter_map(|(column, cell)| {
            let left = column.checked_sub(1).map_or("", |left| self.text(left));
            let is_copy =
                left == &*cell.text || &*cell.text == "…" && left.len() > super::NAME_BYTES_MAX / 2;
            (!is_copy || cell.kind == Kind::Amount).then_some(&*cell.text)
        })
    }

    /// Whether the row consists of pairs such as `Customer:` and `Acme`.
    pub(super) fn is_fields(&self) -> bool {
        let mut values = self.values().enumerate();
        !self.is_label()
            && !self.is_declared()
            && values.all(|(place, text)| text.ends_with([':', '：']) == (place % 2 == 0))
    }

    /// Whether the row names periods in their order, as opposed to amounts that look like years.
    pub(super) fn is_timeline(&self) -> bool {
        let periods = Vec::from_iter(
            self.values()
                .filter_map(|text| Some((years(text).next()?.parse::<u16>().ok()?, text.len()))),
        );
        periods.len() > 1
            && periods
                .array_windows()
                .all(|[a, b]| a.0.abs_diff(b.0) <= 10 || a.1 > 4)
    }

    pub(super) fn count(&self, kind: Kind) -> usize {
        self.filled().filter(|(_, cell)| cell.kind == kind).count()
    }

    /// Whether the row is a single text, such as a title, a note or the name of a group.
    pub(super) fn is_label(&self) -> bool {
        self.values().nth(1).is_none() && self.count(Kind::Amount) == 0
    }

    pub(super) fn is_declared(&self) -> bool {
        self.filled().any(|(_, cell)| cell.is_declared)
            && self.filled().all(|(_, cell)| {
                cell.is_declared || cell.kind < Kind::Amount && cell.area.is_none()
            })
    }

    /// The first cell does not count, because many tables emphasize their first column.
    pub(super) fn is_emphasized(&self) -> bool {
        let cells = self
            .filled()
            .filter(|(column, _)| *column > 0 || self.cells.len() == 1);
        cells.clone().filter(|(_, cell)| cell.is_emphasized).count() * 3 > cells.count() * 2
    }

    /// Whether a cell begins in lower case, unlike the first one. The names in a header are written alike.
    pub(super) fn is_remark(&self, column: usize) -> bool {
        self.text(column).starts_with(char::is_lowercase)
            && self
                .values()
                .next()
                .is_some_and(|name| name.starts_with(char::is_uppercase))
    }

    /// Whether a label is emphasized.
    pub(super) fn is_marked(&self) -> bool {
        self.filled().any(|(_, cell)| cell.is_emphasized)
    }

    pub(super) fn area(&self) -> Option<u16> {
        self.cells.iter().find_map(|cell| cell.area)
    }
}

/// The filled cells of some rows, by their columns.
pub(super) struct Columns<'a>(pub(super) BTreeMap<usize, Vec<&'a Cell>>);

impl<'a> Columns<'a> {
    pub(super) fn of(lines: impl IntoIterator<Item = &'a Line>) -> Self {
        let mut columns: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (column, cell) in lines.into_iter().flat_map(Line::filled) {
            columns.entry(column).or_default().push(cell);
        }
        Self(columns)
    }

    pub(super) fn first(&self) -> usize {
        self.0.keys().next().copied().unwrap_or_default()
    }

    pub(super) fn cells(&self, column: usize) -> &[&'a Cell] {
        self.0.get(&column).map_or(&[], Vec::as_slice)
    }

    /// The strictest kind that three quarters of a column's values reach.
    pub(super) fn kind(&self, column: usize) -> Kind {
        let kinds = self.cells(column).iter().map(|cell| cell.kind);
        let mut kinds = Vec::from_iter(kinds.filter(|kind| *kind != Kind::Blank));
        kinds.sort_unstable();
        kinds.get(kinds.len() / 4).copied().unwrap_or(Kind::Blank)
    }

    pub(super) fn contains(&self, column: usize, text: &str) -> bool {
        self.cells(column).iter().any(|cell| &*cell.text == text)
    }
}
