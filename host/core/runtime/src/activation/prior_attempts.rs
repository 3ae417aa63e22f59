//! What a new attempt learns from the records of the earlier attempts of its activation.

use crate::activation::conflicts::{self, Conflicts};
use crate::activation::outages::Outage;
use crate::activation::undoing;
use manes_engine::deploy::Deployment;
use manes_engine::recorded::calls;
use manes_engine::recorded::ends::doubts_error;
use manes_engine::recorded::prior_calls::{PriorAttempt, PriorCalls};
use manes_format::history::CallHistory;
use manes_format::ids::ActivationId;
use manes_format::record::{CallStatus, EndStatus, Envelope, RecordKind};
use manes_ledger::Entry;
use manes_policy::cursor::RecordedOutcome;
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// The most interrupted attempts that do not count, in case the agent itself is the reason why its hosts stop.
const UNCOUNTED_MAX: usize = 50;

/// The calls that attempt number `attempt` has to follow.
///
/// # Errors
/// A record of an earlier attempt is unreadable, so its effects are not known.
pub(crate) fn calls(
    records: &[Entry],
    (activation, attempt): (&ActivationId, u64),
    deployment: &Deployment,
) -> Result<PriorCalls, String> {
    let mut by_attempt: BTreeMap<u64, Vec<Entry>> = BTreeMap::new();
    // The cause of an attempt's first call is its start.
    let start_of = |calls: &[Entry]| calls.first()?.envelope.cause;
    for entry in records {
        let envelope = &entry.envelope;
        match (envelope.kind(), envelope.attempt) {
            // A person has decided that later attempts need not follow the earlier ones.
            (RecordKind::Answer, _)
                if by_attempt
                    .values()
                    .any(|calls| start_of(calls) == envelope.cause) =>
            {
                by_attempt.clear();
            }
            (RecordKind::Intent | RecordKind::Outcome, Some(number)) if number < attempt => {
                by_attempt.entry(number).or_default().push(entry.clone());
            }
            _ => {}
        }
    }
    let undone = records.iter().find(|entry| undoing::is_marked(entry));
    let undone = undone.and_then(|end| end.envelope.attempt);
    let mut attempts = Vec::new();
    for (number, calls) in by_attempt {
        let start = start_of(&calls).unwrap_or_default();
        let has_note = |entry: &&Entry| {
            let is_write = entry.envelope.is_write();
            is_write && entry.envelope.parent.is_none() && doubts_error(entry)
        };
        let mut have_written: HashSet<u64> = calls
            .iter()
            .filter(has_note)
            .filter_map(|entry| entry.envelope.call)
            .collect();
        let mut calls = calls::stored(&calls).map_err(|why| why.to_string())?;
        let mut history = CallHistory::default();
        for call in &mut calls {
            // Without its arguments, the call differs from every other call.
            let _is_readable = call.expand(&history);
            call.add_to(&mut history);
        }
        if Some(number) <= undone {
            // Undoing must not try a step again that has failed, or that was cut off.
            have_written.clear();
            calls.retain(|call| {
                matches!(
                    call.outcome,
                    RecordedOutcome::Returned(_) | RecordedOutcome::Denied(_)
                )
            });
        }
        attempts.push(PriorAttempt {
            number,
            start,
            calls,
            have_written,
        });
    }
    let imports = deployment.component.callable();
    let grants = &deployment.grants;
    Ok(PriorCalls::new(
        attempts,
        activation,
        imports,
        grants,
        deployment.is_role(),
    ))
}

/// True for the outcome of a write that no earlier attempt has made. Requests to models are writes too.
fn is_progress(envelope: &Envelope) -> bool {
    envelope.status == Some(CallStatus::Returned.number())
        && envelope.kind() == RecordKind::Outcome
        && envelope.is_write()
        && envelope.parent.is_none()
        && envelope.earlier.is_none()
}

/// The attempts that were interrupted after they had made progress, or that lost a conflict in the memory. They do not count for
/// `attempts`, so neither restarts of the host nor a busy entry turn work into a dead letter.
#[derive(Debug, Clone, Copy)]
pub(crate) struct UncountedAttempts {
    earlier: u64,
    /// True if the open attempt has made progress.
    has_progress: bool,
    pub(crate) outage: Outage,
    pub(crate) conflicts: Conflicts,
}

impl UncountedAttempts {
    /// Reads the writes and ends of an activation whose open attempt has the number `attempt`.
    pub(crate) fn of<'a>(records: impl IntoIterator<Item = &'a Entry>, attempt: u64) -> Self {
        let (mut with_progress, mut interrupted) = (BTreeSet::new(), BTreeSet::new());
        let (mut before_retry, mut outage, mut conflicts) =
            (0, Outage::default(), Conflicts::default());
        for Entry { envelope, .. } in records {
            outage.learn(envelope);
            conflicts.learn(envelope);
            if envelope.kind() == RecordKind::Retry {
                // An operator's retry begins the count anew.
                before_retry = envelope.attempt.unwrap_or_default();
                interrupted.clear();
            } else if is_progress(envelope) {
                with_progress.extend(envelope.attempt);
            } else if envelope.kind() == RecordKind::End
                && envelope.status == Some(EndStatus::Interrupted.number())
                && !conflicts::is_marked(envelope)
            {
                interrupted.extend(envelope.attempt);
            }
        }
        let earlier = with_progress.intersection(&interrupted).count();
        Self {
            earlier: before_retry + conflicts.attempts + earlier.min(UNCOUNTED_MAX) as u64,
            has_progress: with_progress.contains(&attempt) && earlier < UNCOUNTED_MAX,
            outage,
            conflicts,
        }
    }

    /// The number of attempts that count, if attempt number `attempt` ends with `status`.
    pub(crate) fn counted(self, attempt: u64, status: EndStatus) -> u64 {
        let is_uncounted = self.has_progress && status == EndStatus::Interrupted;
        // A request for a retry is counted only when the outage has lasted too long, and then all of them are.
        let of_outage = if status == EndStatus::Retry {
            0
        } else {
            self.outage.attempts
        };
        attempt.saturating_sub(self.earlier + of_outage + u64::from(is_uncounted))
    }
}
