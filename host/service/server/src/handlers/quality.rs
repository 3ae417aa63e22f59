//! The scores of flows, and the behavior of agents.

use crate::error::RouteError;
use crate::json::Json;
use crate::principal::Principal;
use crate::sight::CUSTOMER;
use crate::state::HostState;
use axum::extract::{Path, State};
use http::StatusCode;
use manes_api::{BehaviorView, ScoreRequest};

pub(crate) async fn score(
    State(state): State<HostState>,
    principal: Principal,
    Path(id): Path<String>,
    Json(mut score): Json<ScoreRequest>,
) -> Result<StatusCode, RouteError> {
    if principal.sight.is_customer() {
        CUSTOMER.clone_into(&mut score.by);
    }
    let name = principal.name.clone();
    let find = move |ledger: &_| principal.find_own_flow(ledger, &id);
    let flow = state.ledger.run(find).await?;
    state.host.score(flow, score, &name).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(crate) async fn behaviors(
    State(state): State<HostState>,
) -> Result<Json<Vec<BehaviorView>>, RouteError> {
    Ok(Json(state.host.behaviors().await?))
}

pub(crate) async fn set_baseline(
    State(state): State<HostState>,
    Principal {
        name: principal, ..
    }: Principal,
    Path(agent): Path<String>,
) -> Result<Json<BehaviorView>, RouteError> {
    Ok(Json(state.host.set_baseline(&agent, &principal).await?))
}
