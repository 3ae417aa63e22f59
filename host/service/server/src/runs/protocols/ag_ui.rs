//! AG-UI, the protocol of ready chat pages.

use crate::error::RouteError;
use crate::handlers::stream::Events;
use crate::json::Json;
use crate::principal::Principal;
use crate::runs::chat::{Replies, frames, malformed};
use crate::runs::follow::{Part, Run};
use crate::runs::messages::Chat;
use crate::runs::sending::Sending;
use crate::runs::{Protocol, retries, stream};
use crate::state::HostState;
use axum::extract::{Path, State};
use http::HeaderMap;
use manes_api::{ApiError, RunEnd, RunEvent};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::HashSet;

/// The input of a run in AG-UI. Other keys, such as `state`, `context` and `tools`, are ignored.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AgUiInput {
    /// The thread.
    thread_id: String,
    /// The id of the event. The same id starts nothing new.
    run_id: String,
    /// The conversation. Its last message is the user's, and becomes the data of the event.
    messages: Vec<Value>,
    /// Its key `user` names the user.
    #[serde(default)]
    forwarded_props: Value,
}

pub(crate) async fn run(
    State(state): State<HostState>,
    client: Principal,
    Path(topic): Path<String>,
    headers: HeaderMap,
    Json(input): Json<AgUiInput>,
) -> Result<Events<Value>, RouteError> {
    let chat = Chat::read(&input.messages)?;
    let user = match input.forwarded_props.get("user") {
        None | Some(Value::Null) => None,
        Some(Value::String(name)) => Some(name.clone()),
        Some(_) => return Err(malformed("`forwardedProps.user` needs a text")),
    };
    let message = Sending {
        chat,
        topic,
        user,
        thread: Some(input.thread_id.clone()),
        // Clients need only keep the ids of one thread apart.
        id: Some(json!([input.thread_id, input.run_id]).to_string()),
        has_instructions: true,
        ..Sending::default()
    };
    let cancels = client.sight.is_customer() && !retries::has_key(&headers);
    let run = message.send(state, client, &headers).await?;
    let protocol = AgUi {
        prefix: run.flow().to_string(),
        earlier: Value::from(input.messages).to_string(),
        thread: input.thread_id,
        run: input.run_id,
        ..AgUi::default()
    };
    Ok(stream(run.cancel_on_leaving(cancels), protocol))
}

#[derive(Debug, Default)]
struct AgUi {
    thread: String,
    run: String,
    /// The beginning of all new ids.
    prefix: String,
    replies: Replies,
    /// The messages of the request as JSON text, which takes less memory than their values.
    earlier: String,
    /// The messages of this run. The protocol takes text back only with a list of all messages.
    messages: Vec<Message>,
    /// The calls of tools that the client knows.
    calls: HashSet<u64>,
    /// Counts the texts, because a withdrawn message needs a new id.
    texts: u64,
}

#[derive(Debug)]
enum Message {
    Text {
        message: u64,
        id: String,
        text: String,
        is_open: bool,
    },
    /// A call of a tool, or its result.
    Other(Value),
}

impl AgUi {
    fn events(&mut self, event: RunEvent) -> Vec<Value> {
        let custom = |name: &str, event: &RunEvent| {
            vec![json!({ "type": "CUSTOM", "name": name, "value": event })]
        };
        match event {
            RunEvent::Start { .. } => {
                vec![json!({ "type": "RUN_STARTED", "threadId": self.thread, "runId": self.run })]
            }
            RunEvent::Text { message, text, .. } => self.text(message, &text),
            RunEvent::Message { message } => self.close(&[message]),
            RunEvent::Withdraw { messages } => self.withdraw(&messages),
            RunEvent::Tool {
                call,
                name,
                arguments,
                status,
                result,
                ..
            } => {
                let mut events = self.call(call, &name, &arguments);
                events.extend(
                    (status != "running").then(|| self.result(call, &result.unwrap_or(status))),
                );
                events
            }
            RunEvent::Approval { .. } => custom("manes.approval", &event),
            RunEvent::Answer { .. } => custom("manes.answer", &event),
            RunEvent::Retry { .. } => custom("manes.retry", &event),
            RunEvent::End(RunEnd {
                error: Some(why),
                code,
                ..
            }) => vec![json!({ "type": "RUN_ERROR", "message": why, "code": code })],
            RunEvent::End(end) => vec![
                json!({ "type": "RUN_FINISHED", "threadId": self.thread, "runId": self.run, "result": end.text }),
            ],
        }
    }

    fn text(&mut self, wanted: u64, new: &str) -> Vec<Value> {
        let content =
            |id: &str| json!({ "type": "TEXT_MESSAGE_CONTENT", "messageId": id, "delta": new });
        for known in self.messages.iter_mut().rev() {
            if let Message::Text {
                message, id, text, ..
            } = known
                && *message == wanted
            {
                text.push_str(new);
                return vec![content(id)];
            }
        }
        self.texts += 1;
        let id = format!("{}-text-{}", self.prefix, self.texts);
        let events = vec![
            json!({ "type": "TEXT_MESSAGE_START", "messageId": id, "role": "assistant" }),
            content(&id),
        ];
        self.messages.push(Message::Text {
            message: wanted,
            id,
            text: new.to_owned(),
            is_open: true,
        });
        events
    }

    fn close(&mut self, wanted: &[u64]) -> Vec<Value> {
        let close = |known: &mut Message| match known {
            Message::Text {
                message,
                id,
                is_open,
                ..
            } if wanted.contains(message) => std::mem::take(is_open)
                .then(|| json!({ "type": "TEXT_MESSAGE_END", "messageId": id })),
            _ => None,
        };
        self.messages.iter_mut().filter_map(close).collect()
    }

    fn withdraw(&mut self, withdrawn: &[u64]) -> Vec<Value> {
        let mut events = self.close(withdrawn);
        self.messages.retain(
            |known| !matches!(known, Message::Text { message, .. } if withdrawn.contains(message)),
        );
        let mut all: Vec<Value> = serde_json::from_str(&self.earlier).unwrap_or_default();
        all.extend(self.messages.iter().map(|known| match known {
            Message::Text { id, text, .. } => {
                json!({ "id": id, "role": "assistant", "content": text })
            }
            Message::Other(message) => message.clone(),
        }));
        events.push(json!({ "type": "MESSAGES_SNAPSHOT", "messages": all }));
        events
    }

    fn call(&mut self, call: u64, name: &str, arguments: &str) -> Vec<Value> {
        if !self.calls.insert(call) {
            return Vec::new();
        }
        let (id, parent) = (
            format!("{}-call-{call}", self.prefix),
            format!("{}-turn-{call}", self.prefix),
        );
        let called = json!({ "id": id, "type": "function", "function": { "name": name, "arguments": arguments } });
        self.messages.push(Message::Other(
            json!({ "id": parent, "role": "assistant", "toolCalls": [called] }),
        ));
        vec![
            json!({ "type": "TOOL_CALL_START", "toolCallId": id, "toolCallName": name, "parentMessageId": parent }),
            json!({ "type": "TOOL_CALL_ARGS", "toolCallId": id, "delta": arguments }),
            json!({ "type": "TOOL_CALL_END", "toolCallId": id }),
        ]
    }

    fn result(&mut self, call: u64, text: &str) -> Value {
        let (id, call) = (
            format!("{}-result-{call}", self.prefix),
            format!("{}-call-{call}", self.prefix),
        );
        self.messages.push(Message::Other(
            json!({ "id": id, "role": "tool", "toolCallId": call, "content": text }),
        ));
        json!({ "type": "TOOL_CALL_RESULT", "messageId": id, "toolCallId": call, "content": text, "role": "tool" })
    }
}

impl Protocol for AgUi {
    fn write(&mut self, run: &Run, part: Result<Part, RouteError>) -> String {
        let events = match part {
            Ok(Part::Events(events)) => self
                .replies
                .of(run.reply(), events)
                .into_iter()
                .flat_map(|event| self.events(event))
                .collect(),
            Ok(Part::WaitsForPeople) => Vec::new(),
            Err(RouteError(error)) => return error_frame(&error),
        };
        frames(events.iter().map(Value::to_string))
    }
}

pub(crate) fn error_frame(error: &ApiError) -> String {
    frames(
        [
            json!({ "type": "RUN_ERROR", "message": error.message, "code": error.code })
                .to_string(),
        ]
        .into_iter(),
    )
}
