//! The writes of earlier attempts of an activation, by idempotency key. With them, a later attempt
//! reuses a write or repeats it knowingly.
//!
//! If an earlier attempt made the same write successfully, and the result has no handles, the result is reused.
//! If the write certainly failed, it is repeated. A write that started and never reported a result follows the grant's
//! `on-unknown`: repeat, fail, or ask the operator. Without that setting, only a request that reads is
//! repeated. For a write to a file, the host looks at the file.

use super::ends::{FILES, MAY_HAVE_WRITTEN, ending, has_asked, was_not_made};
use crate::recorded::bodies::{AnswerBody, CallBody, QuestionBody};
use manes_format::ids::Digest;
use manes_format::record::{AnswerStatus, CallStatus, EndStatus, RecordKind};
use manes_ledger::Entry;
use serde_json::Value as Json;
use std::collections::{BTreeSet, HashMap, HashSet};

/// A write of an earlier attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PriorWrite {
    /// The call returned this encoded outcome.
    Returned {
        /// The leaf hash of the outcome's record.
        leaf: Digest,
        /// The outcome. `None` if its body was not kept.
        outcome: Option<Vec<u8>>,
        /// True if an attempt that had this outcome failed by itself.
        has_failed: bool,
        /// True if the outcome is an error after which the write may have taken effect.
        may_have_written: bool,
    },
    /// The write may have taken place, completely or in part, or not at all.
    Unknown {
        /// The leaf hash of the intent's record.
        leaf: Digest,
    },
    /// An operator has confirmed that the write took effect.
    Confirmed {
        /// The leaf hash of the record that the question was about.
        leaf: Digest,
    },
    /// An operator decided to repeat the write.
    Answered {
        /// The leaf hash of the record that the question was about.
        leaf: Digest,
    },
}

/// The writes of earlier attempts, by idempotency key.
#[derive(Debug, Clone, Default)]
pub struct PriorWrites {
    by_key: HashMap<Digest, PriorWrite>,
    /// The state of each write before its last intent. It applies if the call of that intent was
    /// not made.
    before: HashMap<Digest, Option<PriorWrite>>,
    /// What the intents of writes to files say about these files, by the leaf hash of the intent and of its outcome.
    files: HashMap<Digest, Json>,
    /// Writes whose key was not kept, by the capability that made them and by function.
    keyless: HashMap<(Option<String>, Option<String>), Digest>,
    /// Writes whose outcome was known to an attempt that failed by itself.
    failed: HashSet<Digest>,
    /// The records of the writes that an operator decided to repeat.
    answered: HashSet<Digest>,
    /// The records of the writes that an operator has confirmed.
    confirmed: HashSet<Digest>,
    /// True if an operator has retried the activation, and so is there to decide about unknown outcomes.
    pub(crate) is_retried: bool,
    /// The starts of the attempts that have written something.
    starts: HashSet<Digest>,
    /// The writes of the attempts that an operator has released: they may be repeated if they cannot be reused.
    released: HashSet<Digest>,
    /// The calls that waited for people, by the leaf hash of the question: their keys, and the groups.
    questions: HashMap<Digest, (Digest, BTreeSet<String>)>,
    /// The answers to these questions, by the key of the call.
    answers: HashMap<Digest, GivenAnswer>,
}

/// The answer of people to a question.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GivenAnswer {
    pub status: AnswerStatus,
    pub answer: AnswerBody,
    /// The groups that were asked.
    pub groups: BTreeSet<String>,
}

impl PriorWrites {
    /// The writes in these records: intents, outcomes, ends of attempts, questions and answers, in order.
    #[must_use]
    pub fn of(records: &[Entry]) -> Self {
        let mut earlier = Self::default();
        let mut announced = HashMap::new();
        for entry in records {
            earlier.learn(entry, &mut announced);
        }
        earlier
    }

    pub(crate) fn has_approval(&self) -> bool {
        self.answers
            .values()
            .any(|answer| answer.status == AnswerStatus::Approved)
    }

    fn learn(&mut self, entry: &Entry, announced: &mut HashMap<Digest, Digest>) {
        self.is_retried |= entry.envelope.kind() == RecordKind::Retry;
        if self.learn_late_outcome(entry, announced).is_some() {
            return;
        }
        if entry.envelope.kind() == RecordKind::Question {
            let question = QuestionBody::decode(&entry.envelope, entry.body.as_deref());
            self.questions.extend(question.map(|question| {
                let groups = question.approvers.into_keys().collect();
                (entry.leaf, (question.key, groups))
            }));
            return;
        }
        if entry.envelope.kind() == RecordKind::Answer {
            let question = entry
                .envelope
                .cause
                .and_then(|leaf| self.questions.get(&leaf));
            let status = entry.envelope.status.and_then(AnswerStatus::from_number);
            match (question, status) {
                (Some((key, groups)), Some(status)) => {
                    let answer = GivenAnswer {
                        status,
                        answer: AnswerBody::decode(entry.body.as_deref()),
                        groups: groups.clone(),
                    };
                    // An approval that has lost its changes must not count for the original arguments. People are asked again.
                    let is_whole =
                        entry.envelope.arguments.is_none() || answer.answer.arguments.is_some();
                    if is_whole || status != AnswerStatus::Approved {
                        self.answers.insert(*key, answer);
                    }
                }
                _ if entry
                    .envelope
                    .cause
                    .is_some_and(|leaf| self.starts.contains(&leaf)) =>
                {
                    self.released.extend(self.by_key.keys());
                }
                (_, Some(AnswerStatus::Confirmed)) => self.confirmed.extend(entry.envelope.cause),
                _ => self.answered.extend(entry.envelope.cause),
            }
            return;
        }
        if entry.envelope.kind() == RecordKind::End {
            let status = entry.envelope.end_status();
            if status.is_some_and(is_own_failure) {
                self.failed.extend(self.by_key.keys());
            }
            return;
        }
        let body = CallBody::of(entry).unwrap_or_default();
        let leaf = entry.leaf;
        if entry.envelope.kind() == RecordKind::Intent {
            // Data for the body of a request has an intent too. It is repeated if its request is
            // repeated.
            if !entry.envelope.is_write() {
                return;
            }
            let Some(key) = body.key else {
                // Without its key, this may be any write of the same function.
                let envelope = &entry.envelope;
                self.keyless.insert(
                    (envelope.principal.clone(), envelope.function.clone()),
                    leaf,
                );
                return;
            };
            announced.insert(leaf, key);
            let files = body.notes.as_ref().and_then(|notes| notes.get(FILES));
            self.files
                .extend(files.map(|files| (leaf, files.to_json())));
            self.starts.extend(entry.envelope.cause);
            self.released.remove(&key);
            let before = self.by_key.insert(key, PriorWrite::Unknown { leaf });
            self.before.insert(key, before);
            return;
        }
        let Some(key) = entry
            .envelope
            .cause
            .and_then(|intent| announced.get(&intent))
            .copied()
        else {
            return;
        };
        let intent = entry.envelope.cause;
        let files = intent.and_then(|intent| self.files.get(&intent).cloned());
        self.files.extend(files.map(|files| (leaf, files)));
        match entry.envelope.call_status() {
            Some(CallStatus::Returned) => self.has_returned(key, leaf, body),
            // The call was refused before it was made.
            Some(CallStatus::Denied) => self.was_not_made(key),
            Some(CallStatus::Ended) if ending(entry).is_some_and(was_not_made) => {
                self.was_not_made(key)
            }
            // The next round continues this write, and does not repeat it.
            Some(CallStatus::Ended) if has_asked(entry) => self.was_not_made(key),
            Some(CallStatus::Ended | CallStatus::Reused | CallStatus::Unknown) | None => {}
        }
    }

    fn has_returned(&mut self, key: Digest, leaf: Digest, body: CallBody) {
        self.failed.remove(&key);
        let write = PriorWrite::Returned {
            leaf,
            outcome: body.outcome,
            has_failed: false,
            may_have_written: body
                .notes
                .is_some_and(|notes| notes.get(MAY_HAVE_WRITTEN).is_some()),
        };
        self.by_key.insert(key, write);
    }

    /// A retry or an answer can carry the outcome of a write whose attempt had already ended. `None` for all other records.
    fn learn_late_outcome(
        &mut self,
        entry: &Entry,
        announced: &HashMap<Digest, Digest>,
    ) -> Option<()> {
        let intent = match entry.envelope.kind() {
            RecordKind::Retry => entry.envelope.earlier?,
            RecordKind::Answer => entry.envelope.cause?,
            _ => return None,
        };
        let key = *announced.get(&intent)?;
        let body = CallBody::of(entry).filter(|body| body.outcome.is_some())?;
        self.has_returned(key, entry.leaf, body);
        Some(())
    }

    /// The call of the last intent was not made, so the state before it applies.
    fn was_not_made(&mut self, key: Digest) {
        match self.before.remove(&key).flatten() {
            Some(write) => drop(self.by_key.insert(key, write)),
            None => drop(self.by_key.remove(&key)),
        }
    }

    /// The state of the files before the write with this record.
    pub(crate) fn files_before(&self, leaf: &Digest) -> Option<Json> {
        self.files.get(leaf).cloned()
    }

    /// True if an operator has let the agent decide anew after the write with this key.
    #[must_use]
    pub fn is_released(&self, key: &Digest) -> bool {
        self.released.contains(key)
    }

    /// The answer to the question about the call with this key.
    #[must_use]
    pub fn answer(&self, key: &Digest) -> Option<GivenAnswer> {
        self.answers.get(key).cloned()
    }

    /// The state of the write with this key, which `principal` makes with `function`.
    #[must_use]
    pub fn get(&self, key: &Digest, principal: Option<&str>, function: &str) -> Option<PriorWrite> {
        let like = || (principal.map(str::to_owned), Some(function.to_owned()));
        let keyless = || {
            self.keyless
                .get(&like())
                .map(|leaf| PriorWrite::Unknown { leaf: *leaf })
        };
        let mut write = self.by_key.get(key).cloned().or_else(keyless)?;
        if let PriorWrite::Returned { has_failed, .. } = &mut write {
            *has_failed = self.failed.contains(key);
        }
        let (PriorWrite::Returned { leaf, .. }
        | PriorWrite::Unknown { leaf }
        | PriorWrite::Confirmed { leaf }
        | PriorWrite::Answered { leaf }) = write;
        Some(if self.confirmed.contains(&leaf) {
            PriorWrite::Confirmed { leaf }
        } else if self.answered.contains(&leaf) {
            PriorWrite::Answered { leaf }
        } else {
            write
        })
    }
}

/// True if the code of the agent caused this end, and not its host.
const fn is_own_failure(status: EndStatus) -> bool {
    !matches!(
        status,
        EndStatus::Interrupted | EndStatus::Cancelled | EndStatus::Fault | EndStatus::Unknown
    )
}
