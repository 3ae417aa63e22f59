//! Defines every import of a component, with one generic function.
//!
//! Architecture invariant: only this module adds functions to an agent's linker. So the sandbox has
//! only one way out, and no interface needs recording code of its own.

mod convert;
mod link;
pub mod shape;
mod typed;

pub use convert::{HandlePassing, from_val, to_val};
pub(crate) use link::{ResourceTypes, link};
pub use typed::{AdapterVisitor, TypedParams, TypedResult, adapter};
