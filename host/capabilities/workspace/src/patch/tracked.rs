//! The files that git tracks in a state.

use super::blob::Blob;
use crate::error::Result;
use crate::git_index::{self, Index};
use crate::history::State;
use crate::tree::WORKSPACE;
use manes_ledger::records::Records;
use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};

pub(super) struct Tracked<'a> {
    /// Each repository with its files. All paths are relative to `/workspace`.
    all: HashMap<&'a Path, HashSet<PathBuf>>,
    /// True if the repository at the top names its objects by SHA-256.
    pub(super) has_long_ids: bool,
}

impl<'a> Tracked<'a> {
    pub(super) fn read(records: &impl Records, state: &'a State) -> Result<Self> {
        let (mut all, mut room) = (HashMap::new(), git_index::BYTES_MAX);
        let mut has_long_ids = false;
        let mut content = |file: &Path| -> Result<Vec<u8>> {
            let (blob, mut bytes) = (Blob::new(records, state, file), Vec::new());
            if let Some(left) = room.checked_sub(blob.size()) {
                room = left;
                blob.read(|chunk| std::io::Write::write_all(&mut bytes, chunk))?;
            }
            Ok(bytes)
        };
        for file in state
            .tree
            .keys()
            .flat_map(|path| path.strip_prefix(WORKSPACE))
        {
            let Some(repository) = git_index::repository(file).filter(|_| file.ends_with("index"))
            else {
                continue;
            };
            let bytes = content(file)?;
            let Some(index) = Index::parse(&bytes) else {
                continue;
            };
            let shared = index
                .shared_file()
                .map(|name| content(&file.with_file_name(name)));
            let shared = shared.transpose()?.unwrap_or_default();
            if let Some(entries) = index.entries(&shared) {
                has_long_ids |= repository.file_name().is_none()
                    && entries.iter().any(|entry| entry.id.len() == 32);
                let paths = entries.iter().map(|entry| repository.join(&entry.path));
                all.insert(repository, paths.collect());
            }
        }
        Ok(Self { all, has_long_ids })
    }

    /// Whether git tracks a path at or below the `ignored` one. A repository in there does not count. `None` without any index.
    pub(super) fn contains(&self, path: &Path, ignored: &Path) -> Option<bool> {
        let around = ignored
            .ancestors()
            .skip(1)
            .filter_map(|folder| self.all.get(folder));
        around.map(|files| files.contains(path)).max()
    }

    pub(super) fn files(&self) -> HashSet<&Path> {
        self.all.values().flatten().map(PathBuf::as_path).collect()
    }
}
