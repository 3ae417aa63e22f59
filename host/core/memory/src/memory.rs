//! The memory of one host.
//!
//! Only one attempt at a time changes the memory, and other attempts wait before they read it. So the records have the
//! same order as the changes, and an attempt never sees a change that is not in the ledger.

use crate::entries::{Entries, MemoryEntry, MemoryError};
use crate::keys::SCHEDULES;
use manes_engine::journal::{MemoryChange, Merge};
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::ids::UserId;
use manes_format::record::{Record, RecordKind};
use manes_ledger::{Ledger, LedgerError, RecordQuery};
use rusqlite::InterruptHandle;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::{MappedMutexGuard, Mutex, MutexGuard};

/// The memory of all agents of a host.
#[derive(Debug)]
pub struct Memory {
    ledger: Arc<dyn Ledger>,
    /// The file with the entries. `None` keeps them in memory.
    file: Option<PathBuf>,
    /// `None` until they are needed, and after a failure.
    entries: Mutex<Option<Entries>>,
    /// Counts how often the entries were opened.
    opened: AtomicU64,
    /// Counts the attempts and operators that changed schedules.
    schedules: AtomicU64,
    /// Another connection to the file, with the count of `opened` at that time. So a slow search delays no other call.
    searched: Mutex<Option<(u64, Entries)>>,
}

/// Stops a running query when it is dropped.
struct InterruptOnDrop(InterruptHandle);

impl Drop for InterruptOnDrop {
    fn drop(&mut self) {
        self.0.interrupt();
    }
}

impl Memory {
    /// The memory in the records of `ledger`. The first use reads them.
    #[must_use]
    pub fn new(ledger: Arc<dyn Ledger>, file: Option<PathBuf>) -> Self {
        Self {
            ledger,
            file,
            entries: Mutex::default(),
            opened: AtomicU64::new(0),
            schedules: AtomicU64::new(0),
            searched: Mutex::default(),
        }
    }

    /// The entries, with all changes that are in the ledger. They are never `None`.
    async fn current(&self) -> Result<MutexGuard<'_, Option<Entries>>, MemoryError> {
        let entries = self.opened().await?;
        if let Some(Entries { database }) = &*entries
            && !database.is_autocommit()
        {
            database.execute_batch("COMMIT")?;
        }
        Ok(entries)
    }

    /// The entries, for reading single ones. Beginning a transaction takes longer than such a read, so it stays open until the
    /// entries are used in another way.
    pub(crate) async fn for_lookup(&self) -> Result<MappedMutexGuard<'_, Entries>, MemoryError> {
        let entries = MutexGuard::try_map(self.opened().await?, Option::as_mut)
            .map_err(|_| LedgerError::Closed)?;
        if entries.database.is_autocommit() {
            entries.database.execute_batch("BEGIN")?;
        }
        Ok(entries)
    }

    async fn opened(&self) -> Result<MutexGuard<'_, Option<Entries>>, MemoryError> {
        let mut entries = self.entries.lock().await;
        if entries.is_none() {
            // Only durable records can be found.
            self.written().await?;
            *entries = Some(Entries::open(self.file.as_deref(), &self.ledger)?);
            self.opened.fetch_add(1, Ordering::Relaxed);
        }
        Ok(entries)
    }

    /// The entries, for reading.
    ///
    /// # Errors
    /// The memory cannot be read.
    pub async fn entries(&self) -> Result<MappedMutexGuard<'_, Entries>, MemoryError> {
        let entries = self.current().await?;
        MutexGuard::try_map(entries, Option::as_mut).map_err(|_| LedgerError::Closed.into())
    }

    /// True if the memory may have entries.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub async fn is_used(&self) -> Result<bool, MemoryError> {
        if self.entries.lock().await.is_some() {
            return Ok(true);
        }
        Ok(!self.ledger.positions(&RecordQuery::Memory)?.is_empty())
    }

    /// A number that grows with each change of a schedule.
    #[must_use]
    pub fn schedule_changes(&self) -> u64 {
        self.schedules.load(Ordering::Relaxed)
    }

    /// The entries that begin with `prefix` and come after `after`, see [`Entries::scan`]. Data may leave the host only
    /// after [`Memory::written`].
    ///
    /// # Errors
    /// The memory cannot be read.
    pub async fn scan(
        &self,
        prefix: &str,
        after: &str,
        limit: usize,
        bytes: usize,
    ) -> Result<Vec<MemoryEntry>, MemoryError> {
        self.entries().await?.scan(prefix, after, limit, bytes)
    }

    /// Does the slow reads of a search. They all see the same entries.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Entries) -> Result<T, MemoryError> + Send + 'static,
    ) -> Result<T, MemoryError> {
        // Opens the file if that is necessary, and waits for a running change.
        let entries = self.entries().await?;
        let Some(file) = self.file.clone() else {
            return work(&entries);
        };
        drop(entries);
        let opened = self.opened.load(Ordering::Relaxed);
        let mut searched = self.searched.lock().await;
        let entries = match searched.take() {
            Some((known, entries)) if known == opened => entries,
            _ => Entries::connect(Some(&file))?,
        };
        // If the attempt ends during the search, the search ends too.
        let interrupt = InterruptOnDrop(entries.interrupt_handle());
        let search = move || {
            let found = entries
                .database
                .unchecked_transaction()
                .map_err(MemoryError::from)
                .and_then(|_reading| work(&entries));
            (entries, found)
        };
        let (entries, found) = tokio::task::spawn_blocking(search)
            .await
            .map_err(|_| LedgerError::Closed)?;
        drop(interrupt);
        *searched = Some((opened, entries));
        found
    }

    /// Clears the file of old values, see [`Entries::scrub`]. Searches and changes wait meanwhile.
    ///
    /// # Errors
    /// The database failed, or another program uses it.
    pub async fn scrub(&self) -> Result<(), MemoryError> {
        let _no_search = self.searched.lock().await;
        match self.is_used().await? {
            true => self.entries().await?.scrub(),
            false => Ok(()),
        }
    }

    /// Waits until all records are durable.
    ///
    /// # Errors
    /// The ledger has stopped.
    pub async fn written(&self) -> Result<(), LedgerError> {
        let ordered = *self.ledger.ordered().borrow();
        let mut durable = self.ledger.durable();
        let written = durable.wait_for(|records| *records >= ordered).await;
        written.map(drop).map_err(|_| LedgerError::Closed)
    }

    /// Compares the expected versions of these changes with the entries.
    ///
    /// # Errors
    /// [`MemoryError::Conflict`] if an entry has another version.
    pub async fn check(&self, changes: BTreeMap<String, MemoryChange>) -> Result<(), MemoryError> {
        numbered(&*self.entries().await?, changes).map(drop)
    }

    /// Checks the changes of an attempt for `user`. No other change happens before the result is dropped.
    ///
    /// # Errors
    /// [`MemoryError::Conflict`] if an entry does not have the expected version.
    pub async fn prepare(
        &self,
        changes: BTreeMap<String, MemoryChange>,
        user: Option<UserId>,
    ) -> Result<PreparedChanges<'_>, MemoryError> {
        let mut current = self.current().await?;
        let entries = current.take().ok_or(LedgerError::Closed)?;
        let checked = user.map_or(Ok(()), |user| entries.check_user(user));
        match checked.and_then(|()| numbered(&entries, changes)) {
            Ok(bodies) => Ok(PreparedChanges {
                bodies,
                entries,
                current,
                schedules: &self.schedules,
                ledger: &*self.ledger,
            }),
            Err(error) => {
                *current = Some(entries);
                Err(error)
            }
        }
    }
}

/// The changes with the versions after them. A change that changes nothing is left out.
fn numbered(
    entries: &Entries,
    changes: BTreeMap<String, MemoryChange>,
) -> Result<Vec<MemoryBody>, MemoryError> {
    let mut bodies = Vec::new();
    for (key, change) in changes {
        let (version, exists) = entries.version(&key)?;
        let found = if exists { version } else { 0 };
        if change.expected.is_some_and(|expected| expected != found) {
            return Err(MemoryError::Conflict { key });
        }
        let value = match change.merge {
            Some(Merge::Add { amount, .. }) => match entries.sum(&key, amount)? {
                // Another attempt has put a text in the place of the counter.
                None => return Err(MemoryError::Conflict { key }),
                sum => sum,
            },
            Some(Merge::Remove { seen }) if seen != found => continue,
            Some(Merge::Remove { .. }) | None => change.value,
        };
        // A schedule that is set again keeps its beginning.
        let is_same =
            key.starts_with(SCHEDULES) && entries.get(&key)?.map(|entry| entry.value) == value;
        if is_same || (value.is_none() && !exists) {
            continue;
        }
        bodies.push(MemoryBody {
            key,
            value,
            version: version + 1,
        });
    }
    Ok(bodies)
}

/// The changes of an attempt, right before they are appended to the ledger.
///
/// Without [`PreparedChanges::apply`], the next use of the memory reads the records again. So it does not matter whether
/// the changes were appended.
#[derive(Debug)]
pub struct PreparedChanges<'a> {
    bodies: Vec<MemoryBody>,
    entries: Entries,
    /// The place of the entries. It is empty and locked until this value is dropped.
    current: MutexGuard<'a, Option<Entries>>,
    schedules: &'a AtomicU64,
    ledger: &'a dyn Ledger,
}

impl PreparedChanges<'_> {
    /// The bodies of their records.
    #[must_use]
    pub fn bodies(&self) -> &[MemoryBody] {
        &self.bodies
    }

    /// The entries before the changes.
    #[must_use]
    pub const fn entries(&self) -> &Entries {
        &self.entries
    }

    /// Makes the changes in these records visible. They must have their places in the ledger.
    pub fn apply(mut self, records: &[Record]) {
        match self.entries.apply(records, &self.ledger.keyring()) {
            Ok(()) => *self.current = Some(self.entries),
            Err(error) => tracing::warn!("{error}"),
        }
        let mut envelopes = records.iter().filter_map(Record::decoded);
        if envelopes.any(|envelope| envelope.kind() == RecordKind::Forget)
            || self
                .bodies
                .iter()
                .any(|body| body.key.starts_with(SCHEDULES))
        {
            self.schedules.fetch_add(1, Ordering::Relaxed);
        }
    }
}
