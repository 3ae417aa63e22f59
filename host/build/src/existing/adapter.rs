//! A function of a few lines between the events and a program. Its author knows what no survey can.

use super::survey::Entry;
use crate::language::Language;
use anyhow::{Context as _, Result};
use serde_json::json;
use std::fs::File;
use std::io::Write as _;

const PURPOSE: &str = "Manes calls this for each message. `history` lists the earlier ones, each with a `role` and a `content`.";
const ADVICE: &str =
    "Do here what the program's own front end does with a message, and return the answer.";

/// Writes an adapter beside the source of `entry`, and returns it as an entry.
///
/// # Errors
/// The file exists already, or cannot be written.
pub fn write_adapter(entry: &Entry) -> Result<Entry> {
    let (source, is_script) = (
        &entry.source,
        entry.function == "__main__" || entry.route.is_some(),
    );
    let stem = source.file_stem().unwrap_or_default().to_string_lossy();
    let is_name = |c: char| c.is_alphanumeric() || c == '_';
    let is_path =
        !is_script && entry.function.starts_with(is_name) && !entry.function.contains([' ', '=']);
    let call = if is_path {
        &entry.function
    } else {
        "your_function"
    };
    let (ending, text) = match Language::of_source(source) {
        Some(Language::Python) => {
            let package = if source.with_file_name("__init__.py").is_file() {
                "from . "
            } else {
                ""
            };
            (
                "py",
                format!(
                    "{package}import {stem} as program\n\n\ndef answer(message, history):\n    \"\"\"{PURPOSE}\"\"\"\n    # {ADVICE}\n    return program.{call}(message)\n"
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
                    "import * as program from {file};\n\n/** {PURPOSE} */\nexport async function answer({{ message, history }}) {{\n  // {ADVICE}\n  return program.{call}(message);\n}}\n"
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
