//! The commit point: appends the changes of the memory, the emitted events and the end of an attempt together.

use super::{AttemptTask, HostContext, emitted_event, next_step};
use crate::activation::conflicts::CONFLICT;
use crate::activation::outages::OUTAGE;
use crate::activation::prior_attempts::UncountedAttempts;
use crate::activation::undoing::{self, AfterEnd};
use manes_engine::abort::AbortReason;
use manes_engine::attempt::AttemptResult;
use manes_engine::content::event::Event;
use manes_engine::content::memory_keys;
use manes_engine::deploy::Deployment;
use manes_engine::journal::{AttemptContext, Journal, Merge, UNDO};
use manes_engine::provider::Capabilities;
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::ids::Digest;
use manes_format::next_step::{NextStep, backoff_ns};
use manes_format::record::{EndStatus, Envelope, Record, RecordKind};
use manes_ledger::LedgerError;
use manes_memory::{Memory, MemoryError, PreparedChanges};
use manes_policy::classifier::{MEMORY, SCHEDULES};
use manes_policy::function::unversioned;
use manes_system::System;

/// The past of an attempt, as far as it decides about its end.
#[derive(Debug, Clone, Copy)]
pub(crate) struct EndRules {
    /// The maximum number of attempts for one event.
    attempts: u64,
    retry_for_s: Option<u64>,
    uncounted: UncountedAttempts,
    /// True if the attempt continues after an answer of people, or after tasks.
    has_waited: bool,
    /// Present in a fork, and true if the original attempt was successful.
    original_was_done: Option<bool>,
    /// True if another attempt can undo the steps of this one. A fork shares its steps with its original.
    can_undo: bool,
    /// Comes from the router, together with a cancellation.
    pub(super) after_cancel: AfterEnd,
}

impl EndRules {
    pub(crate) fn of(task: &AttemptTask, deployment: &Deployment) -> Self {
        let has_waited = task.begun.as_ref().is_some_and(|begun| {
            let mut later = task
                .earlier
                .iter()
                .filter(|entry| entry.index > begun.start.index);
            later.any(|entry| {
                matches!(
                    entry.envelope.kind(),
                    RecordKind::Question | RecordKind::Wait
                )
            })
        });
        Self {
            attempts: deployment.attempts,
            retry_for_s: deployment.retry_for_s.filter(|_| deployment.attempts > 1),
            uncounted: UncountedAttempts::of(&task.earlier, task.attempt),
            has_waited,
            original_was_done: task.fork.as_ref().map(|fork| fork.was_done),
            can_undo: task.fork.is_none() && !task.is_undoing() && undoing::can_undo(deployment),
            after_cancel: AfterEnd::Nothing,
        }
    }
}

/// The end of one attempt.
pub(super) struct Commit<'a> {
    pub(super) system: &'a System,
    pub(super) subject: &'a AttemptContext,
    /// The leaf hash of its start.
    pub(super) start: Digest,
    pub(super) rules: EndRules,
    /// The memory, and the capabilities of the agent. `None` on a worker, whose leader adds the changes.
    pub(super) memory: Option<(&'a Memory, &'a Capabilities)>,
}

/// Appends the last records of an attempt on a worker, which end with its events and with `end`. Only the leader can tell whether
/// the events and the changes of the memory are possible. If they are not, it writes the end that its own attempt would have.
pub(crate) async fn commit_for_worker(
    context: &HostContext,
    deployment: &Deployment,
    subject: &AttemptContext,
    rules: EndRules,
    mut records: Vec<Record>,
    end: &Envelope,
) -> Result<(), LedgerError> {
    let HostContext {
        system,
        ledger,
        memory,
        ..
    } = context;
    if end.status != Some(EndStatus::Done.number()) {
        return ledger.append_when_room(records).await.map(drop);
    }
    let commit = Commit {
        system,
        subject,
        start: end.cause.unwrap_or_default(),
        rules,
        memory: Some((memory, &deployment.capabilities)),
    };
    let events = end.drafts.unwrap_or_default();
    let mut visible = records.split_off(
        records
            .len()
            .saturating_sub(usize::try_from(events + 1).unwrap_or(usize::MAX)),
    );
    let reserved = if events > 0 {
        subject.reserve_events(events, system.clock.now_ns())
    } else {
        Ok(())
    };
    let checked = match reserved {
        Ok(()) => commit.changes(&visible, end.time_ns).await,
        Err(reason) => Err(AttemptResult::stopped(reason)),
    };
    let (changes, changed) = checked.unwrap_or_else(|failed| {
        let end = commit.end(
            &failed,
            Envelope {
                drafts: Some(0),
                ..end.clone()
            },
        );
        visible = vec![Record::new(end, Some((system.salt(), failed.body())), true)];
        (None, Vec::new())
    });
    records.extend(changed.iter().cloned().chain(visible));
    // The memory is locked until the records have their places.
    if let Err(records) = ledger.append_in_background(records) {
        ledger.append_when_room(records).await?;
    }
    if let Some(changes) = changes {
        changes.apply(&changed);
    }
    memory.written().await
}

impl Commit<'_> {
    /// Ends the attempt for `event`, which began at `since` on the monotonic clock.
    pub(super) async fn run(
        &self,
        journal: &Journal,
        (event, since): (&Event, u64),
        run: &AttemptResult,
    ) -> Result<(), LedgerError> {
        let clock = &self.system.clock;
        let now = clock.now_ns();
        let record = |(index, emitted)| {
            emitted_event(self.subject, event, index, emitted, now).record(
                self.system,
                &self.subject.credentials,
                Some(self.start),
            )
        };
        let events: Vec<Record> = (0..).zip(&run.emitted).map(record).collect();
        let checked = match run.status {
            EndStatus::Done => self.changes(&events, now).await,
            _ => Ok((None, Vec::new())),
        };
        let append = |run: &AttemptResult, memory, events| {
            let end = Envelope {
                fuel: Some(run.fuel),
                elapsed_ns: Some(clock.monotonic_ns().saturating_sub(since)),
                ..Envelope::new(RecordKind::End, now)
            };
            journal.end(memory, events, self.end(run, end), run.body())
        };
        let (changes, memory) = match checked {
            Ok(checked) => checked,
            Err(failed) => return append(&failed, Vec::new(), Vec::new()).await,
        };
        append(run, memory.clone(), events).await?;
        if let Some(changes) = changes {
            changes.apply(&memory);
        }
        Ok(())
    }

    /// The changes of the memory by a successful attempt, with their records. Returns another end if they are not possible, or
    /// do not fit into one append with its `events`.
    async fn changes(
        &self,
        events: &[Record],
        now: u64,
    ) -> Result<(Option<PreparedChanges<'_>>, Vec<Record>), AttemptResult> {
        let changes = self.prepare().await.map_err(|error| match error {
            MemoryError::Conflict { .. } => AttemptResult::outdated(&error.to_string()),
            _ => AttemptResult::failed(&error.to_string()),
        })?;
        let records: Vec<Record> = changes
            .iter()
            .flat_map(PreparedChanges::bodies)
            .map(|body| self.memory_record(now, body))
            .collect();
        match Journal::fits(&records, events) {
            true => Ok((changes, records)),
            false => Err(AttemptResult::oversized()),
        }
    }

    async fn prepare(&self) -> Result<Option<PreparedChanges<'_>>, MemoryError> {
        let Some((memory, capabilities)) = self.memory else {
            return Ok(None);
        };
        let mut changes = self.subject.memory.with(std::mem::take);
        changes.retain(|key, _| has_own_provider(capabilities, key));
        if let Some(was_done) = self.rules.original_was_done {
            let own = self.subject.copied_before;
            // The original attempt has made these changes already. Others may have followed.
            changes.retain(|_, change| !was_done || change.calls.1 >= own);
            // Its versions are from that time.
            for change in changes.values_mut().filter(|change| change.calls.0 < own) {
                change.expected = None;
                if let (Some(Merge::Add { amount, copied }), true) = (&mut change.merge, was_done) {
                    *amount -= *copied;
                }
            }
        }
        match changes.is_empty() {
            true => Ok(None),
            false => memory
                .prepare(changes, self.subject.audience.user_id())
                .await
                .map(Some),
        }
    }

    fn memory_record(&self, now: u64, body: &MemoryBody) -> Record {
        let subject = self.subject;
        let envelope = Envelope {
            cause: Some(self.start),
            flow: Some(subject.flow),
            agent: Some(subject.agent.clone()),
            activation: Some(subject.activation),
            attempt: Some(subject.attempt),
            user: subject
                .audience
                .user_id()
                .filter(|_| memory_keys::owner(&body.key).is_some()),
            ..Envelope::new(RecordKind::Memory, now)
        };
        subject
            .credentials
            .record(self.system, envelope, body.encode())
    }

    /// Adds the status of `run` and the next step to the envelope of an end, and logs a failure.
    fn end(&self, run: &AttemptResult, end: Envelope) -> Envelope {
        let (subject, rules) = (self.subject, self.rules);
        let (conflicts, is_conflict) = (rules.uncounted.conflicts, self.has_lost_conflict(run));
        let is_repeated = is_conflict && conflicts.allow_another();
        let retry_for_s = rules
            .retry_for_s
            .filter(|_| run.status == EndStatus::Retry && !is_repeated);
        let outage_ns =
            retry_for_s.and_then(|seconds| rules.uncounted.outage.pause_ns(seconds, end.time_ns));
        let is_cancelled = run.status == EndStatus::Cancelled;
        let next_step = match open_question(run) {
            Some(_) => NextStep::AskOperator,
            None if is_cancelled => rules.after_cancel.next_step(),
            None if outage_ns.is_some() => NextStep::Retry,
            // The people and agents who have answered must not do it in vain.
            None if rules.has_waited && run.status == EndStatus::Interrupted => NextStep::Retry,
            None if is_repeated => NextStep::Retry,
            // Another attempt would begin with the same calls.
            None if rules.original_was_done.is_some() && run.status == EndStatus::Interrupted => {
                NextStep::DeadLetter
            }
            None => next_step(
                run.status,
                rules.uncounted.counted(subject.attempt, run.status),
                rules.attempts,
            ),
        };
        let is_undone = match is_cancelled {
            true => rules.after_cancel == AfterEnd::Undo,
            false => {
                next_step == NextStep::DeadLetter
                    && rules.can_undo
                    && undoing::is_needed(run.status)
            }
        };
        let next_step = if is_undone {
            NextStep::Retry
        } else {
            next_step
        };
        let wait_ns = match run.after_ms {
            _ if is_undone => 0,
            _ if is_conflict => conflicts.pause_ns(self.system.salt()[0]),
            Some(ms) => ms * 1_000_000,
            None => backoff_ns(run.status, conflicts.subtracted_from(subject.attempt)),
        };
        if run.status != EndStatus::Done {
            tracing::warn!(target: "manes_runtime::activation", agent = subject.agent, flow = %subject.flow.short(), status = run.status.name(), "{}", subject.credentials.shown(&run.message).escape_debug());
        }
        Envelope {
            status: Some(run.status.number()),
            next_step: (next_step != NextStep::Finished).then(|| next_step.number()),
            not_before_ns: (next_step == NextStep::Retry).then(|| {
                end.time_ns
                    .saturating_add(wait_ns.max(outage_ns.unwrap_or_default()))
            }),
            earlier: open_question(run),
            rule: is_undone
                .then_some(UNDO)
                .or_else(|| outage_ns.and(Some(OUTAGE)))
                .or_else(|| is_repeated.then_some(CONFLICT))
                .map(str::to_owned),
            ..end
        }
    }

    /// True if `run` is repeated for a conflict in the memory. That always holds for a conflict at its end. An earlier one
    /// stops a write, or the agent learns of it from its last call and asks for a retry at once. It is an ordinary failure
    /// for an agent with a single attempt, and in a fork, which would read the same old version again.
    fn has_lost_conflict(&self, run: &AttemptResult) -> bool {
        let asks = run.status == EndStatus::Retry && run.after_ms == Some(0);
        let is_earlier = matches!(run.ended, Some(AbortReason::Outdated(_)))
            || (asks && self.subject.memory.is_in_conflict());
        let may_retry = self.rules.attempts > 1 && self.rules.original_was_done.is_none();
        run.is_outdated || (is_earlier && may_retry)
    }
}

/// Whether the host itself provides the interface to which this key of the memory belongs, and no component of the
/// manifest.
fn has_own_provider(capabilities: &Capabilities, key: &str) -> bool {
    let expected = match key.starts_with("schedules/") {
        true => SCHEDULES,
        false => MEMORY,
    };
    let mut providers = capabilities.iter();
    providers.any(|(interface, provider)| {
        unversioned(interface) == expected && provider.identity().component.is_none()
    })
}

/// The record of the write or attempt that the operator has to decide about, if the attempt ended with such a
/// question.
const fn open_question(run: &AttemptResult) -> Option<Digest> {
    match &run.ended {
        Some(AbortReason::Unknown { asks, .. }) => *asks,
        Some(AbortReason::Departed { attempt, .. }) => Some(*attempt),
        _ => None,
    }
}
