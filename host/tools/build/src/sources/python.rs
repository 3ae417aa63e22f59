//! What the build of a component in Python can read outside its project.
//!
//! componentize-py imports the sources in a sandbox. That contains the project, the SDK, the virtual environment, and
//! the folders that its `.pth` files name.

use std::path::{Path, PathBuf};

/// The real paths of the project, its virtual environments and their editable packages.
pub(super) fn import_folders(project: &Path) -> Vec<PathBuf> {
    let entries = |folder: &Path| {
        folder
            .read_dir()
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path())
    };
    let active = std::env::var_os("VIRTUAL_ENV").map(PathBuf::from);
    let mut folders = vec![project.to_owned()];
    for environment in active.into_iter().chain([project.join(".venv")]) {
        for version in entries(&environment.join("lib")) {
            let packages = version.join("site-packages");
            for list in entries(&packages)
                .filter(|file| file.extension().is_some_and(|ending| ending == "pth"))
            {
                let text = manes_system::named_file::read_text(list).unwrap_or_default();
                folders.extend(text.lines().map(|line| packages.join(line.trim())));
            }
            folders.push(packages);
        }
    }
    folders
        .iter()
        .filter_map(|folder| folder.canonicalize().ok())
        .collect()
}
