//! The end of the chain on the disk: the offset of the next block, and the disk space that is
//! reserved for it.
//!
//! Invariant: a block is written with one write, into zeros or at the end of the file, and other
//! data are never written over a block. So a torn write affects only the bytes after the last
//! durable block of the last segment. Recovery relies on this. The remains of a torn write are cut
//! off durably, before a block can follow in another segment.
//!
//! In the copy of a shared ledger, several blocks share one sync, because the log still has them. A
//! power cut can destroy any block after the last sync.
//!
//! An erasure writes a segment again before it frees space. So ordinary blocks leave room for one segment free, the *spare room*.

use crate::files::LedgerFiles;
use crate::health::is_full;
use crate::index::BlockLocation;
use crate::packing::{Packer, unpacked_bytes};
use manes_format::packed::is_packed;
use manes_format::record::Envelope;
use manes_format::segment::SEGMENT_HEAD;
use manes_system::disk::remove_if_exists;
use manes_system::disk::{DiskFile, OpenMode, read_range};
use std::borrow::Cow;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Number of bytes that are filled with zeros ahead of the next block. If a write goes into space
/// that is only allocated, the file system converts this space during the same sync. This doubles
/// the time of a small sync. Writing a megabyte of zeros takes about as long as one small sync.
const ZEROS: &[u8] = &[0; 1 << 20];
/// Maximum size of a frame that is written into zeros. For larger frames, writing the zeros costs
/// as much as it saves.
const ZEROED_FRAME_BYTES_MAX: u64 = 64 << 10;

/// Number of bytes that are read and written again at a time.
const COPY_BYTES: usize = 1 << 20;

/// A segment is also full when its packed blocks stand for this many times its size. This limits the work of an erasure, and the
/// size of its result, in which fewer bytes may repeat.
const UNPACKED_FACTOR_MAX: u64 = 8;

/// Bytes of a segment's head.
pub(super) const HEAD_BYTES: u64 = SEGMENT_HEAD.len() as u64;

/// Why a block does not fit on the disk, or is not durable.
#[derive(Debug)]
pub(super) enum SegmentError {
    /// The disk is full. Nothing was written, so the chain on the disk is unchanged.
    Full(PathBuf),
    /// Any other error. The content after the last durable block is unknown.
    Failed(PathBuf, io::Error),
}

impl SegmentError {
    /// The error of an operation on which no durable record depends yet.
    fn unsynced(path: &Path, error: io::Error) -> Self {
        if is_full(&error) {
            Self::Full(path.to_owned())
        } else {
            Self::Failed(path.to_owned(), error)
        }
    }
}

/// What a block may do with the spare room.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Spare {
    Kept,
    /// For the ledger's own records, which an erasure and the start before it need, and for a copy that catches up.
    Usable,
}

/// The last segment, open for writing.
#[derive(Debug)]
pub(super) struct OpenSegment {
    files: LedgerFiles,
    number: u32,
    file: Arc<dyn DiskFile>,
    /// Offset of the next frame.
    at: u64,
    /// End of the reserved disk space.
    room: u64,
    /// End of the space that is filled with zeros. They are durable, or become so with the next
    /// block.
    zeroed: u64,
    segment_bytes: u64,
    /// True if a log outside of this host also has the blocks.
    is_copy: bool,
    /// True if a block of a copy was written after the last sync.
    is_unsynced: bool,
    /// Knows the blocks that this process has packed into the segment.
    packer: Packer,
    /// The size of its packed blocks after unpacking. It is counted when the first one is added.
    unpacked_bytes: Option<u64>,
}

impl OpenSegment {
    /// Begins segment `number`. A file with this name can only be left over from a process that
    /// died, and is replaced.
    pub(super) fn create(
        files: LedgerFiles,
        number: u32,
        segment_bytes: u64,
        is_copy: bool,
    ) -> Result<Self, SegmentError> {
        let segment_bytes = fit_to_disk(&files, segment_bytes);
        let file = begin(&files, number, segment_bytes)?;
        Ok(Self {
            files,
            number,
            file,
            at: HEAD_BYTES,
            room: segment_bytes,
            zeroed: HEAD_BYTES,
            segment_bytes,
            is_copy,
            is_unsynced: false,
            packer: Packer::default(),
            unpacked_bytes: None,
        })
    }

    /// Continues segment `number` at `at`, after its last complete block. Cuts off torn or
    /// preallocated bytes after that.
    ///
    /// The `last` block of the ledger may exist only in the page cache. Its writer may have died
    /// before the sync. Or the sync failed and left pages that count as clean, which a later sync
    /// does not write. So the same bytes are written again and synced. Every earlier block was
    /// synced before the block after it was written. In a copy, one sync covers many blocks. So all
    /// blocks of the segment are written again. Earlier segments were synced before this one began.
    pub(super) fn resume(
        files: LedgerFiles,
        number: u32,
        at: u64,
        last: Option<BlockLocation>,
        segment_bytes: u64,
        is_copy: bool,
    ) -> Result<Self, SegmentError> {
        if at < HEAD_BYTES {
            // The head is torn: a process died while it created the segment.
            return Self::create(files, number, segment_bytes, is_copy);
        }
        let segment_bytes = fit_to_disk(&files, segment_bytes);
        let path = files.segment(number);
        let failed = |error| SegmentError::Failed(path.clone(), error);
        let file = files.disk.open(&path, OpenMode::Write).map_err(failed)?;
        // If the last block is the first in this segment, or in an earlier segment, the head is
        // written too.
        let last =
            last.filter(|last| !is_copy && last.segment == number && last.offset > HEAD_BYTES);
        let from = last.map_or(0, |last| last.offset);
        write_again(file.as_ref(), from..at).map_err(failed)?;
        file.truncate(at).map_err(failed)?;
        file.sync_data().map_err(failed)?;
        Ok(Self {
            files,
            number,
            file,
            at,
            room: at,
            zeroed: at,
            segment_bytes,
            is_copy,
            is_unsynced: false,
            packer: Packer::default(),
            unpacked_bytes: None,
        })
    }

    /// The number of the segment, and the offset of the next frame in it.
    pub(super) const fn end(&self) -> (u32, u64) {
        (self.number, self.at)
    }

    /// Number of bytes that can be written without reserving more disk space.
    pub(super) const fn reserved_left(&self) -> u64 {
        self.room.saturating_sub(self.at)
    }

    /// Reserves disk space for a frame of at most `bytes`. Begins the next segment if this one is
    /// full.
    pub(super) fn reserve(&mut self, bytes: u64) -> Result<(), SegmentError> {
        self.reserve_with(bytes, Spare::Kept)
    }

    /// Like [`OpenSegment::reserve`], and says whether the frame may use the spare room.
    pub(super) fn reserve_with(&mut self, bytes: u64, spare: Spare) -> Result<(), SegmentError> {
        if self.at + bytes > self.room {
            if self.at > HEAD_BYTES && self.at + bytes > self.segment_bytes {
                self.begin_next_segment(bytes, spare)?;
            } else {
                self.allocate(bytes, spare)?;
            }
        }
        if self.at + bytes > self.zeroed && bytes <= ZEROED_FRAME_BYTES_MAX {
            self.zero_ahead()
        } else {
            Ok(())
        }
    }

    /// Ends the segment if it has blocks. The next block goes into a new segment with at least as
    /// much reserved space.
    pub(super) fn end_segment(&mut self) -> Result<(), SegmentError> {
        if self.at > HEAD_BYTES {
            self.begin_next_segment(self.reserved_left(), Spare::Usable)
        } else {
            Ok(())
        }
    }

    /// The free bytes of the disk beyond the spare room. That also has a margin for small files.
    fn available(&self) -> u64 {
        let spare = self.segment_bytes + self.segment_bytes / 16;
        let space = self.files.disk.space(&self.files.segments());
        space.map_or(u64::MAX, |space| space.free.saturating_sub(spare))
    }

    /// Gives up the reserved space if something else has taken from the spare room. No record may count on that space.
    pub(super) fn restore_spare_room(&mut self) -> Result<(), SegmentError> {
        if self.available() > 0 {
            return Ok(());
        }
        self.zeroed = self.at;
        self.finish()
    }

    /// The length for a segment that has `length` bytes and needs `needed`: its full size, or what the disk allows.
    fn next_length(&self, length: u64, needed: u64, spare: Spare) -> Result<u64, SegmentError> {
        let allowed = length.saturating_add(self.available());
        if allowed < needed && spare == Spare::Kept {
            return Err(SegmentError::Full(self.files.segments()));
        }
        Ok(self.segment_bytes.min(allowed).max(needed))
    }

    fn allocate(&mut self, bytes: u64, spare: Spare) -> Result<(), SegmentError> {
        // Happens after opening, on a nearly full disk, or for a block that is larger than a segment. The sync of the
        // block covers it.
        let length = self.next_length(self.room, self.at + bytes, spare)?;
        let path = self.files.segment(self.number);
        self.file
            .preallocate(length)
            .map_err(|error| SegmentError::unsynced(&path, error))?;
        self.room = length;
        Ok(())
    }

    /// Fills reserved space with zeros. The sync of the next block covers them.
    fn zero_ahead(&mut self) -> Result<(), SegmentError> {
        let from = self.zeroed.max(self.at);
        let length = usize::try_from(self.room.saturating_sub(from)).unwrap_or(usize::MAX);
        let zeros = ZEROS.get(..length).unwrap_or(ZEROS);
        let failed = |error| SegmentError::Failed(self.files.segment(self.number), error);
        self.file.write_at(from, zeros).map_err(failed)?;
        self.zeroed = from + zeros.len() as u64;
        Ok(())
    }

    fn begin_next_segment(&mut self, bytes: u64, spare: Spare) -> Result<(), SegmentError> {
        self.sync()?;
        let room = self.next_length(0, HEAD_BYTES + bytes, spare)?;
        let number = self.number + 1;
        let next = begin(&self.files, number, room)?;
        let old = std::mem::replace(&mut self.file, next);
        let end = self.at;
        self.number = number;
        self.at = HEAD_BYTES;
        self.room = room;
        self.zeroed = HEAD_BYTES;
        self.packer = Packer::default();
        self.unpacked_bytes = Some(0);
        // This only frees disk space. Zeros after the last block have no meaning.
        if let Err(error) = old.truncate(end) {
            let segment = number - 1;
            tracing::warn!(segment, %error, "cannot free the unused end of a full segment");
        }
        Ok(())
    }

    /// The payload for the next block, whose disk space is reserved.
    pub(super) fn pack<'b, 'e>(
        &mut self,
        block: &'b [u8],
        envelopes: impl IntoIterator<Item = &'e Envelope>,
    ) -> Result<Cow<'b, [u8]>, SegmentError> {
        if self.unpacked_bytes > Some(UNPACKED_FACTOR_MAX * self.segment_bytes) {
            match self.end_segment() {
                Err(SegmentError::Full(_)) => return Ok(block.into()),
                ended => ended?,
            }
        }
        let failed = |error| SegmentError::Failed(self.files.segment(self.number), error);
        let payload = self
            .packer
            .pack(block, envelopes, self.at as usize)
            .map_err(|error| failed(io::Error::other(error)))?;
        if is_packed(&payload) {
            let before = match self.unpacked_bytes {
                Some(bytes) => bytes,
                None => {
                    unpacked_bytes(&read_range(&*self.file, 0, self.at as usize).map_err(failed)?)
                }
            };
            self.unpacked_bytes = Some(before + block.len() as u64);
        }
        Ok(payload)
    }

    /// Writes the frame of a block and makes it durable. Its disk space must already be reserved. In
    /// a copy, the block is durable after [`OpenSegment::sync`].
    pub(super) fn write(
        &mut self,
        frame: &[u8],
        first: u64,
    ) -> Result<BlockLocation, SegmentError> {
        let failed = |error| SegmentError::Failed(self.files.segment(self.number), error);
        let length = u32::try_from(frame.len()).map_err(|error| failed(io::Error::other(error)))?;
        self.file.write_at(self.at, frame).map_err(failed)?;
        if self.is_copy {
            self.is_unsynced = true;
        } else {
            self.file.sync_data().map_err(failed)?;
        }
        let place = BlockLocation {
            first,
            segment: self.number,
            length,
            offset: self.at,
        };
        self.at += frame.len() as u64;
        Ok(place)
    }

    /// Makes all blocks durable.
    pub(super) fn sync(&mut self) -> Result<(), SegmentError> {
        if self.is_unsynced {
            let failed = |error| SegmentError::Failed(self.files.segment(self.number), error);
            self.file.sync_data().map_err(failed)?;
            self.is_unsynced = false;
        }
        Ok(())
    }

    /// Frees the preallocated space. This needs no sync, because zeros after the last block have no
    /// meaning.
    pub(super) fn finish(&mut self) -> Result<(), SegmentError> {
        let failed = |error| SegmentError::Failed(self.files.segment(self.number), error);
        self.room = self.at;
        self.file.truncate(self.at).map_err(failed)
    }
}

/// On a small disk, segments are smaller, so that the spare room takes about a quarter of it.
fn fit_to_disk(files: &LedgerFiles, segment_bytes: u64) -> u64 {
    let space = files.disk.space(&files.segments());
    space.map_or(segment_bytes, |space| segment_bytes.min(space.total / 4))
}

/// Replaces a range of the file by its own content, so that the next sync writes it to the disk.
fn write_again(file: &dyn DiskFile, range: Range<u64>) -> io::Result<()> {
    let mut at = range.start;
    while at < range.end {
        let length =
            usize::try_from(range.end - at).map_or(COPY_BYTES, |left| left.min(COPY_BYTES));
        let bytes = read_range(file, at, length)?;
        if bytes.is_empty() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        file.write_at(at, &bytes)?;
        at += bytes.len() as u64;
    }
    Ok(())
}

/// Creates a segment and reserves `length` bytes for it. The file and its name are durable before
/// the first block is written.
fn begin(files: &LedgerFiles, number: u32, length: u64) -> Result<Arc<dyn DiskFile>, SegmentError> {
    let path = files.segment(number);
    let disk = files.disk.as_ref();
    let created = remove_if_exists(disk, &path).and_then(|()| disk.create(&path));
    let file = created.map_err(|error| SegmentError::unsynced(&path, error))?;
    let filled = file
        .preallocate(length)
        .and_then(|()| file.write_at(0, &SEGMENT_HEAD));
    filled.map_err(|error| {
        // The file only takes space. If it cannot be removed, the next attempt removes it.
        let _ = disk.remove(&path);
        SegmentError::unsynced(&path, error)
    })?;
    // The head must not be lost if a block after it survives.
    let synced = file
        .sync_data()
        .and_then(|()| disk.sync_dir(&files.segments()));
    synced.map_err(|error| SegmentError::Failed(path, error))?;
    Ok(file)
}
