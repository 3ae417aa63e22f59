//! Builds ledgers for tests, record by record.

use bytes::Bytes;
use manes_engine::deploy::{ACTIVE, DeploymentBody};
use manes_engine::limits::Limits;
use manes_format::ids::{ActivationId, Digest, EventKey, FlowId, LedgerId};
use manes_format::next_step::NextStep;
use manes_format::record::{EndStatus, Envelope, Record, RecordKind};
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError};
use manes_policy::grants::Grants;
use std::collections::BTreeMap;

/// The flow of all records, unless a test sets another one.
pub(crate) const FLOW: FlowId = FlowId([1; 16]);

/// An in-memory ledger to which a test adds records.
pub(crate) struct LedgerBuilder {
    pub(crate) entries: Vec<Entry>,
    /// The flow of the next records.
    pub(crate) flow: FlowId,
}

impl Default for LedgerBuilder {
    fn default() -> Self {
        Self {
            entries: Vec::new(),
            flow: FLOW,
        }
    }
}

impl Records for LedgerBuilder {
    fn id(&self) -> LedgerId {
        LedgerId([7; 32])
    }
    fn window(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError> {
        Ok(self
            .entries
            .iter()
            .skip(from as usize)
            .take(max)
            .cloned()
            .collect())
    }
    fn artifact(&self, _: &Digest) -> Result<Option<Bytes>, LedgerError> {
        Ok(None)
    }
}

impl LedgerBuilder {
    pub(crate) fn add(&mut self, envelope: Envelope, body: Option<Vec<u8>>) -> Entry {
        let index = self.entries.len() as u64;
        // The time differs, so that every leaf is different.
        let envelope = Envelope {
            time_ns: index,
            ..envelope
        };
        let record = Record::new(
            envelope.clone(),
            body.clone().map(|body| ([0; 16], body)),
            true,
        );
        let entry = Entry {
            index,
            envelope: envelope.into(),
            leaf: record.leaf(),
            body: body.map(Bytes::from),
            hidden: None,
        };
        self.entries.push(entry.clone());
        entry
    }

    pub(crate) fn deploy(
        &mut self,
        role: &str,
        name: &str,
        status: u64,
        subscribe: &[&str],
        results: &[&str],
    ) {
        let patterns = |texts: &[&str]| {
            texts
                .iter()
                .map(|text| text.parse().expect("a pattern"))
                .collect()
        };
        let body = DeploymentBody {
            role: role.into(),
            name: name.into(),
            component: Digest([0; 32]),
            imports: BTreeMap::new(),
            exports: BTreeMap::new(),
            subscribe: patterns(subscribe),
            grants: Grants::default(),
            limits: Limits::default(),
            config: BTreeMap::new(),
            concurrency: 1,
            retry_for_s: None,
            renewed: Default::default(),
            waiting_is_free: false,
            prepares: false,
            attempts: 1,
            hosts: None,
            repeats: Vec::new(),
            results: patterns(results),
            cloudevents: Vec::new(),
            providers: BTreeMap::new(),
            provider_components: BTreeMap::new(),
            engine: Digest([0; 32]),
        };
        let envelope =
            Envelope::decode(&body.record(status, 0, [0; 16]).envelope).expect("an envelope");
        self.add(envelope, Some(body.encode()));
    }

    pub(crate) fn agent(&mut self, name: &str, subscribe: &str) {
        self.deploy("agent", name, ACTIVE, &[subscribe], &["answer.>"]);
    }

    pub(crate) fn event(&mut self, topic: &str) -> Entry {
        self.event_after(topic, None, 0)
    }

    pub(crate) fn event_after(&mut self, topic: &str, cause: Option<&Entry>, hops: u64) -> Entry {
        let mut key = [0; 32];
        key[..8].copy_from_slice(&self.entries.len().to_le_bytes());
        let envelope = Envelope {
            cause: cause.map(|start| start.leaf),
            flow: Some(self.flow),
            event: Some(EventKey(key)),
            topic: Some(topic.into()),
            hops: Some(hops),
            ..Envelope::new(RecordKind::Event, 0)
        };
        self.add(envelope, None)
    }

    pub(crate) fn start(&mut self, event: &Entry, agent: &str) -> Entry {
        let key = event.envelope.event.expect("an event");
        let envelope = Envelope {
            cause: Some(event.leaf),
            flow: Some(self.flow),
            event: Some(key),
            agent: Some(agent.into()),
            activation: Some(ActivationId::new(&self.id(), agent, &key, 0)),
            attempt: Some(1),
            ..Envelope::new(RecordKind::Start, 0)
        };
        self.add(envelope, None)
    }

    pub(crate) fn end(&mut self, start: &Entry, status: EndStatus) {
        let envelope = Envelope {
            kind: RecordKind::End.number(),
            cause: Some(start.leaf),
            status: Some(status.number()),
            ..(*start.envelope).clone()
        };
        self.add(envelope, None);
    }

    pub(crate) fn handled(&mut self, event: &Entry, agent: &str) {
        let start = self.start(event, agent);
        self.end(&start, EndStatus::Done);
    }

    /// Adds the end of an attempt, with the given next step.
    pub(crate) fn end_with(
        &mut self,
        start: &Entry,
        status: EndStatus,
        next_step: NextStep,
        about: Option<Digest>,
    ) {
        let envelope = Envelope {
            kind: RecordKind::End.number(),
            cause: Some(start.leaf),
            status: Some(status.number()),
            next_step: Some(next_step.number()),
            earlier: about,
            ..(*start.envelope).clone()
        };
        self.add(envelope, None);
    }

    /// Adds the record of an operator's command for this flow or one of its activations.
    pub(crate) fn steer(&mut self, kind: RecordKind, of: &Entry, cause: Option<Digest>) {
        let envelope = Envelope {
            cause,
            flow: of.envelope.flow,
            activation: of.envelope.activation,
            ..Envelope::new(kind, 0)
        };
        self.add(envelope, None);
    }

    /// Adds an unrouted or conflict record for an event.
    pub(crate) fn note(&mut self, kind: RecordKind, event: &Entry) {
        let envelope = Envelope {
            cause: Some(event.leaf),
            kind: kind.number(),
            ..(*event.envelope).clone()
        };
        self.add(envelope, None);
    }
}
