//! The passages of one folder, in SQLite. Several processes can use the file at once.

mod vectors;

use crate::document::Document;
use crate::folder::{Folder, Omission};
use anyhow::{Context as _, Result};
use manes_format::ids::Digest;
use manes_search::{CANDIDATES, Vector, fuse, passages, words};
use rusqlite::{Connection, ErrorCode, OptionalExtension as _, TransactionBehavior, params};
use serde::Serialize;
use std::collections::BTreeMap;
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use vectors::Vectors;

/// A part of the file's name. It must change with the tables, and with the way in which files become passages.
const VERSION: u32 = 3;
/// The time to wait for another process that writes.
const BUSY_TIMEOUT: Duration = Duration::from_secs(120);
const TABLES: &str = "
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = NORMAL;
    CREATE TABLE IF NOT EXISTS files(name TEXT PRIMARY KEY, stamp TEXT NOT NULL, loss TEXT) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS passages(
        id INTEGER PRIMARY KEY AUTOINCREMENT, file TEXT NOT NULL, section TEXT NOT NULL, text TEXT NOT NULL, digest BLOB NOT NULL
    );
    CREATE INDEX IF NOT EXISTS by_file ON passages(file);
    CREATE INDEX IF NOT EXISTS by_digest ON passages(digest);
    CREATE TABLE IF NOT EXISTS vectors(digest BLOB NOT NULL, model TEXT NOT NULL, vector BLOB NOT NULL, UNIQUE(digest, model));
    CREATE VIRTUAL TABLE IF NOT EXISTS words USING fts5(
        text, content='', contentless_delete=1, tokenize='porter unicode61 remove_diacritics 2'
    );
";

#[derive(Debug, Serialize)]
pub(crate) struct Passage {
    pub(crate) file: String,
    pub(crate) section: String,
    pub(crate) text: String,
}

#[derive(Debug)]
pub(crate) struct Index {
    pub(crate) database: Connection,
    pub(crate) vectors: Vectors,
    file: PathBuf,
    folder: Folder,
    /// Reads PDFs.
    program: PathBuf,
}

impl Index {
    /// Opens the index of a folder in `store`, or creates it.
    pub(crate) fn open(store: &Path, folder: Folder, program: PathBuf) -> Result<Self> {
        let name = Digest::of(folder.root.as_os_str().as_encoded_bytes());
        let file = store.join(format!("{name}-{VERSION}.sqlite"));
        let database = match connect(&file) {
            Err(error) if is_damage(&error) => recreate(&file),
            connected => connected,
        };
        Ok(Self {
            database: database
                .with_context(|| format!("cannot use the index {}", file.display()))?,
            vectors: Vectors::default(),
            file,
            folder,
            program,
        })
    }

    /// Replaces a damaged index. It is complete before the next search gets its turn.
    fn rebuild(&mut self) -> Result<()> {
        self.database = recreate(&self.file)?;
        self.vectors = Vectors::default();
        self.refresh().map(drop)
    }

    /// Reads new and changed files, and forgets removed ones. Returns everything that the index lacks.
    fn refresh(&mut self) -> Result<Vec<Omission>> {
        let changes = self.database.total_changes();
        let (files, mut omissions) = self.folder.list()?;
        let mut known: BTreeMap<String, (String, Option<String>)> = self
            .database
            .prepare_cached("SELECT name, stamp, loss FROM files")?
            .query_map([], |row| Ok((row.get(0)?, (row.get(1)?, row.get(2)?))))?
            .collect::<Result<_, _>>()?;
        for (file, stamp) in files {
            let loss = match known.remove(&file) {
                Some((before, loss)) if before == stamp => loss,
                _ => self.read(&file, &stamp)?,
            };
            omissions.extend(loss.map(|why| Omission { file, why }));
        }
        for file in known.keys() {
            self.replace(file, None)?;
        }
        if changes != self.database.total_changes() {
            self.database.execute(
                "DELETE FROM vectors WHERE digest NOT IN (SELECT digest FROM passages)",
                [],
            )?;
        }
        omissions.sort();
        Ok(omissions)
    }

    fn read(&mut self, name: &str, mut stamp: &str) -> Result<Option<String>> {
        let document = self
            .folder
            .open(name)
            .and_then(|file| Document::read(name, file, &self.program));
        let document = document.unwrap_or_else(|why| {
            if why.is::<std::io::Error>() {
                // Such an error can pass without a change of the file.
                stamp = "";
            }
            Document {
                sections: Vec::new(),
                loss: Some(why.to_string()),
            }
        });
        self.replace(name, Some((stamp, &document)))?;
        Ok(document.loss)
    }

    fn replace(&mut self, file: &str, new: Option<(&str, &Document)>) -> Result<()> {
        let change = self
            .database
            .transaction_with_behavior(TransactionBehavior::Immediate)?;
        change.execute(
            "DELETE FROM words WHERE rowid IN (SELECT id FROM passages WHERE file = ?)",
            [file],
        )?;
        change.execute("DELETE FROM passages WHERE file = ?", [file])?;
        change.execute("DELETE FROM files WHERE name = ?", [file])?;
        if let Some((stamp, document)) = new {
            change.execute(
                "INSERT INTO files VALUES (?, ?, ?)",
                params![file, stamp, document.loss],
            )?;
            let mut add =
                change.prepare_cached("INSERT INTO passages VALUES (NULL, ?, ?, ?, ?)")?;
            let mut add_words =
                change.prepare_cached("INSERT INTO words(rowid, text) VALUES (?, ?)")?;
            for (section, text) in &document.sections {
                for text in passages(text) {
                    let digest = Digest::of(format!("{section} {text}").as_bytes());
                    let id = add.insert(params![file, section, text, digest.0])?;
                    add_words.execute(params![
                        id,
                        words::searchable(&format!("{file} {section} {text}"))
                    ])?;
                }
            }
        }
        Ok(change.commit()?)
    }

    /// The best passages for a query, best first.
    pub(crate) fn search(
        &self,
        query: &str,
        vector: Option<&Vector>,
        limit: usize,
    ) -> Result<Vec<Passage>> {
        let reading = self.database.unchecked_transaction()?;
        let ids: Vec<i64> = reading
            .prepare_cached(
                "SELECT rowid FROM words WHERE words MATCH ? ORDER BY bm25(words) LIMIT ?",
            )?
            .query_map(
                params![
                    words::any_of(&words::without_common(words::of(query))),
                    CANDIDATES
                ],
                |row| row.get(0),
            )?
            .collect::<Result<_, _>>()?;
        let mut read =
            reading.prepare_cached("SELECT file, section, text FROM passages WHERE id = ?")?;
        let passage = |id| {
            read.query_row([id], |row| {
                Ok(Passage {
                    file: row.get(0)?,
                    section: row.get(1)?,
                    text: row.get(2)?,
                })
            })
        };
        let nearest = vector
            .map(|vector| self.vectors.nearest(vector, CANDIDATES))
            .unwrap_or_default();
        // A passage may have been removed since its vector was loaded.
        Ok(fuse([ids, nearest], limit)
            .into_iter()
            .map(passage)
            .filter_map(|read| read.optional().transpose())
            .collect::<Result<_, _>>()?)
    }
}

fn connect(file: &Path) -> Result<Connection> {
    let store = file.parent().context("it has no folder")?;
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(store)?;
    // SQLite does not wait for another process while it changes the journal mode.
    let turn = std::fs::File::open(store)?;
    turn.lock()?;
    let database = Connection::open(file)?;
    database.busy_timeout(BUSY_TIMEOUT)?;
    database.execute_batch(TABLES)?;
    Ok(database)
}

fn recreate(file: &Path) -> Result<Connection> {
    tracing::warn!(target: "manes::manifest", "the index {} is damaged, and is rebuilt", file.display());
    for ending in ["sqlite-wal", "sqlite-shm", "sqlite"] {
        // If the file remains, SQLite reports an error.
        let _removed = std::fs::remove_file(file.with_extension(ending));
    }
    connect(file)
}

/// After such an error, [`SharedIndex::with`] rebuilds the index, so the work is worth another try.
pub(crate) fn is_damage(error: &anyhow::Error) -> bool {
    let code = error
        .downcast_ref()
        .and_then(rusqlite::Error::sqlite_error_code);
    matches!(
        code,
        Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase)
    )
}

/// An index that tasks use in turn, outside the threads of the runtime.
#[derive(Debug, Clone)]
pub(crate) struct SharedIndex(Arc<Mutex<Index>>);

impl SharedIndex {
    pub(crate) fn new(index: Index) -> Self {
        Self(Arc::new(Mutex::new(index)))
    }

    /// See [`Index::refresh`].
    pub(crate) async fn refresh(&self) -> Result<Vec<Omission>> {
        match self.with(Index::refresh).await {
            Err(error) if is_damage(&error) => self.with(Index::refresh).await,
            refreshed => refreshed,
        }
    }

    pub(crate) async fn with<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Index) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let mut index = self.0.clone().lock_owned().await;
        tokio::task::spawn_blocking(move || {
            let result = work(&mut index);
            if result.as_ref().is_err_and(is_damage) {
                index.rebuild()?;
            }
            result
        })
        .await?
    }
}
