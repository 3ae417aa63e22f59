//! Creates the records that close an attempt when no attempt runs: its host crashed, or its flow
//! was cancelled before it started.

use crate::activation::open_activations::OpenActivation;
use crate::activation::prior_attempts::UncountedAttempts;
use crate::activation::undoing::AfterEnd;
use crate::activation::{HostContext, next_step};
use manes_engine::attempt::cancelled;
use manes_engine::journal::unknown;
use manes_engine::recorded::bodies::EndBody;
use manes_format::ids::Digest;
use manes_format::next_step::{NextStep, backoff_ns};
use manes_format::record::{EndStatus, Envelope, Record, RecordKind};
use manes_ledger::{Entry, LedgerError};
use std::collections::HashMap;

/// Maximum number of times that an attempt is resumed. An attempt that crashes its host each time
/// must not do so forever.
pub(super) const RESUMES_MAX: u64 = 3;
/// Number of records after which an append is complete.
const PIECE_RECORDS: usize = 1_024;

/// Closes an attempt that an earlier host left open. Calls that started but did not finish are
/// recorded with an unknown outcome, because they may have taken effect. `after` counts only for a cancellation.
///
/// # Errors
/// The ledger cannot be read.
pub(super) fn close(
    context: &HostContext,
    work: &OpenActivation,
    (status, after): (EndStatus, AfterEnd),
    attempts: u64,
) -> Result<Vec<Record>, LedgerError> {
    let Some(start) = work
        .start
        .map(|index| entry(context, index))
        .transpose()?
        .flatten()
    else {
        return Ok(Vec::new());
    };
    let mut open = HashMap::<Digest, Entry>::new();
    let mut calls = 0;
    let own = context.ledger.read_each(&work.calls)?;
    let earlier = context.ledger.read_each(&work.earlier)?;
    let uncounted = UncountedAttempts::of(earlier.iter().chain(&own), work.attempt);
    let attempt = uncounted.conflicts.subtracted_from(work.attempt);
    // An attempt that has stopped its host again and again without progress counts.
    let counted = match work.resumed < RESUMES_MAX {
        true => uncounted.counted(work.attempt, status),
        false => attempt,
    };
    for call in own {
        match call.envelope.kind() {
            RecordKind::Intent => drop(open.insert(call.leaf, call)),
            _ => {
                calls += 1;
                call.envelope.cause.map(|intent| open.remove(&intent));
            }
        }
    }
    let mut unfinished: Vec<Entry> = open.into_values().collect();
    unfinished.sort_by_key(|intent| intent.index);
    let outcome = |intent: &Entry| {
        unknown(
            &context.system,
            intent.leaf,
            &intent.envelope,
            "the host stopped before this call returned",
        )
    };
    let mut records: Vec<Record> = unfinished.iter().map(outcome).collect();
    calls += records.len() as u64;
    let next_step = match status {
        // The people and agents who have answered must not do it in vain. But the attempt may also be the reason why the
        // host stops again and again.
        EndStatus::Interrupted if work.has_waited() && work.resumed < RESUMES_MAX => {
            NextStep::Retry
        }
        EndStatus::Cancelled => after.next_step(),
        _ => next_step(status, counted, attempts),
    };
    let now = context.system.clock.now_ns();
    let end = Envelope {
        calls: Some(calls),
        next_step: (next_step != NextStep::Finished).then(|| next_step.number()),
        not_before_ns: (next_step == NextStep::Retry).then(|| match after {
            AfterEnd::Undo => now,
            _ => now.saturating_add(backoff_ns(status, attempt)),
        }),
        rule: after.rule(),
        ..end(&start.envelope, start.leaf, status, now)
    };
    let message = match status {
        EndStatus::Cancelled => cancelled(work.task.is_some()),
        _ if work.has_waited() => "its agent was replaced while it waited",
        _ => "the host stopped before this attempt ended",
    };
    records.push(with_message(context, end, message));
    Ok(records)
}

/// Records the start and the end of an attempt that never ran, for example because its flow was
/// cancelled.
pub(super) fn never_ran(
    context: &HostContext,
    work: &OpenActivation,
    (event, deployment): (&Entry, Digest),
    (status, after): (EndStatus, AfterEnd),
    message: &str,
) -> Vec<Record> {
    let now = context.system.clock.now_ns();
    let start = Envelope {
        cause: Some(event.leaf),
        flow: Some(work.flow),
        event: Some(work.event),
        agent: Some(work.agent.clone()),
        activation: Some(work.id),
        attempt: Some(work.attempt),
        deployment: Some(deployment),
        generation: (work.generation > 0).then_some(work.generation),
        ..Envelope::new(RecordKind::Start, now)
    };
    let record = Record::new(start.clone(), None, true);
    let next_step = after.next_step();
    let end = Envelope {
        calls: Some(0),
        next_step: (next_step != NextStep::Finished).then(|| next_step.number()),
        not_before_ns: (next_step == NextStep::Retry).then_some(now),
        rule: after.rule(),
        ..end(&start, record.leaf(), status, now)
    };
    vec![record, with_message(context, end, message)]
}

/// Splits the records into appends of bounded size, because a cancelled flow may leave very many
/// records. The start and the end of one attempt stay together.
pub(super) fn pieces(records: Vec<Record>) -> Vec<Vec<Record>> {
    let begins = |record: &Record| {
        let kind = Envelope::decode(&record.envelope).map(|envelope| envelope.kind());
        matches!(kind, Ok(RecordKind::Start | RecordKind::Unrouted))
    };
    let mut pieces = Vec::new();
    let mut piece = Vec::new();
    for record in records {
        if piece.len() >= PIECE_RECORDS && begins(&record) {
            pieces.push(std::mem::take(&mut piece));
        }
        piece.push(record);
    }
    pieces.push(piece);
    pieces
}

fn entry(context: &HostContext, index: u64) -> Result<Option<Entry>, LedgerError> {
    Ok(context.ledger.read(index, 1)?.into_iter().next())
}

fn end(start: &Envelope, leaf: Digest, status: EndStatus, now: u64) -> Envelope {
    Envelope {
        cause: Some(leaf),
        flow: start.flow,
        event: start.event,
        agent: start.agent.clone(),
        activation: start.activation,
        attempt: start.attempt,
        drafts: Some(0),
        fuel: Some(0),
        status: Some(status.number()),
        ..Envelope::new(RecordKind::End, now)
    }
}

fn with_message(context: &HostContext, envelope: Envelope, message: &str) -> Record {
    let body = EndBody {
        message: message.to_owned(),
        ..EndBody::default()
    };
    Record::new(envelope, Some((context.system.salt(), body.encode())), true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_records_are_appended_in_pieces_that_cut_no_attempt_in_two() {
        let record = |kind| Record::new(Envelope::new(kind, 0), None, true);
        let closed = (0..2_000)
            .flat_map(|_| [record(RecordKind::Start), record(RecordKind::End)])
            .collect();
        let pieces = pieces(closed);
        assert_eq!(pieces.iter().map(Vec::len).sum::<usize>(), 4_000);
        assert!(
            pieces
                .iter()
                .all(|piece| piece.len() <= PIECE_RECORDS + 1 && piece.len().is_multiple_of(2))
        );
    }
}
