//! The state that attempts share, and the way to the leader that keeps it for several hosts.

pub mod activation_ends;
pub mod arbiter;
pub mod flow_events;
pub mod inherited_tasks;
pub mod leader;
pub mod live_text;
pub mod spending;
pub mod tasks;
