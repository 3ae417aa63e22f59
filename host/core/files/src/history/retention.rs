//! What erasing has to know about workspaces. Their records belong to flows, and are otherwise erased with them.

use super::state::State;
use super::step::{Step, is};
use crate::error::WorkspaceError;
use manes_format::ids::{FlowId, ThreadId};
use manes_format::record::{Envelope, Record, RecordKind, WorkspacePart};
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery, Tag};
use std::collections::{BTreeSet, HashMap, HashSet};

fn each_step(
    records: &impl Records,
    mut visit: impl FnMut(&Entry, Step),
) -> Result<(), LedgerError> {
    let mut failure = None;
    records.each_at(
        &records.positions(&RecordQuery::Tagged(Tag::Steps))?,
        |entry| {
            if is(&entry, WorkspacePart::Step) {
                match unless_erased(entry.index, Step::of(&entry)) {
                    Ok(Some(step)) => visit(&entry, step),
                    Ok(None) => {}
                    Err(error) => failure = Some(error),
                }
            }
        },
    )?;
    failure.map_or(Ok(()), Err)
}

/// An erased step needs nothing. What any other step needs must be known, or it would be erased for good.
fn unless_erased<T>(index: u64, read: Result<T, WorkspaceError>) -> Result<Option<T>, LedgerError> {
    match read {
        Ok(read) => Ok(Some(read)),
        Err(WorkspaceError::Erased) => Ok(None),
        Err(WorkspaceError::Ledger(error)) => Err(error),
        Err(error) => Err(LedgerError::Unreadable {
            index,
            why: error.to_string(),
        }),
    }
}

/// The records of other flows with the current files of threads, and with the files from which a flow that `stays` has started.
///
/// A step refers only to its own chunks and to those in the files of its parent. So the result also covers all later steps.
///
/// # Errors
/// The ledger cannot be read.
pub fn needed(
    records: &impl Records,
    stays: impl Fn(FlowId) -> Result<bool, LedgerError>,
) -> Result<BTreeSet<u64>, LedgerError> {
    let (mut heads, mut flows) = (HashMap::new(), HashMap::<_, Vec<_>>::new());
    each_step(records, |entry, step| {
        heads.extend(
            entry
                .envelope
                .thread
                .map(|thread| ((thread, entry.envelope.provider.clone()), entry.index)),
        );
        flows
            .entry(entry.envelope.flow.unwrap_or_default())
            .or_default()
            .push((entry.index, step.parent));
    })?;
    let (mut wanted, mut old): (HashSet<u64>, _) = (heads.into_values().collect(), HashSet::new());
    for (flow, steps) in flows {
        match stays(flow)? {
            true => wanted.extend(steps.iter().filter_map(|(_, parent)| *parent)),
            false => old.extend(steps.iter().map(|(position, _)| *position)),
        }
    }
    let mut needed = BTreeSet::new();
    for position in wanted.intersection(&old) {
        let found = unless_erased(*position, State::records(records, *position))?;
        needed.extend(found.into_iter().flatten());
    }
    Ok(needed)
}

/// The user and the name of each thread that owns a workspace.
///
/// # Errors
/// The ledger cannot be read.
pub fn threads(records: &impl Records) -> Result<Vec<(Option<String>, String)>, LedgerError> {
    let mut threads = Vec::new();
    each_step(records, |_, step| {
        threads.extend(step.thread.map(|thread| (step.user, thread)))
    })?;
    Ok(threads)
}

/// Steps without a body, which end the workspaces of a thread at once. Otherwise a new turn could build on files that are being erased.
///
/// # Errors
/// The ledger cannot be read.
pub fn ends(
    records: &impl Records,
    thread: ThreadId,
    time_ns: u64,
) -> Result<Vec<Record>, LedgerError> {
    let mut names = BTreeSet::new();
    let steps = records.positions(&RecordQuery::Tagged(Tag::ThreadSteps(thread)))?;
    records.each_at(&steps, |step| {
        names.extend(step.body.and(step.envelope.provider.clone()))
    })?;
    let end = |name| Envelope {
        status: Some(WorkspacePart::Step.number()),
        thread: Some(thread),
        provider: Some(name),
        ..Envelope::new(RecordKind::Workspace, time_ns)
    };
    Ok(names
        .into_iter()
        .map(|name| Record::new(end(name), None, true))
        .collect())
}
