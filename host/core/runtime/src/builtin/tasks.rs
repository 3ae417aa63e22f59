//! Answers the calls of `manes:flow/tasks`.
//!
//! A task needs no intent: its first event and the outcome of the call are in one append. Its id comes from the
//! idempotency key of the call, so a later attempt finds the task again.

mod inherited;

use crate::activation::task_calls::contract;
use manes_engine::abort::AbortReason;
use manes_engine::attempt::Emitted;
use manes_engine::content::event::{Event, EventContent, EventData, Payload};
use manes_engine::interface::WitError;
use manes_engine::journal::{AttemptContext, Journal};
use manes_engine::limits::EVENT_BYTES_MAX;
use manes_engine::provider::{
    BoxFuture, BuiltinCapability, BuiltinInterfaces, GuestContext, Provider, ProviderAnswer,
    ProviderCall, ProviderFailure,
};
use manes_engine::recorded::bodies::EndBody;
use manes_engine::shared::inherited_tasks::{InheritedTask, key_in_fork};
use manes_engine::shared::tasks::{TaskOutcome, TaskWait};
use manes_format::ids::{Digest, EventKey};
use manes_format::record::{Envelope, Record, RecordKind};
use manes_format::value::Value;
use manes_ledger::{Entry, Ledger, LedgerError};
use manes_policy::classifier::TASKS;
use manes_policy::function::unversioned;
use std::collections::HashSet;
use std::sync::Arc;

/// Number of results that are read at once.
const RESULTS_AT_ONCE: usize = 16;
/// The name of the provider in records.
const NAME: &str = "tasks";
/// The most tasks that one call can start.
const TASKS_MAX: usize = 1_000;

/// The functions of one interface of the package `manes:flow`.
///
/// # Errors
/// The contract of Manes cannot be read.
pub(super) fn interface(name: &str) -> Result<BuiltinInterfaces, WitError> {
    let mut interfaces = contract()?;
    interfaces.retain(|id, _| unversioned(id) == name);
    Ok(interfaces.into())
}

/// The tasks of agents as a capability. Their results are read from this ledger.
///
/// # Errors
/// The contract of Manes cannot be read.
pub(crate) fn capability(ledger: Arc<dyn Ledger>) -> Result<BuiltinCapability, WitError> {
    let create = move |guest: &GuestContext, _| TaskInstance {
        ledger: ledger.clone(),
        journal: guest.journal.clone(),
    };
    Ok(BuiltinCapability::new(NAME, interface(TASKS)?, create).only_on_leader())
}

#[derive(Debug)]
struct TaskInstance {
    ledger: Arc<dyn Ledger>,
    journal: Journal,
}

/// Reads the ids of tasks that an activation has started or inherited.
///
/// # Errors
/// A task is unknown, or occurs twice.
pub(super) fn own_tasks(attempt: &AttemptContext, ids: &[Value]) -> Result<Vec<EventKey>, String> {
    let mut known = HashSet::new();
    let mut tasks = Vec::with_capacity(ids.len());
    for id in ids {
        let text = id.as_str().unwrap_or_default();
        let is_own = |task: &EventKey| {
            let shared = &attempt.shared.tasks;
            attempt.inherited.contains_key(task)
                || shared.with(|tasks| tasks.are_of(&attempt.activation, &[*task]))
        };
        let task = text.parse::<EventKey>().ok().filter(is_own);
        let task = task.ok_or_else(|| {
            format!("{text:?} is not a task that the agent has started for its current event")
        })?;
        if !known.insert(task) {
            return Err(format!("the task {text} occurs twice"));
        }
        tasks.push(task);
    }
    Ok(tasks)
}

/// The key of a task in the attempt's own flow. `None` if a fork has inherited the task, and it does not run in this flow.
pub(super) fn own_key(attempt: &AttemptContext, id: EventKey) -> Option<EventKey> {
    let Some(inherited) = attempt.inherited.get(&id) else {
        return Some(id);
    };
    let key = key_in_fork(&attempt.activation, &id);
    let has_started = || {
        attempt
            .shared
            .tasks
            .with(|tasks| tasks.are_of(&attempt.activation, &[key]))
    };
    (matches!(inherited, InheritedTask::Forked) || has_started()).then_some(key)
}

/// Why a call has no result.
enum Refusal {
    /// The guest gets this case of the error, with a reason.
    Error(&'static str, String),
    /// The attempt ends.
    End(ProviderFailure),
}

impl From<String> for Refusal {
    fn from(why: String) -> Self {
        Self::Error("invalid", why)
    }
}

impl From<AbortReason> for Refusal {
    fn from(ended: AbortReason) -> Self {
        Self::End(ProviderFailure::Ended(ended))
    }
}

impl From<LedgerError> for Refusal {
    fn from(error: LedgerError) -> Self {
        AbortReason::Ledger(error.to_string()).into()
    }
}

impl TaskInstance {
    fn attempt(&self) -> &AttemptContext {
        self.journal.subject()
    }

    fn now_ns(&self) -> u64 {
        self.journal.system().clock.now_ns()
    }

    fn start(&self, events: &[Value], key: &Digest) -> Result<Value, Refusal> {
        if events.len() > TASKS_MAX {
            let count = events.len();
            return Err(format!(
                "one call can start at most {TASKS_MAX} tasks, not {count}; start them in several calls"
            )
            .into());
        }
        let attempt = self.attempt();
        let ids: Vec<EventKey> = (0..events.len() as u64)
            .map(|place| EventKey::task(key, place))
            .collect();
        let shared = &attempt.shared.tasks;
        // An earlier attempt may have started them.
        if !shared.with(|tasks| tasks.are_recorded(&ids)) {
            let drafts: Vec<Emitted> = events
                .iter()
                .map(|event| draft(event).ok_or_else(|| "an event has another type".to_owned()))
                .collect::<Result<_, _>>()?;
            let too_large = drafts
                .iter()
                .find(|draft| draft.content.data.len() > EVENT_BYTES_MAX);
            if let Some(Emitted { topic, content, .. }) = too_large {
                let size = content.data.len();
                return Err(format!(
                    "the event on {topic} has {size} bytes; at most {EVENT_BYTES_MAX} are possible"
                )
                .into());
            }
            drafts
                .iter()
                .try_for_each(|draft| draft.content.check_recipient())?;
            let now = self.now_ns();
            let events = ids.iter().zip(drafts);
            let records: Vec<Record> = events
                .map(|(id, draft)| self.event(*id, draft, self.journal.start(), now))
                .collect();
            if !Journal::fits(&[], &records) {
                let why = "the events are too large for one call; start the tasks in several calls";
                return Err(why.to_owned().into());
            }
            let reserved = attempt.reserve_events(records.len() as u64, now);
            reserved.map_err(|why| Refusal::Error("budget", why.to_string()))?;
            self.journal.add_to_outcome(records)?;
            shared.with(|tasks| {
                let announce = |id: &EventKey| tasks.announce(*id, attempt.activation, now);
                ids.iter().for_each(announce);
            });
        }
        let ids = ids.iter().map(|id| Value::String(id.to_string()));
        Ok(Value::List(ids.collect()))
    }

    /// The record of the first event of a task.
    fn event(&self, task: EventKey, draft: Emitted, cause: Digest, now: u64) -> Record {
        let attempt = self.attempt();
        let event = Event {
            key: task,
            flow: attempt.flow,
            topic: draft.topic,
            source: format!("agent/{}", attempt.agent),
            cause: Some(attempt.event),
            hops: attempt.hops + 1,
            time_ns: now,
            not_before_ns: (draft.delay_ms > 0)
                .then(|| now.saturating_add(draft.delay_ms * 1_000_000)),
            content: draft.content,
            task: Some(task),
            user: None,
            thread: None,
            original: None,
        }
        .with_audience(&attempt.audience);
        let envelope = Envelope {
            activation: Some(attempt.activation),
            ..event.envelope(Some(cause))
        };
        attempt
            .credentials
            .record(self.journal.system(), envelope, event.body())
    }

    fn tasks(&self, ids: &[Value]) -> Result<Vec<EventKey>, Refusal> {
        Ok(own_tasks(self.attempt(), ids)?)
    }

    async fn wait(&self, call: &ProviderCall<'_>, wait: &TaskWait) -> Result<Vec<Value>, Refusal> {
        let now = self.now_ns();
        let shared = &self.attempt().shared.tasks;
        let (outcomes, until_ns) =
            shared.with(|tasks| (tasks.outcomes(wait, now), tasks.deadline(wait)));
        let Some(outcomes) = outcomes else {
            self.journal
                .wait_for_tasks(call.number, wait, until_ns)
                .await?;
            return Err(AbortReason::Parked.into());
        };
        let mut bytes = 0;
        let outcomes = outcomes.into_iter();
        let outcomes = outcomes.map(|outcome| self.outcome(outcome, &mut bytes));
        outcomes.collect()
    }

    /// The outcome of a task as a value. `bytes` is the size of all results so far. The results can be much larger than the
    /// memory of the host.
    fn outcome(&self, outcome: TaskOutcome, bytes: &mut usize) -> Result<Value, Refusal> {
        let (case, value) = match outcome {
            TaskOutcome::Open => ("open", None),
            TaskOutcome::Failed(position) => {
                let mut record = self.ledger.read(position, 1)?.into_iter().next();
                self.attempt().credentials.learn_from(&record);
                record.iter_mut().for_each(Entry::open);
                let why = record.map_or_else(String::new, |record| failure(&record));
                ("failed", Some(Value::String(why)))
            }
            TaskOutcome::Done(positions) => {
                let mut events = Vec::new();
                for positions in positions.chunks(RESULTS_AT_ONCE) {
                    for record in self.ledger.read_each(positions)? {
                        *bytes += record.body.as_ref().map_or(0, |body| body.len());
                        self.attempt().check_outcome_size(*bytes)?;
                        record.check_unlocked()?;
                        self.attempt().credentials.learn_from([&record]);
                        events.extend(Event::delivered(&record));
                    }
                }
                events.sort_by(|a, b| a.source.cmp(&b.source));
                let events = events.iter().map(event_value).collect();
                ("done", Some(Value::List(events)))
            }
        };
        Ok(Value::Variant(case.to_owned(), value.map(Box::new)))
    }

    fn cancel(&self, tasks: &[EventKey]) -> Result<(), Refusal> {
        let record = |task: EventKey| {
            let attempt = self.attempt();
            let envelope = Envelope {
                cause: Some(self.journal.start()),
                flow: Some(attempt.flow),
                principal: Some(format!("agent/{}", attempt.agent)),
                task: Some(task),
                critical: Some(true),
                ..Envelope::new(RecordKind::Cancel, self.now_ns())
            };
            Record::new(envelope, None, true)
        };
        let own = tasks.iter().filter_map(|id| own_key(self.attempt(), *id));
        let records = own.map(record).collect();
        Ok(self.journal.add_to_outcome(records)?)
    }

    async fn answer(&self, call: ProviderCall<'_>) -> Result<Option<Value>, ProviderFailure> {
        let unknown = || ProviderFailure::Trap("the function does not exist".to_owned());
        let answer = match (call.function.name.as_str(), call.args.as_slice()) {
            ("start", [Value::List(events)]) => {
                let key = call.key.unwrap_or_default();
                self.start(events, &key).map(Some)
            }
            ("wait", [Value::List(ids), Value::U32(need), within]) => match self.tasks(ids) {
                Ok(tasks) => {
                    let wait = TaskWait {
                        tasks,
                        need: *need as usize,
                        within_ns: milliseconds(within).map(|ms| ms.saturating_mul(1_000_000)),
                    };
                    let outcomes = match self.attempt().inherited.is_empty() {
                        true => self.wait(&call, &wait).await,
                        false => self.wait_in_fork(&call, &wait).await,
                    };
                    outcomes.map(|outcomes| Some(Value::List(outcomes)))
                }
                Err(refusal) => Err(refusal),
            },
            ("cancel", [Value::List(ids)]) => {
                let tasks = self.tasks(ids);
                tasks.and_then(|tasks| self.cancel(&tasks)).map(|()| None)
            }
            _ => return Err(unknown()),
        };
        let result = match answer {
            Ok(value) => Ok(value.map(Box::new)),
            Err(Refusal::Error(case, why)) => {
                let why = Some(Box::new(Value::String(why)));
                Err(Some(Box::new(Value::Variant(case.to_owned(), why))))
            }
            Err(Refusal::End(failure)) => return Err(failure),
        };
        Ok(Some(Value::Result(result)))
    }
}

impl Provider for TaskInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        ProviderAnswer::free(self.answer(call))
    }
}

fn milliseconds(value: &Value) -> Option<u64> {
    match value {
        Value::Option(Some(ms)) => match ms.as_ref() {
            Value::U64(ms) => Some(*ms),
            _ => None,
        },
        _ => None,
    }
}

/// The reason in the record that made a task fail.
fn failure(record: &Entry) -> String {
    let envelope = &record.envelope;
    match envelope.kind() {
        RecordKind::End => {
            let agent = envelope.agent.as_deref().unwrap_or_default();
            let message = EndBody::decode(record.body.as_deref()).message;
            format!("{agent}: {message}")
        }
        RecordKind::Event => {
            let topic = envelope.topic.as_deref().unwrap_or_default();
            match &envelope.agent {
                Some(agent) => format!("the agent {agent} does not subscribe to {topic}"),
                None => format!("no agent subscribes to {topic}"),
            }
        }
        _ => "an operator has closed it".to_owned(),
    }
}

/// Reads a `draft`.
fn draft(value: &Value) -> Option<Emitted> {
    let text = |name| value.field(name).and_then(Value::as_str).map(str::to_owned);
    let Some(Value::Variant(_, Some(data))) = value.field("data") else {
        return None;
    };
    let data = match data.as_ref() {
        Value::String(text) => EventData::Text(text.clone()),
        Value::Bytes(bytes) => EventData::Bytes(bytes.clone()),
        _ => return None,
    };
    let (Some(Value::U32(delay_ms)), Some(Value::List(extensions))) =
        (value.field("delay-ms"), value.field("extensions"))
    else {
        return None;
    };
    let pair = |pair: &Value| match pair {
        Value::Tuple(pair) => match pair.as_slice() {
            [Value::String(name), Value::String(value)] => Some((name.clone(), value.clone())),
            _ => None,
        },
        _ => None,
    };
    Some(Emitted {
        topic: text("topic")?,
        content: EventContent {
            content_type: text("content-type")?,
            data,
            extensions: extensions.iter().map(pair).collect::<Option<_>>()?,
        },
        delay_ms: u64::from(*delay_ms),
    })
}

/// Writes an `event`.
fn event_value(event: &Event) -> Value {
    let event = event.to_wit();
    let text = Value::String;
    let data = match event.data {
        Payload::Text(data) => ("text", text(data)),
        Payload::Binary(bytes) => ("binary", Value::Bytes(bytes)),
    };
    let extensions = event.extensions.into_iter();
    let extensions = extensions.map(|(name, value)| Value::Tuple(vec![text(name), text(value)]));
    let fields = [
        ("id", text(event.id)),
        ("topic", text(event.topic)),
        ("source", text(event.source)),
        ("flow", text(event.flow)),
        (
            "cause",
            Value::Option(event.cause.map(|cause| Box::new(text(cause)))),
        ),
        ("time", text(event.time)),
        ("content-type", text(event.content_type)),
        (
            "data",
            Value::Variant(data.0.to_owned(), Some(Box::new(data.1))),
        ),
        ("extensions", Value::List(extensions.collect())),
    ];
    let fields = fields.into_iter();
    Value::Record(
        fields
            .map(|(name, value)| (name.to_owned(), value))
            .collect(),
    )
}
