//! Events, and what becomes of them.

use crate::error::Error;
use crate::question::Question;
use manes_engine::content::event::{self as recorded, EventContent, EventData, THREAD, USER};
use manes_runtime::host::SubmissionReceipt;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// An event that you submit, or a result of its flow.
#[derive(Debug, Clone)]
pub struct Event {
    pub(crate) id: Option<String>,
    pub(crate) topic: String,
    pub(crate) content: EventContent,
}

impl Event {
    pub(crate) fn of(event: recorded::Event) -> Self {
        Self {
            id: None,
            topic: event.topic,
            content: event.content,
        }
    }

    /// An event with any data, and the MIME type of that data. Agents get UTF-8 as text.
    pub fn new(topic: &str, content_type: &str, data: impl Into<Vec<u8>>) -> Self {
        let data = String::from_utf8(data.into()).map_or_else(
            |other| EventData::Bytes(other.into_bytes()),
            EventData::Text,
        );
        let content = EventContent {
            content_type: content_type.to_owned(),
            data,
            extensions: BTreeMap::new(),
        };
        Self {
            id: None,
            topic: topic.to_owned(),
            content,
        }
    }

    /// An event whose data is JSON.
    ///
    /// # Errors
    /// JSON cannot express the value.
    pub fn json(topic: &str, data: &(impl Serialize + ?Sized)) -> Result<Self, Error> {
        Ok(Self::new(
            topic,
            "application/json",
            serde_json::to_vec(data).map_err(Error::of)?,
        ))
    }

    /// Sets an id. If you submit the event again, also after a restart, you get its first flow.
    #[must_use]
    pub fn with_id(mut self, id: &str) -> Self {
        self.id = Some(id.to_owned());
        self
    }

    /// Sets the user, whose memory, budget and credentials the flow uses.
    #[must_use]
    pub fn with_user(mut self, user: &str) -> Self {
        self.content
            .extensions
            .insert(USER.to_owned(), user.to_owned());
        self
    }

    /// Sets the thread. An agent handles the events of a thread in their order.
    #[must_use]
    pub fn with_thread(mut self, thread: &str) -> Self {
        self.content
            .extensions
            .insert(THREAD.to_owned(), thread.to_owned());
        self
    }

    /// Its topic.
    #[must_use]
    pub fn topic(&self) -> &str {
        &self.topic
    }

    /// Its user.
    #[must_use]
    pub fn user(&self) -> Option<&str> {
        self.content.extensions.get(USER).map(String::as_str)
    }

    /// Its data.
    #[must_use]
    pub fn data(&self) -> &[u8] {
        self.content.data.as_bytes()
    }

    /// Reads its data as JSON.
    ///
    /// # Errors
    /// The data does not fit the type.
    pub fn parse<T: DeserializeOwned>(&self) -> Result<T, Error> {
        serde_json::from_slice(self.data())
            .map_err(|why| Error::new(format!("cannot read the event on {}: {why}", self.topic)))
    }
}

/// A submitted event with everything that follows from it.
#[derive(Debug, Clone)]
pub struct Flow {
    pub(crate) id: String,
    pub(crate) receipt: SubmissionReceipt,
}

impl Flow {
    /// The id for [`Host::replay`](crate::Host::replay), and for commands such as `manes flow`.
    #[must_use]
    pub fn id(&self) -> &str {
        &self.id
    }
}

/// The state in which a flow has come to rest.
#[derive(Debug, Clone)]
#[non_exhaustive]
#[must_use]
pub enum Outcome {
    /// The flow has ended.
    #[non_exhaustive]
    Done {
        /// Its events on the topics in the manifest's `results`.
        results: Vec<Event>,
    },
    /// The flow has failed.
    #[non_exhaustive]
    Failed {
        /// The reason, for people.
        reason: String,
        /// True if it has not ended by itself.
        is_cancelled: bool,
    },
    /// The flow waits for a person or a budget. You can wait for the flow again.
    #[non_exhaustive]
    Waiting {
        /// The questions for [`Host::answer`](crate::Host::answer). There are none if it waits only for a budget.
        questions: Vec<Question>,
    },
}

/// The comparison of a flow's record with another run of its agents.
#[derive(Debug, Clone)]
#[must_use]
pub struct Replay {
    pub(crate) differences: Vec<String>,
}

impl Replay {
    /// True if every agent has done exactly what the record says.
    #[must_use]
    pub fn is_identical(&self) -> bool {
        self.differences.is_empty()
    }

    /// The first difference of each attempt that differs, in words.
    #[must_use]
    pub fn differences(&self) -> &[String] {
        &self.differences
    }
}
