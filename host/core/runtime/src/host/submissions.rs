//! Submitted events, identified by key. A repeated submission of the same event creates no new
//! event. A different event with the same key is a conflict.

use super::{HostError, Submission, SubmissionReceipt};
use crate::activation::HostContext;
use crate::activation::memory_writer::MemoryWriter;
use manes_engine::content::event::{Event, NATS_SECTION, USER};
use manes_engine::journal::MemoryChange;
use manes_format::ids::{EventKey, LedgerId, UserId};
use manes_format::record::{Envelope, Record, RecordKind};
use manes_ledger::{Entry, Ledger, LedgerError, RecordQuery};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::collections::HashMap;
use std::sync::Arc;
use tokio::sync::{OnceCell, oneshot};

/// Number of records among which an event is sought that has just been appended. Others append at the same time.
const NEIGHBORS_MAX: usize = 64;

/// The key of a submitted event. Each user has their own ids, so an equal id never leads into the flow of another user.
pub(crate) fn event_key(
    ledger: &LedgerId,
    submitter: &str,
    user: Option<UserId>,
    id: &str,
) -> EventKey {
    let user = user.filter(|_| has_ids_per_user(submitter));
    let user = user.map(|user| user.to_string());
    EventKey::external(ledger, submitter, user.as_deref().unwrap_or(submitter), id)
}

/// A message of a stream stays the same event if its user is forgotten, or if its section names another header.
fn has_ids_per_user(submitter: &str) -> bool {
    !submitter.starts_with(NATS_SECTION)
}

/// What the submitter of an event waits for.
#[derive(Debug)]
pub(super) enum Urgency {
    /// The event's position. It is sent here if it is known before the event is durable.
    Placed(oneshot::Sender<u64>),
    Durable,
    /// The end of the event's flow.
    WithFlow,
}

/// Events that are being appended, by key. A second submission of the same event waits for the
/// first one and gets its position. Different events are appended concurrently, so that they share
/// the commits of the ledger.
#[derive(Debug, Default)]
pub(super) struct PendingSubmissions(Mutex<HashMap<EventKey, Arc<OnceCell<u64>>>>);

impl PendingSubmissions {
    fn with<T>(&self, work: impl FnOnce(&mut HashMap<EventKey, Arc<OnceCell<u64>>>) -> T) -> T {
        work(&mut self.0.lock())
    }

    /// Appends the event with the `restored` entries of the memory, unless it was submitted before. This must not be cancelled halfway, so
    /// run it in its own task.
    ///
    /// # Errors
    /// The ledger failed, or a different event with this key is recorded. The conflict is recorded.
    pub(super) async fn record(
        &self,
        context: &HostContext,
        event: Event,
        restored: BTreeMap<String, MemoryChange>,
        id: &str,
        urgency: Urgency,
    ) -> Result<SubmissionReceipt, HostError> {
        let pending = self.with(|pending| pending.entry(event.key).or_default().clone());
        let mut new = false;
        let index = pending
            .get_or_try_init(|| async {
                if let Some(index) = find(&*context.ledger, event.key)? {
                    return Ok::<u64, HostError>(index);
                }
                let record = event.record(&context.system, &context.sealing.credentials(), None);
                let position = match restored.is_empty() {
                    true => Some(append(&*context.ledger, record, event.key, urgency).await?),
                    false => {
                        MemoryWriter::of(context)
                            .write_after(
                                Some(record),
                                restored,
                                Some(event.flow),
                                event.user,
                                event.source.clone(),
                            )
                            .await?
                    }
                };
                new = true;
                position.ok_or(HostError::Stopped)
            })
            .await
            .copied();
        // From now on, the ledger finds the event. If the append failed, other submissions may be
        // retrying it with the same cell.
        if index.is_ok() {
            self.with(|pending| drop(pending.remove(&event.key)));
        }
        match new {
            true => Ok(SubmissionReceipt {
                key: event.key,
                flow: event.flow,
                index: index?,
                new,
            }),
            false => resolve_duplicate(context, &event, id, index?).await,
        }
    }
}

/// Appends the record of an event, and returns its position when it is durable.
async fn append(
    ledger: &dyn Ledger,
    record: Record,
    key: EventKey,
    urgency: Urgency,
) -> Result<u64, LedgerError> {
    let from = *ledger.ordered().borrow();
    let appended = match urgency {
        Urgency::WithFlow => ledger.append_patiently(vec![record]),
        Urgency::Placed(_) | Urgency::Durable => ledger.append(vec![record]),
    };
    // A record without a position can still be refused, and a later one would then overtake it.
    if let Urgency::Placed(placed) = urgency
        && let Ok(entries) = ledger.read(from, NEIGHBORS_MAX)
        && let Some(entry) = entries
            .iter()
            .find(|entry| entry.envelope.event == Some(key))
    {
        let _unheard = placed.send(entry.index);
    }
    Ok(appended.await?.first)
}

/// Returns the position of the event if it was submitted before. A submitted event is the first
/// record of its flow.
pub(super) fn find(ledger: &dyn Ledger, key: EventKey) -> Result<Option<u64>, LedgerError> {
    let first = ledger
        .positions(&RecordQuery::Flow(key.flow()))?
        .first()
        .copied();
    let Some(first) = first else { return Ok(None) };
    let is_it = |entry: &Entry| entry.envelope.event == Some(key);
    Ok(ledger
        .read(first, 1)?
        .first()
        .filter(|entry| is_it(entry))
        .map(|entry| entry.index))
}

/// True if the ledger has an event with the key of this submission.
pub(super) async fn is_recorded(
    context: &HostContext,
    submission: &Submission,
) -> Result<bool, HostError> {
    Ok(position(context, submission).await?.is_some())
}

/// The position of the event with the key of this submission, if the ledger has one.
pub(super) async fn position(
    context: &HostContext,
    submission: &Submission,
) -> Result<Option<u64>, HostError> {
    let mut user = None;
    if let Some(name) = submission.content.extensions.get(USER)
        && has_ids_per_user(&submission.submitter)
    {
        let Some(known) = context.memory.entries().await?.user(name)? else {
            return Ok(None);
        };
        user = Some(known.id());
    }
    let key = event_key(
        &context.ledger.id(),
        &submission.submitter,
        user,
        &submission.id,
    );
    Ok(find(&*context.ledger, key)?)
}

async fn resolve_duplicate(
    context: &HostContext,
    event: &Event,
    id: &str,
    index: u64,
) -> Result<SubmissionReceipt, HostError> {
    let ledger = &context.ledger;
    let entries = ledger.read(index, 1)?;
    let first = entries.first();
    let is_same = first.is_some_and(|first| match first.body {
        Some(_) => Event::delivered(first).is_some_and(|before| before.same_content(event)),
        // The content was erased. An event with the same key and topic counts as the same event, so
        // that nothing is done twice.
        None => first.envelope.topic.as_deref() == Some(event.topic.as_str()),
    });
    if is_same {
        return Ok(SubmissionReceipt {
            key: event.key,
            flow: event.flow,
            index,
            new: false,
        });
    }
    let envelope = Envelope {
        cause: first.map(|first| first.leaf),
        flow: Some(event.flow),
        event: Some(event.key),
        topic: Some(event.topic.clone()),
        principal: Some(event.source.clone()),
        ..Envelope::new(RecordKind::Conflict, context.system.clock.now_ns())
    };
    let record = context
        .sealing
        .credentials()
        .record(&context.system, envelope, event.body());
    ledger.append(vec![record]).await?;
    Err(HostError::Conflict { id: id.to_owned() })
}
