//! The memory of agents.
//!
//! The ledger has each change of the memory as a record. This crate keeps the current entries in a SQLite file, which
//! is rebuilt from these records if it is missing or outdated. [`capability()`] answers the calls of agents, and
//! [`Memory::prepare`] checks the changes of an attempt before the attempt ends.
//!
//! That check locks the memory until the record of the changes has its place in the ledger. So the order of the
//! records is the order of the changes, and an attempt never reads a change that is not in the ledger.

mod capability;
mod entries;
mod erase;
mod keys;
mod memory;
mod search;
mod standby;
mod text;
mod threads;
mod user;
mod user_lookup;
mod vectors;

pub use capability::{capability, check_change};
pub use entries::{Entries, MemoryEntry, MemoryError};
pub use erase::{current_records, forget_flows};
pub use keys::{BASELINES, NOTIFIED, ONCE, PARTITIONS, SCHEDULES, SCORES, TOKENS};
pub use memory::{Memory, PreparedChanges};
pub use standby::StandbyMemory;
pub use threads::{StoredThread, ThreadPrefix};
pub use user::User;

/// The name of the file with the current entries, among the derived files.
pub const FILE: &str = "memory.sqlite";
