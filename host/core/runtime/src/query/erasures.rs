//! Finds an erasure that has begun and not ended.

use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery, Tag};

/// The record with which the erasure of a user has begun, if it is not finished.
///
/// # Errors
/// The ledger cannot be read.
pub fn unfinished_forgetting(records: &impl Records) -> Result<Option<Entry>, LedgerError> {
    let forgetting = RecordQuery::Tagged(Tag::Forgetting);
    let mut last = None;
    records.each_at(records.positions(&forgetting)?.pop().as_slice(), |record| {
        last = Some(record)
    })?;
    Ok(last.filter(|last| last.envelope.kind() == RecordKind::Forget))
}
