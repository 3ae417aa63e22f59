//! Reads the segments from the first block on and verifies each block, up to an end that a crash
//! may have torn.
//!
//! Invariant: a block counts only if the chain verifier has accepted it. The end of the last
//! segment may be torn, because one block may have been in flight. All other bytes that are not a
//! valid block are damage. They are never skipped or repaired.
//!
//! The scan tells a torn end from damage as follows. Blocks are written one at a time, and each is
//! synced before the next. So no block that this ledger's hosts signed can follow a torn block. The
//! scan searches for a later header with a valid signature, and does not rely on frames: bytes that
//! a guest has chosen (a body that looks like a frame, a copy of an old block) must not make a torn
//! end look like damage.

use crate::api::BATCH_BYTES_MAX;
use crate::error::OpenError;
use crate::files::LedgerFiles;
use crate::index::{BlockLocation, ScannedBlock};
use crate::legacy;
use crate::open_segment::HEAD_BYTES;
use crate::packing::unpack;
use crate::preallocated::read_written;
use manes_format::block::{Block, BlockHeader, FORMAT, SUITE};
use manes_format::cbor::{CborError, CborReader, CborWriter};
use manes_format::ids::{Digest, LedgerId, PublicKey};
use manes_format::keys;
use manes_format::packed;
use manes_format::segment::{FRAME_HEAD_BYTES, FRAME_MAGIC, FrameError, Frames};
use manes_format::verify::ChainVerifier;
use manes_system::disk::{DiskFile, OpenMode, read_from};
use std::io::ErrorKind::NotFound;

/// Upper bound for the size of a block in flight: a batch of the maximum size, and the overhead of
/// a block.
const TORN_BYTES_MAX: u64 = BATCH_BYTES_MAX * 2;

/// How the last segment ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LedgerEnd {
    /// With a complete block, or with the head of an empty segment.
    Whole,
    /// With bytes that are not a complete block: a write that did not finish or is still running.
    Torn {
        /// The segment's number.
        segment: u32,
        /// Offset of these bytes.
        offset: u64,
        /// Number of these bytes, without the zeros at the end.
        bytes: u64,
    },
}

/// A scan that can continue when the ledger has grown.
#[derive(Debug)]
pub(super) struct LedgerScan {
    pub(super) verifier: ChainVerifier,
    /// The segment in which the scan continues.
    pub(super) segment: u32,
    /// Offset of the next frame in this segment. Less than the size of a segment head if the
    /// segment has not begun yet.
    pub(super) at: u64,
    /// Number of block bytes that this scan has read, after unpacking.
    pub(super) bytes: u64,
    /// True if the verifier refused a block, or accepted it without its bodies. The scan must then
    /// not continue.
    pub(super) is_unusable: bool,
    /// True if this is the copy of a shared ledger. Its last segment ends before the first damaged
    /// block, because the log has that block and the blocks after it.
    is_copy: bool,
}

impl LedgerScan {
    pub(super) fn new(is_copy: bool) -> Self {
        Self::after(ChainVerifier::new(), 0, 0, is_copy)
    }

    /// Continues at an offset in a segment, after the blocks that `verifier` has seen.
    pub(super) const fn after(
        verifier: ChainVerifier,
        segment: u32,
        at: u64,
        is_copy: bool,
    ) -> Self {
        Self {
            verifier,
            segment,
            at,
            bytes: 0,
            is_unusable: false,
            is_copy,
        }
    }

    /// Like [`LedgerScan::advance`], but repeats the scan if the error may be temporary. While a writer
    /// is active, one read can see a half-written block and a complete block after it. Complete
    /// blocks after an invalid one are damage only if a second scan, which begins when they already
    /// exist, sees the same.
    pub(super) fn advance_with_retry(
        &mut self,
        files: &LedgerFiles,
        found: &mut dyn FnMut(ScannedBlock),
    ) -> Result<LedgerEnd, OpenError> {
        match self.advance(files, found) {
            Err(OpenError::Damaged { .. }) if !self.is_unusable => self.advance(files, found),
            // The writer began a segment, and removed it because the disk was full.
            Err(OpenError::Io { source, .. }) if source.kind() == NotFound => {
                self.advance(files, found)
            }
            end => end,
        }
    }

    /// Verifies the next blocks and passes each of them to `found`.
    ///
    /// # Errors
    /// Damage, a violation, or a failed disk. After a violation, every further scan fails.
    pub(super) fn advance(
        &mut self,
        files: &LedgerFiles,
        found: &mut dyn FnMut(ScannedBlock),
    ) -> Result<LedgerEnd, OpenError> {
        if self.is_unusable {
            let what = "an earlier read found an invalid block".to_owned();
            return Err(OpenError::Damaged {
                path: files.segment(self.segment),
                offset: self.at,
                what,
            });
        }
        let path = files.segments();
        let numbers = files.list_segments().map_err(OpenError::io(&path))?;
        // Segments that this scan has already read must still exist.
        if let Some((missing, _)) = (0..)
            .zip(&numbers)
            .find(|(expected, number)| expected != *number)
        {
            let path = files.segment(missing);
            return Err(OpenError::Damaged {
                path,
                offset: 0,
                what: "the segment is missing".to_owned(),
            });
        }
        let Some(last) = numbers.last().copied() else {
            return Ok(LedgerEnd::Whole);
        };
        while self.segment < last {
            match self.segment(files, false, found)? {
                LedgerEnd::Whole => {
                    self.segment += 1;
                    self.at = 0;
                }
                LedgerEnd::Torn {
                    segment, offset, ..
                } => {
                    let what =
                        "the segment ends with an incomplete block, but another segment follows"
                            .to_owned();
                    return Err(OpenError::Damaged {
                        path: files.segment(segment),
                        offset,
                        what,
                    });
                }
            }
        }
        self.segment(files, true, found)
    }

    /// Verifies the rest of the current segment.
    fn segment(
        &mut self,
        files: &LedgerFiles,
        is_last: bool,
        found: &mut dyn FnMut(ScannedBlock),
    ) -> Result<LedgerEnd, OpenError> {
        let path = files.segment(self.segment);
        let file = files
            .disk
            .open(&path, OpenMode::Read)
            .map_err(OpenError::io(&path))?;
        let mut bytes = read_written(file.as_ref(), self.at).map_err(OpenError::io(&path))?;
        let length = file.length().map_err(OpenError::io(&path))?;
        // A full segment that ends exactly here may have been longer, before bodies were erased.
        let is_shorter = length < self.at || (length == self.at && !is_last);
        if self.at > HEAD_BYTES && (is_shorter || !self.continues_in(&bytes)) {
            // Erasing bodies moves the blocks of a segment.
            let whole = read_from(file.as_ref(), 0).map_err(OpenError::io(&path))?;
            if let Some(end) = self.end_of_known(&whole) {
                self.at = end as u64;
                bytes = whole.get(end..).unwrap_or_default().to_vec();
            }
        }
        let base = self.at;
        let mut frames = if base >= HEAD_BYTES {
            Frames::starting_at(&bytes, 0)
        } else {
            match Frames::new(&bytes) {
                Ok(frames) => {
                    self.at = HEAD_BYTES;
                    frames
                }
                Err(FrameError::Head | FrameError::Damaged { .. }) => {
                    return self.end(files, &bytes, 0, 0);
                }
            }
        };
        while let Some(frame) = frames.next() {
            match frame {
                Ok(frame) => {
                    let offset = base + frame.at as u64;
                    found(self.block(files, file.as_ref(), frame.payload, offset)?);
                    self.at = base + frames.position() as u64;
                }
                Err(FrameError::Head | FrameError::Damaged { .. }) => {
                    return self.end(files, &bytes, frames.position(), base);
                }
            }
        }
        Ok(LedgerEnd::Whole)
    }

    /// True if `bytes` begin with the next block, or contain no frame.
    fn continues_in(&self, bytes: &[u8]) -> bool {
        match Frames::starting_at(bytes, 0).next() {
            None => true,
            Some(Err(_)) => false,
            Some(Ok(frame)) => sealed(frame.payload)
                .is_some_and(|(_, header)| header.first == self.verifier.records()),
        }
    }

    /// Offset after the last verified block, in the bytes of a whole segment.
    fn end_of_known(&self, segment: &[u8]) -> Option<usize> {
        let mut frames = Frames::new(segment).ok()?;
        while let Some(Ok(frame)) = frames.next() {
            let (hash, header) = sealed(frame.payload)?;
            if header.first + header.count == self.verifier.records() {
                let (_, _, last) = self.verifier.host_chain(&header.host)?;
                return (last == hash).then_some(frames.position());
            }
        }
        None
    }

    fn block(
        &mut self,
        files: &LedgerFiles,
        segment: &dyn DiskFile,
        payload: &[u8],
        offset: u64,
    ) -> Result<ScannedBlock, OpenError> {
        let path = || files.segment(self.segment);
        let block = unpack(segment, payload, offset).map_err(OpenError::io(&path()))?;
        let block = block
            .inspect(|block| self.bytes += block.len() as u64)
            .and_then(|block| Block::decode(&block))
            .map_err(|why| {
                let what = format!("the block is malformed: {why}");
                OpenError::Damaged {
                    path: path(),
                    offset,
                    what,
                }
            })?;
        let mut unreadable = None;
        self.is_unusable = true;
        let checked = self.verifier.push(&block, |digest| {
            let blob = legacy::blob(files, digest);
            blob.map_err(|error| unreadable = Some(error)).ok()
        });
        if let Some(error) = unreadable {
            return Err(error);
        }
        let checked = checked.map_err(|violation| OpenError::Violation {
            path: path(),
            offset,
            violation,
        })?;
        self.is_unusable = false;
        let length = u32::try_from(FRAME_HEAD_BYTES + payload.len()).unwrap_or(u32::MAX);
        let place = BlockLocation {
            first: checked.header.first,
            segment: self.segment,
            length,
            offset,
        };
        Ok(ScannedBlock {
            place,
            hash: checked.hash,
            envelopes: checked.envelopes,
        })
    }

    /// Decides whether the bytes at `at`, where a frame should begin, are a torn end or damage.
    /// `bytes` begin at offset `base` of the segment.
    fn end(
        &self,
        files: &LedgerFiles,
        bytes: &[u8],
        at: usize,
        base: u64,
    ) -> Result<LedgerEnd, OpenError> {
        let rest = bytes.get(at..).unwrap_or_default();
        let written = rest
            .iter()
            .rposition(|byte| *byte != 0)
            .map_or(0, |last| last + 1);
        let rest = rest.get(..written).unwrap_or_default();
        let offset = base + at as u64;
        let torn = written as u64;
        if self.is_copy {
            return Ok(LedgerEnd::Torn {
                segment: self.segment,
                offset,
                bytes: torn,
            });
        }
        let damaged = |what: &str| {
            Err(OpenError::Damaged {
                path: files.segment(self.segment),
                offset,
                what: what.to_owned(),
            })
        };
        if let Some(later) = self.later_block(rest) {
            return damaged(&format!(
                "the block is invalid, but a valid one follows at byte {}",
                offset + later as u64
            ));
        }
        if torn > TORN_BYTES_MAX {
            return damaged(
                "the segment ends with more invalid bytes than an interrupted write can leave",
            );
        }
        Ok(LedgerEnd::Torn {
            segment: self.segment,
            offset,
            bytes: torn,
        })
    }

    /// Offset in `rest` of a block that was written after the block that should be at the beginning
    /// of `rest`.
    ///
    /// Searches for the first bytes of headers, not of frames. So a later block is found even if
    /// the head of its frame is damaged too.
    fn later_block(&self, rest: &[u8]) -> Option<usize> {
        let Some(ledger) = self.verifier.ledger() else {
            // The genesis block itself is damaged. Everything after it that looks like a frame
            // counts as a block.
            return rest
                .windows(FRAME_MAGIC.len())
                .skip(1)
                .position(|window| window == FRAME_MAGIC)
                .map(|at| at + 1);
        };
        let prefix = header_prefix(&ledger);
        let places = rest
            .windows(prefix.len())
            .enumerate()
            .filter(|(_, window)| *window == prefix);
        // The header comes after the block's array head and the length of the header: three or four
        // bytes.
        let starts = places
            .flat_map(|(place, _)| [place.checked_sub(3), place.checked_sub(4)])
            .flatten();
        let mut later = starts.filter(|start| {
            rest.get(*start..)
                .is_some_and(|payload| self.is_later_block(payload))
        });
        later.next()
    }

    fn is_later_block(&self, payload: &[u8]) -> bool {
        let Ok((header, key, signature)) = read_sealed_header(payload) else {
            return false;
        };
        let Ok(decoded) = BlockHeader::decode(header) else {
            return false;
        };
        decoded.first > self.verifier.records()
            && decoded.host == key
            && self.verifier.host_chain(&key).is_some()
            && keys::verify(&key, keys::BLOCK, header, &signature)
    }
}

/// The first bytes of every block header of a ledger: a map with twelve fields, the format, the
/// suite and the ledger.
fn header_prefix(ledger: &LedgerId) -> Vec<u8> {
    let mut w = CborWriter::new();
    w.map(12);
    for number in [0, FORMAT, 1, SUITE, 2] {
        w.uint(number);
    }
    w.bytes(&ledger.0);
    w.finish()
}

/// The hash and the header of the block in a payload.
pub(super) fn sealed(payload: &[u8]) -> Option<(Digest, BlockHeader)> {
    let (header, ..) = read_sealed_header(packed::beginning(payload)).ok()?;
    Some((Digest::of(header), BlockHeader::decode(header).ok()?))
}

/// The header and the first signature of an encoded block. Does not read the rest, which may be
/// damaged.
fn read_sealed_header(payload: &[u8]) -> Result<(&[u8], PublicKey, [u8; 64]), CborError> {
    let mut r = CborReader::new(payload);
    let wrong = CborError::Type {
        at: 0,
        expected: "a sealed header",
    };
    if r.array()? != 4 {
        return Err(wrong);
    }
    let header = r.bytes()?;
    if r.array()? == 0 || r.array()? != 3 || r.uint()? != SUITE {
        return Err(wrong);
    }
    Ok((header, PublicKey(r.fixed()?), r.fixed()?))
}
