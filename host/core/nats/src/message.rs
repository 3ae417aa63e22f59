//! The event in a message of another program.

use crate::cloud_events::{self, ForeignEvent};
use manes_cluster::IncomingEvent;
use manes_engine::content::event::{EventContent, EventData, NATS_SECTION, THREAD, TRUSTED, USER};
use manes_engine::content::trace::TraceParent;
use manes_format::ids::{hash, hex};
use manes_runtime::host::Host;
use manes_runtime::manifest::{NatsInput, PassedHeader};
use std::collections::BTreeMap;

/// The principal of events from other programs.
pub(super) const PRINCIPAL: &str = "client/nats";

/// The header with the id of the ledger that has published a message for a section of its manifest.
pub(super) const SENDER_HEADER: &str = "Manes-Ledger";
/// The attribute with the whole subject of a message.
pub(super) const SUBJECT: &str = "manessubject";

/// The principal of the events from a section of `[nats]`.
pub(super) fn submitter(section: &str) -> String {
    format!("{NATS_SECTION}{section}")
}

/// An id that depends on everything in a message.
pub(super) fn fingerprint(purpose: &str, id: &str, topic: &str, content: &EventContent) -> String {
    let data = match &content.data {
        EventData::Text(text) => text.as_bytes(),
        EventData::Bytes(bytes) => bytes,
    };
    let head = serde_json::json!([purpose, id, topic, content.content_type, content.extensions])
        .to_string();
    hex(&hash("message", &[head.as_bytes(), data]))
}

pub(super) struct MessageEvent {
    /// Its id, if the message is a CloudEvent.
    pub(super) id: Option<String>,
    /// Its thread together with its user.
    pub(super) thread: Option<String>,
    pub(super) content: EventContent,
}

fn thread_of(content: &EventContent) -> Option<String> {
    let attributes = &content.extensions;
    let name = attributes.get(THREAD).filter(|name| !name.is_empty())?;
    Some(format!("{:?} {name}", attributes.get(USER)))
}

impl MessageEvent {
    /// Keeps only what a section lets its senders choose. The error says why the message cannot become an event.
    pub(super) fn restrict(
        &mut self,
        host: &Host,
        event: &IncomingEvent,
        input: &NatsInput,
    ) -> Result<(), String> {
        let attributes = &mut self.content.extensions;
        let named = attributes.remove(USER);
        attributes.retain(|name, _| !name.starts_with("manes"));
        attributes.insert(SUBJECT.to_owned(), event.subject().to_owned());
        attributes.extend((input.trusted).then(|| (TRUSTED.to_owned(), "true".to_owned())));
        if event.is_stored() {
            self.id = None;
        }
        let header = |header: &PassedHeader| match event
            .skipped
            .contains(&header.name().to_ascii_lowercase())
        {
            true => Err(format!(
                "its header {} is not of the form `Name: value` in UTF-8",
                header.name()
            )),
            false => Ok(event.header(header.name())),
        };
        if let Some(chosen) = &input.user {
            // A CloudEvent can also name its user in its body.
            let user = match chosen.name().eq_ignore_ascii_case("ce-manesuser") {
                true => named,
                false => header(chosen)?,
            };
            let user = user.ok_or_else(|| {
                format!(
                    "it lacks the header {}, which names its user",
                    chosen.name()
                )
            })?;
            attributes.insert(USER.to_owned(), user);
        }
        for chosen in PassedHeader::with_tracing(&input.headers) {
            attributes.extend(header(&chosen)?.map(|value| (chosen.attribute(), value)));
        }
        TraceParent::remove_invalid(attributes);
        self.thread = thread_of(&self.content);
        match event.header(SENDER_HEADER) == Some(host.ledger().id().to_string()) {
            true => Err(format!(
                "this ledger has published it itself, as its header {SENDER_HEADER} shows, so it could start a loop; choose a `subject` that leaves it out"
            )),
            false => Ok(()),
        }
    }

    pub(super) fn user(&self) -> Option<&str> {
        self.content.extensions.get(USER).map(String::as_str)
    }

    /// The names of `headers` are in lower case.
    pub(super) fn read(
        host: &Host,
        topic: &str,
        content_type: Option<String>,
        headers: &BTreeMap<String, String>,
        data: &[u8],
    ) -> Self {
        let mut content = EventContent::recognised(data.to_vec());
        if let Some(named) = content_type {
            content.content_type = named;
        }
        let user = cloud_events::user(headers, &content);
        content
            .extensions
            .extend(user.map(|user| (USER.to_owned(), user)));
        let is_unpacked = topic.parse().is_ok_and(|topic| {
            let manifest = host.manifest();
            manifest
                .cloudevents
                .iter()
                .any(|pattern| pattern.matches(&topic))
        });
        let foreign = ForeignEvent::read(headers, &content);
        let thread = foreign
            .as_ref()
            .and_then(|foreign| thread_of(&foreign.content));
        let Some(foreign) = foreign else {
            return Self {
                id: None,
                thread,
                content,
            };
        };
        let content = if is_unpacked {
            foreign.content
        } else {
            let mut extensions = foreign.content.extensions;
            extensions.retain(|name, _| name == THREAD || name == USER);
            EventContent {
                extensions,
                ..content
            }
        };
        Self {
            id: Some(foreign.id),
            thread,
            content,
        }
    }
}
