//! The patterns of `skip`, for paths as the ledger has them.

use crate::tree::{SHELLS, WORKSPACE};
use ignore::Match;
use ignore::gitignore::{Gitignore, GitignoreBuilder};
use std::path::Path;

/// Nobody misses these files, so no note names them.
pub(crate) const ALWAYS: &str = "__pycache__";

pub(crate) struct Skip(Gitignore);

impl Skip {
    pub(crate) fn new(patterns: &[String]) -> Result<Self, ignore::Error> {
        let mut builder = GitignoreBuilder::new(WORKSPACE);
        // A pattern such as `build` must not remove a branch of that name.
        let (of_git, others): (Vec<_>, Vec<_>) = patterns
            .iter()
            .map(String::as_str)
            .partition(|pattern| pattern.contains(".git/"));
        for pattern in [vec![ALWAYS], others, vec!["!**/.git/**"], of_git].concat() {
            builder.add_line(None, pattern)?;
        }
        builder.build().map(Self)
    }

    /// Whether a pattern skips this very path, or keeps it.
    pub(crate) fn verdict(&self, path: &Path, is_folder: bool) -> Option<bool> {
        match self.0.matched(path, is_folder) {
            Match::None => None,
            found => Some(found.is_ignore()),
        }
    }

    /// True also for a path in a skipped folder, which is recorded if it contains source.
    pub(crate) fn covers(&self, path: &Path, is_folder: bool) -> bool {
        let mut around = path.ancestors().skip(1).take_while(|folder| {
            folder
                .parent()
                .is_some_and(|outer| outer.starts_with(WORKSPACE))
        });
        let verdict = self
            .verdict(path, is_folder)
            .or_else(|| around.find_map(|folder| self.verdict(folder, true)));
        verdict == Some(true) && !path.starts_with(SHELLS)
    }
}
