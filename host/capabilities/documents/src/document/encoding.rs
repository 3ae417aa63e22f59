//! Decodes a text file. A guess is better than a document that nobody can read, but a doubtful guess is named.

use crate::outline::Outline;
use anyhow::{Result, ensure};
use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, MACINTOSH, UTF_8, WINDOWS_1250, WINDOWS_1252};
use manes_manifest::text_file;
use std::collections::HashSet;

/// How much of the lines that are not ASCII the detector gets.
const SAMPLE_BYTES_MAX: usize = 64 << 10;
/// With fewer different pairs of bytes outside of ASCII, the detector is often wrong.
const EVIDENCE_MIN: usize = 40;
/// With even fewer, the most common encoding is the better guess.
const EVIDENCE_FEW: usize = 8;

/// The text with the line ends of Unix. Invalid characters and doubts are losses of the outline.
pub(crate) fn decode(bytes: &[u8], outline: &mut Outline) -> Result<String> {
    let text = text_file::decode(bytes).unwrap_or_else(|_| {
        let (encoding, is_sure) = evident(bytes).map_or_else(|| guess(bytes), |known| (known, true));
        let (text, _, is_damaged) = encoding.decode(bytes);
        let name = encoding.name();
        if is_damaged {
            outline.lose(format!("some characters are not valid {name}; save it as UTF-8"));
        } else if !is_sure {
            outline.lose(format!("its encoding was guessed as {name}, so letters and currency signs may be wrong; save it as UTF-8"));
        }
        text.into_owned()
    });
    ensure!(!text.contains('\0'), "it has binary data; save it as UTF-8");
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

/// The encoding that the file declares, or UTF-8 if it is only damaged.
fn evident(bytes: &[u8]) -> Option<&'static Encoding> {
    let head = String::from_utf8_lossy(bytes.get(..1024).unwrap_or(bytes)).to_lowercase();
    let declared = head.split_once("charset=").and_then(|(_, rest)| {
        let label = rest
            .split(['"', '\'', ' ', '>', ';'])
            .find(|part| !part.is_empty())?;
        Encoding::for_label(label.as_bytes()).map(Encoding::output_encoding)
    });
    let (mut valid, mut invalid) = (0, 0);
    for chunk in bytes.utf8_chunks() {
        valid += chunk.valid().chars().filter(|c| !c.is_ascii()).count();
        invalid += usize::from(!chunk.invalid().is_empty());
    }
    let marked = Encoding::for_bom(bytes).map(|(encoding, _)| encoding);
    marked.or(declared).or((valid >= invalid).then_some(UTF_8))
}

/// The likeliest encoding, and whether it is beyond doubt. The detector does not tell that.
fn guess(bytes: &[u8]) -> (&'static Encoding, bool) {
    let lines = bytes.split_inclusive(|byte| b"\r\n".contains(byte));
    let sample = Vec::from_iter(
        lines
            .filter(|line| !line.is_ascii())
            .flatten()
            .copied()
            .take(SAMPLE_BYTES_MAX),
    );
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(&sample, sample.len() < SAMPLE_BYTES_MAX);
    let detected = detector.guess(None, Utf8Detection::Deny);
    let read = |encoding: &'static Encoding| encoding.decode_without_bom_handling(&sample).0;
    let odd = |encoding| oddities(&read(encoding));
    let evidence = sample
        .windows(2)
        .filter(|pair| !pair.is_ascii())
        .collect::<HashSet<_>>()
        .len();
    let [as_detected, as_western, as_mac] = [detected, WINDOWS_1252, MACINTOSH].map(odd);
    let western = read(WINDOWS_1252);
    let is_western = read(detected) == western;
    if as_mac * 4 < as_detected.min(as_western) {
        // Excel for the Mac writes this encoding, which the detector does not know.
        (MACINTOSH, false)
    } else if is_western && is_disguised(&western) {
        (WINDOWS_1252, false)
    } else if evidence >= EVIDENCE_MIN {
        (detected, as_detected * 20 < evidence)
    } else if as_western == 0
        && (is_western || as_detected > 0 || (evidence < EVIDENCE_FEW && detected.is_single_byte()))
    {
        (WINDOWS_1252, is_western && read(WINDOWS_1250) == western)
    } else {
        (detected, false)
    }
}

/// True for what Windows-1252 makes of the Mac's `ä`, `ö`, `ñ` and `ó`, of the Hungarian `ő`, and of `€` in ISO-8859-15.
fn is_disguised(western: &str) -> bool {
    ["¤", "Š", "š", "ž", "–a", "–o", "—n"]
        .iter()
        .any(|sign| western.contains(sign))
        || (western.contains('õ') && !western.contains('ã'))
}

/// Counts the different places that look like a wrong encoding, as in `MŸller`, `Stra§e`, `Ł5` and `ìèð`.
fn oddities(text: &str) -> usize {
    let characters = Vec::from_iter(format!(" {text} ").chars());
    let is_latin = |c: char| !c.is_ascii() && matches!(c, ..'\u{370}' | '\u{2020}'..'\u{2300}');
    let is_odd = |&&[before, c, after]: &&[char; 3]| {
        let is_in_word = before.is_ascii_alphabetic() && after.is_ascii_lowercase();
        let fits_in_word =
            c.is_whitespace() || "‘’´–—…·\u{ad}".contains(c) || (c.is_lowercase() && is_latin(c));
        !c.is_ascii()
            && (c.is_control()
                || ('\u{e000}'..'\u{f900}').contains(&c)
                || (is_in_word && !fits_in_word)
                || (c.is_uppercase() && (before.is_lowercase() || after.is_ascii_digit()))
                || [before, c, after].into_iter().all(is_latin))
    };
    characters
        .array_windows()
        .filter(is_odd)
        .collect::<HashSet<_>>()
        .len()
}
