//! Publishes messages on the user's own subjects, many in each round trip.

use super::outgoing::{BATCH_BYTES, BATCH_EVENTS};
use super::{StreamReader, UserServer};
use crate::forbidden::ForbiddenSubjects;
use crate::server::ServerError;
use async_nats::jetstream::context::PublishAckFuture;
use async_nats::jetstream::message::PublishMessage;
use async_nats::jetstream::stream::{Config, DiscardPolicy, RetentionPolicy, StorageType};
use manes_policy::topic::Pattern;
use std::fmt::Display;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// The largest headers that a stream stores.
const HEAD_BYTES_MAX: usize = 65_535;
/// The time for all further answers of a batch, after one of its messages has failed.
const REST_MAX: Duration = Duration::from_secs(5);
/// An event that is larger than a stream which refuses it waits until this age, because an operator may enlarge the stream.
const OVERSIZED_WAIT: Duration = Duration::from_secs(60);

/// A message for an event.
#[derive(Debug)]
pub struct OutgoingMessage {
    /// The number of the event's record.
    pub record: u64,
    pub subject: String,
    /// Their values must not contain line breaks.
    pub headers: Vec<(String, String)>,
    pub data: Vec<u8>,
    /// The time since the event was recorded.
    pub age: Duration,
}

/// A batch of which not all messages have arrived.
#[derive(Debug)]
pub struct FailedBatch {
    /// The record of the first message that must be sent again.
    pub record: u64,
    /// The later records whose messages the stream has confirmed.
    pub confirmed: Vec<u64>,
    /// The records, with their subjects, whose messages this user may not publish. It is empty unless the first one is among them.
    pub forbidden: Vec<(u64, String)>,
    pub error: ServerError,
}

/// A message of the present batch.
#[derive(Debug)]
struct Sent {
    record: u64,
    subject: String,
    /// The answer of the stream, if there is one.
    answer: Option<PublishAckFuture>,
}

/// What the server has done with a message.
enum Outcome {
    Arrived,
    Forbidden,
    Failed(ServerError),
}

/// After an error other than a forbidden subject, create it again.
#[derive(Debug)]
pub struct Publisher {
    server: UserServer,
    /// The stream that has to confirm each message.
    stream: Option<String>,
    /// The subjects of the section.
    subjects: String,
    /// The settings of the stream, as they were last read.
    settings: Option<Config>,
    /// The number of its consumers at that time.
    consumers: usize,
    batch: Vec<Sent>,
    forbidden: ForbiddenSubjects,
    bytes: usize,
    /// False until a message has arrived. A stream that keeps refusing one message must not get the later ones again and again.
    has_succeeded: bool,
}

impl Publisher {
    /// # Errors
    /// The stream does not exist, or stores no message on `subjects`.
    pub async fn open(
        server: UserServer,
        stream: Option<&str>,
        subjects: &str,
    ) -> Result<Self, ServerError> {
        let forbidden = server
            .connected
            .forbidden
            .get_or_init(ForbiddenSubjects::new)
            .clone();
        server.raw.report_to(forbidden.clone());
        let mut publisher = Self {
            server,
            stream: stream.map(str::to_owned),
            subjects: subjects.to_owned(),
            settings: None,
            consumers: 0,
            batch: Vec::new(),
            forbidden,
            bytes: 0,
            has_succeeded: false,
        };
        publisher.read_settings().await?;
        Ok(publisher)
    }

    async fn read_settings(&mut self) -> Result<(), ServerError> {
        let Some(name) = &self.stream else {
            return Ok(());
        };
        let found = self.server.stream(name, Some(&self.subjects)).await?;
        let settings = found.cached_info().config.clone();
        if !takes(&settings, &self.subjects) {
            return Err(ServerError::new(format!(
                "the stream {name} has no subject of its own for {}; name the stream that has one",
                self.subjects
            )));
        }
        self.settings = Some(settings);
        self.consumers = found.cached_info().state.consumer_count;
        Ok(())
    }

    /// The time for which the stream recognises a repeated message, if there is a stream.
    #[must_use]
    pub fn duplicate_window(&self) -> Option<Duration> {
        self.settings
            .as_ref()
            .map(|settings| settings.duplicate_window)
    }

    /// True if the stream confirms each message and keeps none.
    #[must_use]
    pub fn discards_all(&self) -> bool {
        let retention = self.settings.as_ref().map(|settings| settings.retention);
        retention == Some(RetentionPolicy::Interest) && self.consumers == 0
    }

    /// True if the present batch has a message.
    #[must_use]
    pub const fn has_sent(&self) -> bool {
        !self.batch.is_empty()
    }

    /// Shows the messages on the section's subjects, if there is a stream.
    #[must_use]
    pub fn reader(&self) -> Option<StreamReader<'_>> {
        let settings = self.settings.as_ref()?;
        Some(StreamReader {
            context: &self.server.connected.context,
            stream: &settings.name,
            subjects: match settings.subject_transform {
                Some(_) => ">",
                None => self.subjects.as_str(),
            },
            server: Some(&self.server),
            duplicate_window: settings.duplicate_window,
        })
    }

    /// The reason why a message with headers and data of these sizes can never be published.
    fn objection(&self, subject: &str, head: usize, data: usize, age: Duration) -> Option<String> {
        let settings = self.settings.as_ref();
        if let Some(settings) = settings.filter(|settings| !takes(settings, subject)) {
            let name = &settings.name;
            return Some(format!("the stream {name} does not store {subject}"));
        }
        let own = settings.map_or(usize::MAX, |settings| bytes_max(settings, subject, age));
        let bytes_max = own.min(self.server.connected.client.max_payload());
        let exceeded = (head + data > bytes_max).then_some(bytes_max);
        let exceeded = exceeded.or((head > HEAD_BYTES_MAX).then_some(HEAD_BYTES_MAX));
        exceeded.map(too_large)
    }

    /// True if the batch must be [finished](Self::finish_batch) before the next message.
    #[must_use]
    pub const fn is_batch_full(&self) -> bool {
        !self.has_succeeded || self.batch.len() >= BATCH_EVENTS || self.bytes >= BATCH_BYTES
    }

    /// Sends a message, and does not wait for the server. Returns a reason instead if a repetition would be refused too.
    ///
    /// # Errors
    /// The client did not take the message.
    pub async fn send(&mut self, message: OutgoingMessage) -> Result<Option<String>, ServerError> {
        let OutgoingMessage {
            record,
            subject,
            headers,
            data,
            age,
        } = message;
        let head = head(&headers);
        if self
            .objection(&subject, head.len(), data.len(), age)
            .is_some()
        {
            // An operator may have changed the stream meanwhile.
            self.read_settings().await?;
            if let Some(why) = self.objection(&subject, head.len(), data.len(), age) {
                return Ok(Some(why));
            }
        }
        self.bytes += data.len();
        let mut answer = None;
        if self.stream.is_some() {
            let message = headers
                .iter()
                .fold(PublishMessage::build(), |message, (name, value)| {
                    message.header(name.as_str(), value.as_str())
                });
            let context = &self.server.connected.context;
            let sent = context
                .send_publish(subject.clone(), message.payload(data.into()))
                .await;
            answer = Some(sent.map_err(|error| self.server.explain(&subject, &error))?);
        } else {
            self.server.raw.publish_with_head(&subject, &head, &data);
        }
        self.batch.push(Sent {
            record,
            subject,
            answer,
        });
        Ok(None)
    }

    /// Waits until the stream has stored the sent messages, or else until the server has passed them on.
    ///
    /// # Errors
    /// A message was refused, or got no answer.
    pub async fn finish_batch(&mut self) -> Result<(), FailedBatch> {
        self.bytes = 0;
        let batch = std::mem::take(&mut self.batch);
        let Some(record) = batch.first().map(|first| first.record) else {
            return Ok(());
        };
        let batch_from = |record, error| FailedBatch {
            record,
            confirmed: Vec::new(),
            forbidden: Vec::new(),
            error,
        };
        if self.stream.is_none() {
            let passed = self.server.raw.round_trip().await;
            passed.map_err(|why| batch_from(record, ServerError::new(why)))?;
        }
        let (mut failed, mut end) = (None::<FailedBatch>, None::<Instant>);
        for Sent {
            record,
            subject,
            answer,
        } in batch
        {
            let outcome = self.outcome(&subject, answer);
            let outcome = match end {
                None => outcome.await,
                Some(end) => match timeout_at(end, outcome).await {
                    Ok(outcome) => outcome,
                    Err(_) => continue,
                },
            };
            match outcome {
                Outcome::Arrived => {
                    self.has_succeeded = true;
                    if let Some(failed) = &mut failed {
                        failed.confirmed.push(record);
                    }
                }
                Outcome::Forbidden => {
                    let failed =
                        failed.get_or_insert_with(|| batch_from(record, violation(&subject)));
                    if failed.record == record || !failed.forbidden.is_empty() {
                        failed.forbidden.push((record, subject));
                    }
                }
                Outcome::Failed(error) => {
                    failed.get_or_insert_with(|| batch_from(record, error));
                    end.get_or_insert_with(|| Instant::now() + REST_MAX);
                }
            }
        }
        self.forbidden.clear();
        failed.map_or(Ok(()), Err)
    }

    /// Without a stream, the server must already have handled the message.
    async fn outcome(&self, subject: &str, answer: Option<PublishAckFuture>) -> Outcome {
        let Some(answer) = answer else {
            return match self.forbidden.has(subject) {
                true => Outcome::Forbidden,
                false => Outcome::Arrived,
            };
        };
        let answer = tokio::select! {
            biased;
            answer = answer.into_future() => answer,
            () = self.forbidden.wait_for(subject) => return Outcome::Forbidden,
        };
        let stream = self.stream.as_deref().unwrap_or_default();
        Outcome::Failed(match answer {
            Ok(stored) if stored.stream == stream => return Outcome::Arrived,
            Ok(stored) => ServerError::new(format!(
                "the stream {} has stored the message, and not {stream}",
                stored.stream
            )),
            Err(error) => self.server.explain(&format!("the stream {stream}"), &error),
        })
    }
}

fn violation(subject: &str) -> ServerError {
    ServerError::new(format!(
        "the server reports a Permissions Violation for Publish to {subject}; let this user publish there"
    ))
}

/// The size of the largest message, with its headers, that a stream stores for an event of this age.
pub(super) fn bytes_max(settings: &Config, subject: &str, age: Duration) -> usize {
    let each = usize::try_from(settings.max_message_size).ok();
    let each = each.filter(|bytes| *bytes > 0).unwrap_or(usize::MAX);
    each.min(room(settings, subject, age).unwrap_or(usize::MAX))
}

/// The headers as the protocol writes them.
pub(super) fn head(headers: &[(impl Display, String)]) -> String {
    let lines = headers
        .iter()
        .map(|(name, value)| format!("{name}: {value}\r\n"));
    format!("NATS/1.0\r\n{}\r\n", String::from_iter(lines))
}

/// The largest message that fits into the empty stream. `None` without a limit, or while an event of this age waits for a higher one.
fn room(settings: &Config, subject: &str, age: Duration) -> Option<usize> {
    if matches!(settings.discard, DiscardPolicy::New) && age < OVERSIZED_WAIT {
        return None;
    }
    let whole = usize::try_from(settings.max_bytes)
        .ok()
        .filter(|bytes| *bytes > 0)?;
    // The server counts the subject and its own frame too, and the sum must stay below the limit.
    let frame = match settings.storage {
        StorageType::File => 34,
        StorageType::Memory => 16,
    };
    Some(whole.saturating_sub(subject.len() + frame + 1))
}

/// False if the stream listens on none of these subjects.
fn takes(settings: &Config, subjects: &str) -> bool {
    let Ok(wanted) = subjects.parse::<Pattern>() else {
        return true;
    };
    let mut own = settings.subjects.iter().map(|own| own.parse::<Pattern>());
    own.any(|own| own.map_or(true, |own| own.overlaps(&wanted)))
}

/// The reason for a message above a limit.
pub(super) fn too_large(bytes_max: usize) -> String {
    format!("NATS accepts only {bytes_max} bytes there")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_waits_only_a_while_for_a_larger_stream() {
        let settings = |max_bytes| Config {
            max_bytes,
            discard: DiscardPolicy::New,
            ..Config::default()
        };
        assert_eq!(room(&settings(10_000), "a.out", Duration::ZERO), None);
        assert_eq!(room(&settings(10_000), "a.out", OVERSIZED_WAIT), Some(9960));
        assert_eq!(room(&settings(-1), "a.out", OVERSIZED_WAIT), None);
    }
}
