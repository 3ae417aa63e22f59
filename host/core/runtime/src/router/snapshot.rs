//! Rebuilds the router's state from the records of earlier hosts.
//!
//! A host stores a snapshot of this state from time to time, so that its next start reads only
//! newer records. The snapshot contains only state that was rebuilt from records, never the state
//! of a running router, which has more information. So a start gets the same result with or without
//! a snapshot.

use super::state::{OpenEvents, RouterAction, RouterState};
use manes_format::ids::Digest;
use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery};
use serde::{Deserialize, Serialize};

/// Number of entries that are read at a time.
const WINDOW: usize = 1024;
/// A queue often lacks only a few events, and further entries would be read in vain.
const REFILL: usize = 64;
/// A start that has read this many records stores a snapshot, because its host may be killed before the next one is due.
const LONG_START: u64 = 10_000;
/// Name of the stored snapshot.
const NAME: &str = "router";

/// Applies the next entry to `state`. For a requeue or a retry, this first looks up the records of the
/// dead letter.
///
/// # Errors
/// The ledger is damaged, or the disk cannot be read.
pub(super) fn take(
    state: &mut RouterState,
    records: &impl Records,
    entry: &Entry,
) -> Result<Vec<RouterAction>, LedgerError> {
    let (kind @ (RecordKind::Requeue | RecordKind::Retry), Some(flow)) =
        (entry.envelope.kind(), entry.envelope.flow)
    else {
        return Ok(state.apply(entry));
    };
    let (mut root, mut found, mut own) = (None, None, Vec::new());
    records.each_at(&records.positions(&RecordQuery::Flow(flow))?, |record| {
        if record.envelope.kind() == RecordKind::Event && record.envelope.cause.is_none() {
            root = Some(record.clone());
        }
        let record = Entry {
            body: None,
            ..record
        };
        if record.envelope.kind() == RecordKind::Event && Some(record.leaf) == entry.envelope.cause
        {
            found = Some(record);
        } else if record.envelope.activation == entry.envelope.activation
            && record.index < entry.index
        {
            own.push(record);
        }
    })?;
    match found {
        Some(event) if kind == RecordKind::Retry => state.retry(entry, &event, &own),
        Some(event) => state.requeue(entry, &event),
        None => drop(state.apply(entry)),
    }
    // The state has forgotten the flow if it had ended.
    if let Some(root) = root {
        state.note_repetition(flow, &root);
    }
    Ok(Vec::new())
}

/// The state with which a router starts.
#[derive(Debug, Serialize, Deserialize)]
pub struct RouterSnapshot {
    state: RouterState,
    /// Leaf hash of the last record that was applied.
    last: Digest,
}

impl RouterSnapshot {
    /// Rebuilds the state from the ledger. Starts from the stored snapshot if that snapshot belongs
    /// to this ledger.
    ///
    /// # Errors
    /// The ledger is damaged, or the disk cannot be read.
    pub fn read(records: &impl Records) -> Result<Self, LedgerError> {
        let mut past = Self::stored_or_empty(records);
        past.read_new(records)?;
        Ok(past)
    }

    /// Like [`Self::read`], for the host that writes the ledger.
    pub(super) fn read_at_start(records: &impl Records) -> Result<Self, LedgerError> {
        let mut past = Self::stored_or_empty(records);
        let covered = past.state.next;
        past.read_new(records)?;
        if past.state.next >= covered + LONG_START {
            past.store(records);
        }
        Ok(past)
    }

    fn stored_or_empty(records: &impl Records) -> Self {
        let stored = records
            .derived()
            .and_then(|derived| derived.load::<Self>(NAME));
        match stored {
            Some(snapshot) if snapshot.fits(records) => snapshot,
            _ => Self {
                state: RouterState::new(records.id(), Vec::new()),
                last: Digest::default(),
            },
        }
    }

    /// Stores the snapshot for the next start, if the ledger has a folder for it.
    pub fn store(&self, records: &impl Records) {
        if let Some(derived) = records.derived().filter(|_| self.state.is_sound()) {
            derived.save(NAME, self);
        }
    }

    /// The events that agents still have to handle, according to the records.
    #[must_use]
    pub fn open_events(&self) -> OpenEvents {
        self.state.open_events()
    }

    /// Returns the state.
    #[must_use]
    pub fn into_state(self) -> RouterState {
        self.state
    }

    fn fits(&self, records: &impl Records) -> bool {
        let Some(last) = self.state.next.checked_sub(1) else {
            return false;
        };
        records
            .window(last, 1)
            .is_ok_and(|entries| entries.first().is_some_and(|entry| entry.leaf == self.last))
    }

    fn read_new(&mut self, records: &impl Records) -> Result<(), LedgerError> {
        loop {
            let entries = records.window(self.state.next, WINDOW)?;
            let Some(last) = entries.last() else {
                // The router removes ended flows only here, because a flow may continue in the next
                // window.
                self.state.take_ended();
                self.state.prune();
                return Ok(());
            };
            self.last = last.leaf;
            for entry in &entries {
                // An attempt may have started behind many events that were closed at once.
                while let Some((name, from)) = self.state.find_queue_gap(entry) {
                    let name = name.to_owned();
                    let more = records.window(from, WINDOW)?;
                    if !self.state.extend_queue(&name, &more) {
                        break;
                    }
                }
                take(&mut self.state, records, entry)?;
            }
            // Fill the queue windows, so that the events of the next attempts are found there.
            for name in self.state.agents.keys().cloned().collect::<Vec<_>>() {
                while let Some(from) = self
                    .state
                    .agents
                    .get(&name)
                    .and_then(|agent| agent.queue.wants_any())
                {
                    if !self.state.refill(&name, &records.window(from, REFILL)?) {
                        break;
                    }
                }
            }
        }
    }
}
