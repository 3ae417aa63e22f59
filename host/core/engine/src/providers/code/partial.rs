//! Answers in which a note of the host stands for content. A model reads such a note, but a snippet would compute with it.

use crate::content::tool_result;
use manes_format::value::Value;
use manes_policy::marks::{self, CONFIRMED, Frame, is_left_out};

/// The notes of web APIs and of programs.
const NOTES: [Frame; 4] = [
    marks::CUT_OFF,
    marks::BINARY,
    marks::BROKE_OFF,
    marks::BYTES_CUT,
];

/// The answer for a snippet. The records keep the call as a success, because a write has taken effect.
pub(super) fn whole_or_error(answer: &Value) -> Value {
    match note(answer) {
        Some(note) => tool_result::error(
            "failed",
            format!("the call has succeeded, but code cannot get its whole answer: {note}"),
        ),
        None => answer.clone(),
    }
}

fn note(answer: &Value) -> Option<&str> {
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
