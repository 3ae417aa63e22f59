//! The part of LangGraph Server's API that `langgraph-sdk` and its chat pages need. An assistant is a topic, and a run is a flow.
//!
//! | module | responsibility |
//! |---|---|
//! | `states` | the transcript of a thread as checkpoints |
//! | `input` | the message in the request for a run |
//! | `events` | the stream of a run |
//! | `threads`, `runs` | the routes |

mod events;
mod input;
pub(crate) mod runs;
mod states;
pub(crate) mod threads;

use super::messages::first_text;
use super::topics;
use crate::error::RouteError;
use crate::json::Json;
use crate::principal::Principal;
use crate::state::HostState;
use axum::extract::{Path, State};
pub(super) use events::error_frame;
use manes_api::ErrorCode;
use serde_json::{Value, json};

/// The answer on all other routes of that API.
pub(crate) const UNSUPPORTED: &str = "Manes does not offer this part of LangGraph Server's API. It lists assistants, creates and \
    searches threads, reads their state and history, and starts, joins and cancels runs";

pub(crate) async fn info() -> Json<Value> {
    Json(
        json!({ "version": env!("CARGO_PKG_VERSION"), "flags": { "assistants": true, "crons": false }, "host": { "kind": "manes" } }),
    )
}

pub(crate) async fn assistants(
    State(state): State<HostState>,
    client: Principal,
    Json(query): Json<Value>,
) -> Result<Json<Vec<Value>>, RouteError> {
    let wanted = first_text(&query, &["/graph_id", "/name"]);
    let topics = topics(&state.host, &client).await?;
    let names = topics
        .iter()
        .map(|topic| topic.as_str())
        .filter(|name| wanted.is_none_or(|wanted| wanted == *name));
    let assistant = |name| json!({ "assistant_id": name, "graph_id": name, "name": name, "config": {}, "context": {}, "metadata": {}, "version": 1 });
    let offset = query
        .get("offset")
        .and_then(Value::as_u64)
        .unwrap_or_default();
    Ok(Json(
        names
            .skip(usize::try_from(offset).unwrap_or(usize::MAX))
            .map(assistant)
            .collect(),
    ))
}

pub(crate) async fn assistant(
    state: State<HostState>,
    client: Principal,
    Path(name): Path<String>,
) -> Result<Json<Value>, RouteError> {
    let Json(mut found) = assistants(state, client, Json(json!({ "name": name }))).await?;
    found
        .pop()
        .map(Json)
        .ok_or_else(|| RouteError::new(ErrorCode::NotFound, "no such assistant; its id is a topic"))
}
