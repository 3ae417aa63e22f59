//! The routes of assistants.

use super::search::AssistantSearch;
use crate::error::RouteError;
use crate::json::Json;
use crate::principal::Principal;
use crate::runs::topics;
use crate::state::HostState;
use axum::extract::{Path, State};
use http::HeaderMap;
use manes_api::ErrorCode;
use serde_json::{Value, json};

/// Clients find the default assistant of a graph by its `created_by`.
fn view(name: &str) -> Value {
    json!({ "assistant_id": name, "graph_id": name, "name": name, "config": {}, "context": {}, "metadata": { "created_by": "system" }, "version": 1 })
}

pub(crate) async fn search(
    State(state): State<HostState>,
    client: Principal,
    Json(AssistantSearch(search)): Json<AssistantSearch>,
) -> Result<(HeaderMap, Json<Vec<Value>>), RouteError> {
    // Topics have no times, so each of these orders is that of the names.
    let key = search.sort_key(&[
        "assistant_id",
        "graph_id",
        "name",
        "created_at",
        "updated_at",
    ]);
    let mut topics = topics(&state.host, &client).await?;
    if search.descends().unwrap_or(key.is_some()) {
        topics.reverse();
    }
    let part = search.name.as_deref().unwrap_or_default();
    if topics.iter().any(|topic| topic.as_str() == part) {
        topics.retain(|topic| topic.as_str() == part);
    }
    let (part, offset) = (part.to_lowercase(), search.offset.unwrap_or_default());
    let mut found = topics
        .iter()
        .map(|topic| topic.as_str())
        .filter(|name| search.graph_id.as_deref().is_none_or(|id| id == *name))
        .filter(|name| name.to_lowercase().contains(&part))
        .map(view)
        .filter(|view| search.matches(view))
        .skip(offset)
        .map(|view| search.shown(view));
    let page: Vec<_> = found
        .by_ref()
        .take(search.limit.unwrap_or(usize::MAX))
        .collect();
    let mut headers = HeaderMap::new();
    if found.next().is_some() {
        headers.insert("x-pagination-next", (offset + page.len()).into());
    }
    Ok((headers, Json(page)))
}

pub(crate) async fn show(
    State(state): State<HostState>,
    client: Principal,
    Path(name): Path<String>,
) -> Result<Json<Value>, RouteError> {
    let topics = topics(&state.host, &client).await?;
    match topics.iter().any(|topic| topic.as_str() == name) {
        true => Ok(Json(view(&name))),
        false => Err(RouteError::new(
            ErrorCode::NotFound,
            "no such assistant; its id is a topic",
        )),
    }
}
