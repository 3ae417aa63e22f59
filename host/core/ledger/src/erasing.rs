//! Erases bodies. A record names them first. Then their segment is rewritten without them. All
//! proofs stay valid, because they do not cover bodies.
//!
//! Invariant: no body is erased before the record that names it is durable, and that record is
//! written only when the new segment is ready. A crash leaves either the old segment or the new
//! one. Repeating the erasure completes it.
//!
//! Blocks have other offsets in the new segment. A reader that still has the old offsets searches
//! for its block, see [`BlockStore::read_verified`].

use crate::api::{EraseRequest, ErasedBodies, RecordQuery};
use crate::derived::DerivedFiles;
use crate::error::LedgerError;
use crate::index::{BlockLocation, LocatedBlock};
use crate::packing::Packer;
use crate::ranges::{RecordRanges, erase_in};
use crate::scan::sealed;
use crate::shared_log::{NextBlock, PendingCut};
use crate::store::BlockStore;
use crate::stored_blocks::StoredBlocks;
use crate::tag::Tag;
use crate::writer::LedgerWriter;
use manes_format::absent::Erasure;
use manes_format::block::{Block, BlockHeader};
use manes_format::ids::Digest;
use manes_format::packed::{is_packed, unpack_in};
use manes_format::record::Envelope;
use manes_format::segment::{FRAME_HEAD_BYTES, Frame, Frames, SEGMENT_HEAD, frame};
use manes_system::disk::{put_new, remove_if_exists, write_new};
use std::ops::Range;
use std::path::PathBuf;

/// The error for a segment that cannot be rewritten.
const DAMAGED: &str =
    "its blocks differ from the verified ones; restore the ledger's folder from a copy, then retry";

/// The derived file with the position before which a copy has applied all erasures.
const APPLIED: &str = "erased";

/// The content of a segment without some of its bodies.
struct RewrittenSegment {
    file: Vec<u8>,
    blocks: Vec<(BlockLocation, Digest)>,
    erased: ErasedBodies,
}

/// A new segment on the disk that has not replaced the old one yet.
pub(super) struct StagedSegment {
    file: PathBuf,
    blocks: Vec<(BlockLocation, Digest)>,
    erased: ErasedBodies,
}

impl LedgerWriter {
    /// The derived files of this ledger on this machine, even if the store does not use them.
    pub(super) fn derived_files(&self) -> DerivedFiles {
        let home = self.heads.keystore().home();
        DerivedFiles::new(self.store.files.disk.clone(), home, &self.store.id)
    }

    /// Begins a new segment, if this one is the last.
    pub(super) fn end_segment(&mut self, segment: u32) -> Result<(), LedgerError> {
        self.store.health.check()?;
        self.tail
            .restore_spare_room()
            .map_err(|error| self.failed(error))?;
        match self.tail.end().0 == segment {
            true => self.tail.end_segment().map_err(|error| self.failed(error)),
            false => Ok(()),
        }
    }

    /// Records which bodies will be erased.
    pub(super) fn record_erasure(&mut self, erase: &EraseRequest) -> Result<(), LedgerError> {
        self.store.health.check()?;
        let erasure = Erasure {
            records: erase.records.clone(),
        };
        let record = self.chain.erasure(&erasure, &erase.principal);
        self.write_block(vec![record])?;
        self.tail.sync().map_err(|error| self.failed(error))
    }

    /// Applies erasures to a copy, whose segments differ from those of the leader.
    pub(super) fn apply_erasures(
        &mut self,
        erased: &RecordRanges,
        keeps_databases: bool,
    ) -> Result<(), LedgerError> {
        self.tail.sync().map_err(|error| self.failed(error))?;
        for (segment, records) in (0..).zip(self.store.segments()) {
            if erased.overlaps(records)
                && self
                    .store
                    .count_erasable(segment, erased.as_slice())?
                    .bodies
                    > 0
            {
                self.end_segment(segment)?;
                let prepared = self.store.prepare_erasure(segment, erased.as_slice())?;
                self.store.finish_erasure(segment, prepared)?;
            }
        }
        // These files may be older than this copy, which then does not use them.
        let derived = self.derived_files();
        if !keeps_databases {
            derived
                .remove_databases()
                .map_err(LedgerError::read(&derived.path("")))?;
        }
        self.store.erase_excerpts(&derived, erased.as_slice())?;
        self.store.note_applied_erasures();
        // The last block of the stored snapshot may have moved.
        if self.chain.is_enrolled() {
            self.sign_checkpoint()?;
            self.save_snapshot();
        }
        Ok(())
    }

    /// Cuts the shared log, while no block or artifact is under way.
    pub(super) fn cut_log(&self, cut: &mut dyn PendingCut) -> Result<(), LedgerError> {
        self.store.health.check()?;
        let _guard = self.store.artifacts.lock();
        cut.commit(StoredBlocks(&self.store), NextBlock(self.chain.verifier()))
    }
}

impl BlockStore {
    /// The position before which this copy has applied all erasures.
    pub(super) fn applied_erasures(&self) -> u64 {
        let Some(derived) = self.derived() else {
            return 0;
        };
        match derived.load(APPLIED) {
            Some(position) if position <= self.records() => position,
            // The note belongs to a copy that this one has replaced.
            Some(_) => {
                derived.remove(&derived.path(APPLIED));
                0
            }
            None => 0,
        }
    }

    /// Notes that this copy has applied all of its erasures.
    pub(super) fn note_applied_erasures(&self) {
        if let Some(derived) = self.derived() {
            derived.save(APPLIED, &self.records());
        }
    }

    /// Removes the excerpts of records that a durable erasure names.
    pub(super) fn erase_excerpts(
        &self,
        derived: &DerivedFiles,
        records: &[Range<u64>],
    ) -> Result<(), LedgerError> {
        let Some(excerpts) = derived.excerpts() else {
            return Ok(());
        };
        let last = self.positions(&RecordQuery::Tagged(Tag::Erasures))?.pop();
        excerpts.erase(&records.iter().cloned().collect(), last.unwrap_or_default())
    }

    /// Counts the bodies that can be erased.
    pub(super) fn count_erasable(
        &self,
        segment: u32,
        records: &[Range<u64>],
    ) -> Result<ErasedBodies, LedgerError> {
        // First, because the last segment grows.
        let blocks = self.block_hashes_of(segment)?.len();
        let path = self.files.segment(segment);
        let bytes = self
            .files
            .disk
            .read(&path)
            .map_err(LedgerError::read(&path))?;
        // Each compaction asks for all old segments, and packing takes much longer than reading.
        match stores_any(&bytes, blocks, records) {
            Some(false) => Ok(ErasedBodies::default()),
            Some(true) => Ok(self.rewrite(segment, records)?.erased),
            None => Err(LedgerError::damaged(path, 0, DAMAGED)),
        }
    }

    /// Writes the new segment beside the old one, which must not get more blocks.
    pub(super) fn prepare_erasure(
        &self,
        segment: u32,
        records: &[Range<u64>],
    ) -> Result<StagedSegment, LedgerError> {
        let RewrittenSegment {
            file,
            blocks,
            erased,
        } = self.rewrite(segment, records)?;
        let path = self.files.segment(segment);
        // The new segment must contain every block of the old one.
        if !self
            .block_hashes_of(segment)?
            .iter()
            .eq(blocks.iter().map(|(_, hash)| hash))
        {
            return Err(LedgerError::damaged(path, 0, DAMAGED));
        }
        let written = write_new(
            self.files.disk.as_ref(),
            &self.files.artifact(&Digest::of(&file)),
            &file,
        );
        let file = written.map_err(|failure| self.health.write_failed(&path, &failure))?;
        Ok(StagedSegment {
            file,
            blocks,
            erased,
        })
    }

    /// Replaces the old segment with the new one. A durable record already names the missing
    /// bodies.
    pub(super) fn finish_erasure(
        &self,
        segment: u32,
        prepared: StagedSegment,
    ) -> Result<ErasedBodies, LedgerError> {
        let StagedSegment {
            file,
            blocks,
            erased,
        } = prepared;
        let path = self.files.segment(segment);
        let put = put_new(self.files.disk.as_ref(), &file, &path);
        put.map_err(|failure| self.health.write_failed(&path, &failure))?;
        self.free_memory();
        self.update_block_locations(segment, blocks);
        Ok(erased)
    }

    /// Removes the new segment of an erasure that could not be recorded.
    pub(super) fn drop_erasure(&self, prepared: &StagedSegment) {
        // If it cannot be removed, the next start removes it.
        let _removed = remove_if_exists(self.files.disk.as_ref(), &prepared.file);
    }

    /// Searches for a block that has moved from its known location.
    pub(super) fn find_moved(
        &self,
        located: &LocatedBlock,
    ) -> Result<Option<LocatedBlock>, LedgerError> {
        let segment = located.place.segment;
        let file = self.files.disk.read(&self.files.segment(segment));
        let Some(found) = file.ok().and_then(|file| locations(&file, segment)) else {
            return Ok(None);
        };
        let known = self.block_hashes_of(segment)?;
        // The file may contain more blocks, if the segment has grown since this process read it.
        let same = found
            .iter()
            .map(|(_, hash)| hash)
            .zip(&known)
            .filter(|(one, other)| one == other)
            .count();
        if same < known.len() {
            return Ok(None);
        }
        let moved = found.iter().find(|(_, hash)| *hash == located.hash);
        let moved = moved.map(|(place, hash)| LocatedBlock {
            number: located.number,
            place: *place,
            hash: *hash,
        });
        self.update_block_locations(segment, found);
        Ok(moved)
    }

    /// The content of a segment without the bodies of `records`.
    fn rewrite(
        &self,
        segment: u32,
        records: &[Range<u64>],
    ) -> Result<RewrittenSegment, LedgerError> {
        let path = self.files.segment(segment);
        let bytes = self
            .files
            .disk
            .read(&path)
            .map_err(LedgerError::read(&path))?;
        rewrite(&bytes, segment, records).ok_or_else(|| LedgerError::damaged(path, 0, DAMAGED))
    }
}

/// The content of a segment without the bodies of `records`. `None` if a block is malformed.
fn rewrite(bytes: &[u8], segment: u32, records: &[Range<u64>]) -> Option<RewrittenSegment> {
    let frames = Frames::new(bytes).ok()?.map_while(Result::ok);
    let frames: Vec<_> = frames.collect();
    let mut packer = frames
        .iter()
        .any(|found| is_packed(found.payload))
        .then(Packer::default);
    let (mut file, mut bodies) = (SEGMENT_HEAD.to_vec(), 0);
    for found in &frames {
        let (block, erased) = without(bytes, *found, records)?;
        bodies += erased;
        let encoded = block.encode();
        file.extend(match &mut packer {
            Some(packer) => {
                let envelopes = block
                    .envelopes
                    .iter()
                    .map(|bytes| Envelope::decode(bytes).ok());
                let envelopes: Vec<_> = envelopes.collect::<Option<_>>()?;
                frame(&packer.pack(&encoded, &envelopes, file.len()).ok()?)?
            }
            None => frame(&encoded)?,
        });
    }
    let last = frames.last().filter(|_| bodies > 0);
    let end = last.map_or(0, |last| last.payload_at() + last.payload.len());
    Some(RewrittenSegment {
        erased: ErasedBodies {
            bodies,
            bytes: end.saturating_sub(file.len()) as u64,
        },
        blocks: locations(&file, segment)?,
        file,
    })
}

/// True if the first `blocks` blocks of a segment store the body of one of `records`. `None` if one of them is damaged or absent.
fn stores_any(bytes: &[u8], blocks: usize, records: &[Range<u64>]) -> Option<bool> {
    let mut frames = Frames::new(bytes).ok()?;
    for _ in 0..blocks {
        if without(bytes, frames.next()?.ok()?, records)?.1 > 0 {
            return Some(true);
        }
    }
    Some(false)
}

/// The block of a frame without the bodies of `records`, and the number of removed bodies.
fn without(segment: &[u8], found: Frame<'_>, records: &[Range<u64>]) -> Option<(Block, u64)> {
    let mut block = Block::decode(&unpack_in(segment, found).ok()?).ok()?;
    let first = BlockHeader::decode(&block.header).ok()?.first;
    let bodies = erase_in(&mut block, first, records);
    Some((block, bodies))
}

/// The locations and hashes of the blocks in a segment. `None` if a block is malformed.
fn locations(bytes: &[u8], segment: u32) -> Option<Vec<(BlockLocation, Digest)>> {
    // In the last segment, an incomplete block may follow, because it is being written.
    let frames = Frames::new(bytes).ok()?.map_while(Result::ok);
    frames
        .map(|found| {
            let (hash, header) = sealed(found.payload)?;
            let place = BlockLocation {
                first: header.first,
                segment,
                length: (FRAME_HEAD_BYTES + found.payload.len()) as u32,
                offset: found.at as u64,
            };
            Some((place, hash))
        })
        .collect()
}
