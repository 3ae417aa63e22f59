//! Finds the step that was the last one at a moment of a flow.

use super::line::Owner;
use super::step::Step;
use crate::error::{Result, WorkspaceError};
use manes_format::ids::{ActivationId, FlowId};
use manes_format::record::{Envelope, RecordKind};
use manes_ledger::records::Records;
use manes_ledger::{Entry, RecordQuery};
use manes_policy::classifier::TOOLS;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A call of an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CallId {
    pub activation: ActivationId,
    pub attempt: u64,
    pub number: u64,
}

impl CallId {
    fn of(envelope: &Envelope) -> Option<Self> {
        Some(Self {
            activation: envelope.activation?,
            attempt: envelope.attempt?,
            number: envelope.parent.or(envelope.call)?,
        })
    }
}

/// The workspaces that a flow can see. A result of `None` means that the workspace had not begun.
pub struct FlowHistory<'a, R> {
    records: &'a R,
    /// The records of the flow, without their bodies.
    entries: Vec<Entry>,
    /// The steps by the name of their workspace.
    lines: BTreeMap<String, Vec<Entry>>,
}

impl<'a, R: Records> FlowHistory<'a, R> {
    /// # Errors
    /// The ledger cannot be read.
    pub fn read(records: &'a R, flow: FlowId) -> Result<Self> {
        let mut entries = Vec::new();
        records.each_at(&records.positions(&RecordQuery::Flow(flow))?, |entry| {
            entries.push(Entry {
                body: None,
                ..entry
            })
        })?;
        let root = entries
            .first()
            .filter(|root| root.envelope.origin.is_none());
        let thread = root
            .and_then(|root| root.envelope.thread)
            .map(Owner::Thread);
        let mut lines = BTreeMap::new();
        for owner in thread.into_iter().chain([Owner::Flow(flow)]) {
            let mut own = BTreeMap::<_, Vec<_>>::new();
            for step in owner.steps(records)? {
                let step = step?;
                // An erased step of another flow belongs to an earlier thread with the same name.
                if step.body.is_some() || step.envelope.flow == Some(flow) {
                    own.entry(step.envelope.provider.clone().unwrap_or_default())
                        .or_default()
                        .push(step);
                }
            }
            lines.extend(own);
        }
        Ok(Self {
            records,
            entries,
            lines,
        })
    }

    /// Their names.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn names(&self) -> Result<BTreeSet<String>> {
        let inherited = self
            .original()?
            .map(|(original, _)| original.names())
            .transpose()?;
        Ok(self
            .lines
            .keys()
            .cloned()
            .chain(inherited.unwrap_or_default())
            .collect())
    }

    /// The step at the end of the flow, or its latest one.
    ///
    /// # Errors
    /// It was erased, or the ledger cannot be read.
    pub fn at_end(&self, name: &str) -> Result<Option<u64>> {
        // A score or a dismissal can follow long after the end.
        let is_work = |entry: &&Entry| {
            entry.envelope.attempt.is_some() || entry.envelope.kind() == RecordKind::Event
        };
        let end = self
            .entries
            .iter()
            .rfind(is_work)
            .map_or(0, |last| last.index);
        self.last_before(name, |step| step.index > end)
    }

    /// The step that a call has found. Its number may be one more than that of the last call.
    ///
    /// # Errors
    /// It was erased, or the ledger cannot be read.
    pub fn before(&self, name: &str, call: CallId) -> Result<Option<u64>> {
        self.before_within(name, call, 0..u64::MAX)
    }

    /// The position of each step that a call in this flow has caused, with that call.
    pub fn writes(&self, name: &str) -> impl Iterator<Item = (u64, CallId)> {
        let flow = self.entries.first().and_then(|root| root.envelope.flow);
        let own = self
            .lines
            .get(name)
            .into_iter()
            .flatten()
            .filter(move |step| step.envelope.flow == flow);
        own.filter_map(|step| Some((step.index, CallId::of(&step.envelope)?)))
    }

    /// The last step that a call has made before a position, after its parent.
    ///
    /// # Errors
    /// It was erased.
    pub fn made_by(&self, name: &str, call: CallId, position: u64) -> Result<Option<[u64; 2]>> {
        let mut steps = self.lines.get(name).into_iter().flatten();
        match steps.rfind(|step| step.index < position && CallId::of(&step.envelope) == Some(call))
        {
            Some(step) => Ok(Step::of(step)?.parent.map(|parent| [parent, step.index])),
            None => Ok(None),
        }
    }

    /// The step with which a fork begins.
    pub fn inherited(&self, name: &str) -> Result<Option<u64>> {
        match self.original()? {
            Some((original, fork)) => original.at_fork(name, fork, u64::MAX),
            None => Ok(None),
        }
    }

    fn forks(&self) -> impl DoubleEndedIterator<Item = &Entry> {
        self.entries
            .iter()
            .filter(|entry| entry.envelope.kind() == RecordKind::Fork)
    }

    /// The flow that this one is a fork of, and the record of the chosen call. The workflows around that call come before it.
    fn original(&self) -> Result<Option<(Self, &Entry)>> {
        let fork = self.forks().next_back();
        fork.map(|fork| {
            Ok((
                Self::read(self.records, fork.envelope.origin.unwrap_or_default())?,
                fork,
            ))
        })
        .transpose()
    }

    fn at_fork(&self, name: &str, fork: &Entry, latest: u64) -> Result<Option<u64>> {
        let call = CallId::of(&fork.envelope).ok_or(WorkspaceError::Malformed(fork.index))?;
        self.before_within(
            name,
            CallId {
                number: call.number.min(latest),
                ..call
            },
            0..fork.index,
        )
    }

    /// Like [`Self::before`], for a moment that is known to lie between two positions.
    ///
    /// # Errors
    /// The step was erased, or the ledger cannot be read.
    pub fn before_within(
        &self,
        name: &str,
        call: CallId,
        known: Range<u64>,
    ) -> Result<Option<u64>> {
        let event = self
            .of_attempt(call)
            .next()
            .and_then(|start| start.envelope.event);
        if let Some(fork) = self
            .forks()
            .find(|fork| fork.envelope.event == event && Some(call.number) <= fork.envelope.call)
            && let Some((original, _)) = self.original()?
        {
            return original.at_fork(name, fork, call.number);
        }
        let is_reached = |entry: &&Entry| {
            entry.envelope.kind() == RecordKind::End
                || CallId::of(&entry.envelope).is_some_and(|other| other.number >= call.number)
        };
        let reached = self
            .of_attempt(call)
            .find(is_reached)
            .map_or(u64::MAX, |entry| entry.index);
        // A started call can end after later ones have begun.
        let is_earlier = |made: CallId| {
            made.number < call.number
                && CallId {
                    number: call.number,
                    ..made
                } == call
        };
        let own = self
            .writes(name)
            .filter(|(_, made)| is_earlier(*made))
            .last();
        self.last_before(name, |step| {
            match CallId::of(&step.envelope).filter(|made| made.activation == call.activation) {
                _ if step.index > known.end => true,
                _ if own.is_some_and(|(own, _)| step.index <= own) => false,
                Some(made) if made.attempt == call.attempt => true,
                Some(made) if made.attempt < call.attempt => self.is_reused_from(made, call),
                _ => step.index > reached.max(known.start),
            }
        })
    }

    fn of_attempt(&self, call: CallId) -> impl Iterator<Item = &Entry> {
        let attempt = (Some(call.activation), Some(call.attempt));
        self.entries
            .iter()
            .filter(move |entry| (entry.envelope.activation, entry.envelope.attempt) == attempt)
    }

    /// True if the attempt of `call` takes over an earlier attempt's write only there or later. It follows the order of these writes, but not their numbers.
    fn is_reused_from(&self, made: CallId, call: CallId) -> bool {
        let writes = |attempt| {
            let envelopes = self.of_attempt(attempt).map(|entry| &entry.envelope);
            let of_tools = envelopes.filter(|call| {
                call.is_write()
                    && call.parent.is_none()
                    && call
                        .function
                        .as_ref()
                        .is_some_and(|name| name.starts_with(TOOLS))
            });
            BTreeMap::from_iter(
                of_tools.map(|call| (call.call.unwrap_or_default(), call.earlier.is_some())),
            )
        };
        let place = writes(made).range(..made.number).count();
        writes(call)
            .into_iter()
            .nth(place)
            .is_none_or(|(number, is_reused)| is_reused && number >= call.number)
    }

    fn last_before(&self, name: &str, is_later: impl Fn(&Entry) -> bool) -> Result<Option<u64>> {
        let Some(steps) = self.lines.get(name) else {
            return self.inherited(name);
        };
        match steps.iter().find(|step| is_later(step)) {
            Some(later) => Ok(Step::of(later)?.parent),
            None => Ok(steps.last().map(|step| step.index)),
        }
    }
}
