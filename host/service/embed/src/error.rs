//! The error of this crate. It contains only a text and a flag, so that no internal type becomes a part of the interface.

use std::fmt;

/// Why an operation has failed. The text is meant for people, and can change between versions.
pub struct Error {
    text: String,
    is_erased: bool,
}

impl Error {
    /// True if a [`Follower`](crate::Follower) has met an event whose content was erased. It can continue with the next one.
    #[must_use]
    pub const fn is_erased(&self) -> bool {
        self.is_erased
    }

    pub(crate) const fn new(text: String) -> Self {
        Self {
            text,
            is_erased: false,
        }
    }

    pub(crate) const fn erased(text: String) -> Self {
        Self {
            text,
            is_erased: true,
        }
    }

    /// Describes an error with all its causes.
    pub(crate) fn of(error: impl Into<anyhow::Error>) -> Self {
        Self::new(manes_api::error_text(error.into().as_ref()))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// A `main` that fails prints this form.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for Error {}
