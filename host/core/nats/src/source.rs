//! Keeps the position of a stream in the ledger's memory, and reports the messages that are gone.

use super::duty::Duty;
use super::gathering::Window;
use super::known::KnownInputs;
use super::message::{PRINCIPAL, SUBJECT, submitter};
use super::{WINDOW, last_restore};
use manes_cluster::{
    IncomingEvent, IncomingEvents, LossCause, LostMessages, ServerError, SharedLedger,
    SourcePosition, SourceProgress, StreamLook, StreamReading, StreamStart, StreamSurvey,
    UserServer,
};
use manes_engine::content::event::{Event, EventContent, KEPT};
use manes_format::record::RecordKind;
use manes_ledger::Entry;
use manes_policy::grants::Edition;
use manes_runtime::host::{Host, Submission};
use manes_runtime::manifest::{NatsInput, NatsStart};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::convert::Infallible;
use std::time::Duration;

/// The time between two checks whether a source still does its duties.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// A stream that this host reads.
pub(super) struct Source<'a> {
    host: &'a Host,
    /// The principal of its events.
    submitter: String,
    survey: Box<StreamSurvey>,
    progress: Mutex<SourceProgress>,
    /// The position in the ledger.
    noted: Mutex<SourcePosition>,
    /// An earlier connection may have received the messages before this one.
    first_new: u64,
    /// The time of the ledger's last restore, or 0.
    restored_ns: u64,
    /// Why the stream got no more messages for this source at the last look.
    mismatch: Mutex<Option<ServerError>>,
    looking: Duty,
    noting: Duty,
}

/// What a section reads, if it names a stream.
pub(super) fn reading<'a>(input: &'a NatsInput, consumer: &'a str) -> Option<StreamReading<'a>> {
    Some(StreamReading {
        stream: input.stream.as_deref()?,
        subject: input.subject.as_ref().map(|subject| subject.as_str()),
        consumer,
        start: input.start.map(|start| match start {
            NatsStart::All => StreamStart::All,
            NatsStart::New => StreamStart::New,
        }),
    })
}

fn key(submitter: &str) -> String {
    format!("sources/{submitter}")
}

/// A position in the ledger. It considers no message whose event has the record `records` or a later one.
#[derive(Serialize, Deserialize)]
struct Note {
    #[serde(flatten)]
    position: SourcePosition,
    records: u64,
}

async fn read_note(host: &Host, submitter: &str) -> Result<Option<Note>, ServerError> {
    if !host.memory().is_used().await.map_err(ServerError::new)? {
        return Ok(None);
    }
    let entries = host.memory().entries().await.map_err(ServerError::new)?;
    let stored = entries.get(&key(submitter)).map_err(ServerError::new)?;
    let note = stored.map(|entry| serde_json::from_str(&entry.value));
    note.transpose().map_err(ServerError::new)
}

/// The number of messages that have become events or dead letters from the record `next` on.
async fn count_events(host: &Host, submitter: &str, mut next: u64) -> Result<u64, ServerError> {
    let is_of_message = |entry: &&Entry| {
        let envelope = &entry.envelope;
        let has_subject = |letter: Event| letter.content.extensions.contains_key(SUBJECT);
        envelope.kind() == RecordKind::Event
            && envelope.principal.as_deref() == Some(submitter)
            && (envelope.agent.as_deref() != Some(KEPT)
                || Event::delivered(entry).is_some_and(has_subject))
    };
    let (ledger, mut count) = (host.ledger(), 0);
    let end = *ledger.ordered().borrow();
    while next < end {
        let entries = ledger.read(next, WINDOW).map_err(ServerError::new)?;
        count += entries.iter().filter(is_of_message).count() as u64;
        next = entries.last().map_or(end, |last| last.index + 1);
        tokio::task::yield_now().await;
    }
    Ok(count)
}

/// Returns when the position and all earlier records are durable. It writes nothing while a host of the last release may take over,
/// whose confirmations would later look like those of lost records.
async fn write_position(
    host: &Host,
    submitter: &str,
    position: &SourcePosition,
) -> Result<(), ServerError> {
    if host.manifest().edition != Edition::Current {
        return Ok(());
    }
    let note = Note {
        position: position.clone(),
        records: *host.ledger().ordered().borrow(),
    };
    let value = serde_json::to_string(&note).map_err(ServerError::new)?;
    let written = host.write_memory(key(submitter), Some(value), None, "host");
    written.await.map_err(ServerError::new)?;
    let records = *host.ledger().ordered().borrow();
    let mut durable = host.ledger().durable();
    let reached = durable
        .wait_for(|durable| *durable >= records)
        .await
        .map(drop);
    reached.map_err(ServerError::new)
}

/// A section that is added again is a new one, unless its consumer still exists.
async fn end_removal(host: &Host, name: &str, has_consumer: bool) -> Result<(), ServerError> {
    let position = (!has_consumer).then(|| NatsInput::position_key(name));
    for key in [position, Some(NatsInput::removed_key(name))]
        .into_iter()
        .flatten()
    {
        let removed = host.write_memory(key, None, None, "host");
        removed.await.map_err(ServerError::new)?;
    }
    Ok(())
}

impl<'a> Source<'a> {
    /// Continues the section `name`. Calls `registered` as soon as the stream keeps its messages for it.
    pub(super) async fn of_section(
        host: &'a Host,
        server: &UserServer,
        (name, reading): (&str, StreamReading<'_>),
        registered: impl FnOnce(),
    ) -> Result<(Self, IncomingEvents), ServerError> {
        let submitter = submitter(name);
        let (known, manifest) = (KnownInputs::of_host(host).await?, host.manifest());
        Box::pin(known.check_rename(server, &manifest, (name, reading))).await?;
        let survey = server.survey(reading).await?;
        if known.is_removed(name) {
            end_removal(host, name, !survey.is_unread(None)).await?;
        }
        let noted = read_note(host, &submitter).await?;
        if survey.is_unread(noted.as_ref().map(|note| &note.position)) {
            server.check_start(reading).await?;
        }
        let start = reading.start.unwrap_or(StreamStart::All);
        let (source, position) = Self::resume(host, submitter, survey, noted, start).await?;
        let consumer = server.register(&source.survey, &position).await?;
        source.report().await?;
        source.note().await?;
        registered();
        Ok((source, server.read(consumer).await?))
    }

    /// Continues `manes.NAME.in`.
    pub(super) async fn of_ledger(
        host: &'a Host,
        shared: &SharedLedger,
    ) -> Result<Self, ServerError> {
        let survey = shared.survey_incoming().await?;
        let noted = read_note(host, PRINCIPAL).await?;
        let (source, position) =
            Self::resume(host, PRINCIPAL.to_owned(), survey, noted, StreamStart::All).await?;
        source.survey.rewind(&position).await?;
        Ok(source)
    }

    /// Also returns the position at which the consumer has to be before the next note.
    async fn resume(
        host: &'a Host,
        submitter: String,
        survey: Box<StreamSurvey>,
        noted: Option<Note>,
        start: StreamStart,
    ) -> Result<(Self, SourcePosition), ServerError> {
        let restore = last_restore(host).await?;
        let mut known = noted.as_ref().map(|note| note.position.clone());
        if let (Some(known), Some(note)) = (&mut known, &noted)
            && survey.may_be_ahead(known)
        {
            let events = count_events(host, &submitter, note.records).await?;
            survey.catch_up(known, events, restore);
        }
        let position = survey.resume(known, start, restore);
        if noted.is_none_or(|note| note.position != position) {
            write_position(host, &submitter, &position).await?;
        }
        let source = Self {
            host,
            submitter,
            progress: Mutex::new(survey.follow(position.clone())),
            first_new: survey.first_new(&position),
            restored_ns: restore.time_ns,
            mismatch: Mutex::new(None),
            looking: Duty::default(),
            noting: Duty::default(),
            survey,
            noted: Mutex::new(position.clone()),
        };
        Ok((source, position))
    }

    /// Notes a delivery. Returns true if the message may have been handled before a restore.
    pub(super) fn deliver(&self, event: &IncomingEvent) -> bool {
        let mut progress = self.progress.lock();
        progress.deliver(event.sequence, event.time_ns, event.delivery)
            || (self.restored_ns > 0 && event.may_have_come_before(self.restored_ns))
    }

    /// True if an earlier connection may have received this message.
    pub(super) const fn may_repeat(&self, event: &IncomingEvent) -> bool {
        event.sequence < self.first_new
    }

    /// Notes that a message has its place in the ledger, or needs none.
    pub(super) fn settle(&self, event: &IncomingEvent) {
        self.progress.lock().settle(event.sequence);
    }

    /// The number of delivered messages that are not settled.
    pub(super) fn waiting(&self) -> usize {
        self.progress.lock().waiting()
    }

    /// The tighter limits of the stream and of a consumer that allows `unconfirmed_max` messages.
    pub(super) fn window(&self, unconfirmed_max: usize) -> Window {
        let (messages, bytes) = self.survey.capacity();
        let messages = messages.min(unconfirmed_max);
        Window { messages, bytes }
    }

    /// Writes the position into the ledger. This must precede the confirmation of each message.
    pub(super) async fn note(&self) -> Result<(), ServerError> {
        self.noting.attempt(Box::pin(self.write())).await
    }

    async fn write(&self) -> Result<(), ServerError> {
        let position = self.progress.lock().position();
        let is_noted = *self.noted.lock() == position;
        if !is_noted {
            write_position(self.host, &self.submitter, &position).await?;
            *self.noted.lock() = position;
        }
        Ok(())
    }

    /// Asks the server what the stream contains.
    pub(super) async fn look(&self) -> Option<StreamLook> {
        let look = Box::pin(self.survey.look());
        let (look, mismatch) = self.looking.attempt(look).await.ok()?;
        *self.mismatch.lock() = mismatch;
        Some(look)
    }

    /// Reports the messages that are gone. Unless `is_due`, a position that has only passed other subjects is not written.
    pub(super) async fn review(
        &self,
        look: Option<StreamLook>,
        is_due: bool,
    ) -> Result<(), ServerError> {
        let is_urgent =
            look.is_some_and(|look| self.progress.lock().look(look, &self.noted.lock()));
        let is_due =
            is_due || self.noting.has_failed() || (is_urgent && self.survey.keeps_messages());
        let work = async {
            match self.report().await? || is_due {
                true => self.write().await,
                false => Ok(()),
            }
        };
        self.noting.attempt(Box::pin(work)).await
    }

    /// Tells `report` while the notes or the looks keep failing or the stream lacks the subject, and once when that ends.
    pub(super) async fn watch(&self, report: impl Fn(Option<String>)) -> Infallible {
        let stream = self.noted.lock().stream().to_owned();
        let mut has_reported = false;
        loop {
            tokio::time::sleep(CHECK_EVERY).await;
            let noting = self.noting.check().map(|why| {
                format!("cannot record the position in the stream {stream}, so its messages stay unconfirmed: {why}")
            });
            let looking = self
                .looking
                .check()
                .map(|why| format!("cannot look for lost messages in the stream {stream}: {why}"));
            let mismatch = self
                .mismatch
                .lock()
                .as_ref()
                .map(|why| format!("{why}; change the section's `subject` or the stream"));
            let problem = noting.or(looking).or(mismatch);
            let had_reported = std::mem::replace(&mut has_reported, problem.is_some());
            if !had_reported && let Some(why) = &problem {
                tracing::warn!("{why}; the host retries");
            }
            if had_reported || has_reported {
                report(problem);
            }
        }
    }

    /// Keeps a dead letter for each kind of loss. Returns false if there is none.
    async fn report(&self) -> Result<bool, ServerError> {
        let mut has_reported = false;
        loop {
            let loss = self.progress.lock().loss();
            let Some(loss) = loss else {
                return Ok(has_reported);
            };
            self.keep_letter(loss).await?;
            has_reported = true;
        }
    }

    async fn keep_letter(&self, loss: LostMessages) -> Result<(), ServerError> {
        let LostMessages {
            id,
            stream,
            cause,
            count,
            doubtful,
            is_exact,
        } = &loss;
        // The lost records of partition 0 would tell which messages it has moved to the others.
        let own = self.host.manifest().partition;
        let may_have_moved =
            own.is_some_and(|own| own.is_divided() && own.number == 0) && self.restored_ns > 0;
        let is_certain = *is_exact && *doubtful == 0 && !may_have_moved;
        let bound = if is_certain { "" } else { "up to " };
        let gone = format!(
            "{bound}{count} messages have left the stream {stream} without being events of this ledger"
        );
        let why = match cause {
            LossCause::Gone => format!("{gone}; let their senders repeat them"),
            LossCause::Restore => format!(
                "{gone}; they may have been handled after the backup that was restored, so check their effects before anybody sends them again"
            ),
            LossCause::Subject => format!(
                "up to {count} messages in the stream {stream} stay unread, because the section's `subject` has changed before they became events; let their senders repeat those that the new subject leaves out"
            ),
            LossCause::Recreation => format!(
                "an unknown number of unread messages may be lost, because the stream {stream} was deleted and created again; compare what their senders have sent with the flows"
            ),
        };
        let count = (*cause != LossCause::Recreation).then_some(*count);
        let data = json!({ "stream": stream, "messages": count, "may_be_events": doubtful });
        let letter = Submission {
            submitter: self.submitter.clone(),
            id: id.clone(),
            topic: "lost".to_owned(),
            content: EventContent::json(data.to_string()),
        };
        let kept = self.host.keep_message(letter, &why).await;
        kept.map_err(ServerError::new)?;
        tracing::error!("{why}; `manes dead` lists this loss");
        self.progress.lock().report(&loss);
        Ok(())
    }
}
