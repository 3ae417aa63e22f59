//! The SDKs, the WIT contract and the manifest's schema. The binary contains them, so that a project
//! needs no checkout of Manes.

use crate::language::Language;
use anyhow::{Context as _, Result};
use include_dir::{Dir, DirEntry, include_dir};
use manes_format::ids::Digest;
use std::path::{Path, PathBuf};

static SDK: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/../../../sdk-guest");
static WIT: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/../../../wit");

/// The folder of the SDKs in a project.
pub const FOLDER: &str = ".manes/sdk";
/// File with the digest of an SDK, so that another version of `manes` replaces it.
const DIGEST_FILE: &str = "DIGEST";
/// Folders that tests and linters create in a checkout.
const NO_SOURCES: [&str; 7] = [
    "target",
    "node_modules",
    "__pycache__",
    ".mypy_cache",
    ".pytest_cache",
    ".ruff_cache",
    ".zig-cache",
];

/// The folders below `sdk-guest` that a language needs.
const fn folders(language: Language) -> &'static [&'static str] {
    match language {
        Language::Rust => &["rust"],
        Language::Python => &["python"],
        Language::JavaScript | Language::TypeScript => &["js"],
        Language::Go => &["go"],
        Language::C => &["c"],
        Language::Cpp => &["c", "cpp"],
        Language::Zig => &["zig"],
    }
}

/// Writes the SDK of a language into a project, unless the project already has this version.
///
/// # Errors
/// A file cannot be written.
pub fn write(project: &Path, language: Language) -> Result<()> {
    let root = project.join(FOLDER);
    write_folder(&root.join("wit"), &files(&WIT))?;
    let schema = manes_manifest::SCHEMA.as_bytes().to_vec();
    write_files(&root, &[(PathBuf::from("manes.schema.json"), schema)])?;
    for name in folders(language) {
        let folder = SDK.get_dir(name).map(files).unwrap_or_default();
        write_folder(&root.join(name), &folder)?;
    }
    Ok(())
}

/// The digest of the SDK of a language. It changes if the same source would make another component.
#[must_use]
pub(crate) fn digest(language: Language) -> Digest {
    let folders = folders(language)
        .iter()
        .filter_map(|name| SDK.get_dir(name));
    let mut all = files(&WIT);
    all.extend(folders.flat_map(files));
    digest_of(&all)
}

fn digest_of(files: &[(PathBuf, Vec<u8>)]) -> Digest {
    let mut all = Vec::new();
    for (path, bytes) in files {
        all.extend_from_slice(path.to_string_lossy().as_bytes());
        all.extend_from_slice(&Digest::of(bytes).0);
    }
    Digest::of(&all)
}

/// Replaces a folder, unless it already has this content.
fn write_folder(folder: &Path, files: &[(PathBuf, Vec<u8>)]) -> Result<()> {
    let digest = digest_of(files).to_string();
    let mark = folder.join(DIGEST_FILE);
    if manes_system::named_file::read_text(&mark).is_ok_and(|written| written == digest) {
        return Ok(());
    }
    if folder.exists() {
        std::fs::remove_dir_all(folder)
            .with_context(|| format!("failed to remove {}", folder.display()))?;
    }
    write_files(folder, files)?;
    write_files(folder, &[(PathBuf::from(DIGEST_FILE), digest.into_bytes())])
}

fn write_files(folder: &Path, files: &[(PathBuf, Vec<u8>)]) -> Result<()> {
    for (path, bytes) in files {
        let path = folder.join(path);
        let failed = || format!("failed to write {}", path.display());
        if let Some(folder) = path.parent() {
            std::fs::create_dir_all(folder).with_context(failed)?;
        }
        std::fs::write(&path, bytes).with_context(failed)?;
    }
    Ok(())
}

/// All files of a folder with their paths below it, sorted.
fn files(folder: &Dir<'_>) -> Vec<(PathBuf, Vec<u8>)> {
    let mut files = Vec::new();
    collect(folder.path(), folder, &mut files);
    files.sort();
    files
}

fn collect(root: &Path, folder: &Dir<'_>, files: &mut Vec<(PathBuf, Vec<u8>)>) {
    for entry in folder.entries() {
        let name = entry.path().file_name().unwrap_or_default();
        let path = entry.path().strip_prefix(root).unwrap_or(entry.path());
        match entry {
            DirEntry::Dir(_) if NO_SOURCES.iter().any(|folder| name == *folder) => {}
            // The tests of the SDK itself. A deeper folder with this name can be a module.
            DirEntry::Dir(_) if path == Path::new("tests") => {}
            DirEntry::Dir(inner) => collect(root, inner, files),
            DirEntry::File(file) if name == "Cargo.toml" => {
                let manifest = standalone_manifest(file.contents());
                files.push((path.to_owned(), manifest.into_bytes()));
            }
            DirEntry::File(file) => files.push((path.to_owned(), file.contents().to_vec())),
        }
    }
}

/// Removes the settings that tie a crate's manifest to its original workspace.
fn standalone_manifest(manifest: &[u8]) -> String {
    let text = String::from_utf8_lossy(manifest);
    let mut kept = String::new();
    let mut in_lints = false;
    for line in text.lines() {
        if line.starts_with('[') {
            in_lints = line == "[lints]";
        }
        if !in_lints && !line.starts_with("workspace = ") && !line.starts_with("# One lock file") {
            kept.push_str(line);
            kept.push('\n');
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_project_gets_the_shared_data_and_no_tests() {
        let project = tempfile::tempdir().unwrap();
        let shared = SDK.get_file("providers.json").unwrap().contents();
        for (language, name, program) in [
            (Language::Python, "python", "manes/_program"),
            (Language::JavaScript, "js", "program"),
        ] {
            write(project.path(), language).unwrap();
            let sdk = project.path().join(FOLDER).join(name);
            let written = std::fs::read(sdk.join(program).join("providers.json"));
            assert_eq!(written.unwrap(), shared);
            assert!(!sdk.join("tests").exists());
        }
    }
}
