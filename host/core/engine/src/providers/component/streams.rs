//! The streams of `wasi:io` that a capability returns to its caller.
//!
//! The caller's calls of such a stream become calls of the capability, under its grants and in its records. Each of them waits until
//! it can proceed, so no `poll` ever has to wait for two providers.

use super::CapabilityInstance;
use crate::provider::{ProviderCall, ProviderFailure};
use crate::sandbox::component::host_function;
use manes_format::value::{Handle, Value};
use manes_policy::function::FunctionId;
use manes_policy::host_package::HostPackage;

type Outcome = Result<Option<Value>, ProviderFailure>;

const FLUSH: &str = "[method]output-stream.blocking-flush";

fn has_failed(outcome: Option<&Value>) -> bool {
    matches!(outcome, Some(Value::Result(Err(_))))
}

impl CapabilityInstance {
    /// Makes a call of the caller in this instance.
    pub(super) async fn enter(&mut self, call: ProviderCall<'_>) -> Outcome {
        let ProviderCall {
            function,
            number,
            args,
            ..
        } = call;
        if HostPackage::of(&function.interface) != Some(HostPackage::Io) {
            return self.pass(function, number, args).await;
        }
        let named = |name: &str| FunctionId {
            interface: function.interface.clone(),
            name: name.to_owned(),
        };
        let stream = Vec::from_iter(args.first().cloned());
        match function.name.rsplit_once('.') {
            Some((resource, action @ ("read" | "skip" | "splice" | "flush"))) => {
                let blocking = named(&format!("{resource}.blocking-{action}"));
                self.pass(&blocking, number, args).await
            }
            Some((_, "write" | "write-zeroes")) => match self.pass(function, number, args).await? {
                failed if has_failed(failed.as_ref()) => Ok(failed),
                _ => self.pass(&named(FLUSH), number, stream).await,
            },
            _ => self.pass(function, number, args).await,
        }
    }

    async fn pass(&mut self, function: &FunctionId, number: u64, args: Vec<Value>) -> Outcome {
        let is_lent = |handle: &Handle| self.lent.contains_key(&handle.origin);
        if args.first().and_then(Value::as_handle).is_some_and(is_lent) {
            return self.call_for_caller(function, number, &args).await;
        }
        let outcome = self.instance.call(function, number, args).await?;
        let mut imported = Vec::new();
        if let Some(outcome) = &outcome {
            outcome.handles(&mut |handle| {
                imported.extend((!self.component.defines(&handle.resource)).then_some(handle));
            });
        }
        for handle in imported {
            let place = self.instance.take_imported(handle)?;
            self.lent.insert(handle.origin, place);
        }
        Ok(outcome)
    }

    /// Calls a function of the host with the capability's own handles.
    async fn call_for_caller(&mut self, id: &FunctionId, number: u64, args: &[Value]) -> Outcome {
        let unknown = || ProviderFailure::Trap(format!("{id} cannot take these streams"));
        let function = host_function(id).ok_or_else(unknown)?;
        let (lent, provider) = (&mut self.lent, self.blame.capability.clone());
        let path = &mut self.instance.data_mut().call_path;
        let own = |handle: &Handle| path.handles.get(*lent.get(&handle.origin)?).ok();
        let own_args = args.iter().map(|arg| arg.with_handles(&own));
        let own_args = own_args.collect::<Option<_>>().ok_or_else(unknown)?;
        if let ([Value::Handle(dropped)], true) = (args, id.name.starts_with("[resource-drop]"))
            && let Some(place) = lent.remove(&dropped.origin)
        {
            path.handles.take(place)?;
        }
        let Some(outcome) = Box::pin(path.call(&function, own_args)).await? else {
            return Ok(None);
        };
        // The only resource that a function of a stream can return here is its error.
        let origin = manes_format::value::Origin {
            call: number,
            index: 0,
        };
        let mut error = None;
        outcome.handles(&mut |handle| error = Some(handle.clone()));
        if let Some(error) = error {
            lent.insert(origin, path.handles.insert(error)?);
        }
        Ok(outcome.with_handles(&|handle| {
            Some(Handle {
                provider: provider.clone(),
                resource: handle.resource.clone(),
                origin,
            })
        }))
    }
}
