//! The routes of runs.

use super::events::GraphEvents;
use super::input::{GraphRunRequest, MODES};
use super::search::selected;
use super::states::{metadata, status};
use super::threads::{self, read};
use crate::error::RouteError;
use crate::handlers::stream::PULSE;
use crate::json::Json;
use crate::parameters::{Parameters, exactly_one_of, flag, names};
use crate::principal::Principal;
use crate::runs::follow::{Part, Run};
use crate::runs::transcript::Exchange;
use crate::runs::{self, keep_alive, rejoin, retries};
use crate::state::HostState;
use axum::extract::{Path, State};
use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, StatusCode};
use manes_api::ErrorCode;
use manes_engine::content::time::rfc3339;
use manes_format::ids::Digest;
use manes_policy::percent;
use manes_runtime::host::HostError;
use manes_runtime::host::clients::random_id;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

/// The runs that a client wants, the newest first.
#[derive(Debug, Deserialize, JsonSchema)]
pub(crate) struct GraphRunsQuery {
    /// Only the runs with this status.
    status: Option<String>,
    /// The number of runs; all if absent.
    limit: Option<usize>,
    /// The number of runs to skip.
    offset: Option<usize>,
    /// The fields of each run, with commas between them.
    select: Option<String>,
}

/// How a client joins a run.
#[derive(Debug, Deserialize, JsonSchema)]
pub(crate) struct GraphJoinQuery {
    /// The modes of a stream, with commas between them; those of the run if absent.
    stream_mode: Option<String>,
    /// True if the run is cancelled when this client leaves.
    #[serde(default, deserialize_with = "flag")]
    cancel_on_disconnect: bool,
}

/// How a client cancels a run.
#[derive(Debug, Deserialize, JsonSchema)]
pub(crate) struct GraphCancelQuery {
    /// `interrupt`, or `rollback`, which also removes the run from its thread.
    action: Option<String>,
}

async fn start(
    state: &HostState,
    client: &Principal,
    thread: &str,
    mut headers: HeaderMap,
    request: GraphRunRequest,
) -> Result<Run, RouteError> {
    let if_missing = exactly_one_of(
        "if_not_exists",
        request.if_not_exists.as_deref(),
        &["create", "reject"],
    )?;
    let states = read(state, client, thread, true).await?;
    if if_missing == Some("reject") && states.transcript.exchanges.is_empty() {
        threads::existing(state, client, thread).await?;
    }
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
    modes: Vec<String>,
) -> Result<Response, RouteError> {
    let events = GraphEvents::new(read(state, client, thread, true).await?, run.flow(), modes);
    Ok((location(thread, &run), runs::stream::<Value>(run, events)).into_response())
}

/// The header from which clients learn the id of a run.
fn location(thread: &str, run: &Run) -> HeaderMap {
    let path = format!("/threads/{}/runs/{}", percent::encoded(thread), run.flow());
    path.parse()
        .map(|path| (http::header::CONTENT_LOCATION, path))
        .into_iter()
        .collect()
}

/// The values after the last part of a run. As in LangGraph Server, white space keeps the connection open until then.
async fn awaited(
    state: HostState,
    client: Principal,
    headers: &HeaderMap,
    thread: String,
    mut run: Run,
) -> Response {
    let location = location(&thread, &run);
    let values = async move {
        let mut part = run.next().await;
        while !Part::is_last(&part) {
            part = run.next().await;
        }
        part?;
        let states = read(&state, &client, &thread, true).await?;
        let own = states.transcript.of_flow(&run.flow().to_string())?;
        own.answer.error().map_or_else(
            || Ok(Json(Value::from(states.outcome(own)))),
            |why| Err(RouteError::new(ErrorCode::Refused, why)),
        )
    };
    let answer = async move { values.await.into_response() };
    let interval = keep_alive::interval(Some(PULSE), headers);
    (location, keep_alive::respond(interval, answer).await).into_response()
}

/// The thread for a run that names none. A repeated request has to get the same one.
fn new_thread(headers: &HeaderMap, request: &mut GraphRunRequest) -> String {
    request.if_not_exists = None;
    headers
        .get("idempotency-key")
        .map_or_else(random_id, |key| Digest::of(key.as_bytes()).to_string())
}

fn view(thread: &str, exchange @ Exchange { turn, answer, .. }: &Exchange) -> Value {
    let strategy = turn.echo().remove("multitask_strategy");
    json!({
        "run_id": turn.event.flow, "thread_id": thread, "assistant_id": turn.event.topic, "status": status(answer),
        "created_at": rfc3339(turn.event.time_ns), "updated_at": rfc3339(answer.changed_ns), "metadata": metadata(exchange),
        "multitask_strategy": strategy.unwrap_or_else(|| "enqueue".into()),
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
    streamed(
        &state,
        &client,
        &thread,
        run.cancel_on_leaving(cancels),
        Vec::new(),
    )
    .await
}

pub(crate) async fn stream_alone(
    state: State<HostState>,
    client: Principal,
    headers: HeaderMap,
    mut request: Json<GraphRunRequest>,
) -> Result<Response, RouteError> {
    stream(
        state,
        client,
        Path(new_thread(&headers, &mut request.0)),
        headers,
        request,
    )
    .await
}

pub(crate) async fn wait(
    State(state): State<HostState>,
    client: Principal,
    Path(thread): Path<String>,
    headers: HeaderMap,
    Json(request): Json<GraphRunRequest>,
) -> Result<Response, RouteError> {
    let cancels = request.cancels(false);
    let run = start(&state, &client, &thread, headers.clone(), request).await?;
    Ok(awaited(
        state,
        client,
        &headers,
        thread,
        run.stop_for_people().cancel_on_leaving(cancels),
    )
    .await)
}

pub(crate) async fn wait_alone(
    state: State<HostState>,
    client: Principal,
    headers: HeaderMap,
    mut request: Json<GraphRunRequest>,
) -> Result<Response, RouteError> {
    wait(
        state,
        client,
        Path(new_thread(&headers, &mut request.0)),
        headers,
        request,
    )
    .await
}

pub(crate) async fn create(
    state: State<HostState>,
    client: Principal,
    Path(thread): Path<String>,
    headers: HeaderMap,
    Json(mut request): Json<GraphRunRequest>,
) -> Result<(HeaderMap, Json<Value>), RouteError> {
    request.is_background = true;
    let run = start(&state, &client, &thread, headers, request).await?;
    let (location, flow) = (location(&thread, &run), run.flow().to_string());
    Ok((location, show(state, client, Path((thread, flow))).await?))
}

pub(crate) async fn list(
    State(state): State<HostState>,
    client: Principal,
    Path(thread): Path<String>,
    Parameters(query): Parameters<GraphRunsQuery>,
) -> Result<Json<Vec<Value>>, RouteError> {
    let wanted = query.status.as_deref();
    let fields = names(query.select.as_deref());
    let exchanges = read(&state, &client, &thread, false)
        .await?
        .transcript
        .exchanges;
    Ok(Json(
        exchanges
            .iter()
            .rev()
            .filter(|exchange| wanted.is_none_or(|wanted| wanted == status(&exchange.answer)))
            .skip(query.offset.unwrap_or_default())
            .take(query.limit.unwrap_or(usize::MAX))
            .map(|exchange| selected(view(&thread, exchange), &fields))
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

/// Follows a run. With `cancels`, it is cancelled if the client leaves and may cancel it.
async fn existing(
    state: &HostState,
    client: &Principal,
    thread: &str,
    run: &str,
    cancels: bool,
) -> Result<Run, RouteError> {
    let flow = read(state, client, thread, false)
        .await?
        .transcript
        .of_flow(run)?
        .turn
        .event
        .flow;
    let run = rejoin(state.clone(), client.clone(), flow.to_string()).await?;
    if !cancels {
        return Ok(run);
    }
    match runs::check_own(state, client, flow).await {
        Err(RouteError(error))
            if matches!(error.code, ErrorCode::Forbidden | ErrorCode::NotFound) =>
        {
            Ok(run)
        }
        checked => checked.map(|()| run.cancel_on_leaving(true)),
    }
}

pub(crate) async fn join_stream(
    State(state): State<HostState>,
    client: Principal,
    Path((thread, run)): Path<(String, String)>,
    Parameters(query): Parameters<GraphJoinQuery>,
) -> Result<Response, RouteError> {
    let mut modes = names(query.stream_mode.as_deref());
    // Pages name every mode that they can show.
    modes.retain(|mode| MODES.contains(&mode.as_str()));
    let run = existing(&state, &client, &thread, &run, query.cancel_on_disconnect).await?;
    streamed(&state, &client, &thread, run, modes).await
}

pub(crate) async fn join(
    State(state): State<HostState>,
    client: Principal,
    Path((thread, run)): Path<(String, String)>,
    Parameters(query): Parameters<GraphJoinQuery>,
    headers: HeaderMap,
) -> Result<Response, RouteError> {
    let run = existing(&state, &client, &thread, &run, query.cancel_on_disconnect).await?;
    Ok(awaited(state, client, &headers, thread, run).await)
}

pub(crate) async fn cancel(
    State(state): State<HostState>,
    client: Principal,
    Path((thread, run)): Path<(String, String)>,
    Parameters(query): Parameters<GraphCancelQuery>,
) -> Result<StatusCode, RouteError> {
    let action = exactly_one_of(
        "action",
        query.action.as_deref(),
        &["interrupt", "rollback"],
    );
    if matches!(action, Ok(Some("rollback"))) {
        let states = read(&state, &client, &thread, false).await?;
        let turn = states.transcript.of_flow(&run)?.turn.clone();
        runs::check_own(&state, &client, turn.event.flow).await?;
        // In its own task, so that a client that leaves cannot stop it halfway.
        let work =
            tokio::spawn(async move { state.host.roll_back_turn(&turn, &client.name).await });
        work.await.map_err(|_| HostError::Stopped)??;
    } else {
        let mut run = existing(&state, &client, &thread, &run, false).await?;
        runs::cancel(&state, &client, run.flow()).await?;
        run.finish().await?;
    }
    // Every action stops the run, so an unknown one is refused only now.
    action.map(|_| StatusCode::NO_CONTENT)
}
