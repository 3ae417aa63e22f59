//! Continues a dead letter from its records, in its own flow.

use super::{Host, HostError, SubmissionReceipt};
use crate::query;
use crate::router::RouterCommand;
use manes_format::ids::{ActivationId, Digest};
use manes_format::record::{Envelope, Record, RecordKind, Salt};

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
            return Err(refused(query::NO_EVENT));
        }
        let (agent, flow) = (letter.agent.clone(), letter.flow);
        self.ask(|reply| RouterCommand::MayRequeue { agent, flow, reply })
            .await?
            .map_err(refused)?;
        let attempts = query::gather_activation(ledger, activation)?.attempts;
        let last = attempts
            .last()
            .and_then(|last| Some((&last.start.envelope, last.event.as_ref()?)));
        let (start, event) = last.ok_or_else(|| refused(query::NO_ATTEMPTS))?;
        if let Some(why) = query::obstacle_to_retry(ledger, &letter, &attempts)? {
            return Err(refused(why));
        }
        // No turn may enter the thread between the check and the record.
        let _no_arrivals = self.arrivals.write().await;
        if let Some(user) = event.envelope.user {
            self.check_user(user).await?;
        }
        if query::has_later_turn(ledger, &attempts)? {
            return Err(refused(query::MOVED_ON));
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
}
