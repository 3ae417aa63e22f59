//! The error of this crate. It is only a text, so that no internal type becomes a part of the interface.

use std::fmt;

/// Why an operation has failed. The text is meant for people, and can change between versions.
pub struct Error(pub(crate) String);

impl Error {
    /// Describes an error with all its causes.
    pub(crate) fn of(error: impl Into<anyhow::Error>) -> Self {
        Self(manes_api::error_text(error.into().as_ref()))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A `main` that fails prints this form.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for Error {}
