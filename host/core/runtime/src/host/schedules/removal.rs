//! Ends the schedules that the manifest no longer has.

use super::{MANIFEST, MISSED_MAX, Schedule, begin, keep_skipped};
use crate::host::{Host, HostError};
use crate::manifest::Manifest;
use manes_memory::SCHEDULES;
use std::collections::BTreeMap;

/// An event that has been due for less than this may have become due after the removal, so it is no loss.
const MOMENT_NS: u64 = 2_000_000_000;

/// Reports the due events of each removed schedule, and deletes its entry. So a schedule that returns begins anew.
pub(super) async fn end_removed(
    host: &Host,
    manifest: &Manifest,
    schedules: &mut BTreeMap<String, Schedule>,
) -> Result<(), HostError> {
    let prefix = format!("{SCHEDULES}{MANIFEST}/");
    let is_removed = |key: &str| {
        key.strip_prefix(prefix.as_str())
            .is_some_and(|name| !manifest.schedule.contains_key(name))
    };
    // They start nothing more, even if a step below fails. The ledger tells what they have submitted.
    schedules.retain(|key, _| !is_removed(key.as_str()));
    let entries = host
        .memory()
        .scan(&prefix, "", usize::MAX, usize::MAX)
        .await?;
    for entry in entries {
        if !is_removed(entry.key.as_str()) {
            continue;
        }
        let name = entry.key.strip_prefix(prefix.as_str()).unwrap_or_default();
        let submitter = format!("schedule/{name}");
        let schedule = begin(host, &entry, submitter.clone(), None)?;
        if let Some((count, last)) = schedule.and_then(|one| overdue(&one, host.now_ns())) {
            let least = if count == MISSED_MAX { "at least " } else { "" };
            let reason = format!("it was removed or renamed with {least}{count} of them due");
            keep_skipped(host, &submitter, last, &reason).await?;
        }
        host.write_memory(entry.key, None, None, MANIFEST).await?;
    }
    Ok(())
}

/// The number of due events and the time of the last one, unless all of them have only just become due.
fn overdue(schedule: &Schedule, now: u64) -> Option<(usize, u64)> {
    let first = schedule.due(now.saturating_sub(MOMENT_NS))?;
    let times = std::iter::successors(Some(first), |time| schedule.section.next(*time));
    let due: Vec<u64> = times.take_while(|time| *time <= now).collect();
    Some((due.len().min(MISSED_MAX), *due.last()?))
}
