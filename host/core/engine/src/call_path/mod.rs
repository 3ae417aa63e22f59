//! The call path: the one code path that every call of a component takes.
//!
//! It encodes the arguments by type, classifies the call, checks the policy, records an intent if
//! the call writes, performs or replays the call, records the outcome, and returns it. Live runs,
//! resumed runs and replays have different journals for recording and replaying. Everything else is
//! the same.
//!
//! Handles are checked before a call reaches a provider, because wasmtime does not check which store a resource
//! belongs to. A handle of another provider ends the attempt.
//!
//! A denial returns `err(message)` if the function returns `result<_, string>`. Otherwise it returns the error
//! case that means "denied". If the type has none, the attempt ends.
//!
//! A trap inside WASI is the fault of the guest, because WASI only receives the guest's arguments. A trap inside
//! a capability is the fault of the capability.
//!
//! An agent's own calls are numbered from 1. The calls of a capability have their own numbers and name the
//! agent's call as `parent`. So a replay, which runs no capability, finds the same numbers.
//!
//! A call uses the stack of its guest, which stays in memory while the attempt waits. So create large futures
//! with `boxed`.

mod admit;
mod approval;
mod boxed;
mod call;
mod components;
mod debug;
mod files;
mod follow;
mod handles;
mod held;
mod meter;
mod newer;
mod once;
mod open;
mod perform;
mod pieces;
mod process;
mod progress;
mod refuse;
mod repeat;
mod resources;
mod run;
mod snippet;
mod started;
mod users;
mod wait;
mod whole;

pub use approval::{as_written, change_arguments};
pub(crate) use boxed::boxed;
pub use call::CallPath;
pub use handles::HandleTable;
pub use meter::Meter;
