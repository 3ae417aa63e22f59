//! How many instances and how much memory a process has for attempts that wait.
//!
//! If there is pressure when a wait begins, the instance ends. After its calls have ended, the router queues the
//! attempt, and it continues from its records under the same deployment. The ledger has no record of this.
//! Attempts that already wait keep their instances, so the cache does not churn.

use manes_system::os;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// The instances of the pool that are left to attempts with a slot. Each attempt takes one for its agent, and one for
/// each provider that is a component.
pub(crate) const WORKING_INSTANCES: u32 = 1024;
/// The mappings of one instance: six for its memory and its stack, and some for the allocator of the host.
const INSTANCE_MAPPINGS: u64 = 8;
/// Without a setting, waiting attempts keep their instances up to this much memory of the process.
const KEPT_BYTES_DEFAULT: u64 = 2 << 30;
/// The time for which a measurement of the memory counts.
const MEASUREMENT_AGE_MAX: Duration = Duration::from_millis(20);

/// How close a process is to its limit of memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MemoryUse {
    Low,
    /// Attempts that begin to wait give up their instances.
    High,
    /// The host takes no new work.
    Full,
}

/// The room of a process for attempts that wait.
#[derive(Debug, Clone)]
pub struct Capacity {
    /// The number of instances that attempts without a slot may keep.
    pub(crate) instances: u32,
    /// The private memory from which on the use is [`MemoryUse::High`], and [`MemoryUse::Full`].
    high_bytes: u64,
    pub(crate) full_bytes: u64,
    measured: Arc<Mutex<Option<(Instant, u64)>>>,
    /// The memory of the native programs that this process has started.
    programs: Arc<AtomicU64>,
}

impl Capacity {
    /// The capacity of this process, whose pool has `pool` instances. It may use half of the memory of its machine.
    pub(crate) fn of_process(pool: u32) -> Self {
        let mapped = os::mappings_max().map(|max| max / INSTANCE_MAPPINGS);
        let mapped = mapped.and_then(|mapped| u32::try_from(mapped).ok());
        let full_bytes = os::available_bytes().map_or(u64::MAX, |bytes| bytes / 2);
        Self {
            instances: pool
                .min(mapped.unwrap_or(pool))
                .saturating_sub(WORKING_INSTANCES),
            high_bytes: KEPT_BYTES_DEFAULT.min(full_bytes / 2),
            full_bytes,
            measured: Arc::default(),
            programs: Arc::default(),
        }
    }

    /// Sets the memory that the process may use. Waiting attempts keep their instances up to half of it.
    #[must_use]
    pub fn with_memory(self, bytes: u64) -> Self {
        Self {
            high_bytes: bytes / 2,
            full_bytes: bytes,
            ..self
        }
    }

    /// Sets the number of instances that waiting attempts may keep.
    #[must_use]
    pub fn with_instances(self, instances: u32) -> Self {
        Self { instances, ..self }
    }

    /// Waits until a native program of this size fits. A quarter of the limit stays free for growth, and the first program always fits.
    pub async fn reserve(&self, bytes: u64) -> ProcessMemory {
        let add = |used: u64| {
            (used == 0 || self.own_bytes() + used + bytes <= self.full_bytes / 4 * 3)
                .then_some(used + bytes)
        };
        while self
            .programs
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, add)
            .is_err()
        {
            tokio::time::sleep(MEASUREMENT_AGE_MAX).await;
        }
        ProcessMemory {
            all: self.programs.clone(),
            bytes,
        }
    }

    fn own_bytes(&self) -> u64 {
        let mut measured = self.measured.lock();
        measured.take_if(|(at, _)| at.elapsed() > MEASUREMENT_AGE_MAX);
        let measure = || (Instant::now(), os::private_bytes().unwrap_or_default());
        measured.get_or_insert_with(measure).1
    }

    /// True if another stream fits beside the `kept` instances. An eighth of the instances and a quarter of the memory stay free,
    /// because waiting attempts keep their slots when either is used up.
    pub(crate) fn fits_stream(&self, kept: u32) -> bool {
        let bytes = self.own_bytes() + self.programs.load(Ordering::Relaxed);
        kept < self.instances / 8 * 7 && bytes < self.full_bytes / 4 * 3
    }

    pub(crate) fn memory_use(&self) -> MemoryUse {
        match self.own_bytes() + self.programs.load(Ordering::Relaxed) {
            bytes if bytes >= self.full_bytes => MemoryUse::Full,
            bytes if bytes >= self.high_bytes => MemoryUse::High,
            _ => MemoryUse::Low,
        }
    }
}

/// The memory of one native program, which counts for the host's limit until this value is dropped.
#[derive(Debug)]
pub struct ProcessMemory {
    all: Arc<AtomicU64>,
    bytes: u64,
}

impl ProcessMemory {
    pub fn set(&mut self, bytes: u64) {
        self.all.fetch_add(bytes, Ordering::Relaxed);
        self.all
            .fetch_sub(std::mem::replace(&mut self.bytes, bytes), Ordering::Relaxed);
    }
}

impl Drop for ProcessMemory {
    fn drop(&mut self) {
        self.set(0);
    }
}
