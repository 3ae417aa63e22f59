//! Reads a segment without the zeros that a running host has reserved at its end.

use crate::open_segment::HEAD_BYTES;
use manes_format::segment::{FRAME_HEAD_BYTES, FRAME_MAGIC};
use manes_system::disk::{DiskFile, read_from, read_range};
use std::io;

const PIECE_BYTES: usize = 64 << 10;
static ZEROS: [u8; PIECE_BYTES] = [0; PIECE_BYTES];

/// Reads a segment from offset `at`. The result may lack zeros that follow the last frame, and lacks nothing else.
pub(super) fn read_written(file: &dyn DiskFile, at: u64) -> io::Result<Vec<u8>> {
    let left = usize::try_from(file.length()?.saturating_sub(at)).map_err(io::Error::other)?;
    let (mut length, mut piece) = (left, vec![0; PIECE_BYTES]);
    while length > PIECE_BYTES
        && file.read_at(at + (length - PIECE_BYTES) as u64, &mut piece)? == PIECE_BYTES
        && piece == ZEROS
    {
        length -= PIECE_BYTES;
    }
    let bytes = read_range(file, at, length)?;
    // A frame can itself end with zeros, and the host may have begun another one meanwhile.
    let rest = after_frames(&bytes, HEAD_BYTES.saturating_sub(at));
    if length == left || rest.is_some_and(|rest| ZEROS.starts_with(rest)) {
        return Ok(bytes);
    }
    read_from(file, at)
}

/// What follows the frames that begin at `first`, according to their heads. `None` if the last one is cut off.
fn after_frames(bytes: &[u8], first: u64) -> Option<&[u8]> {
    let mut rest = bytes.get(usize::try_from(first).ok()?..)?;
    while let Some(head) = rest.strip_prefix(&FRAME_MAGIC) {
        let payload = usize::try_from(u32::from_le_bytes(*head.first_chunk()?)).ok()?;
        rest = rest.get(FRAME_HEAD_BYTES..)?.get(payload..)?;
    }
    Some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use manes_format::segment::{SEGMENT_HEAD, frame};

    #[test]
    fn only_zeros_after_the_last_frame_are_left_out() {
        let zeros = vec![0; 3 * PIECE_BYTES];
        for (payload, stray, is_shortened) in [
            (&b"block"[..], vec![], true),
            (&zeros, vec![], false),
            (b"block", [&zeros[..], b"damage"].concat(), false),
        ] {
            let written = [&SEGMENT_HEAD[..], &frame(payload).unwrap(), &stray].concat();
            let file = tempfile::tempfile().unwrap();
            file.write_at(0, &written).unwrap();
            file.preallocate(1 << 20).unwrap();
            for at in [0, SEGMENT_HEAD.len()] {
                let read = read_written(&file, at as u64).unwrap();
                assert!(read.starts_with(&written[at..]));
                assert_eq!(read.len() <= PIECE_BYTES, is_shortened);
            }
        }
    }
}
