//! What git ignores in a folder of this machine. Its rules also count without a repository.

use super::credentials::read;
use crate::git_index::{self, BYTES_MAX, Index};
use ignore::gitignore::{Gitignore, gitconfig_excludes_path};
use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};

pub(super) struct Ignored {
    /// The outermost folder whose rules count.
    top: PathBuf,
    template: PathBuf,
    folders: HashMap<PathBuf, Folder>,
}

struct Folder {
    rules: Option<Gitignore>,
    /// The files that git tracks, if this is the top of a repository.
    tracked: Option<BTreeSet<PathBuf>>,
}

/// A link to a file of rules counts too, because people keep their settings that way.
fn text(file: &Path) -> String {
    let content = read(&file.canonicalize().unwrap_or_default(), BYTES_MAX);
    String::from_utf8_lossy(&content)
        .trim_start_matches('\u{feff}')
        .to_owned()
}

/// The folder with the index, if a repository begins here. A submodule or a worktree only has a file that names it.
fn git_folder(folder: &Path) -> Option<PathBuf> {
    let git = folder.join(".git");
    if git.is_dir() {
        return Some(git);
    }
    Some(folder.join(text(&git).strip_prefix("gitdir:")?.trim()))
}

fn tracked(git: &Path) -> Option<BTreeSet<PathBuf>> {
    let bytes = read(&git.join("index"), BYTES_MAX);
    let index = Index::parse(&bytes)?;
    let shared = index
        .shared_file()
        .map(|name| read(&git.join(name), BYTES_MAX))
        .unwrap_or_default();
    let entries = index.entries(&shared)?;
    Some(entries.into_iter().map(|entry| entry.path).collect())
}

impl Folder {
    fn read(folder: &Path) -> Self {
        let git = git_folder(folder);
        let mut files = Vec::new();
        // A later rule wins.
        if let Some(git) = &git {
            let common = git.join(text(&git.join("commondir")).trim());
            files.extend(gitconfig_excludes_path());
            files.push(common.join("info/exclude"));
        }
        files.push(folder.join(".gitignore"));
        let lines = Vec::from_iter(files.iter().map(|file| text(file)));
        Self {
            rules: git_index::ignore_rules(&lines.join("\n")),
            tracked: git.map(|git| tracked(&git).unwrap_or_default()),
        }
    }
}

impl Ignored {
    /// `template` and all later paths are free of links.
    pub(super) fn new(template: &Path) -> Self {
        let repository = template
            .ancestors()
            .find(|folder| folder.join(".git").exists());
        let mut ignored = Self {
            top: repository.unwrap_or(template).to_owned(),
            template: template.to_owned(),
            folders: HashMap::new(),
        };
        // If a repository ignores the whole template, that says nothing about its files.
        let top = ignored.top.clone();
        let mut around = template.ancestors().take_while(|folder| *folder != top);
        if around.any(|folder| ignored.matches(folder, true)) && !ignored.is_tracked(template) {
            template.clone_into(&mut ignored.top);
        }
        ignored
    }

    /// The path itself or the outermost ignored folder around it, unless git tracks it or a file in it.
    pub(super) fn root<'a>(&mut self, path: &'a Path, is_folder: bool) -> Option<&'a Path> {
        let template = self.template.clone();
        let around = path.ancestors().take_while(|step| *step != template);
        if around.clone().any(|step| step.ends_with(".git")) {
            return None;
        }
        let mut root = None;
        for step in around {
            // A submodule has only its own rules.
            if step != path && self.folder(step).tracked.is_some() {
                break;
            }
            if self.matches(step, is_folder || step != path) {
                root = Some(step);
            }
        }
        root.filter(|_| !self.is_tracked(path))
    }

    fn folder(&mut self, path: &Path) -> &Folder {
        self.folders
            .entry(path.to_owned())
            .or_insert_with(|| Folder::read(path))
    }

    fn matches(&mut self, path: &Path, is_folder: bool) -> bool {
        for outer in path.ancestors().skip(1) {
            let is_top = outer == self.top;
            let (folder, below) = (self.folder(outer), path.strip_prefix(outer).unwrap_or(path));
            let found = (folder.rules.as_ref()).map(|rules| rules.matched(below, is_folder));
            if let Some(found) = found.filter(|found| !found.is_none()) {
                return found.is_ignore();
            }
            if is_top || folder.tracked.is_some() {
                break;
            }
        }
        false
    }

    fn is_tracked(&mut self, path: &Path) -> bool {
        for outer in path.ancestors().skip(1) {
            let (is_top, below) = (outer == self.top, path.strip_prefix(outer).unwrap_or(path));
            if let Some(files) = &self.folder(outer).tracked {
                // The files in a folder follow it directly in the order of paths.
                let next = files.range(below.to_owned()..).next();
                return next.is_some_and(|file| file.starts_with(below));
            }
            if is_top {
                break;
            }
        }
        false
    }
}
