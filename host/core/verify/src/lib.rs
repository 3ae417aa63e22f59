//! The auditor's verifier. It checks a ledger folder, a flow file or a receipt, and reports the proved facts or
//! the first problem with its location.
//!
//! Architecture invariant: this crate shares no code with the engine that wrote the ledger.
//! `manes-format` verifies blocks, receipts and flow files. This crate checks the files of a folder, and it
//! checks every byte of them.

pub mod args;
pub mod audit;
pub mod finding;
pub mod flow;
mod folder;
pub mod limits;
pub mod receipt;
pub mod report;
pub mod witnesses;

pub use audit::{AuditOptions, AuditProgress, audit, audit_with_progress};
pub use finding::{AuditFinding, Problem};
pub use report::{AuditReport, Tier};
