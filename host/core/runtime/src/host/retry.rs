//! Continues a dead letter from its records, in its own flow.

use super::kept::NO_EVENT;
use super::{Host, HostError, SubmissionReceipt};
use crate::activation::undoing;
use crate::attempt_record::{AttemptRecord, records_of, writes_before_requeue};
use crate::query;
use crate::router::RouterCommand;
use manes_format::ids::{ActivationId, Digest};
use manes_format::record::{Envelope, Record, RecordKind, Salt};
use manes_ledger::{Entry, RecordQuery, Tag};

type SaltedBody = (Salt, Vec<u8>);

impl Host {
    /// Gives a dead letter further attempts. They follow its records like any retry, so they repeat no write, and they ask about
    /// a write whose outcome is unknown.
    ///
    /// # Errors
    /// The activation is no dead letter, or its thread or its workflow has gone on without it.
    pub async fn retry(
        &self,
        activation: ActivationId,
        principal: &str,
    ) -> Result<SubmissionReceipt, HostError> {
        self.retry_with(activation, principal, None).await
    }

    /// Like [`Host::retry`]. `late` is the intent of a write, with the body of its outcome.
    pub(super) async fn retry_with(
        &self,
        activation: ActivationId,
        principal: &str,
        late: Option<(Digest, Option<SaltedBody>)>,
    ) -> Result<SubmissionReceipt, HostError> {
        let (earlier, body) = late.unzip();
        let _one = self.decisions.lock().await;
        let ledger = &self.context.ledger;
        let refused = |why| HostError::NotRetried { activation, why };
        let letter =
            query::dead_letter(ledger, activation)?.ok_or(HostError::NoLetter { activation })?;
        if letter.agent.is_empty() {
            return Err(refused(NO_EVENT));
        }
        let (agent, flow) = (letter.agent.clone(), letter.flow);
        self.ask(|reply| RouterCommand::MayRequeue { agent, flow, reply })
            .await?
            .map_err(refused)?;
        let attempts = query::gather_activation(ledger, activation)?.attempts;
        let last = attempts
            .last()
            .and_then(|last| Some((&last.start.envelope, last.event.as_ref()?)));
        let (start, event) = last.ok_or_else(|| refused("its attempts are not in the ledger"))?;
        if let Some(why) = obstacle(event, &attempts) {
            return Err(refused(why));
        }
        let forks = ledger.read_each(&ledger.positions(&RecordQuery::Tagged(Tag::Forks(flow)))?)?;
        if forks
            .iter()
            .any(|fork| fork.envelope.activation == Some(activation))
        {
            return Err(refused(
                "a fork has continued it, and may have made its writes; `manes dismiss` gives it up",
            ));
        }
        if !writes_before_requeue(ledger, &records_of(ledger, flow, activation)?)?.is_empty() {
            return Err(refused(
                "it was requeued after it had written, so it would repeat these writes; `manes requeue` does that",
            ));
        }
        // No turn may enter the thread between the check and the record.
        let _no_arrivals = self.arrivals.write().await;
        if let Some(user) = event.envelope.user {
            self.check_user(user).await?;
        }
        if self.has_later_turn(
            event,
            attempts.first().and_then(|first| first.root.as_ref()),
        )? {
            return Err(refused(
                "its thread has moved on to a later message; check its request and its writes in `manes dead ID`, then give it up with `manes dismiss`",
            ));
        }
        let envelope = Envelope {
            cause: Some(event.leaf),
            flow: Some(flow),
            event: start.event,
            agent: Some(letter.agent),
            activation: Some(activation),
            attempt: start.attempt,
            generation: start.generation,
            earlier,
            ..self.command_envelope(RecordKind::Retry, principal)
        };
        let appended = ledger
            .append(vec![Record::new(envelope, body.flatten(), true)])
            .await?;
        Ok(SubmissionReceipt {
            key: start.event.unwrap_or_default(),
            flow,
            index: appended.first,
            new: true,
        })
    }

    /// True if the thread of `event` has begun another flow since the one of `root`.
    fn has_later_turn(&self, event: &Entry, root: Option<&Entry>) -> Result<bool, HostError> {
        let Some(thread) = event.envelope.thread else {
            return Ok(false);
        };
        let turns = self
            .ledger()
            .positions(&RecordQuery::Tagged(Tag::Thread(thread)))?;
        Ok(turns
            .last()
            .is_some_and(|last| *last > root.unwrap_or(event).index))
    }
}

/// Why the records of these attempts no longer describe open work.
fn obstacle(event: &Entry, attempts: &[AttemptRecord]) -> Option<&'static str> {
    if event.envelope.origin.is_some() {
        Some("it is a fork; run `manes fork` again")
    } else if event.envelope.task.is_some() {
        Some(
            "the agent that waited for it has got its failure; `manes fork` continues both in a new flow",
        )
    } else if attempts.iter().any(|attempt| !attempt.tasks.is_empty()) {
        Some(
            "its tasks have ended with it; `manes fork` of the failed task continues both in a new flow",
        )
    } else if attempts.iter().any(|attempt| {
        undoing::is_marked(&attempt.start)
            || attempt.workflow().is_some_and(|steps| steps.can_undo())
    }) {
        Some(
            "its workflow may have undone steps; `manes flow` shows them, and `manes requeue` runs all steps again",
        )
    } else {
        None
    }
}
