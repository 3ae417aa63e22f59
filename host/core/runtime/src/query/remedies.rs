//! What a person can still do with a dead letter, as far as the ledger tells.

use super::gather::gather_without_bodies;
use super::requeue::repeated_by_requeue;
use crate::activation::undoing;
use crate::attempt_record::{AttemptRecord, records_of, writes_before_requeue};
use bytes::Bytes;
use manes_api::DeadLetter;
use manes_format::ids::{Digest, FlowId, LedgerId};
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery, Tag};
use std::collections::{BTreeSet, HashMap};

pub(crate) const NO_EVENT: &str = "it is a message that could not become an event; send it again without its fault, and give this letter up with `manes dismiss`";
pub(crate) const NO_ATTEMPTS: &str = "its attempts are not in the ledger";
pub(crate) const MOVED_ON: &str = "its thread has moved on to a later message; check its request and its writes in `manes dead ID`, then give it up with `manes dismiss`";

/// The records without the deployments that a flow has not used, so that a long list of letters does not read all of them for each one.
pub(super) struct OwnDeployments<'a, R> {
    records: &'a R,
    positions: BTreeSet<u64>,
}

impl<'a, R: Records> OwnDeployments<'a, R> {
    /// `all` has the positions of the deployments by their leaves.
    pub(super) fn of(
        records: &'a R,
        flow: FlowId,
        all: &HashMap<Digest, u64>,
    ) -> Result<Self, LedgerError> {
        let mut positions = BTreeSet::new();
        records.each_at(&records.positions(&RecordQuery::Flow(flow))?, |record| {
            positions.extend(record.envelope.deployment.and_then(|leaf| all.get(&leaf)));
        })?;
        Ok(Self { records, positions })
    }
}

impl<R: Records> Records for OwnDeployments<'_, R> {
    fn id(&self) -> LedgerId {
        self.records.id()
    }

    fn window(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError> {
        self.records.window(from, max)
    }

    fn artifact(&self, digest: &Digest) -> Result<Option<Bytes>, LedgerError> {
        self.records.artifact(digest)
    }

    fn positions(&self, about: &RecordQuery) -> Result<Vec<u64>, LedgerError> {
        match about {
            RecordQuery::Deployments => Ok(self.positions.iter().copied().collect()),
            other => self.records.positions(other),
        }
    }
}

/// Notes in a letter whether it can be retried, or else requeued.
pub(super) fn add_remedies(
    records: &impl Records,
    letter: &mut DeadLetter,
) -> Result<(), LedgerError> {
    if letter.agent.is_empty() {
        letter.not_retried = Some(NO_EVENT.to_owned());
        return Ok(());
    }
    let mut attempts = gather_without_bodies(records, letter.flow)?.attempts;
    attempts.retain(|attempt| attempt.start.envelope.activation == Some(letter.activation));
    let has_moved_on = has_later_turn(records, &attempts)?;
    let why = obstacle_to_retry(records, letter, &attempts)?.or(has_moved_on.then_some(MOVED_ON));
    letter.not_retried = why.map(str::to_owned);
    // Nobody would take the result of a task or a fork.
    let event = attempts.last().and_then(|last| last.event.as_ref());
    let stands_alone =
        event.is_some_and(|event| event.envelope.origin.is_none() && event.envelope.task.is_none());
    letter.may_requeue = why.is_some()
        && stands_alone
        && !has_moved_on
        && letter.writes.is_empty()
        && repeated_by_requeue(records, letter)?.is_empty();
    Ok(())
}

/// Why the records of a letter's attempts no longer describe open work.
pub(crate) fn obstacle_to_retry(
    records: &impl Records,
    letter: &DeadLetter,
    attempts: &[AttemptRecord],
) -> Result<Option<&'static str>, LedgerError> {
    let Some(event) = attempts.last().and_then(|last| last.event.as_ref()) else {
        return Ok(Some(NO_ATTEMPTS));
    };
    let mut is_forked = false;
    let forks = records.positions(&RecordQuery::Tagged(Tag::Forks(letter.flow)))?;
    records.each_at(&forks, |fork| {
        is_forked |= fork.envelope.activation == Some(letter.activation);
    })?;
    let may_have_undone = |attempt: &AttemptRecord| {
        undoing::is_marked(&attempt.start)
            || attempt.workflow().is_some_and(|steps| steps.can_undo())
    };
    Ok(if event.envelope.origin.is_some() {
        Some("it is a fork; run `manes fork` again")
    } else if event.envelope.task.is_some() {
        Some(
            "the agent that waited for it has got its failure; `manes fork` continues both in a new flow",
        )
    } else if attempts.iter().any(|attempt| !attempt.tasks.is_empty()) {
        Some(
            "its tasks have ended with it; `manes fork` of the failed task continues both in a new flow",
        )
    } else if attempts.iter().any(may_have_undone) {
        Some(
            "its workflow may have undone steps; `manes flow` shows them, and `manes requeue` runs all steps again",
        )
    } else if is_forked {
        Some("a fork has continued it, and may have made its writes; `manes dismiss` gives it up")
    } else {
        let own = records_of(records, letter.flow, letter.activation)?;
        (!writes_before_requeue(records, &own)?.is_empty()).then_some(
            "it was requeued after it had written, so it would repeat these writes; `manes requeue` does that",
        )
    })
}

/// True if the thread of these attempts has begun another flow since theirs.
pub(crate) fn has_later_turn(
    records: &impl Records,
    attempts: &[AttemptRecord],
) -> Result<bool, LedgerError> {
    let event = attempts.last().and_then(|last| last.event.as_ref());
    let Some((event, thread)) = event.and_then(|event| Some((event, event.envelope.thread?)))
    else {
        return Ok(false);
    };
    let root = attempts.first().and_then(|first| first.root.as_ref());
    let turns = records.positions(&RecordQuery::Tagged(Tag::Thread(thread)))?;
    Ok(turns
        .last()
        .is_some_and(|last| *last > root.unwrap_or(event).index))
}
