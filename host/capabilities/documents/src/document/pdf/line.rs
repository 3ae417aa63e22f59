//! Joins the characters of a page into lines, which wide gaps and rules divide into phrases.

use super::drawing::Drawing;
use super::glyphs::{in_visible_order, is_upright, printed_once, size};
use super::phrase::{Extent, Phrase, mended, union};
use crate::document::office::runs::symbol;
use crate::table::kind;
use pdfrum_common::kurbo::{Affine, Rect};
use pdfrum_text::{CharBox, CharType};

const CURRENCIES: [char; 5] = ['$', '€', '£', '¥', '₹'];
/// This many dots in a row only lead the eye to the next column.
const LEADER_MIN: usize = 5;

/// A visible character, and whether a space precedes it.
type Letter<'a> = (char, &'a CharBox, bool);

fn letters<'a>(line: &[(char, &'a CharBox)]) -> Vec<Letter<'a>> {
    let before = [' '].into_iter().chain(line.iter().map(|(own, _)| *own));
    let inked = line
        .iter()
        .zip(before)
        .filter(|((own, _), _)| !own.is_whitespace());
    let letters = Vec::from_iter(inked.map(|(&(own, c), before)| (own, c, before.is_whitespace())));
    let runs = letters
        .chunk_by(|a, b| a.0 == '.' && b.0 == '.' && area(b.1).x0 - area(a.1).x1 < size(a.1));
    let mut kept: Vec<Letter<'_>> = Vec::new();
    let mut runs = runs.peekable();
    while let Some(run) = runs.next() {
        // The last dot may be the point of `.5`.
        let touches = runs
            .peek()
            .and_then(|next| next.first())
            .is_some_and(|next| !next.2);
        match run {
            _ if run.len() < LEADER_MIN => kept.extend(run),
            [.., before, point] if touches && point.2 && !before.2 => kept.push(*point),
            _ => {}
        }
    }
    kept
}

fn phrase(letters: &[Letter<'_>], id: usize, line: usize, drawing: &Drawing) -> Option<Phrase> {
    let (mut text, mut words) = (String::new(), Vec::<Extent>::new());
    let (mut last, mut was_struck) = (None, false);
    for &(own, c, is_spaced) in letters {
        let (space, start) = (
            if is_spaced && last.is_some() { " " } else { "" },
            text.len(),
        );
        let is_struck = drawing.is_struck(c);
        match last {
            _ if is_struck && !was_struck => text += &format!("{space}~~{own}"),
            _ if was_struck && !is_struck => text += &format!("~~{space}{own}"),
            Some(last) => append(&mut text, last, space, (own, c)),
            None => text.push(own),
        }
        let Rect { x0, x1, .. } = area(c);
        match words.last_mut() {
            Some(word) if text.get(start..).is_none_or(|new| !new.contains(' ')) => {
                *word = union(*word, (x0, x1))
            }
            _ => words.push((x0, x1)),
        }
        (last, was_struck) = (Some((own, c)), is_struck);
    }
    text += if was_struck { "~~" } else { "" };
    let sizes = letters
        .iter()
        .filter(|(own, ..)| own.is_alphabetic())
        .map(|(_, c, _)| size(c).round() as u8);
    Some(Phrase {
        id,
        line,
        words,
        area: letters
            .iter()
            .map(|(_, c, _)| area(c))
            .reduce(|a, b| a.union(b))
            .filter(Rect::is_finite)?,
        size: sizes.min(),
        style: drawing.style(letters.first()?.1),
        kind: kind(&text),
        text,
    })
}

fn append(
    text: &mut String,
    (previous, before): (char, &CharBox),
    space: &str,
    (own, c): (char, &CharBox),
) {
    let is_raised = |c: &CharBox, beside: &CharBox| {
        size(c) < size(beside) * 0.85 && c.origin.y - beside.origin.y > size(beside) * 0.15
    };
    match (previous, own) {
        // The library reverses the two letters of this Arabic ligature along with their line.
        ('ا' | 'أ' | 'إ' | 'آ', 'ل') if before.origin == c.origin => {
            text.pop();
            return text.extend([own, previous]);
        }
        // The raised number was a part of a fraction.
        ('0'..='9', '/' | '⁄') if is_raised(before, c) => {
            let whole = text.trim_end_matches(|c: char| c.is_ascii_digit());
            if let Some(mark) = whole.strip_suffix('^').map(str::len) {
                text.replace_range(mark..=mark, " ");
            }
        }
        ('0'..='9', '0'..='9' | '-' | '−') if is_raised(c, before) => text.push('^'),
        ('0'..='9', '0'..='9')
            if (size(c) / size(before) - 1.0).abs() > 0.15 && before.origin.y != c.origin.y =>
        {
            text.push(' ')
        }
        _ => text.push_str(space),
    }
    text.push(own);
}

/// The place of a character, with y growing downwards. Fonts often overstate their height.
fn area(c: &CharBox) -> Rect {
    let area = Affine::FLIP_Y.transform_rect_bbox(c.loose_char_box);
    match is_upright(c) {
        true => Rect {
            y0: -c.origin.y - size(c) * 0.8,
            y1: -c.origin.y + size(c) * 0.2,
            ..area
        },
        false => area,
    }
}

/// Where the phrases of a line begin: after a rule, or a gap that is wider than the type is high.
fn starts(letters: &[Letter<'_>], drawing: &Drawing) -> Vec<f64> {
    let mut letters = Vec::from_iter(letters.iter().map(|&(own, c, _)| (own, size(c), area(c))));
    letters.sort_by(|a, b| a.2.x0.total_cmp(&b.2.x0));
    let (mut starts, mut reached, mut is_first) = (Vec::new(), f64::MIN, true);
    let following = letters.iter().skip(2).map(Some).chain([None]);
    for (&[(previous, _, before), (own, size, area)], next) in
        letters.array_windows().zip(following)
    {
        reached = reached.max(before.x1);
        let gap = area.x0 - reached;
        let begins_amount = |c: char| c.is_ascii_digit() || "(-–—".contains(c);
        // Accounts set the currency at the far left of its cell, close to the amount before it.
        let is_next_currency = own == '$'
            && (")%".contains(previous) || begins_amount(previous))
            && next.is_some_and(|next| {
                begins_amount(next.0) && gap.max(next.2.x0 - area.x1) > size * 0.36
            });
        let is_currency = is_first && CURRENCIES.contains(&previous) && begins_amount(own);
        is_first = !is_currency && (gap > size.max(area.width()) || is_next_currency)
            || gap > size * 0.1 && drawing.divides(before, area);
        starts.extend(is_first.then_some(area.x0));
    }
    starts
}

/// If a font has no mapping to Unicode, the library takes its codes for characters. That is right only if they read like ASCII text.
fn has_readable_codes(chars: &[CharBox]) -> bool {
    let codes = Vec::from_iter(
        chars
            .iter()
            .filter(|c| c.char_type == CharType::NotUnicode)
            .filter_map(|c| char::from_u32(c.unicode)),
    );
    let percent = |is: fn(char) -> bool| {
        codes.iter().filter(|code| is(**code)).count() * 100 / codes.len().max(1)
    };
    percent(|code| " aeiou0123456789".contains(code)) > 25
        && percent(|code| !(' '..='z').contains(&code) || "!\"#&".contains(code)) < 5
}

pub(super) fn phrases(chars: &[CharBox], drawing: &Drawing) -> Vec<Phrase> {
    let trusts_codes = has_readable_codes(chars);
    let character = |c: &CharBox| match (c.char_type, char::from_u32(c.unicode)) {
        (CharType::Hyphen, _) => '-',
        _ if drawing.style(c).is_wingdings
            && let Some(mark) = tick(c.unicode) =>
        {
            mark
        }
        (_, Some('\u{f020}'..='\u{f0ff}')) if drawing.style(c).is_symbol => symbol(c.unicode),
        (CharType::NotUnicode, _) if !trusts_codes => char::REPLACEMENT_CHARACTER,
        (_, Some(own))
            if own.is_whitespace()
                || !(own.is_control() || ('\u{e000}'..='\u{f8ff}').contains(&own)) =>
        {
            own
        }
        _ => char::REPLACEMENT_CHARACTER,
    };
    let once = Vec::from_iter(printed_once(chars).map(|c| (character(c), c)));
    let mut phrases = Vec::new();
    for (line, chars) in split(&once)
        .into_iter()
        .flat_map(in_visible_order)
        .enumerate()
    {
        let letters = letters(&chars);
        let starts = starts(&letters, drawing);
        let place = |c| starts.partition_point(|start| *start <= area(c).x0);
        let is_close = |a: &CharBox, b: &CharBox| {
            is_upright(a) == is_upright(b)
                && (a.origin.y - b.origin.y).abs() < size(a).max(size(b)) * 2.0
        };
        for part in letters.chunk_by(|a, b| place(a.1) == place(b.1) && is_close(a.1, b.1)) {
            phrases.extend(phrase(part, phrases.len(), line, drawing));
        }
    }
    mended(&phrases, drawing)
}

/// The boxes and ticks of the font Wingdings.
fn tick(code: u32) -> Option<char> {
    match code.checked_sub(0xf000).unwrap_or(code) {
        0x6f | 0xa8 => Some('☐'),
        0x78 | 0xfd => Some('☒'),
        0xfb => Some('✗'),
        0xfc => Some('✓'),
        0xfe => Some('☑'),
        _ => None,
    }
}

/// The library's line ends count only where positions cannot tell, because it misjudges the rows of tables.
fn split<'a, 'b>(chars: &'a [(char, &'b CharBox)]) -> Vec<&'a [(char, &'b CharBox)]> {
    let (mut last, mut has_ended) = (None::<&CharBox>, false);
    let lines = chars.chunk_by(|&(previous, before), &(own, c)| {
        if !previous.is_whitespace() {
            (last, has_ended) = (Some(before), before.char_type == CharType::Hyphen);
        }
        has_ended |= previous == '\n';
        let Some(last) = last.filter(|_| !own.is_whitespace()) else {
            return true;
        };
        let step = (c.origin - last.origin) / size(c).max(size(last));
        match (step.x, step.y.abs()) {
            _ if !is_upright(c) || !is_upright(last) => !has_ended,
            (0.0.., ..0.5) => true,
            (..-2.0, 0.6..) => false,
            _ => !has_ended,
        }
    });
    lines.collect()
}
