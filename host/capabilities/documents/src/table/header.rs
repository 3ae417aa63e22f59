//! Judges whether rows name the columns below them. What the file declares counts first, then emphasis, then the kinds of values.

use super::NAME_BYTES_MAX;
use super::cell::Kind;
use super::line::{Columns, Line};
use std::collections::BTreeSet;

const HEADER_ROWS_MAX: usize = 8;
const LOOKAHEAD: usize = 5000;
/// The number of rows from which the kinds of columns are taken.
pub(super) const SAMPLE: usize = 12;

/// The first rows of data in `lines`, which may begin with the rest of a header.
fn sample(lines: &[Line]) -> Vec<&Line> {
    let (mut rows, mut has_amounts) = (Vec::new(), false);
    for line in lines.iter().take(2 * SAMPLE) {
        if line.gap > 0
            && (has_amounts
                || rows.len() > 3
                || !rows.is_empty() && line.count(Kind::Amount) == 0 && !line.is_label())
        {
            break;
        }
        has_amounts |= line.count(Kind::Amount) > 0;
        rows.extend((!line.is_label() || line.cells.len() == 1).then_some(line));
    }
    let with_amounts = rows
        .iter()
        .filter(|line| line.count(Kind::Amount) > 0)
        .count();
    if with_amounts * 3 >= rows.len() {
        rows.retain(|line| line.count(Kind::Amount) > 0);
    }
    rows
}

/// Whether the amounts of a row are steps, such as sizes or the days of a month.
pub(super) fn is_scale(line: &Line) -> bool {
    let amounts = line.filled().filter(|(_, cell)| cell.kind == Kind::Amount);
    let steps = amounts.map(|(_, cell)| {
        cell.text
            .replace(",000", "000")
            .trim_matches(|c: char| !c.is_numeric())
            .parse::<f64>()
            .ok()
    });
    Option::<Vec<_>>::from_iter(steps)
        .is_some_and(|steps| steps.len() > 1 && steps.is_sorted_by(|a, b| a < b))
}

/// A row, compared with the data below it.
pub(super) struct Candidate<'a> {
    line: &'a Line,
    below: &'a [Line],
    data: Columns<'a>,
    /// The cells whose kind cannot be a value of their column.
    pub(super) names: usize,
    /// The cells that look like a value of their column.
    pub(super) values: usize,
    pub(super) stands_out: bool,
}

impl<'a> Candidate<'a> {
    pub(super) fn new(line: &'a Line, below: &'a [Line]) -> Self {
        let rows = sample(below);
        let data = Columns::of(rows.iter().copied());
        let plain = rows.iter().filter(|row| !row.is_emphasized()).count();
        // In a striped table, every second row is emphasized.
        let is_striped = rows.len() > 1
            && rows
                .iter()
                .take(4)
                .enumerate()
                .all(|(row, line)| line.is_emphasized() == (row % 2 == 1));
        let stands_out = line.is_emphasized() && plain * 3 > rows.len() && !is_striped;
        let (mut names, mut values) = (0, 0);
        for (column, cell) in line.filled() {
            let is_like_years = || data.cells(column).iter().any(|other| other.text.len() == 4);
            let is_otherwise_written = || {
                !cell.notation().0.is_empty()
                    && !data.cells(column).is_empty()
                    && data
                        .cells(column)
                        .iter()
                        .all(|other| other.notation().0 != cell.notation().0)
            };
            match (cell.kind, data.kind(column)) {
                (Kind::Blank, _) => {}
                (Kind::Amount, _) if stands_out && is_otherwise_written() => names += 1,
                (Kind::Amount, _) => values += 1,
                (Kind::Words, _) if line.is_remark(column) && !stands_out && data.0.len() < 3 => {}
                (Kind::Period, Kind::Amount)
                    if cell.text.len() == 4
                        && !line.is_timeline()
                        && !stands_out
                        && is_like_years() =>
                {
                    values += 1
                }
                (Kind::Period, Kind::Period) => values += 1,
                _ if data.contains(column, &cell.text) && column != data.first() => values += 1,
                (Kind::Code, Kind::Code) if column == data.first() => values += 1,
                (own, usual) if own < usual => names += 1,
                _ => {}
            }
        }
        Self {
            line,
            below,
            data,
            names,
            values,
            stands_out,
        }
    }

    /// Whether the row has a cell above most columns.
    pub(super) fn is_wide(&self) -> bool {
        self.is_named_by(std::slice::from_ref(self.line))
    }

    fn is_named_by(&self, header: &[Line]) -> bool {
        let is_named = |column: &&usize| header.iter().any(|line| !line.text(**column).is_empty());
        let columns = self.data.0.keys().skip(usize::from(self.data.0.len() > 1));
        columns.clone().filter(is_named).count() * 2 >= columns.count().max(1)
    }

    /// Whether a later label of the same table may replace this one, such as another unit or year.
    fn has_rival(&self) -> bool {
        let pairs = self.below.array_windows().take(LOOKAHEAD).skip(2);
        let mut labels =
            pairs.filter(|[label, next]| label.is_label() && next.count(Kind::Amount) > 0);
        labels.any(|[label, _]| {
            label.start() > Some(self.data.first()) && label.start() == self.line.start()
        })
    }

    fn lacks_own_name(&self) -> bool {
        self.line.text(self.data.first()).is_empty()
    }

    pub(super) fn has_names(&self) -> bool {
        self.names > self.values * 2
    }

    fn is_header(&self) -> bool {
        let line = self.line;
        let is_prose = line.values().any(|text| text.len() > 3 * NAME_BYTES_MAX);
        let is_data =
            self.values * 2 >= line.filled().count() || self.values > 0 && self.names == 0;
        let is_scale = is_scale(line) && (self.lacks_own_name() || self.values > 2);
        let numbers = Vec::from_iter(line.values().filter_map(|text| text.parse::<u16>().ok()));
        let counts = numbers.len() > 3 && numbers.is_sorted_by(|a, b| a.checked_add(1) == Some(*b));
        match () {
            () if is_prose => false,
            () if line.is_declared() => true,
            () if line.area().is_some() || line.is_fields() => false,
            // The names of such a table stand in its first column.
            () if self.data.0.len() == 2 && line.is_marked() && !line.is_emphasized() => false,
            () if self.stands_out => !is_data || is_scale,
            () => self.has_names() || is_scale && counts && self.lacks_own_name(),
        }
    }

    /// Whether a header can begin with this row.
    fn may_begin(&self) -> bool {
        let Self { line, below, .. } = *self;
        let is_title =
            line.is_label() && line.start() <= Some(self.data.first()) && self.data.0.len() > 1;
        // Such as `Customer | Acme` above a wider table.
        let is_pair = line.filled().map(|(column, _)| column).eq(0..2)
            && self.data.0.len() > 2
            && !line.is_declared()
            && below.first().is_some_and(|next| next.start() == Some(0));
        let is_long = line
            .filled()
            .map(|(_, cell)| cell.text.len())
            .sum::<usize>()
            > 2 * NAME_BYTES_MAX;
        let has_sentence = !line.is_label()
            && line
                .values()
                .any(|text| text.len() > NAME_BYTES_MAX / 2 && text.ends_with('.'));
        let is_data = (line.count(Kind::Amount) > 0 || has_sentence) && !self.is_header();
        let is_caption = line.is_label() && (is_long || self.has_rival());
        !(is_title || is_caption || is_pair || is_data || line.is_fields())
    }

    /// Whether the row may name the first of several groups, with remarks that hold for this group alone.
    fn begins_group(&self, above: &Line) -> bool {
        let first = Some(self.data.first());
        let mut pairs = self.below.array_windows().take(4 * SAMPLE);
        let next_group = pairs.position(|[line, next]| {
            line.is_label() && line.start() == first && next.count(Kind::Amount) > 0
        });
        above.start() == first
            && above.values().count() >= self.line.filled().count()
            && !self.line.is_timeline()
            && next_group > Some(0)
    }

    /// Whether the row belongs to the header directly above it.
    fn continues(&self, header: &[Line]) -> bool {
        let (line, first) = (self.line, self.data.first());
        let Some(above) = header.last() else {
            return self.may_begin();
        };
        let name = |column: &usize| Vec::from_iter(header.iter().map(|line| line.text(*column)));
        let names = BTreeSet::from_iter(self.data.0.keys().skip(1).map(name));
        let is_unnamed = names.iter().any(|name| name.concat().is_empty());
        let is_incomplete = names.len() + 1 < self.data.0.len() || is_unnamed;
        let shares_corner =
            self.lacks_own_name() || line.text(first) == above.text(first) && line.cells.len() > 1;
        let divides = (1..line.cells.len()).any(|column| {
            let merged = above.text(column);
            !merged.is_empty()
                && merged == above.text(column - 1)
                && line.text(column) != line.text(column - 1)
        });
        match line.count(Kind::Amount) {
            _ if !shares_corner && self.begins_group(above) => false,
            _ if line.is_declared() => line.gap == 0,
            _ if line.area().is_some() || line.gap > usize::from(shares_corner) => false,
            _ if line.is_label() => {
                line.start() > Some(first) && self.has_names() && line.gap == 0 && !self.has_rival()
            }
            _ if self.has_names() && shares_corner => true,
            _ if above.is_declared() && !is_incomplete && !shares_corner => false,
            // Below a named corner, a row with a name of its own is data, or begins a group.
            _ if !shares_corner
                && header.len() > 1
                && !above.text(first).is_empty()
                && !line.is_timeline()
                && self.is_named_by(header) =>
            {
                false
            }
            _ if self.has_names() => {
                (is_incomplete
                    || self.names > 1
                        && (self.stands_out
                            || above.text(first).is_empty() && !line.is_remark(first + 1)))
                    && self.is_wide()
                    || line.is_timeline() && line.is_emphasized() == above.is_emphasized()
            }
            0 => {
                self.stands_out
                    && self.values == 0
                    && self.is_wide()
                    && (is_incomplete || shares_corner)
                    || divides && shares_corner
            }
            _ => is_incomplete && is_scale(line) && (shares_corner || self.stands_out),
        }
    }
}

/// The number of rows at the start of `lines` that are a header.
pub(super) fn length(lines: &[Line]) -> usize {
    let (mut length, mut has_evidence) = (0, false);
    for count in 0..HEADER_ROWS_MAX {
        let Some((above, [line, below @ ..])) = lines.split_at_checked(count) else {
            break;
        };
        let row = Candidate::new(line, below);
        if below.is_empty() || !row.continues(above) {
            break;
        }
        has_evidence |= row.is_header() || count > 0 && row.lacks_own_name();
        let is_only_label =
            line.is_label() && above.iter().all(Line::is_label) && row.data.0.len() > 2;
        if has_evidence
            && !is_only_label
            && (line.is_declared() || row.is_named_by(lines.split_at(count + 1).0))
        {
            length = count + 1;
        }
    }
    length
}
