//! Finds the schedules that need a person, for the metrics and for `manes doctor`.

use super::{Schedule, has_event};
use crate::host::Host;
use crate::query;
use manes_engine::content::time::rfc3339;
use manes_format::ids::FlowId;
use std::collections::{BTreeMap, BTreeSet};

/// The name for all schedules of agents, which can be many.
const ALL: &str = "schedule";
/// The shortest time between two looks.
const LOOK_EVERY_NS: u64 = 2_000_000_000;
/// A due event may wait this long for an earlier run that needs nobody.
const WAIT_MAX_NS: u64 = 3_600_000_000_000;

/// What the last turn and the last look have found out about a schedule.
#[derive(Debug, Default)]
pub(super) struct Condition {
    /// The reason why its due event was not recorded.
    pub(super) failure: Option<String>,
    /// A planned time, and whether the ledger had its event in advance.
    looked_up: Option<(u64, bool)>,
    /// The flow for which its due event waits, and the beginning of that wait.
    wait: Option<(FlowId, u64)>,
}

/// The problems of all schedules.
#[derive(Debug, Default)]
pub(super) struct Problems {
    reported: BTreeSet<String>,
    looked_ns: u64,
}

impl Problems {
    /// Brings the host's list up to date. `unread` says why the schedules could not be read.
    pub(super) fn report(
        &mut self,
        host: &Host,
        schedules: &mut BTreeMap<String, Schedule>,
        unread: Option<String>,
        now: u64,
    ) {
        if now.abs_diff(self.looked_ns) < LOOK_EVERY_NS {
            return;
        }
        self.looked_ns = now;
        let mut found = BTreeMap::from_iter(unread.map(|why| (ALL.to_owned(), why)));
        for schedule in schedules.values_mut() {
            let Some(why) = problem(host, schedule, now) else {
                continue;
            };
            let (name, why) = match schedule.submitter.strip_prefix("schedule/") {
                Some(name) if !name.contains('/') => (format!("{ALL}.{name}"), why),
                _ => (ALL.to_owned(), format!("{}: {why}", schedule.submitter)),
            };
            found.entry(name).or_insert(why);
        }
        let earlier = std::mem::replace(&mut self.reported, found.keys().cloned().collect());
        for name in earlier.difference(&self.reported) {
            host.sections().remove(name);
        }
        for (name, why) in found {
            host.sections().report(&name, Some(why));
        }
    }
}

fn problem(host: &Host, schedule: &mut Schedule, now: u64) -> Option<String> {
    let waiting = long_wait(host, schedule, now);
    let failure = schedule.condition.failure.as_ref();
    let failure = failure.map(|why| format!("its due event cannot be recorded: {why}"));
    failure.or(waiting).or_else(|| silence(host, schedule, now))
}

/// Describes a wait for an earlier run that will not end by itself soon.
fn long_wait(host: &Host, schedule: &mut Schedule, now: u64) -> Option<String> {
    let earlier = schedule.condition.wait.take();
    let flows = schedule.flows.as_ref().filter(|_| schedule.is_waiting)?;
    let flow = *flows.first()?;
    let since = earlier.filter(|(earlier, _)| *earlier == flow);
    let since = since.map_or(now, |(_, since)| since);
    schedule.condition.wait = Some((flow, since));
    let letters = query::dead_letters_of(host.ledger(), flow);
    let flow = flow.short();
    if letters.is_ok_and(|(_, questions)| !questions.is_empty()) {
        return Some(format!(
            "its due event waits for the flow {flow}, which waits for a person; run `manes answer`"
        ));
    }
    (now.saturating_sub(since) > WAIT_MAX_NS).then(|| {
        format!("its due event has waited over an hour for an earlier run; run `manes flow {flow}`")
    })
}

/// Says why the next planned time will pass without an event, after the clock has gone back.
fn silence(host: &Host, schedule: &mut Schedule, now: u64) -> Option<String> {
    // A host that starts in the second of an event looks at that event again.
    let next = schedule.next.filter(|next| *next > now)?;
    let is_used = match schedule.condition.looked_up {
        Some((time, is_used)) if time == next => is_used,
        _ => has_event(host, &schedule.submitter, schedule.user.as_ref(), next).ok()?,
    };
    schedule.condition.looked_up = Some((next, is_used));
    let reason = if is_used {
        format!("it has already submitted its event of {}", rfc3339(next))
    } else if schedule.since > now && schedule.section.next(now) != Some(next) {
        format!("it begins only at {}", rfc3339(schedule.since))
    } else {
        return None;
    };
    Some(format!(
        "the clock has gone back, and {reason}; correct the clock, or rename the schedule to run it from now on"
    ))
}
