//! Finds the requests, files and other resources whose calls a record can answer.
//!
//! Handles end with their attempt. So the calls that share handles form a group, and a later attempt gets the results
//! of either all of them or none. It gets them if the earlier attempt has closed the resource in time. Requests that were polled
//! together are one group, but each has its own outcome.

use super::is_effect;
use super::read::ReadCall;
use manes_format::value::{Handle, Shape, Value};
use manes_policy::classifier::{CallFacts, Effect};
use manes_policy::cursor::RecordedOutcome;
use manes_policy::function::BASE;
use manes_policy::grants::{Grants, OnUnknown};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::Path;

/// Calls that share handles.
#[derive(Default)]
struct Group<'a> {
    calls: Vec<&'a ReadCall>,
    /// The handles that the guest has not given up.
    open: HashSet<&'a Handle>,
}

const STATUS: &str = "[method]incoming-response.status";
const RESPONSE: &str = "[method]future-incoming-response.get";
const CONSUME: &str = "[method]incoming-response.consume";
const STREAM: &str = "[method]incoming-body.stream";
const OPEN: &str = "[method]descriptor.open-at";
/// The calls after which a path no longer leads to the same file.
const REMOVALS: [&str; 2] = [
    "[method]descriptor.rename-at",
    "[method]descriptor.unlink-file-at",
];
/// The errors of a request that has not reached its server.
const UNSENT: [&str; 4] = [
    "DNS-",
    "destination-",
    "connection-refused",
    "connection-timeout",
];

/// The numbers of the calls with handles that the record answers. `last` is the number of the last effect.
pub(super) fn answered(calls: &[ReadCall], last: u64, grants: &Grants) -> HashSet<u64> {
    let is_file = |call: &ReadCall| is_about_files(&call.facts);
    let (mut answered, mut grouped) = (HashSet::new(), HashSet::new());
    let removals = Vec::from_iter(calls.iter().filter(|call| {
        REMOVALS.contains(&call.recorded.function.name.as_str()) && call.may_have_taken_effect()
    }));
    let (groups, alone) = (collect(calls.iter()), without_polls(calls));
    let begun = groups.iter().filter(|(first, _)| **first <= last);
    let begun: HashSet<u64> = begun.flat_map(|(_, group)| group.numbers()).collect();
    for (first, group) in groups {
        let numbers: HashSet<u64> = group.numbers().collect();
        let end = group.numbers().max().unwrap_or_default();
        let is_open_effect = first < last && last < end && group.effects().next().is_some();
        let is_in_time = if numbers.contains(&last) || is_open_effect {
            // What follows the last effect is decided anew, so the resource must not depend on it.
            let is_between = |call: &ReadCall| {
                let number = call.recorded.number;
                let is_concurrent = begun.contains(&number) && !is_file(call);
                (last..end).contains(&number)
                    && call.recorded.effect != Effect::Local
                    && !numbers.contains(&number)
                    && !is_concurrent
            };
            let mut parts = alone.iter().filter(|(first, _)| numbers.contains(first));
            !calls.iter().any(is_between) && !parts.any(|(_, part)| part.is_sent_again(grants))
        } else {
            end < last
        };
        if (is_in_time && group.is_complete()) || group.has_lost_its_file(&removals) {
            answered.extend(&numbers);
        }
        grouped.extend(numbers);
    }
    // The other calls about files use only a granted folder.
    let others = calls
        .iter()
        .filter(|call| is_file(call))
        .map(|call| call.recorded.number);
    answered.extend(others.filter(|number| *number <= last && !grouped.contains(number)));
    answered
}

fn is_about_files(facts: &CallFacts) -> bool {
    match facts {
        CallFacts::Many(all) => all.iter().any(is_about_files),
        facts => matches!(facts, CallFacts::File { .. }),
    }
}

/// True if a call with the facts `changed` names the file of `opened`, or a folder above it.
fn covers(changed: &CallFacts, opened: &CallFacts) -> bool {
    match (changed, opened) {
        (CallFacts::Many(all), _) => all.iter().any(|changed| covers(changed, opened)),
        (
            CallFacts::File {
                directory, path, ..
            },
            CallFacts::File {
                directory: same,
                path: file,
                ..
            },
        ) => directory == same && Path::new(file).starts_with(path),
        _ => false,
    }
}

/// The numbers of the calls that belong to requests which certainly had no effect: the server has refused them with a
/// status from 400 to 499, or was not reached.
pub(super) fn refused_requests(calls: &[ReadCall]) -> HashSet<u64> {
    let is_refusal = |call: &&ReadCall| match (call.recorded.function.name.as_str(), &call.returned)
    {
        (STATUS, Some(Value::U16(status))) => (400..500).contains(status),
        (RESPONSE, Some(outcome)) => {
            let outcome = outcome.to_string();
            UNSENT.iter().any(|error| outcome.contains(error))
        }
        _ => false,
    };
    let is_refused = |group: &Group<'_>| {
        let refusals = group.calls.iter().copied().filter(|call| is_refusal(call));
        refusals.count() >= group.requests().count().max(1)
    };
    let groups = without_polls(calls).into_values().filter(is_refused);
    groups
        .flat_map(|group| group.numbers().collect::<Vec<_>>())
        .collect()
}

/// The groups that no `poll` has joined. Requests still share one if the guest has passed a part of one to another.
fn without_polls(calls: &[ReadCall]) -> BTreeMap<u64, Group<'_>> {
    collect(
        calls
            .iter()
            .filter(|call| call.recorded.function.name != "poll"),
    )
}

/// The groups, by the number of their first call.
fn collect<'a>(calls: impl Iterator<Item = &'a ReadCall>) -> BTreeMap<u64, Group<'a>> {
    let mut groups: BTreeMap<u64, Group<'_>> = BTreeMap::new();
    let mut owners: HashMap<&Handle, u64> = HashMap::new();
    // Each attempt opens the granted folders again, and keeps them to its end.
    for call in calls.filter(|call| call.facts != CallFacts::Preopens) {
        let passed = call.args.iter().flat_map(handles);
        let mut joined: Vec<u64> = passed.filter_map(|h| owners.get(h).copied()).collect();
        let returned: Vec<&Handle> = call.returned.iter().flat_map(handles).collect();
        if joined.is_empty() && returned.is_empty() {
            continue;
        }
        joined.sort_unstable();
        let first = joined.first().copied().unwrap_or(call.recorded.number);
        let mut group = groups.remove(&first).unwrap_or_default();
        for other in joined.iter().filter_map(|other| groups.remove(other)) {
            owners.extend(other.open.iter().map(|handle| (*handle, first)));
            group.open.extend(other.open);
            group.calls.extend(other.calls);
        }
        let params = call.function.iter().flat_map(|f| &f.signature.params);
        for (_, arg) in params.zip(&call.args).filter(|((_, shape), _)| owns(shape)) {
            for handle in handles(arg) {
                group.open.remove(handle);
            }
        }
        owners.extend(returned.iter().map(|handle| (*handle, first)));
        group.open.extend(returned);
        group.calls.push(call);
        groups.insert(first, group);
    }
    groups
}

impl Group<'_> {
    fn numbers(&self) -> impl Iterator<Item = u64> {
        self.calls.iter().map(|call| call.recorded.number)
    }

    fn has_returned(&self) -> bool {
        let mut calls = self.calls.iter();
        calls.all(|call| matches!(call.recorded.outcome, RecordedOutcome::Returned(_)))
    }

    /// True if the agent has moved or removed the file, so that no later attempt could open it again.
    fn has_lost_its_file(&self, removals: &[&ReadCall]) -> bool {
        let is_removed = |open: &&ReadCall| {
            open.recorded.function.name == OPEN
                && removals.iter().any(|removal| {
                    removal.recorded.number > open.recorded.number
                        && covers(&removal.facts, &open.facts)
                })
        };
        self.calls.iter().any(is_removed) && self.has_returned() && self.requests().next().is_none()
    }

    fn is_complete(&self) -> bool {
        let is_spent = |handle: &&Handle| self.effects().next().is_some() && self.is_spent(handle);
        self.open.iter().all(is_spent) && self.has_returned()
    }

    /// True for a timer, and for a part of a request that has told all it knows. A guest that traps has not dropped those yet.
    fn is_spent(&self, handle: &Handle) -> bool {
        let is_last_use =
            |call: &&ReadCall| match (call.recorded.function.name.as_str(), &call.returned) {
                (RESPONSE, Some(Value::Option(Some(_)))) | (CONSUME | STREAM, _) => true,
                (name, Some(Value::Result(Err(_)))) => name.starts_with("[method]input-stream."),
                _ => false,
            };
        let is_about =
            |call: &&&ReadCall| call.args.first().and_then(Value::as_handle) == Some(handle);
        handle.resource.ends_with("/pollable")
            || self.calls.iter().filter(is_about).any(is_last_use)
    }

    /// The calls that send a request.
    fn requests(&self) -> impl Iterator<Item = &&ReadCall> {
        let calls = self.calls.iter();
        calls.filter(|call| {
            call.recorded.effect == Effect::Write && matches!(call.facts, CallFacts::Http { .. })
        })
    }

    /// Those of them that have an effect.
    fn effects(&self) -> impl Iterator<Item = &&ReadCall> {
        self.requests()
            .filter(|call| is_effect(&call.recorded.function, call.recorded.effect, &call.facts))
    }

    /// True for a request that is left to `on-unknown`. The response may be the reason for the retry, so the agent gets
    /// a new one if the request has failed or is safe to repeat.
    fn is_sent_again(&self, grants: &Grants) -> bool {
        let has_succeeded = |call: &&ReadCall| {
            call.recorded.function.name == STATUS
                && matches!(call.returned, Some(Value::U16(..400)))
        };
        let may_recover = |call: &&ReadCall| match (
            call.recorded.function.name.as_str(),
            &call.returned,
        ) {
            (STATUS, Some(Value::U16(status))) => matches!(status, 408 | 429 | 500..),
            (RESPONSE, Some(Value::Option(Some(got)))) => {
                matches!(&**got, Value::Result(Ok(Some(response))) if matches!(**response, Value::Result(Err(_))))
            }
            _ => false,
        };
        self.calls.iter().any(may_recover)
            || self.effects().any(|request| {
                grants.on_unknown(&request.facts) == OnUnknown::Repeat
                    || !self.calls.iter().any(has_succeeded)
            })
    }
}

/// The handles in a value, without those of the base world, which each attempt creates again.
fn handles(value: &Value) -> Vec<&Handle> {
    let mut found = Vec::new();
    value.handles(&mut |handle| found.extend((handle.provider != BASE).then_some(handle)));
    found
}

/// True if the guest gives up the handles in an argument of this type.
fn owns(shape: &Shape) -> bool {
    shape.contains(&|part| matches!(part, Shape::Own(_)))
}
