//! Writes the files below `/workspace` into a folder of this machine.

use crate::error::{Result, WorkspaceError};
use crate::history::State;
use crate::patch::{is_git, listed};
use crate::tree::{Fate, Node, WORKSPACE};
use crate::unpack::Unpacker;
use manes_ledger::records::Records;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::fd::AsFd as _;
use std::path::{Component, Path, PathBuf};

/// A file with such a name is in the folder until all others are, so it also remains after a kill.
const MARKER: &str = "EXPORT-IS-INCOMPLETE-";
/// The ending of a file that git must not use before a person has read it.
const UNREAD: &str = ".from-workspace";
const NAMES_BYTES: usize = 1000;

#[derive(Debug, Default)]
pub struct Exported {
    /// The number of files and links.
    pub files: u64,
    pub bytes: u64,
    /// What a person should know before working in the folder.
    pub warnings: Vec<String>,
}

/// The entries below `/workspace`, each with its absolute and its relative path.
fn entries(state: &State) -> impl Iterator<Item = (&Path, &Path, &Node)> {
    state.tree.iter().filter_map(|(whole, node)| {
        let path = whole.strip_prefix(WORKSPACE).ok()?;
        path.file_name().map(|_| (&**whole, path, node))
    })
}

/// Writes the files after a step into a new or empty folder.
///
/// # Errors
/// `Unusable` if the folder is neither. The files may also be erased, or the disk may fail.
pub fn export(records: &impl Records, step: u64, folder: &Path) -> Result<Exported> {
    let state = State::read(records, step)?;
    let template = State::read(records, state.template)?;
    let warnings = warnings(&template, &state);
    match fs::read_dir(folder).map(|mut content| content.next().is_none()) {
        Ok(true) => {}
        Err(error) if error.kind() == ErrorKind::NotFound => fs::create_dir_all(folder)?,
        Err(error) if error.kind() != ErrorKind::NotADirectory => return Err(error.into()),
        _ => {
            return Err(WorkspaceError::Unusable(format!(
                "{} is in use; name a new or an empty folder",
                folder.display()
            )));
        }
    }
    let root = File::open(folder)?;
    let marker = tempfile::Builder::new()
        .prefix(MARKER)
        .disable_cleanup(true)
        .tempfile_in(folder)?;
    let mut unpacker = Unpacker::new(WORKSPACE, root.as_fd());
    let mut exported = Exported {
        warnings,
        ..Exported::default()
    };
    let mut write = |whole: &Path, node: &Node, from: &State| -> Result<()> {
        unpacker.add(whole, node, |digest| {
            from.chunk(records, digest)
                .inspect(|chunk| exported.bytes += chunk.len() as u64)
        })?;
        exported.files += u64::from(!node.is_folder());
        Ok(())
    };
    let mut set_aside = BTreeSet::new();
    for (whole, path, node) in entries(&state) {
        let original = template.tree.get(whole);
        if !is_set_aside(path, original, node) {
            write(whole, node, &state)?;
            continue;
        }
        if let Some(original) = original.filter(|original| !original.is_folder()) {
            write(whole, original, &template)?;
        }
        let mut aside = PathBuf::from(whole);
        while state.tree.contains_key(&aside) || !set_aside.insert(aside.clone()) {
            aside.as_mut_os_string().push(UNREAD);
        }
        write(&aside, node, &state)?;
    }
    unpacker.finish()?;
    fs::remove_file(marker.path())?;
    Ok(exported)
}

fn is_work_of_commands(original: Option<&Node>, node: &Node) -> bool {
    matches!(
        Fate::of(original, Some(node)),
        Some(Fate::Added | Fate::Changed)
    )
}

/// True if a command could make git start a program through this file. A shell's prompt or an editor runs git unasked.
fn is_set_aside(path: &Path, original: Option<&Node>, node: &Node) -> bool {
    !node.is_folder() && steers_git(path) && is_work_of_commands(original, node)
}

/// True for settings and hooks, and for the files that make git look for them elsewhere.
fn steers_git(path: &Path) -> bool {
    let is_setting = |name: &std::ffi::OsStr| {
        ["config", "config.worktree", "commondir", "hooks"]
            .iter()
            .any(|known| name.eq_ignore_ascii_case(known))
    };
    let is_sample = path.extension().is_some_and(|ending| ending == "sample");
    // A branch can have any name.
    let in_git = path.iter().rev().take_while(|name| !is_git(name)).last();
    let is_branch = in_git.is_some_and(|first| first == "refs" || first == "logs");
    path.file_name().is_some_and(is_git)
        || (!is_sample
            && !is_branch
            && path.iter().skip_while(|name| !is_git(name)).any(is_setting))
}

/// After a name, `..` can lead anywhere, because that name may be another link.
fn may_lead_out(link: &Path, target: &Path) -> bool {
    let parts = target
        .components()
        .filter(|part| *part != Component::CurDir);
    let ups = parts
        .clone()
        .take_while(|part| *part == Component::ParentDir)
        .count();
    ups >= link.iter().count()
        || parts
            .skip(ups)
            .any(|part| !matches!(part, Component::Normal(_)))
}

fn warnings(template: &State, state: &State) -> Vec<String> {
    let (mut settings, mut links) = (Vec::new(), Vec::new());
    for (whole, path, node) in entries(state) {
        let original = template.tree.get(whole);
        if is_set_aside(path, original, node) {
            settings.push(path);
        } else if is_work_of_commands(original, node) {
            links.extend(
                matches!(node, Node::Link { target } if may_lead_out(path, target.as_ref()))
                    .then_some(path),
            );
        }
    }
    let found = [
        (
            "commands have changed files that can make git start programs, so their versions end in .from-workspace; read them before you rename them",
            settings,
        ),
        (
            "commands have made links that may lead out of the folder",
            links,
        ),
    ];
    let found = found.iter().filter(|(_, paths)| !paths.is_empty());
    found
        .map(|(what, paths)| format!("{what}: {}", listed(paths, NAMES_BYTES)))
        .collect()
}
