//! Ends the work for requests to servers whose responses nobody can read any more.
//!
//! A request that still waits in the queue is dropped. A stream is cancelled, but a request that has written or asked goes on until
//! its response begins to stream, so it is never abandoned halfway. A plain response that has begun is always finished.

use super::Router;
use crate::activation::undoing::AfterEnd;
use crate::router::command::{RouterError, ServedRequest};
use crate::workers::STREAMS_GRACE;
use manes_engine::content::event::Event;
use manes_engine::content::http::{Request, SERVE_SETTING};
use manes_engine::journal::LEFT;
use manes_format::ids::{ActivationId, FlowId};
use manes_format::record::{EndStatus, Envelope, Record, RecordKind};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// The time in which a response can still end by itself.
const GRACE: Duration = Duration::from_secs(1);
/// The least time between two checks of all requests.
const PAUSE: Duration = Duration::from_millis(250);

/// The requests without a reader whose activations are still open.
#[derive(Debug, Default)]
pub(super) struct UnreadRequests {
    all: BTreeMap<ActivationId, Unread>,
    checked: Option<Instant>,
}

#[derive(Debug)]
struct Unread {
    request: ServedRequest,
    /// It is not cancelled before this time.
    due: Instant,
    /// True once its cancellation is on its way to the ledger.
    is_cancelled: bool,
}

impl UnreadRequests {
    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }
}

impl Router {
    pub(super) fn client_left(&mut self, request: ServedRequest) -> Result<(), RouterError> {
        self.end_unread(request, GRACE)
    }

    /// Ends the requests whose connections were those of an earlier host.
    pub(super) fn end_inherited_requests(&mut self) -> Result<(), RouterError> {
        let begun = self.state.works.iter().filter(|work| work.generation == 0);
        let begun = begun.map(|work| (&work.agent, work.flow, work.index));
        let queued = self.state.agents.iter().flat_map(|(name, agent)| {
            let nearest = agent.queue.nearest();
            nearest.map(move |queued| (name, queued.flow, queued.index))
        });
        let mut inherited: Vec<(u64, String, FlowId)> = begun
            .chain(queued)
            .filter(|(name, _, index)| *index < self.past && self.serves(name))
            .map(|(name, flow, index)| (index, name.clone(), flow))
            .collect();
        inherited.sort_unstable_by_key(|(index, ..)| *index);
        for (index, agent, flow) in inherited {
            if let Some(request) = self.recorded_request(agent, flow, index)? {
                self.end_unread(request, Duration::ZERO)?;
            }
        }
        Ok(())
    }

    /// Drops the unread requests among the events from position `from` on, which have just entered the window of a queue.
    pub(super) fn check_refilled(&mut self, name: &str, from: u64) -> Result<(), RouterError> {
        // The requests of this host's clients are checked before the next attempt begins.
        self.unread.checked = None;
        if !self.begun || !self.serves(name) {
            return Ok(());
        }
        let agent = self.state.agents.get(name).into_iter();
        let inherited: Vec<(FlowId, u64)> = agent
            .flat_map(|agent| agent.queue.nearest())
            .filter(|queued| (from..self.past).contains(&queued.index))
            .map(|queued| (queued.flow, queued.index))
            .collect();
        for (flow, index) in inherited {
            if let Some(request) = self.recorded_request(name.to_owned(), flow, index)? {
                self.end_unread(request, Duration::ZERO)?;
            }
        }
        Ok(())
    }

    /// Ends the streams of a worker that stops, so that no other host continues them without a client.
    pub(super) fn end_streams_of(&mut self, worker: u128) -> Result<(), RouterError> {
        for id in self.workers.activations_of(worker) {
            let work = self.state.works.get(&id);
            if let Some(work) = work.filter(|work| work.generation == 0 && self.serves(&work.agent))
                && let Some(request) =
                    self.recorded_request(work.agent.clone(), work.flow, work.index)?
            {
                self.end_unread(request, STREAMS_GRACE)?;
            }
        }
        Ok(())
    }

    fn serves(&self, name: &str) -> bool {
        let agent = self.state.agents.get(name);
        agent
            .and_then(|agent| self.prepared.get(&agent.deployment))
            .is_some_and(|deployment| deployment.config.contains_key(SERVE_SETTING))
    }

    /// The request in the event at `index`, if only its own connection can get the response.
    fn recorded_request(
        &self,
        agent: String,
        flow: FlowId,
        index: u64,
    ) -> Result<Option<ServedRequest>, RouterError> {
        if self.state.root_of(&flow) != Some(index) {
            return Ok(None);
        }
        let entries = self.context.ledger.read(index, 1)?;
        // A fork begins with a copy of the request.
        let original = entries.iter().find(|entry| entry.envelope.origin.is_none());
        let Some(event) = original.and_then(Event::delivered) else {
            return Ok(None);
        };
        let request = serde_json::from_slice::<Request>(event.content.data.as_bytes()).ok();
        let request = request.filter(Request::needs_its_connection);
        Ok(request.map(|request| ServedRequest {
            agent,
            flow,
            event: event.key,
            client: event.source,
            streams: request.stream,
        }))
    }

    fn end_unread(&mut self, request: ServedRequest, grace: Duration) -> Result<(), RouterError> {
        let id = ActivationId::new(&self.context.ledger.id(), &request.agent, &request.event, 0);
        let mut unread = Unread {
            request,
            due: Instant::now() + grace,
            is_cancelled: false,
        };
        if !self.unread.all.contains_key(&id) && self.watch(&id, &mut unread)? {
            self.unread.all.insert(id, unread);
        }
        Ok(())
    }

    pub(super) fn check_unread(&mut self) -> Result<(), RouterError> {
        if self.unread.is_empty() || self.unread.checked.is_some_and(|at| at.elapsed() < PAUSE) {
            return Ok(());
        }
        self.unread.checked = Some(Instant::now());
        for (id, mut unread) in std::mem::take(&mut self.unread.all) {
            if self.watch(&id, &mut unread)? {
                self.unread.all.insert(id, unread);
            }
        }
        Ok(())
    }

    /// Ends the work for a request if its time has come. Returns true if it needs another look.
    fn watch(&mut self, id: &ActivationId, unread: &mut Unread) -> Result<bool, RouterError> {
        let (request, now) = (&unread.request, Instant::now());
        if self.drop_queued(
            request,
            "the request was dropped, because its client has left",
        )? {
            return Ok(false);
        }
        let Some(work) = self.state.works.get(id) else {
            let agent = self.state.agents.get(&request.agent);
            let may_be_queued = agent.is_some_and(|agent| agent.queue.is_long());
            return Ok(may_be_queued && self.state.is_open(&request.flow));
        };
        if !request.streams || self.state.must_end(work) {
            return Ok(false);
        }
        let has_written = work.has_written;
        if !self.state.only_streams(work)
            || self.state.outlives_client(&request.flow)
            || self.state.waits_for_people(&request.flow)
        {
            (unread.due, unread.is_cancelled) = (unread.due.max(now + GRACE), false);
        } else if unread.due <= now && !unread.is_cancelled {
            unread.is_cancelled = true;
            let flow = request.flow;
            if has_written {
                tracing::warn!(%flow, "a stream that nobody can read is cancelled, and its writes stay");
            }
            let envelope = Envelope {
                flow: Some(flow),
                rule: Some(LEFT.to_owned()),
                principal: Some(request.client.clone()),
                critical: Some(true),
                ..Envelope::new(RecordKind::Cancel, self.context.system.clock.now_ns())
            };
            self.record(vec![Record::new(envelope, None, true)]);
        }
        Ok(true)
    }

    /// True while the cancellation of an attempt is on its way. The attempt must not be resumed meanwhile.
    pub(super) fn awaits_cancellation(&self, id: &ActivationId) -> bool {
        let unread = self.unread.all.get(id);
        unread.is_some_and(|unread| unread.is_cancelled)
            && (self.state.works.get(id)).is_some_and(|work| !self.state.must_end(work))
    }

    /// Closes the activation of a request if it has not begun. Other agents that listen to the request still get it.
    pub(super) fn drop_queued(
        &mut self,
        request: &ServedRequest,
        why: &str,
    ) -> Result<bool, RouterError> {
        let agent = self.state.agents.get_mut(&request.agent);
        let Some(queued) = agent.and_then(|agent| agent.queue.take(&request.event)) else {
            return Ok(false);
        };
        let id = self.state.begin_first(&request.agent, queued);
        if let Some(work) = self.state.works.get(&id) {
            self.record(self.never_ran(work, (EndStatus::Cancelled, AfterEnd::Nothing), why)?);
        }
        Ok(true)
    }
}
