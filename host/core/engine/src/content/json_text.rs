//! JSON as other programs write it, before it is parsed.

use serde::de::IgnoredAny;
use std::borrow::Cow;

/// The beginning of a string that stands for a number. It has a character for private use.
const MARK: &str = "\"\u{f8ff}number:";

/// The text with U+FFFD in the place of invalid UTF-8 and of escaped halves of surrogate pairs. Programs in JavaScript
/// and Python write such halves when they cut a text, and a parser refuses the whole message because of them.
#[must_use]
pub fn repaired(bytes: &[u8]) -> Cow<'_, str> {
    let text = String::from_utf8_lossy(bytes);
    if !text.contains("\\u") {
        return text;
    }
    let unit = |text: &str| u16::from_str_radix(text.strip_prefix("\\u")?.get(..4)?, 16).ok();
    let mut whole = String::with_capacity(text.len());
    let mut rest = &*text;
    while let Some(at) = rest.find('\\') {
        let (before, escape) = rest.split_at(at);
        whole.push_str(before);
        let (length, is_half) = match (unit(escape), escape.get(6..).and_then(unit)) {
            (Some(0xD800..=0xDBFF), Some(0xDC00..=0xDFFF)) => (12, false),
            (Some(0xD800..=0xDFFF), _) => (6, true),
            _ if escape.starts_with("\\\\") => (2, false),
            _ => (1, false),
        };
        let (escape, after) = escape.split_at(length);
        whole.push_str(if is_half { "\u{fffd}" } else { escape });
        rest = after;
    }
    Cow::Owned(whole + rest)
}

/// The characters of a JSON text with their positions, and whether each one belongs to a string.
fn characters(json: &str) -> impl Iterator<Item = (usize, char, bool)> {
    let (mut is_inside, mut is_escaped) = (false, false);
    json.char_indices().map(move |(at, c)| {
        let is_quote = c == '"' && !is_escaped;
        is_escaped = is_inside && c == '\\' && !is_escaped;
        is_inside ^= is_quote;
        (at, c, is_inside || is_quote)
    })
}

/// A JSON text without the spaces between its values.
#[must_use]
pub fn compact(json: &str) -> String {
    let kept = characters(json).filter(|(_, c, is_text)| *is_text || !c.is_whitespace());
    kept.map(|(_, c, _)| c).collect()
}

/// The text with `null` in the place of `NaN` and `Infinity`, which Python writes although JSON does not have them.
#[must_use]
pub fn without_nan(json: &str) -> String {
    let (mut whole, mut from) = (String::new(), 0);
    for (at, ..) in
        characters(json).filter(|(_, c, is_text)| !is_text && matches!(c, 'N' | 'I' | '-'))
    {
        let rest = json.get(at..).filter(|_| at >= from).unwrap_or_default();
        if let Some(word) = ["NaN", "Infinity", "-Infinity"]
            .iter()
            .find(|word| rest.starts_with(**word))
        {
            whole.extend([json.get(from..at).unwrap_or_default(), "null"]);
            from = at + word.len();
        }
    }
    whole + json.get(from..).unwrap_or_default()
}

/// The places of the numbers in a JSON text that change if the text is parsed and written again: integers with more than
/// 64 bits, and fractions with more digits than a double holds.
fn inexact_numbers(json: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut start = None;
    let end = std::iter::once((json.len(), ' ', false));
    characters(json)
        .chain(end)
        .filter_map(move |(at, c, is_text)| {
            let continues = start.is_some() && matches!(c, '.' | 'e' | 'E' | '+');
            if !is_text && (c.is_ascii_digit() || c == '-' || continues) {
                start.get_or_insert(at);
                return None;
            }
            let start = start.take()?;
            let number = json.get(start..at)?;
            (is_number(number) && !is_exact(number)).then_some((start, number))
        })
}

/// The first number in a JSON text that would lose digits if the text were parsed.
#[must_use]
pub fn inexact_number(json: &str) -> Option<&str> {
    inexact_numbers(json).next().map(|(_, number)| number)
}

/// The text with a marked string in the place of each number that would lose digits. After it was parsed and written
/// again, [`restored`] brings the numbers back.
#[must_use]
pub fn protected(json: &str) -> Cow<'_, str> {
    let (mut whole, mut from) = (String::new(), 0);
    for (at, number) in inexact_numbers(json) {
        whole.extend([json.get(from..at).unwrap_or_default(), MARK, number, "\""]);
        from = at + number.len();
    }
    match from {
        0 => Cow::Borrowed(json),
        _ => Cow::Owned(whole + json.get(from..).unwrap_or_default()),
    }
}

/// The text with the numbers that [`protected`] has marked.
#[must_use]
pub fn restored(json: &str) -> Cow<'_, str> {
    let Some((first, marked)) = json.split_once(MARK) else {
        return Cow::Borrowed(json);
    };
    let mut whole = first.to_owned();
    for part in marked.split(MARK) {
        match part
            .split_once('"')
            .filter(|(number, _)| is_number(number) && !whole.ends_with('\\'))
        {
            Some((number, rest)) => whole.extend([number, rest]),
            None => whole.extend([MARK, part]),
        }
    }
    Cow::Owned(whole)
}

fn is_number(text: &str) -> bool {
    text.ends_with(|c: char| c.is_ascii_digit()) && serde_json::from_str::<IgnoredAny>(text).is_ok()
}

fn is_exact(number: &str) -> bool {
    if !number.contains(['.', 'e', 'E']) {
        return number.parse::<i64>().is_ok() || number.parse::<u64>().is_ok();
    }
    let digits = |number: &str| {
        let mantissa = number.split(['e', 'E']).next().unwrap_or_default();
        let digits: String = mantissa.chars().filter(char::is_ascii_digit).collect();
        digits.trim_matches('0').to_owned()
    };
    let parsed = number.parse::<f64>();
    parsed
        .is_ok_and(|parsed| parsed.is_finite() && digits(&format!("{parsed:e}")) == digits(number))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_broken_characters_are_replaced() {
        let read = |json: &[u8]| serde_json::from_str::<String>(&repaired(json)).unwrap();
        assert_eq!(
            read(br#""a\ud83d b \udc00\ud83d\ude00""#),
            "a\u{fffd} b \u{fffd}😀"
        );
        assert_eq!(read(br#""\\ud83d \u00e9\n\ud83d""#), "\\ud83d é\n\u{fffd}");
        assert_eq!(read(b"\"caf\xe9\""), "caf\u{fffd}");
    }

    #[test]
    fn numbers_that_would_change_are_found() {
        for exact in [
            "[18446744073709551615, -9223372036854775808, 0, -0]",
            "[0.1, 1.10, 1e3, 2.5E-7, 0.30000000000000004, 0.0, true, false]",
            r#"{"25000000000000000001": "a\" 25000000000000000001"}"#,
        ] {
            assert_eq!(inexact_number(exact), None, "{exact}");
        }
        for number in [
            "18446744073709551616",
            "-9223372036854775809",
            "0.12345678901234567891",
            "9007199254740993.0",
            "1e-400",
        ] {
            assert_eq!(inexact_number(number), Some(number));
            let json = format!(r#"{{"a":[{number},"{number}",{number}]}}"#);
            let parsed: serde_json::Value = serde_json::from_str(&protected(&json)).unwrap();
            assert_eq!(restored(&parsed.to_string()), json);
            assert_eq!(
                inexact_number(&format!(r#"{{"a\\":[1,{number}]}}"#)),
                Some(number)
            );
        }
        assert_eq!(compact("{ \"a b\" :\n 1 }"), r#"{"a b":1}"#);
    }
}
