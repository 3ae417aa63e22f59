//! The embeddings of entries.
//!
//! The table `vectors` has a row for each embedded passage of a value, with a null if the model refuses it. Passages are embedded in
//! their order, so an entry is complete with the row that `is_last`. Triggers erase the rows with their value. Equal texts share
//! no row, because the cost of a search would then tell what other users have written.

use crate::entries::{Entries, MemoryEntry, MemoryError, end_of};
use crate::memory::Memory;
use crate::text::unescaped;
use manes_search::{Backlog, Vector, best, passages};
use rusqlite::params;
use std::ops::ControlFlow;

/// A passage of one version of an entry. Versions begin again after a user was forgotten, so the time is a part of it.
#[derive(Debug)]
pub(crate) struct PassageId {
    key: String,
    version: u64,
    changed_ns: u64,
    place: usize,
    is_last: bool,
}

/// The entries and vectors that one search covers.
#[derive(Debug, Clone)]
pub(crate) struct Scope {
    pub(crate) prefix: String,
    model: String,
    /// The entries before this key are complete.
    from: String,
}

impl Entries {
    /// The keys of the entries that are nearest to the query, best first, each with the place of its nearest passage.
    pub(crate) fn nearest(
        &self,
        scope: &Scope,
        query: &Vector,
        most: usize,
    ) -> Result<Vec<(String, usize)>, MemoryError> {
        let sql = "SELECT key, place, vector FROM entries CROSS JOIN vectors ON entry = id
            WHERE key >= ? AND key < ? AND model = ? AND vector IS NOT NULL ORDER BY key";
        let mut statement = self.database.prepare_cached(sql)?;
        let mut rows =
            statement.query(params![scope.prefix, end_of(&scope.prefix), scope.model])?;
        let mut scores: Vec<((String, usize), f32)> = Vec::new();
        while let Some(row) = rows.next()? {
            let (key, place, bytes): (String, usize, Vec<u8>) = row.try_into()?;
            let score = Vector::from_bytes(bytes).closeness(query);
            scores.pop_if(|((last, _), other)| *last == key && *other < score);
            if scores.last().is_none_or(|((last, _), _)| *last != key) {
                scores.push(((key, place), score));
            }
        }
        Ok(best(scores.into_iter(), most))
    }

    /// Visits the passages that have no row, in the order of their keys.
    fn each_waiting(
        &self,
        scope: &Scope,
        mut visit: impl FnMut(PassageId, &str) -> ControlFlow<()>,
    ) -> Result<(), MemoryError> {
        let sql = "SELECT key, value, version, changed_ns, (SELECT count(*) FROM vectors WHERE entry = id AND model = ?3), hidden
            FROM entries WHERE key >= ?1 AND key < ?2 AND value IS NOT NULL
            AND NOT EXISTS (SELECT 1 FROM vectors WHERE entry = id AND model = ?3 AND is_last = 1) ORDER BY key";
        let mut statement = self.database.prepare_cached(sql)?;
        let mut rows = statement.query(params![scope.from, end_of(&scope.prefix), scope.model])?;
        while let Some(row) = rows.next()? {
            let entry = MemoryEntry::of(row)?;
            let text = unescaped(&entry.value);
            let mut rest = passages(&text).enumerate().skip(row.get(4)?).peekable();
            while let Some((place, passage)) = rest.next() {
                let id = PassageId {
                    key: entry.key.clone(),
                    version: entry.version,
                    changed_ns: entry.changed_ns,
                    place,
                    is_last: rest.peek().is_none(),
                };
                if visit(id, passage).is_break() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}

/// The passages below a prefix that have no vector yet.
pub(crate) struct MemoryBacklog<'a> {
    memory: &'a Memory,
    pub(crate) scope: Scope,
}

impl<'a> MemoryBacklog<'a> {
    pub(crate) fn new(memory: &'a Memory, prefix: &str) -> Self {
        let scope = Scope {
            prefix: prefix.to_owned(),
            model: String::new(),
            from: prefix.to_owned(),
        };
        Self { memory, scope }
    }
}

impl Backlog for MemoryBacklog<'_> {
    type Id = PassageId;
    type Error = MemoryError;

    fn scope(&self) -> &str {
        &self.scope.prefix
    }

    async fn select(&mut self, model: String) -> Result<(), MemoryError> {
        self.scope.model = model;
        Ok(())
    }

    async fn next(&mut self, most: usize) -> Result<Vec<(PassageId, String)>, MemoryError> {
        let scope = self.scope.clone();
        let reading = self.memory.read(move |entries| {
            let mut batch = Vec::new();
            entries.each_waiting(&scope, |id, text| {
                batch.push((id, text.to_owned()));
                match batch.len() < most {
                    true => ControlFlow::Continue(()),
                    false => ControlFlow::Break(()),
                }
            })?;
            Ok(batch)
        });
        let batch = reading.await?;
        self.scope.from = match batch.first() {
            Some((id, _)) => {
                // The texts are about to leave the host.
                self.memory.written().await?;
                id.key.clone()
            }
            None => end_of(&self.scope.prefix),
        };
        Ok(batch)
    }

    async fn store(
        &mut self,
        vectors: Vec<(PassageId, Option<Vector>)>,
    ) -> Result<(), MemoryError> {
        let mut entries = self.memory.entries().await?;
        let change = entries.database.transaction()?;
        let sql = "INSERT OR IGNORE INTO vectors SELECT id, ?, ?, ?, ? FROM entries WHERE key = ? AND version = ? AND changed_ns = ?";
        for (id, vector) in vectors {
            let bytes = vector.as_ref().map(Vector::bytes);
            change.prepare_cached(sql)?.execute(params![
                self.scope.model,
                id.place,
                id.is_last,
                bytes,
                id.key,
                id.version,
                id.changed_ns
            ])?;
        }
        Ok(change.commit()?)
    }

    async fn missing(&mut self) -> Result<usize, MemoryError> {
        let scope = self.scope.clone();
        let counting = self.memory.read(move |entries| {
            let sql = "SELECT count(*) FROM vectors CROSS JOIN entries ON entry = id WHERE vector IS NULL AND model = ? AND key >= ? AND key < ?";
            let range = params![scope.model, scope.prefix, end_of(&scope.prefix)];
            let mut missing: usize = entries.database.query_row(sql, range, |row| row.get(0))?;
            entries.each_waiting(&scope, |_, _| {
                missing += 1;
                ControlFlow::Continue(())
            })?;
            Ok(missing)
        });
        counting.await
    }
}
