//! Sets of records, and blocks without their bodies.

use manes_format::block::{Block, StoredBody};
use std::ops::Range;

/// Positions of records, as ascending ranges that do not touch each other.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RecordRanges(Vec<Range<u64>>);

impl RecordRanges {
    /// The ranges.
    #[must_use]
    pub fn as_slice(&self) -> &[Range<u64>] {
        &self.0
    }

    /// True if the set has no record.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The first record of the set at position `from` or later.
    #[must_use]
    pub fn first_from(&self, from: u64) -> Option<u64> {
        let range = self
            .0
            .get(self.0.partition_point(|range| range.end <= from))?;
        Some(range.start.max(from))
    }

    /// True if the set has this record.
    #[must_use]
    pub fn contains(&self, position: u64) -> bool {
        self.first_from(position) == Some(position)
    }

    /// True if the set has one of these records.
    #[must_use]
    pub fn overlaps(&self, records: Range<u64>) -> bool {
        self.first_from(records.start)
            .is_some_and(|first| first < records.end)
    }
}

impl FromIterator<Range<u64>> for RecordRanges {
    fn from_iter<T: IntoIterator<Item = Range<u64>>>(ranges: T) -> Self {
        let mut ranges: Vec<_> = ranges
            .into_iter()
            .filter(|range| !range.is_empty())
            .collect();
        ranges.sort_unstable_by_key(|range| range.start);
        let mut merged: Vec<Range<u64>> = Vec::new();
        for range in ranges {
            match merged.last_mut() {
                Some(last) if last.end >= range.start => last.end = last.end.max(range.end),
                _ => merged.push(range),
            }
        }
        Self(merged)
    }
}

/// Removes the bodies of `records` from a block whose first record is `first`. Returns the number
/// of removed bodies.
pub(super) fn erase_in(block: &mut Block, first: u64, records: &[Range<u64>]) -> u64 {
    let mut erased = 0;
    for (record, body) in (first..).zip(&mut block.bodies) {
        let range = records.get(records.partition_point(|range| range.end <= record));
        if range.is_some_and(|range| range.contains(&record)) && *body != StoredBody::Absent {
            *body = StoredBody::Absent;
            erased += 1;
        }
    }
    erased
}
