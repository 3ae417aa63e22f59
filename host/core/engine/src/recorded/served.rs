//! The recorded calls that have reached their providers, so that an attempt which takes their results can restore these providers.

use super::bodies::{CallBody, REFUSED};
use super::calls;
use manes_format::cbor::Item;
use manes_format::ids::Digest;
use manes_format::record::{CallStatus, Envelope, RecordKind};
use manes_ledger::Entry;
use manes_policy::classifier::TOOLS;
use manes_policy::cursor::RecordedCall;
use manes_policy::function::BASE;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// The calls of an agent and of its capabilities.
#[derive(Debug, Default)]
pub struct ServedCalls {
    /// By the position of the outcome. A call that was denied or answered by a person has no entry.
    sources: HashMap<u64, Source>,
    /// The positions of the calls that were made, by the leaf hash of the outcome.
    positions: HashMap<Digest, u64>,
    /// The components whose own calls in this attempt are not all recorded.
    pub(crate) gaps: BTreeSet<String>,
    /// True if the handles of the agent outlast its instance.
    pub(crate) keeps_handles: bool,
}

/// Where a recorded result comes from.
#[derive(Debug, Clone)]
pub(crate) enum Source {
    /// The provider has served this very call.
    Made(Arc<ServedCall>),
    /// It has served an equal call, in an earlier attempt or in the original of a fork.
    Taken(Arc<ServedCall>),
    /// The attempt has followed an earlier one, whose call has the same key.
    Followed,
    /// The original of a fork has taken it from other records.
    Unknown,
}

#[derive(Debug, Default)]
pub(crate) struct ServedCall {
    /// The arguments that a person has set instead of the agent's.
    pub(crate) changed: Option<Json>,
    /// The idempotency key, if it was made in another flow.
    pub(crate) key: Option<Digest>,
    /// The calls that components have made for it, by their names. Several can list their tools in one call.
    pub(crate) inner: BTreeMap<String, InnerCalls>,
}

/// The calls that a component has made for one call.
#[derive(Debug, Clone)]
pub(crate) struct InnerCalls {
    /// `None` if the ledger lacks one of them.
    pub(crate) calls: Option<Vec<RecordedCall>>,
    /// True if they are the first calls of their instance.
    pub(crate) are_first: bool,
}

/// The records of the calls that each component has made for a call that has not ended yet.
type Children<'a> = BTreeMap<&'a str, Vec<&'a Entry>>;

/// The capability that has made a call.
pub(crate) fn maker(call: &Envelope) -> Option<&str> {
    call.principal.as_deref()?.strip_prefix("capability/")
}

/// The component that serves a call of a capability. `first` is the record with the arguments.
fn server(first: &Entry) -> Option<String> {
    let call = &first.envelope;
    if !call.function.as_deref()?.starts_with(TOOLS) {
        return call.provider.clone();
    }
    let Item::Array(args) = Item::decode(&CallBody::of(first)?.args?).ok()? else {
        return None;
    };
    Some(args.first()?.as_text()?.split_once('/')?.0.to_owned())
}

fn has_note(outcome: &Entry, name: &str) -> bool {
    let body = outcome.body.as_deref();
    body.is_some_and(|body| CallBody::has_note(body, name))
}

/// Visits each outcome with its intent, and with the calls that were made for it.
fn each_outcome<'a>(
    records: impl IntoIterator<Item = &'a Entry>,
    mut visit: impl FnMut(&'a Entry, Option<&'a Entry>, Children<'a>),
) {
    let mut intents: HashMap<Digest, &Entry> = HashMap::new();
    let mut open: HashMap<_, Children<'a>> = HashMap::new();
    for entry in records {
        let call = &*entry.envelope;
        if !matches!(call.kind(), RecordKind::Intent | RecordKind::Outcome) {
            continue;
        }
        let intent = call.cause.and_then(|leaf| intents.remove(&leaf));
        let agent_call = (call.attempt, call.parent.or(call.call));
        if let Some(maker) = maker(call) {
            let made = open.entry(agent_call).or_default();
            let made = made.entry(maker).or_default();
            let is_later = |earlier: &&Entry| earlier.envelope.call >= call.call;
            if intent.is_none() && made.last().is_some_and(is_later) {
                // A host has stopped in the middle of the agent's call, which is now made again.
                made.retain(|earlier| !is_later(earlier));
            }
            made.push(entry);
        }
        if call.kind() == RecordKind::Intent {
            intents.insert(entry.leaf, entry);
            continue;
        }
        let children = match call.parent {
            None => open.remove(&agent_call).unwrap_or_default(),
            Some(_) => server(intent.unwrap_or(entry))
                .and_then(|server| open.get_mut(&agent_call)?.remove_entry(server.as_str()))
                .into_iter()
                .collect(),
        };
        if call.provider.as_deref() != Some(BASE) {
            visit(entry, intent, children);
        }
    }
}

impl ServedCalls {
    /// Reads the records of the attempts of an activation, in order. `attempt` is the number of the open one. `copied` has the
    /// calls with which a fork begins.
    #[must_use]
    pub fn of<'a>(
        records: impl IntoIterator<Item = &'a Entry>,
        attempt: u64,
        copied: &[Entry],
        keeps_handles: bool,
    ) -> Self {
        let mut served = Self {
            keeps_handles,
            ..Self::default()
        };
        let mut originals = HashMap::new();
        each_outcome(copied, |outcome, intent, children| {
            let key = intent.and_then(|intent| CallBody::of(intent)?.key);
            let source = match served.read(outcome, key, children) {
                Some(Source::Made(call) | Source::Taken(call)) => Source::Taken(call),
                Some(Source::Followed | Source::Unknown) => Source::Unknown,
                None => return,
            };
            if outcome.envelope.parent.is_none() {
                originals.insert(outcome.envelope.call, source.clone());
            }
            served.sources.insert(outcome.index, source);
        });
        each_outcome(records, |outcome, _, children| {
            let call = &outcome.envelope;
            let source = match call.origin {
                Some(_) => originals.get(&call.call).cloned(),
                None => served.read(outcome, None, children),
            };
            if let (Some(Source::Made(made)), true) = (&source, call.attempt == Some(attempt)) {
                let lacking = made.inner.iter().filter(|(_, inner)| inner.calls.is_none());
                served.gaps.extend(lacking.map(|(name, _)| name.clone()));
            }
            served
                .sources
                .extend(source.map(|source| (outcome.index, source)));
        });
        served
    }

    fn read(
        &mut self,
        outcome: &Entry,
        key: Option<Digest>,
        children: Children<'_>,
    ) -> Option<Source> {
        if has_note(outcome, REFUSED) || has_note(outcome, "chosen") {
            return None;
        }
        match outcome.envelope.call_status()? {
            CallStatus::Returned => {}
            CallStatus::Reused => {
                let taken = outcome.envelope.earlier.and_then(|leaf| self.made(&leaf));
                return Some(taken.unwrap_or(Source::Followed));
            }
            _ => return None,
        }
        let changed = || {
            let notes = CallBody::of(outcome)?.notes?;
            let approved = notes.get("approved")?;
            match approved.get("exact") {
                Some(exact) => serde_json::from_str(exact.as_text()?).ok(),
                None => Some(approved.get("arguments")?.to_json()),
            }
        };
        let inner = children.into_iter().map(|(name, made)| {
            let inner = InnerCalls {
                are_first: made.iter().any(|child| child.envelope.call == Some(1)),
                calls: calls::paired(made).ok(),
            };
            (name.to_owned(), inner)
        });
        self.positions.insert(outcome.leaf, outcome.index);
        Some(Source::Made(Arc::new(ServedCall {
            changed: has_note(outcome, "approved").then(changed).flatten(),
            key,
            inner: inner.collect(),
        })))
    }

    /// The call whose outcome lies at this position.
    pub(crate) fn at(&self, position: u64) -> Option<Source> {
        self.sources.get(&position).cloned()
    }

    /// The source of a call that reuses the outcome with this leaf hash.
    pub(crate) fn made(&self, leaf: &Digest) -> Option<Source> {
        self.followed(&[*self.positions.get(leaf)?])
    }

    /// The source of a call that follows the outcomes at these positions, one in each earlier attempt.
    pub(crate) fn followed(&self, positions: &[u64]) -> Option<Source> {
        for position in positions.iter().rev() {
            match self.at(*position)? {
                Source::Followed => {}
                Source::Made(call) => return Some(Source::Taken(call)),
                source => return Some(source),
            }
        }
        None
    }
}
