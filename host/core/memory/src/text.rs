//! The text of a value, as a search reads and quotes it.

use manes_search::folded;
use serde_json::{Deserializer, Value as Json};
use std::borrow::Cow;

/// Number of words in an excerpt.
const EXCERPT_WORDS: usize = 32;
/// The fewest characters that two forms of a word have in common.
const STEM_CHARS_MIN: usize = 3;

/// Resolves the escapes of a value that is JSON. Otherwise `"a\nrefund"` would have the word "nrefund".
pub(crate) fn unescaped(value: &str) -> Cow<'_, str> {
    if !value.contains('\\') || serde_json::from_str::<Json>(value).is_err() {
        return value.into();
    }
    let (mut text, mut rest) = (String::new(), value);
    while let Some((before, literal)) = rest.find('"').map(|start| rest.split_at(start)) {
        let mut strings = Deserializer::from_str(literal).into_iter::<String>();
        let Some(Ok(string)) = strings.next() else {
            break;
        };
        text.extend([before, "\"", &string, "\""]);
        rest = literal.split_at(strings.byte_offset()).1;
    }
    (text + rest).into()
}

fn is_separator(c: char) -> bool {
    !c.is_alphanumeric()
}

/// The offset of the first of these words, or else of the word that begins most like one. SQLite has a function for it, which
/// takes very long for a text that repeats a word.
pub(crate) fn find(text: &str, words: &[String]) -> Option<usize> {
    let (mut offset, mut best, mut most) = (0, None, STEM_CHARS_MIN - 1);
    for part in text.split_inclusive(is_separator) {
        let own = folded(part.trim_end_matches(is_separator));
        for word in words {
            if own == *word {
                return Some(offset);
            }
            let common = own
                .chars()
                .zip(word.chars())
                .take_while(|(a, b)| a == b)
                .count();
            if common > most {
                (best, most) = (Some(offset), common);
            }
        }
        offset += part.len();
    }
    // Chinese and Japanese have no spaces.
    best.or_else(|| words.iter().find_map(|word| text.find(word)))
}

/// The text around an offset.
pub(crate) fn excerpt(text: &str, offset: usize) -> String {
    let before = text.split_at(offset).0.split_inclusive(is_separator).rev();
    let start = offset - before.take(EXCERPT_WORDS / 4).map(str::len).sum::<usize>();
    let mut words = text.split_at(start).1.split_inclusive(is_separator);
    let part: String = words.by_ref().take(EXCERPT_WORDS).collect();
    let mark = |is_cut| if is_cut { "…" } else { "" };
    format!("{}{part}{}", mark(start > 0), mark(words.next().is_some()))
}
