//! The entries of whole threads.

use crate::entries::{Entries, MemoryError, end_of};
use manes_engine::content::memory_keys::{Owner, of_audience, owner, user_segment};
use manes_format::ids::{ThreadId, UserId};
use manes_policy::percent;
use rusqlite::params;
use std::collections::BTreeSet;

const THREADS: &str = "threads/";

/// `threads/USER/THREAD/`, with which all keys of a thread begin.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ThreadPrefix(String);

impl ThreadPrefix {
    #[must_use]
    pub fn of_names(user: Option<&str>, thread: &str) -> Option<Self> {
        of_audience("thread/", user, Some(thread))?.ok().map(Self)
    }

    /// The thread to which a full key belongs.
    #[must_use]
    pub fn of_key(key: &str) -> Option<Self> {
        let (user, rest) = key.strip_prefix(THREADS)?.split_once('/')?;
        let (thread, _) = rest.split_once('/')?;
        Some(Self(format!("{THREADS}{user}/{thread}/")))
    }

    /// The names of the user and of the thread. `None` if no event leads to this prefix.
    fn names(&self) -> Option<(Option<String>, String)> {
        let user = match owner(&self.0) {
            Some(Owner::User(name)) => Some(name),
            _ => None,
        };
        let thread = percent::decoded(self.0.split('/').nth(2)?)?;
        (Self::of_names(user.as_deref(), &thread)? == *self).then_some((user, thread))
    }
}

/// What the memory has of a thread.
#[derive(Debug, Default)]
pub struct StoredThread {
    /// `None` if the thread cannot have had an event.
    pub id: Option<ThreadId>,
    pub user: Option<UserId>,
    /// The keys of its current entries.
    pub keys: Vec<String>,
    /// The time of their last change, in nanoseconds since 1970.
    pub changed_ns: u64,
}

impl Entries {
    /// The threads with current or removed entries.
    ///
    /// # Errors
    /// The database failed.
    pub fn threads(&self) -> Result<BTreeSet<ThreadPrefix>, MemoryError> {
        let mut statement = self
            .database
            .prepare("SELECT key FROM entries WHERE key >= ? AND key < ?")?;
        let mut threads = BTreeSet::new();
        for key in statement.query_map(params![THREADS, end_of(THREADS)], |row| {
            row.get::<_, String>(0)
        })? {
            threads.extend(ThreadPrefix::of_key(&key?));
        }
        Ok(threads)
    }

    /// The names of a user's threads that contain the entry `thread/NAME`, each with the time of that entry.
    ///
    /// # Errors
    /// The database failed.
    pub fn threads_with(
        &self,
        user: Option<&str>,
        name: &str,
    ) -> Result<Vec<(String, u64)>, MemoryError> {
        let sql = "SELECT key, changed_ns FROM entries
            WHERE key >= ?1 AND key < ?2 AND substr(key, -length(?3)) = ?3 AND value IS NOT NULL";
        let own = format!("{THREADS}{}/", user_segment(user));
        let mut statement = self.database.prepare_cached(sql)?;
        let mut rows = statement.query(params![own, end_of(&own), name])?;
        let mut found = Vec::new();
        while let Some(row) = rows.next()? {
            let key: String = row.get(0)?;
            if let Some(prefix) = ThreadPrefix::of_key(&key)
                && key.strip_prefix(&prefix.0) == Some(name)
                && let Some((_, thread)) = prefix.names()
            {
                found.push((thread, row.get(1)?));
            }
        }
        Ok(found)
    }

    /// Looks up a thread.
    ///
    /// # Errors
    /// The database failed.
    pub fn thread(&self, prefix: &ThreadPrefix) -> Result<StoredThread, MemoryError> {
        let mut thread = StoredThread::default();
        if let Some((user_name, name)) = prefix.names()
            && let Some(user) = self.user(user_name.as_deref().unwrap_or_default())?
        {
            thread.id = Some(user.key.thread(&name));
            thread.user = user_name.map(|_| user.id());
        }
        let sql =
            "SELECT key, changed_ns FROM entries WHERE key >= ? AND key < ? AND value IS NOT NULL";
        let mut statement = self.database.prepare_cached(sql)?;
        let mut rows = statement.query(params![prefix.0, end_of(&prefix.0)])?;
        while let Some(row) = rows.next()? {
            thread.keys.push(row.get(0)?);
            thread.changed_ns = thread.changed_ns.max(row.get(1)?);
        }
        Ok(thread)
    }

    /// Deletes the rows of a thread's removed entries, because keys are content too.
    ///
    /// # Errors
    /// The database failed.
    pub fn forget_removed(&self, prefix: &ThreadPrefix) -> Result<(), MemoryError> {
        let sql = "DELETE FROM entries WHERE key >= ? AND key < ? AND value IS NULL";
        self.database
            .execute(sql, params![prefix.0, end_of(&prefix.0)])?;
        Ok(())
    }
}
