//! Publishes the durable events of the ledger, in the order of their records.

use super::message::{SENDER_HEADER, submitter};
use crate::cloud_events;
use manes_cluster::{OutgoingEvents, OutgoingMessage, Publisher, ServerError, SharedLedger};
use manes_engine::content::event::{Event, KEPT};
use manes_format::record::{Envelope, RecordKind};
use manes_ledger::{Entry, Ledger, RecordQuery};
use manes_runtime::host::{Host, Submission};
use manes_runtime::manifest::{NatsFormat, NatsOutput, PassedHeader};
use percent_encoding::percent_encode_byte;
use std::convert::Infallible;

/// Number of records that are read at a time.
const WINDOW: usize = 256;
/// A section notes its position after this many records at the latest, so that the next host need not read them again.
const UNNOTED_MAX: u64 = 100_000;

/// Where events go.
trait Target {
    fn wants(&self, _event: &Envelope) -> bool {
        true
    }

    /// Sends the event of a record without waiting. Returns true if the batch is full.
    async fn send(&mut self, record: u64, event: Event) -> Result<bool, ServerError>;

    /// Completes the batch with the events before the record `end`, and returns the record from which to continue.
    async fn finish(&mut self, end: u64) -> Result<u64, ServerError>;
}

async fn publish(
    ledger: &dyn Ledger,
    mut target: impl Target,
    mut next: u64,
) -> Result<Infallible, ServerError> {
    let mut durable = ledger.durable();
    loop {
        // The result contains a lock that the ledger's writer needs. It ends here, before the server has to
        // answer.
        let grown = durable.wait_for(|durable| *durable > next).await.map(drop);
        if grown.is_err() {
            // The host is stopping.
            return std::future::pending().await;
        }
        let end = send_batch(ledger, &mut target, next).await?;
        next = target.finish(end).await?;
    }
}

/// Sends the events from the record `next` on, until the batch is full or no durable one is left. Returns the record after them.
async fn send_batch(
    ledger: &dyn Ledger,
    target: &mut impl Target,
    mut next: u64,
) -> Result<u64, ServerError> {
    // A busy ledger always has further records, and a rare event must not wait for a full batch.
    let end = *ledger.durable().borrow();
    while next < end {
        let entries = ledger
            .read_durable(next, WINDOW)
            .map_err(ServerError::new)?;
        if entries.is_empty() {
            break;
        }
        for entry in entries {
            next = entry.index + 1;
            if entry.envelope.kind() == RecordKind::Event
                && target.wants(&entry.envelope)
                // The event may have been erased while the earlier ones were sent.
                && let Some(event) = event_at(ledger, entry.index)?
                && target.send(entry.index, event).await?
            {
                return Ok(next);
            }
        }
        // This task also receives messages and signals.
        tokio::task::yield_now().await;
    }
    Ok(next)
}

fn event_at(ledger: &dyn Ledger, record: u64) -> Result<Option<Event>, ServerError> {
    let entry = ledger.read(record, 1).map_err(ServerError::new)?.pop();
    let unlocked = entry.iter().try_for_each(Entry::check_unlocked);
    unlocked.map_err(ServerError::new)?;
    Ok(entry.as_ref().and_then(Event::delivered))
}

/// Publishes every event on `manes.NAME.out`, beginning with the first unpublished one.
pub(super) async fn publish_all(
    shared: &SharedLedger,
    host: &Host,
    batch: Option<usize>,
) -> Result<Infallible, ServerError> {
    let ledger = &**host.ledger();
    let (outgoing, next) = shared.outgoing_events(ledger, batch).await?;
    publish(ledger, outgoing, next).await
}

impl Target for OutgoingEvents {
    async fn send(&mut self, record: u64, event: Event) -> Result<bool, ServerError> {
        let (id, message) = (event.key.to_string(), cloud_events::write(&event));
        Self::send(self, record, &id, &event.topic, message.into_bytes()).await?;
        Ok(self.is_batch_full())
    }

    async fn finish(&mut self, end: u64) -> Result<u64, ServerError> {
        Ok(self.finish_batch().await?.unwrap_or(end))
    }
}

/// Publishes the events of `[nats.out.NAME]`. Its position is in the ledger, because the user's stream may forget its messages.
pub(super) async fn publish_section(
    host: &Host,
    (name, section): (&str, &NatsOutput),
    publisher: Publisher,
) -> Result<Infallible, ServerError> {
    let entries = host.memory().entries().await.map_err(ServerError::new)?;
    let key = NatsOutput::position_key(name);
    let stored = entries.get(&key).map_err(ServerError::new)?;
    drop(entries);
    let noted = stored.and_then(|entry| NatsOutput::read_position(&entry.value));
    let (noted, _) = noted.ok_or_else(|| {
        ServerError::new(format!(
            "the memory lacks the position {key}; restart the host"
        ))
    })?;
    let target = Section {
        host,
        name,
        section,
        headers: PassedHeader::with_tracing(&section.headers),
        publisher,
        noted,
        has_sent: false,
    };
    publish(&**host.ledger(), target, noted).await
}

struct Section<'a> {
    host: &'a Host,
    name: &'a str,
    section: &'a NatsOutput,
    headers: Vec<PassedHeader>,
    publisher: Publisher,
    /// The position in the ledger's memory, and whether an event was sent since.
    noted: u64,
    has_sent: bool,
}

/// An agent chooses this text, and a line break in it would begin another header.
fn one_line(text: &str) -> String {
    let encoded = text.chars().map(|c| match u8::try_from(c) {
        Ok(byte) if byte.is_ascii_control() => percent_encode_byte(byte).to_owned(),
        _ => c.to_string(),
    });
    encoded.collect()
}

impl Section<'_> {
    /// Gives an event the chosen attributes of its flow's first event, unless it has its own.
    fn inherit(&self, event: &mut Event) -> Result<(), ServerError> {
        let ledger = &**self.host.ledger();
        let flow = ledger.positions(&RecordQuery::Flow(event.flow));
        let first = flow.map_err(ServerError::new)?.first().copied();
        let root = first.map(|record| event_at(ledger, record)).transpose()?;
        let mut inherited = root
            .flatten()
            .map(|root| root.content.extensions)
            .unwrap_or_default();
        for attribute in self.headers.iter().map(PassedHeader::attribute) {
            if let Some(value) = inherited.remove(&attribute) {
                event.content.extensions.entry(attribute).or_insert(value);
            }
        }
        Ok(())
    }

    fn message(&self, record: u64, event: &Event) -> OutgoingMessage {
        let content = &event.content;
        let (content_type, data) = match self.section.format {
            NatsFormat::Data => (&*content.content_type, content.data.as_bytes().to_vec()),
            NatsFormat::Cloudevent => (
                "application/cloudevents+json",
                cloud_events::write(event).into_bytes(),
            ),
        };
        let own = [
            // Another section may publish the same event to the same stream.
            ("Nats-Msg-Id", format!("{}-{}", event.key, self.name)),
            ("Content-Type", one_line(content_type)),
            ("Manes-Flow", event.flow.to_string()),
            (SENDER_HEADER, self.host.ledger().id().to_string()),
        ];
        let chosen = self.headers.iter().filter_map(|header| {
            let value = content.extensions.get(&header.attribute())?;
            Some((header.name(), one_line(value)))
        });
        let headers = own.into_iter().chain(chosen);
        let subject = self.section.subject.as_ref();
        OutgoingMessage {
            record,
            subject: subject
                .map_or(&*event.topic, |subject| subject.as_str())
                .to_owned(),
            headers: headers
                .map(|(name, value)| (name.to_owned(), value))
                .collect(),
            data,
        }
    }

    async fn note(&mut self, next: u64) -> Result<(), ServerError> {
        if next > self.noted {
            let key = NatsOutput::position_key(self.name);
            let written =
                self.host
                    .write_memory(key, Some(self.section.position(next)), None, "host");
            written.await.map_err(ServerError::new)?;
        }
        (self.noted, self.has_sent) = (next, false);
        Ok(())
    }
}

impl Target for Section<'_> {
    fn wants(&self, event: &Envelope) -> bool {
        let topic = event.topic.as_ref().and_then(|topic| topic.parse().ok());
        topic.is_some_and(|topic| self.section.topic.matches(&topic))
            && event.agent.as_deref() != Some(KEPT)
    }

    async fn send(&mut self, record: u64, mut event: Event) -> Result<bool, ServerError> {
        self.inherit(&mut event)?;
        self.has_sent = true;
        let message = self.message(record, &event);
        if let Some(bytes_max) = self.publisher.send(message).await? {
            let (name, flow) = (self.name, event.flow.short());
            let why = format!(
                "[nats.out.{name}] has not published this event of flow {flow}, because NATS accepts only {bytes_max} bytes there"
            );
            let letter = Submission {
                submitter: submitter(name),
                id: format!("unpublished-{}", event.key),
                topic: event.topic,
                content: event.content,
            };
            let kept = self.host.keep_message(letter, &why).await;
            kept.map_err(ServerError::new)?;
            tracing::warn!("{why}; `manes dead` lists it");
        }
        Ok(self.publisher.is_batch_full())
    }

    async fn finish(&mut self, end: u64) -> Result<u64, ServerError> {
        if let Err((failed, error)) = self.publisher.finish_batch().await {
            self.note(failed).await?;
            return Err(error);
        }
        if self.has_sent || end - self.noted > UNNOTED_MAX {
            self.note(end).await?;
        }
        Ok(end)
    }
}
