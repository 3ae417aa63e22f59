//! Checks which folders of the machine can be granted.
//!
//! A granted folder must not lie inside another granted folder that is writable: a guest that
//! writes to the outer folder could replace the inner one. A grant also never exposes files on
//! which the host itself depends. The ledger and the keys are never granted. Files that determine
//! which code runs are never granted as writable.

use super::HostError;
use crate::manifest::Manifest;
use manes_engine::provider::{FolderLocation, GrantedFolder, GrantedFolders};
use manes_policy::grants::{DirectoryAccess, DirectoryGrant};
use std::collections::{BTreeMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Paths in the manifest's folder from which common tools read and run code during a `build`
/// command.
const BUILT_FROM: [&str; 7] = [
    ".cargo",
    ".manes/sdk",
    ".venv",
    "node_modules",
    "src",
    "target",
    "venv",
];

/// Folders of the host itself.
#[derive(Debug, Clone, Default)]
pub struct ProtectedFolders {
    /// Folder of the ledger.
    pub ledger: Option<PathBuf>,
    /// Folder of the keys, stored heads, tokens and compiled code.
    pub home: Option<PathBuf>,
}

impl ProtectedFolders {
    /// Checks the folders of MCP programs and toolboxes, for a command that starts them without a host.
    ///
    /// # Errors
    /// The first folder that cannot be granted.
    pub fn check_servers(&self, manifest: &Manifest) -> Result<(), HostError> {
        // A toolbox may list its tools without a folder that is still missing.
        let of_toolboxes = manifest
            .capability
            .keys()
            .filter_map(|name| Some((name.clone(), open(manifest, name).ok()?)));
        check(manifest, &of_toolboxes.collect(), self)
    }
}

/// A file or a folder on which the host itself depends.
struct ProtectedPath {
    path: PathBuf,
    what: &'static str,
    place: FolderLocation,
    /// True if reading it does no harm.
    is_readable: bool,
}

impl ProtectedPath {
    fn new(path: PathBuf, what: &'static str, is_readable: bool) -> Self {
        Self {
            place: FolderLocation::of(&path),
            path,
            what,
            is_readable,
        }
    }

    /// True if a grant of `folder` exposes this path or a part of it.
    fn is_exposed_by(&self, folder: &GrantedFolder) -> bool {
        let this = &self.place;
        let granted = &folder.place;
        let touches =
            this.is_same_folder(granted) || this.is_below(granted) || granted.is_below(this);
        touches && (is_writable(folder) || !self.is_readable)
    }
}

/// All paths on which the host depends, for this manifest.
fn protected_paths(manifest: &Manifest, own: &ProtectedFolders) -> Vec<ProtectedPath> {
    let ledger = own.ledger.iter().map(|path| {
        ProtectedPath::new(
            path.clone(),
            "the ledger, which contains all data of agents",
            false,
        )
    });
    let home = own
        .home
        .iter()
        .map(|path| ProtectedPath::new(path.clone(), "the host's keys", false));
    let file = manifest
        .file
        .iter()
        .map(|path| ProtectedPath::new(path.clone(), "the manifest", true));
    let mut seen = HashSet::new();
    let components = manifest
        .components()
        .filter(|files| seen.insert(files.component))
        .map(|files| ProtectedPath::new(manifest.resolve(files.component), "a component", true));
    let mut all = manifest.components();
    let has_builds = all.any(|files| files.build.is_some() || files.source.is_some());
    let main_sources = manifest.components().filter_map(|files| files.source);
    let main_sources = main_sources.map(|source| {
        ProtectedPath::new(manifest.resolve(source), "the source of a component", true)
    });
    let sources = BUILT_FROM.iter().filter(|_| has_builds).map(|name| {
        let path = manifest.resolve(Path::new(name));
        ProtectedPath::new(
            path,
            "files that a `build` command reads and runs with your rights",
            true,
        )
    });
    let specs = manifest.openapi.values().map(|api| {
        ProtectedPath::new(
            manifest.resolve(&api.spec),
            "the description of an API",
            true,
        )
    });
    ledger
        .chain(specs)
        .chain(home)
        .chain(file)
        .chain(components)
        .chain(main_sources)
        .chain(sources)
        .collect()
}

/// Opens the folders that are granted to `name`.
pub(super) fn open(manifest: &Manifest, name: &str) -> Result<Arc<GrantedFolders>, HostError> {
    let open = |grant: DirectoryGrant| {
        let guest = seen_as(manifest, name, &grant);
        let opened = GrantedFolder::open(grant, &manifest.folder);
        opened.map_err(|error| HostError::Folder {
            name: name.to_owned(),
            guest,
            why: error.to_string(),
        })
    };
    manifest
        .directories_of(name)
        .into_iter()
        .map(open)
        .collect::<Result<GrantedFolders, _>>()
        .map(Arc::new)
}

/// Checks whether these folders and those of MCP programs can be granted together. `granted` lists the folders by the
/// name of the agent or capability.
pub(super) fn check(
    manifest: &Manifest,
    granted: &BTreeMap<String, Arc<GrantedFolders>>,
    own: &ProtectedFolders,
) -> Result<(), HostError> {
    let of_servers = manifest
        .programs()
        .into_iter()
        .map(|name| Ok((name.clone(), open(manifest, &name)?)));
    let of_servers = of_servers.collect::<Result<BTreeMap<_, _>, HostError>>()?;
    let all: Vec<(&String, &GrantedFolder)> = granted
        .iter()
        .chain(&of_servers)
        .flat_map(|(name, folders)| folders.iter().map(move |folder| (name, folder)))
        .collect();
    if all.is_empty() {
        return Ok(());
    }
    let kept = protected_paths(manifest, own);
    let code = manifest
        .unconfined_code()
        .into_iter()
        .map(|path| ProtectedPath::new(path, "code that runs with your rights", true));
    let secrets = manifest
        .secret
        .values()
        .filter_map(|secret| secret.file.as_ref());
    let from_servers: Vec<_> = code
        .chain(secrets.map(|file| ProtectedPath::new(manifest.resolve(file), "a secret", false)))
        .collect();
    for (name, folder) in &all {
        let mut kept = kept.iter().chain(
            from_servers
                .iter()
                .filter(|_| of_servers.contains_key(*name)),
        );
        let host = folder.grant.host();
        let around = all
            .iter()
            .find(|(_, other)| is_writable(other) && folder.place.is_below(&other.place));
        let searched = manifest.documents.iter().find(|(_, section)| {
            is_writable(folder)
                && FolderLocation::of(&manifest.resolve(&section.directory)).is_below(&folder.place)
        });
        let why = if let Some((writer, other)) = around {
            let around = other.grant.host();
            format!(
                "{host} lies in {around}, where {writer} may write and could replace it with \
                 another folder; grant the same folder to both, or a folder outside {around}"
            )
        } else if let Some((searched, _)) = searched {
            format!(
                "{name} could replace the folder of [documents.{searched}] with another one; grant that folder itself, or move it out of {host}"
            )
        } else if let Some(kept) = kept.find(|kept| kept.is_exposed_by(folder)) {
            let path = kept.path.display();
            let what = kept.what;
            let access = folder.grant.access();
            format!(
                "{host} ({access}) would give access to {path}, {what}; grant a separate folder, \
                 such as data"
            )
        } else {
            continue;
        };
        return Err(HostError::Folder {
            name: (*name).clone(),
            guest: seen_as(manifest, name, &folder.grant),
            why,
        });
    }
    Ok(())
}

/// The path under which `name` sees a folder.
fn seen_as(manifest: &Manifest, name: &str, grant: &DirectoryGrant) -> String {
    if !manifest.agent.contains_key(name) && !manifest.capability.contains_key(name) {
        grant.host()
    } else {
        grant.guest()
    }
    .to_owned()
}

fn is_writable(folder: &GrantedFolder) -> bool {
    folder.grant.access() == DirectoryAccess::ReadWrite
}
