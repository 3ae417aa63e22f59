//! Finds records without reading all earlier ones: the location of each block, and the records of
//! each flow.
//!
//! An index is derived from the blocks. It has one part for each segment. The part of a full
//! segment does not change any more and is stored in a file, so that the host's memory does not
//! grow with the ledger. The last part is in memory.
//!
//! Invariant: the index contains only durable blocks. It is extended after the sync and before the
//! new length is published. So a reader that sees a length can read up to it.

mod cache;
mod growing;
mod segment;

use crate::api::{FlowRecords, RecordQuery};
use crate::derived::DerivedFiles;
pub(super) use cache::BlockCache;
use growing::GrowingIndex;
use manes_format::ids::{ActivationId, Digest, FlowId};
use manes_format::record::Envelope;
use segment::SegmentIndex;
pub(super) use segment::moved_name;
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::sync::Arc;

/// Location of a block's frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct BlockLocation {
    /// Index of its first record in the ledger.
    pub(super) first: u64,
    pub(super) segment: u32,
    /// Size of the frame, including its head.
    pub(super) length: u32,
    /// Offset of the frame in the segment.
    pub(super) offset: u64,
}

/// A block that a scan has verified.
#[derive(Debug, Clone)]
pub(super) struct ScannedBlock {
    pub(super) place: BlockLocation,
    pub(super) hash: Digest,
    pub(super) envelopes: Vec<Envelope>,
}

/// A block's location, its number in ledger order and its hash.
#[derive(Debug, Clone, Copy)]
pub(super) struct LocatedBlock {
    pub(super) number: u64,
    pub(super) place: BlockLocation,
    pub(super) hash: Digest,
}

/// The part of an index that contains a record.
#[derive(Debug)]
pub(super) enum IndexEntry {
    /// The last part. It gives the location of the block.
    Open(LocatedBlock),
    /// The part of a full segment.
    Closed(Arc<SegmentIndex>),
}

/// All durable blocks in ledger order, and data to find their records by flow, kind and id.
#[derive(Debug, Default)]
pub(super) struct LedgerIndex {
    /// Parts of the full segments, by segment number.
    closed: Vec<Arc<SegmentIndex>>,
    last: OpenIndex,
    /// Where full parts are stored. Without this, they stay in memory.
    derived: Option<DerivedFiles>,
}

/// The part of an index that grows. A host stores it for its next start.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct OpenIndex {
    part: GrowingIndex,
    /// Running attempts with their flows, because records of calls do not name a flow.
    running: HashMap<ActivationId, FlowId>,
}

impl LedgerIndex {
    /// An empty index that stores its full parts in `derived`.
    pub(super) fn new(derived: Option<DerivedFiles>) -> Self {
        Self {
            derived,
            ..Self::default()
        }
    }

    /// Loads the index that an earlier host stored. `None` if a part is missing or damaged.
    pub(super) fn resume(derived: DerivedFiles, last: OpenIndex) -> Option<Self> {
        let mut closed = Vec::new();
        let mut blocks = 0;
        let mut records = 0;
        for segment in 0..last.part.segment() {
            let part = SegmentIndex::open(&derived, segment)
                .filter(|part| part.follows(blocks, records))?;
            (blocks, records) = part.end();
            closed.push(Arc::new(part));
        }
        let fits = last.part.follows(blocks, records);
        fits.then_some(Self {
            closed,
            last,
            derived: Some(derived),
        })
    }

    /// Adds the next block.
    pub(super) fn push<'a>(
        &mut self,
        place: BlockLocation,
        hash: Digest,
        envelopes: impl IntoIterator<Item = &'a Envelope>,
    ) {
        let OpenIndex { part, running } = &mut self.last;
        if place.segment != part.segment() {
            let full = part.next(place.segment);
            self.closed
                .push(Arc::new(SegmentIndex::new(&full, self.derived.as_ref())));
        }
        part.push(place, hash, envelopes, running);
    }

    /// Adds a block that a scan has verified.
    pub(super) fn found(
        &mut self,
        ScannedBlock {
            place,
            hash,
            envelopes,
        }: &ScannedBlock,
    ) {
        self.push(*place, *hash, envelopes);
    }

    /// The part that a host stores for its next start, and where to store it.
    pub(super) const fn saved_part(&self) -> Option<(&DerivedFiles, &OpenIndex)> {
        match &self.derived {
            Some(derived) => Some((derived, &self.last)),
            None => None,
        }
    }

    /// The last block, if it is in the last segment.
    pub(super) fn last(&self) -> Option<LocatedBlock> {
        self.last.part.last()
    }

    /// Number of records.
    pub(super) const fn records(&self) -> u64 {
        self.last.part.records()
    }

    /// The part that contains `record`.
    pub(super) fn find(&self, record: u64) -> Option<IndexEntry> {
        if let Some(located) = self.last.part.find(record) {
            return Some(IndexEntry::Open(located));
        }
        let place = self.closed.partition_point(|part| part.end().1 <= record);
        self.closed.get(place).cloned().map(IndexEntry::Closed)
    }

    /// The parts of full segments that may have matching records, and the matching records of the
    /// last part.
    pub(super) fn about(&self, about: &RecordQuery) -> (Vec<Arc<SegmentIndex>>, Vec<u64>) {
        let closed = self
            .closed
            .iter()
            .filter(|part| part.may_have(about))
            .cloned();
        (closed.collect(), self.last.part.about(about))
    }

    /// The indexes of the records in each segment.
    pub(super) fn segments(&self) -> Vec<Range<u64>> {
        let closed = self.closed.iter().map(|part| part.records());
        closed.chain([self.last.part.range()]).collect()
    }

    /// The part of a full segment.
    pub(super) fn closed(&self, segment: u32) -> Option<Arc<SegmentIndex>> {
        self.closed.get(segment as usize).cloned()
    }

    /// The flows of the last segment, if `segment` is its number.
    pub(super) fn last_flows(&self, segment: u32) -> Option<Vec<FlowRecords>> {
        (segment == self.last.part.segment()).then(|| self.last.part.flows())
    }

    /// The parts of full segments with records at `from` or later.
    pub(super) fn closed_since(&self, from: u64) -> Vec<Arc<SegmentIndex>> {
        self.closed
            .iter()
            .filter(|part| part.end().1 > from)
            .cloned()
            .collect()
    }

    /// Flows of the last segment that have a record at `from` or later.
    pub(super) fn young_flows(&self, from: u64) -> HashSet<FlowId> {
        self.last.part.young_flows(from)
    }

    /// The range of records in which to search for the first one with this time or a later one. If
    /// no full segment has such a record, this is the last segment.
    pub(super) fn records_since(&self, time_ns: u64) -> Range<u64> {
        let part = self
            .closed
            .iter()
            .find(|part| part.latest_ns() >= time_ns)
            .map(|part| part.records());
        part.unwrap_or_else(|| self.last.part.range())
    }

    /// Hashes of the blocks in the last segment, if `segment` is its number.
    pub(super) fn last_hashes(&self, segment: u32) -> Option<Vec<Digest>> {
        (segment == self.last.part.segment()).then(|| self.last.part.hashes().collect())
    }

    /// Updates the locations of the blocks in the last segment, after they have moved.
    pub(super) fn set_last_places(&mut self, segment: u32, blocks: &[(BlockLocation, Digest)]) {
        if segment == self.last.part.segment() {
            self.last.part.set_places(blocks);
        }
    }

    /// The parts of full segments, and the hashes of the blocks in the last part.
    pub(super) fn hashes(&self) -> (Vec<Arc<SegmentIndex>>, Vec<Digest>) {
        (self.closed.clone(), self.last.part.hashes().collect())
    }
}
