//! The routes of threads.

use super::search::{GraphSearch, Metadata, selected};
use super::states::{Checkpoint, States, list, status};
use crate::error::RouteError;
use crate::handlers::events::THREAD_BYTES_MAX;
use crate::handlers::flows::selection;
use crate::json::Json;
use crate::parameters::{Parameters, names};
use crate::principal::Principal;
use crate::runs::chat::malformed;
use crate::runs::messages::first_text;
use crate::runs::transcript::Transcript;
use crate::state::HostState;
use axum::extract::{Path, State};
use manes_api::ErrorCode;
use manes_engine::content::memory_keys::of_audience;
use manes_engine::content::time::rfc3339;
use manes_runtime::host::clients::random_id;
use manes_runtime::query;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::HashMap;

/// The size after which a history ends, without its first state. Clients get the rest with `before`.
const HISTORY_BYTES_MAX: usize = 16 << 20;

/// A thread to create, in the form of LangGraph Server.
#[derive(Debug, Deserialize, JsonSchema)]
pub(crate) struct GraphThreadRequest {
    /// Its name; a random one if absent.
    thread_id: Option<String>,
    /// Values by which the same client can search for it.
    metadata: Option<Metadata>,
    /// With `do_nothing`, an existing thread is no error.
    if_exists: Option<String>,
    /// It must be absent.
    supersteps: Option<Value>,
    /// It must be absent; see `retain_threads`.
    ttl: Option<Value>,
}

/// The parts of a state that a client wants.
#[derive(Debug, Deserialize, JsonSchema)]
pub(crate) struct GraphStateQuery {
    /// The fields of the answer, with commas between them. `values.KEY` is one key of the state.
    select: Option<String>,
}

/// A request for the state at a checkpoint, in the form of LangGraph Server.
#[derive(Debug, Deserialize, JsonSchema)]
pub(crate) struct GraphStateRequest {
    /// Without a `checkpoint_id`, it stands for the newest state.
    #[serde(default)]
    checkpoint: Value,
    /// The fields of the answer.
    select: Option<Vec<String>>,
}

pub(super) async fn read(
    state: &HostState,
    client: &Principal,
    thread: &str,
    has_files: bool,
) -> Result<States, RouteError> {
    Ok(States {
        thread: thread.to_owned(),
        transcript: Transcript::read(state, client, thread, has_files).await?,
        sight: client.sight.clone(),
        is_streamed: state.host.manifest().unstreamed.is_empty(),
    })
}

fn metadata_name(client: &Principal) -> String {
    format!(".metadata/{}", client.name)
}

/// The entry of the memory with the metadata that this client has given to a thread.
fn metadata_key(client: &Principal, thread: &str) -> Result<String, RouteError> {
    let user = client.user_for(None);
    client.check("use the threads of this user", |scopes| {
        scopes.has_user(user.as_deref())
    })?;
    let name = client.thread_for(user.as_deref(), thread.to_owned());
    let key = of_audience(
        &format!("thread/{}", metadata_name(client)),
        user.as_deref(),
        Some(&name),
    );
    let key = key
        .and_then(Result::ok)
        .filter(|_| (1..=THREAD_BYTES_MAX).contains(&thread.len()));
    key.ok_or_else(|| {
        malformed(&format!(
            "the name of a thread needs 1 to {THREAD_BYTES_MAX} bytes"
        ))
    })
}

/// `None` if the client has neither created the thread nor sent it a message.
async fn view(
    state: &HostState,
    client: &Principal,
    thread: &str,
) -> Result<Option<Value>, RouteError> {
    let key = metadata_key(client, thread)?;
    let created = state.host.memory().entries().await?.get(&key)?;
    let states = read(state, client, thread, false).await?;
    let (exchanges, newest) = (&states.transcript.exchanges, states.newest());
    let times = created
        .iter()
        .map(|entry| entry.changed_ns)
        .chain(states.transcript.times_ns.iter().copied());
    let Some((first, last)) = times.clone().min().zip(times.max()) else {
        return Ok(None);
    };
    let mut metadata: Metadata = created
        .and_then(|entry| serde_json::from_str(&entry.value).ok())
        .unwrap_or_default();
    if let Some(exchange) = exchanges.last() {
        metadata.extend(
            ["graph_id", "assistant_id"]
                .map(|key| (key.to_owned(), json!(exchange.turn.event.topic))),
        );
    }
    let interrupts = Some(newest.interrupts()).filter(|open| !open.is_empty());
    let status = match exchanges.last().map(|exchange| &exchange.answer) {
        Some(answer) if interrupts.is_some() || !list(answer, "next").is_empty() => "interrupted",
        Some(answer) if answer.end.is_none() => "busy",
        Some(answer) if status(answer) == "error" => "error",
        _ => "idle",
    };
    Ok(Some(json!({
        "thread_id": thread, "created_at": rfc3339(first), "updated_at": rfc3339(last), "metadata": metadata, "status": status,
        "state_updated_at": rfc3339(last), "values": states.values(newest, false), "interrupts": interrupts.map_or(json!({}), |open| json!({ newest.id(): open })),
    })))
}

pub(crate) async fn create(
    state: State<HostState>,
    client: Principal,
    Json(request): Json<GraphThreadRequest>,
) -> Result<Json<Value>, RouteError> {
    if request.supersteps.or(request.ttl).is_some() {
        return Err(malformed(
            "Manes offers neither `supersteps` nor `ttl` for threads",
        ));
    }
    let thread = request.thread_id.unwrap_or_else(random_id);
    if view(&state, &client, &thread).await?.is_none() {
        let metadata = Value::from(request.metadata.unwrap_or_default()).to_string();
        state
            .host
            .change_memory(
                metadata_key(&client, &thread)?,
                Some(metadata),
                &client.name,
            )
            .await?;
    } else if request.if_exists.as_deref() != Some("do_nothing") {
        return Err(RouteError::new(
            ErrorCode::Conflict,
            "the thread exists already",
        ));
    }
    show(state, client, Path(thread)).await
}

pub(crate) async fn show(
    State(state): State<HostState>,
    client: Principal,
    Path(thread): Path<String>,
) -> Result<Json<Value>, RouteError> {
    existing(&state, &client, &thread).await.map(Json)
}

pub(super) async fn existing(
    state: &HostState,
    client: &Principal,
    thread: &str,
) -> Result<Value, RouteError> {
    let found = view(state, client, thread).await?;
    found.ok_or_else(|| RouteError::new(ErrorCode::NotFound, "no such thread"))
}

/// The names of the threads that the client may have, each with the time of its last change.
async fn candidates(
    state: &HostState,
    client: &Principal,
) -> Result<HashMap<String, String>, RouteError> {
    let user = client.user_for(None);
    let selection = selection(&state.ledger, client, user.clone(), None, None).await?;
    let list = move |ledger: &_| Ok(query::threads(ledger, &selection)?);
    let threads = state
        .ledger
        .run_in_turn(client, &state.run_turns, list)
        .await?;
    let prefix = client.thread_for(user.as_deref(), String::new());
    let mut created = Vec::new();
    if client.may(|scopes| scopes.has_user(user.as_deref())) {
        let entries = state.host.memory().entries().await?;
        created = entries.threads_with(user.as_deref(), &metadata_name(client))?;
    }
    let used = threads.into_iter().filter(|thread| thread.user == user);
    Ok(created
        .into_iter()
        .map(|(name, time_ns)| (name, rfc3339(time_ns)))
        .chain(used.map(|thread| (thread.thread, thread.time)))
        .filter_map(|(name, time)| Some((name.strip_prefix(&prefix)?.to_owned(), time)))
        .filter(|(name, _)| !name.is_empty())
        .collect())
}

pub(crate) async fn search(
    State(state): State<HostState>,
    client: Principal,
    Json(search): Json<GraphSearch>,
) -> Result<Json<Vec<Value>>, RouteError> {
    let key = search.sort_key(&[
        "thread_id",
        "status",
        "created_at",
        "updated_at",
        "state_updated_at",
    ]);
    let mut threads = candidates(&state, &client).await?;
    threads.retain(|name, _| search.ids.as_ref().is_none_or(|ids| ids.contains(name)));
    let mut order = Vec::new();
    for (name, time) in threads {
        let rank = match key {
            Some("thread_id") => Some(name.clone()),
            Some(key @ ("status" | "created_at")) => view(&state, &client, &name)
                .await?
                .and_then(|view| Some(view.get(key)?.as_str()?.to_owned())),
            _ => None,
        };
        order.push((rank, time, name));
    }
    order.sort();
    if search.descends().unwrap_or(true) {
        order.reverse();
    }
    let (mut found, mut skipped) = (Vec::new(), 0..search.offset.unwrap_or_default());
    for (_, _, name) in order {
        if found.len() < search.limit()
            && let Some(view) = view(&state, &client, &name).await?
            && search.matches(&view)
            && skipped.next().is_none()
        {
            found.push(search.shown(view));
        }
    }
    Ok(Json(found))
}

/// True if a checkpoint fits the description of a client. No checkpoint belongs to a subgraph.
fn fits(checkpoint: Checkpoint<'_>, wanted: &Value) -> bool {
    let part = |place| first_text(wanted, &[place]).filter(|text| !text.is_empty());
    part("/checkpoint_ns").is_none()
        && part("/checkpoint_id").is_none_or(|id| id == checkpoint.id())
}

pub(crate) async fn state_at(
    State(state): State<HostState>,
    client: Principal,
    Path(thread): Path<String>,
    Json(request): Json<GraphStateRequest>,
) -> Result<Json<Value>, RouteError> {
    let states = read(&state, &client, &thread, true).await?;
    let found = states
        .all()
        .chain([Checkpoint::Empty])
        .find(|checkpoint| fits(*checkpoint, &request.checkpoint));
    let found = found
        .ok_or_else(|| RouteError::new(ErrorCode::NotFound, "the thread has no such checkpoint"))?;
    Ok(Json(selected(
        states.state(found, true),
        &request.select.unwrap_or_default(),
    )))
}

pub(crate) async fn state_by_id(
    state: State<HostState>,
    client: Principal,
    Path((thread, id)): Path<(String, String)>,
    Parameters(query): Parameters<GraphStateQuery>,
) -> Result<Json<Value>, RouteError> {
    let request = GraphStateRequest {
        checkpoint: json!({ "checkpoint_id": id }),
        select: Some(names(query.select.as_deref())),
    };
    state_at(state, client, Path(thread), Json(request)).await
}

pub(crate) async fn state(
    state: State<HostState>,
    client: Principal,
    Path(thread): Path<String>,
    query: Parameters<GraphStateQuery>,
) -> Result<Json<Value>, RouteError> {
    state_by_id(state, client, Path((thread, String::new())), query).await
}

pub(crate) async fn history(
    State(state): State<HostState>,
    client: Principal,
    Path(thread): Path<String>,
    Json(search): Json<GraphSearch>,
) -> Result<Json<Vec<Value>>, RouteError> {
    let states = read(&state, &client, &thread, true).await?;
    let before = first_text(
        &search.before,
        &["", "/checkpoint_id", "/configurable/checkpoint_id"],
    );
    let is_wanted =
        |checkpoint: &Checkpoint<'_>| before.is_none_or(|before| *checkpoint.id() < *before);
    // Each state repeats all messages, so only the first one has the attachments.
    let all = states
        .all()
        .filter(is_wanted)
        .filter(|checkpoint| fits(*checkpoint, &search.checkpoint))
        .enumerate()
        .map(|(place, checkpoint)| states.state(checkpoint, place == 0));
    let mut found = all
        .filter(|found| search.matches(found))
        .skip(search.offset.unwrap_or_default())
        .take(search.limit())
        .map(|found| search.shown(found));
    let (first, mut bytes) = (found.next(), 0);
    let rest = found.take_while(|state| {
        bytes += state.to_string().len();
        bytes <= HISTORY_BYTES_MAX
    });
    Ok(Json(first.into_iter().chain(rest).collect()))
}
