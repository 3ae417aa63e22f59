//! Forks: an attempt runs again in a new flow. It continues live from one of its calls.

use super::{Host, HostError, SubmissionReceipt};
use crate::attempt_record::AttemptRecord;
use crate::forked;
use crate::query;
use manes_format::ids::{ActivationId, EventKey};
use manes_format::record::{Envelope, Record, RecordKind};
use manes_ledger::Entry;
use serde_json::Value as Json;

impl Host {
    /// Runs an attempt again up to its call number `call`, with the recorded answers. This call gets `answer`, or
    /// is repeated. After it, the attempt continues live. It belongs to a new flow.
    ///
    /// # Errors
    /// The activation has no such call, or its agent is not in the manifest any more.
    pub async fn fork(
        &self,
        activation: ActivationId,
        call: u64,
        answer: Option<&Json>,
        principal: &str,
    ) -> Result<SubmissionReceipt, HostError> {
        let ledger = &self.context.ledger;
        let record = query::gather_activation(ledger, activation)?;
        let cannot = |why: String| HostError::Fork { activation, why };
        let own_calls = |calls: &[Entry]| {
            let own = calls.iter().filter(|entry| entry.envelope.parent.is_none());
            own.filter_map(|entry| entry.envelope.call).max()
        };
        let mut attempts = record.attempts.iter().rev();
        // An attempt that was cancelled while it waited has no answer for its last call.
        let waits_at = |attempt: &AttemptRecord| attempt.parked.map(|parked| parked.call);
        let has_call = |attempt: &&AttemptRecord| {
            own_calls(&attempt.calls) >= Some(call.max(1))
                || (answer.is_some() && waits_at(attempt) == Some(call))
        };
        let Some(attempt) = attempts.find(has_call).filter(|_| call > 0) else {
            return Err(cannot(format!("it has made no call {call}")));
        };
        let erased = || cannot("the data of its event was erased".to_owned());
        let event = attempt.event.as_ref().ok_or_else(erased)?;
        let root = record.events.first().ok_or_else(erased)?;
        let agent = attempt.agent().to_owned();
        if !self.agents().await?.iter().any(|known| known.name == agent) {
            return Err(cannot(format!("the manifest has no agent {agent}")));
        }

        let _one = self.decisions.lock().await;
        if let Some(user) = root.envelope.user {
            self.check_user(user).await?;
        }
        let now = self.context.system.clock.now_ns();
        let key = self.random_key();
        let flow = key.flow();
        let copy = |entry: &Entry, key: EventKey, agent: Option<String>| {
            let original = &entry.envelope;
            let envelope = Envelope {
                flow: Some(flow),
                event: Some(key),
                origin: original.origin.or(original.flow),
                earlier: Some(entry.leaf),
                // The new flow must not change the task of the old one.
                task: original.task.map(|_| key),
                user: original.user,
                thread: original.thread,
                agent,
                topic: original.topic.clone(),
                principal: original.principal.clone(),
                hops: original.hops,
                // Like a delayed event, it does not wait in the queue of the topic.
                not_before_ns: Some(now),
                ..Envelope::new(RecordKind::Event, now)
            };
            let body = entry.body.as_ref()?;
            let body = (self.context.system.salt(), body.to_vec());
            Some(Record::new(envelope, Some(body), true))
        };
        let mut records = Vec::new();
        let mut handled = key;
        if root.leaf != event.leaf {
            // Rules can refer to the event that started the flow.
            records.push(copy(root, key, None).ok_or_else(erased)?);
            handled = self.random_key();
        }
        let place = records.len() as u64;
        records.push(copy(event, handled, Some(agent.clone())).ok_or_else(erased)?);
        let envelope = Envelope {
            cause: Some(attempt.start.leaf),
            flow: Some(flow),
            event: Some(handled),
            agent: Some(agent),
            activation: Some(activation),
            attempt: attempt.start.envelope.attempt,
            call: Some(call),
            origin: attempt.start.envelope.flow,
            ..self.command_envelope(RecordKind::Fork, principal)
        };
        let body = (self.context.system.salt(), forked::body(answer));
        records.push(Record::new(envelope, Some(body), true));
        let appended = ledger.append(records).await?;
        Ok(SubmissionReceipt {
            key: handled,
            flow,
            index: appended.first + place,
            new: true,
        })
    }

    fn random_key(&self) -> EventKey {
        let mut key = [0; 32];
        self.context.system.entropy.fill(&mut key);
        EventKey(key)
    }
}
