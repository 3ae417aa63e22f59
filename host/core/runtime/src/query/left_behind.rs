//! Lists the writes that stay after the cancellation of a flow.

use super::FlowRecord;
use crate::activation::undoing;
use crate::attempt_record::{AttemptRecord, attempts_of};
use manes_api::WriteView;
use manes_engine::recorded::writes;
use manes_format::ids::EventKey;
use manes_format::record::EndStatus;
use manes_ledger::Entry;
use std::collections::BTreeSet;

/// The number of characters that are kept of the arguments.
const ARGUMENTS_CHARS_MAX: usize = 200;

/// The writes of a flow, in the order in which their agents began. A workflow that has undone its steps accounts for its own writes
/// and those of its tasks in its last message, so only those with an unknown outcome are listed.
#[must_use]
pub fn left_behind(flow: &FlowRecord) -> Vec<WriteView> {
    let id = |attempt: &AttemptRecord| attempt.start.envelope.activation;
    // A second cancellation may have cut the undoing off.
    let has_undone = |attempt: &&AttemptRecord| {
        let is_over = attempt.status() == Some(EndStatus::Rejected)
            || undoing::names_undone_steps(&attempt.message());
        is_over && undoing::is_marked(&attempt.start)
    };
    let mut undone: BTreeSet<_> = flow.attempts.iter().filter(has_undone).map(id).collect();
    let owners = flow
        .attempts
        .iter()
        .filter(|attempt| undone.contains(&id(attempt)));
    let tasks: Vec<EventKey> = owners
        .flat_map(|owner| &owner.tasks)
        .filter_map(|first| first.envelope.event)
        .collect();
    undone.extend(attempts_of(&flow.attempts, &tasks).into_iter().map(id));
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
            write.target != writes::TASK && !(write.is_certain && undone.contains(&activation))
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
