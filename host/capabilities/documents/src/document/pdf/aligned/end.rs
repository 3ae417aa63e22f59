//! Finds the row at which another table begins.

use super::{Block, Columns, has_amounts, is_marked};
use crate::document::pdf::phrase::{Phrase, Row, gap, overlap};
use crate::table::Kind;

impl Block<'_> {
    /// The number of rows up to the next header, or up to rows that are set off and have other columns.
    pub(super) fn table_length(&self, rows: &[Row<'_>]) -> usize {
        let mut wide = rows.iter().enumerate().filter(|(_, row)| row.len() > 1);
        let Some((mut after, mut last)) = wide.next() else {
            return rows.len();
        };
        for (index, row) in wide {
            let (above, rest) = rows.split_at(after + 1);
            let span = rows.get(after..=index).unwrap_or_default();
            let space = span
                .array_windows()
                .position(|[a, b]| gap(a, b) > self.wide_gap);
            let is_set_off = space.is_some() || span.iter().any(|row| self.is_label(row));
            let data = above
                .iter()
                .rfind(|row| has_amounts(row) && self.is_data(row));
            let is_below_amount = |name: &&&Phrase| {
                data.into_iter().flatten().skip(1).any(|old| {
                    old.is_amount() && overlap(old.extent(), name.extent()) > -name.area.height()
                })
            };
            let foreign = Vec::from_iter(
                row.iter()
                    .skip(usize::from(self.has_name(row)))
                    .filter(is_below_amount),
            );
            let has_periods = foreign
                .iter()
                .filter(|name| name.kind == Kind::Period)
                .count()
                > 1;
            let is_varied = foreign.array_windows().any(|[a, b]| a.text != b.text);
            let stands_out = is_marked(row) && !is_marked(last);
            let is_header = !self.is_data(row)
                && match data {
                    Some(_) => {
                        !foreign.is_empty()
                            && (stands_out
                                || space.is_some()
                                || is_varied && !self.has_name(row)
                                || has_periods && is_set_off)
                            || (stands_out || self.has_corner(row)) && is_set_off
                    }
                    None => {
                        stands_out && (is_set_off || after > 1)
                            || space.is_some()
                                && self.has_name(last)
                                && !is_marked(last)
                                && self.has_name(row)
                                && after > 0
                                && gap(last, row) > 2.0
                                && span.len() < 4
                    }
                };
            let is_shifted = || {
                let columns = Columns::of(above);
                row.iter()
                    .skip(1)
                    .filter(|phrase| columns.covered(phrase.extent()).is_empty())
                    .count()
                    * 2
                    >= row.len()
            };
            if is_header || space.is_some() && data.is_some() && is_shifted() {
                return rows.len() - rest.len() + space.unwrap_or(0);
            }
            (after, last) = (index, row);
        }
        rows.len()
    }
}
