//! The providers that every host has, and the provider for capability components.

mod base;
mod code;
mod component;
mod connect;
mod dial;
mod empty_bodies;
mod functions;
mod instance;
pub mod introspection;
mod request;
pub mod script;
pub(crate) mod sealed;
mod stub;
pub mod tool_source;
mod tools;
mod wasi;

pub use base::BaseWorld;
pub use component::{
    CapabilityRun, ComponentCapability, Incomplete, RunEnd, ServedInstance, served_instances,
};
pub use functions::FunctionToolbox;
pub use instance::ComponentInstance;
pub use stub::{StubbedProvider, with_stubs};
pub use tools::{
    TOOLBOX, ToolCapability, check_toolbox, component_servers, may_use_server, names_server,
    toolbox,
};
pub use wasi::{WasiBridge, WasiError};

use crate::provider::{HostProviders, SendableSecrets};
use crate::sandbox::engine::WasmEngine;
use std::sync::Arc;

/// The providers of a host without built-in capabilities.
#[must_use]
pub fn host_providers(wasm: &WasmEngine) -> HostProviders {
    HostProviders {
        past: None,
        late: None,
        base: Arc::new(BaseWorld::new(wasm)),
        wasi: Arc::new(WasiBridge::new(wasm)),
        requests: Arc::new(request::provider()),
        capabilities: Vec::new(),
        quotas: wasm.quotas().clone(),
        secrets: SendableSecrets::default(),
    }
}
