//! The interface to the disk. A ledger and a key store read, write and sync only through [`Disk`].
//!
//! Invariant: nothing here syncs implicitly. If a write, a name or a length must survive a power
//! cut, the caller syncs it. So a simulated disk that forgets everything without a sync can reveal
//! a missing sync. New files and directories belong to their owner alone, independent of the
//! process's umask. [`RealDisk`] uses the operating system; tests use disks that fail, forget or
//! tear writes.

mod files;
mod memory;

pub use files::{
    ReplaceError, ensure_dir, ensure_dirs, put_new, read_if_exists, remove_if_exists, replace,
    write_new,
};
pub use memory::MemoryDisk;

use rustix::fs::{FallocateFlags, fallocate};
use std::fmt::Debug;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{
    DirBuilderExt as _, FileExt as _, OpenOptionsExt as _, PermissionsExt as _,
};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// How a file is opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpenMode {
    /// For reading.
    Read,
    /// For reading and writing.
    Write,
}

/// A lock that is held until this value is dropped.
pub trait DiskLock: Send + Sync + Debug {}

/// The bytes of a file system.
#[derive(Debug, Clone, Copy)]
pub struct DiskSpace {
    pub total: u64,
    pub free: u64,
}

/// Operations on directories and file names.
pub trait Disk: Send + Sync + Debug + 'static {
    /// True if its paths are those of the operating system.
    fn is_real(&self) -> bool {
        false
    }

    /// The space of the file system with this folder, if it is known.
    fn space(&self, _folder: &Path) -> Option<DiskSpace> {
        None
    }

    /// Creates one directory that only its owner can enter. Its parent must exist.
    ///
    /// # Errors
    /// An error of the operating system, for example `AlreadyExists`.
    fn create_dir(&self, path: &Path) -> io::Result<()>;

    /// Creates a new file that only its owner can read and write.
    ///
    /// # Errors
    /// An error of the operating system, for example `AlreadyExists`.
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>>;

    /// Opens an existing file.
    ///
    /// # Errors
    /// An error of the operating system, for example `NotFound`.
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>>;

    /// The names in a directory, in any order.
    ///
    /// # Errors
    /// An error of the operating system, for example `NotFound`.
    fn list(&self, path: &Path) -> io::Result<Vec<String>>;

    /// The canonical form of a path: absolute and without symbolic links.
    fn canonicalize(&self, path: &Path) -> PathBuf {
        path.to_owned()
    }

    /// Renames a file within a file system. Replaces an existing file with the new name.
    ///
    /// # Errors
    /// An error of the operating system.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file.
    ///
    /// # Errors
    /// An error of the operating system, for example `NotFound`.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Makes the names in a directory durable, after files were created, renamed or removed there.
    ///
    /// # Errors
    /// An error of the operating system. These changes may or may not survive.
    fn sync_dir(&self, path: &Path) -> io::Result<()>;

    /// Makes all files and names in a directory and its subdirectories durable. The time grows with
    /// the number of files.
    ///
    /// # Errors
    /// An error of the operating system.
    fn sync_all(&self, path: &Path) -> io::Result<()>;

    /// Locks a file, and creates it if necessary. `None` while the lock is held elsewhere.
    ///
    /// # Errors
    /// An error of the operating system.
    fn lock(&self, path: &Path) -> io::Result<Option<Box<dyn DiskLock>>>;

    /// True if only its owner may read or write the file.
    ///
    /// # Errors
    /// An error of the operating system, for example `NotFound`.
    fn is_private(&self, path: &Path) -> io::Result<bool>;

    /// Reads a whole file.
    ///
    /// # Errors
    /// An error of the operating system, for example `NotFound`.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        read_from(self.open(path, OpenMode::Read)?.as_ref(), 0)
    }
}

/// An open file.
pub trait DiskFile: Send + Sync + Debug {
    /// Its length in bytes, preallocated space included.
    ///
    /// # Errors
    /// An error of the operating system.
    fn length(&self) -> io::Result<u64>;

    /// Reads bytes at offset `at` into `into`. Returns the number of bytes, which may be less than
    /// the size of `into`.
    ///
    /// # Errors
    /// An error of the operating system.
    fn read_at(&self, at: u64, into: &mut [u8]) -> io::Result<usize>;

    /// Writes all of `bytes` at offset `at`.
    ///
    /// # Errors
    /// An error of the operating system. Any part of the bytes may have been written.
    fn write_at(&self, at: u64, bytes: &[u8]) -> io::Result<()>;

    /// Makes the file at least `length` bytes long. Reserves disk space for all of them, if the
    /// file system supports this.
    ///
    /// # Errors
    /// An error of the operating system, for example `StorageFull`.
    fn preallocate(&self, length: u64) -> io::Result<()>;

    /// Makes the file exactly `length` bytes long.
    ///
    /// # Errors
    /// An error of the operating system.
    fn truncate(&self, length: u64) -> io::Result<()>;

    /// Makes the content and the length of the file durable.
    ///
    /// # Errors
    /// An error of the operating system. The kernel may then have dropped the pages, so a later
    /// successful sync proves nothing.
    fn sync_data(&self) -> io::Result<()>;
}

/// Reads `file` from offset `at` to its end.
///
/// # Errors
/// An error of the operating system.
pub fn read_from(file: &dyn DiskFile, at: u64) -> io::Result<Vec<u8>> {
    let left = file.length()?.saturating_sub(at);
    read_range(file, at, usize::try_from(left).map_err(io::Error::other)?)
}

/// Reads `length` bytes of `file` from offset `at`, or fewer if the file ends earlier.
///
/// # Errors
/// An error of the operating system.
pub fn read_range(file: &dyn DiskFile, at: u64, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; length];
    let mut filled = 0;
    while let Some(rest) = bytes.get_mut(filled..).filter(|rest| !rest.is_empty()) {
        match file.read_at(at + filled as u64, rest)? {
            0 => break,
            n => filled += n,
        }
    }
    bytes.truncate(filled);
    Ok(bytes)
}

/// The operating system's disk.
#[derive(Debug, Clone, Copy, Default)]
pub struct RealDisk;

#[derive(Debug)]
struct RealLock {
    /// The lock is released when this file is closed.
    _file: File,
}

impl DiskLock for RealLock {}

/// How long an operation is retried while the process or the machine has too many files open.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause between two attempts.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// Opens a file, and retries while too many files are open. The failed attempt has changed nothing,
/// and other files may be closed soon. The ledger must not fail because other code has many files
/// open.
fn open_with_retry<T>(mut open: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    let attempts = RETRY_TIMEOUT.as_millis() / RETRY_PAUSE.as_millis();
    for _ in 0..attempts {
        match open() {
            Err(error) if is_out_of_descriptors(&error) => std::thread::sleep(RETRY_PAUSE),
            opened => return opened,
        }
    }
    open()
}

/// True if this process or the machine has too many files open.
pub fn is_out_of_descriptors(error: &io::Error) -> bool {
    let errno = rustix::io::Errno::from_io_error(error);
    matches!(
        errno,
        Some(rustix::io::Errno::MFILE | rustix::io::Errno::NFILE)
    )
}

impl Disk for RealDisk {
    fn is_real(&self) -> bool {
        true
    }

    fn space(&self, folder: &Path) -> Option<DiskSpace> {
        let found = rustix::fs::statvfs(folder).ok()?;
        let space = DiskSpace {
            total: found.f_blocks.saturating_mul(found.f_frsize),
            free: found.f_bavail.saturating_mul(found.f_frsize),
        };
        (space.total > 0).then_some(space)
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        fs::DirBuilder::new().mode(0o700).create(path)
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create_new(true).mode(0o600);
        Ok(Arc::new(open_with_retry(|| options.open(path))?))
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let write = match mode {
            OpenMode::Read => false,
            OpenMode::Write => true,
        };
        Ok(Arc::new(open_with_retry(|| {
            OpenOptions::new().read(true).write(write).open(path)
        })?))
    }

    fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        // All file names of Manes are UTF-8, so other names are ignored.
        let name = |entry: io::Result<fs::DirEntry>| {
            entry
                .map(|entry| entry.file_name().into_string().ok())
                .transpose()
        };
        open_with_retry(|| fs::read_dir(path))?
            .filter_map(name)
            .collect()
    }

    fn canonicalize(&self, path: &Path) -> PathBuf {
        path.canonicalize().unwrap_or_else(|_| path.to_owned())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        open_with_retry(|| File::open(path))?.sync_all()
    }

    fn sync_all(&self, path: &Path) -> io::Result<()> {
        let open = open_with_retry(|| File::open(path))?;
        if open.metadata()?.is_file() {
            return open.sync_all();
        }
        for entry in fs::read_dir(path)? {
            self.sync_all(&entry?.path())?;
        }
        open.sync_all()
    }

    fn lock(&self, path: &Path) -> io::Result<Option<Box<dyn DiskLock>>> {
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(path)?;
        match file.try_lock() {
            Ok(()) => Ok(Some(Box::new(RealLock { _file: file }))),
            Err(fs::TryLockError::WouldBlock) => Ok(None),
            Err(fs::TryLockError::Error(error)) => Err(error),
        }
    }

    fn is_private(&self, path: &Path) -> io::Result<bool> {
        Ok(fs::metadata(path)?.permissions().mode() & 0o077 == 0)
    }
}

impl DiskFile for File {
    fn length(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }

    fn read_at(&self, at: u64, into: &mut [u8]) -> io::Result<usize> {
        std::os::unix::fs::FileExt::read_at(self, into, at)
    }

    fn write_at(&self, at: u64, bytes: &[u8]) -> io::Result<()> {
        self.write_all_at(bytes, at)
    }

    fn preallocate(&self, length: u64) -> io::Result<()> {
        match fallocate(self, FallocateFlags::empty(), 0, length).map_err(io::Error::from) {
            // The file system has no preallocation. Only set the length: a full disk then fails at
            // the write.
            Err(error)
                if error.kind() == io::ErrorKind::Unsupported
                    || error.raw_os_error() == Some(rustix::io::Errno::NOTSUP.raw_os_error()) =>
            {
                self.set_len(length.max(DiskFile::length(self)?))
            }
            done => done,
        }
    }

    fn truncate(&self, length: u64) -> io::Result<()> {
        self.set_len(length)
    }

    fn sync_data(&self) -> io::Result<()> {
        Self::sync_data(self)
    }
}
