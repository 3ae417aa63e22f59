//! Runs the suite on each kind of ledger, and tests what only the embedded ledger has: crashes,
//! damage, refusals and failing disks.

mod crash;
mod derived;
mod erasing;
mod fault_disk;
mod faults;
mod folder;
mod keys;
mod packing;
mod refusal;
mod shared;

use crate::api::Ledger;
use crate::conformance::{TestedLedger, conformance};
use crate::embedded::EmbeddedLedger;
use crate::error::OpenError;
use crate::options::LedgerOptions;
use crate::reader::LedgerReader;
use fault_disk::FaultDisk;
use manes_system::System;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;

mod memory {
    use super::*;
    conformance!(TestedLedger {
        ledger: Arc::new(EmbeddedLedger::in_memory(System::real()).unwrap()),
        keep: Box::new(())
    });
}

mod embedded {
    use super::*;
    conformance!({
        let place = Place::on_disk();
        TestedLedger {
            ledger: Arc::new(place.open_with(LedgerOptions::default()).unwrap()),
            keep: Box::new(place),
        }
    });
}

/// Runs the suite with segments so small that nearly every block begins a new one.
mod embedded_with_tiny_segments {
    use super::*;
    conformance!({
        let place = Place::new();
        let options = LedgerOptions {
            segment_bytes: 1_500,
            ..quiet()
        };
        TestedLedger {
            ledger: Arc::new(place.open_with(options).unwrap()),
            keep: Box::new(place),
        }
    });
}

/// A ledger's folder and a home, in a temporary directory.
pub(super) struct Place {
    _dir: TempDir,
    pub(super) folder: PathBuf,
    pub(super) home: PathBuf,
}

/// Options with which checkpoints are signed only when a ledger is created, opened or closed, or
/// when a test requests one. Segments are small enough to be copied often, and syncs cost nothing.
pub(super) fn quiet() -> LedgerOptions {
    LedgerOptions {
        segment_bytes: 1 << 18,
        checkpoint_every: Duration::from_secs(3_600),
        disk: Arc::new(FaultDisk::new()),
        stores_derived_files: false,
        ..LedgerOptions::default()
    }
}

impl Place {
    /// In memory if the system supports this: these tests check order and content, not the storage
    /// medium.
    pub(super) fn new() -> Self {
        Self::within(
            tempfile::tempdir_in("/dev/shm")
                .or_else(|_| tempfile::tempdir())
                .unwrap(),
        )
    }

    /// In the usual directory for temporary files.
    fn on_disk() -> Self {
        Self::within(tempfile::tempdir().unwrap())
    }

    fn within(dir: TempDir) -> Self {
        Self {
            folder: dir.path().join("ledger"),
            home: dir.path().join("home"),
            _dir: dir,
        }
    }

    pub(super) fn open(&self) -> Result<EmbeddedLedger, OpenError> {
        self.open_with(quiet())
    }

    pub(super) fn open_with(&self, options: LedgerOptions) -> Result<EmbeddedLedger, OpenError> {
        EmbeddedLedger::open(&self.folder, &self.home, System::real(), options)
    }

    pub(super) fn read(&self) -> Result<LedgerReader, OpenError> {
        LedgerReader::open(&self.folder)
    }

    pub(super) fn segment(&self, number: u32) -> PathBuf {
        self.folder.join(format!("segments/{number:08}.seg"))
    }

    pub(super) fn head(&self, ledger: &dyn Ledger) -> PathBuf {
        self.home.join("heads").join(ledger.id().to_string())
    }

    /// A copy of the folder and the home, as if on another machine, where the ledger has no other
    /// writer.
    pub(super) fn copy(&self) -> Self {
        let copy = Self::new();
        copy_dir(&self.folder, &copy.folder);
        copy_dir(&self.home, &copy.home);
        for key in fs::read_dir(copy.home.join("keys"))
            .unwrap()
            .map(|entry| entry.unwrap().path())
        {
            if key.extension().is_some_and(|end| end == "lock") {
                fs::remove_file(key).unwrap();
            }
        }
        copy
    }
}

/// Copies a directory as `cp -a` does.
pub(super) fn copy_dir(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let to = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_dir(&entry.path(), &to);
        } else {
            fs::copy(entry.path(), to).unwrap();
        }
    }
}
