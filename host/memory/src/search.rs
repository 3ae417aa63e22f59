//! Finds entries by their words.
//!
//! The entries of users, threads and flows get an index only for one search. So neither the time nor the ranking of a search depends on what other
//! users have written.

use crate::entries::{Entries, MemoryEntry, MemoryError, end_of};
use rusqlite::{InterruptHandle, params};

/// Number of words in the excerpt of a found value.
const EXCERPT_WORDS: usize = 32;
/// The most words of one search. More words are ignored.
const WORDS_MAX: usize = 32;

impl Entries {
    /// At most `limit` entries that begin with `prefix` and have one of the words, best first, with an excerpt.
    ///
    /// # Errors
    /// The database failed.
    pub fn search(
        &self,
        prefix: &str,
        words: &str,
        limit: usize,
    ) -> Result<Vec<(MemoryEntry, String)>, MemoryError> {
        if prefix.starts_with("agents/") || prefix.starts_with("shared/") {
            return self.search_index(prefix, words, limit);
        }
        let copy = Self::connect(None)?;
        let sql = "SELECT key, substr(value, 1, 16384) FROM entries WHERE key >= ? AND key < ? AND value IS NOT NULL";
        // Both reads see the same entries.
        let _reading = self.database.unchecked_transaction()?;
        let mut statement = self.database.prepare_cached(sql)?;
        let mut rows = statement.query(params![prefix, end_of(prefix)])?;
        let writing = copy.database.unchecked_transaction()?;
        while let Some(row) = rows.next()? {
            let sql = "INSERT INTO entries(key, value, version, changed_ns) VALUES (?, ?, 0, 0)";
            writing
                .prepare_cached(sql)?
                .execute([row.get::<_, String>(0)?, row.get(1)?])?;
        }
        let mut found = Vec::new();
        for (start, excerpt) in copy.search_index(prefix, words, limit)? {
            found.extend(self.get(&start.key)?.map(|entry| (entry, excerpt)));
        }
        Ok(found)
    }

    fn search_index(
        &self,
        prefix: &str,
        words: &str,
        limit: usize,
    ) -> Result<Vec<(MemoryEntry, String)>, MemoryError> {
        let words = words.split(|c: char| !c.is_alphanumeric());
        let words: Vec<&str> = words
            .filter(|word| !word.is_empty())
            .take(WORDS_MAX)
            .collect();
        if words.is_empty() {
            return Ok(Vec::new());
        }
        let sql = "SELECT key, entries.value, version, changed_ns FROM words JOIN entries ON entries.id = words.rowid
            WHERE words MATCH ?1 AND key >= ?2 AND key < ?3 ORDER BY rank LIMIT ?4";
        let mut statement = self.database.prepare_cached(sql)?;
        let quoted: Vec<String> = words.iter().map(|word| format!("\"{word}\"")).collect();
        let found = statement.query_map(
            params![quoted.join(" OR "), prefix, end_of(prefix), limit],
            MemoryEntry::of,
        )?;
        let found = found.map(|entry| {
            let entry = entry?;
            let excerpt = excerpt(&entry.value, &words);
            Ok((entry, excerpt))
        });
        found.collect()
    }

    /// Stops a query that another thread runs.
    pub(crate) fn interrupt_handle(&self) -> InterruptHandle {
        self.database.get_interrupt_handle()
    }
}

/// The text around the first of these words. SQLite has a function for it, which takes very long for a text that repeats a
/// word.
fn excerpt(text: &str, words: &[&str]) -> String {
    let words: Vec<String> = words.iter().map(|word| word.to_lowercase()).collect();
    let is_separator = |c: char| !c.is_alphanumeric();
    // The place where each word begins, up to the end of the excerpt.
    let mut starts = Vec::new();
    let mut next = 0;
    let mut found = None;
    for word in text.split_inclusive(is_separator) {
        if found.is_none() && words.contains(&word.trim_end_matches(is_separator).to_lowercase()) {
            found = Some(starts.len());
        }
        starts.push(next);
        next += word.len();
        if found.is_some_and(|found| starts.len() > found + EXCERPT_WORDS) {
            break;
        }
    }
    let from = found.unwrap_or_default().saturating_sub(EXCERPT_WORDS / 4);
    let start = starts.get(from).copied().unwrap_or_default();
    let end = starts.get(from + EXCERPT_WORDS).copied();
    let end = end.unwrap_or(text.len());
    let part = text.get(start..end).unwrap_or_default();
    let mark = |is_cut| if is_cut { "…" } else { "" };
    format!("{}{part}{}", mark(start > 0), mark(end < text.len()))
}
