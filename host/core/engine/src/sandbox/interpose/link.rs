//! Defines every import of a component. Each imported function and resource leads to the call path.

use super::convert::{HandlePassing, from_val, to_val};
use super::typed::{AdapterVisitor, TypedParams, TypedResult, adapter};
use crate::abort::AbortReason;
use crate::call_path::boxed;
use crate::content::messaging::CONSUMER;
use crate::interface::{Interface, InterfaceFunction, drop_function};
use crate::sandbox::engine::wasi3;
use crate::sandbox::idle::Idle;
use crate::sandbox::store_data::{StoreData, limit_fuel_after_record, renew_fuel};
use manes_format::value::{Handle, Value};
use manes_policy::function::compatible;
use std::collections::BTreeMap;
use std::future::ready;
use std::pin::pin;
use std::sync::Arc;
use wasmtime::component::types::ComponentItem;
use wasmtime::component::{
    Component, Linker, LinkerInstance, ResourceAny, ResourceDynamic, ResourceType, Val,
};
use wasmtime::{Engine, Result, StoreContextMut, format_err};

/// The names of resources and their numbers. wasmtime checks handles by this number.
#[derive(Debug, Default)]
pub(crate) struct ResourceTypes {
    names: Vec<String>,
}

impl ResourceTypes {
    fn number(&self, name: &str) -> Option<u32> {
        self.names
            .iter()
            .position(|known| known == name)
            .and_then(|place| u32::try_from(place).ok())
    }

    /// Creates a resource in the guest's store that stands for `handle`.
    pub(crate) fn make(
        &self,
        store: &mut StoreContextMut<'_, StoreData>,
        handle: &Handle,
    ) -> Result<ResourceAny> {
        let kind = self.number(&handle.resource);
        let kind = kind.ok_or_else(|| format_err!("{} is not imported here", handle.resource))?;
        let rep = store.data_mut().call_path.handles.insert(handle.clone())?;
        ResourceDynamic::new_own(rep, kind).try_into_resource_any(store)
    }
}

/// Adds all imports of `component` to `linker`, and returns the types of their resources.
///
/// # Errors
/// Fails if wasmtime reports an error, or if `imports` lacks a resource. A function that it lacks fails when it is called.
pub(crate) fn link(
    linker: &mut Linker<StoreData>,
    engine: &Engine,
    component: &Component,
    imports: &BTreeMap<String, Interface>,
) -> Result<Arc<ResourceTypes>> {
    let mut kinds = ResourceTypes::default();
    for (_, name) in imports.values().flat_map(|interface| &interface.resources) {
        if kinds.number(name).is_none() {
            kinds.names.push(name.clone());
        }
    }
    let kinds = Arc::new(kinds);
    for (name, item) in component.component_type().imports(engine) {
        let ComponentItem::ComponentInstance(instance) = item.ty else {
            continue;
        };
        let id = compatible(name);
        let interface = imports
            .get(&id)
            .ok_or_else(|| format_err!("interface {id} is missing"))?;
        let mut into = linker.instance(name)?;
        for (item, ty) in instance.exports(engine) {
            match ty.ty {
                ComponentItem::Resource(_) => {
                    let known = interface.resources.iter().find(|(name, _)| name == item);
                    let (_, resource) =
                        known.ok_or_else(|| format_err!("resource {item} is missing"))?;
                    let kind = kinds
                        .number(resource)
                        .ok_or_else(|| format_err!("resource {resource} has no number"))?;
                    let drop = Arc::new(drop_function(resource));
                    into.resource_async(
                        item,
                        ResourceType::host_dynamic(kind),
                        move |store, rep| {
                            let drop = drop.clone();
                            Box::new(async move { dropped(store, &drop, rep).await })
                        },
                    )?;
                }
                ComponentItem::ComponentFunc(_) if name == wasi3::SCHEDULER => {
                    into.func_wrap_concurrent(item, |accessor, (): ()| {
                        let idle = accessor.with(|mut access| access.get().idle.clone());
                        Box::pin(async move {
                            let idle = idle.ok_or_else(|| format_err!("the guest has no tasks"))?;
                            Ok((idle.wait().await,))
                        })
                    })?;
                }
                ComponentItem::ComponentFunc(ty) if !interface.functions.contains_key(item) => {
                    let refusal =
                        AbortReason::Guest(format!("{name}#{item}: {}", wasi3::left_out(name)));
                    let refuse = move || ready(Err(refusal.clone().into()));
                    match ty.async_() {
                        true => {
                            into.func_new_concurrent(item, move |_, _, _, _| Box::pin(refuse()))?
                        }
                        false => into.func_new_async(item, move |_, _, _, _| Box::new(refuse()))?,
                    }
                }
                ComponentItem::ComponentFunc(_) => {
                    let function = interface.functions.get(item).cloned();
                    let function = Arc::new(
                        function.ok_or_else(|| format_err!("function {item} is missing"))?,
                    );
                    let import = ImportedFunction {
                        function,
                        kinds: kinds.clone(),
                    };
                    let signature = import.function.signature.clone();
                    match adapter(
                        &signature,
                        ImportBinder {
                            into: &mut into,
                            item,
                            import,
                        },
                    ) {
                        Ok(defined) => defined?,
                        Err(ImportBinder { into, item, import }) => {
                            into.func_new_async(item, move |store, _, params, results| {
                                let import = import.clone();
                                Box::new(async move { import.called(store, params, results).await })
                            })?;
                        }
                    }
                }
                _ => {}
            }
        }
    }
    Ok(kinds)
}

/// An imported function. Guests call it with typed values or through `Val`. Both ways lead to the
/// same call path.
#[derive(Debug, Clone)]
struct ImportedFunction {
    function: Arc<InterfaceFunction>,
    kinds: Arc<ResourceTypes>,
}

impl ImportedFunction {
    async fn called(
        &self,
        mut store: StoreContextMut<'_, StoreData>,
        params: &[Val],
        results: &mut [Val],
    ) -> Result<()> {
        let signature = &self.function.signature;
        let shapes = signature.params.iter().map(|(_, shape)| shape);
        let mut name = |_: &str, any: ResourceAny, lend: HandlePassing| name(&mut store, any, lend);
        let args = shapes
            .zip(params)
            .map(|(shape, val)| from_val(shape, val, &mut name))
            .collect::<Result<_>>()?;
        let outcome = pass(&mut store, &self.function, args).await?;
        if let (Some(shape), Some(value), Some(slot)) =
            (&signature.result, &outcome, results.first_mut())
        {
            *slot = to_val(shape, value, &mut |handle, _| {
                self.kinds.make(&mut store, handle)
            })?;
        }
        Ok(())
    }

    async fn called_typed<P: TypedParams, R: TypedResult>(
        &self,
        mut store: StoreContextMut<'_, StoreData>,
        params: P,
    ) -> Result<R> {
        let signature = &self.function.signature;
        let args =
            params.into_values(signature, &mut |_, any, lend| name(&mut store, any, lend))?;
        let outcome = pass(&mut store, &self.function, args).await?;
        R::from_value(outcome, signature, &mut |handle, _| {
            self.kinds.make(&mut store, handle)
        })
    }
}

/// Defines an import with a typed adapter.
struct ImportBinder<'a, 'b> {
    into: &'a mut LinkerInstance<'b, StoreData>,
    item: &'a str,
    import: ImportedFunction,
}

impl AdapterVisitor for ImportBinder<'_, '_> {
    type Output = Result<()>;

    fn visit<P: TypedParams, R: TypedResult>(self) -> Result<()> {
        let Self { into, item, import } = self;
        into.func_wrap_async(item, move |store, params: P| {
            let import = import.clone();
            Box::new(async move { import.called_typed::<P, R>(store, params).await })
        })
    }
}

/// The handle behind `any`, which the guest passed.
fn name(
    store: &mut StoreContextMut<'_, StoreData>,
    any: ResourceAny,
    lend: HandlePassing,
) -> Result<Handle> {
    let rep = any.try_into_resource_dynamic(&mut *store)?.rep();
    let handles = &mut store.data_mut().call_path.handles;
    match lend {
        HandlePassing::Own => handles.take(rep),
        HandlePassing::Borrow => handles.get(rep),
    }
}

async fn dropped(
    mut store: StoreContextMut<'_, StoreData>,
    drop: &InterfaceFunction,
    rep: u32,
) -> Result<()> {
    let handle = store.data_mut().call_path.handles.take(rep)?;
    pass(&mut store, drop, vec![Value::Handle(handle)])
        .await
        .map(|_| ())
}

async fn pass(
    store: &mut StoreContextMut<'_, StoreData>,
    function: &InterfaceFunction,
    args: Vec<Value>,
) -> Result<Option<Value>> {
    let StoreData {
        call_path,
        exchange,
        broker,
        memory,
        idle,
        ..
    } = store.data_mut();
    let _busy = idle.as_ref().map(Idle::busy);
    let outcome = match exchange {
        _ if let Some(broker) = broker
            && function.id.interface == CONSUMER =>
        {
            boxed(|| broker.call(call_path, &function.id, args)).await?
        }
        Some(exchange) => boxed(|| exchange.call(call_path, function, args)).await?,
        // The arguments have been copied out of the guest's memory, and the result is copied into it later.
        None => {
            let call = pin!(call_path.call(function, args));
            match memory {
                Some(memory) => memory.wait(call).await?,
                None => call.await?,
            }
        }
    };
    renew_fuel(&mut *store)?;
    limit_fuel_after_record(store)?;
    Ok(outcome)
}
