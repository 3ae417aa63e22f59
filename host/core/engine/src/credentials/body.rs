//! The texts in the body of a record, and those of them that its structure names as credentials.

use super::names::Kind;
use manes_format::cbor::{CborError, CborReader};
use std::ops::Range;

/// The entries of bodies that the host itself reads without a key. Neither a guest nor a server puts a credential there.
const OWN_ENTRIES: [&str; 10] = [
    "approvers",
    "by",
    "cause",
    "datacontenttype",
    "id",
    "key",
    "source",
    "specversion",
    "time",
    "type",
];
/// Likewise among the extensions of an event.
const OWN_EXTENSIONS: [&str; 4] = ["manesturn", "manesuser", "partitionkey", "toagent"];

/// What the arguments of a call are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Arguments {
    Any,
    /// A name, such as that of a header or an entry. Its value is the next argument, or else the result.
    Named,
    /// A stream. Its next bytes are an argument or the result.
    Stream,
}

/// The strings of a body.
#[derive(Debug, Default)]
pub(super) struct Texts {
    /// In their order, each with the kind that its name gives it. The keys of maps are not among them.
    pub(super) all: Vec<(Range<usize>, Option<Kind>)>,
    /// The last string of bytes in the arguments or the outcome.
    pub(super) bytes: Option<Range<usize>>,
    /// The entries of the body, each with its encoded value.
    entries: Vec<(String, Range<usize>)>,
}

impl Texts {
    pub(super) fn of(body: &[u8], arguments: Arguments) -> Result<Self, CborError> {
        let (mut texts, mut r) = (Self::default(), CborReader::new(body));
        let mut kind_of_result = None;
        for _ in 0..r.map()? {
            let (name, start) = (r.text()?, r.position());
            match name {
                // An entry of the memory has a name, and a call has the bytes of its idempotency key.
                "key" if let Ok(key) = r.clone().text() => {
                    kind_of_result = Kind::of(key.as_bytes());
                    r.skip()?;
                }
                _ if OWN_ENTRIES.contains(&name) => r.skip()?,
                "args" => {
                    kind_of_result = texts.list(&mut r, None, |_| arguments == Arguments::Named)?
                }
                "outcome" | "value" => drop(texts.item(&mut r, kind_of_result)?),
                "extensions" => texts.map(&mut r, None, &OWN_EXTENSIONS)?,
                _ => drop(texts.item(&mut r, None)?),
            }
            texts.entries.push((name.to_owned(), start..r.position()));
        }
        Ok(texts)
    }

    /// The encoded value of an entry of the body.
    pub(super) fn entry(&self, name: &str) -> Option<Range<usize>> {
        let (_, range) = self.entries.iter().find(|(own, _)| own == name)?;
        Some(range.clone())
    }

    /// Identifies the stream of a call by its guest and its first argument, if that is a handle.
    pub(super) fn stream(&self, body: &[u8], guest: Option<&str>) -> Vec<u8> {
        let handle = || {
            let mut r = CborReader::new(body.get(self.entry("args")?)?);
            r.array().ok()?;
            let start = r.position();
            (r.peek().ok()? >> 5 == 5).then(|| r.skip().ok())??;
            Some(r.bytes_since(start))
        };
        [
            guest.unwrap_or_default().as_bytes(),
            handle().unwrap_or_default(),
        ]
        .concat()
    }

    /// True if these bytes lie inside one string, so that a stand-in leaves the structure as it is.
    pub(super) fn contains(&self, range: &Range<usize>) -> bool {
        let next = self.all.partition_point(|(text, _)| text.end < range.end);
        self.all
            .get(next)
            .is_some_and(|(text, _)| text.start <= range.start)
    }

    /// Reads an item of this kind. Returns it if it is a text, which may name the next item.
    fn item<'a>(
        &mut self,
        r: &mut CborReader<'a>,
        kind: Option<Kind>,
    ) -> Result<Option<&'a str>, CborError> {
        match r.peek()? >> 5 {
            2 => {
                let length = r.bytes()?.len();
                self.bytes = Some(r.position() - length..r.position());
                self.all.push((r.position() - length..r.position(), kind));
            }
            3 => {
                let text = r.text()?;
                self.all
                    .push((r.position() - text.len()..r.position(), kind));
                return Ok(Some(text));
            }
            4 => drop(self.list(r, kind, |items| items == 2)?),
            5 => self.map(r, kind, &[])?,
            _ => r.skip()?,
        }
        Ok(None)
    }

    /// Reads a list. If `has_names` is true for its length, each text names the next item. Returns the kind that the last item names.
    fn list(
        &mut self,
        r: &mut CborReader<'_>,
        kind: Option<Kind>,
        has_names: impl Fn(usize) -> bool,
    ) -> Result<Option<Kind>, CborError> {
        let (items, mut named) = (r.array()?, None);
        for _ in 0..items {
            let text = self.item(r, named.or(kind))?;
            named = text
                .filter(|_| has_names(items))
                .and_then(|name| Kind::of(name.as_bytes()));
        }
        Ok(named)
    }

    fn map(
        &mut self,
        r: &mut CborReader<'_>,
        kind: Option<Kind>,
        skipped: &[&str],
    ) -> Result<(), CborError> {
        let mut named = kind;
        for _ in 0..r.map()? {
            match r.text()? {
                // A handle consists of the host's own words.
                name if name == "@" || skipped.contains(&name) => r.skip()?,
                "key" | "name" => {
                    named = self
                        .item(r, None)?
                        .and_then(|name| Kind::of(name.as_bytes()))
                        .or(named)
                }
                "value" => drop(self.item(r, named)?),
                "ok" => drop(self.item(r, kind)?),
                name => drop(self.item(r, Kind::of(name.as_bytes()))?),
            }
        }
        Ok(())
    }
}
