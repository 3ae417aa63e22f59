//! Undoes the ways of printing that a reader of the page does not notice.

use pdfrum_common::kurbo::Affine;
use pdfrum_text::{CharBox, CharType};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn size(c: &CharBox) -> f64 {
    f64::from(c.font_size).abs() * c.matrix.determinant().abs().sqrt()
}

pub(super) fn is_upright(c: &CharBox) -> bool {
    let [along_x, along_y, ..] = c.matrix.as_coeffs();
    along_x.abs() >= along_y.abs()
}

/// Turns the characters so that most of them stand upright, and returns that turn.
pub(super) fn straighten(chars: &mut [CharBox]) -> Affine {
    let turns = [(-1.0, 0.0), (0.0, 1.0), (0.0, -1.0), (1.0, 0.0)];
    let (cos, sin) = turns
        .into_iter()
        .max_by_key(|(cos, sin)| {
            let follows = |c: &&CharBox| {
                let [x, y, ..] = c.matrix.as_coeffs();
                !c.is_generated()
                    && (x * cos + y * sin) * f64::from(c.font_size.signum())
                        > (y * cos - x * sin).abs()
            };
            chars.iter().filter(follows).count()
        })
        .unwrap_or((1.0, 0.0));
    let turn = Affine::new([cos, -sin, sin, cos, 0.0, 0.0]);
    for c in chars {
        (c.origin, c.matrix) = (turn * c.origin, turn * c.matrix);
        c.loose_char_box = turn.transform_rect_bbox(c.loose_char_box);
    }
    turn
}

fn is_twin(a: &CharBox, b: &CharBox) -> bool {
    a.unicode == b.unicode
        && a.char_type != CharType::ActualText
        && a.origin.distance(b.origin) < size(a) / 10.0
}

/// The letters of a ligature share their place too, and so do characters without a width.
fn is_overprint(a: &CharBox, b: &CharBox) -> bool {
    let is_ligature =
        a.origin == b.origin && char::from_u32(a.unicode).is_some_and(char::is_lowercase);
    is_twin(a, b) && !is_ligature && a.loose_char_box.width() > size(a) / 5.0
}

/// Leaves out each text that only repeats what stands at its place. Some programs imitate bold type so, which would turn 3 into 3333.
pub(super) fn printed_once(chars: &[CharBox]) -> impl Iterator<Item = &CharBox> {
    let mut texts = BTreeMap::<_, Vec<&CharBox>>::new();
    for c in chars.iter().filter(|c| c.unicode > u32::from(' ')) {
        texts.entry(c.object).or_default().push(c);
    }
    let mut texts = Vec::from_iter(texts);
    texts.sort_by_key(|(_, text)| Reverse(text.len()));
    let (mut printed, mut repeated) = (BTreeMap::<_, Vec<&CharBox>>::new(), BTreeSet::new());
    for (object, text) in texts {
        let has_twin = |c: &&CharBox| {
            printed
                .get(&c.unicode)
                .is_some_and(|same| same.iter().any(|other| is_twin(c, other)))
        };
        if text.iter().all(has_twin) {
            repeated.insert(object);
            continue;
        }
        for c in text {
            printed.entry(c.unicode).or_default().push(c);
        }
    }
    chars
        .iter()
        .filter(move |c| c.is_generated() || !repeated.contains(&c.object))
}

/// The characters of a line, each with its place.
type Chars<'a> = Vec<(char, &'a CharBox)>;

/// Some programs print the point of 1.9 after both digits, or two rows of a table in turns. Returns the rows from top to bottom.
/// They are sorted only if they run from left to right, and nothing in them overlaps.
pub(super) fn in_visible_order<'a>(line: &[(char, &'a CharBox)]) -> Vec<Chars<'a>> {
    let mut inked = Vec::from_iter(line.iter().copied().filter(|(own, _)| !own.is_whitespace()));
    let is_simple = |(own, c): &(char, &CharBox)| {
        (!('\u{590}'..'\u{3000}').contains(own) || !own.is_alphabetic())
            && is_upright(c)
            && c.matrix.as_coeffs()[0] > 0.0
    };
    if inked.is_sorted_by(|(_, a), (_, b)| a.origin.x <= b.origin.x && !is_overprint(a, b))
        || !inked.iter().all(is_simple)
    {
        return vec![line.to_vec()];
    }
    inked.sort_by(|(_, a), (_, b)| b.origin.y.total_cmp(&a.origin.y));
    let rows =
        inked.chunk_by_mut(|(_, a), (_, b)| a.origin.y - b.origin.y < size(a).max(size(b)) * 0.6);
    Option::from_iter(rows.map(from_the_left)).unwrap_or_else(|| vec![line.to_vec()])
}

fn from_the_left<'a>(row: &mut [(char, &'a CharBox)]) -> Option<Chars<'a>> {
    row.sort_by(|(_, a), (_, b)| a.origin.x.total_cmp(&b.origin.x));
    let mut spaced = Vec::from_iter(row.first().copied());
    for &[(_, before), (own, c)] in row.array_windows() {
        match (c.origin.x - before.loose_char_box.x1) / size(c) {
            _ if is_overprint(before, c) => {}
            ..-0.2 => return None,
            0.15.. => spaced.extend([(' ', c), (own, c)]),
            _ => spaced.push((own, c)),
        }
    }
    Some(spaced)
}
