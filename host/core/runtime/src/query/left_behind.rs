//! Lists the writes that stay after the cancellation of a flow.

use super::FlowRecord;
use super::view::step_notes;
use crate::attempt_record::{AttemptRecord, attempts_of};
use manes_api::WriteView;
use manes_engine::recorded::writes;
use manes_format::ids::EventKey;
use manes_format::record::EndStatus;
use manes_ledger::Entry;
use std::collections::{BTreeMap, BTreeSet};

/// The number of characters that are kept of the arguments.
const ARGUMENTS_CHARS_MAX: usize = 200;

/// The tools and topics of the steps that an attempt has wholly undone, and those that have undone them.
fn undone_targets(attempt: &AttemptRecord) -> BTreeSet<String> {
    let Some(workflow) = attempt.workflow() else {
        return BTreeSet::new();
    };
    let notes = step_notes(attempt);
    // A workflow that has ended well has undone at most some of its rounds.
    let is_undone = |name: &str| {
        let mut own = notes
            .iter()
            .filter(|note| note.step == name && note.outcome.ends_with("undone"));
        attempt.status() != Some(EndStatus::Done)
            && own.clone().next().is_some()
            && own.all(|note| note.target.is_some())
    };
    let (undone, others): (Vec<_>, Vec<_>) = workflow
        .steps
        .iter()
        .partition(|step| is_undone(step.name()));
    let targets = undone
        .iter()
        .flat_map(|step| step.targets.iter().chain(&step.undo));
    let is_shared = |target: &&String| {
        others
            .iter()
            .any(|step| step.targets.iter().any(|own| own == *target))
    };
    targets
        .filter(|target| !is_shared(target))
        .cloned()
        .collect()
}

/// The writes of a flow, in the order in which their agents began. Those that a workflow has undone are left out.
#[must_use]
pub fn left_behind(flow: &FlowRecord) -> Vec<WriteView> {
    let id = |attempt: &AttemptRecord| attempt.start.envelope.activation;
    let undone: BTreeMap<_, _> = flow
        .attempts
        .iter()
        .map(|attempt| (id(attempt), undone_targets(attempt)))
        .collect();
    let is_undone = |activation, target: &str| {
        undone
            .get(&activation)
            .is_some_and(|targets| targets.contains(target))
    };
    let tasks = flow.attempts.iter().flat_map(|owner| {
        let firsts = owner.tasks.iter().map(|first| &first.envelope);
        let own =
            firsts.filter(|first| is_undone(id(owner), first.topic.as_deref().unwrap_or_default()));
        own.filter_map(|first| first.event)
    });
    let tasks: Vec<EventKey> = tasks.collect();
    let of_tasks: BTreeSet<_> = attempts_of(&flow.attempts, &tasks)
        .into_iter()
        .map(id)
        .collect();
    let mut seen = BTreeSet::new();
    let mut left = Vec::new();
    for activation in flow.attempts.iter().map(id) {
        if !seen.insert(activation) {
            continue;
        }
        let attempts = flow
            .attempts
            .iter()
            .filter(|attempt| id(attempt) == activation);
        let mut own: Vec<Entry> = Vec::new();
        for attempt in attempts {
            // An answer can have changed the arguments.
            let decided = attempt.decided.iter();
            own.extend(decided.flat_map(|(asked, answer)| [asked, answer]).cloned());
            own.extend(attempt.calls.iter().cloned());
        }
        let stays = |write: &writes::Write| {
            write.target != writes::TASK
                && !(write.is_certain
                    && (of_tasks.contains(&activation) || is_undone(activation, &write.target)))
        };
        let made = writes::of_or_possible(&own).into_iter().filter(stays);
        left.extend(made.map(|write| WriteView {
            target: write.target,
            arguments: write.arguments.chars().take(ARGUMENTS_CHARS_MAX).collect(),
            certain: write.is_certain,
        }));
    }
    left
}
