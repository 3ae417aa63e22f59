//! The changes that an attempt makes in the memory of agents.
//!
//! The call path collects them from the calls, live and in replays. They become visible together with the emitted
//! events, if the attempt ends successfully.

use super::call::AttemptContext;
use crate::content::memory_keys;
use manes_format::value::Value;
use manes_policy::classifier::{MEMORY, SCHEDULES};
use manes_policy::function::FunctionId;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The beginnings of keys that only the agents of one flow, or only one agent, can use.
const FLOW: &str = "flow/";
const AGENT: &str = "agent/";

/// A change of one entry.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemoryChange {
    /// The new value. `None` if the entry is removed, or if `merge` decides.
    pub value: Option<String>,
    /// The version that the entry must have before the change; 0 if there must be no entry.
    pub expected: Option<u64>,
    pub merge: Option<Merge>,
    /// The numbers of the first and the last call that changed the entry.
    pub calls: (u64, u64),
    /// The credentials in a value that the host copies from an earlier record, with their names.
    #[serde(skip)]
    pub hidden: Vec<(String, String)>,
}

/// A change that is combined with the entry as it is at the end of the attempt. Its record has the result, so older records can be erased.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Merge {
    /// Adds to a counter. In a fork, `copied` is the part of `amount` that comes from the original attempt.
    Add { amount: i128, copied: i128 },
    /// Removes the entry only if it still has this version. So a concurrent addition to a set stays, whichever attempt ends first.
    Remove { seen: u64 },
}

impl Merge {
    /// The value of a counter after an addition. `None` if `value` is not a whole number.
    #[must_use]
    pub fn sum(value: Option<&str>, amount: i128) -> Option<String> {
        let count: i128 = value.map_or(Ok(0), |value| value.trim().parse()).ok()?;
        Some(count.checked_add(amount)?.to_string())
    }
}

impl MemoryChange {
    /// The single change that has the effect of `self` and then `next`.
    fn then(self, mut next: Self) -> Self {
        match (self.merge, &mut next.merge) {
            (
                Some(Merge::Add { amount, copied }),
                Some(Merge::Add {
                    amount: sum,
                    copied: all_copied,
                }),
            ) => {
                *sum += amount;
                *all_copied += copied;
            }
            (_, Some(Merge::Add { amount, .. })) => {
                next.value = Merge::sum(self.value.as_deref(), *amount);
                next.merge = None;
            }
            _ => {}
        }
        // The first change was compared with the entry. Later ones were compared with the first.
        Self {
            expected: self.expected,
            calls: (self.calls.0, next.calls.1),
            ..next
        }
    }
}

/// The changes of one attempt, by the full key.
#[derive(Debug, Clone, Default)]
pub struct MemoryChanges(Arc<Changes>);

#[derive(Debug, Default)]
struct Changes {
    by_key: Mutex<BTreeMap<String, MemoryChange>>,
    /// True after a call that tells the versions of entries.
    has_read: AtomicBool,
    is_in_conflict: AtomicBool,
}

impl MemoryChanges {
    /// Reads or adds changes.
    pub fn with<T>(&self, work: impl FnOnce(&mut BTreeMap<String, MemoryChange>) -> T) -> T {
        work(&mut self.0.by_key.lock())
    }

    /// True if the attempt's last call has told it that an entry has another version than it expected. If the attempt has
    /// read no entry, the next one would expect the same version, so that is no conflict between attempts.
    #[must_use]
    pub fn is_in_conflict(&self) -> bool {
        self.0.is_in_conflict.load(Ordering::Relaxed) && self.0.has_read.load(Ordering::Relaxed)
    }

    pub(crate) fn set_conflict(&self, is_in_conflict: bool) {
        self.0
            .is_in_conflict
            .store(is_in_conflict, Ordering::Relaxed);
    }
}

impl AttemptContext {
    /// The key in the records. It is unique in the ledger: it names the flow, agent, user or thread that `key` means.
    ///
    /// # Errors
    /// The key needs a user or a thread, and the event has none.
    pub fn full_memory_key(&self, key: &str) -> Result<String, String> {
        match (key.strip_prefix(FLOW), key.strip_prefix(AGENT)) {
            (Some(rest), _) => Ok(format!("{FLOW}{}/{rest}", self.flow)),
            (_, Some(rest)) => Ok(format!("agents/{}/{rest}", self.agent)),
            _ => memory_keys::of_audience(
                key,
                self.audience.user_name(),
                self.audience.thread_name(),
            )
            .unwrap_or_else(|| Ok(key.to_owned())),
        }
    }

    /// The full key of a schedule of this agent, for the user of the event.
    #[must_use]
    pub fn schedule_key(&self, name: &str) -> String {
        memory_keys::of_schedule(&self.agent, self.audience.user_name(), name)
    }

    /// Adds the change of a call of `manes:memory/memory` or `manes:schedule/schedules` that succeeded, or notes its conflict.
    /// If a stub has answered it, its version comes from another memory than that of the test, and is not compared.
    pub(crate) fn observe_memory(
        &self,
        call: u64,
        function: &FunctionId,
        args: &[Value],
        outcome: &Value,
        is_stubbed: bool,
    ) {
        if let (MEMORY, "get" | "scan" | "search") =
            (function.unversioned(), function.name.as_str())
        {
            self.memory.0.has_read.store(true, Ordering::Relaxed);
        }
        let returned = match outcome {
            Value::Result(Ok(returned)) => returned,
            Value::Result(Err(Some(error))) if function.unversioned() == MEMORY => {
                let is_conflict = matches!(&**error, Value::Variant(case, _) if case == "conflict");
                return self.memory.set_conflict(is_conflict);
            }
            _ => return,
        };
        let Some((key, mut change)) = self.change_by(call, function, args, returned.as_deref())
        else {
            return;
        };
        change.expected.take_if(|_| is_stubbed);
        self.memory.with(|changes| {
            if let Some(earlier) = changes.remove(&key) {
                change = earlier.then(change);
            }
            changes.insert(key, change);
        });
    }

    fn change_by(
        &self,
        call: u64,
        function: &FunctionId,
        args: &[Value],
        returned: Option<&Value>,
    ) -> Option<(String, MemoryChange)> {
        let version = |value: Option<&Value>| match value? {
            Value::U64(version) => Some(*version),
            _ => None,
        };
        let expected = || match args.last()? {
            Value::Option(expected) => version(expected.as_deref()),
            _ => None,
        };
        let text = |place: usize| args.get(place).and_then(Value::as_str);
        let json = |place: usize| args.get(place).map(|value| value.to_json().to_string());
        let own = |key: Option<&str>| self.full_memory_key(key?).ok();
        let member = || own(Some(&memory_keys::of_member(text(0)?, text(1)?)));
        let value = || text(1).map(str::to_owned);
        let (key, value, expected, merge) =
            match (function.unversioned(), function.name.as_str(), args) {
                (MEMORY, "put" | "remove", _) => (own(text(0))?, value(), expected(), None),
                (MEMORY, "append", _) => (own(returned?.as_str())?, value(), Some(0), None),
                (MEMORY, "add", [_, Value::S64(amount)]) => {
                    let amount = i128::from(*amount);
                    let copied = if call < self.copied_before { amount } else { 0 };
                    (
                        own(text(0))?,
                        None,
                        None,
                        Some(Merge::Add { amount, copied }),
                    )
                }
                (MEMORY, "add-member", _) => (member()?, json(1), None, None),
                (MEMORY, "remove-member", _) => (
                    member()?,
                    None,
                    None,
                    Some(Merge::Remove {
                        seen: version(returned)?,
                    }),
                ),
                (SCHEDULES, "set", [schedule]) => (
                    self.schedule_key(schedule.field("name")?.as_str()?),
                    json(0),
                    None,
                    None,
                ),
                (SCHEDULES, "remove", _) => (self.schedule_key(text(0)?), None, None, None),
                _ => return None,
            };
        Some((
            key,
            MemoryChange {
                value,
                expected,
                merge,
                calls: (call, call),
                hidden: Vec::new(),
            },
        ))
    }
}
