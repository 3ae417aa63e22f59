//! OpenAI's Responses. A response is a flow, and responses that follow each other share a thread.

mod reply;

use super::openai::{NO_CALLS, WAIT_MAX, demands_call, may_retry, with_error_body};
use crate::error::RouteError;
use crate::json::Json;
use crate::parameters::{Parameters, flag};
use crate::principal::Principal;
use crate::runs::chat::{UNFINISHED, WAITING, malformed};
use crate::runs::messages::{Chat, first_text, role};
use crate::runs::sending::Sending;
use crate::runs::transcript::Answer;
use crate::runs::{keep_alive, rejoin, retries, stream};
use crate::state::HostState;
use axum::extract::{Path, State};
use axum::response::{IntoResponse as _, Response};
use http::HeaderMap;
use manes_api::{ErrorCode, RunEnd};
use manes_engine::content::turn::Follows;
use manes_runtime::turns::{self, TURNS_MAX, Turn};
pub(crate) use reply::error_frame;
use reply::{Reply, failure};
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
    /// It counts as a system message, for this response only.
    instructions: Option<String>,
    /// The response that this one follows.
    previous_response_id: Option<String>,
    /// The thread, as a name or as an object with `id`.
    conversation: Value,
    /// The response returns it. Its key `thread` also names the thread.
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

/// How a client reads a response.
#[derive(Debug, Deserialize, JsonSchema)]
pub(crate) struct ResponseQuery {
    /// True for server-sent events.
    #[serde(default, deserialize_with = "flag")]
    stream: bool,
    /// The `sequence_number` of the last event that the client has of a response in the background.
    starting_after: Option<u64>,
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
        let mut previous = self.previous_response_id.clone();
        for item in items
            .iter_mut()
            .filter(|item| first_text(item, &["/type"]) == Some("item_reference"))
        {
            previous = first_text(item, &["/id"]).map(str::to_owned);
            *item = json!({ "id": previous, "role": "assistant", "content": "" });
        }
        let conversation = first_text(&self.conversation, &["", "/id"]);
        let mut message = Sending {
            chat: Chat::read(&items)?,
            topic: self.model,
            user: self.user.or(self.safety_identifier),
            thread: conversation
                .or_else(|| first_text(&self.metadata, &["/thread"]))
                .map(str::to_owned),
            follows: (self.store != Some(false)).then_some(Follows::NewThread),
            instructions: self.instructions.unwrap_or_default(),
            echo: json!({
                "metadata": self.metadata.as_object(), "background": self.background, "previous_response_id": self.previous_response_id,
                "conversation": conversation.map(|id| json!({ "id": id })),
            }),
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
                let mut shown = message.chat.shown();
                after = skip_stopped(&all, &turn, &mut items);
                let joined = items
                    .iter()
                    .rev()
                    .skip(1)
                    .take_while(|item| role(item) == Some("user"));
                shown.truncate(shown.len().saturating_sub(joined.count()));
                message.shown = Some(shown);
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
    let (after, mut stopped) = (answered.position, Vec::new());
    while let Some([item, _, ..]) = items.get(first..)
        && let Ok(sent) = Chat::read(std::slice::from_ref(item))
        && let Some(turn) = all.iter().rfind(|turn| {
            turn.position > after
                && !stopped.contains(&turn.position)
                && turn.event.source == answered.event.source
                && turn.question() == sent.text
                && turns::conversation(all, Some(turn.position))
                    .any(|earlier| earlier.position == after)
        })
    {
        stopped.push(turn.position);
        items.remove(first);
    }
    stopped.into_iter().max().unwrap_or(after)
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
        .run(move |ledger| {
            client
                .seen_turn(client.find_flow(ledger, &flow)?.1)
                .ok_or_else(missing)
        })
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
    let (topic, echo) = (message.topic.clone(), message.echo.clone());
    let mut run = message.send(state.clone(), client, &headers).await?;
    let mut reply = Reply::new(run.flow(), topic, state.host.now_ns(), echo);
    if streams {
        let run = run
            .stop_for_people()
            .cancel_on_leaving(!is_background && !retries::has_key(&headers));
        return Ok(stream::<Value>(run, reply).into_response());
    }
    if is_background {
        return Ok(Json(reply.object("in_progress")).into_response());
    }
    let interval = keep_alive::interval(state.host.manifest().keep_alive, &headers);
    let answer = async move {
        let (text, status) = match timeout(WAIT_MAX, run.finish()).await {
            Ok(Ok(Some(end))) if let Some(error) = failure(&end) => {
                return RouteError(error).into_response();
            }
            Ok(Ok(Some(end))) => (reply.end.insert(end).text.clone(), "completed"),
            Ok(Ok(None)) => (run.waiting(), "in_progress"),
            Err(_) => (UNFINISHED.to_owned(), "in_progress"),
            Ok(Err(error)) => {
                return ([("x-should-retry", may_retry(&headers).to_string())], error)
                    .into_response();
            }
        };
        reply.text = text;
        Json(reply.object(status)).into_response()
    };
    Ok(keep_alive::respond(interval, async { with_error_body(answer.await) }).await)
}

pub(crate) async fn show(
    State(state): State<HostState>,
    client: Principal,
    Path(id): Path<String>,
    Parameters(query): Parameters<ResponseQuery>,
) -> Result<Response, RouteError> {
    let turn = find(&state, &client, &id).await?;
    if !query.stream {
        return Ok(current(&state, client, &turn).await?.into_response());
    }
    let reply = Reply::of(&turn).starting_after(query.starting_after)?;
    let run = rejoin(state, client, turn.event.flow.to_string()).await?;
    Ok(stream::<Value>(run.stop_for_people(), reply).into_response())
}

async fn current(
    state: &HostState,
    client: Principal,
    turn: &Turn,
) -> Result<Json<Value>, RouteError> {
    let (mut reply, flow, manifest) = (Reply::of(turn), turn.event.flow, state.host.manifest());
    let answer = state
        .ledger
        .run(move |ledger| Ok(Answer::read(ledger, &manifest, &client, flow)?))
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
    let turn = find(&state, &client, &id).await?;
    crate::runs::cancel(&state, &client, turn.event.flow).await?;
    current(&state, client, &turn).await
}
