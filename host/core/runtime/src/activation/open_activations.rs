//! An open activation: running, waiting, or about to be retried.

use manes_engine::content::http::RESPONSE;
use manes_engine::recorded::prior_calls::starts_tasks;
use manes_format::ids::{ActivationId, Digest, EventKey, FlowId, ThreadId};
use manes_format::record::{CallStatus, Envelope, RecordKind};
use manes_ledger::{Entry, Ledger, LedgerError};
use manes_policy::classifier::{Effect, MODELS};
use manes_policy::function::FunctionId;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;

/// True for the record of the head or a piece of a streamed response.
pub(crate) fn is_streamed(record: &Envelope) -> bool {
    let function = record.function.as_deref().unwrap_or_default();
    function.starts_with(RESPONSE)
}

/// True for the intent of an agent's write, other than a request to a model.
pub(crate) fn begins_write(record: &Envelope) -> bool {
    let function = record.function.as_deref().unwrap_or_default();
    record.kind() == RecordKind::Intent
        && record.parent.is_none()
        && record.is_write()
        && !function.starts_with(MODELS)
}

/// An event in a queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueuedEvent {
    /// Position of the event.
    pub index: u64,
    pub event: EventKey,
    /// Flow of the event.
    pub flow: FlowId,
    /// The first event of its task.
    pub task: Option<EventKey>,
}

/// Phase of an open activation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ActivationPhase {
    /// It waits for a point in time.
    WaitsForTime {
        /// The time in nanoseconds since 1970.
        until_ns: u64,
    },
    /// It waits for the end of the earlier activations of its agent in its thread.
    WaitsForThread,
    /// Its time has come, and it can start.
    Ready,
    /// An attempt is running, or was running when its host stopped.
    Running,
    /// It waits for an operator's answer about a write with an unknown outcome.
    WaitsForDecision {
        /// Leaf hash of the record of this write.
        about: Digest,
    },
    /// Its attempt waits until people approve a call.
    WaitsForApproval {
        /// Leaf hash of the question.
        question: Digest,
        /// End of the time for answers, in nanoseconds since 1970.
        until_ns: u64,
    },
    /// Its attempt waits for tasks.
    WaitsForTasks {
        /// The time at which it continues anyway, in nanoseconds since 1970.
        until_ns: u64,
    },
}

impl ActivationPhase {
    /// True if the activation waits for people.
    #[must_use]
    pub const fn waits_for_people(&self) -> bool {
        matches!(
            self,
            Self::WaitsForDecision { .. } | Self::WaitsForApproval { .. }
        )
    }
}

/// An activation that has started or that waits for its time. It holds positions in the ledger,
/// never content.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct OpenActivation {
    pub id: ActivationId,
    /// Name of the agent.
    pub agent: String,
    /// Position of the event.
    pub index: u64,
    pub event: EventKey,
    /// The flow of the event.
    pub flow: FlowId,
    /// The first event of the task to which the event belongs.
    pub task: Option<EventKey>,
    /// The thread in whose line the activation has to stand. Events of tasks have none, because their agent may be the one
    /// that waits for them.
    pub thread: Option<ThreadId>,
    /// True from the moment at which it has joined this line.
    pub is_in_line: bool,
    /// Position of the event that started the flow. It is set when an attempt starts.
    pub root: Option<u64>,
    /// True if that event has a user.
    pub has_user: bool,
    /// True from a wait for a budget until the attempt records something else.
    pub lacks_budget: bool,
    /// True if one of its attempts has begun a write other than a request to a model.
    pub has_written: bool,
    /// True if one of its attempts has begun as a workflow that can have something to undo.
    pub can_undo: bool,
    /// True from the end that announces the undoing of its steps.
    pub is_undoing: bool,
    /// Number of times that the event was requeued for this agent.
    pub generation: u64,
    /// Number of the running attempt, or of the next one.
    pub attempt: u64,
    pub phase: ActivationPhase,
    /// Position of the start record of the open attempt.
    pub start: Option<u64>,
    /// Position of the start record of its first attempt.
    pub first_start: Option<u64>,
    /// Leaf hash of the deployment under which the open attempt started.
    pub deployment: Digest,
    /// Number of times that the open attempt was resumed or begun again since it last made progress, because its host
    /// had stopped.
    pub resumed: u64,
    /// Positions of the intents and outcomes of the open attempt.
    pub calls: Vec<u64>,
    /// The positions in `calls` that belong to writes or start tasks.
    pub writes: Vec<u64>,
    /// Positions of the calls and ends of the earlier attempts that have written something, and of questions, answers
    /// and waits. A later attempt reads them, so that it repeats no write and no decision that led to one.
    pub earlier: Vec<u64>,
}

impl OpenActivation {
    pub(crate) fn new(id: ActivationId, agent: String, queued: QueuedEvent) -> Self {
        let QueuedEvent {
            index,
            event,
            flow,
            task,
        } = queued;
        Self {
            id,
            agent,
            index,
            event,
            flow,
            task,
            thread: None,
            is_in_line: false,
            root: None,
            has_user: false,
            lacks_budget: false,
            has_written: false,
            can_undo: false,
            is_undoing: false,
            generation: 0,
            resumed: 0,
            attempt: 1,
            phase: ActivationPhase::Ready,
            start: None,
            first_start: None,
            deployment: Digest::default(),
            calls: Vec::new(),
            writes: Vec::new(),
            earlier: Vec::new(),
        }
    }

    /// True if the open attempt has waited for people or tasks.
    pub(crate) fn has_waited(&self) -> bool {
        self.earlier.last() > self.start.as_ref()
    }

    /// The leaf hash of the last start, call, wait or answer of the open attempt. It tells whether any host has gone on with it.
    pub(crate) fn last_record(&self, ledger: &dyn Ledger) -> Result<Option<Digest>, LedgerError> {
        let Some(start) = self.start else {
            return Ok(None);
        };
        let last = self
            .calls
            .last()
            .into_iter()
            .chain(&self.earlier)
            .copied()
            .fold(start, u64::max);
        Ok(ledger.read(last, 1)?.first().map(|record| record.leaf))
    }

    /// Prepares the next attempt after one has ended.
    pub(crate) fn next_attempt(&mut self) {
        self.attempt += 1;
        self.lacks_budget = false;
        self.start = None;
        self.resumed = 0;
        let calls = std::mem::take(&mut self.calls);
        if !std::mem::take(&mut self.writes).is_empty() {
            self.earlier.extend(calls);
        }
    }

    /// Adds an intent or an outcome of the open attempt.
    pub(crate) fn add_call(&mut self, entry: &Entry) {
        let envelope = &entry.envelope;
        let effect = envelope.effect.and_then(Effect::from_u64);
        let effect = effect.unwrap_or(Effect::Write);
        self.calls.push(entry.index);
        if effect == Effect::Local {
            return;
        }
        let function = || envelope.function.as_deref().and_then(FunctionId::parse);
        if effect == Effect::Write || function().is_some_and(|function| starts_tasks(&function)) {
            self.writes.push(entry.index);
        }
        self.has_written |= self.writes.last() == Some(&entry.index)
            && function().is_some_and(|function| function.unversioned() != MODELS);
        let has_returned = envelope.status == Some(CallStatus::Returned.number());
        if has_returned && envelope.parent.is_none() {
            // The attempt has made progress since its host stopped.
            self.resumed = 0;
        }
    }
}

/// The open activations, with their number for each agent.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct OpenActivations {
    /// Boxed, because a half-empty map of large values takes much memory.
    by_id: HashMap<ActivationId, Box<OpenActivation>>,
    by_agent: HashMap<String, u64>,
}

impl OpenActivations {
    /// Adds an activation. Replaces an existing one with the same id.
    pub fn insert(&mut self, work: OpenActivation) {
        let agent = work.agent.clone();
        if self.by_id.insert(work.id, Box::new(work)).is_none() {
            *self.by_agent.entry(agent).or_default() += 1;
        }
    }

    /// Removes an activation.
    pub fn remove(&mut self, id: &ActivationId) -> Option<OpenActivation> {
        let work = self.by_id.remove(id)?;
        if let Some(count) = self.by_agent.get_mut(&work.agent) {
            *count -= 1;
        }
        Some(*work)
    }

    /// Returns an activation.
    #[must_use]
    pub fn get(&self, id: &ActivationId) -> Option<&OpenActivation> {
        self.by_id.get(id).map(Box::as_ref)
    }

    /// Returns an activation for changes.
    pub fn get_mut(&mut self, id: &ActivationId) -> Option<&mut OpenActivation> {
        self.by_id.get_mut(id).map(Box::as_mut)
    }

    /// Lists all activations in no particular order.
    pub fn iter(&self) -> impl Iterator<Item = &OpenActivation> {
        self.by_id.values().map(Box::as_ref)
    }

    /// Number of open activations of an agent.
    #[must_use]
    pub fn of(&self, agent: &str) -> u64 {
        self.by_agent.get(agent).copied().unwrap_or_default()
    }
}
