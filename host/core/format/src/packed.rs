//! Packed blocks, which refer to bytes that their segment already contains.
//!
//! Packing changes only how a segment stores a block. Hashes, signatures and exports use the unpacked bytes. A reference
//! names bytes of the file itself, so a reader never has to unpack another block first.

use crate::cbor::CborError;
use crate::segment::Frame;
use std::borrow::Cow;
use std::ops::Range;

/// The first byte of a packed payload. No block begins with it.
const MARK: u8 = 2;
/// The size of the largest block that can be packed. Each length therefore fits into three bytes.
pub const BLOCK_BYTES_MAX: usize = (1 << 24) - 1;
/// The bytes that packing adds to a block without repetitions.
pub const OVERHEAD_BYTES: usize = 1 + LENGTH_BYTES;
const LENGTH_BYTES: usize = 3;
const OFFSET_BYTES: usize = 4;

/// True if the payload of a frame is a packed block.
#[must_use]
pub fn is_packed(payload: &[u8]) -> bool {
    payload.first() == Some(&MARK)
}

/// The first bytes of the block in a payload. Hosts never pack the header and the seal.
#[must_use]
pub fn beginning(payload: &[u8]) -> &[u8] {
    match payload {
        [MARK, rest @ ..] => Pieces(rest).new_bytes().unwrap_or_default(),
        block => block,
    }
}

/// The encoded block in a payload that begins at the offset `at` of its segment. `earlier` appends a range of the segment
/// that lies before the payload.
///
/// # Errors
/// The payload is malformed, or `earlier` has failed.
pub fn unpack(
    payload: &[u8],
    at: usize,
    mut earlier: impl FnMut(Range<usize>, &mut Vec<u8>) -> Option<()>,
) -> Result<Cow<'_, [u8]>, CborError> {
    let [MARK, rest @ ..] = payload else {
        return Ok(payload.into());
    };
    let mut pieces = Pieces(rest);
    let mut read = || {
        let mut block = pieces.new_bytes()?.to_vec();
        while !pieces.0.is_empty() && block.len() <= BLOCK_BYTES_MAX {
            let before = payload.get(..payload.len() - pieces.0.len())?;
            let (offset, length) = (pieces.number(OFFSET_BYTES)?, pieces.number(LENGTH_BYTES)?);
            match offset.checked_sub(at) {
                Some(from) => block.extend(before.get(from..)?.get(..length)?),
                None if length <= at - offset => earlier(offset..offset + length, &mut block)?,
                None => return None,
            }
            block.extend(pieces.new_bytes()?);
        }
        (block.len() <= BLOCK_BYTES_MAX).then_some(block.into())
    };
    read().ok_or(CborError::Type {
        at: payload.len() - pieces.0.len(),
        expected: "a piece of a packed block",
    })
}

/// The encoded block in a frame of this segment.
///
/// # Errors
/// The payload is malformed.
pub fn unpack_in<'a>(segment: &[u8], frame: Frame<'a>) -> Result<Cow<'a, [u8]>, CborError> {
    unpack(frame.payload, frame.payload_at(), |range, block| {
        segment.get(range).map(|bytes| block.extend(bytes))
    })
}

/// The unread part of a packed payload.
struct Pieces<'a>(&'a [u8]);

impl<'a> Pieces<'a> {
    fn number(&mut self, bytes: usize) -> Option<usize> {
        let digits = self.0.split_off(..bytes)?.iter();
        Some(digits.rfold(0, |number, byte| number << 8 | usize::from(*byte)))
    }

    fn new_bytes(&mut self) -> Option<&'a [u8]> {
        let length = self.number(LENGTH_BYTES)?;
        self.0.split_off(..length)
    }
}

/// Writes the payload for a block of at most [`BLOCK_BYTES_MAX`] bytes.
#[derive(Debug)]
pub struct PackedWriter {
    payload: Vec<u8>,
    at: usize,
    /// The new bytes since the last reference.
    new: Vec<u8>,
}

impl PackedWriter {
    /// Begins a payload at the offset `at` of its segment.
    #[must_use]
    pub fn new(at: usize) -> Self {
        Self {
            payload: vec![MARK],
            at,
            new: Vec::new(),
        }
    }

    /// Stores the next bytes of the block, and returns their offset in the segment.
    pub fn store(&mut self, bytes: &[u8]) -> usize {
        let offset = self.at + self.payload.len() + LENGTH_BYTES + self.new.len();
        self.new.extend(bytes);
        offset
    }

    /// Continues the block with bytes that were stored at this offset.
    pub fn refer(&mut self, offset: usize, length: usize) {
        self.end_new_bytes();
        self.number(offset, OFFSET_BYTES);
        self.number(length, LENGTH_BYTES);
    }

    /// The whole payload.
    #[must_use]
    pub fn finish(mut self) -> Vec<u8> {
        self.end_new_bytes();
        self.payload
    }

    fn end_new_bytes(&mut self) {
        self.number(self.new.len(), LENGTH_BYTES);
        self.payload.append(&mut self.new);
    }

    fn number(&mut self, number: usize, bytes: usize) {
        self.payload.extend(number.to_le_bytes().iter().take(bytes));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(payload: &[u8]) -> Option<Vec<u8>> {
        let block = unpack_in(&[b'x'; 99], Frame { at: 16, payload });
        block.ok().map(Cow::into_owned)
    }

    fn with_reference(offset: usize, length: usize) -> Vec<u8> {
        let mut writer = PackedWriter::new(32);
        assert_eq!(writer.store(b"ab"), 36);
        writer.refer(offset, length);
        writer.store(b"c");
        writer.finish()
    }

    #[test]
    fn a_reference_reaches_only_earlier_bytes() {
        let payload = with_reference(36, 2);
        assert_eq!(payload, b"\x02\x02\0\0ab\x24\0\0\0\x02\0\0\x01\0\0c");
        assert_eq!(read(&payload).unwrap(), b"ababc");
        assert_eq!(read(&with_reference(30, 2)).unwrap(), b"abxxc");
        for (offset, length) in [(36, 3), (31, 2), (39, 0)] {
            assert_eq!(read(&with_reference(offset, length)), None);
        }
        for end in 7..payload.len() {
            assert_eq!(read(&payload[..end]), None);
        }
    }

    #[test]
    fn a_small_payload_cannot_fill_the_memory() {
        let mut writer = PackedWriter::new(32);
        let offset = writer.store(&vec![0; 1 << 20]);
        (0..100_000).for_each(|_| writer.refer(offset, 1 << 20));
        assert_eq!(read(&writer.finish()), None);
    }
}
