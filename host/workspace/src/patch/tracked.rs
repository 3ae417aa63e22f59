//! The files that git tracks in a state.

use super::blob::Blob;
use crate::error::Result;
use crate::git_index;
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
        let (mut all, mut room) = (HashMap::<_, HashSet<_>>::new(), git_index::BYTES_MAX);
        let mut has_long_ids = false;
        for file in state
            .tree
            .keys()
            .flat_map(|path| path.strip_prefix(WORKSPACE))
        {
            let Some(repository) = git_index::repository(file) else {
                continue;
            };
            let (index, mut bytes) = (Blob::new(records, state, file), Vec::new());
            let Some(left) = room.checked_sub(index.size()) else {
                continue;
            };
            room = left;
            index.read(|chunk| std::io::Write::write_all(&mut bytes, chunk))?;
            if let Some(entries) = git_index::entries(&bytes) {
                has_long_ids |= repository.file_name().is_none()
                    && entries.iter().any(|entry| entry.id.len() == 32);
                let paths = entries.iter().map(|entry| repository.join(&entry.path));
                all.entry(repository).or_default().extend(paths);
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
