//! The files that git tracks, as gitformat-index(5) lists them. The host never runs git.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

pub(crate) const BYTES_MAX: u64 = 64 << 20;
/// The times, the mode and the size come before the id of an entry.
const ID_AT: usize = 40;
/// A longer name has this length in its flags.
const LENGTH_MAX: usize = 0xfff;

pub(crate) struct Entry<'a> {
    /// Relative to its repository.
    pub(crate) path: PathBuf,
    /// The SHA-1 or SHA-256 of its object.
    pub(crate) id: &'a [u8],
}

/// The folder of a repository, if this file is its index. A split index has a shared part.
pub(crate) fn repository(file: &Path) -> Option<&Path> {
    let (name, git) = (file.file_name()?.as_bytes(), file.parent()?);
    let is_index = name == b"index" || name.starts_with(b"sharedindex.");
    git.parent().filter(|_| is_index && git.ends_with(".git"))
}

/// `None` if the index is damaged or has an unknown version.
pub(crate) fn entries(index: &[u8]) -> Option<Vec<Entry<'_>>> {
    [20, 32]
        .into_iter()
        .find_map(|id_bytes| read(index, id_bytes))
}

fn read(index: &[u8], id_bytes: usize) -> Option<Vec<Entry<'_>>> {
    let [version @ 2..=4, rest @ ..] = index.strip_prefix(b"DIRC\0\0\0")? else {
        return None;
    };
    let (count, mut rest) = rest.split_first_chunk()?;
    let (mut entries, mut name, mut bytes) = (Vec::new(), Vec::new(), 0);
    for _ in 0..u32::from_be_bytes(*count) {
        let (id, after) = rest.get(ID_AT..)?.split_at_checked(id_bytes)?;
        let flags = usize::from(u16::from_be_bytes(*after.first_chunk()?));
        let mut after = after.get(if flags & 0x4000 == 0 { 2.. } else { 4.. })?;
        // Version 4 says how much of the previous name to drop, and pads nothing.
        let dropped = if *version == 4 {
            number(&mut after)?
        } else {
            name.len()
        };
        name.truncate(name.len().checked_sub(dropped)?);
        let own = after.split(|byte| *byte == 0).next()?;
        name.extend(own);
        let length = rest.len() - after.len() + own.len() + 1;
        rest = rest.get(
            if *version == 4 {
                length
            } else {
                length.next_multiple_of(8)
            }..,
        )?;
        bytes += name.len() as u64;
        if name.len().min(LENGTH_MAX) != flags & LENGTH_MAX || bytes > BYTES_MAX {
            return None;
        }
        entries.push(Entry {
            path: OsStr::from_bytes(&name).into(),
            id,
        });
    }
    // Extensions follow, and then a checksum with the length of an id.
    while rest.len() > id_bytes {
        let (size, content) = rest.get(4..)?.split_first_chunk()?;
        rest = content.get(u32::from_be_bytes(*size) as usize..)?;
    }
    // A split index gives no name to an entry that replaces one of the shared part.
    entries.retain(|entry| !entry.path.as_os_str().is_empty());
    (rest.len() == id_bytes).then_some(entries)
}

fn number(bytes: &mut &[u8]) -> Option<usize> {
    let mut value = 0_usize;
    loop {
        let byte = *bytes.split_off_first()?;
        value = value.checked_mul(128)? | usize::from(byte & 0x7f);
        if byte < 0x80 {
            return Some(value);
        }
        value = value.checked_add(1)?;
    }
}
