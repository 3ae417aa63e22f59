//! The golden ledger and the vectors in FORMAT.md. They are the valid data for the seeds.

use ed25519_dalek::SigningKey;
use manes_format::block::Block;
use manes_format::ids::{LedgerId, unhex};
use manes_format::segment::Frames;
use manes_format::verify::ChainVerifier;
use std::sync::OnceLock;

/// The golden ledger's segments.
pub const SEGMENTS: [&[u8]; 2] = [
    include_bytes!("../../tests/golden/v1/segments/00000000.seg"),
    include_bytes!("../../tests/golden/v1/segments/00000001.seg"),
];

/// The golden ledger's checkpoint. Key 2 signed it, and it covers all blocks except the last.
pub const CHECKPOINT: &str = include_str!("../../tests/golden/v1/checkpoint");

const FORMAT: &str = include_str!("../../FORMAT.md");

/// The decoded golden ledger.
#[derive(Debug)]
pub struct Golden {
    /// Id of the ledger.
    pub ledger: LedgerId,
    /// Blocks of the ledger.
    pub blocks: Vec<Block>,
    /// The state of the verifier before each block, and after the last block.
    pub verifiers: Vec<ChainVerifier>,
}

/// Returns the golden ledger. It is decoded only once.
///
/// # Panics
/// If the golden ledger is invalid.
pub fn golden() -> &'static Golden {
    static GOLDEN: OnceLock<Golden> = OnceLock::new();
    GOLDEN.get_or_init(|| {
        let frames = SEGMENTS
            .iter()
            .flat_map(|segment| Frames::new(segment).expect("a segment"));
        let payloads = frames.map(|frame| frame.expect("a frame").payload);
        let blocks: Vec<Block> = payloads
            .map(|payload| Block::decode(payload).expect("a block"))
            .collect();
        let mut verifiers = vec![ChainVerifier::new()];
        for block in &blocks {
            let mut next = verifiers.last().expect("there is one").clone();
            next.push(block, |_| None)
                .expect("the golden ledger verifies");
            verifiers.push(next);
        }
        let ledger = verifiers
            .last()
            .and_then(ChainVerifier::ledger)
            .expect("a ledger");
        Golden {
            ledger,
            blocks,
            verifiers,
        }
    })
}

/// The key that consists of 32 times `byte`: 1 is the golden root key, 2 and 3 are the host keys.
#[must_use]
pub fn key(byte: u8) -> SigningKey {
    SigningKey::from_bytes(&[byte; 32])
}

/// Returns the last key in the table of envelopes in FORMAT.md.
///
/// # Panics
/// If the table does not exist.
#[must_use]
pub fn last_key() -> u64 {
    let (_, rest) = FORMAT
        .split_once("| key | name | type | kinds that set it |\n")
        .expect("the table is there");
    rest.lines()
        .take_while(|line| !line.is_empty())
        .filter_map(|row| row.split('|').nth(1)?.trim().parse().ok())
        .max()
        .expect("it has keys")
}

/// Returns the bytes of the vectors in a chapter of FORMAT.md. Lines whose value is not hex are
/// skipped.
///
/// # Panics
/// If the chapter does not exist.
pub fn vectors(chapter: &str) -> impl Iterator<Item = Vec<u8>> {
    let (_, rest) = FORMAT
        .split_once(&format!("### {chapter}\n"))
        .expect("the chapter is there");
    let (_, rest) = rest.split_once("```\n").expect("it has a block");
    let (lines, _) = rest.split_once("```\n").expect("the block ends");
    lines
        .lines()
        .filter_map(|line| unhex(line.rsplit_once(" = ")?.1))
}
