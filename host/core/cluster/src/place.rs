//! Where this host keeps its copy.

use manes_ledger::LedgerOptions;
use manes_ledger::keystore::Keystore;
use manes_system::System;
use std::path::PathBuf;

/// The place of this host's copy, and of its keys.
#[derive(Debug, Clone)]
pub struct CopyPlace {
    /// The folder of the copy.
    pub folder: PathBuf,
    /// The folder with keys and checkpoints.
    pub home: PathBuf,
    pub system: System,
    pub options: LedgerOptions,
}

impl CopyPlace {
    pub(crate) fn keystore(&self) -> Keystore {
        Keystore::new(&self.home, self.options.disk.clone())
    }
}
