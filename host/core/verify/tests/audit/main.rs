//! Tests of the auditor with the golden ledger and with altered copies of it.
//!
//! Goal: the audit detects every altered, removed, moved or added byte, file and block of a ledger
//! folder. Method: a copy of the golden folder is changed in one way and audited. The audit must
//! report the expected problem.

#![expect(
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "a test stops at what it did not expect"
)]

mod blocks;
mod command;
mod files;
mod flips;
mod folder;
