//! Divides rows into the tables that stand below each other, and decides how far each header holds.

use super::cell::{Kind, years};
use super::header::{self, Candidate, SAMPLE};
use super::line::{Columns, Line};
use super::newcomer::{Newcomer, Relation};
use std::collections::BTreeSet;

/// Rows that share a header, or the lack of one.
#[derive(Default)]
pub(super) struct Section<'a> {
    pub(super) titles: &'a [Line],
    pub(super) header: &'a [Line],
    /// An earlier header, which may or may not hold for these rows.
    pub(super) earlier: &'a [Line],
    pub(super) body: &'a [Line],
}

pub(super) fn split(mut lines: &[Line]) -> Vec<Section<'_>> {
    let (mut sections, mut relation) = (Vec::<Section<'_>>::new(), Relation::Headed);
    while !lines.is_empty() {
        let (titles, length) = match relation {
            Relation::Headed => top(lines),
            _ => (labels(lines), 0),
        };
        let (titles, rest) = lines.split_at(titles);
        let (header, rest) = rest.split_at(length);
        let before = sections.last().filter(|_| relation == Relation::Doubtful);
        let mut section = Section {
            titles,
            header,
            earlier: before.map_or(&[], Section::explanation),
            body: rest,
        };
        let end;
        (end, relation) = section.end();
        (section.body, lines) = rest.split_at(end);
        sections.push(section);
    }
    sections
}

/// Whether a row has no word below numbers, and no new emphasis. Most rows need no further look.
fn resembles(line: &Line, above: &[Line]) -> bool {
    line.filled().all(|(column, cell)| {
        let mut kinds = above.iter().rev().take(4).map(|line| line.kind(column));
        let usual = kinds.find(|kind| *kind > Kind::Blank);
        let upper = above.last().and_then(|last| last.cells.get(column));
        let stands_out = cell.is_emphasized && !upper.is_some_and(|cell| cell.is_emphasized);
        cell.kind == Kind::Blank || Some(cell.kind) >= usual && !stands_out
    })
}

fn labels(lines: &[Line]) -> usize {
    lines.iter().take_while(|line| line.is_label()).count()
}

/// The numbers of titles and of header rows with which `lines` begin.
fn top(lines: &[Line]) -> (usize, usize) {
    let most = lines
        .iter()
        .take_while(|line| line.is_label() || line.is_fields())
        .count();
    let mut tops = (0..=most).map(|titles| (titles, header::length(lines.split_at(titles).1)));
    tops.find(|(_, length)| *length > 0)
        .filter(|(titles, length)| !begins_anew(lines.split_at(titles + length).1))
        .unwrap_or((labels(lines), 0))
}

/// Whether a further header follows directly. The first one may then belong to a box above the table.
fn begins_anew(body: &[Line]) -> bool {
    let is_marked = |line: &Line| line.gap > 0 || line.is_emphasized() || line.is_declared();
    let has_names = |line: &Line| line.count(Kind::Amount) == 0 && line.values().count() > 2;
    body.first()
        .is_some_and(|line| is_marked(line) && has_names(line))
        && header::length(body) > 0
}

impl<'a> Section<'a> {
    /// The rows that a reader would consult for the meaning of the columns.
    fn explanation(&self) -> &'a [Line] {
        let first = self.body.get(..1).unwrap_or_default();
        [self.header, self.earlier]
            .into_iter()
            .find(|lines| !lines.is_empty())
            .unwrap_or(first)
    }

    /// The number of rows of `body` that belong to this section, and what follows them.
    fn end(&self) -> (usize, Relation) {
        let mut rows =
            self.body.iter().enumerate().filter(|(_, line)| {
                !line.is_label() || line.is_declared() || line.cells.len() == 1
            });
        let mut after = rows.next().map_or(self.body.len(), |(row, _)| row + 1);
        for (row, _) in rows {
            let relation = self.relation(after, row);
            if relation != Relation::Same {
                return (self.with_notes(after, row).unwrap_or(after), relation);
            }
            after = row + 1;
        }
        (
            self.with_notes(after, self.body.len())
                .unwrap_or(self.body.len()),
            Relation::Headed,
        )
    }

    /// The first gap among the labels from `after` to `next`. Labels that touch the rows above are their notes.
    fn with_notes(&self, after: usize, next: usize) -> Option<usize> {
        let has_title = next < self.body.len()
            && self.body.get(after..next)?.first().is_some_and(|label| {
                label.is_marked()
                    || self
                        .titles
                        .iter()
                        .any(|title| super::groups::replaces(label, title))
            });
        (after..=next)
            .filter(|_| !has_title)
            .find(|row| self.body.get(*row).is_some_and(|line| line.gap > 0))
    }

    /// Judges the rows from `row` on. Only labels stand between `after` and `row`.
    fn relation(&self, after: usize, row: usize) -> Relation {
        let (before, rest) = self.body.split_at(row);
        let (above, labels) = before.split_at(after);
        let (Some(last), [line, below @ ..]) = (above.last(), rest) else {
            return Relation::Same;
        };
        let gap = labels
            .iter()
            .chain([line])
            .map(|line| line.gap)
            .max()
            .unwrap_or_default();
        let is_set_off = gap > 0 || !labels.is_empty();
        match (last.area(), line.area()) {
            _ if line.is_declared() && header::length(rest) > 0 => return Relation::Headed,
            (old, new @ Some(_)) if old == new => return Relation::Same,
            (_, Some(_)) => return Relation::Foreign,
            _ if line.is_fields()
                && !last.is_fields()
                && (below.first().is_some_and(Line::is_fields)
                    || line.count(Kind::Amount) == 0 && top(rest).1 > 0) =>
            {
                return Relation::Headed;
            }
            _ => {}
        }
        // A few fields may stand above the first header.
        let may_be_first = self.header.is_empty()
            && self.earlier.is_empty()
            && above.len() < SAMPLE
            && (line.is_emphasized() || !last.is_emphasized())
            && line.count(Kind::Amount) == 0
            && line.values().count() > last.values().count();
        if !is_set_off && !may_be_first && resembles(line, above) && last.area().is_none() {
            return Relation::Same;
        }
        if may_be_first && header::length(rest) > 0 {
            return Relation::Headed;
        }
        let known = Columns::of(
            above
                .iter()
                .rev()
                .take(4 * SAMPLE)
                .filter(|line| !line.is_label()),
        );
        let current = if self.header.is_empty() {
            self.earlier
        } else {
            self.header
        };
        let newcomer = Newcomer {
            line,
            candidate: Candidate::new(line, below),
            is_header: header::length(rest) > 0,
            current,
            known: &known,
            has_gap: gap > 0,
            is_set_off,
        };
        if let Some(relation) = newcomer.relation() {
            return relation;
        }
        let block = [line]
            .into_iter()
            .chain(below.iter().take(SAMPLE).take_while(|line| line.gap == 0));
        let distance = gap.min(2) + usize::from(!labels.is_empty());
        let fit = match gap {
            0 => Relation::Same,
            _ => self.fit(
                &known,
                &Columns::of(block.filter(|line| !line.is_label())),
                distance,
            ),
        };
        let [own, later] = [self.header, labels]
            .map(|lines| BTreeSet::from_iter(lines.iter().flat_map(Line::values).flat_map(years)));
        let changes_year = own.len() == 1 && later.len() == 1 && own != later;
        match fit {
            Relation::Same if changes_year || last.area().is_some() => Relation::Doubtful,
            fit => fit,
        }
    }

    /// Compares the columns of rows after a gap with those before it. `distance` counts the empty rows, and 1 for labels.
    fn fit(&self, old: &Columns<'_>, new: &Columns<'_>, distance: usize) -> Relation {
        let is_distant = distance > 1;
        let (mut agreeing, mut differing, mut otherwise_written) = (0, 0, 0);
        for (&column, cells) in &new.0 {
            let is_named = self
                .explanation()
                .iter()
                .any(|line| !line.text(column).is_empty());
            match (old.kind(column), new.kind(column)) {
                (_, Kind::Blank) => {}
                (Kind::Blank, _) => differing += usize::from(!is_named && column != new.first()),
                (Kind::Amount, Kind::Amount) => {
                    agreeing += 1;
                    let known =
                        Vec::from_iter(old.cells(column).iter().map(|cell| cell.notation()));
                    otherwise_written +=
                        usize::from(!cells.iter().any(|cell| known.contains(&cell.notation())));
                }
                // A total has a word in the place of a date or a number.
                _ if column == new.first() && cells.len() < 3 => {}
                (Kind::Period, Kind::Period) => agreeing += 1,
                (a, b) if a.max(b) > Kind::Code => differing += 1,
                _ => {
                    agreeing += usize::from(
                        cells
                            .first()
                            .is_some_and(|cell| old.contains(column, &cell.text)),
                    )
                }
            }
        }
        let is_narrower = new.0.len() * 4 < old.0.len() * 3;
        let is_total = new.0.values().all(|cells| cells.len() == 1);
        let has_groups = self.body.first().is_some_and(Line::is_label);
        let has_periods = self.header.iter().any(|line| line.count(Kind::Period) > 1);
        let is_alike = otherwise_written * 2 < agreeing;
        match () {
            () if differing * 3 > agreeing => Relation::Foreign,
            () if is_narrower && is_distant && agreeing < 2 && !has_groups => Relation::Foreign,
            () if is_narrower && agreeing < 3 && !has_groups && (is_distant || !is_total) => {
                Relation::Doubtful
            }
            () if distance > 2 && !has_groups && is_alike => Relation::Doubtful,
            () if agreeing > 0 && has_periods && (has_groups || distance < 3)
                || is_alike && (has_groups || !is_distant) =>
            {
                Relation::Same
            }
            () if is_distant && !is_alike && !has_groups && agreeing < 3 => Relation::Foreign,
            () => Relation::Doubtful,
        }
    }
}
