//! Publishes the events of a section `[nats.out.NAME]`, and keeps its position in the ledger's memory.

use super::message::{SENDER_HEADER, submitter};
use super::outgoing::{Target, event_at, give_up, publish, send_batch};
use super::stored::{FLOW_HEADER, ID_HEADER, Lookup, Stored, message_id, root_of};
use super::{WINDOW, last_restore};
use crate::{RETRY, cloud_events};
use manes_cluster::{FailedBatch, LastRestore, OutgoingMessage, Publisher, ServerError};
use manes_engine::content::event::{Event, KEPT};
use manes_engine::journal::MemoryChange;
use manes_format::record::{Envelope, RecordKind};
use manes_ledger::Entry;
use manes_runtime::host::Host;
use manes_runtime::manifest::{NatsFormat, NatsOutput, PassedHeader};
use parking_lot::Mutex;
use percent_encoding::percent_encode_byte;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::Duration;

/// A section notes its position after this many records at the latest, so that the next host need not read them again.
const UNNOTED_MAX: u64 = 100_000;
/// The number of forbidden topics that a section remembers while it looks for an allowed one.
const AVOIDED_MAX: usize = 1024;

/// How far a section has come. This outlasts its connections, because the ledger may be unable to note it.
#[derive(Default)]
pub(super) struct Progress {
    /// The first record whose event may have to be sent.
    next: u64,
    /// The later records whose events are confirmed, or are dead letters.
    settled: BTreeSet<u64>,
    /// True from the sending of an event until its whole batch is confirmed and noted.
    pub(super) is_busy: bool,
    stored: Stored,
}

/// The position and the settled records in the ledger's memory.
struct Noted {
    next: u64,
    settled: Option<String>,
    /// The version of the position's entry.
    version: u64,
    /// The ending of the section's ids, which outlasts a renaming.
    ending: String,
}

impl Noted {
    /// Writes the progress into the ledger. Returns false if a change of the manifest has replaced the position.
    async fn update(
        &mut self,
        host: &Host,
        (name, section): (&str, &NatsOutput),
        progress: &Mutex<Progress>,
    ) -> Result<bool, ServerError> {
        let (next, settled) = {
            let progress = progress.lock();
            let records = Vec::from_iter(progress.settled.iter().map(u64::to_string));
            (
                progress.next,
                (!records.is_empty()).then(|| records.join(" ")),
            )
        };
        if next <= self.next && settled == self.settled {
            return Ok(true);
        }
        let next = next.max(self.next);
        let position = MemoryChange {
            value: Some(section.position(next)),
            expected: Some(self.version),
            ..MemoryChange::default()
        };
        let mut changes = BTreeMap::from([(NatsOutput::position_key(name), position)]);
        if settled != self.settled {
            let change = MemoryChange {
                value: settled.clone(),
                ..MemoryChange::default()
            };
            changes.insert(NatsOutput::settled_key(name), change);
        }
        let is_written = host
            .write_together(changes)
            .await
            .map_err(ServerError::new)?;
        if is_written {
            (self.next, self.settled) = (next, settled);
            self.version += 1;
        }
        Ok(is_written)
    }
}

/// The error of a section whose position is replaced. Unless the change of the manifest fails, the section ends before it gets this.
async fn replaced(name: &str) -> ServerError {
    tokio::time::sleep(RETRY).await;
    let key = NatsOutput::position_key(name);
    ServerError::new(format!(
        "the position {key} in the memory is missing or has changed; restart the host if this lasts"
    ))
}

/// Notes the confirmations that the ledger may lack. This needs no server, which may stay away until the host stops.
pub(super) async fn note_progress(
    host: &Host,
    (name, section): (&str, &NatsOutput),
    progress: &Mutex<Progress>,
) -> Result<(), ServerError> {
    let is_busy = progress.lock().is_busy;
    if !is_busy {
        return Ok(());
    }
    if let Some(mut noted) = recall(host, (name, section), progress).await? {
        noted.update(host, (name, section), progress).await?;
    }
    Ok(())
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
    while !matches!(recall(host, (name, section), progress).await, Ok(Some(_))) {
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

/// Adds what the ledger has noted to `progress`. Returns `None` if it has no position for this name and this topic.
async fn recall(
    host: &Host,
    (name, section): (&str, &NatsOutput),
    progress: &Mutex<Progress>,
) -> Result<Option<Noted>, ServerError> {
    let entries = host.memory().entries().await.map_err(ServerError::new)?;
    let key = NatsOutput::position_key(name);
    let stored = entries.get(&key).map_err(ServerError::new)?;
    let settled = entries.get(&NatsOutput::settled_key(name));
    let noted_settled = settled.map_err(ServerError::new)?.map(|entry| entry.value);
    let ending = entries.get(&NatsOutput::ending_key(name));
    let ending = ending.map_err(ServerError::new)?;
    drop(entries);
    let version = stored.as_ref().map_or(0, |entry| entry.version);
    let noted = stored.and_then(|entry| NatsOutput::read_position(&entry.value));
    let Some((noted, _)) = noted.filter(|(_, topic)| *topic == section.topic) else {
        return Ok(None);
    };
    let mut progress = progress.lock();
    for record in noted_settled.as_deref().unwrap_or_default().split(' ') {
        progress.settled.extend(record.parse::<u64>().ok());
    }
    progress.next = progress.next.max(noted);
    Ok(Some(Noted {
        next: noted,
        settled: noted_settled,
        version,
        ending: ending.map_or_else(|| name.to_owned(), |entry| entry.value),
    }))
}

/// Publishes the events of `[nats.out.NAME]`. Its position is in the ledger, because the user's stream may forget its messages.
pub(super) async fn publish_section(
    host: &Host,
    (name, section): (&str, &NatsOutput),
    publisher: Publisher,
    progress: &Mutex<Progress>,
) -> Result<Infallible, ServerError> {
    let Some(noted) = recall(host, (name, section), progress).await? else {
        return Err(replaced(name).await);
    };
    let next = progress.lock().next;
    let target = Section {
        host,
        name,
        section,
        headers: PassedHeader::with_tracing(&section.headers),
        publisher,
        progress,
        restore: last_restore(host).await?,
        avoided: BTreeSet::new(),
        noted,
    };
    publish(&**host.ledger(), target, next).await
}

struct Section<'a> {
    host: &'a Host,
    name: &'a str,
    section: &'a NatsOutput,
    headers: Vec<PassedHeader>,
    publisher: Publisher,
    progress: &'a Mutex<Progress>,
    restore: LastRestore,
    /// The forbidden topics, while the section looks for an allowed one.
    avoided: BTreeSet<String>,
    noted: Noted,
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
    fn inherit(&self, event: &mut Event, root: Option<&Entry>) {
        let mut inherited = root
            .and_then(Event::delivered)
            .map(|root| root.content.extensions)
            .unwrap_or_default();
        for attribute in self.headers.iter().map(PassedHeader::attribute) {
            if let Some(value) = inherited.remove(&attribute) {
                event.content.extensions.entry(attribute).or_insert(value);
            }
        }
    }

    /// True if the stream had this event before the host began to publish.
    async fn is_stored(
        &self,
        record: u64,
        event: &Event,
        root: Option<&Entry>,
    ) -> Result<bool, ServerError> {
        let Some(reader) = self.publisher.reader() else {
            return Ok(false);
        };
        let lookup = Lookup {
            host: self.host,
            ending: Some(self.noted.ending.as_str()),
            reader,
            restore: self.restore,
        };
        let mut stored = std::mem::take(&mut self.progress.lock().stored);
        let found = stored.has(&lookup, (record, event), root).await;
        let mut progress = self.progress.lock();
        progress.stored = stored;
        progress.is_busy |= found == Ok(true);
        found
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
            (ID_HEADER, message_id(event, &self.noted.ending)),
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

    /// Keeps the event of this record as a dead letter.
    async fn give_up(&self, record: u64, event: Event, reason: &str) -> Result<(), ServerError> {
        let place = format!("[nats.out.{}]", self.name);
        give_up(self.host, (submitter(self.name), &place), event, reason).await?;
        self.progress.lock().settled.insert(record);
        Ok(())
    }

    /// Sends the events with other topics from the record `next` on, one by one, until the server allows one. Returns its record.
    async fn find_allowed(&mut self, mut next: u64) -> Result<Option<u64>, ServerError> {
        let host = self.host;
        let ledger = &**host.ledger();
        let end = *ledger.durable().borrow();
        while next < end {
            let from = next;
            send_batch(ledger, &mut *self, &mut next).await?;
            let has_sent = self.publisher.has_sent();
            match self.publisher.finish_batch().await {
                Ok(()) if has_sent => {
                    self.progress.lock().settled.insert(next - 1);
                    return Ok(Some(next - 1));
                }
                Ok(()) if next == from => break,
                Ok(()) => {}
                Err(failed) if failed.forbidden.is_empty() => return Err(failed.error),
                Err(failed) => self.avoid(&failed),
            }
        }
        Ok(None)
    }

    fn avoid(&mut self, failed: &FailedBatch) {
        let subjects = failed.forbidden.iter().map(|(_, subject)| subject.clone());
        let room = AVOIDED_MAX.saturating_sub(self.avoided.len());
        self.avoided.extend(subjects.take(room));
    }

    /// Gives up the events with forbidden subjects that precede one which the server has allowed after the refusal. Without such an
    /// event, the fault may lie with the whole section, so they wait. Returns the record from which to continue.
    async fn pass_forbidden(&mut self, failed: FailedBatch) -> Result<u64, ServerError> {
        let Some((_, subject)) = failed.forbidden.first() else {
            return Err(failed.error);
        };
        if self.section.subject.is_some() || self.section.topic.as_str() == subject.as_str() {
            return Err(failed.error);
        }
        self.avoid(&failed);
        let allowed = match failed.confirmed.last() {
            Some(record) => Some(*record),
            None => self.find_allowed(failed.record + 1).await?,
        };
        let forbidden = std::mem::take(&mut self.avoided);
        let Some(allowed) = allowed else {
            return Err(failed.error);
        };
        let mut next = failed.record;
        while next < allowed {
            let entries = self.host.ledger().read_durable(next, WINDOW);
            let entries = entries.map_err(ServerError::new)?;
            next = entries.last().map_or(allowed, |last| last.index + 1);
            for entry in entries {
                let (record, envelope) = (entry.index, &entry.envelope);
                let is_settled = self.progress.lock().settled.contains(&record);
                if record < allowed
                    && !is_settled
                    && envelope.kind() == RecordKind::Event
                    && is_for(self.section, envelope)
                    && let Some(topic) = envelope.topic.as_deref()
                    && forbidden.contains(topic)
                    && let Some(event) = event_at(&**self.host.ledger(), record)?
                {
                    let reason = format!("the server forbids this user to publish on {topic}");
                    self.give_up(record, event, &reason).await?;
                }
            }
        }
        // The next batch moves the position behind these events, so the ledger need not list them as settled.
        Ok(failed.record)
    }

    async fn note(&mut self) -> Result<(), ServerError> {
        let section = (self.name, self.section);
        match self.noted.update(self.host, section, self.progress).await? {
            true => Ok(()),
            false => Err(replaced(self.name).await),
        }
    }
}

impl Target for Section<'_> {
    fn wants(&self, event: &Envelope) -> bool {
        let is_avoided = |topic: &str| self.avoided.contains(topic);
        is_for(self.section, event) && !event.topic.as_deref().is_some_and(is_avoided)
    }

    async fn send(&mut self, record: u64, mut event: Event) -> Result<bool, ServerError> {
        let is_settled = self.progress.lock().settled.contains(&record);
        if is_settled {
            return Ok(false);
        }
        let root = root_of(self.host, &event)?;
        if self.is_stored(record, &event, root.as_ref()).await? {
            return Ok(false);
        }
        self.inherit(&mut event, root.as_ref());
        let message = self.message(record, &event);
        if let Some(reason) = self.publisher.send(message).await? {
            self.give_up(record, event, &reason).await?;
        }
        let mut progress = self.progress.lock();
        progress.is_busy = true;
        // Events leave one by one until the gaps are closed, so the settled ones are never more than a batch.
        Ok(self.publisher.is_batch_full()
            || !progress.settled.is_empty()
            || !self.avoided.is_empty())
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
        if is_busy || end - self.noted.next > UNNOTED_MAX {
            self.note().await?;
        }
        if let Some(failed) = failed {
            return Box::pin(self.pass_forbidden(failed)).await;
        }
        if is_busy {
            self.progress.lock().is_busy = false;
            let states = self.host.sections();
            states.change(&label(self.name), |state| state.problem = None);
        }
        Ok(end)
    }
}
