//! Pure decisions about calls: what a call touches, whether the grants allow it, and whether a replay
//! matches its record.
//!
//! Architecture invariant: every function depends only on its arguments. This crate uses no clock,
//! randomness, file, socket or thread, and it does not depend on the WebAssembly engine.

#![deny(missing_docs)]

pub mod budget;
pub mod classifier;
pub mod cursor;
pub mod did_you_mean;
pub mod diff;
pub mod function;
pub mod grants;
pub mod host_package;
pub mod idempotency;
pub mod likeness;
pub mod marks;
pub mod percent;
pub mod stack;
pub mod toml;
pub mod topic;
pub mod web_api;
pub mod wildcard;
