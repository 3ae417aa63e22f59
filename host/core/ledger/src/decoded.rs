//! A block for readers: its envelopes are decoded, its bodies can be shared, and everything in it
//! is checked.
//!
//! Invariant: a [`DecodedBlock`] is only made from a block whose hash is in the verified chain, whose
//! envelopes match the root in its header, and whose bodies match their commitments. So data that
//! is read an hour after the ledger was opened is as reliable as on the day when it was written.

use crate::api::Entry;
use bytes::Bytes;
use manes_format::block::{Block, BlockHeader, StoredBody};
use manes_format::ids::Digest;
use manes_format::record::{Commitment, Envelope, Record, Salt};
use manes_format::tree;
use manes_format::verify::VerifiedBlock;
use std::sync::Arc;

/// Approximate memory of a decoded envelope, with its many optional fields.
const ENVELOPE_BYTES: usize = 1 << 10;

/// Where the body of a record is.
#[derive(Debug, Clone)]
pub(super) enum BodyLocation {
    /// The record has no body, or only its commitment is stored.
    NotStored,
    InMemory(Bytes),
    /// In its own file, which `legacy` reads.
    Blob {
        salt: Salt,
        digest: Digest,
    },
}

/// A record of a block.
#[derive(Debug, Clone)]
pub(super) struct DecodedRecord {
    pub(super) envelope: Arc<Envelope>,
    pub(super) leaf: Digest,
    pub(super) body: BodyLocation,
}

/// The records of a block.
#[derive(Debug)]
pub(super) struct DecodedBlock {
    /// Index of the first record in the ledger.
    pub(super) first: u64,
    pub(super) lines: Vec<DecodedRecord>,
}

impl DecodedBlock {
    /// From a block that the verifier has accepted.
    pub(super) fn checked(block: Block, checked: VerifiedBlock) -> Self {
        let records = checked
            .envelopes
            .into_iter()
            .zip(checked.leaves)
            .zip(block.bodies);
        let lines = records
            .map(|((envelope, leaf), body)| DecodedRecord {
                envelope: envelope.into(),
                leaf,
                body: kept(body),
            })
            .collect();
        Self {
            first: checked.header.first,
            lines,
        }
    }

    /// From records that this host has just created. The first record has the index `first`. `None`
    /// if a record was created from encoded bytes.
    pub(super) fn fresh(first: u64, records: &[Record]) -> Option<Self> {
        let line = |record: &Record| {
            let body = match &record.body {
                None => BodyLocation::NotStored,
                Some((_, body)) => BodyLocation::InMemory(Bytes::copy_from_slice(body)),
            };
            Some(DecodedRecord {
                envelope: record.decoded()?.clone(),
                leaf: record.leaf(),
                body,
            })
        };
        Some(Self {
            first,
            lines: records.iter().map(line).collect::<Option<_>>()?,
        })
    }

    /// Index after the last record.
    pub(super) fn end(&self) -> u64 {
        self.first + self.lines.len() as u64
    }

    /// From a block that was read from the disk. Its hash must be `hash`.
    pub(super) fn proved(block: Block, hash: &Digest) -> Result<Self, &'static str> {
        if block.hash() != *hash {
            return Err("the block differs from the verified one");
        }
        let header = BlockHeader::decode(&block.header).map_err(|_| "its header is malformed")?;
        let leaves = block.leaves();
        if header.root != tree::root(&leaves) || block.bodies.len() != leaves.len() {
            return Err("its records differ from the signed ones");
        }
        let mut lines = Vec::with_capacity(leaves.len());
        for ((envelope, leaf), body) in block.envelopes.iter().zip(leaves).zip(block.bodies) {
            let envelope = Envelope::decode(envelope).map_err(|_| "a record is malformed")?;
            if let StoredBody::Inline { salt, bytes } = &body
                && envelope.body != Some(Commitment::new(salt, bytes))
            {
                return Err("a body does not match its commitment");
            }
            lines.push(DecodedRecord {
                envelope: envelope.into(),
                leaf,
                body: kept(body),
            });
        }
        Ok(Self {
            first: header.first,
            lines,
        })
    }

    /// The records from ledger index `from` on, each with its index.
    pub(super) fn from(&self, from: u64) -> impl Iterator<Item = (u64, &DecodedRecord)> {
        let skipped = usize::try_from(from.saturating_sub(self.first)).unwrap_or(usize::MAX);
        (from.max(self.first)..).zip(self.lines.get(skipped..).unwrap_or_default())
    }

    /// Approximate memory of this block.
    pub(super) fn cost_bytes(&self) -> usize {
        let body = |line: &DecodedRecord| match &line.body {
            BodyLocation::InMemory(bytes) => bytes.len(),
            BodyLocation::NotStored | BodyLocation::Blob { .. } => 0,
        };
        self.lines
            .iter()
            .map(|line| ENVELOPE_BYTES + body(line))
            .sum()
    }
}

impl DecodedRecord {
    /// The entry at `index`. `body` is its body, which may have been read from a blob.
    pub(super) fn entry(&self, index: u64, body: Option<Bytes>) -> Entry {
        Entry {
            index,
            envelope: self.envelope.clone(),
            leaf: self.leaf,
            body,
            hidden: None,
        }
    }
}

fn kept(body: StoredBody) -> BodyLocation {
    match body {
        StoredBody::Absent => BodyLocation::NotStored,
        StoredBody::Inline { bytes, .. } => BodyLocation::InMemory(bytes.into()),
        StoredBody::Blob { salt, digest } => BodyLocation::Blob { salt, digest },
    }
}
