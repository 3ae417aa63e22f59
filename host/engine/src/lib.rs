//! The engine: runs one attempt of an agent, and performs, records or replays its calls.
//!
//! Architecture invariant: a component reaches everything through the [`call_path`], and every call is
//! in the [`journal`] before its result is used.

pub mod abort;
pub mod attempt;
pub mod background;
pub mod bodies;
pub mod call_path;
pub mod capacity;
pub mod component;
pub mod deploy;
pub mod embedding;
pub mod engine;
pub mod event;
mod fair_queue;
pub mod flow_events;
pub mod gate;
pub mod guest;
pub mod inherited_tasks;
pub mod interface;
pub mod interpose;
pub mod introspection;
pub mod journal;
pub mod json_text;
pub mod kept;
pub mod leader;
pub mod lease;
pub mod limits;
pub mod live_text;
pub mod memory_keys;
pub mod pictures;
pub mod prior_calls;
pub mod prior_writes;
pub mod provider;
pub mod providers;
pub mod quota;
pub mod scope;
pub mod script;
pub mod slots;
pub mod snippet;
pub mod spending;
pub mod store_data;
pub mod tasks;
pub mod thoughts;
pub mod threads;
pub mod time;
mod tool_result;
pub mod tool_schema;
