//! The data in the store of a guest.

use crate::call_path::{CallPath, Meter};
use crate::limits::FUEL_AFTER_END;
use crate::sandbox::broker::Broker;
use crate::sandbox::exchange::Exchange;
use crate::sandbox::idle::Idle;
use crate::sandbox::memory::GuestMemory;
use std::sync::Arc;
use wasmtime::{AsContextMut, Result};

/// The data in the store of an agent or a capability.
#[derive(Debug)]
pub struct StoreData {
    /// The call path of the guest.
    pub call_path: CallPath,
    /// The memory limits of the guest.
    pub meter: Meter,
    /// Its main memory, if the host has supplied it.
    pub(crate) memory: Option<Arc<GuestMemory>>,
    /// The fuel that the guest had used before its last renewal.
    pub earlier_fuel: u64,
    /// The request and the response, if the guest is a `wasi:http` server.
    pub(crate) exchange: Option<Box<Exchange>>,
    /// Present if the guest's messages are events.
    pub(crate) broker: Option<Box<Broker>>,
    /// Present if the guest is a server for WASI 0.3.
    pub(crate) idle: Option<Idle>,
}

/// Fills the fuel up again if the guest's last call has made progress.
///
/// # Errors
/// Fails only if the engine does not count fuel.
pub fn renew_fuel(mut store: impl AsContextMut<Data = StoreData>) -> Result<()> {
    let mut store = store.as_context_mut();
    let Some(fuel) = store.data_mut().call_path.take_renewed_fuel() else {
        return Ok(());
    };
    store.data_mut().earlier_fuel += fuel.saturating_sub(store.get_fuel()?);
    store.set_fuel(fuel)
}

/// Limits the rest of a replay if the host had ended the recorded attempt, for example at its
/// deadline. After all recorded calls are answered, the guest gets only the fuel that the recorded
/// attempt still used, plus a small reserve. Otherwise the replay might run for hours.
///
/// # Errors
/// Fails only if the engine does not count fuel.
pub fn limit_fuel_after_record(mut store: impl AsContextMut<Data = StoreData>) -> Result<()> {
    let mut store = store.as_context_mut();
    let Some(left_at_end) = store.data().call_path.journal().left_at_end() else {
        return Ok(());
    };
    let left = store.get_fuel()?;
    let rest = left
        .saturating_sub(left_at_end)
        .saturating_add(FUEL_AFTER_END);
    store.set_fuel(left.min(rest))
}
