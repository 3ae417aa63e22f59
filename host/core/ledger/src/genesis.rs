//! Reads the first record of a ledger, in a time that does not grow with the ledger.

use crate::files::LedgerFiles;
use manes_format::block::Block;
use manes_format::checkpoint::{self, NOTE_BYTES_MAX};
use manes_format::ids::LedgerId;
use manes_format::record::Envelope;
use manes_format::segment::Frames;
use manes_system::disk::RealDisk;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;
use std::sync::Arc;

/// The first block has only a few short records, and is never packed.
const FIRST_BYTES_MAX: u64 = 64 << 10;

/// The genesis record of the ledger in `folder`, if it is readable. Its signature is not checked.
#[must_use]
pub fn genesis_in(folder: &Path) -> Option<Envelope> {
    let path = LedgerFiles::new(Arc::new(RealDisk), folder).segment(0);
    // Opening a pipe would wait forever.
    let file = File::open(path.is_file().then_some(path)?).ok()?;
    let mut bytes = Vec::new();
    file.take(FIRST_BYTES_MAX).read_to_end(&mut bytes).ok()?;
    let frame = Frames::new(&bytes).ok()?.next()?.ok()?;
    Envelope::decode(Block::decode(frame.payload).ok()?.envelopes.first()?).ok()
}

/// The ledger that the folder's own checkpoint names. The audit detects a wrong checkpoint.
#[must_use]
pub fn ledger_in_checkpoint(folder: &Path) -> Option<LedgerId> {
    // The folder may come from a stranger, and the file may be a link to an endless one.
    let path = folder.join("checkpoint");
    let is_file = std::fs::symlink_metadata(&path).is_ok_and(|found| found.is_file());
    let file = File::open(path).ok().filter(|_| is_file)?;
    let mut note = String::new();
    file.take(NOTE_BYTES_MAX as u64)
        .read_to_string(&mut note)
        .ok()?;
    checkpoint::parse(&note).ok().map(|(ledger, _)| ledger)
}
