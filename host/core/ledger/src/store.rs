//! Read access to a ledger's folder, shared by open ledgers and read-only ledgers.
//!
//! Only the writer adds durable blocks; all other code reads. The lock around the index is held
//! only for a lookup or an insertion, never during input or output.

use crate::api::{Entry, FlowRecords, READ_BYTES_MAX, RecordQuery};
use crate::decoded::{BodyLocation, DecodedBlock, DecodedRecord};
use crate::derived::DerivedFiles;
use crate::error::LedgerError;
use crate::files::LedgerFiles;
use crate::health::Health;
use crate::index::{
    BlockCache, BlockLocation, IndexEntry, LedgerIndex, LocatedBlock, OpenIndex, ScannedBlock,
    moved_name,
};
use crate::keystore::Keystore;
use crate::legacy;
use crate::packing::unpack;
use crate::positions::RecordPositions;
use crate::sealing::KnownKeys;
use bytes::Bytes;
use manes_format::block::Block;
use manes_format::ids::{Digest, LedgerId};
use manes_format::record::Envelope;
use manes_format::segment::Frames;
use manes_system::disk::read_if_exists;
use manes_system::disk::{OpenMode, read_range};
use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// Number of entries that are read at a time.
const WINDOW: usize = 1024;

/// Read access to a ledger's folder.
#[derive(Debug)]
pub(super) struct BlockStore {
    pub(super) id: LedgerId,
    pub(super) files: LedgerFiles,
    pub(super) health: Health,
    /// True while the disk lacks room.
    pub(super) is_full: AtomicBool,
    /// True while the log that several hosts share is not available.
    pub(super) awaits_log: AtomicBool,
    /// True when the ledger is being closed. The writer then stops waiting for the shared log.
    pub(super) closing: AtomicBool,
    /// The latest records, and the positions of the next ones.
    pub(super) places: RecordPositions,
    /// Held while an artifact is stored: two artifacts of the same name would write the same new file, and a cut of
    /// the shared log would miss the artifact.
    pub(super) artifacts: Mutex<()>,
    pub(super) keys: KnownKeys,
    index: RwLock<LedgerIndex>,
    cache: Mutex<BlockCache>,
}

impl BlockStore {
    pub(super) fn new(
        id: LedgerId,
        files: LedgerFiles,
        index: LedgerIndex,
        keystore: Option<Keystore>,
    ) -> Self {
        Self {
            keys: KnownKeys::new(keystore),
            id,
            files,
            health: Health::default(),
            is_full: AtomicBool::new(false),
            awaits_log: AtomicBool::new(false),
            closing: AtomicBool::new(false),
            places: RecordPositions::new(index.records()),
            artifacts: Mutex::default(),
            index: RwLock::new(index),
            cache: Mutex::default(),
        }
    }

    fn index(&self) -> RwLockReadGuard<'_, LedgerIndex> {
        self.index.read()
    }

    /// Adds a durable block with the envelopes of its records.
    pub(super) fn push<'a>(
        &self,
        place: BlockLocation,
        hash: Digest,
        envelopes: impl IntoIterator<Item = &'a Envelope>,
    ) {
        self.index.write().push(place, hash, envelopes);
    }

    /// Adds a block that a scan has verified.
    pub(super) fn found(&self, found: &ScannedBlock) {
        self.index.write().found(found);
    }

    /// Calls `keep` with the part of the index that is stored for the next start, if this ledger
    /// has a folder for derived files.
    pub(super) fn keep(&self, keep: impl FnOnce(&DerivedFiles, &OpenIndex)) {
        if let Some((derived, last)) = self.index().saved_part() {
            keep(derived, last);
        }
    }

    pub(super) fn derived(&self) -> Option<DerivedFiles> {
        self.index()
            .saved_part()
            .map(|(derived, _)| derived.clone())
    }

    /// Frees the memory of the latest records. The writer calls this while no new records arrive.
    pub(super) fn free_memory(&self) {
        self.places.free_memory(self.records());
        *self.cache.lock() = BlockCache::default();
    }

    /// Positions of the durable records that match the query, in ascending order.
    pub(super) fn positions(&self, about: &RecordQuery) -> Result<Vec<u64>, LedgerError> {
        let (closed, last) = self.index().about(about);
        let mut positions = Vec::new();
        for part in closed {
            positions.extend(part.about(about)?);
        }
        positions.extend(last);
        if let RecordQuery::Roots { last, .. } = about {
            positions.drain(..positions.len().saturating_sub(*last));
        }
        Ok(positions)
    }

    pub(super) fn records(&self) -> u64 {
        self.index().records()
    }

    pub(super) fn segments(&self) -> Vec<Range<u64>> {
        self.index().segments()
    }

    pub(super) fn block_hashes_from(&self, mut first: u64) -> Result<Vec<Digest>, LedgerError> {
        let (closed, last) = self.index().hashes();
        let mut hashes = Vec::new();
        let skipped = |count| usize::try_from(count).unwrap_or(usize::MAX);
        for part in closed {
            if first < part.block_count() {
                hashes.extend(part.hashes()?.into_iter().skip(skipped(first)));
            }
            first = first.saturating_sub(part.block_count());
        }
        hashes.extend(last.into_iter().skip(skipped(first)));
        Ok(hashes)
    }

    /// Flows that have records in `segment` and no record at index `until` or later. `None` if the
    /// segment does not exist.
    pub(super) fn old_flows(
        &self,
        segment: u32,
        until: u64,
    ) -> Result<Option<Vec<FlowRecords>>, LedgerError> {
        // All of this needs one lock: the last segment may become full a moment later.
        let index = self.index();
        let closed = index.closed(segment);
        let last = index.last_flows(segment);
        let later = index.closed_since(until);
        let young = index.young_flows(until);
        drop(index);
        let flows = match (closed, last) {
            (Some(part), _) => part.flows()?,
            (None, Some(flows)) => flows,
            (None, None) => return Ok(None),
        };
        let mut old = Vec::new();
        for (flow, records) in flows {
            let mut is_young = young.contains(&flow);
            for part in later
                .iter()
                .filter(|part| part.may_have(&RecordQuery::Flow(flow)))
            {
                is_young |= part
                    .about(&RecordQuery::Flow(flow))?
                    .last()
                    .is_some_and(|last| *last >= until);
            }
            if !is_young {
                old.push((flow, records));
            }
        }
        Ok(Some(old))
    }

    /// Index of the first record with this time or a later one.
    pub(super) fn first_since(&self, time_ns: u64) -> Result<u64, LedgerError> {
        let Range {
            start: mut next,
            end,
        } = self.index().records_since(time_ns);
        while next < end {
            let entries = self.read(next, WINDOW)?;
            let Some(last) = entries.last() else { break };
            if let Some(entry) = entries
                .iter()
                .find(|entry| entry.envelope.time_ns >= time_ns)
            {
                return Ok(entry.index);
            }
            next = last.index + 1;
        }
        Ok(next)
    }

    /// Hashes of the blocks in a segment, as far as this process knows them.
    pub(super) fn block_hashes_of(&self, segment: u32) -> Result<Vec<Digest>, LedgerError> {
        let index = self.index();
        let closed = index.closed(segment);
        let last = index.last_hashes(segment);
        drop(index);
        match (closed, last) {
            (Some(part), _) => part.hashes(),
            (None, last) => Ok(last.unwrap_or_default()),
        }
    }

    /// Updates the locations of a segment's blocks after they have moved.
    pub(super) fn update_block_locations(
        &self,
        segment: u32,
        blocks: Vec<(BlockLocation, Digest)>,
    ) {
        let index = self.index();
        let closed = index.closed(segment);
        let derived = index.saved_part().map(|(derived, _)| derived.clone());
        drop(index);
        let Some(part) = closed else {
            return self.index.write().set_last_places(segment, &blocks);
        };
        if let Some(derived) = derived {
            derived.save(&moved_name(segment), &blocks);
        }
        self.cache.lock().put_places(part.with_places(blocks));
    }

    pub(super) fn find(&self, record: u64) -> Result<Option<LocatedBlock>, LedgerError> {
        // The index is not locked while a table is read.
        let holder = self.index().find(record);
        match holder {
            Some(IndexEntry::Open(located)) => Ok(Some(located)),
            Some(IndexEntry::Closed(part)) => self.cache.lock().locate(&part, record),
            None => Ok(None),
        }
    }

    pub(super) fn block_of(&self, record: u64) -> Result<Option<(u64, Block)>, LedgerError> {
        self.read_verified(record, |located| {
            let block = self.load(located)?;
            // This only checks a copy: the caller needs the original bytes.
            self.prove(block.clone(), located)?;
            Ok((located.number, block))
        })
    }

    /// Reads the block that contains `record`. If the block is not at its known location, searches
    /// for it, because erasing bodies moves blocks.
    fn read_verified<T>(
        &self,
        record: u64,
        read: impl Fn(&LocatedBlock) -> Result<T, LedgerError>,
    ) -> Result<Option<T>, LedgerError> {
        let Some(located) = self.find(record)? else {
            return Ok(None);
        };
        match read(&located) {
            Err(error @ LedgerError::Damaged { .. }) => match self.find_moved(&located)? {
                Some(moved) => read(&moved).map(Some),
                None => Err(error),
            },
            read => read.map(Some),
        }
    }

    pub(super) fn artifact(&self, digest: &Digest) -> Result<Option<Bytes>, LedgerError> {
        let path = self.files.artifact(digest);
        let Some(bytes) = self.read_file(&path)? else {
            return Ok(None);
        };
        if Digest::of(&bytes) != *digest {
            return Err(LedgerError::damaged(
                path,
                0,
                "its content does not match its name",
            ));
        }
        Ok(Some(bytes.into()))
    }

    fn decoded(&self, located: &LocatedBlock) -> Result<Arc<DecodedBlock>, LedgerError> {
        let cached = self.cache.lock().get(located.number);
        if let Some(block) = cached {
            return Ok(block);
        }
        let block = Arc::new(self.prove(self.load(located)?, located)?);
        let _displaced = self.cache.lock().put(located.number, block.clone());
        Ok(block)
    }

    fn prove(&self, block: Block, located: &LocatedBlock) -> Result<DecodedBlock, LedgerError> {
        DecodedBlock::proved(block, &located.hash)
            .map_err(|what| self.damaged(&located.place, what))
    }

    fn load(&self, located: &LocatedBlock) -> Result<Block, LedgerError> {
        let path = self.files.segment(located.place.segment);
        let file = self
            .files
            .disk
            .open(&path, OpenMode::Read)
            .map_err(LedgerError::read(&path))?;
        let frame = read_range(&*file, located.place.offset, located.place.length as usize)
            .map_err(LedgerError::read(&path))?;
        let payload = match Frames::starting_at(&frame, 0).next() {
            Some(Ok(found)) => found.payload,
            Some(Err(_)) | None => {
                return Err(self.damaged(
                    &located.place,
                    "the block has changed since it was verified",
                ));
            }
        };
        unpack(&*file, payload, located.place.offset)
            .map_err(LedgerError::read(&path))?
            .and_then(|block| Block::decode(&block))
            .map_err(|_| self.damaged(&located.place, "the block is malformed"))
    }

    fn damaged(&self, place: &BlockLocation, what: &str) -> LedgerError {
        LedgerError::damaged(self.files.segment(place.segment), place.offset, what)
    }

    fn body(&self, line: &DecodedRecord) -> Result<Option<Bytes>, LedgerError> {
        Ok(match &line.body {
            BodyLocation::NotStored => None,
            BodyLocation::InMemory(bytes) => Some(bytes.clone()),
            BodyLocation::Blob { salt, digest } => {
                Some(legacy::body(&self.files, &line.envelope, salt, digest)?)
            }
        })
    }

    fn read_file(&self, path: &Path) -> Result<Option<Vec<u8>>, LedgerError> {
        read_if_exists(self.files.disk.as_ref(), path).map_err(LedgerError::read(path))
    }
}

impl BlockStore {
    pub(super) fn read(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError> {
        let mut entries = self.read_stored(from, max)?;
        for entry in &mut entries {
            if let Some(body) = &entry.body {
                entry.hidden = self.hidden(body)?.map(Arc::new);
            }
        }
        Ok(entries)
    }

    /// Reads entries without looking for their sealed credentials.
    pub(super) fn read_stored(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError> {
        let mut entries = Vec::new();
        let mut next = from;
        let mut bytes = 0;
        while entries.len() < max && bytes < READ_BYTES_MAX {
            let block = match self.places.find(next) {
                Some(batch) => batch,
                None => match self.read_verified(next, |located| self.decoded(located))? {
                    Some(block) => block,
                    None => break,
                },
            };
            for (index, line) in block.from(next).take(max - entries.len()) {
                let body = self.body(line)?;
                bytes += body.as_ref().map_or(0, Bytes::len);
                entries.push(line.entry(index, body));
                next = index + 1;
                if bytes >= READ_BYTES_MAX {
                    break;
                }
            }
        }
        Ok(entries)
    }

    /// The reason why no more records will follow.
    pub(super) fn ended(&self) -> LedgerError {
        self.health.check().err().unwrap_or(LedgerError::Closed)
    }
}
