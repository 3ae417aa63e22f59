//! One page of the memories of all partitions.

use manes_api::{MemoryEntryView, MemoryQuery};
use std::collections::BTreeMap;

/// Applies the limits of a single page again, so the result ends before any key that a partition has left for its next page.
///
/// Only the host's own keys, such as those of tokens, exist in several partitions. They get the value of the first.
pub(super) fn join(pages: Vec<Vec<MemoryEntryView>>, query: &MemoryQuery) -> Vec<MemoryEntryView> {
    let mut all = BTreeMap::new();
    for entry in pages.into_iter().flatten() {
        let size = entry.key.len() + entry.value.len();
        let (_, largest) = all.entry(entry.key.clone()).or_insert((entry, size));
        *largest = size.max(*largest);
    }
    let mut bytes = 0;
    let fitting = all.into_values().map_while(|(entry, size)| {
        let has_room = bytes < MemoryQuery::BYTES_MAX;
        bytes += size;
        has_room.then_some(entry)
    });
    fitting.take(query.most()).collect()
}
