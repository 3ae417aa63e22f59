//! Stores what a conversation repeats, such as its prompt and its history, once in each segment.
//!
//! Invariants:
//! - A body refers only to bodies of the same user, or of the same thread if it has no user.
//! - No reference leaves its segment. Erasing packs the whole segment anew, so erased bytes stay only in other bodies that
//!   contain them too.

mod known;

use known::KnownBytes;
use manes_format::cbor::{CborError, CborReader};
use manes_format::packed::{self, BLOCK_BYTES_MAX, PackedWriter};
use manes_format::record::{Envelope, RecordKind};
use manes_format::segment::{FRAME_HEAD_BYTES, Frames};
use manes_system::disk::{DiskFile, read_range};
use std::borrow::Cow;
use std::collections::HashMap;
use std::io;

/// The shortest repetitions in envelopes that become references: at an end of stored bytes, and within them.
const ENVELOPE_PIECE_MIN: (usize, usize) = (20, 20);
/// The same for bodies. References to the field names of older messages would scatter a new one, and each later turn would have to
/// collect it.
const BODY_PIECE_MIN: (usize, usize) = (48, 160);
/// The size of the bodies that are kept in memory for comparison.
const KNOWN_BYTES_MAX: usize = 24 << 20;

/// The id of a user or of a thread.
type Owner = [u8; 16];

/// Packs the blocks of one segment, in their order.
#[derive(Debug, Default)]
pub(super) struct Packer {
    /// The owners of events and of activations, by their keys.
    owners: HashMap<[u8; 32], Owner>,
    known: HashMap<Owner, KnownBytes>,
    known_bytes: usize,
}

impl Packer {
    /// The payload for an encoded block with these envelopes, in a frame at the offset `at`. It is at most four bytes
    /// longer than the block. Only blocks with records of users or threads are packed.
    pub(super) fn pack<'b, 'e>(
        &mut self,
        block: &'b [u8],
        envelopes: impl IntoIterator<Item = &'e Envelope>,
        at: usize,
    ) -> Result<Cow<'b, [u8]>, CborError> {
        let owners: Vec<_> = envelopes
            .into_iter()
            .map(|envelope| self.owner(envelope))
            .collect();
        if block.len() > BLOCK_BYTES_MAX || owners.iter().all(Option::is_none) {
            return Ok(block.into());
        }
        let mut out = PackedWriter::new(at + FRAME_HEAD_BYTES);
        let mut reader = CborReader::new(block);
        // The bytes of the next heads of arrays, and of the items after them.
        let mut next = |heads: usize, items: usize| {
            let from = reader.position();
            (0..heads).try_for_each(|_| reader.array().map(drop))?;
            (0..items).try_for_each(|_| reader.skip().map(drop))?;
            Ok::<_, CborError>(reader.bytes_since(from))
        };
        // Recovery searches for the header and the seal.
        out.store(next(1, 2)?);
        out.store(next(1, 0)?);
        let mut envelopes = KnownBytes::new(ENVELOPE_PIECE_MIN);
        for _ in &owners {
            envelopes.write(next(0, 1)?, &mut out);
        }
        out.store(next(1, 0)?);
        for owner in owners {
            self.write_body(owner, next(0, 1)?, &mut out);
        }
        while self.known_bytes > KNOWN_BYTES_MAX {
            self.forget_older_half();
        }
        Ok(out.finish().into())
    }

    fn owner(&mut self, envelope: &Envelope) -> Option<Owner> {
        let (event, activation) = (
            envelope.event.map(|key| key.0),
            envelope.activation.map(|id| id.0),
        );
        let (key, owner) = match envelope.kind() {
            RecordKind::Event => (
                event?,
                envelope
                    .user
                    .map(|id| id.0)
                    .or(envelope.thread.map(|id| id.0))?,
            ),
            RecordKind::Start => (activation?, *self.owners.get(&event?)?),
            _ => return self.owners.get(&activation?).copied(),
        };
        self.owners.insert(key, owner);
        Some(owner)
    }

    fn write_body(&mut self, owner: Option<Owner>, body: &[u8], out: &mut PackedWriter) {
        let Some(owner) = owner else {
            out.store(body);
            return;
        };
        let known = self
            .known
            .entry(owner)
            .or_insert_with(|| KnownBytes::new(BODY_PIECE_MIN));
        self.known_bytes -= known.bytes();
        known.write(body, out);
        self.known_bytes += known.bytes();
    }

    fn forget_older_half(&mut self) {
        let mut offsets: Vec<_> = self.known.values().map(KnownBytes::newest).collect();
        let middle = offsets.len().saturating_sub(1) / 2;
        let median = *offsets.select_nth_unstable(middle).1;
        self.known.retain(|_, known| known.newest() > median);
        self.known_bytes = self.known.values().map(KnownBytes::bytes).sum();
    }
}

/// Unpacks the payload of the frame at the offset `at` of an open segment.
pub(super) fn unpack<'a>(
    segment: &dyn DiskFile,
    payload: &'a [u8],
    at: u64,
) -> io::Result<Result<Cow<'a, [u8]>, CborError>> {
    let mut failure = None;
    let block = packed::unpack(payload, at as usize + FRAME_HEAD_BYTES, |range, block| {
        let read = read_range(segment, range.start as u64, range.len());
        read.map(|bytes| block.extend(bytes))
            .map_err(|error| failure = Some(error))
            .ok()
    });
    failure.map_or(Ok(block), Err)
}

/// The size of a segment's packed blocks after unpacking.
pub(super) fn unpacked_bytes(segment: &[u8]) -> u64 {
    let frames = Frames::new(segment)
        .into_iter()
        .flatten()
        .map_while(Result::ok);
    frames
        .filter(|frame| packed::is_packed(frame.payload))
        .flat_map(|frame| packed::unpack_in(segment, frame))
        .map(|block| block.len() as u64)
        .sum()
}
