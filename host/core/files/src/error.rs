//! Why the files of a workspace cannot be used.

use manes_ledger::LedgerError;
use thiserror::Error;

#[derive(Debug, Error)]
pub enum WorkspaceError {
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    #[error("these files of the workspace were erased")]
    Erased,
    #[error("record {0} does not describe the files of a workspace")]
    Malformed(u64),
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error("{0}")]
    Unusable(String),
    /// The template or the image is at fault, so a model can do nothing about it.
    #[error("{0}")]
    Unfit(String),
}

pub type Result<T, E = WorkspaceError> = std::result::Result<T, E>;
