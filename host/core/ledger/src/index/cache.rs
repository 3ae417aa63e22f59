//! The decoded blocks and the block tables that readers have used last.

use super::LocatedBlock;
use super::segment::{BlockTable, SegmentIndex};
use crate::decoded::DecodedBlock;
use crate::error::LedgerError;
use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;

/// Memory for decoded blocks, while each is read only once.
const CACHE_BYTES: usize = 4 << 20;
/// Further memory for blocks that readers need again. Each long queue is read at its own position, one event at a time.
const GROWTH_BYTES_MAX: usize = 60 << 20;
const DISPLACED_MAX: usize = 8192;
/// Number of block tables of full segments that are kept in memory. Each takes up to a few
/// megabytes.
const TABLES_MAX: usize = 2;

/// A cache of decoded blocks, first in, first out. Readers follow the writer, so they read the
/// newest blocks next.
#[derive(Debug, Default)]
pub(crate) struct BlockCache {
    blocks: HashMap<u64, Arc<DecodedBlock>>,
    /// Block numbers in insertion order, with the memory that each block takes.
    order: VecDeque<(u64, usize)>,
    bytes: usize,
    /// Blocks that had to leave. If one returns, the cache grows by its size.
    displaced: HashSet<u64>,
    growth: usize,
    /// Block locations of full segments.
    tables: VecDeque<Arc<BlockTable>>,
}

impl BlockCache {
    pub(crate) fn get(&self, number: u64) -> Option<Arc<DecodedBlock>> {
        self.blocks.get(&number).cloned()
    }

    /// Adds a block, and returns the blocks that it displaces. Freeing them takes time, so the caller
    /// should unlock the cache first.
    pub(crate) fn put(&mut self, number: u64, block: Arc<DecodedBlock>) -> Vec<Arc<DecodedBlock>> {
        let cost = block.cost_bytes();
        if let Some(same) = self.blocks.insert(number, block) {
            return vec![same];
        }
        if self.displaced.remove(&number) {
            self.growth = GROWTH_BYTES_MAX.min(self.growth + cost);
        } else if self.displaced.len() > DISPLACED_MAX {
            self.displaced.clear();
        }
        let mut displaced = Vec::new();
        self.order.push_back((number, cost));
        self.bytes += cost;
        // The newest block stays, even if it is too large. Otherwise a reader would decode it again
        // for each window.
        while self.bytes > CACHE_BYTES + self.growth
            && self.order.len() > 1
            && let Some((oldest, cost)) = self.order.pop_front()
        {
            displaced.extend(self.blocks.remove(&oldest));
            self.displaced.insert(oldest);
            self.bytes -= cost;
        }
        displaced
    }

    /// Adds a table and replaces the previous table of the same segment.
    pub(crate) fn put_places(&mut self, table: BlockTable) {
        self.tables.retain(|other| other.segment != table.segment);
        self.tables.push_back(Arc::new(table));
    }

    /// The location of the block that contains `record`, in the segment of `part`.
    pub(crate) fn locate(
        &mut self,
        part: &SegmentIndex,
        record: u64,
    ) -> Result<Option<LocatedBlock>, LedgerError> {
        if let Some(table) = self
            .tables
            .iter()
            .find(|table| table.segment == part.segment())
        {
            return Ok(table.find(record));
        }
        let table = Arc::new(part.blocks()?);
        self.tables.push_back(table.clone());
        if self.tables.len() > TABLES_MAX {
            self.tables.pop_front();
        }
        Ok(table.find(record))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decoded::{BodyLocation, DecodedRecord};
    use manes_format::record::{Envelope, RecordKind};

    /// Reads blocks of 3 MiB, and counts how often one was missing.
    fn misses(cache: &mut BlockCache, numbers: impl Iterator<Item = u64>) -> usize {
        let lines = vec![DecodedRecord {
            envelope: Arc::new(Envelope::new(RecordKind::Event, 0)),
            leaf: Default::default(),
            body: BodyLocation::InMemory(vec![0; 3 << 20].into()),
        }];
        let block = Arc::new(DecodedBlock { first: 0, lines });
        let missing = numbers.filter(|number| {
            let is_missing = cache.get(*number).is_none();
            cache.put(*number, block.clone());
            is_missing
        });
        missing.count()
    }

    #[test]
    fn readers_at_several_positions_stop_displacing_each_other() {
        assert!(misses(&mut BlockCache::default(), (0..10).cycle().take(1000)) <= 20);
    }

    #[test]
    fn the_cache_grows_only_for_repeated_reads_and_within_its_limit() {
        let mut cache = BlockCache::default();
        misses(&mut cache, 0..100);
        assert!(cache.bytes <= CACHE_BYTES);
        misses(&mut cache, 0..100);
        assert!((GROWTH_BYTES_MAX..=CACHE_BYTES + GROWTH_BYTES_MAX).contains(&cache.bytes));
    }
}
