//! Deployments of whole projects, and rollbacks.

use crate::error::RouteError;
use crate::json::Json;
use crate::state::HostState;
use axum::extract::State;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use manes_api::{
    DeployRequest, ErrorCode, RollbackRequest, UploadReply, UploadRequest, VersionReply,
};

pub(crate) async fn upload(
    State(HostState { host, .. }): State<HostState>,
    Json(piece): Json<UploadRequest>,
) -> Result<Json<UploadReply>, RouteError> {
    let bytes = BASE64_STANDARD.decode(&piece.data).map_err(|error| {
        RouteError::new(
            ErrorCode::Malformed,
            format!("`data` is not Base64: {error}"),
        )
    })?;
    let stored = host
        .upload(piece.digest, piece.size, piece.offset, &bytes)
        .await?;
    Ok(Json(UploadReply { stored }))
}

pub(crate) async fn deploy(
    State(HostState { host, .. }): State<HostState>,
    Json(request): Json<DeployRequest>,
) -> Result<Json<VersionReply>, RouteError> {
    Ok(Json(Box::pin(host.deploy(request.project)).await?))
}

pub(crate) async fn roll_back(
    State(HostState { host, .. }): State<HostState>,
    Json(request): Json<RollbackRequest>,
) -> Result<Json<VersionReply>, RouteError> {
    Ok(Json(Box::pin(host.roll_back(request.version)).await?))
}
