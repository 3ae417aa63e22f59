//! A response, and its events.
//!
//! A client resumes a response in the background with the number of an event. The ledger does not record the pieces in which a
//! text has arrived, so every stream of such a response cuts the text into words.

use crate::error::RouteError;
use crate::runs::Protocol;
use crate::runs::chat::{Replies, malformed, named_frame};
use crate::runs::follow::{Part, Run};
use manes_api::{ApiError, ErrorCode, RunEnd, RunEvent};
use manes_format::ids::FlowId;
use manes_policy::marks::WITHDRAWN;
use manes_runtime::turns::Turn;
use serde_json::{Value, json};

/// The size at which a word ends, for scripts without spaces.
const WORD_BYTES: usize = 16;
/// The number of the first event with text.
const FIRST_DELTA: u64 = 3;

pub(super) fn failure(end: &RunEnd) -> Option<ApiError> {
    Some(ApiError::new(
        end.code.unwrap_or(ErrorCode::Refused),
        end.error.clone()?,
    ))
}

/// OpenAI's clients raise an error only for the key `error`.
pub(crate) fn error_frame(ApiError { code, message }: &ApiError) -> String {
    let error = json!({ "type": code, "code": code, "message": message, "param": null });
    named_frame(
        "error",
        &json!({ "type": "error", "sequence_number": 0, "code": code, "message": message, "param": null, "error": error }),
    )
}

/// A response. All its text is one message.
#[derive(Debug, Default)]
pub(super) struct Reply {
    flow: FlowId,
    model: String,
    created: u64,
    replies: Replies,
    pub(super) text: String,
    /// The message of the run to which the last text belongs.
    last: Option<u64>,
    pub(super) end: Option<RunEnd>,
    /// The parts of the request that the response repeats.
    echo: Value,
    /// The end of the text that is in no event yet.
    unsent: String,
    sequence: u64,
    /// The number of the first event that the client lacks.
    first_wanted: u64,
    frames: String,
}

impl Reply {
    pub(super) fn new(flow: FlowId, model: String, time_ns: u64, echo: Value) -> Self {
        Self {
            echo,
            flow,
            model,
            created: time_ns / 1_000_000_000,
            ..Self::default()
        }
    }

    pub(super) fn of(turn: &Turn) -> Self {
        let event = &turn.event;
        Self::new(
            event.flow,
            event.topic.clone(),
            event.time_ns,
            turn.echo().into(),
        )
    }

    /// Leaves out the events up to this number.
    pub(super) fn starting_after(mut self, last: Option<u64>) -> Result<Self, RouteError> {
        if last.is_some() && !self.is_background() {
            return Err(malformed(
                "`starting_after` needs a response that was created with `background`, and without `store: false`",
            ));
        }
        self.first_wanted = last.map_or(0, |last| last.saturating_add(1));
        Ok(self)
    }

    fn is_background(&self) -> bool {
        self.echo.get("background") == Some(&Value::Bool(true))
    }

    fn part(&self) -> Value {
        json!({ "type": "output_text", "text": self.text, "annotations": [], "logprobs": [] })
    }

    fn item(&self, status: &str, content: &[Value]) -> Value {
        json!({ "type": "message", "id": format!("msg_{}", self.flow), "role": "assistant", "status": status, "content": content })
    }

    pub(super) fn object(&self, status: &str) -> Value {
        let output = (!self.text.is_empty()).then(|| self.item("completed", &[self.part()]));
        let (input, written) = self
            .end
            .as_ref()
            .map_or((0, 0), |end| (end.input_tokens, end.output_tokens));
        let error = self
            .end
            .as_ref()
            .and_then(failure)
            .map(|error| json!({ "code": "server_error", "message": error.message }));
        json!({
            "id": format!("resp_{}", self.flow), "object": "response", "created_at": self.created, "model": self.model,
            "status": status, "output": output.as_slice(), "error": error, "incomplete_details": null,
            "tools": [], "tool_choice": "none", "parallel_tool_calls": false, "manes": { "flow": self.flow },
            "metadata": self.echo.get("metadata").and_then(Value::as_object).cloned().unwrap_or_default(), "background": self.is_background(),
            "previous_response_id": self.echo.get("previous_response_id"), "conversation": self.echo.get("conversation"),
            "usage": {
                "input_tokens": input, "output_tokens": written, "total_tokens": input + written,
                "input_tokens_details": { "cached_tokens": 0, "cache_write_tokens": 0 }, "output_tokens_details": { "reasoning_tokens": 0 },
            },
        })
    }

    fn emit(&mut self, kind: &str, key: &str, value: Value) {
        let (kind, number) = (format!("response.{kind}"), self.sequence);
        self.sequence = number.saturating_add(1);
        if number < self.first_wanted {
            return;
        }
        let event = match key {
            "response" => json!({ "type": kind, "sequence_number": number, key: value }),
            _ => json!({
                "type": kind, "sequence_number": number, key: value,
                "item_id": format!("msg_{}", self.flow), "output_index": 0, "content_index": 0, "logprobs": [],
            }),
        };
        self.frames += &named_frame(&kind, &event);
    }

    /// Each message of the run begins a paragraph. `None` stands for a text of the host.
    fn say(&mut self, message: Option<u64>, text: &str) {
        let is_new = std::mem::replace(&mut self.last, message) != message && !self.text.is_empty();
        let delta = [if is_new { "\n\n" } else { "" }, text].concat();
        self.text += &delta;
        self.send(&delta);
    }

    fn send(&mut self, text: &str) {
        if !self.is_background() {
            return self.emit("output_text.delta", "delta", text.into());
        }
        for character in text.chars() {
            self.unsent.push(character);
            if !character.is_alphanumeric() || self.unsent.len() >= WORD_BYTES {
                self.end_word();
            }
        }
    }

    fn end_word(&mut self) {
        let word = std::mem::take(&mut self.unsent);
        if !word.is_empty() {
            self.emit("output_text.delta", "delta", word.into());
        }
    }

    /// Sends the whole text again, to a client whose earlier events may have had another one.
    fn begin_again(&mut self) {
        self.sequence = std::mem::take(&mut self.first_wanted);
        self.unsent.clear();
        self.send(&format!("\n\n{WITHDRAWN}\n\n{}", self.text));
    }

    fn close(&mut self, status: &str) {
        self.end_word();
        self.emit("output_text.done", "text", json!(self.text));
        self.emit("content_part.done", "part", self.part());
        self.emit(
            "output_item.done",
            "item",
            self.item("completed", &[self.part()]),
        );
        self.emit("completed", "response", self.object(status));
    }

    fn add(&mut self, event: RunEvent) {
        match event {
            RunEvent::Start { .. } if self.sequence == 0 => {
                self.emit("created", "response", self.object("in_progress"));
                self.emit("output_item.added", "item", self.item("in_progress", &[]));
                self.emit("content_part.added", "part", self.part());
            }
            RunEvent::Text { message, text, .. } => self.say(Some(message), &text),
            RunEvent::Message { .. } => self.end_word(),
            RunEvent::Withdraw { .. } => self.say(None, WITHDRAWN),
            RunEvent::End(end) => match failure(self.end.insert(end)) {
                Some(error) => self.frames += &error_frame(&error),
                None => self.close("completed"),
            },
            _ => {}
        }
    }
}

impl Protocol for Reply {
    fn write(&mut self, run: &Run, part: Result<Part, RouteError>) -> String {
        if self.first_wanted > self.sequence.max(FIRST_DELTA) && !run.is_repeatable() {
            self.begin_again();
        }
        match part {
            Ok(Part::Events(events)) => self
                .replies
                .of(run.reply(), events)
                .into_iter()
                .for_each(|event| self.add(event)),
            Ok(Part::WaitsForPeople) => {
                self.say(None, &run.waiting());
                self.close("in_progress");
            }
            Err(RouteError(error)) => return error_frame(&error),
        }
        std::mem::take(&mut self.frames)
    }
}
