//! Finds the tables whose rules enclose their cells. Where a rule is missing, cells are merged.

use super::blocks::{has_amounts, is_item};
use super::drawing::{Drawing, NEAR, Rule, between};
use super::grid::{Cell, Grid};
use super::phrase::{Extent, Phrase, Row, bounds, middle, rows, union};
use pdfrum_common::kurbo::Rect;
use std::collections::{BTreeMap, BTreeSet};

/// The usual height of a row, in points.
const LINE_HEIGHT: f64 = 18.0;
const CELLS_MAX: usize = 20_000;

/// The first and the last row of a cell, and likewise its columns.
type Span = [(usize, usize); 2];

/// Takes the phrases of each table out of `free`.
pub(super) fn find(free: &mut Vec<&Phrase>, drawing: &Drawing) -> Vec<Grid> {
    let mut frames = frames(drawing);
    frames.sort_by(|a, b| a.area.area().total_cmp(&b.area.area()));
    let grids = frames.iter().filter_map(|frame| {
        let is_inside = |phrase: &&Phrase| frame.area.contains(phrase.area.center());
        let inside = Vec::from_iter(free.iter().copied().filter(is_inside));
        let grid = frame.grid(&inside, drawing)?;
        let is_loose = |phrase: &&Phrase| {
            !frames
                .iter()
                .any(|other| other.area.contains(phrase.area.center()))
        };
        if frame.is_partial(
            &grid,
            &inside,
            &Vec::from_iter(free.iter().copied().filter(is_loose)),
        ) {
            return None;
        }
        free.retain(|phrase| !is_inside(phrase));
        Some(grid)
    });
    grids.collect()
}

/// Rules that touch each other.
struct Frame {
    area: Rect,
    bands: Vec<Extent>,
    columns: Vec<Extent>,
}

fn frames(drawing: &Drawing) -> Vec<Frame> {
    let (mut horizontal, mut vertical) = (drawing.horizontal.clone(), drawing.vertical.clone());
    let crossing = |free: &mut Vec<Rule>, rule: &Rule| {
        Vec::from_iter(
            free.extract_if(.., |other| rule.reaches(other.at) && other.reaches(rule.at)),
        )
    };
    let mut frames = Vec::new();
    while let Some(first) = vertical.pop() {
        let (mut open, mut across, mut down) = (vec![first], Vec::new(), Vec::new());
        while let Some(rule) = open.pop() {
            for found in crossing(&mut horizontal, &rule) {
                open.extend(crossing(&mut vertical, &found));
                across.push(found);
            }
            down.push(rule);
        }
        let (bands, columns) = (spaces(&across, &down), spaces(&down, &across));
        if let (Some((top, bottom)), [(left, _), .., (_, right)]) =
            (bands.iter().copied().reduce(union), &*columns)
        {
            frames.push(Frame {
                area: Rect::new(*left, top, *right, bottom),
                bands,
                columns,
            });
        }
    }
    // A thin space or a coloured bar with the name of a group can interrupt all rules.
    frames.sort_by(|a, b| a.area.y0.total_cmp(&b.area.y0));
    frames.dedup_by(|next, last| {
        let bar = Rect {
            y0: last.area.y1,
            y1: next.area.y0,
            ..last.area
        };
        let goes_on = (0.0..LINE_HEIGHT * 1.5).contains(&bar.height())
            && (bar.height() < 2.0 * NEAR
                || drawing.background(bar.center())
                    != drawing.background((bar.x0 - LINE_HEIGHT, bar.y0).into()))
            && next
                .columns
                .iter()
                .all(|own| last.columns.iter().any(|old| (own.0 - old.0).abs() < NEAR));
        if goes_on {
            last.bands.push((bar.y0, bar.y1));
            last.bands.append(&mut next.bands);
            last.area.y1 = next.area.y1;
        }
        goes_on
    });
    frames.retain(|frame| {
        frame.bands.len() > 1 && frame.bands.len() * frame.columns.len() <= CELLS_MAX
    });
    frames
}

/// The spaces between parallel rules. A table without an outer border ends with the rules that cross them.
fn spaces(rules: &[Rule], crossing: &[Rule]) -> Vec<Extent> {
    let mut places = Vec::from_iter(rules.iter().map(|rule| rule.at));
    places.extend(crossing.iter().map(|rule| rule.from).reduce(f64::min));
    places.extend(crossing.iter().map(|rule| rule.to).reduce(f64::max));
    places.sort_by(f64::total_cmp);
    places
        .array_windows()
        .map(|[a, b]| (*a, *b))
        .filter(|(a, b)| b - a > NEAR * 1.5)
        .collect()
}

fn index(spaces: &[Extent], place: f64) -> usize {
    spaces
        .partition_point(|(start, _)| *start <= place)
        .saturating_sub(1)
}

/// The first and the last space around `place` that no rule separates at any of the `levels`.
fn reach(spaces: &[Extent], place: f64, rules: &[Rule], levels: &[f64]) -> (usize, usize) {
    let own = index(spaces, place);
    let is_open = |border: &usize| match spaces.get(*border..) {
        Some([before, after, ..]) => !between(rules, before.1, after.0).any(|rule| {
            levels
                .iter()
                .any(|level| (rule.from..rule.to).contains(level))
        }),
        _ => false,
    };
    (
        own - (0..own).rev().take_while(is_open).count(),
        own + (own..spaces.len()).take_while(is_open).count(),
    )
}

impl Frame {
    /// Whether the names of the rows, the header or the values stand outside the rules.
    fn is_partial(&self, grid: &Grid, inside: &[&Phrase], outside: &[&Phrase]) -> bool {
        let lines = BTreeSet::from_iter(inside.iter().map(|phrase| phrase.line));
        let beside = outside.iter().filter(|phrase| lines.contains(&phrase.line));
        let has_row = |y0, y1| {
            let near = outside
                .iter()
                .map(|phrase| phrase.area.center())
                .filter(|centre| {
                    Rect {
                        y0,
                        y1,
                        ..self.area
                    }
                    .contains(*centre)
                });
            BTreeSet::from_iter(near.map(|centre| index(&self.columns, centre.x))).len()
                >= (self.columns.len() * 3 / 4).max(2)
        };
        let Rect { y0, y1, .. } = self.area;
        beside.count() * 2 > grid.height()
            || has_row(y0 - LINE_HEIGHT, y0) && !grid.has_header()
            || has_row(y1, y1 + LINE_HEIGHT) && grid.height() < 5
    }

    fn span(&self, phrase: &Phrase, drawing: &Drawing) -> Span {
        let centre = phrase.area.center();
        let level = self
            .bands
            .get(index(&self.bands, centre.y))
            .map_or(centre.y, |band| middle(*band));
        // A text that overflows its cell belongs to the one in which it begins.
        let x = if phrase.is_amount() {
            centre.x
        } else {
            centre.x.min(phrase.area.x0 + phrase.area.height())
        };
        let columns = reach(&self.columns, x, &drawing.vertical, &[level]);
        let levels = Vec::from_iter(
            self.columns
                .iter()
                .take(columns.1 + 1)
                .skip(columns.0)
                .copied()
                .map(middle),
        );
        let (first, last) = reach(&self.bands, centre.y, &drawing.horizontal, &levels);
        // A change of colour ends a cell as a rule does.
        let own = index(&self.bands, centre.y);
        let colour = |band: usize| {
            self.bands
                .get(band)
                .map(|band| drawing.background((centre.x, middle(*band)).into()))
        };
        let is_alike = |band: &usize| colour(*band) == colour(own);
        [
            (
                own - (first..own).rev().take_while(is_alike).count(),
                own + (own + 1..=last).take_while(is_alike).count(),
            ),
            columns,
        ]
    }

    /// The phrases of each cell. Those that stand side by side in their columns are not merged, even without a rule.
    fn cells<'a>(&self, phrases: &[&'a Phrase], drawing: &Drawing) -> BTreeMap<Span, Row<'a>> {
        let (mut enclosed, mut cells) = (
            BTreeMap::<Span, Row<'_>>::new(),
            BTreeMap::<Span, Row<'_>>::new(),
        );
        for phrase in phrases {
            enclosed
                .entry(self.span(phrase, drawing))
                .or_default()
                .push(phrase);
        }
        let own = |phrase: &Phrase| {
            let inset = NEAR.min(phrase.area.width() / 2.0);
            (
                index(&self.columns, phrase.area.x0 + inset),
                index(&self.columns, phrase.area.x1 - inset),
            )
        };
        for ([bands, columns], cell) in enclosed {
            let lines = rows(cell.iter().copied());
            // A text that runs across the columns is no row of cells, and its lines would lose their order.
            let runs_on = lines.len() > 1
                && !lines.iter().any(|line| has_amounts(line))
                && cell.iter().any(|phrase| own(phrase).0 < own(phrase).1);
            let is_divided = !runs_on
                && lines
                    .iter()
                    .flat_map(|line| line.array_windows())
                    .any(|[a, b]| own(a).1 < own(b).0)
                && !lines.iter().any(|line| is_item(line));
            let is_turned = cell
                .iter()
                .any(|phrase| phrase.text.len() > 3 && phrase.area.height() > phrase.area.width());
            for phrase in if is_turned { cell } else { lines.concat() } {
                let is_alone = is_divided
                    || phrase.is_amount() && columns.1 + 1 - columns.0 == self.columns.len();
                cells
                    .entry([bands, if is_alone { own(phrase) } else { columns }])
                    .or_default()
                    .push(phrase);
            }
        }
        cells
    }

    fn grid(&self, phrases: &[&Phrase], drawing: &Drawing) -> Option<Grid> {
        let cells = self.cells(phrases, drawing);
        // Rules that only frame groups of columns do not tell the cells.
        let lines = cells.values().flat_map(|cell| rows(cell.iter().copied()));
        let crowded = lines
            .filter(|line| line.iter().skip(1).any(|phrase| phrase.is_amount()))
            .count();
        let [bands, columns] =
            [0, 1].map(|axis| needed(cells.keys().filter_map(|span| span.get(axis).copied())));
        if crowded > 1 + cells.len() / 100
            || columns.len() < 2
            || bands.len() < 2
            || cells.len() < 4
        {
            return None;
        }
        let mut grid = Vec::new();
        for band in bands {
            let here = Vec::from_iter(
                cells
                    .iter()
                    .filter(|([(first, last), _], _)| (*first..=*last).contains(&band)),
            );
            // Cells overlap where the rules enclose no rectangle.
            let collides = |([a, own], _): &(&Span, _)| {
                here.iter()
                    .any(|([b, other], _)| a != b && own.0 <= other.1 && other.0 <= own.1)
            };
            if here.iter().any(collides) {
                return None;
            }
            let is_own = |phrase: &&Phrase| index(&self.bands, phrase.area.center().y) == band;
            let own = Vec::from_iter(
                here.iter()
                    .map(|(_, cell)| Row::from_iter(cell.iter().copied().filter(is_own))),
            );
            let is_main = self
                .bands
                .get(band)
                .is_some_and(|(top, bottom)| bottom - top > self.area.height() * 0.7);
            let starts = row_starts(&own, is_main);
            for part in 0..=starts.len() {
                let cell = |column: &usize| {
                    let covering = here
                        .iter()
                        .filter(|([_, (first, last)], _)| (*first..=*last).contains(column));
                    let shown = covering.flat_map(|([(first, last), _], cell)| {
                        // A cell that reaches over several rows may be a list with one entry for each.
                        let is_list = cell.iter().filter(|phrase| phrase.is_amount()).count() > 1;
                        let (is_merged, starts) =
                            (first < last && !is_list && starts.is_empty(), &starts);
                        cell.iter().copied().filter(move |phrase| {
                            is_merged
                                || is_own(phrase)
                                    && starts
                                        .partition_point(|start| *start < phrase.area.center().y)
                                        == part
                        })
                    });
                    Row::from_iter(shown)
                };
                grid.push(Vec::from_iter(columns.iter().map(cell)));
            }
        }
        let placed = BTreeSet::from_iter(grid.iter().flatten().flatten().map(|phrase| phrase.id));
        let rows = grid
            .iter()
            .map(|row| row.iter().map(|cell| Cell::new(cell, drawing)).collect());
        let columns = columns
            .iter()
            .filter_map(|column| self.columns.get(*column).copied());
        (placed.len() == phrases.len())
            .then(|| Grid::new(rows.collect(), columns.collect(), phrases))
    }
}

/// The fewest rows or columns in which each cell has a place.
fn needed(spans: impl Iterator<Item = (usize, usize)>) -> BTreeSet<usize> {
    let mut places = BTreeSet::new();
    for (last, first) in BTreeSet::from_iter(spans.map(|(first, last)| (last, first))) {
        if places.range(first..=last).next().is_none() {
            places.insert(last);
        }
    }
    places
}

/// The heights at which further rows begin between two rules. Amounts do not wrap, so several of them mean several rows.
fn row_starts(cells: &[Row<'_>], is_main: bool) -> Vec<f64> {
    let lines = rows(cells.iter().flatten().copied());
    let amounts = |cell: &Row<'_>| cell.iter().filter(|phrase| phrase.is_amount()).count();
    let has_list = cells
        .iter()
        .any(|cell| amounts(cell) > 1 && amounts(cell) * 2 >= cell.len());
    let stacked = cells.iter().filter(|cell| cell.len() > 1).count();
    let full = lines
        .iter()
        .filter(|line| line.len() >= cells.len().max(2))
        .count();
    if !(has_list
        && stacked > 1
        && stacked * 2 >= cells.iter().filter(|cell| !cell.is_empty()).count()
        || is_main && full > 3)
    {
        return Vec::new();
    }
    lines
        .array_windows()
        .map(|[a, b]| bounds(a).center().y.midpoint(bounds(b).center().y))
        .collect()
}
