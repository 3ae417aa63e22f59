//! Joins the lines of a header without a frame into one name for each column.

use super::columns::Columns;
use super::drawing::Drawing;
use super::phrase::{Extent, Phrase, Row, middle, overlap, union};
use std::ops::Range;

pub(super) fn names(header: &[Row<'_>], columns: &Columns, drawing: &Drawing) -> Vec<String> {
    let mut names = vec![String::new(); columns.0.len()];
    let mut spans = Vec::from_iter((0..names.len()).map(|column| column..column + 1));
    for (level, row) in header.iter().rev().enumerate() {
        let row = Vec::from_iter(row.iter().flat_map(|name| columns.parts(name, level == 0)));
        // The lines of names with different heights do not share their levels.
        let is_level = |other: &&Phrase| {
            row.iter().any(|name| {
                overlap((name.area.y0, name.area.y1), (other.area.y0, other.area.y1))
                    > name.area.height() / 5.0
            })
        };
        let beside = Vec::from_iter(
            header
                .iter()
                .flatten()
                .copied()
                .filter(is_level)
                .flat_map(|name| columns.parts(name, level == 0)),
        );
        let below = names.clone();
        let groups = series(&beside, &below, columns);
        for name in row.iter().rev() {
            let (nearest, covered) = (
                columns.nearest(name.extent()),
                columns.within(name.extent()),
            );
            let span = ruled(name, &beside, columns, drawing)
                .map(|span| span.start.max(nearest.min(1))..span.end)
                .filter(|span| !span.is_empty())
                .filter(|span| level > 0 || span.len() < 3 && span.start > 0)
                .or_else(|| {
                    groups
                        .iter()
                        .find(|group| group.contains(&nearest))
                        .cloned()
                })
                .or_else(|| {
                    (level > 0)
                        .then(|| centred(name, &beside, columns, &spans))
                        .flatten()
                })
                .unwrap_or(if covered.len() > 1 {
                    covered
                } else {
                    nearest..nearest + 1
                });
            for (text, own) in names
                .iter_mut()
                .zip(&mut spans)
                .take(span.end)
                .skip(span.start)
            {
                let joint = if text.is_empty() {
                    ""
                } else if *own == span {
                    " "
                } else {
                    " / "
                };
                (*text, *own) = (format!("{}{joint}{text}", name.text), span.clone());
            }
        }
    }
    names
}

/// The columns above a rule that a name has to itself, or between two such rules.
fn ruled(
    name: &Phrase,
    row: &[Phrase],
    columns: &Columns,
    drawing: &Drawing,
) -> Option<Range<usize>> {
    let centre = name.area.center();
    let mut walls = drawing
        .vertical
        .iter()
        .filter(|rule| rule.reaches(centre.y))
        .map(|rule| rule.at);
    let walls = walls
        .clone()
        .rfind(|x| *x < centre.x)
        .zip(walls.find(|x| *x > centre.x));
    let floor = drawing
        .rule_below(name.area)
        .map(|rule| (rule.from, rule.to))
        .filter(|(from, to)| to - from > name.area.width() + 2.0);
    let is_own = |extent: &Extent| {
        row.iter()
            .filter(|other| overlap(other.extent(), *extent) > 0.0)
            .count()
            == 1
    };
    let spans = walls
        .into_iter()
        .chain(floor)
        .filter(is_own)
        .map(|extent| columns.within(extent));
    spans
        .filter(|span| !span.is_empty() && span.len() < columns.0.len())
        .min_by_key(Range::len)
}

/// The repetitions of a series of names, such as `Plan, Actual, Plan, Actual`, if one phrase stands above each.
fn series(row: &[Phrase], below: &[String], columns: &Columns) -> Vec<Range<usize>> {
    for (start, name) in below
        .iter()
        .enumerate()
        .filter(|(_, name)| !name.is_empty())
    {
        let rest = below.split_at(start).1;
        let Some(length) = rest
            .iter()
            .skip(1)
            .position(|other| other == name)
            .map(|place| place + 1)
        else {
            continue;
        };
        let count = rest
            .chunks(length)
            .take_while(|group| group.len() == length && rest.starts_with(group))
            .count();
        let groups = Vec::from_iter(
            (0..count).map(|group| start + group * length..start + (group + 1) * length),
        );
        let above = |group: &Range<usize>| {
            let mut names = row
                .iter()
                .filter(|name| group.contains(&columns.nearest(name.extent())));
            names
                .next()
                .filter(|_| names.next().is_none())
                .map(|name| &name.text)
        };
        // The same word above each is the start of a wrapped name.
        let names = Option::<Vec<_>>::from_iter(groups.iter().map(above)).unwrap_or_default();
        if length > 1 && names.array_windows().any(|[a, b]| a != b) {
            return groups;
        }
    }
    Vec::new()
}

/// The most columns in whose middle a name stands. One that keeps to a single column is the start of a wrapped name.
fn centred(
    name: &Phrase,
    row: &[Phrase],
    columns: &Columns,
    below: &[Range<usize>],
) -> Option<Range<usize>> {
    let (centre, nearest, height) = (
        middle(name.extent()),
        columns.nearest(name.extent()),
        name.area.height(),
    );
    let (own, covered) = (*columns.0.get(nearest)?, columns.covered(name.extent()));
    let is_flush = [
        own.0 - name.area.x0,
        own.1 - name.area.x1,
        middle(own) - centre,
    ]
    .iter()
    .any(|shift| shift.abs() < height / 2.0);
    if covered.len() == 1 && (is_flush || (own.0..own.1).contains(&centre)) {
        return below.get(nearest).cloned();
    }
    if let Some(span) = below.get(nearest).filter(|span| {
        span.len() > 1
            && span.start <= covered.start
            && covered.end <= span.end
            && covered.len() > 1
    }) {
        return Some(span.clone());
    }
    let fits = |span: &Range<usize>| {
        let extent = columns
            .0
            .iter()
            .take(span.end)
            .skip(span.start)
            .copied()
            .reduce(union)
            .unwrap_or_default();
        let is_closer = |other: &Phrase| {
            columns
                .0
                .iter()
                .take(span.end)
                .skip(span.start)
                .any(|column| overlap(other.extent(), *column) > overlap(name.extent(), *column))
        };
        (middle(extent) - centre).abs() < height * 1.5
            && below
                .get(span.start)
                .is_some_and(|own| own.start == span.start)
            && !row.iter().any(is_closer)
    };
    let spans =
        (1..=nearest).flat_map(|start| (nearest + 1..=columns.0.len()).map(move |end| start..end));
    // Beyond the columns that it touches, only a name above all values is certain of its reach.
    let fitting = Vec::from_iter(
        spans.filter(|span| span.len() > 1 && span.len() >= covered.len() && fits(span)),
    );
    let whole = fitting
        .iter()
        .find(|span| span.len() + 1 == columns.0.len());
    whole
        .or(fitting.iter().min_by_key(|span| span.len()))
        .cloned()
}
