//! One turn of a conversation, as a thread stores it and as the model gets it again.

use manes_sdk::models::{self, Message, ToolCall, ToolResult};
use manes_sdk::tools::Tool;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// A question, the calls that it has led to, and its answer.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Turn {
    pub(crate) question: String,
    pub(crate) answer: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) calls: Vec<Call>,
    /// True if there was no room for its first calls.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) lacks_calls: bool,
}

/// A call of a tool. Its reasoning is not kept: that is large, and its signature breaks when earlier messages change.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Call {
    /// What the model has said before it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) text: String,
    pub(crate) name: String,
    pub(crate) arguments: String,
    pub(crate) result: String,
}

impl Turn {
    pub(crate) fn new(question: &str, answer: &str) -> Self {
        Self {
            question: question.to_owned(),
            answer: answer.to_owned(),
            ..Self::default()
        }
    }

    /// Adds the calls in these messages, whose results have the same order.
    pub(crate) fn with_calls(mut self, messages: &[Message]) -> Self {
        let mut results = messages.iter().filter_map(|message| match message {
            Message::Tool(result) => Some(result.text.clone()),
            _ => None,
        });
        for message in messages {
            let Message::Assistant(step) = message else {
                continue;
            };
            let mut text = step.text.clone();
            self.calls.extend(step.calls.iter().map(|call| Call {
                text: std::mem::take(&mut text),
                name: call.name.clone(),
                arguments: call.arguments.clone(),
                result: results.next().unwrap_or_default(),
            }));
        }
        self
    }
}

/// The turns as messages that all providers take: none is empty, the user and the model alternate, and only `tools` are called.
pub(crate) fn messages(turns: &[Turn], tools: &[Tool]) -> Vec<Message> {
    let said = |text, calls| {
        Message::Assistant(models::Turn {
            text,
            calls,
            state: String::new(),
        })
    };
    let mut messages = Vec::new();
    for turn in turns {
        messages.push(Message::User(or(&turn.question, "(no text)").to_owned()));
        let mut text = String::new();
        for call in &turn.calls {
            text += &call.text;
            if tools.iter().all(|tool| tool.name != call.name) {
                text += &call.as_note();
                continue;
            }
            // Mistral takes only ids of nine letters and digits, and some servers repeat theirs.
            let id = format!("h{:08}", messages.len());
            messages.push(said(std::mem::take(&mut text), vec![call.with_id(&id)]));
            messages.push(Message::Tool(ToolResult {
                id,
                text: call.result.clone(),
            }));
        }
        text += or(&turn.answer, "[The next message came before I answered.]");
        messages.push(said(text, Vec::new()));
    }
    messages
}

fn or<'a>(text: &'a str, instead: &'a str) -> &'a str {
    if text.trim().is_empty() {
        instead
    } else {
        text
    }
}

impl Call {
    fn with_id(&self, id: &str) -> ToolCall {
        let arguments = match serde_json::from_str(&self.arguments) {
            Ok(Value::Object(_)) => self.arguments.clone(),
            _ => json!({ "shortened": self.arguments }).to_string(),
        };
        ToolCall {
            id: id.to_owned(),
            name: self.name.clone(),
            arguments,
        }
    }

    /// The result is in quotes, so that it cannot pose as words of the model.
    fn as_note(&self) -> String {
        let Self {
            name,
            arguments,
            result,
            ..
        } = self;
        format!(
            "[I called {name} {arguments}, a tool that I no longer have. It returned: {}]\n",
            json!(result)
        )
    }
}
