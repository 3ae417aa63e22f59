//! Segment files: frames, and the blocks in them up to the first invalid block.
//!
//! The target first corrects the checksum of each frame, because a wrong checksum would hide every
//! changed payload. It does not correct the signatures: a block without a valid signature by a host
//! key must be refused.

use crate::golden::{SEGMENTS, golden};
use manes_format::block::Block;
use manes_format::ids::sha256;
use manes_format::packed::unpack_in;
use manes_format::segment::{
    FRAME_HEAD_BYTES, FRAME_MAGIC, FrameError, Frames, SEGMENT_HEAD, frame,
};
use manes_format::verify::ChainVerifier;

/// Reads the input as a segment and verifies its blocks.
///
/// # Panics
/// On a finding.
pub fn check(data: &[u8]) {
    let data = with_checksums(data);
    let Ok(frames) = Frames::new(&data) else {
        assert!(!data.starts_with(&SEGMENT_HEAD));
        return;
    };
    let mut written = SEGMENT_HEAD.to_vec();
    let mut verifier = Some(ChainVerifier::new());
    let mut blocks = Vec::new();
    for found in frames {
        let found = match found {
            Ok(found) => found,
            Err(FrameError::Damaged { at }) => {
                assert!(
                    at == written.len() && data[at..].iter().any(|byte| *byte != 0),
                    "damage at the wrong place"
                );
                return;
            }
            Err(FrameError::Head) => panic!("the head was read before"),
        };
        assert_eq!(
            found.at,
            written.len(),
            "frames follow each other without a gap"
        );
        written.extend(frame(found.payload).expect("it was read from one"));
        let encoded = unpack_in(&data, found).unwrap_or_default();
        let Ok(block) = Block::decode(&encoded) else {
            verifier = None;
            continue;
        };
        assert_eq!(
            block.encode(),
            *encoded,
            "the decoded block has another encoding"
        );
        verifier = verifier
            .and_then(|mut verifier| verifier.push(&block, |_| None).is_ok().then_some(verifier));
        if verifier.is_some() {
            blocks.push(block);
        }
    }
    assert!(data.starts_with(&written) && data[written.len()..].iter().all(|byte| *byte == 0));
    // The input cannot contain new signatures by the golden ledger's hosts, so each accepted block
    // must be a golden block.
    let same = |(ours, golden): (&Block, &Block)| {
        ours.header == golden.header && ours.envelopes == golden.envelopes
    };
    assert!(
        blocks.iter().zip(&golden().blocks).all(same),
        "a forged block was accepted"
    );
}

/// Returns the input with a correct checksum in each frame.
fn with_checksums(data: &[u8]) -> Vec<u8> {
    let mut data = data.to_vec();
    let mut at = SEGMENT_HEAD.len();
    while let Some(head) = data
        .get(at..at + FRAME_HEAD_BYTES)
        .filter(|head| head.starts_with(&FRAME_MAGIC))
    {
        let length = u32::from_le_bytes([head[4], head[5], head[6], head[7]]) as usize;
        let begin = at + FRAME_HEAD_BYTES;
        let Some(payload) = data.get(begin..begin + length) else {
            break;
        };
        let check = sha256(payload);
        data[at + 8..begin].copy_from_slice(&check[..8]);
        at = begin + length;
    }
    data
}

/// The segments of the golden ledger, and one segment with all their blocks.
#[must_use]
pub fn seeds() -> Vec<Vec<u8>> {
    let frames = golden()
        .blocks
        .iter()
        .flat_map(|block| frame(&block.encode()).unwrap_or_default());
    let whole: Vec<u8> = SEGMENT_HEAD.into_iter().chain(frames).collect();
    SEGMENTS
        .iter()
        .map(|segment| segment.to_vec())
        .chain([whole])
        .collect()
}
