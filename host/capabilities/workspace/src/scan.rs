//! Finds what has changed in a folder. It reads only the files that have other times, and follows no link.

use crate::tree::{CHUNK_BYTES, Change, Fate, Node};
use bytes::Bytes;
use manes_format::ids::Digest;
use manes_system::named_file;
use rustix::fs::{AtFlags, Dir, FileType, Mode, OFlags, Stat, fstat, openat, readlinkat, statat};
use std::collections::{HashMap, HashSet};
use std::ffi::{CStr, OsStr, OsString};
use std::fs::File;
use std::io::{self, Read as _};
use std::os::fd::{AsFd as _, BorrowedFd};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};

/// Each level takes a descriptor and a part of the stack.
const DEPTH_MAX: usize = 128;
const PAGE_BYTES: u64 = 4096;
/// About the size of an entry without its path, and of the record around a chunk.
const OVERHEAD_BYTES: u64 = 128;
/// The changes of a step have to fit into one record.
pub(crate) const CHANGES_BYTES_MAX: u64 = 96 << 20;

/// The entries of some folders at their last scan.
#[derive(Debug, Default)]
pub(crate) struct Tracker(HashMap<OsString, Known>);

#[derive(Debug)]
struct Known {
    node: Node,
    /// Without it, the next scan reads the file.
    stamp: Option<Stamp>,
    is_seen: bool,
}

/// It differs after each change of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stamp {
    inode: u64,
    size: i64,
    changed_ns: [u64; 2],
    /// In a sandbox, a write through a mapping may change only this time.
    accessed_ns: u64,
}

fn nanoseconds(seconds: impl Into<i128>, rest: impl Into<i128>) -> u64 {
    u64::try_from((seconds.into() * 1_000_000_000 + rest.into()).max(0)).unwrap_or(u64::MAX)
}

fn mode(stat: &Stat) -> u16 {
    (stat.st_mode & 0o777) as u16
}

impl Stamp {
    pub(crate) fn of(stat: &Stat) -> Self {
        let is_writable = mode(stat) & 0o200 != 0;
        Self {
            inode: stat.st_ino,
            size: stat.st_size,
            changed_ns: [
                nanoseconds(stat.st_mtime, stat.st_mtime_nsec),
                nanoseconds(stat.st_ctime, stat.st_ctime_nsec),
            ],
            accessed_ns: if is_writable {
                nanoseconds(stat.st_atime, stat.st_atime_nsec)
            } else {
                0
            },
        }
    }
}

/// Makes the recorded content of a file from its real one.
pub(crate) type Rewrite = fn(&[u8]) -> Vec<u8>;

pub(crate) struct Rules<'a> {
    /// It gets a path, whether that is a folder, and whether the last scan has found it.
    pub(crate) skips: &'a dyn Fn(&Path, bool, bool) -> bool,
    pub(crate) rewrites: &'a dyn Fn(&Path) -> Option<Rewrite>,
    /// The space that a restored copy may need. It has neither holes nor hard links.
    pub(crate) disk_bytes: u64,
    /// The most that the changes may add to the ledger.
    pub(crate) room_bytes: u64,
}

#[derive(Debug)]
pub(crate) enum ScanError {
    Disk,
    Room,
    /// The reason, with the path.
    File(String),
}

#[derive(Debug, Default)]
pub(crate) struct Found {
    pub(crate) changes: Vec<Change>,
    pub(crate) fates: Vec<(PathBuf, Fate)>,
    /// The pieces that no file of the last scan contained.
    pub(crate) chunks: Vec<Bytes>,
    /// About what all this adds to the ledger.
    pub(crate) bytes: u64,
    /// The paths that the rules have left out.
    pub(crate) skipped: Vec<PathBuf>,
    /// The inode and the path of each removed entry.
    pub(crate) vanished: Vec<(u64, PathBuf)>,
}

impl Found {
    /// Adds the result of the next scan.
    pub(crate) fn and(mut self, next: Self) -> Self {
        self.changes.extend(next.changes);
        self.changes.sort_by(|one, other| one.0.cmp(&other.0));
        self.fates.extend(next.fates);
        self.chunks.extend(next.chunks);
        self.bytes += next.bytes;
        self
    }
}

impl Tracker {
    pub(crate) fn insert(&mut self, path: OsString, node: Node, stamp: Option<Stamp>) {
        self.0.insert(
            path,
            Known {
                node,
                stamp,
                is_seen: false,
            },
        );
    }

    pub(crate) fn contains(&self, path: &Path) -> bool {
        self.0.contains_key(path.as_os_str())
    }

    /// Lets the next scan read these files whatever their times are.
    pub(crate) fn distrust(&mut self, inodes: &[u64]) {
        for known in self.0.values_mut().take_while(|_| !inodes.is_empty()) {
            known.stamp.take_if(|stamp| inodes.contains(&stamp.inode));
        }
    }

    /// Compares folders, each under its name, with the last scan. After an error, the tracker is of no use.
    pub(crate) fn scan<'a>(
        &mut self,
        roots: impl IntoIterator<Item = (&'a str, BorrowedFd<'a>)>,
        rules: &Rules<'_>,
    ) -> Result<Found, ScanError> {
        let mut walk = Walk {
            known: &mut self.0,
            rules,
            stored: None,
            found: Found::default(),
            path: PathBuf::new(),
            disk_bytes: 0,
            changes_bytes: 0,
        };
        for (name, folder) in roots {
            walk.path = name.into();
            walk.folder(folder, 0)?;
        }
        let removed = Vec::from_iter(
            walk.known
                .extract_if(|_, known| !std::mem::take(&mut known.is_seen)),
        );
        for (path, old) in removed {
            walk.path = path.into();
            walk.found
                .vanished
                .extend(old.stamp.map(|stamp| (stamp.inode, walk.path.clone())));
            walk.note(Some(&old.node), None)?;
        }
        walk.found.changes.sort_by(|one, other| one.0.cmp(&other.0));
        Ok(walk.found)
    }
}

struct Walk<'a> {
    known: &'a mut HashMap<OsString, Known>,
    rules: &'a Rules<'a>,
    /// The chunks that need no record. Those of earlier states may have been erased.
    stored: Option<HashSet<Digest>>,
    found: Found,
    path: PathBuf,
    disk_bytes: u64,
    changes_bytes: u64,
}

pub(crate) fn open(
    folder: BorrowedFd<'_>,
    name: impl rustix::path::Arg,
    flags: OFlags,
) -> io::Result<File> {
    let flags = flags | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    Ok(openat(folder, name, flags, Mode::RUSR | Mode::WUSR)?.into())
}

impl Walk<'_> {
    fn checked<T>(&self, result: Result<T, impl std::fmt::Display>) -> Result<T, ScanError> {
        result
            .map_err(|why| ScanError::File(format!("{:.300}: {why}", self.path.to_string_lossy())))
    }

    fn folder(&mut self, folder: BorrowedFd<'_>, depth: usize) -> Result<(), ScanError> {
        if depth > DEPTH_MAX {
            return self.checked(Err(format!("it lies more than {DEPTH_MAX} folders deep")));
        }
        let mut entries: Vec<_> =
            self.checked(Dir::read_from(folder).and_then(Iterator::collect))?;
        // A restore then finds the chunks in the order of the ledger.
        entries.sort_unstable_by(|one, other| one.file_name().cmp(other.file_name()));
        for name in entries
            .iter()
            .map(|entry| entry.file_name())
            .filter(|name| ![c".", c".."].contains(name))
        {
            self.path.push(OsStr::from_bytes(name.to_bytes()));
            self.entry(folder, name, depth)?;
            self.path.pop();
        }
        Ok(())
    }

    fn entry(
        &mut self,
        folder: BorrowedFd<'_>,
        name: &CStr,
        depth: usize,
    ) -> Result<(), ScanError> {
        let stat = self.checked(statat(folder, name, AtFlags::SYMLINK_NOFOLLOW))?;
        let (kind, mut stamp) = (FileType::from_raw_mode(stat.st_mode), Stamp::of(&stat));
        let known = self.known.get_mut(self.path.as_os_str());
        if (self.rules.skips)(&self.path, kind.is_dir(), known.is_some()) {
            self.found.skipped.push(self.path.clone());
            return Ok(());
        }
        self.disk_bytes += stat
            .st_size
            .unsigned_abs()
            .max(1)
            .next_multiple_of(PAGE_BYTES);
        if self.disk_bytes > self.rules.disk_bytes {
            return Err(ScanError::Disk);
        }
        let node = match (kind, known) {
            (FileType::Directory, _) => {
                let inner = self.checked(open(folder, name, OFlags::DIRECTORY))?;
                self.folder(inner.as_fd(), depth + 1)?;
                Node::Folder { mode: mode(&stat) }
            }
            (FileType::RegularFile, Some(known)) if known.stamp == Some(stamp) => {
                known.is_seen = true;
                return Ok(());
            }
            (FileType::RegularFile, _) => {
                let file = self.checked(open(folder, name, OFlags::RDONLY))?;
                let (size, chunks) = match (self.rules.rewrites)(&self.path) {
                    Some(rewrite) => {
                        let real =
                            self.checked(named_file::read_stream(&file, named_file::BYTES_MAX))?;
                        self.content(rewrite(&real).as_slice())?
                    }
                    None => self.content(&file)?,
                };
                stamp.accessed_ns = Stamp::of(&self.checked(fstat(&file))?).accessed_ns;
                Node::File {
                    mode: mode(&stat),
                    modified_ns: stamp.changed_ns[0],
                    size,
                    chunks,
                }
            }
            (FileType::Symlink, _) => Node::Link {
                target: OsString::from_vec(
                    self.checked(readlinkat(folder, name, []))?.into_bytes(),
                ),
            },
            // Pipes and sockets mean nothing without their processes.
            _ => return Ok(()),
        };
        let new = Known {
            node: node.clone(),
            stamp: Some(stamp),
            is_seen: true,
        };
        match self
            .known
            .insert(self.path.clone().into(), new)
            .map(|old| old.node)
        {
            Some(old) if old == node => Ok(()),
            old => self.note(old.as_ref(), Some(node)),
        }
    }

    fn content(&mut self, mut file: impl io::Read) -> Result<(u64, Vec<Digest>), ScanError> {
        let (mut size, mut chunks) = (0, Vec::new());
        let mut chunk = Vec::with_capacity(CHUNK_BYTES as usize);
        while self.checked(file.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk))? > 0 {
            let digest = Digest::of(&chunk);
            let earlier = || {
                self.known
                    .values()
                    .flat_map(|known| known.node.chunks())
                    .copied()
                    .collect()
            };
            if self.stored.get_or_insert_with(earlier).insert(digest) {
                self.count(chunk.len() as u64 + OVERHEAD_BYTES)?;
                self.found.chunks.push(Bytes::copy_from_slice(&chunk));
            }
            size += chunk.len() as u64;
            chunks.push(digest);
            chunk.clear();
        }
        Ok((size, chunks))
    }

    fn note(&mut self, old: Option<&Node>, new: Option<Node>) -> Result<(), ScanError> {
        let content = match &new {
            Some(Node::Link { target }) => target.len(),
            node => node.as_ref().map_or(0, |node| size_of_val(node.chunks())),
        };
        let bytes = (self.path.as_os_str().len() + content) as u64 + OVERHEAD_BYTES;
        self.changes_bytes += bytes;
        if self.changes_bytes > CHANGES_BYTES_MAX {
            return self.checked(Err("too many files have changed at once"));
        }
        self.found
            .fates
            .extend(Fate::of(old, new.as_ref()).map(|fate| (self.path.clone(), fate)));
        self.found.changes.push((self.path.clone().into(), new));
        self.count(bytes)
    }

    fn count(&mut self, bytes: u64) -> Result<(), ScanError> {
        self.found.bytes += bytes;
        (self.found.bytes <= self.rules.room_bytes)
            .then_some(())
            .ok_or(ScanError::Room)
    }
}
