//! The text that the host has read in an attached document.

use serde::{Deserialize, Serialize};

/// What models get in the place of an attached document.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reading {
    pub text: String,
    /// What is missing or doubtful.
    pub warning: Option<String>,
}

impl Reading {
    /// The reading of a file that could not be read.
    #[must_use]
    pub fn failed(why: impl Into<String>) -> Self {
        Self {
            text: String::new(),
            warning: Some(why.into()),
        }
    }

    /// The text after its warning, which therefore survives if the text is shortened.
    #[must_use]
    pub fn for_model(self) -> String {
        match self.warning {
            Some(why) if self.text.is_empty() => format!("[Not read: {why}.]"),
            Some(why) => format!("[Not fully read: {why}.]\n\n{}", self.text),
            None => self.text,
        }
    }
}
