//! What the commands of a section see of this machine.

use crate::wire::mib;
use manes_manifest::{Manifest, WorkspaceSection, workspace_name};
use manes_policy::grants::{DirectoryAccess, DirectoryGrant};
use manes_process::{Attended, Layout, OwnFolders};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

const SHELL: &str = "/bin/bash";
const PATH: &str = "/home/agent/.local/bin:/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin";
/// Its makers install Go here.
const GO: &str = "/usr/local/go";
/// Test runners keep their caches in this folder. Any other one in `read` may be there so that no command can change it.
pub(crate) const MODULES: &str = "node_modules";
const VARIABLES: [(&str, &str); 8] = [
    ("GIT_CONFIG_SYSTEM", "/etc/gitconfig"),
    ("GIT_EDITOR", "true"),
    ("LANG", "C.UTF-8"),
    ("PAGER", "cat"),
    ("SHELL", SHELL),
    ("TERM", "dumb"),
    ("TZ", "UTC"),
    ("USER", "agent"),
];

pub(crate) fn readable(folder: &Path) -> Result<DirectoryGrant, String> {
    DirectoryGrant::new(folder.to_string_lossy(), "/", DirectoryAccess::Read)
        .map_err(|why| why.to_string())
}

/// The path under which a folder is mounted, however the manifest spells it. The host refuses a missing folder elsewhere.
pub(crate) fn real(manifest: &Manifest, folder: &Path) -> PathBuf {
    let path = manifest.resolve(folder);
    path.canonicalize().unwrap_or(path)
}

/// `hidden` are the folders of the ledger and the keys. The cells begin with the folder `empty`.
pub(crate) fn layout(
    manifest: &Manifest,
    (name, section): (&str, &WorkspaceSection),
    hidden: &[PathBuf],
    empty: &Path,
) -> Result<Layout, String> {
    let mut written = manifest.readable_in_workspace(name);
    for folder in section.read.iter().map(|folder| manifest.resolve(folder)) {
        if !written.contains(&folder) {
            written.push(folder);
        }
    }
    let [folders, read] = [&written, &section.read]
        .map(|all| Vec::from_iter(all.iter().map(|folder| real(manifest, folder))));
    let original = real(manifest, section.template.as_deref().unwrap_or(empty));
    if let Some(folder) = folders.iter().find(|folder| original.starts_with(folder)) {
        return Err(format!(
            "`read` or `skills` names {}, which contains the template; name only the other folders",
            folder.display()
        ));
    }
    if !Path::new(SHELL).exists() {
        return Err(format!(
            "this machine lacks {SHELL}; install the package bash"
        ));
    }
    manes_process::check_addresses(&section.connect).map_err(|why| format!("`connect`: {why}"))?;

    // A virtual environment only links to its interpreter, and its scripts may name it through the links in its written path.
    let own = OwnFolders::new(manifest, None).hiding(hidden);
    let environments = read
        .iter()
        .filter(|folder| folder.join("pyvenv.cfg").exists());
    let programs = environments
        .map(|folder| folder.join("bin/python"))
        .chain([SHELL.into()]);
    let mut needed =
        Vec::from_iter(programs.flat_map(|program| manes_process::environment(&program, &own)));
    needed.extend(Some(GO.into()).filter(|go: &PathBuf| go.exists()));
    let mut needed = manes_process::with_settings(needed);
    own.check_hidden(&needed)?;
    needed.extend(written);
    needed.retain(|path| !folders.contains(path));
    Ok(Layout {
        name: workspace_name(name),
        code: empty.to_owned(),
        template: empty.to_owned(),
        variables: variables(section, &read, &original),
        original,
        // Skills inside of the template are also ordinary files of the copy.
        not_in_copy: folders
            .iter()
            .filter(|folder| !read.contains(folder))
            .cloned()
            .collect(),
        readable: needed,
        granted: folders
            .iter()
            .map(|folder| readable(folder))
            .collect::<Result<_, _>>()?,
        connect: section.connect.clone(),
        memory_bytes: mib(section.limits.memory_mib),
        attended: Some(Attended {
            files_bytes: mib(section.limits.disk_mib),
            place: section.place().into(),
            image: section.image.as_ref().map(|folder| real(manifest, folder)),
            layered: read
                .iter()
                .filter(|folder| folder.ends_with(MODULES))
                .cloned()
                .collect(),
        }),
        ..Layout::default()
    })
}

fn variables(
    section: &WorkspaceSection,
    read: &[PathBuf],
    original: &Path,
) -> BTreeMap<String, String> {
    let bins = read
        .iter()
        .flat_map(|folder| ["bin", ".bin"].map(|name| folder.join(name)))
        .filter(|bin| bin.is_dir());
    // Node must load a test runner from the same place as the tests do.
    let bins = bins.map(|bin| match bin.strip_prefix(original) {
        Ok(own) if own.parent().is_some_and(|folder| folder.ends_with(MODULES)) => {
            Path::new(section.place()).join(own)
        }
        _ => bin,
    });
    let mut usual = String::from_iter(bins.map(|bin| format!("{}:", bin.display()))) + PATH;
    if section.image.is_none() && Path::new(GO).exists() {
        usual += &format!(":{GO}/bin");
    }
    let path = section
        .env
        .get("PATH")
        .map_or("$PATH", String::as_str)
        .replace("${PATH}", "$PATH")
        .replace("$PATH", &usual);
    let defaults = VARIABLES.map(|(name, value)| (name.to_owned(), value.to_owned()));
    defaults
        .into_iter()
        .chain(
            section
                .image
                .as_ref()
                .map(|_| ("USER".to_owned(), "root".to_owned())),
        )
        .chain(section.env.clone())
        .chain([("PATH".to_owned(), path)])
        .collect()
}
