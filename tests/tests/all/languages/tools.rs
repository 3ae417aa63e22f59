//! The compilers of other languages, which `just setup-languages` installs.

use crate::cli::desk::{Desk, repository};
use std::path::{Path, PathBuf};

/// The folder with the installed tools.
fn folder() -> PathBuf {
    repository().join("target/languages")
}

/// Gives the tools to a desk. Returns false if they are missing.
pub(crate) fn install(desk: &Desk) -> bool {
    let tools = folder().join("tools");
    if tools.is_dir() {
        std::os::unix::fs::symlink(tools, desk.home().join("tools")).expect("a link");
        return true;
    }
    skip(&tools);
    false
}

/// Reports that a test cannot run without a file.
pub(crate) fn skip(file: &Path) {
    eprintln!("{} is missing", file.display());
    manes_tests::skip("run `./justw setup-languages`");
}

/// The folders with programs for the unit tests of a project.
pub(crate) fn programs() -> String {
    let folders = ["bin", "venv/bin"].map(|name| folder().join(name).display().to_string());
    folders.join(":")
}

/// A component that componentize-py made without the SDK.
pub(crate) fn python_component() -> PathBuf {
    folder().join("python.wasm")
}
