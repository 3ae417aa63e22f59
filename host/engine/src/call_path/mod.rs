//! The call path: the one code path that every call of a component takes.
//!
//! It encodes the arguments by type, classifies the call, checks the policy, records an intent if
//! the call writes, performs or replays the call, records the outcome, and returns it. Live runs,
//! resumed runs and replays have different journals for recording and replaying. Everything else is
//! the same.

mod admit;
mod approval;
mod boxed;
mod call;
mod follow;
mod handles;
mod meter;
mod open;
mod perform;
mod pieces;
mod refuse;
mod repeat;
mod run;
mod snippet;
mod started;
mod users;
mod wait;

pub use call::CallPath;
pub use handles::HandleTable;
pub use meter::Meter;
