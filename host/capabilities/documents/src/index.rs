//! The passages of one folder, in SQLite. Several processes can use the file at once.

mod file;
mod search;
mod vectors;

use crate::document;
use crate::folder::{Folder, Omission};
use crate::outline::Document;
use anyhow::Result;
use file::IndexFile;
pub(crate) use file::{Found, is_damage};
use manes_search::words;
use rusqlite::{Connection, TransactionBehavior, params};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::Mutex;
use vectors::Vectors;

#[derive(Debug)]
pub(crate) struct Index {
    pub(crate) database: Connection,
    pub(crate) vectors: Vectors,
    file: IndexFile,
    folder: Folder,
    /// Reads files in a process of its own.
    program: PathBuf,
}

impl Index {
    /// Opens the index of a folder in `store`, or creates it.
    pub(crate) fn open(store: &Path, folder: Folder, program: PathBuf) -> Result<Self> {
        let file = IndexFile::new(store, &folder.root);
        Ok(Self {
            database: file.open()?,
            vectors: Vectors::default(),
            file,
            folder,
            program,
        })
    }

    /// Replaces a damaged index. It is complete before the next search gets its turn.
    fn rebuild(&mut self) -> Result<()> {
        self.vectors = Vectors::default();
        self.database = self.file.recreate()?;
        match self.refresh() {
            // The disk may be full.
            Err(why) if is_damage(&why) => {
                self.database = self.file.in_memory(&why)?;
                self.refresh().map(drop)
            }
            refreshed => refreshed.map(drop),
        }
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
            .and_then(|file| document::read(name, file, &self.program));
        let document = document.unwrap_or_else(|why| {
            if why.is::<std::io::Error>() {
                // Such an error can pass without a change of the file.
                stamp = "";
            }
            Document {
                passages: Vec::new(),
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
                "INSERT INTO files VALUES (?, ?, ?, ?)",
                params![file, stamp, document.loss, document.passages.len()],
            )?;
            let mut add =
                change.prepare_cached("INSERT INTO passages VALUES (NULL, ?, ?, ?, ?, ?)")?;
            let mut add_words =
                change.prepare_cached("INSERT INTO words(rowid, text) VALUES (?, ?)")?;
            for passage in &document.passages {
                let id = add.insert(params![
                    file,
                    passage.section,
                    passage.headings.join("\n"),
                    passage.text,
                    passage.digest()
                ])?;
                add_words.execute(params![
                    id,
                    words::searchable(&format!("{file} {}", passage.content()))
                ])?;
            }
        }
        Ok(change.commit()?)
    }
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
