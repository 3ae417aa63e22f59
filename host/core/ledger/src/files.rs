//! The files in a ledger's folder, and how a whole file becomes durable under its name.
//!
//! ```text
//! segments/00000000.seg   blocks, one frame after the other; a new file follows a full one
//! blobs/ab/<sha-256>      large bodies that earlier versions wrote; only read, never written
//! artifacts/<sha-256>     components and WIT
//! checkpoint              the latest checkpoint
//! LOCK                    locked by the process that writes the ledger
//! ```
//!
//! Invariant: the folder contains no private key and no data that only this machine has, so that a
//! copy can be verified and replayed elsewhere. It contains everything that agents have read, so
//! only its owner can read it.

use manes_format::checkpoint;
use manes_format::ids::{Digest, LedgerId};
use manes_system::disk::{Disk, remove_if_exists};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The paths in a ledger's folder, and the disk on which they are.
#[derive(Debug, Clone)]
pub(super) struct LedgerFiles {
    pub(super) disk: Arc<dyn Disk>,
    folder: PathBuf,
}

impl LedgerFiles {
    pub(super) fn new(disk: Arc<dyn Disk>, folder: &Path) -> Self {
        Self {
            disk,
            folder: folder.to_owned(),
        }
    }

    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    pub(super) fn segments(&self) -> PathBuf {
        self.folder.join("segments")
    }

    pub(super) fn segment(&self, number: u32) -> PathBuf {
        self.segments().join(format!("{number:08}.seg"))
    }

    pub(super) fn blobs(&self) -> PathBuf {
        self.folder.join("blobs")
    }

    pub(super) fn blob(&self, digest: &Digest) -> PathBuf {
        let name = digest.to_string();
        self.blobs()
            .join(name.get(..2).unwrap_or_default())
            .join(&name)
    }

    pub(super) fn artifacts(&self) -> PathBuf {
        self.folder.join("artifacts")
    }

    pub(super) fn artifact(&self, digest: &Digest) -> PathBuf {
        self.artifacts().join(digest.to_string())
    }

    pub(super) fn checkpoint(&self) -> PathBuf {
        self.folder.join("checkpoint")
    }

    pub(super) fn lock(&self) -> PathBuf {
        self.folder.join("LOCK")
    }

    /// True if the folder contains a ledger that no process has written there.
    pub(super) fn is_backup(&self) -> io::Result<bool> {
        let names = match self.disk.list(&self.folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            names => names?,
        };
        Ok(names.iter().any(|name| name == "segments") && names.iter().all(|name| name != "LOCK"))
    }

    /// True if the folder's checkpoint names this ledger.
    pub(super) fn holds(&self, ledger: &LedgerId) -> io::Result<bool> {
        let note = match self.disk.read(&self.checkpoint()) {
            Err(error)
                if matches!(
                    error.kind(),
                    io::ErrorKind::NotFound | io::ErrorKind::NotADirectory
                ) =>
            {
                return Ok(false);
            }
            note => note?,
        };
        let (named, _) =
            checkpoint::parse(&String::from_utf8_lossy(&note)).map_err(io::Error::other)?;
        Ok(named == *ledger)
    }

    /// The ledger that the folder's checkpoint names, and the number of blocks that the checkpoint
    /// covers.
    pub(super) fn checkpoint_head(&self) -> Option<(LedgerId, u64)> {
        let note = String::from_utf8(self.disk.read(&self.checkpoint()).ok()?).ok()?;
        checkpoint::parse(&note)
            .ok()
            .map(|(ledger, head)| (ledger, head.size))
    }

    /// Removes the files of a process that died while it wrote an artifact or rewrote a segment.
    /// Both are first written in this directory, because the format allows unfinished files here,
    /// but not among the segments.
    pub(super) fn remove_unfinished(&self) -> io::Result<()> {
        let names = self.disk.list(&self.artifacts())?;
        let unfinished = names.iter().filter(|name| name.ends_with(".new"));
        for name in unfinished {
            remove_if_exists(self.disk.as_ref(), &self.artifacts().join(name))?;
            // A segment that came back after a power cut could have bodies that were erased since.
            self.disk.sync_dir(&self.artifacts())?;
        }
        Ok(())
    }

    /// The numbers of the segments, in ascending order. Ignores files with other names.
    pub(super) fn list_segments(&self) -> io::Result<Vec<u32>> {
        let number = |name: String| {
            name.strip_suffix(".seg")
                .filter(|n| n.len() == 8)
                .and_then(|n| n.parse().ok())
        };
        let mut numbers: Vec<u32> = self
            .disk
            .list(&self.segments())?
            .into_iter()
            .filter_map(number)
            .collect();
        numbers.sort_unstable();
        Ok(numbers)
    }
}
