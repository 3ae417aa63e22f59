//! Credentials in the file `.env` beside a manifest. They never enter the environment, so no child process inherits them.

use crate::text_file;
use std::path::Path;

/// The value of a variable of this process, or else its last value in the `.env` of `folder`.
///
/// # Errors
/// The variable has no value. The message has no content of the file.
pub fn credential(folder: &Path, name: &str) -> Result<String, String> {
    let file = folder.join(".env");
    let unset = format!("the variable {name} is not set");
    match std::env::var(name) {
        Ok(value) => return Ok(value),
        // A virtual environment of Python can have this name too.
        Err(_) if !file.is_file() => return Err(unset),
        Err(_) => {}
    }
    let text = text_file::read(&file)
        .map_err(|error| format!("{unset}, and .env cannot be read: {error}"))?;
    let find = |text: &str| {
        let entries = dotenvy::from_read_iter(text.as_bytes()).filter_map(Result::ok);
        entries
            .filter(|(key, _)| key == name)
            .last()
            .map(|(_, value)| value)
    };
    // An open quote, as in NAME=Bob's, swallows the lines after it.
    let value = find(&text).or_else(|| text.lines().rev().find_map(find));
    value.ok_or_else(|| format!("{unset}, and .env has no valid line {name}='VALUE'"))
}
