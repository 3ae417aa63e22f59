//! OpenAI's chat completions and list of models. A model is a topic.

use crate::error::RouteError;
use crate::json::Json;
use crate::principal::Principal;
use crate::runs::chat::{Replies, UNFINISHED, frames, malformed};
use crate::runs::follow::{Part, Run};
use crate::runs::messages::Chat;
use crate::runs::sending::Sending;
use crate::runs::{Protocol, keep_alive, retries, stream, topics};
use crate::state::HostState;
use axum::extract::{Path, State};
use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, HeaderValue, StatusCode};
use manes_api::{ApiError, ErrorCode, ModelList, ModelView, RunEnd, RunEvent};
use manes_policy::marks::WITHDRAWN;
use manes_policy::topic::Topic;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::time::Duration;
use tokio::time::timeout;

pub(crate) const COMPLETIONS: &str = "/v1/chat/completions";
pub(crate) const MODELS: &str = "/v1/models";
/// OpenAI's clients give up after ten minutes, and then report an error or send their request again.
pub(crate) const WAIT_MAX: Duration = Duration::from_secs(9 * 60);

pub(crate) const NO_CALLS: &str = "an agent has the tools of its manifest, and cannot call those of a client; remove `tool_choice`";

/// True if this value of `tool_choice` demands a call of the client's tools.
pub(crate) fn demands_call(choice: &Value) -> bool {
    !(choice.is_null() || choice == "auto" || choice == "none")
}

/// A request of OpenAI's chat completions. Other keys, such as `temperature`, are ignored, because the manifest sets them.
#[derive(Debug, Deserialize, JsonSchema)]
pub(crate) struct ChatRequest {
    /// The topic.
    model: String,
    /// The conversation. Its last message is the user's, and becomes the data of the event.
    messages: Vec<Value>,
    /// The user for whom the flow runs.
    user: Option<String>,
    /// Newer clients name the user with this key.
    safety_identifier: Option<String>,
    /// Its key `thread` names the thread.
    metadata: Option<Map<String, Value>>,
    /// True for server-sent events.
    stream: Option<bool>,
    /// With `include_usage`, the last chunk has the tokens of all models in the flow.
    stream_options: Option<Map<String, Value>>,
    /// Only 1 is possible.
    n: Option<u64>,
    /// The agent does not call these, because it has the tools of its manifest.
    tools: Option<Vec<Value>>,
    /// With `tools`, only `auto` and `none` are possible.
    #[serde(default)]
    tool_choice: Value,
    /// Only the type `text` is possible.
    response_format: Option<Map<String, Value>>,
}

impl ChatRequest {
    /// Refuses what would change the form of the answer.
    fn check(&self) -> Result<(), &'static str> {
        if self.n.is_some_and(|n| n != 1) {
            Err("a flow has one answer, so `n` must be 1")
        } else if self.tools.as_ref().is_some_and(|tools| !tools.is_empty())
            && demands_call(&self.tool_choice)
        {
            Err(NO_CALLS)
        } else if self
            .response_format
            .as_ref()
            .is_some_and(|format| format.get("type") != Some(&json!("text")))
        {
            Err("the agent decides about the form of its answer; remove `response_format`")
        } else {
            Ok(())
        }
    }

    fn thread(&self) -> Result<Option<String>, &'static str> {
        let thread = self
            .metadata
            .as_ref()
            .and_then(|metadata| metadata.get("thread"));
        thread
            .map(|name| {
                name.as_str()
                    .map(str::to_owned)
                    .ok_or("`metadata.thread` needs a text")
            })
            .transpose()
    }
}

pub(crate) async fn models(
    State(state): State<HostState>,
    client: Principal,
) -> Result<Json<ModelList>, RouteError> {
    let topics = topics(&state.host, &client).await?;
    let manifest = state.host.manifest();
    let grants = manifest.agent.values().flat_map(|agent| &agent.publish);
    let is_inner = |topic: &Topic| grants.clone().any(|grant| grant.matches(topic));
    let is_workflow = |topic: &&Topic| manifest.workflow.contains_key(&topic.to_string());
    let mut by_rank = topics.iter().filter(is_workflow).chain(&topics);
    let preferred = by_rank.find(|topic| !is_inner(topic)).or(topics.first());
    let model = |topic: &Topic| ModelView {
        id: topic.to_string(),
        object: "model".to_owned(),
        created: 0,
        owned_by: "manes".to_owned(),
        preferred: Some(topic) == preferred,
    };
    let data = topics.iter().map(model).collect();
    Ok(Json(ModelList {
        object: "list".to_owned(),
        data,
    }))
}

pub(crate) async fn model(
    state: State<HostState>,
    client: Principal,
    Path(id): Path<String>,
) -> Result<Json<ModelView>, RouteError> {
    let Json(ModelList { data, .. }) = models(state, client).await?;
    let found = data.into_iter().find(|model| model.id == id).map(Json);
    found.ok_or_else(|| {
        RouteError::new(
            ErrorCode::NotFound,
            "no such topic; GET /v1/models lists them",
        )
    })
}

pub(crate) async fn complete(
    State(state): State<HostState>,
    client: Principal,
    headers: HeaderMap,
    Json(request): Json<ChatRequest>,
) -> Result<Response, RouteError> {
    request.check().map_err(malformed)?;
    let thread = request.thread().map_err(malformed)?;
    let chat = Chat::read(&request.messages)?;
    drop(request.messages);
    let user = request.user.or(request.safety_identifier);
    let message = Sending {
        chat,
        topic: request.model.clone(),
        user,
        thread,
        has_instructions: true,
        ..Sending::default()
    };
    let cancels = client.sight.is_customer() && !retries::has_key(&headers);
    let run = message.send(state.clone(), client, &headers).await?;
    let completion = Completion {
        id: format!("chatcmpl-{}", run.flow()),
        flow: run.flow().to_string(),
        model: request.model,
        created: state.host.now_ns() / 1_000_000_000,
        has_usage: request
            .stream_options
            .is_some_and(|options| options.get("include_usage") == Some(&json!(true))),
        replies: Replies::default(),
        last: None,
    };
    let interval = keep_alive::interval(state.host.manifest().keep_alive, &headers);
    if request.stream == Some(true) {
        return Ok(
            stream::<Value>(run.stop_for_people().cancel_on_leaving(cancels), completion)
                .into_response(),
        );
    }
    let may_retry = may_retry(&headers);
    let answer = async move { with_error_body(whole_answer(run, &completion, may_retry).await) };
    Ok(keep_alive::respond(interval, answer).await)
}

/// A flow goes on after an error of the host, so a request that the host cannot recognise would start it twice.
pub(crate) fn may_retry(headers: &HeaderMap) -> bool {
    retries::Try::of(headers).is_some() || headers.contains_key("idempotency-key")
}

async fn whole_answer(mut run: Run, completion: &Completion, may_retry: bool) -> Response {
    let answer = match timeout(WAIT_MAX, run.finish()).await {
        Ok(Ok(Some(RunEnd {
            error: Some(why),
            code,
            ..
        }))) => return RouteError(completion.failure(code, &why)).into_response(),
        Ok(Ok(Some(end))) => completion.whole(&end.text, "done", Some(&end)),
        Ok(Ok(None)) => completion.whole(&run.waiting(), "waiting", None),
        Err(_) => completion.whole(UNFINISHED, "open", None),
        Ok(Err(error)) => {
            return ([("x-should-retry", may_retry.to_string())], error).into_response();
        }
    };
    ([(http::header::CONTENT_TYPE, "application/json")], answer).into_response()
}

/// An error with the keys that OpenAI's clients read, beside those of this API.
pub(crate) fn error_body(error: &ApiError) -> Value {
    let ApiError { code, message } = error;
    json!({ "code": code, "message": message, "error": { "message": message, "type": code, "code": code, "param": null } })
}

/// Gives the error in a response the form of OpenAI.
pub(crate) fn with_error_body(response: Response) -> Response {
    let Some(error) = response.extensions().get().map(error_body) else {
        return response;
    };
    let (mut head, _) = response.into_parts();
    head.headers.remove(http::header::CONTENT_LENGTH);
    if head.status == StatusCode::CONFLICT {
        head.headers
            .insert("x-should-retry", HeaderValue::from_static("false"));
    }
    Response::from_parts(head, error.to_string().into())
}

/// The answer to one request.
struct Completion {
    id: String,
    flow: String,
    model: String,
    created: u64,
    has_usage: bool,
    replies: Replies,
    /// The message of the last text. `Some(None)` stands for a text of the host.
    last: Option<Option<u64>>,
}

fn usage(end: &RunEnd) -> Value {
    let total = end.input_tokens + end.output_tokens;
    json!({ "prompt_tokens": end.input_tokens, "completion_tokens": end.output_tokens, "total_tokens": total })
}

/// A completion or one of its chunks. A stream writes one for each piece of text, so it is not built as a [`Value`].
#[derive(Serialize)]
struct Object<'a, Choice> {
    id: &'a str,
    object: &'a str,
    created: u64,
    model: &'a str,
    choices: &'a [Choice],
    usage: Option<Value>,
    manes: FlowStatus<'a>,
}

#[derive(Serialize)]
struct FlowStatus<'a> {
    flow: &'a str,
    status: &'a str,
}

#[derive(Serialize)]
struct ChunkChoice<'a> {
    index: u8,
    delta: &'a Value,
    finish_reason: Option<&'a str>,
}

impl Completion {
    fn object(
        &self,
        kind: &str,
        choices: &[impl Serialize],
        status: &str,
        end: Option<&RunEnd>,
    ) -> String {
        let object = Object {
            id: &self.id,
            object: kind,
            created: self.created,
            model: &self.model,
            choices,
            usage: end.map(usage),
            manes: FlowStatus {
                flow: &self.flow,
                status,
            },
        };
        manes_format::json::text(&object)
    }

    fn whole(&self, text: &str, status: &str, end: Option<&RunEnd>) -> String {
        let message = json!({ "role": "assistant", "content": text, "refusal": null });
        let choice =
            json!({ "index": 0, "message": message, "logprobs": null, "finish_reason": "stop" });
        self.object("chat.completion", &[choice], status, end)
    }

    fn failure(&self, code: Option<ErrorCode>, why: &str) -> ApiError {
        ApiError::new(
            code.unwrap_or(ErrorCode::Refused),
            format!("the flow {} has failed: {why}", self.flow),
        )
    }

    fn chunk(&self, delta: &Value, status: &str) -> String {
        let choice = ChunkChoice {
            index: 0,
            delta,
            finish_reason: matches!(status, "done" | "waiting").then_some("stop"),
        };
        self.object("chat.completion.chunk", &[choice], status, None)
    }

    /// A chunk with text. Each message begins a paragraph.
    fn text(&mut self, message: Option<u64>, text: &str, status: &str) -> String {
        let is_new = self
            .last
            .replace(message)
            .is_some_and(|last| last != message || message.is_none());
        self.chunk(
            &json!({ "content": format!("{}{text}", if is_new { "\n\n" } else { "" }) }),
            status,
        )
    }

    fn chunks(&mut self, event: RunEvent) -> Vec<String> {
        match event {
            RunEvent::Start { .. } => {
                vec![self.chunk(&json!({ "role": "assistant", "content": "" }), "open")]
            }
            RunEvent::Text { message, text, .. } => vec![self.text(Some(message), &text, "open")],
            RunEvent::Withdraw { .. } => vec![self.text(None, WITHDRAWN, "withdrawn")],
            RunEvent::End(RunEnd {
                error: Some(why),
                code,
                ..
            }) => vec![error_body(&self.failure(code, &why)).to_string()],
            RunEvent::End(end) => {
                let usage = self
                    .has_usage
                    .then(|| self.object("chat.completion.chunk", &[(); 0], "done", Some(&end)));
                [self.chunk(&json!({}), "done")]
                    .into_iter()
                    .chain(usage)
                    .collect()
            }
            _ => Vec::new(),
        }
    }
}

impl Protocol for Completion {
    fn write(&mut self, run: &Run, part: Result<Part, RouteError>) -> String {
        let (chunks, is_last) = match part {
            Ok(Part::Events(events)) => {
                let events = self.replies.of(run.reply(), events);
                let is_last = matches!(events.last(), Some(RunEvent::End(_)));
                (
                    events
                        .into_iter()
                        .flat_map(|event| self.chunks(event))
                        .collect(),
                    is_last,
                )
            }
            Ok(Part::WaitsForPeople) => (
                vec![
                    self.text(None, &run.waiting(), "open"),
                    self.chunk(&json!({}), "waiting"),
                ],
                true,
            ),
            Err(RouteError(error)) => (vec![error_body(&error).to_string()], true),
        };
        let data = chunks
            .into_iter()
            .chain(is_last.then(|| "[DONE]".to_owned()));
        frames(data)
    }
}
