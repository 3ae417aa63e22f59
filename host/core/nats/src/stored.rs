//! Recognises the events that a stream has stored, although the ledger lacks their confirmations.
//!
//! After a kill or a restore, these are the events behind a section's position. After a restore, flows can also produce the events
//! of the lost records again. Their keys follow from the message or the schedule that began the flow, so they get the same ids.

use super::WINDOW;
use manes_cluster::{LastRestore, ServerError, StreamReader};
use manes_engine::content::event::Event;
use manes_format::ids::{EventKey, FlowId};
use manes_ledger::{Entry, RecordQuery};
use manes_runtime::host::Host;
use manes_runtime::router::state::is_repetition;
use std::collections::BTreeSet;
use std::ops::Range;

pub(super) const ID_HEADER: &str = "Nats-Msg-Id";
pub(super) const FLOW_HEADER: &str = "Manes-Flow";
/// A search allows for a server whose clock is this far from the host's.
const SKEW_NS: u64 = 2_000_000_000;
/// The same after a restore, which is rare enough for a longer search.
const RESTORE_SKEW_NS: u64 = 60_000_000_000;
/// The number of events that a search remembers, in about 64 MiB.
const FOUND_MAX: usize = 2_000_000;

/// Another section may publish the same event to the same stream.
pub(super) fn message_id(event: &Event, ending: &str) -> String {
    format!("{}-{ending}", event.key)
}

/// The first record of an event's flow.
pub(super) fn root_of(host: &Host, event: &Event) -> Result<Option<Entry>, ServerError> {
    let ledger = &**host.ledger();
    let flow = ledger.positions(&RecordQuery::Flow(event.flow));
    let Some(first) = flow.map_err(ServerError::new)?.first().copied() else {
        return Ok(None);
    };
    let root = ledger.read(first, 1).map_err(ServerError::new)?.pop();
    let unlocked = root.iter().try_for_each(Entry::check_unlocked);
    unlocked.map_err(ServerError::new)?;
    Ok(root)
}

/// What a section or the publisher of `out` has learned about its stream. A new connection continues an interrupted search.
#[derive(Default)]
pub(super) struct Stored {
    /// The record of the first event that this host had to send, and the search from its time on.
    unconfirmed: Option<(u64, Search)>,
    /// The beginning of the time whose records the last restore has lost.
    backup_ns: Option<u64>,
    /// It begins only when a flow that may be a repetition has an event.
    lost: Option<Search>,
}

/// A pass through the messages that the stream had when it began.
#[derive(Default)]
struct Search {
    since_ns: u64,
    /// The sequence numbers that it has not seen.
    rest: Range<u64>,
    /// The time of the last message that it has seen.
    reached_ns: u64,
    /// The first half of the key of each event.
    found: BTreeSet<FlowId>,
}

/// A stream with the present connection to it.
pub(super) struct Lookup<'a> {
    pub(super) host: &'a Host,
    /// The ending of a section's ids, or `None` for the stream `out` of a shared ledger.
    pub(super) ending: Option<&'a str>,
    pub(super) reader: StreamReader<'a>,
    pub(super) restore: LastRestore,
}

impl Stored {
    /// True if the stream has the event of this record. `root` is the first record of its flow.
    pub(super) async fn has(
        &mut self,
        lookup: &Lookup<'_>,
        (record, event): (u64, &Event),
        root: Option<&Entry>,
    ) -> Result<bool, ServerError> {
        let found = self.is_unconfirmed(lookup, record, event).await;
        // Without the permission to look, the next connection sends the events with their ids.
        if found.is_err() && lookup.reader.is_forbidden() {
            self.unconfirmed = Some((record, Search::default()));
        }
        if found? {
            return Ok(true);
        }
        self.had_before_restore(lookup, event, root).await
    }

    /// True if the records that a restore has lost had this event too, and the stream still has it.
    pub(super) async fn had_before_restore(
        &mut self,
        lookup: &Lookup<'_>,
        event: &Event,
        root: Option<&Entry>,
    ) -> Result<bool, ServerError> {
        let Some(root) = root else { return Ok(false) };
        let is_of_backup = root.index < lookup.restore.record;
        // Each scheduled run of the backup was planned before the restore.
        let restored_ns = if is_of_backup {
            0
        } else {
            lookup.restore.time_ns
        };
        let is_repeated = is_repetition(root, restored_ns);
        if !is_repeated && !is_of_backup {
            return Ok(false);
        }
        let found = Box::pin(self.is_lost(lookup, event, (root, is_repeated))).await;
        found.map_err(|error| match lookup.reader.is_forbidden() {
            true => ServerError::new(format!(
                "{error}; let this user publish there, because the stream may have got these events before a restore"
            )),
            false => error,
        })
    }

    async fn is_unconfirmed(
        &mut self,
        lookup: &Lookup<'_>,
        record: u64,
        event: &Event,
    ) -> Result<bool, ServerError> {
        if self.unconfirmed.is_none() {
            let age_ns = lookup.host.now_ns().saturating_sub(event.time_ns);
            let window = lookup.reader.duplicate_window;
            // The stream itself recognises a recent message.
            let search = match u128::from(age_ns) < window.as_nanos() / 2 {
                true => Search::default(),
                false => Box::pin(lookup.begin(event.time_ns.saturating_sub(SKEW_NS))).await?,
            };
            self.unconfirmed = Some((record, search));
        }
        let Some((first, search)) = &mut self.unconfirmed else {
            return Ok(false);
        };
        if !search.rest.is_empty() {
            Box::pin(lookup.advance(search, u64::MAX, Some(*first))).await?;
        }
        Ok(search.found.contains(&event.key.flow()))
    }

    /// The flow of `root` was open in the backup, or else `is_repeated`.
    async fn is_lost(
        &mut self,
        lookup: &Lookup<'_>,
        event: &Event,
        (root, is_repeated): (&Entry, bool),
    ) -> Result<bool, ServerError> {
        let since_ns = match self.backup_ns {
            // It repeats a flow that an earlier restore has lost, at an unknown time.
            _ if is_repeated && root.index < lookup.restore.record => 0,
            Some(known) => known,
            None => *self.backup_ns.insert(lookup.backup_ns()?),
        };
        if self
            .lost
            .as_ref()
            .is_none_or(|search| since_ns < search.since_ns)
        {
            self.lost = Some(lookup.begin(since_ns).await?);
        }
        let Some(search) = &mut self.lost else {
            return Ok(false);
        };
        let until_ns = lookup.restore.time_ns.max(root.envelope.time_ns);
        let until_ns = until_ns.saturating_add(RESTORE_SKEW_NS);
        lookup.advance(search, until_ns, None).await?;
        Ok(search.found.contains(&event.key.flow()))
    }
}

impl Lookup<'_> {
    /// A time shortly before the end of the last restored backup, or 0 if the ledger knows of no restore.
    fn backup_ns(&self) -> Result<u64, ServerError> {
        let mut end = self.restore.record;
        while end > 0 {
            let from = end.saturating_sub(WINDOW as u64);
            let entries = self.host.ledger().read(from, WINDOW);
            let entries = entries.map_err(ServerError::new)?;
            // A record without a flow, such as a new key, may be a part of the restore.
            let is_of_backup = |entry: &&Entry| entry.index < end && entry.envelope.flow.is_some();
            if let Some(last) = entries.iter().rfind(is_of_backup) {
                return Ok(last.envelope.time_ns.saturating_sub(RESTORE_SKEW_NS));
            }
            end = from;
        }
        Ok(0)
    }

    async fn begin(&self, since_ns: u64) -> Result<Search, ServerError> {
        Ok(Search {
            since_ns,
            rest: self.reader.stored_since(since_ns).await?,
            ..Search::default()
        })
    }

    /// True if the flow with this id has a record at `first` or later.
    fn reaches(&self, flow: &str, first: u64) -> Result<bool, ServerError> {
        let Ok(flow) = flow.parse::<FlowId>() else {
            return Ok(false);
        };
        let records = self.host.ledger().positions(&RecordQuery::Flow(flow));
        Ok(records.map_err(ServerError::new)?.last() >= Some(&first))
    }

    /// Reads the messages up to the time `until_ns`. With `first`, it remembers only the events of flows that reach this record.
    async fn advance(
        &self,
        search: &mut Search,
        until_ns: u64,
        first: Option<u64>,
    ) -> Result<(), ServerError> {
        while !search.rest.is_empty() && search.reached_ns <= until_ns {
            if search.found.len() >= FOUND_MAX {
                let cure = self.ending.map_or(
                    "purge the stream",
                    |_| "remove the section and later add it under another name",
                );
                return Err(ServerError::new(format!(
                    "its stream has over {FOUND_MAX} messages that the ledger does not know as published; restore a later backup, or {cure} if it may store them again"
                )));
            }
            let names = [ID_HEADER, FLOW_HEADER];
            let found = self.reader.headers_from(search.rest.start, names).await?;
            let Some((sequence, time_ns, [id, flow])) = found else {
                search.rest = Range::default();
                break;
            };
            let (key, ending) = id.split_once('-').unzip();
            if ending == self.ending
                && let Ok(key) = key.unwrap_or(id.as_str()).parse::<EventKey>()
                && first.map_or(Ok(true), |first| self.reaches(&flow, first))?
            {
                search.found.insert(key.flow());
            }
            (search.rest.start, search.reached_ns) = (sequence + 1, time_ns);
        }
        Ok(())
    }
}
