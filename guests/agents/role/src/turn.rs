//! One turn of a conversation, as a thread stores it and as the model gets it again.

use manes_sdk::models::{self, Message, ToolCall, ToolResult};
use manes_sdk::tools::Tool;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The longest id of a call that OpenAI takes.
const ID_BYTES_MAX: usize = 40;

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
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Call {
    /// The model's id, with which the provider has cached the call. Empty if other providers would refuse it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) id: String,
    /// True if the model has made it together with the call before.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_parallel: bool,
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
            self.calls
                .extend(step.calls.iter().enumerate().map(|(place, call)| Call {
                    id: if is_plain(&call.id) {
                        call.id.clone()
                    } else {
                        String::new()
                    },
                    is_parallel: place > 0,
                    text: std::mem::take(&mut text),
                    name: call.name.clone(),
                    arguments: call.arguments.clone(),
                    result: results.next().unwrap_or_default(),
                }));
        }
        self
    }
}

fn is_plain(id: &str) -> bool {
    id.len() <= ID_BYTES_MAX
        && id
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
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
    let (mut messages, mut ids) = (Vec::new(), BTreeSet::new());
    for turn in turns {
        messages.push(Message::User(or(&turn.question, "(no text)").to_owned()));
        let mut text = String::new();
        for together in turn.calls.chunk_by(|_, next| next.is_parallel) {
            let (mut calls, mut results) = (Vec::new(), Vec::new());
            for call in together {
                text += &call.text;
                if tools.iter().all(|tool| tool.name != call.name) {
                    text += &call.as_note();
                    continue;
                }
                // Some servers repeat their ids, and Mistral takes only nine letters and digits.
                let (mut id, mut spare) = (call.id.clone(), messages.len());
                while id.is_empty() || !ids.insert(id.clone()) {
                    (id, spare) = (format!("h{spare:08}"), spare + 1);
                }
                calls.push(call.with_id(&id));
                let text = call.result.clone();
                results.push(Message::Tool(ToolResult { id, text }));
            }
            if !calls.is_empty() {
                messages.push(said(std::mem::take(&mut text), calls));
                messages.append(&mut results);
            }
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
