//! The host: deploys the agents of a manifest, routes events to them, and answers queries about the
//! ledger.
//!
//! Architecture invariant: the state of the host follows from the ledger. A restarted host reads the
//! same state from the records.

pub mod activation;
mod assembly;
pub mod attempt_record;
mod behavior;
mod builtin;
pub mod catalog;
pub mod comparisons;
pub mod exported_flow;
pub mod grants;
pub mod host;
pub mod ids;
#[cfg(test)]
mod ledger_builder;
mod legacy;
pub mod opening;
pub mod page;
mod people;
pub mod proof;
pub mod proving;
pub mod query;
pub mod replay;
pub mod router;
pub mod service;
pub mod turns;
pub mod versions;
pub mod witnesses;
pub mod workers;

pub use builtin::Supplied;
pub use manes_manifest::{self as manifest, did_you_mean};
