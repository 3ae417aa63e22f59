//! Answers of people to calls that need an approval.

use super::changes::Parameters;
use super::{Host, HostError, SubmissionReceipt};
use crate::activation::open_activations::{ActivationPhase, OpenActivation};
use crate::query;
use crate::router::RouterCommand;
use manes_engine::recorded::bodies::{AnswerBody, QuestionBody};
use manes_format::ids::{ActivationId, Digest, PublicKey};
use manes_format::keys::{self, answer_payload};
use manes_format::record::{AnswerStatus, Envelope, RecordKind};
use manes_ledger::Entry;
use manes_policy::grants::{Approvers, Verdict, Vote, may_answer, verdict};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Time in which an attempt that has just asked ends.
const PARKING_TIME_MAX: Duration = Duration::from_secs(5);
const PARKING_CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// Why an answer is refused if its activation has gone on to another question.
pub(super) const ANSWERED: &str = "this question was answered; `manes answer` lists the open ones";

/// The answer of a person to a question.
#[derive(Debug, Clone)]
pub struct ApprovalAnswer {
    /// Leaf hash of the question. The activation may ask another question in the meantime.
    pub question: Digest,
    /// Whether the person allows the call.
    pub approves: bool,
    /// The changed arguments or the values of a form, as the text of a JSON object. With a signature, it has all arguments.
    pub arguments: Option<String>,
    pub reason: String,
    /// The name that the person has given. A signature names the person instead.
    pub by: Option<String>,
    /// The person's key, and the signature of [`answer_payload`].
    pub signature: Option<(PublicKey, [u8; 64])>,
}

impl Host {
    /// Returns an activation that waits for an answer, and the record about which it asks.
    pub(super) async fn asking(
        &self,
        activation: ActivationId,
    ) -> Result<(OpenActivation, Digest), HostError> {
        let mut waited = Duration::ZERO;
        loop {
            let asking = self
                .ask(|reply| RouterCommand::Asking { activation, reply })
                .await?;
            match asking {
                Some(asking) => return Ok(asking),
                None if waited > PARKING_TIME_MAX => {
                    return Err(HostError::NotWaiting { activation });
                }
                None => {}
            }
            let is_open = query::waiting_for_answer(&self.context.ledger)?;
            if !is_open.iter().any(|open| open.activation == activation) {
                return Err(HostError::NotWaiting { activation });
            }
            tokio::time::sleep(PARKING_CHECK_INTERVAL).await;
            waited += PARKING_CHECK_INTERVAL;
        }
    }

    /// Records the answer of a person to a question. If no further answers are necessary, the attempt continues.
    ///
    /// # Errors
    /// The activation does not wait for an approval, or the person cannot give it.
    pub async fn answer_question(
        &self,
        activation: ActivationId,
        answer: ApprovalAnswer,
        principal: &str,
    ) -> Result<SubmissionReceipt, HostError> {
        let parameters = match answer.arguments {
            Some(_) => self.parameters().await,
            None => Parameters::default(),
        };
        // Answers are recorded one at a time, so that each one sees the earlier ones.
        let _one = self.decisions.lock().await;
        let (work, _) = self.asking(activation).await?;
        let not_waiting = || HostError::NotWaiting { activation };
        let ActivationPhase::WaitsForApproval { .. } = work.phase else {
            return Err(HostError::OtherAnswer {
                activation,
                possible: "`repeat` and `give-up`",
            });
        };
        let ledger = &self.context.ledger;
        let attempt = query::gather_activation(ledger, activation)?.attempts.pop();
        let attempt = attempt.ok_or_else(not_waiting)?;
        let question = attempt.question.as_ref().ok_or_else(not_waiting)?;
        let asked = &question.asked;
        if asked.leaf != answer.question {
            return Err(HostError::Answer(ANSWERED.to_owned()));
        }
        let body = QuestionBody::decode(&asked.envelope, asked.body.as_deref());
        let body = body.ok_or_else(not_waiting)?;
        let people = self.current(body.approvers)?;
        self.check_answer(&people, asked.leaf, &answer)?;
        let unfit = |why: String| {
            HostError::Answer(format!(
                "the answer does not fit the question, which stays open: {why}"
            ))
        };
        let (mut arguments, mut restored) = (answer.arguments, None);
        if let Some(input) = body.input.as_ref().filter(|_| answer.approves) {
            input.filled(arguments.as_deref()).map_err(unfit)?;
        } else if let Some(text) = arguments.as_deref().filter(|_| answer.approves) {
            let is_signed = answer.signature.is_some();
            let change = self.checked_change(&parameters, (&attempt, asked), text, is_signed);
            let change = change.map_err(unfit)?;
            (arguments, restored) = (Some(change.arguments), change.restored);
        }
        let digest = arguments.as_ref().map(|text| Digest::of(text.as_bytes()));

        let own = Vote {
            key: answer.signature.map(|(key, _)| key),
            approves: answer.approves,
            arguments: digest,
        };
        let mut votes: Vec<Vote> = question.answers.iter().map(vote).collect();
        votes.push(own);
        let status = match verdict(&people, &votes) {
            Verdict::Open => AnswerStatus::Counted,
            Verdict::Approved => AnswerStatus::Approved,
            Verdict::Refused => AnswerStatus::Refused,
        };
        let claimed = answer.by.map_or_else(
            || principal.to_owned(),
            |name| format!("{name} ({principal})"),
        );
        let mut by = BTreeSet::from([person(&people, own.key, &claimed)]);
        if status == AnswerStatus::Approved {
            by.extend(agreeing(&people, &question.answers, own));
        }
        let by: Vec<String> = by.into_iter().collect();
        let body = AnswerBody {
            by: by.join(", "),
            reason: answer.reason,
            arguments,
            restored,
        };
        let envelope = Envelope {
            cause: Some(asked.leaf),
            flow: Some(work.flow),
            event: Some(work.event),
            agent: Some(work.agent),
            activation: Some(activation),
            status: Some(status.number()),
            key: answer.signature.map(|(key, _)| key),
            signature: answer.signature.map(|(_, signature)| signature),
            arguments: digest,
            ..self.command_envelope(RecordKind::Answer, principal)
        };
        let credentials = self.context.sealing.credentials();
        credentials.learn_from([asked]);
        let record = credentials.record(&self.context.system, envelope, body.encode());
        let appended = ledger.append(vec![record]).await?;
        Ok(SubmissionReceipt {
            key: work.event,
            flow: work.flow,
            index: appended.first,
            new: true,
        })
    }

    /// The groups as the manifest has them now. So a person who was removed from a group cannot answer any more.
    fn current(&self, mut people: Approvers) -> Result<Approvers, HostError> {
        let manifest = self.manifest();
        for (name, group) in &mut people {
            let now = manifest.people.get(name).ok_or_else(|| {
                let why = format!("the manifest has no section [people.{name}] any more; add it");
                HostError::Answer(why)
            })?;
            group.clone_from(now);
        }
        Ok(people)
    }

    fn check_answer(
        &self,
        people: &Approvers,
        question: Digest,
        answer: &ApprovalAnswer,
    ) -> Result<(), HostError> {
        let refused = |why: String| Err(HostError::Answer(why));
        if let Some((key, signature)) = &answer.signature {
            let arguments = answer.arguments.as_ref();
            let digest = arguments.map(|text| Digest::of(text.as_bytes()));
            let payload = answer_payload(&question, answer.approves, digest.as_ref());
            if !keys::verify(key, keys::ANSWER, &payload, signature) {
                return refused("the signature of the answer is invalid".to_owned());
            }
        }
        // An answer can name several people, with commas between them, and the client stands in brackets.
        let is_name =
            |name: &str| super::check_name(name).is_ok() && !name.contains([',', '(', ')']);
        if answer.by.as_deref().is_some_and(|name| !is_name(name)) {
            return refused("`by` needs the name of one person, without commas, brackets and control characters".to_owned());
        }
        let key = answer.signature.as_ref().map(|(key, _)| key);
        if !may_answer(people, key) {
            let groups: Vec<&str> = people.keys().map(String::as_str).collect();
            let groups = groups.join(", ");
            return refused(match key {
                Some(key) => format!(
                    "the key {} is not in [people.{groups}] of the manifest with which the agent was \
                     deployed",
                    key.short()
                ),
                None => format!(
                    "only people of {groups} can answer, with their key; `manes key person` creates a key"
                ),
            });
        }
        let is_object = |text: &str| {
            let json = serde_json::from_str::<serde_json::Value>(text);
            json.is_ok_and(|json| json.is_object())
        };
        if let Some(text) = answer.arguments.as_deref()
            && !is_object(text)
        {
            return refused("the changed arguments are not a JSON object".to_owned());
        }
        Ok(())
    }
}

/// The other people whose last answer was for the same arguments as `own`.
fn agreeing(people: &Approvers, answers: &[Entry], own: Vote) -> Vec<String> {
    let last = answers.iter().map(|answer| &answer.envelope);
    let last = BTreeMap::from_iter(last.map(|answer| (answer.key, answer)));
    last.into_values()
        .filter(|answer| answer.arguments == own.arguments)
        .map(|answer| {
            let principal = answer.principal.as_deref();
            person(people, answer.key, principal.unwrap_or_default())
        })
        .collect()
}

fn vote(answer: &Entry) -> Vote {
    let envelope = &answer.envelope;
    let status = envelope.status.and_then(AnswerStatus::from_number);
    Vote {
        key: envelope.key,
        approves: status.is_some_and(AnswerStatus::approves),
        arguments: envelope.arguments,
    }
}

/// The name of the person who gave an answer.
fn person(people: &Approvers, key: Option<PublicKey>, principal: &str) -> String {
    let Some(key) = key else {
        return principal.to_owned();
    };
    let mut members = people.values().flat_map(|group| &group.keys);
    let name = members.find(|(_, own)| **own == key).map(|(name, _)| name);
    name.cloned()
        .unwrap_or_else(|| format!("key {}", key.short()))
}
