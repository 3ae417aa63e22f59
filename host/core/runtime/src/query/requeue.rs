//! Finds out what a requeue would do a second time.

use super::gather::{gather, gather_without_bodies};
use crate::attempt_record::{AttemptRecord, attempts_of};
use manes_api::DeadLetter;
use manes_engine::provider::WASI;
use manes_engine::recorded::writes::{self, TASK, Write};
use manes_format::ids::ActivationId;
use manes_format::record::{EndStatus, RecordKind};
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery, Tag};
use std::collections::HashMap;

/// The number of characters that are shown of the arguments of a write.
const ARGUMENT_CHARS_MAX: usize = 200;

fn announces_file_write(Entry { envelope, .. }: &Entry) -> bool {
    let function = envelope.function.as_deref().unwrap_or_default();
    envelope.kind() == RecordKind::Intent
        && envelope.is_write()
        && envelope.provider.as_deref() == Some(WASI)
        && (function.starts_with("wasi:filesystem/") || function.starts_with("wasi:io/"))
}

/// The attempts of a letter's agent for its event, and those of their tasks.
fn attempts_for<'a>(
    attempts: &'a [AttemptRecord],
    letter: &DeadLetter,
) -> (Vec<&'a AttemptRecord>, Vec<&'a AttemptRecord>) {
    let mut starts = attempts.iter().map(|attempt| &attempt.start.envelope);
    let start = starts.find(|start| start.activation == Some(letter.activation));
    let event = start.and_then(|start| start.event);
    let is_own = |attempt: &&AttemptRecord| {
        attempt.agent() == letter.agent && attempt.start.envelope.event == event
    };
    let own = Vec::from_iter(attempts.iter().filter(is_own));
    let tasks = own.iter().flat_map(|attempt| &attempt.tasks);
    let tasks = Vec::from_iter(tasks.filter_map(|first| first.envelope.event));
    (own, attempts_of(attempts, &tasks))
}

/// The writes that the tasks of a dead letter have made, or may have made. `None` while one of them still runs.
pub(super) fn writes_of_tasks(
    records: &impl Records,
    letter: &DeadLetter,
) -> Result<Option<Vec<Write>>, LedgerError> {
    let flow = gather_without_bodies(records, letter.flow)?;
    let (_, attempts) = attempts_for(&flow.attempts, letter);
    if flow.open && attempts.iter().any(|attempt| attempt.end.is_none()) {
        return Ok(None);
    }
    let ids = attempts
        .iter()
        .filter_map(|attempt| attempt.start.envelope.activation);
    let ids = Vec::from_iter(ids);
    let mut own: HashMap<ActivationId, Vec<Entry>> =
        ids.iter().map(|id| (*id, Vec::new())).collect();
    let positions = records.positions(&RecordQuery::Flow(letter.flow))?;
    records.each_at(&positions, |entry| {
        if let Some(id) = entry.envelope.activation
            && let Some(entries) = own.get_mut(&id)
        {
            entries.push(entry);
        }
    })?;
    let in_order = ids.iter().filter_map(|id| own.remove(id));
    let made = in_order.flat_map(|entries| writes::of_or_possible(&entries));
    Ok(Some(made.collect()))
}

/// Describes the writes that the agent of a dead letter and its tasks have made for the event, or may have made.
///
/// # Errors
/// The ledger cannot be read.
pub fn repeated_by_requeue(
    records: &impl Records,
    letter: &DeadLetter,
) -> Result<Vec<String>, LedgerError> {
    let attempts = gather(records, letter.flow)?.attempts;
    let (own, of_tasks) = attempts_for(&attempts, letter);
    let mut found = Vec::new();
    let mut add = |write: String| {
        if !found.contains(&write) {
            found.push(write);
        }
    };
    for attempt in own.into_iter().chain(of_tasks) {
        match writes::of(&attempt.calls) {
            Ok(made) => made
                .into_iter()
                .filter(|write| write.target != TASK)
                .map(|write| format!("{} {:.ARGUMENT_CHARS_MAX$}", write.target, write.arguments))
                .for_each(|write| add(write.trim_end().to_owned())),
            Err(why) => add(format!(
                "calls of {} that cannot be read ({why})",
                attempt.agent()
            )),
        }
        if attempt.calls.iter().any(announces_file_write) {
            add(format!("changes of files by {}", attempt.agent()));
        }
    }
    let mut is_forked = false;
    let forks = records.positions(&RecordQuery::Tagged(Tag::Forks(letter.flow)))?;
    records.each_at(&forks, |fork| {
        is_forked |= fork.envelope.activation == Some(letter.activation);
    })?;
    if is_forked {
        add("whatever the fork that has continued it has written".to_owned());
    }
    if found.is_empty() && letter.status == EndStatus::Unknown.name() {
        found.push(letter.message.clone());
    }
    Ok(found)
}
