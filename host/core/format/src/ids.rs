//! Identifiers. Each one is a hash, so a verifier can compute it from its inputs.
//!
//! A guest cannot choose an id, and a submitter cannot occupy an id in advance, because each id is
//! bound to the ledger, to a domain word and to every input with its length. No id is random.

use sha2::{Digest as _, Sha256};
use std::fmt;
use thiserror::Error;

/// SHA-256 of `bytes`.
#[must_use]
pub fn sha256(bytes: &[u8]) -> [u8; 32] {
    Sha256::digest(bytes).into()
}

/// SHA-256 over a domain word and length-prefixed parts. The input is `"manes/" domain "/1" 0x00`,
/// then for each part its length as 8 little-endian bytes and the part itself.
#[must_use]
pub fn hash(domain: &str, parts: &[&[u8]]) -> [u8; 32] {
    let mut hasher = Sha256::new();
    hasher.update(b"manes/");
    hasher.update(domain.as_bytes());
    hasher.update(b"/1\0");
    for part in parts {
        hasher.update((part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
    hasher.finalize().into()
}

/// Formats bytes as lower-case hex.
#[must_use]
pub fn hex(bytes: &[u8]) -> String {
    let digit = |half: u8| {
        char::from(if half < 10 {
            b'0' + half
        } else {
            b'a' - 10 + half
        })
    };
    let mut text = String::with_capacity(2 * bytes.len());
    for byte in bytes {
        text.push(digit(byte >> 4));
        text.push(digit(byte & 0xf));
    }
    text
}

/// Parses lower-case or upper-case hex. Returns `None` if the text is not hex or has an odd length.
#[must_use]
pub fn unhex(text: &str) -> Option<Vec<u8>> {
    let digit = |byte: u8| u8::try_from(char::from(byte).to_digit(16)?).ok();
    let (pairs, rest) = text.as_bytes().as_chunks::<2>();
    let mut bytes = Vec::with_capacity(pairs.len());
    for [high, low] in pairs {
        bytes.push(digit(*high)? << 4 | digit(*low)?);
    }
    rest.is_empty().then_some(bytes)
}

/// The text is not an id of the expected length.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("expected {digits} hex digits")]
pub struct IdError {
    /// Number of hex digits in an id of this type.
    pub digits: usize,
}

macro_rules! id {
    ($(#[$doc:meta])* $name:ident, $len:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
        pub struct $name(pub [u8; $len]);

        impl $name {
            /// The first eight hex digits, for display.
            #[must_use]
            pub fn short(&self) -> String {
                hex(self.0.get(..4).unwrap_or_default())
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&hex(&self.0))
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({})"), self)
            }
        }

        impl std::str::FromStr for $name {
            type Err = IdError;
            fn from_str(text: &str) -> Result<Self, IdError> {
                unhex(text).and_then(|b| b.try_into().ok()).map(Self).ok_or(IdError { digits: $len * 2 })
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
                if s.is_human_readable() { s.collect_str(self) } else { self.0.serialize(s) }
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
                if !d.is_human_readable() {
                    return <[u8; $len]>::deserialize(d).map(Self);
                }
                let text = <std::borrow::Cow<'de, str>>::deserialize(d)?;
                text.parse().map_err(serde::de::Error::custom)
            }
        }
    };
}

id!(/** The id of a ledger: the leaf hash of its genesis record. */ LedgerId, 32);
id!(/** A SHA-256 of a leaf, block, root, component or body. */ Digest, 32);
id!(/** The id of an event. It depends on the submitter, or on the activation that emitted the event. */ EventKey, 32);
id!(/** The id of an activation: one agent handling one event. */ ActivationId, 32);
id!(/** The id of a flow: a root event and everything that follows from it. It is also the W3C trace id. */ FlowId, 16);
id!(/** The id of a thread. An agent handles the events of one thread one at a time. */ ThreadId, 16);
id!(/** The id of a user. Without the user's key, it says nothing about the name. */ UserId, 16);
id!(/** A random key of one user, with which names are hashed. It is erased with the user. */ UserKey, 32);
id!(/** An ed25519 public key. */ PublicKey, 32);

impl Digest {
    /// SHA-256 of `bytes`.
    #[must_use]
    pub fn of(bytes: &[u8]) -> Self {
        Self(sha256(bytes))
    }
}

impl UserKey {
    /// The first 16 bytes of `H(domain, key, name)`.
    #[must_use]
    pub fn hide(&self, domain: &str, name: &str) -> [u8; 16] {
        let whole = hash(domain, &[&self.0, name.as_bytes()]);
        whole.first_chunk().copied().unwrap_or_default()
    }

    /// The id of the user who has this key and this name.
    #[must_use]
    pub fn user(&self, name: &str) -> UserId {
        UserId(self.hide("user", name))
    }

    /// The id of one of the user's threads.
    #[must_use]
    pub fn thread(&self, name: &str) -> ThreadId {
        ThreadId(self.hide("thread", name))
    }
}

impl EventKey {
    /// Key of a submitted event: `H("ext", ledger, submitter, source, id)`.
    #[must_use]
    pub fn external(ledger: &LedgerId, submitter: &str, source: &str, id: &str) -> Self {
        Self(hash(
            "ext",
            &[
                &ledger.0,
                submitter.as_bytes(),
                source.as_bytes(),
                id.as_bytes(),
            ],
        ))
    }

    /// Key of an emitted event: `H("int", activation, index)`. `index` counts the events of the
    /// activation.
    #[must_use]
    pub fn internal(activation: &ActivationId, index: u64) -> Self {
        Self(hash("int", &[&activation.0, &index.to_le_bytes()]))
    }

    /// Key of the first event of a task: `H("task", idempotency key, place)`. `place` counts the events of the call
    /// that starts the task.
    #[must_use]
    pub fn task(call: &Digest, place: u64) -> Self {
        Self(hash("task", &[&call.0, &place.to_le_bytes()]))
    }

    /// Id of the flow that starts with this event: the first 16 bytes of the key.
    #[must_use]
    pub fn flow(&self) -> FlowId {
        let mut id = [0; 16];
        id.copy_from_slice(self.0.first_chunk::<16>().unwrap_or(&[0; 16]));
        FlowId(id)
    }
}

impl ActivationId {
    /// Computes `H("act", ledger, agent name, event key, generation)`. A requeue increments the
    /// generation.
    #[must_use]
    pub fn new(ledger: &LedgerId, agent: &str, event: &EventKey, generation: u64) -> Self {
        Self(hash(
            "act",
            &[
                &ledger.0,
                agent.as_bytes(),
                &event.0,
                &generation.to_le_bytes(),
            ],
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hex_round_trips_and_refuses_what_is_not_hex() {
        assert_eq!(unhex(&hex(&[0, 1, 0xfe])), Some(vec![0, 1, 0xfe]));
        assert_eq!(unhex("abc"), None);
        assert_eq!(unhex("zz"), None);
    }

    #[test]
    fn parts_cannot_slide_into_each_other() {
        assert_ne!(hash("ext", &[b"ab", b"c"]), hash("ext", &[b"a", b"bc"]));
        assert_ne!(hash("ext", &[b"ab"]), hash("int", &[b"ab"]));
    }
}
