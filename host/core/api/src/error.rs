//! The error of every route.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The body of every answer with an error status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ApiError {
    /// The kind of error, for programs.
    pub code: ErrorCode,
    /// A text for people: what failed, why, and what to do.
    pub message: String,
}

impl ApiError {
    /// Creates an error.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self {
            code,
            message: message.into(),
        }
    }
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ApiError {}

/// The kinds of errors. Their names never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ErrorCode {
    /// The request is not well formed: its JSON, a parameter or an id.
    Malformed,
    /// The token or the signature is missing, wrong or expired.
    Unauthenticated,
    /// The token does not allow the request.
    Forbidden,
    /// The route, flow, agent, capability, activation or key does not exist.
    NotFound,
    /// The route exists, but not with this method.
    WrongMethod,
    /// An event with the same id and other content was submitted before.
    Conflict,
    /// The request does not fit the current state, for example because the agent is already paused.
    WrongState,
    /// The body of the request did not arrive in time.
    TooSlow,
    /// The request or the event is too large.
    TooLarge,
    /// A rule forbids the request, for example because no agent subscribes to the topic.
    Refused,
    /// The flow of a chat has failed because a budget refused one of its calls.
    OverBudget,
    /// A component or the manifest cannot be used as it is.
    Unusable,
    /// The queue of an agent is full, too many verifications wait, or the client has reached a limit. A later request can succeed.
    Busy,
    /// The host is stopping.
    Stopping,
    /// The host's disk is full. Repeat the request when it has room again.
    Full,
    /// The stored ledger is damaged.
    Damaged,
    /// The host failed, or the operating system refused an operation.
    Failed,
}

impl ErrorCode {
    /// All codes.
    pub const ALL: [Self; 17] = [
        Self::Malformed,
        Self::Unauthenticated,
        Self::Forbidden,
        Self::NotFound,
        Self::WrongMethod,
        Self::Conflict,
        Self::WrongState,
        Self::TooSlow,
        Self::TooLarge,
        Self::Refused,
        Self::OverBudget,
        Self::Unusable,
        Self::Busy,
        Self::Stopping,
        Self::Full,
        Self::Damaged,
        Self::Failed,
    ];

    /// The HTTP status of answers with this code.
    #[must_use]
    pub const fn status(self) -> u16 {
        match self {
            Self::Malformed => 400,
            Self::Unauthenticated => 401,
            Self::OverBudget => 402,
            Self::Forbidden => 403,
            Self::NotFound => 404,
            Self::WrongMethod => 405,
            Self::Conflict | Self::WrongState => 409,
            Self::TooSlow => 408,
            Self::TooLarge => 413,
            Self::Refused | Self::Unusable => 422,
            Self::Busy => 429,
            Self::Damaged | Self::Failed => 500,
            Self::Stopping => 503,
            Self::Full => 507,
        }
    }
}

/// An error with its causes. A cause that is already part of the text is left out.
#[must_use]
pub fn error_text(error: &(dyn std::error::Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        let shown = cause.to_string();
        if !text.contains(&shown) {
            text = format!("{text}: {shown}");
        }
        next = cause.source();
    }
    text
}
