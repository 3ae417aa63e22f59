//! Percent-encoding, for texts that are one segment of a key or a path.

use manes_format::ids::unhex;
use std::fmt::Write as _;

/// Encodes the characters that have a meaning in a key of the memory. Other letters stay readable.
#[must_use]
pub fn encoded(text: &str) -> String {
    let mut segment = String::with_capacity(text.len());
    for c in text.chars() {
        if !matches!(c, '%' | '/' | '*' | char::MAX) && !c.is_control() {
            segment.push(c);
            continue;
        }
        for byte in c.encode_utf8(&mut [0; 4]).bytes() {
            let _ = write!(segment, "%{byte:02X}");
        }
    }
    segment
}

/// Returns `None` if a `%` lacks its two digits, or if the result is not UTF-8.
#[must_use]
pub fn decoded(segment: &str) -> Option<String> {
    let mut parts = segment.split('%');
    let mut bytes = Vec::from(parts.next()?);
    for part in parts {
        let (digits, rest) = part.split_at_checked(2)?;
        bytes.extend(unhex(digits)?);
        bytes.extend(rest.bytes());
    }
    String::from_utf8(bytes).ok()
}
