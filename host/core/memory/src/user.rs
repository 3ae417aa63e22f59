//! The users of a ledger. Each has a random key, in the body of one record. When that body is erased, nobody can tell any more
//! which name an id stood for, not even with all keys of the host.

use manes_format::cbor::Item;
use manes_format::ids::{UserId, UserKey};

/// A user. The one with the empty name has the key for the threads of events without a user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct User {
    pub name: String,
    pub key: UserKey,
}

impl User {
    #[must_use]
    pub fn id(&self) -> UserId {
        self.key.user(&self.name)
    }

    /// The body of the user's record.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let text = |text: &str| Item::Text(text.to_owned());
        Item::Map(vec![
            (text("key"), text(&self.key.to_string())),
            (text("name"), text(&self.name)),
        ])
        .to_bytes()
    }

    pub(crate) fn decode(body: &[u8]) -> Option<Self> {
        let item = Item::decode(body).ok()?;
        Some(Self {
            name: item.get("name")?.as_text()?.to_owned(),
            key: item.get("key")?.as_text()?.parse().ok()?,
        })
    }
}
