//! The form in which texts are compared. The index lists all of its short pieces, so it finds any part of a word in any script.

use std::collections::BTreeSet;
use std::iter::successors;

/// A piece ends after so many characters, or as soon as it has so many bytes. Two Chinese characters say as much as four letters.
const PIECE_CHARS: usize = 4;
const PIECE_BYTES: usize = 6;
/// More pieces would hardly narrow a search.
const PIECES_MAX: usize = 64;
/// A text can be JSON in a string of JSON, and so on.
const READINGS_MAX: usize = 4;

/// Removes the differences of case, accents and spacing. Each character is folded alone, so a part of a text stays a part of it.
pub(super) fn plain(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut add = |c: char| match c.is_whitespace() {
        true if plain.ends_with(' ') => {}
        true => plain.push(' '),
        false => plain.push(c),
    };
    for c in text.to_lowercase().chars() {
        match c {
            _ if c.is_ascii() => add(c),
            '‘' | '’' => add('\''),
            _ => manes_search::folded(c.encode_utf8(&mut [0; 4]))
                .chars()
                .for_each(&mut add),
        }
    }
    plain
}

/// The text as it is, and without the escapes of JSON.
fn readings(text: &str) -> impl Iterator<Item = String> {
    let all = successors(Some(text.to_owned()), |text| unescaped(text));
    all.take(READINGS_MAX).map(|text| plain(&text))
}

/// `None` without escapes. A parser would not do, because the JSON may be cut off or stand in other text.
fn unescaped(text: &str) -> Option<String> {
    text.find('\\')?;
    let (mut units, mut rest) = (Vec::new(), text);
    while let Some((before, after)) = rest.split_once('\\') {
        let code = after
            .get(1..5)
            .and_then(|hex| u16::from_str_radix(hex, 16).ok());
        let (unit, length) = match (after.bytes().next(), code) {
            (Some(b'u'), Some(code)) => (code, 5),
            (Some(b'n' | b'r' | b't'), _) => (b' '.into(), 1),
            (Some(byte @ (b'"' | b'/' | b'\\')), _) => (byte.into(), 1),
            _ => (b'\\'.into(), 0),
        };
        units.extend(before.encode_utf16().chain([unit]));
        rest = after.get(length..)?;
    }
    Some(String::from_utf16_lossy(&units) + rest).filter(|new| new != text)
}

/// `wanted` is a result of [`plain`].
pub(super) fn contains(text: &str, wanted: &str) -> bool {
    readings(text).any(|text| text.contains(wanted))
}

/// Replaces the characters that SQLite would take as separators or operators.
fn inert(plain: &str) -> String {
    plain.replace(|c: char| c.is_ascii() && !c.is_ascii_alphanumeric(), "_")
}

/// The piece that begins at each character, and whether it is whole. Those at the end are not.
fn pieces(text: &str) -> impl Iterator<Item = (&str, bool)> {
    text.char_indices().filter_map(|(start, _)| {
        let rest = text.get(start..)?;
        let mut ends = (1..).zip(rest.char_indices().map(|(at, c)| at + c.len_utf8()));
        Some(
            match ends.find(|(chars, end)| *chars == PIECE_CHARS || *end >= PIECE_BYTES) {
                Some((_, end)) => (rest.get(..end)?, true),
                None => (rest, false),
            },
        )
    })
}

/// Adds the terms of a text for the index.
pub(super) fn add_terms(text: &str, terms: &mut String) {
    for reading in readings(text) {
        terms.extend(pieces(&inert(&reading)).flat_map(|(piece, _)| [" ", piece]));
    }
}

/// An expression for SQLite that matches the terms of every text that [`contains`] this one.
pub(super) fn expression(wanted: &str) -> String {
    let wanted = inert(wanted);
    let whole = pieces(&wanted).filter_map(|(piece, is_whole)| is_whole.then_some(piece));
    let whole = Vec::from_iter(whole.take(PIECES_MAX).collect::<BTreeSet<_>>());
    match whole.is_empty() {
        true => format!("\"{wanted}\"*"),
        false => format!("\"{}\"", whole.join("\" AND \"")),
    }
}
