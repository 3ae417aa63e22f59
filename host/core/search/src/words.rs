//! Prepares texts and queries for the full-text search of SQLite.

use crate::codes;
use crate::letters::{folded, unspaced};
use std::collections::BTreeSet;
use unicode_normalization::char::is_combining_mark;

/// Most English passages have these words. They would slow a search down, and say nothing.
const COMMON: &str = "a an and are as at be by can do does for from has have how i if in is it its my of on or s that the this to was we what when where which who why with you";

/// Adds the other spellings of words and numbers to a folded text.
fn with_variants(plain: String) -> String {
    // A hyphen at the end of a line may divide one word or join two, so both readings count.
    let is_gap = |c: char| !c.is_alphabetic();
    let halves = plain.split("-\n").zip(plain.split("-\n").skip(1));
    let joined = halves.filter_map(|(before, after)| {
        Some([
            " ",
            before.rsplit(is_gap).next()?,
            after
                .trim_start_matches(|c: char| c.is_whitespace() || c == '|')
                .split(is_gap)
                .next()?,
        ])
    });
    let mut variants: String = joined.flatten().collect();
    for number in codes::terms(&plain).filter_map(codes::ungrouped) {
        variants.extend([" ", &number]);
    }
    plain + &variants
}

/// Makes each character of a script without spaces a word for SQLite.
fn spaced(text: &str) -> String {
    let mut spaced = String::with_capacity(text.len());
    for c in text.chars() {
        match unspaced(c) {
            Some(_) => spaced.extend([' ', c, ' ']),
            None => spaced.push(c),
        }
    }
    spaced
}

/// The form of a text that an index gets. Its tokenizer must count marks as parts of words.
pub fn searchable(text: &str) -> String {
    spaced(&with_variants(folded(text)))
}

/// The different words of a query, folded and in their order. Short pieces of a text without spaces count as words too.
pub fn of(query: &str) -> Vec<String> {
    let query = Vec::from_iter(with_variants(folded(query)).chars());
    let runs = query
        .split(|c| !c.is_alphanumeric() && !is_combining_mark(*c))
        .flat_map(|word| word.chunk_by(|a, b| unspaced(*a) == unspaced(*b)));
    let (mut words, mut longer) = (Vec::new(), Vec::new());
    for run in runs {
        words.push(run);
        if let Some(length) = run.first().copied().and_then(unspaced) {
            words.extend(run.windows(length));
            longer.extend(run.windows(length + 1));
        }
    }
    let mut seen = BTreeSet::new();
    words
        .into_iter()
        .chain(longer)
        .filter(|word| seen.insert(*word))
        .map(String::from_iter)
        .collect()
}

/// Leaves out words such as "the", unless there are no others.
pub fn without_common(words: Vec<String>) -> Vec<String> {
    let (common, rare): (Vec<_>, _) = words
        .into_iter()
        .partition(|word| COMMON.split(' ').any(|common| common == word));
    if rare.is_empty() { common } else { rare }
}

/// The expression that matches any of the results of [`of`] or [`codes::of`]. None of them acts as an operator.
pub fn any_of(words: &[String]) -> String {
    spaced(&format!("\"{}\"", words.join("\" OR \"")))
}
