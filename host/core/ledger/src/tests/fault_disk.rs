//! A disk that records its operations, and fails where a test wants it.
//!
//! It ignores syncs: a test process never loses power, so syncing would only take time.

use manes_system::disk::{Disk, DiskFile, DiskLock, DiskSpace, OpenMode, RealDisk};
use parking_lot::Mutex;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An operation that can change something on the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Op {
    CreateDir,
    Create,
    Rename,
    Remove,
    SyncDir,
    Write,
    Preallocate,
    Truncate,
    SyncData,
}

/// Decides whether an operation fails, from its number since the last [`FaultDisk::arm`], its kind
/// and its path.
type Rule = Box<dyn FnMut(usize, Op, &Path) -> Option<io::ErrorKind> + Send>;

/// The real disk with injected faults.
#[derive(Clone)]
pub(super) struct FaultDisk {
    state: Arc<Mutex<State>>,
    /// The size that it reports, of which only the segments take a part. It does not enforce it.
    pub(super) total: Option<u64>,
}

struct State {
    done: Vec<(Op, PathBuf)>,
    rule: Rule,
    /// Number of bytes that were read from segments.
    read: u64,
}

impl std::fmt::Debug for FaultDisk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("FaultDisk")
    }
}

impl FaultDisk {
    pub(super) fn new() -> Self {
        Self {
            state: Arc::new(Mutex::new(State {
                done: Vec::new(),
                rule: Box::new(|_, _, _| None),
                read: 0,
            })),
            total: None,
        }
    }

    /// Forgets the recorded operations. From now on, an operation fails if `rule` returns an error
    /// for it.
    pub(super) fn arm(
        &self,
        rule: impl FnMut(usize, Op, &Path) -> Option<io::ErrorKind> + Send + 'static,
    ) {
        *self.state.lock() = State {
            done: Vec::new(),
            rule: Box::new(rule),
            read: 0,
        };
    }

    /// The operations since the disk was armed.
    pub(super) fn done(&self) -> Vec<(Op, PathBuf)> {
        self.state.lock().done.clone()
    }

    /// Number of bytes that were read from segments since the disk was armed.
    pub(super) fn read(&self) -> u64 {
        self.state.lock().read
    }

    fn ask(&self, op: Op, path: &Path) -> io::Result<()> {
        let mut state = self.state.lock();
        let number = state.done.len();
        state.done.push((op, path.to_owned()));
        (state.rule)(number, op, path).map_or(Ok(()), |kind| Err(kind.into()))
    }
}

#[derive(Debug)]
struct FaultFile {
    disk: FaultDisk,
    path: PathBuf,
    file: Arc<dyn DiskFile>,
}

impl Disk for FaultDisk {
    fn space(&self, folder: &Path) -> Option<DiskSpace> {
        let total = self.total?;
        let files = std::fs::read_dir(folder).ok()?.flatten();
        let used: u64 = files
            .flat_map(|file| file.metadata())
            .map(|file| file.len())
            .sum();
        Some(DiskSpace {
            total,
            free: total.saturating_sub(used),
        })
    }
    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.ask(Op::CreateDir, path)?;
        RealDisk.create_dir(path)
    }
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.ask(Op::Create, path)?;
        let file = RealDisk.create(path)?;
        Ok(Arc::new(FaultFile {
            disk: self.clone(),
            path: path.to_owned(),
            file,
        }))
    }
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let file = RealDisk.open(path, mode)?;
        Ok(Arc::new(FaultFile {
            disk: self.clone(),
            path: path.to_owned(),
            file,
        }))
    }
    fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        RealDisk.list(path)
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.ask(Op::Rename, to)?;
        RealDisk.rename(from, to)
    }
    fn remove(&self, path: &Path) -> io::Result<()> {
        self.ask(Op::Remove, path)?;
        RealDisk.remove(path)
    }
    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.ask(Op::SyncDir, path)
    }
    fn sync_all(&self, path: &Path) -> io::Result<()> {
        self.ask(Op::SyncDir, path)
    }

    fn lock(&self, path: &Path) -> io::Result<Option<Box<dyn DiskLock>>> {
        RealDisk.lock(path)
    }
    fn is_private(&self, path: &Path) -> io::Result<bool> {
        RealDisk.is_private(path)
    }
}

impl DiskFile for FaultFile {
    fn length(&self) -> io::Result<u64> {
        self.file.length()
    }
    fn read_at(&self, at: u64, into: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(at, into)?;
        if self.path.extension().is_some_and(|end| end == "seg") {
            self.disk.state.lock().read += count as u64;
        }
        Ok(count)
    }
    fn write_at(&self, at: u64, bytes: &[u8]) -> io::Result<()> {
        if let Err(error) = self.disk.ask(Op::Write, &self.path) {
            // A failed write still leaves a part of its bytes.
            self.file.write_at(at, &bytes[..bytes.len() / 2])?;
            return Err(error);
        }
        self.file.write_at(at, bytes)
    }
    fn preallocate(&self, length: u64) -> io::Result<()> {
        self.disk.ask(Op::Preallocate, &self.path)?;
        self.file.preallocate(length)
    }
    fn truncate(&self, length: u64) -> io::Result<()> {
        self.disk.ask(Op::Truncate, &self.path)?;
        self.file.truncate(length)
    }
    fn sync_data(&self) -> io::Result<()> {
        self.disk.ask(Op::SyncData, &self.path)
    }
}
