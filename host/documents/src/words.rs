//! Prepares texts and queries for the full-text search of SQLite.

use std::collections::BTreeSet;

/// Most English passages have these words. They would slow a search down, and say nothing.
const COMMON: &str = "a an and are as at be by can do does for from has have how i if in is it its my of on or s that the this to was we what when where which who why with you";

/// Resolves what typesetting has done to words, and separates Chinese and Japanese characters, which have no spaces.
pub(crate) fn searchable(text: &str) -> String {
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

/// The expression that matches any word of a query. No character of the query acts as an operator.
pub(crate) fn any_of(query: &str) -> String {
    let query = searchable(query).to_lowercase();
    let words = query
        .split(|c: char| !c.is_alphanumeric())
        .filter(|word| !word.is_empty());
    let (common, rare): (BTreeSet<_>, _) =
        words.partition(|word| COMMON.split(' ').any(|common| common == *word));
    format!(
        "\"{}\"",
        Vec::from_iter(if rare.is_empty() { common } else { rare }).join("\" OR \"")
    )
}
