//! OpenAI's Responses. A response is a flow, and responses that follow each other share a thread.

use super::chat::{Replies, WAITING, WITHDRAWN, malformed, named_frame};
use super::follow::{Part, Run};
use super::messages::{Chat, first_text, role};
use super::openai::{NO_CALLS, UNFINISHED, WAIT_MAX, demands_call, may_retry, with_error_body};
use super::sending::Sending;
use super::transcript::Answer;
use super::{Protocol, keep_alive, retries, stream};
use crate::error::RouteError;
use crate::json::Json;
use crate::principal::Principal;
use crate::state::HostState;
use axum::extract::{Path, State};
use axum::response::{IntoResponse as _, Response};
use http::HeaderMap;
use manes_api::{ApiError, ErrorCode, RunEnd, RunEvent};
use manes_engine::content::turn::Follows;
use manes_format::ids::FlowId;
use manes_runtime::turns::{self, TURNS_MAX, Turn};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::timeout;

pub(crate) const PATH: &str = "/v1/responses";

/// A request of OpenAI's Responses. Other keys, such as `temperature` and `tools`, are ignored, because the manifest sets them.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct ResponseRequest {
    /// The topic.
    model: String,
    /// A text, or a list of messages that ends with one of the user.
    input: Value,
    /// It counts as a system message.
    instructions: Option<String>,
    /// The response that this one follows.
    previous_response_id: Option<String>,
    /// The thread, as a name or as an object with `id`.
    conversation: Value,
    /// Its key `thread` also names the thread.
    metadata: Value,
    /// With false, the response begins no thread. The ledger records it all the same.
    store: Option<bool>,
    /// The user for whom the flow runs.
    user: Option<String>,
    /// Newer clients name the user with this key.
    safety_identifier: Option<String>,
    /// True for server-sent events.
    stream: Option<bool>,
    /// True if the answer does not wait for the flow.
    background: Option<bool>,
    /// Only `auto` and `none` are possible.
    tool_choice: Value,
    /// Only the format `text` is possible.
    text: Value,
}

impl ResponseRequest {
    async fn message(self, state: &HostState, client: &Principal) -> Result<Sending, RouteError> {
        if demands_call(&self.tool_choice) {
            return Err(malformed(NO_CALLS));
        }
        if first_text(&self.text, &["/format/type"]).is_some_and(|format| format != "text") {
            return Err(malformed(
                "the agent decides about the form of its answer; remove `text.format`",
            ));
        }
        let mut items = match self.input {
            Value::Array(items) => items,
            text => vec![json!({ "role": "user", "content": text })],
        };
        // Vercel's client sends the ids of earlier answers instead of their texts.
        let repeats_messages = self.previous_response_id.is_none();
        let mut previous = self.previous_response_id;
        for item in items
            .iter_mut()
            .filter(|item| first_text(item, &["/type"]) == Some("item_reference"))
        {
            previous = first_text(item, &["/id"]).map(str::to_owned);
            *item = json!({ "role": "assistant", "content": "" });
        }
        items.splice(
            ..0,
            self.instructions
                .map(|text| json!({ "role": "system", "content": text })),
        );
        let conversation = first_text(&self.conversation, &["", "/id"]);
        let mut message = Sending {
            chat: Chat::read(&items)?,
            topic: self.model,
            user: self.user.or(self.safety_identifier),
            thread: conversation
                .or_else(|| first_text(&self.metadata, &["/thread"]))
                .map(str::to_owned),
            follows: (self.store != Some(false)).then_some(Follows::NewThread),
            ..Sending::default()
        };
        if let Some(previous) = previous {
            let turn = find(state, client, &previous).await?;
            let audience = turn.event.audience();
            message.user = client
                .user_for(message.user)
                .or_else(|| audience.user_name().map(str::to_owned));
            let is_own = message.user.as_deref() == audience.user_name()
                && turn.event.source == *client.name;
            message.thread = Some(audience.thread.filter(|_| is_own).ok_or_else(missing)?.name);
            let mut after = turn.position;
            if let Some(thread) = turn.event.thread.filter(|_| repeats_messages) {
                let all = state
                    .ledger
                    .run(move |ledger| Ok(turns::turns(ledger, thread, TURNS_MAX)?))
                    .await?;
                after = skip_stopped(&all, &turn, &mut items);
                message.chat = Chat::read(&items)?;
            }
            (message.follows, message.chat) =
                (Some(Follows::Turn(Some(after))), message.chat.joined());
        } else if conversation.is_some() {
            (message.follows, message.chat) = (Some(Follows::Latest), message.chat.joined());
        }
        Ok(message)
    }
}

/// Removes the unanswered messages that have had their turn after `answered`, and returns the position of the last such turn.
/// As a part of the new message, a request that the user has stopped would be carried out after all.
fn skip_stopped(all: &[Turn], answered: &Turn, items: &mut Vec<Value>) -> u64 {
    let first = items
        .iter()
        .rposition(|item| role(item) != Some("user"))
        .map_or(0, |place| place + 1);
    let mut after = answered.position;
    while let Some([item, _, ..]) = items.get(first..)
        && let Ok(sent) = Chat::read(std::slice::from_ref(item))
        && let Some(turn) = all.iter().rfind(|turn| {
            let (text, bytes) = (
                turn.text(),
                turn.mark.as_ref().and_then(|mark| mark.text_bytes),
            );
            turn.position > after
                && turn.event.source == answered.event.source
                && text.get(..bytes.unwrap_or(text.len())) == Some(&sent.text)
                && turns::line(all, Some(turn.position)).any(|earlier| earlier.position == after)
        })
    {
        after = turn.position;
        items.remove(first);
    }
    after
}

fn missing() -> RouteError {
    RouteError::new(
        ErrorCode::NotFound,
        "that response was not stored for this user, or was erased",
    )
}

/// The turn of a response, or of a message in it.
async fn find(state: &HostState, client: &Principal, id: &str) -> Result<Turn, RouteError> {
    let (client, flow) = (
        client.clone(),
        id.split('_').nth(1).ok_or_else(missing)?.to_owned(),
    );
    state
        .ledger
        .run(move |ledger| Turn::of(&client.find_flow(ledger, &flow)?.1).ok_or_else(missing))
        .await
}

pub(crate) async fn create(
    State(state): State<HostState>,
    client: Principal,
    headers: HeaderMap,
    Json(request): Json<ResponseRequest>,
) -> Result<Response, RouteError> {
    let (streams, is_background) = (
        request.stream == Some(true),
        request.background == Some(true),
    );
    let message = request.message(&state, &client).await?;
    let topic = message.topic.clone();
    let mut run = message.send(state.clone(), client, &headers).await?;
    let mut reply = Reply::new(run.flow(), topic, state.host.now_ns());
    if streams {
        let run = run
            .stop_for_people()
            .cancel_on_leaving(!is_background && !retries::has_key(&headers));
        return Ok(stream::<Value>(run, reply).into_response());
    }
    if is_background {
        return Ok(Json(reply.object("in_progress")).into_response());
    }
    let answer = async move {
        let (text, status) = match timeout(WAIT_MAX, run.finish()).await {
            Ok(Ok(Some(end))) if let Some(error) = failure(&end) => {
                return RouteError(error).into_response();
            }
            Ok(Ok(Some(end))) => (reply.end.insert(end).text.clone(), "completed"),
            Ok(Ok(None)) => (WAITING.to_owned(), "in_progress"),
            Err(_) => (UNFINISHED.to_owned(), "in_progress"),
            Ok(Err(error)) => {
                return ([("x-should-retry", may_retry(&headers).to_string())], error)
                    .into_response();
            }
        };
        reply.text = text;
        Json(reply.object(status)).into_response()
    };
    Ok(
        keep_alive::respond(state.host.manifest().keep_alive, async {
            with_error_body(answer.await)
        })
        .await,
    )
}

pub(crate) async fn show(
    State(state): State<HostState>,
    client: Principal,
    Path(id): Path<String>,
) -> Result<Json<Value>, RouteError> {
    let (Turn { event, .. }, manifest) = (find(&state, &client, &id).await?, state.host.manifest());
    let mut reply = Reply::new(event.flow, event.topic, event.time_ns);
    let answer = state
        .ledger
        .run(move |ledger| Answer::read(ledger, &manifest, &client, event.flow))
        .await?;
    let (text, status) = match &answer.end {
        Some(RunEnd {
            error: None, text, ..
        }) => (text.as_str(), "completed"),
        _ if answer.was_cancelled => ("", "cancelled"),
        Some(_) => ("", "failed"),
        None if answer.waits_for_people => (WAITING, "in_progress"),
        None => ("", "in_progress"),
    };
    (reply.text, reply.end) = (text.to_owned(), answer.end);
    Ok(Json(reply.object(status)))
}

pub(crate) async fn cancel(
    state: State<HostState>,
    client: Principal,
    id: Path<String>,
) -> Result<Json<Value>, RouteError> {
    let flow = find(&state, &client, &id).await?.event.flow;
    super::cancel(&state, &client, flow).await?;
    show(state, client, id).await
}

fn failure(end: &RunEnd) -> Option<ApiError> {
    Some(ApiError::new(
        end.code.unwrap_or(ErrorCode::Refused),
        end.error.clone()?,
    ))
}

/// OpenAI's clients raise an error only for the key `error`.
pub(super) fn error_frame(ApiError { code, message }: &ApiError) -> String {
    let error = json!({ "type": code, "code": code, "message": message, "param": null });
    named_frame(
        "error",
        &json!({ "type": "error", "sequence_number": 0, "code": code, "message": message, "param": null, "error": error }),
    )
}

/// A response. All its text is one message.
#[derive(Debug, Default)]
struct Reply {
    flow: FlowId,
    model: String,
    created: u64,
    replies: Replies,
    text: String,
    /// The message of the run to which the last text belongs.
    last: Option<u64>,
    end: Option<RunEnd>,
    sequence: u64,
    frames: String,
}

impl Reply {
    fn new(flow: FlowId, model: String, time_ns: u64) -> Self {
        Self {
            flow,
            model,
            created: time_ns / 1_000_000_000,
            ..Self::default()
        }
    }

    fn part(&self) -> Value {
        json!({ "type": "output_text", "text": self.text, "annotations": [], "logprobs": [] })
    }

    fn item(&self, status: &str, content: &[Value]) -> Value {
        json!({ "type": "message", "id": format!("msg_{}", self.flow), "role": "assistant", "status": status, "content": content })
    }

    fn object(&self, status: &str) -> Value {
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
            "usage": {
                "input_tokens": input, "output_tokens": written, "total_tokens": input + written,
                "input_tokens_details": { "cached_tokens": 0, "cache_write_tokens": 0 }, "output_tokens_details": { "reasoning_tokens": 0 },
            },
        })
    }

    fn emit(&mut self, kind: &str, key: &str, value: Value) {
        let (kind, number) = (format!("response.{kind}"), self.sequence);
        let event = match key {
            "response" => json!({ "type": kind, "sequence_number": number, key: value }),
            _ => json!({
                "type": kind, "sequence_number": number, key: value,
                "item_id": format!("msg_{}", self.flow), "output_index": 0, "content_index": 0, "logprobs": [],
            }),
        };
        self.frames += &named_frame(&kind, &event);
        self.sequence += 1;
    }

    /// Each message of the run begins a paragraph. `None` stands for a text of the host.
    fn say(&mut self, message: Option<u64>, text: &str) {
        let is_new = std::mem::replace(&mut self.last, message) != message && !self.text.is_empty();
        let delta = [if is_new { "\n\n" } else { "" }, text].concat();
        self.text += &delta;
        self.emit("output_text.delta", "delta", delta.into());
    }

    fn close(&mut self, status: &str) {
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
            RunEvent::Start { .. } => {
                self.emit("created", "response", self.object("in_progress"));
                self.emit("output_item.added", "item", self.item("in_progress", &[]));
                self.emit("content_part.added", "part", self.part());
            }
            RunEvent::Text { message, text, .. } => self.say(Some(message), &text),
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
        match part {
            Ok(Part::Events(events)) => self
                .replies
                .of(run.reply(), events)
                .into_iter()
                .for_each(|event| self.add(event)),
            Ok(Part::WaitsForPeople) => {
                self.say(None, WAITING);
                self.close("in_progress");
            }
            Err(RouteError(error)) => return error_frame(&error),
        }
        std::mem::take(&mut self.frames)
    }
}
