//! Finds flows by user, thread, status and time, without reading the other flows.

use super::view::{SUMMARY_CHARS_MAX, beginning, flow_summary};
use crate::router::RouterSnapshot;
use manes_api::{FlowSummary, ThreadView};
use manes_engine::content::event::{Audience, Event};
use manes_engine::content::time::rfc3339;
use manes_format::ids::{FlowId, ThreadId, hash};
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery, Tag};
use manes_memory::User;
use std::collections::{BTreeSet, HashMap, HashSet};

/// The number of root events that are looked up at a time.
const PAGE: usize = 256;

/// The flows to find. Each field that is set narrows them.
#[derive(Debug, Clone, Default)]
pub struct FlowSelection {
    /// The root events are in one of these lists.
    pub tags: Option<Vec<Tag>>,
    /// The root events are at these positions.
    pub roots: Option<BTreeSet<u64>>,
    /// `done`, `failed` or `open`.
    pub status: Option<String>,
    pub since_ns: Option<u64>,
    /// The sender of the root events.
    pub source: Option<String>,
    /// The position before which the flows began.
    pub before: Option<u64>,
    /// The number of the newest flows to return.
    pub last: Option<usize>,
    /// The number of flows to look at.
    pub searched_max: Option<usize>,
}

impl FlowSelection {
    /// The lists with the flows of a user or of one of their threads. `user` is the one that the ledger has under `name`, which is
    /// empty for the threads of events without a user.
    #[must_use]
    pub fn tags_of(name: &str, user: Option<&User>, thread: Option<&str>) -> Vec<Tag> {
        let own = user.map(|user| {
            thread.map_or(Tag::Flows(user.id()), |thread| {
                Tag::Thread(user.key.thread(thread))
            })
        });
        // Before there were users, the name of a thread was hashed without a key.
        let old = thread
            .filter(|_| name.is_empty())
            .and_then(|thread| hash("thread", &[thread.as_bytes()]).first_chunk().copied());
        own.into_iter()
            .chain(old.map(|id| Tag::Thread(ThreadId(id))))
            .collect()
    }

    /// The positions of the root events that may be wanted. `None` if all may be.
    fn candidates(&self, records: &impl Records) -> Result<Option<BTreeSet<u64>>, LedgerError> {
        let mut roots = BTreeSet::new();
        let mut flows = HashSet::<FlowId>::new();
        match (&self.tags, self.status.as_deref()) {
            (Some(tags), _) => {
                for tag in tags {
                    roots.extend(records.positions(&RecordQuery::Tagged(*tag))?);
                }
            }
            (None, Some("open")) => {
                flows.extend(RouterSnapshot::read(records)?.into_state().open_flows())
            }
            (None, Some("failed")) => {
                let letters = records.positions(&RecordQuery::DeadLetters)?;
                records.each_at(&letters, |entry| flows.extend(entry.envelope.flow))?;
            }
            (None, _) => return Ok(self.roots.clone()),
        }
        for flow in flows {
            roots.extend(records.positions(&RecordQuery::Flow(flow))?.first());
        }
        roots.retain(|root| self.roots.as_ref().is_none_or(|only| only.contains(root)));
        Ok(Some(roots))
    }
}

/// Visits the selected root events, the newest first, until `visit` returns false. It does not check the status.
fn each_root(
    records: &impl Records,
    selection: &FlowSelection,
    mut visit: impl FnMut(FlowId, &Entry) -> Result<bool, LedgerError>,
) -> Result<(), LedgerError> {
    let candidates = selection.candidates(records)?;
    let mut before = selection.before.unwrap_or(u64::MAX);
    let mut page = Vec::new();
    let mut seen = HashSet::new();
    while Some(seen.len()) != selection.searched_max {
        if page.is_empty() {
            page = match &candidates {
                Some(roots) => roots.range(..before).copied().collect(),
                None => records.positions(&RecordQuery::Roots { last: PAGE, before })?,
            };
        }
        let Some(position) = page.pop() else { break };
        before = position;
        let Some(root) = records.window(position, 1)?.pop() else {
            continue;
        };
        let envelope = &root.envelope;
        if Some(envelope.time_ns) < selection.since_ns {
            break;
        }
        // A fork can begin with two events.
        if let Some(flow) = envelope.flow.filter(|flow| seen.insert(*flow))
            && (selection.source.is_none() || selection.source == envelope.principal)
            && !visit(flow, &root)?
        {
            break;
        }
    }
    Ok(())
}

/// Lists the selected flows for which `matches` holds, in the order of the ledger.
///
/// # Errors
/// The ledger cannot be read.
pub fn select(
    records: &impl Records,
    selection: &FlowSelection,
    matches: impl Fn(&FlowSummary) -> bool,
) -> Result<Vec<FlowSummary>, LedgerError> {
    select_where(records, selection, |flow| Ok(matches(flow)))
}

/// Like [`select`], for a condition that reads the ledger.
pub(super) fn select_where(
    records: &impl Records,
    selection: &FlowSelection,
    matches: impl Fn(&FlowSummary) -> Result<bool, LedgerError>,
) -> Result<Vec<FlowSummary>, LedgerError> {
    let mut found = Vec::new();
    let has_status = |flow: &FlowSummary| {
        selection
            .status
            .as_ref()
            .is_none_or(|status| *status == flow.status)
    };
    if selection.last != Some(0) {
        each_root(records, selection, |flow, _| {
            if let Some(summary) = flow_summary(records, flow)?.filter(has_status)
                && matches(&summary)?
            {
                found.push(summary);
            }
            Ok(Some(found.len()) != selection.last)
        })?;
    }
    found.reverse();
    Ok(found)
}

/// Lists the threads of the selected flows, the one with the newest flow first.
///
/// # Errors
/// The ledger cannot be read.
pub fn threads(
    records: &impl Records,
    selection: &FlowSelection,
) -> Result<Vec<ThreadView>, LedgerError> {
    let mut found: Vec<ThreadView> = Vec::new();
    let mut places = HashMap::new();
    each_root(records, selection, |_, root| {
        let envelope = &root.envelope;
        if let Some(known) = places
            .get(&envelope.thread)
            .and_then(|place: &usize| found.get_mut(*place))
        {
            known.flows += 1;
        } else if Some(found.len()) != selection.last
            && let Some(event) = root
                .body
                .as_deref()
                .and_then(|body| Event::from_record(envelope, body))
            && let Audience {
                user,
                thread: Some(thread),
            } = event.audience()
        {
            places.insert(envelope.thread, found.len());
            found.push(ThreadView {
                thread: thread.name,
                user: user.map(|user| user.name),
                flows: 1,
                time: rfc3339(envelope.time_ns),
                data: beginning(&event, SUMMARY_CHARS_MAX),
                topic: event.topic,
            });
        }
        Ok(true)
    })?;
    Ok(found)
}
