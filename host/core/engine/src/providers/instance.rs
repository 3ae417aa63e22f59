//! A component instance in its own store, which the host calls with values. The WASI bridge and all
//! capabilities are such instances.

use crate::interface::Interface;
use crate::provider::ProviderFailure;
use crate::sandbox::component::Backtrace;
use crate::sandbox::interpose::{
    AdapterVisitor, HandlePassing, TypedParams, TypedResult, adapter, from_val, to_val,
};
use manes_format::value::{FunctionType, Handle, Origin, Value};
use manes_policy::function::FunctionId;
use std::collections::{BTreeMap, HashMap};
use std::marker::PhantomData;
use std::pin::Pin;
use std::sync::Arc;
use wasmtime::component::{Func, Instance, Resource, ResourceAny, Val};
use wasmtime::{Store, format_err};

/// An instance, and the resources that it returned.
pub struct ComponentInstance<T: 'static> {
    store: Store<T>,
    instance: Instance,
    exports: Arc<BTreeMap<String, Interface>>,
    functions: HashMap<FunctionId, ExportedFunction<T>>,
    returned: ReturnedHandles,
    /// Present after a trap. The state of the instance may be inconsistent then.
    pub(super) trapped: Option<Backtrace>,
}

/// The resources that an instance returned, by the origin of the host's handle for each.
#[derive(Debug)]
struct ReturnedHandles {
    provider: String,
    handles: HashMap<Origin, ResourceAny>,
}

/// An exported function and the adapter that calls it.
struct ExportedFunction<T: 'static> {
    func: Func,
    signature: Arc<FunctionType>,
    call: ExportAdapter<T>,
}

impl<T> Clone for ExportedFunction<T> {
    fn clone(&self) -> Self {
        Self {
            func: self.func,
            signature: self.signature.clone(),
            call: self.call,
        }
    }
}

/// Calls a function with values. The `u64` is the number of the call.
type ExportAdapter<T> = for<'a> fn(
    &'a mut Store<T>,
    &'a mut ReturnedHandles,
    &'a ExportedFunction<T>,
    u64,
    Vec<Value>,
) -> BoxFuture<'a, Option<Value>>;
type BoxFuture<'a, V> = Pin<Box<dyn Future<Output = wasmtime::Result<V>> + Send + 'a>>;

impl<T> std::fmt::Debug for ComponentInstance<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ComponentInstance")
            .field("name", &self.returned.provider)
            .field("trapped", &self.trapped)
            .finish_non_exhaustive()
    }
}

impl<T: Send> ComponentInstance<T> {
    /// An instance that serves as the provider `name`, with its `exports`.
    #[must_use]
    pub fn new(
        name: &str,
        store: Store<T>,
        instance: Instance,
        exports: Arc<BTreeMap<String, Interface>>,
    ) -> Self {
        let returned = ReturnedHandles {
            provider: name.to_owned(),
            handles: HashMap::new(),
        };
        Self {
            store,
            instance,
            exports,
            functions: HashMap::new(),
            returned,
            trapped: None,
        }
    }

    /// The name of the provider.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.returned.provider
    }

    /// The data in the store.
    pub fn data_mut(&mut self) -> &mut T {
        self.store.data_mut()
    }

    /// True while its caller holds one of its resources.
    pub(super) fn has_returned_handles(&self) -> bool {
        !self.returned.handles.is_empty()
    }

    /// Calls an exported function. The returned handles carry the number `call`.
    ///
    /// # Errors
    /// Returns the trap or the reason that ended the call. The instance accepts no calls after
    /// that.
    pub async fn call(
        &mut self,
        function: &FunctionId,
        call: u64,
        args: Vec<Value>,
    ) -> Result<Option<Value>, ProviderFailure> {
        if self.trapped.is_some() {
            return Err(ProviderFailure::Trap(
                "the component trapped in an earlier call".into(),
            ));
        }
        let outcome = self.enter(function, call, args).await;
        self.trapped = outcome.as_ref().err().map(Backtrace::of);
        outcome.map_err(ProviderFailure::from)
    }

    async fn enter(
        &mut self,
        function: &FunctionId,
        call: u64,
        args: Vec<Value>,
    ) -> wasmtime::Result<Option<Value>> {
        if function.name.starts_with("[resource-drop]") {
            return self.drop_handle(&args).await.map(|()| None);
        }
        let export = self.function(function)?;
        (export.call)(&mut self.store, &mut self.returned, &export, call, args).await
    }

    pub(super) async fn drop_handle(&mut self, args: &[Value]) -> wasmtime::Result<()> {
        let handle = args.first().and_then(Value::as_handle);
        match handle.and_then(|handle| self.returned.handles.remove(&handle.origin)) {
            Some(any) => any.resource_drop_async(&mut self.store).await,
            None => Ok(()),
        }
    }

    /// Takes a returned resource of the host out of the store, and returns its number in the instance's table of handles.
    pub(super) fn take_imported(&mut self, handle: &Handle) -> wasmtime::Result<u32> {
        let any = self.returned.find(handle, HandlePassing::Own)?;
        Ok(any.try_into_resource_dynamic(&mut self.store)?.rep())
    }

    /// Takes a returned resource of the host out of the store.
    pub(super) fn take_resource<R: 'static>(
        &mut self,
        handle: &Handle,
    ) -> wasmtime::Result<Resource<R>> {
        let any = self.returned.find(handle, HandlePassing::Own)?;
        any.try_into_resource(&mut self.store)
    }

    fn function(&mut self, id: &FunctionId) -> wasmtime::Result<ExportedFunction<T>> {
        if let Some(found) = self.functions.get(id) {
            return Ok(found.clone());
        }
        let missing = || format_err!("{} has no function {id}", self.returned.provider);
        let interface = self.exports.get(&id.interface).ok_or_else(missing)?;
        let signature = Arc::new(
            interface
                .functions
                .get(&id.name)
                .ok_or_else(missing)?
                .signature
                .clone(),
        );
        // `None` for the functions outside an interface.
        let at = self
            .instance
            .get_export_index(&mut self.store, None, &interface.name);
        let at = self
            .instance
            .get_export_index(&mut self.store, at.as_ref(), &id.name)
            .ok_or_else(missing)?;
        let func = self
            .instance
            .get_func(&mut self.store, at)
            .ok_or_else(missing)?;
        let call = adapter(&signature, SelectAdapter(PhantomData)).unwrap_or(untyped::<T>);
        let export = ExportedFunction {
            func,
            signature,
            call,
        };
        self.functions.insert(id.clone(), export.clone());
        Ok(export)
    }
}

impl ReturnedHandles {
    fn find(&mut self, handle: &Handle, lend: HandlePassing) -> wasmtime::Result<ResourceAny> {
        let found = match lend {
            HandlePassing::Own => self.handles.remove(&handle.origin),
            HandlePassing::Borrow => self.handles.get(&handle.origin).copied(),
        };
        found.ok_or_else(|| format_err!("handle {handle} no longer exists"))
    }

    /// Gives a handle to each resource that the call `call` returned, in order.
    fn naming(
        &mut self,
        call: u64,
    ) -> impl FnMut(&str, ResourceAny, HandlePassing) -> wasmtime::Result<Handle> {
        let mut index = 0;
        move |resource, any, _| {
            let origin = Origin { call, index };
            index += 1;
            self.handles.insert(origin, any);
            Ok(Handle {
                provider: self.provider.clone(),
                resource: resource.to_owned(),
                origin,
            })
        }
    }
}

/// Selects the adapter for a signature.
struct SelectAdapter<T: 'static>(PhantomData<T>);

impl<T: Send + 'static> AdapterVisitor for SelectAdapter<T> {
    type Output = ExportAdapter<T>;

    fn visit<P: TypedParams, R: TypedResult>(self) -> ExportAdapter<T> {
        typed::<T, P, R>
    }
}

fn typed<'a, T: Send, P: TypedParams, R: TypedResult>(
    store: &'a mut Store<T>,
    handed: &'a mut ReturnedHandles,
    export: &'a ExportedFunction<T>,
    call: u64,
    args: Vec<Value>,
) -> BoxFuture<'a, Option<Value>> {
    Box::pin(async move {
        let ExportedFunction {
            func, signature, ..
        } = export;
        let func = func.typed::<P, R>(&*store)?;
        let params = P::from_values(args, signature, &mut |handle, lend| {
            handed.find(handle, lend)
        })?;
        let result = func.call_async(store, params).await?;
        result.into_value(signature, &mut handed.naming(call))
    })
}

fn untyped<'a, T: Send>(
    store: &'a mut Store<T>,
    handed: &'a mut ReturnedHandles,
    export: &'a ExportedFunction<T>,
    call: u64,
    args: Vec<Value>,
) -> BoxFuture<'a, Option<Value>> {
    Box::pin(async move {
        let ExportedFunction {
            func, signature, ..
        } = export;
        let mut find = |handle: &Handle, lend| handed.find(handle, lend);
        let shapes = signature.params.iter().map(|(_, shape)| shape);
        let params: Vec<Val> = shapes
            .zip(&args)
            .map(|(shape, arg)| to_val(shape, arg, &mut find))
            .collect::<wasmtime::Result<_>>()?;
        let mut results = vec![Val::Bool(false); usize::from(signature.result.is_some())];
        func.call_async(store, &params, &mut results).await?;
        let result = signature.result.as_ref().zip(results.first());
        result
            .map(|(shape, val)| from_val(shape, val, &mut handed.naming(call)))
            .transpose()
    })
}
