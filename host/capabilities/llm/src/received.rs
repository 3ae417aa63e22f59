//! An answer while it arrives. Each format adds its frames to the same value.

use crate::calls::{CallAssembly, CallPiece};
use crate::error::{EndpointError, Meaning};
use crate::prompt::{Entry, Prompt, StatePart, TurnState};
use crate::types::{Turn, Usage};
use manes_engine::content::json_text::restored;
use manes_engine::content::thoughts::{ThoughtFilter, without_thoughts};
use serde_json::Value as Json;

/// Bytes that count as one token, if a server does not report the number of tokens.
pub(crate) const TOKEN_BYTES: u64 = 4;

/// The reason why an answer has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Ending {
    /// The model has finished, with or without calls.
    Complete,
    /// The answer has reached its limit, or the end of the context.
    Length,
    /// The model has refused, or the provider has withheld something.
    Filtered,
    /// The provider cannot read a call that the model wrote, for this reason.
    BrokenCall(String),
    /// The provider has named another reason, or none.
    Other(String),
}

impl Ending {
    /// Reads a reason in the words of any provider.
    pub(crate) fn named(reason: &str) -> Self {
        match reason.to_ascii_lowercase().as_str() {
            "stop" | "end_turn" | "stop_sequence" | "tool_calls" | "tool_call" | "tool_use"
            | "function_call" | "eos" | "eos_token" | "end" | "complete" | "completed" => {
                Self::Complete
            }
            "length"
            | "max_tokens"
            | "max_output_tokens"
            | "model_length"
            | "error_limit"
            | "model_context_window_exceeded" => Self::Length,
            "content_filter"
            | "content_filtered"
            | "refusal"
            | "safety"
            | "sensitive"
            | "recitation"
            | "blocklist"
            | "prohibited_content"
            | "spii"
            | "image_safety"
            | "image_prohibited_content"
            | "image_recitation"
            | "model_armor"
            | "error_toxic"
            | "guardrail_intervened" => Self::Filtered,
            "malformed_function_call"
            | "malformed_tool_use"
            | "malformed_model_output"
            | "unexpected_tool_call" => Self::BrokenCall(reason.to_owned()),
            _ => Self::Other(reason.to_owned()),
        }
    }
}

/// An answer of a model.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct EndpointAnswer {
    pub(crate) turn: Turn,
    pub(crate) ending: Ending,
    pub(crate) usage: Usage,
}

/// The parts of an answer so far.
#[derive(Debug, Default)]
pub(crate) struct Received {
    pub(crate) text: String,
    /// Reasoning that the server needs back as text.
    pub(crate) reasoning: String,
    /// The size of other reasoning.
    pub(crate) thought_bytes: usize,
    /// Reasoning in the provider's own form.
    pub(crate) state: Vec<StatePart>,
    /// See [`TurnState::places`].
    pub(crate) places: Vec<(usize, usize)>,
    /// Messages that only comment on the work. They become the text of an answer that has no other.
    pub(crate) commentary: String,
    /// True while such a message arrives.
    pub(crate) is_commenting: bool,
    pub(crate) calls: CallAssembly,
    pub(crate) usage: Usage,
    pub(crate) ending: Option<Ending>,
    /// True if the server reported a failure without its reason, which may still follow.
    pub(crate) has_failed: bool,
    pub(crate) is_of_llama_cpp: bool,
    /// True if the server has said that nothing follows.
    pub(crate) is_over: bool,
    /// True if the reason for the end says that the answer has calls.
    announces_calls: bool,
    shown: ThoughtFilter,
}

impl Received {
    pub(crate) fn new(prompt: &Prompt) -> Self {
        Self {
            calls: CallAssembly::new(prompt.tools.iter().map(|tool| tool.name.clone())),
            ..Self::default()
        }
    }

    /// The part of the answer's text that has arrived since the last call.
    pub(crate) fn new_text(&mut self) -> &str {
        self.shown.next(&self.text)
    }

    /// Notes a reason. Some gateways end each stream with "stop", also after another reason.
    pub(crate) fn end(&mut self, reason: &str) {
        self.announces_calls |= ["tool_calls", "tool_use", "function_call"].contains(&reason);
        if !reason.is_empty()
            && self
                .ending
                .as_ref()
                .is_none_or(|known| *known == Ending::Complete)
        {
            self.ending = Some(Ending::named(reason));
        }
    }

    /// Ends the answer if `error` is a mistake of the model, which it can correct.
    ///
    /// # Errors
    /// Any other error.
    pub(crate) fn end_with(&mut self, error: EndpointError) -> Result<(), EndpointError> {
        if error.meaning != Some(Meaning::BrokenCall) {
            return Err(error);
        }
        self.ending = Some(Ending::BrokenCall("the provider cannot read it".to_owned()));
        Ok(())
    }

    /// Adds a call that has arrived in one piece.
    pub(crate) fn add_call(&mut self, piece: CallPiece<'_>, given: Option<&Json>) {
        let arguments = &arguments(given);
        self.calls.add_whole(CallPiece { arguments, ..piece });
    }

    /// Sets the numbers of tokens. Some providers count reasoning only in the total.
    pub(crate) fn count(&mut self, usage: Usage, total: u64) {
        let output = usage.output.max(total.saturating_sub(usage.input));
        if usage.input > 0 || output > 0 {
            self.usage = Usage { output, ..usage };
        }
    }

    /// The size of everything that the model has written.
    pub(crate) fn bytes(&self) -> usize {
        self.text.len()
            + self.commentary.len()
            + self.reasoning.len()
            + self.thought_bytes
            + self.calls.bytes()
    }

    /// The whole answer.
    ///
    /// # Errors
    /// The stream has ended before the answer.
    pub(crate) fn finish(mut self, prompt: &Prompt) -> Result<EndpointAnswer, EndpointError> {
        let mut ending = match self.ending.take() {
            Some(Ending::Other(reason))
                if ["error", "insufficient_system_resource"].contains(&&*reason.to_lowercase()) =>
            {
                return Err(EndpointError::interrupted(format!(
                    "the answer ended with {reason:?}"
                )));
            }
            Some(ending) => ending,
            None if !self.is_over => {
                return Err(EndpointError::interrupted("the answer ended early"));
            }
            None if self.calls.are_complete() => Ending::Complete,
            None => Ending::Other(String::new()),
        };
        if self.usage.output == 0 {
            self.usage.output = self.bytes() as u64 / TOKEN_BYTES;
        }
        if self.places.iter().all(|place| *place == (0, 0)) {
            self.places.clear();
        }
        let mut state = TurnState {
            parts: self.state,
            places: self.places,
            model: Some(prompt.model.clone()),
            ..TurnState::default()
        };
        // Servers need the reasoning only in conversations with tools.
        if !self.reasoning.is_empty() && !prompt.tools.is_empty() {
            state.parts.push(StatePart::Reasoning(self.reasoning));
        }
        let mut turn = Turn {
            text: without_thoughts(&self.text).to_owned(),
            ..Turn::default()
        };
        let turns = prompt
            .entries
            .iter()
            .filter(|entry| matches!(entry, Entry::Assistant(_)));
        for (mut call, signature) in self.calls.finish(turns.count() + 1) {
            if !signature.is_empty() {
                state.calls.insert(call.id.clone(), vec![signature]);
            }
            call.name = prompt.names.original(&call.name);
            turn.calls.push(call);
        }
        if self.announces_calls && turn.calls.is_empty() && ending == Ending::Complete {
            ending = Ending::Other("calls of tools, although it has none".to_owned());
        }
        if !state.parts.is_empty() || !state.calls.is_empty() {
            turn.state = manes_format::json::text(&state);
        }
        Ok(EndpointAnswer {
            turn,
            ending,
            usage: self.usage,
        })
    }
}

/// The text of arguments that a frame has as a text or as an object.
pub(crate) fn arguments(given: Option<&Json>) -> String {
    match given {
        None | Some(Json::Null) => String::new(),
        Some(Json::String(text)) => text.clone(),
        Some(object) => restored(&object.to_string()).into_owned(),
    }
}
