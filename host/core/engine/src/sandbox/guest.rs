//! Creates the instance of a guest, with its store, limits, fuel and interruption.
//!
//! The fuel for instantiation depends on the machine, because some machines support copy-on-write
//! and others do not. So instantiation has its own limit. The attempt's fuel is set afterwards, and
//! only the fuel of the handler is recorded.

use crate::call_path::{CallPath, Meter};
use crate::journal::scope::CallScope;
use crate::limits::{
    COPIED_ARGUMENT_BYTES_MAX, COPIED_EVENTS_BYTES_MAX, FUEL_PER_SECOND, FUEL_YIELD_INTERVAL,
    Limits,
};
use crate::sandbox::component::CompiledComponent;
use crate::sandbox::engine::Interruptible;
use crate::sandbox::idle::Idle;
use crate::sandbox::memory::{self, GuestMemory};
use crate::sandbox::start::Start;
use crate::sandbox::store_data::StoreData;
use manes_system::Clock;
use wasmtime::component::Instance;
use wasmtime::{CallHook, Result, Store, UpdateDeadline};

/// The maximum fuel for instantiation. Language runtimes initialise themselves in this step.
pub(super) const INSTANTIATE_FUEL: u64 = FUEL_PER_SECOND;
/// The message for an instantiation that exceeds this fuel.
pub(crate) const INSTANTIATION_OUT_OF_FUEL: &str =
    "the component used too much fuel before its first call; do less work while it is instantiated";
/// A number of epochs that never pass.
const NEVER: u64 = 1 << 60;

/// Creates a fresh instance with full fuel. An instance with a `start` must not be called again after an error.
///
/// # Errors
/// Fails if the instantiation traps or exceeds a limit, or if wasmtime reports an error.
pub async fn instantiate(
    loaded: &CompiledComponent,
    call_path: CallPath,
    limits: &Limits,
    start: Option<&Start>,
) -> Result<(Store<StoreData>, Instance)> {
    call_path
        .journal()
        .subject()
        .shared
        .slot
        .add_instances(loaded.pool_share);
    let mut meter = Meter::new(limits, call_path.section());
    let clock = call_path.journal().system().clock.clone();
    let mut memory = None;
    if let Some((_, main)) = loaded.split_program() {
        let memory = memory.insert(match start {
            // The order of a simulation must not depend on the number of cores.
            Some(start) if clock.is_simulated() => {
                GuestMemory::new(Some(start.lanes.image.clone()))?
            }
            Some(start) => Box::pin(start.lanes.memory()).await?,
            None => GuestMemory::new(Some(main.image.clone()))?,
        });
        meter.count_image(memory.with(|memory| memory.size()), main.declared)?;
    }
    let mut store = Store::new(
        loaded.pre.engine(),
        StoreData {
            call_path,
            meter,
            memory: memory.clone(),
            earlier_fuel: 0,
            exchange: None,
            broker: None,
            idle: loaded.tasks.as_ref().map(|_| Idle::default()),
        },
    );
    store.limiter(|guest| &mut guest.meter);
    store.set_fuel(INSTANTIATE_FUEL)?;
    enable_interruption(&mut store, &*clock)?;
    store.set_hostcall_fuel(COPIED_ARGUMENT_BYTES_MAX);
    if let Some(tasks) = &loaded.tasks {
        tasks.limit(&mut store, limits)?;
    } else if store.data().call_path.scope == CallScope::Agent {
        raise_limit_for_events(&mut store);
    }
    let instance = memory::supply(memory, loaded.pre.instantiate_async(&mut store)).await?;
    if let Some(program) = &loaded.program
        && !start.is_some_and(|start| start.is_prepared)
    {
        Box::pin(program.load(&mut store, &instance)).await?;
    }
    store.set_fuel(limits.fuel)?;
    Ok((store, instance))
}

/// Lets other guests run after each epoch, also during start functions.
///
/// In a simulation the order of events must be the same in every run. The guest then yields by its
/// fuel instead of by time.
///
/// # Errors
/// Fails if the engine's configuration does not support it.
pub fn enable_interruption<T: 'static>(store: &mut Store<T>, clock: &dyn Clock) -> Result<()> {
    if clock.is_simulated() {
        store.set_epoch_deadline(NEVER);
        return store.fuel_async_yield_interval(Some(FUEL_YIELD_INTERVAL));
    }
    store.set_epoch_deadline(1);
    // The store owns this closure, and so keeps the epochs going.
    let interruptible = Interruptible::new();
    store.epoch_deadline_callback(move |_| {
        let _kept = &interruptible;
        Ok(UpdateDeadline::Yield(1))
    });
    Ok(())
}

/// Raises the limit for copied data while an agent's own function returns, because the result holds
/// all events that it emits. The arguments of its calls keep the lower limit.
fn raise_limit_for_events(store: &mut Store<StoreData>) {
    let mut depth = 0_u32;
    store.call_hook(move |mut store, hook| {
        match hook {
            CallHook::CallingWasm => {
                depth += 1;
                store.set_hostcall_fuel(COPIED_ARGUMENT_BYTES_MAX);
            }
            CallHook::ReturningFromWasm => {
                depth = depth.saturating_sub(1);
                // At a greater depth, only the guest's allocator has returned. The guest's own call
                // continues.
                if depth == 0 {
                    store.set_hostcall_fuel(COPIED_EVENTS_BYTES_MAX);
                }
            }
            CallHook::CallingHost | CallHook::ReturningFromHost => {}
        }
        Ok(())
    });
}
