//! Ranks the passages of an index by exact codes, by words and by meaning.

use super::Index;
use super::file::Found;
use anyhow::Result;
use manes_search::{CANDIDATES, Vector, best, codes, fuse, words};
use rusqlite::params;

/// The most passages with the parts of a code that are checked for the whole of it.
const CHECKED_MAX: usize = 500;

impl Index {
    /// The best passages for a query, best first.
    pub(crate) fn search(
        &self,
        query: &str,
        vector: Option<&Vector>,
        limit: usize,
    ) -> Result<Vec<Found>> {
        let _reading = self.database.unchecked_transaction()?;
        let words = words::any_of(&words::without_common(words::of(query)));
        let nearest = vector
            .map(|vector| self.vectors.nearest(vector, CANDIDATES))
            .unwrap_or_default();
        let mut others = fuse([self.matching(&words, CANDIDATES)?, nearest], limit);
        // A number in a question, such as a year, may be beside the point, so its passages leave room for others.
        let exact = self.exact(
            query,
            &words,
            if query.trim().contains(' ') {
                limit.div_ceil(2)
            } else {
                limit
            },
        )?;
        others.retain(|id| !exact.contains(id));
        // A passage may have been removed since its vector was loaded.
        let found = exact
            .into_iter()
            .chain(others)
            .filter_map(|id| Found::read(&self.database, id).transpose());
        found.take(limit).collect()
    }

    fn matching(&self, expression: &str, most: usize) -> Result<Vec<i64>> {
        let sql = "SELECT rowid FROM words WHERE words MATCH ? ORDER BY bm25(words) LIMIT ?";
        let mut statement = self.database.prepare_cached(sql)?;
        let ids = statement.query_map(params![expression, most], |row| row.get(0))?;
        Ok(ids.collect::<Result<_, _>>()?)
    }

    /// The passages that contain the most codes of the query.
    fn exact(&self, query: &str, words: &str, most: usize) -> Result<Vec<i64>> {
        let codes = codes::of(query);
        if codes.is_empty() {
            return Ok(Vec::new());
        }
        let candidates = self.matching(
            &format!("({}) AND ({words})", words::any_of(&codes)),
            CHECKED_MAX,
        )?;
        let (mut scores, mut complete) = (Vec::new(), 0);
        for (rank, id) in candidates.into_iter().enumerate() {
            let count = Found::read(&self.database, id)?
                .map_or(0, |found| codes::count(&codes, &found.passage.content()));
            scores.extend((count > 0).then_some(((rank, id), count as f32)));
            complete += usize::from(count == codes.len());
            if complete == most {
                break;
            }
        }
        Ok(best(scores.into_iter(), most)
            .into_iter()
            .map(|(_, id)| id)
            .collect())
    }
}
