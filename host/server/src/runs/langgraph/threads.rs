//! The routes of threads.

use super::states::{Checkpoint, States, list, status};
use crate::error::RouteError;
use crate::events::{THREAD_BYTES_MAX, random_id};
use crate::flows::selection;
use crate::json::Json;
use crate::principal::Principal;
use crate::runs::chat::malformed;
use crate::runs::messages::first_text;
use crate::runs::transcript::Transcript;
use crate::state::HostState;
use axum::extract::{Path, State};
use manes_api::ErrorCode;
use manes_engine::content::memory_keys::of_audience;
use manes_engine::content::time::rfc3339;
use manes_runtime::query;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};

/// The number of threads or states in an answer, unless the request has a `limit`.
const LIMIT: usize = 10;
const LIMIT_MAX: usize = 1000;
/// The size after which a history ends, without its first state. Clients get the rest with `before`.
const HISTORY_BYTES_MAX: usize = 16 << 20;

type Metadata = Map<String, Value>;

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

/// A search for threads or states, in the form of LangGraph Server. The newest one comes first.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct GraphSearch {
    /// Values that the metadata must contain.
    metadata: Option<Metadata>,
    /// Values that the state must contain.
    values: Option<Metadata>,
    /// The status of a thread.
    status: Option<String>,
    /// The names of the threads.
    ids: Option<Vec<String>>,
    /// The checkpoint before which the states end.
    before: Value,
    /// The number of results; 10 if absent.
    limit: Option<usize>,
    /// The number of results to skip.
    offset: Option<usize>,
}

impl GraphSearch {
    fn matches(&self, found: &Value) -> bool {
        let has = |part, wanted: &Option<Metadata>| {
            wanted
                .iter()
                .flatten()
                .all(|(key, value)| found.get(part).and_then(|part| part.get(key)) == Some(value))
        };
        has("metadata", &self.metadata)
            && has("values", &self.values)
            && (self.status.is_none() || self.status.as_deref() == first_text(found, &["/status"]))
    }

    fn limit(&self) -> usize {
        self.limit.unwrap_or(LIMIT).min(LIMIT_MAX)
    }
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

/// The entry of the memory with the metadata that this client has given to a thread.
fn metadata_key(client: &Principal, thread: &str) -> Result<String, RouteError> {
    let user = client.user_for(None);
    client.check("use the threads of this user", |scopes| {
        scopes.has_user(user.as_deref())
    })?;
    let name = client.thread_for(user.as_deref(), thread.to_owned());
    let key = of_audience(
        &format!("thread/.metadata/{}", client.name),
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
        .chain(exchanges.iter().map(|exchange| exchange.turn.event.time_ns));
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
        "values": states.values(newest, false), "interrupts": interrupts.map_or(json!({}), |open| json!({ newest.id(): open })),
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
    let found = view(&state, &client, &thread).await?.map(Json);
    found.ok_or_else(|| RouteError::new(ErrorCode::NotFound, "no such thread"))
}

pub(crate) async fn search(
    State(state): State<HostState>,
    client: Principal,
    Json(search): Json<GraphSearch>,
) -> Result<Json<Vec<Value>>, RouteError> {
    let user = client.user_for(None);
    let selection = selection(&state.ledger, &client, user.clone(), None, None).await?;
    let list = move |ledger: &_| Ok(query::threads(ledger, &selection)?);
    let threads = state
        .ledger
        .run_in_turn(&client, &state.run_turns, list)
        .await?;
    let prefix = client.thread_for(user.as_deref(), String::new());
    let (mut found, mut skipped) = (Vec::new(), 0..search.offset.unwrap_or_default());
    for thread in threads {
        if let Some(name) = thread.thread.strip_prefix(&prefix)
            && thread.user == user
            && found.len() < search.limit()
            && search
                .ids
                .as_ref()
                .is_none_or(|ids| ids.iter().any(|id| id == name))
        {
            found.extend(
                view(&state, &client, name)
                    .await?
                    .filter(|view| search.matches(view) && skipped.next().is_none()),
            );
        }
    }
    Ok(Json(found))
}

pub(crate) async fn state(
    State(state): State<HostState>,
    client: Principal,
    Path(thread): Path<String>,
) -> Result<Json<Value>, RouteError> {
    let states = read(&state, &client, &thread, true).await?;
    Ok(Json(states.state(states.newest(), true)))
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
        .enumerate()
        .map(|(place, checkpoint)| states.state(checkpoint, place == 0));
    let mut found = all
        .filter(|found| search.matches(found))
        .take(search.limit());
    let (first, mut bytes) = (found.next(), 0);
    let rest = found.take_while(|state| {
        bytes += state.to_string().len();
        bytes <= HISTORY_BYTES_MAX
    });
    Ok(Json(first.into_iter().chain(rest).collect()))
}
