//! Folds repeated requests for random values into one line. An interpreter makes many of them when it starts.

use super::requests::Folded;
use super::{Style, count};
use manes_api::CallView;

pub(super) fn fold(calls: &[CallView], style: Style, folded: &mut Folded) {
    let is_plain =
        |call: &CallView| call.function.starts_with("wasi:random/") && call.status == "returned";
    let belong_together = |one: &CallView, next: &CallView| {
        is_plain(one)
            && is_plain(next)
            && (one.parent, &one.function) == (next.parent, &next.function)
    };
    for run in calls.chunk_by(belong_together) {
        let [first, .., last] = run else { continue };
        let served = first
            .parent
            .map(|parent| format!("{parent}."))
            .unwrap_or_default();
        let line = format!(
            "{served}{}–{}  {}  {}",
            first.call,
            last.call,
            first.function,
            style.dim(&count(run.len() as u64, "call"))
        );
        folded.extend(run.iter().map(|call| (call.record, None)));
        folded.insert(first.record, Some(line));
    }
}
