//! What the `.gitignore` files of a state ignore, together with `.git/info/exclude`.

use super::blob::Blob;
use crate::error::Result;
use crate::git_index;
use crate::history::State;
use ignore::gitignore::Gitignore;
use manes_ledger::records::Records;
use std::path::Path;

/// The size of all rules for one patch. Further ones ignore nothing, so the patch only gets longer.
const RULES_BYTES_MAX: u64 = 512 << 10;

pub(super) struct Ignored<'a, R> {
    records: &'a R,
    state: &'a State,
    /// The folders around the last path that are not ignored, with their rules.
    open: Vec<(&'a Path, Option<Gitignore>)>,
    room_bytes: u64,
}

impl<'a, R: Records> Ignored<'a, R> {
    pub(super) const fn new(records: &'a R, state: &'a State) -> Self {
        Self {
            records,
            state,
            open: Vec::new(),
            room_bytes: RULES_BYTES_MAX,
        }
    }

    /// The outermost ignored folder around a path, or the path itself if only that is ignored. Paths should come in their order.
    pub(super) fn root(&mut self, path: &'a Path, is_folder: bool) -> Result<Option<&'a Path>> {
        while self
            .open
            .pop_if(|(folder, _)| !path.starts_with(*folder))
            .is_some()
        {}
        let folders = Vec::from_iter(path.ancestors().skip(1));
        for folder in folders.into_iter().rev().skip(self.open.len()) {
            if self.matches(folder, true) {
                return Ok(Some(folder));
            }
            let rules = self.rules(folder)?;
            self.open.push((folder, rules));
        }
        Ok(self.matches(path, is_folder).then_some(path))
    }

    fn matches(&self, path: &Path, is_folder: bool) -> bool {
        let verdict = self.open.iter().rev().find_map(|(folder, rules)| {
            let found = rules
                .as_ref()?
                .matched(path.strip_prefix(folder).ok()?, is_folder);
            (!found.is_none()).then(|| found.is_ignore())
        });
        verdict == Some(true)
    }

    fn rules(&mut self, folder: &Path) -> Result<Option<Gitignore>> {
        let mut text = String::new();
        // A later rule wins.
        for name in [".git/info/exclude", ".gitignore"] {
            let file = Blob::new(self.records, self.state, &folder.join(name));
            if !file.is_link() && (1..=self.room_bytes).contains(&file.size()) {
                self.room_bytes -= file.size();
                let own = file.text()?.unwrap_or_default();
                text.extend([
                    String::from_utf8_lossy(&own).trim_start_matches('\u{feff}'),
                    "\n",
                ]);
            }
        }
        Ok(git_index::ignore_rules(&text))
    }
}
