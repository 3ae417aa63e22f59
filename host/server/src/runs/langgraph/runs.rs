//! The routes of runs.

use super::events::GraphEvents;
use super::input::GraphRunRequest;
use super::states::status;
use super::threads::read;
use crate::error::RouteError;
use crate::events::random_id;
use crate::json::Json;
use crate::principal::Principal;
use crate::runs::follow::{Part, Run};
use crate::runs::transcript::Exchange;
use crate::runs::{self, keep_alive, rejoin, retries};
use crate::state::HostState;
use crate::stream::PULSE;
use axum::extract::{Path, State};
use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, StatusCode};
use manes_api::ErrorCode;
use manes_engine::content::time::rfc3339;
use manes_format::ids::Digest;
use manes_policy::percent;
use serde_json::{Value, json};

async fn start(
    state: &HostState,
    client: &Principal,
    thread: &str,
    mut headers: HeaderMap,
    request: GraphRunRequest,
) -> Result<Run, RouteError> {
    let states = read(state, client, thread, true).await?;
    let strategy = request.multitask_strategy.clone();
    let message = request.message(&states)?;
    for exchange in states.transcript.exchanges.iter().rev() {
        match strategy
            .as_deref()
            .filter(|_| exchange.answer.end.is_none())
        {
            Some("reject") => {
                return Err(RouteError::new(
                    ErrorCode::Conflict,
                    "the thread has an open run",
                ));
            }
            Some("interrupt") => runs::cancel(state, client, exchange.turn.event.flow).await?,
            _ => {}
        }
    }
    headers.remove("manes-thread");
    message.send(state.clone(), client.clone(), &headers).await
}

async fn streamed(
    state: &HostState,
    client: &Principal,
    thread: &str,
    run: Run,
) -> Result<Response, RouteError> {
    let events = GraphEvents::new(read(state, client, thread, true).await?, run.flow());
    let location = format!("/threads/{}/runs/{}", percent::encoded(thread), run.flow());
    Ok((
        [("content-location", location)],
        runs::stream::<Value>(run, events),
    )
        .into_response())
}

/// The values after the last part of a run. As in LangGraph Server, white space keeps the connection open until then.
async fn awaited(state: HostState, client: Principal, thread: String, mut run: Run) -> Response {
    let values = async move {
        let mut part = run.next().await;
        while !Part::is_last(&part) {
            part = run.next().await;
        }
        part?;
        let states = read(&state, &client, &thread, true).await?;
        let own = states.transcript.of_flow(&run.flow().to_string())?;
        own.answer.error().map_or_else(
            || Ok(states.outcome(own).into()),
            |why| Err(RouteError::new(ErrorCode::Refused, why)),
        )
    };
    let failed = |RouteError(error)| json!({ "__error__": { "error": error.code, "message": error.message } });
    keep_alive::respond(Some(PULSE), async move {
        Json(values.await.unwrap_or_else(failed)).into_response()
    })
    .await
}

/// The thread for a run that names none. A repeated request has to get the same one.
fn new_thread(headers: &HeaderMap) -> String {
    headers
        .get("idempotency-key")
        .map_or_else(random_id, |key| Digest::of(key.as_bytes()).to_string())
}

fn view(thread: &str, Exchange { turn, answer, .. }: &Exchange) -> Value {
    let time = rfc3339(turn.event.time_ns);
    json!({
        "run_id": turn.event.flow, "thread_id": thread, "assistant_id": turn.event.topic, "status": status(answer),
        "created_at": time, "updated_at": time, "metadata": {}, "multitask_strategy": "enqueue",
    })
}

pub(crate) async fn stream(
    State(state): State<HostState>,
    client: Principal,
    Path(thread): Path<String>,
    headers: HeaderMap,
    Json(request): Json<GraphRunRequest>,
) -> Result<Response, RouteError> {
    let cancels = request.cancels(client.sight.is_customer()) && !retries::has_key(&headers);
    // A page does not ask again by itself, so it would never show the answer after an approval.
    // But a request that waits for staff has to outlast a closed tab.
    let is_cancelled_anyway =
        client.sight.is_customer() && state.host.manifest().chat.cancel_on_close;
    let stays = request.stream_resumable == Some(true) && !cancels && !is_cancelled_anyway;
    let run = start(&state, &client, &thread, headers, request).await?;
    let run = if stays { run } else { run.stop_for_people() };
    streamed(&state, &client, &thread, run.cancel_on_leaving(cancels)).await
}

pub(crate) async fn stream_alone(
    state: State<HostState>,
    client: Principal,
    headers: HeaderMap,
    request: Json<GraphRunRequest>,
) -> Result<Response, RouteError> {
    stream(state, client, Path(new_thread(&headers)), headers, request).await
}

pub(crate) async fn wait(
    State(state): State<HostState>,
    client: Principal,
    Path(thread): Path<String>,
    headers: HeaderMap,
    Json(request): Json<GraphRunRequest>,
) -> Result<Response, RouteError> {
    let cancels = request.cancels(false);
    let run = start(&state, &client, &thread, headers, request).await?;
    Ok(awaited(
        state,
        client,
        thread,
        run.stop_for_people().cancel_on_leaving(cancels),
    )
    .await)
}

pub(crate) async fn wait_alone(
    state: State<HostState>,
    client: Principal,
    headers: HeaderMap,
    request: Json<GraphRunRequest>,
) -> Result<Response, RouteError> {
    wait(state, client, Path(new_thread(&headers)), headers, request).await
}

pub(crate) async fn create(
    state: State<HostState>,
    client: Principal,
    Path(thread): Path<String>,
    headers: HeaderMap,
    Json(request): Json<GraphRunRequest>,
) -> Result<Json<Value>, RouteError> {
    let flow = start(&state, &client, &thread, headers, request)
        .await?
        .flow();
    show(state, client, Path((thread, flow.to_string()))).await
}

pub(crate) async fn list(
    State(state): State<HostState>,
    client: Principal,
    Path(thread): Path<String>,
) -> Result<Json<Vec<Value>>, RouteError> {
    let exchanges = read(&state, &client, &thread, false)
        .await?
        .transcript
        .exchanges;
    Ok(Json(
        exchanges
            .iter()
            .rev()
            .map(|exchange| view(&thread, exchange))
            .collect(),
    ))
}

pub(crate) async fn show(
    State(state): State<HostState>,
    client: Principal,
    Path((thread, run)): Path<(String, String)>,
) -> Result<Json<Value>, RouteError> {
    let states = read(&state, &client, &thread, false).await?;
    Ok(Json(view(&thread, states.transcript.of_flow(&run)?)))
}

async fn existing(
    state: &HostState,
    client: &Principal,
    thread: &str,
    run: &str,
) -> Result<Run, RouteError> {
    let flow = read(state, client, thread, false)
        .await?
        .transcript
        .of_flow(run)?
        .turn
        .event
        .flow;
    rejoin(state.clone(), client.clone(), flow.to_string(), None).await
}

pub(crate) async fn join_stream(
    State(state): State<HostState>,
    client: Principal,
    Path((thread, run)): Path<(String, String)>,
) -> Result<Response, RouteError> {
    let run = existing(&state, &client, &thread, &run).await?;
    streamed(&state, &client, &thread, run).await
}

pub(crate) async fn join(
    State(state): State<HostState>,
    client: Principal,
    Path((thread, run)): Path<(String, String)>,
) -> Result<Response, RouteError> {
    let run = existing(&state, &client, &thread, &run).await?;
    Ok(awaited(state, client, thread, run).await)
}

pub(crate) async fn cancel(
    State(state): State<HostState>,
    client: Principal,
    Path((thread, run)): Path<(String, String)>,
) -> Result<StatusCode, RouteError> {
    let mut run = existing(&state, &client, &thread, &run).await?;
    runs::cancel(&state, &client, run.flow()).await?;
    run.finish().await?;
    Ok(StatusCode::NO_CONTENT)
}
