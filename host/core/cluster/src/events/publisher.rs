//! Publishes messages on the user's own subjects, many in each round trip.

use super::UserServer;
use super::outgoing::{BATCH_BYTES, BATCH_EVENTS};
use crate::server::ServerError;
use async_nats::jetstream::context::PublishAckFuture;
use async_nats::jetstream::message::PublishMessage;

/// The largest headers that a stream stores.
const HEAD_BYTES_MAX: usize = 65_535;

/// A message for an event.
#[derive(Debug)]
pub struct OutgoingMessage {
    /// The number of the event's record.
    pub record: u64,
    pub subject: String,
    /// Their values must not contain line breaks.
    pub headers: Vec<(String, String)>,
    pub data: Vec<u8>,
}

/// After an error, create it again.
#[derive(Debug)]
pub struct Publisher {
    server: UserServer,
    /// The stream that has to confirm each message.
    stream: Option<String>,
    bytes_max: usize,
    /// The record of each message in the batch, and the answer of the stream.
    batch: Vec<(u64, Option<PublishAckFuture>)>,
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
        let mut bytes_max = server.connected.client.server_info().max_payload;
        if let Some(name) = stream {
            let found = server.stream(name, Some(subjects)).await?;
            if let Ok(own @ 1..) = usize::try_from(found.cached_info().config.max_message_size) {
                bytes_max = bytes_max.min(own);
            }
        }
        Ok(Self {
            server,
            stream: stream.map(str::to_owned),
            bytes_max,
            batch: Vec::new(),
            bytes: 0,
            has_succeeded: false,
        })
    }

    /// True if the batch must be [finished](Self::finish_batch) before the next message.
    #[must_use]
    pub const fn is_batch_full(&self) -> bool {
        !self.has_succeeded || self.batch.len() >= BATCH_EVENTS || self.bytes >= BATCH_BYTES
    }

    /// Sends a message, and does not wait for the server. Returns the largest size instead if the message exceeds it.
    ///
    /// # Errors
    /// The client did not take the message.
    pub async fn send(&mut self, message: OutgoingMessage) -> Result<Option<usize>, ServerError> {
        let OutgoingMessage {
            record,
            subject,
            headers,
            data,
        } = message;
        let lines = headers
            .iter()
            .map(|(name, value)| format!("{name}: {value}\r\n"));
        let head = format!("NATS/1.0\r\n{}\r\n", String::from_iter(lines));
        if head.len() + data.len() > self.bytes_max {
            return Ok(Some(self.bytes_max));
        }
        if head.len() > HEAD_BYTES_MAX {
            return Ok(Some(HEAD_BYTES_MAX));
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
        self.batch.push((record, answer));
        Ok(None)
    }

    /// Waits until the stream has stored the sent messages, or else until the server has passed them on.
    ///
    /// # Errors
    /// Returns the record of the first message that must be sent again, with the reason.
    pub async fn finish_batch(&mut self) -> Result<(), (u64, ServerError)> {
        self.bytes = 0;
        self.has_succeeded |= !self.batch.is_empty();
        let stream = self.stream.as_deref().unwrap_or_default();
        for (record, answer) in std::mem::take(&mut self.batch) {
            let Some(answer) = answer else {
                let passed = self.server.raw.round_trip().await;
                return passed.map_err(|why| (record, ServerError::new(why)));
            };
            let error = match answer.await {
                Ok(stored) if stored.stream == stream => continue,
                Ok(stored) => ServerError::new(format!(
                    "the stream {} has stored the message, and not {stream}",
                    stored.stream
                )),
                Err(error) => self.server.explain(&format!("the stream {stream}"), &error),
            };
            return Err((record, error));
        }
        Ok(())
    }
}
