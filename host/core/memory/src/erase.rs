//! The part of the memory in erasing content.

use crate::entries::{Entries, MemoryError, end_of};
use crate::keys::SCORES;
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::ids::FlowId;
use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{LedgerError, RecordQuery};
use rusqlite::{TransactionBehavior, params};
use std::collections::{BTreeSet, HashMap};
use std::path::Path;

/// The beginnings of keys whose entries are erased with their flow. The id of the flow follows.
const OF_FLOWS: [&str; 2] = ["flow/", SCORES];

/// The positions of the records that have current entries. They must keep their bodies. The entries of a flow are not
/// counted, because they end with the content of the flow.
///
/// # Errors
/// The ledger cannot be read.
pub fn current_records(ledger: &impl Records) -> Result<BTreeSet<u64>, LedgerError> {
    let mut current = HashMap::new();
    ledger.each_at(&ledger.positions(&RecordQuery::Memory)?, |entry| {
        let body = entry.body.as_deref().and_then(MemoryBody::decode);
        let is_memory = entry.envelope.kind() == RecordKind::Memory;
        let is_of_flow = |key: &str| OF_FLOWS.iter().any(|prefix| key.starts_with(prefix));
        let body = body.filter(|body| is_memory && !is_of_flow(&body.key));
        current.extend(body.map(|body| (body.key, entry.index)));
    })?;
    Ok(current.into_values().collect())
}

/// Removes the entries of these flows from the file, because their content was erased in the ledger. A host may use the
/// file at the same time.
///
/// # Errors
/// The database failed.
pub fn forget_flows<'a>(
    file: &Path,
    flows: impl IntoIterator<Item = &'a FlowId>,
) -> Result<(), MemoryError> {
    if !file.exists() {
        return Ok(());
    }
    Entries::connect(Some(file))?.forget_flows(flows)
}

impl Entries {
    /// Removes the entries of flows whose content is erased.
    ///
    /// # Errors
    /// The database failed.
    pub fn forget_flows<'a>(
        &mut self,
        flows: impl IntoIterator<Item = &'a FlowId>,
    ) -> Result<(), MemoryError> {
        // A transaction that has read first would not wait for another writer.
        let transaction = self
            .database
            .transaction_with_behavior(TransactionBehavior::Immediate)?;
        let flows = flows.into_iter();
        for (flow, beginning) in flows.flat_map(|flow| OF_FLOWS.map(|beginning| (flow, beginning)))
        {
            let prefix = format!("{beginning}{flow}/");
            let range = params![prefix, end_of(&prefix)];
            transaction.execute("DELETE FROM entries WHERE key >= ? AND key < ?", range)?;
        }
        transaction.commit()?;
        Ok(())
    }

    /// Removes old values from the three places in which SQLite keeps them: the index of words, unused parts of pages, and its log.
    ///
    /// # Errors
    /// The database failed, or is busy.
    pub fn scrub(&self) -> Result<(), MemoryError> {
        self.database
            .execute_batch("INSERT INTO words(words) VALUES ('rebuild'); VACUUM;")?;
        match self
            .database
            .query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |row| row.get(0))?
        {
            true => Err(MemoryError::Busy),
            false => Ok(()),
        }
    }
}
