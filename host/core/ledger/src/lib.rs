//! The ledger: the append-only sequence of blocks that is the only source of truth.
//!
//! The rest of the host uses [`Ledger`]. [`EmbeddedLedger`] stores it in a folder, which may be in
//! memory. [`LedgerReader`] reads a folder without owning it.
//!
//! | part | responsibility |
//! |---|---|
//! | `api`, `error` | the interface and its errors |
//! | `chain`, `checkpoints` | sealing the next block; signing and storing checkpoints |
//! | `writer`, `rekey` | the writer thread: group commit and key changes |
//! | `sealing`, `handover` | the keys that encrypt credentials in bodies, and how each host gets them |
//! | `positions` | positions of records that are not durable yet |
//! | `open_segment`, `artifacts`, `files` | file layout, and when bytes are durable |
//! | `packing` | storing once what a conversation repeats |
//! | `opening`, `scan`, `snapshot` | verification at a start; telling a torn end from damage |
//! | `store`, `index`, `decoded` | reads, checked against the verified chain; finding records |
//! | `derived` | files that can be rebuilt from the blocks; they speed up starts and lookups |
//! | `erasing`, `ranges` | removing old bodies, after a record that names them |
//! | `excerpts` | files outside the ledger that go when their records are erased |
//! | `backup` | a verified copy, taken while the host runs |
//! | `shared_log`, `copy`, `stored_blocks` | a ledger that several hosts share: its log, and the copy of each host |
//! | `legacy` | the blobs of early ledgers |
//! | `health` | stops all writes after the first failure |
//!
//! Invariants:
//! - An append is acknowledged after its sync, never before.
//! - One thread owns the chain and the files that grow. All other threads only read.
//! - A failed write or sync is never retried.
//! - The folder contains no key in clear. The [key store](crate::keystore) has the keys and the
//!   latest checkpoint.

#[cfg(test)]
extern crate self as manes_ledger;

mod api;
mod artifacts;
mod backup;
mod chain;
mod checkpoints;
#[cfg(test)]
mod conformance;
mod copy;
mod decoded;
mod derived;
mod embedded;
mod erasing;
mod error;
mod excerpts;
mod files;
mod genesis;
mod handover;
mod health;
mod index;
pub mod keystore;
mod legacy;
mod open_segment;
mod opening;
mod options;
mod pace;
mod packing;
mod positions;
mod preallocated;
mod ranges;
mod reader;
pub mod records;
mod rekey;
mod scan;
mod sealing;
mod shared_log;
mod snapshot;
mod store;
mod stored_blocks;
mod tag;
#[cfg(test)]
mod tests;
mod writer;

pub use api::read_each;
pub use api::{
    Appended, BATCH_BYTES_MAX, BoxFuture, Entry, EraseRequest, ErasedBodies, FlowRecords, IdPrefix,
    KeyChange, Ledger, READ_BYTES_MAX, RecordQuery, RecordSink,
};
pub use backup::{Backup, backup, is_backup};
pub use copy::{DatabaseEraser, LedgerCopy};
pub use derived::DerivedFiles;
pub use embedded::EmbeddedLedger;
pub use error::{LedgerError, OpenError, SharedLogError};
pub use excerpts::{Excerpts, ExcerptsLock};
pub use genesis::{genesis_in, ledger_in_checkpoint};
pub use legacy::remove_unnamed_blobs;
pub use opening::restore_record;
pub use options::{LedgerOptions, RollbackPolicy};
pub use ranges::RecordRanges;
pub use reader::LedgerReader;
pub use scan::LedgerEnd;
pub use sealing::{Hidden, Keyring, SealingKey};
pub use shared_log::{NextBlock, PROTOCOL, PendingCut, SharedLog};
pub use stored_blocks::StoredBlocks;
pub use tag::Tag;
