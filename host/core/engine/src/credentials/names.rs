//! The names under which credentials travel.

use aho_corasick::{AhoCorasick, MatchKind};
use std::sync::LazyLock;

/// Longer words are no names.
pub(super) const NAME_BYTES_MAX: usize = 96;

/// Each name below contains one of these. Most lack their first letter, so that it can be a capital.
const STEMS: [&str; 26] = [
    "assw",
    "ASSW",
    "assphrase",
    "ecret",
    "ECRET",
    "oken",
    "OKEN",
    "ookie",
    "OOKIE",
    "uthorization",
    "UTHORIZATION",
    "-auth",
    "-Auth",
    "_key",
    "-key",
    "ikey",
    "Key",
    "KEY",
    "key=",
    "code",
    "ssertion",
    "erifier",
    "ignature=",
    "base64",
    "httpOnly",
    "://",
];

/// Finds the stems. Most records have none, and cost only this search.
pub(super) static FINDER: LazyLock<Option<AhoCorasick>> = LazyLock::new(|| {
    let mut builder = AhoCorasick::builder();
    builder
        .match_kind(MatchKind::LeftmostFirst)
        .build(STEMS)
        .ok()
});

/// Which parts of a value are credentials.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// All of it, if it has at least this many bytes. The text names it in the record.
    Whole(&'static str, usize),
    /// All that follows the scheme.
    Authorization,
    /// The value of each cookie.
    Cookies,
    /// The value of the first cookie, which its attributes follow.
    SetCookie,
    /// Those of the bytes that it encodes.
    Base64,
}

pub(super) const PASSWORD: Kind = Kind::Whole("password", 1);
pub(super) const COOKIE: Kind = Kind::Whole("cookie", 1);
const TOKEN: Kind = Kind::Whole("token", 1);
const KEY: Kind = Kind::Whole("key", 8);
pub(super) const CODE: Kind = Kind::Whole("code", 1);

/// The endings of names, in lower case and without separators. The first match counts.
const ENDINGS: [(&str, Kind); 28] = [
    ("setcookie", Kind::SetCookie),
    ("cookie", Kind::Cookies),
    ("authorization", Kind::Authorization),
    ("password", PASSWORD),
    ("passwordconfirmation", PASSWORD),
    ("passwd", PASSWORD),
    ("passphrase", PASSWORD),
    ("secret", Kind::Whole("secret", 8)),
    ("accesstoken", TOKEN),
    ("actortoken", TOKEN),
    ("apitoken", TOKEN),
    ("authtoken", TOKEN),
    ("bearertoken", TOKEN),
    ("idtoken", TOKEN),
    ("privatetoken", TOKEN),
    ("refreshtoken", TOKEN),
    ("securitytoken", TOKEN),
    ("sessiontoken", TOKEN),
    ("subjecttoken", TOKEN),
    ("apikey", KEY),
    ("privatekey", KEY),
    ("secretkey", KEY),
    ("secretaccesskey", KEY),
    ("subscriptionkey", KEY),
    ("clientassertion", CODE),
    ("codeverifier", CODE),
    ("devicecode", CODE),
    ("base64", Kind::Base64),
];

pub(super) const fn is_part_of_name(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-'
}

fn ends_with(name: &[u8], ending: &str) -> bool {
    let mut letters = name.iter().rev().filter(|byte| !b"_-".contains(byte));
    ending
        .bytes()
        .rev()
        .all(|own| letters.next().map(u8::to_ascii_lowercase) == Some(own))
}

fn is_custom_header(name: &[u8]) -> bool {
    name.get(..2)
        .is_some_and(|start| start.eq_ignore_ascii_case(b"x-"))
}

impl Kind {
    /// What a field, a header or an entry with this name contains.
    pub(super) fn of(name: &[u8]) -> Option<Self> {
        if name.len() > NAME_BYTES_MAX || name.iter().any(u8::is_ascii_whitespace) {
            return None;
        }
        let is_of_header = || {
            let is_credential = ["token", "auth", "key"]
                .iter()
                .any(|ending| ends_with(name, ending));
            is_custom_header(name) && is_credential && !ends_with(name, "idempotencykey")
        };
        match ENDINGS.iter().find(|(ending, _)| ends_with(name, ending)) {
            Some((_, kind)) => Some(*kind),
            // A model's tokens have this name too, but they are short.
            None if name.eq_ignore_ascii_case(b"token") => Some(Self::Whole("token", 16)),
            None => is_of_header().then_some(KEY),
        }
    }

    /// Likewise in a query or a form, where these further names authorise the request.
    pub(super) fn of_parameter(name: &[u8]) -> Option<Self> {
        let authorises = name == b"key" || ends_with(name, "signature");
        Self::of(name).or_else(|| authorises.then_some(Self::Whole("key", 20)))
    }

    /// True if `name`, which is of this kind, looks like that of a header. Only then can a comma or a bare colon precede its value.
    pub(super) fn is_header(self, name: &[u8]) -> bool {
        matches!(self, Self::Authorization | Self::Cookies | Self::SetCookie)
            || name.contains(&b'-')
    }
}
