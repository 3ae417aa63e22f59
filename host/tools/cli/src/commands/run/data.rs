//! The data of an event: an argument, a file or standard input.

use crate::exit::usage;
use crate::output::print_note;
use manes_api::{ApiError, ErrorCode};
use manes_engine::limits::EVENT_BYTES_MAX;
use manes_runtime::manifest::text_file;
use manes_system::named_file;
use std::fs::File;
use std::io::{ErrorKind, stdin};
use std::path::Path;

const JSON: &str = "application/json";
/// No larger file fits into an event, even in UTF-16 with Windows line ends.
const FILE_BYTES_MAX: u64 = 4 * EVENT_BYTES_MAX as u64 + 2;

/// Reads and checks the data.
pub(super) fn read(argument: &str, content_type: &str) -> anyhow::Result<String> {
    let (name, bytes) = match argument.strip_prefix('@') {
        Some(path) => (
            path,
            File::open(path).and_then(|file| named_file::read_opened(file, FILE_BYTES_MAX)),
        ),
        None if argument == "-" => (
            "standard input",
            named_file::read_stream(stdin(), FILE_BYTES_MAX),
        ),
        None => {
            if Path::new(argument).is_file() {
                print_note!(
                    "the data is the text {argument:?}; to send that file, write @{argument}"
                );
            }
            return checked(argument.to_owned(), content_type);
        }
    };
    let text = bytes.and_then(|bytes| text_file::decode(&bytes)).map_err(|error| match error.kind() {
        ErrorKind::FileTooLarge => ApiError {
            code: ErrorCode::TooLarge,
            message: format!("{name} is too large: an event has at most {EVENT_BYTES_MAX} bytes; grant the agent a folder, and send the name of the file"),
        }.into(),
        _ => usage(format!("failed to read {name}: {error}")),
    })?;
    if content_type != JSON {
        // Line ends can be a part of another format.
        return Ok(text);
    }
    if name.to_lowercase().ends_with(".json") && text.trim().is_empty() {
        return Err(usage(format!(
            "{name} is empty; write the data of the event into it"
        )));
    }
    if name.ends_with(".json") && matches!(text.trim_start().get(..2), Some("//" | "/*")) {
        return Err(usage(format!(
            "{name} begins with a comment, which JSON does not allow; remove it"
        )));
    }
    checked(text.replace("\r\n", "\n"), content_type)
}

/// Refuses a JSON object with a syntax error. Other data may be plain text.
fn checked(data: String, content_type: &str) -> anyhow::Result<String> {
    if content_type == JSON
        && data.trim_start().starts_with('{')
        && let Err(error) = serde_json::from_str::<serde::de::IgnoredAny>(&data)
    {
        let line = data
            .lines()
            .nth(error.line().saturating_sub(1))
            .unwrap_or_default();
        let hint = match line.as_bytes().get(error.column()) {
            Some(b'\t') if error.to_string().starts_with("control character") => {
                "\nthe text has a tab; write it as \\t".to_owned()
            }
            _ => text_file::invisible_hint(line),
        };
        return Err(usage(format!(
            "the data is not valid JSON: {error}; correct it, or add --content-type text/plain{hint}"
        )));
    }
    Ok(data)
}
