//! Finds out what a requeue would do a second time.

use super::gather::gather;
use crate::attempt_record::{AttemptRecord, attempts_of};
use manes_api::DeadLetter;
use manes_engine::provider::WASI;
use manes_engine::recorded::writes::{self, TASK};
use manes_format::record::{EndStatus, RecordKind};
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery, Tag};

/// The number of characters that are shown of the arguments of a write.
const ARGUMENT_CHARS_MAX: usize = 200;

fn announces_file_write(Entry { envelope, .. }: &Entry) -> bool {
    let function = envelope.function.as_deref().unwrap_or_default();
    envelope.kind() == RecordKind::Intent
        && envelope.is_write()
        && envelope.provider.as_deref() == Some(WASI)
        && (function.starts_with("wasi:filesystem/") || function.starts_with("wasi:io/"))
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
    let mut starts = attempts.iter().map(|attempt| &attempt.start.envelope);
    let start = starts.find(|start| start.activation == Some(letter.activation));
    let event = start.and_then(|start| start.event);
    let is_own = |attempt: &&AttemptRecord| {
        attempt.agent() == letter.agent && attempt.start.envelope.event == event
    };
    let own = attempts.iter().filter(is_own);
    let tasks = own.clone().flat_map(|attempt| &attempt.tasks);
    let tasks = Vec::from_iter(tasks.filter_map(|first| first.envelope.event));
    let mut found = Vec::new();
    let mut add = |write: String| {
        if !found.contains(&write) {
            found.push(write);
        }
    };
    for attempt in own.chain(attempts_of(&attempts, &tasks)) {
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
