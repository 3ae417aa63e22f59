//! The files that git tracks, as gitformat-index(5) lists them. The host never runs git.

use ignore::gitignore::{Gitignore, GitignoreBuilder};
use manes_format::ids::hex;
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

pub(crate) struct Index<'a> {
    entries: Vec<Entry<'a>>,
    /// If the index is split: the id of its shared part, and the bitmaps of the entries that it deletes and replaces there.
    link: Option<(&'a [u8], &'a [u8])>,
}

/// The folder of a repository, if this file is its index. A split index has a shared part.
pub(crate) fn repository(file: &Path) -> Option<&Path> {
    let (name, git) = (file.file_name()?.as_bytes(), file.parent()?);
    let is_index = name == b"index" || name.starts_with(b"sharedindex.");
    git.parent().filter(|_| is_index && git.ends_with(".git"))
}

/// The lines of a `.gitignore`, for paths that begin at its folder.
pub(crate) fn ignore_rules(text: &str) -> Option<Gitignore> {
    if text.is_empty() {
        return None;
    }
    let mut builder = GitignoreBuilder::new(".");
    for line in text.lines() {
        // Unlike this library, git takes braces literally. It skips a malformed line too.
        let _malformed = builder.add_line(None, &line.replace('{', "\\{").replace('}', "\\}"));
    }
    builder.build().ok()
}

impl<'a> Index<'a> {
    /// `None` if the index is damaged or has an unknown version.
    pub(crate) fn parse(bytes: &'a [u8]) -> Option<Self> {
        [20, 32]
            .into_iter()
            .find_map(|id_bytes| read(bytes, id_bytes))
    }

    /// The name of the file beside the index that contains its shared part.
    pub(crate) fn shared_file(&self) -> Option<String> {
        Some(format!("sharedindex.{}", hex(self.link?.0)))
    }

    /// `shared` is the content of [`Self::shared_file`]. `None` if it is damaged or does not fit.
    pub(crate) fn entries(self, shared: &'a [u8]) -> Option<Vec<Entry<'a>>> {
        let Some((id, mut bitmaps)) = self.link else {
            return Some(self.entries);
        };
        let shared = read(shared, id.len())?.entries;
        let deleted = bitmap(&mut bitmaps, shared.len())?;
        let replaced = bitmap(&mut bitmaps, shared.len())?;
        // The replacements come first, and lack a name.
        let (mut own, mut all) = (self.entries.into_iter(), Vec::new());
        for (mut entry, (is_deleted, is_replaced)) in
            shared.into_iter().zip(deleted.into_iter().zip(replaced))
        {
            if is_replaced {
                entry.id = own.next()?.id;
            }
            if !is_deleted {
                all.push(entry);
            }
        }
        all.extend(own);
        Some(all)
    }
}

/// The first bits of an EWAH bitmap. Each marker word repeats one bit, and counts the literal words that follow it.
fn bitmap(bytes: &mut &[u8], count: usize) -> Option<Vec<bool>> {
    let mut bits = Vec::new();
    if !bytes.is_empty() {
        let (words, rest) = bytes.get(4..)?.split_first_chunk()?;
        let (words, rest) = rest.split_at_checked(u32::from_be_bytes(*words) as usize * 8)?;
        *bytes = rest.get(4..)?;
        let mut words = words.as_chunks().0.iter().copied().map(u64::from_be_bytes);
        while let Some(marker) = words.next().filter(|_| bits.len() < count) {
            let repeated = (marker >> 1 & 0xffff_ffff) as usize * 64;
            bits.resize(count.min(bits.len() + repeated), marker & 1 == 1);
            for word in words.by_ref().take((marker >> 33) as usize) {
                bits.extend(
                    (0..64)
                        .map(|bit| word >> bit & 1 == 1)
                        .take(count.saturating_sub(bits.len())),
                );
            }
        }
    }
    bits.resize(count, false);
    Some(bits)
}

fn read(index: &[u8], id_bytes: usize) -> Option<Index<'_>> {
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
    let mut link = None;
    while rest.len() > id_bytes {
        let (size, content) = rest.get(4..)?.split_first_chunk()?;
        let (content, after) = content.split_at_checked(u32::from_be_bytes(*size) as usize)?;
        if rest.starts_with(b"link") {
            link = Some(content.split_at_checked(id_bytes)?)
                .filter(|(id, _)| id.iter().any(|byte| *byte != 0));
        }
        rest = after;
    }
    (rest.len() == id_bytes).then_some(Index { entries, link })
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
