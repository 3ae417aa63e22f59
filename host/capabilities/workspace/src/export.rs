//! Writes the files below `/workspace` into a folder of this machine.

use crate::error::{Result, WorkspaceError};
use crate::history::State;
use crate::patch::{is_git, listed};
use crate::tree::{Fate, Node, WORKSPACE};
use crate::unpack::Unpacker;
use manes_ledger::records::Records;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::fd::AsFd as _;
use std::path::{Component, Path};

/// A file with such a name is in the folder until all others are, so it also remains after a kill.
const MARKER: &str = "EXPORT-IS-INCOMPLETE-";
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
    let warnings = warnings(&State::read(records, state.template)?, &state);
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
    for (whole, _, node) in entries(&state) {
        unpacker.add(whole, node, |digest| {
            state
                .chunk(records, digest)
                .inspect(|chunk| exported.bytes += chunk.len() as u64)
        })?;
        exported.files += u64::from(!node.is_folder());
    }
    unpacker.finish()?;
    fs::remove_file(marker.path())?;
    Ok(exported)
}

/// True for settings and hooks, and for the files that make git look for them elsewhere.
fn steers_git(path: &Path) -> bool {
    let is_setting = |name: &std::ffi::OsStr| {
        ["config", "config.worktree", "commondir", "hooks"]
            .iter()
            .any(|known| name.eq_ignore_ascii_case(known))
    };
    let is_sample = path.extension().is_some_and(|ending| ending == "sample");
    path.file_name().is_some_and(is_git)
        || (!is_sample && path.iter().skip_while(|name| !is_git(name)).any(is_setting))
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
        if matches!(
            Fate::of(template.tree.get(whole), Some(node)),
            Some(Fate::Added | Fate::Changed)
        ) {
            settings.extend(steers_git(path).then_some(path));
            links.extend(
                matches!(node, Node::Link { target } if may_lead_out(path, target.as_ref()))
                    .then_some(path),
            );
        }
    }
    let found = [
        (
            "commands have changed files that can make git start programs, so read them before you run git there",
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
