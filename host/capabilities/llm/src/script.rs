//! A model that answers from a file. It needs no network and no credential, and it is not a model: each of
//! its answers is written down. Use it to try an agent, and to test its policy.
//!
//! ```toml
//! [[reply]]
//! after = "files/read"            # the last message is a result of this tool
//! calls = [{ name = "bank/pay", arguments = { amount = 5 } }]
//!
//! [[reply]]
//! when = "*invoice*"              # the last message matches this text
//! text = "Which invoice?"
//!
//! [[reply]]
//! instructions = "*reviewer*"     # the instructions of the agent match this text
//! json = { ok = true }
//!
//! [[reply]]                       # no condition: the first such reply answers the first turn
//! error = { status = 429, retry-after = 2 }
//! ```

use crate::answer;
use crate::error::EndpointError;
use crate::received::{Ending, EndpointAnswer, TOKEN_BYTES};
use crate::types::{Message, Request, ToolCall, Turn, Usage};
use manes_manifest::Manifest;
use manes_manifest::text_file::toml_error;
use serde::Deserialize;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// Number of characters of a prompt that the built-in script repeats.
const REPEATED_CHARS: usize = 80;

/// The answers of a scripted model.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Script {
    reply: Vec<ScriptedReply>,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default, rename_all = "kebab-case")]
struct ScriptedReply {
    /// The tool whose result the last message has to be. It can have wildcards.
    after: Option<String>,
    /// The text of the last message, with wildcards.
    when: Option<String>,
    /// The instructions of the agent, with wildcards.
    instructions: Option<String>,
    text: String,
    /// The text as JSON.
    json: Option<Json>,
    calls: Vec<ScriptedCall>,
    error: Option<ScriptedError>,
    /// Seconds before the answer.
    pause: f64,
}

#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
struct ScriptedCall {
    name: String,
    #[serde(default)]
    arguments: Json,
}

/// A failure of the endpoint.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct ScriptedError {
    status: u16,
    /// Seconds.
    retry_after: Option<u64>,
}

impl Script {
    /// Reads a script.
    pub(crate) fn read(manifest: &Manifest, file: &Path) -> Result<Self, String> {
        let path = manifest.resolve(file);
        let text = manifest
            .read_file(file)
            .map_err(|error| format!("failed to read the script {}: {error}", path.display()))?;
        let invalid = |error| format!("{}: {}", path.display(), toml_error(&error));
        let script = toml::from_str(&text).map_err(invalid)?;
        // An empty `text` imitates a sloppy model, but a missing one is a mistake.
        let written: BTreeMap<String, Vec<toml::Table>> = toml::from_str(&text).map_err(invalid)?;
        let answers = |reply: &toml::Table| {
            ["text", "json", "calls", "error", "pause"]
                .iter()
                .any(|key| reply.contains_key(*key))
        };
        if let Some(place) = written.values().flatten().position(|reply| !answers(reply)) {
            // The other replies still work. A call that gets this one fails as an empty answer.
            tracing::warn!(target: "manes::manifest", "{}: reply {} has no `text`, `json`, `calls` or `error`", path.display(), place + 1);
        }
        Ok(script)
    }

    /// Answers a request. In a chat of several events, each message of the user begins the script again.
    pub(crate) async fn complete(
        &self,
        request: &Request,
        is_in_chat: bool,
    ) -> Result<EndpointAnswer, EndpointError> {
        let unconditional = |reply: &&ScriptedReply| {
            let conditions = [&reply.after, &reply.when, &reply.instructions];
            conditions.into_iter().all(Option::is_none)
        };
        let newest_first = request.messages.iter().rev();
        let counted =
            newest_first.take_while(|message| !(is_in_chat && matches!(message, Message::User(_))));
        let place = counted
            .filter(|message| matches!(message, Message::Assistant(_)))
            .count();
        let reply = self
            .reply
            .iter()
            .find(|reply| !unconditional(reply) && reply.matches(request))
            .or_else(|| self.reply.iter().filter(unconditional).nth(place));
        let Some(reply) = reply else {
            let last = request
                .messages
                .last()
                .map(Message::text)
                .unwrap_or_default();
            let last: String = last.chars().take(REPEATED_CHARS).collect();
            let turn = place + 1;
            let why =
                format!("the script has no reply for turn {turn}; the last message is {last:?}");
            return Err(EndpointError::refused(why));
        };
        tokio::time::sleep(Duration::from_secs_f64(reply.pause.clamp(0.0, 3600.0))).await;
        if let Some(error) = &reply.error {
            return Err(EndpointError::from_status(
                error.status,
                error.retry_after.map(Duration::from_secs),
                "the script has an error here",
            ));
        }
        let text = match &reply.json {
            Some(json) => json.to_string(),
            None => reply.text.clone(),
        };
        let calls = reply.calls.iter().enumerate();
        let calls = calls.map(|(index, call)| ToolCall {
            id: format!("call-{}-{}", place + 1, index + 1),
            name: call.name.clone(),
            arguments: match &call.arguments {
                Json::Null => "{}".to_owned(),
                arguments => arguments.to_string(),
            },
        });
        Ok(answer(request, text, calls.collect()))
    }
}

impl ScriptedReply {
    fn matches(&self, request: &Request) -> bool {
        let (tool, text) = match request.messages.last() {
            Some(Message::Tool(result)) => (request.called_tool(&result.id), &result.text),
            Some(Message::System(text) | Message::User(text)) => (None, text),
            _ => return false,
        };
        let after = self.after.as_ref().is_none_or(|after| {
            tool.is_some_and(|tool| manes_policy::wildcard::matches_text(after, tool))
        });
        let instructions = match request.messages.first() {
            Some(Message::System(text)) => text.as_str(),
            _ => "",
        };
        let matches = |pattern: &Option<String>, text| {
            let pattern = pattern.as_ref();
            pattern.is_none_or(|pattern| manes_policy::wildcard::matches_text(pattern, text))
        };
        after && matches(&self.when, text) && matches(&self.instructions, instructions)
    }
}

/// The answer of a host without any configured model.
pub(crate) fn built_in(request: &Request) -> EndpointAnswer {
    if let Some(schema) = request
        .schema
        .as_deref()
        .and_then(|text| answer::schema(text).ok())
    {
        return answer(request, answer::example(&schema).to_string(), Vec::new());
    }
    let last = match request.messages.last() {
        Some(Message::System(text) | Message::User(text)) => text.as_str(),
        Some(Message::Tool(result)) => result.text.as_str(),
        _ => "",
    };
    let begin: String = last.chars().take(REPEATED_CHARS).collect();
    let text = format!(
        "This text comes from a script, because no model is configured. Add [model.default] to \
         manes.toml, or start a model server on this machine and run `manes apply`. Your text began with: {begin}"
    );
    answer(request, text, Vec::new())
}

fn answer(request: &Request, text: String, calls: Vec<ToolCall>) -> EndpointAnswer {
    let tokens = |bytes: usize| (bytes as u64).div_ceil(TOKEN_BYTES);
    let input = request.messages.iter().map(Message::bytes).sum();
    let called: usize = calls.iter().map(|call| call.arguments.len()).sum();
    EndpointAnswer {
        ending: Ending::Complete,
        usage: Usage {
            input: tokens(input),
            output: tokens(text.len() + called),
            ..Usage::default()
        },
        turn: Turn {
            text,
            calls,
            state: String::new(),
        },
    }
}

impl Message {
    fn text(&self) -> &str {
        match self {
            Self::System(text) | Self::User(text) => text,
            Self::Attachment(_) => "",
            Self::Assistant(turn) => &turn.text,
            Self::Tool(result) => &result.text,
        }
    }
}
