//! Attempts on other hosts.
//!
//! One host leads a shared ledger: it routes the events and writes all records. The other hosts are its workers. A worker executes
//! attempts with the same code as the leader, and with its own models, tools and credentials. For everything that attempts share,
//! it asks the leader: records, budgets, places at gates, the memory and tasks.
//!
//! | module | responsibility |
//! |---|---|
//! | `wire`, `message`, `task` | the messages of a connection |
//! | `leader` | the leader's end: a session for each worker, and in it a counterpart for each attempt |
//! | `worker` | the worker's end: its deployments, its attempts, and their link to the leader |
//! | `outcomes` | the outcomes of writes that a host could not record |
//!
//! Invariants:
//! - At most one host can add records to an attempt. Before another host gets the attempt, the leader completes the appends that
//!   have arrived.
//! - A worker makes a write only after the leader has confirmed that its intent is durable. So a worker without a connection makes
//!   no new writes.
//! - An attempt outlives its connection. The worker offers it on the next one, and a leader adopts it only if no host runs it, and
//!   if the ledger ends with the worker's own last record of it. All requests without a reply are then sent again.

mod leader;
mod message;
mod outcomes;
mod task;
mod wire;
mod worker;

pub use leader::{LeaderError, WorkerEvent, WorkerHandle, WorkerOrder, WorkerSessions};
pub use message::{AttemptId, Ticket};
pub use outcomes::{offer_outcomes, receive_outcomes};
pub(crate) use worker::{STREAMS_GRACE, cores};
pub use worker::{Worker, WorkerEnd};
