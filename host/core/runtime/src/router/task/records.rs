//! The records that the router writes itself: about events without subscribers, late answers, and cancelled work.

use super::{Router, RouterNote};
use crate::activation::open_activations::{ActivationPhase, OpenActivation};
use crate::activation::undoing::AfterEnd;
use crate::router::closing;
use crate::router::command::RouterError;
use crate::router::placement::AttemptPlace;
use crate::router::state::{RouterAction, UnroutedEvent};
use crate::workers::AttemptId;
use manes_engine::attempt::cancelled;
use manes_format::ids::ActivationId;
use manes_format::record::{AnswerStatus, EndStatus, Envelope, Record, RecordKind};
use manes_ledger::LedgerError;

impl Router {
    pub(super) fn act(&self, actions: Vec<RouterAction>) {
        let unrouted =
            |RouterAction::Unrouted { event, rule }: RouterAction| self.unrouted(&event, &rule);
        self.record(actions.into_iter().map(unrouted).collect());
    }

    pub(super) fn unrouted(&self, event: &UnroutedEvent, rule: &str) -> Record {
        let envelope = Envelope {
            cause: Some(event.leaf),
            flow: event.flow,
            event: event.event,
            topic: Some(event.topic.clone()),
            rule: Some(rule.to_owned()),
            ..Envelope::new(RecordKind::Unrouted, self.context.system.clock.now_ns())
        };
        tracing::warn!(topic = event.topic, "an event is unrouted: {rule}");
        Record::new(envelope, None, true)
    }

    /// Refuses the calls that were not approved in time.
    pub(super) fn expire(&self, expired: &[ActivationId]) {
        let now = self.context.system.clock.now_ns();
        let answer = |id: &ActivationId| {
            let (work, question) = self.state.asking(id)?;
            let envelope = Envelope {
                cause: Some(question),
                flow: Some(work.flow),
                event: Some(work.event),
                agent: Some(work.agent.clone()),
                activation: Some(work.id),
                status: Some(AnswerStatus::Expired.number()),
                principal: Some("host".to_owned()),
                critical: Some(true),
                ..Envelope::new(RecordKind::Answer, now)
            };
            Some(Record::new(envelope, None, true))
        };
        self.record(expired.iter().filter_map(answer).collect());
    }

    /// Closes the remaining work of cancelled flows.
    pub(super) fn sweep(&mut self) -> Result<(), RouterError> {
        let mut records = Vec::new();
        for id in self.state.sweep() {
            records.extend(self.cancel(id)?);
        }
        self.record(records);
        Ok(())
    }

    /// Cancels an activation. A running attempt closes itself. Any other activation is closed by
    /// the returned records.
    pub(super) fn cancel(&mut self, id: ActivationId) -> Result<Vec<Record>, RouterError> {
        if self.may_be_offered(&id) {
            // The next round looks again.
            self.state.check_cancelled(&id);
            return Ok(Vec::new());
        }
        let Some(work) = self.state.works.get_mut(&id) else {
            return Ok(Vec::new());
        };
        if work.phase == ActivationPhase::Running {
            let work = work.clone();
            let after = self.after_cancel(&work, true)?;
            if let Some((_, attempt)) = self.attempts.remove(&id) {
                // If the attempt has already ended, its end stays as it is. Work that follows from
                // it is closed as soon as the router reads it.
                let _ = attempt.send(after);
            }
            let (number, name) = (work.attempt, work.agent);
            // A host that has not begun continues no attempt of an earlier host.
            let was_left_open = self.open.extract_if(.., |open| *open == id).count() > 0;
            if was_left_open || self.take_dropped(&name, |dropped| *dropped == id).is_some() {
                self.resume(id, AttemptPlace::ThisHost)?;
            }
            let attempt = AttemptId {
                activation: id,
                number,
            };
            self.workers.cancel(attempt, after);
            return Ok(Vec::new());
        }
        if matches!(work.phase, ActivationPhase::WaitsForDecision { .. }) {
            work.next_attempt();
        }
        work.phase = ActivationPhase::Running;
        let work = work.clone();
        if work.start.is_some() {
            // The attempt waited for people.
            self.resume(id, AttemptPlace::ThisHost)?;
            return Ok(Vec::new());
        }
        Ok(self.cancelled(&work)?)
    }

    /// What follows the cancelled attempt of an activation. One that `is_running` may make a write that the router has not read yet.
    pub(super) fn after_cancel(
        &self,
        work: &OpenActivation,
        is_running: bool,
    ) -> Result<AfterEnd, LedgerError> {
        if !self.state.must_undo(work) || !(is_running || work.has_written) {
            return Ok(AfterEnd::Nothing);
        }
        let event = self.context.ledger.read(work.index, 1)?;
        // Each attempt of a fork begins with copied calls, whose settings have no stop.
        let is_fork = event.iter().any(|event| event.envelope.origin.is_some());
        Ok(match is_fork {
            true => AfterEnd::DeadLetter,
            false => AfterEnd::Undo,
        })
    }

    pub(super) fn cancelled(&self, work: &OpenActivation) -> Result<Vec<Record>, LedgerError> {
        let after = self.after_cancel(work, false)?;
        let why = cancelled(work.task.is_some());
        let why = match after {
            AfterEnd::Nothing => format!("{why} before it began"),
            AfterEnd::Undo | AfterEnd::DeadLetter => why.to_owned(),
        };
        self.never_ran(work, (EndStatus::Cancelled, after), &why)
    }

    pub(super) fn never_ran(
        &self,
        work: &OpenActivation,
        end: (EndStatus, AfterEnd),
        why: &str,
    ) -> Result<Vec<Record>, LedgerError> {
        let event = self.context.ledger.read(work.index, 1)?.into_iter().next();
        let Some(event) = event else {
            return Ok(Vec::new());
        };
        let deployment = self
            .state
            .agents
            .get(&work.agent)
            .map(|agent| agent.deployment)
            .unwrap_or_default();
        Ok(closing::never_ran(
            &self.context,
            work,
            (&event, deployment),
            end,
            why,
        ))
    }

    /// Closes an attempt that could not be executed. The host and its other attempts continue.
    pub(super) fn close_failed(
        &mut self,
        id: &ActivationId,
        attempt: u64,
        why: &str,
    ) -> Result<(), RouterError> {
        // The attempt may have failed after its end was recorded.
        self.advance()?;
        let is_open = |work: &&OpenActivation| {
            work.phase == ActivationPhase::Running && work.attempt == attempt
        };
        let Some(work) = self.state.works.get(id).filter(is_open) else {
            return Ok(());
        };
        tracing::error!(agent = work.agent, "cannot execute an attempt: {why}");
        let end = (EndStatus::Fault, AfterEnd::DeadLetter);
        let records = match work.start {
            Some(_) => closing::close(&self.context, work, end, work.attempt)?,
            None => self.never_ran(work, end, why)?,
        };
        self.record(records);
        Ok(())
    }

    /// Appends records without waiting. The router gets them back through `read`.
    pub(super) fn record(&self, records: Vec<Record>) {
        if records.is_empty() {
            return;
        }
        let ledger = self.context.ledger.clone();
        let notes = self.notes.clone();
        self.tasks.spawn(async move {
            for piece in closing::pieces(records) {
                if let Err(error) = ledger.append_when_room(piece).await {
                    // The receiver is dropped only when the host has ended.
                    let _ = notes.send(RouterNote::Failed(error.into()));
                    return;
                }
            }
        });
    }
}
