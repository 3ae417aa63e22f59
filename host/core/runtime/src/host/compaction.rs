//! Selects the flows whose content can be erased: flows that ended long ago.
//!
//! Records with current entries of the memory keep their bodies, except for the memory of the flow itself. So do the
//! records with the files that workspaces still need.
//!
//! A flow keeps its bodies while it has open work, dead letters, unpublished events or activations that wait for an
//! answer, and as long as its last record is recent enough. All envelopes stay, so the whole ledger
//! can still be verified. A replay of an erased flow reports "expired".

pub use manes_api::{CompactionPosition, CompactionStep};

use super::outputs::unpublished;
use crate::activation::forked;
use crate::query::flows_with_letters;
use crate::router::RouterSnapshot;
use manes_format::ids::FlowId;
use manes_format::record::RecordKind;
use manes_ledger::{EraseRequest, ErasedBodies, Ledger, LedgerError, RecordQuery, RecordRanges};
use manes_memory::{MemoryError, current_records, forget_flows};
use std::collections::{BTreeSet, HashSet};
use std::ops::Range;
use std::sync::Arc;

/// A step ends at this multiple of its first segment. Finding what stays can take a reading of the whole ledger, so the steps must be few.
const STEP_GROWTH: u32 = 4;
/// Number of records that are read at a time.
const WINDOW: usize = 256;

/// Options of a compaction.
#[derive(Debug, Clone)]
pub struct Compaction {
    /// Only flows that ended before this time are erased, in nanoseconds since 1970.
    pub before_ns: u64,
    /// The user who requests the compaction.
    pub principal: String,
    /// If true, only counts and erases nothing.
    pub dry_run: bool,
    /// Position at which the last step stopped.
    pub from: Option<CompactionPosition>,
}

/// Erases the bodies of old flows in the next segments that contain some.
///
/// # Errors
/// Same errors as [`Ledger::erase`], or the file of the memory cannot be changed. Bodies that earlier steps erased stay erased. Another call
/// erases the rest.
pub async fn compact(
    ledger: &Arc<dyn Ledger>,
    compaction: &Compaction,
) -> Result<CompactionStep, MemoryError> {
    let CompactionPosition {
        segment: first,
        until,
    } = match compaction.from {
        Some(position) => position,
        None => CompactionPosition {
            segment: 0,
            until: ledger.first_since(compaction.before_ns)?,
        },
    };
    let mut seen = *ledger.ordered().borrow();
    let mut current = current_records(ledger)?;
    // An event that leaves this list has been published, or has become a dead letter, so the letters are read afterwards.
    let waiting = unpublished(ledger, &current, until)?;
    let mut kept = kept(ledger)?;
    let others = kept.len();
    kept.extend(waiting.into_iter().map(|event| event.flow));
    let unpublished = (kept.len() - others) as u64;
    let stays = |flow| {
        Ok(kept.contains(&flow)
            || ledger.positions(&RecordQuery::Flow(flow))?.last() >= Some(&until))
    };
    current.extend(manes_files::history::needed(ledger, stays)?);
    let mut step = CompactionStep {
        unpublished,
        ..CompactionStep::default()
    };
    for segment in first.. {
        let Some(flows) = ledger.old_flows(segment, until)? else {
            break;
        };
        let old = flows.into_iter().filter(|(flow, _)| !kept.contains(flow));
        let (flows, records): (Vec<FlowId>, Vec<_>) = old.unzip();
        let records = without(&records.into_iter().flatten().collect(), &current);
        if records.is_empty() {
            continue;
        }
        let principal = compaction.principal.clone();
        let erase = EraseRequest {
            segment,
            records,
            principal,
            dry_run: compaction.dry_run,
        };
        let ErasedBodies { bodies, bytes } = ledger.erase(erase).await?;
        let derived = ledger.derived().filter(|_| !compaction.dry_run);
        if let Some(file) = derived.and_then(|derived| derived.foreign_file(manes_memory::FILE)) {
            forget_flows(&file, &flows)?;
        }
        if bodies == 0 {
            continue;
        }
        step.bodies += bodies;
        step.bytes += bytes;
        // A new fork needs content that this step takes for erasable.
        if segment >= first.saturating_mul(STEP_GROWTH) || has_new_fork(&**ledger, &mut seen)? {
            step.next = Some(CompactionPosition {
                segment: segment + 1,
                until,
            });
            break;
        }
    }
    Ok(step)
}

/// True if a fork has a record at the position `seen` or later. Otherwise `seen` moves behind the records that were read.
fn has_new_fork(ledger: &dyn Ledger, seen: &mut u64) -> Result<bool, LedgerError> {
    let end = *ledger.ordered().borrow();
    while *seen < end {
        let entries = ledger.read(*seen, WINDOW)?;
        if entries
            .iter()
            .any(|entry| entry.envelope.kind() == RecordKind::Fork)
        {
            return Ok(true);
        }
        *seen = entries.last().map_or(end, |last| last.index + 1);
    }
    Ok(false)
}

/// Flows that keep their bodies, no matter how old they are.
fn kept(ledger: &Arc<dyn Ledger>) -> Result<HashSet<FlowId>, LedgerError> {
    let mut kept = flows_with_letters(ledger)?;
    kept.extend(RouterSnapshot::read(ledger)?.into_state().open_flows());
    // A fork reads its first calls from its original each time that it continues.
    for flow in kept.clone() {
        kept.extend(forked::original_of(&**ledger, flow)?);
    }
    Ok(kept)
}

/// Removes single positions from the ranges.
fn without(ranges: &RecordRanges, positions: &BTreeSet<u64>) -> Vec<Range<u64>> {
    let split = |range: Range<u64>| {
        let mut from = range.start;
        let mut parts = Vec::new();
        for position in positions.range(range.clone()) {
            parts.push(from..*position);
            from = position + 1;
        }
        parts.push(from..range.end);
        parts.into_iter().filter(|part| !part.is_empty())
    };
    ranges.as_slice().iter().cloned().flat_map(split).collect()
}
