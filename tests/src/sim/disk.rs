//! A disk in memory that can lose, tear and reorder unsynced writes when the machine is cut off.
//!
//! The running machine always reads its own writes. The cut decides which data survives. All synced
//! data survives. Of the unsynced writes to a file any subset survives, in any order, whole or torn
//! at any byte. Unsynced changes of names in a directory survive in order, up to some point, as in
//! a journal. The disk guarantees no more than a file system: a synced file is lost if its name was
//! not synced.

mod operations;

use super::machine::{CutPoint, Machine};
use crate::Seed;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An operation on the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskOperation {
    /// Reads a file.
    Read,
    /// Writes to a file, but not at its beginning.
    Write,
    /// Writes to the beginning of a file.
    Begin,
    /// Shortens a file.
    Truncate,
    /// Creates a directory, or finds that it exists.
    CreateDir,
    /// Renames a file.
    Rename,
    /// Syncs a file.
    SyncFile,
    /// Syncs a directory.
    SyncDir,
    /// Syncs everything below a directory.
    SyncAll,
}

/// A sync that the disk omits, to show that the host needs it. It is identified by its own path and
/// by the operation just before it.
///
/// A pattern for a path is one of three: `/…` without a slash at the end is the whole path, `.…` is
/// the end of the path, and everything else is any part of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OmittedSync {
    /// [`DiskOperation::SyncFile`], [`DiskOperation::SyncDir`] or [`DiskOperation::SyncAll`].
    pub sync: DiskOperation,
    /// The pattern for the path that is synced.
    pub path: &'static str,
    /// The operation just before the sync.
    pub after: DiskOperation,
    /// The pattern for the path of that operation.
    pub after_path: &'static str,
}

impl OmittedSync {
    fn is(
        &self,
        sync: DiskOperation,
        path: &Path,
        last: Option<&(DiskOperation, PathBuf)>,
    ) -> bool {
        let matches = |path: &Path, pattern: &str| {
            let path = path.to_string_lossy();
            if pattern.starts_with('.') {
                path.ends_with(pattern)
            } else if pattern.starts_with('/') && !(pattern.len() > 1 && pattern.ends_with('/')) {
                path == pattern
            } else {
                path.contains(pattern)
            }
        };
        let follows =
            last.is_some_and(|(op, of)| *op == self.after && matches(of, self.after_path));
        self.sync == sync && matches(path, self.path) && follows
    }
}

/// An unsynced change of a file.
#[derive(Debug, Clone)]
enum UnsyncedWrite {
    Write { at: usize, bytes: Vec<u8> },
    Length(usize),
}

impl UnsyncedWrite {
    fn apply(&self, content: &mut Vec<u8>) {
        match self {
            Self::Write { at, bytes } => {
                let end = at + bytes.len();
                if content.len() < end {
                    content.resize(end, 0);
                }
                content[*at..end].copy_from_slice(bytes);
            }
            Self::Length(length) => content.resize(*length, 0),
        }
    }
}

#[derive(Debug, Clone, Default)]
struct DiskNode {
    content: Vec<u8>,
    durable: Vec<u8>,
    pending: Vec<UnsyncedWrite>,
}

/// An unsynced change of a directory.
#[derive(Debug, Clone)]
enum UnsyncedName {
    Put(PathBuf, u64),
    Gone(PathBuf),
    Moved(PathBuf, PathBuf, u64),
}

impl UnsyncedName {
    fn apply(&self, names: &mut BTreeMap<PathBuf, u64>) {
        match self {
            Self::Put(path, node) => drop(names.insert(path.clone(), *node)),
            Self::Gone(path) => drop(names.remove(path)),
            Self::Moved(from, to, node) => {
                names.remove(from);
                names.insert(to.clone(), *node);
            }
        }
    }
}

#[derive(Debug, Default)]
struct DiskState {
    nodes: BTreeMap<u64, DiskNode>,
    next: u64,
    /// Files by path, as the running machine sees them.
    names: BTreeMap<PathBuf, u64>,
    /// Files by path, as they survive a cut.
    durable: BTreeMap<PathBuf, u64>,
    /// Unsynced changes of names, by directory.
    pending: BTreeMap<PathBuf, Vec<UnsyncedName>>,
    directories: BTreeSet<PathBuf>,
    durable_directories: BTreeSet<PathBuf>,
    locked: BTreeSet<PathBuf>,
    forgotten: Option<OmittedSync>,
    last: Option<(DiskOperation, PathBuf)>,
    left_out: u64,
    /// All blocks that were ever written, including lost ones.
    blocks: Vec<Vec<u8>>,
    /// The number of syncs that succeed before one fails.
    fails_in: Option<u64>,
    /// True while the disk has no free space.
    full: bool,
}

/// A simulated disk, with the machine that it belongs to.
#[derive(Debug, Clone)]
pub struct SimDisk {
    state: Arc<Mutex<DiskState>>,
    machine: Machine,
}

impl SimDisk {
    /// Creates an empty disk.
    #[must_use]
    pub fn new(machine: Machine) -> Self {
        let mut state = DiskState::default();
        for root in ["/", "."] {
            state.directories.insert(root.into());
            state.durable_directories.insert(root.into());
        }
        Self {
            state: Arc::new(Mutex::new(state)),
            machine,
        }
    }

    fn state(&self) -> MutexGuard<'_, DiskState> {
        self.state.lock()
    }

    /// From now on the disk omits this sync, but reports success.
    pub fn omit_sync(&self, what: OmittedSync) {
        self.state().forgotten = Some(what);
    }

    /// Lets `syncs` more syncs succeed. The next one fails with `EIO`.
    pub fn fail_in(&self, syncs: u64) {
        self.state().fails_in = Some(syncs);
    }

    /// Fills the disk, or frees space again.
    pub fn fill(&self, full: bool) {
        self.state().full = full;
    }

    /// Returns how often a sync was omitted.
    #[must_use]
    pub fn omitted_syncs(&self) -> u64 {
        self.state().left_out
    }

    /// Remembers an operation. Returns true if it is the sync to omit.
    fn note_operation(&self, op: DiskOperation, path: &Path) -> bool {
        let mut state = self.state();
        let last = state.last.replace((op, path.to_owned()));
        let forgotten = state
            .forgotten
            .is_some_and(|forgotten| forgotten.is(op, path, last.as_ref()));
        state.left_out += u64::from(forgotten);
        forgotten
    }

    /// Ends the host but not the machine: all written data stays, synced or not.
    pub fn kill(&self) {
        let mut state = self.state();
        state.locked.clear();
        state.fails_in = None;
        state.full = false;
    }

    /// Ends the host, and copies its segments to another place and back: their content is not
    /// durable any more.
    pub fn kill_and_copy_segments(&self) {
        self.kill();
        let mut state = self.state();
        let state = &mut *state;
        for node in state
            .names
            .iter()
            .filter(|(path, _)| is_segment(path))
            .map(|(_, node)| node)
        {
            if let Some(node) = state.nodes.get_mut(node) {
                unsync(node);
            }
        }
    }

    /// Restores the ledger's folder from a copy: neither its content nor its names are durable.
    pub fn kill_and_restore_folder(&self) {
        self.kill();
        let mut state = self.state();
        let state = &mut *state;
        let inside = |path: &Path| path.starts_with("/data/ledger");
        state.pending.retain(|directory, _| !inside(directory));
        state.durable.retain(|path, _| !inside(path));
        state.durable_directories.retain(|path| !inside(path));
        for (path, node) in state.names.iter().filter(|(path, _)| inside(path)) {
            state
                .pending
                .entry(parent(path))
                .or_default()
                .push(UnsyncedName::Put(path.clone(), *node));
            if let Some(node) = state.nodes.get_mut(node) {
                unsync(node);
            }
        }
    }

    /// Cuts the power. `seed` decides which unsynced changes survive.
    pub fn cut(&self, seed: &mut Seed) {
        let mut state = self.state();
        let state = &mut *state;
        for node in state.nodes.values_mut() {
            let mut content = node.durable.clone();
            for change in survivors(&node.pending, seed) {
                torn(change, seed).apply(&mut content);
            }
            node.content = content.clone();
            node.durable = content;
            node.pending = Vec::new();
        }
        for changes in std::mem::take(&mut state.pending).into_values() {
            // A journal keeps the order of names, so all changes after a certain point are lost.
            let kept = seed.below(changes.len() + 1);
            changes
                .iter()
                .take(kept)
                .for_each(|change| change.apply(&mut state.durable));
        }
        state.names = state.durable.clone();
        let unsynced: Vec<PathBuf> = state
            .directories
            .difference(&state.durable_directories)
            .cloned()
            .collect();
        for directory in unsynced {
            if seed.below(2) == 0 {
                state
                    .directories
                    .retain(|path| !path.starts_with(&directory));
                state.names.retain(|path, _| !path.starts_with(&directory));
            }
        }
        state.durable = state.names.clone();
        state.durable_directories = state.directories.clone();
        state.locked.clear();
        state.fails_in = None;
        state.full = false;
    }

    /// Returns every file that would survive a cut now, with its content.
    #[must_use]
    pub fn files(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        let state = self.state();
        let content = |node: &u64| {
            state
                .nodes
                .get(node)
                .map(|node| node.durable.clone())
                .unwrap_or_default()
        };
        state
            .durable
            .iter()
            .map(|(path, node)| (path.clone(), content(node)))
            .collect()
    }

    /// Returns the frames of all blocks that were ever written, including lost ones.
    #[must_use]
    pub fn blocks(&self) -> Vec<Vec<u8>> {
        self.state().blocks.clone()
    }

    /// Visits `sites`. Fails if the machine is off, or is cut off by one of these visits.
    fn visit(&self, sites: &[CutPoint]) -> io::Result<()> {
        let off = self.machine.is_off() || sites.iter().any(|site| self.machine.visit(*site));
        if off {
            Err(io::Error::other("the machine is off"))
        } else {
            Ok(())
        }
    }

    /// Counts a sync. Returns true if it must fail.
    fn fails(&self) -> bool {
        let mut state = self.state();
        let failed = state.fails_in == Some(0);
        state.fails_in = state.fails_in.and_then(|left| left.checked_sub(1));
        failed
    }

    fn room(&self) -> io::Result<()> {
        if self.state().full {
            Err(ErrorKind::StorageFull.into())
        } else {
            Ok(())
        }
    }

    fn rename_now(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.state();
        let node = state.names.remove(from).ok_or(ErrorKind::NotFound)?;
        state.names.insert(to.to_owned(), node);
        // A journal cannot create a file after it has moved that file to another directory.
        if parent(from) != parent(to) {
            let source = state.pending.entry(parent(from)).or_default();
            let creates =
                |change: &mut _| matches!(change, UnsyncedName::Put(_, put) if *put == node);
            let creation: Vec<_> = source.extract_if(.., creates).collect();
            state
                .pending
                .entry(parent(to))
                .or_default()
                .extend(creation);
        }
        state
            .pending
            .entry(parent(to))
            .or_default()
            .push(UnsyncedName::Moved(from.to_owned(), to.to_owned(), node));
        Ok(())
    }
}

fn unsync(node: &mut DiskNode) {
    node.durable.clear();
    node.pending = vec![UnsyncedWrite::Write {
        at: 0,
        bytes: node.content.clone(),
    }];
}

/// Returns a random subset of the changes, in random order.
fn survivors<'a>(changes: &'a [UnsyncedWrite], seed: &mut Seed) -> Vec<&'a UnsyncedWrite> {
    let mut kept: Vec<&UnsyncedWrite> = changes.iter().filter(|_| seed.below(2) == 0).collect();
    for place in (1..kept.len()).rev() {
        kept.swap(place, seed.below(place + 1));
    }
    kept
}

/// Returns the whole write, or a random part of it.
fn torn(change: &UnsyncedWrite, seed: &mut Seed) -> UnsyncedWrite {
    match change {
        UnsyncedWrite::Write { at, bytes } if seed.below(2) == 0 && !bytes.is_empty() => {
            let from = seed.below(bytes.len());
            let to = from + seed.below(bytes.len() - from + 1);
            UnsyncedWrite::Write {
                at: at + from,
                bytes: bytes[from..to].to_vec(),
            }
        }
        whole => whole.clone(),
    }
}

fn parent(path: &Path) -> PathBuf {
    path.parent().map_or_else(|| ".".into(), Path::to_owned)
}

fn is_head(path: &Path) -> bool {
    parent(path).ends_with("heads")
}

fn is_segment(path: &Path) -> bool {
    path.extension().is_some_and(|end| end == "seg")
}

/// Returns true for every segment except the first one, which is created with the ledger.
fn is_roll(path: &Path) -> bool {
    is_segment(path) && !path.ends_with("00000000.seg")
}
