//! Everything that drives wasmtime: compiling a component, defining its imports, and creating its instance.

pub(crate) mod broker;
pub mod component;
pub mod engine;
pub(crate) mod exchange;
pub mod guest;
mod idle;
pub mod interpose;
pub mod memory;
pub mod preparation;
pub mod start;
pub mod store_data;
