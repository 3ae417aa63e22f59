//! Begins and continues attempts, as far as there is room for them.

use super::report::full_memory;
use super::{AttemptEnd, Router, RouterNote, SharedRouter};
use crate::activation::open_activations::{ActivationPhase, OpenActivation};
use crate::activation::recorded_spending::activate_user;
use crate::activation::replaced;
use crate::activation::undoing::AfterEnd;
use crate::activation::{self, ActivationError, AttemptOrder, AttemptTask, Executed, HostContext};
use crate::router::agent::NextWork;
use crate::router::arbiter::HostArbiter;
use crate::router::closing::{self, RESUMES_MAX};
use crate::router::command::RouterError;
use crate::router::placement::AttemptPlace;
use crate::workers::{AttemptId, Ticket};
use manes_engine::deploy::{Deployment, Hold};
use manes_engine::journal::SharedState;
use manes_engine::scheduling::slots::{AttemptSlot, Shortage};
use manes_format::ids::ActivationId;
use manes_format::record::{EndStatus, Record};
use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use tokio::sync::oneshot;

/// Reports the end of an attempt to the router, even if its task panicked.
struct AttemptGuard {
    /// Cannot be upgraded after the host has ended.
    router: Weak<SharedRouter>,
    id: ActivationId,
    number: u64,
    agent: String,
    result: AttemptEnd,
}

impl AttemptGuard {
    fn end(mut self, result: AttemptEnd) {
        self.result = result;
    }
}

impl Drop for AttemptGuard {
    fn drop(&mut self) {
        let result = std::mem::replace(&mut self.result, Ok(None));
        if let Some(router) = self.router.upgrade() {
            router.take(RouterNote::Ended(
                self.id,
                self.number,
                std::mem::take(&mut self.agent),
                result,
            ));
        }
    }
}

impl Router {
    pub(super) fn dispatch(&mut self) -> Result<(), RouterError> {
        if self.stopping.is_some() || !self.begun {
            return Ok(());
        }
        self.is_full = self.context.ledger.is_stuck();
        let mut closed = Vec::new();
        // Each agent gets one turn. An agent that cannot start an attempt because all slots are in
        // use is tried in the next round, after the agents behind it.
        for _ in 0..self.state.busy.len() {
            let has_room = self.slots.has_free() || self.workers.are_available();
            if !has_room || self.is_full {
                break;
            }
            let Some(name) = self.state.next_busy() else {
                break;
            };
            if !self.continue_dropped(&name) {
                self.state.mark_busy(&name);
                continue;
            }
            while let Some(deployment) = self.may_begin(&name) {
                let Some(place) = self.choose(self.shortage(&name), &deployment) else {
                    self.state.mark_busy(&name);
                    break;
                };
                let next = match deployment.hold {
                    None => self.state.pop(&name),
                    Some(_) => self.state.pop_begun(&name),
                };
                let Some(next) = next else { break };
                closed.extend(self.begin(&name, next, deployment, place)?);
            }
        }
        self.lacks_memory &= !self.state.busy.is_empty();
        self.record(closed);
        Ok(())
    }

    /// Continues the attempts of an agent that have given up their instances, as if they had kept them: also if the agent is
    /// paused or was replaced. Returns false if some of them have to wait for room.
    fn continue_dropped(&mut self, name: &str) -> bool {
        while let Some((_, deployment)) = self.dropped.get(name).and_then(VecDeque::front).cloned()
        {
            let agent = self.state.agents.get(name);
            let limit = agent.map_or(1, |agent| agent.concurrency.slots(self.workers.own_cores));
            let Some(place) = self.choose(self.slots.shortage(name, None, limit), &deployment)
            else {
                return false;
            };
            let next = self.take_dropped(name, |_| true);
            if let Some((work, deployment)) = next
                .and_then(|(id, deployment)| Some((self.state.works.get(&id)?.clone(), deployment)))
            {
                self.spawn(work, deployment, place, true);
            }
        }
        true
    }

    /// Queues an attempt that has given up its instance.
    pub(super) fn keep_dropped(&mut self, id: ActivationId, deployment: Arc<Deployment>) {
        self.state.mark_busy(&deployment.name);
        self.dropped
            .entry(deployment.name.clone())
            .or_default()
            .push_back((id, deployment));
        // A cancellation may have come too late for its task.
        self.state.check_cancelled(&id);
    }

    /// Removes the first wanted attempt from those that wait without an instance.
    pub(super) fn take_dropped(
        &mut self,
        name: &str,
        is_wanted: impl Fn(&ActivationId) -> bool,
    ) -> Option<(ActivationId, Arc<Deployment>)> {
        let dropped = self.dropped.get_mut(name)?;
        let taken = dropped.remove(dropped.iter().position(|(id, _)| is_wanted(id))?)?;
        if dropped.is_empty() {
            self.dropped.remove(name);
        }
        self.state.agents.get_mut(name)?.stop(&taken.0);
        self.state.mark_busy(name);
        Some(taken)
    }

    /// Returns the deployment under which the agent may start another attempt. This checks only the
    /// state of the agent, not the slots.
    pub(super) fn may_begin(&self, name: &str) -> Option<Arc<Deployment>> {
        let agent = self
            .state
            .agents
            .get(name)
            .filter(|agent| agent.has_work() && !self.is_stopped(name))?;
        self.prepared.get(&agent.deployment).cloned()
    }

    pub(super) fn hold_of(&self, name: &str) -> Option<&Hold> {
        let agent = self
            .state
            .agents
            .get(name)
            .filter(|agent| agent.is_active)?;
        self.prepared.get(&agent.deployment)?.hold.as_ref()
    }

    /// True if not even the open attempts of an agent may go on.
    fn is_stopped(&self, name: &str) -> bool {
        self.hold_of(name).is_some_and(|hold| !hold.lets_finish)
    }

    /// The reason why this host has no room for another attempt of the agent.
    pub(super) fn shortage(&self, name: &str) -> Option<Shortage> {
        let agent = self.state.agents.get(name)?;
        let limit = agent.concurrency.slots(self.workers.own_cores);
        self.slots.shortage(
            name,
            Some(agent.running.saturating_sub(self.workers.attempts_of(name))),
            limit,
        )
    }

    /// Chooses the host for another attempt, if this host has `shortage` for it. `None` if no host has room.
    fn choose(
        &mut self,
        shortage: Option<Shortage>,
        deployment: &Arc<Deployment>,
    ) -> Option<AttemptPlace> {
        let place = self.workers.choose(
            (self.running, shortage.is_none() && !self.hands_over),
            deployment,
        );
        if let (None, Some(Shortage::Memory(bytes))) = (place, shortage)
            && !std::mem::replace(&mut self.lacks_memory, true)
        {
            tracing::warn!(
                agent = deployment.name,
                "events wait in the queue, because {}",
                full_memory(bytes)
            );
        }
        place
    }

    /// Starts an attempt. If the flow was cancelled, returns the records that close the activation
    /// instead.
    pub(super) fn begin(
        &mut self,
        name: &str,
        next: NextWork,
        deployment: Arc<Deployment>,
        place: AttemptPlace,
    ) -> Result<Vec<Record>, RouterError> {
        let id = match next {
            NextWork::First(queued) => self.state.begin_first(name, queued),
            NextWork::Known(id) => id,
        };
        let Some(work) = self.state.works.get_mut(&id) else {
            return Ok(Vec::new());
        };
        work.phase = ActivationPhase::Running;
        let work = work.clone();
        if work.start.is_some() {
            // The place was chosen for the active deployment.
            self.resume(
                id,
                if work.deployment == deployment.leaf {
                    place
                } else {
                    AttemptPlace::ThisHost
                },
            )?;
            return Ok(Vec::new());
        }
        if self.state.must_end(&work) {
            return Ok(self.cancelled(&work)?);
        }
        self.spawn(work, deployment, place, false);
        Ok(Vec::new())
    }

    /// Continues the attempts of other hosts, as far as there is room. All of their records have been
    /// read. When the router is stopping, it leaves them to the next host.
    pub(super) fn continue_left_open(&mut self) -> Result<(), RouterError> {
        self.release_held();
        while self.begun && self.stopping.is_none() && self.slots.has_free() {
            let next = self
                .left_open
                .iter()
                .position(|(id, _)| !self.is_held(id) && !self.awaits_cancellation(&id.activation));
            let Some((AttemptId { activation, number }, agent)) =
                next.and_then(|next| self.left_open.remove(next))
            else {
                break;
            };
            self.attempt_ended(&activation, number, &agent, Ok(()))?;
            let work = self.state.works.get(&activation).filter(|work| {
                // The attempt may have ended.
                work.phase == ActivationPhase::Running && work.attempt == number
            });
            match work.map(|work| work.start) {
                // There may be thousands, so they wait in the queue like new work.
                Some(Some(_))
                    if self.hands_over
                        || self.is_stopped(&agent)
                        || self.slots.shortage(&agent, None, u32::MAX).is_some() =>
                {
                    self.state.continue_later(&activation)
                }
                Some(Some(_)) => self.resume(activation, AttemptPlace::ThisHost)?,
                Some(None) => self.state.begin_again(&activation),
                None => {}
            }
        }
        Ok(())
    }

    /// Resumes an attempt that has a start and no end, or closes it: another host left it open, or it waited
    /// for people.
    pub(super) fn resume(
        &mut self,
        id: ActivationId,
        place: AttemptPlace,
    ) -> Result<(), RouterError> {
        let Some(work) = self
            .state
            .works
            .get(&id)
            .filter(|work| work.phase == ActivationPhase::Running)
            .cloned()
        else {
            return Ok(());
        };
        let cancelled = self.state.must_end(&work);
        let may_resume = work.resumed < RESUMES_MAX && !cancelled;
        if may_resume && let Some(deployment) = self.continuing_deployment(&work) {
            tracing::info!(agent = work.agent, "resuming an open attempt");
            self.spawn(work, deployment, place, false);
            return Ok(());
        }
        let end = if cancelled {
            (EndStatus::Cancelled, self.after_cancel(&work, false)?)
        } else {
            (EndStatus::Interrupted, AfterEnd::Nothing)
        };
        tracing::warn!(
            agent = work.agent,
            "closing an open attempt that cannot be resumed"
        );
        let agent = self.state.agents.get(&work.agent);
        let attempts = agent.map_or(1, |agent| agent.attempts);
        let records = closing::close(&self.context, &work, end, attempts)?;
        self.record(records);
        Ok(())
    }

    /// Returns the deployment with which an open attempt started, if the attempt can be resumed
    /// under it.
    pub(super) fn continuing_deployment(&self, work: &OpenActivation) -> Option<Arc<Deployment>> {
        let agent = self.state.agents.get(&work.agent);
        let agent = agent.filter(|agent| agent.is_active)?;
        let pinned = self.prepared.get(&work.deployment)?;
        if agent.deployment == work.deployment {
            return Some(pinned.clone());
        }
        let continued = replaced::continued(pinned, self.prepared.get(&agent.deployment)?);
        // An attempt that has waited must not keep grants that were removed in the meantime.
        continued
            .map(Arc::new)
            .or_else(|| (!work.has_waited()).then(|| pinned.clone()))
    }

    /// Counts an attempt as running at `place`, and describes it.
    pub(super) fn order(
        &mut self,
        mut work: OpenActivation,
        deployment: Arc<Deployment>,
        place: AttemptPlace,
        was_dropped: bool,
    ) -> AttemptOrder {
        work.has_user = self.state.has_user(&work.flow);
        work.root = self.state.root_of(&work.flow);
        // The record of the start may come much later.
        if let Some(open) = self.state.works.get_mut(&work.id) {
            open.deployment = deployment.leaf;
        }
        let mut slots = 1;
        if let Some(agent) = self.state.agents.get_mut(&work.agent) {
            agent.run(&work);
            slots = agent.concurrency.slots(self.workers.cores(place));
        }
        let shared = SharedState {
            flow_events: self.state.events_of(&work.flow),
            spending: self.state.spending.clone(),
            tasks: self.state.tasks.clone(),
            ends: self.ends.clone(),
            slot: AttemptSlot::default(),
            leader: None,
            late: self.context.providers.late.clone(),
            arbiter: Some(Arc::new(HostArbiter {
                context: self.context.clone(),
                deployment: deployment.clone(),
                flow: work.flow,
                restored_at: if self.state.is_restored(&work) {
                    0
                } else {
                    self.state.restored_at
                },
            })),
        };
        // An earlier host may have started this event without leaving a record, and may have
        // crashed because of it.
        let may_have_started = work.index < self.past || work.resumed > 0;
        AttemptOrder {
            failed_turns: self.state.failed_turns(&work),
            is_restored: self.state.is_restored(&work),
            deployment,
            work,
            shared,
            slots,
            may_have_started,
            was_dropped,
        }
    }

    /// Starts a new attempt or resumes an open one.
    pub(super) fn spawn(
        &mut self,
        work: OpenActivation,
        deployment: Arc<Deployment>,
        place: AttemptPlace,
        was_dropped: bool,
    ) {
        let mut order = self.order(work, deployment.clone(), place, was_dropped);
        if let AttemptPlace::Worker(worker) = place {
            return self
                .workers
                .run(worker, Ticket(self.context.system.salt()), order);
        }
        self.running += 1;
        let work = &order.work;
        let slot = self.slots.begin(&work.agent, order.slots);
        if deployment.streams() {
            slot.expect_streams();
        }
        order.shared.slot = slot.clone();
        let (cancel, cancelled) = oneshot::channel();
        let id = work.id;
        let number = work.attempt;
        self.attempts.insert(id, (number, cancel));
        let context = self.context.clone();
        let panicked = Err(ActivationError::Attempt("its task panicked".to_owned()));
        let attempt = AttemptGuard {
            router: self.shared.clone(),
            id,
            number,
            agent: work.agent.clone(),
            result: panicked,
        };
        self.context.threads.spawn(deployment.load(), async move {
            let HostContext {
                ledger,
                system,
                memory,
                ..
            } = &context;
            let run = async {
                // An old event has to be read from the disk and checked. This counts as computing time
                // of its agent, and must not delay the router.
                let host = &context;
                let read = async move { AttemptTask::read(host, &order) };
                let mut task = deployment.compute_time().run(read).await?;
                if let Some(past) = &context.providers.past {
                    let inputs = past.inputs(&deployment.name, &task.event);
                    (task.event, task.unfinished, task.files) =
                        (inputs.event, inputs.unfinished, inputs.files);
                }
                let _user = activate_user(&context, &task, deployment.budgets()).await?;
                activation::execute(
                    system,
                    ledger.clone(),
                    &deployment,
                    task,
                    Some(memory),
                    cancelled,
                )
                .await
            };
            let executed = run.await;
            slot.release();
            drop(slot);
            attempt.end(executed.map(|state| (state == Executed::Dropped).then_some(deployment)));
        });
    }
}
