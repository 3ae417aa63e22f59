//! Publishes the durable events of the ledger, in the order of their records.

use super::message::PRINCIPAL;
use super::stored::{Lookup, Stored, root_of};
use super::{WINDOW, last_restore};
use crate::cloud_events;
use manes_cluster::{LastRestore, OutgoingEvents, ServerError, SharedLedger};
use manes_engine::content::event::{Event, KEPT, RECIPIENT};
use manes_format::record::{Envelope, RecordKind};
use manes_ledger::{Entry, Ledger};
use manes_runtime::host::{Host, Submission};
use std::convert::Infallible;

/// Where events go.
pub(super) trait Target {
    fn wants(&self, _event: &Envelope) -> bool {
        true
    }

    /// Sends the event of a record without waiting. Returns true if the batch is full.
    async fn send(&mut self, record: u64, event: Event) -> Result<bool, ServerError>;

    /// Completes the batch with the events before the record `end`, and returns the record from which to continue.
    async fn finish(&mut self, end: u64) -> Result<u64, ServerError>;
}

pub(super) async fn publish(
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
pub(super) async fn send_batch(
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
pub(super) async fn give_up(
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

pub(super) fn event_at(ledger: &dyn Ledger, record: u64) -> Result<Option<Event>, ServerError> {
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
    let restore = last_restore(host).await?;
    let (outgoing, next) = shared.outgoing_events(ledger, batch).await?;
    let target = AllEvents {
        host,
        outgoing,
        restore,
        stored: Box::default(),
    };
    publish(ledger, target, next).await
}

struct AllEvents<'a> {
    host: &'a Host,
    outgoing: OutgoingEvents,
    restore: LastRestore,
    stored: Box<Stored>,
}

impl AllEvents<'_> {
    /// True if the stream has got this event from the records that a restore has lost. Its message keeps the number of the lost record.
    async fn is_stored(&mut self, event: &Event) -> Result<bool, ServerError> {
        let lookup = Lookup {
            host: self.host,
            ending: None,
            reader: self.outgoing.reader(),
            restore: self.restore,
        };
        let root = root_of(self.host, event)?;
        self.stored
            .had_before_restore(&lookup, event, root.as_ref())
            .await
    }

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
        if self.restore.record > 0 && Box::pin(self.is_stored(&event)).await? {
            return Ok(false);
        }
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
