//! The memory of agents.

use crate::error::RouteError;
use crate::json::{Json, Query};
use crate::principal::Principal;
use crate::state::HostState;
use axum::extract::State;
use http::StatusCode;
use manes_api::{ChangeMemoryRequest, MemoryEntryView, MemoryQuery};

pub(crate) async fn list(
    State(state): State<HostState>,
    Query(query): Query<MemoryQuery>,
) -> Result<Json<Vec<MemoryEntryView>>, RouteError> {
    let limit = query.most();
    let memory = state.host.memory();
    let found = memory
        .scan(&query.prefix, &query.after, limit, MemoryQuery::BYTES_MAX)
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
