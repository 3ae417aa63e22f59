//! Tokens.

use crate::error::RouteError;
use crate::json::Json;
use crate::principal::Principal;
use crate::state::HostState;
use axum::extract::{Path, State};
use http::StatusCode;
use manes_api::{ClientView, TokenReply, TokenRequest, TokenView};
use manes_runtime::host::token_views;

pub(crate) async fn client(client: Principal) -> Json<ClientView> {
    Json(ClientView {
        principal: client.name.to_string(),
        token: client.token().map(|token| token.view.clone()),
    })
}

pub(crate) async fn list(
    State(state): State<HostState>,
) -> Result<Json<Vec<TokenView>>, RouteError> {
    Ok(Json(token_views(&*state.host.memory().entries().await?)?))
}

pub(crate) async fn create(
    State(state): State<HostState>,
    client: Principal,
    Json(request): Json<TokenRequest>,
) -> Result<Json<TokenReply>, RouteError> {
    Ok(Json(state.host.create_token(request, &client.name).await?))
}

pub(crate) async fn revoke(
    State(state): State<HostState>,
    client: Principal,
    Path(name): Path<String>,
) -> Result<StatusCode, RouteError> {
    state.host.revoke_token(&name, &client.name).await?;
    Ok(StatusCode::NO_CONTENT)
}
