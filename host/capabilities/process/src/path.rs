//! Finds programs as a shell does.

use std::path::{Path, PathBuf};

/// The file of the program with this name, for a command that runs in `folder`.
#[must_use]
pub fn executable(name: &str, folder: &Path) -> Option<PathBuf> {
    let search = if name.contains('/') {
        ".".into()
    } else {
        std::env::var_os("PATH")?
    };
    std::env::split_paths(&search)
        .map(|place| folder.join(place).join(name))
        .find(|file| file.is_file())
}
