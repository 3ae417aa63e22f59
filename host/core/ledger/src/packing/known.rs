//! Finds the parts of new data that a segment already stores.

use manes_format::history::{common_prefix, common_suffix};
use manes_format::packed::PackedWriter;
use std::collections::HashMap;

/// The number of bytes by whose hash a repetition is found.
const WINDOW: usize = 16;
/// About one in this many windows is an anchor. Its content decides, so equal data have the same anchors.
const ANCHOR_EVERY: u32 = 4;
/// Each reference costs readers a read, so data get only this many, and one for each further part of this size.
const REFERENCES_MIN: usize = 16;
const BYTES_PER_REFERENCE: usize = 128;

/// Stored bytes to which new data may refer.
#[derive(Debug)]
pub(super) struct KnownBytes {
    /// Each run of bytes with its offset in the segment.
    runs: Vec<(usize, Box<[u8]>)>,
    /// The number of a run and a position in it, by the hash of the anchor there.
    anchors: HashMap<u32, (u32, u32)>,
    /// The length of the shortest repetition that becomes a reference.
    shortest: usize,
    /// The same for a repetition that reaches neither end of its run.
    shortest_within: usize,
    bytes: usize,
}

impl KnownBytes {
    pub(super) fn new((shortest, shortest_within): (usize, usize)) -> Self {
        Self {
            runs: Vec::new(),
            anchors: HashMap::new(),
            shortest,
            shortest_within,
            bytes: 0,
        }
    }

    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// The offset of the newest bytes.
    pub(super) fn newest(&self) -> usize {
        self.runs.last().map_or(0, |(offset, _)| *offset)
    }

    /// Writes `data` with references to the known bytes, and learns the rest.
    pub(super) fn write(&mut self, mut data: &[u8], out: &mut PackedWriter) {
        for _ in 0..REFERENCES_MIN + data.len() / BYTES_PER_REFERENCE {
            let Some((start, offset, length)) = self.first_repetition(data) else {
                break;
            };
            self.store(data.split_at(start).0, out);
            out.refer(offset, length);
            data = data.split_at(start + length).1;
        }
        self.store(data, out);
    }

    /// Its position in `data`, its offset in the segment, and its length.
    fn first_repetition(&self, data: &[u8]) -> Option<(usize, usize, usize)> {
        anchors(data, 1).find_map(|(at, hash)| {
            let (run, position) = *self.anchors.get(&hash)?;
            let (offset, known) = self.runs.get(run as usize)?;
            let (known, new) = (known.split_at(position as usize), data.split_at(at));
            let before = common_suffix(known.0, new.0);
            let length = before + common_prefix(known.1, new.1);
            let is_within = before < known.0.len() && length - before < known.1.len();
            let shortest = if is_within {
                self.shortest_within
            } else {
                self.shortest
            };
            (length >= shortest).then_some((at - before, offset + known.0.len() - before, length))
        })
    }

    fn store(&mut self, bytes: &[u8], out: &mut PackedWriter) {
        let offset = out.store(bytes);
        if bytes.len() >= self.shortest {
            let run = self.runs.len() as u32;
            let found: Vec<_> = anchors(bytes, self.shortest / 3).collect();
            // Of equal anchors, the first one has the most bytes after it.
            self.anchors.extend(
                found
                    .into_iter()
                    .rev()
                    .map(|(at, hash)| (hash, (run, at as u32))),
            );
            self.runs.push((offset, bytes.into()));
            self.bytes += bytes.len();
        }
    }
}

/// The positions and hashes of anchors that are at least `distance` apart.
fn anchors(data: &[u8], distance: usize) -> impl Iterator<Item = (usize, u32)> {
    let mut next = 0;
    std::iter::from_fn(move || {
        loop {
            let at = next;
            let window = u128::from_le_bytes(*data.get(at..)?.first_chunk::<WINDOW>()?);
            let hash =
                (window.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835) >> 96) as u32;
            next += 1;
            if hash < u32::MAX / ANCHOR_EVERY {
                next = at + distance;
                return Some((at, hash));
            }
        }
    })
}
