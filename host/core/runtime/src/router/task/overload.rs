//! Decides when a server refuses requests instead of queueing them.
//!
//! No length of a queue suits both quick and slow servers, so the time of waiting decides. But a few requests may
//! always wait, because their server may only be slow, or have just started.

use super::Router;
use crate::router::agent::AgentQueue;
use crate::router::command::{RouterError, ServedRequest};
use manes_engine::limits::Limits;

/// A server is overloaded while its next event has waited for this time.
const WAITED_MAX_NS: u64 = 2_000_000_000;
/// The number of places at the front of a queue in which no request is refused.
const SPARED: usize = 16;

impl Router {
    /// The queue of a server, unless an operator has chosen to let requests wait, with a pause or with `queue_max`.
    fn impatient_queue(&self, name: &str) -> Option<&AgentQueue> {
        let agent = self.state.agents.get(name);
        agent.filter(|agent| !agent.paused && agent.queue_max == Limits::default().queue_max)
    }

    pub(super) fn is_overloaded(&self, name: &str) -> Result<bool, RouterError> {
        let agent = self.impatient_queue(name).filter(|_| self.begun);
        let agent = agent.filter(|agent| agent.queue.len() >= SPARED as u64);
        // The events of an earlier host have also waited while no host was running.
        let next = agent.and_then(|agent| {
            let mut nearest = agent.queue.nearest();
            nearest.find(|queued| queued.index >= self.past)
        });
        let Some(next) = next else {
            return Ok(false);
        };
        let now = self.context.system.clock.now_ns();
        let entries = self.context.ledger.read(next.index, 1)?;
        Ok(entries
            .first()
            .is_some_and(|event| now.saturating_sub(event.envelope.time_ns) >= WAITED_MAX_NS))
    }

    /// Drops a request that still waits for its server. Returns false if it has begun, or may go on waiting.
    pub(super) fn refuse(&mut self, request: &ServedRequest) -> Result<bool, RouterError> {
        let is_far_back = self.impatient_queue(&request.agent).is_some_and(|agent| {
            let mut behind = agent.queue.nearest().skip(SPARED);
            behind.any(|queued| queued.event == request.event)
        });
        if !self.begun || !is_far_back {
            return Ok(false);
        }
        self.drop_queued(
            request,
            "the request was refused, because its server is overloaded",
        )
    }
}
