//! Writes text as TOML.

/// Writes `text` as a basic string of TOML. It is escaped so that a terminal shows it safely and
/// its meaning does not change.
#[must_use]
pub fn quoted(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for c in text.chars() {
        match c {
            '"' | '\\' => out.extend(['\\', c]),
            '\n' => out.push_str("\\n"),
            '\t' => out.push_str("\\t"),
            // Characters that `escape_debug` escapes: control characters, and characters that hide
            // or reorder other text.
            c if c != '\'' && c.escape_debug().count() > 1 => {
                out.push_str(&format!("\\U{:08X}", u32::from(c)));
            }
            c => out.push(c),
        }
    }
    out.push('"');
    out
}

#[cfg(test)]
mod tests {
    use super::quoted;

    #[test]
    fn text_that_could_mislead_is_escaped() {
        assert_eq!(quoted("csv.parsed"), r#""csv.parsed""#);
        assert_eq!(quoted("it's \"a\" \\\n\t"), r#""it's \"a\" \\\n\t""#);
        assert_eq!(quoted("\u{7}\u{202e}é"), r#""\U00000007\U0000202Eé""#);
    }
}
