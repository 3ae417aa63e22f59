//! The error of all checks of a manifest.

use crate::place;

/// A key that is refused, and the reason.
#[derive(Debug)]
pub(crate) struct Invalid {
    path: Vec<String>,
    pub(crate) message: String,
}

impl Invalid {
    /// For an item of a list, the path ends with its index.
    pub(crate) fn at(path: &[&str], message: impl Into<String>) -> Self {
        Self {
            path: path.iter().map(|&part| part.to_owned()).collect(),
            message: message.into(),
        }
    }

    /// A section does not know its own name, so its caller completes the path with [`Self::within`].
    pub(crate) fn key(key: &str, message: impl Into<String>) -> Self {
        Self::at(&[key], message)
    }

    pub(crate) fn within(mut self, kind: &str, name: &str) -> Self {
        self.path.splice(..0, [kind, name].map(str::to_owned));
        self
    }

    /// The message below the line of its key.
    pub(crate) fn shown_in(&self, text: &str) -> String {
        let path = Vec::from_iter(self.path.iter().map(String::as_str));
        place::at(text, &path, &self.message)
    }
}
