//! Decodes a text file. A guess is better than a document that no search finds.

use crate::outline::Outline;
use anyhow::{Result, ensure};
use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};
use manes_manifest::text_file;

/// The text with the line ends of Unix. Invalid characters are a loss of the outline.
pub(super) fn decode(bytes: &[u8], outline: &mut Outline) -> Result<String> {
    // A byte order mark overrides the guess.
    let (text, encoding, is_damaged) = text_file::decode(bytes).map_or_else(
        |_| guess_encoding(bytes).decode(bytes),
        |text| (text.into(), UTF_8, false),
    );
    ensure!(!text.contains('\0'), "it has binary data; save it as UTF-8");
    if is_damaged {
        outline.lose(format!(
            "some characters are not valid {}; save it as UTF-8",
            encoding.name()
        ));
    }
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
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
