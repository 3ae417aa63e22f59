//! The ledger format: how records become bytes, and how their integrity is proved.
//!
//! Architecture invariant: this crate uses no clock, randomness, file, socket or thread. A program
//! that verifies a ledger needs only this crate. FORMAT.md describes the same format in words.

#![deny(missing_docs)]

pub mod absent;
pub mod block;
pub mod cbor;
pub mod checkpoint;
pub mod flow_file;
pub mod history;
pub mod ids;
pub mod json;
pub mod keys;
pub mod next_step;
pub mod packed;
pub mod program;
pub mod receipt;
pub mod record;
pub mod sealed;
pub mod segment;
pub mod tree;
pub mod value;
pub mod verify;
pub mod witness;
