//! A host's copy as the source of the blocks that a shared log stores again without erased bodies.

use crate::api::{Entry, RecordQuery, named_by};
use crate::error::LedgerError;
use crate::ranges::{RecordRanges, erase_in};
use crate::store::BlockStore;
use crate::tag::Tag;
use bytes::Bytes;
use manes_format::absent::may_be_left_out;
use manes_format::block::{Block, StoredBody};
use manes_format::ids::{Digest, LedgerId};
use manes_format::record::Envelope;
use manes_format::verify::SHARED;
use std::sync::atomic::Ordering;

/// The blocks and artifacts in this host's copy of a shared ledger.
#[derive(Debug, Clone, Copy)]
pub struct StoredBlocks<'a>(pub(super) &'a BlockStore);

impl StoredBlocks<'_> {
    /// The ledger's id.
    #[must_use]
    pub const fn id(self) -> LedgerId {
        self.0.id
    }

    /// Number of records.
    #[must_use]
    pub fn records(self) -> u64 {
        self.0.records()
    }

    fn entry(self, position: u64) -> Result<Option<Entry>, LedgerError> {
        Ok(self.0.read(position, 1)?.pop())
    }

    /// The position from which on the ledger is shared. Earlier erasures happened before a server had the ledger.
    ///
    /// # Errors
    /// The copy cannot be read.
    pub fn shared_since(self) -> Result<u64, LedgerError> {
        let genesis = self.entry(0)?;
        if genesis.is_some_and(|genesis| genesis.envelope.principal.as_deref() == Some(SHARED)) {
            return Ok(0);
        }
        let leads = self.0.positions(&RecordQuery::Tagged(Tag::Leads))?;
        Ok(leads.first().copied().unwrap_or_else(|| self.records()))
    }

    /// The records that are named by the erasures at position `from` or later.
    ///
    /// # Errors
    /// The copy cannot be read.
    pub fn erased_since(self, from: u64) -> Result<RecordRanges, LedgerError> {
        let mut ranges = Vec::new();
        let erasures = self.0.positions(&RecordQuery::Tagged(Tag::Erasures))?;
        for position in erasures.into_iter().filter(|position| *position >= from) {
            ranges.extend(self.entry(position)?.into_iter().flat_map(named_by));
        }
        Ok(ranges.into_iter().collect())
    }

    /// The block that begins with the record `first`, without the bodies of `erased`.
    ///
    /// # Errors
    /// The ledger has stopped, or the copy is damaged. This includes a block that lacks other bodies: it must not
    /// replace the complete one in the log.
    pub fn block(self, first: u64, erased: &RecordRanges) -> Result<Block, LedgerError> {
        self.0.health.check()?;
        if self.0.closing.load(Ordering::Relaxed) {
            return Err(LedgerError::Closed);
        }
        let lacks = |record| {
            let what = format!("the content of record {record} is missing, but was not erased");
            LedgerError::damaged(self.0.files.segments(), 0, &what)
        };
        let (_, mut block) = self.0.block_of(first)?.ok_or_else(|| lacks(first))?;
        for (record, (envelope, body)) in (first..).zip(block.envelopes.iter().zip(&block.bodies)) {
            if *body == StoredBody::Absent
                && !erased.overlaps(record..record + 1)
                && Envelope::decode(envelope)
                    .is_ok_and(|envelope| envelope.body.is_some() && !may_be_left_out(&envelope))
            {
                return Err(lacks(record));
            }
        }
        erase_in(&mut block, first, erased.as_slice());
        Ok(block)
    }

    /// The names of all artifacts, including those that no block names yet.
    ///
    /// # Errors
    /// The disk cannot be read.
    pub fn artifacts(self) -> Result<Vec<Digest>, LedgerError> {
        let folder = self.0.files.artifacts();
        let names = self
            .0
            .files
            .disk
            .list(&folder)
            .map_err(LedgerError::read(&folder))?;
        Ok(names.iter().filter_map(|name| name.parse().ok()).collect())
    }

    /// The content of an artifact.
    ///
    /// # Errors
    /// The artifact is damaged, or the disk cannot be read.
    pub fn artifact(self, digest: &Digest) -> Result<Option<Bytes>, LedgerError> {
        self.0.artifact(digest)
    }
}
