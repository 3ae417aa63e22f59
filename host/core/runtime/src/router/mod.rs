//! Routing: decides which agents handle an event, in which order, and when a flow has ended.
//!
//! One task owns the complete state. It reads the ledger in order and derives its state only from
//! the records, so a restarted host gets the same state as the last one. The queues hold positions
//! in the ledger, never content.

mod agent;
mod arbiter;
mod closing;
mod command;
mod flows;
mod placement;
mod queue;
mod recent;
mod routes;
mod snapshot;
pub mod state;
mod task;
#[cfg(test)]
mod tests;
mod view;

pub use command::{RouterCommand, RouterError, ServedRequest};
pub use manes_api::AgentView;
pub(crate) use recent::RecentAttempts;
pub use routes::Routes;
pub use snapshot::RouterSnapshot;
pub use state::{FullQueue, OpenEvents};
pub use task::{RouterHandle, RouterShortcut, start};
pub(crate) use view::Peer;
