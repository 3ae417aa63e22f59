//! The index of a full segment: tables with rows of equal width. Tables that are searched are
//! sorted.
//!
//! The tables are stored in a file, in pages with checksums. So a lookup reads little, and damage
//! is never returned as a result. Each record that is found here is checked when its block is read.

use super::growing::{GrowingIndex, RecordRange, id_prefix};
use super::{BlockLocation, LocatedBlock};
use crate::api::{FlowRecords, RecordQuery};
use crate::derived::DerivedFiles;
use crate::error::LedgerError;
use crate::tag::TagKey;
use manes_format::ids::{Digest, FlowId};
use manes_system::disk::{DiskFile, read_range};
use std::ops::Range;
use std::path::{Path, PathBuf};

/// First bytes of a file. They change with the file's layout.
const MAGIC: [u8; 8] = *b"MNSIDX6\n";
const PAGE_BYTES: usize = 4096;
/// Size of a page's checksum.
const SUM_BYTES: usize = 8;
/// Filter bits for each flow. With these, the filter wrongly reports about one of a hundred missing
/// flows as present.
const FILTER_BITS: usize = 10;
/// Bits that each flow sets.
const FILTER_HASHES: u64 = 7;

/// The tables, in file order.
#[derive(Debug, Clone, Copy)]
enum IndexTable {
    /// First record, offset, length, hash.
    Blocks,
    /// Flow, number of its first row in `Runs`. Sorted.
    Flows,
    /// First record, count.
    Runs,
    /// First bytes of an activation's id, its start. Sorted.
    Activations,
    Roots,
    Deployments,
    Letters,
    Memory,
    /// Tag, record. Sorted.
    Tagged,
    /// Bloom filter of the flows and tags. It excludes most of those that are not in this segment.
    Filter,
}

/// Row width of each table, in bytes.
const WIDTHS: [u64; 10] = [52, 20, 8, 12, 4, 4, 4, 4, 20, 8];
/// Bytes before the tables: magic, four numbers, and the number of rows of each table.
const HEAD_BYTES: usize = 8 + 8 * (4 + WIDTHS.len());

/// Where the tables are stored.
#[derive(Debug)]
enum TableStorage {
    Memory(Vec<u8>),
    File {
        derived: DerivedFiles,
        path: PathBuf,
        sums: Vec<u8>,
        length: u64,
    },
}

/// The index of a full segment.
#[derive(Debug)]
pub(in super::super) struct SegmentIndex {
    segment: u32,
    first_block: u64,
    first: u64,
    end: u64,
    /// The latest time of its records.
    latest_ns: u64,
    /// Number of rows of each table.
    counts: [u64; 10],
    source: TableStorage,
    /// Kept in memory, because they are few and often needed.
    deployments: Vec<u64>,
    filter: Vec<u64>,
}

/// Block locations of a full segment.
#[derive(Debug)]
pub(in super::super) struct BlockTable {
    pub(super) segment: u32,
    first_block: u64,
    rows: Vec<(BlockLocation, Digest)>,
}

/// Reads little-endian numbers and byte strings from a row.
struct RowReader<'a>(&'a [u8]);

impl<'a> RowReader<'a> {
    fn bytes(&mut self, count: usize) -> &'a [u8] {
        let (head, rest) = self.0.split_at_checked(count).unwrap_or((self.0, &[]));
        self.0 = rest;
        head
    }

    fn number(&mut self, bytes: usize) -> u64 {
        self.bytes(bytes)
            .iter()
            .rev()
            .fold(0, |number, byte| number << 8 | u64::from(*byte))
    }

    fn array<const N: usize>(&mut self) -> [u8; N] {
        self.bytes(N).first_chunk().copied().unwrap_or([0; N])
    }
}

/// The bits that a flow or tag sets in a filter, as word numbers and masks. Its id needs no further
/// hashing, because it is a hash.
fn filter_bits(id: [u8; 16], words: usize) -> impl Iterator<Item = (usize, u64)> {
    let first = id_prefix(&id);
    let step = id_prefix(id.get(8..).unwrap_or_default()) | 1;
    (0..FILTER_HASHES).map(move |turn| {
        let bit = first.wrapping_add(turn.wrapping_mul(step)) % (words as u64 * 64).max(1);
        ((bit / 64) as usize, 1 << (bit % 64))
    })
}

fn filter(part: &GrowingIndex) -> Vec<u64> {
    let mut ids: Vec<_> = part.tagged.iter().map(|(tag, _)| *tag).collect();
    ids.dedup();
    ids.extend(part.flows.keys().map(|flow| flow.0));
    let count = (ids.len() * FILTER_BITS).div_ceil(64);
    let mut words = vec![0_u64; count];
    for (word, bit) in ids.into_iter().flat_map(|id| filter_bits(id, count)) {
        if let Some(word) = words.get_mut(word) {
            *word |= bit;
        }
    }
    words
}

/// Encodes the tables of a part in the file format.
fn encode(part: &GrowingIndex, filter: &[u64]) -> ([u64; 10], Vec<u8>) {
    let mut activations = part.activations.clone();
    activations.sort_unstable();
    let runs: usize = part.flows.values().map(Vec::len).sum();
    let flows = part.flows.len();
    let lists = [&part.roots, &part.deployments, &part.letters, &part.memory];
    let [roots, deployments, letters, memory] = lists.map(Vec::len);
    let counts = [
        part.blocks.len(),
        flows,
        runs,
        activations.len(),
        roots,
        deployments,
        letters,
        memory,
        part.tagged.len(),
        filter.len(),
    ];
    let counts = counts.map(|count| count as u64);
    let mut out = Vec::with_capacity(
        HEAD_BYTES + part.blocks.len() * 52 + flows * 40 + activations.len() * 12,
    );
    let relative = |index: u64| ((index - part.first) as u32).to_le_bytes();
    out.extend(MAGIC);
    for number in [part.first_block, part.first, part.end, part.latest_ns] {
        out.extend(number.to_le_bytes());
    }
    counts
        .iter()
        .for_each(|count| out.extend(count.to_le_bytes()));
    for (place, hash) in &part.blocks {
        out.extend(place.first.to_le_bytes());
        out.extend(place.offset.to_le_bytes());
        out.extend(place.length.to_le_bytes());
        out.extend(hash.0);
    }
    let mut run = 0_u32;
    for (flow, runs) in &part.flows {
        out.extend(flow.0);
        out.extend(run.to_le_bytes());
        run += runs.len() as u32;
    }
    for RecordRange { from, count } in part.flows.values().flatten() {
        out.extend(relative(*from));
        out.extend(count.to_le_bytes());
    }
    for (id, start) in activations {
        out.extend(id.to_be_bytes());
        out.extend(relative(start));
    }
    lists
        .into_iter()
        .flatten()
        .for_each(|index| out.extend(relative(*index)));
    for (tag, index) in &part.tagged {
        out.extend(tag);
        out.extend(relative(*index));
    }
    filter
        .iter()
        .for_each(|word| out.extend(word.to_le_bytes()));
    (counts, out)
}

fn sum(page: &[u8]) -> [u8; SUM_BYTES] {
    Digest::of(page)
        .0
        .first_chunk()
        .copied()
        .unwrap_or_default()
}

impl SegmentIndex {
    /// The index of a full segment. Stored in a file, if there is a folder for derived files.
    pub(super) fn new(part: &GrowingIndex, derived: Option<&DerivedFiles>) -> Self {
        let filter = filter(part);
        let (counts, tables) = encode(part, &filter);
        let stored = derived.and_then(|derived| {
            derived.remove(&derived.path(&moved_name(part.segment)));
            let sums: Vec<u8> = tables.chunks(PAGE_BYTES).flat_map(sum).collect();
            let length = tables.len() as u64;
            derived.store(
                &name(part.segment),
                &[&tables[..], &sums, &length.to_le_bytes()].concat(),
                true,
            )?;
            Some(TableStorage::File {
                derived: derived.clone(),
                path: derived.path(&name(part.segment)),
                sums,
                length,
            })
        });
        Self {
            segment: part.segment,
            first_block: part.first_block,
            first: part.first,
            end: part.end,
            latest_ns: part.latest_ns,
            counts,
            source: stored.unwrap_or(TableStorage::Memory(tables)),
            deployments: part.deployments.clone(),
            filter,
        }
    }

    /// Opens the index that an earlier process stored. `None` if it is missing, torn or of another
    /// version.
    pub(super) fn open(derived: &DerivedFiles, segment: u32) -> Option<Self> {
        let path = derived.path(&name(segment));
        let file = derived.open(&path)?;
        let whole = file.length().ok()?;
        let length = RowReader(&read(&*file, whole.checked_sub(8)?, 8)?).number(8);
        let sums = read(
            &*file,
            length,
            usize::try_from(whole.checked_sub(length + 8)?).ok()?,
        )?;
        if sums.len() != (length as usize).div_ceil(PAGE_BYTES) * SUM_BYTES {
            return None;
        }
        let source = TableStorage::File {
            derived: derived.clone(),
            path,
            sums,
            length,
        };
        let head = source.bytes(0, HEAD_BYTES as u64).ok()?;
        Self::read(segment, &head, source)
    }

    fn read(segment: u32, head: &[u8], source: TableStorage) -> Option<Self> {
        let mut fields = RowReader(head.strip_prefix(&MAGIC)?);
        let [first_block, first, end, latest_ns] = [(); 4].map(|()| fields.number(8));
        let counts = [(); 10].map(|()| fields.number(8));
        let mut read = Self {
            segment,
            first_block,
            first,
            end,
            latest_ns,
            counts,
            source,
            deployments: Vec::new(),
            filter: Vec::new(),
        };
        read.deployments = read.list(IndexTable::Deployments).ok()?;
        let filter = read.rows(IndexTable::Filter, 0, u64::MAX).ok()?;
        read.filter = filter
            .chunks_exact(8)
            .map(|word| RowReader(word).number(8))
            .collect();
        Some(read)
    }

    pub(super) const fn segment(&self) -> u32 {
        self.segment
    }

    pub(super) const fn latest_ns(&self) -> u64 {
        self.latest_ns
    }

    /// Indexes of its records.
    pub(super) const fn records(&self) -> Range<u64> {
        self.first..self.end
    }

    /// Number of blocks and of records up to the end of this segment.
    pub(super) const fn end(&self) -> (u64, u64) {
        (self.first_block + self.counts[0], self.end)
    }

    /// True if exactly so many blocks and records come before this segment.
    pub(super) const fn follows(&self, blocks: u64, records: u64) -> bool {
        self.first_block == blocks && self.first == records
    }

    /// Reads rows of a table.
    fn rows(&self, table: IndexTable, from: u64, count: u64) -> Result<Vec<u8>, LedgerError> {
        let width = |place: usize| WIDTHS.get(place).copied().unwrap_or_default();
        let rows = |place: usize| self.counts.get(place).copied().unwrap_or_default();
        let place = table as usize;
        let begins: u64 = HEAD_BYTES as u64
            + (0..place)
                .map(|place| width(place) * rows(place))
                .sum::<u64>();
        let count = count.min(rows(place).saturating_sub(from));
        self.source
            .bytes(begins + from * width(place), count * width(place))
    }

    fn count(&self, table: IndexTable) -> u64 {
        self.counts.get(table as usize).copied().unwrap_or_default()
    }

    /// Number of the first row of a sorted table whose first bytes are not less than `key`.
    fn at_least(&self, table: IndexTable, key: &[u8]) -> Result<u64, LedgerError> {
        let mut low = 0;
        let mut high = self.count(table);
        while low < high {
            let middle = low.midpoint(high);
            match self.rows(table, middle, 1)?.get(..key.len()) < Some(key) {
                true => low = middle + 1,
                false => high = middle,
            }
        }
        Ok(low)
    }

    fn list(&self, table: IndexTable) -> Result<Vec<u64>, LedgerError> {
        self.relative_positions(table, 0, u64::MAX)
    }

    fn relative_positions(
        &self,
        table: IndexTable,
        from: u64,
        count: u64,
    ) -> Result<Vec<u64>, LedgerError> {
        let rows = self.rows(table, from, count)?;
        Ok(rows
            .chunks_exact(4)
            .map(|row| self.first + RowReader(row).number(4))
            .collect())
    }

    /// The blocks of this segment, with the given locations.
    pub(in super::super) const fn with_places(
        &self,
        rows: Vec<(BlockLocation, Digest)>,
    ) -> BlockTable {
        BlockTable {
            segment: self.segment,
            first_block: self.first_block,
            rows,
        }
    }

    pub(super) fn blocks(&self) -> Result<BlockTable, LedgerError> {
        let segment = self.segment;
        if let TableStorage::File { derived, .. } = &self.source
            && let Some(moved) = derived.load(&moved_name(segment))
        {
            return Ok(self.with_places(moved));
        }
        let row = |row: &[u8]| {
            let mut fields = RowReader(row);
            let first = fields.number(8);
            let offset = fields.number(8);
            let length = fields.number(4) as u32;
            (
                BlockLocation {
                    first,
                    segment,
                    length,
                    offset,
                },
                Digest(fields.array()),
            )
        };
        Ok(self.with_places(
            self.rows(IndexTable::Blocks, 0, u64::MAX)?
                .chunks_exact(52)
                .map(row)
                .collect(),
        ))
    }

    /// Hashes of its blocks.
    pub(in super::super) fn hashes(&self) -> Result<Vec<Digest>, LedgerError> {
        Ok(self
            .blocks()?
            .rows
            .into_iter()
            .map(|(_, hash)| hash)
            .collect())
    }

    pub(in super::super) fn block_count(&self) -> u64 {
        self.count(IndexTable::Blocks)
    }

    /// False if this segment has no matching records.
    pub(in super::super) fn may_have(&self, about: &RecordQuery) -> bool {
        let is_set =
            |(word, bit): (usize, u64)| self.filter.get(word).is_some_and(|word| word & bit != 0);
        match about {
            RecordQuery::Flow(flow) => filter_bits(flow.0, self.filter.len()).all(is_set),
            RecordQuery::Tagged(tag) => filter_bits(tag.key(), self.filter.len()).all(is_set),
            RecordQuery::Deployments => !self.deployments.is_empty(),
            RecordQuery::DeadLetters => self.count(IndexTable::Letters) > 0,
            RecordQuery::Memory => self.count(IndexTable::Memory) > 0,
            RecordQuery::Roots { .. } | RecordQuery::Id(_) => true,
        }
    }

    /// Positions of the matching records, in ascending order.
    pub(in super::super) fn about(&self, about: &RecordQuery) -> Result<Vec<u64>, LedgerError> {
        match about {
            RecordQuery::Deployments => Ok(self.deployments.clone()),
            RecordQuery::DeadLetters => self.list(IndexTable::Letters),
            RecordQuery::Memory => self.list(IndexTable::Memory),
            RecordQuery::Flow(flow) => self.flow(flow),
            RecordQuery::Tagged(tag) => self.tagged(tag.key()),
            RecordQuery::Roots { before, .. } if *before <= self.first => Ok(Vec::new()),
            RecordQuery::Roots { last, before } => {
                let last = *last as u64;
                let mut end = self.count(IndexTable::Roots);
                // Only one segment has records on both sides of `before`.
                if *before < self.end {
                    let all = self.list(IndexTable::Roots)?;
                    end = all.partition_point(|root| root < before) as u64;
                }
                let from = end.saturating_sub(last);
                self.relative_positions(IndexTable::Roots, from, end - from)
            }
            RecordQuery::Id(id) => {
                let mut found = Vec::new();
                for place in self.at_least(IndexTable::Flows, &id.smallest_id())?.. {
                    let row = self.rows(IndexTable::Flows, place, 1)?;
                    if !row.get(..16).is_some_and(|flow| id.matches(flow)) {
                        break;
                    }
                    found.extend(self.runs(&row, place)?.first().map(|run| run.from));
                }
                let begins: [u8; 16] = id.smallest_id();
                for place in self.at_least(
                    IndexTable::Activations,
                    begins.first_chunk::<8>().unwrap_or(&[0; 8]),
                )?..
                {
                    let row = self.rows(IndexTable::Activations, place, 1)?;
                    if !row
                        .get(..8)
                        .is_some_and(|activation| id.matches(activation))
                    {
                        break;
                    }
                    found.push(self.first + RowReader(row.get(8..).unwrap_or_default()).number(4));
                }
                found.sort_unstable();
                Ok(found)
            }
        }
    }

    /// All flows with their records.
    pub(in super::super) fn flows(&self) -> Result<Vec<FlowRecords>, LedgerError> {
        let flows = self.rows(IndexTable::Flows, 0, u64::MAX)?;
        let run_rows = self.rows(IndexTable::Runs, 0, u64::MAX)?;
        let runs: Vec<Range<u64>> = run_rows
            .chunks_exact(8)
            .map(|row| self.run(row).positions())
            .collect();
        let mut all = Vec::with_capacity(flows.len() / 20);
        let mut rows = flows.chunks_exact(20).map(RowReader).peekable();
        while let Some(mut row) = rows.next() {
            let flow = FlowId(row.array());
            let from = row.number(4) as usize;
            let until = rows.peek().map_or(runs.len(), |next| {
                RowReader(next.0.get(16..).unwrap_or_default()).number(4) as usize
            });
            all.push((flow, runs.get(from..until).unwrap_or_default().to_vec()));
        }
        Ok(all)
    }

    fn run(&self, row: &[u8]) -> RecordRange {
        let mut fields = RowReader(row);
        RecordRange {
            from: self.first + fields.number(4),
            count: fields.number(4) as u32,
        }
    }

    fn tagged(&self, tag: TagKey) -> Result<Vec<u64>, LedgerError> {
        const ROWS_AT_ONCE: u64 = 64;
        let first = self.at_least(IndexTable::Tagged, &tag)?;
        let mut found = Vec::new();
        loop {
            let known = found.len() as u64;
            let rows = self.rows(IndexTable::Tagged, first + known, ROWS_AT_ONCE)?;
            let own = rows
                .chunks_exact(20)
                .map_while(|row| row.strip_prefix(&tag));
            found.extend(own.map(|index| self.first + RowReader(index).number(4)));
            if (found.len() as u64) < known + ROWS_AT_ONCE {
                return Ok(found);
            }
        }
    }

    fn flow(&self, flow: &FlowId) -> Result<Vec<u64>, LedgerError> {
        let place = self.at_least(IndexTable::Flows, &flow.0)?;
        let row = self.rows(IndexTable::Flows, place, 1)?;
        if row.get(..16) != Some(&flow.0[..]) {
            return Ok(Vec::new());
        }
        Ok(self
            .runs(&row, place)?
            .into_iter()
            .flat_map(RecordRange::positions)
            .collect())
    }

    /// The record ranges of the flow in `row`, which is row number `place` of its table.
    fn runs(&self, row: &[u8], place: u64) -> Result<Vec<RecordRange>, LedgerError> {
        let run = |row: &[u8]| RowReader(row.get(16..).unwrap_or_default()).number(4);
        let next = self.rows(IndexTable::Flows, place + 1, 1)?;
        let from = run(row);
        let until = if next.is_empty() {
            self.count(IndexTable::Runs)
        } else {
            run(&next)
        };
        let rows = self.rows(IndexTable::Runs, from, until.saturating_sub(from))?;
        Ok(rows.chunks_exact(8).map(|row| self.run(row)).collect())
    }
}

impl BlockTable {
    pub(super) fn find(&self, record: u64) -> Option<LocatedBlock> {
        let place = self
            .rows
            .partition_point(|(place, _)| place.first <= record)
            .checked_sub(1)?;
        let (block, hash) = self.rows.get(place)?;
        Some(LocatedBlock {
            number: self.first_block + place as u64,
            place: *block,
            hash: *hash,
        })
    }
}

/// Name of the file with the block locations of a segment. It exists if blocks have moved since the
/// index was built.
pub(in super::super) fn moved_name(segment: u32) -> String {
    format!("{segment:08}.moved")
}

fn name(segment: u32) -> String {
    format!("{segment:08}.idx")
}

/// Reads `length` bytes of a file. `None` if the file is too short.
fn read(file: &dyn DiskFile, at: u64, length: usize) -> Option<Vec<u8>> {
    read_range(file, at, length)
        .ok()
        .filter(|bytes| bytes.len() == length)
}

impl TableStorage {
    fn bytes(&self, at: u64, length: u64) -> Result<Vec<u8>, LedgerError> {
        let at = at as usize;
        let length = length as usize;
        match self {
            Self::Memory(tables) => Ok(tables.get(at..at + length).unwrap_or_default().to_vec()),
            Self::File {
                derived,
                path,
                sums,
                length: whole,
            } => {
                let pages = at / PAGE_BYTES..(at + length).div_ceil(PAGE_BYTES);
                let from = pages.start * PAGE_BYTES;
                let until = (pages.end * PAGE_BYTES).min(*whole as usize);
                let file = derived.open(path);
                let read =
                    file.and_then(|file| read(&*file, from as u64, until.saturating_sub(from)));
                let sound = |read: &Vec<u8>| {
                    let sums = sums.chunks_exact(SUM_BYTES).skip(pages.start);
                    read.chunks(PAGE_BYTES)
                        .zip(sums)
                        .all(|(page, expected)| sum(page) == expected)
                };
                let Some(read) = read.filter(sound) else {
                    // Without this file, the next start rebuilds it.
                    derived.remove(path);
                    return Err(damaged(path));
                };
                Ok(read
                    .get(at - from..at - from + length)
                    .unwrap_or_default()
                    .to_vec())
            }
        }
    }
}

fn damaged(path: &Path) -> LedgerError {
    LedgerError::damaged(
        path.to_owned(),
        0,
        "the index file has a wrong checksum; restart the host to rebuild it",
    )
}
