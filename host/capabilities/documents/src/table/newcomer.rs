//! Judges an unusual row within a table. It may be the header of the next table, but also a total or a row with remarks.

use super::cell::{Cell, Kind};
use super::header::{Candidate, is_scale};
use super::line::{Columns, Line};

/// How rows relate to the section above them.
#[derive(PartialEq)]
pub(super) enum Relation {
    Same,
    Doubtful,
    /// They lack a header, and that of the section does not fit.
    Foreign,
    /// They begin with a header of their own.
    Headed,
}

pub(super) struct Newcomer<'a> {
    pub(super) line: &'a Line,
    pub(super) candidate: Candidate<'a>,
    /// Whether the row would be a header at the top of a table.
    pub(super) is_header: bool,
    /// The header of the rows above, and their columns.
    pub(super) current: &'a [Line],
    pub(super) known: &'a Columns<'a>,
    pub(super) has_gap: bool,
    /// Whether a gap or a label stands above the row.
    pub(super) is_set_off: bool,
}

impl Newcomer<'_> {
    /// `None` means that the row is data.
    pub(super) fn relation(&self) -> Option<Relation> {
        let may_name = self.candidate.has_names() || self.echoes() || self.current.is_empty();
        if self.line.count(Kind::Amount) > 0 && !(self.is_header && self.is_set_off && may_name) {
            return (self.is_partly_new() || self.may_be_scale()).then_some(Relation::Doubtful);
        }
        if !self.has_gap && self.unseen().count() * 2 < self.line.filled().count() {
            return None;
        }
        if self.has_gap && self.is_group_with_remark() {
            return Some(Relation::Doubtful);
        }
        if self.is_certain() {
            return Some(Relation::Headed);
        }
        self.is_possible().then_some(Relation::Doubtful)
    }

    /// The cells whose texts do not occur above them.
    fn unseen(&self) -> impl Iterator<Item = (usize, &Cell)> {
        self.line.filled().filter(|(column, cell)| {
            cell.kind > Kind::Blank && !self.known.contains(*column, &cell.text)
        })
    }

    /// The names below numbers.
    fn foreign(&self) -> impl Iterator<Item = (usize, &Cell)> {
        let is_timeline = self.line.is_timeline();
        self.unseen().filter(move |(column, cell)| {
            let is_name =
                (cell.kind < Kind::Period || is_timeline) && !self.line.is_remark(*column);
            is_name
                && *column > self.known.first()
                && self.known.kind(*column) > cell.kind.max(Kind::Code)
        })
    }

    fn is_echo(&self, column: usize) -> bool {
        self.current
            .iter()
            .any(|old| old.text(column) == self.line.text(column))
    }

    /// Whether the row repeats a name of the current header.
    fn echoes(&self) -> bool {
        self.unseen()
            .any(|(column, cell)| cell.kind != Kind::Amount && self.is_echo(column))
    }

    fn follows_periods(&self) -> bool {
        self.line.is_timeline()
            && self.foreign().count() > 0
            && self.current.iter().any(Line::is_timeline)
    }

    /// Whether a table that touches this one from the side may get a new header here.
    fn is_partly_new(&self) -> bool {
        let foreign = Vec::from_iter(self.foreign());
        foreign
            .array_windows()
            .any(|[a, b]| a.0 + 1 == b.0 && a.1.text != b.1.text)
            || foreign.iter().any(|(column, cell)| {
                self.is_echo(*column) || cell.is_emphasized && !self.line.is_emphasized()
            })
    }

    /// Whether the row's amounts may name columns, as sizes do.
    fn may_be_scale(&self) -> bool {
        let Candidate {
            stands_out, values, ..
        } = self.candidate;
        let had_scale = self.current.iter().any(|line| line.count(Kind::Amount) > 1);
        let has_units =
            self.candidate.has_names() && !self.line.values().any(|text| text.ends_with('%'));
        had_scale && stands_out
            || is_scale(self.line) && (had_scale && self.has_gap || self.echoes())
            || self.is_header && (self.has_gap && values < 3 || stands_out && has_units)
    }

    /// Whether the row fills all columns, apart from the corner.
    fn is_complete(&self) -> bool {
        let corner = usize::from(self.line.start() > Some(self.known.first()));
        self.line.filled().count() + corner >= self.known.0.len()
    }

    /// False for a row such as `Nut | Sold out | Sold out`, unless the current header is as uniform.
    fn is_varied(&self) -> bool {
        let is_uniform = |line: &Line| line.values().count() <= 2;
        !is_uniform(self.line)
            || self.line.filled().count() <= 2
            || self.current.last().is_some_and(is_uniform)
    }

    /// Below a header that is marked, another one would usually be marked too.
    fn lacks_mark(&self) -> bool {
        !self.line.is_emphasized()
            && self
                .current
                .last()
                .is_some_and(|old| old.is_declared() || old.is_emphasized())
    }

    fn is_group_with_remark(&self) -> bool {
        let has_remark = self
            .line
            .filled()
            .any(|(column, _)| self.line.is_remark(column));
        has_remark && self.line.filled().count() == 2 && !self.is_complete() && !self.echoes()
    }

    fn is_certain(&self) -> bool {
        let has_foreign = self.foreign().count() > 1;
        let by_emphasis = self.candidate.stands_out
            && (self.has_gap
                || self.is_complete()
                    && (self.is_set_off
                        || has_foreign && self.known.0.values().any(|cells| cells.len() > 1)));
        let by_place = self.is_varied()
            && (self.has_gap || self.is_set_off && has_foreign && !self.lacks_mark());
        let is_no_data = self.candidate.values == 0 || self.candidate.has_names();
        self.is_header
            && (self.echoes() || is_no_data && (by_emphasis || by_place || self.follows_periods()))
    }

    fn is_possible(&self) -> bool {
        if self.has_gap && self.echoes() || self.follows_periods() {
            return true;
        }
        let differs = self.foreign().count() > usize::from(self.lacks_mark())
            || self.is_header && self.candidate.stands_out;
        // After a gap, rows without a header are judged by their columns instead.
        differs && self.is_complete() && self.is_varied() && (self.is_header || !self.has_gap)
    }
}
