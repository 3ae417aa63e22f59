//! The events of a ledger as messages for other programs, in both directions.
//!
//! Any program can publish a message on `manes.NAME.in.TOPIC`. It becomes an event on this topic. Every
//! event of the ledger is published on `manes.NAME.out.TOPIC`. Each direction has a stream of its own, so
//! nothing is lost while no host leads. `user_server` does the same for the subjects and streams that a manifest names.

mod held;
mod moving;
mod outgoing;
mod progress;
mod publisher;
mod pull;
mod reader;
mod subjects;
mod survey;
mod user_server;

pub use outgoing::OutgoingEvents;
pub use publisher::{FailedBatch, OutgoingMessage, Publisher};
pub use reader::StreamReader;
pub use user_server::{StreamReading, UserServer};

pub use progress::{LossCause, LostMessages, SourcePosition, SourceProgress, StreamLook};
pub use survey::{LastRestore, StreamStart, StreamSurvey};

use crate::connect::{describe, failed};
use crate::nats::NatsServer;
use crate::raw::{RawClient, RawMessage, RawSubscription};
use crate::server::ServerError;
use crate::settings::{self, stream_of};
use crate::sizes;
use async_nats::HeaderMap;
use async_nats::jetstream::consumer::{
    AckPolicy, Consumer, FromConsumer as _, pull::Config as PullConfig,
};
use async_nats::jetstream::stream::{Config, DiscardPolicy, Info, RetentionPolicy, Stream};
use async_nats::jetstream::{AckKind, Context, Message};
use bytes::Bytes;
use held::Held;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout_at};

/// Time after which the server delivers a message again that no host has confirmed.
const CONFIRM_MAX: Duration = Duration::from_secs(10);
/// Time in which a server removes a confirmed message from its queue.
const REMOVAL_MAX: Duration = Duration::from_secs(3);
/// Name of the consumer of the incoming messages.
const CONSUMER: &str = "leader";
const MISSED: &str = "a message was lost on its way, or went to another host";
/// Upper bound for the size of a message's headers.
pub(crate) const HEADERS_BYTES: usize = 1024;

/// Messages of other programs that wait to become events. Each arrives for the first time after all earlier ones that
/// are still unconfirmed.
#[derive(Debug)]
pub struct IncomingEvents {
    source: Source,
    context: Context,
    /// The part of a subject before the topic. A message on the user's own subject has none.
    prefix: Option<String>,
    /// Messages that have waited for earlier ones.
    held: Held<IncomingEvent>,
    /// True while the caller handles a message, which is until it asks for the next one.
    is_handling: bool,
}

#[derive(Debug)]
enum Source {
    /// With the number of the last delivery. The server also counts repeated ones.
    Consumer(Box<pull::Deliveries>, u64),
    /// With a name for this subscription, and the number of its messages.
    Subject(RawClient, RawSubscription, String, u64),
}

/// A message of another program. A stream delivers it again until it is confirmed.
#[derive(Debug)]
pub struct IncomingEvent {
    /// Topic of the event.
    pub topic: String,
    /// Identifies the message, also when it is delivered again.
    pub id: String,
    /// True if the sender has chosen it.
    pub has_own_id: bool,
    /// Its position in the stream.
    pub sequence: u64,
    /// The time at which the stream has stored it, and the number of this delivery. Both are 0 on a plain subject.
    pub time_ns: u64,
    pub delivery: u64,
    /// The MIME type, if the message has one.
    pub content_type: Option<String>,
    /// The headers, by their names in lower case.
    pub headers: BTreeMap<String, String>,
    pub data: Bytes,
    /// Says which header is missing in `headers`, if it matters.
    pub unreadable: Option<String>,
    /// The names of the other headers that are missing there.
    pub skipped: Vec<String>,
    message: Message,
    /// Its share of the bytes that its subscription may have in this process, in whichever queue it waits.
    _room: Option<OwnedSemaphorePermit>,
}

impl IncomingEvents {
    pub(crate) async fn open(server: Arc<NatsServer>) -> Result<Self, ServerError> {
        let consumer = consumer_from_start(&open_queue(&server, server.name()).await?).await?;
        let info = consumer.cached_info();
        let link = (
            server.raw_client().await?,
            server.client(),
            server.api_subject(""),
        );
        let deliveries = pull::Deliveries::new(link, info, Some(server.clone()));
        Ok(Self {
            source: Source::Consumer(deliveries.into(), info.delivered.consumer_sequence),
            context: server.context().clone(),
            prefix: Some(server.subject("in.")),
            held: Held::new(),
            is_handling: false,
        })
    }

    /// The server stops delivering while this many messages are unconfirmed.
    #[must_use]
    pub fn unconfirmed_max(&self) -> usize {
        match &self.source {
            Source::Consumer(deliveries, _) => deliveries.unconfirmed_max,
            Source::Subject(..) => usize::MAX,
        }
    }

    /// Adds each message that a plain subject loses to `counter`, including those that still wait when this value is dropped.
    pub fn count_losses_in(&self, counter: &Arc<AtomicU64>) {
        if let Source::Subject(client, ..) = &self.source {
            client.count_dropped_in(counter);
        }
    }

    /// Waits for the next message.
    ///
    /// # Errors
    /// The server did not answer, or a message was lost on its way. Open the messages again.
    pub async fn next(&mut self) -> Result<IncomingEvent, ServerError> {
        self.is_handling = false;
        let next = self.next_in_order().await;
        self.is_handling = next.is_ok();
        next
    }

    async fn next_in_order(&mut self) -> Result<IncomingEvent, ServerError> {
        let mut end = None;
        loop {
            if let Some(event) = self.held.pop() {
                return Ok(event);
            }
            if !self.held.is_owed() {
                return self.receive().await;
            }
            let patience = self.held.patience;
            let until = *end.get_or_insert_with(|| Instant::now() + patience);
            let event = timeout_at(until, self.receive()).await;
            let event = event.map_err(|_| ServerError::new(MISSED))??;
            self.held.insert(event.sequence, event.bytes(), event);
        }
    }

    async fn receive(&mut self) -> Result<IncomingEvent, ServerError> {
        let RawMessage {
            message,
            unreadable,
            skipped,
            room,
        } = self.source.next().await?;
        let context = self.context.clone();
        let message = Message { message, context };
        let header = |name: &str| {
            let headers = message.headers.as_ref()?;
            Some(headers.get(name)?.as_str().to_owned())
        };
        let (sequence, position) = self.source.count(&message)?;
        let (time_ns, delivery) = message.info().map_or((0, 0), |info| {
            (survey::nanos(info.published), info.consumer_sequence)
        });
        let id = match (&self.prefix, &self.source) {
            // The user's stream has decided which messages are repetitions.
            (None, Source::Consumer(..)) => None,
            (prefix, _) => header("Nats-Msg-Id").or_else(|| {
                let is_partition = prefix.as_ref().is_some_and(|prefix| prefix.contains('~'));
                header(moving::ID_HEADER).filter(|_| is_partition)
            }),
        };
        let prefix = self.prefix.as_deref().unwrap_or_default();
        let headers = headers_of(&message);
        Ok(IncomingEvent {
            // An operator may have given the stream further subjects.
            topic: message
                .subject
                .strip_prefix(prefix)
                .unwrap_or_default()
                .to_owned(),
            has_own_id: id.is_some(),
            id: id.unwrap_or(position),
            sequence,
            time_ns,
            delivery,
            content_type: headers.get("content-type").cloned(),
            headers,
            data: message.payload.clone(),
            unreadable,
            skipped,
            message,
            _room: room,
        })
    }
}

impl Drop for IncomingEvents {
    fn drop(&mut self) {
        if let Source::Subject(client, subscription, ..) = &self.source {
            let waiting = subscription.messages.len() as u64 + u64::from(self.is_handling);
            if let lost @ 1.. = client.add_dropped(waiting) {
                tracing::error!(
                    "{lost} messages on a plain subject are lost, because its section has ended before they became events; a stream would keep them"
                );
            }
        }
    }
}

impl Source {
    async fn next(&mut self) -> Result<RawMessage, ServerError> {
        match self {
            Self::Consumer(deliveries, _) => deliveries.next().await,
            Self::Subject(_, subscription, ..) => {
                let next = subscription.messages.recv().await;
                let mut next = next.ok_or_else(|| ServerError::new(crate::connect::NO_ANSWER))?;
                // A confirmation would look like the answer to a request.
                next.message.reply = None;
                Ok(next)
            }
        }
    }

    /// Counts a message. Returns its position, and an id that only this message has.
    fn count(&mut self, message: &Message) -> Result<(u64, String), ServerError> {
        match self {
            Self::Consumer(_, delivered) => {
                let info = message.info().map_err(|error| failed(&*error))?;
                if info.consumer_sequence != *delivered + 1 {
                    return Err(ServerError::new(MISSED));
                }
                *delivered = info.consumer_sequence;
                // The sequence numbers begin again if the stream is created again.
                let time = info.published.unix_timestamp_nanos();
                let sequence = info.stream_sequence;
                Ok((sequence, format!("message-{sequence}-{time}")))
            }
            Self::Subject(_, _, name, count) => {
                *count += 1;
                Ok((*count, format!("{name}.{count}")))
            }
        }
    }
}

impl IncomingEvent {
    /// The whole subject of the message.
    #[must_use]
    pub fn subject(&self) -> &str {
        &self.message.subject
    }

    /// The size of the message, with its subject and its headers.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.message.length
    }

    /// False for a message on a plain subject, which cannot be delivered again.
    #[must_use]
    pub fn is_stored(&self) -> bool {
        self.message.reply.is_some()
    }

    /// True if the server has written this message to note that others have expired or were removed.
    #[must_use]
    pub fn is_marker(&self) -> bool {
        self.data.is_empty() && self.headers.contains_key("nats-marker-reason")
    }

    /// The values of a header, with commas between them. The case of its name does not matter.
    #[must_use]
    pub fn header(&self, wanted: &str) -> Option<String> {
        let headers = self.message.headers.iter().flat_map(HeaderMap::iter);
        let found = headers.filter(|(name, _)| name.to_string().eq_ignore_ascii_case(wanted));
        let values = Vec::from_iter(
            found
                .flat_map(|(_, values)| values)
                .map(|value| value.as_str()),
        );
        (!values.is_empty()).then(|| values.join(","))
    }

    /// Confirms that the event or the message itself is in the ledger. If this fails,
    /// the message is delivered again, with the same id.
    pub async fn confirm(self) {
        self.answer(AckKind::Ack).await;
    }

    /// Lets the server deliver the message again after `delay`.
    pub async fn delay(self, delay: Duration) {
        self.answer(AckKind::Nak(Some(delay))).await;
    }

    async fn answer(self, kind: AckKind) {
        if self.is_stored()
            && let Err(error) = self.message.ack_with(kind).await
        {
            tracing::debug!(%error, "cannot confirm a message; it will be delivered again");
        }
    }
}

/// A consumer that begins with the first unconfirmed message.
///
/// The server would repeat what an earlier leader has received only after [`CONFIRM_MAX`], behind newer messages. A work queue
/// contains exactly the unconfirmed messages, so a new consumer gets them at once and in order.
async fn consumer_from_start(stream: &Stream) -> Result<Consumer<PullConfig>, ServerError> {
    let config = PullConfig {
        durable_name: Some(CONSUMER.to_owned()),
        ack_policy: AckPolicy::Explicit,
        ack_wait: CONFIRM_MAX,
        ..PullConfig::default()
    };
    let consumer = stream.get_or_create_consumer(CONSUMER, config).await;
    let consumer = consumer.map_err(failed)?;
    let info = consumer.cached_info();
    // An operator may have created another kind of stream, which would repeat or lose its messages.
    let is_queue = stream.cached_info().config.retention == RetentionPolicy::WorkQueue;
    if info.num_ack_pending == 0 || !is_queue {
        return Ok(consumer);
    }
    let config = PullConfig::try_from_consumer_config(info.config.clone());
    let config = config.map_err(|error| failed(&*error))?;
    stream.delete_consumer(CONSUMER).await.map_err(|error| {
        ServerError::new(format!(
            "{}, or this user may not publish on $JS.API.CONSUMER.DELETE.{}.{CONSUMER}",
            describe(&error),
            info.stream_name
        ))
    })?;
    let consumer = stream.create_consumer(config).await;
    let consumer = consumer.map_err(failed)?;
    match consumer.cached_info().num_ack_pending {
        0 => Ok(consumer),
        _ => Err(ServerError::new(MISSED)),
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

/// A limit in the settings of a stream or a consumer, where only a positive number limits anything.
fn limit(setting: i64) -> usize {
    usize::try_from(setting)
        .ok()
        .filter(|limit| *limit > 0)
        .unwrap_or(usize::MAX)
}

/// The settings that both streams share.
fn settings(server: &NatsServer, name: &str, direction: &str) -> Config {
    Config {
        name: format!("{}_{direction}", stream_of(name)),
        subjects: vec![format!("manes.{name}.{direction}.>")],
        num_replicas: server.replicas(),
        ..Config::default()
    }
}

/// The stream with the incoming messages of the ledger `name`.
async fn open_queue(server: &NatsServer, name: &str) -> Result<Stream, ServerError> {
    let config = Config {
        retention: RetentionPolicy::WorkQueue,
        discard: DiscardPolicy::New,
        max_bytes: sizes::of_events(server.max_bytes()).unwrap_or_default(),
        ..settings(server, name, "in")
    };
    let opened = server.context().get_or_create_stream(config).await;
    opened.map_err(failed)
}

impl NatsServer {
    /// Finds the stream of the incoming messages, and its consumer.
    pub(crate) async fn survey_incoming(&self) -> Result<Box<StreamSurvey>, ServerError> {
        let stream = open_queue(self, self.name()).await?;
        let found = StreamSurvey::of(stream, CONSUMER, "").await;
        let mut found = found.map_err(|error| ServerError::new(describe(&*error)))?;
        let home = self.context().get_stream(stream_of(self.name())).await;
        found.home_ns = survey::nanos(home.map_err(failed)?.cached_info().created);
        Ok(found)
    }

    /// The number of messages that wait to become events, and what endangers them.
    pub(crate) async fn backlog(&self) -> Result<(u64, Option<String>), ServerError> {
        let stream = self
            .context()
            .get_stream(format!("{}_in", stream_of(self.name())))
            .await;
        let stream = stream.map_err(failed)?;
        let info = stream.cached_info();
        let danger = settings::leak(&info.config)
            .or_else(|| settings::shortage(&info.config, info.state.bytes));
        let danger = match danger {
            None => damaged_message(&stream).await?,
            danger => danger,
        };
        Ok((info.state.messages, danger))
    }
}

/// Says so if the server has passed over a waiting message, as it does with one that it cannot read from its disk.
async fn damaged_message(stream: &Stream) -> Result<Option<String>, ServerError> {
    let Info { config, state, .. } = stream.cached_info();
    let first = state.first_sequence;
    if state.messages == 0 || config.retention != RetentionPolicy::WorkQueue {
        return Ok(None);
    }
    let consumer = stream.consumer_info(CONSUMER).await;
    if !consumer.is_ok_and(|consumer| consumer.ack_floor.stream_sequence >= first) {
        return Ok(None);
    }
    for pause in [Duration::ZERO, REMOVAL_MAX] {
        tokio::time::sleep(pause).await;
        let now = stream.get_info().await.map_err(failed)?.state;
        if now.messages == 0 || now.first_sequence != first {
            return Ok(None);
        }
    }
    Ok(Some(format!(
        "the NATS server cannot deliver message {first} of the stream {}, so it has not become an event. Let its sender repeat it, \
         and remove it with `nats stream purge {0} --seq {}`",
        config.name,
        first + 1
    )))
}
