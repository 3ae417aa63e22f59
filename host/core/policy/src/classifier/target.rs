//! Methods, schemes and request paths, in the normal form that is compared with grants.
//!
//! Paths are compared by their segments. All text that a server might read as another path is
//! therefore refused: dot segments in any encoding, double encoding, a second slash at the start,
//! a fragment. An accepted path differs from the sent path only in percent-encodings that RFC 3986
//! defines as equivalent. It can have encoded slashes, so rules have to consider both readings.

use super::handle::RequestPart;

/// The normal form of an encoded slash. Some servers read it as data, and others as a slash.
pub const ENCODED_SLASH: &str = "%2F";
/// Longest path with query in bytes. Common servers accept this length. It also limits the text
/// that is kept for a handle.
const TARGET_BYTES_MAX: usize = 8192;
/// Longest method in bytes. The longest registered method has 17.
const METHOD_BYTES_MAX: usize = 32;

/// Reads a method: upper-case letters, `-` and `_`. `CONNECT` is refused, because no path describes
/// the data in a tunnel.
pub(crate) fn method_of(name: &str) -> RequestPart<String> {
    let plain = |b: u8| b.is_ascii_uppercase() || matches!(b, b'-' | b'_');
    if name.is_empty() || name.len() > METHOD_BYTES_MAX || !name.bytes().all(plain) {
        return Err("the method is not a word in upper-case letters");
    }
    if name == "CONNECT" {
        return Err("CONNECT opens a tunnel, which no grant can describe");
    }
    Ok(name.to_owned())
}

/// Reads a scheme: `http` or `https`.
pub(crate) fn scheme_of(name: &str) -> RequestPart<String> {
    match name {
        "http" | "https" => Ok(name.to_owned()),
        _ => Err("the scheme is neither http nor https"),
    }
}

/// Reads a path with its query. The path is normalised, and the query stays unchanged. Empty text
/// is the root path.
pub(crate) fn path_of(text: &str) -> RequestPart<String> {
    if text.len() > TARGET_BYTES_MAX {
        return Err("the path is longer than 8192 bytes");
    }
    let (path, query) = match text.split_once('?') {
        Some((path, query)) => (path, Some(query)),
        None => (text, None),
    };
    if query.is_some_and(|q| {
        !q.bytes()
            .all(|b| b.is_ascii_graphic() && !matches!(b, b'#' | b'\\'))
    }) {
        return Err("the query is not plain ASCII");
    }
    let path = if path.is_empty() {
        "/".to_owned()
    } else {
        decode(path)?
    };
    let decoded = path.replace(ENCODED_SLASH, "/");
    if !path.starts_with('/') || decoded.starts_with("//") {
        return Err("the path does not begin with exactly one slash");
    }
    if decoded.split('/').any(is_dots) {
        return Err("the path contains . or .. segments");
    }
    Ok(match query {
        Some(query) => format!("{path}?{query}"),
        None => path,
    })
}

/// The path and query of a request in the form on which the policy decides. `None` if the policy refuses it.
#[must_use]
pub fn normal_path(text: &str) -> Option<String> {
    path_of(text).ok()
}

/// Whether a server may read a segment as `.` or `..`. Some servers first remove path parameters,
/// in any encoding.
fn is_dots(segment: &str) -> bool {
    let name = segment
        .split(';')
        .next()
        .and_then(|s| s.split("%3B").next());
    matches!(name, Some("." | ".."))
}

/// Decodes all characters that need no percent-encoding, and writes the other encodings in one
/// form.
fn decode(path: &str) -> RequestPart<String> {
    const AMBIGUOUS: &str = "the path has a malformed or ambiguous percent-encoding";
    let mut out = String::with_capacity(path.len());
    let mut rest = path;
    while let Some(c) = rest.chars().next() {
        if c != '%' {
            if !is_path_char(c) {
                return Err("the path contains a character that must be percent-encoded");
            }
            out.push(c);
            rest = rest.get(c.len_utf8()..).ok_or(AMBIGUOUS)?;
            continue;
        }
        let byte = rest.get(1..3).and_then(hex_byte).ok_or(AMBIGUOUS)?;
        rest = rest.get(3..).ok_or(AMBIGUOUS)?;
        match char::from(byte) {
            '\\' | '\0'..='\x1f' | '\x7f' => return Err(AMBIGUOUS),
            // These bytes never occur in UTF-8. Tolerant parsers find dots and slashes in them.
            '\u{c0}' | '\u{c1}' | '\u{f5}'..='\u{ff}' => return Err(AMBIGUOUS),
            c if is_unreserved(c) => out.push(c),
            _ => out.push_str(&format!("%{byte:02X}")),
        }
    }
    // Some servers decode a path twice. A path with another meaning after the second time is
    // refused.
    let is_encoded_twice = out
        .split("%25")
        .skip(1)
        .any(|after| after.get(..2).and_then(hex_byte).is_some());
    if is_encoded_twice {
        Err(AMBIGUOUS)
    } else {
        Ok(out)
    }
}

fn hex_byte(digits: &str) -> Option<u8> {
    digits
        .bytes()
        .all(|b| b.is_ascii_hexdigit())
        .then(|| u8::from_str_radix(digits, 16).ok())?
}

/// RFC 3986 `unreserved`.
const fn is_unreserved(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_' | '~')
}

/// RFC 3986 `pchar` and the slash.
const fn is_path_char(c: char) -> bool {
    is_unreserved(c)
        || matches!(
            c,
            '/' | ':' | '@' | '!' | '$' | '&' | '\'' | '(' | ')' | '*' | '+' | ',' | ';' | '='
        )
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn methods_and_schemes_are_exact() {
        assert_eq!(method_of("PROPFIND"), Ok("PROPFIND".into()));
        for invalid in ["", "get", "Get", "GET ", "GET\r\nX", "CONNECT", "ＧＥＴ"] {
            assert!(method_of(invalid).is_err(), "{invalid:?}");
        }
        assert!(method_of(&"A".repeat(33)).is_err());
        for invalid in ["", "HTTP", "ftp", "file", "https:", "ws"] {
            assert!(scheme_of(invalid).is_err(), "{invalid:?}");
        }
    }

    #[test]
    fn equivalent_paths_have_one_form() {
        let same =
            |text: &str, normal: &str| assert_eq!(path_of(text), Ok(normal.into()), "{text}");
        same("", "/");
        same("?q=1", "/?q=1");
        same("/a/%62/c", "/a/b/c");
        same("/a%20b%c3%A9", "/a%20b%C3%A9");
        same("/100%25", "/100%25");
        same("/v1/x?next=/../y&z=%2e%2E", "/v1/x?next=/../y&z=%2e%2E");
        same("/web/http://example.com/", "/web/http://example.com/");
        same("/a/...", "/a/...");
        same("/group%2fapp", "/group%2Fapp");
    }

    #[test]
    fn ambiguous_targets_are_refused() {
        for text in [
            "a",
            "*",
            "http://evil.com/",
            "//evil.com/",
            "/%2F",
            "/a%2f..%2Fb",
            "/a/..%2f",
            "/a%5cb",
            "/a\\b",
            "/..",
            "/a/../b",
            "/./a",
            "/%2e%2e/a",
            "/.%2E/a",
            "/a/..;x=1/b",
            "/%252e%252e/a",
            "/%25%32e/a",
            "/%25%32%65%25%32%65/a",
            "/..%3b/a",
            "/%c0%ae%c0%ae/a",
            "/%252fa",
            "/a#b",
            "/a?b#c",
            "/a b",
            "/a\r\nX: y",
            "/a?b\r\n",
            "/é",
            "/%",
            "/%2",
            "/%zz",
            "/%+1",
            "/%00",
            "/%0d%0a",
            "/a\"b",
            "/a?b\\c",
        ] {
            assert!(path_of(text).is_err(), "{text:?}");
        }
        assert!(path_of(&format!("/{}", "a".repeat(9000))).is_err());
    }

    proptest! {
        #[test]
        fn a_normal_path_reads_as_itself(text in "/([a./%25e2fF;?-]|%2[e5fF]|%41|%3[2bB]|%65){0,20}") {
            if let Ok(normal) = path_of(&text) {
                prop_assert_eq!(path_of(&normal), Ok(normal.clone()));
                let path = normal.split('?').next().unwrap();
                prop_assert!(path.split('/').all(|s| s != "." && s != ".."));
            }
        }

        #[test]
        fn no_text_breaks_the_reader(text in "\\PC{0,40}") {
            let _ = path_of(&text);
            let _ = method_of(&text);
        }
    }
}
