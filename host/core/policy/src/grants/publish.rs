//! Grants to emit events: `"orders.placed if total <= 1000"`. The arguments of their conditions are the fields
//! of the event.

use super::conditional::ConditionalGrant;
use super::conditions::{ConditionError, Conditions};
use crate::topic::{Pattern, Topic, TopicError};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::str::FromStr;
use thiserror::Error;

/// The permission to emit events on a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublishGrant {
    topic: Pattern,
    conditions: Conditions,
}

/// Why a text is not a grant to emit events.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PublishGrantError {
    /// The topic is invalid.
    #[error(transparent)]
    Topic(#[from] TopicError),
    /// The conditions are invalid.
    #[error(transparent)]
    Condition(#[from] ConditionError),
}

impl PublishGrant {
    /// The topics of the grant.
    #[must_use]
    pub const fn topic(&self) -> &Pattern {
        &self.topic
    }

    /// Whether it allows only some events of its topics.
    #[must_use]
    pub const fn has_conditions(&self) -> bool {
        !self.conditions.is_empty()
    }

    /// Whether the grant is about this topic.
    #[must_use]
    pub fn matches(&self, topic: &Topic) -> bool {
        self.topic.matches(topic)
    }

    /// The same grant for one topic.
    #[must_use]
    pub(super) fn narrowed_to(self, topic: Pattern) -> Self {
        Self { topic, ..self }
    }
}

impl ConditionalGrant for PublishGrant {
    fn conditions(&self) -> &Conditions {
        &self.conditions
    }

    fn with_conditions(self, conditions: Conditions) -> Self {
        Self { conditions, ..self }
    }
}

impl FromStr for PublishGrant {
    type Err = PublishGrantError;

    fn from_str(text: &str) -> Result<Self, PublishGrantError> {
        let (topic, conditions) = Conditions::split_without_approval(text)?;
        Ok(Self {
            topic: topic.parse()?,
            conditions,
        })
    }
}

impl fmt::Display for PublishGrant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.topic.as_str(), self.conditions)
    }
}

impl Serialize for PublishGrant {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for PublishGrant {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}
