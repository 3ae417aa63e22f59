//! The memories of interpreters, which the host supplies to wasmtime.
//!
//! An interpreter is compiled without the content of its main memory ([`split`]). That content is an *image*, of which each instance
//! maps a private copy. The instances of an agent share a few sets of resident pages ([`Lanes`]).

mod lanes;
pub(crate) mod split;

pub use lanes::{GuestMemory, Lanes};

use crate::abort::AbortReason;
use std::cell::Cell;
use std::sync::Arc;
use wasmtime::{LinearMemory, MemoryCreator, MemoryType};

/// The largest size of one memory. Only used pages take memory, and each attempt has its own limit.
pub(crate) const MEMORY_BYTES_MAX: usize = 1 << 30;
/// Compiled code checks no bounds. It relies on this many reserved addresses, and on a guard of this size on each side.
const ROOM_BYTES: usize = 4 << 30;
const GUARD_BYTES: usize = 32 << 20;

tokio::task_local! {
    /// The main memory of the instance that is being created. wasmtime tells its [`MemoryCreator`] nothing about the store.
    static MAIN: Cell<Option<Arc<GuestMemory>>>;
}

/// Creates an instance whose main memory is `memory`, which no other instance may get.
pub(crate) fn supply<F: Future>(
    memory: Option<Arc<GuestMemory>>,
    instantiate: F,
) -> impl Future<Output = F::Output> {
    MAIN.scope(Cell::new(memory), instantiate)
}

/// The end of an attempt for which the machine has no room.
pub(crate) fn exhausted(error: impl std::fmt::Display) -> AbortReason {
    AbortReason::Exhausted(format!(
        "cannot provide the memory of this instance: {error}"
    ))
}

pub(crate) struct Memories;

// SAFETY: each memory has at least the reserved addresses and the guards that the code expects. It contains zeros, except for the main
// memory, whose content stands for the data segments that were taken from its module.
#[expect(unsafe_code, reason = "wasmtime trusts the memories of its embedder")]
unsafe impl MemoryCreator for Memories {
    fn new_memory(
        &self,
        ty: MemoryType,
        minimum: usize,
        _maximum: Option<usize>,
        reserved: Option<usize>,
        guard: usize,
    ) -> Result<Box<dyn LinearMemory>, String> {
        if reserved > Some(ROOM_BYTES) || guard > GUARD_BYTES {
            return Err(
                "the compiled code expects more addresses than the host reserves".to_owned(),
            );
        }
        let mut memory = Supplied(match ty.maximum() {
            Some(split::MARK) => MAIN
                .try_with(Cell::take)
                .ok()
                .flatten()
                .ok_or("the main memory is created twice")?,
            _ => GuestMemory::new(None).map_err(|error| error.to_string())?,
        });
        memory.grow_to(minimum).map_err(|error| error.to_string())?;
        Ok(Box::new(memory))
    }
}

struct Supplied(Arc<GuestMemory>);

// SAFETY: the memory never moves, and all of it is accessible while its guest can run. The host touches it only during
// `GuestMemory::wait` and after the instance has ended.
#[expect(unsafe_code, reason = "wasmtime trusts the memories of its embedder")]
unsafe impl LinearMemory for Supplied {
    fn byte_size(&self) -> usize {
        self.0.with(|memory| memory.size())
    }

    fn byte_capacity(&self) -> usize {
        MEMORY_BYTES_MAX
    }

    fn grow_to(&mut self, size: usize) -> wasmtime::Result<()> {
        wasmtime::ensure!(
            size <= MEMORY_BYTES_MAX,
            "a memory cannot exceed {MEMORY_BYTES_MAX} bytes"
        );
        Ok(self.0.with(|memory| memory.grow_to(size))?)
    }

    fn as_ptr(&self) -> *mut u8 {
        self.0.start()
    }
}
