//! Reads a PDF in a process of its own, because a damaged file can make the parser panic, loop, or overflow its stack.

use super::Document;
use anyhow::{Context as _, Result, anyhow, ensure};
use pdf_extract::content::{Content, Operation};
use pdf_extract::{ObjectId, PlainTextOutput, output_doc_page};
use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};
use std::fs::File;
use std::io;
use std::os::unix::process::ExitStatusExt as _;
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

/// The text of each page, and whether the parser has reached its end.
type Pages = Vec<(String, bool)>;

/// `program` must call [`serve`] if its argument is `read-pdf`.
pub(crate) fn read(program: &Path, file: File) -> Result<Document> {
    let output = Command::new(program)
        .arg("read-pdf")
        .env_clear()
        .stdin(file)
        .stderr(Stdio::null())
        .output()?;
    let from_outside = [Signal::HUP, Signal::INT, Signal::KILL, Signal::TERM].map(Signal::as_raw);
    if output
        .status
        .signal()
        .is_some_and(|signal| from_outside.contains(&signal))
    {
        // With this kind of error, the next search reads the file again.
        return Err(io::Error::other("its reader was stopped").into());
    }
    let pages: Result<Pages, String> = serde_json::from_slice(&output.stdout)
        .ok()
        .context("it is damaged or too complex; print it into a new PDF")?;
    let (mut document, mut empty) = (Document::default(), Vec::new());
    for (number, (text, is_whole)) in (1_u32..).zip(pages.map_err(|why| anyhow!(why))?) {
        let has_text = text.contains(char::is_alphanumeric);
        empty.extend((!has_text || !is_whole).then(|| number.to_string()));
        document
            .sections
            .extend(has_text.then(|| (format!("page {number}"), text)));
    }
    if empty.len() > NAMED_MAX {
        let more = empty.split_off(NAMED_MAX).len();
        empty.push(format!("and {more} more"));
    }
    document.loss = (!empty.is_empty()).then(|| {
        format!(
            "text is missing on page {}; print it into a new PDF, but a scan needs text recognition (OCR)",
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
        // With a hard limit, too much processor time would look like a kill from outside.
        let maximum = getrlimit(resource).maximum;
        setrlimit(
            resource,
            Rlimit {
                current: Some(maximum.unwrap_or(most).min(most)),
                maximum,
            },
        )?;
    }
    Ok(serde_json::to_writer(
        io::stdout().lock(),
        &pages().map_err(|why| why.to_string()),
    )?)
}

/// Spells out the operators that begin a line and show a text, which the extractor skips. Returns `None` if a part of the page cannot be
/// parsed: the parser stops there without an error.
fn prepare(pdf: &mut pdf_extract::Document, page: ObjectId) -> Option<()> {
    const END: &str = "end";
    let source = [
        &pdf.get_page_content(page).ok()?,
        &b"\n"[..],
        END.as_bytes(),
    ]
    .concat();
    let mut read = catch_unwind(|| Content::decode(&source))
        .ok()?
        .ok()?
        .operations;
    let is_whole = read.pop_if(|last| last.operator == END).is_some();
    if read
        .iter()
        .any(|operation| ["'", "\""].contains(&&*operation.operator))
    {
        let spelled = read
            .into_iter()
            .flat_map(|mut operation| match &*operation.operator {
                "'" | "\"" => vec![
                    Operation::new("T*", Vec::new()),
                    Operation::new("Tj", Vec::from_iter(operation.operands.pop())),
                ],
                "BI" => Vec::new(),
                _ => vec![operation],
            });
        pdf.change_page_content(
            page,
            Content {
                operations: Vec::from_iter(spelled),
            }
            .encode()
            .ok()?,
        )
        .ok()?;
    }
    is_whole.then_some(())
}

fn pages() -> Result<Pages> {
    let mut pdf =
        pdf_extract::Document::load_from(io::stdin()).context("it is damaged, or not a PDF")?;
    // Loading decrypts a file that opens without a password.
    ensure!(
        !pdf.is_encrypted() || pdf.encryption_state.is_some(),
        "it has a password; save it without one"
    );
    let ids = pdf.get_pages();
    let page = |(number, id)| {
        let is_whole = prepare(&mut pdf, id).is_some();
        let mut text = String::new();
        let read = catch_unwind(AssertUnwindSafe(|| {
            output_doc_page(&pdf, &mut PlainTextOutput::new(&mut text), number)
        }));
        (text, is_whole && matches!(read, Ok(Ok(()))))
    };
    let pages: Pages = ids.into_iter().map(page).collect();
    ensure!(!pages.is_empty(), "it has no readable pages");
    ensure!(
        pages.iter().map(|(text, _)| text.len()).sum::<usize>() <= TEXT_BYTES_MAX,
        "it has too much text; split it"
    );
    Ok(pages)
}
