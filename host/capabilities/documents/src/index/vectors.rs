//! The embeddings of passages. The database has them by the digest of their text, so no edit or move of a file pays again for
//! a passage that stays the same. A search compares all of them, in memory.

use super::{Found, SharedIndex};
use anyhow::Result;
use manes_search::{Backlog, Vector, best};
use rusqlite::{Connection, OptionalExtension as _, params};
use std::collections::{BTreeMap, BTreeSet};

/// The id and the digest of a passage. A rebuilt index has the same ids for other texts.
type PassageId = (i64, [u8; 32]);

/// The vectors of one model, by the ids of passages. An id is never used for another text.
#[derive(Debug, Default)]
pub(crate) struct Vectors {
    model: String,
    known: BTreeMap<i64, Vector>,
    missing: BTreeSet<i64>,
    /// The passages that the model does not accept.
    refused: BTreeSet<i64>,
    /// SQLite's counts of foreign and own changes at the last `load`.
    changes: Option<(i64, u64)>,
}

impl Vectors {
    /// Catches up with the database.
    fn load(&mut self, database: &Connection, model: String) -> Result<()> {
        if model != self.model {
            *self = Self {
                model,
                ..Self::default()
            };
        }
        let reading = database.unchecked_transaction()?;
        let changes = Some((
            reading.pragma_query_value(None, "data_version", |row| row.get(0))?,
            reading.total_changes(),
        ));
        if changes == self.changes {
            return Ok(());
        }
        let mut before = std::mem::take(&mut self.known);
        self.missing.clear();
        let mut read = reading.prepare_cached(
            "SELECT vector FROM passages JOIN vectors USING (digest) WHERE id = ? AND model = ?",
        )?;
        for id in reading
            .prepare_cached("SELECT id FROM passages")?
            .query_map([], |row| row.get(0))?
        {
            let id = id?;
            if let Some(vector) = before.remove(&id) {
                self.known.insert(id, vector);
            } else if let Some(bytes) = read
                .query_row(params![id, self.model], |row| row.get(0))
                .optional()?
            {
                self.known.insert(id, Vector::from_bytes(bytes));
            } else {
                self.missing.insert(id);
            }
        }
        self.changes = changes;
        Ok(())
    }

    fn next(&self, database: &Connection, most: usize) -> Result<Vec<(PassageId, String)>> {
        let passage = |id: &i64| {
            let found = Found::read(database, *id).transpose()?;
            Some(found.map(|Found { passage, .. }| {
                (
                    (*id, passage.digest()),
                    passage.content().trim_start().to_owned(),
                )
            }))
        };
        self.missing
            .difference(&self.refused)
            .filter_map(passage)
            .take(most)
            .collect()
    }

    fn add(
        &mut self,
        database: &Connection,
        vectors: Vec<(PassageId, Option<Vector>)>,
    ) -> Result<()> {
        let before = database.total_changes();
        let change = database.unchecked_transaction()?;
        for ((id, digest), vector) in vectors {
            let Some(vector) = vector else {
                self.refused.insert(id);
                continue;
            };
            let sql = "REPLACE INTO vectors SELECT digest, ?, ? FROM passages WHERE id = ? AND digest = ?";
            if change.prepare_cached(sql)?.execute(params![
                self.model,
                vector.bytes(),
                id,
                digest
            ])? > 0
            {
                self.missing.remove(&id);
                self.known.insert(id, vector);
            }
        }
        change.commit()?;
        // These changes are no reason to load again.
        if let Some((_, own)) = &mut self.changes {
            *own += database.total_changes() - before;
        }
        Ok(())
    }

    /// The passages with the smallest angles to the query, best first.
    pub(crate) fn nearest(&self, query: &Vector, most: usize) -> Vec<i64> {
        best(
            self.known
                .iter()
                .map(|(id, vector)| (*id, vector.closeness(query))),
            most,
        )
    }
}

impl Backlog for SharedIndex {
    type Id = PassageId;
    type Error = anyhow::Error;

    fn scope(&self) -> &str {
        ""
    }

    async fn select(&mut self, model: String) -> Result<()> {
        self.with(|index| index.vectors.load(&index.database, model))
            .await
    }

    async fn next(&mut self, most: usize) -> Result<Vec<(PassageId, String)>> {
        self.with(move |index| index.vectors.next(&index.database, most))
            .await
    }

    async fn store(&mut self, vectors: Vec<(PassageId, Option<Vector>)>) -> Result<()> {
        self.with(|index| index.vectors.add(&index.database, vectors))
            .await
    }

    async fn missing(&mut self) -> Result<usize> {
        self.with(|index| Ok(index.vectors.missing.len())).await
    }
}
