//! The embeddings of passages. The database has them by the digest of their text, so no edit or move of a file pays again for
//! a passage that stays the same. A search compares all of them, in memory.

use anyhow::Result;
use rusqlite::{Connection, OptionalExtension as _, params};
use std::collections::{BTreeMap, BTreeSet};

/// An embedding with one signed byte for each dimension.
#[derive(Debug)]
pub(crate) struct Vector {
    bytes: Vec<u8>,
    length: f32,
}

impl Vector {
    pub(crate) fn new(values: &[f32]) -> Self {
        let largest = values.iter().fold(0.0, |largest, x| x.abs().max(largest));
        Self::from_bytes(
            values
                .iter()
                .map(|x| ((x / largest * 127.0).round() as i8).cast_unsigned())
                .collect(),
        )
    }

    fn from_bytes(bytes: Vec<u8>) -> Self {
        Self {
            length: dot(&bytes, &bytes).sqrt(),
            bytes,
        }
    }
}

fn dot(a: &[u8], b: &[u8]) -> f32 {
    let products = a
        .iter()
        .zip(b)
        .map(|(a, b)| i32::from(a.cast_signed()) * i32::from(b.cast_signed()));
    products.fold(0, i32::wrapping_add) as f32
}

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
    pub(crate) fn load(&mut self, database: &Connection, model: String) -> Result<()> {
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

    /// The number of passages without a vector.
    pub(crate) fn missing(&self) -> usize {
        self.missing.len()
    }

    /// The ids and texts of the next passages to embed.
    pub(crate) fn next(
        &self,
        database: &Connection,
        most: usize,
    ) -> Result<(Vec<i64>, Vec<String>)> {
        let mut read = database.prepare_cached(
            "SELECT id, ltrim(section || ' ' || text) FROM passages WHERE id = ?",
        )?;
        let passage = |id| {
            read.query_row([id], |row| <(i64, String)>::try_from(row))
                .optional()
                .transpose()
        };
        Ok(self
            .missing
            .difference(&self.refused)
            .filter_map(passage)
            .take(most)
            .collect::<Result<_, _>>()?)
    }

    pub(crate) fn add(
        &mut self,
        database: &Connection,
        ids: &[i64],
        vectors: &[Vec<f32>],
    ) -> Result<()> {
        let change = database.unchecked_transaction()?;
        for (id, values) in ids.iter().zip(vectors) {
            let vector = Vector::new(values);
            let sql =
                "INSERT OR IGNORE INTO vectors SELECT digest, ?, ? FROM passages WHERE id = ?";
            change
                .prepare_cached(sql)?
                .execute(params![self.model, vector.bytes, id])?;
            self.missing.remove(id);
            self.known.insert(*id, vector);
        }
        Ok(change.commit()?)
    }

    pub(crate) fn refuse(&mut self, ids: &[i64]) {
        self.refused.extend(ids);
    }

    /// The passages with the smallest angles to the query, best first.
    pub(crate) fn nearest(&self, query: &Vector, most: usize) -> Vec<i64> {
        best(
            self.known
                .iter()
                .map(|(id, vector)| (*id, dot(&query.bytes, &vector.bytes) / vector.length)),
            most,
        )
    }
}

/// Joins two rankings by reciprocal rank fusion, which needs no common scale of their scores.
pub(crate) fn fuse(rankings: [Vec<i64>; 2], most: usize) -> Vec<i64> {
    /// It is small, so the best passage of one ranking beats those that are mediocre in both.
    const FIRST_RANK: u16 = 3;
    /// The first ranking wins a tie: a match of words is certain, but some vector is always the nearest.
    const WEIGHTS: [f32; 2] = [1.01, 1.0];
    let mut scores = BTreeMap::new();
    for (ranking, weight) in rankings.into_iter().zip(WEIGHTS) {
        for (id, rank) in ranking.into_iter().zip(FIRST_RANK..) {
            *scores.entry(id).or_default() += weight / f32::from(rank);
        }
    }
    best(scores.into_iter(), most)
}

fn best(scores: impl Iterator<Item = (i64, f32)>, most: usize) -> Vec<i64> {
    let order = |a: &(i64, f32), b: &(i64, f32)| b.1.total_cmp(&a.1).then(a.0.cmp(&b.0));
    let mut scores = Vec::from_iter(scores);
    if scores.len() > most {
        scores.select_nth_unstable_by(most, order);
        scores.truncate(most);
    }
    scores.sort_by(order);
    scores.into_iter().map(|(id, _)| id).collect()
}
