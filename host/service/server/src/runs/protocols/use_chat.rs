//! The stream of UI messages that `useChat` of Vercel's AI SDK reads. A chat is a thread.

use crate::error::RouteError;
use crate::json::Json;
use crate::principal::Principal;
use crate::runs::chat::{Replies, frames, malformed, waiting};
use crate::runs::follow::{Part, Run};
use crate::runs::messages::{Chat, first_text};
use crate::runs::sending::Sending;
use crate::runs::transcript::{Answer, Item, Transcript};
use crate::runs::{Protocol, rejoin, retries, stream};
use crate::state::HostState;
use axum::extract::{Path, State};
use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, StatusCode};
use manes_api::{ApiError, RunEnd, RunEvent};
use manes_policy::marks::WITHDRAWN;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

/// A request of `useChat`. Other keys are ignored.
#[derive(Debug, Deserialize, JsonSchema)]
pub(crate) struct UseChatRequest {
    /// The thread.
    id: String,
    /// The conversation. Its last message is the user's, and becomes the data of the event.
    messages: Vec<Value>,
    /// True if the turn goes on after the client has closed the stream.
    #[serde(default)]
    resumable: bool,
}

/// Removes the `data-*` parts of a message. They are for the page, and the AI SDK gives them to no model either.
fn take_data(message: &mut Value) -> Vec<Value> {
    let is_data = |part: &mut Value| {
        first_text(part, &["/type"]).is_some_and(|kind| kind.starts_with("data-"))
    };
    let parts = message.get_mut("parts").and_then(Value::as_array_mut);
    parts.map_or_else(Vec::new, |parts| parts.extract_if(.., is_data).collect())
}

pub(crate) async fn send(
    State(state): State<HostState>,
    client: Principal,
    Path(topic): Path<String>,
    headers: HeaderMap,
    Json(mut request): Json<UseChatRequest>,
) -> Result<Response, RouteError> {
    let mut data: Vec<_> = request.messages.iter_mut().map(take_data).collect();
    let data = data.pop().filter(|parts| !parts.is_empty());
    let chat = Chat::read(&request.messages)?;
    if data.is_some() && chat.text.is_empty() && chat.files.is_empty() {
        return Err(malformed(
            "the last message needs a text or a file, because agents do not get its `data-*` parts",
        ));
    }
    let message = Sending {
        chat,
        echo: json!({ "parts": data }),
        topic,
        thread: Some(request.id),
        ..Sending::default()
    };
    let cancels = !request.resumable && !retries::has_key(&headers);
    Ok(respond(
        message
            .send(state, client, &headers)
            .await?
            .cancel_on_leaving(cancels),
    ))
}

pub(crate) async fn resume(
    State(state): State<HostState>,
    client: Principal,
    Path((_, thread)): Path<(String, String)>,
) -> Result<Response, RouteError> {
    let last = Transcript::read(&state, &client, &thread, false)
        .await?
        .exchanges
        .pop();
    let lacking = last.filter(|last| {
        state
            .owed_answers
            .claim(last.turn.event.flow, last.answer.end.is_none())
    });
    Ok(match lacking {
        Some(open) => respond(rejoin(state, client, open.turn.event.flow.to_string()).await?),
        None => {
            crate::absence::check(&**state.host.ledger()).await?;
            StatusCode::NO_CONTENT.into_response()
        }
    })
}

pub(crate) async fn messages(
    State(state): State<HostState>,
    client: Principal,
    Path((_, thread)): Path<(String, String)>,
) -> Result<Json<Vec<Value>>, RouteError> {
    let transcript = Transcript::read(&state, &client, &thread, true).await?;
    let mut messages = Vec::new();
    for exchange in transcript.line(transcript.exchanges.last()) {
        let files = transcript.files_of(exchange).into_iter().map(|file| {
            json!({ "type": "file", "mediaType": file.media_type, "url": format!("data:{};base64,{}", file.media_type, file.data) })
        });
        let data = exchange.turn.echo().remove("parts").unwrap_or_default();
        let parts: Value = files
            .chain([json!({ "type": "text", "text": exchange.text().0 })])
            .chain(data.as_array().into_iter().flatten().cloned())
            .collect();
        messages.push(json!({ "id": exchange.id(), "role": "user", "parts": parts }));
        // An open answer arrives through `resume`.
        let Answer { items, end, .. } = &exchange.answer;
        match end {
            Some(_) => state.owed_answers.delivered(exchange.turn.event.flow),
            None => state.owed_answers.left_out(exchange.turn.event.flow),
        }
        if end.is_some() && !items.is_empty() {
            let parts: Value = items.iter().map(part).collect();
            messages.push(
                json!({ "id": exchange.turn.event.flow, "role": "assistant", "parts": parts }),
            );
        }
    }
    Ok(Json(messages))
}

fn part(item: &Item) -> Value {
    match item {
        Item::Text { text, .. } => json!({ "type": "text", "text": text }),
        Item::Tool {
            id,
            name,
            arguments,
            result,
        } => {
            let (state, key, text) = outcome(result.as_ref());
            json!({ "type": "dynamic-tool", "toolName": name, "toolCallId": id, "input": arguments, "state": state, key: text })
        }
    }
}

/// The state of a call that has ended, and the key and value of its result.
fn outcome(result: Option<&Result<String, String>>) -> (&'static str, &'static str, &str) {
    match result {
        Some(Ok(text)) => ("output-available", "output", text),
        Some(Err(why)) => ("output-error", "errorText", why),
        None => ("output-error", "errorText", "the outcome is unknown"),
    }
}

fn respond(run: Run) -> Response {
    (
        [("x-vercel-ai-ui-message-stream", "v1")],
        stream::<Value>(run, UiMessage::default()),
    )
        .into_response()
}

pub(crate) fn error_frame(error: &ApiError) -> String {
    frames([json!({ "type": "error", "errorText": error.message }).to_string()].into_iter())
}

#[derive(Debug, Default)]
struct UiMessage {
    replies: Replies,
    answer: Answer,
    /// The id of the text that the client still extends.
    open: Option<String>,
    chunks: Vec<Value>,
}

impl UiMessage {
    fn text(&mut self, id: &str, text: &str) {
        if self.open.as_deref() != Some(id) {
            self.close();
            self.open = Some(id.to_owned());
            self.chunks.push(json!({ "type": "text-start", "id": id }));
        }
        self.chunks
            .push(json!({ "type": "text-delta", "id": id, "delta": text }));
    }

    fn close(&mut self) {
        self.chunks.extend(
            self.open
                .take()
                .map(|id| json!({ "type": "text-end", "id": id })),
        );
    }

    fn note(&mut self, text: &str) {
        self.text("note", text);
        self.close();
    }

    fn add(&mut self, event: &RunEvent) {
        match (self.answer.apply(event), event) {
            (Some((Item::Text { id, .. }, _)), RunEvent::Text { text, .. }) => {
                let id = id.clone();
                self.text(&id, text);
            }
            (
                Some((
                    Item::Tool {
                        id,
                        name,
                        arguments,
                        result,
                    },
                    is_new,
                )),
                _,
            ) => {
                // Without `providerExecuted`, a page would try to run the tool itself.
                self.chunks.extend(is_new.then(|| json!({
                    "type": "tool-input-available", "toolCallId": id, "toolName": name, "input": arguments,
                    "dynamic": true, "providerExecuted": true,
                })));
                let (state, key, text) = outcome(result.as_ref());
                self.chunks.extend(result.is_some().then(|| json!({ "type": format!("tool-{state}"), "toolCallId": id, key: text, "dynamic": true })));
            }
            (_, RunEvent::Start { flow }) => self
                .chunks
                .push(json!({ "type": "start", "messageId": flow })),
            (_, RunEvent::Message { .. }) => self.close(),
            (_, RunEvent::Withdraw { .. }) => self.note(WITHDRAWN),
            (_, RunEvent::Approval { input, .. }) => self.note(&waiting(input.as_deref())),
            (
                _,
                RunEvent::End(RunEnd {
                    error: Some(why), ..
                }),
            ) => self
                .chunks
                .push(json!({ "type": "error", "errorText": why })),
            (_, RunEvent::End(_)) => self.chunks.push(json!({ "type": "finish" })),
            _ => {}
        }
    }
}

impl Protocol for UiMessage {
    fn write(&mut self, run: &Run, part: Result<Part, RouteError>) -> String {
        match part {
            Ok(Part::Events(events)) => self
                .replies
                .of(run.reply(), events)
                .iter()
                .for_each(|event| self.add(event)),
            Ok(Part::WaitsForPeople) => {}
            Err(RouteError(error)) => return error_frame(&error),
        }
        let done = self.answer.end.is_some().then(|| "[DONE]".to_owned());
        frames(
            self.chunks
                .drain(..)
                .map(|chunk| chunk.to_string())
                .chain(done),
        )
    }
}
