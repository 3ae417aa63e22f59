//! Exit codes. They are documented and stable.

use manes_api::{ApiError, ErrorCode};
use manes_ledger::{LedgerError, OpenError};
use std::path::Path;
use std::process::ExitCode;

/// The exit code of the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CommandExit {
    /// Success.
    Done = 0,
    /// Something outside the command failed: a file, a port, a disk.
    Failed = 1,
    /// The command line, manifest or id is wrong.
    Usage = 2,
    /// An event was rejected or not routed, an activation failed, or a call is denied.
    Rejected = 3,
    /// A replay differs from the record.
    Diverged = 4,
    /// The ledger, receipt or checkpoint does not verify.
    Unverified = 5,
    /// Not finished in time.
    Unfinished = 6,
    /// The ledger's chain is valid, but stored bodies are missing.
    Missing = 7,
    /// The folder holds a different ledger than this machine wrote there.
    Replaced = 8,
}

impl From<CommandExit> for ExitCode {
    fn from(exit: CommandExit) -> Self {
        Self::from(exit as u8)
    }
}

/// An error with its own exit code.
#[derive(Debug)]
pub(crate) struct ErrorWithCode {
    pub(crate) exit: CommandExit,
    pub(crate) message: String,
}

impl std::fmt::Display for ErrorWithCode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ErrorWithCode {}

/// An error with the exit code for wrong usage.
pub(crate) fn usage(message: impl Into<String>) -> anyhow::Error {
    ErrorWithCode {
        exit: CommandExit::Usage,
        message: message.into(),
    }
    .into()
}

/// An error with this exit code.
pub(crate) fn coded(exit: CommandExit, message: impl Into<String>) -> anyhow::Error {
    ErrorWithCode {
        exit,
        message: message.into(),
    }
    .into()
}

/// The error for a ledger in `folder` that cannot be written.
pub(crate) fn ledger_failure(folder: &Path, error: OpenError) -> anyhow::Error {
    match error {
        OpenError::Damaged { .. }
        | OpenError::Violation { .. }
        | OpenError::CheckpointMismatch { .. }
        | OpenError::Checkpoint { .. } => coded(
            CommandExit::Unverified,
            format!("cannot use the ledger in {}: {error}", folder.display()),
        ),
        OpenError::MissingBodies { .. } => coded(
            CommandExit::Missing,
            format!("cannot use the ledger in {}: {error}", folder.display()),
        ),
        OpenError::Replaced { .. } => coded(CommandExit::Replaced, error.to_string()),
        other => anyhow::Error::new(other)
            .context(format!("failed to open the ledger in {}", folder.display())),
    }
}

/// The exit code for an error.
pub(crate) fn of(error: &anyhow::Error) -> CommandExit {
    let is_damaged = |cause: &(dyn std::error::Error + 'static)| {
        matches!(cause.downcast_ref(), Some(LedgerError::Damaged { .. }))
    };
    if let Some(error) = error.downcast_ref::<ApiError>() {
        return of_code(error.code);
    }
    match error.downcast_ref::<ErrorWithCode>() {
        Some(coded) => coded.exit,
        None if error.is::<manes_runtime::opening::Misconfigured>() => CommandExit::Usage,
        None if error.is::<manes_cluster::Loss>() => CommandExit::Unverified,
        // A block changed after its host verified it.
        None if error.chain().any(is_damaged) => CommandExit::Unverified,
        None => CommandExit::Failed,
    }
}

/// The exit code for an error of the API.
pub(crate) const fn of_code(code: ErrorCode) -> CommandExit {
    match code {
        ErrorCode::Conflict | ErrorCode::OverBudget => CommandExit::Rejected,
        ErrorCode::Malformed
        | ErrorCode::NotFound
        | ErrorCode::WrongState
        | ErrorCode::TooLarge
        | ErrorCode::Refused => CommandExit::Usage,
        ErrorCode::Damaged => CommandExit::Unverified,
        ErrorCode::Unauthenticated
        | ErrorCode::Forbidden
        | ErrorCode::TooSlow
        | ErrorCode::WrongMethod
        | ErrorCode::Unusable
        | ErrorCode::Busy
        | ErrorCode::Stopping
        | ErrorCode::Full
        | ErrorCode::Failed => CommandExit::Failed,
    }
}
