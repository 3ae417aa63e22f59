//! The files of workspaces as values and as records.
//!
//! They are a part of the ledger's format. So every host keeps, forks and erases them correctly, also one that cannot run a workspace.

pub mod error;
pub mod history;
pub mod tree;

pub use error::WorkspaceError;
