//! Writes whole files and directories so that they survive a power cut.

use super::Disk;
use std::io;
use std::path::{Path, PathBuf};

/// The content of a file; `None` if the file does not exist.
pub fn read_if_exists(disk: &dyn Disk, path: &Path) -> io::Result<Option<Vec<u8>>> {
    match disk.read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some),
    }
}

/// Removes a file if it exists.
pub fn remove_if_exists(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    match disk.remove(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Why a whole file could not be written.
#[derive(Debug)]
pub struct ReplaceError {
    /// A sync failed. The file may or may not survive, and another sync proves nothing.
    pub at_sync: bool,
    /// The error of the operating system.
    pub source: io::Error,
}

impl ReplaceError {
    /// The operation failed before the file was synced.
    pub fn before_sync(source: io::Error) -> Self {
        Self {
            at_sync: false,
            source,
        }
    }

    /// The sync itself failed.
    fn at_sync(source: io::Error) -> Self {
        Self {
            at_sync: true,
            source,
        }
    }
}

/// Writes a whole file. After a power cut, its name refers either to the previous content or to all
/// of `bytes`.
pub fn replace(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> Result<(), ReplaceError> {
    let new = write_new(disk, path, bytes)?;
    put_new(disk, &new, path)
}

/// Writes a whole file beside `path`, durably. Returns the path of the new file.
pub fn write_new(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> Result<PathBuf, ReplaceError> {
    let mut name = path.as_os_str().to_owned();
    name.push(".new");
    let new = PathBuf::from(name);
    // A process may have died here and left this file.
    remove_if_exists(disk, &new).map_err(ReplaceError::before_sync)?;
    let file = disk.create(&new).map_err(ReplaceError::before_sync)?;
    if let Err(error) = file.write_at(0, bytes) {
        // On a full disk, half a file only takes space. If it cannot be removed, the next attempt
        // removes it.
        let _ = disk.remove(&new);
        return Err(ReplaceError::before_sync(error));
    }
    file.sync_data().map_err(ReplaceError::at_sync)?;
    Ok(new)
}

/// Replaces the file at `path` with a new file.
pub fn put_new(disk: &dyn Disk, new: &Path, path: &Path) -> Result<(), ReplaceError> {
    disk.rename(new, path).map_err(ReplaceError::before_sync)?;
    sync_parent(disk, path).map_err(ReplaceError::at_sync)
}

/// Makes the name of a file durable in its directory.
fn sync_parent(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    match path.parent() {
        Some(parent) if parent.as_os_str().is_empty() => disk.sync_dir(Path::new(".")),
        Some(parent) => disk.sync_dir(parent),
        None => Ok(()),
    }
}

/// Creates directories in an existing one, if necessary, and makes their names durable.
pub fn ensure_dirs(disk: &dyn Disk, path: &Path, names: &[&str]) -> io::Result<()> {
    for name in names {
        match disk.create_dir(&path.join(name)) {
            // An existing directory is synced too: its creator may have died before the sync.
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            Ok(()) | Err(_) => {}
        }
    }
    disk.sync_dir(path)
}

/// Creates a directory and its parents, if necessary, and makes their names durable.
pub fn ensure_dir(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    match disk.create_dir(path) {
        Ok(()) => {}
        // An existing directory is synced too: its creator may have died before the sync.
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let parent = path
                .parent()
                .filter(|parent| !parent.as_os_str().is_empty())
                .ok_or(error)?;
            ensure_dir(disk, parent)?;
            disk.create_dir(path)?;
        }
        Err(error) => return Err(error),
    }
    sync_parent(disk, path)
}
