//! The current entries in a SQLite database, with an index of their words.

use crate::text::unescaped;
use crate::user::User;
use manes_api::MemoryEntryView;
use manes_engine::content::time::rfc3339;
use manes_engine::credentials::shown_with;
use manes_engine::journal::Merge;
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::ids::Digest;
use manes_format::record::{Envelope, Record, RecordKind};
use manes_ledger::records::Records;
use manes_ledger::{Hidden, Keyring, LedgerError, RecordQuery};
use manes_search::words::searchable;
use rusqlite::functions::FunctionFlags;
use rusqlite::types::FromSqlError;
use rusqlite::{Connection, OptionalExtension as _, Row, params};
use std::fs::{DirBuilder, OpenOptions};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::Path;
use thiserror::Error;

/// The version of the tables. A file with another version is created again.
const VERSION: i64 = 6;
/// The step from the version before. Building the file again would lose its vectors, which have cost money.
const UPGRADE: &str = "ALTER TABLE entries ADD COLUMN hidden TEXT;";
/// The number of records that are read at once to rebuild the entries.
const RECORDS_AT_ONCE: usize = 1_024;

/// `value` is null after the entry was removed. The row stays, so that its version continues to grow. `hidden` lists the
/// credentials in the value as JSON, if its record has sealed some.
///
/// The entries of users are not in the index of words, see `search.rs`. `vectors.rs` explains its table.
const TABLES: &str = "
    CREATE TABLE entries(
        id INTEGER PRIMARY KEY,
        key TEXT NOT NULL UNIQUE,
        value TEXT,
        version INTEGER NOT NULL,
        changed_ns INTEGER NOT NULL,
        user BLOB,
        hidden TEXT
    );
    CREATE INDEX owned ON entries(user) WHERE user IS NOT NULL;
    CREATE TABLE users(id BLOB PRIMARY KEY, name TEXT NOT NULL UNIQUE, key BLOB NOT NULL) WITHOUT ROWID;
    CREATE VIEW searched AS SELECT id, searchable(value) AS text FROM entries WHERE user IS NULL;
    CREATE VIRTUAL TABLE words USING fts5(
        text, content='searched', content_rowid='id', tokenize='porter unicode61 remove_diacritics 2 categories ''L* N* Co M*'''
    );
    CREATE TRIGGER added AFTER INSERT ON entries WHEN new.user IS NULL BEGIN
        INSERT INTO words(rowid, text) VALUES (new.id, searchable(new.value));
    END;
    CREATE TRIGGER replaced AFTER UPDATE ON entries WHEN old.user IS NULL BEGIN
        INSERT INTO words(words, rowid, text) VALUES ('delete', old.id, searchable(old.value));
        INSERT INTO words(rowid, text) VALUES (new.id, searchable(new.value));
    END;
    CREATE TRIGGER removed AFTER DELETE ON entries WHEN old.user IS NULL BEGIN
        INSERT INTO words(words, rowid, text) VALUES ('delete', old.id, searchable(old.value));
    END;
    CREATE TABLE vectors(
        entry INTEGER NOT NULL, model TEXT NOT NULL, place INTEGER NOT NULL, is_last INTEGER NOT NULL, vector BLOB,
        UNIQUE(entry, model, is_last, place)
    );
    CREATE INDEX refused ON vectors(model, entry) WHERE vector IS NULL;
    CREATE TRIGGER outdated AFTER UPDATE ON entries WHEN old.value IS NOT new.value BEGIN
        DELETE FROM vectors WHERE entry = old.id;
    END;
    CREATE TRIGGER erased AFTER DELETE ON entries BEGIN
        DELETE FROM vectors WHERE entry = old.id;
    END;
    CREATE TABLE applied(records INTEGER NOT NULL, last BLOB NOT NULL);
    INSERT INTO applied VALUES (0, x'');
";

/// Why the memory cannot be used.
#[derive(Debug, Error)]
pub enum MemoryError {
    /// The database failed.
    #[error(
        "cannot use the memory of agents: {0}; check the free space and the permissions of MANES_HOME"
    )]
    Database(#[from] rusqlite::Error),
    /// The ledger failed.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// The key or the value is invalid.
    #[error("{0}")]
    Invalid(String),
    /// `manes forget` has begun for the user to whom the work belongs.
    #[error("the user of this work was forgotten")]
    Forgotten,
    /// A value has credentials whose key this machine lacks.
    #[error(
        "the memory contains sealed credentials, whose key this host gets only when it is enrolled; see `manes key`"
    )]
    Locked,
    /// Erased content is still in SQLite's log.
    #[error(
        "another program is reading memory.sqlite, so its log cannot be cleared; repeat this command"
    )]
    Busy,
    /// Another attempt has changed an entry first.
    #[error("another attempt has changed the memory {key} first")]
    Conflict {
        /// The full key.
        key: String,
    },
}

/// An entry of the memory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemoryEntry {
    /// The full key.
    pub key: String,
    pub value: String,
    pub version: u64,
    /// Time of the last change, nanoseconds since 1970.
    pub changed_ns: u64,
    /// The credentials in the value, with their names. Only agents get them.
    pub hidden: Vec<(String, String)>,
}

impl From<MemoryEntry> for MemoryEntryView {
    fn from(entry: MemoryEntry) -> Self {
        Self {
            key: entry.key,
            value: shown_with(entry.value, &entry.hidden),
            version: entry.version,
            changed: rfc3339(entry.changed_ns),
            excerpt: None,
        }
    }
}

impl MemoryEntry {
    pub(crate) fn of(row: &Row<'_>) -> rusqlite::Result<Self> {
        Ok(Self {
            key: row.get(0)?,
            value: row.get(1)?,
            version: row.get(2)?,
            changed_ns: row.get(3)?,
            hidden: match row.get_ref("hidden")?.as_str_or_null()? {
                Some(json) => {
                    serde_json::from_str(json).map_err(|error| FromSqlError::Other(error.into()))?
                }
                None => Vec::new(),
            },
        })
    }
}

/// The end of the range of keys that begin with `prefix`.
pub(crate) fn end_of(prefix: &str) -> String {
    format!("{prefix}{}", char::MAX)
}

/// The current entries.
#[derive(Debug)]
pub struct Entries {
    pub(crate) database: Connection,
}

impl Entries {
    /// Derives the entries from all records.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn of(records: &impl Records) -> Result<Self, MemoryError> {
        Self::open(None, records)
    }

    /// Opens the entries in `file`, or in memory, and applies the records that are missing there.
    pub(crate) fn open(file: Option<&Path>, ledger: &impl Records) -> Result<Self, MemoryError> {
        let opened = Self::connect(file).and_then(|entries| entries.follow(ledger));
        let Err(MemoryError::Database(error)) = opened else {
            return opened;
        };
        let Some(file) = file else {
            return Err(error.into());
        };
        tracing::info!(%error, "the file with the memory of agents is rebuilt");
        remove(file);
        Self::connect(Some(file))?.follow(ledger)
    }

    pub(crate) fn connect(file: Option<&Path>) -> Result<Self, MemoryError> {
        let Some(file) = file else {
            let database = Connection::open_in_memory()?;
            define_searchable(&database)?;
            database.execute_batch(TABLES)?;
            return Ok(Self { database });
        };
        create_private(file);
        let mut database = Connection::open(file)?;
        let version: i64 = database.pragma_query_value(None, "user_version", |row| row.get(0))?;
        let is_known = (VERSION - 1..=VERSION).contains(&version);
        if !is_known {
            drop(database);
            remove(file);
            create_private(file);
            database = Connection::open(file)?;
        }
        define_searchable(&database)?;
        // The last changes may be missing after a crash. They are in the ledger.
        database.pragma_update(None, "journal_mode", "wal")?;
        database.pragma_update(None, "synchronous", "normal")?;
        // Erased content must not stay in the file.
        database.pragma_update(None, "secure_delete", true)?;
        if version != VERSION {
            let change = if is_known { UPGRADE } else { TABLES };
            database.execute_batch(&format!(
                "BEGIN; {change} PRAGMA user_version = {VERSION}; COMMIT;"
            ))?;
        }
        Ok(Self { database })
    }

    /// Applies the records that came after the last applied one. If the ledger does not have that one, all entries
    /// are derived again: a crash may have lost the end of the ledger, or the ledger was restored from a copy.
    fn follow(mut self, ledger: &impl Records) -> Result<Self, MemoryError> {
        // A command that only shows entries can do with stand-ins, but a file would give them to agents later.
        let needs_keys = self.database.path().is_some_and(|file| !file.is_empty());
        let positions = ledger.positions(&RecordQuery::Memory)?;
        let from = self.applied(ledger, &positions)?;
        if from == 0 {
            self.database.execute_batch(
                "DELETE FROM entries; DELETE FROM users; UPDATE applied SET records = 0;",
            )?;
        }
        for positions in positions
            .get(from..)
            .unwrap_or_default()
            .chunks(RECORDS_AT_ONCE)
        {
            let transaction = self.database.transaction()?;
            let mut applied = Ok(());
            ledger.each_at(positions, |entry| {
                if needs_keys && entry.is_locked() {
                    applied = Err(MemoryError::Locked);
                } else if applied.is_ok() {
                    let body = (entry.body.as_deref(), entry.hidden.as_deref());
                    applied =
                        apply(&transaction, entry.leaf, &entry.envelope, body).map_err(Into::into);
                }
            })?;
            applied?;
            transaction.commit()?;
        }
        Ok(self)
    }

    /// The number of the ledger's changes, at `positions`, that the database has. It is 0 if the database has others.
    pub(crate) fn applied(
        &self,
        ledger: &impl Records,
        positions: &[u64],
    ) -> Result<usize, MemoryError> {
        let (applied, last): (usize, Vec<u8>) =
            self.database
                .query_row("SELECT records, last FROM applied", [], |row| {
                    Ok((row.get(0)?, row.get(1)?))
                })?;
        let Some(position) = applied
            .checked_sub(1)
            .and_then(|place| positions.get(place))
        else {
            return Ok(0);
        };
        let is_known = ledger
            .window(*position, 1)?
            .iter()
            .any(|entry| entry.leaf.0[..] == last);
        Ok(if is_known { applied } else { 0 })
    }

    /// Applies new records.
    pub(crate) fn apply(&mut self, records: &[Record], keys: &Keyring) -> Result<(), MemoryError> {
        let transaction = self.database.transaction()?;
        for record in records {
            let body = record.body.as_ref().map(|(_, body)| &body[..]);
            if let Some(envelope) = record.decoded() {
                let hidden = body.and_then(|body| keys.hidden(body));
                apply(
                    &transaction,
                    record.leaf(),
                    envelope,
                    (body, hidden.as_ref()),
                )?;
            }
        }
        transaction.commit()?;
        Ok(())
    }

    /// The version of an entry, and whether it exists. The version of a removed entry continues to grow.
    ///
    /// # Errors
    /// The database failed.
    pub fn version(&self, key: &str) -> Result<(u64, bool), MemoryError> {
        let sql = "SELECT version, value IS NOT NULL FROM entries WHERE key = ?";
        let mut statement = self.database.prepare_cached(sql)?;
        let found = statement.query_row([key], |row| Ok((row.get(0)?, row.get(1)?)));
        Ok(found.optional()?.unwrap_or_default())
    }

    /// The value of a counter after an addition. `None` if the entry is no counter.
    pub(crate) fn sum(&self, key: &str, amount: i128) -> Result<Option<String>, MemoryError> {
        let value = self.get(key)?.map(|entry| entry.value);
        Ok(Merge::sum(value.as_deref(), amount))
    }

    /// The entry with this key.
    ///
    /// # Errors
    /// The database failed.
    pub fn get(&self, key: &str) -> Result<Option<MemoryEntry>, MemoryError> {
        let sql = "SELECT key, value, version, changed_ns, hidden FROM entries WHERE key = ? AND value IS NOT NULL";
        let mut statement = self.database.prepare_cached(sql)?;
        Ok(statement.query_row([key], MemoryEntry::of).optional()?)
    }

    /// The entries that begin with `prefix` and come after `after`, in the order of their keys. Returns at most `limit`
    /// entries, and fewer if they have more than `bytes`, but at least one.
    ///
    /// # Errors
    /// The database failed.
    pub fn scan(
        &self,
        prefix: &str,
        after: &str,
        limit: usize,
        bytes: usize,
    ) -> Result<Vec<MemoryEntry>, MemoryError> {
        let sql = "SELECT key, value, version, changed_ns, hidden FROM entries
            WHERE key >= ?1 AND key < ?2 AND key > ?3 AND value IS NOT NULL ORDER BY key";
        let mut statement = self.database.prepare_cached(sql)?;
        let mut rows = statement.query(params![prefix, end_of(prefix), after])?;
        let mut found = Vec::new();
        let mut left = bytes;
        while found.len() < limit && left > 0 {
            let Some(row) = rows.next()? else {
                break;
            };
            let entry = MemoryEntry::of(row)?;
            left = left.saturating_sub(entry.value.len() + entry.key.len());
            found.push(entry);
        }
        Ok(found)
    }
}

/// Defines the SQL function that prepares a value for the index of words.
fn define_searchable(database: &Connection) -> rusqlite::Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8
        | FunctionFlags::SQLITE_DETERMINISTIC
        | FunctionFlags::SQLITE_INNOCUOUS;
    database.create_scalar_function("searchable", 1, flags, |call| {
        let value: Option<String> = call.get(0)?;
        Ok(value.map(|value| searchable(&unescaped(&value))))
    })
}

/// Applies a record. Its body is missing only if a later record has replaced or removed its content.
fn apply(
    database: &Connection,
    leaf: Digest,
    envelope: &Envelope,
    (body, hidden): (Option<&[u8]>, Option<&Hidden>),
) -> rusqlite::Result<()> {
    let restored = body
        .zip(hidden)
        .map(|(body, hidden)| hidden.restored(body, |_, _| true));
    let body = restored.as_deref().or(body);
    let hidden = hidden.map(|hidden| {
        let values = hidden
            .values()
            .map(|(place, value)| (&place.name, String::from_utf8_lossy(value)));
        serde_json::json!(Vec::from_iter(values)).to_string()
    });
    let user = envelope.user.map(|user| user.0);
    match envelope.kind() {
        RecordKind::Memory => {
            if let Some(MemoryBody {
                key,
                value,
                version,
            }) = body.and_then(MemoryBody::decode)
            {
                let mut statement = database.prepare_cached(
                    "INSERT INTO entries(key, value, version, changed_ns, user, hidden) VALUES (?1, ?2, ?3, ?4, ?5, ?6)
                     ON CONFLICT(key) DO UPDATE SET value = ?2, version = ?3, changed_ns = ?4, hidden = ?6",
                )?;
                statement.execute(params![key, value, version, envelope.time_ns, user, hidden])?;
            }
        }
        RecordKind::User => {
            if let Some(User { name, key }) = body.and_then(User::decode) {
                let mut statement =
                    database.prepare_cached("INSERT INTO users VALUES (?, ?, ?)")?;
                statement.execute(params![user, name, key.0])?;
            }
        }
        RecordKind::Forget => {
            database.execute("DELETE FROM entries WHERE user = ?", [user])?;
            database.execute("DELETE FROM users WHERE id = ?", [user])?;
        }
        _ => return Ok(()),
    }
    let mut applied =
        database.prepare_cached("UPDATE applied SET records = records + 1, last = ?")?;
    applied.execute([&leaf.0[..]])?;
    Ok(())
}

/// Creates an empty file that only its owner can read. SQLite gives its other files the same permissions.
fn create_private(file: &Path) {
    if let Some(folder) = file.parent() {
        let mut private = DirBuilder::new();
        // SQLite reports a folder or a file that cannot be created.
        let _created = private.recursive(true).mode(0o700).create(folder);
    }
    let mut private = OpenOptions::new();
    let _created = private.create_new(true).write(true).mode(0o600).open(file);
}

/// Removes the file and the files that SQLite keeps beside it.
pub(crate) fn remove(file: &Path) {
    for ending in ["", "-wal", "-shm"] {
        let mut path = file.as_os_str().to_owned();
        path.push(ending);
        // If the file remains, SQLite reports an error.
        let _removed = std::fs::remove_file(path);
    }
}
