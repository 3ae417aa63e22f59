//! Keeps credentials out of records, logs and reports.
//!
//! The host knows a credential by its name, such as `Cookie` or `access_token`, or by its value: a secret, or one that the attempt has
//! already met under such a name. A record gets a stand-in in its place, and the value is [sealed](manes_format::sealed) beside it.
//!
//! Invariant: only the record changes. Guests, rules and servers get the real value, and so does whatever continues from the record.
//! So taking an ordinary value for a credential never changes a result.

mod body;
mod fields;
mod names;
mod secrets;
#[cfg(test)]
mod tests;
mod values;
mod views;

pub use secrets::note_secret;
pub use values::{VALUE_BYTES_MIN, spellings};
pub use views::{for_approver, has_stand_in, shown_with};

use body::{Arguments, Texts};
use fields::Found;
use manes_format::history;
use manes_format::record::{Envelope, Record};
use manes_format::sealed::{HASH, Place, STAND_IN};
use manes_ledger::{Entry, Hidden, SealingKey};
use manes_policy::function::FunctionId;
use manes_system::System;
use names::FINDER;
use parking_lot::Mutex;
use std::collections::{HashMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use values::Search;

/// The number of its latest credentials that an attempt also finds without their names.
const VALUES_MAX: usize = 256;
/// The longest one of these, and the longest field that is followed through a stream.
const VALUE_BYTES_MAX: usize = 32 << 10;
/// A shorter cookie is a setting, such as a language.
const COOKIE_BYTES_MIN: usize = 12;
/// The bytes at the end of a stream that may belong to the name of a field.
const TAIL_BYTES: usize = 64;
/// The names of places. A credential that comes from a record keeps its name.
const NAMES: [&str; 7] = [
    "authorization",
    "code",
    "cookie",
    "key",
    "password",
    "secret",
    "token",
];

/// The credentials that one attempt has met. All clones share them.
#[derive(Clone, Default)]
pub struct Credentials {
    /// Without it, bodies stay as they are: in a replay, and while a host of the last release could take over.
    key: Option<SealingKey>,
    met: Arc<Mutex<Met>>,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Credentials").finish_non_exhaustive()
    }
}

#[derive(Default)]
struct Met {
    /// With their names, the newest last.
    values: VecDeque<(&'static str, String)>,
    /// `None` after a change of the values.
    search: Option<Search>,
    /// The last bytes of each stream, by its guest and its handle.
    tails: HashMap<Vec<u8>, Vec<u8>>,
    /// True once a record has a stand-in, which later arguments may repeat.
    has_hidden: bool,
    /// True once a record has hidden a password. People choose those, so a reader could guess one and test it with a hash.
    has_password: bool,
}

/// A call, as far as it tells where its record has credentials.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Call<'a> {
    pub(crate) function: &'a FunctionId,
    /// The capability that makes it.
    pub(crate) principal: Option<&'a str>,
}

impl Call<'_> {
    fn arguments(self) -> Arguments {
        match self.function.unversioned() {
            "wasi:io/streams" | "manes:agent/response" => Arguments::Stream,
            "wasi:http/types"
            | "wasi:config/store"
            | "wasi:keyvalue/store"
            | "manes:agent/context"
            | "manes:memory/memory" => Arguments::Named,
            _ => Arguments::Any,
        }
    }
}

impl Met {
    fn learn(&mut self, name: &'static str, value: &[u8]) {
        let bytes_min = if name == "cookie" {
            COOKIE_BYTES_MIN
        } else {
            VALUE_BYTES_MIN
        };
        self.has_password |= name == "password";
        if let Ok(value) = str::from_utf8(value)
            && (bytes_min..=VALUE_BYTES_MAX).contains(&value.len())
            && !self.values.iter().any(|(_, known)| known == value)
        {
            self.values.push_back((name, value.to_owned()));
            self.values
                .drain(..self.values.len().saturating_sub(VALUES_MAX));
            self.search = None;
        }
    }

    fn learn_all(&mut self, text: &[u8], found: &[Found]) {
        for Found {
            name,
            range,
            decoded,
        } in found
        {
            let values = text
                .get(range.clone())
                .into_iter()
                .chain(decoded.as_deref());
            values.for_each(|value| self.learn(name, value));
        }
    }

    fn search(&mut self) -> &Search {
        let values = self
            .values
            .iter()
            .map(|(name, value)| (*name, value.as_str()));
        self.search.get_or_insert_with(|| Search::new(values))
    }

    /// The known values in a text.
    fn known_in(&mut self, text: &[u8], goes_on: bool) -> Vec<Found> {
        let mut found = secrets::search().find(text, goes_on);
        found.extend(self.search().find(text, goes_on));
        found
    }

    /// The credentials in the next `bytes` of a stream, including those that began before.
    fn in_stream(&mut self, stream: Vec<u8>, bytes: &[u8]) -> Vec<Found> {
        let mut text = self.tails.remove(&stream).unwrap_or_default();
        let seen = text.len();
        text.extend_from_slice(bytes);
        let fields::Fields {
            mut found,
            unfinished,
        } = fields::in_text(&text);
        // The beginning of a value has counted as a value so far.
        for begun in found
            .iter()
            .filter(|found| found.range.end > seen)
            .filter_map(|found| text.get(found.range.start..seen))
        {
            self.values.retain(|(_, value)| value.as_bytes() != begun);
        }
        self.learn_all(&text, &found);
        found.extend(self.known_in(&text, true));
        let at_end = found.iter().filter(|found| found.range.end == text.len());
        let open = at_end.map(|found| found.range.start).chain(unfinished);
        let open = open.filter(|start| text.len() - start <= VALUE_BYTES_MAX);
        let tail = open.fold(text.len().saturating_sub(TAIL_BYTES), usize::min);
        self.tails.insert(stream, text.split_off(tail));
        let new = found.into_iter().filter(|found| found.range.end > seen);
        new.map(|found| {
            Found::new(
                found.name,
                found.range.start.saturating_sub(seen)..found.range.end - seen,
            )
        })
        .collect()
    }

    /// The credentials in a body, and its structure. `None` for most bodies, which contain nothing that needs a closer look.
    fn in_body(&mut self, body: &[u8], call: Option<Call<'_>>) -> Option<(Vec<Found>, Texts)> {
        let arguments = call.map_or(Arguments::Any, Call::arguments);
        let has_name = FINDER.as_ref().is_some_and(|finder| finder.is_match(body));
        if !(has_name || self.has_hidden || arguments == Arguments::Stream)
            && self.known_in(body, false).is_empty()
        {
            return None;
        }
        // The host has encoded this body, and limits the depth of all values.
        let texts = Texts::of(body, arguments).ok()?;
        let piece = texts
            .bytes
            .clone()
            .filter(|_| arguments == Arguments::Stream);
        let mut found = Vec::new();
        for (range, kind) in texts
            .all
            .iter()
            .filter(|(range, _)| has_name && Some(range) != piece.as_ref())
        {
            let text = body.get(range.clone())?;
            let named = kind
                .map(|kind| fields::in_value(kind, text))
                .unwrap_or_default();
            let inside = if named.is_empty() {
                fields::in_text(text).found
            } else {
                named
            };
            found.extend(inside.into_iter().map(|found| found.moved(range.start)));
        }
        self.learn_all(body, &found);
        if let Some((piece, call)) = piece.zip(call) {
            let in_stream =
                self.in_stream(texts.stream(body, call.principal), body.get(piece.clone())?);
            found.extend(in_stream.into_iter().map(|found| found.moved(piece.start)));
        }
        let known = self.known_in(body, false).into_iter();
        found.extend(known.filter(|found| texts.contains(&found.range)));
        Some((found, texts))
    }
}

/// The places of credentials, in order and without overlap.
fn places(mut found: Vec<Found>) -> Vec<Place> {
    found.sort_by_key(|found| found.range.start);
    let mut places: Vec<Place> = Vec::new();
    for Found { name, range, .. } in found {
        match places.last_mut() {
            Some(last) if range.start < last.range.end => {
                last.range.end = last.range.end.max(range.end)
            }
            _ => places.push(Place {
                name: name.to_owned(),
                range,
            }),
        }
    }
    places
}

/// Moves what was found in a body with these whole `args` to the same body with `edits`. What the edits repeat has its stand-ins already.
fn in_edits(found: Vec<Found>, args: &Range<usize>, edits: &[u8]) -> Vec<Found> {
    // The name of the entry is one letter longer.
    let start = args.start + 1;
    let pieces = history::new_pieces(edits).unwrap_or_default();
    let mut moved = Vec::new();
    for Found { name, range, .. } in found {
        if range.start >= args.end {
            let after = |at: usize| at - args.end + start + edits.len();
            moved.push(Found::new(name, after(range.start)..after(range.end)));
            continue;
        }
        let (from, to) = (range.start - args.start, range.end - args.start);
        let first = pieces.partition_point(|(piece, _)| piece.end <= from);
        for (piece, position) in pieces
            .iter()
            .skip(first)
            .take_while(|(piece, _)| piece.start < to)
        {
            let inside = from.max(piece.start) - piece.start..to.min(piece.end) - piece.start;
            moved.push(Found::new(name, inside).moved(start + position));
        }
    }
    moved.extend(history::place_of_hash(edits).map(|range| Found::new(HASH, range).moved(start)));
    moved
}

impl Credentials {
    #[must_use]
    pub fn new(key: Option<SealingKey>) -> Self {
        Self {
            key,
            met: Arc::default(),
        }
    }

    /// Notes the credentials of an earlier record, because the attempt gets them too.
    pub fn learn(&self, hidden: &Hidden) {
        let mut met = self.met.lock();
        met.has_hidden = true;
        for (place, value) in hidden.values().filter(|(place, _)| place.name != HASH) {
            met.learn(known_name(&place.name), value);
        }
    }

    /// Like [`Credentials::learn`], for each of these records.
    pub fn learn_from<'a>(&self, records: impl IntoIterator<Item = &'a Entry>) {
        let hidden = records
            .into_iter()
            .filter_map(|record| record.hidden.as_ref());
        hidden.for_each(|hidden| self.learn(hidden));
    }

    /// Notes credentials that come from the memory or from another host, each with its name.
    pub fn learn_values(&self, values: &[(String, String)]) {
        let mut met = self.met.lock();
        values
            .iter()
            .for_each(|(name, value)| met.learn(known_name(name), value.as_bytes()));
    }

    /// The credentials that another host has to learn.
    #[must_use]
    pub fn values(&self) -> Vec<(String, String)> {
        let met = self.met.lock();
        met.values
            .iter()
            .map(|(name, value)| ((*name).to_owned(), value.clone()))
            .collect()
    }

    /// A record whose body has its credentials sealed.
    #[must_use]
    pub fn record(&self, system: &System, envelope: Envelope, body: Vec<u8>) -> Record {
        let body = self.seal(system, body, None, None);
        Record::new(envelope, Some((system.salt(), body)), true)
    }

    /// Seals the credentials in a body. With `edits`, it seals and returns the given shorter form of the body instead.
    pub(crate) fn seal(
        &self,
        system: &System,
        whole: Vec<u8>,
        call: Option<Call<'_>>,
        edits: Option<(&[u8], Vec<u8>)>,
    ) -> Vec<u8> {
        let mut met = self.met.lock();
        let searched = self
            .key
            .and_then(|key| Some((key, met.in_body(&whole, call)?)));
        let Some((key, (mut found, texts))) = searched else {
            return edits.map_or(whole, |(_, shorter)| shorter);
        };
        met.has_hidden |= !found.is_empty();
        let mut body = whole;
        if let Some(((edits, shorter), args)) = edits.zip(texts.entry("args")) {
            body = shorter;
            if met.has_hidden {
                found = in_edits(found, &args, edits);
            }
        }
        // The idempotency key is a hash of the arguments, and the keys of a capability's calls follow from it.
        let of_call = texts
            .entry("key")
            .filter(|_| met.has_password && call.is_some());
        let of_call = of_call.map(|entry| entry.start + 2..entry.end);
        found.extend(of_call.clone().map(|range| Found::new(HASH, range)));
        drop(met);
        let (places, mut values) = (places(found), Vec::new());
        for Place { range, .. } in &places {
            let Some(value) = body.get_mut(range.clone()) else {
                continue;
            };
            values.extend_from_slice(value);
            match Some(range) == of_call.as_ref() {
                true => value.copy_from_slice(&key.pseudonym(value).0),
                false => value.fill(STAND_IN),
            }
        }
        match places.is_empty() {
            true => body,
            false => key.seal(&system.salt(), body, &places, values),
        }
    }
}

fn known_name(name: &str) -> &'static str {
    NAMES
        .into_iter()
        .find(|known| *known == name)
        .unwrap_or("secret")
}

/// True if the body of a request has the fields of a login, so that its response may contain tokens.
pub(crate) fn is_login(body: &[u8]) -> bool {
    !fields::in_text(body).found.is_empty() || memchr::memmem::find(body, b"grant_type").is_some()
}
