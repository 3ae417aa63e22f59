//! Routes an event to the queues of its subscribers, and tells when these are full.

use super::{FullQueue, RouterAction, RouterState, UnroutedEvent, no_subscriber};
use crate::activation::open_activations::{OpenActivation, QueuedEvent};
use crate::router::agent::AgentQueue;
use crate::router::routes::line_of;
use manes_engine::content::event::{Event, NATS_SECTION, PLANNED, REREAD};
use manes_engine::content::time::rfc3339;
use manes_engine::limits::HOPS_MAX;
use manes_format::ids::{ActivationId, Digest, EventKey, FlowId};
use manes_ledger::Entry;
use manes_policy::topic::Topic;

/// True for the event of a schedule whose planned time is not later than `time_ns`.
fn was_planned_by(entry: &Entry, time_ns: u64) -> bool {
    let principal = entry.envelope.principal.as_deref();
    if !principal.is_some_and(|name| name.starts_with("schedule/")) {
        return false;
    }
    let body = entry.body.as_deref().unwrap_or_default();
    let planned = Event::from_record(&entry.envelope, body)
        .and_then(|mut event| event.content.extensions.remove(PLANNED));
    // These texts have a fixed width, so their order is that of the times.
    planned.is_none_or(|planned| planned <= rfc3339(time_ns))
}

/// True for a message from NATS that the lost records of a restore may have handled.
fn is_reread(entry: &Entry) -> bool {
    let envelope = &entry.envelope;
    let sender = envelope.principal.as_deref().unwrap_or_default();
    (sender.starts_with(NATS_SECTION) || sender == "client/nats")
        && envelope.origin.is_none()
        && (entry.body.as_deref())
            .and_then(|body| Event::from_record(envelope, body))
            .is_some_and(|event| event.content.extensions.contains_key(REREAD))
}

/// True for an event that the lost records of a restore may have handled too. `restored_ns` is the time of the last restore, or 0.
#[must_use]
pub fn is_repetition(entry: &Entry, restored_ns: u64) -> bool {
    let follows_restore = entry.envelope.cause.is_none() && restored_ns > 0;
    is_reread(entry) || (follows_restore && was_planned_by(entry, restored_ns))
}

impl RouterState {
    /// Marks an open flow if the lost records of a restore may have handled this event of it too.
    pub fn note_repetition(&mut self, flow: FlowId, entry: &Entry) {
        if is_repetition(entry, self.restored_ns) {
            self.flows.note_repetition(&flow);
        }
    }

    pub(super) fn event(&mut self, entry: &Entry) -> Vec<RouterAction> {
        let envelope = &entry.envelope;
        let (Some(flow), Some(key)) = (envelope.flow, envelope.event) else {
            return Vec::new();
        };
        if envelope.cause.is_none() {
            self.flows
                .begin(flow, Some(entry.index), envelope.user.is_some());
        }
        self.note_repetition(flow, entry);
        let topic = envelope.topic.clone().unwrap_or_default();
        let takers = self.routes.takers(envelope);
        let task = envelope.task;
        let owner = envelope.activation.filter(|_| task == Some(key));
        if let (Some(task), Some(owner)) = (task, owner) {
            self.tasks
                .with(|tasks| tasks.start(task, owner, envelope.time_ns));
            self.spare_if_undoing(&flow, &task, &owner);
            self.count_cost(entry);
        }
        // Attempts of this host count the events that they emit themselves.
        if self.is_reading_history || envelope.cause.is_none() {
            self.flows.count_event(flow);
        }
        if takers.is_empty() && envelope.origin.is_some() {
            // The copy only tells with which event the original flow began.
            self.flows.add(flow, 0);
            return Vec::new();
        }
        if takers.is_empty() {
            let event = UnroutedEvent {
                leaf: entry.leaf,
                flow: Some(flow),
                event: Some(key),
                topic: topic.clone(),
            };
            let is_too_far = envelope.hops.unwrap_or_default() > HOPS_MAX;
            let is_addressed = envelope.agent.is_some();
            match task {
                Some(_) if owner.is_some() => self.close_task(task, entry.index, true),
                Some(task) if is_too_far || is_addressed => {
                    self.tasks.with(|tasks| tasks.fail(&task, entry.index));
                }
                _ => {}
            }
            if is_too_far {
                return self.without_subscribers(
                    flow,
                    key,
                    event,
                    format!("more than {HOPS_MAX} hops"),
                );
            }
            let is_result = topic
                .parse::<Topic>()
                .is_ok_and(|t| self.results.iter().any(|p| p.matches(&t)));
            let is_of_task = task.is_some() && owner.is_none();
            if let Some(task) = task.filter(|_| is_of_task && !is_addressed) {
                self.tasks
                    .with(|tasks| tasks.add_result(&task, entry.index));
            }
            if (is_result || is_of_task) && !is_addressed {
                // A result event needs no handling. A flow without other work has ended.
                self.flows.add(flow, 0);
                return Vec::new();
            }
            return self.without_subscribers(flow, key, event, no_subscriber(envelope));
        }
        let open = takers.len() as u64;
        self.flows.add(flow, open);
        if let Some(task) = task {
            self.tasks.with(|tasks| tasks.open(&task, open));
        }
        self.sweep |= self.is_cancelled(&flow, task);
        let queued = QueuedEvent {
            index: entry.index,
            event: key,
            flow,
            task,
        };
        for name in takers {
            let work = || {
                let id = ActivationId::new(&self.ledger, &name, &key, 0);
                let thread = line_of(envelope);
                OpenActivation {
                    thread,
                    ..OpenActivation::new(id, name.clone(), queued)
                }
            };
            match envelope.not_before_ns {
                Some(until_ns) => self.wait_until(work(), until_ns),
                None if line_of(envelope).is_some() => self.join_line(work(), envelope.time_ns),
                None => {
                    if let Some(agent) = self.agents.get_mut(&name) {
                        agent.queue.push(queued);
                        self.has_long_queues |= agent.queue.is_long();
                    }
                    self.mark_busy(&name);
                }
            }
            self.is_crowded |= self.is_half_full(&name);
        }
        Vec::new()
    }

    /// Handles an event without subscribers. The event counts as open work of its flow until its
    /// unrouted record is in the ledger.
    pub(super) fn without_subscribers(
        &mut self,
        flow: FlowId,
        key: EventKey,
        event: UnroutedEvent,
        rule: String,
    ) -> Vec<RouterAction> {
        // Events of earlier hosts are ignored here. Only the manifest of their start defined
        // whether an event was a result.
        if self.is_reading_history {
            self.flows.add(flow, 0);
            return Vec::new();
        }
        self.flows.add(flow, 1);
        self.unrouted.insert(key);
        vec![RouterAction::Unrouted {
            event: Box::new(event),
            rule,
        }]
    }

    /// Number of events that wait for an agent, including delayed events. Events with a running
    /// attempt do not count.
    pub(super) fn waiting(&self, name: &str, agent: &AgentQueue) -> u64 {
        (agent.queue.len() + self.works.of(name)).saturating_sub(agent.running.into())
    }

    pub(super) fn is_half_full(&self, name: &str) -> bool {
        self.agents
            .get(name)
            .is_some_and(|agent| self.waiting(name, agent) * 2 >= agent.queue_max)
    }

    /// Checks again whether any queue is half full.
    pub fn check_queues(&mut self) {
        self.is_crowded = self.agents.keys().any(|name| self.is_half_full(name));
    }

    /// Returns an agent with a full queue if the queues of all subscribers of this topic are full. `section` finds the
    /// section of a deployment.
    #[must_use]
    pub fn full_queue(
        &self,
        topic: &Topic,
        section: impl Fn(&Digest) -> Option<String>,
    ) -> Option<FullQueue> {
        let takers = self.routes.subscribers(topic);
        let full_queue = |name: &String| {
            let agent = self.agents.get(name)?;
            let waiting = self.waiting(name, agent);
            let full = FullQueue {
                agent: name.clone(),
                section: section(&agent.deployment).unwrap_or_else(|| format!("[agent.{name}]")),
                waiting,
                queue_max: agent.queue_max,
            };
            (waiting >= agent.queue_max).then_some(full)
        };
        let full: Option<Vec<FullQueue>> = takers.iter().map(full_queue).collect();
        full?.into_iter().next()
    }
}
