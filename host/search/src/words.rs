//! Prepares texts and queries for the full-text search of SQLite.

use std::collections::BTreeSet;

/// Most English passages have these words. They would slow a search down, and say nothing.
const COMMON: &str = "a an and are as at be by can do does for from has have how i if in is it its my of on or s that the this to was we what when where which who why with you";

/// Resolves what typesetting has done to words, and separates Chinese and Japanese characters, which have no spaces.
pub fn searchable(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\u{ad}' | '\u{300}'..='\u{36f}' => {}
            'ﬀ'..='ﬆ' => plain.extend(c.to_uppercase()),
            '\u{3040}'..='\u{9fff}' => plain.extend([' ', c, ' ']),
            _ => plain.push(c),
        }
    }
    // A hyphen at the end of a line may divide one word or join two, so both readings count.
    let is_gap = |c: char| !c.is_alphabetic();
    let halves = plain.split("-\n").zip(plain.split("-\n").skip(1));
    let joined = halves.filter_map(|(before, after)| {
        Some([
            " ",
            before.rsplit(is_gap).next()?,
            after.trim_start().split(is_gap).next()?,
        ])
    });
    let joined: String = joined.flatten().collect();
    plain + &joined
}

/// The different words of a query, in lower case and in their order.
pub fn of(query: &str) -> Vec<String> {
    let query = searchable(query).to_lowercase();
    let mut seen = BTreeSet::new();
    query
        .split(|c: char| !c.is_alphanumeric())
        .filter(|word| !word.is_empty() && seen.insert(*word))
        .map(str::to_owned)
        .collect()
}

/// Leaves out words such as "the", unless there are no others.
pub fn without_common(words: Vec<String>) -> Vec<String> {
    let (common, rare): (Vec<_>, _) = words
        .into_iter()
        .partition(|word| COMMON.split(' ').any(|common| common == word));
    if rare.is_empty() { common } else { rare }
}

/// The expression that matches any of the words from [`of`]. None of them acts as an operator.
pub fn any_of(words: &[String]) -> String {
    format!("\"{}\"", words.join("\" OR \""))
}
