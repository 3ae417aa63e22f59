//! The scores that people have given to flows.

use super::gather::FlowRecord;
use manes_api::ScoreView;
use manes_engine::content::time::rfc3339;
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::record::RecordKind;
use manes_ledger::Entry;
use manes_memory::{MemoryEntry, SCORES};
use serde_json::Value as Json;

/// Reads the score in an entry of the memory. `None` for other entries.
#[must_use]
pub fn score(entry: &MemoryEntry) -> Option<ScoreView> {
    let (flow, by) = entry.key.strip_prefix(SCORES)?.split_once('/')?;
    let value: Json = serde_json::from_str(&entry.value).ok()?;
    Some(ScoreView {
        flow: flow.parse().ok()?,
        score: value.get("score")?.as_f64()?,
        reason: value.get("reason")?.as_str()?.to_owned(),
        by: by.to_owned(),
        time: rfc3339(entry.changed_ns),
    })
}

/// The current scores of a flow.
#[must_use]
pub fn scores(flow: &FlowRecord) -> Vec<ScoreView> {
    current(&flow.scores)
}

/// True if a record of a flow changes a score.
pub(super) fn is_score(record: &Entry) -> bool {
    record.envelope.kind() == RecordKind::Memory && record.envelope.activation.is_none()
}

/// The lowest score that counts after these records.
pub(super) fn lowest(records: &[Entry]) -> Option<f64> {
    current(records)
        .iter()
        .map(|given| given.score)
        .reduce(f64::min)
}

fn current(records: &[Entry]) -> Vec<ScoreView> {
    let mut scores: Vec<ScoreView> = Vec::new();
    for record in records {
        let Some(body) = record.body.as_deref().and_then(MemoryBody::decode) else {
            continue;
        };
        let by = body.key.rsplit('/').next().unwrap_or_default();
        scores.retain(|score| score.by != by);
        scores.extend(body.value.and_then(|value| {
            score(&MemoryEntry {
                key: body.key,
                value,
                version: body.version,
                changed_ns: record.envelope.time_ns,
                hidden: Vec::new(),
            })
        }));
    }
    scores
}
