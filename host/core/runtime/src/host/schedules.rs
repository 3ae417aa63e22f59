//! Events at set times: `[schedule.NAME]` in the manifest, and schedules that agents set.
//!
//! All schedules are entries of the memory. So the ledger has the beginning and the end of each one, and a change of the
//! manifest needs no other state. The planned time of an event is a part of its key. So an event happens once, even if two
//! hosts submit it, and a host finds the last submitted event in the ledger. After a downtime, it submits the missing ones.

mod problems;
mod removal;

use crate::builtin::schedules::{read, taken_over_ns, write};
use crate::host::{Host, HostError, Submission, event_key};
use crate::manifest::{Manifest, ScheduleSection};
use crate::router::RouterSnapshot;
use manes_engine::content::event::{EventContent, PLANNED, USER};
use manes_engine::content::memory_keys::{self, Owner};
use manes_engine::content::time::rfc3339;
use manes_format::ids::{FlowId, hex};
use manes_ledger::{Entry, LedgerError, RecordQuery};
use manes_memory::{MemoryEntry, MemoryError, SCHEDULES, User};
use problems::{Condition, Problems};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Longest time until a change is noticed.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of events of a schedule in the manifest that are submitted after a downtime.
const MISSED_MAX: usize = 10_000;
/// The same for a schedule of an agent. An agent can have many of them.
const MISSED_OF_AGENTS_MAX: usize = 100;
/// The clock has jumped if it goes back by more than this between two rounds.
const JUMP_BACK_NS: u64 = 5_000_000_000;
/// The same for a jump ahead. A round also takes time by itself.
const JUMP_AHEAD_NS: u64 = 60_000_000_000;
/// The pause between the events of a schedule that a jump ahead has made due, and between two looks at an open run.
const PACE: Duration = Duration::from_millis(100);
/// The owner of the schedules in the manifest. No agent can have this name.
const MANIFEST: &str = "host";

/// A schedule, and what it has to do.
#[derive(Debug)]
struct Schedule {
    /// The entry of the memory with this version and time has the schedule. The versions of a forgotten user begin again.
    version: (u64, u64),
    /// `schedule/NAME`, or `schedule/AGENT/NAME` for the schedule of an agent.
    submitter: String,
    /// The user in whose flow an agent has set the schedule.
    user: Option<User>,
    section: ScheduleSection,
    /// The time at which the schedule has begun.
    since: u64,
    /// The next planned time, if the schedule has one.
    next: Option<u64>,
    /// The time of an edit. The schedule submits the events up to this time before the edited one replaces it.
    until: Option<u64>,
    /// Its flows that may be open. They are known only while the schedule forbids overlapping runs.
    flows: Option<BTreeSet<FlowId>>,
    /// True while a due event waits for these flows.
    is_waiting: bool,
    /// The last planned time that a downtime or a jump has skipped, until a dead letter says so.
    skipped: Option<u64>,
    condition: Condition,
}

impl Schedule {
    /// The next planned time, if it has come and precedes an edit.
    fn due(&self, now: u64) -> Option<u64> {
        self.next
            .filter(|time| *time <= now && *time <= self.until.unwrap_or(now))
    }

    /// Limits the missed events after a jump ahead, as after a downtime.
    fn follow_jump_ahead(&mut self, now: u64) {
        let Some(since) = self.due(now).map(|time| time.saturating_sub(1)) else {
            return;
        };
        let end = self.until.unwrap_or(now);
        let last = last_submitted(&self.submitter, &self.section, since, end, |_| Ok(false));
        if let Ok((last, true)) = last {
            self.next = self.section.next(last);
            self.skipped = Some(last);
        }
    }

    /// Continues at the present after a jump back. Events that were already submitted do not happen again.
    fn follow_jump_back(&mut self, now: u64) {
        if self.next.is_some() {
            self.next = self.next.min(self.section.next(now.max(self.since)));
        }
    }

    /// True if the schedule was edited, and has no earlier events left.
    fn is_finished(&self) -> bool {
        self.until.is_some_and(|until| self.due(until).is_none())
    }

    /// Notes an edit at this time, unless an earlier one is waiting. Returns true if events must be submitted before it takes effect.
    fn delays_edit(&mut self, time: u64) -> bool {
        self.until = self.until.or(Some(time));
        !self.is_finished()
    }
}

/// Reports a jump of the clock between two rounds, and lets the schedules follow it. Returns true for a jump ahead.
fn follow_clock(before: u64, now: u64, schedules: &mut BTreeMap<String, Schedule>) -> bool {
    let is_ahead = now.saturating_sub(before) > JUMP_AHEAD_NS;
    let is_back = before.saturating_sub(now) > JUMP_BACK_NS;
    if schedules.is_empty() || !(is_ahead || is_back) {
        return false;
    }
    let (from, to) = (rfc3339(before), rfc3339(now));
    if is_ahead {
        tracing::warn!(
            "the clock has jumped from {from} to {to}, or the host stood still; the schedules catch up slowly, so correct the clock now if it is wrong"
        );
    } else {
        tracing::warn!(
            "the clock has jumped back from {from} to {to}; the schedules repeat no event that they have already submitted"
        );
    }
    for schedule in schedules.values_mut() {
        if is_ahead {
            schedule.follow_jump_ahead(now);
        } else {
            schedule.follow_jump_back(now);
        }
    }
    is_ahead
}

/// Submits the events of all schedules, until the host stops.
pub async fn run(host: &Host) {
    let mut schedules: BTreeMap<String, Schedule> = BTreeMap::new();
    let mut known: Option<(Arc<Manifest>, u64)> = None;
    let mut before = None;
    let mut is_paced = false;
    let mut problems = Problems::default();
    while !host.has_failed() {
        let manifest = host.manifest();
        let changes = host.memory().schedule_changes();
        let is_current = known
            .as_ref()
            .is_some_and(|(last, count)| Arc::ptr_eq(last, &manifest) && *count == changes);
        let mut unread = None;
        if !is_current || schedules.values().any(Schedule::is_finished) {
            match load(host, &manifest, &mut schedules).await {
                Ok(()) => known = Some((manifest.clone(), changes)),
                Err(HostError::Stopped) => return,
                Err(error) => {
                    let why = unread.insert(format!("cannot read the schedules yet: {error}"));
                    tracing::warn!("{why}");
                }
            }
        }
        let now = host.now_ns();
        is_paced |= follow_clock(before.replace(now).unwrap_or(now), now, &mut schedules);
        let mut is_late = false;
        // Each schedule gets one turn, so that a long backlog does not delay the others.
        for schedule in schedules.values_mut() {
            schedule.condition.failure = None;
            let Some(time) = schedule.due(now) else {
                continue;
            };
            match take_turn(host, &manifest, schedule, time).await {
                Ok(()) => {
                    is_late |= schedule
                        .next
                        .is_some_and(|next| next != time && next <= now)
                }
                Err(HostError::Stopped) => return,
                Err(error) => {
                    let name = &schedule.submitter;
                    tracing::warn!(name, "cannot submit an event yet: {error}");
                    schedule.condition.failure = Some(error.to_string());
                }
            }
        }
        problems.report(host, &mut schedules, unread, now);
        is_paced &= schedules.values().any(|one| one.due(now).is_some());
        if is_late && is_paced {
            tokio::time::sleep(PACE).await;
        }
        if !is_late {
            let next = schedules
                .values()
                .filter_map(|schedule| schedule.next)
                .min();
            let wait = next.filter(|next| *next > now).map(|next| next - now);
            let wait = wait.map_or(CHECK_INTERVAL, Duration::from_nanos);
            let is_waiting = schedules.values().any(|one| one.is_waiting);
            let longest = if is_waiting { PACE } else { CHECK_INTERVAL };
            tokio::time::sleep(wait.min(longest)).await;
        }
    }
}

/// Submits the event of a planned time that has come, unless it has to wait for an earlier run.
async fn take_turn(
    host: &Host,
    manifest: &Manifest,
    schedule: &mut Schedule,
    time: u64,
) -> Result<(), HostError> {
    if let Some(last) = schedule.skipped {
        let reason = "it has missed too many during a downtime or a jump of the clock";
        keep_skipped(host, &schedule.submitter, last, reason).await?;
        schedule.skipped = None;
    }
    if would_overlap(host, manifest, schedule).await? {
        return Ok(());
    }
    let submitted = submit(host, schedule, time).await;
    schedule.next = match (submitted, schedule.until) {
        // The event of this time has other data, because the schedule was changed later.
        (Ok(()) | Err(HostError::Conflict { .. }), _) => schedule.section.next(time),
        // No later try can succeed, so the event would hold back the edit that corrects it.
        (Err(HostError::EventSize { bytes }), Some(until)) => {
            let reason = format!("their data of {bytes} bytes was too large");
            keep_skipped(host, &schedule.submitter, until, &reason).await?;
            None
        }
        (Err(HostError::Memory(MemoryError::Forgotten)), _) => None,
        (Err(error), _) => return Err(error),
    };
    Ok(())
}

/// Keeps one dead letter for the missed events up to a time. It contains nothing of the schedule's user.
async fn keep_skipped(
    host: &Host,
    submitter: &str,
    until_ns: u64,
    reason: &str,
) -> Result<(), HostError> {
    let until = rfc3339(until_ns);
    let why = format!(
        "{submitter} has skipped its missed events up to {until}, because {reason}; `manes emit` submits one that you still need"
    );
    let letter = Submission {
        submitter: submitter.to_owned(),
        id: format!("skipped-{until}"),
        topic: "skipped".to_owned(),
        content: EventContent::json(serde_json::json!({ "until": until }).to_string()),
    };
    Box::pin(host.keep_message(letter, &why)).await?;
    tracing::warn!("{why}; `manes dead` lists this loss");
    Ok(())
}

/// Writes the schedules of the manifest into the memory, and reads all that have changed.
async fn load(
    host: &Host,
    manifest: &Manifest,
    schedules: &mut BTreeMap<String, Schedule>,
) -> Result<(), HostError> {
    if manifest.schedule.is_empty() && !host.memory().is_used().await? {
        return Ok(());
    }
    // The old name of a schedule ends before the new one begins, so a rollback cannot repeat the runs of the new one.
    Box::pin(removal::end_removed(host, manifest, schedules)).await?;
    for (name, section) in &manifest.schedule {
        store(host, name, section, schedules).await?;
    }
    let entries = host
        .memory()
        .scan(SCHEDULES, "", usize::MAX, usize::MAX)
        .await?;
    let mut left = std::mem::take(schedules);
    for entry in entries {
        let (owner, name) = entry
            .key
            .trim_start_matches(SCHEDULES)
            .split_once('/')
            .unwrap_or_default();
        let is_own = owner == MANIFEST;
        let owner = owner.split_once(':').map_or(owner, |(agent, _)| agent);
        let known = left.remove(&entry.key).and_then(|mut known| {
            let is_same = known.version == (entry.version, entry.changed_ns);
            (is_same || known.delays_edit(entry.changed_ns)).then_some(known)
        });
        let mut user = None;
        if known.is_none()
            && let Some(Owner::User(name)) = memory_keys::owner(&entry.key)
        {
            let current = host.memory().entries().await?;
            // The user may have been forgotten since the scan.
            if current.get(&entry.key)?.as_ref() != Some(&entry) {
                continue;
            }
            user = current.user(&name)?;
        }
        let submitter = match &user {
            // The submitter cannot be erased, and the name may say something about the user.
            Some(user) => format!("schedule/{owner}/{}", hex(&user.key.hide("schedule", name))),
            None if is_own => format!("schedule/{name}"),
            None => format!("schedule/{owner}/{name}"),
        };
        let schedule = match known {
            Some(known) => Some(known),
            None => begin(host, &entry, submitter, user)?,
        };
        // A removed agent, or one without the grant, has no events. It may come back.
        let may_publish = |section: &ScheduleSection| {
            let mut grants = manifest
                .agent
                .get(owner)
                .into_iter()
                .flat_map(|agent| &agent.publish);
            is_own || grants.any(|grant| grant.matches(&section.topic))
        };
        if let Some(schedule) = schedule.filter(|schedule| may_publish(&schedule.section)) {
            schedules.insert(entry.key, schedule);
        }
    }
    Ok(())
}

/// Writes a schedule of the manifest into the memory, as soon as its earlier version has submitted its due events.
async fn store(
    host: &Host,
    name: &str,
    section: &ScheduleSection,
    schedules: &mut BTreeMap<String, Schedule>,
) -> Result<(), HostError> {
    let key = format!("{SCHEDULES}{MANIFEST}/{name}");
    let stored = host.memory().entries().await?.get(&key)?;
    let mut since = None;
    if let Some(entry) = stored {
        if entry.value == write(name, section, taken_over_ns(&entry.value)) {
            // An edit may have been taken back.
            if let Some(known) = schedules.get_mut(&key) {
                known.until = None;
            }
            return Ok(());
        }
        let earlier = match schedules.remove(&key) {
            Some(known) => Some(known),
            None => begin(host, &entry, format!("schedule/{name}"), None)?,
        };
        if let Some(mut earlier) = earlier {
            if earlier.delays_edit(host.now_ns()) {
                schedules.insert(key, earlier);
                return Ok(());
            }
            since = earlier.until;
        }
    }
    let value = Some(write(name, section, since));
    host.write_memory(key, value, None, MANIFEST).await
}

/// Finds the next planned time of a schedule. `None` if its entry is invalid.
fn begin(
    host: &Host,
    entry: &MemoryEntry,
    submitter: String,
    user: Option<User>,
) -> Result<Option<Schedule>, LedgerError> {
    let Ok(section) = read(&entry.value) else {
        return Ok(None);
    };
    let is_submitted = |time| has_event(host, &submitter, user.as_ref(), time);
    let since = taken_over_ns(&entry.value).unwrap_or(entry.changed_ns);
    let (last, is_skipped) =
        last_submitted(&submitter, &section, since, host.now_ns(), is_submitted)?;
    Ok(Some(Schedule {
        version: (entry.version, entry.changed_ns),
        next: section.next(last),
        since,
        until: None,
        flows: None,
        is_waiting: false,
        skipped: is_skipped.then_some(last),
        condition: Condition::default(),
        submitter,
        user,
        section,
    }))
}

/// True if the ledger has the event of this planned time.
fn has_event(
    host: &Host,
    submitter: &str,
    user: Option<&User>,
    time: u64,
) -> Result<bool, LedgerError> {
    let ledger = host.ledger();
    let key = event_key(&ledger.id(), submitter, user.map(User::id), &rfc3339(time));
    Ok(!ledger.positions(&RecordQuery::Flow(key.flow()))?.is_empty())
}

/// The last planned time whose event is in the ledger. Without such an event, this is the beginning of the schedule, or the
/// time before the last events that are submitted after a downtime. Only the latter is skipped, and comes with true.
fn last_submitted(
    submitter: &str,
    section: &ScheduleSection,
    since: u64,
    now: u64,
    is_submitted: impl Fn(u64) -> Result<bool, LedgerError>,
) -> Result<(u64, bool), LedgerError> {
    let is_own = !submitter.trim_start_matches("schedule/").contains('/');
    let missed = if is_own {
        MISSED_MAX
    } else {
        MISSED_OF_AGENTS_MAX
    };
    let mut time = now;
    for _ in 0..=missed {
        let Some(earlier) = section.previous(time).filter(|earlier| *earlier > since) else {
            return Ok((since, false));
        };
        if is_submitted(earlier)? {
            return Ok((earlier, false));
        }
        time = earlier;
    }
    Ok((time, true))
}

/// True if the manifest forbids overlapping runs of this schedule, and one of its flows is open.
async fn would_overlap(
    host: &Host,
    manifest: &Manifest,
    schedule: &mut Schedule,
) -> Result<bool, HostError> {
    let flows = schedule.flows.take();
    let was_waiting = std::mem::take(&mut schedule.is_waiting);
    // The submitter of an agent's schedule has a further slash, which no name in the manifest has.
    let name = schedule.submitter.strip_prefix("schedule/");
    let section = name.and_then(|name| manifest.schedule.get(name));
    if section.is_none_or(|section| section.overlap) {
        return Ok(false);
    }
    let flows = match flows {
        Some(flows) => flows,
        None => open_flows(host, manifest, schedule)?,
    };
    let (open, _) = host.open_among(flows).await?;
    if let Some(flow) = open.first() {
        schedule.is_waiting = true;
        if !was_waiting {
            let (name, flow) = (&schedule.submitter, flow.short());
            tracing::warn!("the next event of {name} waits until its flow {flow} has ended");
        }
    }
    schedule.flows = Some(open);
    Ok(schedule.is_waiting)
}

/// The open flows of a schedule, including those from before a restart or an edit. Those of a removed schedule with the same
/// topic count too, because that may be its earlier name.
fn open_flows(
    host: &Host,
    manifest: &Manifest,
    schedule: &Schedule,
) -> Result<BTreeSet<FlowId>, LedgerError> {
    let is_run = |root: &Entry| {
        let submitter = root.envelope.principal.as_deref().unwrap_or_default();
        let is_removed = submitter
            .strip_prefix("schedule/")
            .is_some_and(|name| !name.contains('/') && !manifest.schedule.contains_key(name));
        submitter == schedule.submitter
            || (is_removed
                && root.envelope.topic.as_deref() == Some(schedule.section.topic.as_str()))
    };
    let state = RouterSnapshot::read(host.ledger())?.into_state();
    let mut flows = BTreeSet::new();
    for flow in state.open_flows() {
        let roots = host.ledger().read_each(state.root_of(flow).as_slice())?;
        if roots.iter().any(is_run) {
            flows.insert(*flow);
        }
    }
    Ok(flows)
}

async fn submit(host: &Host, schedule: &mut Schedule, time_ns: u64) -> Result<(), HostError> {
    let time = rfc3339(time_ns);
    let section = &schedule.section;
    let mut content = EventContent::json(section.data.to_string());
    content.extensions.insert(PLANNED.to_owned(), time.clone());
    let user = schedule.user.as_ref();
    content
        .extensions
        .extend(user.map(|user| (USER.to_owned(), user.name.clone())));
    let submission = Submission {
        submitter: schedule.submitter.clone(),
        id: time,
        topic: section.topic.to_string(),
        content,
    };
    let receipt = host.submit_for(submission, user.map(User::id)).await?;
    if let Some(flows) = &mut schedule.flows {
        flows.insert(receipt.flow);
    }
    if !receipt.new {
        tracing::warn!(
            "{} has already submitted its event of {}, probably while a clock was ahead",
            schedule.submitter,
            rfc3339(time_ns)
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_schedule_follows_a_jump_of_the_clock_and_its_correction() {
        const MINUTE: u64 = 60_000_000_000;
        let section = toml::from_str("at = \"* * * * *\"\ntopic = \"tick\"").expect("a schedule");
        let schedule = Schedule {
            version: (1, 0),
            submitter: "schedule/tick".to_owned(),
            user: None,
            section,
            since: 0,
            next: Some(11 * MINUTE),
            until: None,
            flows: None,
            is_waiting: false,
            skipped: None,
            condition: Condition::default(),
        };
        let mut all = BTreeMap::from([(String::new(), schedule)]);
        let mut jump = |from: u64, to: u64| {
            let is_paced = follow_clock(from * MINUTE, to * MINUTE, &mut all);
            (is_paced, all[""].next.expect("a time") / MINUTE)
        };
        assert_eq!(jump(10, 70), (true, 11));
        assert_eq!(jump(70, 43_200), (true, 33_200));
        assert_eq!(jump(43_200, 12), (false, 13));
        assert_eq!(all[""].skipped, Some(33_199 * MINUTE));
    }

    #[test]
    fn a_long_downtime_causes_a_limited_number_of_events() {
        const SECOND: u64 = 1_000_000_000;
        let section = toml::from_str("at = \"* * * * * *\"\ntopic = \"tick\"").expect("a schedule");
        let now = 1_000_000 * SECOND;
        for (submitter, events) in [("schedule/agent/tick", 100), ("schedule/tick", 10_000)] {
            let (last, is_skipped) =
                last_submitted(submitter, &section, 0, now, |_| Ok(false)).expect("a time");
            assert!(is_skipped);
            // The event of the current second is not late.
            let missed = last / SECOND + 1..now / SECOND;
            assert_eq!(missed.count(), events);
        }
    }
}
