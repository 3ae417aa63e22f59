//! The value of an HTTP header is bytes, and `http-calls` passes it as a text. A byte that is no part of UTF-8 becomes one of 128
//! characters for private use, from which it returns unchanged.

/// The character for a byte has this number plus the byte.
const ESCAPES: u32 = 0xEF00;

fn escaped_byte(character: char) -> Option<u8> {
    let byte = u8::try_from(u32::from(character).checked_sub(ESCAPES)?).ok()?;
    (!byte.is_ascii()).then_some(byte)
}

/// The text for the value of a header.
#[must_use]
pub fn text(value: &[u8]) -> String {
    let escapes = |bytes: &[u8]| -> String {
        let numbers = bytes.iter().map(|byte| ESCAPES + u32::from(*byte));
        numbers.filter_map(char::from_u32).collect()
    };
    let mut text = String::new();
    for chunk in value.utf8_chunks() {
        for character in chunk.valid().chars() {
            match escaped_byte(character) {
                Some(_) => text += &escapes(character.to_string().as_bytes()),
                None => text.push(character),
            }
        }
        text += &escapes(chunk.invalid());
    }
    text
}

/// The reverse of [`text`].
#[must_use]
pub fn bytes(text: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    for character in text.chars() {
        match escaped_byte(character) {
            Some(byte) => bytes.push(byte),
            None => bytes.extend(character.encode_utf8(&mut [0; 4]).bytes()),
        }
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_value_returns_unchanged_and_utf8_stays_readable() {
        assert_eq!(text("Łódź".as_bytes()), "Łódź");
        for value in [b"M\xfcller \xc5", "\u{effc}\u{ef41}".as_bytes(), b""] {
            assert_eq!(bytes(&text(value)), value);
        }
    }
}
