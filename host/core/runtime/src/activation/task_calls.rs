//! Reads from the calls of an attempt what it knows about its tasks.

use manes_engine::interface::{Interface, WitError, find_function, parse_wit};
use manes_engine::recorded::calls;
use manes_engine::shared::inherited_tasks::{InheritedTask, InheritedTasks};
use manes_format::ids::EventKey;
use manes_format::value::Value;
use manes_ledger::Entry;
use manes_policy::classifier::TASKS;
use std::collections::{BTreeMap, HashMap};

/// The interfaces of the package `manes:flow`.
///
/// # Errors
/// The contract of Manes cannot be read.
pub(crate) fn contract() -> Result<BTreeMap<String, Interface>, WitError> {
    parse_wit(include_str!("../../../../../wit/flow/flow.wit"))
}

/// A task, with the numbers of the calls that concern it.
pub(crate) struct KnownTask {
    draft: Value,
    pub(crate) started: u64,
    /// The first call that has waited for it.
    pub(crate) awaited: Option<u64>,
    /// The first call that has returned its outcome, and this outcome.
    pub(crate) ended: Option<(u64, Value)>,
    cancelled: Option<u64>,
}

/// The tasks of an attempt by their ids. It has none if its calls were erased.
pub(crate) fn known(records: &[Entry]) -> HashMap<EventKey, KnownTask> {
    let mut tasks = HashMap::new();
    let (Ok(contract), Ok(calls)) = (contract(), calls::whole(records)) else {
        return tasks;
    };
    let id = |id: &Value| id.as_str()?.parse::<EventKey>().ok();
    for call in calls
        .iter()
        .filter(|call| call.function.unversioned() == TASKS)
    {
        let Some(function) = find_function(&contract, &call.function) else {
            continue;
        };
        let arguments = call.arguments(&function.signature).unwrap_or_default();
        let Some(Value::List(given)) = arguments.into_iter().next() else {
            continue;
        };
        let mut returned = match call.returned(&function.signature) {
            Some(Value::Result(Ok(Some(ref list)))) if let Value::List(items) = &**list => {
                items.clone()
            }
            _ => Vec::new(),
        }
        .into_iter();
        for (given, returned) in given.into_iter().map(|given| (given, returned.next())) {
            match (
                call.function.name.as_str(),
                id(&given).and_then(|id| tasks.get_mut(&id)),
            ) {
                ("wait", Some(KnownTask { awaited, ended, .. })) => {
                    awaited.get_or_insert(call.number);
                    let outcome =
                        returned.filter(|outcome| matches!(outcome, Value::Variant(_, Some(_))));
                    *ended = ended
                        .take()
                        .or(outcome.map(|outcome| (call.number, outcome)));
                }
                ("cancel", Some(task)) => task.cancelled = task.cancelled.or(Some(call.number)),
                ("start", _) if let Some(id) = returned.as_ref().and_then(id) => {
                    let task = KnownTask {
                        draft: given,
                        started: call.number,
                        awaited: None,
                        ended: None,
                        cancelled: None,
                    };
                    tasks.insert(id, task);
                }
                _ => {}
            }
        }
    }
    tasks
}

impl KnownTask {
    /// True if a fork at this call may have to start the task again.
    pub(crate) fn is_unfinished(&self, call: u64) -> bool {
        self.ended.is_none() && self.cancelled.is_none_or(|cancelled| cancelled >= call)
    }
}

/// What a fork at `call` inherits. `records` are the start and the calls of its original attempt.
pub(crate) fn inherited(records: &[Entry], call: u64, forked: Option<EventKey>) -> InheritedTasks {
    let Some((start, calls)) = records.split_first() else {
        return InheritedTasks::new();
    };
    let inherit = |(id, task): (EventKey, KnownTask)| {
        let inherited = if Some(id) == forked {
            InheritedTask::Forked
        } else if task.is_unfinished(call) {
            InheritedTask::Unfinished {
                draft: task.draft,
                cause: start.leaf,
            }
        } else {
            InheritedTask::Ended(task.ended?.1)
        };
        (task.started < call).then_some((id, inherited))
    };
    known(calls).into_iter().filter_map(inherit).collect()
}
