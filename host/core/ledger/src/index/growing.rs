//! The index of one segment while it grows. It is in memory and needs no tables for lookups.

use super::{BlockLocation, LocatedBlock};
use crate::api::{FlowRecords, RecordQuery};
use crate::tag::{Tag, TagKey};
use manes_format::ids::{ActivationId, Digest, FlowId};
use manes_format::next_step::ActivationState;
use manes_format::record::{EndStatus, Envelope, RecordKind};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::ops::Range;

/// Consecutive records.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct RecordRange {
    pub(super) from: u64,
    pub(super) count: u32,
}

impl RecordRange {
    pub(super) fn positions(self) -> Range<u64> {
        self.from..self.from + u64::from(self.count)
    }
}

/// The blocks of one segment, and data to find their records by flow, kind and id.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct GrowingIndex {
    pub(super) segment: u32,
    /// Number of its first block.
    pub(super) first_block: u64,
    /// Index of its first record.
    pub(super) first: u64,
    /// Index after its last record.
    pub(super) end: u64,
    /// The latest time of its records.
    pub(super) latest_ns: u64,
    pub(super) blocks: Vec<(BlockLocation, Digest)>,
    /// The records of each flow.
    pub(super) flows: BTreeMap<FlowId, Vec<RecordRange>>,
    /// Starts of attempts, by the first bytes of their activation's id.
    pub(super) activations: Vec<(u64, u64)>,
    /// Root events.
    pub(super) roots: Vec<u64>,
    pub(super) deployments: Vec<u64>,
    /// Records about dead letters and unknown outcomes, see [`RecordQuery::DeadLetters`].
    pub(super) letters: Vec<u64>,
    /// Changes of the memory.
    pub(super) memory: Vec<u64>,
    /// The records that have a tag.
    pub(super) tagged: BTreeSet<(TagKey, u64)>,
}

/// The first eight bytes of an id. They are enough to find it, and few other ids share them.
pub(super) fn id_prefix(id: &[u8]) -> u64 {
    id.first_chunk().copied().map_or(0, u64::from_be_bytes)
}

/// True if a record is about a dead letter or about an activation that waits for an answer.
fn is_letter(envelope: &Envelope) -> bool {
    let state = ActivationState::after(envelope);
    match envelope.kind() {
        // An attempt that waits for people ends if its task is cancelled.
        RecordKind::End if envelope.status == Some(EndStatus::Cancelled.number()) => true,
        RecordKind::End | RecordKind::Event => state
            .is_some_and(|state| state.waits_for_people() || state == ActivationState::DeadLetter),
        kind => matches!(
            kind,
            RecordKind::Requeue
                | RecordKind::Question
                | RecordKind::Answer
                | RecordKind::Cancel
                | RecordKind::Dismiss
                | RecordKind::Retry
        ),
    }
}

impl GrowingIndex {
    pub(super) const fn segment(&self) -> u32 {
        self.segment
    }

    pub(super) const fn records(&self) -> u64 {
        self.end
    }

    /// Begins the part of the next segment and returns the finished part.
    pub(super) fn next(&mut self, segment: u32) -> Self {
        let first_block = self.first_block + self.blocks.len() as u64;
        std::mem::replace(
            self,
            Self {
                segment,
                first_block,
                first: self.end,
                end: self.end,
                ..Self::default()
            },
        )
    }

    /// True if exactly so many blocks and records come before this segment.
    pub(super) const fn follows(&self, blocks: u64, records: u64) -> bool {
        self.first_block == blocks && self.first == records
    }

    pub(super) fn push<'a>(
        &mut self,
        place: BlockLocation,
        hash: Digest,
        envelopes: impl IntoIterator<Item = &'a Envelope>,
        running: &mut HashMap<ActivationId, FlowId>,
    ) {
        self.blocks.push((place, hash));
        for envelope in envelopes {
            self.record(envelope, running);
            self.end += 1;
        }
    }

    fn record(&mut self, envelope: &Envelope, running: &mut HashMap<ActivationId, FlowId>) {
        let index = self.end;
        self.latest_ns = self.latest_ns.max(envelope.time_ns);
        let flow = envelope
            .flow
            .or_else(|| running.get(&envelope.activation?).copied());
        match (envelope.kind(), envelope.activation, flow) {
            (RecordKind::Start, Some(activation), Some(flow)) => {
                running.insert(activation, flow);
                self.activations.push((id_prefix(&activation.0), index));
            }
            (RecordKind::End, Some(activation), _) => drop(running.remove(&activation)),
            (RecordKind::Event, activation, _) if envelope.cause.is_none() => {
                self.roots.push(index);
                let letter = activation.filter(|_| is_letter(envelope));
                self.activations
                    .extend(letter.map(|id| (id_prefix(&id.0), index)));
            }
            (RecordKind::Deployment, ..) => self.deployments.push(index),
            (RecordKind::Memory | RecordKind::User | RecordKind::Forget, ..) => {
                self.memory.push(index)
            }
            _ => {}
        }
        if is_letter(envelope) {
            self.letters.push(index);
        }
        self.tagged
            .extend(Tag::of(envelope).map(|tag| (tag.key(), index)));
        let Some(flow) = flow else { return };
        let runs = self.flows.entry(flow).or_default();
        match runs.last_mut() {
            Some(last) if last.from + u64::from(last.count) == index => last.count += 1,
            _ => runs.push(RecordRange {
                from: index,
                count: 1,
            }),
        }
    }

    pub(super) fn last(&self) -> Option<LocatedBlock> {
        self.located(self.blocks.len().checked_sub(1)?)
    }

    pub(super) fn find(&self, record: u64) -> Option<LocatedBlock> {
        if record < self.first || record >= self.end {
            return None;
        }
        self.located(
            self.blocks
                .partition_point(|(place, _)| place.first <= record)
                .checked_sub(1)?,
        )
    }

    fn located(&self, place: usize) -> Option<LocatedBlock> {
        let (block, hash) = self.blocks.get(place)?;
        Some(LocatedBlock {
            number: self.first_block + place as u64,
            place: *block,
            hash: *hash,
        })
    }

    pub(super) fn hashes(&self) -> impl Iterator<Item = Digest> {
        self.blocks.iter().map(|(_, hash)| *hash)
    }

    /// All flows with their records.
    pub(super) fn flows(&self) -> Vec<FlowRecords> {
        let records = |runs: &Vec<RecordRange>| runs.iter().map(|run| run.positions()).collect();
        self.flows
            .iter()
            .map(|(flow, runs)| (*flow, records(runs)))
            .collect()
    }

    /// Flows that have a record at `from` or later.
    pub(super) fn young_flows(&self, from: u64) -> HashSet<FlowId> {
        let is_young =
            |runs: &Vec<RecordRange>| runs.last().is_some_and(|run| run.positions().end > from);
        self.flows
            .iter()
            .filter(|(_, runs)| is_young(runs))
            .map(|(flow, _)| *flow)
            .collect()
    }

    /// Indexes of its records.
    pub(super) const fn range(&self) -> Range<u64> {
        self.first..self.end
    }

    /// Updates the locations of its blocks after they have moved.
    pub(super) fn set_places(&mut self, blocks: &[(BlockLocation, Digest)]) {
        self.blocks
            .iter_mut()
            .zip(blocks)
            .for_each(|(block, (place, _))| block.0 = *place);
    }

    /// Positions of the matching records, in ascending order.
    pub(super) fn about(&self, about: &RecordQuery) -> Vec<u64> {
        match about {
            RecordQuery::Deployments => self.deployments.clone(),
            RecordQuery::DeadLetters => self.letters.clone(),
            RecordQuery::Memory => self.memory.clone(),
            RecordQuery::Tagged(tag) => {
                let tagged = self.tagged.range((tag.key(), 0)..(tag.key(), u64::MAX));
                tagged.map(|(_, index)| *index).collect()
            }
            RecordQuery::Flow(flow) => self
                .flows
                .get(flow)
                .into_iter()
                .flatten()
                .flat_map(|run| run.positions())
                .collect(),
            RecordQuery::Roots { last, before } => {
                let end = self.roots.partition_point(|root| root < before);
                let roots = self.roots.get(end.saturating_sub(*last)..end);
                roots.unwrap_or_default().to_vec()
            }
            RecordQuery::Id(id) => {
                let matching = self
                    .flows
                    .range(FlowId(id.smallest_id())..)
                    .take_while(|(flow, _)| id.matches(&flow.0));
                let flows = matching
                    .filter_map(|(_, runs)| runs.first())
                    .map(|run| run.from);
                let attempts = self
                    .activations
                    .iter()
                    .filter(|(begins, _)| id.matches(&begins.to_be_bytes()));
                let mut found: Vec<u64> = flows.chain(attempts.map(|(_, start)| *start)).collect();
                found.sort_unstable();
                found
            }
        }
    }
}
