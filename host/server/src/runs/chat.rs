//! The messages that a chat client sends, and the part of a run that it shows.

use super::follow::Run;
use crate::error::RouteError;
use manes_api::{ErrorCode, RunEnd, RunEvent};
use manes_runtime::query::Cursor;
use serde_json::{Value as Json, json};
use std::collections::{HashMap, HashSet};

/// The size of the newest earlier messages that an event gets.
const HISTORY_BYTES_MAX: usize = 256 << 10;
/// The mark for protocols that cannot take text back.
pub(super) const WITHDRAWN: &str = "[The text above is withdrawn.]";
/// The id of the message with the results. No record of a call has this position.
const RESULT: u64 = 0;

/// The messages of a request.
#[derive(Debug, PartialEq, Eq)]
pub struct Chat {
    /// The last message.
    pub text: String,
    /// The earlier texts, as a JSON list of `role` and `content`. `None` if there are none.
    pub history: Option<String>,
}

/// The text of a message, in the form that OpenAI and AG-UI share. `None` if it has another part.
fn text(message: &Json) -> Option<String> {
    let part = |part: &Json| {
        Some(
            part.get("text")
                .filter(|_| part.get("type") == Some(&json!("text")))?
                .as_str()?
                .to_owned(),
        )
    };
    match message.get("content")? {
        Json::String(text) => Some(text.clone()),
        Json::Array(parts) => Some(
            parts
                .iter()
                .map(part)
                .collect::<Option<Vec<_>>>()?
                .join("\n"),
        ),
        _ => None,
    }
}

fn role(message: &Json) -> Option<&str> {
    message.get("role")?.as_str()
}

impl Chat {
    /// Reads the messages of OpenAI's chat completions or of AG-UI.
    ///
    /// # Errors
    /// The last message is not a text of the user.
    pub fn read(messages: &[Json]) -> Result<Self, &'static str> {
        let (last, earlier) = messages
            .split_last()
            .filter(|(last, _)| role(last) == Some("user"))
            .ok_or("the last message needs the role `user`")?;
        let mut bytes = 0;
        let entries = earlier.iter().rev().filter_map(|message| {
            let role = role(message)
                .filter(|role| matches!(*role, "system" | "developer" | "user" | "assistant"))?;
            let text = text(message)?;
            let valid = text.rsplit_once(WITHDRAWN).filter(|_| role == "assistant");
            let text = valid.map_or(text.as_str(), |(_, valid)| valid.trim_start());
            Some(json!({ "role": role, "content": text }).to_string())
        });
        let fits = |entry: &String| {
            bytes += entry.len() + 1;
            bytes < HISTORY_BYTES_MAX
        };
        let mut entries: Vec<String> = entries.take_while(fits).collect();
        entries.reverse();
        Ok(Self {
            text: text(last)
                .ok_or("agents get only text, and the last message has other content or none")?,
            history: (!entries.is_empty()).then(|| format!("[{}]", entries.join(","))),
        })
    }
}

/// Server-sent events that have nothing but data.
pub(super) fn frames(data: impl Iterator<Item = String>) -> String {
    data.map(|data| ["data: ", &data, "\n\n"].concat())
        .collect()
}

pub(super) fn malformed(why: &str) -> RouteError {
    RouteError::new(ErrorCode::Malformed, why)
}

/// Narrows a run to the messages that are addressed to the user.
#[derive(Debug, Default)]
pub(super) struct Replies {
    /// The messages of which the client has text.
    shown: HashSet<u64>,
}

impl Replies {
    /// The events for the user. Text that these events withdraw again is left out.
    pub(super) fn of(&mut self, run: &Run, events: Vec<(Cursor, RunEvent)>) -> Vec<RunEvent> {
        let mut withdrawn_at = HashMap::new();
        for (place, (_, event)) in events.iter().enumerate() {
            if let RunEvent::Withdraw { messages } = event {
                withdrawn_at.extend(messages.iter().map(|message| (*message, place)));
            }
        }
        let mut kept = Vec::new();
        for (place, (_, mut event)) in events.into_iter().enumerate() {
            let is_kept = match &mut event {
                RunEvent::Text { message, reply, .. } => {
                    let is_kept = *reply && withdrawn_at.get(message) < Some(&place);
                    self.shown.extend(is_kept.then_some(*message));
                    is_kept
                }
                RunEvent::Message { message } => self.shown.contains(message),
                RunEvent::Withdraw { messages } => {
                    messages.retain(|message| self.shown.remove(message));
                    !messages.is_empty()
                }
                RunEvent::End(end) => {
                    kept.extend(result(run.reply(), end));
                    true
                }
                _ => true,
            };
            kept.extend(is_kept.then_some(event));
        }
        kept
    }
}

/// The events after which the user has the results of a flow, and no reply of a model that its agent has replaced.
fn result(reply: Option<(u64, &str)>, end: &RunEnd) -> Vec<RunEvent> {
    let mut events = Vec::new();
    if end.error.is_some() || end.text.is_empty() {
        return events;
    }
    let mut text = end.text.as_str();
    if let Some((message, reply)) = reply {
        let added = text.trim().strip_prefix(reply.trim());
        match added.filter(|added| added.is_empty() || added.starts_with('\n')) {
            Some(added) => text = added.trim_start(),
            // The result has the reply in a field, so the reply still counts.
            None if has_field(text, reply) => {}
            None => events.push(RunEvent::Withdraw {
                messages: vec![message],
            }),
        }
    }
    if !text.is_empty() {
        events.push(RunEvent::Text {
            message: RESULT,
            agent: String::new(),
            reply: true,
            text: text.to_owned(),
        });
        events.push(RunEvent::Message { message: RESULT });
    }
    events
}

fn has_field(json: &str, text: &str) -> bool {
    let fields = serde_json::from_str::<HashMap<String, Json>>(json).unwrap_or_default();
    fields
        .values()
        .any(|field| field.as_str().map(str::trim) == Some(text.trim()))
}
