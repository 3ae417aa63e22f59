//! Instances that can reach nothing, and so need no records.

use super::ComponentInstance;
use crate::call_path::CallPath;
use crate::journal::scope::CallScope;
use crate::journal::{AttemptContext, Journal};
use crate::limits::Limits;
use crate::provider::{
    BoxFuture, Capabilities, GuestContext, GuestEnvironment, HostProviders, ProviderFailure,
    ProviderSet,
};
use crate::sandbox::component::CompiledComponent;
use crate::sandbox::guest;
use manes_format::ids::Digest;
use manes_format::value::Value;
use manes_policy::cursor::{ReplayCursor, Strictness};
use manes_policy::function::FunctionId;
use manes_system::System;
use std::sync::Arc;

/// A call path on which only the base world answers, with the clock and the randomness of `system`. Any other call ends the guest.
pub(crate) fn call_path(
    name: &str,
    section: String,
    system: System,
    host: Arc<HostProviders>,
    limits: Limits,
) -> CallPath {
    let subject = AttemptContext {
        agent: name.to_owned(),
        ..AttemptContext::default()
    };
    // A what-if replay lets the base world answer the local calls that its records lack.
    let journal = Journal::replaying(
        subject,
        system,
        ReplayCursor::new(Vec::new(), Strictness::WhatIf),
    );
    let scope = CallScope::Capability {
        name: name.to_owned(),
        section,
        parent: 0,
        served: Digest::default(),
    };
    let environment = GuestEnvironment {
        name: name.to_owned(),
        ..GuestEnvironment::default()
    };
    let guest = GuestContext::new(environment, Arc::default(), journal, host);
    CallPath::new(scope, ProviderSet::new(guest, Capabilities::new()), limits)
}

/// Calls one function of a fresh instance.
pub(crate) fn call(
    component: Arc<CompiledComponent>,
    call_path: CallPath,
    function: FunctionId,
    args: Vec<Value>,
) -> BoxFuture<'static, Result<Option<Value>, ProviderFailure>> {
    Box::pin(async move {
        let (name, limits) = (
            call_path.journal().subject().agent.clone(),
            call_path.limits().clone(),
        );
        let (store, instance) = guest::instantiate(&component, call_path, &limits, None).await?;
        ComponentInstance::new(&name, store, instance, component.exports.clone())
            .call(&function, 0, args)
            .await
    })
}
