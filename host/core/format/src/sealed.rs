//! Bodies with sealed credentials.
//!
//! Such a body has its usual form, with a *stand-in* of the same length in the place of each credential. One further entry names these
//! places, and contains the encrypted values. So every reader can decode the body, and only the holder of a key gets the values.

use crate::cbor::{CborError, CborReader, CborWriter};
use crate::record::Salt;
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// Each byte of a stand-in. It is valid in a header, an address, JSON and Base64.
pub const STAND_IN: u8 = b'x';
/// The name of a place that holds a hash, with which a reader could test a guessed credential.
pub const HASH: &str = "hash";

/// The key of the further entry. It is longer than all other keys of bodies, so the canonical order puts it last.
const ENTRY: &str = "sealed-credentials";
/// The last item of that entry, and so the end of the body.
const MARK: &str = "manes-sealed/1";

/// Identifies the key that has sealed a body.
pub type KeyId = [u8; 8];

/// The place of one stand-in.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// The kind of its value, such as `cookie` or `password`.
    pub name: String,
    /// Its bytes in the body.
    pub range: Range<usize>,
}

/// The parts of a body with sealed credentials.
#[derive(Debug)]
pub struct Sealed<'a> {
    /// The number of bytes before the further entry.
    pub visible: usize,
    /// In ascending order, without overlap, and before the further entry.
    pub places: Vec<Place>,
    /// The key that opens it.
    pub key: KeyId,
    /// The random bytes from which the key of this one body follows.
    pub salt: Salt,
    /// All bytes before the ciphertext, which authenticates them.
    pub authenticated: &'a [u8],
    /// The values of all places, one after the other.
    pub ciphertext: &'a [u8],
}

impl<'a> Sealed<'a> {
    /// `None` if the body has no sealed credentials.
    #[must_use]
    pub fn of(body: &'a [u8]) -> Option<Self> {
        body.ends_with(MARK.as_bytes())
            .then(|| Self::decode(body).ok()?)?
    }

    fn decode(body: &'a [u8]) -> Result<Option<Self>, CborError> {
        let mut r = CborReader::new(body);
        for _ in 2..2 * r.map()? {
            r.skip()?;
        }
        let visible = r.position();
        if r.text()? != ENTRY || r.array()? != 5 {
            return Ok(None);
        }
        let (mut places, mut end) = (Vec::new(), 1);
        for _ in 0..r.array()? {
            let (items, name) = (r.array()?, r.text()?.to_owned());
            let [start, length] =
                [r.uint()?, r.uint()?].map(|n| n.try_into().unwrap_or(usize::MAX));
            if items != 3 || start < end || start.saturating_add(length) > visible {
                return Ok(None);
            }
            end = start + length;
            let range = start..end;
            places.push(Place { name, range });
        }
        Ok(Some(Self {
            visible,
            places,
            key: r.fixed()?,
            salt: r.fixed()?,
            authenticated: r.bytes_since(0),
            ciphertext: r.bytes()?,
        }))
    }
}

/// Adds the further entry to a map with stand-ins, which has fewer than 23 entries. `encrypt` gets the bytes to authenticate.
#[must_use]
pub fn encode(
    mut visible: Vec<u8>,
    places: &[Place],
    (key, salt): (&KeyId, &Salt),
    encrypt: impl FnOnce(&[u8]) -> Vec<u8>,
) -> Vec<u8> {
    if let Some(entries) = visible.first_mut() {
        *entries += 1;
    }
    let mut w = CborWriter::new();
    w.text(ENTRY);
    w.array(5);
    w.array(places.len());
    for Place { name, range } in places {
        w.array(3);
        w.text(name);
        w.uint(range.start as u64);
        w.uint(range.len() as u64);
    }
    w.bytes(key);
    w.bytes(salt);
    visible.extend(w.finish());
    let mut w = CborWriter::new();
    w.bytes(&encrypt(&visible));
    w.text(MARK);
    visible.extend(w.finish());
    visible
}

/// A body without its further entry, which begins at `visible`. A body that has lost that entry stays as it is.
#[must_use]
pub fn without_entry(body: &[u8], visible: usize) -> Vec<u8> {
    let mut plain = body.get(..visible).unwrap_or(body).to_vec();
    if let Some(entries) = plain.first_mut().filter(|_| body.len() > visible) {
        *entries -= 1;
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cbor::Item;
    use serde_json::json;

    #[test]
    fn a_sealed_body_is_canonical_and_gives_back_its_visible_part() {
        let visible = Item::from_json(&json!({ "datacontenttype": "xxxx", "a": [1] })).to_bytes();
        let name = "password".to_owned();
        let range = visible.len() - 4..visible.len();
        let places = [Place { name, range }];
        let body = encode(visible.clone(), &places, (&[1; 8], &[2; 16]), |_| {
            vec![3; 20]
        });
        assert!(Item::decode(&body).is_ok());
        let sealed = Sealed::of(&body).unwrap();
        assert_eq!(
            (&sealed.places[..], sealed.ciphertext),
            (&places[..], &[3; 20][..])
        );
        assert_eq!(without_entry(&body, sealed.visible), visible);
        assert_eq!(without_entry(&visible, sealed.visible), visible);
    }

    #[test]
    fn data_cannot_pass_as_the_further_entry() {
        let inner = encode(vec![0xa0], &[], (&[1; 8], &[2; 16]), |_| Vec::new());
        let body = Item::Map(vec![(Item::Text("data".into()), Item::Bytes(inner))]);
        assert!(Sealed::of(&body.to_bytes()).is_none());
    }
}
