//! Copies a ledger's folder while its host runs. The copy contains only verified blocks, ends with
//! a complete block, and extends its own checkpoint.

use crate::error::OpenError;
use crate::files::LedgerFiles;
use crate::reader::LedgerReader;
use manes_system::disk::{Disk, OpenMode, RealDisk};
use manes_system::disk::{ReplaceError, ensure_dir, replace};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The size of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backup {
    /// Records in the copy.
    pub records: u64,
    /// Blocks in the copy.
    pub blocks: u64,
    /// Bytes written.
    pub bytes: u64,
}

/// Copies the ledger in `folder` to `target`, which must be new or empty.
///
/// While another process writes the ledger, the order of the copy matters. First comes the
/// checkpoint, then the segments from the oldest on, then the files to which blocks refer, which
/// were durable before the blocks. If bodies are erased meanwhile, the record that names them is in
/// a later segment, so the copy contains it.
///
/// # Errors
/// The ledger does not verify, the target is not empty, or the disk fails. The copied files are
/// then not a backup.
pub fn backup(folder: &Path, target: &Path) -> Result<Backup, OpenError> {
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    let reader = LedgerReader::open(folder)?;
    let note = reader.checkpoint()?;
    if disk.list(target).is_ok_and(|names| !names.is_empty()) {
        return Err(OpenError::NotALedger {
            folder: target.to_owned(),
        });
    }
    let from = LedgerFiles::new(disk.clone(), folder);
    let to = LedgerFiles::new(disk.clone(), target);
    let mut copy = CopyProgress { disk, bytes: 0 };
    copy.folder(&to.segments())?;
    // Blobs are never added, and only removed after the segments that refer to them were rewritten.
    copy.blobs(&from, &to)?;
    let mut number = 0;
    let records = loop {
        while number < reader.verified_end().0 {
            copy.file(&from.segment(number), &to.segment(number), None)?;
            number += 1;
        }
        let records = reader.refresh()?;
        let (last, end) = reader.verified_end();
        if last > number {
            continue;
        }
        if end > 0 {
            copy.file(&from.segment(last), &to.segment(last), Some(end))?;
        }
        // Otherwise the segment was full, and may have been rewritten while it was copied.
        if !from.segment(last + 1).exists() {
            break records;
        }
    };
    copy.all(&from.artifacts(), &to.artifacts())?;
    if let Some(note) = note {
        copy.put(&to.checkpoint(), note.as_bytes())?;
    }
    // Verify the copy from its first byte, because a backup that was never opened is not reliable.
    let written = LedgerReader::open(target)?;
    let blocks = written.verified(|verifier| verifier.head().size);
    if written.records() != records {
        let what = format!(
            "the copy contains {} of {records} records",
            written.records()
        );
        return Err(OpenError::Damaged {
            path: target.to_owned(),
            offset: 0,
            what,
        });
    }
    Ok(Backup {
        records,
        blocks,
        bytes: copy.bytes,
    })
}

struct CopyProgress {
    disk: Arc<dyn Disk>,
    bytes: u64,
}

impl CopyProgress {
    fn folder(&self, path: &Path) -> Result<(), OpenError> {
        ensure_dir(self.disk.as_ref(), path).map_err(OpenError::io(path))
    }

    fn put(&mut self, path: &Path, bytes: &[u8]) -> Result<(), OpenError> {
        let failed = |ReplaceError { source, .. }| OpenError::Io {
            path: path.to_owned(),
            source,
        };
        let before = self
            .disk
            .open(path, OpenMode::Read)
            .and_then(|file| file.length())
            .unwrap_or_default();
        replace(self.disk.as_ref(), path, bytes).map_err(failed)?;
        self.bytes = self.bytes + bytes.len() as u64 - before;
        Ok(())
    }

    /// Copies a file, or only its first `length` bytes.
    fn file(&mut self, from: &Path, to: &Path, length: Option<u64>) -> Result<(), OpenError> {
        let mut bytes = self.disk.read(from).map_err(OpenError::io(from))?;
        if let Some(length) = length {
            bytes.truncate(usize::try_from(length).unwrap_or(usize::MAX));
        }
        self.put(to, &bytes)
    }

    /// Copies the complete files of a folder. Unfinished files have other names.
    fn all(&mut self, from: &Path, to: &Path) -> Result<(), OpenError> {
        let names = match self.disk.list(from) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            names => names.map_err(OpenError::io(from))?,
        };
        self.folder(to)?;
        for name in names.into_iter().filter(|name| name.len() == 64) {
            match self.file(&from.join(&name), &to.join(&name), None) {
                // The file was removed after it was listed. If a block still refers to it, the copy
                // does not verify.
                Err(OpenError::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound => {}
                copied => copied?,
            }
        }
        Ok(())
    }

    fn blobs(&mut self, from: &LedgerFiles, to: &LedgerFiles) -> Result<(), OpenError> {
        let folder: PathBuf = from.blobs();
        let names = match self.disk.list(&folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            names => names.map_err(OpenError::io(&folder))?,
        };
        for name in names {
            self.all(&folder.join(&name), &to.blobs().join(&name))?;
        }
        Ok(())
    }
}

/// True if `folder` is a backup, or a copy of one, that no host has continued.
///
/// # Errors
/// The folder cannot be listed.
pub fn is_backup(folder: &Path) -> io::Result<bool> {
    LedgerFiles::new(Arc::new(RealDisk), folder).is_backup()
}
