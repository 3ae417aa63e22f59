//! A disk in memory, for ledgers that exist only as long as their value: in tests, and for runs
//! whose record is not kept.
//!
//! All data count as durable immediately, and there is always room. Parts of a file that contain
//! only zeros take no memory, so that a ledger can preallocate space as on any disk.

use super::{Disk, DiskFile, DiskLock, OpenMode};
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Size of a part of a file.
const PART_BYTES: usize = 64 << 10;

/// Files by path.
#[derive(Debug, Default)]
pub struct MemoryDisk(Mutex<BTreeMap<PathBuf, MemoryNode>>);

#[derive(Debug, Clone)]
enum MemoryNode {
    Folder,
    File(Arc<MemoryFile>),
}

#[derive(Debug, Default)]
struct MemoryFile(Mutex<SparseBytes>);

#[derive(Debug, Default)]
struct SparseBytes {
    length: u64,
    /// Parts that do not contain only zeros, by number.
    parts: BTreeMap<u64, Box<[u8]>>,
}

#[derive(Debug)]
struct MemoryLock;

impl DiskLock for MemoryLock {}

impl MemoryDisk {
    fn nodes(&self) -> MutexGuard<'_, BTreeMap<PathBuf, MemoryNode>> {
        self.0.lock()
    }

    fn add(&self, path: &Path, node: MemoryNode) -> io::Result<()> {
        let mut nodes = self.nodes();
        let parent = path.parent().filter(|parent| parent.parent().is_some());
        if parent.is_some_and(|parent| !matches!(nodes.get(parent), Some(MemoryNode::Folder))) {
            return Err(ErrorKind::NotFound.into());
        }
        if nodes.contains_key(path) {
            return Err(ErrorKind::AlreadyExists.into());
        }
        nodes.insert(path.to_owned(), node);
        Ok(())
    }
}

impl Disk for MemoryDisk {
    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.add(path, MemoryNode::Folder)
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let file = Arc::new(MemoryFile::default());
        self.add(path, MemoryNode::File(file.clone()))?;
        Ok(file)
    }

    fn open(&self, path: &Path, _mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        match self.nodes().get(path) {
            Some(MemoryNode::File(file)) => Ok(file.clone()),
            Some(MemoryNode::Folder) => Err(ErrorKind::IsADirectory.into()),
            None => Err(ErrorKind::NotFound.into()),
        }
    }

    fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        let nodes = self.nodes();
        if !matches!(nodes.get(path), Some(MemoryNode::Folder)) {
            return Err(ErrorKind::NotFound.into());
        }
        let inside = nodes.keys().filter(|other| other.parent() == Some(path));
        Ok(inside
            .filter_map(|other| Some(other.file_name()?.to_str()?.to_owned()))
            .collect())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut nodes = self.nodes();
        let node = nodes.remove(from).ok_or(ErrorKind::NotFound)?;
        nodes.insert(to.to_owned(), node);
        Ok(())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.nodes()
            .remove(path)
            .map(drop)
            .ok_or_else(|| ErrorKind::NotFound.into())
    }

    fn sync_dir(&self, _path: &Path) -> io::Result<()> {
        Ok(())
    }

    fn sync_all(&self, _path: &Path) -> io::Result<()> {
        Ok(())
    }

    /// Always succeeds, because another process cannot open this disk.
    fn lock(&self, path: &Path) -> io::Result<Option<Box<dyn DiskLock>>> {
        match self.create(path) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(error),
            Ok(_) | Err(_) => Ok(Some(Box::new(MemoryLock))),
        }
    }

    fn is_private(&self, path: &Path) -> io::Result<bool> {
        self.nodes()
            .get(path)
            .map(|_| true)
            .ok_or_else(|| ErrorKind::NotFound.into())
    }
}

impl MemoryFile {
    fn content(&self) -> MutexGuard<'_, SparseBytes> {
        self.0.lock()
    }
}

/// The number of the part that contains offset `at`, and the offset in this part.
const fn place(at: u64) -> (u64, usize) {
    (at / PART_BYTES as u64, (at % PART_BYTES as u64) as usize)
}

impl DiskFile for MemoryFile {
    fn length(&self) -> io::Result<u64> {
        Ok(self.content().length)
    }

    fn read_at(&self, at: u64, into: &mut [u8]) -> io::Result<usize> {
        let content = self.content();
        let (number, from) = place(at);
        let available = usize::try_from(content.length.saturating_sub(at)).unwrap_or(usize::MAX);
        let count = into.len().min(available).min(PART_BYTES - from);
        let into = into.get_mut(..count).unwrap_or_default();
        match content
            .parts
            .get(&number)
            .and_then(|part| part.get(from..from + count))
        {
            Some(bytes) => into.copy_from_slice(bytes),
            None => into.fill(0),
        }
        Ok(count)
    }

    fn write_at(&self, at: u64, bytes: &[u8]) -> io::Result<()> {
        let mut content = self.content();
        content.length = content.length.max(at + bytes.len() as u64);
        let mut at = at;
        let mut rest = bytes;
        while !rest.is_empty() {
            let (number, from) = place(at);
            let (now, later) = rest.split_at(rest.len().min(PART_BYTES - from));
            if content.parts.contains_key(&number) || now.iter().any(|byte| *byte != 0) {
                let part = content
                    .parts
                    .entry(number)
                    .or_insert_with(|| vec![0; PART_BYTES].into());
                part.get_mut(from..from + now.len())
                    .unwrap_or_default()
                    .copy_from_slice(now);
            }
            at += now.len() as u64;
            rest = later;
        }
        Ok(())
    }

    fn preallocate(&self, length: u64) -> io::Result<()> {
        let mut content = self.content();
        content.length = content.length.max(length);
        Ok(())
    }

    fn truncate(&self, length: u64) -> io::Result<()> {
        let mut content = self.content();
        let (number, from) = place(length);
        content.length = length;
        content.parts.split_off(&(number + 1));
        if let Some(part) = content.parts.get_mut(&number) {
            part.get_mut(from..).unwrap_or_default().fill(0);
        }
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }
}
