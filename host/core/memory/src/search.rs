//! Finds entries by their words, and by their meaning.
//!
//! The entries of users, threads and flows get an index of words only for one search. So neither the time nor the ranking of a search depends on what other
//! users have written.

use crate::entries::{Entries, MemoryEntry, MemoryError, end_of};
use crate::text::{excerpt, find, unescaped};
use manes_search::{CANDIDATES, fuse, passages, words};
use rusqlite::{InterruptHandle, params};

/// The most words of one search. More words are ignored.
const WORDS_MAX: usize = 64;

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
        let _reading = self.database.unchecked_transaction()?;
        self.search_with(prefix, words, &[], limit)
    }

    /// Joins the matches of words with the result of [`Entries::nearest`]. It needs a transaction.
    pub(crate) fn search_with(
        &self,
        prefix: &str,
        query: &str,
        nearest: &[(String, usize)],
        limit: usize,
    ) -> Result<Vec<(MemoryEntry, String)>, MemoryError> {
        let mut words = words::of(query);
        if !nearest.is_empty() {
            // An entry that only has "the" must not come before the nearest one.
            words = words::without_common(words);
        }
        words.truncate(WORDS_MAX);
        let most = limit.max(CANDIDATES);
        let matching = match prefix.starts_with("agents/") || prefix.starts_with("shared/") {
            true => self.matching(prefix, &words, most)?,
            false => self.copy(prefix)?.matching(prefix, &words, most)?,
        };
        let rankings = [
            matching.iter().collect(),
            nearest.iter().map(|(key, _)| key).collect(),
        ];
        let mut found = Vec::new();
        for key in fuse(rankings, limit) {
            let Some(entry) = self.get(key)? else {
                continue;
            };
            let text = unescaped(&entry.value);
            let offset = match nearest.iter().find(|(near, _)| near == key) {
                Some((_, place)) if !matching.contains(key) => passages(&text)
                    .nth(*place)
                    .and_then(|passage| text.find(passage)),
                _ => find(&text, &words),
            };
            let excerpt = excerpt(&text, offset.unwrap_or_default());
            found.push((entry, excerpt));
        }
        Ok(found)
    }

    /// The entries that begin with `prefix`, with an index of their own.
    fn copy(&self, prefix: &str) -> Result<Self, MemoryError> {
        let copy = Self::connect(None)?;
        let sql = "SELECT key, value FROM entries WHERE key >= ? AND key < ? AND value IS NOT NULL";
        let mut statement = self.database.prepare_cached(sql)?;
        let mut rows = statement.query(params![prefix, end_of(prefix)])?;
        let writing = copy.database.unchecked_transaction()?;
        while let Some(row) = rows.next()? {
            let sql = "INSERT INTO entries(key, value, version, changed_ns) VALUES (?, ?, 0, 0)";
            writing
                .prepare_cached(sql)?
                .execute([row.get::<_, String>(0)?, row.get(1)?])?;
        }
        writing.commit()?;
        Ok(copy)
    }

    /// The keys that the index has for these words, best first.
    fn matching(
        &self,
        prefix: &str,
        words: &[String],
        limit: usize,
    ) -> Result<Vec<String>, MemoryError> {
        let sql = "SELECT key FROM words JOIN entries ON entries.id = words.rowid
            WHERE words MATCH ?1 AND key >= ?2 AND key < ?3 ORDER BY rank LIMIT ?4";
        let mut statement = self.database.prepare_cached(sql)?;
        let keys = statement.query_map(
            params![words::any_of(words), prefix, end_of(prefix), limit],
            |row| row.get(0),
        )?;
        Ok(keys.collect::<Result<_, _>>()?)
    }

    /// Stops a query that another thread runs.
    pub(crate) fn interrupt_handle(&self) -> InterruptHandle {
        self.database.get_interrupt_handle()
    }
}
