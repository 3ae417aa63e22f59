//! A function of a few lines between the events and a program. Its author knows what no survey can.

use super::survey::Entry;
use crate::language::Language;
use anyhow::{Context as _, Result};
use serde_json::json;
use std::fs::File;
use std::io::Write as _;
use std::path::Path;

const PURPOSE: &str = "Manes calls this for each message. `history` lists the earlier texts, each with a `role` and a `content`, but no calls of tools.";
const ADVICE: &str =
    "Do here what the program's own front end does with a message, and return the answer.";
const UNEDITED: &str = "this adapter does not call the program yet";

/// Writes an adapter beside the source of `entry`, and returns it as an entry. It fails until somebody has edited it.
///
/// # Errors
/// The file exists already, or cannot be written.
pub fn write_adapter(entry: &Entry, folder: &Path) -> Result<Entry> {
    let source = &entry.source;
    let (ending, text) = match Language::of_source(source) {
        Some(Language::Python) => {
            let stem = source.file_stem().unwrap_or_default().to_string_lossy();
            let code = manes_system::named_file::read_text(source).unwrap_or_default();
            let is_in_package = code.lines().any(|line| line.starts_with("from ."))
                || (source.with_file_name("__init__.py").is_file()
                    && source.parent() != Some(folder));
            let package = if is_in_package { "from . " } else { "" };
            (
                "py",
                format!(
                    "{package}import {stem} as program\n\n\ndef answer(message, history=()):\n    \"\"\"{PURPOSE}\"\"\"\n    # {ADVICE} For example:\n    \
                     # return program.chat([*history, {{\"role\": \"user\", \"content\": message}}])\n    raise NotImplementedError(\"{UNEDITED}\")\n"
                ),
            )
        }
        language => {
            let file = json!(format!(
                "./{}",
                source.file_name().unwrap_or_default().to_string_lossy()
            ));
            (
                if language == Some(Language::TypeScript) {
                    "ts"
                } else {
                    "mjs"
                },
                format!(
                    "import * as program from {file};\n\n/** {PURPOSE} */\nexport async function answer({{ message, history }}) {{\n  // {ADVICE} For example:\n  \
                     // return program.chat([...history, {{ role: 'user', content: message }}]);\n  throw new Error('{UNEDITED}');\n}}\n"
                ),
            )
        }
    };
    let file = source.with_file_name(format!("manes_adapter.{ending}"));
    let written = File::create_new(&file).and_then(|mut new| new.write_all(text.as_bytes()));
    written.with_context(|| format!("cannot write {}", file.display()))?;
    Ok(Entry {
        steps: vec![format!(
            "edit manes_adapter.{ending}, so that it calls the program as its own front end does"
        )],
        source: file,
        function: "answer".to_owned(),
        about: "an adapter".to_owned(),
        input: json!({ "message": "{text}", "history": "{history}" })
            .as_object()
            .cloned(),
        ..Entry::default()
    })
}
