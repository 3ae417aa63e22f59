//! Checks that guests import the host's own interfaces with the host's types.
//!
//! wasmtime copies the arguments of a call by the types that the guest declares. If a guest
//! declared `list<bool>` for a text, the host would take 40 bytes for each element. So the host
//! refuses all types except its own.

use super::imports;
use crate::interface::{Interface, InterfaceFunction, find_function};
use crate::sandbox::engine::LoadError;
use crate::sandbox::engine::WasmEngine;
use manes_format::value::{FunctionType, Shape};
use manes_policy::function::FunctionId;
use manes_policy::host_package::{HostAccess, HostPackage};
use std::collections::BTreeMap;
use std::sync::OnceLock;

/// A component without code that imports all interfaces of the host. The build generates it.
const CONTRACT: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/contract.wasm"));

/// The interfaces of the host, by compatible name.
static HOSTS: OnceLock<Result<BTreeMap<String, Interface>, String>> = OnceLock::new();

/// Checks the imports that the host itself provides.
///
/// # Errors
/// Fails if a function is imported with another type than the host's.
pub(crate) fn check(
    wasm: &WasmEngine,
    imports: &BTreeMap<String, Interface>,
) -> Result<(), LoadError> {
    let hosts = HOSTS
        .get_or_init(|| read(wasm))
        .as_ref()
        .map_err(|why| LoadError::Invalid(why.clone()))?;
    for (id, interface) in imports {
        let Some(host) = hosts.get(id) else { continue };
        for (name, function) in &interface.functions {
            // If the host does not have the function, a call of it is denied.
            let Some(known) = host.functions.get(name) else {
                continue;
            };
            if !same_types(&known.signature, &function.signature) {
                let reason = format!(
                    "it is imported as `{}`, but the host defines it as `{}`; generate the bindings \
                     from the host's WIT",
                    function.signature, known.signature
                );
                return Err(LoadError::Unsupported {
                    item: format!("{}#{name}", interface.name),
                    reason,
                });
            }
        }
    }
    Ok(())
}

/// The host's own interfaces that need this access, by compatible name.
pub(crate) fn interfaces(wasm: &WasmEngine, access: HostAccess) -> BTreeMap<String, Interface> {
    let all = HOSTS.get_or_init(|| read(wasm)).as_ref();
    let has_access =
        |id: &str| HostPackage::of(id).is_some_and(|package| package.access() == access);
    all.into_iter()
        .flatten()
        .filter(|(id, _)| has_access(id))
        .map(|(id, interface)| (id.clone(), interface.clone()))
        .collect()
}

/// A function of the host. Loading any component has read these interfaces.
pub(crate) fn function(id: &FunctionId) -> Option<InterfaceFunction> {
    find_function(HOSTS.get()?.as_ref().ok()?, id)
}

/// Compares types without parameter names. The names may differ between versions of WASI, and
/// nothing depends on them.
fn same_types(one: &FunctionType, other: &FunctionType) -> bool {
    let types = |signature: &FunctionType| {
        signature
            .params
            .iter()
            .map(|(_, shape)| shape.clone())
            .collect::<Vec<Shape>>()
    };
    types(one) == types(other) && one.result == other.result
}

fn read(wasm: &WasmEngine) -> Result<BTreeMap<String, Interface>, String> {
    let error =
        |error: wasmtime::Error| format!("cannot read the host's own interfaces: {error:#}");
    let component =
        wasmtime::component::Component::from_binary(wasm.engine(), CONTRACT).map_err(error)?;
    imports(&component).map_err(|error| error.to_string())
}
