//! Compares the end of a replayed attempt and its emitted events with the records.

use crate::activation::emitted_event;
use crate::attempt_record::AttemptRecord;
use manes_engine::abort::{AbortReason, explained};
use manes_engine::attempt::AttemptResult;
use manes_engine::content::event::Event;
use manes_engine::journal::{Journal, Merge};
use manes_engine::limits::LimitKey;
use manes_engine::recorded::bodies::MemoryBody;
use manes_engine::recorded::ends::ending;
use manes_format::cbor::Item;
use manes_format::record::{CallStatus, EndStatus, Envelope};
use manes_ledger::Entry;
use manes_policy::cursor::{Divergence, Strictness};
use manes_policy::diff::{Difference, first_item_difference};

/// Returns the first difference between the records and the replayed attempt.
pub(super) fn compare(
    recorded: &AttemptRecord,
    event: &Event,
    (expected, imposed): (EndStatus, bool),
    run: &AttemptResult,
    journal: &Journal,
    strictness: Strictness,
) -> Option<Divergence> {
    if let Some(AbortReason::Stopped) = &run.ended {
        return None;
    }
    if let Some(AbortReason::Diverged(divergence)) = &run.ended {
        // If the host ended the attempt, that end is an input of the replay. Calls after the last
        // recorded one are then not a difference.
        let beyond = matches!(**divergence, Divergence::Extra { .. });
        return if imposed && beyond {
            None
        } else {
            Some((**divergence).clone())
        };
    }
    if let Some(rest) = journal.next_unmatched_call() {
        return Some(rest);
    }
    if imposed {
        return None;
    }
    let message = recorded.message();
    let same_message = strictness == Strictness::WhatIf || message == run.message;
    if expected != run.status || (!same_message && is_guests(expected)) {
        let text = |status: EndStatus, message: &str| match message {
            "" => status.name().to_owned(),
            _ => format!("{}: {message}", status.name()),
        };
        return Some(Divergence::End {
            expected: text(expected, &message),
            actual: text(run.status, &run.message),
        });
    }
    compare_memory(recorded, journal).or_else(|| compare_emitted(recorded, event, run, journal))
}

/// The failure of the recorded guest, if the run has made all recorded calls and has then finished or wanted another call.
pub(super) fn past_failure(
    recorded: &AttemptRecord,
    run: &AttemptResult,
    journal: &Journal,
) -> Option<String> {
    let status = recorded.status()?;
    // A replay enforces neither deadlines nor most limits, so any component would get past them.
    let was_own = match status {
        EndStatus::Trapped | EndStatus::OutOfFuel => true,
        EndStatus::Limit => LimitKey::MemoryMib.is_named_in(&recorded.message()),
        // The run computes much less, as after the removal of an endless loop.
        EndStatus::Deadline => run.fuel < recorded.end.as_ref()?.envelope.fuel? / 2,
        other => is_guests(other),
    };
    let goes_on = match &run.ended {
        Some(AbortReason::Diverged(divergence)) => matches!(**divergence, Divergence::Extra { .. }),
        _ => run.status == EndStatus::Done,
    };
    (was_own && goes_on && journal.next_unmatched_call().is_none()).then(|| {
        format!(
            "{}: {}",
            status.name(),
            explained(&recorded.message(), &recorded.stderr())
        )
    })
}

/// True if the guest fails by itself where the host had ended the recorded one at a limit.
pub(super) fn fails_instead(expected: EndStatus, run: &AttemptResult) -> bool {
    let has_failed =
        is_guests(run.status) || (run.status == EndStatus::Trapped && run.ended.is_none());
    has_failed && matches!(expected, EndStatus::Deadline | EndStatus::Limit)
}

/// Compares the recorded changes of the memory with the changes that the replayed calls make. A change that changes
/// nothing has no record. Versions and the sums of counters are not compared, because they depend on other attempts.
fn compare_memory(recorded: &AttemptRecord, journal: &Journal) -> Option<Divergence> {
    let made = journal.subject().memory.with(|changes| changes.clone());
    let bodies = recorded
        .memory
        .iter()
        .filter_map(|entry| entry.body.as_deref());
    let different = bodies.filter_map(MemoryBody::decode).find(|recorded| {
        made.get(&recorded.key).is_none_or(|change| {
            change.value != recorded.value && !matches!(change.merge, Some(Merge::Add { .. }))
        })
    })?;
    let MemoryBody { key, value, .. } = different;
    let text = |value: Option<&Option<String>>| match value {
        Some(Some(value)) => format!("the memory {key} becomes {value:?}"),
        Some(None) => format!("the memory {key} is removed"),
        None => format!("the memory {key} is not changed"),
    };
    Some(Divergence::End {
        expected: text(Some(&value)),
        actual: text(made.get(&key).map(|change| &change.value)),
    })
}

/// True if the host ended the attempt, so that the end is an input of the replay. If a provider
/// fails during a call, the fault is the outcome of that call and the replay repeats it. Any other
/// fault comes from the host itself, for example because it had no room for the instance. The same holds for
/// a question to the operator.
pub(super) fn is_imposed(recorded: &AttemptRecord, status: EndStatus) -> bool {
    let answered = |entry: &Entry| {
        entry.envelope.status == Some(CallStatus::Ended.number())
            && ending(entry) != Some(EndStatus::Cancelled)
    };
    status.is_imposed_by_host()
        || (matches!(status, EndStatus::Fault | EndStatus::Unknown)
            && !recorded.calls.iter().any(answered))
}

/// True if the guest wrote the message of this end. The engine writes the messages of traps and
/// faults.
const fn is_guests(status: EndStatus) -> bool {
    matches!(
        status,
        EndStatus::Rejected | EndStatus::Retry | EndStatus::Exited
    )
}

/// Creates the record of each emitted event in the same way as a host, and compares it completely.
/// Two parts are inputs and are not compared: the end time of the attempt, and the salt, which is
/// dropped when a body is read.
fn compare_emitted(
    recorded: &AttemptRecord,
    event: &Event,
    run: &AttemptResult,
    journal: &Journal,
) -> Option<Divergence> {
    let none = || "(no event)".to_owned();
    let differ = |index: u64, expected: String, actual: String| {
        let difference = Difference {
            path: "topic".to_owned(),
            expected,
            actual,
        };
        Some(Divergence::Draft { index, difference })
    };
    let ended_ns = recorded
        .end
        .as_ref()
        .map(|end| end.envelope.time_ns)
        .unwrap_or_default();
    for (index, entry) in (0..).zip(&recorded.emitted) {
        let Some(emitted) = usize::try_from(index)
            .ok()
            .and_then(|place| run.emitted.get(place))
        else {
            return differ(
                index,
                entry.envelope.topic.clone().unwrap_or_default(),
                none(),
            );
        };
        let mut child = emitted_event(journal.subject(), event, index, emitted, ended_ns);
        if crate::legacy::has_cut_delay(&entry.envelope, child.not_before_ns) {
            child.not_before_ns = entry.envelope.not_before_ns;
        }
        if let Some(difference) = difference(entry, &child, recorded.start.leaf) {
            return Some(Divergence::Draft { index, difference });
        }
    }
    let extra = run.emitted.get(recorded.emitted.len())?;
    differ(recorded.emitted.len() as u64, none(), extra.topic.clone())
}

/// Compares a recorded event with `event`, which the replayed attempt emitted. `start` is the leaf
/// hash of the attempt's start record.
fn difference(
    entry: &Entry,
    event: &Event,
    start: manes_format::ids::Digest,
) -> Option<Difference> {
    let body = event.body();
    let recorded = entry.body.as_deref().unwrap_or_default();
    if recorded != body {
        let (Ok(recorded), Ok(run)) = (Item::decode(recorded), Item::decode(&body)) else {
            return other("body", "bytes that are not a valid event");
        };
        // The parts that users know best are compared first.
        let part = |key: &str| first_item_difference(key, recorded.get(key)?, run.get(key)?);
        return part("type")
            .or_else(|| part("data"))
            .or_else(|| first_item_difference("", &recorded, &run));
    }
    let envelope = Envelope {
        body: entry.envelope.body,
        ..event.envelope(Some(start))
    };
    if *entry.envelope != envelope {
        return fields(&entry.envelope, &envelope);
    }
    if entry.leaf != manes_format::tree::leaf_hash(&envelope.encode()) {
        return other("envelope", "a field that no host of this version writes");
    }
    None
}

/// Returns the first field in which two envelopes differ.
fn fields(recorded: &Envelope, run: &Envelope) -> Option<Difference> {
    let named = |envelope: &Envelope| match Item::decode(&envelope.encode()) {
        Ok(Item::Map(pairs)) => {
            let name = |key: &Item| match key {
                Item::Uint(key) => Envelope::field(*key).unwrap_or_default().to_owned(),
                _ => String::new(),
            };
            Item::Map(
                pairs
                    .into_iter()
                    .map(|(key, value)| (Item::Text(name(&key)), value))
                    .collect(),
            )
        }
        _ => Item::Null,
    };
    first_item_difference("", &named(recorded), &named(run))
}

fn other(path: &str, expected: &str) -> Option<Difference> {
    Some(Difference {
        path: path.to_owned(),
        expected: expected.to_owned(),
        actual: "a different value".to_owned(),
    })
}
