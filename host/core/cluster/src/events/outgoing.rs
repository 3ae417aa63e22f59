//! Publishes the events of the ledger without gaps and in the order of their records.
//!
//! An operator can turn batches on. Each message then names the sequence number that it must follow. If one is lost or refused, the server refuses the rest of its batch.
//! So the last message of the stream always tells where to continue. Erasing relies on this order too.

use super::publisher::{bytes_max, head, too_large};
use super::{HEADERS_BYTES, StreamReader, failed, settings};
use crate::nats::NatsServer;
use crate::published::{Published, RUN_HEADER};
use crate::server::{RECORD_HEADER, ServerError};
use crate::settings::stream_of;
use crate::sizes;
use async_nats::jetstream::context::{PublishAckFuture, PublishErrorKind};
use async_nats::jetstream::message::PublishMessage;
use async_nats::jetstream::stream::{Config, DiscardPolicy, Republish, Stream};
use manes_ledger::Ledger;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Size of the stream with the published events. The oldest ones are deleted first. The ledger keeps
/// them.
const PUBLISHED_BYTES_MAX: i64 = 1 << 30;
/// On a small store, that size is divided by eight until it fits, down to this one.
const PUBLISHED_BYTES_MIN: i64 = 2 << 20;
pub(super) const BATCH_EVENTS: usize = 256;
/// The blocks of the ledger use the same connection, and must not wait long behind a batch.
pub(super) const BATCH_BYTES: usize = 1 << 20;

/// Publishes the events of the ledger for other programs. After an error, open it again.
#[derive(Debug)]
pub struct OutgoingEvents {
    server: Arc<NatsServer>,
    prefix: String,
    /// The prefix with a wildcard.
    subjects: String,
    /// The number of the ledger in a divided service.
    partition: Option<String>,
    /// The last sequence number of the stream before the batch.
    last: u64,
    /// The record of each sent event, and the server's answer.
    batch: Vec<(u64, PublishAckFuture)>,
    bytes: usize,
    /// True if the server has stored the last message. Otherwise a batch has only one, because `last` may be out of date, and because
    /// plain subscribers also get the messages that the stream refuses.
    is_in_step: bool,
    /// It is 1 unless the manifest allows more, because the stream's readers may pass all headers on to a stream that would obey them.
    batch_max: usize,
    /// The sequence number at which the present run begins, or 0 in the first one.
    run: u64,
    max_payload: usize,
    /// The settings of the stream, as they were last read.
    settings: Box<Config>,
}

impl OutgoingEvents {
    /// Returns the publisher, and the number of the record from which it must continue.
    pub(crate) async fn open(
        server: Arc<NatsServer>,
        ledger: &dyn Ledger,
        batch: Option<usize>,
    ) -> Result<(Self, u64), ServerError> {
        let name = server.out_name()?;
        let prefix = format!("manes.{name}.out.");
        let (service, partition) = name.split_once('~').unzip();
        let republish = service.map(|service| Republish {
            source: format!("{prefix}>"),
            destination: format!("manes.{service}.out.>"),
            headers_only: false,
        });
        let config = Config {
            discard: DiscardPolicy::Old,
            max_bytes: sizes::of_events(server.max_bytes())
                .unwrap_or(i64::MAX)
                .min(PUBLISHED_BYTES_MAX),
            republish: republish.clone(),
            ..settings(&server, &name, "out")
        };
        let stream = open(&server, config).await?;
        let found = &stream.cached_info().config;
        if let Some(wanted) = republish.filter(|wanted| found.republish.as_ref() != Some(wanted)) {
            tracing::warn!(
                "subscribers of {} may miss events, because the stream {} does not republish {prefix}> there",
                wanted.destination,
                found.name
            );
        }
        let (next, run) = first_unpublished(&server.published()?, &stream, ledger).await?;
        let outgoing = Self {
            max_payload: server.max_payload(),
            settings: Box::new(found.clone()),
            server,
            subjects: format!("{prefix}>"),
            prefix,
            partition: partition.map(str::to_owned),
            last: stream.cached_info().state.last_sequence,
            batch: Vec::new(),
            bytes: 0,
            is_in_step: false,
            batch_max: batch.unwrap_or(1),
            run,
        };
        // The first record is no event.
        outgoing.note(next.max(1));
        Ok((outgoing, next))
    }

    /// Shows the events that the stream has.
    #[must_use]
    pub fn reader(&self) -> StreamReader<'_> {
        StreamReader {
            context: self.server.context(),
            stream: &self.settings.name,
            subjects: &self.subjects,
            server: None,
            duplicate_window: self.settings.duplicate_window,
        }
    }

    /// Lets compaction erase the events before this record.
    pub fn note(&self, next: u64) {
        self.server.published_until.store(next, Ordering::Relaxed);
    }

    /// True if the batch must be [finished](Self::finish_batch) before the next event.
    #[must_use]
    pub const fn is_batch_full(&self) -> bool {
        let events = if self.is_in_step { self.batch_max } else { 1 };
        self.batch.len() >= events || self.bytes >= BATCH_BYTES
    }

    /// Sends the event in the record with this number, and does not wait for the server. Returns a reason instead if it is too large for a message.
    ///
    /// # Errors
    /// The client did not take the message.
    pub async fn send(
        &mut self,
        record: u64,
        id: &str,
        topic: &str,
        event: Vec<u8>,
    ) -> Result<Option<String>, ServerError> {
        if event.len() + HEADERS_BYTES > self.max_payload {
            return Ok(Some(too_large(self.max_payload)));
        }
        let mut headers = vec![
            ("Nats-Msg-Id", id.to_owned()),
            ("Content-Type", "application/cloudevents+json".to_owned()),
            (RECORD_HEADER, record.to_string()),
        ];
        if self.batch_max > 1 {
            let last = self.last + self.batch.len() as u64;
            headers.push(("Nats-Expected-Last-Sequence", last.to_string()));
        }
        if self.run > 0 {
            headers.push((RUN_HEADER, self.run.to_string()));
        }
        if let Some(number) = &self.partition {
            headers.push(("Manes-Partition", number.clone()));
        }
        let subject = format!("{}{topic}", self.prefix);
        let bytes = head(&headers).len() + event.len();
        if bytes > bytes_max(&self.settings, &subject, Duration::MAX) {
            // An operator may have changed the stream meanwhile.
            let name = self.settings.name.clone();
            let found = Box::pin(self.server.context().get_stream(name)).await;
            *self.settings = found.map_err(failed)?.cached_info().config.clone();
            let limit = bytes_max(&self.settings, &subject, Duration::MAX);
            if bytes > limit {
                return Ok(Some(too_large(limit)));
            }
        }
        self.bytes += event.len();
        let mut message = PublishMessage::build().payload(event.into());
        for (name, value) in &headers {
            message = message.header(*name, value.as_str());
        }
        let sent = self.server.context().send_publish(subject, message).await;
        self.batch.push((record, sent.map_err(failed)?));
        Ok(None)
    }

    /// Waits until the server has stored the sent events. If it returns a record, the events from there on must be sent again.
    ///
    /// # Errors
    /// The server did not store a message.
    pub async fn finish_batch(&mut self) -> Result<Option<u64>, ServerError> {
        self.bytes = 0;
        let mut batch = std::mem::take(&mut self.batch).into_iter();
        while let Some((record, answer)) = batch.next() {
            match answer.await {
                // The server remembers an id for a while, also if its message is deleted. It refuses the rest of the batch.
                Ok(stored) if stored.duplicate => {
                    self.last = self.last.max(stored.sequence);
                    self.is_in_step = false;
                    return Ok(Some(record + 1));
                }
                Ok(stored) => (self.last, self.is_in_step) = (stored.sequence, true),
                Err(error) => {
                    if error.kind() == PublishErrorKind::WrongLastSequence {
                        self.report_displaced(record, batch).await;
                    }
                    return Err(failed(error));
                }
            }
        }
        Ok(None)
    }

    /// A foreign message in the middle of a batch takes the number of the event in the record `refused`, so later events fit again.
    async fn report_displaced(
        &self,
        refused: u64,
        rest: impl Iterator<Item = (u64, PublishAckFuture)>,
    ) {
        let mut records = vec![refused];
        for (record, answer) in rest {
            match answer.await {
                Ok(_) if records.is_empty() => {}
                Ok(_) => {
                    tracing::error!(
                        "another program has published on {}>, so its stream may lack the events of the records {records:?}; \
                         allow only hosts to publish there",
                        self.prefix
                    );
                    records.clear();
                }
                Err(error) if error.kind() == PublishErrorKind::WrongLastSequence => {
                    records.push(record)
                }
                Err(_) => return,
            }
        }
    }
}

impl NatsServer {
    pub(crate) fn published(&self) -> Result<Published, ServerError> {
        let name = self.out_name()?;
        Ok(Published {
            context: self.context().clone(),
            stream: format!("{}_out", stream_of(&name)),
            subjects: format!("manes.{name}.out.>"),
        })
    }
}

async fn open(server: &NatsServer, mut config: Config) -> Result<Stream, ServerError> {
    loop {
        match server.context().get_or_create_stream(config.clone()).await {
            Err(error)
                if sizes::is_too_large(&error) && config.max_bytes / 8 >= PUBLISHED_BYTES_MIN =>
            {
                config.max_bytes /= 8;
                tracing::warn!(
                    "the NATS server has little space, so the stream {} gets only {} bytes",
                    config.name,
                    config.max_bytes
                );
            }
            opened => return opened.map_err(failed),
        }
    }
}

/// The record after the last event in the stream that `ledger` has too, and the run in which it continues.
async fn first_unpublished(
    published: &Published,
    stream: &Stream,
    ledger: &dyn Ledger,
) -> Result<(u64, u64), ServerError> {
    let state = &stream.cached_info().state;
    let (mut found, mut lost) = (published.last(state.first_sequence).await?, 0_u64);
    while let Some(event) = &found {
        if event.is_in(ledger)? {
            break;
        }
        lost += 1;
        found = published
            .before(event.sequence, state.first_sequence)
            .await?;
    }
    let (next, run) = found.map_or((0, 0), |event| (event.record + 1, event.run));
    if lost == 0 {
        return Ok((next, run));
    }
    tracing::warn!(
        "the stream {} ends with {lost} events that the ledger does not have, as after a restore; the host publishes its events from record {next} on",
        published.stream
    );
    Ok((next, state.last_sequence + 1))
}
