//! The index of the search. Only a search writes it, and first adds all new records. So it costs a chat nothing.
//!
//! Each part is an SQLite file with the terms of one range of records. It is an excerpt: an erasure removes the whole part, and
//! the next search builds it again.

use super::{spelling, texts};
use crate::query::gather::flow_of;
use crate::query::scores::is_score;
use manes_format::ids::{Digest, FlowId};
use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{Excerpts, LedgerError};
use rusqlite::{Connection, ErrorCode};
use std::collections::{BTreeSet, HashSet};
use std::ops::Range;
use std::path::Path;
use std::{fs, io};

/// The number of records in a part. Each search opens all parts.
pub(super) const SPAN: u64 = 1 << 19;
/// The term of flows with a score. It is longer than any piece of a text.
pub(super) const RATED: &str = "_rated";
/// The number of records that are added at a time, while an erasure has to wait.
const STEP: u64 = 4096;
/// A row ends with the text that exceeds this size.
const ROW_BYTES: usize = 1 << 20;
const GROUP: &str = "search";
/// The number changes with the tables, and with the results of `texts` and `spelling`.
const EXTENSION: &str = "1.sqlite";
const TABLES: &str = "BEGIN;
    CREATE VIRTUAL TABLE terms USING fts5(text, content='', detail=none, columnsize=0, tokenize=\"ascii tokenchars '_'\");
    CREATE TABLE flows(id INTEGER PRIMARY KEY, root INTEGER);
    CREATE TABLE last(position INTEGER, leaf BLOB);
    COMMIT";

#[derive(Debug, thiserror::Error)]
pub(super) enum IndexError {
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    #[error(transparent)]
    Disk(#[from] io::Error),
    #[error(transparent)]
    Database(#[from] rusqlite::Error),
}

/// The positions of the root events of the flows that match all expressions.
pub(super) fn roots(
    records: &impl Records,
    excerpts: &Excerpts,
    span: u64,
    expressions: &[String],
) -> Result<BTreeSet<u64>, IndexError> {
    let mut found = vec![BTreeSet::new(); expressions.len()];
    let mut range = 0..span;
    loop {
        let _lock = excerpts.lock(|position| records.has(position))?;
        fs::create_dir_all(excerpts.0.join(GROUP))?;
        let file = excerpts.file(GROUP, &range, EXTENSION);
        let mut step = || {
            let mut part = Part::open(records, &file, range.clone())?;
            let has_more = part.advance(records)?;
            if !has_more {
                for (expression, roots) in expressions.iter().zip(&mut found) {
                    roots.extend(part.roots(expression)?);
                }
            }
            Ok((has_more, part.missing.is_empty()))
        };
        let (has_more, is_full) = match step() {
            Err(IndexError::Database(error))
                if error.sqlite_error_code() == Some(ErrorCode::DatabaseCorrupt) =>
            {
                fs::remove_file(&file)?;
                step()?
            }
            result => result?,
        };
        if is_full {
            range = range.end..range.end + span;
        } else if !has_more {
            return Ok(found
                .into_iter()
                .reduce(|all, next| &all & &next)
                .unwrap_or_default());
        }
    }
}

struct Part {
    database: Connection,
    /// Its records that it does not contain yet.
    missing: Range<u64>,
}

impl Part {
    /// A file that is unreadable or belongs to another history begins anew.
    fn open(records: &impl Records, file: &Path, range: Range<u64>) -> Result<Self, IndexError> {
        let database = Connection::open(file)?;
        let last = database.query_row("SELECT position, leaf FROM last", [], |row| {
            Ok((row.get(0)?, Digest(row.get(1)?)))
        });
        if let Ok((position, leaf)) = last
            && records
                .window(position, 1)?
                .pop()
                .is_some_and(|entry| entry.leaf == leaf)
        {
            return Ok(Self {
                database,
                missing: position + 1..range.end,
            });
        }
        drop(database);
        fs::remove_file(file)?;
        let database = Connection::open(file)?;
        database.execute_batch(TABLES)?;
        Ok(Self {
            database,
            missing: range,
        })
    }

    /// Adds the next records. Returns true if the ledger may have more for this part.
    fn advance(&mut self, records: &impl Records) -> Result<bool, IndexError> {
        let step = self.missing.start..self.missing.end.min(self.missing.start + STEP);
        let changes = Changes::read(records, step.clone())?;
        let Some((last, leaf)) = changes.last else {
            return Ok(false);
        };
        let erased = records.erased_since(step.start)?;
        self.database
            .execute_batch("PRAGMA temp_store = MEMORY; BEGIN")?;
        for flow in changes.flows {
            let mut rows = Vec::from_iter(changes.rated.contains(&flow).then(|| RATED.to_owned()));
            let (mut terms, mut seen) = (String::new(), HashSet::new());
            let root = texts::of_flow(records, flow, &erased, |position, text| {
                if (step.start..=last).contains(&position)
                    && seen.insert(Digest::of(text.as_bytes()))
                {
                    spelling::add_terms(text, &mut terms);
                    rows.extend((terms.len() > ROW_BYTES).then(|| std::mem::take(&mut terms)));
                }
            })?;
            let Some(root) = root else { continue };
            for row in rows
                .into_iter()
                .chain([terms])
                .filter(|row| !row.is_empty())
            {
                let id = self
                    .database
                    .prepare_cached("INSERT INTO flows(root) VALUES (?)")?
                    .insert([root])?;
                self.database
                    .prepare_cached("INSERT INTO terms(rowid, text) VALUES (?, ?)")?
                    .execute((id, row))?;
            }
        }
        self.missing.start = last + 1;
        self.database.execute(
            "REPLACE INTO last(rowid, position, leaf) VALUES (1, ?, ?)",
            (last, leaf.0),
        )?;
        self.database.execute_batch("COMMIT")?;
        if self.missing.is_empty() {
            self.database
                .execute_batch("INSERT INTO terms(terms) VALUES ('optimize'); VACUUM")?;
        }
        Ok(self.missing.start == step.end && !self.missing.is_empty())
    }

    fn roots(&self, expression: &str) -> rusqlite::Result<Vec<u64>> {
        let mut query = self
            .database
            .prepare("SELECT root FROM terms(?) CROSS JOIN flows ON id = terms.rowid")?;
        query.query_map([expression], |row| row.get(0))?.collect()
    }
}

/// The flows that a range of records has changed.
#[derive(Default)]
struct Changes {
    /// In the order of the ledger, so that their blocks are read together.
    flows: Vec<FlowId>,
    rated: HashSet<FlowId>,
    last: Option<(u64, Digest)>,
}

impl Changes {
    fn read(records: &impl Records, mut range: Range<u64>) -> Result<Self, LedgerError> {
        let (mut changes, mut seen, mut attempts) =
            (Self::default(), HashSet::new(), HashSet::new());
        while !range.is_empty() {
            let entries = records.window(range.start, range.clone().count())?;
            let Some(last) = entries.last() else { break };
            (range.start, changes.last) = (last.index + 1, Some((last.index, last.leaf)));
            for entry in &entries {
                let mut flow = entry.envelope.flow;
                match (entry.envelope.kind(), entry.envelope.activation) {
                    (RecordKind::Start, Some(id)) => drop(attempts.insert(id)),
                    (RecordKind::Intent | RecordKind::Outcome, Some(id)) if attempts.insert(id) => {
                        flow = flow_of(records, id)?;
                    }
                    _ if is_score(entry) => changes.rated.extend(flow),
                    _ => {}
                }
                changes.flows.extend(flow.filter(|flow| seen.insert(*flow)));
            }
        }
        Ok(changes)
    }
}
