//! Decides which labels hold for the rows of a table. A row with a single text can name a group, but can also be data without values.

use super::cell::{Kind, years};
use super::line::Line;

const LABELS_MAX: usize = 3;

pub(super) struct Group<'a> {
    /// The titles of the table that no label has replaced.
    pub(super) titles: Vec<&'a Line>,
    /// Earlier labels that may still hold.
    pub(super) notes: Vec<&'a Line>,
    pub(super) labels: &'a [Line],
    pub(super) rows: &'a [Line],
    /// True if the single texts before these rows may belong to the row above them. They have stayed there, in the order of the page.
    pub(super) continues: bool,
}

pub(super) fn split<'a>(body: &'a [Line], titles: &'a [Line]) -> Vec<Group<'a>> {
    let is_label = |line: &Line| {
        line.cells.len() > 1 && line.is_label()
            || line.is_fields()
                && titles
                    .iter()
                    .any(|title| title.values().next() == line.values().next())
    };
    let first = body.first().filter(|line| is_label(line));
    let has_marks = body.iter().any(|line| is_label(line) && line.is_marked());
    // Where the names of groups are marked, a plain text is data.
    let is_label = |line: &Line| {
        is_label(line)
            && (!has_marks
                || line.is_marked()
                || line.gap > 0
                || years(line.text(0)).next().is_some())
    };
    let start = body
        .iter()
        .find(|line| is_label(line))
        .map_or(usize::MAX, |line| line.number);
    // A gap or a total may end a group.
    let ends = |a: &Line, b: &Line| {
        a.number > start
            && (b.gap > 0 || a.is_emphasized() && !b.is_emphasized() && a.count(Kind::Amount) > 0)
    };
    let (mut groups, mut open, mut titles) = (
        Vec::<Group<'_>>::new(),
        Vec::<&Line>::new(),
        Vec::from_iter(titles),
    );
    let (mut is_closed, mut end) = (false, 0);
    for lines in body.chunk_by(|a, b| is_label(a) || !is_label(b) && !ends(a, b)) {
        let count = lines.iter().take_while(|line| is_label(line)).count();
        let first_line = end;
        end += lines.len();
        let (list, lines) = lines.split_at(count.saturating_sub(LABELS_MAX));
        let (labels, rows) = lines.split_at(count - list.len());
        let earlier = groups.len();
        groups.extend((!list.is_empty()).then(|| Group {
            titles: titles.clone(),
            notes: Vec::new(),
            labels: &[],
            rows: list,
            continues: false,
        }));
        for label in labels
            .iter()
            .rev()
            .skip(usize::from(std::mem::take(&mut is_closed)))
        {
            if let Some(replaced) = open.iter().rposition(|old| old.start() == label.start()) {
                open.remove(replaced);
            }
        }
        let mut is_certain = first.is_some()
            || labels
                .iter()
                .all(|label| label.is_marked() || label.gap > 0);
        if let Some(label) = labels
            .last()
            .filter(|_| !groups.is_empty() && !rows.is_empty())
        {
            let before = titles.len();
            titles.retain(|title| !labels.iter().any(|label| replaces(label, title)));
            is_certain |= titles.len() < before;
            // If the first rows lack a label, the last title may be theirs.
            if titles.len() == before && labels.iter().any(|line| line.number == start) {
                let title = titles.pop_if(|title| title.is_marked() == label.is_marked());
                open.extend(title.filter(|title| title.values().any(|text| text.len() > 30)));
            }
        }
        open.drain(..open.len().saturating_sub(LABELS_MAX - 1));
        let notes = open
            .iter()
            .copied()
            .filter(|old| !labels.iter().any(|label| replaces(label, old)));
        let mut group = Group {
            titles: titles.clone(),
            notes: notes.collect(),
            labels,
            rows,
            continues: !is_certain,
        };
        open = group.notes.iter().copied().chain(labels).collect();
        if !is_certain {
            // The labels stand in their own place once, and are notes from then on.
            groups.truncate(earlier);
            if let Some(above) = groups.last_mut() {
                above.rows = body
                    .get(first_line - above.rows.len()..first_line + count)
                    .unwrap_or(above.rows);
            }
            (group.notes, group.labels) = (open.clone(), &[]);
        }
        groups.push(group);
        // An emphasized row with amounts is the total of this group, or begins the next one.
        if rows.last().is_some_and(Line::is_emphasized) && (labels.is_empty() || rows.len() > 1) {
            open.pop();
            is_closed = true;
        }
    }
    groups
}

/// Whether a label names another year or number than an older one, or differs from it in a single word.
pub(super) fn replaces(label: &Line, old: &Line) -> bool {
    let [old, new] =
        [old, label].map(|line| Vec::from_iter(line.values().flat_map(str::split_whitespace)));
    let differences = old.iter().zip(&new).filter(|(old, new)| old != new).count();
    let [before, now] =
        [&old, &new].map(|words| Vec::from_iter(words.iter().copied().flat_map(years)));
    let counts_on = matches!((&*old, &*new), ([a, b, ..], [c, d, ..]) if a == c && b != d && d.starts_with(char::is_numeric));
    counts_on
        || old.len() == new.len() && old.len() > 1 && differences == 1
        || before.len() == 1 && now.len() == 1 && before != now
}
