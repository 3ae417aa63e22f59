//! The files that git tracks in a state, as gitformat-index(5) lists them.

use super::blob::Blob;
use crate::error::Result;
use crate::history::State;
use manes_ledger::records::Records;
use std::collections::HashSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;

pub(super) const INDEX: &str = ".git/index";
const INDEX_BYTES_MAX: u64 = 64 << 20;
/// The times, the mode and the SHA-1 come before the flags of an entry.
const FLAGS_AT: usize = 60;

/// `None` without an index in one of the two usual versions.
pub(super) fn tracked(records: &impl Records, state: &State) -> Result<Option<HashSet<PathBuf>>> {
    let (index, mut bytes) = (Blob::new(records, state, INDEX.as_ref()), Vec::new());
    if index.size() <= INDEX_BYTES_MAX {
        index.read(|chunk| std::io::Write::write_all(&mut bytes, chunk))?;
    }
    Ok(paths(&bytes))
}

fn paths(index: &[u8]) -> Option<HashSet<PathBuf>> {
    let [2 | 3, rest @ ..] = index.strip_prefix(b"DIRC\0\0\0")? else {
        return None;
    };
    let (count, mut rest) = rest.split_first_chunk()?;
    let next = |_| {
        let flags = u16::from_be_bytes(*rest.get(FLAGS_AT..)?.first_chunk()?);
        let start = FLAGS_AT + if flags & 0x4000 == 0 { 2 } else { 4 };
        let name = rest.get(start..)?.split(|byte| *byte == 0).next()?;
        rest = rest.get((start + name.len() + 1).next_multiple_of(8)..)?;
        (name.len() == usize::from(flags & 0xfff)).then(|| OsStr::from_bytes(name).into())
    };
    (0..u32::from_be_bytes(*count)).map(next).collect()
}
