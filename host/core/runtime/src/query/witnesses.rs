//! What the ledger says about its witnesses.

use manes_format::ids::{Digest, PublicKey};
use manes_format::record::RecordKind;
use manes_format::tree;
use manes_format::witness::{CONFLICT, COSIGNED, WitnessBody, Witnessed};
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, LedgerReader, RecordQuery, Tag};

/// The state of one witness.
#[derive(Debug, Default)]
pub struct WitnessState {
    /// The leaf hash of its last record.
    pub last: Option<Digest>,
    /// Its last cosignature, with the time at which the host recorded it.
    pub cosigned: Option<(u64, WitnessBody)>,
    /// Its refusal, if no cosignature has followed.
    pub conflict: Option<WitnessBody>,
    /// The time of the oldest record that it has not seen. The records of witnesses do not count.
    pub unseen_since_ns: Option<u64>,
}

impl WitnessState {
    /// Reads the state of the witness with this key.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn read(records: &impl Records, key: PublicKey) -> Result<Self, LedgerError> {
        let mut state = Self::default();
        for position in positions(records, key)?.into_iter().rev() {
            let Some((entry, body)) = answer(records, position)? else {
                continue;
            };
            let is_last = state.last.is_none();
            state.last.get_or_insert(entry.leaf);
            match entry.envelope.status {
                Some(CONFLICT) if is_last => state.conflict = Some(body),
                Some(COSIGNED) => {
                    state.cosigned = Some((entry.envelope.time_ns, body));
                    break;
                }
                _ => {}
            }
        }
        let mut next = state.cosigned.as_ref().map_or(0, |(_, body)| body.records);
        while let Some(entry) = records.window(next, 1)?.pop() {
            if entry.envelope.kind() != RecordKind::Witness {
                state.unseen_since_ns = Some(entry.envelope.time_ns);
                break;
            }
            next += 1;
        }
        Ok(state)
    }
}

/// The cosignatures for a file whose last record is `last`, and whose checkpoint covers `size` blocks. Each witness contributes its
/// first one that covers the record, which proves the earliest time, or else its latest one.
///
/// # Errors
/// The ledger cannot be read.
pub fn cosignatures_for(
    reader: &LedgerReader,
    last: u64,
    size: u64,
) -> Result<Vec<Witnessed>, LedgerError> {
    let mut keys = Vec::new();
    let firsts = reader.positions(&RecordQuery::Tagged(Tag::Witnesses))?;
    reader.each_at(&firsts, |entry| keys.extend(entry.envelope.key))?;
    keys.sort_unstable();
    keys.dedup();
    let mut notes = Vec::new();
    for key in keys {
        let positions = positions(reader, key)?;
        let (earlier, later) = positions.split_at(positions.partition_point(|at| *at <= last));
        let covering = later.iter().map(|at| (at, last + 1));
        let others = later.iter().rev().chain(earlier.iter().rev());
        for (position, needed) in covering.chain(others.map(|at| (at, 0))) {
            if let Some((entry, body)) = answer(reader, *position)?
                && entry.envelope.status == Some(COSIGNED)
                && body.records >= needed
            {
                notes.push(body.note);
                break;
            }
        }
    }
    if notes.is_empty() {
        return Ok(Vec::new());
    }
    let hashes = reader.block_hashes()?.into_iter();
    let leaves = Vec::from_iter(hashes.map(|hash| tree::leaf_hash(&hash.0)));
    let linked = |note| Witnessed::new(note, size, &leaves);
    Ok(notes.into_iter().filter_map(linked).collect())
}

fn positions(records: &impl Records, key: PublicKey) -> Result<Vec<u64>, LedgerError> {
    records.positions(&RecordQuery::Tagged(Tag::Witness(key)))
}

fn answer(
    records: &impl Records,
    position: u64,
) -> Result<Option<(Entry, WitnessBody)>, LedgerError> {
    let read = |entry: Entry| {
        let body = WitnessBody::decode(entry.body.as_deref()?)?;
        Some((entry, body))
    };
    Ok(records.window(position, 1)?.pop().and_then(read))
}
