//! Events, in the form that agents receive and emit, and in the form that records hold.

use super::trace;
use super::turn::{FILES, Follows, GRAPH, TURN, TurnMark, without_modes, without_readings};
use crate::credentials::Credentials;
use manes_format::cbor::Item;
use manes_format::cbor::{CborReader, CborWriter};
use manes_format::ids::{ActivationId, Digest, EventKey, FlowId, ThreadId, UserId, hash};
use manes_format::next_step::NextStep;
use manes_format::record::{Envelope, Record, RecordKind};
use manes_ledger::Entry;
use manes_system::System;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The generated bindings of the agent's contract.
pub mod bindings {
    wasmtime::component::bindgen!({ path: "../../../wit/agent.wit", world: "agent", exports: { default: async } });
}

pub use bindings::exports::manes::agent::handler::{
    Draft, Event as WitEvent, Failure as WitFailure,
};
pub use bindings::manes::agent::types::Payload;

/// The usual size of an event's body without its content, in bytes.
const BODY_OVERHEAD_BYTES: usize = 384;

/// The extension attribute with the name of an agent. Only this agent handles the event, if it subscribes to the topic.
pub const RECIPIENT: &str = "toagent";
/// The recipient of a message that is kept as a dead letter. No agent can have this name.
pub const KEPT: &str = "a person";
/// The attribute that says why it could not become an event for agents.
pub const REASON: &str = "manesreason";

/// The extension attribute of CloudEvents with the name of the event's thread.
pub const THREAD: &str = "partitionkey";

/// The extension attribute with the name of the event's user. Only a client can choose it.
pub const USER: &str = "manesuser";
/// The extension attribute with the planned time of a scheduled event.
pub const PLANNED: &str = "planned";

/// The beginning of the source of an event from a webhook. The name of its section follows.
pub const WEBHOOK: &str = "webhook/";
/// The beginning of the source of an event from a section of `[nats]`.
pub const NATS_SECTION: &str = "nats/";
/// The extension attribute of a message from a stream that may have been an event in the records that a restore has lost.
pub const REREAD: &str = "manesreread";
/// The extension attribute of an event from a webhook whose text counts for `from event`.
pub const TRUSTED: &str = "manestrusted";
/// The extension attribute with the earlier messages that a chat client has sent, as JSON.
pub const HISTORY: &str = "maneshistory";
/// The extension attribute with the turns of the thread that have failed since its last successful one, as JSON. Only the host sets it.
pub const UNFINISHED: &str = "manesunfinished";

/// The user or the thread of an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Named<Id> {
    /// Envelopes have only this keyed hash, because they cannot be erased.
    pub id: Id,
    pub name: String,
}

/// The user and the thread of a flow. All of its events have the same ones.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Audience {
    pub user: Option<Named<UserId>>,
    pub thread: Option<Named<ThreadId>>,
}

impl Audience {
    #[must_use]
    pub fn user_id(&self) -> Option<UserId> {
        self.user.as_ref().map(|user| user.id)
    }

    #[must_use]
    pub fn user_name(&self) -> Option<&str> {
        self.user.as_ref().map(|user| user.name.as_str())
    }

    #[must_use]
    pub fn thread_name(&self) -> Option<&str> {
        self.thread.as_ref().map(|thread| thread.name.as_str())
    }
}

/// An event with its content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// Its key. In hex it is the CloudEvents id.
    pub key: EventKey,
    pub flow: FlowId,
    /// The CloudEvents `type`.
    pub topic: String,
    /// The sender: `agent/NAME` or `client/NAME`.
    pub source: String,
    /// The key of the event whose handling emitted this event.
    pub cause: Option<EventKey>,
    /// The number of steps from the root event to this event.
    pub hops: u64,
    /// The time at which it was recorded, by the host's clock, in nanoseconds.
    pub time_ns: u64,
    /// The earliest time of its delivery.
    pub not_before_ns: Option<u64>,
    pub content: EventContent,
    /// The first event of the task to which it belongs.
    pub task: Option<EventKey>,
    pub user: Option<UserId>,
    pub thread: Option<ThreadId>,
    /// The event of which this one is a copy. The agent gets the original attributes, so that it does the same
    /// again.
    pub original: Option<Box<OriginalEvent>>,
}

/// The attributes of an event that differ in its copies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OriginalEvent {
    pub id: String,
    pub flow: FlowId,
    pub time: String,
}

/// The content of an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventContent {
    /// The MIME type.
    pub content_type: String,
    pub data: EventData,
    /// The CloudEvents extension attributes.
    pub extensions: BTreeMap<String, String>,
}

/// Text or bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EventData {
    /// UTF-8 text.
    Text(String),
    /// Any bytes.
    Bytes(Vec<u8>),
}

impl EventData {
    /// The data, of either kind.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        match self {
            Self::Text(text) => text.as_bytes(),
            Self::Bytes(bytes) => bytes,
        }
    }

    /// The size in bytes.
    #[must_use]
    pub const fn len(&self) -> usize {
        match self {
            Self::Text(text) => text.len(),
            Self::Bytes(bytes) => bytes.len(),
        }
    }

    /// True if the size is 0.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The data as text. Bytes are shown in hex.
    #[must_use]
    pub fn to_text(&self) -> String {
        match self {
            Self::Text(text) => text.clone(),
            Self::Bytes(bytes) => manes_format::ids::hex(bytes),
        }
    }
}

impl EventContent {
    /// Content with JSON text.
    #[must_use]
    pub fn json(text: impl Into<String>) -> Self {
        Self {
            content_type: "application/json".into(),
            data: EventData::Text(text.into()),
            extensions: BTreeMap::new(),
        }
    }

    /// Data without a type, as JSON, text or bytes.
    #[must_use]
    pub fn recognised(data: Vec<u8>) -> Self {
        let (content_type, data) = match String::from_utf8(data) {
            Ok(text) if serde_json::from_str::<serde_json::Value>(&text).is_ok() => {
                return Self::json(text);
            }
            Ok(text) => ("text/plain", EventData::Text(text)),
            Err(bytes) => (
                "application/octet-stream",
                EventData::Bytes(bytes.into_bytes()),
            ),
        };
        Self {
            content_type: content_type.to_owned(),
            data,
            extensions: BTreeMap::new(),
        }
    }

    /// Checks the name of the only agent that handles the event. Envelopes keep this name forever, so it must not be a text.
    ///
    /// # Errors
    /// The name is invalid.
    pub fn check_recipient(&self) -> Result<(), String> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
        match self.extensions.get(RECIPIENT) {
            Some(name) if name.is_empty() || name.len() > 64 || !name.chars().all(is_plain) => Err(
                format!("the attribute `{RECIPIENT}` needs the name of an agent"),
            ),
            _ => Ok(()),
        }
    }

    /// The extension attributes without those that only the host reads.
    pub fn public_extensions(&self) -> impl Iterator<Item = (&String, &String)> {
        self.extensions
            .iter()
            .filter(|(name, _)| ![TURN, FILES, REREAD].contains(&name.as_str()))
    }

    /// The extension attributes that are equal in all tries of one request, whatever has happened in its thread between them.
    #[must_use]
    pub fn repeated_extensions(&self) -> Vec<(&String, Cow<'_, str>)> {
        let derived: &[&str] = match TurnMark::of(&self.extensions).map(|mark| mark.follows) {
            None => &[],
            Some(Follows::NewThread) => &[TURN, THREAD],
            Some(_) => &[TURN, HISTORY],
        };
        self.extensions
            .iter()
            .filter(|(name, _)| !derived.contains(&name.as_str()))
            .filter(|(name, _)| ![REREAD, trace::PARENT, trace::STATE].contains(&name.as_str()))
            .map(|(name, value)| match name.as_str() {
                FILES if let Some(files) = without_readings(value) => (name, files.into()),
                GRAPH if let Some(options) = without_modes(value) => (name, options.into()),
                _ => (name, value.into()),
            })
            .collect()
    }

    /// The size in bytes, with the attributes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let attributes: usize = self
            .extensions
            .iter()
            .map(|(name, value)| name.len() + value.len())
            .sum();
        self.data.len() + attributes + self.content_type.len()
    }
}

impl Event {
    /// Gives the event this user and this thread, whatever its own attributes say.
    #[must_use]
    pub fn with_audience(mut self, audience: &Audience) -> Self {
        self.user = audience.user_id();
        self.thread = audience.thread.as_ref().map(|thread| thread.id);
        let extensions = &mut self.content.extensions;
        extensions.remove(USER);
        for (attribute, name) in [
            (USER, audience.user_name()),
            (THREAD, audience.thread_name()),
        ] {
            extensions.extend(name.map(|name| (attribute.to_owned(), name.to_owned())));
        }
        self
    }

    #[must_use]
    pub fn audience(&self) -> Audience {
        let name = |attribute| self.content.extensions.get(attribute).cloned();
        Audience {
            user: self
                .user
                .zip(name(USER))
                .map(|(id, name)| Named { id, name }),
            thread: self
                .thread
                .zip(name(THREAD))
                .map(|(id, name)| Named { id, name }),
        }
    }

    /// The body of its record: the CloudEvents attributes and the data, as one canonical map.
    #[must_use]
    pub fn body(&self) -> Vec<u8> {
        let mut w = CborWriter::with_capacity(BODY_OVERHEAD_BYTES + self.content.bytes());
        // In the canonical order, shorter keys come first.
        w.map(9);
        w.text("id");
        w.text(&self.key.to_string());
        w.text("data");
        match &self.content.data {
            EventData::Text(text) => w.text(text),
            EventData::Bytes(bytes) => w.bytes(bytes),
        }
        w.text("time");
        w.text(&crate::content::time::rfc3339(self.time_ns));
        w.text("type");
        w.text(&self.topic);
        w.text("cause");
        match &self.cause {
            Some(cause) => w.text(&cause.to_string()),
            None => w.null(),
        }
        w.text("source");
        w.text(&self.source);
        w.text("extensions");
        let text = |text: &str| Item::Text(text.to_owned());
        let extensions = self
            .content
            .extensions
            .iter()
            .map(|(k, v)| (text(k), text(v)))
            .collect();
        w.raw(&Item::Map(extensions).to_bytes());
        w.text("specversion");
        w.text("1.0");
        w.text("datacontenttype");
        w.text(&self.content.content_type);
        w.finish()
    }

    /// Creates the event's record.
    #[must_use]
    pub fn record(
        &self,
        system: &System,
        credentials: &Credentials,
        cause: Option<Digest>,
    ) -> Record {
        credentials.record(system, self.envelope(cause), self.body())
    }

    /// The envelope of its record, without the commitment to the body.
    #[must_use]
    pub fn envelope(&self, cause: Option<Digest>) -> Envelope {
        let is_kept = self
            .content
            .extensions
            .get(RECIPIENT)
            .is_some_and(|name| name == KEPT)
            && self.cause.is_none();
        Envelope {
            cause,
            activation: is_kept.then(|| ActivationId(hash("kept", &[&self.key.0]))),
            next_step: is_kept.then_some(NextStep::DeadLetter.number()),
            flow: Some(self.flow),
            event: Some(self.key),
            topic: Some(self.topic.clone()),
            principal: Some(self.source.clone()),
            hops: Some(self.hops),
            not_before_ns: self.not_before_ns,
            task: self.task,
            user: self.user,
            thread: self.thread,
            agent: self.content.extensions.get(RECIPIENT).cloned(),
            ..Envelope::new(RecordKind::Event, self.time_ns)
        }
    }

    /// The event of a record with its credentials, for an agent or for the recipient of a result.
    #[must_use]
    pub fn delivered(record: &Entry) -> Option<Self> {
        Self::from_record(&record.envelope, &record.clear_body()?)
    }

    /// Reads an event from its record. Returns `None` if the record does not have a valid event.
    #[must_use]
    pub fn from_record(envelope: &Envelope, body: &[u8]) -> Option<Self> {
        let mut r = CborReader::new(body);
        let mut data = None;
        let mut source = None;
        let mut content_type = None;
        let mut cause = None;
        let mut id = None;
        let mut time = None;
        let mut extensions = BTreeMap::new();
        for _ in 0..r.map().ok()? {
            match r.text().ok()? {
                "data" if is_text(&r) => data = Some(EventData::Text(r.text().ok()?.to_owned())),
                "data" => data = Some(EventData::Bytes(r.bytes().ok()?.to_vec())),
                "source" => source = Some(r.text().ok()?.to_owned()),
                "id" => id = Some(r.text().ok()?.to_owned()),
                "time" => time = Some(r.text().ok()?.to_owned()),
                "datacontenttype" => content_type = Some(r.text().ok()?.to_owned()),
                "cause" if is_text(&r) => cause = r.text().ok()?.parse().ok(),
                "extensions" => {
                    let Item::Map(pairs) = r.item().ok()? else {
                        continue;
                    };
                    let pair = |(k, v): &(Item, Item)| {
                        Some((k.as_text()?.to_owned(), v.as_text()?.to_owned()))
                    };
                    extensions = pairs.iter().filter_map(pair).collect();
                }
                _ => drop(r.item().ok()?),
            }
        }
        r.expect_end().ok()?;
        let original = match envelope.origin {
            Some(flow) => Some(Box::new(OriginalEvent {
                id: id?,
                flow,
                time: time?,
            })),
            None => None,
        };
        Some(Self {
            original,
            task: envelope.task,
            user: envelope.user,
            thread: envelope.thread,
            key: envelope.event?,
            flow: envelope.flow?,
            topic: envelope.topic.clone()?,
            source: source?,
            cause,
            hops: envelope.hops.unwrap_or_default(),
            time_ns: envelope.time_ns,
            not_before_ns: envelope.not_before_ns,
            content: EventContent {
                content_type: content_type?,
                data: data?,
                extensions,
            },
        })
    }

    /// True if both events have the same topic and content. This tells a repeated submission from a
    /// conflicting one, so the time does not count.
    #[must_use]
    pub fn same_content(&self, other: &Self) -> bool {
        let (own, others) = (&self.content, &other.content);
        (&self.topic, &own.content_type, &own.data)
            == (&other.topic, &others.content_type, &others.data)
            && own.repeated_extensions() == others.repeated_extensions()
    }

    /// The event as the guest receives it.
    #[must_use]
    pub fn to_wit(&self) -> WitEvent {
        let (id, flow, time) = match self.original.as_deref() {
            Some(OriginalEvent { id, flow, time }) => (id.clone(), *flow, time.clone()),
            None => (
                self.key.to_string(),
                self.flow,
                crate::content::time::rfc3339(self.time_ns),
            ),
        };
        WitEvent {
            id,
            topic: self.topic.clone(),
            source: self.source.clone(),
            flow: flow.to_string(),
            cause: self.cause.map(|cause| cause.to_string()),
            time,
            content_type: self.content.content_type.clone(),
            data: match &self.content.data {
                EventData::Text(text) => Payload::Text(text.clone()),
                EventData::Bytes(bytes) => Payload::Binary(bytes.clone()),
            },
            extensions: self
                .content
                .public_extensions()
                .map(|(name, value)| (name.clone(), value.clone()))
                .collect(),
        }
    }
}

/// True if the next CBOR item is text.
fn is_text(r: &CborReader<'_>) -> bool {
    r.peek().is_ok_and(|head| head >> 5 == 3)
}
