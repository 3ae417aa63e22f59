//! Operator commands of a running host, except submitting events. Each command is recorded first.
//! The router acts on the record.

use super::approvals::ANSWERED;
use super::{Host, HostError, SubmissionReceipt};
use crate::activation::forked::ForkRecords;
use crate::activation::open_activations::{ActivationPhase, OpenActivation};
use crate::query::{self, DeadLetter};
use crate::router::RouterCommand;
use manes_format::ids::{ActivationId, Digest};
use manes_format::record::{AnswerStatus, Envelope, Record, RecordKind};
use manes_ledger::Entry;
use manes_policy::classifier::TOOLS;
use manes_policy::function::WASI;

impl Host {
    /// Pauses an agent (`pause`) or resumes it. A paused agent starts nothing new. Running attempts
    /// continue to their end, and events queue.
    ///
    /// # Errors
    /// The agent does not exist, or it is already in the requested state.
    pub async fn pause(&self, agent: &str, pause: bool, principal: &str) -> Result<(), HostError> {
        let agents = self.agents().await?;
        let Some(view) = agents.iter().find(|view| view.name == agent) else {
            let known = agents
                .iter()
                .map(|view| view.name.as_str())
                .collect::<Vec<_>>()
                .join(", ");
            return Err(HostError::NoAgent {
                name: agent.to_owned(),
                known,
            });
        };
        if (view.state == "paused") == pause {
            let state = if pause {
                "already paused"
            } else {
                "not paused"
            };
            return Err(HostError::AlreadyInState {
                name: agent.to_owned(),
                state,
            });
        }
        let kind = if pause {
            RecordKind::Pause
        } else {
            RecordKind::Unpause
        };
        self.record_command(Envelope {
            agent: Some(agent.to_owned()),
            ..self.command_envelope(kind, principal)
        })
        .await
    }

    /// Requeues a dead letter: the event is handled again from the start, as a new activation of a
    /// higher generation. The new activation reuses no result of the old one and repeats all
    /// writes.
    ///
    /// # Errors
    /// The activation is not a dead letter, or it has written and `repeat_writes` is false.
    pub async fn requeue(
        &self,
        activation: ActivationId,
        repeat_writes: bool,
        principal: &str,
    ) -> Result<SubmissionReceipt, HostError> {
        // Decisions run one at a time, so that no dead letter is requeued twice.
        let _one = self.decisions.lock().await;
        let ledger = &self.context.ledger;
        let not_dead = |why| HostError::NotDead { activation, why };
        let letter = query::dead_letter(ledger, activation)?;
        let letter = letter.ok_or_else(|| {
            not_dead("it is not a dead letter; `manes dead` lists the dead letters")
        })?;
        let (agent, flow) = (letter.agent.clone(), letter.flow);
        if agent.is_empty() {
            return Err(not_dead(query::NO_EVENT));
        }
        let name = agent.clone();
        self.ask(|reply| RouterCommand::MayRequeue {
            agent: name,
            flow,
            reply,
        })
        .await?
        .map_err(not_dead)?;
        let attempt = query::gather_activation(ledger, activation)?.attempts.pop();
        let attempt = attempt.ok_or_else(|| not_dead("its attempts are not in the ledger"))?;
        let event = attempt.event;
        if let Some(event) = &event
            && ForkRecords::read(&**ledger, event)?.is_some_and(|fork| fork.is_around_another())
        {
            return Err(not_dead(
                "it has continued a workflow after a fork; run `manes fork` again",
            ));
        }
        if let Some(user) = event.as_ref().and_then(|event| event.envelope.user) {
            self.check_user(user).await?;
        }
        if !repeat_writes {
            let writes = query::repeated_by_requeue(ledger, &letter)?;
            if !writes.is_empty() {
                return Err(HostError::WouldRepeat { writes });
            }
        }
        let generation = attempt.start.envelope.generation.unwrap_or_default();
        let key = event
            .as_ref()
            .and_then(|event| event.envelope.event)
            .unwrap_or_default();
        let envelope = Envelope {
            cause: event.map(|event| event.leaf),
            flow: Some(flow),
            event: Some(key),
            agent: Some(agent),
            activation: Some(activation),
            generation: Some(generation + 1),
            ..self.command_envelope(RecordKind::Requeue, principal)
        };
        let appended = self
            .context
            .ledger
            .append(vec![Record::new(envelope, None, true)])
            .await?;
        Ok(SubmissionReceipt {
            key,
            flow,
            index: appended.first,
            new: true,
        })
    }

    /// Gives up a dead letter. It is no longer listed, and its flow can be erased like any other.
    ///
    /// # Errors
    /// The activation is not a dead letter.
    pub async fn dismiss(
        &self,
        activation: ActivationId,
        principal: &str,
    ) -> Result<(), HostError> {
        let _one = self.decisions.lock().await;
        let letter = query::dead_letter(self.ledger(), activation)?;
        let letter = letter.ok_or(HostError::NoLetter { activation })?;
        self.ledger()
            .append(vec![self.dismissal(letter, principal)])
            .await?;
        Ok(())
    }

    pub(super) fn dismissal(&self, letter: DeadLetter, principal: &str) -> Record {
        let envelope = Envelope {
            flow: Some(letter.flow),
            agent: Some(letter.agent),
            activation: Some(letter.activation),
            ..self.command_envelope(RecordKind::Dismiss, principal)
        };
        Record::new(envelope, None, true)
    }

    /// Decides about a write with an unknown outcome: it is repeated, confirmed or given up. `question` is the id of its letter.
    ///
    /// # Errors
    /// The activation does not wait for an answer to that question.
    pub async fn answer(
        &self,
        activation: ActivationId,
        question: Digest,
        status: AnswerStatus,
        principal: &str,
    ) -> Result<SubmissionReceipt, HostError> {
        let _one = self.decisions.lock().await;
        let (work, about) = self.asking(activation).await?;
        if let ActivationPhase::WaitsForApproval { .. } = work.phase {
            return Err(HostError::OtherAnswer {
                activation,
                possible: "`yes` and `no`",
            });
        }
        let (_, waiting) = query::dead_letters_of(&self.context.ledger, work.flow)?;
        let open = waiting.iter().find(|open| open.activation == activation);
        if open.ok_or(HostError::NotWaiting { activation })?.id != question {
            return Err(HostError::Answer(ANSWERED.to_owned()));
        }
        let has_plain_result = |write: &Entry| {
            let function = write.envelope.function.as_deref().unwrap_or_default();
            let is_of_file = write.envelope.provider.as_deref() == Some(WASI)
                && (function.starts_with("wasi:filesystem/") || function.starts_with("wasi:io/"))
                && !function.ends_with("splice");
            write.leaf == about && (is_of_file || function.starts_with(TOOLS))
        };
        // The host cannot make up a result of any other type.
        if status == AnswerStatus::Confirmed
            && !self
                .ledger()
                .read_each(&[&work.earlier[..], &work.calls].concat())?
                .iter()
                .any(has_plain_result)
        {
            return Err(HostError::OtherAnswer {
                activation,
                possible: "`repeat` and `give-up`, because `done` confirms only the call of a tool or a write to a file",
            });
        }
        let (key, flow) = (work.event, work.flow);
        let envelope = self.answer_envelope(work, about, status, principal);
        let appended = self
            .context
            .ledger
            .append(vec![Record::new(envelope, None, true)])
            .await?;
        Ok(SubmissionReceipt {
            key,
            flow,
            index: appended.first,
            new: true,
        })
    }

    pub(super) fn answer_envelope(
        &self,
        work: OpenActivation,
        about: Digest,
        status: AnswerStatus,
        principal: &str,
    ) -> Envelope {
        Envelope {
            cause: Some(about),
            flow: Some(work.flow),
            event: Some(work.event),
            agent: Some(work.agent),
            activation: Some(work.id),
            status: Some(status.number()),
            ..self.command_envelope(RecordKind::Answer, principal)
        }
    }

    pub(super) fn command_envelope(&self, kind: RecordKind, principal: &str) -> Envelope {
        let now = self.context.system.clock.now_ns();
        Envelope {
            principal: Some(principal.to_owned()),
            critical: Some(true),
            ..Envelope::new(kind, now)
        }
    }

    pub(super) async fn record_command(&self, envelope: Envelope) -> Result<(), HostError> {
        self.context
            .ledger
            .append(vec![Record::new(envelope, None, true)])
            .await?;
        Ok(())
    }
}
