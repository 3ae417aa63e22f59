//! The queue of an agent: a window over the ledger. Only the nearest positions are in memory. The
//! others are read from the ledger when there is room, so a backlog uses disk space of the ledger
//! and not memory of the host. This module does no I/O.

use super::routes::{handles, line_of};
use crate::activation::open_activations::QueuedEvent;
use manes_format::ids::EventKey;
use manes_format::record::RecordKind;
use manes_ledger::Entry;
use manes_policy::topic::Pattern;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// Number of positions in memory for each agent.
const WINDOW: usize = 1024;

/// The events that an agent has not started to handle.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct EventQueue {
    near: VecDeque<QueuedEvent>,
    far: Option<Backlog>,
    /// The agent's subscriptions, each with the position from which it applies. Contains only
    /// entries that are needed to read the events of `far`.
    takes: VecDeque<(u64, Vec<Pattern>)>,
}

/// Events behind the window.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct Backlog {
    /// The first of these events is at this position or later.
    from: u64,
    count: u64,
}

impl EventQueue {
    /// Sets the subscriptions of the agent from `position` on.
    pub fn subscribe(&mut self, position: u64, patterns: &[Pattern]) {
        self.takes.push_back((position, patterns.to_vec()));
    }

    /// Drops old subscriptions that are not needed to read the events behind the window.
    pub fn forget(&mut self) {
        let oldest = self.far.map_or(u64::MAX, |far| far.from);
        while self.takes.get(1).is_some_and(|(from, _)| *from <= oldest) {
            self.takes.pop_front();
        }
    }

    /// Queues an event. Its position must be after all events that were queued before.
    pub fn push(&mut self, queued: QueuedEvent) {
        match &mut self.far {
            Some(far) => far.count += 1,
            None if self.near.len() < WINDOW => self.near.push_back(queued),
            None => {
                self.far = Some(Backlog {
                    from: queued.index,
                    count: 1,
                })
            }
        }
    }

    /// Lists the events in the window. They may start in any order.
    pub fn nearest(&self) -> impl Iterator<Item = &QueuedEvent> {
        self.near.iter()
    }

    /// If the event is not in the window but may be behind it, returns the position from which to
    /// read.
    #[must_use]
    pub fn behind(&self, event: &EventKey) -> Option<u64> {
        let near = self.near.iter().any(|queued| queued.event == *event);
        self.far.filter(|_| !near).map(|far| far.from)
    }

    /// Removes and returns the next event.
    pub fn pop(&mut self) -> Option<QueuedEvent> {
        self.near.pop_front()
    }

    /// Removes an event that has started, and returns it.
    pub fn take(&mut self, event: &EventKey) -> Option<QueuedEvent> {
        let place = self.near.iter().position(|queued| queued.event == *event)?;
        self.near.remove(place)
    }

    /// Number of queued events.
    #[must_use]
    pub fn len(&self) -> u64 {
        self.near.len() as u64 + self.far.map_or(0, |far| far.count)
    }

    /// True if there are events behind the window.
    #[must_use]
    pub const fn is_long(&self) -> bool {
        self.far.is_some()
    }

    /// Position from which to read further events, if the window is at most half full.
    #[must_use]
    pub fn refill_position(&self) -> Option<u64> {
        self.far
            .filter(|_| self.near.len() <= WINDOW / 2)
            .map(|far| far.from)
    }

    /// Position from which to read further events, if the window is not full.
    #[must_use]
    pub fn wants_any(&self) -> Option<u64> {
        self.far
            .filter(|_| self.near.len() < WINDOW)
            .map(|far| far.from)
    }

    /// Fills the window with `entries`, which begin at the position that [`EventQueue::refill_position`]
    /// returned. Returns false if there are events behind the window but `entries` is empty: the
    /// ledger has lost records.
    #[must_use]
    pub fn refill(&mut self, agent: &str, entries: &[Entry]) -> bool {
        self.refill_to(agent, WINDOW, entries)
    }

    /// Like [`EventQueue::refill`], but without a size limit, to find an event behind the window that
    /// has already started.
    #[must_use]
    pub fn extend(&mut self, agent: &str, entries: &[Entry]) -> bool {
        self.refill_to(agent, usize::MAX, entries)
    }

    fn refill_to(&mut self, agent: &str, room: usize, entries: &[Entry]) -> bool {
        let Some(mut far) = self.far else { return true };
        for entry in entries {
            if far.count == 0 || self.near.len() >= room {
                break;
            }
            far.from = entry.index + 1;
            if self.took(agent, entry)
                && let (Some(event), Some(flow)) = (entry.envelope.event, entry.envelope.flow)
            {
                self.near.push_back(QueuedEvent {
                    index: entry.index,
                    event,
                    flow,
                    task: entry.envelope.task,
                });
                far.count -= 1;
            }
        }
        self.far = Some(far).filter(|far| far.count > 0);
        self.forget();
        !entries.is_empty()
    }

    /// True if the agent was subscribed to this event when it was recorded, and the event was not
    /// delayed and does not wait in the line of a thread.
    fn took(&self, agent: &str, entry: &Entry) -> bool {
        let envelope = &entry.envelope;
        if envelope.kind() != RecordKind::Event
            || envelope.not_before_ns.is_some()
            || line_of(envelope).is_some()
        {
            return false;
        }
        let then = self
            .takes
            .iter()
            .rev()
            .find(|(from, _)| *from <= entry.index);
        then.is_some_and(|(_, patterns)| handles(agent, patterns, envelope))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use manes_engine::limits::HOPS_MAX;
    use manes_format::ids::{Digest, FlowId};
    use manes_format::record::Envelope;
    use manes_policy::topic::Topic;
    use std::collections::HashSet;
    use std::sync::Arc;

    fn event(index: u64, topic: &str) -> Entry {
        let mut key = [0; 32];
        key[..8].copy_from_slice(&index.to_le_bytes());
        let event = Some(EventKey(key));
        let flow = Some(FlowId::default());
        let envelope = Envelope {
            topic: Some(topic.into()),
            event,
            flow,
            ..Envelope::new(RecordKind::Event, 0)
        };
        Entry {
            index,
            leaf: Digest::default(),
            envelope: envelope.into(),
            body: None,
            hidden: None,
        }
    }

    /// Runs the window and a plain queue side by side, with events of several kinds and an agent
    /// that changes its subscriptions. Both must return the same events in the same order.
    #[test]
    fn a_window_yields_what_an_endless_queue_yields() {
        let mut random = 7_u64;
        let mut next = |below: u64| {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            (random >> 33) % below
        };
        let patterns: Vec<Vec<Pattern>> = [vec!["a.>"], vec!["a.>", "b.>"], vec![]]
            .map(|p| p.iter().map(|p| p.parse().unwrap()).collect())
            .to_vec();
        let mut ledger: Vec<Entry> = Vec::new();
        let mut window = EventQueue::default();
        let mut oracle: VecDeque<u64> = VecDeque::new();
        let mut current = &patterns[0];
        window.subscribe(0, current);
        let mut popped = HashSet::new();
        let mut furthest = 0;
        for step in 0..96_000_u64 {
            let filling = (step / 12_000) % 2 == 0;
            match next(if filling { 10 } else { 60 }) {
                0 if next(50) == 0 => {
                    current = &patterns[usize::try_from(next(3)).unwrap()];
                    window.subscribe(ledger.len() as u64, current);
                }
                1..=9 => {
                    let mut entry = event(
                        ledger.len() as u64,
                        ["a.x", "b.x", "c.x"][usize::try_from(next(3)).unwrap()],
                    );
                    if next(20) == 0 {
                        Arc::make_mut(&mut entry.envelope).not_before_ns = Some(1);
                    }
                    if next(20) == 0 {
                        Arc::make_mut(&mut entry.envelope).hops = Some(HOPS_MAX + 1);
                    }
                    if next(10) == 0 {
                        Arc::make_mut(&mut entry.envelope).agent = Some("other".to_owned());
                    }
                    let topic: Topic = entry.envelope.topic.as_deref().unwrap().parse().unwrap();
                    let plain = entry.envelope.not_before_ns.is_none()
                        && entry.envelope.hops.is_none()
                        && entry.envelope.agent.is_none();
                    if plain && current.iter().any(|pattern| pattern.matches(&topic)) {
                        let event = entry.envelope.event.unwrap();
                        window.push(QueuedEvent {
                            index: entry.index,
                            event,
                            flow: FlowId::default(),
                            task: None,
                        });
                        oracle.push_back(entry.index);
                    }
                    ledger.push(entry);
                }
                _ => {
                    if let Some(from) = window.refill_position() {
                        let from = usize::try_from(from).unwrap();
                        assert!(
                            window.refill("agent", &ledger[from..ledger.len().min(from + 100)])
                        );
                    }
                    // There may be more events behind the window. A router would refill the window
                    // first.
                    if window.len() > 0 && window.near.is_empty() {
                        continue;
                    }
                    let taken = window.pop().map(|queued| queued.index);
                    assert_eq!(taken, oracle.pop_front());
                    assert!(
                        taken.is_none_or(|index| popped.insert(index)),
                        "{taken:?} was returned twice"
                    );
                }
            }
            assert_eq!(window.len(), oracle.len() as u64);
            assert!(window.near.len() <= WINDOW);
            furthest = furthest.max(window.len());
        }
        assert!(
            furthest > 2 * WINDOW as u64,
            "the backlog was never longer than {furthest}"
        );
        assert!(popped.len() > 3 * WINDOW);
    }
}
