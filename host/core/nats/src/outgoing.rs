//! Publishes the durable events of the ledger, in the order of their records.

use super::message::{PRINCIPAL, SENDER_HEADER, submitter};
use crate::{RETRY, cloud_events};
use manes_cluster::{OutgoingEvents, OutgoingMessage, Publisher, ServerError, SharedLedger};
use manes_engine::content::event::{Event, KEPT, RECIPIENT};
use manes_format::record::{Envelope, RecordKind};
use manes_ledger::{Entry, Ledger, RecordQuery};
use manes_runtime::host::{Host, Submission};
use manes_runtime::manifest::{NatsFormat, NatsOutput, PassedHeader};
use parking_lot::Mutex;
use percent_encoding::percent_encode_byte;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

/// Number of records that are read at a time.
const WINDOW: usize = 256;
/// A section notes its position after this many records at the latest, so that the next host need not read them again.
const UNNOTED_MAX: u64 = 100_000;
/// The search for events that a stream already has ends after this many other messages.
const UNRELATED_MAX: usize = 10_000;
/// It allows for a server whose clock is this far behind.
const SKEW_NS: u64 = 2_000_000_000;
const ID_HEADER: &str = "Nats-Msg-Id";
const FLOW_HEADER: &str = "Manes-Flow";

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
        let sent = send_batch(ledger, &mut target, &mut next).await;
        // The answers to the earlier messages also count if a later one could not be sent.
        next = target.finish(next).await?;
        sent?;
    }
}

/// Sends the events from the record `next` on, until the batch is full or no durable one is left. Moves `next` behind them.
async fn send_batch(
    ledger: &dyn Ledger,
    target: &mut impl Target,
    next: &mut u64,
) -> Result<(), ServerError> {
    // A busy ledger always has further records, and a rare event must not wait for a full batch.
    let end = *ledger.durable().borrow();
    while *next < end {
        let entries = ledger
            .read_durable(*next, WINDOW)
            .map_err(ServerError::new)?;
        if entries.is_empty() {
            break;
        }
        for entry in entries {
            let mut is_full = false;
            if entry.envelope.kind() == RecordKind::Event
                && target.wants(&entry.envelope)
                // The event may have been erased while the earlier ones were sent.
                && let Some(event) = event_at(ledger, entry.index)?
            {
                is_full = target.send(entry.index, event).await?;
            }
            *next = entry.index + 1;
            if is_full {
                return Ok(());
            }
        }
        // This task also receives messages and signals.
        tokio::task::yield_now().await;
    }
    Ok(())
}

/// Keeps an event that can never be published at `place` as a dead letter.
async fn give_up(
    host: &Host,
    (submitter, place): (String, &str),
    event: Event,
    reason: &str,
) -> Result<(), ServerError> {
    let flow = event.flow.short();
    let why = format!("{place} has not published this event of flow {flow}, because {reason}");
    let letter = Submission {
        submitter,
        id: format!("unpublished-{}", event.key),
        topic: event.topic,
        content: event.content,
    };
    let kept = host.keep_message(letter, &why).await;
    kept.map_err(ServerError::new)?;
    tracing::warn!("{why}; `manes dead` lists it");
    Ok(())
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
    publish(ledger, AllEvents { host, outgoing }, next).await
}

struct AllEvents<'a> {
    host: &'a Host,
    outgoing: OutgoingEvents,
}

impl AllEvents<'_> {
    async fn give_up(&self, event: Event, reason: &str) -> Result<(), ServerError> {
        let recipient = event.content.extensions.get(RECIPIENT);
        // A dead letter is an event too, and needs no further one.
        if event.cause.is_none() && recipient.is_some_and(|name| name == KEPT) {
            return Ok(());
        }
        let place = (PRINCIPAL.to_owned(), "the stream `out`");
        give_up(self.host, place, event, reason).await
    }
}

impl Target for AllEvents<'_> {
    async fn send(&mut self, record: u64, event: Event) -> Result<bool, ServerError> {
        let (id, message) = (event.key.to_string(), cloud_events::write(&event));
        let sent = self
            .outgoing
            .send(record, &id, &event.topic, message.into_bytes())
            .await?;
        if let Some(reason) = sent {
            self.give_up(event, &reason).await?;
        }
        Ok(self.outgoing.is_batch_full())
    }

    async fn finish(&mut self, end: u64) -> Result<u64, ServerError> {
        let next = self.outgoing.finish_batch().await?.unwrap_or(end);
        self.outgoing.note(next);
        Ok(next)
    }
}

/// How far a section has come. This outlasts its connections, because the ledger may be unable to note it.
#[derive(Default)]
pub(super) struct Progress {
    /// The first record whose event may have to be sent.
    next: u64,
    /// The later records whose events are confirmed, or are dead letters.
    settled: BTreeSet<u64>,
    /// True from the sending of an event until its whole batch is confirmed and noted.
    pub(super) is_busy: bool,
    /// The ids of the messages that the stream had before this host sent its first one. `None` until then.
    found: Option<BTreeSet<String>>,
}

fn label(name: &str) -> String {
    format!("nats.out.{name}")
}

fn is_for(section: &NatsOutput, event: &Envelope) -> bool {
    let topic = event.topic.as_ref().and_then(|topic| topic.parse().ok());
    topic.is_some_and(|topic| section.topic.matches(&topic)) && event.agent.as_deref() != Some(KEPT)
}

/// Reports the backlog of a section. This reads only the records that the section has not reached, and each of them once.
pub(super) async fn count_unpublished(
    host: &Host,
    (name, section): (&str, &NatsOutput),
    progress: &Mutex<Progress>,
) {
    // The section may never reach its server.
    while recall(host, name, progress).await.is_err() {
        tokio::time::sleep(RETRY).await;
    }
    let (mut waiting, mut read) = (BTreeSet::new(), 0);
    loop {
        let end = *host.ledger().durable().borrow();
        read = progress.lock().next.max(read);
        while read < end {
            let entries = host.ledger().read_durable(read, WINDOW).unwrap_or_default();
            let Some(last) = entries.last().map(|last| last.index) else {
                break;
            };
            for entry in entries {
                if entry.envelope.kind() == RecordKind::Event && is_for(section, &entry.envelope) {
                    waiting.insert(entry.index);
                }
            }
            tokio::task::yield_now().await;
            read = progress.lock().next.max(last + 1);
        }
        let backlog = {
            let progress = progress.lock();
            waiting = waiting.split_off(&progress.next);
            waiting.len() - progress.settled.intersection(&waiting).count()
        };
        host.sections()
            .change(&label(name), |state| state.backlog = Some(backlog as u64));
        tokio::time::sleep(RETRY).await;
    }
}

/// Adds what the ledger has noted to `progress`. Returns the noted position, and the noted list of settled records.
async fn recall(
    host: &Host,
    name: &str,
    progress: &Mutex<Progress>,
) -> Result<(u64, Option<String>), ServerError> {
    let entries = host.memory().entries().await.map_err(ServerError::new)?;
    let key = NatsOutput::position_key(name);
    let stored = entries.get(&key).map_err(ServerError::new)?;
    let settled = entries.get(&NatsOutput::settled_key(name));
    let noted_settled = settled.map_err(ServerError::new)?.map(|entry| entry.value);
    drop(entries);
    let noted = stored.and_then(|entry| NatsOutput::read_position(&entry.value));
    let (noted, _) = noted.ok_or_else(|| {
        ServerError::new(format!(
            "the memory lacks the position {key}; restart the host"
        ))
    })?;
    let mut progress = progress.lock();
    for record in noted_settled.as_deref().unwrap_or_default().split(' ') {
        progress.settled.extend(record.parse::<u64>().ok());
    }
    progress.next = progress.next.max(noted);
    Ok((noted, noted_settled))
}

/// Publishes the events of `[nats.out.NAME]`. Its position is in the ledger, because the user's stream may forget its messages.
pub(super) async fn publish_section(
    host: &Host,
    (name, section): (&str, &NatsOutput),
    publisher: Publisher,
    progress: &Mutex<Progress>,
) -> Result<Infallible, ServerError> {
    let (noted, noted_settled) = recall(host, name, progress).await?;
    let (next, is_busy) = {
        let progress = progress.lock();
        (progress.next, progress.is_busy)
    };
    let mut target = Section {
        host,
        name,
        section,
        headers: PassedHeader::with_tracing(&section.headers),
        publisher,
        progress,
        noted,
        noted_settled,
    };
    // Nothing more leaves until the ledger knows what has left.
    if is_busy {
        target.note().await?;
    }
    publish(&**host.ledger(), target, next).await
}

struct Section<'a> {
    host: &'a Host,
    name: &'a str,
    section: &'a NatsOutput,
    headers: Vec<PassedHeader>,
    publisher: Publisher,
    progress: &'a Mutex<Progress>,
    /// The position and the settled records in the ledger's memory.
    noted: u64,
    noted_settled: Option<String>,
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

    /// Another section may publish the same event to the same stream.
    fn id(&self, event: &Event) -> String {
        format!("{}-{}", event.key, self.name)
    }

    /// The ids of the section's messages that the stream has stored since `first` was recorded. After a restore or a kill, the ledger
    /// lacks their confirmations.
    async fn stored_since(&self, first: &Event) -> Result<BTreeSet<String>, ServerError> {
        let mut ids = BTreeSet::new();
        let age_ns = self.host.now_ns().saturating_sub(first.time_ns);
        // The stream itself recognises a recent message.
        let window = self.publisher.duplicate_window();
        if window.is_none_or(|window| u128::from(age_ns) < window.as_nanos() / 2) {
            return Ok(ids);
        }
        let since_ns = first.time_ns.saturating_sub(SKEW_NS);
        let mut next = self.publisher.first_since(since_ns).await?;
        let (suffix, mut unrelated) = (format!("-{}", self.name), 0);
        while unrelated < UNRELATED_MAX {
            let found = self
                .publisher
                .headers_from(next, [ID_HEADER, FLOW_HEADER])
                .await?;
            let Some((sequence, [id, flow])) = found else {
                break;
            };
            let records = match flow.parse() {
                Ok(flow) => self
                    .host
                    .ledger()
                    .positions(&RecordQuery::Flow(flow))
                    .map_err(ServerError::new)?,
                Err(_) => Vec::new(),
            };
            if id.ends_with(&suffix) && !records.is_empty() {
                ids.insert(id);
            } else {
                unrelated += 1;
            }
            next = sequence + 1;
        }
        Ok(ids)
    }

    /// True if the stream had this event before the host began to publish.
    async fn is_stored(&self, event: &Event) -> Result<bool, ServerError> {
        let has_looked = self.progress.lock().found.is_some();
        if !has_looked {
            let found = self.stored_since(event).await;
            // Without the permission to look, the next connection sends the events with their ids.
            if found.is_err() && self.publisher.is_forbidden() {
                self.progress.lock().found = Some(BTreeSet::new());
            }
            let found = found?;
            self.progress.lock().found = Some(found);
        }
        let mut progress = self.progress.lock();
        let is_stored = (progress.found.as_ref())
            .is_some_and(|ids| !ids.is_empty() && ids.contains(&self.id(event)));
        progress.is_busy |= is_stored;
        Ok(is_stored)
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
            (ID_HEADER, self.id(event)),
            ("Content-Type", one_line(content_type)),
            (FLOW_HEADER, event.flow.to_string()),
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
            age: Duration::from_nanos(self.host.now_ns().saturating_sub(event.time_ns)),
        }
    }

    /// Writes the progress into the ledger.
    async fn note(&mut self) -> Result<(), ServerError> {
        let (next, settled) = {
            let progress = self.progress.lock();
            let records = Vec::from_iter(progress.settled.iter().map(u64::to_string));
            (
                progress.next,
                (!records.is_empty()).then(|| records.join(" ")),
            )
        };
        if next > self.noted {
            let key = NatsOutput::position_key(self.name);
            let written =
                self.host
                    .write_memory(key, Some(self.section.position(next)), None, "host");
            written.await.map_err(ServerError::new)?;
            self.noted = next;
        }
        if settled != self.noted_settled {
            let key = NatsOutput::settled_key(self.name);
            let written = self.host.write_memory(key, settled.clone(), None, "host");
            written.await.map_err(ServerError::new)?;
            self.noted_settled = settled;
        }
        Ok(())
    }
}

impl Target for Section<'_> {
    fn wants(&self, event: &Envelope) -> bool {
        is_for(self.section, event)
    }

    async fn send(&mut self, record: u64, mut event: Event) -> Result<bool, ServerError> {
        let is_settled = self.progress.lock().settled.contains(&record);
        if is_settled || self.is_stored(&event).await? {
            return Ok(false);
        }
        self.inherit(&mut event)?;
        let message = self.message(record, &event);
        if let Some(reason) = self.publisher.send(message).await? {
            let place = format!("[nats.out.{}]", self.name);
            give_up(self.host, (submitter(self.name), &place), event, &reason).await?;
            self.progress.lock().settled.insert(record);
        }
        let mut progress = self.progress.lock();
        progress.is_busy = true;
        // Events leave one by one until the gaps are closed, so the settled ones are never more than a batch.
        Ok(self.publisher.is_batch_full() || !progress.settled.is_empty())
    }

    async fn finish(&mut self, end: u64) -> Result<u64, ServerError> {
        let failed = self.publisher.finish_batch().await.err();
        let is_busy = {
            let mut progress = self.progress.lock();
            let next = failed.as_ref().map_or(end, |failed| failed.record);
            if let Some(failed) = &failed {
                progress.settled.extend(&failed.confirmed);
            }
            progress.settled.retain(|record| *record >= next);
            progress.next = next;
            progress.is_busy
        };
        if is_busy || end - self.noted > UNNOTED_MAX {
            self.note().await?;
        }
        if let Some(failed) = failed {
            return Err(failed.error);
        }
        if is_busy {
            self.progress.lock().is_busy = false;
            let states = self.host.sections();
            states.change(&label(self.name), |state| state.problem = None);
        }
        Ok(end)
    }
}
