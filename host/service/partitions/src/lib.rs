//! One service on several shared ledgers. Each ledger is a *partition* with its own leader, and each user belongs to one of them.
//!
//! The leader of a partition is an ordinary host. This crate stands in front of its routes.
//!
//! | module | responsibility |
//! |---|---|
//! | `serving` | the routes of the whole service, and the answers to other partitions |
//! | `routing` | brings a request to the partitions that answer it |
//! | `merge` | joins the answers of all partitions |
//! | `member` | asks one partition, which may be this one |
//! | `reach` | the decision for each kind of route |
//! | `rules` | the version, the tokens and the pauses, which partition 0 decides and the others record |
//! | `peers`, `message` | the connections to the other leaders, and what they carry |
//! | `call` | a request that can be sent several times |
//! | `layout` | which partition a ledger is, and to which one a user belongs |
//!
//! Invariants:
//! - A user never moves. The host refuses the events of other users, so a mistake in routing cannot divide a thread.
//! - Each partition records all that it acts on, so it verifies and replays alone.

mod call;
mod layout;
mod member;
mod merge;
mod message;
mod peers;
mod reach;
mod routing;
mod rules;
mod seen;
mod serving;

pub use call::{MISSING_HEADER, PARTITION_HEADER};
pub use layout::{label, of_genesis, of_ledger};
pub use member::Member;
pub use merge::join_deployments;
pub use reach::is_decided;
pub use rules::Knowledge;
