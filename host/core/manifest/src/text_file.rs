//! Text files as people save them: in UTF-8 or UTF-16, with or without a byte order mark, and with any line ends.

use manes_system::named_file;
use std::io::{self, ErrorKind};
use std::path::Path;

/// The text of a file, with Unix line ends.
///
/// # Errors
/// As [`named_file::read`] and [`decode`].
pub fn read(path: &Path) -> io::Result<String> {
    Ok(decode(&named_file::read(path)?)?.replace("\r\n", "\n"))
}

/// The text in these bytes, without a byte order mark.
///
/// # Errors
/// They have another encoding. The message names the line.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let text = match bytes {
        [0xff, 0xfe, 0, 0, ..] => return Err(invalid(&[], "UTF-8")),
        // Without a mark, UTF-16 shows in the zero bytes of its first characters.
        [0xff, 0xfe, ..] | [9..=0xff, 0, 9..=0xff, 0, ..] => utf16(bytes, u16::from_le_bytes)?,
        [0xfe, 0xff, ..] | [0, 9..=0xff, 0, 9..=0xff, ..] => utf16(bytes, u16::from_be_bytes)?,
        _ => str::from_utf8(bytes)
            .map_err(|error| invalid(bytes.split_at(error.valid_up_to()).0, "UTF-8"))?
            .to_owned(),
    };
    Ok(text
        .strip_prefix('\u{feff}')
        .map(str::to_owned)
        .unwrap_or(text))
}

/// A further line for a syntax error, if this part of a file has a character that an editor does not show.
#[must_use]
pub fn invisible_hint(part: &str) -> String {
    let hint = |c: char| {
        let name = match c {
            '\u{a0}' | '\u{2007}' | '\u{202f}' => "a no-break space",
            '\u{200b}' | '\u{2060}' | '\u{feff}' => "a space without width",
            _ if c.is_whitespace() && !c.is_ascii() => "an unusual space",
            _ => return None,
        };
        Some(format!(
            "\nthe line has {name} (U+{:04X}); remove it, or write an ordinary space",
            u32::from(c)
        ))
    };
    part.chars().find_map(hint).unwrap_or_default()
}

/// The message of an error in TOML, which quotes its line.
#[must_use]
pub fn toml_error(error: &toml::de::Error) -> String {
    let message = error.to_string();
    format!("{}{}", message.trim_end(), invisible_hint(&message))
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> io::Result<String> {
    let (pairs, rest) = bytes.as_chunks();
    let mut text = String::new();
    let whole = char::decode_utf16(pairs.iter().copied().map(unit))
        .try_for_each(|next| next.map(|next| text.push(next)));
    if whole.is_err() || !rest.is_empty() {
        return Err(invalid(text.as_bytes(), "valid UTF-16"));
    }
    Ok(text)
}

fn invalid(before: &[u8], encoding: &str) -> io::Error {
    let line = before.split(|byte| *byte == b'\n').count();
    io::Error::new(
        ErrorKind::InvalidData,
        format!("line {line} is not {encoding}; save the file as UTF-8"),
    )
}
