//! Runs one attempt of an activation live, and commits its result.
//!
//! If a host stops during an attempt, the next host continues it from its records, under the deployment it
//! started with. Recorded calls are answered from the record, and the first unrecorded call is performed. Grants
//! that were revoked in the meantime are denied. An attempt is closed as interrupted, and retried, if this is
//! impossible: its capabilities or component changed, it holds handles that ended with the host, or it was
//! resumed three times without progress. A new engine is no obstacle, because the attempt runs from its start and
//! must follow its records.

mod commit;
pub(crate) mod conflicts;
pub(crate) mod forked;
pub(crate) mod memory_writer;
pub mod once;
pub mod open_activations;
pub(crate) mod open_handles;
pub(crate) mod outages;
pub(crate) mod prior_attempts;
pub(crate) mod recorded_spending;
pub(crate) mod replaced;
pub(crate) mod sealing;
pub(crate) mod task_calls;
pub mod undoing;
pub mod unfinished;

pub(crate) use commit::{EndRules, commit_for_worker};

use crate::attempt_record::root_event;
use crate::turns::Turn;
use commit::Commit;
use forked::ForkRecords;
use futures_util::FutureExt as _;
use manes_engine::abort::AbortReason;
use manes_engine::attempt::{self, AttemptResult};
use manes_engine::content::event::{Event, HISTORY};
use manes_engine::content::pictures::{Picture, references};
use manes_engine::content::shares::Undivided;
use manes_engine::credentials::Credentials;
use manes_engine::deploy::Deployment;
use manes_engine::journal::{
    AttemptContext, ForkedCalls, Journal, MemoryChanges, RecordedPrefix, SharedState,
};
use manes_engine::provider::HostProviders;
use manes_engine::recorded::calls;
use manes_engine::recorded::kept::Kept;
use manes_engine::recorded::prior_writes::PriorWrites;
use manes_engine::recorded::served::ServedCalls;
use manes_engine::scheduling::threads::AgentThreads;
use manes_format::ids::{ActivationId, EventKey};
use manes_format::next_step::NextStep;
use manes_format::record::{EndStatus, RecordKind};
use manes_ledger::{Entry, Ledger, LedgerError, RecordQuery, RecordSink, SealingKey};
use manes_memory::Memory;
use manes_system::System;
use open_activations::OpenActivation;
use replaced::ActiveGrants;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::oneshot;
use undoing::AfterEnd;
use unfinished::FailedTurn;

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
    pub active_grants: ActiveGrants,
    pub sealing: sealing::Sealing,
    pub service: Arc<std::sync::OnceLock<Arc<dyn crate::service::Service>>>,
}

/// An attempt as the router hands it out. Its records are read later, so that they do not delay the router.
#[derive(Debug)]
pub struct AttemptOrder {
    pub deployment: Arc<Deployment>,
    pub work: OpenActivation,
    /// The turns of its thread that have failed since the last successful one.
    pub failed_turns: Vec<FailedTurn>,
    pub shared: SharedState,
    /// The slots that its agent may have on the host that runs it.
    pub slots: u32,
    /// See [`AttemptTask::may_have_started`].
    pub may_have_started: bool,
    /// See [`AttemptContext::is_restored`].
    pub is_restored: bool,
    /// See [`AttemptTask::was_dropped`].
    pub was_dropped: bool,
}

/// An attempt that is about to start or to be resumed, with all records that it needs.
#[derive(Debug)]
pub struct AttemptTask {
    /// The record of its event.
    pub event: Entry,
    /// The messages about the failed turns of its thread.
    pub unfinished: Option<String>,
    /// The credentials that these messages may contain, with their names.
    pub in_unfinished: Vec<(String, String)>,
    /// The attachments to which its requests to models can refer.
    pub files: Vec<Picture>,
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
    /// Collects its changes of the memory.
    pub changes: MemoryChanges,
    /// The record of the event that started the flow, if it is another one and a grant refers to it.
    pub root: Option<Entry>,
    /// The records with which the attempt begins, if it is a fork.
    pub fork: Option<ForkRecords>,
    /// True if an earlier try of this attempt may have left no record. The start is then durable
    /// before any code of the attempt runs. So an attempt that crashes its host is counted.
    pub may_have_started: bool,
    /// See [`AttemptContext::is_restored`].
    pub is_restored: bool,
    /// True if the attempt continues after a host has dropped its instance.
    pub was_dropped: bool,
    /// The key that seals the credentials in its records.
    pub key: Option<SealingKey>,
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
    /// Reads the records that an attempt needs.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn read(context: &HostContext, order: &AttemptOrder) -> Result<Self, LedgerError> {
        let ledger = &*context.ledger;
        let AttemptOrder {
            deployment, work, ..
        } = order;
        // Only a ledger that has stopped drops records that had a position.
        let event = ledger.read(work.index, 1)?.pop();
        let event = event.ok_or_else(|| ledger.stop_reason())?;
        let is_root = event.envelope.hops.unwrap_or_default() == 0;
        let own = Turn::of(&event);
        let is_in_chat = || {
            own.as_ref().is_some_and(|own| {
                own.event.thread.is_some() || !references(&own.text()).is_empty()
            })
        };
        let root = match is_root || !(deployment.need_evidence() || is_in_chat()) {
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
        let turn = if is_root {
            own
        } else {
            root.as_ref().and_then(Turn::of)
        };
        let files = turn
            .as_ref()
            .map(|turn| turn.files(|position| ledger.read(position, 1)));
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
        let fork = ForkRecords::read(ledger, &event)?;
        // All attempts get the same messages, because a later one has to follow the records of the first.
        let met = Credentials::default();
        let in_start = |start: &Entry| {
            met.learn_from([start]);
            unfinished::in_start(start)
        };
        let unfinished = match (work.first_start, &fork) {
            (Some(start), _) => ledger.read(start, 1)?.first().and_then(in_start),
            (None, Some(fork)) => fork.attempt.first().and_then(in_start),
            (None, None) => unfinished::describe(
                ledger,
                (deployment, work.id),
                &order.failed_turns,
                turn.as_ref(),
                &met,
            )?,
        };
        Ok(Self {
            fork,
            unfinished,
            in_unfinished: met.values(),
            files: files.transpose()?.unwrap_or_default(),
            event,
            activation: work.id,
            attempt: work.attempt,
            generation: work.generation,
            earlier: ledger.read_each(&written)?,
            begun,
            shared: order.shared.clone(),
            changes: MemoryChanges::default(),
            root: root.filter(|_| deployment.need_evidence()),
            may_have_started: order.may_have_started,
            was_dropped: order.was_dropped,
            is_restored: order.is_restored,
            key: context.sealing.key(),
        })
    }

    /// Puts the credentials back into its records, and returns them.
    ///
    /// # Errors
    /// This host lacks a key. The agent must never take a stand-in for the real value.
    pub(crate) fn open(&mut self) -> Result<Credentials, ActivationError> {
        let credentials = Credentials::new(self.key);
        credentials.learn_values(&self.in_unfinished);
        let begun = self
            .begun
            .iter_mut()
            .flat_map(|begun| once_and(&mut begun.start, &mut begun.calls));
        let copied = self
            .fork
            .iter_mut()
            .flat_map(|fork| once_and(&mut fork.fork, &mut fork.attempt));
        let own = once_and(&mut self.event, &mut self.earlier).chain(&mut self.root);
        for record in own.chain(begun).chain(copied) {
            let unlocked = record.check_unlocked();
            unlocked.map_err(|error| ActivationError::Attempt(error.to_string()))?;
            credentials.learn_from([&*record]);
            record.open();
        }
        Ok(credentials)
    }

    pub(crate) fn read_event(&self) -> Result<Event, ActivationError> {
        let event = self
            .event
            .body
            .as_deref()
            .and_then(|body| Event::from_record(&self.event.envelope, body))
            .map(|event| unfinished::added_to(event, self.unfinished.clone()));
        event.ok_or_else(|| {
            ActivationError::Attempt("the data of its event is missing in the ledger".to_owned())
        })
    }

    /// The recorded calls that have reached their providers.
    fn served(&self, deployment: &Deployment, kept: &Kept) -> ServedCalls {
        let earlier = self.earlier.iter();
        let earlier = earlier.filter(|entry| entry.envelope.attempt != Some(self.attempt));
        let begun = self.begun.iter().flat_map(|begun| &begun.calls);
        let copied = self.fork.as_ref().map(|fork| fork.attempt.as_slice());
        // A new attempt can create the handles again, but people would then have answered in vain.
        let mut grants = deployment.active_grants.iter().chain([&deployment.grants]);
        let keeps_handles = grants.any(|grants| grants.need_approvals()) || kept.has_inquiries();
        let records = earlier.chain(begun);
        ServedCalls::of(
            records,
            self.attempt,
            copied.unwrap_or_default(),
            keeps_handles,
        )
    }

    /// True if the attempt undoes the steps of a workflow that the host has ended.
    fn is_undoing(&self) -> bool {
        let copied = self.fork.iter().flat_map(|fork| fork.attempt.first());
        self.earlier.iter().chain(copied).any(undoing::is_marked)
    }

    /// Identifies the attempt. It lacks the data that only its guests need.
    pub(crate) fn subject(&self, deployment: &Deployment, event: &Event) -> AttemptContext {
        AttemptContext {
            agent: deployment.name.clone(),
            section: deployment.section(),
            flow: event.flow,
            event: event.key,
            hops: event.hops,
            audience: event.audience(),
            has_history: event.content.extensions.contains_key(HISTORY),
            unfinished: self.unfinished.clone(),
            activation: self.activation,
            attempt: self.attempt,
            cause: self.event.leaf,
            deployment: deployment.leaf,
            generation: self.generation,
            budgets: deployment.budgets().clone(),
            undivided: Undivided::in_settings(&deployment.config).map(Box::new),
            flow_events_max: deployment.limits.flow_events_max,
            call_kib: deployment.limits.call_kib,
            shared: self.shared.clone(),
            copied_before: self
                .fork
                .as_ref()
                .and_then(|fork| fork.fork.envelope.call)
                .unwrap_or_default(),
            inherited: self
                .fork
                .as_ref()
                .map(|fork| fork.tasks.clone())
                .unwrap_or_default(),
            is_undoing: self.is_undoing(),
            is_restored: self.is_restored,
            memory: self.changes.clone(),
            ..AttemptContext::default()
        }
    }
}

fn once_and<'a>(
    first: &'a mut Entry,
    more: &'a mut [Entry],
) -> impl Iterator<Item = &'a mut Entry> {
    std::iter::once(first).chain(more)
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
#[expect(clippy::too_many_lines, reason = "split it before it grows")]
pub async fn execute(
    system: &System,
    records: Arc<dyn RecordSink>,
    deployment: &Deployment,
    mut task: AttemptTask,
    memory: Option<&Memory>,
    cancelled: oneshot::Receiver<AfterEnd>,
) -> Result<Executed, ActivationError> {
    let _running = RunningAttempt::new();
    let credentials = task.open()?;
    let event = task.read_event()?;
    let earlier = PriorWrites::of(&task.earlier);
    let prior = prior_attempts::calls(&task.earlier, (&task.activation, task.attempt), deployment);
    let prior = prior.map_err(ActivationError::Attempt)?;
    let undoing = task
        .is_undoing()
        .then(|| undoing::deployment(deployment, &task.earlier, &prior).map(Box::new));
    let undoing = undoing.transpose().map_err(ActivationError::Attempt)?;
    let deployment = undoing.as_deref().unwrap_or(deployment);
    let begun = task.begun.iter().flat_map(|begun| &begun.calls);
    let copied = task.fork.iter().flat_map(|fork| &fork.attempt);
    let kept = Kept::recorded(task.earlier.iter().chain(begun).chain(copied));
    let served = task.served(deployment, &kept);
    let mut rules = EndRules::of(&task, deployment);
    let root = deployment
        .need_evidence()
        .then(|| root_event(task.root.as_ref().unwrap_or(&task.event)))
        .flatten();
    let subject = AttemptContext {
        root,
        kept,
        credentials,
        ..task.subject(deployment, &event)
    };
    subject.kept.pictures.extend(task.files);
    let has_budgets = !subject.budgets.is_empty();
    let _sharing = has_budgets.then(|| subject.shared.spending.share(subject.flow));
    let since = system.clock.monotonic_ns();
    let recorded_mib = deployment.limits.recorded_mib;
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
    let journal = journal.with_served(served);
    if is_start_durable {
        journal.durable().await?;
    }
    // The attempt may wait for a long time.
    drop((task.earlier, task.root, task.event));
    let attempt = u32::try_from(task.attempt).unwrap_or(u32::MAX);
    let running = async {
        tokio::select! {
            biased;
            after = cancel(cancelled) => {
                rules.after_cancel = after;
                AttemptResult::cancelled(&event)
            }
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
        _ if undoing.is_some() && undoing::has_left_nothing(&run) => AttemptResult {
            status: EndStatus::Cancelled,
            ..run
        },
        _ => run,
    };
    let result = AttemptResult {
        log_cut: journal.log_cut(),
        ..checked.within_budgets(&journal)
    };
    let commit = Commit {
        system,
        subject: journal.subject(),
        start: journal.start(),
        rules,
        memory: memory.map(|memory| (memory, &deployment.capabilities)),
    };
    let committed = AssertUnwindSafe(commit.run(&journal, (&event, since), &result))
        .catch_unwind()
        .await;
    match committed {
        Ok(committed) => committed?,
        Err(panic) => {
            commit
                .run(&journal, (&event, since), &AttemptResult::panicked(&*panic))
                .await?
        }
    }
    Ok(Executed::Recorded)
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
    match calls::stored(&calls) {
        Ok(own) => prefix.agent_calls = own,
        Err(missing) => prefix.missing = Some(missing.to_string()),
    }
    prefix
}

/// Resolves when the flow is cancelled; never, if the sender was dropped.
async fn cancel(cancelled: oneshot::Receiver<AfterEnd>) -> AfterEnd {
    match cancelled.await {
        Ok(after) => after,
        Err(_) => std::future::pending().await,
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
