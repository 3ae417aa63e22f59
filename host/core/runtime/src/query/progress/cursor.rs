//! How much of a stream a client has. The host keeps nothing about its clients, so the id of each event says it all.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// The most messages in an id. After a lost connection, further messages are withdrawn and sent again.
pub(super) const MESSAGES_MAX: usize = 16;

/// The beginning of a text that a client has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Sent {
    pub(super) bytes: usize,
    hash: u64,
}

impl Sent {
    /// Continues the hash, which is FNV-1a from zero. It only has to tell two answers of a model apart.
    pub(super) fn and(self, text: &str) -> Self {
        let hash = text.bytes().fold(self.hash, |hash, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)
        });
        Self {
            bytes: self.bytes + text.len(),
            hash,
        }
    }

    pub(super) fn is_beginning_of(self, text: &str) -> bool {
        text.get(..self.bytes)
            .is_some_and(|beginning| Self::default().and(beginning) == self)
    }
}

/// The id of an event: `NEXT`, and `.MESSAGE-BYTES-HASH` for each message that is not complete.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Cursor {
    /// The client has the events of all records before this one.
    pub(super) next: u64,
    pub(super) messages: BTreeMap<u64, Sent>,
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.next)?;
        self.messages
            .iter()
            .try_for_each(|(message, Sent { bytes, hash })| {
                write!(f, ".{message}-{bytes}-{hash:x}")
            })
    }
}

impl FromStr for Cursor {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let message = |text: &str| {
            let (message, rest) = text.split_once('-')?;
            let (bytes, hash) = rest.split_once('-')?;
            let sent = Sent {
                bytes: bytes.parse().ok()?,
                hash: u64::from_str_radix(hash, 16).ok()?,
            };
            Some((message.parse().ok()?, sent))
        };
        let mut parts = text.split('.');
        let next = parts.next().and_then(|next| next.parse().ok());
        let cursor = next
            .zip(parts.map(message).collect())
            .map(|(next, messages)| Self { next, messages });
        cursor.ok_or("Last-Event-ID is not the id of an event of a run")
    }
}
