//! What a run records about its steps besides their calls: why one was not done, and what became of its effects.

use serde::Serialize;
use serde_json::{Map, Value as Json};

/// The message of the log line whose only field is the JSON of a [`StepNote`].
pub const STEP_NOTE: &str = "manes.step";

/// The longest JSON of a value that a note repeats. The whole value is in the record of its answer.
const SHOWN_CHARS: usize = 200;

/// A remark on one step.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct StepNote<'a> {
    /// The name of the step.
    pub step: &'a str,
    /// What became of it.
    #[serde(flatten)]
    pub outcome: StepOutcome<'a>,
}

/// What became of a step.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(tag = "outcome", rename_all = "kebab-case")]
pub enum StepOutcome<'a> {
    /// Its condition was false.
    Skipped {
        /// The condition.
        condition: String,
        /// What the condition saw, by its paths.
        values: Map<String, Json>,
    },
    /// An `else` has replaced a step before it.
    LeftOut {
        /// Which one.
        why: String,
    },
    /// Its `undo` has succeeded.
    Undone {
        /// The tool or the topic of the `undo`.
        target: &'a str,
    },
    /// Its effect stays, although it should not.
    NotUndone {
        /// The reason.
        why: &'a str,
    },
    /// The effect of a rejected round stays on purpose.
    Kept,
}

/// A value, or the beginning of a long one.
pub(crate) fn shown(value: Json) -> Json {
    let text = value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned);
    match text.char_indices().nth(SHOWN_CHARS) {
        Some((end, _)) => format!("{}…", text.get(..end).unwrap_or_default()).into(),
        None => value,
    }
}
