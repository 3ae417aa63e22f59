//! The database of an index. All of it can be derived again, so nothing that happens to its file stops a host.

use crate::outline::Passage;
use anyhow::{Result, ensure};
use manes_format::ids::Digest;
use rusqlite::{Connection, ErrorCode};
use serde::Serialize;
use std::fs::{self, DirBuilder, File};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A part of the file's name. It must change with the tables, and with the way in which files become passages.
const VERSION: u32 = 6;
/// The time to wait for another process that writes.
const BUSY_TIMEOUT: Duration = Duration::from_secs(120);
const TABLES: &str = "
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = NORMAL;
    CREATE TABLE IF NOT EXISTS files(name TEXT PRIMARY KEY, stamp TEXT NOT NULL, loss TEXT, passages INTEGER NOT NULL) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS passages(
        id INTEGER PRIMARY KEY AUTOINCREMENT, file TEXT NOT NULL, section TEXT NOT NULL, headings TEXT NOT NULL, text TEXT NOT NULL, digest BLOB NOT NULL
    );
    CREATE INDEX IF NOT EXISTS by_file ON passages(file);
    CREATE INDEX IF NOT EXISTS by_digest ON passages(digest);
    CREATE TABLE IF NOT EXISTS vectors(digest BLOB NOT NULL, model TEXT NOT NULL, vector BLOB NOT NULL, UNIQUE(digest, model));
    CREATE VIRTUAL TABLE IF NOT EXISTS words USING fts5(
        text, content='', contentless_delete=1, tokenize='porter unicode61 remove_diacritics 2 categories ''L* N* Co M*'''
    );
";

/// The tables contradict each other, although SQLite can read them.
#[derive(Debug, thiserror::Error)]
#[error("the index is damaged")]
struct Inconsistent;

/// A row of the table `passages`.
#[derive(Debug, Serialize)]
pub(crate) struct Found {
    pub(crate) file: String,
    #[serde(flatten)]
    pub(crate) passage: Passage,
}

impl Found {
    /// Also checks the digest, because SQLite does not notice a changed byte in a text.
    pub(super) fn read(database: &Connection, id: i64) -> Result<Option<Self>> {
        let mut statement = database.prepare_cached(
            "SELECT file, section, headings, text, digest FROM passages WHERE id = ?",
        )?;
        let mut rows = statement.query([id])?;
        let Some(row) = rows.next()? else {
            return Ok(None);
        };
        let headings = row
            .get::<_, String>(2)?
            .lines()
            .map(str::to_owned)
            .collect();
        let passage = Passage {
            section: row.get(1)?,
            headings,
            text: row.get(3)?,
        };
        ensure!(passage.digest() == row.get::<_, [u8; 32]>(4)?, Inconsistent);
        Ok(Some(Self {
            file: row.get(0)?,
            passage,
        }))
    }
}

#[derive(Debug)]
pub(super) struct IndexFile {
    store: PathBuf,
    name: Digest,
}

impl IndexFile {
    pub(super) fn new(store: &Path, folder: &Path) -> Self {
        Self {
            store: store.to_owned(),
            name: Digest::of(folder.as_os_str().as_encoded_bytes()),
        }
    }

    fn path(&self, version: u32) -> PathBuf {
        self.store.join(format!("{}-{version}.sqlite", self.name))
    }

    pub(super) fn open(&self) -> Result<Connection> {
        self.connect().or_else(|why| {
            if is_damage(&why) {
                self.recreate()
            } else {
                self.in_memory(&why)
            }
        })
    }

    pub(super) fn recreate(&self) -> Result<Connection> {
        let file = self.path(VERSION);
        tracing::warn!(target: "manes::manifest", "the index {} is damaged, and is rebuilt", file.display());
        remove(&file);
        self.connect().or_else(|why| self.in_memory(&why))
    }

    pub(super) fn in_memory(&self, why: &anyhow::Error) -> Result<Connection> {
        tracing::warn!(target: "manes::manifest", "cannot use the index {}: {why}; it is rebuilt in memory for each start", self.path(VERSION).display());
        let database = Connection::open_in_memory()?;
        database.execute_batch(TABLES)?;
        Ok(database)
    }

    fn connect(&self) -> Result<Connection> {
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&self.store)?;
        // SQLite does not wait for another process while it changes the journal mode.
        let turn = File::open(&self.store)?;
        turn.lock()?;
        let database = Connection::open(self.path(VERSION))?;
        database.busy_timeout(BUSY_TIMEOUT)?;
        database.execute_batch(TABLES)?;
        let is_whole = "SELECT total(passages) = (SELECT count(*) FROM passages) AND total(passages) = (SELECT count(*) FROM words) FROM files";
        ensure!(
            database.query_row(is_whole, [], |row| row.get::<_, bool>(0))?,
            Inconsistent
        );
        for outdated in (1..VERSION)
            .map(|version| self.path(version))
            .filter(|file| file.exists())
        {
            if let Err(why) = inherit(&database, &outdated) {
                tracing::info!(%why, "the embeddings of an outdated index are not reused");
            }
            // It would keep the text of documents that are removed later.
            remove(&outdated);
        }
        Ok(database)
    }
}

/// Takes over the embeddings, which were paid for.
fn inherit(database: &Connection, outdated: &Path) -> rusqlite::Result<()> {
    database.execute("ATTACH ? AS outdated", [outdated.to_string_lossy()])?;
    let copied = database.execute_batch(
        "INSERT OR IGNORE INTO main.vectors SELECT digest, model, vector FROM outdated.vectors",
    );
    database.execute_batch("DETACH outdated").and(copied)
}

fn remove(file: &Path) {
    for ending in ["sqlite-wal", "sqlite-shm", "sqlite"] {
        // If the file remains, SQLite reports an error.
        let _removed = fs::remove_file(file.with_extension(ending));
    }
}

/// After such an error the index is rebuilt, so the work is worth another try. Any statement can fail on a foreign or damaged file.
pub(crate) fn is_damage(error: &anyhow::Error) -> bool {
    let passes = |error: &rusqlite::Error| {
        matches!(
            error.sqlite_error_code(),
            Some(
                ErrorCode::DatabaseBusy
                    | ErrorCode::DatabaseLocked
                    | ErrorCode::OutOfMemory
                    | ErrorCode::CannotOpen
            )
        )
    };
    error.is::<Inconsistent>() || error.downcast_ref().is_some_and(|error| !passes(error))
}
