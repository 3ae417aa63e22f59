//! Finds the rows that belong to a table without a frame. A table grows upwards and downwards from its fullest row.

use super::drawing::Drawing;
use super::phrase::{Phrase, Row, bounds, gap, overlap, rows};
use crate::table::Kind;
use std::cmp::Reverse;

/// The widest space within a table, in lines.
const GAP_MAX: f64 = 3.2;
/// The most lines of a wrapped cell that can be drawn between two neighbours.
const WRAPPED_MAX: usize = 8;
const SENTENCE_BYTES_MIN: usize = 24;

pub(super) fn find<'a>(
    free: &[&'a Phrase],
    drawing: &Drawing,
    is_heading: impl Fn(&[&Phrase]) -> bool,
) -> Vec<Vec<Row<'a>>> {
    let strips = |row: &Row<'a>| {
        Vec::from_iter(
            row.chunk_by(|a, b| are_neighbours(a, b, free, drawing))
                .map(<[_]>::to_vec),
        )
    };
    let levels = Vec::from_iter(rows(free.iter().copied()).iter().map(strips));
    let mut seeds = Vec::from_iter(
        levels
            .iter()
            .enumerate()
            .flat_map(|(level, strips)| strips.iter().map(move |strip| (level, strip.clone()))),
    );
    seeds.retain(|(_, strip)| strip.len() > 1 && !is_item(strip) && !is_heading(strip));
    seeds.sort_by_key(|(_, strip)| Reverse((strip.len(), has_amounts(strip))));
    let (mut blocks, mut taken) = (Vec::new(), std::collections::BTreeSet::new());
    for (level, seed) in seeds {
        if seed.iter().any(|phrase| taken.contains(&phrase.id)) {
            continue;
        }
        let ends = |row: &Row<'_>| {
            row.iter().any(|phrase| taken.contains(&phrase.id))
                || is_heading(row)
                || is_prose(row, &seed)
                || is_article(row)
        };
        let (above, below) = levels.split_at(level);
        let (mut block, mut area) = (Vec::new(), bounds(&seed));
        // The first round finds the width.
        for _ in 0..2 {
            let within = |strips: &Vec<Row<'a>>| {
                let near = strips.iter().filter(|strip| {
                    overlap((bounds(strip).x0, bounds(strip).x1), (area.x0, area.x1)) > 0.0
                });
                Some(Row::from_iter(near.flatten().copied())).filter(|row| !row.is_empty())
            };
            block = grown(&seed, above.iter().rev().filter_map(within), ends);
            block.reverse();
            block.extend(grown(&seed, below.iter().filter_map(within), ends));
            area = block
                .iter()
                .filter(|row| row.len() * 2 > seed.len())
                .fold(area, |area, row| area.union(bounds(row)));
        }
        taken.extend(block.iter().flatten().map(|phrase| phrase.id));
        blocks.push(block);
    }
    blocks
}

fn grown<'a>(
    seed: &Row<'a>,
    rows: impl Iterator<Item = Row<'a>>,
    ends: impl Fn(&Row<'_>) -> bool,
) -> Vec<Row<'a>> {
    let mut block = Vec::<Row<'_>>::new();
    for row in rows {
        if ends(&row) || gap(block.last().unwrap_or(seed), &row) > GAP_MAX {
            break;
        }
        block.push(row);
    }
    block
}

/// The cells of a row are usually drawn in turn, unlike the columns of an article. Amounts may be drawn column by column.
fn are_neighbours(left: &Phrase, right: &Phrase, all: &[&Phrase], drawing: &Drawing) -> bool {
    let place = |id| all.partition_point(|phrase| phrase.id < id);
    let wraps = |drawn: &[&Phrase]| {
        drawn.len() <= WRAPPED_MAX
            && drawn
                .iter()
                .all(|phrase| phrase.area.x1 > left.area.x0 && phrase.area.x0 < right.area.x1)
    };
    let line = all
        .iter()
        .skip(place(right.id))
        .take_while(|phrase| phrase.line == right.line);
    let is_level = (left.area.y1 - right.area.y1).abs() < 1.0;
    let whole = Row::from_iter(line.copied());
    // The rules of a table in a sidebar end before the text beside it.
    let is_aside = || {
        whole.len() > 1
            && drawing
                .rule_below(bounds(&whole))
                .is_some_and(|rule| !rule.reaches(left.area.x1))
            && (!is_level
                || left.area.height() > right.area.height() * 1.15
                || drawing.rule_below(left.area).is_some())
    };
    left.line == right.line
        || all
            .get(place(left.id)..place(right.id))
            .is_some_and(|drawn| {
                wraps(drawn) && (drawn.len() == 1 || left.words.len().min(right.words.len()) < 6)
            })
        || (is_level || whole.len() > 1)
            && whole
                .iter()
                .all(|phrase| phrase.is_amount() || phrase.kind == Kind::Blank)
            && !is_aside()
}

pub(super) fn has_amounts(row: &[&Phrase]) -> bool {
    row.iter().skip(1).any(|phrase| phrase.is_amount())
}

/// Whether a row has sentences from different columns of an article.
fn is_article(row: &[&Phrase]) -> bool {
    let lines = row
        .iter()
        .filter(|phrase| phrase.text.len() > SENTENCE_BYTES_MIN && !phrase.style.is_bold)
        .map(|phrase| phrase.line);
    row.len() < 5
        && !has_amounts(row)
        && lines
            .clone()
            .min()
            .zip(lines.max())
            .is_some_and(|(first, last)| last - first > WRAPPED_MAX)
}

/// Whether rows are more than a list, a form or justified text, whose lines are better read as they are drawn.
pub(super) fn is_tabular(rows: &[Row<'_>], width: usize) -> bool {
    let wide = Vec::from_iter(rows.iter().filter(|row| row.len() > 1));
    let count = |test: &dyn Fn(&Row<'_>) -> bool| wide.iter().filter(|row| test(row)).count();
    let is_scattered = |row: &Row<'_>| {
        row.array_windows().any(|[a, b]| {
            a.line.abs_diff(b.line) > WRAPPED_MAX
                && a.text.len().max(b.text.len()) > SENTENCE_BYTES_MIN
        })
    };
    let full = count(&|row| {
        row.len() * 3 >= width * 2
            && !is_item(row)
            && !is_scattered(row)
            && row
                .iter()
                .any(|phrase| phrase.text.len() <= SENTENCE_BYTES_MIN)
    });
    let amounts = count(&|row| has_amounts(row));
    count(&|row| row.first().is_some_and(|name| name.text.ends_with(':'))) < wide.len()
        && (amounts * 3 >= rows.len()
            || amounts > 2 && amounts * 2 > wide.len()
            || count(&|row| row.len() > 3 && row.len() * 2 > width && !is_scattered(row)) > 4
            || full * 2 > wide.len() && (full > 2 || full == rows.len()))
}

/// Whether a row is a text behind a bullet or the number of a clause.
pub(super) fn is_item(row: &[&Phrase]) -> bool {
    let [mark, text] = row else { return false };
    let is_mark = !mark.text.contains(char::is_alphanumeric)
        || mark.text.ends_with(['.', ')'])
        || mark.is_amount() && text.words.len() > 5;
    is_mark && mark.text.len() <= 6 && !text.is_amount()
}

/// Whether a row is a text that runs from the first column across others, or the caption of another table.
fn is_prose(row: &[&Phrase], seed: &[&Phrase]) -> bool {
    let (Some(text), [first, second, ..]) =
        (row.last().filter(|_| row.len() == 1 || is_item(row)), seed)
    else {
        return false;
    };
    let values = seed
        .iter()
        .skip(1)
        .find(|phrase| phrase.is_amount())
        .unwrap_or(second);
    let is_caption = text.text.split_once(' ').is_some_and(|(word, rest)| {
        word.to_lowercase().starts_with("tab") && rest.starts_with(char::is_numeric)
    });
    is_caption
        || row.len() == 2 && text.words.len() > 8 && text.area.x0 < first.area.x1
        || bounds(row).x0 < first.area.x1
            && text.area.x1 > values.area.x0 + values.area.width().min(40.0)
            && text.words.len() > 4
}

/// Divides tables that stand side by side, but are drawn line by line.
pub(super) fn beside<'a>(block: Vec<Row<'a>>, drawing: &Drawing) -> Vec<Vec<Row<'a>>> {
    let fullest = block
        .iter()
        .max_by_key(|row| row.len())
        .cloned()
        .unwrap_or_default();
    for [before, after] in fullest.array_windows().skip(1) {
        let border = before
            .area
            .x1
            .midpoint(after.area.x0)
            .max(after.area.x0 - 15.0);
        let sides = Vec::from_iter(
            block
                .iter()
                .map(|row| row.split_at(row.partition_point(|phrase| phrase.area.x0 < border))),
        );
        let is_crossed = block
            .iter()
            .filter(|row| row.len() > 1)
            .flatten()
            .any(|phrase| (phrase.area.x0..phrase.area.x1).contains(&border));
        if after.is_amount() || is_crossed || !are_apart(&sides, border, drawing) {
            continue;
        }
        let (mut left, mut right): (Vec<_>, Vec<_>) = sides
            .iter()
            .map(|(left, right)| (left.to_vec(), right.to_vec()))
            .unzip();
        left.retain(|row| !row.is_empty());
        right.retain(|row| !row.is_empty());
        return [vec![left], beside(right, drawing)].concat();
    }
    vec![block]
}

/// Each side must have amounts with their own names. It also takes a repeated header, separate rules, or a header beside data.
fn are_apart(sides: &[(&[&Phrase], &[&Phrase])], border: f64, drawing: &Drawing) -> bool {
    let count = |test: &dyn Fn(&[&Phrase], &[&Phrase]) -> bool| {
        sides
            .iter()
            .filter(|(left, right)| test(left, right))
            .count()
    };
    let is_named = |row: &[&Phrase]| {
        has_amounts(row)
            && row.first().is_some_and(|name| {
                name.kind < Kind::Period && name.text.contains(char::is_alphabetic)
            })
    };
    let is_header = |row: &[&Phrase]| {
        row.len() > 1
            && row
                .iter()
                .all(|name| !name.is_amount() && name.kind != Kind::Blank)
    };
    let stands_out = |row: &[&Phrase]| {
        row.iter()
            .skip(1)
            .all(|name| name.style.is_bold || name.kind == Kind::Period)
    };
    let are_tables = count(&|left, _| is_named(left)) > 1
        && count(&|_, right| is_named(right))
            > (count(&|_, right| has_amounts(right)) * 3 / 4).max(1);
    are_tables
        && 0 < count(&|left, right| {
            let is_same = |a: Option<&&Phrase>, b: Option<&&Phrase>| {
                a.zip(b).is_some_and(|(a, b)| a.text == b.text)
            };
            let has_own_rule = |row: &[&Phrase]| {
                drawing
                    .rule_below(bounds(row))
                    .is_some_and(|rule| !rule.reaches(border))
            };
            match (is_header(left), is_header(right)) {
                (true, true) => {
                    is_same(left.first(), right.first())
                        || is_same(left.last(), right.last())
                        || has_own_rule(left) && has_own_rule(right)
                }
                (true, false) => is_named(right) && stands_out(left),
                (false, true) => is_named(left) && stands_out(right),
                (false, false) => false,
            }
        })
}
