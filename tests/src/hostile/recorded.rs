//! Reads the results of a measurement from the ledger.

use anyhow::{Context as _, Result};
use manes_format::cbor::Item;
use manes_format::ids::{Digest, EventKey};
use manes_format::record::{EndStatus, Envelope, RecordKind};
use manes_ledger::records::Records as _;
use manes_ledger::{Entry, LedgerReader};
use std::collections::HashMap;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

/// The topic of the neighbour's events.
pub const TICK: &str = "neighbour.tick";
/// The topic on which the neighbour answers each of these events. The neighbour handles the answer
/// too.
pub const TOCK: &str = "neighbour.tock";

/// An attempt that has ended.
#[derive(Debug, Clone)]
pub struct EndedAttempt {
    /// The name of the agent.
    pub agent: String,
    pub status: EndStatus,
    /// The message of the end.
    pub message: String,
    pub took: Duration,
    /// The time of the end record.
    pub ended_ns: u64,
}

/// The results in a ledger.
#[derive(Debug, Default)]
pub struct RecordedRun {
    /// The attempts that have ended.
    pub attempts: Vec<EndedAttempt>,
    /// The agent of each attempt that has started but not ended.
    pub open: Vec<String>,
    /// The waits of the neighbour's events, by flow. A wait lasts from the due time of the event
    /// until the answer to it was handled.
    waits: HashMap<String, Vec<Range<u64>>>,
}

/// An event for the neighbour whose answer was not handled yet.
struct PendingAnswer {
    flow: String,
    at_ns: u64,
}

impl RecordedRun {
    /// Reads and verifies the ledger in `folder`. The wait of an event without an answer lasts
    /// until `stopped_ns`.
    ///
    /// # Errors
    /// Fails if the ledger is damaged or cannot be read.
    pub fn read(folder: &Path, stopped_ns: u64) -> Result<Self> {
        let reader = LedgerReader::open(folder).context("cannot read the ledger")?;
        let mut recorded = Self::default();
        let mut dues: HashMap<EventKey, PendingAnswer> = HashMap::new();
        // The event and the agent of each running attempt.
        let mut running: HashMap<Digest, (EventKey, String)> = HashMap::new();
        // The event that each answer belongs to, by the answer's key.
        let mut answers: HashMap<EventKey, EventKey> = HashMap::new();
        reader.each(|entry| {
            let envelope = &entry.envelope;
            let Some(event) = envelope.event else {
                return true;
            };
            let cause = envelope.cause.unwrap_or_default();
            match (envelope.kind(), envelope.topic.as_deref()) {
                (RecordKind::Event, Some(TICK)) => drop(dues.insert(event, due(envelope))),
                (RecordKind::Event, Some(TOCK)) => {
                    answers.extend(running.get(&cause).map(|(asked, _)| (event, *asked)));
                }
                (RecordKind::Start, _) => {
                    running.insert(
                        entry.leaf,
                        (event, envelope.agent.clone().unwrap_or_default()),
                    );
                }
                (RecordKind::End, _) => {
                    running.remove(&cause);
                    recorded.attempts.extend(attempt(&entry));
                    if let Some(due) = answers.remove(&event).and_then(|asked| dues.remove(&asked))
                    {
                        recorded.waited(due, envelope.time_ns);
                    }
                }
                _ => {}
            }
            true
        })?;
        for due in dues.into_values() {
            recorded.waited(due, stopped_ns);
        }
        recorded.open = running.into_values().map(|(_, agent)| agent).collect();
        Ok(recorded)
    }

    fn waited(&mut self, due: PendingAnswer, until_ns: u64) {
        let wait = due.at_ns..until_ns;
        self.waits.entry(due.flow).or_default().push(wait);
    }

    /// Returns the neighbour's waits in these flows.
    pub(super) fn waits(&self, flows: &[String]) -> Vec<Range<u64>> {
        let waits = flows.iter().filter_map(|flow| self.waits.get(flow));
        waits.flatten().cloned().collect()
    }
}

fn due(envelope: &Envelope) -> PendingAnswer {
    let flow = envelope
        .flow
        .map(|flow| flow.to_string())
        .unwrap_or_default();
    PendingAnswer {
        flow,
        at_ns: envelope.not_before_ns.unwrap_or(envelope.time_ns),
    }
}

fn attempt(end: &Entry) -> Option<EndedAttempt> {
    let body = end.body.as_ref().and_then(|body| Item::decode(body).ok());
    let message = body
        .as_ref()
        .and_then(|body| body.get("message"))
        .and_then(Item::as_text);
    Some(EndedAttempt {
        agent: end.envelope.agent.clone()?,
        status: EndStatus::from_number(end.envelope.status?)?,
        message: message.unwrap_or_default().to_owned(),
        ended_ns: end.envelope.time_ns,
        took: Duration::from_nanos(end.envelope.elapsed_ns.unwrap_or_default()),
    })
}
