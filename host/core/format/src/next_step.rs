//! The next step after an attempt: the activation is finished, is retried, or becomes a dead
//! letter.
//!
//! Attempts are counted in the ledger, not in the memory of a host. A restarted host therefore
//! continues the count. The decision is part of the end record, so that a reader of the record does
//! not need to know these rules.

use crate::record::{AnswerStatus, EndStatus, Envelope, RecordKind};

/// Attempts if the next one may succeed: the guest asked for a retry, or a provider or the host
/// failed.
pub const ATTEMPTS_RETRY: u64 = 5;
/// Attempts after a trap or an exit. The same input most likely ends the same way, but the input
/// does not cause every trap.
pub const ATTEMPTS_TRAP: u64 = 2;
/// Attempts if a retry would end the same way: after a limit, a denial or a rejection.
pub const ATTEMPTS_FINAL: u64 = 1;
/// Wait between a failed first attempt and the second one. It doubles after each further attempt.
pub const BACKOFF_NS: u64 = 1_000_000_000;
/// Longest wait. Doubling stops here.
pub const BACKOFF_NS_MAX: u64 = 60_000_000_000;

/// The next step after the end of an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum NextStep {
    /// No further step: the activation is finished.
    Finished,
    /// Another attempt, not before the time in the record.
    Retry,
    /// The event is a dead letter. Nothing happens until an operator retries or requeues it.
    DeadLetter,
    /// A write has an unknown outcome. Nothing happens until an operator decides about it.
    AskOperator,
}

impl NextStep {
    /// The number in records.
    #[must_use]
    pub const fn number(self) -> u64 {
        match self {
            Self::Finished => 0,
            Self::Retry => 1,
            Self::DeadLetter => 2,
            Self::AskOperator => 3,
        }
    }

    /// The name in the output of commands; empty if the activation is finished.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Finished => "",
            Self::Retry => "retry",
            Self::DeadLetter => "dead-letter",
            Self::AskOperator => "question",
        }
    }

    /// The next step with this number.
    #[must_use]
    pub const fn from_number(number: u64) -> Option<Self> {
        match number {
            0 => Some(Self::Finished),
            1 => Some(Self::Retry),
            2 => Some(Self::DeadLetter),
            3 => Some(Self::AskOperator),
            _ => None,
        }
    }

    /// The next step after attempt number `attempt`, which ended with `status`.
    #[must_use]
    pub const fn of(status: EndStatus, attempt: u64) -> Self {
        match attempts(status) {
            None => Self::Finished,
            Some(allowed) if attempt < allowed => Self::Retry,
            Some(_) => Self::DeadLetter,
        }
    }
}

/// The state of an activation. All readers of a ledger use this definition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ActivationState {
    /// An attempt is running, or begins as soon as its time has come.
    Active,
    /// Its attempt waits for tasks.
    WaitsForTasks,
    /// Its attempt waits until people approve a call.
    WaitsForApproval,
    /// A person has to decide about a write with an unknown outcome.
    WaitsForDecision,
    /// Nothing happens until an operator retries or requeues it.
    DeadLetter,
    /// Its event is handled.
    Ended,
}

impl ActivationState {
    /// The state of the activation that a record names. `None` if the record does not change it.
    #[must_use]
    pub fn after(envelope: &Envelope) -> Option<Self> {
        match envelope.kind() {
            RecordKind::Start | RecordKind::Resumed | RecordKind::Requeue | RecordKind::Retry => {
                Some(Self::Active)
            }
            RecordKind::Dismiss => Some(Self::Ended),
            RecordKind::Wait => Some(Self::WaitsForTasks),
            RecordKind::Question => Some(Self::WaitsForApproval),
            RecordKind::Answer => match AnswerStatus::from_number(envelope.status?)? {
                AnswerStatus::GiveUp => Some(Self::DeadLetter),
                // Other people have to answer too.
                AnswerStatus::Counted => None,
                AnswerStatus::Repeat
                | AnswerStatus::Confirmed
                | AnswerStatus::Approved
                | AnswerStatus::Refused
                | AnswerStatus::Expired => Some(Self::Active),
            },
            RecordKind::End => Some(match envelope.next_step.and_then(NextStep::from_number) {
                Some(NextStep::Retry) => Self::Active,
                Some(NextStep::DeadLetter) => Self::DeadLetter,
                Some(NextStep::AskOperator) => Self::WaitsForDecision,
                Some(NextStep::Finished) | None => Self::Ended,
            }),
            // A message that could not become an event for agents.
            RecordKind::Event if envelope.next_step == Some(NextStep::DeadLetter.number()) => {
                Some(Self::DeadLetter)
            }
            RecordKind::Genesis
            | RecordKind::Key
            | RecordKind::Deployment
            | RecordKind::Event
            | RecordKind::Intent
            | RecordKind::Outcome
            | RecordKind::Unrouted
            | RecordKind::Conflict
            | RecordKind::Cancel
            | RecordKind::Pause
            | RecordKind::Unpause
            | RecordKind::Restore
            | RecordKind::Erasure
            | RecordKind::User
            | RecordKind::Forget
            | RecordKind::Forgotten
            | RecordKind::Workspace
            | RecordKind::Witness
            | RecordKind::Keyring
            | RecordKind::Lead
            | RecordKind::Fork
            | RecordKind::Memory
            | RecordKind::Unknown(_) => None,
        }
    }

    /// True if the activation waits for people.
    #[must_use]
    pub const fn waits_for_people(self) -> bool {
        matches!(self, Self::WaitsForApproval | Self::WaitsForDecision)
    }
}

/// Total number of attempts that an end with this status allows; `None` if the activation is
/// finished.
#[must_use]
pub const fn attempts(status: EndStatus) -> Option<u64> {
    Some(match status {
        EndStatus::Done | EndStatus::Cancelled => return None,
        EndStatus::Retry | EndStatus::Fault | EndStatus::Interrupted => ATTEMPTS_RETRY,
        EndStatus::Trapped | EndStatus::Exited => ATTEMPTS_TRAP,
        EndStatus::Rejected
        | EndStatus::Denied
        | EndStatus::OutOfFuel
        | EndStatus::Deadline
        | EndStatus::Limit
        | EndStatus::Unknown => ATTEMPTS_FINAL,
    })
}

/// Wait in nanoseconds after attempt number `attempt` ended with `status`. A guest that asks for a
/// retry sets the wait itself.
#[must_use]
pub const fn backoff_ns(status: EndStatus, attempt: u64) -> u64 {
    match status {
        // The host was stopped in the meantime. That was enough waiting.
        EndStatus::Interrupted => 0,
        EndStatus::Trapped | EndStatus::Exited => BACKOFF_NS,
        _ => {
            let doublings = if attempt == 0 { 0 } else { attempt - 1 };
            let wait = if doublings >= 16 {
                BACKOFF_NS_MAX
            } else {
                BACKOFF_NS << doublings
            };
            if wait > BACKOFF_NS_MAX {
                BACKOFF_NS_MAX
            } else {
                wait
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_are_counted_by_what_ended_the_last_one() {
        use EndStatus::{
            Cancelled, Deadline, Denied, Done, Exited, Fault, Interrupted, Limit, Rejected, Retry,
            Trapped,
        };
        let steps_after = |status: EndStatus| {
            (1..=6)
                .map(|attempt| NextStep::of(status, attempt))
                .collect::<Vec<_>>()
        };
        let dead_after_retries = |retries: usize| {
            let mut steps = vec![NextStep::Retry; retries];
            steps.resize(6, NextStep::DeadLetter);
            steps
        };
        for status in [Retry, Fault, Interrupted] {
            assert_eq!(steps_after(status), dead_after_retries(4), "{status:?}");
        }
        for status in [Trapped, Exited] {
            assert_eq!(steps_after(status), dead_after_retries(1), "{status:?}");
        }
        for status in [
            Rejected,
            Denied,
            EndStatus::OutOfFuel,
            Deadline,
            Limit,
            EndStatus::Unknown,
        ] {
            assert_eq!(steps_after(status), dead_after_retries(0), "{status:?}");
        }
        for status in [Done, Cancelled] {
            assert_eq!(
                steps_after(status),
                vec![NextStep::Finished; 6],
                "{status:?}"
            );
        }
    }

    #[test]
    fn waits_double_up_to_a_minute() {
        let seconds = |attempt| backoff_ns(EndStatus::Fault, attempt) / 1_000_000_000;
        assert_eq!(
            [1, 2, 3, 4, 6, 7, 60, u64::MAX].map(seconds),
            [1, 2, 4, 8, 32, 60, 60, 60]
        );
        assert_eq!(backoff_ns(EndStatus::Interrupted, 3), 0);
        assert_eq!(backoff_ns(EndStatus::Trapped, 1), BACKOFF_NS);
    }

    #[test]
    fn numbers_and_steps_go_together() {
        for number in 0..4 {
            assert_eq!(
                NextStep::from_number(number).map(NextStep::number),
                Some(number)
            );
        }
        assert_eq!(NextStep::from_number(4), None);
    }
}
