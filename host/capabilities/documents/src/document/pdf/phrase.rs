//! The words of a line that stand close together, and how such phrases form rows.

use super::drawing::{Drawing, Style};
use crate::table::{Kind, kind};
use pdfrum_common::kurbo::Rect;

/// Where something begins and ends.
pub(super) type Extent = (f64, f64);
/// Phrases at the same height, from the left to the right.
pub(super) type Row<'a> = Vec<&'a Phrase>;

#[derive(Debug, Clone)]
pub(super) struct Phrase {
    /// Its place in the order of drawing, and that of its line.
    pub(super) id: usize,
    pub(super) line: usize,
    pub(super) area: Rect,
    pub(super) text: String,
    pub(super) kind: Kind,
    /// One for each word of the text.
    pub(super) words: Vec<Extent>,
    /// The size of its smallest letter, in points.
    pub(super) size: Option<u8>,
    pub(super) style: Style,
}

impl Phrase {
    pub(super) fn extent(&self) -> Extent {
        (self.area.x0, self.area.x1)
    }

    pub(super) fn is_amount(&self) -> bool {
        // The day of a date can stand in a line of its own.
        self.kind == Kind::Amount && !self.text.ends_with(',')
    }

    /// Whether an unknown character may be a minus or a part of a unit. One that begins a longer text is a bullet.
    pub(super) fn has_unknown_sign(&self) -> bool {
        let parts = Vec::from_iter(self.text.split(char::REPLACEMENT_CHARACTER));
        let is_unit =
            |letters: Option<&str>| letters.is_some_and(|unit| (1..=3).contains(&unit.len()));
        let is_border = |c: char| !c.is_alphabetic();
        parts.array_windows().any(|[before, after]| {
            let is_bullet = before.is_empty() && after.starts_with(' ') && self.words.len() > 3;
            !is_bullet
                && (before.trim_end().ends_with(char::is_numeric)
                    || after
                        .trim_start_matches([' ', '.'])
                        .starts_with(char::is_numeric)
                    || is_unit(before.rsplit(is_border).next())
                    || is_unit(after.split(is_border).next()))
        })
    }

    /// The phrase in parts, which end at the spaces that `is_border` accepts.
    pub(super) fn divided(&self, is_border: impl Fn(Extent, Extent) -> bool) -> Vec<Self> {
        let words = Vec::from_iter(self.words.iter().copied().zip(self.text.split(' ')));
        if words.len() != self.text.split(' ').count()
            || !self.words.is_sorted()
            || self.text.contains("~~")
        {
            return vec![self.clone()];
        }
        let parts = words
            .chunk_by(|(a, _), (b, _)| !is_border(*a, *b))
            .map(|part| {
                let (words, texts): (Vec<_>, Vec<_>) = part.iter().copied().unzip();
                let ((x0, x1), text) = (
                    words.iter().copied().reduce(union).unwrap_or_default(),
                    texts.join(" "),
                );
                Self {
                    area: Rect {
                        x0,
                        x1,
                        ..self.area
                    },
                    kind: kind(&text),
                    text,
                    words,
                    ..*self
                }
            });
        parts.collect()
    }
}

pub(super) fn union(a: Extent, b: Extent) -> Extent {
    (a.0.min(b.0), a.1.max(b.1))
}

/// The common length, or the distance as a negative number.
pub(super) fn overlap(a: Extent, b: Extent) -> f64 {
    a.1.min(b.1) - a.0.max(b.0)
}

pub(super) fn middle((start, end): Extent) -> f64 {
    start.midpoint(end)
}

pub(super) fn bounds(phrases: &[&Phrase]) -> Rect {
    phrases
        .iter()
        .map(|phrase| phrase.area)
        .reduce(|a, b| a.union(b))
        .unwrap_or_default()
}

/// The space between two rows, in heights of a line.
pub(super) fn gap(a: &[&Phrase], b: &[&Phrase]) -> f64 {
    let (a, b) = (bounds(a), bounds(b));
    -overlap((a.y0, a.y1), (b.y0, b.y1)) / a.height().min(b.height()).max(6.0)
}

pub(super) fn rows<'a>(phrases: impl IntoIterator<Item = &'a Phrase>) -> Vec<Row<'a>> {
    let mut phrases = Vec::from_iter(phrases);
    phrases.sort_by(|a, b| a.area.center().y.total_cmp(&b.area.center().y));
    let mut rows: Vec<Row<'_>> = Vec::new();
    let height = |phrase: &Phrase| {
        phrase
            .area
            .height()
            .min(phrase.size.map_or(f64::MAX, f64::from))
    };
    for phrase in phrases {
        let is_level = |first: &&Phrase| {
            phrase.area.center().y - first.area.center().y < height(phrase).max(height(first)) * 0.5
        };
        // A text beside a table must not tear its rows apart.
        let is_next = |last: &&Phrase| {
            phrase.area.center().y - last.area.center().y
                < if last.line == phrase.line { 2.0 } else { 0.3 }
        };
        match rows.last_mut() {
            Some(row) if row.first().is_some_and(is_level) || row.last().is_some_and(is_next) => {
                row.push(phrase)
            }
            _ => rows.push(vec![phrase]),
        }
    }
    for row in &mut rows {
        row.sort_by(|a, b| a.area.x0.total_cmp(&b.area.x0));
    }
    rows
}

/// Joins the phrases that touch, but are drawn apart. Browsers print the marks of footnotes last.
pub(super) fn mended(phrases: &[Phrase], drawing: &Drawing) -> Vec<Phrase> {
    let is_mark = |mark: &Phrase, text: &Phrase| {
        mark.area.height() < text.area.height() * 0.85 && mark.text.len() < 8
    };
    let touch = |a: &&Phrase, b: &&Phrase| {
        let is_plain = |own: &Phrase| {
            own.words.is_sorted()
                && own
                    .size
                    .is_none_or(|size| own.area.height() < f64::from(size) * 1.6)
        };
        let is_apart =
            a.line.abs_diff(b.line) > 2 && (!a.is_amount() || is_mark(a, b)) && !b.is_amount();
        (is_mark(b, a) || is_apart)
            && is_plain(a)
            && is_plain(b)
            && (-0.15..0.4)
                .contains(&((b.area.x0 - a.area.x1) / a.area.height().max(b.area.height())))
            && !drawing.divides(a.area, b.area)
    };
    let mut mended = Vec::new();
    for row in rows(phrases) {
        for (first, rest) in row.chunk_by(touch).filter_map(<[_]>::split_first) {
            let mut whole = (*first).clone();
            for next in rest {
                let is_raised = is_mark(next, first)
                    && next.area.y1 < first.area.y1 - first.area.height() * 0.2;
                whole.text.extend([
                    if is_raised && next.is_amount() {
                        " ^"
                    } else {
                        " "
                    },
                    &next.text,
                ]);
                whole.words.extend(&next.words);
                whole.area.x1 = next.area.x1;
                (whole.id, whole.line, whole.kind) = (
                    whole.id.min(next.id),
                    whole.line.min(next.line),
                    kind(&whole.text),
                );
            }
            mended.push(whole);
        }
    }
    mended.sort_by_key(|phrase| phrase.id);
    mended
}
