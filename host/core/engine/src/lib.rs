//! The engine: runs one attempt of an agent, and performs, records or replays its calls.
//!
//! Architecture invariant: a component reaches everything through the [`call_path`], and every call is
//! in the [`journal`] before its result is used.

pub mod abort;
pub mod attempt;
pub mod call_path;
pub mod content;
pub mod credentials;
pub mod deploy;
pub mod interface;
pub mod journal;
pub mod legacy;
pub mod limits;
pub mod provider;
pub mod providers;
pub mod recorded;
pub mod sandbox;
pub mod scheduling;
pub mod shared;
