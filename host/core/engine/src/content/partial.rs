//! Answers of tools that were cut, broke off or were replaced. A model reads the note that says so, but code would compute with it.

use super::tool_result;
use manes_format::value::Value;
use manes_policy::marks::{self, ANSWER_LOST, CONFIRMED, Frame, is_left_out};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

/// The note of a call with a [`Loss`].
pub(crate) const PARTIAL: &str = "partial";
/// Begins the error of a call that only reads.
pub(crate) const NOT_WHOLE: &str = "the call has succeeded, but code cannot get its whole answer: ";

/// The notes of web APIs, of programs and of files.
const NOTES: [Frame; 4] = [
    marks::CUT_OFF,
    marks::BINARY,
    marks::BROKE_OFF,
    marks::BYTES_CUT,
];

/// What an answer lacks. A source of tools reports this unless the answer has a note of [`marks`] in its place.
#[derive(Debug, Serialize, Deserialize)]
pub struct Loss {
    pub why: String,
    /// The fields that code may have all the same. A shortened field needs a name that says so.
    pub rest: Option<Json>,
}

impl Loss {
    /// A loss after which nothing of the answer can be used.
    #[must_use]
    pub fn new(why: impl Into<String>) -> Self {
        Self {
            why: why.into(),
            rest: None,
        }
    }

    /// Its entry among the notes of a call.
    #[must_use]
    pub fn note(self) -> (String, Json) {
        (PARTIAL.to_owned(), json!(self))
    }
}

/// False for an error, unless it only says that the answer is not whole.
pub(crate) fn has_succeeded(answer: &Value) -> bool {
    tool_result::as_error(answer)
        .is_none_or(|(_, why)| why.starts_with(ANSWER_LOST) || why.starts_with(NOT_WHOLE))
}

/// The answer for a snippet, which may be one that a person has confirmed, or one that an earlier version has recorded in part.
pub(crate) fn whole_or_error(answer: &Value) -> Value {
    match note(answer) {
        Some(note) => tool_result::error("failed", format!("{NOT_WHOLE}{note}")),
        None => answer.clone(),
    }
}

/// The note that stands for content in an answer.
pub(crate) fn note(answer: &Value) -> Option<&str> {
    let Value::Result(Ok(Some(output))) = answer else {
        return None;
    };
    let is_note = |part: &&str| {
        part.starts_with(CONFIRMED) || NOTES.iter().any(|note| note.inner(part).is_some())
    };
    match output.field("data")? {
        Value::Option(Some(data)) => {
            let data = data.as_str()?;
            // With `answer_headers`, the text of a web API is the last field of an object.
            let last_line = data
                .strip_suffix("\"}")
                .and_then(|open| open.rsplit('"').next()?.rsplit("\\n").next());
            last_line
                .filter(is_note)
                .or_else(|| data.split('"').find(|text| is_left_out(text)))
        }
        _ => {
            let mut lines = output.field("text")?.as_str()?.lines();
            lines.find(|line| is_note(line) || is_left_out(line))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::provider::CommandRun;

    #[test]
    fn the_output_of_a_program_is_whole_or_an_error() {
        let run = CommandRun::default();
        for is_cut in [false, true] {
            run.lock().write(&vec![b'x'; 200 << 10]);
            let answer = whole_or_error(&tool_result::output(run.lock().output(), None));
            assert_eq!(tool_result::as_error(&answer).is_some(), is_cut);
        }
    }
}
