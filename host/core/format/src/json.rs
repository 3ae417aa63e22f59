//! The JSON text of the host's own types.
//!
//! Their keys are texts and their paths come from texts, so only a defect keeps one from having a JSON form. That ends the
//! process, as in `serde_json::json!`, because an empty text in its place would be recorded or hashed.

#![expect(clippy::expect_used, reason = "an error is a defect of the type")]

use serde::Serialize;

/// The text without white space.
///
/// # Panics
/// The type has no JSON form.
#[must_use]
pub fn text(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("the type has a JSON form")
}

/// The indented text.
pub(crate) fn indented(value: &impl Serialize) -> String {
    serde_json::to_string_pretty(value).expect("the type has a JSON form")
}
