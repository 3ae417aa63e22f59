//! The state that a host stores for its next start, so that the start reads only newer blocks.
//!
//! Invariant: a snapshot is used only if the last block that it covers is still in the ledger,
//! unchanged. That block contains the tree head of all blocks before it. Newer blocks are verified
//! as usual, and the ledger is compared with its checkpoints.
//!
//! A start with a snapshot does not notice damage in older blocks. Reading such a block reveals the
//! damage, because each block is checked when it is read. `manes verify` reads all blocks.

use crate::derived::DerivedFiles;
use crate::error::OpenError;
use crate::files::LedgerFiles;
use crate::index::{BlockLocation, LedgerIndex, OpenIndex};
use crate::scan::{LedgerEnd, LedgerScan, sealed};
use manes_format::ids::Digest;
use manes_format::segment::Frames;
use manes_format::verify::ChainVerifier;
use manes_system::disk::{OpenMode, read_range};
use serde::{Deserialize, Serialize};

/// File name of the snapshot among the derived files.
const NAME: &str = "chain";

#[derive(Serialize)]
struct StoredSnapshot<'a> {
    verifier: &'a ChainVerifier,
    last: &'a OpenIndex,
    end: (u32, u64),
}

#[derive(Deserialize)]
struct LoadedSnapshot {
    verifier: ChainVerifier,
    last: OpenIndex,
    end: (u32, u64),
}

/// Stores the state of `verifier` and the index. `end` is the segment and the offset after the last
/// block.
pub(super) fn keep(
    derived: &DerivedFiles,
    verifier: &ChainVerifier,
    last: &OpenIndex,
    end: (u32, u64),
) {
    derived.save(
        NAME,
        &StoredSnapshot {
            verifier,
            last,
            end,
        },
    );
}

/// Reads and verifies the ledger in a folder. Continues from the snapshot, if there is one and it
/// can be compared with checkpoints of the sizes in `heads`. Otherwise starts at the first block.
///
/// With `is_copy`, the folder ends before the first damaged block of its last segment. The log of the
/// shared ledger has that block and the blocks after it.
pub(super) fn read(
    files: &LedgerFiles,
    derived: Option<DerivedFiles>,
    heads: impl IntoIterator<Item = u64>,
    is_copy: bool,
) -> Result<(LedgerScan, LedgerIndex, LedgerEnd), OpenError> {
    let oldest = heads.into_iter().min().unwrap_or_default();
    let resumed = derived
        .as_ref()
        .and_then(|derived| resume(derived, files, is_copy));
    if let Some((mut scan, mut index)) =
        resumed.filter(|(scan, _)| scan.verifier.oldest_head() <= oldest)
        && let Ok(end) = scan.advance_with_retry(files, &mut |found| index.found(&found))
    {
        return Ok((scan, index, end));
    }
    // The indexes are rebuilt now, possibly for another history. The old snapshot does not fit
    // them.
    if let Some(derived) = &derived {
        derived.remove(&derived.path(NAME));
    }
    let mut scan = LedgerScan::new(is_copy);
    let mut index = LedgerIndex::new(derived);
    let end = scan.advance_with_retry(files, &mut |found| index.found(&found))?;
    Ok((scan, index, end))
}

/// The state to continue from, if a snapshot fits the ledger in this folder.
fn resume(
    derived: &DerivedFiles,
    files: &LedgerFiles,
    is_copy: bool,
) -> Option<(LedgerScan, LedgerIndex)> {
    let LoadedSnapshot {
        verifier,
        last,
        end: (segment, at),
    } = derived.load(NAME)?;
    let index = LedgerIndex::resume(derived.clone(), last)?;
    let located = index.last()?;
    let fits = index.records() == verifier.records() && located.number + 1 == verifier.head().size;
    let is_there = fits && block_hash(files, &located.place)? == located.hash;
    is_there.then(|| {
        (
            LedgerScan::after(verifier.with_new_heads(), segment, at, is_copy),
            index,
        )
    })
}

fn block_hash(files: &LedgerFiles, place: &BlockLocation) -> Option<Digest> {
    let file = files
        .disk
        .open(&files.segment(place.segment), OpenMode::Read)
        .ok()?;
    let frame = read_range(&*file, place.offset, place.length as usize).ok()?;
    let block = Frames::starting_at(&frame, 0).next()?.ok()?;
    sealed(block.payload).map(|(hash, _)| hash)
}
