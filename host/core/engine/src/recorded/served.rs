//! The calls of an attempt that have reached their providers, so that an attempt which continues can restore these providers.

use super::bodies::{CallBody, REFUSED};
use super::calls;
use manes_format::record::{CallStatus, Envelope, RecordKind};
use manes_ledger::Entry;
use manes_policy::cursor::RecordedCall;
use manes_policy::function::BASE;
use serde_json::Value as Json;
use std::collections::{BTreeSet, HashMap};

#[derive(Debug, Default)]
pub struct ServedCalls {
    /// By the number of the agent's call.
    pub(crate) calls: HashMap<u64, ServedCall>,
    /// The providers whose state does not follow from the records.
    pub(crate) gaps: BTreeSet<String>,
}

#[derive(Debug, Default)]
pub(crate) struct ServedCall {
    /// The arguments that a person has set instead of the agent's.
    pub(crate) changed: Option<Json>,
    /// The calls that the provider has made for it.
    pub(crate) inner: Vec<RecordedCall>,
}

/// The capability that has made a call.
pub(crate) fn maker(call: &Envelope) -> Option<&str> {
    call.principal.as_deref()?.strip_prefix("capability/")
}

impl ServedCalls {
    /// Reads the intents and outcomes of an attempt.
    #[must_use]
    pub fn of(records: &[Entry]) -> Self {
        let mut served = Self::default();
        let mut children: HashMap<u64, Vec<&Entry>> = HashMap::new();
        for entry in records {
            let call = &entry.envelope;
            match (call.parent, call.call) {
                (Some(parent), _) => children.entry(parent).or_default().push(entry),
                (None, Some(number)) if call.kind() == RecordKind::Outcome => {
                    served.add(number, entry, children.remove(&number).unwrap_or_default())
                }
                _ => {}
            }
        }
        // A host has stopped in the middle of these calls.
        served.gaps.extend(
            children
                .values()
                .flatten()
                .filter_map(|child| maker(&child.envelope))
                .map(str::to_owned),
        );
        served
    }

    /// For an attempt whose providers begin anew.
    #[must_use]
    pub fn forgotten(records: &[Entry]) -> Self {
        let of_components = records
            .iter()
            .filter(|entry| entry.envelope.component.is_some());
        Self {
            gaps: of_components
                .filter_map(|entry| entry.envelope.provider.clone())
                .collect(),
            ..Self::default()
        }
    }

    fn add(&mut self, number: u64, outcome: &Entry, mut children: Vec<&Entry>) {
        let call = &outcome.envelope;
        let Some(provider) = call
            .provider
            .as_deref()
            .filter(|provider| *provider != BASE && call.origin.is_none())
        else {
            return;
        };
        children.retain(|child| maker(&child.envelope) == Some(provider));
        let notes = CallBody::of(outcome).and_then(|body| body.notes);
        let note = |name| notes.as_ref()?.get(name);
        let is_made = call.call_status() == Some(CallStatus::Returned)
            && note(REFUSED).or(note("chosen")).is_none();
        match calls::paired(children) {
            Ok(inner) if is_made => {
                let changed = note("approved")
                    .and_then(|approval| Some(approval.get("arguments")?.to_json()));
                self.calls.insert(number, ServedCall { changed, inner });
            }
            Ok(inner) if inner.is_empty() => {}
            _ => drop(self.gaps.insert(provider.to_owned())),
        }
    }
}
