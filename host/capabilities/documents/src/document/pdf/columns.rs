//! Infers columns from the phrases that stand below each other.

use super::phrase::{Extent, Phrase, Row, middle, overlap, union};
use crate::table::Kind;
use std::ops::Range;

pub(super) struct Columns(pub(super) Vec<Extent>);

impl Columns {
    pub(super) fn of(rows: &[Row<'_>]) -> Self {
        let mut columns = Self(Vec::new());
        let mut phrases = Vec::from_iter(rows.iter().filter(|row| row.len() > 1).flatten());
        // Narrow phrases come first, so that one across several columns cannot join them.
        phrases.sort_by(|a, b| a.area.width().total_cmp(&b.area.width()));
        for phrase in phrases {
            let covered = columns.covered(phrase.extent());
            if covered.len() < 2
                || !columns.are_distinct(covered.clone(), rows)
                    && (covered.start == 0
                        || phrase.is_amount()
                        || !columns.has_amounts(covered.start, rows))
            {
                columns.join(covered, phrase.extent());
            }
        }
        columns
    }

    fn join(&mut self, columns: Range<usize>, extent: Extent) {
        let joined = self.0.drain(columns.clone()).fold(extent, union);
        self.0.insert(columns.start, joined);
    }

    /// Whether some row has phrases in two of these columns.
    fn are_distinct(&self, columns: Range<usize>, rows: &[Row<'_>]) -> bool {
        let is_inside = |phrase: &&&Phrase| {
            self.covered(phrase.extent())
                .any(|column| columns.contains(&column))
        };
        rows.iter()
            .any(|row| row.iter().filter(is_inside).count() > 1)
    }

    pub(super) fn has_amounts(&self, column: usize, rows: &[Row<'_>]) -> bool {
        let own = rows
            .iter()
            .flatten()
            .filter(|phrase| phrase.kind != Kind::Blank && self.nearest(phrase.extent()) == column);
        own.clone().filter(|phrase| phrase.is_amount()).count() * 2 > own.count()
    }

    /// Adds the columns that have a name but no values, and joins those that only differ in their alignment.
    pub(super) fn fit(&mut self, header: &[Row<'_>], body: &[Row<'_>]) {
        let mut lowest = Vec::new();
        for (level, row) in header.iter().rev().enumerate() {
            for name in row.iter().flat_map(|name| self.parts(name, level == 0)) {
                let is_free = lowest
                    .iter()
                    .all(|other| overlap(*other, name.extent()) <= 0.0);
                lowest.extend(
                    (is_free && (level == 0 || !self.covered(name.extent()).is_empty()))
                        .then_some(name.extent()),
                );
            }
        }
        lowest.sort_by(|a, b| a.0.total_cmp(&b.0));
        for &name in &lowest {
            let covered = self.covered(name);
            let is_unnamed = |column: &usize| {
                self.0.get(*column).is_some_and(|own| {
                    lowest
                        .iter()
                        .all(|other| *other == name || overlap(*own, *other) <= 0.0)
                })
            };
            if covered.is_empty() {
                let before = covered
                    .start
                    .checked_sub(1)
                    .filter(|column| *column > 0 || self.nearest(name) == 0);
                let beside = before.into_iter().chain([covered.start]).find(is_unnamed);
                self.join(beside.map_or(covered, |column| column..column + 1), name);
            } else if covered.clone().all(|column| is_unnamed(&column))
                && (covered.len() == 1 || !self.are_distinct(covered.clone(), body))
            {
                self.join(covered, name);
            }
        }
    }

    pub(super) fn covered(&self, (start, end): Extent) -> Range<usize> {
        let first = self.0.partition_point(|column| column.1 <= start);
        first..self.0.partition_point(|column| column.0 < end).max(first)
    }

    /// The columns whose middle lies in an extent.
    pub(super) fn within(&self, (start, end): Extent) -> Range<usize> {
        let index = |place| self.0.partition_point(|column| middle(*column) < place);
        index(start)..index(end)
    }

    pub(super) fn nearest(&self, extent: Extent) -> usize {
        let overlaps = self
            .0
            .iter()
            .map(|column| overlap(*column, extent))
            .enumerate();
        overlaps
            .max_by(|a, b| a.1.total_cmp(&b.1))
            .map_or(0, |(column, _)| column)
    }

    /// Long figures and names can stand almost as close as words. `is_narrow` says that a cell of this row hardly spans columns.
    pub(super) fn parts(&self, phrase: &Phrase, is_narrow: bool) -> Vec<Phrase> {
        if self.covered(phrase.extent()).len() < 2 {
            return vec![phrase.clone()];
        }
        let is_border = |a, b| self.nearest(a) != self.nearest(b);
        let parts = phrase.divided(is_border);
        let is_flush = |part: &Phrase| {
            self.0.iter().any(|(start, end)| {
                (start - part.area.x0).abs().min((end - part.area.x1).abs()) < 1.0
            })
        };
        if is_narrow && parts.iter().all(|part| part.is_amount() || is_flush(part)) {
            return parts;
        }
        phrase.divided(|a, b| is_border(a, b) && b.0 - a.1 > phrase.area.height() * 0.42)
    }
}
