//! The host: deploys the agents of a manifest, routes events to them, and answers queries about the
//! ledger.
//!
//! Architecture invariant: the state of the host follows from the ledger. A restarted host reads the
//! same state from the records.

pub mod activation;
mod assembly;
pub mod attempt_record;
mod behavior;
pub mod catalog;
pub mod compaction;
pub mod comparisons;
pub mod exchange;
pub mod exported_flow;
pub mod fork_plan;
mod forked;
pub mod grants;
pub mod host;
pub mod inspect;
#[cfg(test)]
mod ledger_builder;
mod memory_writer;
mod native;
mod once;
pub mod open_activations;
mod open_handles;
mod outages;
pub mod page;
mod people;
mod prior_attempts;
pub mod proof;
pub mod proving;
pub mod query;
mod recorded_spending;
mod replaced;
pub mod replay;
pub mod rerun;
pub mod retention;
pub mod router;
pub mod schedules;
pub mod service;
mod task_calls;
pub mod trial;
pub mod turns;
mod undoing;
pub mod unfinished;
pub mod versions;
pub mod workers;

pub use manes_manifest::{self as manifest, did_you_mean};
