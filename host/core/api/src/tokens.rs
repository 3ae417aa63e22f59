//! The tokens of clients on the network, and what each of them may do.

use manes_policy::topic::{Pattern, Topic};
use manes_policy::wildcard::matches_text;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Stands for all groups, and for the questions that name no group.
const ALL_GROUPS: &str = "*";

/// What a token may do. Each token also sees the flows that it has started.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Scopes {
    /// The topics on which it may submit events, with the wildcards `*` and `>`.
    #[schemars(with = "Vec<String>")]
    pub topics: Vec<Pattern>,
    /// The users for whom it may submit events, with the wildcard `*`. If the list is empty, it may name any user or none.
    pub users: Vec<String>,
    /// True if it may read all flows, records and entries of the memory.
    pub read: bool,
    /// The groups of people for which it may answer questions. `*` stands for all questions.
    pub approve: Vec<String>,
    /// True if it may read everything, and cancel, requeue, fork, pause and change the memory.
    pub operate: bool,
    /// True for the token of a customer. It sees only its own messages, the answers, and that something waits. Without `users`,
    /// it cannot name a user.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub chat: bool,
}

impl Scopes {
    /// True if the token sees the flows of other clients.
    #[must_use]
    pub const fn reads_all(&self) -> bool {
        self.read || self.operate
    }

    /// True if the token may submit events on this topic.
    #[must_use]
    pub fn has_topic(&self, topic: &Topic) -> bool {
        self.topics.iter().any(|pattern| pattern.matches(topic))
    }

    /// True if the token may submit events for this user.
    #[must_use]
    pub fn has_user(&self, user: Option<&str>) -> bool {
        let matches = |name| self.users.iter().any(|pattern| matches_text(pattern, name));
        (self.users.is_empty() && !(self.chat && user.is_some())) || user.is_some_and(matches)
    }

    /// The user of a token that is for exactly one. Its requests need not name the user.
    #[must_use]
    pub fn only_user(&self) -> Option<&str> {
        match self.users.as_slice() {
            [name] if !name.contains('*') => Some(name),
            _ => None,
        }
    }

    /// True if the token answers for this group. `None` stands for a question without a group.
    #[must_use]
    pub fn approves(&self, group: Option<&str>) -> bool {
        let mut groups = self.approve.iter();
        groups.any(|own| own == ALL_GROUPS || Some(own.as_str()) == group)
    }
}

/// A token, without its secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TokenView {
    /// The name. The ledger has `token/NAME` as the principal of its events and answers.
    pub name: String,
    /// What it may do.
    pub scopes: Scopes,
    /// The most requests per minute.
    pub rate: u32,
    /// The time of its creation, in nanoseconds since 1970.
    pub created_ns: u64,
    /// The time at which it expires, in nanoseconds since 1970.
    pub expires_ns: u64,
}

/// A token to create.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TokenRequest {
    /// The name: letters, digits, `-` and `_`.
    pub name: String,
    /// What it may do.
    pub scopes: Scopes,
    /// The most requests per minute; 60,000 if absent.
    #[serde(default)]
    pub rate: Option<u32>,
    /// The seconds until it expires; 90 days if absent.
    #[serde(default)]
    pub expires_s: Option<u64>,
}

/// A new token.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct TokenReply {
    /// The secret, for the header `Authorization: Bearer …`. The host keeps only its hash.
    pub token: String,
    /// Its name, scopes and expiry.
    #[serde(flatten)]
    pub view: TokenView,
}

/// The client that has sent a request.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ClientView {
    /// The name of the client in the ledger, such as `token/shop`.
    pub principal: String,
    /// Its token. `None` on the Unix socket and in the local dashboard.
    pub token: Option<TokenView>,
}
