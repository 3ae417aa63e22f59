//! The files in a project's folder `wit`.

use crate::exit::usage;
use crate::files;
use anyhow::Context as _;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use wit_parser::{PackageName, Resolve};

/// The file with all imports of the project, and the name of its world.
pub(super) const IMPORTS: &str = "imports.wit";
pub(super) const WORLD: &str = "imports";

/// The file of a package below `wit/`. The host's packages carry their version, because a capability can use another one.
pub(super) fn package_file(name: &PackageName, with_version: bool) -> PathBuf {
    let version = name.version.as_ref().filter(|_| with_version);
    let version = version
        .map(|version| format!("-{version}"))
        .unwrap_or_default();
    format!("deps/{}-{}{version}/package.wit", name.namespace, name.name).into()
}

/// The texts of the user's own WIT files in the folder.
pub(super) fn own_files(folder: &Path) -> anyhow::Result<Vec<String>> {
    let mut texts = Vec::new();
    for entry in std::fs::read_dir(folder).into_iter().flatten() {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "wit") && !path.ends_with(IMPORTS)
        {
            let text = manes_runtime::manifest::text_file::read(&path);
            texts.push(text.with_context(|| format!("failed to read {}", path.display()))?);
        }
    }
    Ok(texts)
}

pub(super) fn names_package(text: &str) -> bool {
    text.lines()
        .any(|line| line.trim_start().starts_with("package "))
}

/// Checks that the folder is still valid WIT with the new files.
pub(super) fn check(folder: &Path, written: &BTreeMap<PathBuf, String>) -> anyhow::Result<()> {
    let scratch = tempfile::tempdir().context("failed to create a folder")?;
    // The folder can be a whole project, of which only these files count.
    for entry in std::fs::read_dir(folder).into_iter().flatten() {
        let name = entry?.file_name();
        let (path, copy) = (folder.join(&name), scratch.path().join(&name));
        if name == "deps" {
            manes_wiring::files::copy(&path, &copy)?;
        } else if path.extension().is_some_and(|extension| extension == "wit") {
            std::fs::copy(&path, copy)
                .with_context(|| format!("failed to read {}", path.display()))?;
        }
    }
    put(scratch.path(), written)?;
    let parsed = Resolve::default().push_dir(scratch.path());
    let parsed = parsed.map_err(|error| {
        let text = format!("{error:#}").replace(
            &scratch.path().display().to_string(),
            &folder.display().to_string(),
        );
        usage(format!(
            "the interfaces conflict with {}, so nothing was written: {text}",
            folder.display()
        ))
    });
    parsed.map(|_| ())
}

pub(super) fn put(folder: &Path, written: &BTreeMap<PathBuf, String>) -> anyhow::Result<()> {
    let (project, name) = match folder.parent().zip(folder.file_name()) {
        Some((project, name)) => (project, Path::new(name)),
        None => (folder, Path::new("")),
    };
    std::fs::create_dir_all(project)
        .with_context(|| format!("failed to create {}", project.display()))?;
    written.iter().try_for_each(|(path, text)| {
        files::write_into_project(project, &name.join(path), text.as_bytes())
    })
}
