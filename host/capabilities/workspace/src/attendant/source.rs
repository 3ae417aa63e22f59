//! Keeps a file in the record when a command moves it to a place that `skip` covers. A patch would otherwise only delete it.

use crate::scan::{self, Found, Rules, ScanError, Tracker};
use crate::skip::{ALWAYS, Skip};
use crate::tree::{Fate, WORKSPACE};
use rustix::fs::{Dir, OFlags};
use rustix::time::{ClockId, clock_gettime};
use std::collections::{HashMap, HashSet};
use std::ffi::{OsStr, OsString};
use std::os::fd::BorrowedFd;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

pub(super) type Roots<'a> = [(&'a str, BorrowedFd<'a>)];

pub(super) struct Source<'a> {
    skip: Skip,
    copy: BorrowedFd<'a>,
    /// The recorded paths in `skip` that have vanished, and are recorded again when they return, as after `git stash`.
    absent: HashSet<PathBuf>,
    /// The names of the files that have left the copy, perhaps for `/tmp`.
    departed: HashSet<OsString>,
    /// The time of the last scan. The attendant waits a tick after it, so each later change has a later time.
    scanned: (i64, i64),
}

fn now() -> (i64, i64) {
    let time = clock_gettime(ClockId::Realtime);
    (time.tv_sec, time.tv_nsec)
}

fn is_own(path: &Path) -> bool {
    path.starts_with(WORKSPACE) && path.iter().all(|name| name != ".git" && name != ALWAYS)
}

impl<'a> Source<'a> {
    pub(super) fn new(skip: Skip, copy: BorrowedFd<'a>, departed: Vec<OsString>) -> Self {
        Self {
            skip,
            copy,
            absent: HashSet::new(),
            departed: HashSet::from_iter(departed),
            scanned: now(),
        }
    }

    /// Scans once, and again if some of the skipped files were moved there.
    pub(super) fn scan(
        &mut self,
        tracker: &mut Tracker,
        roots: &Roots<'_>,
        [disk_bytes, room_bytes]: [u64; 2],
    ) -> Result<Found, ScanError> {
        let scan = |source: &Self, tracker: &mut Tracker, moved: &HashSet<PathBuf>, room_bytes| {
            // As with git, a new pattern does not make a recorded file disappear.
            let skips = |path: &Path, is_folder, is_known: bool| {
                !is_known
                    && source.skip.covers(path, is_folder)
                    && !moved.contains(path)
                    && !source.absent.contains(path)
            };
            tracker.scan(
                roots.iter().copied(),
                &Rules {
                    skips: &skips,
                    rewrites: &|_| None,
                    disk_bytes,
                    room_bytes,
                },
            )
        };
        let mut found = scan(self, tracker, &HashSet::new(), room_bytes)?;
        let moved = self.moved(&found);
        if !moved.is_empty() {
            let further = scan(
                self,
                tracker,
                &moved,
                room_bytes.saturating_sub(found.bytes),
            )?;
            found = found.and(further);
        }
        for (_, path) in found.vanished.iter().filter(|(_, path)| is_own(path)) {
            self.departed.extend(path.file_name().map(OsStr::to_owned));
            if self.skip.covers(path, false) {
                self.absent.extend(path.ancestors().map(Path::to_owned));
            }
        }
        self.scanned = now();
        Ok(found)
    }

    /// The skipped entries with the inode of a removed one, and the folders around them. An editor or another file system gives a file
    /// a new inode, so a fresh file with the name of a removed one counts too, unless there are more of them than were removed.
    fn moved(&self, found: &Found) -> HashSet<PathBuf> {
        let own = found.vanished.iter().filter(|(_, path)| is_own(path));
        let inodes = HashSet::<_>::from_iter(own.map(|(inode, _)| *inode));
        let mut names = HashMap::<&OsStr, (usize, Vec<PathBuf>)>::new();
        for (path, _) in found
            .fates
            .iter()
            .filter(|(_, fate)| *fate == Fate::Removed)
        {
            let is_awaited = |name: &&OsStr| {
                is_own(path) || (!path.starts_with(WORKSPACE) && self.departed.contains(*name))
            };
            if let Some(name) = path.file_name().filter(is_awaited) {
                names.entry(name).or_default().0 += 1;
            }
        }
        let is_needed = !inodes.is_empty() || !names.is_empty();
        let mut open = Vec::from_iter(
            found
                .skipped
                .iter()
                .filter(|path| is_needed && is_own(path))
                .cloned(),
        );
        let mut moved = Vec::new();
        while let Some(path) = open.pop() {
            let own = path.strip_prefix(WORKSPACE).unwrap_or(&path);
            let Ok(entry) =
                scan::open(self.copy, own, OFlags::PATH).and_then(|file| file.metadata())
            else {
                continue;
            };
            if entry.is_dir()
                && let Ok(folder) = scan::open(self.copy, own, OFlags::DIRECTORY)
            {
                let inner = Dir::new(folder).into_iter().flatten().map_while(Result::ok);
                let inner = inner.filter(|inner| ![c".", c".."].contains(&inner.file_name()));
                open.extend(
                    inner
                        .map(|inner| path.join(OsStr::from_bytes(inner.file_name().to_bytes())))
                        .filter(|inner| is_own(inner)),
                );
            }
            if inodes.contains(&entry.ino()) {
                if let Some((removed, _)) = path.file_name().and_then(|name| names.get_mut(name)) {
                    *removed = removed.saturating_sub(1);
                }
                moved.push(path);
            } else if !entry.is_dir()
                && (entry.ctime(), entry.ctime_nsec()) > self.scanned
                && let Some((_, fresh)) = path.file_name().and_then(|name| names.get_mut(name))
            {
                fresh.push(path);
            }
        }
        moved.extend(
            names
                .into_values()
                .filter(|(removed, fresh)| fresh.len() <= *removed)
                .flat_map(|(_, fresh)| fresh),
        );
        moved
            .iter()
            .flat_map(|path| path.ancestors().map(Path::to_owned))
            .collect()
    }
}
