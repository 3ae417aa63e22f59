//! Finds the files that are source although `skip` covers them: those that a command has moved there, or has added to git.

use crate::git_index;
use crate::scan::{Found, Rules, ScanError, Tracker, open};
use crate::skip::{ALWAYS, Skip};
use crate::tree::WORKSPACE;
use rustix::fs::OFlags;
use std::collections::{HashMap, HashSet};
use std::fs;
use std::io::Read as _;
use std::os::fd::{AsRawFd as _, BorrowedFd};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

pub(super) type Roots<'a> = [(&'a str, BorrowedFd<'a>)];

pub(super) struct Source<'a> {
    skip: Skip,
    copy: BorrowedFd<'a>,
    /// The tracked files that `skip` has kept out of the template. The user still has them, so a patch must not add them.
    left_out: HashSet<PathBuf>,
    /// For each index, the other tracked files in `skip`, with the folders around them.
    tracked: HashMap<PathBuf, HashSet<PathBuf>>,
}

impl<'a> Source<'a> {
    pub(super) fn new(
        skip: Skip,
        copy: BorrowedFd<'a>,
        left_out: HashSet<PathBuf>,
        tracker: &Tracker,
    ) -> Self {
        let mut source = Self {
            skip,
            copy,
            left_out,
            tracked: HashMap::new(),
        };
        source.read_indexes(tracker.paths());
        source
    }

    /// Scans once, and again if some of the skipped files turn out to be source.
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
                    && !source.is_tracked(path)
            };
            tracker.scan(
                roots.iter().copied(),
                &Rules {
                    skips: &skips,
                    disk_bytes,
                    room_bytes,
                },
            )
        };
        let found = scan(self, tracker, &HashSet::new(), room_bytes)?;
        self.read_indexes(found.changes.iter().map(|(path, _)| path.as_ref()));
        let moved = self.moved(&found);
        if moved.is_empty() && !found.skipped.iter().any(|path| self.is_tracked(path)) {
            return Ok(found);
        }
        let further = scan(
            self,
            tracker,
            &moved,
            room_bytes.saturating_sub(found.bytes),
        )?;
        Ok(found.and(further))
    }

    fn is_tracked(&self, path: &Path) -> bool {
        self.tracked.values().any(|paths| paths.contains(path))
    }

    fn read_indexes<'p>(&mut self, paths: impl Iterator<Item = &'p Path>) {
        for path in paths {
            let (Some(repository), Ok(own)) =
                (git_index::repository(path), path.strip_prefix(WORKSPACE))
            else {
                continue;
            };
            let mut index = Vec::new();
            let _may_be_gone = open(self.copy, own, OFlags::RDONLY)
                .and_then(|file| file.take(git_index::BYTES_MAX).read_to_end(&mut index));
            let files = git_index::entries(&index)
                .into_iter()
                .flatten()
                .map(|entry| repository.join(entry.path));
            let files =
                files.filter(|file| self.skip.covers(file, false) && !self.left_out.contains(file));
            self.tracked.insert(path.to_owned(), with_folders(files));
        }
    }

    /// The skipped entries that have the inode of a removed one, and the earlier content of such a folder.
    fn moved(&self, found: &Found) -> HashSet<PathBuf> {
        let is_own =
            |path: &Path| path.starts_with(WORKSPACE) && path.iter().all(|name| name != ".git");
        let vanished = found.vanished.iter().filter(|(_, path)| is_own(path));
        let vanished = HashMap::<_, _>::from_iter(vanished.map(|(inode, path)| (*inode, path)));
        let mut open = Vec::from_iter(
            found
                .skipped
                .iter()
                .filter(|path| !vanished.is_empty() && is_own(path))
                .map(|path| (path.clone(), false)),
        );
        let mut moved = Vec::new();
        while let Some((path, is_in_moved)) = open.pop() {
            let mut real = PathBuf::from(format!("/proc/self/fd/{}", self.copy.as_raw_fd()));
            real.extend(path.strip_prefix(WORKSPACE));
            let Ok(entry) = real.symlink_metadata() else {
                continue;
            };
            let old = vanished.get(&entry.ino());
            if entry.is_dir() {
                let inner = fs::read_dir(real).into_iter().flatten().flatten();
                open.extend(
                    inner.map(|inner| (path.join(inner.file_name()), is_in_moved || old.is_some())),
                );
                // An editor may have replaced a file right after the move.
                let content = old.filter(|_| !is_in_moved).into_iter().flat_map(|old| {
                    vanished
                        .values()
                        .flat_map(move |inner| inner.strip_prefix(old))
                });
                moved.extend(content.map(|inner| path.join(inner)));
            }
            moved.extend(old.map(|_| path));
        }
        with_folders(moved.into_iter())
    }
}

fn with_folders(files: impl Iterator<Item = PathBuf>) -> HashSet<PathBuf> {
    let files = files.filter(|file| file.iter().all(|name| name != ALWAYS));
    files
        .flat_map(|file| Vec::from_iter(file.ancestors().map(Path::to_owned)))
        .collect()
}
