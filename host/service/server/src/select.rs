//! Selects records by flow, agent, topic, kind and time, and creates their views.

use manes_api::{ApiError, ErrorCode, RecordView, RecordsQuery};
use manes_format::cbor::Item;
use manes_format::ids::{ActivationId, FlowId};
use manes_format::next_step::NextStep;
use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{Entry, IdPrefix, LedgerError, RecordQuery};
use manes_policy::topic::{Pattern, Topic};
use manes_runtime::ids::find_flow;
use std::collections::{HashMap, VecDeque};
use std::ops::Range;

/// Number of records that are read at a time.
const CHUNK: usize = 1024;
/// Number of activations whose flow and agent are kept. The ledger finds the others.
const OWNERS_MAX: usize = 100_000;

/// The flow and the agent of an activation. The records of its calls have only the activation's id.
#[derive(Debug, Clone, Default)]
struct ActivationOwner {
    flow: Option<FlowId>,
    agent: Option<String>,
}

/// Selects records, and creates their views.
#[derive(Debug)]
pub struct RecordSelector {
    flow: Option<FlowId>,
    agent: Option<String>,
    topic: Option<Pattern>,
    kind: Option<String>,
    /// Nanoseconds since 1970.
    times: Range<u64>,
    calls: bool,
    bodies: bool,
    owners: HashMap<ActivationId, ActivationOwner>,
}

impl RecordSelector {
    /// Creates the selector of a query.
    ///
    /// # Errors
    /// The flow does not exist, or the kind or the topic's pattern is not valid.
    pub fn new(records: &impl Records, query: &RecordsQuery) -> Result<Self, ApiError> {
        let malformed = |message| ApiError::new(ErrorCode::Malformed, message);
        let kinds: Vec<&str> = RecordKind::names().collect();
        if let Some(kind) = query.kind.as_deref().filter(|kind| !kinds.contains(kind)) {
            return Err(malformed(format!(
                "{kind:?} is not a kind of record; the kinds are: {}",
                kinds.join(", ")
            )));
        }
        let flow = match &query.flow {
            Some(id) => Some(find_flow(records, id)?),
            None => None,
        };
        let topic = query.topic.as_deref().map(str::parse).transpose();
        Ok(Self {
            flow,
            agent: query.agent.clone(),
            topic: topic.map_err(|error| malformed(format!("topic: {error}")))?,
            kind: query.kind.clone(),
            times: query.since_ns.unwrap_or(0)..query.until_ns.unwrap_or(u64::MAX),
            calls: query.calls.unwrap_or(true),
            bodies: query.bodies.unwrap_or(false),
            owners: HashMap::new(),
        })
    }

    /// Calls `visit` for each selected record with a number in `range`, in order, until `visit`
    /// returns false. Returns the number after the last record that it looked at.
    ///
    /// # Errors
    /// The ledger is damaged, or the disk cannot be read.
    pub fn each(
        &mut self,
        records: &impl Records,
        range: Range<u64>,
        mut visit: impl FnMut(RecordView) -> bool,
    ) -> Result<u64, LedgerError> {
        let mut next = range.start;
        while next < range.end {
            let (entries, after) = self.selected(records, next..range.end)?;
            for entry in entries {
                if !visit(self.view(records, &entry)?) {
                    return Ok(entry.index + 1);
                }
            }
            next = after;
        }
        Ok(next)
    }

    /// The newest selected records with a number in `range`, in order, and the number of the first
    /// record that it looked at.
    ///
    /// # Errors
    /// The ledger is damaged, or the disk cannot be read.
    pub fn newest(
        &mut self,
        records: &impl Records,
        range: Range<u64>,
        limit: usize,
    ) -> Result<(Vec<RecordView>, u64), LedgerError> {
        let mut kept: VecDeque<Entry> = VecDeque::new();
        let mut first = range.end;
        while first > range.start && kept.len() < limit {
            // The ledger finds the records of a flow, so all of them are one step.
            let step = if self.flow.is_some() {
                u64::MAX
            } else {
                CHUNK as u64
            };
            let end = first;
            first = first.saturating_sub(step).max(range.start);
            let mut next = first;
            let mut found: Vec<Entry> = Vec::new();
            while next < end {
                let (entries, after) = self.selected(records, next..end)?;
                found.extend(entries);
                let extra = (found.len() + kept.len()).saturating_sub(limit);
                if extra > 0 {
                    found.drain(..extra);
                    first = found.first().map_or(first, |entry| entry.index);
                }
                next = after;
            }
            found
                .into_iter()
                .rev()
                .for_each(|entry| kept.push_front(entry));
        }
        let views = kept.iter().map(|entry| self.view(records, entry));
        Ok((views.collect::<Result<_, _>>()?, first))
    }

    /// Reads the next records in `range`, and keeps the selected ones. Returns them with the number
    /// after the last record that it looked at.
    fn selected(
        &mut self,
        records: &impl Records,
        range: Range<u64>,
    ) -> Result<(Vec<Entry>, u64), LedgerError> {
        let (entries, next) = self.read(records, range)?;
        let mut selected = Vec::new();
        for entry in entries {
            if self.selects(records, &entry)? {
                selected.push(entry);
            }
        }
        Ok((selected, next))
    }

    fn read(
        &self,
        records: &impl Records,
        range: Range<u64>,
    ) -> Result<(Vec<Entry>, u64), LedgerError> {
        let Some(flow) = self.flow else {
            let length = usize::try_from(range.end - range.start).unwrap_or(usize::MAX);
            let entries = records.window(range.start, length.min(CHUNK))?;
            let next = entries.last().map_or(range.end, |last| last.index + 1);
            return Ok((entries, next));
        };
        let mut numbers = records.positions(&RecordQuery::Flow(flow))?;
        numbers.retain(|number| range.contains(number));
        let next = numbers.get(CHUNK).copied().unwrap_or(range.end);
        numbers.truncate(CHUNK);
        let mut entries = Vec::new();
        records.each_at(&numbers, |entry| entries.push(entry))?;
        Ok((entries, next))
    }

    fn selects(&mut self, records: &impl Records, entry: &Entry) -> Result<bool, LedgerError> {
        let envelope = &entry.envelope;
        let kind = envelope.kind();
        let is_call = matches!(
            kind,
            RecordKind::Start | RecordKind::Intent | RecordKind::Outcome | RecordKind::Workspace
        );
        let on_topic = |pattern: &Pattern| {
            let topic = envelope.topic.as_deref().map(str::parse::<Topic>);
            topic.is_some_and(|topic| topic.is_ok_and(|topic| pattern.matches(&topic)))
        };
        if (is_call && !self.calls)
            || !self.times.contains(&envelope.time_ns)
            || self
                .kind
                .as_deref()
                .is_some_and(|wanted| wanted != kind.name())
            || !self.topic.as_ref().is_none_or(on_topic)
        {
            return Ok(false);
        }
        if self.flow.is_none() && self.agent.is_none() {
            return Ok(true);
        }
        let ActivationOwner { flow, agent } = self.owner(records, entry)?;
        Ok(self.flow.is_none_or(|wanted| flow == Some(wanted))
            && (self.agent.is_none() || agent == self.agent))
    }

    /// The flow and the agent of a record.
    fn owner(
        &mut self,
        records: &impl Records,
        entry: &Entry,
    ) -> Result<ActivationOwner, LedgerError> {
        let own = owner(entry);
        let Some(id) = entry.envelope.activation else {
            return Ok(own);
        };
        if own.flow.is_some() && own.agent.is_some() {
            // The next records are probably calls of this attempt.
            if entry.envelope.kind() == RecordKind::Start {
                self.keep(id, own.clone());
            }
            return Ok(own);
        }
        if let Some(known) = self.owners.get(&id) {
            return Ok(known.clone());
        }
        let found = find_owner(records, id)?;
        self.keep(id, found.clone());
        Ok(found)
    }

    fn keep(&mut self, id: ActivationId, owner: ActivationOwner) {
        if self.owners.len() >= OWNERS_MAX {
            self.owners.clear();
        }
        self.owners.insert(id, owner);
    }

    fn view(&mut self, records: &impl Records, entry: &Entry) -> Result<RecordView, LedgerError> {
        let ActivationOwner { flow, agent } = self.owner(records, entry)?;
        let body = entry.body.as_deref().filter(|_| self.bodies);
        let envelope = &entry.envelope;
        Ok(RecordView {
            record: entry.index,
            leaf: entry.leaf,
            kind: envelope.kind().name().to_owned(),
            time_ns: envelope.time_ns,
            flow,
            event: envelope.event,
            topic: envelope.topic.clone(),
            agent,
            principal: envelope.principal.clone(),
            activation: envelope.activation,
            attempt: envelope.attempt,
            deployment: envelope.deployment,
            cause: envelope.cause,
            call: envelope.call,
            parent: envelope.parent,
            function: envelope.function.clone(),
            effect: envelope.effect,
            decision: envelope.decision,
            rule: envelope.rule.clone(),
            provider: envelope.provider.clone(),
            component: envelope.component,
            status: envelope.status,
            fuel: envelope.fuel,
            calls: envelope.calls,
            drafts: envelope.drafts,
            next_step: envelope
                .next_step
                .and_then(NextStep::from_number)
                .map(|next_step| next_step.name().to_owned()),
            not_before_ns: envelope.not_before_ns,
            key: envelope.key,
            generation: envelope.generation,
            elapsed_ns: envelope.elapsed_ns,
            bytes: envelope.body.map(|body| body.length),
            body: body
                .and_then(|body| Item::decode(body).ok())
                .map(|body| body.to_json()),
        })
    }
}

fn owner(entry: &Entry) -> ActivationOwner {
    ActivationOwner {
        flow: entry.envelope.flow,
        agent: entry.envelope.agent.clone(),
    }
}

/// Finds the start of an activation, which names its flow and its agent.
fn find_owner(records: &impl Records, id: ActivationId) -> Result<ActivationOwner, LedgerError> {
    let mut found = ActivationOwner::default();
    let Some(prefix) = IdPrefix::new(&id.to_string()) else {
        return Ok(found);
    };
    records.each_at(&records.positions(&RecordQuery::Id(prefix))?, |entry| {
        let envelope = &entry.envelope;
        if envelope.kind() == RecordKind::Start && envelope.activation == Some(id) {
            found = owner(&entry);
        }
    })?;
    Ok(found)
}
