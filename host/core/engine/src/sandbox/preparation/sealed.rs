//! Runs the top level of a program in an instance whose imports lead nowhere: `start` in `wit/program/program.wit`.
//!
//! Replays depend on which functions answer here, and on the limits. A change needs a new version of that interface.

use super::Inputs;
use crate::abort::{AbortReason, trap_text};
use crate::call_path::Meter;
use crate::limits::{COPIED_ARGUMENT_BYTES_MAX, FUEL_PER_SECOND, Limits};
use crate::sandbox::component::Program;
use crate::sandbox::engine::MainMemory;
use crate::sandbox::guest::{INSTANTIATE_FUEL, enable_interruption};
use crate::sandbox::memory::{self, GuestMemory};
use manes_policy::function::FunctionId;
use manes_system::Clock;
use std::sync::Arc;
use thiserror::Error;
use wasmtime::component::types::ComponentItem;
use wasmtime::component::{Component, Linker, ResourceType, Val};
use wasmtime::{Result, Store};

/// A top level that needs more runs in each attempt.
const FUEL_MAX: u64 = 5 * FUEL_PER_SECOND;
/// The most characters of a reason, which the guest chooses.
const REASON_CHARS_MAX: usize = 500;

/// Why a top level cannot run for many events. It is the same on every machine.
#[derive(Debug, Clone, Error)]
pub(super) enum Obstacle {
    #[error("{} {}", place.as_deref().unwrap_or("it"), deed(function))]
    Call {
        function: FunctionId,
        place: Option<String>,
    },
    #[error("{0}")]
    Other(String),
}

fn deed(function: &FunctionId) -> String {
    match function.interface.split('/').next() {
        Some("wasi:clocks") => "reads the clock".to_owned(),
        Some("wasi:random") => "draws a random value".to_owned(),
        Some("wasi:filesystem") => "looks into a granted folder".to_owned(),
        _ => format!("calls {function}"),
    }
}

impl Obstacle {
    /// The sentence for the author, unless the guest has given no reason.
    pub(super) fn text(&self) -> Option<String> {
        let reason = self.to_string().replace(char::is_control, " ");
        let reason = String::from_iter(reason.chars().take(REASON_CHARS_MAX));
        (!reason.is_empty())
            .then(|| format!("its top level runs again for each event, because {reason}"))
    }
}

struct Sealed {
    agent: String,
    inputs: Inputs,
    meter: Meter,
    traces: bool,
    /// The line of the program that the guest has named last.
    place: Option<String>,
}

/// Returns the memory after the top level. An error says nothing about the program, and ends the attempt.
pub(super) async fn run(
    program: &Program,
    main: &MainMemory,
    agent: &str,
    inputs: &Inputs,
    clock: &dyn Clock,
    traces: bool,
) -> Result<Result<Arc<GuestMemory>, Obstacle>> {
    let Some(prepare) = &program.prepare else {
        return Ok(Err(Obstacle::Other(String::new())));
    };
    let code = &*program.interpreter.code;
    let limits = Limits {
        memory_mib: inputs.memory_mib,
        ..Limits::default()
    };
    let mut meter = Meter::new(&limits, format!("[agent.{agent}]"));
    meter.count_image(main.image.size(), main.declared)?;
    let mut store = Store::new(
        code.engine(),
        Sealed {
            agent: agent.to_owned(),
            inputs: inputs.clone(),
            meter,
            traces,
            place: None,
        },
    );
    store.limiter(|sealed| &mut sealed.meter);
    store.set_hostcall_fuel(COPIED_ARGUMENT_BYTES_MAX);
    store.set_fuel(INSTANTIATE_FUEL)?;
    enable_interruption(&mut store, clock)?;
    let (linker, memory) = (linker(code)?, GuestMemory::new(Some(main.image.clone()))?);
    let instance = match memory::supply(
        Some(memory.clone()),
        linker.instantiate_async(&mut store, code),
    )
    .await
    {
        Ok(instance) => instance,
        Err(error) => return error.downcast().map(Err),
    };
    store.set_fuel(inputs.fuel.min(FUEL_MAX))?;
    let prepared = async {
        program.load(&mut store, &instance).await?;
        let prepare =
            instance.get_typed_func::<(bool,), (Result<(), String>,)>(&mut store, prepare)?;
        prepare.call_async(&mut store, (traces,)).await
    };
    match prepared.await {
        Ok((answer,)) => Ok(answer.map(|()| memory).map_err(Obstacle::Other)),
        Err(error) => Ok(Err(match error.downcast_ref() {
            Some(AbortReason::Exhausted(_)) => return Err(error),
            Some(limit) => Obstacle::Other(limit.to_string()),
            None if error.is::<wasmtime::Trap>() => {
                Obstacle::Other(format!("it fails: {}", trap_text(&error)))
            }
            None => error.downcast()?,
        })),
    }
}

fn linker(code: &Component) -> Result<Linker<Sealed>> {
    let engine = code.engine();
    let mut linker = Linker::<Sealed>::new(engine);
    for (interface, item) in code.component_type().imports(engine) {
        let ComponentItem::ComponentInstance(items) = item.ty else {
            continue;
        };
        let mut into = linker.instance(interface)?;
        for (name, item) in items.exports(engine) {
            match item.ty {
                // No function here returns a handle.
                ComponentItem::Resource(_) => {
                    into.resource(name, ResourceType::host::<()>(), |_, _| Ok(()))?
                }
                ComponentItem::ComponentFunc(_) => {
                    let function = FunctionId::new(interface, name);
                    into.func_new(name, move |mut store, _, args, results| {
                        let answer = store.data_mut().answer(&function, args)?;
                        results
                            .iter_mut()
                            .zip(answer)
                            .for_each(|(result, answer)| *result = answer);
                        Ok(())
                    })?;
                }
                _ => {}
            }
        }
    }
    Ok(linker)
}

impl Sealed {
    fn answer(&mut self, function: &FunctionId, args: &[Val]) -> Result<Option<Val>, Obstacle> {
        let (inputs, text) = (&self.inputs, |text: &String| Val::String(text.clone()));
        Ok(Some(
            match (function.unversioned(), function.name.as_str(), args) {
                ("wasi:cli/environment", "get-environment", []) => {
                    let pairs = inputs.variables.iter();
                    Val::List(
                        pairs
                            .map(|(name, value)| Val::Tuple(vec![text(name), text(value)]))
                            .collect(),
                    )
                }
                ("wasi:cli/environment", "get-arguments", []) => Val::List(vec![text(&self.agent)]),
                ("wasi:cli/environment", "initial-cwd", []) => Val::Option(None),
                ("wasi:clocks/monotonic-clock", "resolution", []) => Val::U64(1),
                ("wasi:filesystem/preopens", "get-directories", []) if !inputs.has_folders => {
                    Val::List(Vec::new())
                }
                ("manes:agent/context", "config", [Val::String(key)]) => {
                    Val::Option(inputs.config.get(key).map(text).map(Box::new))
                }
                ("manes:agent/log", "write", [_, Val::String(place), _]) if self.traces => {
                    self.place = Some(place.clone());
                    return Ok(None);
                }
                _ => {
                    return Err(Obstacle::Call {
                        function: function.clone(),
                        place: self.place.take(),
                    });
                }
            },
        ))
    }
}
