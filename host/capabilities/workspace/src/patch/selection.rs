//! Decides which differences a patch contains, and describes the others.

use super::blob::Blob;
use super::ignored::Ignored;
use super::names::{is_git, listed, stands_for};
use super::tracked::Tracked;
use crate::error::Result;
use crate::git_index;
use crate::history::State;
use crate::skip::ALWAYS;
use crate::tree::{Fate, Node, Tree, WORKSPACE};
use manes_ledger::records::Records;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::ops::Bound::{Excluded, Unbounded};
use std::path::{Path, PathBuf};

const GIT: &str = "changes in the files of git itself";
const IGNORED: &str = "new files that a .gitignore ignores";
const UNTRACKED: &str = "changes in ignored files, which git could not restore";
const EMPTY: &str = "empty folders that were added or removed";
const PERMISSIONS: &str = "changes of permissions that git cannot express";
const UNRECORDED: &str = "files that were added to git, and are in `skip` or were removed again";
const NAMES_BYTES: usize = 1000;

#[derive(Default)]
pub(super) struct Selection<'a> {
    pub(super) files: Vec<(&'a Path, Fate)>,
    pub(super) has_long_ids: bool,
    /// The other paths by their reason.
    left_out: BTreeMap<&'static str, BTreeSet<PathBuf>>,
}

impl Selection<'_> {
    fn leave_out(&mut self, reason: &'static str, path: &Path) {
        self.left_out
            .entry(reason)
            .or_default()
            .insert(path.to_owned());
    }

    pub(super) fn sentences(&self) -> Vec<String> {
        let sentences = self.left_out.iter().map(|(reason, paths)| {
            format!(
                "the patch leaves out {reason}: {}",
                listed(
                    &Vec::from_iter(paths.iter().map(PathBuf::as_path)),
                    NAMES_BYTES
                )
            )
        });
        sentences.collect()
    }
}

fn is_empty_folder(tree: &Tree, path: &Path) -> bool {
    tree.get(path).is_some_and(Node::is_folder)
        && tree
            .range::<Path, _>((Excluded(path), Unbounded))
            .next()
            .is_none_or(|(next, _)| !next.starts_with(path))
}

fn has_other_permissions(old: Option<&Node>, new: Option<&Node>) -> bool {
    match (old, new) {
        (Some(Node::Folder { mode: was }), Some(Node::Folder { mode })) => was != mode,
        (Some(Node::File { mode: was, .. }), Some(Node::File { mode, .. })) => {
            was != mode && !matches!(was ^ mode, 0o100 | 0o101 | 0o110 | 0o111)
        }
        _ => false,
    }
}

/// The new places of the files that the patch removes. It has to contain them, whatever git ignores.
fn moved<'a>(
    records: &'a impl Records,
    [old, new]: [&'a State; 2],
    tracked: &Tracked<'_>,
) -> Result<HashSet<&'a Path>> {
    let (mut removed, mut ignored) = (HashMap::new(), Ignored::new(records, old));
    for (whole, was) in old.tree.iter().take_while(|_| !new.origins.is_empty()) {
        if let Ok(path) = whole.strip_prefix(WORKSPACE)
            && Fate::of(Some(was), new.tree.get(whole)) == Some(Fate::Removed)
            && ignored
                .root(path, false)?
                .is_none_or(|root| tracked.contains(path, root) == Some(true))
        {
            removed.insert(old.origins.get(whole).unwrap_or(whole), path);
        }
    }
    let mut moved = HashSet::new();
    for (whole, origin) in &new.origins {
        if let (Some(was), Ok(path)) = (removed.get(origin), whole.strip_prefix(WORKSPACE))
            && (!new.guessed.contains(origin)
                || Blob::new(records, old, was).resembles(&Blob::new(records, new, path))?)
        {
            moved.insert(&**whole);
        }
    }
    Ok(moved)
}

/// The differences at or below `only`. If that path is itself left out of the whole patch, they are shown nevertheless.
pub(super) fn select<'a>(
    records: &'a impl Records,
    states @ [old, new]: [&'a State; 2],
    only: &Path,
) -> Result<Selection<'a>> {
    let (mut selection, mut ignored) = (Selection::default(), Ignored::new(records, new));
    let (mut was_ignored, was_tracked) = (Ignored::new(records, old), Tracked::read(records, old)?);
    let (tracked, moved) = (
        Tracked::read(records, new)?,
        moved(records, states, &was_tracked)?,
    );
    selection.has_long_ids = was_tracked.has_long_ids;
    let mut paths = Vec::from_iter(old.tree.keys().chain(new.tree.keys()));
    paths.sort();
    paths.dedup();
    let is_unasked = |root: &&Path| !only.starts_with(root);
    for whole in paths {
        let Some(path) = whole
            .strip_prefix(WORKSPACE)
            .ok()
            .filter(|path| path.starts_with(only) && path.file_name().is_some())
        else {
            continue;
        };
        let [was, node] = states.map(|state| state.tree.get(whole));
        let (fate, has_permissions) = (Fate::of(was, node), has_other_permissions(was, node));
        let [was_empty, is_empty] = states.map(|state| is_empty_folder(&state.tree, whole));
        let is_empty_change = (is_empty && !was_empty) || (was_empty && node.is_none());
        // Even `git status` rewrites the index.
        if (fate.is_none() && !has_permissions && !is_empty_change)
            || git_index::repository(path).is_some()
        {
            continue;
        }
        let [before, after] = states.map(|state| Blob::new(records, state, path));
        let has_link = before.is_link() || after.is_link();
        let is_reserved =
            |name| is_git(name) || (has_link && stands_for(name, [".gitmodules", "gitmod~1"]));
        let reserved = path
            .ancestors()
            .filter(|path| path.file_name().is_some_and(is_reserved));
        // The reason to keep a file out of the patch, as far as the new state has one.
        let mut hiding = || -> Result<_> {
            let root = ignored.root(path, is_empty)?.filter(is_unasked);
            Ok(root.filter(|root| {
                tracked.contains(path, root) != Some(true) && !moved.contains(&**whole)
            }))
        };
        if let Some(root) = reserved.last().filter(is_unasked) {
            selection.leave_out(GIT, root);
        } else if (was.is_none() || fate == Some(Fate::Added))
            && let Some(root) = hiding()?
        {
            selection.leave_out(IGNORED, root);
        } else if was.is_some()
            && let Some(root) = was_ignored.root(path, was_empty)?.filter(is_unasked)
            && !was_tracked.contains(path, root).unwrap_or(node.is_some())
            && (node.is_none() || hiding()?.is_some())
        {
            selection.leave_out(UNTRACKED, root);
        } else {
            if is_empty_change {
                selection.leave_out(EMPTY, path);
            }
            if has_permissions {
                selection.leave_out(PERMISSIONS, path);
            }
            if before.mode() != after.mode() || !before.has_content_of(&after) {
                selection.files.extend(fate.map(|fate| (path, fate)));
            }
        }
    }
    let is_recorded = |path: &Path| new.tree.contains_key(&Path::new(WORKSPACE).join(path));
    for path in tracked
        .files()
        .difference(&was_tracked.files())
        .filter(|path| path.starts_with(only))
    {
        if !is_recorded(path) && path.iter().all(|name| name != ALWAYS) {
            let outermost = path
                .ancestors()
                .take_while(|folder| folder.file_name().is_some() && !is_recorded(folder))
                .last();
            selection.leave_out(UNRECORDED, outermost.unwrap_or(path));
        }
    }
    Ok(selection)
}
