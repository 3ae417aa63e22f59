//! The stack of a guest, and which of its frames tells a developer where to look.

use serde::{Deserialize, Serialize};
use std::fmt;

/// Parts of the paths of standard libraries, downloaded packages and the SDKs.
const LIBRARY_FILES: [&str; 13] = [
    "/.../",
    "/rustc/",
    "/rust/deps/",
    "/rustlib/",
    "/registry/src/",
    "/lib/std/",
    "/lib/libc",
    "/lib/compiler_rt",
    "/ziglang/",
    "wasisdk:",
    "/.manes/",
    "/site-packages/",
    "/node_modules/",
];
/// Beginnings of the names of the functions that languages bring with them.
const LIBRARY_FUNCTIONS: [&str; 10] = [
    "core::",
    "std::",
    "alloc::",
    "panic_abort::",
    "manes_sdk::",
    "wit_bindgen::",
    "rust_",
    "__rust",
    "__assert",
    "runtime.",
];

/// A function that was running.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Frame {
    /// Its name.
    pub function: String,
    /// Its source file, if the component contains this information.
    pub file: Option<String>,
    /// The line in that file.
    pub line: Option<u32>,
}

impl Frame {
    /// A frame without a place in the sources.
    #[must_use]
    pub const fn named(function: String) -> Self {
        Self {
            function,
            file: None,
            line: None,
        }
    }

    fn is_of_library(&self) -> bool {
        let file = format!("/{}", self.file.as_deref().unwrap_or_default());
        let function = self.function.trim_start_matches('<');
        function == "abort"
            || LIBRARY_FILES.iter().any(|part| file.contains(part))
            || LIBRARY_FUNCTIONS
                .iter()
                .any(|start| function.starts_with(start))
    }
}

impl fmt::Display for Frame {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.function)?;
        match (&self.file, self.line) {
            (Some(file), Some(line)) => write!(f, " at {file}:{line}"),
            (Some(file), None) => write!(f, " at {file}"),
            (None, _) => Ok(()),
        }
    }
}

/// The frames of the guest's own code, or all frames if none can be recognised as such.
#[must_use]
pub fn own_frames(stack: &[Frame]) -> Vec<&Frame> {
    let own = stack.iter().filter(|frame| !frame.is_of_library());
    // In a build with lines, a function without them comes from a compiled library.
    let choices: [Vec<&Frame>; 3] = [
        own.clone().filter(|frame| frame.file.is_some()).collect(),
        own.collect(),
        stack.iter().collect(),
    ];
    choices
        .into_iter()
        .find(|frames| !frames.is_empty())
        .unwrap_or_default()
}

/// `message` with the innermost frame of the guest's own code.
#[must_use]
pub fn with_place(message: String, stack: &[Frame]) -> String {
    match own_frames(stack).first() {
        Some(frame) => format!("{message} (in {frame})"),
        None => message,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_place_of_a_panic_is_in_the_code_of_the_guest() {
        let at = |function: &str, file: &str| Frame {
            function: function.into(),
            file: Some(file.into()),
            line: Some(7),
        };
        let named = |function: &str| Frame::named(function.into());
        let place = |stack: &[Frame]| with_place("trap".into(), stack);
        let with_lines = [
            named("memcpy"),
            at("unwrap", "/rustc/59/library/core/src/option.rs"),
            at("shop::total", "src/lib.rs"),
            at("shop::handle", "src/lib.rs"),
        ];
        assert_eq!(place(&with_lines), "trap (in shop::total at src/lib.rs:7)");
        assert_eq!(
            place(&[
                named("abort"),
                named("core::panicking::panic"),
                named("abort_order")
            ]),
            "trap (in abort_order)"
        );
        assert_eq!(place(&[named("abort")]), "trap (in abort)");
        assert_eq!(place(&[]), "trap");
    }
}
