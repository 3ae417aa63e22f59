//! Takes the outcome of a write from a host that could not record it.

use super::{Host, HostError};
use crate::activation::open_activations::{ActivationPhase, OpenActivation};
use crate::attempt_record::records_of;
use crate::router::RouterCommand;
use manes_engine::journal::LateOutcome;
use manes_format::ids::Digest;
use manes_format::next_step::ActivationState;
use manes_format::record::{AnswerStatus, CallStatus, EndStatus, Envelope, Record, RecordKind};
use manes_ledger::Entry;

const PRINCIPAL: &str = "host";

impl Host {
    /// Lets the attempts of the last leader wait a little for the outcomes of their open writes, because that host may only be
    /// paused. This must precede [`Host::take_over`].
    pub async fn await_late_outcomes(&self) {
        let _may_have_stopped = self.send(RouterCommand::AwaitOutcomes).await;
    }

    /// Continues the activation of `late` with it, unless a person has decided about the write. Returns false if it has to be
    /// offered again, because an attempt is running.
    ///
    /// # Errors
    /// The host has stopped.
    pub async fn take_outcome(&self, late: LateOutcome) -> Result<bool, HostError> {
        let LateOutcome { flow, record } = late;
        let outcome = Envelope::decode(&record.envelope).ok();
        let Some((activation, intent)) = outcome.and_then(|own| own.activation.zip(own.cause))
        else {
            return Ok(true);
        };
        let body = record
            .body
            .as_ref()
            .map(|(_, body)| (self.context.system.salt(), body.clone()));
        // It is offered again, and counts as dealt with when it is durable.
        if self
            .ask(|reply| RouterCommand::TakeOutcome { record, reply })
            .await?
        {
            return Ok(false);
        }
        let records = records_of(self.ledger(), flow, activation)?;
        let later = Vec::from_iter(records.iter().skip_while(|record| record.leaf != intent));
        if later.is_empty() || later.iter().any(|record| settles(record, intent)) {
            return Ok(true);
        }
        let changes = |record: &&Entry| {
            Some((
                ActivationState::after(&record.envelope)?,
                record.envelope.end_status(),
            ))
        };
        match later.iter().rev().find_map(changes) {
            Some((
                ActivationState::DeadLetter,
                Some(EndStatus::Unknown | EndStatus::Interrupted),
            )) => {
                match self
                    .retry_with(activation, PRINCIPAL, Some((intent, body)))
                    .await
                {
                    Err(error @ HostError::NotRetried { .. }) => {
                        tracing::warn!(flow = %flow.short(), "the write with an unknown outcome has returned on another host, but {error}");
                    }
                    // A person was faster.
                    Err(HostError::NoLetter { .. }) => return Ok(false),
                    retried => drop(retried?),
                }
                Ok(true)
            }
            Some((ActivationState::WaitsForDecision, _)) => {
                let asking = self
                    .ask(|reply| RouterCommand::Asking { activation, reply })
                    .await?;
                let is_about_it = |(work, _): &(OpenActivation, Digest)| {
                    work.phase == ActivationPhase::WaitsForDecision { about: intent }
                };
                let Some((work, _)) = asking.filter(is_about_it) else {
                    // A cancelled flow asks nobody any more.
                    return Ok(!self
                        .ask(|reply| RouterCommand::IsOpen { flow, reply })
                        .await?);
                };
                let answer = self.answer_envelope(work, intent, AnswerStatus::Confirmed, PRINCIPAL);
                self.ledger()
                    .append(vec![Record::new(answer, body, true)])
                    .await?;
                Ok(true)
            }
            Some((ActivationState::DeadLetter | ActivationState::Ended, _)) => Ok(true),
            _ => Ok(false),
        }
    }
}

/// True if the ledger has the outcome of `intent`, or has gone on without it.
fn settles(record: &Entry, intent: Digest) -> bool {
    let envelope = &record.envelope;
    match envelope.kind() {
        RecordKind::Outcome => {
            envelope.cause == Some(intent) && envelope.call_status() == Some(CallStatus::Returned)
        }
        RecordKind::Intent | RecordKind::Retry => envelope.earlier == Some(intent),
        RecordKind::Answer => envelope.cause == Some(intent),
        RecordKind::Requeue | RecordKind::Dismiss => true,
        _ => false,
    }
}
