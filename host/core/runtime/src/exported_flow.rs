//! Exports a flow into a file, and reads such a file like a ledger.

use crate::query;
use bytes::Bytes;
use manes_format::block::{Block, BlockHeader, StoredBody};
use manes_format::checkpoint;
use manes_format::flow_file::{FlowFile, ProvenFlow};
use manes_format::ids::{Digest, FlowId, LedgerId};
use manes_format::receipt::{
    Base64, BuildError, Enrolment, Proven, ProvenBody, Receipt, ReceiptParts,
};
use manes_format::record::{Envelope, RecordKind, Salt};
use manes_ledger::records::Records;
use manes_ledger::{Entry, Keyring, LedgerError, LedgerReader, RecordQuery};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use thiserror::Error;

/// Why a flow cannot be exported.
#[derive(Debug, Error)]
pub enum ExportError {
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    #[error("cannot prove a record of the flow: {0}")]
    Proof(#[from] BuildError),
    #[error("record {0} is missing in the ledger")]
    Missing(u64),
}

/// Exports a flow with the deployments and components of its agents. All records are proved by
/// `checkpoint`, which must cover them.
///
/// # Errors
/// See [`ExportError`].
pub fn export(
    reader: &LedgerReader,
    flow: FlowId,
    checkpoint: &str,
) -> Result<FlowFile, ExportError> {
    let record = query::gather(reader, flow)?;
    let mut agents = HashSet::new();
    let mut activations = HashSet::new();
    let mut components = BTreeSet::new();
    for attempt in &record.attempts {
        agents.insert(attempt.agent());
        activations.extend(attempt.start.envelope.activation);
        let deployment = attempt.deployment.as_ref();
        components.extend(deployment.and_then(|record| record.envelope.component));
    }
    let is_wanted = |envelope: &Envelope| match envelope.kind() {
        RecordKind::Deployment => envelope
            .agent
            .as_deref()
            .is_some_and(|name| agents.contains(name)),
        // A replay needs no files, and they could not be restored without their template.
        RecordKind::Workspace => false,
        _ => {
            envelope.flow == Some(flow)
                || envelope
                    .activation
                    .is_some_and(|id| activations.contains(&id))
        }
    };
    let mut positions = reader.positions(&RecordQuery::Deployments)?;
    positions.extend(reader.positions(&RecordQuery::Flow(flow))?);
    positions.sort_unstable();
    positions.dedup();
    let mut wanted = Vec::new();
    reader.each_at(&positions, |entry| {
        if is_wanted(&entry.envelope) {
            wanted.push(entry);
        }
    })?;
    let stored = reader.artifacts_of_components(&Vec::from_iter(components))?;
    let (_, head) = checkpoint::parse(checkpoint).map_err(BuildError::from)?;
    let is_own = |entry: &&Entry| entry.envelope.kind() != RecordKind::Deployment;
    let last = wanted.iter().rfind(is_own).map_or(0, |entry| entry.index);
    let mut file = FlowFile {
        format: String::new(),
        flow,
        records: receipts(reader, &wanted, checkpoint)?,
        components: stored
            .into_iter()
            .map(|component| Base64(component.to_vec()))
            .collect(),
        witnessed: query::cosignatures_for(reader, last, head.size)?,
    };
    file.needed_format().clone_into(&mut file.format);
    Ok(file)
}

/// The receipts of records, which are in ledger order.
fn receipts(
    reader: &LedgerReader,
    wanted: &[Entry],
    checkpoint: &str,
) -> Result<Vec<Receipt>, ExportError> {
    let hashes = reader.block_hashes()?;
    let (genesis, enrolments) = keys(reader)?;
    let mut receipts: Vec<Receipt> = Vec::with_capacity(wanted.len());
    let mut current: Option<(u64, Block)> = None;
    for entry in wanted {
        let index = entry.index;
        let same = current
            .as_ref()
            .filter(|(first, block)| index < first + block.envelopes.len() as u64);
        if let (Some(last), Some((first, block))) = (receipts.last(), same) {
            let receipt = last.of_same_block(block, index, body(block, *first, entry))?;
            receipts.push(receipt);
            continue;
        }
        let (place, block) = reader.block_of(index)?.ok_or(ExportError::Missing(index))?;
        let first = BlockHeader::decode(&block.header).map_or(index, |header| header.first);
        receipts.push(Receipt::build(&ReceiptParts {
            genesis: &genesis,
            enrolments: &enrolments,
            block: &block,
            place,
            hashes: &hashes,
            index,
            checkpoint,
            body: body(&block, first, entry),
        })?);
        current = Some((first, block));
    }
    Ok(receipts)
}

/// The genesis envelope, and the enrolments of all host keys.
fn keys(reader: &LedgerReader) -> Result<(Vec<u8>, Vec<Enrolment>), LedgerError> {
    let genesis = reader.block_of(0)?;
    let genesis = genesis.and_then(|(_, block)| block.envelopes.into_iter().next());
    let keys = reader.verified(|verifier| verifier.keys().count());
    let mut enrolments = Vec::new();
    let mut found = HashSet::new();
    reader.each(|entry| {
        if let Some(enrolment) = Enrolment::of(&entry.envelope) {
            found.insert(enrolment.key);
            enrolments.push(enrolment);
        }
        // Usually all keys are at the beginning.
        found.len() < keys
    })?;
    Ok((genesis.unwrap_or_default(), enrolments))
}

/// The body of a record with its salt, if the ledger has it. `first` is the first record of the block.
fn body(block: &Block, first: u64, entry: &Entry) -> Option<(Salt, Vec<u8>)> {
    let offset = usize::try_from(entry.index.checked_sub(first)?).ok()?;
    match block.bodies.get(offset)? {
        StoredBody::Inline { salt, bytes } => Some((*salt, bytes.clone())),
        StoredBody::Blob { salt, .. } => Some((*salt, entry.body.as_ref()?.to_vec())),
        StoredBody::Absent => None,
    }
}

/// The content of a flow file, in the form of a ledger that has only these records.
#[derive(Debug, Clone)]
pub struct ExportedFlow {
    ledger: LedgerId,
    entries: Arc<[Entry]>,
    components: BTreeMap<Digest, Bytes>,
}

impl From<ProvenFlow> for ExportedFlow {
    fn from(flow: ProvenFlow) -> Self {
        let entry = |proven: Proven| {
            let body = match proven.body {
                ProvenBody::Verified(bytes) => Some(Bytes::from(bytes)),
                ProvenBody::None | ProvenBody::Withheld => None,
            };
            Entry {
                index: proven.index,
                envelope: Arc::new(proven.envelope),
                leaf: proven.leaf,
                hidden: body
                    .as_ref()
                    .and_then(|body| Keyring::default().hidden(body))
                    .map(Arc::new),
                body,
            }
        };
        let components = flow.components.into_iter();
        Self {
            ledger: flow.ledger,
            entries: flow.records.into_iter().map(entry).collect(),
            components: components
                .map(|(digest, bytes)| (digest, bytes.into()))
                .collect(),
        }
    }
}

impl Records for ExportedFlow {
    fn id(&self) -> LedgerId {
        self.ledger
    }

    fn window(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError> {
        let first = self.entries.partition_point(|entry| entry.index < from);
        let entries = self.entries.iter().skip(first).take(max);
        Ok(entries.cloned().collect())
    }

    fn artifact(&self, digest: &Digest) -> Result<Option<Bytes>, LedgerError> {
        Ok(self.components.get(digest).cloned())
    }
}
