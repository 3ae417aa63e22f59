//! Segment files: each contains a sequence of frames, and each frame contains one block.
//!
//! A segment starts with a 16-byte head: `"MANES-SEGMENT"`, the format version and two zero bytes.
//! A frame consists of `"MNSB"`, the length of the payload (u32, little-endian), the first eight
//! bytes of the payload's SHA-256, and the payload: one encoded block. Only zeros may follow the
//! last frame. They are preallocated space.

use crate::ids::sha256;
use thiserror::Error;

/// The first 16 bytes of a segment.
pub const SEGMENT_HEAD: [u8; 16] = *b"MANES-SEGMENT\x01\0\0";
/// The first four bytes of a frame.
pub const FRAME_MAGIC: [u8; 4] = *b"MNSB";
/// Number of bytes in a frame before its payload.
pub const FRAME_HEAD_BYTES: usize = 16;

/// Why the bytes of a segment cannot be read as frames.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum FrameError {
    /// The segment's head is wrong.
    #[error("not a segment of this format")]
    Head,
    /// The bytes are neither a frame nor zeros. Either a crash interrupted the write, or the file
    /// is damaged.
    #[error("damaged or torn frame at byte {at}")]
    Damaged {
        /// Offset in the segment.
        at: usize,
    },
}

/// Wraps an encoded block in a frame. Returns `None` if the block is 4 GiB or larger.
#[must_use]
pub fn frame(payload: &[u8]) -> Option<Vec<u8>> {
    let length = u32::try_from(payload.len()).ok()?;
    let mut out = Vec::with_capacity(FRAME_HEAD_BYTES + payload.len());
    out.extend(FRAME_MAGIC);
    out.extend(length.to_le_bytes());
    out.extend(
        sha256(payload)
            .first_chunk::<8>()
            .copied()
            .unwrap_or_default(),
    );
    out.extend_from_slice(payload);
    Some(out)
}

/// A frame in a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Frame<'a> {
    /// Offset of the frame.
    pub at: usize,
    /// The encoded block, which may be [packed](crate::packed).
    pub payload: &'a [u8],
}

impl Frame<'_> {
    /// Offset of the payload.
    #[must_use]
    pub const fn payload_at(&self) -> usize {
        self.at + FRAME_HEAD_BYTES
    }
}

/// Iterates over the frames in the bytes of a segment. It ends at the zeros after the last frame,
/// or with an error.
#[derive(Debug, Clone)]
pub struct Frames<'a> {
    bytes: &'a [u8],
    at: usize,
    ended: bool,
}

impl<'a> Frames<'a> {
    /// Starts after the segment's head.
    ///
    /// # Errors
    /// [`FrameError::Head`] if the head is wrong.
    pub fn new(bytes: &'a [u8]) -> Result<Self, FrameError> {
        if bytes.starts_with(&SEGMENT_HEAD) {
            Ok(Self {
                bytes,
                at: SEGMENT_HEAD.len(),
                ended: false,
            })
        } else {
            Err(FrameError::Head)
        }
    }

    /// Starts at any offset. Recovery uses this to search for frames after a damaged frame.
    #[must_use]
    pub const fn starting_at(bytes: &'a [u8], at: usize) -> Self {
        Self {
            bytes,
            at,
            ended: false,
        }
    }

    /// Offset of the next frame.
    #[must_use]
    pub const fn position(&self) -> usize {
        self.at
    }

    fn parse(&self) -> Option<Frame<'a>> {
        let rest = self.bytes.get(self.at..)?;
        let (magic, rest) = rest.split_first_chunk::<4>()?;
        let (length, rest) = rest.split_first_chunk::<4>()?;
        let (check, rest) = rest.split_first_chunk::<8>()?;
        let payload = rest.get(..usize::try_from(u32::from_le_bytes(*length)).ok()?)?;
        (*magic == FRAME_MAGIC && sha256(payload).starts_with(check)).then_some(Frame {
            at: self.at,
            payload,
        })
    }
}

impl<'a> Iterator for Frames<'a> {
    type Item = Result<Frame<'a>, FrameError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        if let Some(frame) = self.parse() {
            self.at += FRAME_HEAD_BYTES + frame.payload.len();
            return Some(Ok(frame));
        }
        self.ended = true;
        let rest = self.bytes.get(self.at..).unwrap_or_default();
        if rest.iter().all(|byte| *byte == 0) {
            None
        } else {
            Some(Err(FrameError::Damaged { at: self.at }))
        }
    }
}
