//! The events of a ledger as messages for other programs, in both directions.
//!
//! Any program can publish a message on `manes.NAME.in.TOPIC`. It becomes an event on this topic. Every
//! event of the ledger is published on `manes.NAME.out.TOPIC`. Each direction has a stream of its own, so
//! nothing is lost while no host leads.

use crate::connect::{describe, stream_of};
use crate::nats::NatsServer;
use crate::server::{RECORD_HEADER, ServerError};
use async_nats::HeaderMap;
use async_nats::jetstream::consumer::{AckPolicy, Consumer, pull};
use async_nats::jetstream::message::PublishMessage;
use async_nats::jetstream::stream::{
    Config, DiscardPolicy, LastRawMessageErrorKind, RetentionPolicy, Stream,
};
use async_nats::jetstream::{AckKind, Message};
use bytes::Bytes;
use futures_util::StreamExt as _;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Time after which the server delivers a message again that no host has confirmed.
const CONFIRM_MAX: Duration = Duration::from_secs(10);
/// Size of the stream with the published events. The oldest ones are deleted first. The ledger keeps
/// them.
const PUBLISHED_BYTES_MAX: i64 = 1 << 30;
/// Upper bound for the size of a message's headers.
pub(crate) const HEADERS_BYTES: usize = 1024;

/// Messages of other programs that wait to become events.
#[expect(missing_debug_implementations, reason = "the client's stream has none")]
pub struct IncomingEvents {
    messages: pull::Stream,
    /// The part of a subject before the topic.
    prefix: String,
}

/// A message of another program. It is delivered again until it is confirmed.
#[derive(Debug)]
pub struct IncomingEvent {
    /// Topic of the event.
    pub topic: String,
    /// Identifies the message, also when it is delivered again.
    pub id: String,
    /// The MIME type, if the message has one.
    pub content_type: Option<String>,
    /// The headers, by their names in lower case.
    pub headers: BTreeMap<String, String>,
    pub data: Bytes,
    message: Message,
}

impl IncomingEvents {
    pub(crate) async fn open(server: &NatsServer) -> Result<Self, ServerError> {
        let prefix = server.subject("in.");
        let config = Config {
            retention: RetentionPolicy::WorkQueue,
            ..settings(server, "in", &prefix)
        };
        let stream = open(server, config).await?;
        let consumer = pull::Config {
            durable_name: Some("leader".to_owned()),
            ack_policy: AckPolicy::Explicit,
            ack_wait: CONFIRM_MAX,
            ..pull::Config::default()
        };
        let consumer: Consumer<pull::Config> = stream
            .get_or_create_consumer("leader", consumer)
            .await
            .map_err(|error| failed(&error))?;
        let messages = consumer.messages().await.map_err(|error| failed(&error))?;
        Ok(Self { messages, prefix })
    }

    /// Waits for the next message.
    ///
    /// # Errors
    /// The server did not answer. Call this function again.
    pub async fn next(&mut self) -> Result<IncomingEvent, ServerError> {
        let Some(message) = self.messages.next().await else {
            return Err(ServerError::new("the server has closed the connection"));
        };
        let message = message.map_err(|error| failed(&error))?;
        let header = |name: &str| {
            let headers = message.headers.as_ref()?;
            Some(headers.get(name)?.as_str().to_owned())
        };
        let info = message.info().map_err(|error| failed(&*error))?;
        // The sequence numbers begin again if the stream is created again.
        let time = info.published.unix_timestamp_nanos();
        let id = header("Nats-Msg-Id");
        let id = id.unwrap_or_else(|| format!("message-{}-{time}", info.stream_sequence));
        Ok(IncomingEvent {
            topic: message
                .subject
                .strip_prefix(&self.prefix)
                .unwrap_or_default()
                .to_owned(),
            id,
            content_type: header("Content-Type"),
            headers: headers_of(&message),
            data: message.payload.clone(),
            message,
        })
    }
}

impl IncomingEvent {
    /// Confirms that the event is in the ledger, or that it can never become an event. If this fails,
    /// the message is delivered again, with the same id.
    pub async fn confirm(self) {
        self.answer(AckKind::Ack).await;
    }

    /// Lets the server deliver the message again after `delay`.
    pub async fn delay(self, delay: Duration) {
        self.answer(AckKind::Nak(Some(delay))).await;
    }

    async fn answer(self, kind: AckKind) {
        if let Err(error) = self.message.ack_with(kind).await {
            tracing::debug!(%error, "cannot confirm a message; it will be delivered again");
        }
    }
}

/// Publishes the events of the ledger for other programs.
#[derive(Debug)]
pub struct OutgoingEvents {
    server: Arc<NatsServer>,
    prefix: String,
}

impl OutgoingEvents {
    /// Returns the publisher, and the number of the record from which it must continue.
    pub(crate) async fn open(server: Arc<NatsServer>) -> Result<(Self, u64), ServerError> {
        let prefix = server.subject("out.");
        let config = Config {
            discard: DiscardPolicy::Old,
            max_bytes: PUBLISHED_BYTES_MAX,
            ..settings(&server, "out", &prefix)
        };
        let stream = open(&server, config).await?;
        // The message with the last sequence number may be erased.
        let next = match stream
            .get_last_raw_message_by_subject(&format!("{prefix}>"))
            .await
        {
            Err(error) if error.kind() == LastRawMessageErrorKind::NoMessageFound => 0,
            last => {
                let last = last.map_err(|error| failed(&error))?;
                let record = last.headers.get(RECORD_HEADER);
                record
                    .and_then(|record| record.as_str().parse::<u64>().ok())
                    .map_or(0, |record| record + 1)
            }
        };
        Ok((Self { server, prefix }, next))
    }

    /// Publishes an event: the one in the record with this number. If the event was published a moment
    /// ago, the server ignores the second message. An event that is too large for a message is skipped.
    ///
    /// # Errors
    /// The server did not store the message.
    pub async fn publish(
        &self,
        record: u64,
        id: &str,
        topic: &str,
        event: Vec<u8>,
    ) -> Result<(), ServerError> {
        if event.len() + HEADERS_BYTES > self.server.client().max_payload() {
            tracing::warn!(
                record,
                topic,
                "the event is too large for a message on this server"
            );
            return Ok(());
        }
        let mut headers = HeaderMap::new();
        headers.insert("Nats-Msg-Id", id);
        headers.insert("Content-Type", "application/cloudevents+json");
        headers.insert(RECORD_HEADER, record.to_string().as_str());
        let message = PublishMessage::build()
            .payload(event.into())
            .headers(headers);
        let subject = format!("{}{topic}", self.prefix);
        let sent = self.server.context().send_publish(subject, message).await;
        let stored = sent.map_err(|error| failed(&error))?.await;
        stored.map(drop).map_err(|error| failed(&error))
    }
}

/// The headers of a message, by their names in lower case.
pub(crate) fn headers_of(message: &async_nats::Message) -> BTreeMap<String, String> {
    let headers = message.headers.iter().flat_map(HeaderMap::iter);
    let headers = headers.filter_map(|(name, values)| {
        Some((
            name.to_string().to_ascii_lowercase(),
            values.first()?.as_str().to_owned(),
        ))
    });
    headers.collect()
}

fn failed(error: &dyn std::error::Error) -> ServerError {
    ServerError::new(describe(error))
}

/// The settings that both streams share.
fn settings(server: &NatsServer, direction: &str, prefix: &str) -> Config {
    Config {
        name: format!("{}_{direction}", stream_of(server.name())),
        subjects: vec![format!("{prefix}>")],
        num_replicas: server.replicas(),
        ..Config::default()
    }
}

async fn open(server: &NatsServer, config: Config) -> Result<Stream, ServerError> {
    let opened = server.context().get_or_create_stream(config).await;
    opened.map_err(|error| failed(&error))
}
