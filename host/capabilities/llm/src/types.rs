//! The types of `wit/llm/llm.wit`.

use manes_engine::content::pictures;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The size of a text that has as many tokens as a large picture. Providers scale pictures down.
const PICTURE_BYTES: usize = 6_400;

/// A message of a conversation.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Message {
    System(String),
    User(String),
    Attachment(Attachment),
    Assistant(Turn),
    Tool(ToolResult),
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Attachment {
    pub(crate) media_type: String,
    pub(crate) data: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Turn {
    pub(crate) text: String,
    pub(crate) calls: Vec<ToolCall>,
    pub(crate) state: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ToolCall {
    pub(crate) id: String,
    pub(crate) name: String,
    pub(crate) arguments: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct ToolResult {
    pub(crate) id: String,
    pub(crate) text: String,
    /// The pictures to which the text refers. The host adds them.
    #[serde(skip)]
    pub(crate) pictures: Vec<Attachment>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct Tool {
    pub(crate) name: String,
    pub(crate) description: String,
    pub(crate) parameters: String,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Request {
    pub(crate) model: String,
    pub(crate) messages: Vec<Message>,
    pub(crate) tools: Vec<Tool>,
    pub(crate) schema: Option<String>,
    pub(crate) max_tokens: Option<u32>,
    pub(crate) temperature: Option<f32>,
    /// Present if the guest has sent the request in the format of a provider.
    #[serde(skip)]
    pub(crate) relayed: Option<RelayedWork>,
    /// The files to which messages of the user refer, by their ids. The host adds them.
    #[serde(skip)]
    pub(crate) files: BTreeMap<String, UserFile>,
    /// The number of messages at the end with which the host asks for a better answer.
    #[serde(skip)]
    pub(crate) corrections: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UserFile {
    /// The number of the user's messages after the last one that refers to it.
    pub(crate) age: usize,
    pub(crate) content: FileContent,
    /// What its reader has left out.
    pub(crate) warning: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum FileContent {
    Text(Arc<str>),
    Binary(Arc<Attachment>),
    /// Why the model does not get it.
    Missing(&'static str),
}

impl FileContent {
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Text(text) => text.len(),
            // A picture of few bytes can have many pixels.
            Self::Binary(file) if file.is_picture() => PICTURE_BYTES,
            Self::Binary(file) => file.data.len(),
            Self::Missing(_) => 0,
        }
    }
}

/// How much a request in the format of a provider asks of its model.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RelayedWork {
    /// The size of the body, with pictures at the size of a text that costs as much.
    pub(crate) bytes: usize,
    pub(crate) effort: Option<String>,
    pub(crate) thinking_tokens: u32,
}

impl Request {
    /// A request with a single text.
    pub(crate) fn from_prompt(model: String, prompt: String) -> Self {
        Self {
            model,
            messages: vec![Message::User(prompt)],
            ..Self::default()
        }
    }

    /// The size of its texts, tools and files in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        let messages = self.messages.iter().map(Message::bytes);
        let tools = self.tools.iter();
        let tools =
            tools.map(|tool| tool.name.len() + tool.description.len() + tool.parameters.len());
        let relayed = self.relayed.as_ref().map_or(0, |relayed| relayed.bytes);
        let files: usize = self.files.values().map(|file| file.content.bytes()).sum();
        (messages.chain(tools).sum::<usize>().max(relayed) + files) as u64
    }

    /// The bytes of its pictures that cost no tokens.
    pub(crate) fn free_picture_bytes(&self) -> usize {
        let files = self.messages.iter().flat_map(|message| match message {
            Message::Attachment(file) if file.is_picture() => std::slice::from_ref(file),
            Message::Tool(result) => &result.pictures,
            _ => &[],
        });
        files
            .map(|file| file.data.len().saturating_sub(PICTURE_BYTES))
            .sum()
    }

    /// The earlier answers of the model.
    pub(crate) fn turns(&self) -> impl DoubleEndedIterator<Item = &Turn> {
        self.messages.iter().filter_map(|message| match message {
            Message::Assistant(turn) => Some(turn),
            _ => None,
        })
    }

    /// Name of the tool whose call has this id.
    pub(crate) fn called_tool(&self, id: &str) -> Option<&str> {
        let mut calls = self.turns().rev().flat_map(|turn| &turn.calls);
        calls
            .find(|call| call.id == id)
            .map(|call| call.name.as_str())
    }
}

impl Message {
    /// Size of the content.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::System(text) | Self::User(text) => text.len(),
            Self::Attachment(file) if file.is_picture() => file.data.len().min(PICTURE_BYTES),
            Self::Attachment(file) => file.data.len(),
            Self::Assistant(turn) => {
                let calls = turn.calls.iter().map(|call| call.arguments.len());
                turn.text.len() + calls.sum::<usize>()
            }
            Self::Tool(result) => {
                result.text.len() + pictures::references(&result.text).len() * PICTURE_BYTES
            }
        }
    }
}

impl Turn {
    pub(crate) fn is_empty(&self) -> bool {
        self.calls.is_empty() && self.text.trim().is_empty()
    }

    /// The turn as text. A wrong call must not stay in a conversation without its result.
    pub(crate) fn without_calls(self) -> Self {
        let calls = self.calls.iter();
        let calls = calls.map(|call| format!("\n{} {}", call.name, call.arguments));
        Self {
            text: self.text + &calls.collect::<String>(),
            ..Self::default()
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Stop {
    Done,
    Calls,
    Length,
    Filtered,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Usage {
    pub(crate) input: u64,
    pub(crate) cached: u64,
    /// Tokens of the request that the provider has written into its cache. Only the notes of a call have them.
    #[serde(skip)]
    pub(crate) cache_write: u64,
    /// The part of them that stays in the cache for an hour.
    #[serde(skip)]
    pub(crate) long_cache_write: u64,
    pub(crate) output: u64,
    /// In millionths of a US dollar.
    pub(crate) cost: Option<u64>,
}

impl Usage {
    pub(crate) const fn add(&mut self, other: &Self) {
        self.input = self.input.saturating_add(other.input);
        self.cached = self.cached.saturating_add(other.cached);
        self.cache_write = self.cache_write.saturating_add(other.cache_write);
        self.long_cache_write = self.long_cache_write.saturating_add(other.long_cache_write);
        self.output = self.output.saturating_add(other.output);
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Reply {
    pub(crate) turn: Turn,
    pub(crate) stop: Stop,
    pub(crate) model: String,
    pub(crate) usage: Usage,
}

/// Why a request has no answer. The case `denied` is missing, because the call path creates it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ChatError {
    Budget(String),
    Invalid(String),
    Malformed(String),
    Unavailable(String),
}
