//! Follows the workers of this host, and adopts the attempts that they bring along.

use super::Router;
use crate::activation::open_activations::{ActivationPhase, OpenActivation};
use crate::activation::{AttemptOrder, Executed};
use crate::router::command::RouterError;
use crate::router::placement::{AttemptPlace, RemoteAttempt};
use crate::workers::{AttemptId, Ticket, WorkerEvent};
use manes_format::ids::{ActivationId, Digest};
use std::collections::{HashMap, HashSet};

impl Router {
    pub(super) fn handle_worker(
        &mut self,
        (worker, event): (u128, WorkerEvent),
    ) -> Result<(), RouterError> {
        match event {
            WorkerEvent::Joined {
                handle,
                offers,
                adopted,
            } => {
                // The records of its last connection decide, and its attempts must not be continued elsewhere before that.
                let actions = self.read()?;
                self.act(actions);
                self.left_open.extend(self.workers.remove(worker));
                if !handle.is_own {
                    tracing::info!(
                        host = handle.name,
                        cores = handle.cores,
                        "another host runs attempts for this host"
                    );
                }
                let active = self.state.agents.values().filter(|agent| agent.is_active);
                self.workers.add(
                    worker,
                    handle,
                    active.filter_map(|agent| self.prepared.get(&agent.deployment)),
                );
                drop(adopted.send(self.adopt(worker, offers)?));
            }
            WorkerEvent::Prepared {
                deployment,
                is_ready,
            } => self.workers.prepared(worker, deployment, is_ready),
            WorkerEvent::Began(ticket) => self.workers.began(worker, &ticket),
            WorkerEvent::Leaving => {
                self.workers.leave(worker);
                self.end_streams_of(worker)?;
            }
            WorkerEvent::Left => self.left_open.extend(self.workers.remove(worker)),
            WorkerEvent::Ended(ticket, result) => {
                match (self.workers.ended(worker, &ticket), result) {
                    (Some(RemoteAttempt { id, deployment, .. }), Ok(Executed::Dropped)) => {
                        self.keep_dropped(id.activation, deployment)
                    }
                    (Some(RemoteAttempt { id, deployment, .. }), result) => self.attempt_ended(
                        &id.activation,
                        id.number,
                        &deployment.name,
                        result.map(drop),
                    )?,
                    (None, _) => {}
                }
            }
        }
        Ok(())
    }

    /// Gives a worker those of its attempts that no host runs, and that no host has continued since.
    fn adopt(
        &mut self,
        worker: u128,
        offers: Vec<(Ticket, AttemptId, [Option<Digest>; 2])>,
    ) -> Result<HashMap<Ticket, (AttemptOrder, Digest)>, RouterError> {
        let mut uncounted: HashSet<ActivationId> = self.open.iter().copied().collect();
        let mut counted: HashSet<AttemptId> = self.left_open.iter().map(|(id, _)| *id).collect();
        let mut adopted = HashMap::new();
        for (ticket, id, ends) in offers {
            let has_no_host = |phase| match phase {
                ActivationPhase::Running => {
                    uncounted.contains(&id.activation) || counted.contains(&id)
                }
                // To a new leader, an attempt that went on after a wait looks as if it were about to.
                ActivationPhase::Ready => true,
                _ => false,
            };
            if let Some(work) = self.state.works.get(&id.activation)
                && work.attempt == id.number && has_no_host(work.phase)
                && let Some(last) = work
                    .last_record(&*self.context.ledger)?
                    .filter(|last| ends.contains(&Some(*last)))
                // It keeps its instance, so the limit on resumptions does not apply.
                && let Some(deployment) = self.continuing_deployment(work)
                && let Some(work) = self.state.works.get_mut(&id.activation)
            {
                work.phase = ActivationPhase::Running;
                let work = work.clone();
                let cancelled = self
                    .state
                    .must_end(&work)
                    .then(|| self.after_cancel(&work, true));
                uncounted.remove(&id.activation);
                if counted.remove(&id) {
                    self.attempt_ended(&id.activation, id.number, &work.agent, Ok(()))?;
                }
                let order = self.order(work, deployment, AttemptPlace::Worker(worker), false);
                self.workers.adopt(worker, ticket, &order);
                // Only the worker knows how its calls have ended, so the attempt closes itself.
                if let Some(after) = cancelled.transpose()? {
                    self.workers.cancel(id, after);
                }
                adopted.insert(ticket, (order, last));
            }
        }
        self.open.retain(|id| uncounted.contains(id));
        self.left_open.retain(|(id, _)| counted.contains(id));
        Ok(adopted)
    }

    /// True if a worker of the last leader may still bring this attempt along, with the outcomes of its calls.
    pub(super) fn may_be_offered(&self, id: &ActivationId) -> bool {
        let has_no_host = |work: &OpenActivation| match work.phase {
            ActivationPhase::Running => self.open.contains(id),
            ActivationPhase::Ready => work.start.is_some(),
            _ => false,
        };
        self.offers_until.is_some() && self.state.works.get(id).is_some_and(has_no_host)
    }

    /// True if the attempts on workers do not need this host any more: they have ended, or another host will take over.
    pub(super) fn may_leave_workers(&self) -> bool {
        self.workers.are_idle(|id| self.is_late_stream(id))
            || (self.hands_over && self.workers.are_available() && self.is_own_worker_idle())
    }

    fn is_own_worker_idle(&self) -> bool {
        self.workers.is_own_idle(|id| self.is_late_stream(id))
    }

    /// Tells a host that hands over when it can stop without holding up new work.
    pub(super) fn check_handover(&mut self) {
        if self.hands_over
            && (!self.workers.are_available()
                || (self.has_finished_attempts() && self.is_own_worker_idle()))
        {
            self.handed_over = None;
        }
    }
}
