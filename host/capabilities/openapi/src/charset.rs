//! The character sets of answers and requests.

use encoding_rs::{Encoding, UTF_8};
use manes_engine::content::json_text::repaired;

/// XML and HTML name their character set within so many bytes.
const START_BYTES: usize = 1024;

/// The value after `NAME=`.
fn label(text: &str, name: &str) -> Option<String> {
    let text = text.to_ascii_lowercase();
    let value = text.split_once(name)?.1.trim_start().strip_prefix('=')?;
    let mut words = value.split(['"', '\'', ' ', ';', ',', '>', '/']);
    words.find(|word| !word.is_empty()).map(str::to_owned)
}

fn named(label: &str) -> Option<&'static Encoding> {
    let spellings = [
        label.to_owned(),
        label.replace('_', "-"),
        label.replace('-', ""),
    ];
    spellings
        .iter()
        .find_map(|label| Encoding::for_label_no_replacement(label.as_bytes()))
}

fn in_markup(bytes: &[u8]) -> Option<String> {
    let start =
        String::from_utf8_lossy(bytes.get(..START_BYTES).unwrap_or(bytes)).to_ascii_lowercase();
    let mut tags = start.trim_start().strip_prefix('<')?.split('<');
    tags.find_map(|tag| match tag.split_once(' ')? {
        ("?xml", rest) => label(rest, "encoding"),
        ("meta", rest) => label(rest, "charset"),
        _ => None,
    })
}

/// The text of an answer, and whether it replaces invalid bytes. `None` for binary data.
pub(crate) fn decode(bytes: &[u8], media_type: &str, is_cut: bool) -> Option<(String, bool)> {
    let declared = label(media_type, "charset").or_else(|| in_markup(bytes));
    let is_utf8 = str::from_utf8(bytes)
        .err()
        .is_none_or(|error| is_cut && error.error_len().is_none());
    let encoding = match declared.as_deref().and_then(named) {
        // Many servers declare their default and send UTF-8. Text in these sets is hardly ever valid UTF-8 by chance.
        Some(declared) if declared.is_single_byte() && is_utf8 => UTF_8,
        // The label `utf-16` leaves the order of bytes open, and some libraries for XML write it into UTF-8.
        Some(wide) if wide == encoding_rs::UTF_16LE => match bytes {
            [0, ..] if declared.as_deref() == Some("utf-16") => encoding_rs::UTF_16BE,
            _ if is_utf8 && !bytes.contains(&0) => UTF_8,
            _ => wide,
        },
        declared => declared.unwrap_or(UTF_8),
    };
    let (text, _, has_errors) = encoding.decode(bytes);
    (!text.contains('\0')).then(|| (repaired(text.as_bytes()).into_owned(), has_errors))
}

/// A text in the character set of its media type.
pub(crate) fn encode(text: &str, media_type: &str) -> Result<Vec<u8>, String> {
    let Some(label) = label(media_type, "charset") else {
        return Ok(text.into());
    };
    let encoded = match label.as_str() {
        // The library reads these labels as browsers do, as a larger set.
        "iso-8859-1" | "latin1" => text
            .chars()
            .map(|letter| u8::try_from(letter).ok())
            .collect(),
        "utf-16le" => Some(text.encode_utf16().flat_map(u16::to_le_bytes).collect()),
        "utf-16be" => Some(text.encode_utf16().flat_map(u16::to_be_bytes).collect()),
        "utf-16" => Some(
            format!("\u{feff}{text}")
                .encode_utf16()
                .flat_map(u16::to_be_bytes)
                .collect(),
        ),
        _ if text.is_ascii() => Some(text.into()),
        "us-ascii" | "ascii" => None,
        other => named(other).and_then(|encoding| {
            let (bytes, _, has_errors) = encoding.encode(text);
            (!has_errors).then(|| bytes.into_owned())
        }),
    };
    encoded.ok_or_else(|| format!("it has a character that cannot be sent in {label}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_read_as_they_are_declared() {
        for (bytes, charset, text) in [
            (&b"caf\xe9"[..], "; Charset=\"ISO-8859-1\"", "café"),
            ("café".as_bytes(), ";charset=latin-1", "café"),
            (b"\x93\x8c\x8b\x9e", "; charset=Shift_JIS", "東京"),
            (b"\xe4\xe0", "; charset=windows-1251", "да"),
            (b"\xff\xfea\0\xe9\0", "", "aé"),
            (b"\0a\0\xe9", "; charset=utf-16", "aé"),
            (b"\xef\xbb\xbf{}", "", "{}"),
            (
                b"<?xml encoding='latin2'?>\xb3",
                "",
                "<?xml encoding='latin2'?>ł",
            ),
            (
                b"<?xml encoding='utf-16'?>",
                "",
                "<?xml encoding='utf-16'?>",
            ),
            (b"<meta charset=latin1>\xe9", "", "<meta charset=latin1>é"),
        ] {
            assert_eq!(
                decode(bytes, &format!("text/plain{charset}"), false).map(|(text, _)| text),
                Some(text.to_owned())
            );
        }
    }
}
