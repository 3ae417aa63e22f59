//! The event in a message of another program.

use crate::cluster::cloud_events::{self, ForeignEvent};
use manes_engine::content::event::{EventContent, EventData, THREAD, USER};
use manes_format::ids::{hash, hex};
use manes_runtime::host::Host;
use serde_json::Value;
use std::collections::BTreeMap;

/// The principal of events from other programs.
pub(super) const PRINCIPAL: &str = "client/nats";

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

impl MessageEvent {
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
        let data = match String::from_utf8(data.to_vec()) {
            Ok(text) => EventData::Text(text),
            Err(bytes) => EventData::Bytes(bytes.into_bytes()),
        };
        let by_content = match &data {
            EventData::Text(text) if serde_json::from_str::<Value>(text).is_ok() => {
                "application/json"
            }
            EventData::Text(_) => "text/plain",
            EventData::Bytes(_) => "application/octet-stream",
        };
        let mut content = EventContent {
            content_type: content_type.unwrap_or_else(|| by_content.to_owned()),
            data,
            extensions: BTreeMap::new(),
        };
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
        let thread = foreign.as_ref().and_then(|foreign| {
            let attributes = &foreign.content.extensions;
            let name = attributes.get(THREAD).filter(|name| !name.is_empty())?;
            Some(format!("{:?} {name}", attributes.get(USER)))
        });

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
