//! Converts the errors of the host into the errors of the API.

use manes_api::{ApiError, ErrorCode};
use manes_ledger::LedgerError;
use manes_memory::MemoryError;
use manes_runtime::host::HostError;

pub(crate) use manes_api::error_text as text;

/// The error of a route.
#[derive(Debug)]
pub struct RouteError(pub(crate) ApiError);

impl RouteError {
    pub(crate) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self(ApiError::new(code, message))
    }
}

impl From<ApiError> for RouteError {
    fn from(error: ApiError) -> Self {
        Self(error)
    }
}

impl From<RouteError> for ApiError {
    fn from(error: RouteError) -> Self {
        error.0
    }
}

impl From<LedgerError> for RouteError {
    fn from(error: LedgerError) -> Self {
        HostError::Ledger(error).into()
    }
}

impl From<MemoryError> for RouteError {
    fn from(error: MemoryError) -> Self {
        match error {
            MemoryError::Ledger(error) => error.into(),
            error => HostError::from(error).into(),
        }
    }
}

impl From<HostError> for RouteError {
    fn from(error: HostError) -> Self {
        Self(error.into())
    }
}
