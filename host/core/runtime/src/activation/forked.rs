//! The calls with which a fork begins. They are in the records of the original attempt.
//!
//! The new flow has copies of the events, so that rules with `from event` decide as before. The agent gets the
//! attributes of the original event. The journal answers the first calls from the original attempt and records
//! them again as reused, so a fork can be replayed without the original.

use crate::activation::{task_calls, undoing};
use manes_engine::journal::ForkedCalls;
use manes_engine::recorded::calls;
use manes_engine::shared::inherited_tasks::InheritedTasks;
use manes_format::cbor::Item;
use manes_format::ids::{EventKey, FlowId};
use manes_format::record::{EndStatus, RecordKind};
use manes_ledger::{Entry, Ledger, LedgerError, RecordQuery};
use serde_json::Value as Json;
use std::sync::Arc;

/// Number of records that are read at a time.
const WINDOW: usize = 256;

/// The body of a fork record: the answer that a person has chosen for the call, or the task in which another attempt is forked.
#[must_use]
pub(crate) fn body(answer: Option<&Json>, task: Option<EventKey>) -> Vec<u8> {
    let text = |text: &str| Item::Text(text.to_owned());
    let answer = answer.map(|answer| (text("answer"), text(&answer.to_string())));
    let task = task.map(|task| (text("task"), text(&task.to_string())));
    Item::Map(task.into_iter().chain(answer).collect()).to_bytes()
}

/// A text in the body of a fork record.
fn field(fork: &Entry, name: &str) -> Option<String> {
    let body = Item::decode(fork.body.as_deref()?).ok()?;
    Some(body.get(name)?.as_text()?.to_owned())
}

/// The flow that a flow needs the records of, if it is a fork.
pub(crate) fn original_of(
    ledger: &dyn Ledger,
    flow: FlowId,
) -> Result<Option<FlowId>, LedgerError> {
    // One or two events come before the first fork record.
    let mut positions = ledger.positions(&RecordQuery::Flow(flow))?;
    positions.truncate(3);
    let mut first = ledger.read_each(&positions)?.into_iter();
    Ok(first
        .find(|entry| entry.envelope.kind() == RecordKind::Fork)
        .and_then(|fork| fork.envelope.origin))
}

/// The records of a fork.
#[derive(Debug)]
pub struct ForkRecords {
    /// The fork record.
    pub fork: Entry,
    /// The start of the original attempt, and its calls before the fork.
    pub attempt: Vec<Entry>,
    /// True if the original attempt was successful. Its changes of the memory count already.
    pub was_done: bool,
    /// The tasks that the original attempt has started before the fork.
    pub tasks: Arc<InheritedTasks>,
}

impl ForkRecords {
    /// Reads the records for the attempt that handles `event`. `None` if the event does not begin a fork.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn read(ledger: &dyn Ledger, event: &Entry) -> Result<Option<Self>, LedgerError> {
        let Some(origin) = event.envelope.origin else {
            return Ok(None);
        };
        // Both records were appended together.
        let next = ledger.read(event.index + 1, 1)?.into_iter().next();
        let Some(fork) = next.filter(|next| next.envelope.kind() == RecordKind::Fork) else {
            return Ok(Some(Self {
                fork: event.clone(),
                attempt: Vec::new(),
                was_done: false,
                tasks: Arc::default(),
            }));
        };
        let parent = fork.envelope.origin.unwrap_or(origin);
        let original = &fork.envelope;
        let mut attempt = Vec::new();
        let mut was_done = false;
        for positions in ledger.positions(&RecordQuery::Flow(parent))?.chunks(WINDOW) {
            for entry in ledger.read_each(positions)? {
                let envelope = &entry.envelope;
                if (envelope.activation, envelope.attempt)
                    != (original.activation, original.attempt)
                {
                    continue;
                }
                match envelope.kind() {
                    RecordKind::Start => attempt.push(entry),
                    // The original attempt may go on, and the fork must not change with it.
                    RecordKind::Intent | RecordKind::Outcome if entry.index < fork.index => {
                        attempt.push(entry);
                    }
                    RecordKind::End => was_done = envelope.status == Some(EndStatus::Done.number()),
                    _ => {}
                }
            }
        }
        attempt.iter_mut().for_each(Entry::open);
        let forked = field(&fork, "task").and_then(|task| task.parse().ok());
        let tasks = task_calls::inherited(&attempt, original.call.unwrap_or_default(), forked);
        attempt.retain(|entry| entry.envelope.parent.or(entry.envelope.call) < original.call);
        Ok(Some(Self {
            tasks: Arc::new(tasks),
            fork,
            attempt,
            was_done,
        }))
    }

    /// True if the fork is a workflow that continues around another fork.
    pub(crate) fn is_around_another(&self) -> bool {
        field(&self.fork, "task").is_some()
    }

    /// The calls with which the new attempt begins.
    ///
    /// # Errors
    /// The original attempt is missing, or a part of it was erased.
    pub fn calls(self) -> Result<ForkedCalls, String> {
        let is_around_another = self.is_around_another();
        let Self { fork, attempt, .. } = self;
        let (_start, records) = attempt
            .split_first()
            .ok_or("the original attempt is missing")?;
        let answer = field(&fork, "answer").and_then(|answer| serde_json::from_str(&answer).ok());
        let number = fork.envelope.call.unwrap_or_default();
        let mut calls = calls::stored(records).map_err(|why| why.to_string())?;
        if is_around_another {
            undoing::leave_to_original(&mut calls);
        }
        Ok(ForkedCalls {
            origin: fork.envelope.origin.unwrap_or_default(),
            calls,
            answer: answer.map(|answer| (number, answer)),
        })
    }
}
