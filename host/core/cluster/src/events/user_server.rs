//! The user's own subjects and streams. The host adds a consumer to such a stream, and changes nothing else.

use super::held::Held;
use super::progress::SourcePosition;
use super::pull::Deliveries;
use super::subjects::check_stored;
use super::survey::{StreamStart, StreamSurvey};
use super::{IncomingEvents, Source};
use crate::address::{Credentials, SharedAddress};
use crate::connect::{ConnectError, Connected, describe, failed};
use crate::raw::RawClient;
use crate::server::ServerError;
use async_nats::jetstream::consumer::{AckPolicy, DeliverPolicy, Info, pull::Config as PullConfig};
use async_nats::jetstream::context::ConsumerInfoErrorKind;
use async_nats::jetstream::stream::{RetentionPolicy, Stream};
use futures_util::StreamExt as _;
use manes_policy::topic::Pattern;
use serde_json::{Value, json};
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
    /// The name of the durable consumer.
    pub consumer: &'a str,
    pub start: Option<StreamStart>,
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
        // A transform changes a subject only after the stream has accepted the message.
        if config.subject_transform.is_none() {
            check_stored(config, subject.unwrap_or_default())?;
        }
        Ok(stream)
    }

    /// A stream that can get messages on `subject`, by which a reader filters it.
    async fn source(&self, name: &str, subject: Option<&str>) -> Result<Stream, ServerError> {
        let stream = self.stream(name, None).await?;
        check_stored(&stream.cached_info().config, subject.unwrap_or_default())?;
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
        let stream = self.source(name, subject).await?;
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

    /// True if the stream has a consumer with this name.
    ///
    /// # Errors
    /// The server does not answer, or lacks the stream.
    pub async fn has_consumer(&self, stream: &str, consumer: &str) -> Result<bool, ServerError> {
        let found = self.stream(stream, None).await?;
        match found.consumer_info(consumer).await {
            Ok(_) => Ok(true),
            Err(error) if error.kind() == ConsumerInfoErrorKind::NotFound => Ok(false),
            Err(error) => Err(self.explain(&about(consumer, stream), &error)),
        }
    }

    fn events(&self, source: Source) -> IncomingEvents {
        IncomingEvents {
            source,
            context: self.connected.context.clone(),
            prefix: None,
            held: Held::new(),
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

    /// Finds the stream and the consumer.
    ///
    /// # Errors
    /// The server does not answer, or lacks the stream.
    pub async fn survey(
        &self,
        reading: StreamReading<'_>,
    ) -> Result<Box<StreamSurvey>, ServerError> {
        let stream = self.source(reading.stream, reading.subject).await?;
        let subject = reading.subject.unwrap_or_default();
        let found = StreamSurvey::of(stream, reading.consumer, subject).await;
        let what = about(reading.consumer, reading.stream);
        let mut survey = found.map_err(|error| self.explain(&what, &*error))?;
        let listed = Box::pin(survey.list_gaps(&self.connected.context)).await;
        listed.map_err(|error| self.explain(&what, &*error))?;
        Ok(survey)
    }

    /// Refuses the first reading of a stream if its `start` is missing or impossible.
    ///
    /// # Errors
    /// The error names the cure.
    pub async fn check_start(&self, reading: StreamReading<'_>) -> Result<(), ServerError> {
        let name = reading.stream;
        let request = json!({ "subjects_filter": reading.subject.unwrap_or_default() });
        let context = &self.connected.context;
        let found: Result<Value, _> = context
            .request(format!("STREAM.INFO.{name}"), &request)
            .await;
        let found = found.map_err(|error| self.explain(&format!("the stream {name}"), &error))?;
        let stored = match reading.subject {
            None => found.pointer("/state/messages").and_then(Value::as_u64),
            Some(_) => (found.pointer("/state/subjects").and_then(Value::as_object))
                .map(|subjects| subjects.values().filter_map(Value::as_u64).sum::<u64>()),
        };
        let retention = found.pointer("/config/retention").and_then(Value::as_str);
        let is_queue = retention == Some("workqueue");
        let why = match (reading.start, stored.unwrap_or_default()) {
            _ if retention.is_none() => format!("the server does not describe the stream {name}"),
            (Some(StreamStart::New), _) if is_queue => format!(
                "the stream {name} is a work queue, in which NATS lets no reader skip messages; write start = \"all\""
            ),
            (None, count @ 1..) => format!(
                "the stream {name} already has {count} messages, so a new section must say where it starts; add start = \"all\" to begin a flow for each of them{}",
                if is_queue {
                    ""
                } else {
                    ", or start = \"new\" to skip them"
                }
            ),
            _ => return Ok(()),
        };
        Err(ServerError::new(why))
    }

    /// Says what keeps a host from reading a stream, without changing anything. `is_own` recognises the name of its consumer.
    ///
    /// # Errors
    /// The error names the cure.
    pub async fn check_reading(
        &self,
        reading: StreamReading<'_>,
        is_own: impl Fn(&str) -> bool,
        has_position: bool,
    ) -> Result<(), ServerError> {
        let name = reading.stream;
        let stream = self.source(name, reading.subject).await?;
        let config = &stream.cached_info().config;
        let limits = config.consumer_limits.as_ref();
        if config.retention == RetentionPolicy::Interest
            && limits.is_some_and(|limits| !limits.inactive_threshold.is_zero())
        {
            return Err(ServerError::new(format!(
                "the stream {name} removes an idle consumer, and with it the unread messages; remove inactive_threshold from its consumer_limits"
            )));
        }
        let (mut listed, mut others) = (stream.consumers(), Vec::new());
        while let Some(consumer) = listed.next().await {
            match consumer {
                Ok(consumer) if !is_own(&consumer.name) => others.push(consumer),
                // A host needs no permission to list consumers, so there may be one of its own.
                _ => return Ok(()),
            }
        }
        let overlaps = |other: &String| {
            let read = reading.subject.unwrap_or(">").parse::<Pattern>();
            matches!((read, other.parse::<Pattern>()), (Ok(read), Ok(other)) if read.overlaps(&other))
        };
        let rival = others.iter().find(|other| {
            let (one, several) = (&other.config.filter_subject, &other.config.filter_subjects);
            (one.is_empty() && several.is_empty()) || overlaps(one) || several.iter().any(overlaps)
        });
        if let Some(rival) = rival.filter(|_| config.retention == RetentionPolicy::WorkQueue) {
            return Err(ServerError::new(format!(
                "the stream {name} is a work queue whose consumer {} already takes these messages; remove it, or choose another `subject`",
                rival.name
            )));
        }
        match has_position {
            true => Ok(()),
            false => self.check_start(reading).await,
        }
    }

    /// Receives the unconfirmed messages of a consumer, in the order of its stream.
    ///
    /// # Errors
    /// The server does not answer.
    pub async fn read(&self, consumer: Box<Info>) -> Result<IncomingEvents, ServerError> {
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
        events.held.patience = consumer.config.ack_wait + ARRIVAL_MAX;
        let end = Instant::now() + events.held.patience;
        while events.held.count(delivered.stream_sequence) < consumer.num_ack_pending {
            let Ok(event) = timeout_at(end, events.receive()).await else {
                break;
            };
            let event = event?;
            events.held.insert(event.sequence, event.bytes(), event);
        }
        Ok(events)
    }

    /// Makes sure that the stream has a consumer which delivers all messages from `position` on.
    ///
    /// # Errors
    /// The server does not answer, or refuses the consumer.
    pub async fn register(
        &self,
        survey: &StreamSurvey,
        position: &SourcePosition,
    ) -> Result<Box<Info>, ServerError> {
        let (stream, name) = (&survey.stream, survey.name.as_str());
        let policy = survey.policy(position)?;
        // Such a stream deletes the messages for which no consumer waits.
        let is_fleeting = survey.retention() == RetentionPolicy::Interest;
        let keeper = format!("{name}~keeper");
        let consumer = match &survey.consumer {
            Some(_) if position.must_rewind => {
                if is_fleeting {
                    self.create(survey, &keeper, policy).await?;
                }
                stream.delete_consumer(name).await.map_err(|error| {
                    ServerError::new(format!(
                        "{} is ahead of the ledger, and cannot be replaced ({}); let this user publish on $JS.API.CONSUMER.DELETE.{2}.*, or run `nats consumer rm {2} {name}`",
                        about(name, &position.stream),
                        describe(&error),
                        position.stream
                    ))
                })?;
                self.create(survey, name, policy).await?
            }
            Some(known) if known.config.filter_subject == survey.subject => Box::new(known.clone()),
            Some(known) => {
                self.create(survey, name, known.config.deliver_policy)
                    .await?
            }
            None => self.create(survey, name, policy).await?,
        };
        if is_fleeting
            && stream.consumer_info(&keeper).await.is_ok()
            && let Err(error) = stream.delete_consumer(&keeper).await
        {
            let what = about(&keeper, &position.stream);
            tracing::warn!("cannot delete {what}, which is no longer needed: {error}");
        }
        Ok(consumer)
    }

    async fn create(
        &self,
        survey: &StreamSurvey,
        name: &str,
        deliver_policy: DeliverPolicy,
    ) -> Result<Box<Info>, ServerError> {
        let config = PullConfig {
            durable_name: Some(name.to_owned()),
            description: Some("The position of a Manes ledger in this stream.".to_owned()),
            filter_subject: survey.subject.clone(),
            deliver_policy,
            ack_policy: AckPolicy::Explicit,
            ack_wait: CONFIRM_MAX,
            ..PullConfig::default()
        };
        let what = about(name, &survey.stream.cached_info().config.name);
        let created = Box::pin(survey.stream.create_consumer(config)).await;
        let created = created.map_err(|error| self.explain(&what, &error))?;
        Ok(Box::new(created.cached_info().clone()))
    }
}

fn about(consumer: &str, stream: &str) -> String {
    format!("the consumer {consumer} of the stream {stream}")
}
