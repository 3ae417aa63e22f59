//! Positions of records that are not durable yet.
//!
//! Inside the host, a record counts as soon as it has its position: a crash that loses the record
//! also loses everything that this host did because of it. Effects outside the host wait until the
//! record is durable.
//!
//! Invariant: a record that has its position is never refused later. So positions are assigned only
//! within the reserved disk space. A batch that needs more space gets its positions from the
//! writer, after the writer has reserved the space. Until then, the same applies to every batch
//! after it.

use crate::chain::frame_bytes_max;
use crate::decoded::DecodedBlock;
use manes_format::record::{Record, RecordKind};
use parking_lot::{Mutex, MutexGuard, RwLock};
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::sync::watch;

/// Memory for the latest records. Records that are not durable stay in memory in any case.
const RECENT_BYTES_MAX: usize = 8 << 20;
/// The number of records after which readers are woken, even if all of them only report the progress of attempts.
const QUIET_RECORDS_MAX: u64 = 64;
/// The number of batches that a search looks at one by one.
const NEWEST_BATCHES: usize = 16;

/// Assigns positions to records, and keeps the latest records in memory.
#[derive(Debug)]
pub(super) struct RecordPositions {
    next: Mutex<NextPosition>,
    recent: RwLock<RecentRecords>,
    ordered: watch::Receiver<u64>,
}

/// The state from which the next batch gets its positions.
#[derive(Debug)]
pub(super) struct NextPosition {
    /// Index of the next record.
    record: u64,
    /// Bytes of reserved disk space.
    room: u64,
    /// Bytes of the reserved space that batches with positions may still need.
    needed: u64,
    /// Number of batches without positions that the writer has not handled yet.
    unplaced: u64,
    /// Notifies readers of new records. `None` if no more positions are assigned.
    ordered: Option<watch::Sender<u64>>,
}

/// Number of bytes that may have their positions without being durable. An attempt that would add
/// more waits for the disk.
const AHEAD_BYTES_MAX: u64 = 16 << 20;

/// A batch whose records have their positions.
#[derive(Debug)]
pub(super) struct OrderedBatch {
    pub(super) records: Arc<DecodedBlock>,
    /// Maximum size of its block in the reserved space.
    bytes: u64,
}

/// The latest records, without gaps.
#[derive(Debug, Default)]
struct RecentRecords {
    batches: VecDeque<(Arc<DecodedBlock>, usize)>,
    bytes: usize,
}

impl RecordPositions {
    /// Continues after `records` durable records. No disk space is reserved yet.
    pub(super) fn new(records: u64) -> Self {
        let (sender, ordered) = watch::channel(records);
        let next = NextPosition {
            record: records,
            room: 0,
            needed: 0,
            unplaced: 0,
            ordered: Some(sender),
        };
        Self {
            next: Mutex::new(next),
            recent: RwLock::default(),
            ordered,
        }
    }

    /// Number of records that have their position.
    pub(super) fn ordered(&self) -> watch::Receiver<u64> {
        self.ordered.clone()
    }

    /// Hold this lock while a batch gets its positions and is sent to the writer, so that both
    /// happen in the same order.
    pub(super) fn next(&self) -> MutexGuard<'_, NextPosition> {
        self.next.lock()
    }

    /// Assigns positions to `records`, if there is reserved space for them. With `quietly`, this
    /// wakes no reader.
    pub(super) fn assign(
        &self,
        next: &mut NextPosition,
        records: &[Record],
        durable: u64,
        quietly: bool,
    ) -> Option<OrderedBatch> {
        let bytes = frame_bytes_max(records);
        if next.unplaced > 0 || next.needed + bytes > next.room {
            return None;
        }
        let placed = Arc::new(DecodedBlock::fresh(next.record, records)?);
        next.needed += bytes;
        next.record += records.len() as u64;
        self.remember(placed.clone(), durable);
        let is_progress = placed.lines.iter().all(|line| {
            matches!(
                line.envelope.kind(),
                RecordKind::Start | RecordKind::Intent | RecordKind::Outcome
            )
        });
        let is_due = placed.first / QUIET_RECORDS_MAX != next.record / QUIET_RECORDS_MAX;
        next.publish(quietly || (is_progress && !is_due));
        Some(OrderedBatch {
            records: placed,
            bytes,
        })
    }

    /// Assigns positions to `records`, after the writer has reserved space for them. They came in
    /// `batches` batches without positions. Later batches need not wait for these any more.
    pub(super) fn assign_after_reserving(
        &self,
        batches: u64,
        records: DecodedBlock,
        bytes: u64,
        room: u64,
    ) -> OrderedBatch {
        let records = Arc::new(records);
        let mut next = self.next();
        self.remember(records.clone(), records.first);
        next.unplaced = next.unplaced.saturating_sub(batches);
        next.record = records.end();
        next.room = room;
        next.needed += bytes;
        next.publish(false);
        OrderedBatch { records, bytes }
    }

    /// Reports that batches with positions are durable, and that `room` bytes of reserved space are
    /// left.
    pub(super) fn written<'a>(&self, batches: impl Iterator<Item = &'a OrderedBatch>, room: u64) {
        let mut next = self.next();
        next.needed = next
            .needed
            .saturating_sub(batches.map(|batch| batch.bytes).sum());
        next.room = room;
    }

    /// Reports that `batches` batches without positions were written or refused. The ledger now has
    /// `durable` records and `room` bytes of reserved space.
    pub(super) fn finish_without_positions(&self, batches: u64, durable: u64, room: u64) {
        let mut next = self.next();
        next.unplaced = next.unplaced.saturating_sub(batches);
        next.record = durable;
        next.room = room;
        next.publish(false);
    }

    /// Stops assigning positions, and drops the records that cannot become durable any more.
    pub(super) fn close(&self, durable: u64) {
        self.next().ordered = None;
        let mut recent = self.recent.write();
        while recent
            .batches
            .back()
            .is_some_and(|(batch, _)| batch.first >= durable)
        {
            recent.batches.pop_back();
        }
    }

    /// Keeps the next records in memory. They are durable or have just got their positions.
    pub(super) fn remember(&self, batch: Arc<DecodedBlock>, durable: u64) {
        let cost = batch.cost_bytes();
        let mut recent = self.recent.write();
        recent.bytes += cost;
        recent.batches.push_back((batch, cost));
        while recent.bytes > RECENT_BYTES_MAX
            && recent
                .batches
                .front()
                .is_some_and(|(batch, _)| batch.end() <= durable)
            && let Some((_, cost)) = recent.batches.pop_front()
        {
            recent.bytes -= cost;
        }
    }

    /// Frees the memory of durable records, which can be read from the disk.
    pub(super) fn free_memory(&self, durable: u64) {
        let mut recent = self.recent.write();
        while recent
            .batches
            .front()
            .is_some_and(|(batch, _)| batch.end() <= durable)
            && let Some((_, cost)) = recent.batches.pop_front()
        {
            recent.bytes -= cost;
        }
    }

    /// The batch that contains the record at `index`, if it is in memory.
    pub(super) fn find(&self, index: u64) -> Option<Arc<DecodedBlock>> {
        let recent = self.recent.read();
        // Most readers want one of the newest batches, and a binary search would load many old ones into the cache.
        let mut newest = recent.batches.iter().rev().take(NEWEST_BATCHES);
        let (batch, _) = newest.find(|(batch, _)| batch.first <= index).or_else(|| {
            recent.batches.get(
                recent
                    .batches
                    .partition_point(|(batch, _)| batch.end() <= index),
            )
        })?;
        (batch.first..batch.end())
            .contains(&index)
            .then(|| batch.clone())
    }
}

impl NextPosition {
    /// Counts a batch that goes to the writer without positions.
    pub(super) const fn count_without_positions(&mut self) {
        self.unplaced += 1;
    }

    /// True if too many bytes are not durable yet.
    pub(super) const fn is_ahead(&self) -> bool {
        self.needed > AHEAD_BYTES_MAX
    }

    /// True if no more batches are accepted.
    pub(super) const fn is_closed(&self) -> bool {
        self.ordered.is_none()
    }

    fn publish(&self, quietly: bool) {
        if let Some(ordered) = &self.ordered {
            ordered.send_if_modified(|records| {
                std::mem::replace(records, self.record) != self.record && !quietly
            });
        }
    }
}
