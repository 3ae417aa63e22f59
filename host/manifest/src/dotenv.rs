//! Credentials and variables in the file `.env` beside a manifest. They never enter the environment, so no child process inherits them.

use crate::text_file;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The `.env` of a folder, or else its `.env.local`, which projects on Next.js have instead.
#[must_use]
pub fn file(folder: &Path) -> PathBuf {
    let (usual, local) = (folder.join(".env"), folder.join(".env.local"));
    if !usual.is_file() && local.is_file() {
        local
    } else {
        usual
    }
}

/// The value of a variable of this process, or else its last value in the `.env` of `folder`.
///
/// # Errors
/// The variable has no value. The message has no content of the file.
pub fn credential(folder: &Path, name: &str) -> Result<String, String> {
    let file = file(folder);
    let unset = format!("the variable {name} is not set");
    match std::env::var(name) {
        Ok(value) => return Ok(value),
        // A virtual environment of Python can have this name too.
        Err(_) if !file.is_file() => return Err(unset),
        Err(_) => {}
    }
    variables(&file)
        .map_err(|why| format!("{unset}, and {why}"))?
        .remove(name)
        .ok_or_else(|| format!("{unset}, and .env has no valid line {name}='VALUE'"))
}

/// The last value of each variable in a file. A missing file has none.
///
/// # Errors
/// The file cannot be read.
pub fn variables(file: &Path) -> Result<BTreeMap<String, String>, String> {
    if !file.is_file() {
        return Ok(BTreeMap::new());
    }
    let name = file.file_name().unwrap_or_default().display();
    let text = text_file::read(file).map_err(|error| format!("{name} cannot be read: {error}"))?;
    // An open quote, as in NAME=Bob's, swallows the lines after it. Then each line also counts alone.
    let is_broken = dotenvy::from_read_iter(text.as_bytes()).any(|entry| entry.is_err());
    let parts = text.lines().filter(|_| is_broken).chain([text.as_str()]);
    let entries = parts.flat_map(|part| dotenvy::from_read_iter(part.as_bytes()));
    Ok(entries.filter_map(Result::ok).collect())
}
