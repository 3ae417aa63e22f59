//! Compares the output that a page shows with the actual output. Values that differ in every run
//! are ignored.
//!
//! `…` in a line matches any text. `…` alone on a line matches any number of lines. When a page
//! shows an id for the first time, it matches any id; from then on it matches only the same id.
//! Durations, sizes and times are not compared.

use std::collections::BTreeMap;

/// Number of digits of an id that are compared.
const SHORT_ID_LENGTH: usize = 8;

/// Maps each id of a page to the id of this run.
#[derive(Debug, Clone, Default)]
pub(super) struct Ids(BTreeMap<String, String>);

impl Ids {
    /// Replaces the ids in a command line of a page with the ids of this run.
    pub(super) fn with_actual_ids(&self, command: &str) -> String {
        words(command)
            .into_iter()
            .map(|word| self.real(&word).unwrap_or(word))
            .collect()
    }

    fn real(&self, word: &str) -> Option<String> {
        if word.len() < 4 || !is_hex(word) {
            return None;
        }
        let (_, real) = self.0.iter().find(|(shown, _)| shown.starts_with(word))?;
        real.get(..word.len()).map(str::to_owned)
    }

    /// True if `word` and `actual` are ids, and `word` of the page matches `actual`. Remembers a
    /// new id.
    fn stands_for(&mut self, word: &str, actual: &str) -> bool {
        let is_id = |text: &str| {
            text.len() >= SHORT_ID_LENGTH
                && text.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'))
        };
        if !is_id(word) || !is_id(actual) {
            return false;
        }
        let real = self
            .0
            .entry(word[..SHORT_ID_LENGTH].to_owned())
            .or_insert_with(|| actual[..SHORT_ID_LENGTH].to_owned());
        actual.starts_with(real.as_str())
    }
}

fn is_hex(word: &str) -> bool {
    word.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'))
        && word.bytes().any(|b| b.is_ascii_digit())
}

/// Splits a line into runs of letters and digits. Every other character is a word of its own.
fn words(line: &str) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    for c in line.chars() {
        match words.last_mut() {
            Some(last)
                if c.is_ascii_alphanumeric() && last.chars().all(|c| c.is_ascii_alphanumeric()) =>
            {
                last.push(c)
            }
            _ => words.push(c.to_string()),
        }
    }
    words
}

/// True if the word is a time in the format that Manes prints.
fn is_time(word: &str) -> bool {
    word.len() > 19
        && word.ends_with('Z')
        && word.as_bytes().get(10) == Some(&b'T')
        && word.starts_with("20")
}

/// Replaces measured values in a line: `1.5 ms` becomes `N ms`, `2.0 KiB` becomes `N KiB`, and a
/// time becomes `T`.
fn plain(line: &str) -> String {
    let parts: Vec<&str> = line.trim_end().split(' ').collect();
    let measured = |index: usize| {
        let unit = parts
            .get(index + 1)
            .is_some_and(|unit| ["ms", "s", "B", "KiB", "MiB"].contains(unit));
        let number = parts
            .get(index)
            .is_some_and(|number| number.parse::<f64>().is_ok());
        number && unit
    };
    let shown = |index: usize| match parts[index] {
        _ if measured(index) => "N",
        // A slow machine needs seconds where the page shows milliseconds.
        "s" if index > 0 && measured(index - 1) => "ms",
        word if is_time(word) => "T",
        word => word,
    };
    (0..parts.len()).map(shown).collect::<Vec<_>>().join(" ")
}

/// True if the lines of a page match the actual output.
pub(super) fn lines_match(shown: &[&str], actual: &[&str], ids: &mut Ids) -> bool {
    match shown.split_first() {
        None => actual.is_empty(),
        Some((first, rest)) if first.trim() == "…" => (0..=actual.len())
            .any(|skipped| match_or_restore(ids, |ids| lines_match(rest, &actual[skipped..], ids))),
        Some((first, rest)) => match actual.split_first() {
            Some((line, actual_rest)) => match_or_restore(ids, |ids| {
                words_match(&words(&plain(first)), &words(&plain(line)), ids)
                    && lines_match(rest, actual_rest, ids)
            }),
            None => false,
        },
    }
}

fn words_match(shown: &[String], actual: &[String], ids: &mut Ids) -> bool {
    match shown.split_first() {
        None => actual.is_empty(),
        Some((first, rest)) if first == "…" => (0..=actual.len())
            .any(|skipped| match_or_restore(ids, |ids| words_match(rest, &actual[skipped..], ids))),
        Some((first, rest)) => actual.split_first().is_some_and(|(word, actual_rest)| {
            match_or_restore(ids, |ids| {
                (first == word || ids.stands_for(first, word))
                    && words_match(rest, actual_rest, ids)
            })
        }),
    }
}

/// Tries one way to match. If it fails, the ids that it remembered are removed.
fn match_or_restore(ids: &mut Ids, try_it: impl FnOnce(&mut Ids) -> bool) -> bool {
    let before = ids.clone();
    let fits = try_it(ids);
    if !fits {
        *ids = before;
    }
    fits
}

#[test]
fn ids_are_remembered_and_differences_are_found() {
    let mut ids = Ids::default();
    let one_line_fits =
        |shown: &str, actual: &str, ids: &mut Ids| lines_match(&[shown], &[actual], ids);
    assert!(one_line_fits(
        "flow 7c1e09aa… done in 1.5 ms",
        "flow 0123456789abcdef… done in 20 ms",
        &mut ids
    ));
    assert_eq!(
        ids.with_actual_ids("manes flow 7c1e --calls # dead beef"),
        "manes flow 0123 --calls # dead beef"
    );
    assert!(one_line_fits("flow 7c1e09aa", "flow 01234567", &mut ids));
    assert!(!one_line_fits("flow 7c1e09aa", "flow 76543210", &mut ids));
    assert!(!one_line_fits(
        "flow 7c1e09aa… done",
        "flow 01234567… failed",
        &mut ids
    ));
    assert!(lines_match(
        &["a", "…", "d"],
        &["a", "b", "c", "d"],
        &mut ids
    ));
    assert!(!lines_match(&["a", "…", "d"], &["a", "b", "c"], &mut ids));
    assert!(!lines_match(&["a"], &["a", "b"], &mut ids));
}
