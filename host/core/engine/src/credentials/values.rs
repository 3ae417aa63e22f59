//! Finds known credentials wherever they occur, in the spellings that programs give them.

use super::fields::Found;
use aho_corasick::{AhoCorasick, AhoCorasickKind, MatchKind};
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE, Engine as _};
use manes_format::ids::hex;
use manes_policy::percent;
use std::collections::{BTreeMap, BTreeSet};

/// A shorter value would be found everywhere. The search looks for this many bytes of each spelling, and then compares the rest.
pub const VALUE_BYTES_MIN: usize = 8;

fn in_form(value: &str) -> String {
    form_urlencoded::byte_serialize(value.as_bytes()).collect()
}

fn in_json(value: &str) -> String {
    let quoted = serde_json::Value::from(value).to_string();
    quoted
        .get(1..quoted.len() - 1)
        .unwrap_or_default()
        .to_owned()
}

/// A credential as it is, and as libraries for addresses and for JSON write it.
#[must_use]
pub fn spellings(value: &str) -> BTreeSet<String> {
    let sent = in_form(value);
    let lower = |(at, c): (usize, char)| match sent
        .get(at.saturating_sub(2)..at)
        .is_some_and(|before| before.contains('%'))
    {
        true => c.to_ascii_lowercase(),
        false => c,
    };
    let ascii = in_json(value)
        .encode_utf16()
        .map(|unit| match u8::try_from(unit) {
            Ok(byte @ ..0x7f) => char::from(byte).to_string(),
            _ => format!("\\u{unit:04x}"),
        })
        .collect();
    let mut all = BTreeSet::from([
        sent.char_indices().map(lower).collect(),
        in_form(&sent),
        value.to_owned(),
        in_json(value),
        ascii,
        sent.clone(),
    ]);
    // Encoders differ in these characters.
    for (one, other) in [
        ("%7E", "~"),
        ("%2F", "/"),
        ("*", "%2A"),
        ("+", "%20"),
        ("+", "\\u002B"),
        ("=", "\\u003d"),
        ("/", "\\/"),
    ] {
        let changed = all.iter().filter(|known: &&String| known.contains(one));
        all.extend(Vec::from_iter(
            changed.map(|known| known.replace(one, other)),
        ));
    }
    all
}

/// All ways in which a program may write a value that a record has in one of them.
fn all_spellings(recorded: &str) -> BTreeSet<String> {
    let unescaped = |text: &String| {
        serde_json::from_str::<String>(&format!("\"{text}\""))
            .ok()
            .filter(|plain| plain != text)
    };
    let mut plain =
        BTreeSet::from_iter(std::iter::successors(Some(recorded.to_owned()), unescaped));
    let is_word = recorded
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    let mut all = plain.clone();
    if !is_word {
        let escapes = plain
            .iter()
            .flat_map(|text| [text.clone(), text.replace('+', " ")]);
        plain.extend(Vec::from_iter(
            escapes.filter_map(|text| percent::decoded(&text)),
        ));
        all.extend(plain.iter().flat_map(|text| spellings(text)));
        // JSON travels inside other JSON.
        all.extend(Vec::from_iter(all.iter().map(|text| in_json(text))));
    }
    for bytes in plain.iter().map(String::as_bytes) {
        all.insert(hex(bytes));
        // The Base64 of a value depends on its position.
        for start in 0..3 {
            let groups = bytes
                .get(start..)
                .unwrap_or_default()
                .as_chunks::<3>()
                .0
                .as_flattened();
            all.extend([
                BASE64_STANDARD.encode(groups),
                BASE64_URL_SAFE.encode(groups),
            ]);
        }
    }
    all
}

/// A search for some credentials.
#[derive(Default)]
pub(super) struct Search {
    /// The names and the spellings, by their beginning.
    spellings: BTreeMap<[u8; VALUE_BYTES_MIN], Vec<(&'static str, String)>>,
    beginnings: Option<AhoCorasick>,
}

impl Search {
    /// `values` are the credentials with their names.
    pub(super) fn new<'a>(values: impl Iterator<Item = (&'static str, &'a str)>) -> Self {
        Self::of(values.flat_map(|(name, value)| {
            all_spellings(value)
                .into_iter()
                .map(move |spelling| (name, spelling))
        }))
    }

    fn of(all: impl Iterator<Item = (&'static str, String)>) -> Self {
        let mut spellings: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (name, spelling) in all {
            if let Some(beginning) = spelling.as_bytes().first_chunk() {
                spellings
                    .entry(*beginning)
                    .or_default()
                    .push((name, spelling));
            }
        }
        let mut builder = AhoCorasick::builder();
        // An attempt builds a search for a few records, so it has to be built quickly.
        builder
            .match_kind(MatchKind::LeftmostFirst)
            .kind(Some(AhoCorasickKind::NoncontiguousNFA));
        let beginnings = (!spellings.is_empty()).then(|| builder.build(spellings.keys()).ok());
        Self {
            spellings,
            beginnings: beginnings.flatten(),
        }
    }

    /// A search for any part of these credentials, in a text that may have been cut anywhere.
    pub(super) fn for_parts(&self) -> Self {
        let parts = self
            .spellings
            .values()
            .flatten()
            .flat_map(|(name, spelling)| {
                let part = |(start, _)| {
                    spelling.get(start..spelling.ceil_char_boundary(start + VALUE_BYTES_MIN))
                };
                spelling
                    .char_indices()
                    .filter_map(part)
                    .map(|part| (*name, part.to_owned()))
            });
        Self::of(BTreeSet::from_iter(parts).into_iter())
    }

    /// The credentials in a text. If the text `goes_on`, the beginning of one counts at its end.
    pub(super) fn find(&self, text: &[u8], goes_on: bool) -> Vec<Found> {
        let (mut found, mut next) = (Vec::new(), 0);
        while let Some(beginning) = self
            .beginnings
            .as_ref()
            .and_then(|search| search.find(text.get(next..)?))
        {
            let start = next + beginning.start();
            let rest = text.get(start..).unwrap_or_default();
            let candidates = rest
                .first_chunk()
                .and_then(|beginning| self.spellings.get(beginning));
            let fits = |(_, spelling): &&(_, String)| {
                rest.starts_with(spelling.as_bytes())
                    || (goes_on && spelling.as_bytes().starts_with(rest))
            };
            let longest = candidates
                .into_iter()
                .flatten()
                .filter(fits)
                .max_by_key(|(_, spelling)| spelling.len());
            let length = longest.map_or(0, |(_, spelling)| spelling.len().min(rest.len()));
            found.extend(longest.map(|(name, _)| Found::new(name, start..start + length)));
            // Another credential can begin in the last bytes of this one.
            next = start + length.saturating_sub(VALUE_BYTES_MIN) + 1;
        }
        found
    }
}
