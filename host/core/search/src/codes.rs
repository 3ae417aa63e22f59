//! Codes and numbers, such as `E_PUMP_STOP`, `A-17` and `81,616`. An index knows only their parts, which other codes share.

use crate::letters::{folded, unspaced};

const JOINERS: [char; 6] = ['_', '-', '.', ',', '/', ':'];

/// The words of a text, with the punctuation inside them.
pub(crate) fn terms(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !(c.is_alphanumeric() || JOINERS.contains(&c)) || unspaced(c).is_some())
        .map(|term| term.trim_matches(JOINERS))
}

/// A number without the commas between its thousands. Other terms give `None`.
pub(crate) fn ungrouped(term: &str) -> Option<String> {
    let whole = term.split('.').next()?;
    let (first, groups) = whole.split_once(',')?;
    let is_number = whole.bytes().all(|c| c == b',' || c.is_ascii_digit());
    (is_number && first.len() <= 3 && groups.split(',').all(|group| group.len() == 3))
        .then(|| term.replace(',', ""))
}

/// The codes and numbers of a text. Two spellings of the same one are equal.
fn all(text: &str) -> Vec<String> {
    terms(&folded(text))
        .filter(|term| term.contains(JOINERS) || term.contains(char::is_numeric))
        .map(|term| ungrouped(term).unwrap_or_else(|| term.to_owned()))
        .collect()
}

/// The codes and numbers that a query asks for. In a sentence, "2" and "e-mail" are ordinary words.
pub fn of(query: &str) -> Vec<String> {
    let is_alone = !query.trim().contains(' ');
    let is_distinct =
        |term: &&str| term.len() > 2 && !term.chars().skip(1).all(|c| c.is_lowercase() || c == '-');
    terms(query)
        .filter(|term| is_alone || is_distinct(term))
        .flat_map(all)
        .collect()
}

/// How many of these codes a text contains as a whole.
pub fn count(codes: &[String], text: &str) -> usize {
    let own = all(text);
    codes.iter().filter(|code| own.contains(code)).count()
}
