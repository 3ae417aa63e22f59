//! The meaning of a cell: missing, a number, or text.
//!
//! White space around a cell is ignored. A cell is missing if it is empty or reads `NA`, `N/A`,
//! `n/a`, `NaN`, `nan`, `NULL` or `null`, with or without quotes. It is a number if it is a decimal
//! number with optional sign, fraction and exponent; `1,234`, `5 kg` and `inf` are not numbers.
//! Every other cell is text. Bytes that are not UTF-8 appear as U+FFFD.

use std::borrow::Cow;

use unicode_normalization::UnicodeNormalization;

/// A cell without surrounding white space, or `None` if it is missing.
#[inline]
#[must_use]
pub fn present(raw: &[u8]) -> Option<&[u8]> {
    let cell = raw.trim_ascii();
    match cell {
        b"" | b"NA" | b"N/A" | b"n/a" | b"NaN" | b"nan" | b"NULL" | b"null" => None,
        _ => Some(cell),
    }
}

/// The number in a present cell, correctly rounded; `None` if the cell is not a number.
#[must_use]
pub fn number(cell: &[u8]) -> Option<f64> {
    match short_decimal(cell) {
        Some(number) => Some(number),
        None => long_decimal(cell),
    }
}

/// The powers of ten that numbers with 15 digits can need. A float holds each of them exactly.
const POWERS: [f64; 16] = [
    1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15,
];

/// Parses up to 15 digits without an exponent. The digits and the power of ten are exact, so the
/// one division rounds only once.
fn short_decimal(cell: &[u8]) -> Option<f64> {
    let (negative, digits) = match cell.split_first()? {
        (b'-', rest) => (true, rest),
        (b'+', rest) => (false, rest),
        _ => (false, cell),
    };
    if digits.len() > 16 {
        return None;
    }
    let (mut whole, mut count, mut fraction) = (0_u64, 0_usize, None);
    for &byte in digits {
        match byte {
            b'0'..=b'9' => {
                whole = whole * 10 + u64::from(byte - b'0');
                count += 1;
            }
            b'.' if fraction.is_none() => fraction = Some(count),
            _ => return None,
        }
    }
    if count == 0 || count > 15 {
        return None;
    }
    #[expect(clippy::cast_precision_loss, reason = "15 digits are below 2^53")]
    let value = whole as f64 / POWERS.get(fraction.map_or(0, |before| count - before))?;
    Some(if negative { -value } else { value })
}

fn long_decimal(cell: &[u8]) -> Option<f64> {
    let decimal = cell
        .iter()
        .all(|byte| byte.is_ascii_digit() || matches!(byte, b'+' | b'-' | b'.' | b'e' | b'E'));
    let number: f64 = if decimal {
        str::from_utf8(cell).ok()?.parse().ok()?
    } else {
        return None;
    };
    number.is_finite().then_some(number)
}

/// A cell as text.
#[must_use]
pub fn text(cell: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(cell)
}

/// A text in lower case and Unicode form NFC, for comparisons that ignore case and form.
#[must_use]
pub fn folded(text: &str) -> String {
    if text.is_ascii() {
        text.to_ascii_lowercase()
    } else {
        text.chars().flat_map(char::to_lowercase).nfc().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn missing_cells() {
        for missing in [
            "", "  ", "NA", " NA ", "N/A", "n/a", "NaN", "nan", "NULL", "null",
        ] {
            assert_eq!(present(missing.as_bytes()), None, "{missing}");
        }
        for given in ["0", "Na", "none", "None", "-", "na"] {
            assert_eq!(present(given.as_bytes()), Some(given.as_bytes()));
        }
    }

    #[test]
    fn numbers() {
        for (cell, value) in [
            ("1", 1.0),
            ("-2.50", -2.5),
            ("+.5", 0.5),
            ("7.", 7.0),
            ("1e3", 1000.0),
            ("0.1", 0.1),
        ] {
            assert_eq!(number(cell.as_bytes()), Some(value), "{cell}");
        }
        for cell in [
            "",
            "-",
            ".",
            "1,234",
            "5 kg",
            "inf",
            "-infinity",
            "nan",
            "0x10",
            "1e999",
            "1.2.3",
            "--1",
            "e5",
            "١",
        ] {
            assert_eq!(number(cell.as_bytes()), None, "{cell}");
        }
    }

    proptest! {
        #[test]
        fn numbers_are_the_same_as_in_the_standard_library(cell in "[+-]?[0-9]{0,17}\\.?[0-9]{0,17}") {
            prop_assert_eq!(number(cell.as_bytes()).map(f64::to_bits), cell.parse().ok().map(f64::to_bits));
        }
    }
}
