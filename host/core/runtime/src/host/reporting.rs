//! Describes the errors of a host to its clients.

use super::HostError;
use crate::manifest::Manifest;
use manes_api::{ApiError, ErrorCode, error_text};
use manes_ledger::LedgerError;
use manes_memory::MemoryError;

impl From<HostError> for ApiError {
    fn from(error: HostError) -> Self {
        match &error {
            HostError::Ledger(error) => Self::new(ledger_code(error), error_text(error)),
            error => Self::new(code(error), error_text(error)),
        }
    }
}

const fn ledger_code(error: &LedgerError) -> ErrorCode {
    match error {
        LedgerError::Damaged { .. } => ErrorCode::Damaged,
        LedgerError::Keys { .. } | LedgerError::SharedErasure { .. } => ErrorCode::Refused,
        LedgerError::Closed | LedgerError::SharedLog(_) => ErrorCode::Stopping,
        LedgerError::NoSpace { .. } => ErrorCode::Full,
        _ => ErrorCode::Failed,
    }
}

const fn code(error: &HostError) -> ErrorCode {
    match error {
        HostError::Topic { .. } | HostError::Name(_) | HostError::Token(_) => ErrorCode::Malformed,
        HostError::NoToken(_)
        | HostError::Unknown { .. }
        | HostError::NotLoaded { .. }
        | HostError::NoAgent { .. } => ErrorCode::NotFound,
        HostError::Conflict { .. } => ErrorCode::Conflict,
        HostError::Edit(_)
        | HostError::Rollback(_)
        | HostError::InUse { .. }
        | HostError::WouldStop { .. }
        | HostError::Ended { .. }
        | HostError::AlreadyInState { .. }
        | HostError::NoLetter { .. }
        | HostError::Memory(MemoryError::Forgotten)
        | HostError::NotDead { .. }
        | HostError::NotRetried { .. }
        | HostError::WouldRepeat { .. }
        | HostError::NotWaiting { .. }
        | HostError::OtherAnswer { .. } => ErrorCode::WrongState,
        HostError::EventSize { .. } => ErrorCode::TooLarge,
        HostError::Quality(_) | HostError::Memory(MemoryError::Invalid(_)) => ErrorCode::Malformed,
        HostError::Answer(_)
        | HostError::Fork { .. }
        | HostError::Folder { .. }
        | HostError::Mismatch { .. }
        | HostError::Read { .. } => ErrorCode::Refused,
        HostError::Load { .. }
        | HostError::Ambiguous { .. }
        | HostError::BuiltinName { .. }
        | HostError::Other(_)
        | HostError::CircularDependency { .. }
        | HostError::NotImported { .. }
        | HostError::UnknownFunction { .. }
        | HostError::Claims { .. } => ErrorCode::Unusable,
        HostError::Busy { .. } => ErrorCode::Busy,
        HostError::Stopped | HostError::Unavailable(_) => ErrorCode::Stopping,
        HostError::Memory(MemoryError::Ledger(LedgerError::NoSpace { .. })) => ErrorCode::Full,
        HostError::Engine(_)
        | HostError::Contract(_)
        | HostError::Ledger(_)
        | HostError::Memory(_)
        | HostError::Router(_)
        | HostError::Threads { .. } => ErrorCode::Failed,
    }
}

/// The text of an error with the line of the manifest that it is about. `None` if the error is not
/// about a line.
#[must_use]
pub fn with_manifest_line(manifest: &Manifest, error: &HostError) -> Option<String> {
    let (name, key) = match error {
        HostError::NotImported { name, .. } | HostError::UnknownFunction { name, .. } => {
            (name, "capabilities")
        }
        HostError::Folder { name, .. } if let Some(role) = name.strip_suffix(".skills") => {
            (manifest.agent.get_key_value(role)?.0, "skills")
        }
        HostError::Folder { name, .. } => (name, "directories"),
        HostError::Read { name, .. } | HostError::Load { name, .. } => (name, "component"),
        _ => return None,
    };
    // Nobody has written the section of a component from bytes.
    if manifest.given.contains_key(name) {
        return None;
    }
    let shown = manifest.at(name, key, &error.to_string());
    let file = manifest
        .file
        .as_ref()
        .map(|file| format!("{}: ", file.display()))
        .unwrap_or_default();
    Some(format!("{file}{}", shown.trim_end()))
}
