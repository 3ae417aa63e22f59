//! Files that can be rebuilt from the blocks: indexes of full segments, and the state that a host
//! stores for its next start.
//!
//! They are in `derived/<ledger>` of the home, beside the keys, where only their owner can write.
//! They are never required. Each file has checksums. If a file is missing, torn or of another
//! version, the host reads the ledger from its first block and rebuilds the files.

use crate::excerpts::Excerpts;
use manes_format::ids::{Digest, LedgerId};
use manes_system::disk::{Disk, DiskFile, OpenMode, read_from};
use manes_system::disk::{ensure_dir, remove_if_exists};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Version of the stored values. It changes with every stored type and with the meaning of its
/// values.
const VERSION: u32 = 21;
/// Bytes before a stored value: the version and a checksum.
const HEAD_BYTES: usize = 4 + 8;

/// The folder with the derived files of one ledger.
#[derive(Debug, Clone)]
pub struct DerivedFiles {
    disk: Arc<dyn Disk>,
    folder: Arc<Path>,
    /// Only the host that writes the ledger stores files, because a reader may read a copy with
    /// another history.
    stores: bool,
}

fn head(data: &[u8]) -> [u8; HEAD_BYTES] {
    let mut head = [0; HEAD_BYTES];
    let (version, sum) = head.split_at_mut(4);
    version.copy_from_slice(&VERSION.to_le_bytes());
    sum.copy_from_slice(Digest::of(data).0.first_chunk::<8>().unwrap_or(&[0; 8]));
    head
}

impl DerivedFiles {
    /// Access for the host that writes the ledger.
    pub(super) fn new(disk: Arc<dyn Disk>, home: &Path, ledger: &LedgerId) -> Self {
        Self {
            disk,
            folder: home.join("derived").join(ledger.to_string()).into(),
            stores: true,
        }
    }

    /// Access for a command that only reads the ledger.
    pub(super) fn read_only(self) -> Self {
        Self {
            stores: false,
            ..self
        }
    }

    /// Removes a file.
    pub(super) fn remove(&self, path: &Path) {
        if self.stores {
            // If the file cannot be removed, it stays unchanged.
            let _removed = remove_if_exists(self.disk.as_ref(), path);
        }
    }

    /// Removes the SQLite databases with their logs. Except for excerpts, no other derived file has the content of bodies.
    pub(super) fn remove_databases(&self) -> io::Result<()> {
        let mut names = match self.disk.list(&self.folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            names => names?,
        };
        names.retain(|name| name.contains(".sqlite"));
        // A database goes before its log, without which it may be inconsistent.
        names.sort_unstable();
        for name in names {
            remove_if_exists(self.disk.as_ref(), &self.path(&name))?;
            self.disk.sync_dir(&self.folder)?;
        }
        Ok(())
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// The path of a file with this name that another library writes. `None` on a simulated disk.
    #[must_use]
    pub fn foreign_file(&self, name: &str) -> Option<PathBuf> {
        self.disk.is_real().then(|| self.path(name))
    }

    pub(super) fn excerpts(&self) -> Option<Excerpts> {
        self.foreign_file("excerpts").map(Excerpts)
    }

    pub(super) fn open(&self, path: &Path) -> Option<Arc<dyn DiskFile>> {
        self.disk.open(path, OpenMode::Read).ok()
    }

    /// Stores a complete file under its name. Syncs it first if `is_durable` is set. `None` if this
    /// fails: then the name refers to the previous file or does not exist.
    pub(super) fn store(&self, name: &str, bytes: &[u8], is_durable: bool) -> Option<()> {
        if !self.stores {
            return None;
        }
        let path = self.path(name);
        let new = self.path(&format!("{name}.{}.new", std::process::id()));
        let disk = self.disk.as_ref();
        let store = || {
            remove_if_exists(disk, &new)?;
            let file = disk
                .create(&new)
                .or_else(|_| ensure_dir(disk, &self.folder).and_then(|()| disk.create(&new)))?;
            file.write_at(0, bytes)?;
            if is_durable {
                file.sync_data()?;
            }
            disk.rename(&new, &path)
        };
        let stored = store();
        if let Err(error) = &stored {
            let path = path.display();
            tracing::debug!(%path, %error, "cannot store a derived file; the host rebuilds it when needed");
            let _ = disk.remove(&new);
        }
        stored.ok()
    }

    /// True if a value is stored under this name.
    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.open(&self.path(name)).is_some()
    }

    /// Stores a value under a name and replaces the previous value.
    pub fn save(&self, name: &str, value: &impl Serialize) {
        if let Ok(data) = postcard::to_allocvec(value) {
            let _kept = self.store(name, &[&head(&data)[..], &data].concat(), false);
        }
    }

    /// Reads the value with this name. `None` if its file is missing, torn or of another version.
    pub fn load<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        let bytes = read_from(self.open(&self.path(name))?.as_ref(), 0).ok()?;
        let (found, data) = bytes.split_at_checked(HEAD_BYTES)?;
        postcard::from_bytes(Some(data).filter(|data| head(data) == found)?).ok()
    }
}
