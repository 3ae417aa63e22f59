//! Runs one attempt of an activation live, and commits its result.

use crate::attempt_record::{AttemptRecord, root_event};
use crate::forked::ForkRecords;
use crate::open_activations::OpenActivation;
use crate::prior_attempts::{self, UncountedAttempts};
use futures_util::FutureExt as _;
use manes_engine::abort::AbortReason;
use manes_engine::attempt::{self, AttemptResult};
use manes_engine::background::Background;
use manes_engine::bodies::MemoryBody;
use manes_engine::deploy::Deployment;
use manes_engine::event::{Event, HISTORY};
use manes_engine::journal::{
    AttemptContext, EffectCounter, ForkedCalls, Journal, MemoryChanges, Merge, RecordedPrefix,
    SharedState,
};
use manes_engine::kept::Kept;
use manes_engine::memory_keys;
use manes_engine::prior_writes::PriorWrites;
use manes_engine::provider::{Capabilities, HostProviders};
use manes_engine::threads::AgentThreads;
use manes_format::ids::{ActivationId, Digest, EventKey};
use manes_format::next_step::{NextStep, backoff_ns};
use manes_format::record::{EndStatus, Envelope, Record, RecordKind};
use manes_ledger::{Entry, Ledger, LedgerError, RecordQuery, RecordSink};
use manes_memory::{Memory, MemoryError, PreparedChanges};
use manes_policy::classifier::{MEMORY, SCHEDULES};
use manes_policy::function::unversioned;
use manes_system::System;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::oneshot;

/// The most attempts of an event, if other attempts change the same entries of the memory first.
const CONFLICTS_MAX: u64 = 50;
/// The unit of the pause after such an attempt.
const PAUSE_NS: u64 = 100_000;

/// The parts of a host that all activations share.
#[derive(Debug, Clone)]
pub struct HostContext {
    pub ledger: Arc<dyn Ledger>,
    /// The host's clock, randomness and network.
    pub system: System,
    pub providers: Arc<HostProviders>,
    pub threads: AgentThreads,
    /// The memory of the agents.
    pub memory: Arc<Memory>,
}

/// An attempt that is about to start or to be resumed, with all records that it needs.
#[derive(Debug)]
pub struct AttemptTask {
    /// The record of its event.
    pub event: Entry,
    pub activation: ActivationId,
    /// Number of the attempt.
    pub attempt: u64,
    /// Number of times that the event was requeued for this agent.
    pub generation: u64,
    /// The calls of the earlier attempts that have written something, and the answers of operators about them.
    pub earlier: Vec<Entry>,
    /// The records of a host that began this attempt and then stopped.
    pub begun: Option<BegunAttempt>,
    pub shared: SharedState,
    /// The record of the event that started the flow, if it is another one and a grant refers to it.
    pub root: Option<Entry>,
    /// The records with which the attempt begins, if it is a fork.
    pub fork: Option<ForkRecords>,
    /// True if an earlier try of this attempt may have left no record. The start is then durable
    /// before any code of the attempt runs. So an attempt that crashes its host is counted.
    pub may_have_started: bool,
    /// True if the attempt continues after this host has dropped its instance.
    pub was_dropped: bool,
}

/// The state in which [`execute`] leaves an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Executed {
    /// Its records say what follows: it has ended, or waits for people or tasks.
    Recorded,
    /// It has given up its instance, and its calls have ended since then. It can continue from its records.
    Dropped,
}

/// The records of an attempt that has no end yet.
#[derive(Debug)]
pub struct BegunAttempt {
    pub start: Entry,
    /// Intents and outcomes in order, including the calls of capabilities.
    pub calls: Vec<Entry>,
}

impl AttemptTask {
    /// Reads the records that the next attempt of `work` needs.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn read(
        ledger: &dyn Ledger,
        work: &OpenActivation,
        shared: SharedState,
        may_have_started: bool,
        deployment: &Deployment,
    ) -> Result<Self, LedgerError> {
        // Only a ledger that has stopped drops records that had a position.
        let event = ledger.read(work.index, 1)?.pop();
        let event = event.ok_or_else(|| ledger.stop_reason())?;
        let is_root = event.envelope.hops.unwrap_or_default() == 0;
        let root = match is_root || !deployment.need_evidence() {
            true => None,
            false => {
                // The index has only durable records, and this event may be newer.
                let first = match work.root {
                    Some(root) => Some(root),
                    None => {
                        let flow = ledger.positions(&RecordQuery::Flow(work.flow))?;
                        flow.first().copied()
                    }
                };
                let first = first.map(|first| ledger.read(first, 1));
                first
                    .transpose()?
                    .and_then(|first| first.into_iter().next())
            }
        };
        // For a resumed attempt, this includes the writes of its own capabilities, because their
        // instances start from the beginning.
        let mut written: Vec<u64> = work.earlier.iter().chain(&work.writes).copied().collect();
        // An attempt that waited for people has writes before the question and after it.
        written.sort_unstable();
        let start = work.start.map(|index| ledger.read(index, 1)).transpose()?;
        let begun = match start.and_then(|entries| entries.into_iter().next()) {
            Some(start) => Some(BegunAttempt {
                start,
                calls: ledger.read_each(&work.calls)?,
            }),
            None => None,
        };
        Ok(Self {
            fork: ForkRecords::read(ledger, &event)?,
            event,
            activation: work.id,
            attempt: work.attempt,
            generation: work.generation,
            earlier: ledger.read_each(&written)?,
            begun,
            shared,
            root,
            may_have_started,
            was_dropped: false,
        })
    }
}

/// Why an attempt has no end in the ledger.
#[derive(Debug)]
pub enum ActivationError {
    /// The ledger accepts no more records or cannot be read. The host must stop.
    Ledger(LedgerError),
    /// The attempt could not be created. Other attempts are not affected.
    Attempt(String),
}

impl From<LedgerError> for ActivationError {
    fn from(error: LedgerError) -> Self {
        Self::Ledger(error)
    }
}

/// Number of attempts that are running in this process.
static RUNNING: AtomicU64 = AtomicU64::new(0);

/// Number of attempts that are running in this process.
#[must_use]
pub fn running() -> u64 {
    RUNNING.load(Ordering::Relaxed)
}

/// Counts a running attempt, until it is dropped.
struct RunningAttempt;

impl RunningAttempt {
    fn new() -> Self {
        RUNNING.fetch_add(1, Ordering::Relaxed);
        Self
    }
}

impl Drop for RunningAttempt {
    fn drop(&mut self) {
        RUNNING.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Runs `deployment` on an event and commits the result to `records`. Every failure of the attempt,
/// including a panic, is recorded as its end. `memory` is `None` on a host that does not write the ledger.
///
/// # Errors
/// Returns [`ActivationError`] if the end could not be recorded.
pub async fn execute(
    system: &System,
    records: Arc<dyn RecordSink>,
    deployment: &Deployment,
    task: AttemptTask,
    memory: Option<&Memory>,
    cancelled: oneshot::Receiver<()>,
) -> Result<Executed, ActivationError> {
    let _running = RunningAttempt::new();
    let entry = task.event;
    let unreadable =
        || ActivationError::Attempt("the data of its event is missing in the ledger".to_owned());
    let body = entry.body.as_deref().ok_or_else(unreadable)?;
    let event = Event::from_record(&entry.envelope, body).ok_or_else(unreadable)?;
    let earlier = PriorWrites::of(&task.earlier);
    let prior = prior_attempts::calls(&task.earlier, (&task.activation, task.attempt), deployment);
    let prior = prior.map_err(ActivationError::Attempt)?;
    let begun = task.begun.iter().flat_map(|begun| &begun.calls);
    let copied = task.fork.iter().flat_map(|fork| &fork.attempt);
    let kept = Kept::recorded(task.earlier.iter().chain(begun).chain(copied));
    let uncounted = UncountedAttempts::of(&task.earlier, task.attempt);
    let root = deployment
        .need_evidence()
        .then(|| root_event(task.root.as_ref().unwrap_or(&entry)))
        .flatten();
    let fork_from = task.fork.as_ref().map(|fork| CopiedCalls {
        before: fork.fork.envelope.call.unwrap_or_default(),
        were_done: fork.was_done,
    });
    let subject = AttemptContext {
        agent: deployment.name.clone(),
        section: deployment.section(),
        flow: event.flow,
        event: event.key,
        hops: event.hops,
        audience: event.audience(),
        has_history: event.content.extensions.contains_key(HISTORY),
        activation: task.activation,
        attempt: task.attempt,
        cause: entry.leaf,
        deployment: deployment.leaf,
        generation: task.generation,
        root,
        budgets: deployment.budgets().clone(),
        flow_events_max: deployment.limits.flow_events_max,
        call_kib: deployment.limits.call_kib,
        shared: task.shared,
        copied_before: fork_from.map_or(0, |fork| fork.before),
        memory: MemoryChanges::default(),
        kept,
        effects: EffectCounter::default(),
        background: Background::default(),
    };
    let has_budgets = !subject.budgets.is_empty();
    let _sharing = has_budgets.then(|| subject.shared.spending.share(subject.flow));
    let since = system.clock.monotonic_ns();
    let recorded_mib = deployment.limits.recorded_mib;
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
    let (fork, unusable) = match task.fork.map(ForkRecords::calls) {
        Some(Ok(fork)) => (Some(fork), None),
        Some(Err(why)) => (None, Some(why)),
        None => (None, None),
    };
    let prefix = task.begun.map(|begun| RecordedPrefix {
        was_dropped: task.was_dropped,
        ..prefix(begun, fork.clone())
    });
    let missing = prefix.as_ref().and_then(|prefix| prefix.missing.clone());
    let missing = missing.or(unusable);
    let is_start_durable = task.may_have_started || prefix.is_some();
    let journal = match prefix {
        Some(prefix) => Journal::resuming(
            subject,
            system.clone(),
            records,
            recorded_mib,
            earlier,
            prefix,
        ),
        None => {
            let journal = Journal::live(subject, system.clone(), records, recorded_mib, earlier);
            match fork {
                Some(fork) => journal.forking(fork),
                None => journal,
            }
        }
    };
    if is_start_durable {
        journal.durable().await?;
    }
    // The attempt may wait for a long time.
    drop((task.earlier, task.root, entry));
    let attempt = u32::try_from(task.attempt).unwrap_or(u32::MAX);
    let running = async {
        tokio::select! {
            biased;
            () = cancel(cancelled) => AttemptResult::cancelled(&event),
            // Without all records, the attempt cannot be resumed. It must not run from the start
            // either, because that would repeat its calls.
            () = std::future::ready(()), if missing.is_some() => AttemptResult::interrupted(&missing.unwrap_or_default()),
            run = attempt::run(deployment, &event, attempt, &journal, prior) => run,
        }
    };
    let run = AssertUnwindSafe(running)
        .catch_unwind()
        .await
        .unwrap_or_else(|panic| AttemptResult::panicked(&*panic));
    match run.ended {
        Some(AbortReason::Parked) => return Ok(Executed::Recorded),
        Some(AbortReason::Dropped) => {
            journal.durable().await?;
            return Ok(Executed::Dropped);
        }
        _ => {}
    }
    let checked = match journal
        .is_recovering()
        .then(|| journal.next_unmatched_call())
        .flatten()
    {
        // The run ended before it had followed all of its records. Its results must not become
        // visible. A cancelled run has no results.
        Some(left) if run.status != EndStatus::Cancelled => {
            AttemptResult::interrupted(&left.to_string())
        }
        _ => run,
    };
    let result = AttemptResult {
        log_cut: journal.log_cut(),
        ..checked.within_budgets(&journal)
    };
    let commit = Commit {
        system,
        journal: &journal,
        event: &event,
        attempts: deployment.attempts,
        uncounted,
        since,
        has_waited,
        fork_from,
        memory: memory.map(|memory| (memory, &deployment.capabilities)),
    };
    let committed = AssertUnwindSafe(commit.run(&result)).catch_unwind().await;
    match committed {
        Ok(committed) => committed?,
        Err(panic) => commit.run(&AttemptResult::panicked(&*panic)).await?,
    }
    Ok(Executed::Recorded)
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

/// The calls of an attempt that another host began, as the journal needs them.
fn prefix(begun: BegunAttempt, fork: Option<ForkedCalls>) -> RecordedPrefix {
    let BegunAttempt { start, calls } = begun;
    let mut prefix = RecordedPrefix {
        start: start.leaf,
        fork,
        ..RecordedPrefix::default()
    };
    for call in &calls {
        let body = call.body.as_ref().map_or(0, |body| body.len());
        prefix.recorded_bytes += (call.envelope.encode().len() + body) as u64;
        if call.envelope.kind() == RecordKind::Intent {
            prefix.announced.push((call.leaf, (*call.envelope).clone()));
        } else {
            prefix.calls += 1;
            prefix
                .announced
                .retain(|(leaf, _)| Some(*leaf) != call.envelope.cause);
        }
    }
    let attempt = AttemptRecord {
        calls,
        ..AttemptRecord::started(start)
    };
    match attempt.stored_calls() {
        Ok(own) => prefix.agent_calls = own,
        Err(missing) => prefix.missing = Some(missing.to_string()),
    }
    prefix
}

/// Resolves when the flow is cancelled; never, if the sender was dropped.
async fn cancel(cancelled: oneshot::Receiver<()>) {
    if cancelled.await.is_err() {
        std::future::pending::<()>().await;
    }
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

/// Decides about the next step after attempt number `attempt`, if at most `attempts` are allowed.
#[must_use]
pub fn next_step(status: EndStatus, attempt: u64, attempts: u64) -> NextStep {
    match NextStep::of(status, attempt) {
        NextStep::Retry if attempt >= attempts => NextStep::DeadLetter,
        next_step => next_step,
    }
}

/// The commit point: appends all emitted events and the end of the attempt together.
struct Commit<'a> {
    system: &'a System,
    journal: &'a Journal,
    event: &'a Event,
    /// The maximum number of attempts for one event.
    attempts: u64,
    uncounted: UncountedAttempts,
    /// The start of the attempt on the monotonic clock.
    since: u64,
    /// True if the attempt continues after an answer of people, or after tasks.
    has_waited: bool,
    /// The calls of another attempt with which this one began, if it is a fork.
    fork_from: Option<CopiedCalls>,
    /// The memory, and the capabilities of the agent. `None` on a host that does not write the ledger.
    memory: Option<(&'a Memory, &'a Capabilities)>,
}

/// The first calls of a fork.
#[derive(Debug, Clone, Copy)]
struct CopiedCalls {
    /// Number of the first call that the fork makes itself.
    before: u64,
    /// True if the original attempt was successful.
    were_done: bool,
}

impl Commit<'_> {
    async fn run(&self, run: &AttemptResult) -> Result<(), LedgerError> {
        let now = self.system.clock.now_ns();
        let events = self.events(run, now);
        let changes = match self.changes(run).await {
            Ok(changes) => changes,
            Err(failed) => return self.append(&failed, Vec::new(), Vec::new(), now).await,
        };
        let memory: Vec<Record> = changes
            .iter()
            .flat_map(|changes| changes.bodies())
            .map(|body| self.memory_record(now, body))
            .collect();
        if !Journal::fits(&memory, &events) {
            let oversized = AttemptResult::oversized();
            return self.append(&oversized, Vec::new(), Vec::new(), now).await;
        }
        self.append(run, memory.clone(), events, now).await?;
        if let Some(changes) = changes {
            changes.apply(&memory);
        }
        Ok(())
    }

    /// Checks the changes of the memory, if the attempt is successful. Returns the end of the attempt if they are not
    /// possible.
    async fn changes(
        &self,
        run: &AttemptResult,
    ) -> Result<Option<PreparedChanges<'_>>, AttemptResult> {
        let mut changes = self.journal.subject().memory.with(std::mem::take);
        let Some((memory, capabilities)) = self.memory.filter(|_| run.status == EndStatus::Done)
        else {
            return Ok(None);
        };
        changes.retain(|key, _| has_own_provider(capabilities, key));
        if let Some(copied) = self.fork_from {
            // The original attempt has made these changes already. Others may have followed.
            changes.retain(|_, change| !copied.were_done || change.calls.1 >= copied.before);
            // Its versions are from that time.
            let old = changes
                .values_mut()
                .filter(|change| change.calls.0 < copied.before);
            for change in old {
                change.expected = None;
                if let (
                    Some(Merge::Add {
                        amount,
                        copied: counted,
                    }),
                    true,
                ) = (&mut change.merge, copied.were_done)
                {
                    *amount -= *counted;
                }
            }
        }
        if changes.is_empty() {
            return Ok(None);
        }
        match memory.prepare(changes, self.event.user).await {
            Ok(changes) => Ok(Some(changes)),
            Err(error @ MemoryError::Conflict { .. }) => {
                Err(AttemptResult::outdated(&error.to_string()))
            }
            Err(error) => Err(AttemptResult::failed(&error.to_string())),
        }
    }

    fn memory_record(&self, now: u64, body: &MemoryBody) -> Record {
        let subject = self.journal.subject();
        let envelope = Envelope {
            cause: Some(self.journal.start()),
            flow: Some(subject.flow),
            agent: Some(subject.agent.clone()),
            activation: Some(subject.activation),
            attempt: Some(subject.attempt),
            user: self
                .event
                .user
                .filter(|_| memory_keys::owner(&body.key).is_some()),
            ..Envelope::new(RecordKind::Memory, now)
        };
        Record::new(envelope, Some((self.system.salt(), body.encode())), true)
    }

    async fn append(
        &self,
        run: &AttemptResult,
        memory: Vec<Record>,
        events: Vec<Record>,
        now: u64,
    ) -> Result<(), LedgerError> {
        let clock = &self.system.clock;
        let subject = self.journal.subject();
        let next_step = match open_question(run) {
            Some(_) => NextStep::AskOperator,
            // The people and agents who have answered must not do it in vain.
            None if self.has_waited && run.status == EndStatus::Interrupted => NextStep::Retry,
            None if run.is_outdated && subject.attempt < CONFLICTS_MAX => NextStep::Retry,
            // Another attempt would begin with the same calls.
            None if self.fork_from.is_some() && run.status == EndStatus::Interrupted => {
                NextStep::DeadLetter
            }
            None => {
                let counted = self.uncounted.counted(subject.attempt, run.status);
                next_step(run.status, counted, self.attempts)
            }
        };
        let wait_ns = match run.after_ms {
            Some(ms) => ms * 1_000_000,
            None if run.is_outdated => self.pause_ns(subject.attempt),
            None => backoff_ns(run.status, subject.attempt),
        };
        let end = Envelope {
            status: Some(run.status.number()),
            next_step: (next_step != NextStep::Finished).then(|| next_step.number()),
            not_before_ns: (next_step == NextStep::Retry).then(|| now.saturating_add(wait_ns)),
            fuel: Some(run.fuel),
            elapsed_ns: Some(clock.monotonic_ns().saturating_sub(self.since)),
            earlier: open_question(run),
            ..Envelope::new(RecordKind::End, now)
        };
        self.journal.end(memory, events, end, run.body()).await?;
        if run.status != EndStatus::Done {
            tracing::warn!(agent = subject.agent, flow = %subject.flow.short(), status = run.status.name(), "{}", run.message.escape_debug());
        }
        Ok(())
    }

    /// A random pause after a conflict, so that attempts which change the same entry do not meet again.
    fn pause_ns(&self, attempt: u64) -> u64 {
        let [random, ..] = self.system.salt();
        u64::from(random) * attempt * PAUSE_NS
    }

    /// Creates the records of the emitted events.
    fn events(&self, run: &AttemptResult, now: u64) -> Vec<Record> {
        let start = Some(self.journal.start());
        let record = |(index, emitted)| {
            let child = emitted_event(self.journal.subject(), self.event, index, emitted, now);
            child.record(self.system.salt(), start)
        };
        (0..).zip(&run.emitted).map(record).collect()
    }
}

/// The event that an attempt for `event` emits as number `index`, if the attempt ends at `now`. A
/// replay expects the same event.
pub(crate) fn emitted_event(
    subject: &AttemptContext,
    event: &Event,
    index: u64,
    emitted: &attempt::Emitted,
    now: u64,
) -> Event {
    Event {
        key: EventKey::internal(&subject.activation, index),
        flow: event.flow,
        topic: emitted.topic.clone(),
        source: format!("agent/{}", subject.agent),
        cause: Some(event.key),
        hops: event.hops + 1,
        time_ns: now,
        original: None,
        task: event.task,
        not_before_ns: (emitted.delay_ms > 0)
            .then(|| now.saturating_add(emitted.delay_ms * 1_000_000)),
        content: emitted.content.clone(),
        user: None,
        thread: None,
    }
    .with_audience(&subject.audience)
}
