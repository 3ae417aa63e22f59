//! The folders that decide what a confined program must not get in order to start.

use manes_manifest::Manifest;
use std::path::{Path, PathBuf};

/// The folders of a host.
#[derive(Debug)]
pub struct OwnFolders {
    /// The manifest's folder.
    pub project: PathBuf,
    /// The folders that anything in the manifest may change.
    pub writable: Vec<PathBuf>,
    /// The ledger and the keys.
    private: Vec<PathBuf>,
}

impl OwnFolders {
    /// `home` has the keys of the host.
    #[must_use]
    pub fn new(manifest: &Manifest, home: Option<&Path>) -> Self {
        let ledger = manifest
            .ledger
            .iter()
            .map(|folder| manifest.resolve(folder));
        Self {
            project: manifest.folder.clone(),
            writable: manifest.writable_directories(),
            private: ledger.chain(home.map(Path::to_owned)).collect(),
        }
    }

    /// Adds folders with the ledger or the keys.
    #[must_use]
    pub fn hiding(mut self, folders: &[PathBuf]) -> Self {
        self.private.extend_from_slice(folders);
        self
    }

    /// # Errors
    /// One of the `needed` paths contains the project, the ledger or the keys.
    pub fn check_hidden(&self, needed: &[PathBuf]) -> Result<(), String> {
        let real = |path: &PathBuf| path.canonicalize().unwrap_or_else(|_| path.clone());
        let needed = Vec::from_iter(needed.iter().map(real));
        for own in [&self.project].into_iter().chain(&self.private).map(real) {
            if let Some(around) = needed.iter().find(|path| own.starts_with(path)) {
                return Err(format!(
                    "cannot confine the program, because it needs {} to start, and would see {}; move that folder",
                    around.display(),
                    own.display()
                ));
            }
        }
        Ok(())
    }
}
