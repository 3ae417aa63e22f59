//! The limits of a server for WASI 0.3. wasmtime keeps its stacks, tasks, streams and futures outside of its memory.

use crate::abort::AbortReason;
use crate::limits::{LimitKey, Limits};
use crate::sandbox::store_data::StoreData;
use wasmtime::component::ResourceTableError;
use wasmtime::{Error, ResourceLimiter as _, Result, Store};

/// The entries of wasmtime's tables for each of `handles_max`. A stream takes three, and a call that waits about ten.
const ENTRIES_PER_HANDLE: u64 = 10;
/// The stacks of the front, the adapter, one server and the host's call, which do not count as memory.
const FREE_STACKS: u32 = 4;
/// The memory that each further stack counts as.
const STACK_BYTES: usize = 1 << 20;

/// What is known about the tasks of a composed component.
#[derive(Debug)]
pub struct Tasks {
    /// The most stacks that it can use at once: each inner component can block on one.
    pub(super) stacks: u32,
    /// The imported interfaces with functions that end the attempt when they are called.
    pub left_out: Vec<String>,
}

impl Tasks {
    pub(crate) fn limit(&self, store: &mut Store<StoreData>, limits: &Limits) -> Result<()> {
        let entries = usize::try_from(limits.handles_max.saturating_mul(ENTRIES_PER_HANDLE))?;
        store.set_max_component_handles(entries);
        if let Some(table) = store.concurrent_resource_table() {
            table.set_max_capacity(entries);
        }
        let bytes = self.stacks.saturating_sub(FREE_STACKS) as usize * STACK_BYTES;
        store
            .data_mut()
            .meter
            .memory_growing(0, bytes, None)
            .map(drop)
    }
}

/// Names the limit if wasmtime has refused another entry. It has a type for only one of these errors.
pub(super) fn explained(error: Error, store: &Store<StoreData>) -> Error {
    let is_full = matches!(error.downcast_ref(), Some(ResourceTableError::Full))
        || error
            .root_cause()
            .to_string()
            .contains("store handle limit exceeded");
    if !is_full {
        return error;
    }
    let path = &store.data().call_path;
    let max = path.limits().handles_max;
    Error::new(AbortReason::Limit {
        what: "the number of tasks, streams and futures".to_owned(),
        advice: LimitKey::HandlesMax.advice(&path.section(), max, max + 1),
    })
}
