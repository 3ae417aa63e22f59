//! Reads a PDF in a process of its own, because a damaged file can make the parser panic, loop, or overflow its stack.

use crate::document::Document;
use anyhow::{Context as _, Result, anyhow, ensure};
use pdf_extract::{PlainTextOutput, output_doc_page};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::fs::File;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::process::{Command, Stdio};

const LIMITS: [(Resource, u64); 3] = [
    (Resource::Cpu, 60),
    (Resource::Data, 2 << 30),
    (Resource::Core, 0),
];
const TEXT_BYTES_MAX: usize = 128 << 20;
/// The most pages that a message names.
const NAMED_MAX: usize = 20;

/// The text of each page. It is empty if the page cannot be read.
type Pages = Vec<String>;

/// `program` must call [`serve`] if its argument is `read-pdf`.
pub(crate) fn read(program: &Path, file: File) -> Result<Document> {
    let output = Command::new(program)
        .arg("read-pdf")
        .env_clear()
        .stdin(file)
        .stderr(Stdio::null())
        .output()?;
    let pages: Result<Pages, String> = serde_json::from_slice(&output.stdout)
        .ok()
        .context("it is damaged or too complex; print it into a new PDF")?;
    let (mut document, mut empty) = (Document::default(), Vec::new());
    for (number, text) in (1_u32..).zip(pages.map_err(|why| anyhow!(why))?) {
        match text.contains(char::is_alphanumeric) {
            true => document.sections.push((format!("page {number}"), text)),
            false => empty.push(number.to_string()),
        }
    }
    if empty.len() > NAMED_MAX {
        let more = empty.split_off(NAMED_MAX).len();
        empty.push(format!("and {more} more"));
    }
    document.loss = (!empty.is_empty()).then(|| {
        format!(
            "no readable text on page {}; a scan needs text recognition (OCR)",
            empty.join(", ")
        )
    });
    Ok(document)
}

/// Limits this process, and prints the pages of the PDF on its standard input.
///
/// # Errors
/// The limits cannot be set, or the output is closed.
pub fn serve() -> io::Result<()> {
    for (resource, most) in LIMITS {
        let most = Some(getrlimit(resource).maximum.unwrap_or(most).min(most));
        setrlimit(
            resource,
            Rlimit {
                current: most,
                maximum: most,
            },
        )?;
    }
    Ok(serde_json::to_writer(
        io::stdout().lock(),
        &pages().map_err(|why| why.to_string()),
    )?)
}

fn pages() -> Result<Pages> {
    let pdf =
        pdf_extract::Document::load_from(io::stdin()).context("it is damaged, or not a PDF")?;
    // Loading decrypts a file that opens without a password.
    ensure!(
        !pdf.is_encrypted() || pdf.encryption_state.is_some(),
        "it has a password; save it without one"
    );
    let page = |number| {
        let mut text = String::new();
        let read = catch_unwind(AssertUnwindSafe(|| {
            output_doc_page(&pdf, &mut PlainTextOutput::new(&mut text), number)
        }));
        if matches!(read, Ok(Ok(()))) {
            text
        } else {
            String::new()
        }
    };
    let pages: Pages = pdf.get_pages().into_keys().map(page).collect();
    ensure!(!pages.is_empty(), "it has no readable pages");
    ensure!(
        pages.iter().map(String::len).sum::<usize>() <= TEXT_BYTES_MAX,
        "it has too much text; split it"
    );
    Ok(pages)
}
