//! Builds receipts from blocks that the caller provides.
//!
//! Each new receipt is verified before it is returned, so this module returns only valid receipts.

use super::{BlockProof, BodyProof, Enrolment, FORMAT, Hex, Receipt, ReceiptError, RecordProof};
use crate::block::{Block, BlockHeader, StoredBody};
use crate::checkpoint::{self, CheckpointError};
use crate::ids::{Digest, LedgerId};
use crate::record::{Envelope, Salt};
use crate::tree;
use std::borrow::Borrow;
use thiserror::Error;

/// Why a receipt cannot be built.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum BuildError {
    /// The ledger does not contain the record.
    #[error("no record has the index {index}: the ledger contains {records} records")]
    NoRecord {
        /// The requested index.
        index: u64,
        /// Number of records in the ledger.
        records: u64,
    },
    /// The checkpoint is older than the record's block.
    #[error(
        "the checkpoint covers {size} blocks, but record {index} is in block {place}: sign a newer checkpoint first"
    )]
    NotCovered {
        /// Index of the record.
        index: u64,
        /// Blocks that the checkpoint covers.
        size: u64,
        /// Position of the record's block.
        place: u64,
    },
    /// The checkpoint is invalid.
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
    /// The parts do not fit together. The ledger itself is invalid, or the parts come from two
    /// ledgers.
    #[error("the parts do not prove the record: {0}")]
    Invalid(#[from] ReceiptError),
}

/// The input for a receipt. It is for callers that already have these parts, so that they need not
/// read the whole ledger.
#[derive(Debug, Clone)]
pub struct ReceiptParts<'a> {
    /// The encoded genesis envelope.
    pub genesis: &'a [u8],
    /// Enrolments of host keys, at least the needed ones. [`Enrolment::of`] reads them from key
    /// records.
    pub enrolments: &'a [Enrolment],
    /// The block that contains the record.
    pub block: &'a Block,
    /// Position of the block in the ledger.
    pub place: u64,
    /// Hashes of the ledger's blocks in order, at least as many as the checkpoint covers. See
    /// [`crate::verify::ChainVerifier::block_hashes`].
    pub hashes: &'a [Digest],
    /// Index of the record in the ledger.
    pub index: u64,
    /// A checkpoint that covers the block.
    pub checkpoint: &'a str,
    /// The record's body with its salt, if the receipt should contain it.
    pub body: Option<(Salt, Vec<u8>)>,
}

impl Receipt {
    /// Builds the receipt of a record from its parts.
    ///
    /// # Errors
    /// The parts do not prove the record.
    pub fn build(parts: &ReceiptParts<'_>) -> Result<Self, BuildError> {
        let ReceiptParts {
            block,
            place,
            index,
            ..
        } = *parts;
        let (_, head) = checkpoint::parse(parts.checkpoint)?;
        let hashes = usize::try_from(head.size)
            .ok()
            .and_then(|size| parts.hashes.get(..size));
        let covered = hashes.unwrap_or(parts.hashes);
        let blocks: Vec<Digest> = covered
            .iter()
            .map(|hash| tree::leaf_hash(&hash.0))
            .collect();
        let path = |leaves: &[Digest], at: u64| {
            usize::try_from(at)
                .ok()
                .and_then(|at| tree::inclusion_path(leaves, at))
        };
        let not_covered = BuildError::NotCovered {
            index,
            size: head.size,
            place,
        };
        let block_path = path(&blocks, place).ok_or(not_covered)?;

        let header = BlockHeader::decode(&block.header).map_err(ReceiptError::Header)?;
        let no_record = BuildError::NoRecord {
            index,
            records: header.first.saturating_add(header.count),
        };
        let offset = index.checked_sub(header.first);
        let record_path = offset
            .and_then(|offset| path(&block.leaves(), offset))
            .ok_or(no_record.clone())?;
        let offset = offset.and_then(|offset| usize::try_from(offset).ok());
        let envelope = offset
            .and_then(|offset| block.envelopes.get(offset))
            .ok_or(no_record)?;
        let signature = block
            .seal
            .first()
            .map(|seal| seal.bytes.to_vec())
            .unwrap_or_default();

        let receipt = Self {
            format: FORMAT.to_owned(),
            ledger: header.ledger,
            genesis: Hex(parts.genesis.to_vec()),
            keys: needed_enrolments(parts, &header)?,
            record: RecordProof {
                index,
                envelope: Hex(envelope.clone()),
                path: record_path,
            },
            block: BlockProof {
                place,
                header: Hex(block.header.clone()),
                signature: Hex(signature),
                path: block_path,
            },
            checkpoint: parts.checkpoint.to_owned(),
            body: parts.body.clone().map(BodyProof::new),
            witnessed: Vec::new(),
        };
        receipt.verify()?;
        Ok(receipt)
    }

    /// Builds the receipt of another record in the same block. `block` is that block. Only the paths inside
    /// the block are computed.
    ///
    /// # Errors
    /// The block does not contain the record.
    pub fn of_same_block(
        &self,
        block: &Block,
        index: u64,
        body: Option<(Salt, Vec<u8>)>,
    ) -> Result<Self, BuildError> {
        let header = BlockHeader::decode(&block.header).map_err(ReceiptError::Header)?;
        let no_record = BuildError::NoRecord {
            index,
            records: header.first.saturating_add(header.count),
        };
        let offset = index
            .checked_sub(header.first)
            .and_then(|offset| usize::try_from(offset).ok());
        let path = offset.and_then(|offset| tree::inclusion_path(&block.leaves(), offset));
        let envelope = offset.and_then(|offset| block.envelopes.get(offset));
        let (path, envelope) = path.zip(envelope).ok_or(no_record)?;
        let receipt = Self {
            record: RecordProof {
                index,
                envelope: Hex(envelope.clone()),
                path,
            },
            body: body.map(BodyProof::new),
            ..self.clone()
        };
        receipt.verify()?;
        Ok(receipt)
    }

    /// Builds the receipt of record `index` in one pass over a ledger's blocks, starting with the
    /// first block. If `body` is true, the receipt contains the body, provided that the ledger
    /// stores it.
    /// `blob` returns a body that is stored outside its block.
    ///
    /// # Errors
    /// The record does not exist, the checkpoint does not cover it, or the ledger is invalid.
    pub fn from_blocks<B: Borrow<Block>>(
        blocks: impl IntoIterator<Item = B>,
        index: u64,
        checkpoint: &str,
        body: bool,
        mut blob: impl FnMut(&Digest) -> Option<Vec<u8>>,
    ) -> Result<Self, BuildError> {
        let mut hashes = Vec::new();
        let mut enrolments = Vec::new();
        let mut genesis = Vec::new();
        let mut records = 0_u64;
        let mut found: Option<(u64, u64, B)> = None;
        for (place, block) in (0_u64..).zip(blocks) {
            let this: &Block = block.borrow();
            hashes.push(this.hash());
            if place == 0 {
                genesis = this.envelopes.first().cloned().unwrap_or_default();
            }
            let envelopes = this
                .envelopes
                .iter()
                .filter_map(|bytes| Envelope::decode(bytes).ok());
            enrolments.extend(envelopes.filter_map(|envelope| Enrolment::of(&envelope)));
            let first = records;
            records += this.envelopes.len() as u64;
            if (first..records).contains(&index) {
                found = Some((place, index - first, block));
            }
        }
        let (place, offset, block) = found.ok_or(BuildError::NoRecord { index, records })?;
        let stored = usize::try_from(offset)
            .ok()
            .and_then(|offset| block.borrow().bodies.get(offset))
            .filter(|_| body);
        let body = match stored {
            Some(StoredBody::Inline { salt, bytes }) => Some((*salt, bytes.clone())),
            Some(StoredBody::Blob { salt, digest }) => blob(digest).map(|bytes| (*salt, bytes)),
            Some(StoredBody::Absent) | None => None,
        };
        let parts = ReceiptParts {
            genesis: &genesis,
            enrolments: &enrolments,
            block: block.borrow(),
            place,
            hashes: &hashes,
            index,
            checkpoint,
            body,
        };
        Self::build(&parts)
    }
}

/// Selects the enrolments that the receipt needs: the enrolment of the block's host, and the
/// enrolment of the checkpoint's signer if it is another key.
fn needed_enrolments(
    parts: &ReceiptParts<'_>,
    header: &BlockHeader,
) -> Result<Vec<Enrolment>, ReceiptError> {
    let host = parts
        .enrolments
        .iter()
        .find(|enrolment| enrolment.key == header.host)
        .ok_or(ReceiptError::Keys)?;
    let signed_checkpoint =
        |enrolment: &&Enrolment| signed_checkpoint(parts.checkpoint, &header.ledger, enrolment);
    match parts.enrolments.iter().find(signed_checkpoint) {
        Some(signer) if signer.key != host.key => Ok(vec![host.clone(), signer.clone()]),
        Some(_) => Ok(vec![host.clone()]),
        None => Err(CheckpointError::Signature.into()),
    }
}

fn signed_checkpoint(note: &str, ledger: &LedgerId, enrolment: &Enrolment) -> bool {
    checkpoint::verify_single_signature(note, ledger, [&enrolment.key]).is_ok()
}
