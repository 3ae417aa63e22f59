//! The memory of agents.

use crate::error::RouteError;
use crate::json::{Json, Query};
use crate::principal::Principal;
use crate::state::HostState;
use axum::extract::State;
use http::StatusCode;
use manes_api::{ChangeMemoryRequest, MemoryEntryView, MemoryQuery};

/// Number of entries in a list, if the request does not say it.
const LIMIT: usize = 100;
/// Largest number of entries in a list.
const LIMIT_MAX: usize = 1000;
/// Largest size of the values in a list.
const BYTES_MAX: usize = 4 << 20;

pub(crate) async fn list(
    State(state): State<HostState>,
    Query(query): Query<MemoryQuery>,
) -> Result<Json<Vec<MemoryEntryView>>, RouteError> {
    let limit = query.limit.unwrap_or(LIMIT).min(LIMIT_MAX);
    let memory = state.host.memory();
    let found = memory
        .scan(&query.prefix, &query.after, limit, BYTES_MAX)
        .await?;
    memory.written().await?;
    Ok(Json(found.into_iter().map(Into::into).collect()))
}

pub(crate) async fn change(
    State(state): State<HostState>,
    Principal {
        name: principal, ..
    }: Principal,
    Json(request): Json<ChangeMemoryRequest>,
) -> Result<StatusCode, RouteError> {
    let ChangeMemoryRequest { key, value } = request;
    let principal = principal.to_string();
    state.host.change_memory(key, value, &principal).await?;
    Ok(StatusCode::NO_CONTENT)
}
