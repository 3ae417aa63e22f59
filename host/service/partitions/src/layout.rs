//! Which partition a ledger is, and to which one a user belongs. Stored services depend on both, so neither may ever change.

use manes_format::record::Envelope;
use manes_ledger::LedgerError;
use manes_ledger::records::Records;
use manes_runtime::manifest::Partition;

/// The text for the genesis record of a new ledger.
#[must_use]
pub fn label(partition: Partition) -> Option<String> {
    partition
        .is_divided()
        .then(|| format!("partition {}/{}", partition.number, partition.count))
}

/// The partition that the genesis record names.
///
/// # Errors
/// The ledger cannot be read.
pub fn of_ledger(records: &impl Records) -> Result<Partition, LedgerError> {
    let first = records.window(0, 1)?.pop();
    Ok(first.map_or(Partition::ONLY, |genesis| of_genesis(&genesis.envelope)))
}

/// The partition that this genesis record names.
#[must_use]
pub fn of_genesis(genesis: &Envelope) -> Partition {
    let named = genesis.provider.as_deref().and_then(|label| {
        let (number, count) = label.strip_prefix("partition ")?.split_once('/')?;
        Some(Partition {
            number: number.parse().ok()?,
            count: count.parse().ok()?,
        })
    });
    named.unwrap_or(Partition::ONLY)
}
