//! Tracks the open work of each flow while records are read.

use super::subscriptions::Subscriptions;
use manes_engine::journal::LEFT;
use manes_format::ids::{ActivationId, Digest, EventKey, FlowId};
use manes_format::next_step::ActivationState;
use manes_format::record::{EndStatus, RecordKind};
use manes_ledger::Entry;
use std::collections::{HashMap, HashSet};

/// Events that agents still have to handle, and running attempts. Subscribers are determined as in
/// the router: from the deployments before the event. An event counts until all its subscribers
/// have finished with it. An event without subscribers never counts, even if the host has not
/// recorded it as unrouted.
#[derive(Debug, Default)]
pub(super) struct OpenWork {
    /// Subscriptions according to the deployments so far.
    pub(super) known: Subscriptions,
    /// Open events by leaf hash, with their flow and the agents that have not finished with them.
    events: HashMap<Digest, (FlowId, Vec<String>)>,
    /// Running attempts, by leaf hash of their start record.
    attempts: HashMap<Digest, RunningAttempt>,
    /// Activations that wait for an answer, with their event, agent and flow.
    asking: HashMap<ActivationId, (Digest, String, FlowId)>,
    /// Events inside tasks. The agent that has started the task decides whether a failure matters.
    in_tasks: HashSet<Digest>,
    /// Tasks whose attempt was forked alone. No agent waits for the fork, so its failures matter.
    forked_tasks: HashSet<EventKey>,
    /// Events whose last attempt by an agent failed, with their flow. Without those inside tasks.
    failed: HashMap<(Digest, String), FlowId>,
}

#[derive(Debug)]
struct RunningAttempt {
    flow: FlowId,
    agent: String,
    event: Digest,
}

impl OpenWork {
    pub(super) fn new(known: Subscriptions) -> Self {
        Self {
            known,
            ..Self::default()
        }
    }

    /// Applies the next entry.
    pub(super) fn apply(&mut self, entry: &Entry) {
        let envelope = &entry.envelope;
        match envelope.kind() {
            RecordKind::Deployment => self.known.learn(entry),
            RecordKind::Event => self.event(entry),
            RecordKind::Start => self.started(entry),
            RecordKind::End => self.ended(entry),
            // The router's decision counts, not the subscriptions.
            RecordKind::Unrouted => drop(envelope.cause.map(|event| self.events.remove(&event))),
            RecordKind::Requeue | RecordKind::Retry => self.requeued(entry),
            RecordKind::Answer => self.answered(entry),
            // A cancellation closes activations that wait for an answer. A later answer has no
            // effect.
            RecordKind::Cancel
                if envelope.task.is_some() || envelope.rule.as_deref() == Some(LEFT) => {}
            RecordKind::Cancel => self
                .asking
                .retain(|_, (.., flow)| Some(*flow) != envelope.flow),
            RecordKind::Genesis
            | RecordKind::Key
            | RecordKind::Intent
            | RecordKind::Outcome
            | RecordKind::Conflict => {}
            RecordKind::Resumed
            | RecordKind::Pause
            | RecordKind::Unpause
            | RecordKind::Restore
            | RecordKind::Erasure
            | RecordKind::User
            | RecordKind::Forget
            | RecordKind::Forgotten
            | RecordKind::Workspace
            | RecordKind::Witness
            | RecordKind::Keyring
            | RecordKind::Dismiss
            | RecordKind::Lead
            | RecordKind::Question
            | RecordKind::Fork
            | RecordKind::Memory
            | RecordKind::Wait
            | RecordKind::Unknown(_) => {}
        }
    }

    fn event(&mut self, event: &Entry) {
        if let Some(task) = event.envelope.task {
            if event.envelope.origin.is_some() && event.envelope.activation.is_none() {
                self.forked_tasks.insert(task);
            } else if !self.forked_tasks.contains(&task) {
                self.in_tasks.insert(event.leaf);
            }
        }
        // A message that is kept for a person reaches no agent.
        if let (Some(flow), Some(ActivationState::DeadLetter)) =
            (event.envelope.flow, ActivationState::after(&event.envelope))
        {
            self.failed.insert((event.leaf, String::new()), flow);
        }
        let takers = self.known.routes.takers(&event.envelope);
        if let (Some(flow), false) = (event.envelope.flow, takers.is_empty()) {
            self.events.insert(event.leaf, (flow, takers));
        }
    }

    fn started(&mut self, start: &Entry) {
        let envelope = &start.envelope;
        let (Some(flow), Some(event)) = (envelope.flow, envelope.cause) else {
            return;
        };
        let agent = envelope.agent.clone().unwrap_or_default();
        self.attempts
            .insert(start.leaf, RunningAttempt { flow, agent, event });
    }

    fn ended(&mut self, end: &Entry) {
        let Some(attempt) = end
            .envelope
            .cause
            .and_then(|start| self.attempts.remove(&start))
        else {
            return;
        };
        let key = (attempt.event, attempt.agent.clone());
        match end.envelope.status == Some(EndStatus::Done.number()) {
            true => drop(self.failed.remove(&key)),
            false if self.in_tasks.contains(&attempt.event) => {}
            false => drop(self.failed.insert(key, attempt.flow)),
        }
        match ActivationState::after(&end.envelope) {
            Some(ActivationState::WaitsForDecision) => {
                let activation = end.envelope.activation.unwrap_or_default();
                self.asking
                    .insert(activation, (attempt.event, attempt.agent, attempt.flow));
            }
            Some(ActivationState::Ended | ActivationState::DeadLetter) => {
                self.settled(attempt.event, &attempt.agent)
            }
            _ => {}
        }
    }

    fn settled(&mut self, event: Digest, agent: &str) {
        let Some((_, takers)) = self.events.get_mut(&event) else {
            return;
        };
        takers.retain(|taker| taker != agent);
        if takers.is_empty() {
            self.events.remove(&event);
        }
    }

    fn answered(&mut self, answer: &Entry) {
        let envelope = &answer.envelope;
        let Some((event, agent, _)) = envelope.activation.and_then(|id| self.asking.remove(&id))
        else {
            return;
        };
        if ActivationState::after(envelope) == Some(ActivationState::DeadLetter) {
            self.settled(event, &agent);
        }
    }

    /// The agent must handle the event again.
    fn requeued(&mut self, requeue: &Entry) {
        let envelope = &requeue.envelope;
        let (Some(flow), Some(event), Some(agent)) =
            (envelope.flow, envelope.cause, &envelope.agent)
        else {
            return;
        };
        self.events
            .entry(event)
            .or_insert_with(|| (flow, Vec::new()))
            .1
            .push(agent.clone());
    }

    /// Flows in which an agent's last attempt for an event failed.
    pub(super) fn failed(&self) -> HashSet<FlowId> {
        self.failed.values().copied().collect()
    }

    /// True if an agent still has to handle the event.
    pub(super) fn waits(&self, event: &Digest) -> bool {
        self.events.contains_key(event)
    }

    /// The agents that still have to handle each event.
    pub(super) fn into_pending(self) -> HashMap<Digest, Vec<String>> {
        let events = self.events.into_iter();
        events.map(|(event, (_, agents))| (event, agents)).collect()
    }

    /// Flows that have not ended.
    pub(super) fn flows(&self) -> HashSet<FlowId> {
        let events = self.events.values().map(|(flow, _)| *flow);
        events
            .chain(self.attempts.values().map(|attempt| attempt.flow))
            .collect()
    }
}
