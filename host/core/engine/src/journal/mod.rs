//! The journal of one attempt. A live attempt writes its records to it, and a replay reads recorded
//! calls from it.
//!
//! In a live attempt, the journal collects records and appends them to the ledger in four cases:
//! - with an intent, which has to be durable before the write is performed;
//! - with the outcome of a write, at once and without waiting;
//! - when enough records are collected;
//! - with the end of the attempt, which makes all emitted events visible.
//!
//! Each append has all records that were collected since the last one, in order.

pub mod background;
mod body;
mod budgets;
mod buffer;
mod call;
mod fork;
mod heard;
mod memory;
mod observer;
mod pace;
pub mod scope;
mod served;
mod stop;
mod stopwatch;
mod tasks;
mod unconfirmed;

pub use body::unknown;
pub use call::{
    AttemptContext, CallEnd, CallRecord, EffectCounter, ForkedCalls, JournalAnswer, LEFT,
    RecordedPrefix, RootEvent, SharedState, StartedMark, UNDO,
};
pub use heard::LastHeard;
pub use memory::{MemoryChange, MemoryChanges, Merge};
pub use observer::{CallObserver, ObservedCall};
pub use stop::Stop;
pub use unconfirmed::{LateOutcome, LateOutcomes};

use crate::abort::AbortReason;
use crate::content::event::UNFINISHED;
use crate::credentials;
use crate::limits::LimitKey;
use crate::recorded::bodies::{QuestionBody, StoredArgs, call_body};
use crate::recorded::ends::FILES;
use crate::recorded::prior_writes::{GivenAnswer, PriorWrite, PriorWrites};
use crate::recorded::served::{ServedCalls, maker};
use body::{encoded, not_made, text};
use buffer::{RecordBuffer, stored_bytes};
use manes_format::cbor::Item;
use manes_format::history::CallHistory;
use manes_format::ids::{Digest, FlowId};
use manes_format::record::{CallStatus, Envelope, Record, RecordKind};
use manes_format::value::{FunctionType, Value};
use manes_ledger::{BATCH_BYTES_MAX, LedgerError, RecordSink};
use manes_policy::classifier::{Classification, Effect, REQUESTS, TOOLS};
use manes_policy::cursor::{Divergence, ReplayCursor, Strictness};
use manes_policy::function::FunctionId;
use manes_policy::grants::Decision;
use manes_system::System;
use parking_lot::Mutex;
use serde_json::Value as Json;
use served::Restorations;
use std::sync::Arc;
use stopwatch::Stopwatch;

/// The size of an event's record without its topic and data: ids, times, hashes.
const EVENT_OVERHEAD_BYTES: u64 = 512;
/// The space that an append needs for the end of an attempt, in addition to the events.
const END_BYTES_MAX: u64 = 1 << 20;

/// How the journal answers calls.
#[derive(Debug)]
enum JournalMode {
    Live(LiveJournal),
    /// Answers from the records of a stopped host, and continues live after them.
    Recovering(ReplayCursor, LiveJournal),
    Replaying(ReplayCursor),
}

impl JournalMode {
    /// The part that writes records, if there is one.
    const fn live(&mut self) -> Option<&mut LiveJournal> {
        match self {
            Self::Live(live) | Self::Recovering(_, live) => Some(live),
            Self::Replaying(_) => None,
        }
    }

    /// The data that the arguments of the next call may repeat, if this journal writes records.
    const fn history(&mut self) -> Option<&mut CallHistory> {
        match self {
            Self::Live(live) => Some(&mut live.history),
            Self::Recovering(cursor, _) => Some(cursor.history_mut()),
            Self::Replaying(_) => None,
        }
    }
}

#[derive(Debug)]
struct LiveJournal {
    /// The records that are not yet in the ledger.
    pieces: RecordBuffer,
    /// True after the end of the attempt was added, or the record with which it waits.
    has_ended: bool,
    start: Digest,
    /// The writes of earlier attempts.
    earlier: PriorWrites,
    history: CallHistory,
    served: ServedCalls,
    restorations: Restorations,
    /// Records that become visible together with the outcome of the current call.
    with_outcome: Vec<Record>,
    /// The intents that have no outcome yet.
    announced: Vec<(Digest, Envelope)>,
    /// In a fork, the number of the first call that comes from another attempt. This attempt records it again.
    copies_from: u64,
    /// In a fork, the number of a call and the answer that it gets.
    answer: Option<(u64, Json)>,
    /// In a fork, the flow of the original attempt.
    origin: Option<FlowId>,
    /// The announced intents that are not durable yet. Their calls were not made.
    unmade: Vec<Digest>,
    stopwatch: Stopwatch,
    /// The number of calls, including the calls of capabilities.
    calls: u64,
    recorded_bytes: u64,
    recorded_mib_max: u64,
    /// The number of log bytes over the limit, including the log of capabilities.
    log_cut: u64,
    /// The section of the manifest that has the recording limit.
    section: String,
}

impl LiveJournal {
    fn count(&mut self, bytes: u64) -> Result<(), AbortReason> {
        self.recorded_bytes = self.recorded_bytes.saturating_add(bytes);
        if self.recorded_bytes > self.recorded_mib_max << 20 {
            let what = format!(
                "the size of this attempt's records ({} MiB)",
                self.recorded_mib_max
            );
            let needed = self.recorded_bytes.div_ceil(1 << 20);
            let advice = LimitKey::RecordedMib.advice(&self.section, self.recorded_mib_max, needed);
            return Err(AbortReason::Limit { what, advice });
        }
        Ok(())
    }
}

/// The journal. The call paths of the agent and of its capabilities share it.
#[derive(Debug, Clone)]
pub struct Journal {
    subject: Arc<AttemptContext>,
    system: System,
    mode: Arc<Mutex<JournalMode>>,
    /// Collects the calls of a replay, which compares the decisions about them.
    observer: Option<Arc<CallObserver>>,
    /// In a replay, the call before which the run stops.
    until: Option<Stop>,
    /// See [`Journal::keeping_large_calls`].
    keeps_large_calls: bool,
}

impl Journal {
    /// A journal that writes to `records`. Its first record is the start of the attempt.
    #[must_use]
    pub fn live(
        subject: AttemptContext,
        system: System,
        records: Arc<dyn RecordSink>,
        recorded_mib_max: u64,
        earlier: PriorWrites,
    ) -> Self {
        let start = Record::new(
            Envelope {
                cause: Some(subject.cause),
                flow: Some(subject.flow),
                event: Some(subject.event),
                agent: Some(subject.agent.clone()),
                activation: Some(subject.activation),
                attempt: Some(subject.attempt),
                deployment: Some(subject.deployment),
                generation: (subject.generation > 0).then_some(subject.generation),
                rule: subject.is_undoing.then(|| UNDO.to_owned()),
                ..Envelope::new(RecordKind::Start, system.clock.now_ns())
            },
            subject.unfinished.clone().map(|turns| {
                let body = Item::Map(vec![(Item::Text(UNFINISHED.to_owned()), Item::Text(turns))]);
                let body = subject
                    .credentials
                    .seal(&system, body.to_bytes(), None, None);
                (system.salt(), body)
            }),
            true,
        );
        let live = LiveJournal {
            start: start.leaf(),
            pieces: RecordBuffer::new(records, Some(start)),
            has_ended: false,
            history: CallHistory::default(),
            with_outcome: Vec::new(),
            announced: Vec::new(),
            served: ServedCalls::default(),
            restorations: Restorations::new(),
            copies_from: u64::MAX,
            answer: None,
            origin: None,
            unmade: Vec::new(),
            stopwatch: Stopwatch::new(system.clock.monotonic_ns()),
            earlier,
            calls: 0,
            recorded_bytes: 0,
            recorded_mib_max,
            log_cut: 0,
            section: subject.section.clone(),
        };
        Self {
            subject: Arc::new(subject),
            system,
            mode: Arc::new(Mutex::new(JournalMode::Live(live))),
            observer: None,
            until: None,
            keeps_large_calls: false,
        }
    }

    /// A journal that resumes the attempt of a stopped host.
    #[must_use]
    pub fn resuming(
        subject: AttemptContext,
        system: System,
        records: Arc<dyn RecordSink>,
        recorded_mib_max: u64,
        earlier: PriorWrites,
        prefix: RecordedPrefix,
    ) -> Self {
        let resumed = Envelope {
            cause: Some(prefix.start),
            activation: Some(subject.activation),
            attempt: Some(subject.attempt),
            ..Envelope::new(RecordKind::Resumed, system.clock.now_ns())
        };
        let mut calls = prefix.agent_calls;
        let mut copies_from = u64::MAX;
        let mut answer = None;
        let mut origin = None;
        if let Some(fork) = prefix.fork {
            origin = Some(fork.origin);
            let recorded = calls.last().map_or(0, |call| call.number);
            copies_from = recorded + 1;
            calls.extend(fork.calls.into_iter().filter(|call| call.number > recorded));
            answer = fork.answer.filter(|(call, _)| *call > recorded);
        }
        let live = LiveJournal {
            start: prefix.start,
            pieces: RecordBuffer::new(
                records,
                (!prefix.was_dropped).then(|| Record::new(resumed, None, true)),
            ),
            has_ended: false,
            history: CallHistory::default(),
            with_outcome: Vec::new(),
            announced: prefix.announced,
            served: ServedCalls::default(),
            restorations: Restorations::new(),
            copies_from,
            answer,
            origin,
            unmade: Vec::new(),
            stopwatch: Stopwatch::new(system.clock.monotonic_ns()),
            earlier,
            calls: prefix.calls,
            recorded_bytes: prefix.recorded_bytes,
            recorded_mib_max,
            log_cut: 0,
            section: subject.section.clone(),
        };
        let mode = JournalMode::Recovering(ReplayCursor::new(calls, Strictness::Exact), live);
        Self {
            subject: Arc::new(subject),
            system,
            mode: Arc::new(Mutex::new(mode)),
            observer: None,
            until: None,
            keeps_large_calls: false,
        }
    }

    /// A journal that answers from recorded calls.
    #[must_use]
    pub fn replaying(subject: AttemptContext, system: System, cursor: ReplayCursor) -> Self {
        Self {
            subject: Arc::new(subject),
            system,
            mode: Arc::new(Mutex::new(JournalMode::Replaying(cursor))),
            observer: None,
            until: None,
            keeps_large_calls: false,
        }
    }

    /// Reports the agent's calls, and the decisions about them, to `observer`.
    #[must_use]
    pub fn with_observer(mut self, observer: Arc<CallObserver>) -> Self {
        self.observer = Some(observer);
        self
    }

    /// Whether an observer gets the calls.
    #[must_use]
    pub const fn is_observed(&self) -> bool {
        self.observer.is_some()
    }

    /// Reports a call to the observer, if there is one.
    pub fn observe(
        &self,
        call: Option<u64>,
        function: &FunctionId,
        classification: &Classification,
        decision: &Decision,
    ) {
        if let Some(observer) = &self.observer {
            observer.observe(call, function, classification, decision);
        }
    }

    /// Adds to an observed call the facts of its request with the whole body.
    pub(crate) fn observe_finished(&self, call: u64, facts: manes_policy::classifier::CallFacts) {
        if let Some(observer) = &self.observer {
            observer.observe_finished(call, facts);
        }
    }

    /// The attempt that this journal belongs to.
    #[must_use]
    pub fn subject(&self) -> &AttemptContext {
        &self.subject
    }

    /// The host's clock, randomness and network.
    #[must_use]
    pub const fn system(&self) -> &System {
        &self.system
    }

    fn with<T>(&self, work: impl FnOnce(&mut JournalMode) -> T) -> T {
        work(&mut self.mode.lock())
    }

    /// Finds the recorded answer to a call.
    ///
    /// # Errors
    /// Returns [`AbortReason::Diverged`] if the records have another call in this place.
    pub fn recorded(
        &self,
        call: &CallRecord<'_>,
        signature: &FunctionType,
        args: &[Value],
    ) -> Result<JournalAnswer, AbortReason> {
        let expect = |cursor: &mut ReplayCursor| {
            cursor
                .answer(call.number, &call.function, call.effect, signature, args)
                .map_err(AbortReason::Diverged)
        };
        self.with(|mode| {
            match mode {
                JournalMode::Live(_) => return Ok(JournalAnswer::Make),
                JournalMode::Replaying(cursor) => {
                    return expect(cursor).map(JournalAnswer::Recorded);
                }
                JournalMode::Recovering(cursor, live) if cursor.has_more() => {
                    let recorded = expect(cursor)?;
                    let open = |(_, intent): &&(Digest, Envelope)| {
                        intent.parent.is_none() && intent.call == Some(recorded.number)
                    };
                    match live.announced.iter().find(open) {
                        Some((intent, _)) => return Ok(JournalAnswer::Unknown { intent: *intent }),
                        None => return Ok(JournalAnswer::Recorded(recorded)),
                    }
                }
                JournalMode::Recovering(..) => {}
            }
            // All recorded calls are answered. The attempt continues live.
            let mut chosen = None;
            if let JournalMode::Recovering(mut cursor, mut live) =
                std::mem::replace(mode, JournalMode::Replaying(ReplayCursor::default()))
            {
                live.history = std::mem::take(cursor.history_mut());
                chosen = live.answer.take_if(|(number, _)| *number == call.number);
                *mode = JournalMode::Live(live);
            }
            Ok(
                chosen.map_or(JournalAnswer::MakeAfterRecovery, |(_, answer)| {
                    JournalAnswer::Chosen(answer)
                }),
            )
        })
    }

    /// True while a resumed attempt is answered from the records of the stopped host.
    #[must_use]
    pub fn is_recovering(&self) -> bool {
        self.with(|mode| matches!(mode, JournalMode::Recovering(..)))
    }

    /// Records that the outcome of an announced call is unknown, and why. Returns when this record is
    /// durable.
    ///
    /// # Errors
    /// Fails if the ledger fails.
    pub async fn record_unknown_outcome(
        &self,
        intent: Digest,
        why: &str,
    ) -> Result<(), AbortReason> {
        let found = self.with(|mode| {
            let live = mode.live()?;
            let place = live
                .announced
                .iter()
                .position(|(leaf, _)| *leaf == intent)?;
            Some(live.announced.remove(place))
        });
        if let Some((leaf, envelope)) = found {
            self.outcome_unknown(leaf, &envelope, why);
        }
        self.flush().await
    }

    fn outcome_unknown(&self, leaf: Digest, intent: &Envelope, why: &str) {
        self.push_outcome(unknown(&self.system, leaf, intent, why));
    }

    fn push_outcome(&self, record: Record) {
        self.with(|mode| {
            if let Some(live) = mode.live() {
                live.pieces.push(record);
                live.calls += 1;
            }
        });
    }

    /// True in a replay.
    #[must_use]
    pub fn is_replaying(&self) -> bool {
        self.with(|mode| matches!(mode, JournalMode::Replaying(_)))
    }

    /// True in a what-if replay, which runs another component against the records.
    #[must_use]
    pub fn is_what_if(&self) -> bool {
        self.with(|mode| matches!(mode, JournalMode::Replaying(cursor) if cursor.strictness() == Strictness::WhatIf))
    }

    /// The first recorded call that the run has not made, in a replay or in a resumed attempt.
    #[must_use]
    pub fn next_unmatched_call(&self) -> Option<Divergence> {
        self.with(|mode| match mode {
            JournalMode::Live(_) => None,
            JournalMode::Recovering(cursor, _) | JournalMode::Replaying(cursor) => {
                cursor.missing_calls()
            }
        })
    }

    /// In a replay, the fuel that was left when the host ended the attempt. See
    /// [`ReplayCursor::left_at_end`].
    #[must_use]
    pub fn left_at_end(&self) -> Option<u64> {
        self.with(|mode| match mode {
            JournalMode::Live(_) | JournalMode::Recovering(..) => None,
            JournalMode::Replaying(cursor) => cursor.left_at_end(),
        })
    }

    fn envelope(&self, kind: RecordKind, call: &CallRecord<'_>, cause: Digest) -> Envelope {
        let charge = call.charge.as_ref();
        let amounts = charge.map(|charge| charge.amounts).unwrap_or_default();
        let some = |amount: u64| Some(amount).filter(|amount| *amount > 0);
        // The spending of a user is read without the other records of the attempt.
        let user = charge.and_then(|charge| charge.charge.user);
        Envelope {
            user,
            agent: user.map(|_| self.subject.agent.clone()),
            target: charge
                .map(|charge| charge.charge.target.clone())
                .filter(|target| !target.is_empty() || amounts.calls > 0),
            tokens: some(amounts.tokens),
            cost: some(amounts.cost),
            sums: charge
                .filter(|_| amounts.summed > 0)
                .map(|charge| charge.charge.sums.clone().into_iter().collect()),
            elapsed_ns: some(amounts.time_ms * 1_000_000),
            cause: Some(cause),
            activation: Some(self.subject.activation),
            attempt: Some(self.subject.attempt),
            call: Some(call.number),
            parent: call.parent,
            principal: call.principal.clone(),
            function: Some(call.function.to_string()),
            effect: Some(call.effect.as_u64()),
            rule: Some(call.rule.clone()),
            provider: Some(call.provider.clone()),
            component: call.component,
            earlier: call.earlier,
            started: call.started.map(|mark| mark.id),
            ..Envelope::new(kind, self.system.clock.now_ns())
        }
    }

    fn push(
        &self,
        envelope: Envelope,
        body: Vec<u8>,
        keep: bool,
    ) -> (Digest, Result<(), AbortReason>) {
        self.push_after(Vec::new(), (envelope, body, keep), None)
    }

    /// Likewise, in one piece with the records of `more`. Another task may submit the collected records at any other moment.
    fn push_after(
        &self,
        more: Vec<Record>,
        (envelope, body, keep): (Envelope, Vec<u8>, bool),
        late: Option<&LateOutcomes>,
    ) -> (Digest, Result<(), AbortReason>) {
        if let Some(capability) = maker(&envelope).filter(|_| !keep) {
            self.note_gap(capability);
        }
        let record = Record::new(envelope, Some((self.system.salt(), body)), keep);
        let leaf = record.leaf();
        self.with(|mode| {
            let Some(live) = mode.live() else {
                return (leaf, Ok(()));
            };
            let bytes = stored_bytes(&record);
            if !more.is_empty() && live.pieces.is_complete() {
                live.pieces.submit();
            }
            more.into_iter()
                .chain([record])
                .for_each(|record| live.pieces.push(record));
            if let Some(late) = late {
                live.pieces.watch(leaf, self.subject.flow, late);
            }
            (leaf, live.count(bytes))
        })
    }

    /// The body of a call's record. Arguments that repeat data of earlier calls are stored as edits.
    fn body(
        &self,
        call: &CallRecord<'_>,
        key: Option<Digest>,
        has_args: bool,
        parts: &[(&str, Vec<u8>)],
    ) -> Vec<u8> {
        let whole = call_body(
            key,
            has_args.then_some(StoredArgs::Whole(&call.args)),
            parts,
        );
        let edits = self.edits(call, has_args, parts);
        let shorter = edits
            .as_deref()
            .map(|edits| (edits, call_body(key, Some(StoredArgs::Edits(edits)), parts)));
        self.sealed(call, whole, shorter)
    }

    fn sealed(
        &self,
        call: &CallRecord<'_>,
        whole: Vec<u8>,
        shorter: Option<(&[u8], Vec<u8>)>,
    ) -> Vec<u8> {
        let call = credentials::Call {
            function: &call.function,
            principal: call.principal.as_deref(),
        };
        self.subject
            .credentials
            .seal(&self.system, whole, Some(call), shorter)
    }

    /// Adds a record to the history. Returns the edits that describe its arguments, if these are shorter.
    fn edits(
        &self,
        call: &CallRecord<'_>,
        has_args: bool,
        parts: &[(&str, Vec<u8>)],
    ) -> Option<Vec<u8>> {
        let started = call.started.map(|mark| mark.id);
        // A capability's large bodies are not stored, so its calls cannot refer to each other.
        if (call.effect == Effect::Local && started.is_none()) || call.parent.is_some() {
            return None;
        }
        self.with(|mode| {
            let history = mode.history()?;
            if let (Effect::Local, Some(id)) = (call.effect, started) {
                history.take_started(id);
                return None;
            }
            let mut edits = None;
            if has_args && call.started.is_none_or(|mark| !mark.is_again) {
                edits = history.edits(&call.function, &call.args);
                history.add_args(&call.function, &call.args);
            }
            if let Some((_, outcome)) = parts.iter().find(|(name, _)| *name == "outcome") {
                history.add_outcome_of(started, outcome);
            }
            edits
        })
    }

    /// Counts log text that was cut.
    pub fn count_cut_log(&self, bytes: u64) {
        self.with(|mode| {
            if let Some(live) = mode.live() {
                live.log_cut = live.log_cut.saturating_add(bytes);
            }
        });
    }

    /// The number of log bytes that were cut.
    #[must_use]
    pub fn log_cut(&self) -> u64 {
        self.with(|mode| mode.live().map_or(0, |live| live.log_cut))
    }

    /// Counts an event that will be emitted. One append carries all events of an attempt, and it
    /// has room for as much as the limit allows.
    ///
    /// # Errors
    /// Fails if the attempt exceeds its recording limit.
    pub fn count_event(&self, bytes: u64) -> Result<(), AbortReason> {
        self.with(|mode| {
            mode.live()
                .map_or(Ok(()), |live| live.count(EVENT_OVERHEAD_BYTES + bytes))
        })
    }

    /// Records the intent of `call`, and returns its leaf hash. A write must wait for [`Journal::make_durable`].
    ///
    /// # Errors
    /// Fails if the attempt exceeds its recording limit.
    pub fn intent(&self, call: &CallRecord<'_>) -> Result<Digest, AbortReason> {
        // The ledger has all data that goes to the network. The format lets it omit only the intent of a write.
        let leaf = self.announce(call, call.function.unversioned() == REQUESTS)?;
        if call.effect == Effect::Write {
            self.with(|mode| mode.live().map(|live| live.unmade.push(leaf)));
        }
        Ok(leaf)
    }

    /// Waits until an intent is durable. From then on, its call may have been made.
    ///
    /// # Errors
    /// Fails if the ledger fails.
    pub async fn make_durable(&self, intent: Digest) -> Result<(), AbortReason> {
        self.flush().await?;
        self.with(|mode| {
            mode.live()
                .map(|live| live.unmade.retain(|unmade| *unmade != intent))
        });
        Ok(())
    }

    /// Records that `call` passes data to the network, with all of this data. The data may leave
    /// the host when [`Journal::durable_before_sending`] returns. Returns the leaf hash of the intent.
    ///
    /// # Errors
    /// Fails if the attempt exceeds its recording limit.
    pub fn sending(&self, call: &CallRecord<'_>) -> Result<Digest, AbortReason> {
        self.announce(call, true)
    }

    fn announce(&self, call: &CallRecord<'_>, is_sent: bool) -> Result<Digest, AbortReason> {
        let notes = call.notes.iter().filter(|notes| notes.get(FILES).is_some());
        let parts = notes.map(|notes| ("notes", Item::from_json(notes).to_bytes()));
        let body = self.body(call, call.key, true, &Vec::from_iter(parts));
        let envelope = self.envelope(RecordKind::Intent, call, self.start());
        let keep = is_sent || self.is_kept(call, &body);
        let (leaf, counted) = self.push(envelope.clone(), body, keep);
        self.with(|mode| {
            if let Some(live) = mode.live() {
                live.announced.push((leaf, envelope));
                if counted.is_err() {
                    live.unmade.push(leaf);
                }
            }
        });
        counted.map(|()| leaf)
    }

    /// Records the outcome of `call`. `intent` is the leaf hash of its intent, if it has one.
    ///
    /// # Errors
    /// Fails if the attempt exceeds its recording limit.
    pub fn outcome(
        &self,
        call: &CallRecord<'_>,
        intent: Option<Digest>,
        end: &CallEnd<'_>,
    ) -> Result<(), AbortReason> {
        let (status, mut parts) = match end {
            CallEnd::Returned(value) => (CallStatus::Returned, vec![("outcome", encoded(*value))]),
            CallEnd::Reused(value) => (CallStatus::Reused, vec![("outcome", encoded(*value))]),
            CallEnd::Denied(value, message) => {
                let parts = vec![("denied", text(message)), ("outcome", encoded(Some(value)))];
                (CallStatus::Denied, parts)
            }
            CallEnd::Ended(ended) => (CallStatus::Ended, vec![("ended", text(&ended.text()))]),
        };
        if let Some(notes) = &call.notes {
            // Shorter keys come first.
            let place = parts.iter().take_while(|(key, _)| *key == "ended").count();
            parts.insert(place, ("notes", Item::from_json(notes).to_bytes()));
        }
        let body = self.body(call, None, intent.is_none(), &parts);
        let denied = matches!(
            end,
            CallEnd::Denied(..) | CallEnd::Ended(AbortReason::Denied(_))
        );
        // The guest has got no id for a call that ends the attempt before it begins.
        let has_id =
            |mark: &StartedMark| mark.is_again || intent.is_some() || status != CallStatus::Ended;
        let envelope = Envelope {
            status: Some(status.number()),
            decision: Some(u64::from(denied)),
            started: call.started.filter(has_id).map(|mark| mark.id),
            ..self.envelope(
                RecordKind::Outcome,
                call,
                intent.unwrap_or_else(|| self.start()),
            )
        };
        let keep = self.is_kept(call, &body);
        let has_returned = matches!(end, CallEnd::Returned(_));
        let more = self.with(|mode| {
            let live = mode.live()?;
            live.calls += 1;
            live.announced.retain(|(leaf, _)| Some(*leaf) != intent);
            // These records belong to the call for which the agent waits.
            let is_awaited = call.started.is_none() && call.parent.is_none();
            is_awaited.then(|| std::mem::take(&mut live.with_outcome))
        });
        let more = more.filter(|_| has_returned).unwrap_or_default();
        let has_more = !more.is_empty();
        // An outcome with further records cannot arrive alone.
        let late =
            self.subject.shared.late.as_ref().filter(|_| {
                has_returned && !has_more && intent.is_some() && may_be_late(&envelope)
            });
        let (_, counted) = self.push_after(more, (envelope, body, keep), late);
        // The router has to learn about new tasks, and a leader about the end of a reservation.
        let ends_reservation = call.charge.is_some() && self.subject.budget_leader().is_some();
        if has_more || ends_reservation || (intent.is_some() && call.effect == Effect::Write) {
            self.submit();
        }
        counted
    }

    /// The leaf hash of the attempt's start. In a replay, all of its bytes are zero.
    #[must_use]
    pub fn start(&self) -> Digest {
        self.with(|mode| mode.live().map_or_else(Digest::default, |live| live.start))
    }

    /// The result of this write in an earlier attempt, if there was one.
    #[must_use]
    pub fn earlier(&self, call: &CallRecord<'_>) -> Option<PriorWrite> {
        let key = call.key?;
        let function = call.function.to_string();
        self.with(|mode| {
            mode.live()
                .and_then(|live| live.earlier.get(&key, call.principal.as_deref(), &function))
        })
    }

    /// The state of the files before the earlier write with this record.
    pub(crate) fn files_before(&self, leaf: &Digest) -> Option<Json> {
        self.with(|mode| mode.live()?.earlier.files_before(leaf))
    }

    /// True if an operator has let the agent decide anew after an earlier attempt made this write.
    #[must_use]
    pub fn is_released(&self, call: &CallRecord<'_>) -> bool {
        let is_released =
            |live: &mut LiveJournal| call.key.is_some_and(|key| live.earlier.is_released(&key));
        self.with(|mode| mode.live().is_some_and(is_released))
    }

    /// The answer of people to the question about the call with this key.
    #[must_use]
    pub fn answer(&self, key: &Digest) -> Option<GivenAnswer> {
        self.with(|mode| mode.live().and_then(|live| live.earlier.answer(key)))
    }

    /// True if an operator has retried this activation after it had become a dead letter.
    pub(crate) fn is_retried(&self) -> bool {
        self.with(|mode| mode.live().is_some_and(|live| live.earlier.is_retried))
    }

    /// True if people have approved a call of this activation.
    #[must_use]
    pub fn has_approval(&self) -> bool {
        self.with(|mode| mode.live().is_some_and(|live| live.earlier.has_approval()))
    }

    /// Records that `call` waits for people. Returns when the question is durable.
    ///
    /// # Errors
    /// Fails if the ledger fails, or if the attempt exceeds its recording limit.
    pub async fn question(
        &self,
        call: &CallRecord<'_>,
        question: &QuestionBody,
    ) -> Result<(), AbortReason> {
        let envelope = Envelope {
            flow: Some(self.subject.flow),
            event: Some(self.subject.event),
            agent: Some(self.subject.agent.clone()),
            until_ns: Some(question.until_ns),
            critical: Some(true),
            ..self.envelope(RecordKind::Question, call, self.start())
        };
        let body = self.sealed(call, question.encode(), None);
        self.park(Record::new(
            envelope,
            Some((self.system.salt(), body)),
            true,
        ))?;
        self.flush().await
    }

    /// The number of calls so far.
    #[must_use]
    pub fn calls(&self) -> u64 {
        self.with(|mode| match mode {
            JournalMode::Live(live) | JournalMode::Recovering(_, live) => live.calls,
            JournalMode::Replaying(cursor) => cursor.matched(),
        })
    }

    /// Records an outcome for each interrupted call. If its intent was not durable yet, the call
    /// was not made. Otherwise the outcome is unknown.
    fn close_interrupted_calls(&self) {
        let take = |live: &mut LiveJournal| {
            (
                std::mem::take(&mut live.announced),
                std::mem::take(&mut live.unmade),
            )
        };
        let (announced, unmade) = self.with(|mode| mode.live().map(take).unwrap_or_default());
        for (leaf, intent) in announced {
            if unmade.contains(&leaf) {
                self.push_outcome(not_made(&self.system, leaf, &intent));
            } else {
                self.outcome_unknown(leaf, &intent, "the attempt ended before this call returned");
            }
        }
    }

    /// True if one append has room for these records and the attempt's end.
    #[must_use]
    pub fn fits(memory: &[Record], events: &[Record]) -> bool {
        let records = memory.iter().chain(events);
        records.map(stored_bytes).sum::<u64>() + END_BYTES_MAX <= BATCH_BYTES_MAX
    }

    /// The commit point of an attempt: appends its changes of the memory, its events and its end together. `end` has
    /// the status, the fuel and the counts. [`Journal::fits`] must be true for `memory` and `events`.
    ///
    /// Returns when the records have their places in the ledger. The host continues at this point,
    /// but data leaves the host only after the records are durable. If an end is already on its way
    /// to the ledger, a second end is not recorded.
    ///
    /// # Errors
    /// Fails if the ledger fails. Nothing of this append is visible then.
    pub async fn end(
        &self,
        memory: Vec<Record>,
        events: Vec<Record>,
        end: Envelope,
        body: Vec<u8>,
    ) -> Result<(), LedgerError> {
        self.close_interrupted_calls();
        let start = self.start();
        let subject = &self.subject;
        let envelope = Envelope {
            cause: Some(start),
            flow: Some(subject.flow),
            event: Some(subject.event),
            agent: Some(subject.agent.clone()),
            activation: Some(subject.activation),
            attempt: Some(subject.attempt),
            user: subject.audience.user_id(),
            calls: Some(self.calls()),
            drafts: Some(events.len() as u64),
            ..end
        };
        let end = subject.credentials.record(&self.system, envelope, body);
        self.with(|mode| {
            if let Some(live) = mode.live().filter(|live| !live.has_ended) {
                live.has_ended = true;
                // Together with the collected records, the events might be too large for one
                // append.
                if live.pieces.is_complete() {
                    live.pieces.submit();
                }
                // Events come before the end. A reader that has read the end has also read all
                // events that it makes visible.
                let visible = memory.into_iter().chain(events);
                visible.for_each(|record| live.pieces.push(record));
                live.pieces.push(end);
            }
        });
        match self.append_in_background() {
            true => Ok(()),
            false => self.durable().await,
        }
    }
}

/// True for the records of a write whose whole result is one value from outside, which another host can take over.
#[must_use]
pub fn may_be_late(call: &Envelope) -> bool {
    let interface = call
        .function
        .as_deref()
        .and_then(|function| function.split(['@', '#']).next());
    call.is_write()
        && call.parent.is_none()
        && call.component.is_none()
        && matches!(interface, Some(TOOLS | REQUESTS))
}
