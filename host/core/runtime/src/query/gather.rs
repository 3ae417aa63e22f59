//! Collects the records of one flow.

use super::open_work::OpenWork;
use super::scores::is_score;
use super::subscriptions::Subscriptions;
use crate::attempt_record::{AttemptRecord, OpenQuestion, ParkedCall};
use crate::versions::AttemptVersions;
use manes_engine::credentials::Credentials;
use manes_format::ids::{ActivationId, Digest, FlowId};
use manes_format::record::{AnswerStatus, RecordKind};
use manes_ledger::records::Records;
use manes_ledger::{Entry, IdPrefix, LedgerError, RecordQuery};
use std::collections::{HashMap, HashSet};

/// One flow, with its records.
#[derive(Debug, Clone, Default)]
pub struct FlowRecord {
    /// The events in ledger order. The first one is the root event.
    pub events: Vec<Entry>,
    /// The attempts in the order of their starts.
    pub attempts: Vec<AttemptRecord>,
    /// The unrouted, conflict and fork records.
    pub notes: Vec<Entry>,
    /// The scores of people, and their changes.
    pub scores: Vec<Entry>,
    /// Leaf hashes of the result events. These events have no subscribers, and their topic is
    /// declared as a results topic.
    pub answers: HashSet<Digest>,
    /// True if an agent still has to handle an event, or if an attempt is running.
    pub open: bool,
    /// The agents that have not finished with an event, by its leaf hash.
    pub pending: HashMap<Digest, Vec<String>>,
    /// True if an agent's last attempt for an event failed.
    pub failed: bool,
    /// The version of the project under which its first attempt began.
    pub version: Option<u64>,
}

impl FlowRecord {
    /// Puts the credentials back into its results, for their recipient.
    pub fn open_answers(&mut self) {
        let results = self
            .events
            .iter_mut()
            .filter(|event| self.answers.contains(&event.leaf));
        results.for_each(Entry::open);
    }

    /// Puts the credentials back into all records, to compare a run with them. Adds them to `credentials`, which can hide them in a report.
    pub fn open(&mut self, credentials: &Credentials) {
        for record in self.records_mut() {
            credentials.learn_from([&*record]);
            record.open();
        }
    }

    /// See [`Entry::keep_stand_ins`].
    pub fn keep_stand_ins(&mut self) {
        self.records_mut().for_each(Entry::keep_stand_ins);
    }

    fn records_mut(&mut self) -> impl Iterator<Item = &mut Entry> {
        let attempts = self.attempts.iter_mut();
        (self.events.iter_mut()).chain(attempts.flat_map(AttemptRecord::records_mut))
    }
}

/// A flow or an activation that was found by the beginning of its id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NamedId {
    Flow(FlowId),
    Activation(ActivationId),
}

/// Finds the flow or activation whose id begins with `prefix`.
///
/// # Errors
/// The ledger cannot be read. The inner error tells why the prefix does not match exactly one id.
pub fn resolve(
    records: &impl Records,
    prefix: &str,
) -> Result<Result<NamedId, String>, LedgerError> {
    let prefix = prefix.trim_end_matches('…').to_ascii_lowercase();
    if prefix.len() < 4 || !prefix.chars().all(|c| c.is_ascii_hexdigit()) {
        return Ok(Err(format!(
            "{prefix:?} is not an id; give at least four hex digits, as `manes flows` prints them"
        )));
    }
    if IdPrefix::new(&prefix).is_none() {
        return Ok(Err(format!("{prefix:?} is not an id")));
    }
    let found = ids_with(records, &prefix)?;
    Ok(match found.as_slice() {
        [one] => Ok(*one),
        [] => Err(format!(
            "no flow or activation begins with {prefix}; `manes flows` lists them"
        )),
        many => Err(format!(
            "{prefix} is the beginning of {} ids; give more digits",
            many.len()
        )),
    })
}

/// All flows and activations whose ids begin with `prefix`.
///
/// # Errors
/// The ledger cannot be read.
pub fn ids_with(records: &impl Records, prefix: &str) -> Result<Vec<NamedId>, LedgerError> {
    let prefix = prefix.to_ascii_lowercase();
    let mut found = Vec::new();
    let Some(beginning) = IdPrefix::new(&prefix) else {
        return Ok(found);
    };
    records.each_at(&records.positions(&RecordQuery::Id(beginning))?, |entry| {
        let envelope = &entry.envelope;
        match (envelope.kind(), envelope.flow, envelope.activation) {
            (RecordKind::Event, Some(flow), _) if flow.to_string().starts_with(&prefix) => {
                push(&mut found, NamedId::Flow(flow))
            }
            (RecordKind::Start | RecordKind::Event, _, Some(id))
                if id.to_string().starts_with(&prefix) =>
            {
                push(&mut found, NamedId::Activation(id))
            }
            _ => {}
        }
    })?;
    Ok(found)
}

fn push(found: &mut Vec<NamedId>, named: NamedId) {
    if !found.contains(&named) {
        found.push(named);
    }
}

/// The call in which an attempt begins to wait.
fn parked(record: &Entry) -> Option<ParkedCall> {
    Some(ParkedCall {
        call: record.envelope.call?,
        is_question: record.envelope.kind() == RecordKind::Question,
        index: record.index,
    })
}

/// Collects the records of a flow.
///
/// # Errors
/// The ledger cannot be read.
pub fn gather(records: &impl Records, flow: FlowId) -> Result<FlowRecord, LedgerError> {
    gather_from(records, flow, 0, Subscriptions::default())
}

/// Like [`gather`], without the bodies of calls, events and ends. A flow can have more data than the memory of this machine.
/// [`AttemptRecord::read_bodies`] adds those of one attempt.
///
/// # Errors
/// The ledger cannot be read.
pub fn gather_without_bodies(
    records: &impl Records,
    flow: FlowId,
) -> Result<FlowRecord, LedgerError> {
    collect(records, flow, 0, Subscriptions::default(), false)
}

/// Collects the records of a flow whose root event is at `from` or later. `known` contains the
/// subscriptions from the deployments before `from`.
///
/// # Errors
/// The ledger cannot be read.
pub fn gather_from(
    records: &impl Records,
    flow: FlowId,
    from: u64,
    known: Subscriptions,
) -> Result<FlowRecord, LedgerError> {
    collect(records, flow, from, known, true)
}

fn collect(
    records: &impl Records,
    flow: FlowId,
    from: u64,
    known: Subscriptions,
    has_bodies: bool,
) -> Result<FlowRecord, LedgerError> {
    let mut gathered = FlowBuilder {
        left: OpenWork::new(known),
        ..FlowBuilder::default()
    };
    let mut positions = records.positions(&RecordQuery::Deployments)?;
    positions.extend(records.positions(&RecordQuery::Flow(flow))?);
    positions.retain(|position| *position >= from);
    positions.sort_unstable();
    positions.dedup();
    records.each_at(&positions, |mut entry| {
        let is_root = entry.envelope.kind() == RecordKind::Event && entry.envelope.cause.is_none();
        if !(has_bodies
            || is_root
            || is_score(&entry)
            || entry.envelope.kind() == RecordKind::Deployment)
        {
            entry.body = None;
        }
        match entry.envelope.kind() {
            RecordKind::Deployment => gathered.deployment(entry),
            // Call records contain only the activation, not the flow.
            RecordKind::Intent | RecordKind::Outcome => gathered.call(entry),
            RecordKind::Resumed => gathered.resumed(&entry),
            _ if entry.envelope.flow == Some(flow) => gathered.take(entry),
            _ => {}
        }
    })?;
    Ok(gathered.finish())
}

/// Builds a [`FlowRecord`] while the records are read.
#[derive(Default)]
struct FlowBuilder {
    record: FlowRecord,
    left: OpenWork,
    deployments: HashMap<Digest, Entry>,
    versions: AttemptVersions,
    /// Index of each event in the record, by leaf hash.
    events: HashMap<Digest, usize>,
    /// Events without subscribers.
    untaken: HashSet<Digest>,
    /// Index of the last attempt of each activation in the record.
    attempts: HashMap<ActivationId, usize>,
}

impl FlowBuilder {
    fn deployment(&mut self, entry: Entry) {
        self.left.apply(&entry);
        self.versions.learn(&entry);
        self.deployments.insert(entry.leaf, entry);
    }

    fn call(&mut self, entry: Entry) {
        if let Some(attempt) = self.attempt(&entry) {
            attempt.wait = None;
            attempt.calls.push(entry);
        }
    }

    fn resumed(&mut self, entry: &Entry) {
        let Some(attempt) = self.attempt(entry) else {
            return;
        };
        let agent = attempt.start.envelope.agent.clone();
        let deployment = attempt.start.envelope.deployment;
        let first = deployment
            .and_then(|leaf| self.deployments.get(&leaf))
            .map(|entry| entry.index);
        let is_later = |known: &&Entry| known.envelope.agent == agent && Some(known.index) > first;
        let later: Vec<Entry> = self
            .deployments
            .values()
            .filter(is_later)
            .cloned()
            .collect();
        if let Some(attempt) = self.attempt(entry) {
            attempt.later_deployments = later;
        }
    }

    fn attempt(&mut self, entry: &Entry) -> Option<&mut AttemptRecord> {
        let place = self.attempts.get(&entry.envelope.activation?)?;
        self.record.attempts.get_mut(*place)
    }

    /// Adds the next record of the flow, except calls.
    fn take(&mut self, entry: Entry) {
        self.left.apply(&entry);
        let record = &mut self.record;
        match entry.envelope.kind() {
            RecordKind::Event => {
                // No agent can have finished with this event yet. If no agent waits for it now, it
                // has no subscribers.
                if !self.left.waits(&entry.leaf) {
                    self.untaken.insert(entry.leaf);
                }
                self.events.insert(entry.leaf, record.events.len());
                record.events.push(entry);
            }
            RecordKind::Start => {
                entry
                    .envelope
                    .cause
                    .map(|event| self.untaken.remove(&event));
                entry
                    .envelope
                    .activation
                    .map(|id| self.attempts.insert(id, record.attempts.len()));
                let place = entry.envelope.cause.and_then(|leaf| self.events.get(&leaf));
                let event = place.and_then(|place| record.events.get(*place)).cloned();
                let deployment = entry
                    .envelope
                    .deployment
                    .and_then(|leaf| self.deployments.get(&leaf))
                    .cloned();
                if record.attempts.is_empty() {
                    record.version = self.versions.of(&entry);
                }
                record.attempts.push(AttemptRecord {
                    start: entry,
                    calls: Vec::new(),
                    end: None,
                    emitted: Vec::new(),
                    tasks: Vec::new(),
                    wait: None,
                    event,
                    root: record.events.first().cloned(),
                    question: None,
                    decided: Vec::new(),
                    parked: None,
                    memory: Vec::new(),
                    deployment,
                    later_deployments: Vec::new(),
                });
            }
            RecordKind::Question => {
                if let Some(attempt) = self.attempt(&entry) {
                    attempt.parked = parked(&entry);
                    attempt.question = Some(OpenQuestion {
                        asked: entry,
                        answers: Vec::new(),
                    });
                }
            }
            RecordKind::Answer => {
                if let Some(attempt) = self.attempt(&entry)
                    && let Some(question) = &mut attempt.question
                {
                    match entry.envelope.status == Some(AnswerStatus::Counted.number()) {
                        true => question.answers.push(entry),
                        false => {
                            if super::questions::view(&question.asked).input.is_none() {
                                attempt.decided.push((question.asked.clone(), entry));
                            }
                            attempt.question = None;
                        }
                    }
                }
            }
            RecordKind::Wait => {
                if let Some(attempt) = self.attempt(&entry) {
                    attempt.parked = parked(&entry);
                    attempt.wait = Some(entry);
                }
            }
            RecordKind::End => {
                if let Some(attempt) = self.attempt(&entry) {
                    attempt.wait = None;
                    attempt.question = None;
                    attempt.end = Some(entry);
                }
            }
            RecordKind::Unrouted => {
                // An unrouted event is not a result, even if its topic matches. It exceeded the hop
                // limit, or its topic was not declared as a results topic at that time.
                entry
                    .envelope
                    .cause
                    .map(|event| self.untaken.remove(&event));
                record.notes.push(entry);
            }
            RecordKind::Memory => {
                if entry.envelope.activation.is_none() {
                    record.scores.push(entry);
                } else if let Some(attempt) = self.attempt(&entry) {
                    attempt.memory.push(entry);
                }
            }
            RecordKind::Conflict | RecordKind::Fork => record.notes.push(entry),
            _ => {}
        }
    }

    fn finish(self) -> FlowRecord {
        let mut record = self.record;
        let starts = record.attempts.iter().enumerate();
        let places: HashMap<Digest, usize> = starts
            .map(|(place, attempt)| (attempt.start.leaf, place))
            .collect();
        for event in &record.events {
            let place = event
                .envelope
                .cause
                .and_then(|start| places.get(&start))
                .copied();
            if let Some(attempt) = place.and_then(|place| record.attempts.get_mut(place)) {
                match event.envelope.activation {
                    Some(_) => attempt.tasks.push(event.clone()),
                    None => attempt.emitted.push(event.clone()),
                }
            }
        }
        let left = self.left;
        let untaken = self.untaken;
        // A fork of an attempt inside a task has the results of this task, unless a workflow waits for them.
        let copies = record
            .events
            .iter()
            .filter(|event| event.envelope.origin.is_some() && event.envelope.activation.is_none());
        let forked = copies.filter_map(|event| event.envelope.task).next();
        // This is decided at the end, because a later deployment may declare the results topic.
        let is_result = |event: &&Entry| {
            untaken.contains(&event.leaf)
                && event.envelope.origin.is_none()
                && event.envelope.agent.is_none()
                && event.envelope.task == forked
                && (forked.is_some() || left.known.is_result(&event.envelope))
        };
        record.answers = record
            .events
            .iter()
            .filter(is_result)
            .map(|event| event.leaf)
            .collect();
        record.open = !left.flows().is_empty();
        record.failed = !left.failed().is_empty();
        record.pending = left.into_pending();
        record
    }
}

/// Collects the attempts of one activation, with the events that they handled and emitted.
///
/// # Errors
/// The ledger cannot be read.
pub fn gather_activation(
    records: &impl Records,
    id: ActivationId,
) -> Result<FlowRecord, LedgerError> {
    let mut record = gather_around(records, id)?;
    record
        .attempts
        .retain(|attempt| attempt.start.envelope.activation == Some(id));
    Ok(record)
}

/// Collects the records of the flow to which an activation belongs.
///
/// # Errors
/// The ledger cannot be read.
pub fn gather_around(records: &impl Records, id: ActivationId) -> Result<FlowRecord, LedgerError> {
    flow_of(records, id)?.map_or_else(|| Ok(FlowRecord::default()), |flow| gather(records, flow))
}

/// The flow of an activation that has started.
pub(super) fn flow_of(
    records: &impl Records,
    id: ActivationId,
) -> Result<Option<FlowId>, LedgerError> {
    let mut flow = None;
    let Some(beginning) = IdPrefix::new(&id.to_string()) else {
        return Ok(None);
    };
    records.each_at(&records.positions(&RecordQuery::Id(beginning))?, |entry| {
        if entry.envelope.kind() == RecordKind::Start && entry.envelope.activation == Some(id) {
            flow = entry.envelope.flow;
        }
    })?;
    Ok(flow)
}
