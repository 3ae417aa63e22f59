//! Attempts and their records, as parts of messages.

use super::message::AttemptId;
use crate::activation::forked::ForkRecords;
use crate::activation::{AttemptOrder, AttemptTask, BegunAttempt};
use bytes::Bytes;
use manes_engine::content::pictures::Picture;
use manes_engine::journal::{MemoryChanges, SharedState};
use manes_format::ids::Digest;
use manes_format::record::{Envelope, Record, RecordKind, Salt};
use manes_ledger::{Entry, Hidden, SealingKey};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// An [`AttemptTask`] with its deployment.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct TaskMessage {
    pub(super) deployment: Digest,
    pub(super) attempt: AttemptId,
    event: EntryMessage,
    unfinished: Option<String>,
    in_unfinished: Vec<(String, String)>,
    files: Vec<Picture>,
    generation: u64,
    earlier: Vec<EntryMessage>,
    begun: Option<(EntryMessage, Vec<EntryMessage>)>,
    /// The leaf hash of its last record, if it has begun.
    pub(super) last: Option<Digest>,
    /// The slots that its agent may have on the worker.
    pub(super) slots: u32,
    was_dropped: bool,
    is_restored: bool,
    root: Option<EntryMessage>,
    fork: Option<(EntryMessage, Vec<EntryMessage>)>,
    may_have_started: bool,
    key: Option<SealingKey>,
}

impl TaskMessage {
    pub(super) fn new(order: &AttemptOrder, task: &AttemptTask, last: Option<Digest>) -> Self {
        let entries = |entries: &[Entry]| entries.iter().map(EntryMessage::new).collect();
        let begun = task.begun.as_ref();
        Self {
            deployment: order.deployment.leaf,
            attempt: AttemptId {
                activation: task.activation,
                number: task.attempt,
            },
            event: EntryMessage::new(&task.event),
            unfinished: task.unfinished.clone(),
            in_unfinished: task.in_unfinished.clone(),
            files: task.files.clone(),
            generation: task.generation,
            earlier: entries(&task.earlier),
            begun: begun.map(|begun| (EntryMessage::new(&begun.start), entries(&begun.calls))),
            last,
            slots: order.slots,
            was_dropped: task.was_dropped,
            is_restored: task.is_restored,
            root: task.root.as_ref().map(EntryMessage::new),
            fork: task
                .fork
                .as_ref()
                .map(|fork| (EntryMessage::new(&fork.fork), entries(&fork.attempt))),
            may_have_started: task.may_have_started,
            key: task.key,
        }
    }

    /// The task. `None` if a record cannot be decoded.
    pub(super) fn task(self) -> Option<AttemptTask> {
        let entries = |entries: Vec<EntryMessage>| -> Option<Vec<Entry>> {
            entries.into_iter().map(EntryMessage::entry).collect()
        };
        let begun = match self.begun {
            Some((start, calls)) => Some(BegunAttempt {
                start: start.entry()?,
                calls: entries(calls)?,
            }),
            None => None,
        };
        let root = match self.root {
            Some(root) => Some(root.entry()?),
            None => None,
        };
        let fork = match self.fork {
            Some((fork, attempt)) => Some(ForkRecords {
                fork: fork.entry()?,
                attempt: entries(attempt)?,
                // These only matter for the memory and for tasks, which the leader has.
                was_done: false,
                tasks: Arc::default(),
            }),
            None => None,
        };
        Some(AttemptTask {
            fork,
            event: self.event.entry()?,
            unfinished: self.unfinished,
            in_unfinished: self.in_unfinished,
            files: self.files,
            activation: self.attempt.activation,
            attempt: self.attempt.number,
            generation: self.generation,
            earlier: entries(self.earlier)?,
            begun,
            // The leader counts for all hosts.
            shared: SharedState::default(),
            changes: MemoryChanges::default(),
            root,
            may_have_started: self.may_have_started,
            was_dropped: self.was_dropped,
            is_restored: self.is_restored,
            key: self.key,
        })
    }
}

/// A record that is in the ledger.
#[derive(Debug, Serialize, Deserialize)]
struct EntryMessage {
    index: u64,
    leaf: Digest,
    envelope: Vec<u8>,
    body: Option<Bytes>,
    hidden: Option<Hidden>,
}

impl EntryMessage {
    fn new(entry: &Entry) -> Self {
        Self {
            index: entry.index,
            leaf: entry.leaf,
            envelope: entry.envelope.encode(),
            body: entry.body.clone(),
            hidden: entry.hidden.as_deref().cloned(),
        }
    }

    fn entry(self) -> Option<Entry> {
        Some(Entry {
            index: self.index,
            envelope: Arc::new(Envelope::decode(&self.envelope).ok()?),
            leaf: self.leaf,
            body: self.body,
            hidden: self.hidden.map(Arc::new),
        })
    }
}

/// A record that is not in the ledger yet.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct RecordMessage {
    envelope: Bytes,
    body: Option<(Salt, Bytes)>,
}

impl RecordMessage {
    pub(super) fn new(record: Record) -> Self {
        Self {
            envelope: record.envelope.into(),
            body: record.body.map(|(salt, body)| (salt, body.into())),
        }
    }

    pub(super) fn record(self) -> Record {
        Record::from_encoded(
            self.envelope.into(),
            self.body.map(|(salt, body)| (salt, body.into())),
        )
    }

    /// Its leaf hash and its envelope.
    pub(super) fn head(&self) -> Option<(Digest, Envelope)> {
        Some((
            manes_format::tree::leaf_hash(&self.envelope),
            Envelope::decode(&self.envelope).ok()?,
        ))
    }
}

/// The number of the agent's call whose intent or outcome this is.
pub(super) fn own_call(envelope: &Envelope) -> Option<u64> {
    let is_call = matches!(envelope.kind(), RecordKind::Intent | RecordKind::Outcome);
    envelope
        .call
        .filter(|_| is_call && envelope.parent.is_none())
}
