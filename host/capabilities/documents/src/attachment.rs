//! Reads a file that a stranger has attached. A model gets all of it at once, so plain text and Markdown are not cut into passages.

use crate::document::process::Limits;
use crate::document::{Kind, encoding};
use crate::outline::{Document, Outline, Passage};
use anydoc::Format;
use anyhow::Result;
use manes_engine::content::attached::{Reading, is_text_type};
use manes_engine::content::pictures::Picture;
use manes_search::PASSAGE_BYTES_MAX;
use std::io::{self, Read as _};
use std::path::Path;
use tokio::sync::Semaphore;

const LIMITS: Limits = Limits {
    processor_seconds: 10,
    seconds: 30,
    memory_bytes: 512 << 20,
    output_bytes: 8 << 20,
    needs_confinement: true,
};
const TEXT_MIB_MAX: usize = 1;
const WARNING_BYTES_MAX: usize = 1500;
/// Parts of the media types of office files.
const OFFICE: [&str; 5] = [
    "officedocument",
    "opendocument",
    "msword",
    "ms-excel",
    "ms-powerpoint",
];

static READERS: Semaphore = Semaphore::const_new(2);

/// Reads an attachment in a process of `program`. `None` if it is no document.
///
/// # Errors
/// The process has failed in a way that may pass.
pub async fn read(program: &Path, file: &Picture) -> Result<Option<Reading>> {
    let turn = READERS.acquire().await?;
    let (program, file) = (program.to_owned(), file.clone());
    let read = move || {
        // The process goes on if its client disconnects.
        let _turn = turn;
        let bytes = file.bytes().unwrap_or_default();
        tracing::info!(bytes = bytes.len(), "reading an attachment");
        let claims_document = is_text_type(&file.media_type)
            || OFFICE.iter().any(|part| file.media_type.contains(part));
        match LIMITS.read(
            &program,
            &["read-attachment", file.text_format().unwrap_or("txt")],
            bytes.as_slice(),
        ) {
            Ok(None) if claims_document => {
                Ok(Some(Reading::failed("it is damaged, or its type is wrong")))
            }
            Err(why) if !why.is::<io::Error>() => {
                tracing::warn!("an attachment was not read: {why}");
                Ok(Some(Reading::failed(why.to_string())))
            }
            read => read,
        }
    };
    tokio::task::spawn_blocking(read).await?
}

/// Confines this process, and prints the reading of the attachment on its standard input. `ending` counts only for a text.
///
/// # Errors
/// The limits cannot be set, or the output is closed.
pub fn serve(ending: &str) -> io::Result<()> {
    LIMITS.serve(|mut input| {
        let mut bytes = Vec::new();
        input.read_to_end(&mut bytes)?;
        Ok(document(&bytes, Kind::of(ending)?)?.map(joined))
    })
}

fn document(bytes: &[u8], of_text: Kind) -> Result<Option<Document>> {
    let has = |name: &[u8]| bytes.windows(name.len()).any(|part| part == name);
    let format = match (Format::from_bytes(bytes), bytes) {
        (Some(format), _) if format != Format::Pdf => format,
        // The reader says whether such a file is damaged or has a password.
        (_, [0xd0, 0xcf, 0x11, 0xe0, ..]) => Format::Docx,
        (_, [b'P', b'K', 3, 4, ..]) if has(b".xml.rels") || has(b"[Content_Types].xml") => {
            Format::Docx
        }
        _ => return text(bytes, of_text),
    };
    Kind::Office(format).read(bytes).map(Some)
}

fn text(bytes: &[u8], kind: Kind) -> Result<Option<Document>> {
    let mut outline = Outline::default();
    let Ok(source) = encoding::decode(bytes, &mut outline) else {
        return Ok(None);
    };
    if matches!(kind, Kind::Text) {
        outline.unbroken(vec![source]);
        return Ok(Some(outline.finish()));
    }
    let mut document = kind.read(bytes)?;
    // The passages hide the separator and the quotation marks, which a model needs to write code for the file.
    let beginning = Vec::from_iter(source.lines().take(2)).join("\n");
    if matches!(kind, Kind::Csv(_))
        && beginning.len() <= PASSAGE_BYTES_MAX
        && !document.passages.is_empty()
    {
        let note =
            format!("[The source begins with {beginning:?}. The rows follow from the start.]");
        document.passages.insert(0, note.into());
    }
    Ok(Some(document))
}

fn joined(
    Document {
        passages,
        loss: mut warning,
    }: Document,
) -> Reading {
    let mut text = Vec::from_iter(passages.iter().map(Passage::placed)).join("\n\n");
    if let Some(long) = warning
        .as_mut()
        .filter(|warning| warning.len() > WARNING_BYTES_MAX)
    {
        long.replace_range(long.floor_char_boundary(WARNING_BYTES_MAX).., "…");
    }
    let whole = text.len();
    if whole > TEXT_MIB_MAX << 20 {
        text.truncate(text.floor_char_boundary(TEXT_MIB_MAX << 20));
        // A cut inside a line could change a number.
        text.truncate(
            text.rfind('\n')
                .filter(|end| *end > text.len() / 2)
                .unwrap_or(text.len()),
        );
        let also = warning
            .map(|other| format!(". Also, {other}"))
            .unwrap_or_default();
        warning = Some(format!(
            "it has more than {TEXT_MIB_MAX} MiB of text, so the last {} % are left out; split it{also}",
            100 - text.len() * 100 / whole
        ));
    }
    Reading { text, warning }
}
