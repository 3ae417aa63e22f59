//! Turns a file into passages, with a reader for each format.

mod csv;
pub(crate) mod encoding;
mod html;
mod markdown;
mod office;
mod pdf;
pub(crate) mod process;

use crate::outline::{Document, Outline};
use anyhow::{Context as _, Result, ensure};
use encoding::decode;
use std::fs::File;
use std::io::Read;
use std::path::Path;

const FILE_MIB_MAX: u64 = 128;
/// Up to this size, plain text and Markdown cannot take much memory or time.
const HARMLESS_BYTES_MAX: u64 = 16 << 10;

#[derive(Debug, Clone, Copy)]
pub(crate) enum Kind {
    Text,
    Markdown,
    Html,
    /// With the separator, if the ending tells it.
    Csv(Option<u8>),
    Pdf,
    Office(anydoc::Format),
}

impl Kind {
    pub(crate) fn of(ending: &str) -> Result<Self> {
        Ok(match ending {
            "txt" | "text" | "rst" | "adoc" => Self::Text,
            "md" | "markdown" | "mdx" => Self::Markdown,
            "html" | "htm" | "xhtml" => Self::Html,
            "csv" => Self::Csv(None), "tsv" => Self::Csv(Some(b'\t')),
            "pdf" => Self::Pdf,
            _ => Self::Office(anydoc::Format::from_extension(ending).context("its type is not known; save it as .md, .txt, .html, .pdf, .docx, .pptx, .xlsx or .csv")?),
        })
    }

    pub(crate) fn read(self, file: impl Read) -> Result<Document> {
        let (mut bytes, mut outline) = (Vec::new(), Outline::default());
        file.take(FILE_MIB_MAX << 20).read_to_end(&mut bytes)?;
        let into = &mut outline;
        match self {
            Self::Text => decode(&bytes, into).map(|text| into.text(&text))?,
            Self::Markdown => markdown::read(&decode(&bytes, into)?, into),
            Self::Html => html::read(&decode(&bytes, into)?, into),
            Self::Csv(separator) => csv::read(&decode(&bytes, into)?, separator, into),
            Self::Pdf => pdf::read(bytes, into)?,
            Self::Office(format) => office::read(bytes, format, into)?,
        }
        Ok(outline.finish())
    }
}

/// Reads a file, if necessary in a process of `program`.
///
/// # Errors
/// Why nothing of it can be read.
pub fn read(name: &str, file: File, program: &Path) -> Result<Document> {
    let size = file.metadata()?.len();
    ensure!(
        size <= FILE_MIB_MAX << 20,
        "it is larger than {FILE_MIB_MAX} MiB; split it"
    );
    let ending = Path::new(name)
        .extension()
        .unwrap_or_default()
        .to_string_lossy()
        .to_lowercase();
    match Kind::of(&ending)? {
        // A file that grows meanwhile gets a new stamp, and is read again.
        kind @ (Kind::Text | Kind::Markdown) if size <= HARMLESS_BYTES_MAX => {
            kind.read(file.take(size))
        }
        _ => LIMITS.read(program, &["read-document", &ending], file),
    }
}

const LIMITS: process::Limits = process::Limits {
    processor_seconds: 60,
    seconds: 600,
    memory_bytes: 2 << 30,
    output_bytes: 256 << 20,
    needs_confinement: false,
};

/// Confines this process, and prints the passages of the file on its standard input.
///
/// # Errors
/// The limits cannot be set, or the output is closed.
pub fn serve(ending: &str) -> std::io::Result<()> {
    LIMITS.serve(|input| Kind::of(ending)?.read(input))
}
