//! How a ledger in a folder is opened.

use manes_system::disk::{Disk, RealDisk};
use std::sync::Arc;
use std::time::Duration;

/// Which ledgers are accepted although they do not extend the latest checkpoint that this machine
/// has seen. The operator requests this, and the ledger records it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RollbackPolicy {
    /// Accepts no such ledger.
    Refuse,
    /// Accepts an older copy, which has fewer blocks than the checkpoint covers.
    AllowOlder,
    /// Also accepts another history: it has enough blocks, but they differ from the covered ones.
    /// Missing bodies are recorded as erased.
    AllowRewritten,
}

/// Configuration of an embedded ledger.
#[derive(Debug, Clone)]
pub struct LedgerOptions {
    /// Size of a full segment, at most 1 GiB. The space is preallocated. A larger block gets a
    /// segment of its own size.
    pub segment_bytes: u64,
    /// Maximum time between two checkpoints while blocks are written.
    pub checkpoint_every: Duration,
    /// The disk that stores the files.
    pub disk: Arc<dyn Disk>,
    /// Which ledgers are accepted although they do not extend the latest checkpoint.
    pub accept: RollbackPolicy,
    /// Stores indexes and the data for the next start beside the keys. Without this, they are in
    /// memory, and each start reads the whole ledger.
    pub stores_derived_files: bool,
    /// Writes in a task of the runtime that opens the ledger, not in its own thread. A simulation
    /// needs this, because all its steps happen in one order. A slow disk then blocks the whole
    /// runtime.
    pub writes_in_task: bool,
    /// Whether new blocks of conversations are packed. By default, they are.
    pub packs: Option<bool>,
    /// A text for the genesis record of a new ledger, which says what the ledger is a part of.
    pub label: Option<String>,
}

impl Default for LedgerOptions {
    fn default() -> Self {
        Self {
            // Large enough to begin a new segment only rarely, small enough to read a segment as a
            // whole.
            segment_bytes: 64 << 20,
            checkpoint_every: Duration::from_secs(1),
            disk: Arc::new(RealDisk),
            accept: RollbackPolicy::Refuse,
            stores_derived_files: true,
            writes_in_task: false,
            packs: None,
            label: None,
        }
    }
}
