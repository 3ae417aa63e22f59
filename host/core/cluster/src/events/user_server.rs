//! The user's own subjects and streams. The host adds a consumer to such a stream, and changes nothing else.

use super::pull::Deliveries;
use super::{IncomingEvents, Source};
use crate::address::{Credentials, SharedAddress};
use crate::connect::{ConnectError, Connected, describe, failed};
use crate::raw::RawClient;
use crate::server::ServerError;
use async_nats::jetstream::consumer::{AckPolicy, DeliverPolicy, Info, pull::Config as PullConfig};
use async_nats::jetstream::context::ConsumerInfoErrorKind;
use async_nats::jetstream::stream::{RetentionPolicy, Stream};
use manes_policy::topic::Pattern;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// The time after which the server delivers an unconfirmed message again. A new leader waits this long for those of the last one.
const CONFIRM_MAX: Duration = Duration::from_secs(2);
/// The time for those messages to arrive.
const ARRIVAL_MAX: Duration = Duration::from_secs(3);

/// The connections of one section of a manifest.
#[derive(Debug)]
pub struct UserServer {
    pub(super) connected: Connected,
    pub(super) raw: RawClient,
}

/// The messages of a stream that a host reads.
#[derive(Debug, Clone, Copy)]
pub struct StreamReading<'a> {
    pub stream: &'a str,
    pub subject: Option<&'a str>,
    /// The name of the durable consumer, which keeps the position.
    pub consumer: &'a str,
    /// True if a new consumer skips the messages that the stream already contains.
    pub only_new: bool,
}

impl Drop for UserServer {
    fn drop(&mut self) {
        self.raw.close();
    }
}

impl UserServer {
    /// # Errors
    /// The server cannot be reached, or refuses the credentials.
    pub async fn connect(
        address: &SharedAddress,
        credentials: &Credentials,
    ) -> Result<Self, ServerError> {
        let servers = address.servers();
        let connected = Connected::to(address, credentials).await.map_err(|error| {
            ServerError::new(match error {
                ConnectError::Unreachable { reason, .. } => format!("cannot reach {servers}: {reason}"),
                ConnectError::Credentials { .. } => format!(
                    "{servers} refuses the credentials; check those in `url`, or set NATS_CREDS, NATS_NKEY, or NATS_USER and NATS_PASSWORD, which go only to the server in NATS_URL"
                ),
                other => other.to_string(),
            })
        })?;
        let raw = RawClient::connect(&connected.login, connected.client.clone()).await;
        Ok(Self {
            raw: raw.map_err(failed)?,
            connected,
        })
    }

    /// The error of a request. A forbidden one only gets no answer.
    pub(super) fn explain(&self, what: &str, error: &dyn std::error::Error) -> ServerError {
        let why = self.connected.violation.get().cloned();
        ServerError::new(format!(
            "{what}: {}",
            why.unwrap_or_else(|| describe(error))
        ))
    }

    pub(super) async fn stream(
        &self,
        name: &str,
        subject: Option<&str>,
    ) -> Result<Stream, ServerError> {
        let found = self.connected.context.get_stream(name).await;
        let stream = found.map_err(|error| self.explain(&format!("the stream {name}"), &error))?;
        let config = &stream.cached_info().config;
        // Otherwise the subjects in the stream are not those in its settings.
        let is_plain = config.sources.as_ref().is_none_or(Vec::is_empty)
            && config.mirror.is_none()
            && config.subject_transform.is_none();
        let wanted = subject.and_then(|subject| subject.parse::<Pattern>().ok());
        if let Some(wanted) = wanted.filter(|_| is_plain) {
            let mut own = config.subjects.iter().map(|own| own.parse::<Pattern>());
            if !own.any(|own| own.map_or(true, |own| own.overlaps(&wanted))) {
                return Err(ServerError::new(format!(
                    "the stream {name} does not store {wanted}, but only {}",
                    config.subjects.join(", ")
                )));
            }
        }
        Ok(stream)
    }

    /// The subjects of a stream, and whether it is a work queue.
    ///
    /// # Errors
    /// The stream does not exist or cannot contain messages on `subject`, or the server does not answer.
    pub async fn describe(
        &self,
        name: &str,
        subject: Option<&str>,
    ) -> Result<(Vec<String>, bool), ServerError> {
        let stream = self.stream(name, subject).await?;
        let config = &stream.cached_info().config;
        let is_queue = config.retention == RetentionPolicy::WorkQueue;
        Ok((config.subjects.clone(), is_queue))
    }

    /// The number of messages that a consumer has not confirmed.
    ///
    /// # Errors
    /// The consumer does not exist, or the server does not answer.
    pub async fn backlog(&self, stream: &str, consumer: &str) -> Result<u64, ServerError> {
        let found = self.stream(stream, None).await?;
        let info = found.consumer_info(consumer).await;
        let info = info.map_err(|error| self.explain(consumer, &error))?;
        Ok(info.num_pending + info.num_ack_pending as u64)
    }

    fn events(&self, source: Source) -> IncomingEvents {
        IncomingEvents {
            source,
            context: self.connected.context.clone(),
            prefix: None,
            held: BTreeMap::new(),
            is_handling: false,
        }
    }

    /// Receives the messages that are published on a subject from now on.
    ///
    /// # Errors
    /// The server does not answer, or forbids the subject.
    pub async fn subscribe(&self, subject: &str) -> Result<IncomingEvents, ServerError> {
        let subscription = self.raw.subscribe(subject);
        self.raw.round_trip().await.map_err(ServerError::new)?;
        let name = self.connected.client.new_inbox();
        Ok(self.events(Source::Subject(self.raw.clone(), subscription, name, 0)))
    }

    /// Receives the unconfirmed messages of a stream, in its order. Calls `registered` as soon as the stream keeps a position for them.
    ///
    /// # Errors
    /// The server does not answer, or refuses the consumer.
    pub async fn read(
        &self,
        reading: StreamReading<'_>,
        registered: impl FnOnce(),
    ) -> Result<IncomingEvents, ServerError> {
        let consumer = self.consumer(reading).await?;
        registered();
        let domain = self.connected.login.credentials.domain.as_ref();
        let api = domain.map_or_else(|| "$JS.API.".to_owned(), |name| format!("$JS.{name}.API."));
        let deliveries = Deliveries::new(
            (self.raw.clone(), &self.connected.client, api),
            &consumer,
            None,
        );
        let delivered = consumer.delivered;
        let mut events = self.events(Source::Consumer(
            deliveries.into(),
            delivered.consumer_sequence,
        ));
        // The server repeats what the last leader has not confirmed only later, behind newer messages. A new consumer would begin in
        // order, but without the old one the stream could delete these messages.
        let end = Instant::now() + consumer.config.ack_wait + ARRIVAL_MAX;
        while events.held.range(..=delivered.stream_sequence).count() < consumer.num_ack_pending {
            let Ok(event) = timeout_at(end, events.receive()).await else {
                break;
            };
            let event = event?;
            events.held.insert(event.sequence, event);
        }
        Ok(events)
    }

    async fn consumer(&self, reading: StreamReading<'_>) -> Result<Info, ServerError> {
        let stream = self.stream(reading.stream, reading.subject).await?;
        let about = format!(
            "the consumer {} of the stream {}",
            reading.consumer, reading.stream
        );
        let filter = reading.subject.unwrap_or_default();
        let deliver_policy = match stream.consumer_info(reading.consumer).await {
            Ok(known) if known.config.filter_subject == filter => return Ok(known),
            Ok(known) => known.config.deliver_policy,
            Err(error) if error.kind() != ConsumerInfoErrorKind::NotFound => {
                return Err(self.explain(&about, &error));
            }
            Err(_) if reading.only_new => DeliverPolicy::New,
            Err(_) => DeliverPolicy::All,
        };
        let config = PullConfig {
            durable_name: Some(reading.consumer.to_owned()),
            description: Some("The position of a Manes ledger in this stream.".to_owned()),
            filter_subject: filter.to_owned(),
            deliver_policy,
            ack_policy: AckPolicy::Explicit,
            ack_wait: CONFIRM_MAX,
            ..PullConfig::default()
        };
        let created = stream.create_consumer(config).await;
        let created = created.map_err(|error| self.explain(&about, &error))?;
        Ok(created.cached_info().clone())
    }
}
