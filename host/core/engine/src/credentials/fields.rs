//! Finds credentials by their names in a text: in JSON, also inside other JSON, in forms and addresses, and in lines of headers.
//!
//! The text may be any part of a document, so no parser could read it. Each byte is looked at a bounded number of times.

use super::names::{CODE, COOKIE, FINDER, Kind, NAME_BYTES_MAX, PASSWORD, is_part_of_name};
use super::values::VALUE_BYTES_MIN;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use memchr::memmem;
use std::cell::LazyCell;
use std::ops::Range;

/// The longest user and password in an address.
const LOGIN_BYTES_MAX: usize = 512;
/// Browsers keep no larger cookie.
const COOKIE_BYTES_MAX: usize = 8 << 10;

/// A credential in a text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Found {
    pub(super) name: &'static str,
    pub(super) range: Range<usize>,
    /// The credential, if the text has it in Base64.
    pub(super) decoded: Option<Vec<u8>>,
}

impl Found {
    pub(super) const fn new(name: &'static str, range: Range<usize>) -> Self {
        Self {
            name,
            range,
            decoded: None,
        }
    }

    pub(super) fn moved(self, by: usize) -> Self {
        let range = self.range.start + by..self.range.end + by;
        Self { range, ..self }
    }
}

/// The credentials of a text.
#[derive(Debug, Default)]
pub(super) struct Fields {
    pub(super) found: Vec<Found>,
    /// The beginning of a field whose value reaches the end of the text, and may go on in the next part of a stream.
    pub(super) unfinished: Option<usize>,
}

fn after(text: &[u8], at: usize) -> &[u8] {
    text.get(at..).unwrap_or_default()
}

fn run(text: &[u8], at: usize, is_part: impl Fn(u8) -> bool) -> usize {
    at + after(text, at)
        .iter()
        .take_while(|byte| is_part(**byte))
        .count()
}

/// The end of a character that JSON may have escaped several times, such as a quote, and the number of its backslashes.
fn escaped(text: &[u8], at: usize, wanted: &[u8]) -> Option<(usize, usize)> {
    let end = run(text, at, |byte| byte == b'\\');
    wanted
        .contains(text.get(end)?)
        .then_some((end + 1, end - at))
}

fn line_break(text: &[u8], at: usize) -> Option<usize> {
    match text.get(at)? {
        b'\r' | b'\n' => Some(at + 1),
        _ => escaped(text, at, b"rn")
            .filter(|(_, backslashes)| *backslashes > 0)
            .map(|(end, _)| end),
    }
}

/// The end of a value whose escapes go on until `ends` is true for a byte and the number of backslashes before it.
fn until(text: &[u8], start: usize, ends: impl Fn(u8, usize) -> Option<usize>) -> Range<usize> {
    let mut backslashes = 0;
    for (at, byte) in (start..).zip(after(text, start)) {
        match (*byte, ends(*byte, backslashes)) {
            (b'\\', _) => backslashes += 1,
            (_, Some(own)) => return start..at - own,
            (_, None) => backslashes = 0,
        }
    }
    start..text.len()
}

/// The content of the string that begins at `at`.
fn quoted(text: &[u8], at: usize) -> Option<Range<usize>> {
    let (start, depth) = escaped(text, at, b"\"'")?;
    let quote = *text.get(start - 1)?;
    // Inside the string, a backslash takes `2 * depth + 2` of them.
    Some(until(text, start, |byte, backslashes| {
        let own = backslashes % (2 * depth + 2);
        (byte == quote && own <= depth).then_some(own)
    }))
}

/// A value without quotes, which ends at a line break or at one of `ends`.
fn bare(text: &[u8], start: usize, ends: &[u8]) -> Range<usize> {
    until(text, start, |byte, backslashes| {
        let is_break = byte.is_ascii_control() || (backslashes > 0 && b"rnt".contains(&byte));
        (is_break || ends.contains(&byte)).then_some(backslashes)
    })
}

/// The string that follows `previous` and this separator in JSON.
fn next_string(text: &[u8], previous: &Range<usize>, separator: u8) -> Option<Range<usize>> {
    let blanks = |at| run(text, at, |byte| byte.is_ascii_whitespace());
    let at = blanks(escaped(text, previous.end, b"\"'")?.0);
    (*text.get(at)? == separator).then(|| quoted(text, blanks(at + 1)))?
}

/// The value in `{"name": "Cookie", "value": "a=1"}`, if its own name begins at `at`.
fn entry_value(text: &[u8], at: usize) -> Option<Range<usize>> {
    let (start, _) = escaped(text, at, b"\"'")?;
    let name = after(text, start)
        .starts_with(b"value")
        .then_some(start..start + 5)?;
    next_string(text, &name, b':')
}

/// The value of a cookie that a browser's driver describes as an object, which has its field `httpOnly` at `at`.
fn value_of_cookie(text: &[u8], at: usize) -> Option<Range<usize>> {
    let start = at.saturating_sub(COOKIE_BYTES_MAX);
    let start = start + memchr::memrchr(b'{', text.get(start..at)?)?;
    let object = after(text, start).iter().take(2 * COOKIE_BYTES_MAX);
    let end = start + object.take_while(|byte| **byte != b'}').count();
    let mut names = memmem::find_iter(text.get(start..end)?, b"value");
    names.find_map(|name| next_string(text, &(start + name..start + name + 5), b':'))
}

/// `first`, and the further strings of its list if it begins one.
fn with_rest_of_list(text: &[u8], first: Range<usize>) -> impl Iterator<Item = Range<usize>> {
    let mut before = text.get(..first.start).unwrap_or_default().iter().rev();
    let is_list = before.find(|byte| !b"\\\"' \n".contains(byte)) == Some(&b'[');
    std::iter::successors(Some(first), move |last| {
        is_list.then(|| next_string(text, last, b','))?
    })
}

/// The value of the field with this name, if a value follows. `is_grant` says whether the text belongs to a login with OAuth.
fn value(
    text: &[u8],
    name: Range<usize>,
    is_grant: impl Fn() -> bool,
) -> Option<(Kind, Range<usize>)> {
    let spaces = |at| run(text, at, |byte| byte == b' ');
    let (word, mut at) = (text.get(name.clone())?, name.end);
    let of_grant = || ([&b"code"[..], b"assertion"].contains(&word) && is_grant()).then_some(CODE);
    // A form can name a field `user[password]`.
    for bracket in [&b"]"[..], b"%5D"] {
        at += if after(text, at).starts_with(bracket) {
            bracket.len()
        } else {
            0
        };
    }
    match text.get(at)? {
        b'=' => {
            // Source code passes arguments in this way.
            let kind = Kind::of_parameter(word).or_else(of_grant)?;
            let is_code = match text.get(..name.start)? {
                [.., b'(' | b',' | b'.'] | [.., b',', b' '] => true,
                [.., b' ', b' '] | [.., b'\t'] => {
                    word.iter().any(u8::is_ascii_lowercase) && !word.starts_with(b"-")
                }
                _ => false,
            };
            let bare = || (!is_code).then(|| bare(text, at + 1, b" &#\"'<"));
            Some((kind, quoted(text, at + 1).or_else(bare)?))
        }
        b':' => {
            let kind = Kind::of(word)?;
            let start = Some(spaces(at + 1)).filter(|start| *start > at + 1)?;
            let bare = || match kind.is_header(word) {
                true => Some(bare(text, start, b"\"'")),
                // In YAML and in messages, a value follows. In source code and in prose, a word without a digit does.
                false => Some(bare(text, start, b" \"'")).filter(|range| {
                    let value = text.get(range.clone()).unwrap_or_default();
                    value.len() >= VALUE_BYTES_MIN && value.iter().any(u8::is_ascii_digit)
                }),
            };
            Some((kind, quoted(text, start).or_else(bare)?))
        }
        _ => {
            let (at, _) = escaped(text, at, b"\"'")?;
            let kind = Kind::of(word).or_else(of_grant)?;
            // In a form with several parts, an empty line follows the name.
            if let Some(start) = (0..4).try_fold(at, |at, _| line_break(text, at)) {
                return Some((kind, bare(text, start, b"")));
            }
            let at = spaces(at);
            let separator = *text.get(at)?;
            let at = run(text, at + 1, |byte| {
                byte.is_ascii_whitespace() || byte == b'['
            });
            if separator == b','
                && let Some(value) = entry_value(text, at)
            {
                return Some((kind, value));
            }
            let before = text.get(..name.start)?.iter().rev();
            let is_first = before
                .take(NAME_BYTES_MAX)
                .find(|byte| !b"\\\"' ".contains(byte));
            let is_header =
                kind.is_header(word) && is_first.is_some_and(|byte| b"[(".contains(byte));
            let is_pair = separator == b':' || (separator == b',' && is_header);
            Some((kind, quoted(text, at).filter(|_| is_pair)?))
        }
    }
}

/// The password of an address, whose scheme ends at `start`.
fn password_of_address(text: &[u8], start: usize) -> Option<Range<usize>> {
    let is_part = |byte: &&u8| byte.is_ascii_graphic() && !b"/?#\"'\\".contains(byte);
    let length = after(text, start)
        .iter()
        .take(LOGIN_BYTES_MAX)
        .take_while(is_part)
        .count();
    let authority = text.get(start..start + length)?;
    let login = authority.get(..authority.iter().rposition(|byte| *byte == b'@')?)?;
    Some(start + login.iter().position(|byte| *byte == b':')? + 1..start + login.len())
}

/// The host replaces such a value when a request leaves, or has put it into a response, so the record may show it.
fn is_placeholder(value: &[u8]) -> bool {
    let value = value.rsplit(|byte| *byte == b' ').next().unwrap_or(value);
    value.starts_with(b"secret:") || value.starts_with(b"secret%3") || value == b"[secret]"
}

/// The credentials in a value of this kind.
pub(super) fn in_value(kind: Kind, value: &[u8]) -> Vec<Found> {
    let position = |wanted: u8| value.iter().position(|byte| *byte == wanted);
    let mut found = match kind {
        Kind::Whole(name, bytes_min) if value.len() >= bytes_min => {
            vec![Found::new(name, 0..value.len())]
        }
        Kind::Whole(..) => Vec::new(),
        // A payment has an authorization too, which is a word.
        Kind::Authorization if position(b' ').is_none() && value.len() < 16 => Vec::new(),
        Kind::Authorization => {
            let start = position(b' ').map_or(0, |space| space + 1);
            let login = BASE64_STANDARD.decode(after(value, start)).ok();
            let login = login.filter(|_| {
                value
                    .get(..start)
                    .is_some_and(|scheme| scheme.eq_ignore_ascii_case(b"basic "))
            });
            // Some services take their key as the user, without a password.
            let decoded = login.map(|login| match login.iter().position(|byte| *byte == b':') {
                _ if memmem::find(&login, b"secret:").is_some() => b"secret:".to_vec(),
                Some(colon) if colon + 1 < login.len() => after(&login, colon + 1).to_vec(),
                _ => login.strip_suffix(b":").unwrap_or(&login).to_vec(),
            });
            vec![Found {
                decoded,
                ..Found::new("authorization", start..value.len())
            }]
        }
        Kind::Cookies | Kind::SetCookie => {
            let count = if kind == Kind::SetCookie {
                1
            } else {
                usize::MAX
            };
            let mut end = 0;
            let cookies = value
                .split(|byte| *byte == b';')
                .take(count)
                .filter_map(|cookie| {
                    let start = end;
                    end += cookie.len() + 1;
                    let equals = cookie.iter().position(|byte| *byte == b'=')?;
                    Some(Found::new("cookie", start + equals + 1..end - 1))
                });
            cookies.collect()
        }
        Kind::Base64 => {
            let decoded = BASE64_STANDARD.decode(value).unwrap_or_default();
            let unpadded = position(b'=').unwrap_or(value.len());
            let encoded = |found: Found| Found {
                range: found.range.start / 3 * 4..unpadded.min(found.range.end.div_ceil(3) * 4),
                decoded: found
                    .decoded
                    .or_else(|| decoded.get(found.range).map(<[u8]>::to_vec)),
                name: found.name,
            };
            in_text(&decoded).found.into_iter().map(encoded).collect()
        }
    };
    found.retain(|found| {
        let credential = found
            .decoded
            .as_deref()
            .or_else(|| value.get(found.range.clone()));
        credential.is_some_and(|credential| !credential.is_empty() && !is_placeholder(credential))
    });
    found
}

/// The credentials in a text.
pub(super) fn in_text(text: &[u8]) -> Fields {
    let has = |word: &str| memmem::find(text, word.as_bytes()).is_some();
    // The address to which a login returns has a `code` and a `state`.
    let is_grant = LazyCell::new(|| has("grant_type") || has("&state=") || has("?state="));
    let (mut fields, mut next) = (Fields::default(), 0);
    while let Some(stem) = FINDER
        .as_ref()
        .and_then(|finder| finder.find(after(text, next)))
    {
        let (start, end) = (next + stem.start(), next + stem.end());
        let before = text.get(next..start).unwrap_or_default().iter().rev();
        let begin = start
            - before
                .take(NAME_BYTES_MAX)
                .take_while(|byte| is_part_of_name(**byte))
                .count();
        let name = begin..run(text, start, is_part_of_name);
        let field = match after(text, start).starts_with(b"://") {
            true => password_of_address(text, end).map(|password| (PASSWORD, password)),
            false if after(text, start).starts_with(b"httpOnly") => {
                value_of_cookie(text, start).map(|cookie| (COOKIE, cookie))
            }
            false => value(text, name.clone(), || *is_grant),
        };
        next = name.end.max(end);
        let Some((kind, first)) = field else {
            continue;
        };
        for range in with_rest_of_list(text, first) {
            let found = in_value(kind, text.get(range.clone()).unwrap_or_default());
            fields
                .found
                .extend(found.into_iter().map(|found| found.moved(range.start)));
            fields.unfinished = (range.end == text.len() && kind != Kind::Base64).then_some(begin);
            next = next.max(range.end);
        }
    }
    fields
}
