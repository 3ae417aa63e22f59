//! Tells the titles, the header and the unit at the top of a table from its data.

use super::{Block, Columns, is_marked, is_remark};
use crate::document::pdf::phrase::{Phrase, Row, gap};
use crate::table::Kind;

const HEADER_LINES_MAX: usize = 10;

impl Block<'_> {
    /// The number of rows above the table.
    pub(super) fn titles(&self, rows: &[Row<'_>]) -> Option<usize> {
        let width = rows.iter().map(Vec::len).max()?;
        let top = rows.iter().position(|row| row.len() > 1)?;
        let full = rows
            .iter()
            .position(|row| row.len() > 1 && (row.len() * 2 > width || self.is_data(row)))?;
        // The labels of the first group may stand between the names and their values.
        let is_name = |row: &Row<'_>| {
            row.len() > 1
                || !self.has_name(row)
                    && (width == 2 || row.iter().all(|name| name.kind == Kind::Period))
        };
        let names = rows
            .iter()
            .take(full)
            .rposition(is_name)
            .filter(|_| rows.get(full).is_some_and(|row| self.is_data(row)));
        let mut above = rows.array_windows().take(names.unwrap_or(full)).enumerate();
        Some(
            above
                .rposition(|(index, pair)| self.is_title(pair, index < top))
                .map_or(0, |last| last + 1),
        )
    }

    /// Whether a row above a header is its title or its unit, and does not name columns.
    fn is_title(&self, pair @ [row, next]: &[Row<'_>; 2], is_top: bool) -> bool {
        let is_apart = gap(row, next) > 1.2 || self.is_ruled(pair);
        let [text] = row.as_slice() else {
            return self.has_name(row) && is_apart;
        };
        if self.has_name(row) {
            return is_top || is_apart || text.area.x1 > self.margin;
        }
        let has_own_rule = self
            .drawing
            .rule_below(text.area)
            .is_some_and(|rule| rule.from > self.margin);
        let is_in_corner = next.len() > 2
            && next
                .last()
                .is_some_and(|last| text.area.x0 > last.area.x0 - 1.0)
            && gap(row, next) > 0.6;
        !has_own_rule
            && !self.is_data(next)
            && (is_apart || text.words.len() > 6 || is_top && (is_remark(text) || is_in_corner))
    }

    /// The number of lines that may be a header, and whether the page sets them off from the rows below.
    pub(super) fn header(&self, rows: &[Row<'_>]) -> (usize, bool) {
        let mut most = rows.iter().take_while(|row| !self.is_data(row)).count();
        while most > 1
            && rows
                .get(most - 1..=most)
                .is_some_and(|pair| matches!(pair, [a, b] if a.len() == 1 && self.wraps(a, b)))
        {
            most -= 1;
        }
        let has_data = most < rows.len() && most <= HEADER_LINES_MAX;
        most = most.min(HEADER_LINES_MAX).min(rows.len().saturating_sub(1));
        let top = rows.split_at(most).0;
        let without_labels = |count| {
            rows.iter()
                .take(count)
                .rposition(|row| !self.is_label(row))
                .map_or(0, |last| last + 1)
        };
        let named = |count| {
            rows.iter()
                .take(count)
                .filter(|row| row.len() > 1 && self.has_name(row))
                .count()
        };
        let is_tight = |count| {
            rows.split_at(count)
                .0
                .array_windows()
                .all(|[a, b]| gap(a, b) < 0.5)
        };
        let rules = Vec::from_iter(
            (1..)
                .zip(rows.array_windows())
                .filter(|(_, pair)| self.is_ruled(pair))
                .map(|(count, _)| count),
        );
        let ruled = rules
            .iter()
            .copied()
            .find(|count| named(*count) > 0 || *count >= without_labels(most))
            .filter(|count| {
                *count <= most
                    && (named(*count) < 2 || is_tight(*count) && *count * 2 <= rows.len())
            });
        let marked = without_labels(
            top.iter()
                .take_while(|row| is_marked(row) || row.len() == 1)
                .count(),
        );
        let is_bold = top.iter().take(marked).any(|row| is_marked(row))
            && rows
                .iter()
                .skip(marked)
                .filter(|row| row.len() > 1)
                .take(3)
                .any(|row| !is_marked(row));
        let is_alone = ruled.is_some() && rules.len() * 3 <= rows.len();
        match ruled {
            _ if has_data
                && named(most) < 2
                && ruled.is_none_or(|count| count < without_labels(most)) =>
            {
                (without_labels(most), is_bold)
            }
            Some(count) if count >= marked || !is_bold => (count, is_bold || is_alone),
            _ if is_bold => (marked, true),
            _ => (0, false),
        }
    }

    /// The ids of the labels that stand among the amounts, if the first of them passed for the last line of the header.
    pub(super) fn section_labels(&self, rows: &[Row<'_>], header: usize) -> Vec<usize> {
        let ([_, .., last], body) = rows.split_at(header) else {
            return Vec::new();
        };
        let [first] = last.as_slice() else {
            return Vec::new();
        };
        let mut labels = Vec::from_iter(body.array_windows().filter_map(|[row, next]| {
            let [label] = row.as_slice() else { return None };
            let shifts = [
                label.area.center().x - first.area.center().x,
                label.area.x0 - first.area.x0,
            ];
            (shifts.iter().any(|shift| shift.abs() < first.area.height())
                && !self.has_name(row)
                && !self.is_data(row)
                && self.is_data(next))
            .then_some(label.id)
        }));
        let columns = Columns::of(body);
        if labels.is_empty() || !columns.has_amounts(columns.nearest(first.extent()), body) {
            return Vec::new();
        }
        labels.push(first.id);
        labels
    }

    /// The last line of a header, if it is a unit such as `(In millions)` that belongs to no single name.
    pub(super) fn unit(&self, header: &[Row<'_>]) -> Option<String> {
        let [.., names, last] = header else {
            return None;
        };
        let [unit] = last.as_slice() else { return None };
        let is_owner = |name: &&Phrase| {
            (name.area.x0..name.area.x1).contains(&unit.area.center().x)
                && self
                    .drawing
                    .rule_below(name.area)
                    .is_none_or(|rule| rule.at > unit.area.center().y)
        };
        (is_remark(unit) && (gap(names, last) > 0.6 || !names.iter().any(is_owner)))
            .then(|| unit.text.clone())
    }
}
