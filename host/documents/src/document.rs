//! Turns a file into passages.

pub(crate) mod pdf;

use crate::markup;
use anyhow::{Result, bail, ensure};
use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};
use manes_manifest::text_file;
use std::fs::File;
use std::path::Path;

const FILE_MIB_MAX: u64 = 128;

/// The text of a file.
#[derive(Debug, Default)]
pub(crate) struct Document {
    /// Each text with its heading or page.
    pub(crate) sections: Vec<(String, String)>,
    /// What is missing.
    pub(crate) loss: Option<String>,
}

impl Document {
    /// Reads a file. `program` reads PDFs.
    pub(crate) fn read(name: &str, file: File, program: &Path) -> Result<Self> {
        let size = file.metadata()?.len();
        ensure!(
            size <= FILE_MIB_MAX << 20,
            "it is larger than {FILE_MIB_MAX} MiB; split it"
        );
        let kind = Path::new(name)
            .extension()
            .unwrap_or_default()
            .to_string_lossy()
            .to_lowercase();
        let sections = match &*kind {
            "pdf" => return pdf::read(program, file),
            "md" | "markdown" | "mdx" => markup::markdown,
            "html" | "htm" | "xhtml" => markup::html,
            "txt" | "text" | "rst" | "adoc" => |text: &str| vec![(String::new(), text.to_owned())],
            _ => bail!("its type is not known; save it as .md, .txt, .html or .pdf"),
        };
        let bytes = text_file::read_bytes(file, FILE_MIB_MAX << 20)?;
        // A guess is better than a document that no search finds. A byte order mark overrides the guess.
        let (text, encoding, is_damaged) = text_file::decode(&bytes).map_or_else(
            |_| guess_encoding(&bytes).decode(&bytes),
            |text| (text.into(), UTF_8, false),
        );
        ensure!(!text.contains('\0'), "it has binary data; save it as UTF-8");
        let sections = sections(&text.replace("\r\n", "\n"));
        ensure!(
            sections.iter().any(|(_, text)| !text.trim().is_empty()),
            "it has no text"
        );
        let loss = is_damaged.then(|| {
            format!(
                "some characters are not valid {}; save it as UTF-8",
                encoding.name()
            )
        });
        Ok(Self { sections, loss })
    }
}

fn guess_encoding(bytes: &[u8]) -> &'static Encoding {
    let head = String::from_utf8_lossy(bytes.get(..1024).unwrap_or(bytes)).to_lowercase();
    let label = head.split_once("charset=").and_then(|(_, rest)| {
        rest.split(['"', '\'', ' ', '>', ';'])
            .find(|part| !part.is_empty())
    });
    let count = |is: fn(&std::str::Utf8Chunk<'_>) -> bool| bytes.utf8_chunks().filter(is).count();
    let is_damaged_utf8 =
        count(|chunk| !chunk.valid().is_ascii()) * 2 > count(|chunk| !chunk.invalid().is_empty());
    // Other scripts have few Latin letters. Read as UTF-8, their loss is reported.
    let is_latin = bytes.iter().filter(|byte| !byte.is_ascii()).count() * 3 < bytes.len()
        && !bytes
            .windows(5)
            .any(|run| run.iter().all(|byte| *byte >= 0xc0));
    let guess = if is_latin && !is_damaged_utf8 {
        WINDOWS_1252
    } else {
        UTF_8
    };
    label
        .and_then(|label| Encoding::for_label(label.as_bytes()))
        .unwrap_or(guess)
}
