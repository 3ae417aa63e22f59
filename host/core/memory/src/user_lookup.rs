//! Looks up users.

use crate::entries::{Entries, MemoryError};
use crate::user::User;
use manes_format::ids::{UserId, UserKey};
use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{LedgerError, RecordQuery, Tag};
use rusqlite::{Connection, OpenFlags, OptionalExtension as _};

impl User {
    /// Finds a user without a host. The file of the memory only saves time: it may be missing, or belong to another copy of the ledger.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn find(ledger: &impl Records, name: &str) -> Result<Option<Self>, LedgerError> {
        let file = ledger
            .derived()
            .and_then(|derived| derived.foreign_file(crate::FILE));
        let database = file.and_then(|file| {
            Connection::open_with_flags(file, OpenFlags::SQLITE_OPEN_READ_ONLY).ok()
        });
        // In one transaction, the file does not change between the two queries.
        let entries = database
            .filter(|database| database.execute_batch("BEGIN").is_ok())
            .map(|database| Entries { database });
        let mut found = entries
            .as_ref()
            .and_then(|entries| entries.user(name).ok()?);
        if let Some(user) = found.take()
            && user.is_current(ledger)?
        {
            return Ok(Some(user));
        }
        let positions = ledger.positions(&RecordQuery::Memory)?;
        let applied = entries.and_then(|entries| entries.applied(ledger, &positions).ok());
        ledger.each_at(
            positions
                .get(applied.unwrap_or_default()..)
                .unwrap_or_default(),
            |entry| {
                let body = entry
                    .body
                    .filter(|_| entry.envelope.kind() == RecordKind::User);
                let user = body
                    .as_deref()
                    .and_then(Self::decode)
                    .filter(|user| user.name == name);
                found = user.or(found.take());
            },
        )?;
        match found {
            Some(user) if user.is_current(ledger)? => Ok(Some(user)),
            _ => Ok(None),
        }
    }

    /// True if the ledger has this user, and has not begun to forget them.
    fn is_current(&self, ledger: &impl Records) -> Result<bool, LedgerError> {
        let Some(last) = ledger
            .positions(&RecordQuery::Tagged(Tag::User(self.id())))?
            .pop()
        else {
            return Ok(false);
        };
        let last = ledger.window(last, 1)?;
        Ok(!last.iter().any(|last| {
            matches!(
                last.envelope.kind(),
                RecordKind::Forget | RecordKind::Forgotten
            )
        }))
    }
}

impl Entries {
    /// The user with this name.
    ///
    /// # Errors
    /// The database failed.
    pub fn user(&self, name: &str) -> Result<Option<User>, MemoryError> {
        let mut statement = self
            .database
            .prepare_cached("SELECT key FROM users WHERE name = ?")?;
        let key = statement.query_row([name], |row| row.get(0)).optional()?;
        Ok(key.map(|key| User {
            name: name.to_owned(),
            key: UserKey(key),
        }))
    }

    /// The name of a user. `None` if they were forgotten.
    ///
    /// # Errors
    /// The database failed.
    pub fn user_name(&self, user: UserId) -> Result<Option<String>, MemoryError> {
        let mut statement = self
            .database
            .prepare_cached("SELECT name FROM users WHERE id = ?")?;
        Ok(statement.query_row([user.0], |row| row.get(0)).optional()?)
    }

    /// Checks that work for this user may still be recorded.
    ///
    /// # Errors
    /// [`MemoryError::Forgotten`].
    pub fn check_user(&self, user: UserId) -> Result<(), MemoryError> {
        let mut statement = self
            .database
            .prepare_cached("SELECT 1 FROM users WHERE id = ?")?;
        statement
            .exists([user.0])?
            .then_some(())
            .ok_or(MemoryError::Forgotten)
    }

    /// The number of a user's entries.
    ///
    /// # Errors
    /// The database failed.
    pub fn count(&self, user: UserId) -> Result<u64, MemoryError> {
        let sql = "SELECT count(value) FROM entries WHERE user = ?";
        Ok(self.database.query_row(sql, [user.0], |row| row.get(0))?)
    }
}
