//! The names of files in a patch, and in the notes about it.

use super::Form;
use std::ffi::OsStr;
use std::path::Path;

/// A path with the quoting of git. Readers get the letters of all languages as they are.
pub(super) fn quoted(path: &Path, form: Form) -> String {
    let is_plain = |letter: char| match letter {
        '"' | '\\' => false,
        ' '..='~' => true,
        _ => form == Form::Reading && letter.is_alphanumeric(),
    };
    if let Some(text) = path.to_str().filter(|text| text.chars().all(is_plain)) {
        return text.to_owned();
    }
    let escaped = path
        .as_os_str()
        .as_encoded_bytes()
        .iter()
        .map(|byte| match byte {
            b'"' | b'\\' | b'\t' | b'\n' | b'\r' => byte.escape_ascii().to_string(),
            b' '..=b'~' => char::from(*byte).to_string(),
            _ => format!("\\{byte:03o}"),
        });
    format!("\"{}\"", escaped.collect::<String>())
}

/// As many paths as fit into about `bytes`, and the number of the others.
pub(crate) fn listed(paths: &[&Path], bytes: usize) -> String {
    let mut text = String::new();
    for (place, path) in paths.iter().enumerate() {
        if text.len() > bytes {
            return format!("{text} and {} more", paths.len() - place);
        }
        text.extend([
            if place == 0 { "" } else { ", " },
            &quoted(path, Form::Reading),
        ]);
    }
    text
}

/// True if some file system takes this name for one of `reserved`. git refuses a whole patch for one such name.
pub(super) fn stands_for(name: &OsStr, reserved: [&str; 2]) -> bool {
    name.to_string_lossy().split('\\').any(|part| {
        let stem = part
            .split(':')
            .next()
            .unwrap_or_default()
            .trim_end_matches(['.', ' ']);
        reserved.iter().any(|name| stem.eq_ignore_ascii_case(name))
    })
}

pub(crate) fn is_git(name: &OsStr) -> bool {
    stands_for(name, [".git", "git~1"])
}
